//! libFuzzer's entry point for [`lode_fuzz::name`].
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| lode_fuzz::name(data));
