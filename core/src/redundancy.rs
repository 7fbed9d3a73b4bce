//! How a blob survives the loss of disks: as [`copies`], or as the shards of an [`erasure`] code.
//!
//! This floor decides their [`placement`], when enough are durable, and which ones to read. It may use the floors up to `http`.

pub mod copies;
pub mod erasure;
pub mod placement;
pub mod space;
