//! Tests of the whole API server: which effects it produces, and how it handles their results.

mod bench;
mod counters;
mod delete;
mod disks;
mod gate;
mod get;
mod instants;
mod locate;
mod members;
mod mirrored_catalog;
mod put;
mod second_tries;
mod timing;
mod upkeep;
mod versions;
