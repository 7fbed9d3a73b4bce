//! Decides which access keys a recovered catalog has: those of the catalog or of the chosen copy of the settings, with the
//! changes in the change log applied.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::log::{EntrySource, SourcedEntry};
use super::{Event, Io, RecoveryError, SettingsSource, Survey};
use crate::auth::access_key::{AccessKey, KeyId};
use crate::catalog::changes::Fact;
use crate::catalog::{KeyRequest, query};

impl Survey<'_> {
    /// The requests that give the catalog its access keys. Reports each key that they change.
    pub(super) async fn plan_access_keys(&self) -> Result<Vec<KeyRequest>, RecoveryError> {
        let present = self.io.access_keys().await?;
        let wanted = self.wanted_access_keys(&present);
        let mut requests = Vec::new();
        for id in present.keys().chain(wanted.keys()).collect::<BTreeSet<_>>() {
            match (present.get(id), wanted.get(id)) {
                (Some(old), Some(new)) if old.is_equivalent(new) && old.is_enabled == new.is_enabled => continue,
                (Some(old), Some(new)) if old.is_equivalent(new) => {
                    requests.push(KeyRequest::Enable { id: id.clone(), is_enabled: new.is_enabled });
                }
                (old, new) => {
                    if old.is_some() {
                        requests.push(KeyRequest::Remove { id: id.clone() });
                    }
                    if let Some(new) = new {
                        requests.push(KeyRequest::Add(new.clone()));
                    }
                }
            }
            self.io.report(Event::Key(id));
        }
        Ok(requests)
    }

    /// The access keys that the catalog must have, if it has the `present` ones now.
    fn wanted_access_keys(&self, present: &BTreeMap<KeyId, AccessKey>) -> BTreeMap<KeyId, AccessKey> {
        let mut wanted = match &self.source {
            // The operator has given up the lost settings, so the log is not applied.
            SettingsSource::None => return present.clone(),
            SettingsSource::Log => present.clone(),
            SettingsSource::Copy { keys, .. } => keys.iter().map(|key| (key.id.clone(), key.clone())).collect(),
        };
        for (id, SourcedEntry { entry, source }) in &self.log.keys {
            let earlier = wanted.remove(id);
            // Any other fact says that the key was deleted.
            let Fact::Key(logged) = &entry.fact else { continue };
            let key = match source {
                // The catalog has the latest state itself.
                EntrySource::Catalog | EntrySource::Unlogged => present.get(id).cloned(),
                EntrySource::DataServers => {
                    // The log has the access key in encrypted form. If that cannot be decrypted, the key from the catalog or the
                    // copy stands in, with the logged status.
                    logged.sealed.as_ref().and_then(|sealed| self.io.driver.open(sealed)).or(earlier)
                }
            };
            match key.filter(|key| key.id == *id) {
                Some(key) => _ = wanted.insert(id.clone(), AccessKey { is_enabled: logged.is_enabled, ..key }),
                None => self.io.report(Event::KeyUnreadable(id)),
            }
        }
        wanted
    }
}

impl Io<'_> {
    pub(super) async fn access_keys(self) -> Result<BTreeMap<KeyId, AccessKey>, RecoveryError> {
        let keys = self.fetch(query::access_keys(None)).await?;
        Ok(keys.into_iter().map(|key| (key.id.clone(), key)).collect())
    }
}
