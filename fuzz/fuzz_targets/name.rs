//! libFuzzer's entry point for [`lode_fuzz::http::name`].
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| lode_fuzz::http::name(data));
