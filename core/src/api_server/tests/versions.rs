//! Requests about versions, with a catalog in memory and data servers that store, fail, or store wrong data.

mod buckets;
mod cluster;
mod coded_put;
mod delete;
mod extents;
mod failover;
mod get;
mod get_shards;
mod labels;
mod locate;
mod owners;
mod put;
mod random;
mod runs;
mod settings;
mod standstill;
mod telling;
mod two_disks;
mod verdict;
