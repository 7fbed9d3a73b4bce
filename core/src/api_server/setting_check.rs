//! Decides whether a setting of redundancy may be changed.

use alloc::vec::Vec;

use super::ApiServer;
use crate::catalog::history::{HistoryRequest, SetRedundancy};
use crate::catalog::interface::Request;
use crate::catalog::redundancy_change::{Change, ChangeRefusal};
use crate::redundancy::erasure::{Redundancy, Settings, Wanted};
use crate::redundancy::placement::domains::Domains;
use crate::redundancy::placement::position;
use crate::redundancy::placement::position::Position;

impl ApiServer {
    /// Checks a change of these settings, which the caller has just read from the catalog.
    ///
    /// # Errors
    /// If the data servers are too few for it, or if objects would survive less and that is not confirmed.
    pub fn check_change(&self, settings: &Settings, change: &Change) -> Result<(), ChangeRefusal> {
        let (from, to) = match &change.bucket {
            Some(bucket) if bucket.is_hidden() => return Err(ChangeRefusal::HiddenBucket),
            Some(bucket) => (settings.of_bucket(bucket), change.to.or(settings.cluster)),
            None => (settings.cluster, change.to),
        };
        let [from, to] = [from, to].map(|setting| Wanted::by(setting, self.config.copies).form());
        let servers = self.staying_servers();
        if change.to.is_some() && to.servers() > servers.len() {
            return Err(ChangeRefusal::TooFewServers { to, servers: servers.len() });
        }
        if change.is_confirmed {
            return Ok(());
        }
        self.check_strength(from, to, &servers)
    }

    /// The request that stores a client's change, once it is [checked](Self::check_change) against the same settings. Buckets with
    /// an undo window keep a stronger redundancy until their window has passed.
    #[must_use]
    #[doc(hidden)]
    pub fn change_request(&self, settings: &Settings, change: &Change) -> Request {
        // A stale catalog may have lost windows. Requests about history are refused until it is recovered.
        let is_stale = self.catalog_status().is_some_and(|status| status.is_stale);
        if !settings.has_undo_windows() && !is_stale {
            return change.storing_request();
        }
        let servers = self.staying_servers();
        let form = |setting| Wanted::by(setting, self.config.copies).form();
        let to = form(change.target(settings.cluster));
        let replaceable = settings.all().filter(|from| self.check_strength(form(*from), to, &servers).is_ok());
        HistoryRequest::SetRedundancy(SetRedundancy::new(change, settings, replaceable.collect())).into()
    }

    /// Full disks count: a code is the way to make room on them.
    fn staying_servers(&self) -> Vec<Position<'_>> {
        let staying = self.membership.members().filter(|(_, member)| !member.is_of_the_seed() && !member.is_draining());
        staying.map(|(address, _)| self.membership.position(address)).collect()
    }

    /// Fails if `to` may survive less than `from` on these servers.
    fn check_strength(&self, from: Redundancy, to: Redundancy, servers: &[Position<'_>]) -> Result<(), ChangeRefusal> {
        let [old, new] = [from, to].map(|form| survived(form, servers));
        let figures = [
            ("disks", from.survives(), to.survives()),
            ("disks", old.disks, new.disks),
            ("machines", old.machines, new.machines),
            ("zones", old.zones, new.zones),
        ];
        match figures.into_iter().find(|(_, before, after)| after < before) {
            Some((domains, before, after)) => Err(ChangeRefusal::Weaker { from, to, domains, before, after }),
            None if to.needed() > from.needed() && !self.missing_servers().is_empty() => {
                Err(ChangeRefusal::MayBeWeaker { from, to })
            }
            None => Ok(()),
        }
    }
}

/// What a blob of this form survives if it is spread over these servers as well as possible.
pub(super) fn survived(form: Redundancy, servers: &[Position<'_>]) -> Domains {
    let form = form.among(servers.len());
    let mut taken = Vec::new();
    for _ in 0..form.servers() {
        taken.extend(position::next(servers.iter().copied(), &taken));
    }
    Domains::to_lose(&taken, form.needed()).without(Domains::ONE)
}
