//! libFuzzer's entry point for [`lode_fuzz::segments`].
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| lode_fuzz::segments(data));
