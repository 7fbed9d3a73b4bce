//! The rule for a recovery: **each key is in a state that the history of its clients allows.**
//!
//! - Every acknowledged write is there, with its number, its time and its properties, unless a later change has taken it away.
//! - A write that was not committed is not there. That covers refused writes, and those whose condition did not hold.
//! - A change with an unknown outcome is there or not. If it is not, what it replaced is there.
//!
//! The [ledger](super::ledger) tells which writes were acknowledged. Any other change counts as acknowledged unless it is still marked
//! for the change log. That no client hears of it earlier is for `acknowledged_is_logged` and the checkers of S3 to say.

use std::borrow::Cow;

use lode_core::catalog::changes::{BucketField, Subject};
use lode_core::catalog::lock::{BucketLock, with_default};
use lode_core::catalog::{State, VersionRecord, VersionRules, Versioning};
use lode_core::object::{Bucket, ObjectPath, Retention, Version};

use super::ledger::{Write, is_same};

/// One key before and after a recovery. Versions are in ascending order.
pub(super) struct KeyHistory<'a> {
    pub(super) path: &'a ObjectPath,
    pub(super) writes: &'a [Write],
    /// The changes of all keys that are not logged yet.
    pub(super) unlogged: &'a [Subject],
    pub(super) real: &'a [VersionRecord],
    pub(super) recovered: &'a [VersionRecord],
    /// Those of the recovered bucket.
    pub(super) rules: VersionRules,
    pub(super) lock: Option<BucketLock>,
    /// Whether the recovery knows how many old versions the bucket keeps. If not, it keeps all that it finds.
    pub(super) knows_retention: bool,
}

impl KeyHistory<'_> {
    pub(super) fn judge(&self) -> Result<(), String> {
        let found = self.recovered.iter().try_for_each(|record| self.may_be_there(record));
        let missing = || self.writes.iter().filter(|write| !self.is_recovered(write));
        found.and_then(|()| missing().try_for_each(|write| self.may_be_missing(write))).map_err(|fault| {
            let numbers = |all: &[VersionRecord]| Vec::from_iter(all.iter().map(|record| record.version.number()));
            format!(
                "{} has the versions {:?} and had {:?}: {fault}",
                self.path,
                numbers(self.recovered),
                numbers(self.real)
            )
        })
    }

    fn may_be_there(&self, record: &VersionRecord) -> Result<(), String> {
        let VersionRecord { blob, version, written, .. } = record;
        let Some(write) = self.writes.iter().find(|write| write.has_blob(*blob)) else {
            return Err(format!("{blob} was never committed"));
        };
        if !is_same(&write.record, record) {
            let VersionRecord { version: real_version, written: real_time, .. } = write.record;
            return Err(format!("{blob} is version {version} of {written:?}, and was {real_version} of {real_time:?}"));
        }
        if let Some(real) = self.real.iter().find(|real| is_same(real, record)) {
            let is_right = real == record
                || self.is_changed_unlogged(record)
                || self.has_got_id(write, real, record)
                || self.has_got_default_retention(real, record);
            return if is_right { Ok(()) } else { Err(format!("{record:?} should be {real:?}")) };
        }
        let is_current = self.recovered.last() == Some(record);
        let may_have_had_id = record.state == State::Tombstone || !(write.is_id_told || write.is_null_told);
        let may_be_back = match write.displaced_by.map(|by| &self.writes[by]) {
            // Only the log tells that a delete marker is `null`, or that the versioning was suspended during a write.
            Some(successor) if !is_current && self.is_changed_unlogged(&successor.record) => true,
            Some(_) if !is_current && may_have_had_id && self.is_changed_unlogged(record) => true,
            Some(successor) if is_current => !self.must_have_happened(successor),
            Some(successor) => !self.knows_retention || self.lacks_write_from(write) || !self.has_happened(successor),
            None => false,
        };
        let hidden = self.real.last().filter(|real| is_current && real.state != State::Tombstone);
        let is_invisible = self.is_invisible(record)
            && hidden.is_none_or(|object| self.is_moved_unlogged(object) || object.version > *version);
        if may_be_back || write.is_undone || is_invisible || self.is_moved_unlogged(record) {
            return Ok(());
        }
        Err(format!("version {version} ({blob}) is back"))
    }

    fn may_be_missing(&self, write: &Write) -> Result<(), String> {
        let record = &write.record;
        let is_live = self.real.iter().any(|real| is_same(real, record));
        let is_taken_away = match write.displaced_by.map(|by| &self.writes[by]) {
            _ if self.is_replaced_without_versioning(record) => true,
            _ if is_live => self.has_lost_its_place(record),
            Some(successor) => self.may_have_happened(successor) || self.is_full_of_later_versions(record),
            None => true,
        };
        // An undo with an unknown outcome has brought it back.
        let is_returned = (is_live || write.has_returned) && self.is_moved_unlogged(record);
        let is_invisible = self.is_invisible(record) && self.recovered.is_empty();
        if !write.is_acknowledged || is_taken_away || is_returned || is_invisible {
            return Ok(());
        }
        Err(format!("version {} ({}) was acknowledged", record.version, record.blob))
    }

    /// Whether a later write has replaced it, because a change of the versioning had an unknown outcome, and is undone.
    fn is_replaced_without_versioning(&self, record: &VersionRecord) -> bool {
        let mut later = self.writes.iter().filter(|later| later.record.version > record.version);
        self.is_versioning_unlogged() && later.any(|later| self.is_recovered(later) && !later.is_id_told)
    }

    /// Whether it differs only by having an id, because a suspension of the versioning had an unknown outcome, and is undone.
    fn has_got_id(&self, write: &Write, real: &VersionRecord, recovered: &VersionRecord) -> bool {
        let enabled = Some(Versioning::Enabled);
        let is_undone = self.is_versioning_unlogged() && self.rules.mark() == enabled;
        is_undone && !write.is_null_told && *real.state.marked(enabled) == recovered.state
    }

    /// Whether it differs only by the bucket's default retention, whose removal had an unknown outcome, and is undone.
    fn has_got_default_retention(&self, real: &VersionRecord, recovered: &VersionRecord) -> bool {
        let is_unlogged = self.unlogged.iter().any(|subject| {
            matches!(subject, Subject::BucketField { bucket, field: BucketField::Setting(name) }
                if *bucket == self.path.bucket && name.as_str() == "object-lock")
        });
        is_unlogged && *with_default(Cow::Borrowed(&real.state), self.lock) == recovered.state
    }

    fn is_versioning_unlogged(&self) -> bool {
        let versioning = Subject::BucketField { bucket: self.path.bucket.clone(), field: BucketField::Versioning };
        self.unlogged.contains(&versioning)
    }

    /// Whether the bucket has no room for it beside a later version, which is there because its write or removal had an unknown outcome.
    fn has_lost_its_place(&self, record: &VersionRecord) -> bool {
        let keeps_all = self.rules.retention == Retention::Unlimited && !self.rules.replaces_null();
        let is_extra = |other: &&VersionRecord| !self.real.iter().any(|real| is_same(real, other));
        !keeps_all && self.recovered.iter().filter(is_extra).any(|extra| extra.written >= record.written)
    }

    /// Whether the recovered key has as many later versions as its bucket keeps. Each of those is judged on its own.
    fn is_full_of_later_versions(&self, record: &VersionRecord) -> bool {
        let later = self.recovered.iter().filter(|other| other.version > record.version).count();
        !self.rules.retention.keeps(later)
    }

    /// Whether this is a tombstone that no client can see.
    fn is_invisible(&self, record: &VersionRecord) -> bool {
        record.state == State::Tombstone
            && self.path.bucket != Bucket::objects()
            && !self.rules.is_delete_marker(record.written)
    }

    fn is_recovered(&self, write: &Write) -> bool {
        self.recovered.iter().any(|record| is_same(record, &write.record))
    }

    fn has_happened(&self, write: &Write) -> bool {
        write.is_acknowledged || self.is_recovered(write)
    }

    /// Whether this write, or one that has displaced it in turn, counts.
    fn must_have_happened(&self, write: &Write) -> bool {
        self.has_happened(write) || write.displaced_by.is_some_and(|by| self.must_have_happened(&self.writes[by]))
    }

    /// Whether the recovered key is as far as this write, or a client has removed it again.
    fn may_have_happened(&self, write: &Write) -> bool {
        let is_live = self.real.iter().any(|real| is_same(real, &write.record));
        self.has_happened(write)
            || self.recovered.last().is_some_and(|last| last.version > write.record.version)
            || write.displaced_by.map_or(!is_live, |by| self.may_have_happened(&self.writes[by]))
    }

    /// Whether a later write with an unknown outcome is missing. In a bucket that keeps some old versions, that leaves room.
    fn lacks_write_from(&self, write: &Write) -> bool {
        self.writes.iter().any(|later| later.record.version > write.record.version && !self.has_happened(later))
    }

    fn is_changed_unlogged(&self, record: &VersionRecord) -> bool {
        self.unlogged.iter().any(|subject| {
            matches!(subject, Subject::Version { path, version }
                | Subject::VersionField { path, version, .. }
                | Subject::Sharing { path, version, .. } if path == self.path && *version == record.version)
        })
    }

    /// Whether the log lacks that this version was removed, alone or with its bucket, or that an undo has moved it.
    fn is_moved_unlogged(&self, record: &VersionRecord) -> bool {
        let is_it = |path: &ObjectPath, version: Version| path == self.path && version == record.version;
        self.unlogged.iter().any(|subject| {
            if let Subject::Deletion { bucket, .. } = subject {
                return *bucket == self.path.bucket && record.state == State::Tombstone;
            }
            if let Subject::Kept { id, key, version, .. } = subject {
                return is_it(&id.path(key.clone()), *version);
            }
            matches!(subject, Subject::Removal { path, version, .. } if is_it(path, *version))
        })
    }
}
