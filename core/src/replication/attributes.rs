//! Copies the *attributes* of a version, which are the things that can change after it is written: its tags and its lock.
//!
//! A lock consists of a retention and a legal hold. Tags simply follow the original, but the lock of a copy only becomes stricter,
//! unless the operator has allowed an import to weaken it.

use super::features::CANNOT_LOCK;
use super::headers::ENCRYPTION;
use super::{Kind, Mirror, Mode, version_address};
use crate::base::time::WallTime;
use crate::catalog::lock::LockMode;
use crate::object::origin::Way;
use crate::s3::client::{At, Attributes, Error, Headers, Listed, Remote};

const NEEDS_BYPASS: &str = "its retention has become COMPLIANCE, but the target keeps GOVERNANCE. Allow \
    s3:BypassGovernanceRetention there, and run `lode replicate retry`";

const STRONGER_HERE: &str = "its lock is stronger here; if the source is right, run once with --allow-removals";

const WOULD_WEAKEN_TARGET: &str =
    "its retention would weaken the one at the target, in mode or in time; strengthen the retention at the target";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Retention {
    /// `Compliance` is stricter than `Governance`, and compares as greater.
    mode: LockMode,
    until: WallTime,
}

/// The result of [`Mirror::sync_attributes`].
#[derive(Default)]
pub(super) struct AttributeOutcome {
    /// Whether the copy needed an update that is allowed. In [`Mode::Copy`], the update was sent.
    pub(super) was_outdated: bool,
    /// A difference that no update can fix.
    pub(super) unfixable: Option<Kind>,
}

impl Retention {
    fn is_at_least_as_strict_as(self, other: Self) -> bool {
        self.mode >= other.mode && self.until >= other.until
    }

    /// Combines the stricter mode with the later end.
    fn strictest(self, other: Self) -> Self {
        Self { mode: self.mode.max(other.mode), until: self.until.max(other.until) }
    }

    /// Combines the weaker mode with the earlier end.
    fn weakest(self, other: Self) -> Self {
        Self { mode: self.mode.min(other.mode), until: self.until.min(other.until) }
    }

    /// The form that [`Attributes`] uses.
    const fn to_pair(self) -> (LockMode, WallTime) {
        (self.mode, self.until)
    }
}

impl Mirror {
    /// Returns the attributes that a copy should get, given those of its original and those that it has now.
    pub(super) fn wanted_attributes(&self, original: &Attributes, copy: &Attributes) -> Attributes {
        let old = self.active_retention(copy);
        let new = self.active_retention(original).map(|new| self.with_inherited_default(new, old));
        let mut wanted =
            Attributes { tags: original.tags.clone(), retention: copy.retention, legal_hold: copy.legal_hold };
        // An import cannot tell a lock that the source has lifted from one that was set here, so it needs permission for this.
        if self.rules.way == Way::Import && self.rules.weakens_locks {
            if new != old {
                wanted.retention = new.map(Retention::to_pair);
            }
            wanted.legal_hold = original.legal_hold;
        } else if self.target.has_locks {
            if let Some(new) = new
                && old.is_none_or(|old| new.is_at_least_as_strict_as(old))
            {
                wanted.retention = Some(new.to_pair());
            }
            wanted.legal_hold |= original.legal_hold;
        }
        wanted
    }

    /// Returns the attributes with which a replica is first written.
    pub(super) fn initial_attributes(&self, original: &Attributes) -> Attributes {
        let mut attributes = self.wanted_attributes(original, &Attributes::default());
        let Some(default) = self.default_retention() else { return attributes };
        if let Some((mode, until)) = attributes.retention {
            // A retention in the request replaces the target's default retention, so it must be at least as strict.
            attributes.retention = Some(Retention { mode, until }.strictest(default).to_pair());
        } else if attributes.legal_hold {
            // MinIO does not apply its default to a request that has only a legal hold, either.
            attributes.retention = Some(default.to_pair());
        }
        attributes
    }

    /// The retention that a replication target gives by default to a version that is written now.
    fn default_retention(&self) -> Option<Retention> {
        if self.rules.way != Way::Replica {
            return None;
        }
        let default = self.target.default_retention?;
        let end = self.target.store().transport().time_of_day() + default.period.duration();
        let whole_seconds = end.as_millis().div_ceil(1000);
        Some(Retention { mode: default.mode, until: WallTime::from_millis(whole_seconds.saturating_mul(1000)) })
    }

    /// Adds to the original's retention what its copy has inherited from the target's default retention.
    ///
    /// Otherwise an extension at the source would look weaker than the copy's retention, and would never be applied. Nothing else
    /// is added, because a mix of two retentions can be far stricter than either, and cannot be taken back.
    fn with_inherited_default(&self, original: Retention, copy: Option<Retention>) -> Retention {
        let Some(default) = self.default_retention() else { return original };
        let Some(copy) = copy else { return original };
        let inherited = copy.weakest(default);
        original.strictest(inherited)
    }

    /// Returns why the copy's lock would still be wrong after an update, or `None` if it would be right.
    pub(super) fn unfixable_lock_difference(&self, original: &Attributes, copy: &Attributes) -> Option<Kind> {
        if self.lacks_required_lock(original) {
            return Some(Kind::Impossible(CANNOT_LOCK));
        }
        let updated = self.wanted_attributes(original, copy);
        let required = self.active_retention(original);
        let reached = self.active_retention(&updated);
        if !self.target.has_locks {
            return None;
        }
        match self.rules.way {
            // An import must end with the same lock.
            Way::Import => {
                let is_equal = required == reached && original.legal_hold == updated.legal_hold;
                if is_equal { None } else { Some(Kind::Impossible(STRONGER_HERE)) }
            }
            // A replica may be locked more strictly than its original.
            Way::Replica => {
                let required = required?;
                let is_protected = reached.is_some_and(|reached| reached.is_at_least_as_strict_as(required));
                if is_protected { None } else { Some(Kind::Impossible(WOULD_WEAKEN_TARGET)) }
            }
        }
    }

    /// The retention in these attributes, unless it has expired.
    pub(super) fn active_retention(&self, attributes: &Attributes) -> Option<Retention> {
        let (mode, until) = attributes.retention?;
        let now = self.target.store().transport().time_of_day();
        (until > now).then_some(Retention { mode, until })
    }

    /// Compares the attributes of a version with those of its copy. In [`Mode::Copy`], it also updates the copy.
    pub(super) async fn sync_attributes(
        &self,
        original: &Listed,
        copy: &Listed,
        mode: Mode,
    ) -> Result<AttributeOutcome, Error> {
        // The source's access key may not read tags and locks, so the original would seem to have none.
        if self.source.is_limited() {
            return Ok(AttributeOutcome::default());
        }
        // The attributes in the source's listing may be out of date by now.
        let source_head = cached_head(&self.source, original).await?;
        let mut at_source = self.source.attributes(version_address(&self.source, original), &source_head).await?;
        let copy_address = version_address(&self.target, copy);
        let mut is_copy_encrypted = copy.is_encrypted;
        let at_target = match &copy.attributes {
            Some(listed) => listed.clone(),
            None => {
                let head = cached_head(&self.target, copy).await?;
                is_copy_encrypted = head.get(ENCRYPTION).is_some();
                self.target.attributes(copy_address, &head).await?
            }
        };
        // These calls record what the target does not support, so that a comparison reports it too.
        self.omits_redirect(&source_head).await?;
        self.omits_minio_metadata(&source_head);
        if at_target.tags.is_empty() {
            self.omit_unsupported_tags(&mut at_source).await?;
        }
        let mut unfixable = self.unfixable_lock_difference(&at_source, &at_target);
        let has_lost_encryption =
            self.rules.way == Way::Replica && source_head.get(ENCRYPTION).is_some() && !is_copy_encrypted;
        if has_lost_encryption && self.omit_encryption().is_err() {
            unfixable = Some(Kind::Unencrypted);
        }

        let wanted = self.wanted_attributes(&at_source, &at_target);
        let was_outdated = wanted != at_target;
        // An import must not revert what a client has changed in this store.
        if was_outdated && let Some(conflict) = self.changed_keys().await?.conflict(&copy.key) {
            return Ok(AttributeOutcome { was_outdated: false, unfixable: Some(conflict) });
        }
        if mode != Mode::Copy {
            return Ok(AttributeOutcome { was_outdated, unfixable });
        }
        if wanted.legal_hold != at_target.legal_hold {
            self.target.set_legal_hold(copy_address, wanted.legal_hold).await?;
        }
        if wanted.retention != at_target.retention
            && let Some(difference) = self.change_retention(copy_address, &at_target, &wanted).await?
        {
            unfixable = Some(difference);
        }
        // The tags come last, so that the copy gets its lock even if the target refuses a tag.
        if wanted.tags != at_target.tags {
            self.target.set_tags(copy_address, &wanted.tags).await?;
        }
        Ok(AttributeOutcome { was_outdated, unfixable })
    }

    /// Gives the copy the retention in `new`. Returns a difference if the target accepts the new end, but not the new mode.
    async fn change_retention(&self, copy: At<'_>, old: &Attributes, new: &Attributes) -> Result<Option<Kind>, Error> {
        // The last argument of `set_retention` says whether the request bypasses governance mode.
        let Err(error) = self.target.set_retention(copy, new.retention, self.rules.weakens_locks).await else {
            return Ok(None);
        };
        let Some((LockMode::Compliance, until)) = new.retention else { return Err(error) };
        let was_governance = matches!(old.retention, Some((LockMode::Governance, _)));
        if !was_governance || !self.is_refused_by_target(&error) {
            return Err(error);
        }
        // Stores demand the governance bypass for any change of the mode, even to the stricter one.
        let with_bypass = self.target.set_retention(copy, new.retention, true).await;
        match with_bypass {
            Ok(()) => Ok(None),
            Err(error) if self.is_refused_by_target(&error) => {
                self.target.set_retention(copy, Some((LockMode::Governance, until)), false).await?;
                Ok(Some(Kind::Impossible(NEEDS_BYPASS)))
            }
            Err(error) => Err(error),
        }
    }
}

/// Returns the version's headers. It sends a HEAD request only if none was sent for this version before.
async fn cached_head(bucket: &Remote, version: &Listed) -> Result<Headers, Error> {
    match &version.head {
        Some(head) => Ok(head.clone()),
        None => bucket.head(version_address(bucket, version), None).await,
    }
}
