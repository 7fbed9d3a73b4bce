//! Tells an import what clients have changed in its target bucket since the last run, so that it does not revert those changes.
//!
//! The server keeps a [record](crate::catalog::import_record) for each imported bucket. In it, the server notes the object keys that
//! clients delete or change, and the import notes a digest of each setting as it has left it.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::admin::old_release;
use super::listing::PAGE_SIZE;
use super::plan::Append;
use super::{Kind, Mirror, Rules};
use crate::base::json::{self, lenient};
use crate::catalog::import_record::{Digests, ImportedBucket, digest};
use crate::object::origin::Way;
use crate::s3::client::{Error, Remote, Store};
use crate::s3::lifecycle::{Calendar, Content, Lifecycle};

/// What the server knows about local changes in a bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Tracking {
    /// The bucket was never imported.
    New,
    /// The bucket was imported from this source, and then deleted.
    Deleted,
    /// The record has every local change.
    On,
    /// The bucket was imported, but its changes were not tracked, so anything may have been changed.
    Off,
}

/// The record of one bucket, as it was when it was read, with the import's own updates to the settings.
pub(super) struct LocalChanges<'a> {
    store: &'a Store,
    /// The path and query of the admin call that reads and writes the record.
    path: String,
    /// They identify the source bucket.
    rules: Rules,
    pub(super) tracking: Tracking,
    /// The digests of the changed object keys.
    changed_keys: BTreeSet<String>,
    /// The digest of each setting as the import has left it, by the setting's name.
    settings: Digests,
    /// Whether the server has the same `settings`.
    is_saved: bool,
}

/// The object keys that an import must leave alone.
#[derive(Default)]
pub(super) struct ChangedKeys {
    /// Whether any key may have been changed, and not only those in `digests`.
    is_untracked: bool,
    digests: BTreeSet<String>,
}

/// The response to `GET /-/admin/imported-bucket`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct RecordResponse {
    /// One of `new`, `deleted`, `replaced`, `tracked` and `untracked`.
    #[serde(deserialize_with = "json::or_default")]
    state: String,
    record: Value,
}

/// The body of `PUT /-/admin/imported-bucket`.
#[derive(Serialize)]
struct RecordUpdate<'a> {
    source: String,
    settings: &'a Digests,
    /// Whether the server forgets the changed keys, and tracks changes from now on.
    restart: bool,
}

impl ChangedKeys {
    /// Why the import must leave this key alone, if it must.
    pub(super) fn conflict(&self, key: &str) -> Option<Kind> {
        // The first test saves hashing each key in the usual case.
        if !self.digests.is_empty() && self.digests.contains(&digest(key)) {
            return Some(Kind::ChangedHere);
        }
        self.is_untracked.then_some(Kind::MaybeChangedHere)
    }
}

impl Mirror {
    /// Returns a conflict if the target's lifecycle rules may have removed these versions after an earlier import.
    ///
    /// The server does not record such removals. So a missing version that is old enough for a rule may be missing on purpose.
    pub(super) fn expiry_conflict(&self, missing: &[Append<'_>]) -> Option<Kind> {
        let rules = self.lifecycle.as_ref()?;
        let now = self.target.store().transport().time_of_day();
        // Rules remove a key's last object either while it is current, or behind a delete marker.
        let index = missing.iter().rposition(|append| !append.version.is_marker)?;
        let object = missing[index].version;
        let content = Content { size_bytes: object.size_bytes, tags: None };
        let calendar = Calendar::default();
        let expiry = match missing.get(index + 1) {
            Some(Append { version: marker, .. }) => {
                rules.noncurrent_expiry(&object.key, Some(content), marker.time, 0, calendar)?
            }
            None => rules.expiry(&object.key, content, object.time, calendar)?.at,
        };
        (expiry <= now).then_some(Kind::MaybeChangedHere)
    }

    /// Fetches the changed keys. The result covers every change that a listing of the target has shown before this call.
    pub(super) async fn changed_keys(&self) -> Result<ChangedKeys, Error> {
        if self.rules.way == Way::Replica || self.is_untracked {
            return Ok(ChangedKeys { is_untracked: self.is_untracked, ..ChangedKeys::default() });
        }
        let local = LocalChanges::read(self.target.store(), &self.target.name, &self.rules).await?;
        Ok(ChangedKeys { is_untracked: local.tracking == Tracking::Off, digests: local.changed_keys })
    }
}

impl<'a> LocalChanges<'a> {
    pub(super) async fn read(store: &'a Store, bucket: &str, rules: &Rules) -> Result<Self, Error> {
        let invalid = || Error::broken("this server's record of the import is invalid");
        let path = format!("/-/admin/imported-bucket?bucket={bucket}");
        let response = match store.call("GET", &path, Vec::new()).await {
            Ok((_, body)) => lenient::object(&serde_json::from_slice(&body).map_err(|_| invalid())?),
            // Such an access key can still make a plan. It fails when it starts the tracking, before it copies anything.
            Err(error) if error.is_denied() => RecordResponse { state: "new".into(), record: Value::Null },
            Err(error) if error.status == 501 => return Err(old_release()),
            Err(error) => return Err(error),
        };
        let state = response.state.as_str();
        let record = ImportedBucket::from_json(&response.record).ok();
        let is_from_same_source = record.as_ref().is_some_and(|record| rules.is_source(record.source));
        let tracking = match state {
            "deleted" if is_from_same_source => Tracking::Deleted,
            // The bucket was deleted and created again, which has deleted all its objects.
            "replaced" if is_from_same_source => Tracking::Off,
            "new" | "deleted" | "replaced" => Tracking::New,
            "tracked" if record.is_some() => Tracking::On,
            "untracked" if record.is_some() => Tracking::Off,
            _ => return Err(invalid()),
        };
        let mut local = Self {
            store,
            path,
            rules: rules.clone(),
            tracking,
            changed_keys: BTreeSet::new(),
            settings: Digests::new(),
            is_saved: true,
        };
        let is_about_this_bucket = matches!(state, "tracked" | "untracked");
        if is_about_this_bucket && let Some(record) = record {
            local.changed_keys = record.changed_keys;
            local.settings = record.settings;
        }
        Ok(local)
    }

    /// Sets the tracking to `Off` if the bucket has no record, but has versions that were imported from this source. Earlier releases
    /// kept no record, so only the versions reveal their imports.
    pub(super) async fn notice_earlier_import(&mut self, target: &Remote) -> Result<(), Error> {
        if self.tracking != Tracking::New {
            return Ok(());
        }
        let mut after = None;
        loop {
            let page = target.list("", after.as_ref(), PAGE_SIZE, false).await?;
            let mut origins = page.versions.iter().filter_map(|version| version.origin.as_ref());
            if origins.any(|origin| origin.way == Way::Import && self.rules.is_source(origin.site)) {
                self.tracking = Tracking::Off;
                return Ok(());
            }
            after = page.next;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    /// Reads the bucket's lifecycle rules for [`Mirror::expiry_conflict`], if it was imported before and is tracked.
    pub(super) async fn lifecycle(&self, target: &Remote) -> Result<Option<Lifecycle>, Error> {
        if self.tracking != Tracking::On {
            return Ok(None);
        }
        match target.setting("lifecycle").await {
            // The import of the settings reports the denial.
            Err(error) if error.is_denied() => Ok(None),
            document => Ok(document?.and_then(|document| Lifecycle::read(&document).ok())),
        }
    }

    /// Treats the bucket as if it had never been imported.
    pub(super) fn discard(&mut self) {
        self.tracking = Tracking::New;
        self.settings.clear();
    }

    /// Has the server forget the changed keys, and track changes from now on.
    pub(super) async fn start_tracking(&mut self) -> Result<(), Error> {
        self.send(RecordUpdate { restart: true, ..self.to_update() }).await?;
        self.is_saved = true;
        self.tracking = Tracking::On;
        Ok(())
    }

    pub(super) fn knows_setting(&self, name: &str) -> bool {
        self.settings.contains_key(name)
    }

    /// Whether the setting has, or may have, another value than the import has left it with.
    pub(super) fn is_setting_changed(&self, name: &str, value: &str) -> bool {
        match self.settings.get(name) {
            Some(remembered) => *remembered != digest(value),
            None => self.tracking == Tracking::Off,
        }
    }

    /// Notes that the import leaves the setting with this value.
    pub(super) fn remember_setting(&mut self, name: &str, value: &str) {
        let new = digest(value);
        let old = self.settings.insert(name.into(), new.clone());
        if old != Some(new) {
            self.is_saved = false;
        }
    }

    /// Call this before changing a setting. Otherwise, an import that is killed would take its own change for a local one.
    pub(super) async fn forget_setting(&mut self, name: &str) -> Result<(), Error> {
        if self.settings.remove(name).is_some() {
            self.is_saved = false;
        }
        self.save().await
    }

    pub(super) async fn save(&mut self) -> Result<(), Error> {
        if !self.is_saved {
            self.send(self.to_update()).await?;
            self.is_saved = true;
        }
        Ok(())
    }

    fn to_update(&self) -> RecordUpdate<'_> {
        RecordUpdate { source: self.rules.site.to_string(), settings: &self.settings, restart: false }
    }

    async fn send(&self, update: RecordUpdate<'_>) -> Result<(), Error> {
        self.store.call("PUT", &self.path, json::to_bytes(&update)).await?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_update_keeps_its_bytes() {
        let settings = Digests::from([("cors".into(), "0123".into())]);
        let update = RecordUpdate { source: "00ff".into(), settings: &settings, restart: true };
        assert_eq!(json::to_bytes(&update), br#"{"restart":true,"settings":{"cors":"0123"},"source":"00ff"}"#);
    }
}
