//! libFuzzer's entry point for [`lode_fuzz::tokens`].
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| lode_fuzz::tokens(data));
