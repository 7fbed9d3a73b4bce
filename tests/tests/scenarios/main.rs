//! Tests Lode with real components: processes, RabbitMQ, PostgreSQL, files and clients written by others.
//!
//! All scenarios are in one program, so that they are linked only once and share a broker and a database. Most of them
//! spend their time waiting, so they run in parallel. Those in [`alone`] need the machine for themselves.
//!
//! Plain `cargo test` runs only those that need no other process. The others are ignored, with what they need as the reason.
//! `tests/run scenarios` installs that and runs them. After that, `tests/ignored NAME` runs a single one.

mod alone;
mod audit_log;
mod backup;
mod bad_days;
mod bench;
mod broker_outage;
mod bus;
mod catalog;
mod catalog_postgres;
mod cli;
mod closed;
mod cluster_key;
mod console;
mod copies;
mod crash_rounds;
mod data_server_death;
mod dev;
mod disk_errors;
mod doors;
mod erasure;
mod failed_writes;
mod fair_shares;
mod foreign_among_themselves;
mod foreign_nodes;
mod gray_failures;
mod http_surface;
mod machines;
mod minio;
mod monitoring;
mod own_node;
mod placement;
mod plain_keys;
mod programs;
mod proxies;
mod rebuild;
mod s3_browsers;
mod s3_clients;
mod s3_commands;
mod s3_costs;
mod s3_encryption;
mod s3_lifecycle;
mod s3_members;
mod s3_object_lock;
mod s3_ordinary;
mod s3_pieces;
mod s3_policies;
mod s3_rebuilt;
mod seed_failures_bodies;
mod seed_failures_bus;
mod seed_failures_cluster;
mod server;
mod settings_last;
mod stored_data;
mod tls;
mod upkeep;
mod versioned;
mod versions;
mod written_files;
