//! Turns the bytes of the fuzzer into messages and events.

pub(crate) mod message;
pub(crate) mod raw_head;
pub(crate) mod reader;
pub(crate) mod world;
