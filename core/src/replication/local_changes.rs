//! Tells an import what was changed in its bucket since the last run. See [`crate::auth::import_record`].

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde_json::{Value, json};

use super::{Kind, Mirror};
use crate::auth::import_record::{Digests, ImportedBucket, digest};
use crate::object::origin::{OriginId, Site, Way};
use crate::s3::client::{Error, Listed, Remote, Store};
use crate::s3::lifecycle::{Calendar, Content, Lifecycle};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Tracking {
    /// The bucket was never imported.
    New,
    /// It was imported from this source, and then deleted.
    Deleted,
    On,
    /// Anything may have been changed.
    Off,
}

/// The record of one bucket, as it was when it was read.
pub(super) struct LocalChanges<'a> {
    store: &'a Store,
    /// The admin call that reads and writes the record.
    call: String,
    source: Site,
    pub(super) tracking: Tracking,
    changed_keys: BTreeSet<String>,
    settings: Digests,
    is_saved: bool,
}

/// The object keys that an import must leave alone.
#[derive(Default)]
pub(super) struct ChangedKeys {
    has_all: bool,
    digests: BTreeSet<String>,
}

impl ChangedKeys {
    /// Why the import must leave this key alone, if it must.
    pub(super) fn conflict(&self, key: &str) -> Option<Kind> {
        if !self.digests.is_empty() && self.digests.contains(&digest(key)) {
            return Some(Kind::ChangedHere);
        }
        self.has_all.then_some(Kind::MaybeChangedHere)
    }
}

impl Mirror {
    /// Lifecycle rules leave no note. So a missing version that is old enough for one of them may have been removed on purpose.
    pub(super) fn expiry_conflict(&self, missing: &[(&Listed, Option<OriginId>)]) -> Option<Kind> {
        let rules = self.lifecycle.as_ref()?;
        let now = self.target.store().transport().time_of_day();
        // Rules remove a key's last object either while it is current, or behind a delete marker.
        let index = missing.iter().rposition(|(version, _)| !version.is_marker)?;
        let (object, _) = missing[index];
        let content = Content { size_bytes: object.size_bytes, tags: None };
        let calendar = Calendar::default();
        let expiry = match missing.get(index + 1) {
            Some((marker, _)) => rules.noncurrent_expiry(&object.key, Some(content), marker.time, 0, calendar)?,
            None => rules.expiry(&object.key, content, object.time, calendar)?.at,
        };
        (expiry <= now).then_some(Kind::MaybeChangedHere)
    }

    /// Covers all changes that the target has shown before this call.
    pub(super) async fn changed_keys(&self) -> Result<ChangedKeys, Error> {
        if self.rules.way == Way::Replica || self.is_untracked {
            return Ok(ChangedKeys { has_all: self.is_untracked, ..ChangedKeys::default() });
        }
        let local = LocalChanges::read(self.target.store(), &self.target.name, self.rules.site).await?;
        Ok(ChangedKeys { has_all: local.tracking == Tracking::Off, digests: local.changed_keys })
    }
}

impl<'a> LocalChanges<'a> {
    pub(super) async fn read(store: &'a Store, bucket: &str, source: Site) -> Result<Self, Error> {
        let invalid = || Error::broken("this server's record of the import is invalid");
        let call = format!("/-/admin/imported-bucket?bucket={bucket}");
        let answer: Value = match store.call("GET", &call, Vec::new()).await {
            // Such an access key can still make a plan. It fails when it starts the tracking, before it copies anything.
            Err(error) if error.is_denied() => json!({ "state": "new" }),
            Err(error) if error.status == 501 => return Err(old_release()),
            answer => serde_json::from_slice(&answer?.1).map_err(|_| invalid())?,
        };
        let record = ImportedBucket::from_json(&answer["record"]);
        let tracking = match (answer["state"].as_str(), &record) {
            (Some("deleted"), Some(record)) if record.source == source => Tracking::Deleted,
            // Deleting the bucket has deleted all its objects.
            (Some("replaced"), Some(record)) if record.source == source => Tracking::Off,
            (Some("new" | "deleted" | "replaced"), _) => Tracking::New,
            (Some("tracked"), Some(_)) => Tracking::On,
            (Some("untracked"), Some(_)) => Tracking::Off,
            (_, _) => return Err(invalid()),
        };
        let mut local = Self {
            store,
            call,
            source,
            tracking,
            changed_keys: BTreeSet::new(),
            settings: Digests::new(),
            is_saved: true,
        };
        if let Some(record) = record.filter(|_| answer["state"] == "tracked" || answer["state"] == "untracked") {
            local.changed_keys = record.changed_keys;
            local.settings = record.settings;
        }
        Ok(local)
    }

    /// Earlier releases kept no record, so only the versions in the bucket tell of their imports.
    pub(super) async fn notice_earlier_import(&mut self, target: &Remote) -> Result<(), Error> {
        if self.tracking != Tracking::New {
            return Ok(());
        }
        let mut after = None;
        loop {
            let page = target.list("", after.as_ref(), 1000, false).await?;
            let mut origins = page.versions.iter().filter_map(|version| version.origin.as_ref());
            if origins.any(|origin| origin.way == Way::Import && origin.site == self.source) {
                self.tracking = Tracking::Off;
                return Ok(());
            }
            after = page.next;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    /// The bucket's lifecycle rules, if it was imported before.
    pub(super) async fn lifecycle(&self, target: &Remote) -> Result<Option<Lifecycle>, Error> {
        if self.tracking != Tracking::On {
            return Ok(None);
        }
        match target.setting("lifecycle").await {
            // The import of the settings reports that.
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
        self.write(true).await?;
        self.tracking = Tracking::On;
        Ok(())
    }

    pub(super) fn knows_setting(&self, name: &str) -> bool {
        self.settings.contains_key(name)
    }

    /// Whether the import has left this setting with another value, or may have.
    pub(super) fn is_setting_changed(&self, name: &str, value: &str) -> bool {
        self.settings.get(name).map_or(self.tracking == Tracking::Off, |left| *left != digest(value))
    }

    /// Notes that the import leaves the setting with this value.
    pub(super) fn remember_setting(&mut self, name: &str, value: &str) {
        let new = digest(value);
        let old = self.settings.insert(name.into(), new.clone());
        self.is_saved &= old == Some(new);
    }

    /// Call this before changing a setting. Otherwise, an import that is killed would take its own change for a local one.
    pub(super) async fn forget_setting(&mut self, name: &str) -> Result<(), Error> {
        self.is_saved &= self.settings.remove(name).is_none();
        self.save().await
    }

    pub(super) async fn save(&mut self) -> Result<(), Error> {
        if self.is_saved { Ok(()) } else { self.write(false).await }
    }

    async fn write(&mut self, restarts: bool) -> Result<(), Error> {
        let body = json!({ "source": self.source.to_string(), "settings": self.settings, "restart": restarts });
        self.store.call("PUT", &self.call, body.to_string().into_bytes()).await?;
        self.is_saved = true;
        Ok(())
    }
}

pub(super) fn old_release() -> Error {
    Error::refused(400, "OldRelease", "this server runs an earlier release: upgrade it first")
}
