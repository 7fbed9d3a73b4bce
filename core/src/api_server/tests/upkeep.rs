//! Tests of the upkeep, with API servers that share a catalog in memory, and data servers that come, go and lose blobs.

mod agreement;
mod cluster;
mod health_checks;
mod lifecycle;
mod random;
mod rebalancing;
mod redundancy;
mod scaling;
mod scheduling;
mod shard_check;
mod shards;
mod staleness;
mod stories;
mod tombstones;
mod witnesses;
mod yielding;
