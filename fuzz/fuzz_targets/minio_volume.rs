//! libFuzzer's entry point for [`lode_fuzz::minio_volume`].
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| lode_fuzz::minio_volume(data));
