//! Reads and replaces [admin records](crate::catalog::admin_record): identities, event targets, replication rules and the
//! records of imports.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde_json::Value;

use super::admin_request::{AdminRecordAnswer, AdminRecordRequest, IDENTITY_KIND, Swap};
use super::procedure::{DamageReport, Procedure, Records};
use crate::catalog::admin_record::value::AdminRecord;
use crate::catalog::admin_record::{RecordName, UnreadableRecord};
use crate::catalog::interface::Answer;

/// The text by which [`Procedure::owner`] finds a stored record: the JSON of a service account's `owner`.
pub(in crate::catalog) fn owner_of(kind: &str, record: &str) -> Option<String> {
    if kind != IDENTITY_KIND {
        return None;
    }
    record.parse::<Value>().ok()?.get("owner").map(Value::to_string)
}

/// Answers with the records that the request selects. If it has a swap, replaces the one record instead, provided that it still
/// has the old value.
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
        // Finding the new value counts as success, so that a swap can be repeated.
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
