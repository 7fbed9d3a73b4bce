//! Plans how the catalog gets the [admin records](crate::catalog::admin_record) in the change log: identities, event targets,
//! replication rules and the records of imports.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::log::{EntrySource, SourcedEntry};
use super::{Event, RecoveryError, SettingsSource, Survey};
use crate::auth::identity::Name;
use crate::catalog::admin_record::{AdminRecord, RecordName};
use crate::catalog::changes::{Change, Fact, LoggedRecord};
use crate::catalog::query;
use crate::catalog::records::AdminRecordRequest;

/// What a recovery does about admin records.
#[derive(Default)]
pub(super) struct AdminRecordPlan {
    pub(super) requests: Vec<AdminRecordRequest>,
    /// The subjects that the next checkpoint must have. One that could not be decrypted is not deleted from the log.
    pub(super) logged: Vec<Change>,
}

impl Survey<'_> {
    /// Reports each user and service account that the plan changes.
    pub(super) async fn plan_admin_records(&self) -> Result<AdminRecordPlan, RecoveryError> {
        let mut plan = AdminRecordPlan::default();
        let are_settings_given_up = matches!(self.source, SettingsSource::None);
        let mut present = BTreeMap::new();
        for (name, identity) in self.io.fetch(query::identities(None)).await? {
            present.insert(RecordName::Identity(name), AdminRecord::Identity(identity));
        }
        present.extend(self.io.fetch(query::outbox::targets()).await?);
        present.extend(self.io.fetch(query::import_records()).await?);
        for (name, SourcedEntry { entry, source }) in &self.log.admin_records {
            let old = present.remove(name);
            let keeps_old = are_settings_given_up || *source != EntrySource::DataServers;
            // An entry that cannot be decrypted may have taken permissions away, so the older record must go.
            let new = if keeps_old { old.clone() } else { self.logged_record(name, &entry.fact) };
            let is_unreadable = new.is_none() && entry.fact != Fact::Gone;
            if let RecordName::Identity(Name::Key(id)) = name {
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
                plan.requests.push(AdminRecordRequest::swap(name.clone(), old, new));
            }
        }
        Ok(plan)
    }

    /// `None` if the record was deleted, cannot be decrypted, or is invalid.
    fn logged_record(&self, name: &RecordName, fact: &Fact) -> Option<AdminRecord> {
        // Despite its name, `Fact::Identity` carries every kind of admin record. A sealed record is an encrypted one.
        let Fact::Identity(logged) = fact else { return None };
        match logged {
            LoggedRecord::Plain(record) => Some(AdminRecord::clone(record)),
            LoggedRecord::Sealed(sealed) => {
                let text = self.io.driver.open_text(sealed.as_ref()?)?;
                let record = AdminRecord::from_text(name, &text);
                if let Err(error) = &record {
                    self.io.report(Event::RecordUnreadable(error));
                }
                record.ok()
            }
        }
    }
}
