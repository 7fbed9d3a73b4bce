//! libFuzzer's entry point for [`lode_fuzz::imported_settings`].
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| lode_fuzz::imported_settings(data));
