//! libFuzzer's entry point for [`lode_fuzz::headers`].
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| lode_fuzz::headers(data));
