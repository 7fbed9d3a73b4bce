//! Turns the options that several server commands share into settings of the library.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use lode_core::cluster::config::UpkeepConfig;
use lode_core::routes::console::S3Url;
use lode_smol::api::{ConsoleEndpoint, WebsiteEndpoint};
use lode_smol::base::machine::Machine;
use lode_smol::node::audit::AuditLog;
use lode_smol::tls::ServerTls;

use crate::startup::args::UpkeepArgs;
use crate::startup::failure::Failure;

pub(super) fn console_endpoint(address: SocketAddr, s3_url: Option<S3Url>) -> ConsoleEndpoint {
    let endpoint = ConsoleEndpoint::new(address);
    match s3_url {
        Some(url) => endpoint.s3_url(url),
        None => endpoint,
    }
}

pub(super) fn website_endpoint(address: SocketAddr, tls: Option<ServerTls>) -> WebsiteEndpoint {
    let endpoint = WebsiteEndpoint::new(address);
    match tls {
        Some(tls) => endpoint.speaking(tls),
        None => endpoint,
    }
}

/// Opens the log that `--audit-log` names.
pub(super) fn open_audit_log(file: &Path) -> Result<Arc<AuditLog>, Failure> {
    let opened = if file.as_os_str() == "-" { AuditLog::on_stdout() } else { AuditLog::in_file(file) };
    let failed = |error| Failure::Local { action: "write the audit log", path: file.to_owned(), error };
    opened.map(Arc::new).map_err(failed)
}

/// Returns the settings of background maintenance.
pub(super) fn upkeep_config(args: &UpkeepArgs) -> UpkeepConfig {
    let defaults = UpkeepConfig::default();
    let garbage_age: Duration = *args.garbage_age;
    UpkeepConfig {
        repair_after: *args.repair_after,
        repair_bytes_per_second: args.repair_rate.map_or(UpkeepConfig::NO_REPAIR_RATE, |rate| rate.as_u64()),
        // Rebuilding a shard keeps one CPU core busy.
        max_repairs: Machine::this().processors.clamp(defaults.max_repairs, 4 * defaults.max_repairs),
        // This is the pause between two copy checks, and has nothing to do with the audit log.
        audit_every: *args.audit_every,
        garbage_age,
        set_aside_for: *args.set_aside_for,
        // If garbage is removed earlier than usual, search for it more often too.
        garbage_every: defaults.garbage_every.min(garbage_age),
        // If an API server dies during a repair, the others take over after this time. They must not wait longer for it
        // than for a dead data server.
        claim_lasts: defaults.claim_lasts.min(*args.repair_after),
        ..defaults
    }
    .with_lifecycle_day(*args.lifecycle_day)
}

/// Interprets `--scrub-every`, where zero turns periodic scrubs off.
pub(super) const fn scrub_period(option: Duration) -> Option<Duration> {
    if option.is_zero() { None } else { Some(option) }
}
