//! Decides which of the versions that a write displaces get an entry in the change log, in a bucket without an undo window.
//!
//! Most need none, because a recovery repeats the key's writes under the bucket's [limit](crate::catalog::changes::LimitPeriod) of
//! old versions. That works as long as writes displace the oldest versions, and are themselves displaced only in that order.
//! There are two exceptions:
//!
//! - While versioning is suspended, a write replaces the version `null`, which may be anywhere among the versions.
//!   So does the import of a version `null`.
//! - With Object Lock and a limit, locked versions stay while later ones go.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::rows::Row;
use crate::catalog::changes::subject::Subject;
use crate::catalog::outcome::Garbage;
use crate::catalog::record::VersionRecord;
use crate::catalog::settings::BucketRecord;
use crate::catalog::versioning::VersionRules;
use crate::object::origin::Origin;
use crate::object::{Retention, Version, VersionLabel};

/// Whether the log may need entries about the versions that a write to this bucket displaces. A write has an `origin` if it copies
/// a version from another store.
pub(crate) fn are_logged_for(bucket: &BucketRecord, origin: Option<&Origin>) -> bool {
    let rules = bucket.rules();
    let replaces_null = rules.replaces_null() || rules.for_origin(origin).replaces_null();
    replaces_null || (bucket.lock.is_some() && bucket.retention != Retention::Unlimited)
}

/// The subjects that the write of `new` must mark. `before` are the live versions before it, oldest first, and `garbage` has the
/// blobs of those that it has displaced.
pub(super) fn subjects(before: &[Row], garbage: &[Garbage], new: &VersionRecord, rules: VersionRules) -> Vec<Subject> {
    let label = |record: &VersionRecord| VersionLabel { version: record.version, written: record.written };
    let blobs: BTreeSet<_> = garbage.iter().map(|garbage| garbage.blob).collect();
    let is_displaced = |row: &&Row| blobs.contains(&row.held.record.blob);
    let oldest = before.iter().find(|row| !is_displaced(row)).map_or(new, |row| &row.held.record);
    let logged = before.iter().filter(is_displaced).filter(|row| needs_entry(row, new, rules));
    let subject = |row: &Row| Subject::Replaced {
        path: row.held.path.clone(),
        version: label(&row.held.record),
        by: label(new),
        oldest: label(oldest),
    };
    logged.map(subject).collect()
}

/// The version `null` right before `new` needs no entry, because `new` takes its place. So a key that is overwritten again and
/// again adds nothing to the log.
fn needs_entry(displaced: &Row, new: &VersionRecord, rules: VersionRules) -> bool {
    let is_right_before = Version::after(Some(displaced.held.record.version)) == new.version;
    let is_succeeded = is_right_before && rules.replaces_null() && displaced.is_null(rules);
    // The blob of a delete marker does not say that it is `null`. That matters only if the bucket keeps old versions.
    let involves_marker = !displaced.is_object() || new.stored().is_none();
    !is_succeeded || (involves_marker && rules.retention.keeps(1))
}
