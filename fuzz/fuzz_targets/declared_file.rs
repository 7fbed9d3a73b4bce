//! libFuzzer's entry point for [`lode_fuzz::declared_file`].
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| lode_fuzz::declared_file(data));
