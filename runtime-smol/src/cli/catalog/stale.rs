//! Finds out whether a catalog is stale before a recovery, and records its new ID on the data servers afterwards.
//!
//! Data servers remember the last commits to each catalog ID. A catalog that does not know these commits is stale. Each recovery
//! gives the catalog a new ID, and its *lineage* is the set of all IDs that it has had.

use std::time::Duration;

use lode_core::base::address::ServerAddress;
use lode_core::object::BlobId;
use lode_smol::catalog::Catalog;
use lode_smol::http::client::HttpClient;
use lode_smol::recovery::{self, Lineage, ReconcileError};

use super::servers::Servers;
use crate::startup::failure::Failure;
use crate::startup::output::remark;

/// API servers check every ten seconds whether the catalog is marked as stale. A data server that hangs can delay that
/// by five seconds.
const UNTIL_API_SERVERS_NOTICE: Duration = Duration::from_secs(17);

/// What the recovery of a stale catalog needs to know.
pub(super) struct StaleCatalog {
    /// The last commits to the catalog under all of its IDs, as the data servers remember them.
    pub(super) commits: Vec<BlobId>,
    pub(super) lineage: Lineage,
}

#[derive(Clone, Copy)]
pub(super) struct StaleCheck {
    /// Whether to treat the catalog as stale even if it knows all commits.
    pub(super) force: bool,
    /// Whether to refrain from declaring a catalog stale that knows all commits.
    pub(super) dry_run: bool,
}

/// Returns `None` if the catalog is not stale. If API servers have not noticed yet that it is stale, this waits until they have,
/// because nobody may write while it is brought up to date.
///
/// A catalog has a *successor* if it went on under another ID after this state of it.
/// A catalog that knows all commits is still declared stale if it has a successor, or if its last recovery left out one of these
/// data servers, or one that has been forgotten since.
pub(super) async fn detect_stale(
    catalog: &dyn Catalog,
    client: &HttpClient,
    servers: &Servers,
    check: StaleCheck,
) -> Result<Option<StaleCatalog>, Failure> {
    let before = recovery::catalog_status(catalog, None, &[]).await?;
    let memory = match recovery::memory(client, &servers.to_read, before.id).await {
        Err(ReconcileError::Missed(missed)) => return Err(Failure::ServersMissed(missed)),
        memory => memory?,
    };
    servers.check_all_named(&recovery::known_servers(catalog, &memory).await?)?;
    let lineage = recovery::lineage(catalog, before.id, client, &servers.to_read).await?;
    // This comparison also marks the catalog as stale if it lacks one of the commits, even in a dry run.
    let is_stale = recovery::catalog_status(catalog, Some(before.id), &memory.commits).await?.is_stale;
    let commits = [&memory.commits[..], &lineage.commits].concat();
    if !is_stale {
        // After a recovery that left out servers, the catalog may lack objects. Only one that reads all servers ends that state.
        let can_be_completed =
            servers.left_out.is_empty() && catalog.may_lack_objects().await.map_err(ReconcileError::from)?;
        let needs_recovery = check.force
            || lineage.has_successor
            || can_be_completed
            || recovery::is_any_unread(catalog, &servers.to_read).await?;
        if !needs_recovery {
            return Ok(None);
        }
        if check.dry_run {
            return Ok(Some(StaleCatalog { commits, lineage }));
        }
        recovery::declare_stale(catalog, before.id).await?;
    }
    if !before.is_stale {
        remark("the catalog is stale; waiting until all API servers know this");
        async_io::Timer::after(UNTIL_API_SERVERS_NOTICE).await;
    }
    Ok(Some(StaleCatalog { commits, lineage }))
}

/// Has the data servers record the catalog's new ID. The catalog is in order by now, so a failure is only a warning.
pub(super) async fn record_new_id(
    catalog: &dyn Catalog,
    lineage: &Lineage,
    client: &HttpClient,
    servers: &[ServerAddress],
) {
    let is_recorded = recovery::tell_successor(catalog, lineage, client, servers).await.unwrap_or(false);
    if !is_recorded {
        remark(
            "warning: no data server has recorded the catalog's new ID. Make a new backup now: an earlier one \
             cannot be reconciled with what is written from now on",
        );
    }
}
