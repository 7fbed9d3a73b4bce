//! Tells which users, service accounts, groups and policies were changed in this store since they were imported.
//!
//! The server stores a digest of each one as the import has left it, and computes a digest of each one as it is now. If the two
//! differ, somebody has changed it here. Each is named by its *subject*, such as `the user ada`.
//!
//! The record also says for which deployment of MinIO an import has created each account. Only a deletion there disables it.

use alloc::collections::BTreeSet;
use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::base::json;
use crate::catalog::import_record::{Creators, Digests};
use crate::replication::admin::{self, old_release, unusable_document};
use crate::replication::deployment::Deployment;
use crate::s3::client::{Error, Store};

const PATH: &str = "/-/admin/imported-users";

/// Stands for the digest of a subject that an earlier release may have imported. It equals no real digest.
const UNKNOWN: &str = "unknown";

pub(super) struct Record<'a> {
    store: &'a Store,
    /// The digests as the import has left them. An empty digest means that nothing was stored, as with a built-in policy.
    imported: Digests,
    current: Digests,
    creators: Creators,
}

/// The response to a GET of [`PATH`].
#[derive(Default, Deserialize)]
#[serde(default)]
struct RecordResponse {
    #[serde(deserialize_with = "json::or_default")]
    imported: Option<Digests>,
    #[serde(deserialize_with = "json::or_default")]
    current: Option<Digests>,
    #[serde(deserialize_with = "json::or_default")]
    creators: Creators,
}

/// The body of a PUT to [`PATH`].
#[derive(Serialize)]
struct RecordUpdate<'a> {
    imported: &'a Digests,
    creators: &'a Creators,
}

impl<'a> Record<'a> {
    pub(super) async fn read(store: &'a Store) -> Result<Self, Error> {
        match admin::get::<RecordResponse>(store, PATH).await {
            Ok(RecordResponse { imported: Some(imported), current: Some(current), creators }) => {
                Ok(Self { store, imported, current, creators })
            }
            Ok(_) => Err(unusable_document("this server's record of them is invalid")),
            Err(error) if error.status == 501 => Err(old_release()),
            Err(error) => Err(error),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.imported.is_empty()
    }

    /// Treats these subjects as changed in this store from now on, although that is not certain.
    pub(super) fn mark_unknown(&mut self, subjects: BTreeSet<String>) {
        self.imported.extend(subjects.into_iter().map(|subject| (subject, UNKNOWN.into())));
    }

    pub(super) fn is_unknown(&self, subject: &str) -> bool {
        self.imported.get(subject).is_some_and(|digest| digest == UNKNOWN)
    }

    pub(super) fn is_changed(&self, subject: &str) -> bool {
        let current = self.current.get(subject).map_or("", String::as_str);
        self.imported.get(subject).is_some_and(|imported| imported != current)
    }

    pub(super) fn was_created_for(&self, subject: &str, source: Option<&Deployment>) -> bool {
        self.creators.get(subject).is_some_and(|creator| Some(creator.as_str()) == source.map(Deployment::as_str))
    }

    /// Call this before creating the `added` accounts. `listed` is all that the source has. If one of those was created for another
    /// source, it belongs to both from now on, and neither may disable it. An unknown source counts as another one.
    pub(super) async fn note_creations(
        &mut self,
        source: Option<&Deployment>,
        added: impl Iterator<Item = String>,
        listed: &BTreeSet<String>,
    ) -> Result<(), Error> {
        let before = self.creators.clone();
        let source = source.map(Deployment::as_str);
        self.creators.retain(|subject, creator| Some(creator.as_str()) == source || !listed.contains(subject));
        if let Some(source) = source {
            self.creators.extend(added.map(|subject| (subject, String::from(source))));
        }
        if self.creators == before { Ok(()) } else { self.save().await }
    }

    /// Call this before changing these subjects. Otherwise, an import that is killed would take its own changes for local ones.
    pub(super) async fn forget(&mut self, subjects: &BTreeSet<String>) -> Result<(), Error> {
        let count = self.imported.len();
        self.imported.retain(|subject, _| !subjects.contains(subject));
        if self.imported.len() == count { Ok(()) } else { self.save().await }
    }

    /// Records the current state as the imported one, for those subjects that are not in the record yet.
    pub(super) async fn remember(&mut self, subjects: &BTreeSet<String>) -> Result<(), Error> {
        let count = self.imported.len();
        for subject in subjects {
            let current = self.current.get(subject).cloned().unwrap_or_default();
            self.imported.entry(subject.clone()).or_insert(current);
        }
        if self.imported.len() == count { Ok(()) } else { self.save().await }
    }

    pub(super) async fn save(&self) -> Result<(), Error> {
        let body = json::to_bytes(&RecordUpdate { imported: &self.imported, creators: &self.creators });
        admin::call(self.store, "PUT", PATH, body).await?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_update_keeps_its_bytes() {
        let imported = Digests::from([("the user ada".into(), "0123".into())]);
        let update = RecordUpdate { imported: &imported, creators: &Creators::new() };
        assert_eq!(json::to_bytes(&update), br#"{"creators":{},"imported":{"the user ada":"0123"}}"#);
    }
}
