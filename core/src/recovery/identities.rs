//! Gives the catalog the users, groups, policies, service accounts and targets of the log.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::survey::Origin;
use super::{Event, RecoveryError, SettingsSource, Survey};
use crate::auth::identity::{Identity, Name};
use crate::catalog::changes::{Change, Fact, LoggedIdentity};
use crate::catalog::query;
use crate::catalog::records::IdentityRequest;

/// What a recovery does about identities.
#[derive(Default)]
pub(super) struct Plan {
    pub(super) requests: Vec<IdentityRequest>,
    /// The subjects that the next checkpoint must have. One that could not be decrypted is not deleted from the log.
    pub(super) logged: Vec<Change>,
}

impl Survey<'_> {
    /// Reports each user and service account that the plan changes.
    pub(super) async fn plan_identities(&self) -> Result<Plan, RecoveryError> {
        let (driver, mut plan) = (self.outside.0, Plan::default());
        let mut present: BTreeMap<_, _> = self.outside.fetch(query::identities(None)).await?.into_iter().collect();
        present.extend(self.outside.fetch(query::outbox::targets()).await?);
        present.extend(self.outside.fetch(query::import_records()).await?);
        for (name, (entry, origin)) in &self.log.identities {
            let old = present.remove(name);
            let is_given_up = matches!(self.source, SettingsSource::None);
            let new = match &entry.fact {
                _ if is_given_up || *origin != Origin::DataServers => old.clone(),
                Fact::Identity(LoggedIdentity::Plain(identity)) => Some(Identity::clone(identity)),
                // What cannot be decrypted may have taken rights away, so the older record must go.
                Fact::Identity(LoggedIdentity::Sealed(sealed)) => {
                    let text = sealed.as_ref().and_then(|sealed| driver.open_text(sealed));
                    text.and_then(|text| Identity::of_json(name, &text.parse().ok()?))
                }
                Fact::Gone
                | Fact::GoneAfter(_)
                | Fact::Bucket(_)
                | Fact::Key(_)
                | Fact::Version(_)
                | Fact::NullMarker(_)
                | Fact::ForeignMarker { .. }
                | Fact::Kept(_)
                | Fact::Upload(_)
                | Fact::Completion(_) => None,
            };
            let is_missing = new.is_none() && entry.fact != Fact::Gone;
            match name {
                Name::Key(id) if is_missing && !is_given_up => driver.report(Event::KeyUnreadable(id)),
                Name::Key(id) if old != new => driver.report(Event::Key(id)),
                Name::Key(_)
                | Name::Group(_)
                | Name::Policy(_)
                | Name::Tokens
                | Name::Target(_)
                | Name::Progress(_)
                | Name::ImportedBucket(_)
                | Name::ImportedUsers => {}
            }
            plan.logged.extend((!is_missing).then(|| entry.change.clone()));
            plan.requests.extend((old != new).then(|| IdentityRequest::swap(name.clone(), old, new)));
        }
        Ok(plan)
    }
}
