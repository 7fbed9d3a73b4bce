//! Requests about versions, with a catalog in memory and data servers that store, fail, or store wrong data.

mod buckets;
mod cluster;
mod delete;
mod failover;
mod get;
mod locate;
mod pieces;
mod put;
mod random;
mod standstill;
mod telling;
