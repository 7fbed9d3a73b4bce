//! Tells which users, service accounts, groups and policies were changed here since they were imported.

use alloc::collections::BTreeSet;
use alloc::string::String;

use serde_json::{Value, json};

use crate::auth::import_record::{Digests, read_digests};
use crate::replication::local_changes::old_release;
use crate::replication::settings::{ask, unusable};
use crate::s3::client::{Error, Store};

const CALL: &str = "/-/admin/imported-users";

/// Stands for the digest of a subject that an earlier release may have imported. It equals no real digest.
const UNKNOWN: &str = "unknown";

/// Digests by subject, such as `the user ada`.
pub(super) struct Record<'a> {
    store: &'a Store,
    /// An empty digest stands for no stored item, as with a built-in policy.
    imported: Digests,
    current: Digests,
}

impl<'a> Record<'a> {
    pub(super) async fn read(store: &'a Store) -> Result<Self, Error> {
        let answer = ask(store, "GET", CALL, Value::Null).await;
        let answer = answer.map_err(|error| if error.status == 501 { old_release() } else { error })?;
        let digests =
            |name| read_digests(&answer[name]).ok_or_else(|| unusable("this server's record of them is invalid"));
        Ok(Self { store, imported: digests("imported")?, current: digests("current")? })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.imported.is_empty()
    }

    /// Treats these as changed here from now on.
    pub(super) fn doubt(&mut self, subjects: BTreeSet<String>) {
        self.imported.extend(subjects.into_iter().map(|subject| (subject, UNKNOWN.into())));
    }

    pub(super) fn is_doubtful(&self, subject: &str) -> bool {
        self.imported.get(subject).is_some_and(|digest| digest == UNKNOWN)
    }

    pub(super) fn is_changed(&self, subject: &str) -> bool {
        let current = self.current.get(subject).map_or("", String::as_str);
        self.imported.get(subject).is_some_and(|imported| imported != current)
    }

    /// Call this before changing them. Otherwise, an import that is killed would take its own changes for local ones.
    pub(super) async fn forget(&mut self, subjects: &BTreeSet<String>) -> Result<(), Error> {
        let count = self.imported.len();
        self.imported.retain(|subject, _| !subjects.contains(subject));
        if self.imported.len() == count { Ok(()) } else { self.save().await }
    }

    /// Notes the current state of those that are not known yet.
    pub(super) async fn remember(&mut self, subjects: &BTreeSet<String>) -> Result<(), Error> {
        let count = self.imported.len();
        for subject in subjects {
            let current = self.current.get(subject).cloned().unwrap_or_default();
            self.imported.entry(subject.clone()).or_insert(current);
        }
        if self.imported.len() == count { Ok(()) } else { self.save().await }
    }

    pub(super) async fn save(&self) -> Result<(), Error> {
        ask(self.store, "PUT", CALL, json!({ "imported": self.imported })).await.map(drop)
    }
}
