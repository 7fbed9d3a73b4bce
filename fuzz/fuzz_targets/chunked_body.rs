//! libFuzzer's entry point for [`lode_fuzz::http::chunked_body`].
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| lode_fuzz::http::chunked_body(data));
