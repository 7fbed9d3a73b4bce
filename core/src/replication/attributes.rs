//! Carries over what can change after a version is written: its tags and its lock.

use super::features::CANNOT_LOCK;
use super::transfer::ENCRYPTION;
use super::{Kind, Mirror, at};
use crate::base::time::WallTime;
use crate::catalog::lock::LockMode;
use crate::object::origin::Way;
use crate::s3::client::{At, Attributes, Error, Headers, Listed, Remote};

const NEEDS_BYPASS: &str = "its retention has become COMPLIANCE, but the target keeps GOVERNANCE. Allow \
    s3:BypassGovernanceRetention there, and run `lode replicate retry`";

impl Mirror {
    /// What a copy should have that has `copy` now.
    pub(super) fn wanted(&self, original: &Attributes, copy: &Attributes) -> Attributes {
        let old = self.retention(copy);
        let new = self.retention(original).map(|new| self.with_inherited(new, old));
        let (takes_retention, legal_hold) = match self.rules.way {
            Way::Import if self.rules.weakens_locks => (new != old, original.legal_hold),
            Way::Import | Way::Replica if self.target.has_locks => {
                let is_no_weaker = new.is_some_and(|new| old.is_none_or(|old| new.0 >= old.0 && new.1 >= old.1));
                (is_no_weaker, original.legal_hold || copy.legal_hold)
            }
            Way::Import | Way::Replica => (false, copy.legal_hold),
        };
        Attributes {
            tags: original.tags.clone(),
            retention: if takes_retention { new } else { copy.retention },
            legal_hold,
        }
    }

    /// What a new replica gets. A lock in the request replaces the target's default retention, so it must be at least as strict.
    /// MinIO applies no default to a request with only a legal hold, either.
    pub(super) fn initial_attributes(&self, original: &Attributes) -> Attributes {
        let mut attributes = self.wanted(original, &Attributes::default());
        if let Some((default_mode, default_end)) = self.default_retention() {
            attributes.retention = match attributes.retention {
                Some((mode, until)) => Some((mode.max(default_mode), until.max(default_end))),
                None => attributes.legal_hold.then_some((default_mode, default_end)),
            };
        }
        attributes
    }

    /// The retention that a replication target gives a version that is written now.
    fn default_retention(&self) -> Option<(LockMode, WallTime)> {
        let default = self.target.default_retention.filter(|_| self.rules.way == Way::Replica)?;
        let end = self.target.store().transport().time_of_day() + default.period.duration();
        Some((default.mode, WallTime::from_millis(end.as_millis().div_ceil(1000).saturating_mul(1000))))
    }

    /// Adds to the original's retention what its copy has from the target's default. Otherwise that would block each extension.
    /// Nothing else is added, because a mix of two locks can be far stricter than either, and cannot be taken back.
    fn with_inherited(
        &self,
        (mode, until): (LockMode, WallTime),
        copy: Option<(LockMode, WallTime)>,
    ) -> (LockMode, WallTime) {
        let Some(((copy_mode, copy_end), (default_mode, default_end))) = copy.zip(self.default_retention()) else {
            return (mode, until);
        };
        (mode.max(copy_mode.min(default_mode)), until.max(copy_end.min(default_end)))
    }

    /// Why the lock of the copy stays wrong, if it does.
    pub(super) fn obstacle(&self, original: &Attributes, copy: &Attributes) -> Option<Kind> {
        if self.lacks_required_lock(original) {
            return Some(Kind::Impossible(CANNOT_LOCK));
        }
        let reached = self.wanted(original, copy);
        let [asked, got] = [original, &reached].map(|side| self.retention(side));
        let (is_wrong, why) = match self.rules.way {
            Way::Import => (
                (asked, original.legal_hold) != (got, reached.legal_hold),
                "its lock is stronger here; if the source is right, run once with --allow-removals",
            ),
            Way::Replica => (
                asked.is_some_and(|asked| got.is_none_or(|got| got.0 < asked.0 || got.1 < asked.1)),
                "its retention would weaken the one at the target, in mode or in time; strengthen the retention \
                 at the target",
            ),
        };
        (is_wrong && self.target.has_locks).then_some(Kind::Impossible(why))
    }

    /// `None` if it has ended.
    pub(super) fn retention(&self, of: &Attributes) -> Option<(LockMode, WallTime)> {
        of.retention.filter(|(_, until)| *until > self.target.store().transport().time_of_day())
    }

    /// Tells whether anything can be carried over, and the [obstacle](Self::obstacle) to the rest. With `mends`, it does so.
    pub(super) async fn align_attributes(
        &self,
        original: &Listed,
        copy: &Listed,
        mends: bool,
    ) -> Result<(bool, Option<Kind>), Error> {
        // Tags and locks that the access key may not read look like none.
        if self.source.is_limited() {
            return Ok((false, None));
        }
        // The listing of the source may be old by now.
        let source_head = head(&self.source, original).await?;
        let mut new = self.source.attributes(at(&self.source, original), &source_head).await?;
        let (old, is_copy_encrypted) = match &copy.attributes {
            Some(old) => (old.clone(), copy.is_encrypted),
            None => {
                let head = head(&self.target, copy).await?;
                (self.target.attributes(at(&self.target, copy), &head).await?, head.get(ENCRYPTION).is_some())
            }
        };
        // A comparison also reports what the target does not support.
        self.omits_redirect(&source_head).await?;
        if old.tags.is_empty() {
            self.omit_unsupported_tags(&mut new).await?;
        }
        let mut obstacle = self.obstacle(&new, &old);
        let is_exposed = self.rules.way == Way::Replica && source_head.get(ENCRYPTION).is_some() && !is_copy_encrypted;
        if is_exposed && self.omit_encryption().is_err() {
            obstacle = Some(Kind::Unencrypted);
        }
        let (new, at) = (self.wanted(&new, &old), at(&self.target, copy));
        if new != old
            && let Some(conflict) = self.changed_keys().await?.conflict(&copy.key)
        {
            return Ok((false, Some(conflict)));
        }
        if mends && new.legal_hold != old.legal_hold {
            self.target.set_legal_hold(at, new.legal_hold).await?;
        }
        if mends && new.retention != old.retention {
            obstacle = self.change_retention(at, &old, &new).await?.or(obstacle);
        }
        // The tags come last, so that a refused one does not keep the lock away.
        if mends && new.tags != old.tags {
            self.target.set_tags(at, &new.tags).await?;
        }
        Ok((new != old, obstacle))
    }

    /// Returns why the copy keeps its mode, if it does.
    async fn change_retention(&self, at: At<'_>, old: &Attributes, new: &Attributes) -> Result<Option<Kind>, Error> {
        let Err(error) = self.target.set_retention(at, new.retention, self.rules.weakens_locks).await else {
            return Ok(None);
        };
        let (Some((LockMode::Governance, _)), Some((LockMode::Compliance, until))) = (old.retention, new.retention)
        else {
            return Err(error);
        };
        if !self.is_refused_by_target(&error) {
            return Err(error);
        }
        // Stores demand the bypass for any change of the mode, even to the stricter one.
        match self.target.set_retention(at, new.retention, true).await {
            Err(error) if self.is_refused_by_target(&error) => {
                self.target.set_retention(at, Some((LockMode::Governance, until)), false).await?;
                Ok(Some(Kind::Impossible(NEEDS_BYPASS)))
            }
            outcome => outcome.map(|()| None),
        }
    }
}

async fn head(bucket: &Remote, version: &Listed) -> Result<Headers, Error> {
    match &version.head {
        Some(head) => Ok(head.clone()),
        None => bucket.head(at(bucket, version), None).await,
    }
}
