//! Gets the versions of one object key in both buckets, with as few requests as are safe.
//!
//! *Events* are the changes that the catalog has queued for a replica. A key is visited either because of its events, or by a
//! pass.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::{Sides, Visit};
use crate::object::origin::Origin;
use crate::replication::headers::{ENCRYPTION, ORIGIN_METADATA};
use crate::replication::listing::{Detail, read_history};
use crate::replication::{Mirror, Mode, version_address};
use crate::s3::client::{Error, Listed};

/// Where an attempt gets its histories from.
pub(super) enum Reading {
    /// The first attempt in a pass starts with what the listings of the buckets have shown.
    Listed(Sides),
    /// The first attempt after events reads only as far back as the events require.
    AfterEvents,
    /// Every later attempt reads both histories afresh.
    Again(Detail),
}

/// How far back the histories are read, if all versions are copied.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Depth {
    Whole,
    /// Back to the newest object that both buckets have, so that a write costs no more in a long history than in a short one.
    SinceLastCopy,
}

impl Visit<'_> {
    pub(super) async fn read_sides(&mut self, reading: Reading) -> Result<Sides, Error> {
        match reading {
            Reading::Listed(sides) => self.confirm_listed(sides).await,
            Reading::AfterEvents => self.read_after_events().await,
            Reading::Again(detail) => self.read_both(detail, Depth::Whole).await,
        }
    }

    async fn read_after_events(&self) -> Result<Sides, Error> {
        let events = self.planner.events;
        if events.is_absent_at_target {
            let copies_history = self.planner.copies_history();
            let stop_at = |version: &Listed| !copies_history && !version.is_marker;
            let source = read_history(&self.mirror.source, &self.key, Detail::Basic, &stop_at).await?;
            return Ok(Sides { source, target: Vec::new(), is_out_of_order: false, conflict: None });
        }
        // The copy of a removed version can be anywhere in the history.
        let must_remove_versions = !events.removed.is_empty() && self.mirror.rules.removes_versions;
        if !must_remove_versions {
            let recent = self.read_both(Detail::Basic, Depth::SinceLastCopy).await?;
            let changed_found = recent.source.iter().filter(|version| events.changed.contains(&version.id)).count();
            // `changed` names the versions whose tags or lock have changed. If one is older than what was read, the whole history
            // is needed.
            if changed_found == events.changed.len() {
                return Ok(recent);
            }
        }
        self.read_both(Detail::Basic, Depth::Whole).await
    }

    /// Returns the listed histories if it is safe to act on them, and otherwise reads them again. The two listings are from
    /// different moments, and may be old by now.
    async fn confirm_listed(&mut self, mut sides: Sides) -> Result<Sides, Error> {
        self.fetch_origins(&mut sides.target).await?;
        let plan = self.planner.plan(&sides.source, &sides.target);
        let has_copies = !sides.target.is_empty();
        // A Lode refuses a write if the key has changed since it was listed. And a plan that only names a missing key does no harm.
        let is_only_named = self.pass.mode == Mode::Plan && !has_copies;
        let can_append_safely = self.planner.is_target_lode || is_only_named;
        let may_report_falsely = has_copies && (self.pass.mode == Mode::Compare || !plan.differences.is_empty());
        let is_doubtful =
            sides.is_out_of_order || !can_append_safely || !plan.removals.is_empty() || may_report_falsely;
        if plan.is_idle() || !is_doubtful {
            return Ok(sides);
        }
        if !self.pass.counts_queued
            && let Some(ledger) = &self.mirror.ledger
        {
            // A queued change that is delivered during the next read would otherwise look like a removal without an event.
            self.was_queued = ledger.read(&self.key).await?.is_queued;
        }
        let fresh = self.read_both(Detail::WithAttributes, Depth::Whole).await?;
        self.was_unlisted = sides.source.is_empty() && !fresh.source.is_empty();
        Ok(fresh)
    }

    /// Lists the key in both buckets. If only current objects are copied, `depth` does not matter: the target is read back to its
    /// newest version, and the source to its newest object.
    async fn read_both(&self, detail: Detail, depth: Depth) -> Result<Sides, Error> {
        let Mirror { source, target, .. } = self.mirror;
        let key = &self.key;
        let copies_history = self.planner.copies_history();
        let stop_at_target =
            |version: &Listed| !copies_history || (depth == Depth::SinceLastCopy && !version.is_marker);
        let mut copies = read_history(target, key, detail, &stop_at_target).await?;
        self.fetch_origins(&mut copies).await?;

        // If the target's history was cut short at a copy, the source's history is cut at the original of that copy.
        let last_copy = copies.first().filter(|copy| copies_history && stop_at_target(copy));
        let is_last_copied = |version: &Listed| last_copy.is_some_and(|copy| self.planner.is_copy(copy, version));
        let stop_at_source = |version: &Listed| is_last_copied(version) || (!copies_history && !version.is_marker);
        let originals = read_history(source, key, detail, &stop_at_source).await?;
        if last_copy.is_some() && !originals.first().is_some_and(is_last_copied) {
            // The source lacks that original, so its whole history was read. The target's must then be whole too.
            copies = read_history(target, key, detail, &|_| false).await?;
            self.fetch_origins(&mut copies).await?;
        }
        // For an import, this tells whether a client has changed the key in this store. It is fetched last, so that it covers
        // every change that the histories show.
        let conflict = Box::pin(self.mirror.changed_keys()).await?.conflict(key);
        Ok(Sides { source: originals, target: copies, conflict, is_out_of_order: false })
    }

    /// Fills in the [origin](crate::object::origin) of each copy, which says what it was made from. Lode lists origins, but other
    /// stores keep them in the metadata, which takes a HEAD request for each version.
    async fn fetch_origins(&self, copies: &mut [Listed]) -> Result<(), Error> {
        if self.planner.is_target_lode {
            return Ok(());
        }
        let target = &self.mirror.target;
        let needed = if self.planner.copies_history() { usize::MAX } else { 1 };
        for copy in copies.iter_mut().rev().take(needed) {
            if copy.is_marker {
                continue;
            }
            match target.head(version_address(target, copy), None).await {
                Ok(head) => {
                    copy.is_encrypted = head.get(ENCRYPTION).is_some();
                    copy.origin = head.get(ORIGIN_METADATA).and_then(Origin::read);
                    copy.head = Some(head);
                }
                // The version is encrypted with a customer-provided key (SSE-C), so it is not one of our copies.
                Err(error) if error.status == 400 && !error.is_general() && !error.is_transient() => copy.origin = None,
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}
