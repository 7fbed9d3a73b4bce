//! Processes, addresses, scratch folders and waiting. This floor uses no other.

pub mod claim;
pub mod content;
pub mod extent;
pub mod needs;
pub mod process;
pub mod scratch;
pub(crate) mod stop;
pub mod wait;
