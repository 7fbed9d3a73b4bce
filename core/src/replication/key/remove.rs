//! Removes from the target what the source no longer has, for one object key.
//!
//! The copy may be the last one, so a removal must pass three checks. For a replica, the deletion must be
//! [known](crate::replication::ledger) or confirmed by the operator. The pass must allow another removal. And the source must answer
//! a request for that very version with 404.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use core::sync::atomic::Ordering;

use super::{Next, Visit};
use crate::object::origin::Way;
use crate::replication::plan::Removal;
use crate::replication::transfer::Transfer;
use crate::replication::{KeyRecord, Kind, Mirror, Mode, Tally, version_address};
use crate::s3::client::{At, Error, Headers, Listed};

impl Visit<'_> {
    /// Carries out the removals that are allowed, and reports the others. `source` is the key's history at the source.
    pub(super) async fn apply_removals(&mut self, removals: &[Removal<'_>], source: &[Listed]) -> Result<Next, Error> {
        // At a target that keeps no old versions, replacing a newer copy would destroy it. That counts as a removal too.
        let would_replace_newer =
            self.planner.loses_replaced_copies() && self.differences.iter().any(|found| found.kind == Kind::RolledBack);
        let record = match &self.mirror.ledger {
            Some(ledger) if would_replace_newer || !removals.is_empty() => ledger.read(&self.key).await?,
            Some(_) | None => KeyRecord::default(),
        };
        let has_queued_changes = self.was_queued || record.is_queued;
        let is_counted = self.pass.counts_queued || !has_queued_changes;
        if would_replace_newer && is_counted {
            self.tally += Tally { removals: 1, unconfirmed: 1, ..Tally::default() };
        }
        let mut next = Next::Done;
        for removal in removals {
            self.current_id.clone_from(&removal.copy().id);
            // An import has no ledger, which is the access to the source's catalog, and so needs no evidence of the deletion.
            let is_known = self.mirror.ledger.is_none()
                || self.planner.events.is_confirmed
                || self.planner.is_known_removal(removal, source, &record);
            let is_allowed = is_known && self.pass.mode == Mode::Copy && self.reserve_removal();
            if !is_allowed {
                self.tally.removals += u64::from(is_counted);
                self.tally.unconfirmed += u64::from(is_counted && !is_known);
                let kind = if is_known { Kind::Surplus } else { Kind::Unconfirmed };
                self.differences.push(kind.for_version(removal.copy()));
                continue;
            }
            if let Err(error) = Box::pin(self.remove(removal)).await {
                // Return the reservation, so that the next attempt can use it.
                self.removals_left.fetch_add(1, Ordering::Relaxed);
                return Err(error);
            }
            self.tally.removed += 1;
            if matches!(removal, Removal::Version { .. }) {
                next = Next::PlanAgain;
            }
        }
        Ok(next)
    }

    /// Uses up one of the removals that the pass allows. Returns `false` if none is left.
    fn reserve_removal(&self) -> bool {
        self.removals_left.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1)).is_ok()
    }

    async fn remove(&self, removal: &Removal<'_>) -> Result<(), Error> {
        let Mirror { target, rules, .. } = self.mirror;
        match removal {
            Removal::Object { copy, marker } => {
                self.confirm_absence(None).await?;
                // The source has no delete marker to copy, so this makes one up.
                let time = target.store().transport().time_of_day();
                let deletion =
                    Listed { is_marker: true, etag: String::new(), number: None, time, ..Listed::clone(copy) };
                Transfer::new(self.mirror, &deletion, marker.clone(), copy.number).delete().await?;
            }
            Removal::Version { copy, id } => {
                self.confirm_absence(Some(id)).await?;
                let mut headers = Headers::default();
                if rules.way == Way::Import && target.has_locks {
                    headers.push("x-amz-bypass-governance-retention", "true");
                }
                // A client may have replaced the version `null` since the listing, so the DELETE is conditional.
                if self.planner.is_target_lode && copy.is_marker {
                    headers.push("if-none-match", "*");
                } else if self.planner.is_target_lode {
                    headers.push("if-match", format!("\"{}\"", copy.etag));
                }
                target.delete(version_address(target, copy), headers).await?;
            }
        }
        Ok(())
    }

    /// Fails unless the source bucket exists and says that it lacks this version or, without an ID, the current object.
    ///
    /// It asks with a GET, because the response to a HEAD does not say what is missing, or whether it comes from a proxy.
    async fn confirm_absence(&self, id: Option<&str>) -> Result<(), Error> {
        let mut headers = Headers::default();
        headers.push("range", "bytes=0-0");
        match self.mirror.source.get(At { key: &self.key, id }, headers).await.map(drop) {
            Err(error) if error.status == 404 && matches!(error.code.as_str(), "NoSuchKey" | "NoSuchVersion") => {
                self.mirror.check_source().await
            }
            // A delete marker answers with 405 and an empty object with 416, so these two mean that the version exists.
            Err(error) if !matches!(error.status, 405 | 416) => Err(error),
            Ok(()) | Err(_) => Err(Error::broken("the source has it but does not list it, so it is kept")),
        }
    }
}
