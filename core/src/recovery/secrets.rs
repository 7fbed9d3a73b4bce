//! Finds out what a recovery would lose because its driver cannot decrypt it, for example after a change of the root
//! secret.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString as _};

use super::log::SourcedEntry;
use super::{Io, RecoveryError, SettingsSource, Survey};
use crate::catalog::changes::Fact;
use crate::catalog::query;

impl Survey<'_> {
    /// Names the access keys, users and targets that the log holds, but that the driver cannot decrypt. Ask this before
    /// [`mend`](Self::mend), which leaves them out. The next checkpoint of the log then erases them.
    ///
    /// # Errors
    /// If the catalog fails.
    pub async fn undecryptable(&self) -> Result<BTreeSet<String>, RecoveryError> {
        let known_keys = match &self.source {
            SettingsSource::None => return Ok(BTreeSet::new()),
            SettingsSource::Log => self.io.fetch(query::access_keys(None)).await?,
            SettingsSource::Copy { keys, .. } => keys.clone(),
        };
        let known_keys: BTreeSet<_> = known_keys.iter().map(|key| &key.id).collect();
        // No secret would help with an entry that has no ciphertext.
        let needs_secret = |fact: &Fact| fact.ciphertext().is_some() && !self.io.can_read(fact);
        let mut names = BTreeSet::new();
        for (id, SourcedEntry { entry, .. }) in &self.log.keys {
            // An access key that the catalog or the chosen copy of the settings has is taken from there, and so is not lost.
            if !known_keys.contains(id) && needs_secret(&entry.fact) {
                names.insert(entry.change.subject.to_string());
            }
        }
        for (name, SourcedEntry { entry, .. }) in &self.log.admin_records {
            if needs_secret(&entry.fact) {
                names.insert(name.to_string());
            }
        }
        Ok(names)
    }
}

impl Io<'_> {
    /// Whether the fact has no secret, or one that the driver decrypts.
    pub(super) fn can_read(self, fact: &Fact) -> bool {
        match fact.ciphertext() {
            None => !fact.has_secret(),
            Some(sealed) if matches!(fact, Fact::Key(_)) => self.driver.open(sealed).is_some(),
            Some(sealed) => self.driver.open_text(sealed).is_some(),
        }
    }
}
