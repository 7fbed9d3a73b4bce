//! Writes the missing versions of one object key to the target, oldest first.
//!
//! An error ends the attempt, because a version cannot be inserted behind newer ones later. The exception is a version that
//! replication can never copy: it is skipped and reported, so that the key's later changes still arrive.

use alloc::boxed::Box;
use alloc::string::ToString as _;
use core::sync::atomic::Ordering;

use super::Visit;
use crate::object::Version;
use crate::object::origin::Way;
use crate::replication::plan::Append;
use crate::replication::transfer::{Sent, Transfer, permanent_failure};
use crate::replication::{Kind, Tally};
use crate::s3::client::{Error, Listed};

/// The state that the key is expected to have at the target before the next write.
#[derive(Clone, Copy)]
struct TargetState {
    /// The number of its newest version. Only Lode has such numbers.
    latest_number: Option<Version>,
    has_current_object: bool,
}

enum Delivery {
    Sent(Sent),
    /// Replication continues without this version, for this reason.
    Skipped(Kind),
}

impl Visit<'_> {
    /// `latest` is the target's newest version.
    pub(super) async fn append_versions(
        &mut self,
        appends: &[Append<'_>],
        latest: Option<&Listed>,
    ) -> Result<(), Error> {
        let mut state = TargetState {
            latest_number: latest.and_then(|latest| latest.number),
            has_current_object: latest.is_some_and(|latest| !latest.is_marker),
        };
        for (index, append) in appends.iter().enumerate() {
            let version = append.version;
            // The object before this marker was skipped. Other stores differ in whether a DELETE then leaves a marker.
            if version.is_marker && !state.has_current_object && !self.planner.is_target_lode {
                continue;
            }
            self.current_id.clone_from(&version.id);
            match self.deliver(append, state).await? {
                Delivery::Sent(sent) => {
                    state = TargetState { latest_number: sent.number, has_current_object: !version.is_marker };
                    let unverified = (!sent.is_verified).into();
                    self.tally += Tally { copied: 1, copied_bytes: version.size_bytes, unverified, ..Tally::default() };
                    if let Some(alteration) = sent.alteration {
                        self.alterations.push(Kind::Altered(alteration).for_version(version));
                    }
                    // The target may have ignored the tags and the lock in a multipart upload.
                    if let Some(id) = sent.unchecked_id {
                        let copy = Listed { id, attributes: None, head: None, ..version.clone() };
                        self.sync_attributes(version, &copy).await?;
                    }
                }
                Delivery::Skipped(kind) => {
                    let has_later_versions = index + 1 < appends.len();
                    if has_later_versions && let Kind::Refused(reason) = &kind {
                        self.record_skip(version, reason).await?;
                    }
                    self.differences.push(kind.for_version(version));
                }
            }
        }
        Ok(())
    }

    /// Records in the catalog that a refused version is about to be skipped permanently. Fails if the refusal is really an outage.
    async fn record_skip(&mut self, version: &Listed, reason: &Error) -> Result<(), Error> {
        // The ledger gives access to the source's catalog. Only replication has one.
        let Some(ledger) = &self.mirror.ledger else { return Ok(()) };
        // A target that refuses every write in this way has an outage. It might still accept a later delete marker, and then this
        // version could never be added.
        if let Err(error) = self.mirror.target.probe_write(&self.key).await
            && (error.code == reason.code || !error.is_refusal())
        {
            return Err(error);
        }
        self.skipped.insert(version.id.clone(), reason.to_string());
        ledger.record_skip(version, reason).await
    }

    async fn deliver(&self, append: &Append<'_>, state: TargetState) -> Result<Delivery, Error> {
        let mirror = self.mirror;
        let transfer = || {
            let mut transfer = Transfer::new(mirror, append.version, append.id.clone(), state.latest_number);
            // R2 takes keys that differ only in their Unicode normalization for one key, so an object that exists there unlisted
            // is the copy of another key.
            transfer.must_be_new = !state.has_current_object && mirror.target.may_normalize(&self.key);
            Box::pin(transfer.run())
        };
        let mut outcome = transfer().await;
        if outcome.as_ref().is_err_and(|error| error.status == 403 && mirror.is_refused_by_target(error)) {
            // A skipped version cannot be added later, so make sure that the denial is about this version. The probe fails if the
            // access key may not write at all. The second try succeeds if its permissions have just been fixed.
            if mirror.target.probe_demands_encryption(&self.key).await? {
                mirror.features.demands_encryption.store(true, Ordering::Relaxed);
            }
            outcome = transfer().await;
        }
        match outcome {
            Ok(sent) => Ok(Delivery::Sent(sent)),
            Err(error) if mirror.is_refused_by_target(&error) => Ok(Delivery::Skipped(Kind::Refused(error))),
            Err(error) => match permanent_failure(&error) {
                Some(kind) if mirror.rules.way == Way::Replica => Ok(Delivery::Skipped(kind)),
                Some(_) | None => Err(error),
            },
        }
    }
}
