//! Carries over what can change after a version is written: its tags and its lock.

use super::features::CANNOT_LOCK;
use super::transfer::ENCRYPTION;
use super::{Kind, Mirror, at};
use crate::base::time::WallTime;
use crate::catalog::lock::LockMode;
use crate::object::origin::Way;
use crate::s3::client::{Attributes, Error, Headers, Listed, Remote};

impl Mirror {
    /// What a copy should have that has `copy` now.
    pub(super) fn wanted(&self, original: &Attributes, copy: &Attributes) -> Attributes {
        let [new, old] = [original, copy].map(|side| self.retention(side));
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

    /// What a new replica gets. A retention in the request replaces the target's default, so it must be at least as strict.
    pub(super) fn initial_attributes(&self, original: &Attributes) -> Attributes {
        let mut attributes = self.wanted(original, &Attributes::default());
        if let (Some((mode, until)), Some(default)) = (&mut attributes.retention, self.target.default_retention) {
            let default_end = self.target.store().transport().time_of_day() + default.period.duration();
            *mode = default.mode.max(*mode);
            *until = WallTime::from_millis(default_end.as_millis().div_ceil(1000).saturating_mul(1000)).max(*until);
        }
        attributes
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
        if mends && new.tags != old.tags {
            self.target.set_tags(at, &new.tags).await?;
        }
        if mends && new.legal_hold != old.legal_hold {
            self.target.set_legal_hold(at, new.legal_hold).await?;
        }
        if mends && new.retention != old.retention {
            self.target.set_retention(at, new.retention, self.rules.weakens_locks).await?;
        }
        Ok((new != old, obstacle))
    }
}

async fn head(bucket: &Remote, version: &Listed) -> Result<Headers, Error> {
    match &version.head {
        Some(head) => Ok(head.clone()),
        None => bucket.head(at(bucket, version), None).await,
    }
}
