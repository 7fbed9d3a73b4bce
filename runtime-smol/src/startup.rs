//! What each command needs before it can work: its arguments, secrets, log and output, and its way to fail.
//!
//! This floor uses only the library.

pub(crate) mod args;
pub(crate) mod cluster_key;
pub(crate) mod container;
pub(crate) mod declared_file;
pub(crate) mod directory_pattern;
pub(crate) mod duration;
pub(crate) mod encryption_key;
pub(crate) mod environment;
pub(crate) mod exit;
pub(crate) mod failure;
pub(crate) mod local_time;
pub(crate) mod log;
pub(crate) mod name;
pub(crate) mod open_catalog;
pub(crate) mod open_files;
pub(crate) mod output;
pub(crate) mod progress;
pub(crate) mod providers;
pub(super) mod recovery_report;
pub(crate) mod root_key;
pub(crate) mod s3_url;
pub(crate) mod scheduling;
pub(crate) mod secret_file;
pub(crate) mod serve;
pub(crate) mod settings_copy;
pub(crate) mod signals;
pub(crate) mod system_files;
pub(crate) mod targets;
pub(crate) mod text_file;
pub(crate) mod tls;
mod unknown_variables;
