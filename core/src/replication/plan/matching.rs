//! Decides whether a version in the target bucket is the *copy* of a given version in the source bucket, its *original*. It also
//! chooses the version IDs of new copies.
//!
//! Comparing version IDs is not enough. Stores other than Lode give each copy an ID and a time of their own, and the ID `null` is
//! reused by later writes. So a copy is written with an [origin](crate::object::origin), which records the source bucket and the
//! original's ID, time and ETag. If the source is a Lode store, the origin also has the original's version *number*, which rises
//! with each write to the key and so tells two versions with the ID `null` apart.
//!
//! [`Planner::is_copy`] compares the origin with the original. For a version without an origin, [`Planner::looks_like_copy`] falls
//! back on its size and ETag.

use alloc::collections::BTreeSet;
use alloc::format;
use core::time::Duration;

use super::Planner;
use crate::base::time::WallTime;
use crate::object::origin::{OriginId, Way};
use crate::replication::headers::is_kms;
use crate::s3::client::Listed;

/// S3's ID for a version that was written while versioning was not enabled. Later writes reuse this ID.
pub(in crate::replication) const NULL: &str = "null";

/// The ID, without its suffix, of a delete marker that is added at the target although the source has no such marker.
pub(super) const DELETED: &str = "deleted";

impl Planner<'_> {
    /// Whether the two are the same version, in whichever direction it was copied. After a disaster recovery, which imports the
    /// target, the `original` was in fact made from the `copy`.
    pub(in crate::replication) fn is_copy(&self, copy: &Listed, original: &Listed) -> bool {
        if !has_same_kind_and_size(copy, original) {
            return false;
        }
        let was_made_from_copy = original.origin.as_ref().is_some_and(|origin| {
            origin.id.is_none()
                && origin.number == copy.number
                && origin.time == copy.time
                && original.etag == copy.etag
        });
        if was_made_from_copy {
            return true;
        }
        let is_listed_alike = copy.id == original.id && copy.time == original.time && copy.etag == original.etag;
        let Some(origin) = &copy.origin else { return is_listed_alike };
        let is_same_write = if self.is_from_source(copy) && origin.number.is_some() {
            // A recovery of the source can change times, so a unique ID is enough. The ID `null` is not unique, but each write of
            // that version has another number.
            let has_unique_id = original.id != NULL && origin.id.is_some();
            has_unique_id || (origin.number == original.number && origin.time == original.time)
        } else if is_listed_alike {
            return true;
        } else {
            origin.time == original.time || self.differs_only_in_precision(copy, original)
        };
        // An access key that may not list versions sees no IDs.
        let is_id_unknown = self.rules.import.is_current_only && !self.source_has_versions;
        let is_same_id = original.id == origin_id(copy) || original.id == source_id(copy);
        let does_id_fit = is_id_unknown || origin.id.is_none() || is_same_id;
        is_same_write && does_id_fit && origin.etag == original.etag.parse().ok()
    }

    /// Whether an import may have recorded the original's time with another precision than it is listed with now.
    ///
    /// Without an ETag, the import also compares the content of such a copy.
    fn differs_only_in_precision(&self, copy: &Listed, original: &Listed) -> bool {
        let in_seconds = |time: WallTime| WallTime::from_millis(time.as_millis() / 1000 * 1000);
        let recorded = original_time(copy);
        let is_file = original.etag.is_empty() && !original.is_marker;
        let may_be_rounded = is_file || self.rules.may_have_rounded_times;
        let may_differ = self.is_import() && (may_be_rounded || !self.is_from_source(copy));
        may_differ && (recorded == in_seconds(original.time) || in_seconds(recorded) == original.time)
    }

    /// Compares by size and ETag. This is the fallback for versions that have no origin at a target other than Lode: delete markers,
    /// copies that other programs have made, and objects whose metadata left no room for the origin.
    pub(super) fn looks_like_copy(&self, copy: &Listed, original: &Listed) -> bool {
        if self.is_target_lode || copy.origin.is_some() || !has_same_kind_and_size(copy, original) {
            return false;
        }
        if copy.etag == original.etag {
            return true;
        }
        // With SSE-KMS, the ETag says nothing about the content. It then has to be enough that the copy is not older.
        let uses_kms = copy.head.as_ref().is_some_and(is_kms);
        uses_kms && copy.time + Duration::from_secs(1) > original.time
    }

    /// Chooses the ID for the copy of the version `id`. Returns `None` if Lode cannot store such an ID.
    ///
    /// Replication never replaces a version at the target, so an ID that is taken there becomes `ID~1`, `ID~2` and so on. The target
    /// must not choose a number of its own, because that would be the ID of the source's next version.
    pub(super) fn id_for_copy(&self, id: &str, taken: &BTreeSet<&str>) -> Option<OriginId> {
        let is_lode_replica = !self.is_import() && self.is_target_lode;
        let needs_suffix = is_lode_replica && (id == DELETED || taken.contains(id));
        if !needs_suffix {
            return OriginId::read(id);
        }
        let mut candidates = (1..=taken.len() + 1).map(|count| format!("{id}~{count}"));
        let free = candidates.find(|candidate| !taken.contains(candidate.as_str()))?;
        OriginId::read(&free)
    }

    /// Whether this version at the target was copied from this source bucket.
    pub(in crate::replication) fn is_from_source(&self, copy: &Listed) -> bool {
        copy.origin.as_ref().is_some_and(|origin| self.rules.is_source(origin.site))
    }
}

/// When the original of this copy was written. Stores other than Lode list the time at which the copy arrived.
pub(in crate::replication) fn original_time(copy: &Listed) -> WallTime {
    copy.origin.as_ref().map_or(copy.time, |origin| origin.time)
}

pub(super) fn version_ids(history: &[Listed]) -> BTreeSet<&str> {
    history.iter().map(|version| version.id.as_str()).collect()
}

/// The ID that the copy's origin records, or `null`.
pub(super) fn origin_id(copy: &Listed) -> &str {
    copy.origin.as_ref().and_then(|origin| origin.id.as_ref()).map_or(NULL, OriginId::as_str)
}

/// The ID of the original: the [`origin_id`] without the suffix that [`Planner::id_for_copy`] may have added.
pub(super) fn source_id(copy: &Listed) -> &str {
    let id = origin_id(copy);
    let is_replica = copy.origin.as_ref().is_some_and(|origin| origin.way == Way::Replica);
    match id.rsplit_once('~') {
        Some((without_suffix, _)) if is_replica => without_suffix,
        Some(_) | None => id,
    }
}

const fn has_same_kind_and_size(one: &Listed, other: &Listed) -> bool {
    one.is_marker == other.is_marker && one.size_bytes == other.size_bytes
}
