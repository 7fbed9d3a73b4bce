//! Reads and replaces [admin records](crate::catalog::admin_record): identities, event targets, replication rules and the
//! records of imports.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde_json::Value;

use super::{DamageReport, Procedure, Records};
use crate::auth::identity::{Name, Owner};
use crate::catalog::admin_record::{AdminRecord, RecordName, UnreadableRecord};
use crate::catalog::interface::Answer;

const IDENTITY_KIND: &str = "identity";

/// Event targets and replication rules have a kind of their own, because servers read them often.
const TARGET_KIND: &str = "target";

const IMPORT_KIND: &str = "import";

/// A request about admin records. `Debug` prints no secrets.
///
/// A request that only reads is answered by `Found`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdminRecordRequest {
    kind: &'static str,
    /// The text of the name, which a [`Procedure`] borrows.
    key: Option<String>,
    /// See [`Procedure::owner`].
    owner: Option<String>,
    swap: Option<Swap>,
}

/// An answer to an [`AdminRecordRequest`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AdminRecordAnswer {
    Found(Vec<(RecordName, AdminRecord)>),
    /// Whether the record is the new one now.
    Swapped(bool),
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Swap {
    name: RecordName,
    old: Option<AdminRecord>,
    new: Option<AdminRecord>,
}

impl AdminRecordRequest {
    /// Reads the records of all event targets and replication rules.
    pub const TARGETS: Self = Self::reading(TARGET_KIND, None);

    /// Reads all records about imports.
    pub const IMPORTS: Self = Self::reading(IMPORT_KIND, None);

    const fn reading(kind: &'static str, key: Option<String>) -> Self {
        Self { kind, key, owner: None, swap: None }
    }

    /// Reads one record.
    #[must_use]
    pub fn read(name: &RecordName) -> Self {
        let kind = match name {
            RecordName::Identity(_) => IDENTITY_KIND,
            RecordName::Target(_) | RecordName::Progress(_) => TARGET_KIND,
            RecordName::ImportedBucket(_) | RecordName::ImportedUsers => IMPORT_KIND,
        };
        Self::reading(kind, Some(name.to_string()))
    }

    /// Reads one identity, or all.
    #[must_use]
    pub fn read_identities(only: Option<&Name>) -> Self {
        Self::reading(IDENTITY_KIND, only.map(Name::to_string))
    }

    /// Reads the service accounts of one owner.
    #[must_use]
    pub fn read_owned_by(owner: &Owner) -> Self {
        Self { owner: Some(owner.to_json().to_string()), ..Self::read_identities(None) }
    }

    /// Replaces a record, if it still is `old`, or is `new` already. `None` stands for no record. Answered by
    /// `Swapped`.
    #[must_use]
    pub fn swap(name: RecordName, old: Option<AdminRecord>, new: Option<AdminRecord>) -> Self {
        let read = Self::read(&name);
        Self { swap: Some(Swap { name, old, new }), ..read }
    }

    /// Returns the name of the record that the request may change.
    #[must_use]
    pub const fn changed(&self) -> Option<&RecordName> {
        if let Some(swap) = &self.swap { Some(&swap.name) } else { None }
    }

    pub(in crate::catalog) const fn reads_many(&self) -> bool {
        self.key.is_none()
    }
}

/// The text by which [`Procedure::owner`] finds a stored record.
pub(in crate::catalog) fn owner_of(kind: &str, record: &str) -> Option<String> {
    if kind != IDENTITY_KIND {
        return None;
    }
    record.parse::<Value>().ok()?.get("owner").map(Value::to_string)
}

#[must_use]
pub fn admin_records(request: &AdminRecordRequest) -> Procedure<'_, Answer> {
    let procedure = Procedure::reporting_damage(request.kind, request.key.as_deref(), move |records| {
        if request.owner.is_some() {
            // A catalog without an index of owners has read all identities.
            records.found.retain(|_, record| owner_of(request.kind, record) == request.owner);
        }
        let mut found = parse_all(records).map_err(|record| DamageReport::new(request.kind, Some(record)))?;
        let Some(Swap { name, old, new }) = &request.swap else {
            return Ok(Answer::AdminRecord(AdminRecordAnswer::Found(found)));
        };
        let present = found.pop().map(|(_, record)| record);
        if present == *old {
            records.write(&name.to_string(), new.as_ref().map(AdminRecord::to_json));
        }
        let is_swapped = present == *old || present == *new;
        Ok(Answer::AdminRecord(AdminRecordAnswer::Swapped(is_swapped)))
    });
    Procedure { owner: request.owner.as_deref(), ..procedure }
}

fn parse_all(records: &Records) -> Result<Vec<(RecordName, AdminRecord)>, UnreadableRecord> {
    let mut all = Vec::new();
    for (key, text) in &records.found {
        let name = RecordName::read(key).ok_or_else(|| UnreadableRecord::invalid_name(key))?;
        let record = AdminRecord::from_text(&name, text)?;
        all.push((name, record));
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;
    use crate::base::time::WallTime;

    #[test]
    fn a_damaged_record_is_named_with_its_field_and_without_any_value() {
        for (key, text, expected) in [
            ("tokens", r#"{"kind":"tokens","secret":["s3cret"]}"#, "the field secret is invalid"),
            ("group staff", r#"{"kind":"group","enabled":true,"policies":[]}"#, "the field updated is missing"),
            ("key alice", r#"{"kind":"s3cret"}"#, "the field kind is invalid"),
            ("key alice", "s3cret", "the JSON value is invalid"),
            ("robot alice", "s3cret", "its name is invalid"),
        ] {
            let request = AdminRecordRequest::read_identities(None);
            let found = [(key.into(), text.into())].into();
            let error = admin_records(&request).decide_or_report(WallTime::EPOCH, found).err().unwrap();
            let start = "the catalog has a damaged record of the kind `identity`";
            assert_eq!(error.to_string(), format!("{start}: cannot read the record \"{key}\": {expected}"));
        }
    }
}
