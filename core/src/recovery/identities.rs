//! Plans how the catalog gets the *identities* in the change log: users, groups, policies and service accounts. Targets and the
//! progress of replication and imports are stored in the same way, and are recovered with them.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::log::{EntrySource, SourcedEntry};
use super::{Event, RecoveryError, SettingsSource, Survey};
use crate::auth::identity::{Identity, Name};
use crate::catalog::changes::{Change, Fact, LoggedIdentity};
use crate::catalog::query;
use crate::catalog::records::IdentityRequest;

/// What a recovery does about identities.
#[derive(Default)]
pub(super) struct IdentityPlan {
    pub(super) requests: Vec<IdentityRequest>,
    /// The subjects that the next checkpoint must have. One that could not be decrypted is not deleted from the log.
    pub(super) logged: Vec<Change>,
}

impl Survey<'_> {
    /// Reports each user and service account that the plan changes.
    pub(super) async fn plan_identities(&self) -> Result<IdentityPlan, RecoveryError> {
        let mut plan = IdentityPlan::default();
        let are_settings_given_up = matches!(self.source, SettingsSource::None);
        let mut present: BTreeMap<_, _> = self.io.fetch(query::identities(None)).await?.into_iter().collect();
        present.extend(self.io.fetch(query::outbox::targets()).await?);
        present.extend(self.io.fetch(query::import_records()).await?);
        for (name, SourcedEntry { entry, source }) in &self.log.identities {
            let old = present.remove(name);
            let keeps_old = are_settings_given_up || *source != EntrySource::DataServers;
            // An entry that cannot be decrypted may have taken permissions away, so the older record must go.
            let new = if keeps_old { old.clone() } else { self.logged_identity(name, &entry.fact) };
            let is_unreadable = new.is_none() && entry.fact != Fact::Gone;
            if let Name::Key(id) = name {
                if is_unreadable && !are_settings_given_up {
                    self.io.report(Event::KeyUnreadable(id));
                } else if old != new {
                    self.io.report(Event::Key(id));
                }
            }
            if !is_unreadable {
                plan.logged.push(entry.change.clone());
            }
            if old != new {
                plan.requests.push(IdentityRequest::swap(name.clone(), old, new));
            }
        }
        Ok(plan)
    }

    /// `None` if the identity was deleted, or cannot be decrypted.
    fn logged_identity(&self, name: &Name, fact: &Fact) -> Option<Identity> {
        let Fact::Identity(logged) = fact else { return None };
        match logged {
            LoggedIdentity::Plain(identity) => Some(Identity::clone(identity)),
            LoggedIdentity::Sealed(sealed) => {
                let text = self.io.driver.open_text(sealed.as_ref()?)?;
                Identity::of_json(name, &text.parse().ok()?)
            }
        }
    }
}
