//! libFuzzer's entry point for [`lode_fuzz::s3_answers`].
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| lode_fuzz::s3_answers(data));
