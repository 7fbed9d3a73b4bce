//! The values that all floors share, and the interface of a state [`machine`].
//!
//! This floor decides only whether a text is a valid name, address or id, and what the load of the process allows. It uses no other floor.

pub mod address;
pub mod certificate;
pub mod checksum;
pub(crate) mod code;
pub(crate) mod decimal;
pub mod duration;
pub(crate) mod hex;
pub mod id;
pub(crate) mod json;
#[doc(hidden)]
pub mod load;
pub mod machine;
pub mod name;
pub mod network;
pub mod size;
#[cfg(test)]
pub(crate) mod slow_tests;
pub mod time;
