//! What this API server knows about commits and about the data servers that may know more. Other tasks read it to
//! decide what they may remove.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::time::Duration;

use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::base::time::Instant;
use crate::catalog::interface::{RecoveryRequest, Request};
use crate::catalog::stale::{COMMITS_PER_RUN, CatalogId, Reading};
use crate::object::BlobId;

/// The allowed difference between clocks. A blob stored less than this after the catalog was rebuilt or reconciled
/// counts as stored before.
const CLOCKS_DIFFER_BY: Duration = Duration::from_secs(3600);

/// The latest known commits, and the data servers that have not reported theirs yet.
#[derive(Debug, Clone, Default)]
pub(super) struct LastCommits {
    /// The catalog that the commits were made to, once it is known.
    pub(super) catalog: Option<CatalogId>,
    /// Commits of this API server, newest first.
    pub(super) own: VecDeque<BlobId>,
    /// Commits from the latest answer of a data server.
    pub(super) told: Vec<BlobId>,
    pub(super) unheard: Unheard,
    /// The data servers from which the catalog was rebuilt or reconciled, and when this server learned that.
    pub(super) reading: Option<(Reading, Instant)>,
    /// The ids that the catalog had before it was reconciled.
    pub(super) former_ids: BTreeSet<CatalogId>,
    /// The uploaders that the catalog knows. Filled only if it has former ids.
    pub(super) registered: BTreeSet<Incarnation>,
    /// Data servers that were not read for the catalog, and what to check on them next.
    pub(super) checks: BTreeMap<ServerAddress, Check>,
}

/// A step of the check of a data server that was not read for the catalog.
#[derive(Debug, Clone, Copy)]
pub(super) enum Check {
    /// The commits that it remembers under this former id of the catalog.
    Commits(CatalogId),
    /// The page of its versions that follows this blob.
    Versions(Option<BlobId>),
}

/// Data servers that have joined but not reported their commits yet, and when to ask each of them.
#[derive(Debug, Clone, Default)]
pub(super) struct Unheard {
    asked_at: BTreeMap<ServerAddress, Instant>,
    in_order: BTreeSet<(Instant, ServerAddress)>,
}

impl Unheard {
    pub(super) fn ask_at(&mut self, at: Instant, server: &ServerAddress) {
        self.remove(server);
        self.asked_at.insert(server.clone(), at);
        self.in_order.insert((at, server.clone()));
    }

    pub(super) fn remove(&mut self, server: &ServerAddress) -> bool {
        let at = self.asked_at.remove(server);
        at.is_some_and(|at| self.in_order.remove(&(at, server.clone())))
    }

    pub(super) fn next(&self) -> Option<&(Instant, ServerAddress)> {
        self.in_order.first()
    }
}

impl LastCommits {
    /// A data server has joined, and may know commits that this server does not know.
    pub(super) fn has_come(&mut self, server: &ServerAddress) {
        self.checks.remove(server);
        self.unheard.ask_at(Instant::START, server);
    }

    /// Whether this data server has not reported everything yet and may know that the catalog is stale. Until then
    /// nothing on it may be collected.
    pub(super) fn awaits(&self, server: &ServerAddress) -> bool {
        self.unheard.asked_at.contains_key(server)
    }

    /// The id of the catalog, if known.
    pub(super) const fn catalog(&self) -> Option<CatalogId> {
        self.catalog
    }

    /// The latest commits of this API server, newest first.
    pub(super) fn own(&self) -> impl Iterator<Item = BlobId> {
        self.own.iter().copied()
    }

    /// This API server has committed a blob.
    pub(super) fn add_own(&mut self, blob: BlobId) {
        self.own.push_front(blob);
        self.own.truncate(COMMITS_PER_RUN);
    }

    /// Returns the request that asks the catalog whether it knows all of these commits.
    pub(super) fn to_compare(&self) -> Request {
        let commits = self.own.iter().chain(&self.told).copied().collect();
        Request::Recovery(RecoveryRequest::Compare { catalog: self.catalog, commits })
    }

    /// Whether a blob of this age may be a version that the catalog lacks, because this server was not read when the
    /// catalog was rebuilt or reconciled. If so, the blob must stay.
    pub(super) fn protects(&self, now: Instant, server: &ServerAddress, age: Duration) -> bool {
        !self.was_read(server) && self.predates_reading(now, age)
    }

    /// Whether a blob of this age was stored before the catalog was last rebuilt or reconciled.
    pub(super) fn predates_reading(&self, now: Instant, age: Duration) -> bool {
        let is_older =
            |(reading, learned): &(Reading, Instant)| age + CLOCKS_DIFFER_BY >= reading.ago + (now - *learned);
        self.reading.as_ref().is_some_and(is_older)
    }

    pub(super) fn postpone(&mut self, server: &ServerAddress, until: Instant) {
        if self.awaits(server) {
            self.unheard.ask_at(until, server);
        }
    }

    pub(super) fn was_read(&self, server: &ServerAddress) -> bool {
        self.reading.as_ref().is_none_or(|(reading, _)| reading.servers.contains(server))
    }

    /// The check that follows the one of this former id, or the first check.
    pub(super) fn check_after(&self, former: Option<CatalogId>) -> Check {
        let next = self.former_ids.iter().find(|id| Some(**id) > former);
        next.map_or(Check::Versions(None), |id| Check::Commits(*id))
    }
}
