//! libFuzzer's entry point for [`lode_fuzz::bus::locate_answer`].
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| lode_fuzz::bus::locate_answer(data));
