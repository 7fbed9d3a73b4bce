//! libFuzzer's entry point for [`lode_fuzz::api_server_inputs`].
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| lode_fuzz::api_server_inputs(data));
