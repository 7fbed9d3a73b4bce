//! Carries over what can change after a version is written: its tags and its lock.

use super::{Mirror, at};
use crate::object::origin::Way;
use crate::s3::client::{Attributes, Error, Listed, Remote};

impl Mirror {
    /// What a copy should have that has `copy` now.
    pub(super) fn wanted(&self, original: &Attributes, copy: &Attributes) -> Attributes {
        let now = self.target.store().transport().time_of_day();
        let [new, old] = [original, copy].map(|side| side.retention.filter(|(_, until)| *until > now));
        let (takes_retention, legal_hold) = match self.rules.way {
            Way::Import => (new != old, original.legal_hold),
            Way::Replica if self.target.has_locks => {
                let is_no_weaker = new.is_some_and(|new| old.is_none_or(|old| new.0 >= old.0 && new.1 >= old.1));
                (is_no_weaker, original.legal_hold || copy.legal_hold)
            }
            Way::Replica => (false, copy.legal_hold),
        };
        Attributes {
            tags: original.tags.clone(),
            retention: if takes_retention { new } else { copy.retention },
            legal_hold,
        }
    }

    /// Compares them, and with `mends` makes them equal.
    pub(super) async fn attributes_differ(&self, original: &Listed, copy: &Listed, mends: bool) -> Result<bool, Error> {
        // The listing of the source may be old by now.
        let new = read(&self.source, original).await?;
        let old = match &copy.attributes {
            Some(old) => old.clone(),
            None => read(&self.target, copy).await?,
        };
        let (new, at) = (self.wanted(&new, &old), at(&self.target, copy));
        if mends && new.tags != old.tags {
            self.target.set_tags(at, &new.tags).await?;
        }
        if mends && new.legal_hold != old.legal_hold {
            self.target.set_legal_hold(at, new.legal_hold).await?;
        }
        if mends && new.retention != old.retention {
            self.target.set_retention(at, new.retention, self.rules.way == Way::Import).await?;
        }
        Ok(new != old)
    }
}

async fn read(bucket: &Remote, version: &Listed) -> Result<Attributes, Error> {
    let at = at(bucket, version);
    bucket.attributes(at, &bucket.head(at, None).await?).await
}
