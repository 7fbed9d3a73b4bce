//! Decides what makes the history of one key at the target equal to that at the source.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::vec::Vec;
use core::time::Duration;

use super::transfer::{is_kms, needs_parts};
use super::{Difference, Kind, News, Rules};
use crate::base::time::WallTime;
use crate::catalog::Versioning;
use crate::object::origin::{OriginId, Way};
use crate::s3::client::Listed;

const NULL: &str = "null";

/// How the id of a delete marker begins that the source does not have.
const DELETED: &str = "deleted";

/// All that the decision depends on, besides the histories.
#[derive(Clone, Copy)]
pub(super) struct Planner<'a> {
    pub(super) rules: &'a Rules,
    pub(super) news: &'a News,
    pub(super) source_has_versions: bool,
    pub(super) target_versioning: Option<Versioning>,
    /// Otherwise the target gives its own ids, and its delete markers have no origin.
    pub(super) keeps_origins: bool,
}

#[derive(Debug, Default)]
pub(super) struct Plan<'a> {
    /// Versions of the source, in order, with the id that each gets.
    pub(super) appends: Vec<(&'a Listed, Option<OriginId>)>,
    /// Objects of the source with their copies.
    pub(super) pairs: Vec<(&'a Listed, &'a Listed)>,
    /// Oldest first, so that none uncovers what is to go.
    pub(super) removals: Vec<Removal<'a>>,
    /// What stays different.
    pub(super) differences: Vec<Difference>,
}

/// A version at the target whose original seems to be gone.
#[derive(Debug)]
pub(super) enum Removal<'a> {
    /// It goes for good. The source knew it by `id`.
    Version { copy: &'a Listed, id: &'a str },
    /// It is current, and gets a plain DELETE. A marker gets this id.
    Object { copy: &'a Listed, marker: Option<OriginId> },
}

impl Plan<'_> {
    pub(super) const fn is_idle(&self) -> bool {
        self.appends.is_empty() && self.removals.is_empty() && self.differences.is_empty()
    }
}

impl Removal<'_> {
    pub(super) const fn copy(&self) -> &Listed {
        match self {
            Self::Version { copy, .. } | Self::Object { copy, .. } => copy,
        }
    }
}

impl Planner<'_> {
    /// Otherwise only the current object counts, and each write is an ordinary one.
    pub(super) fn copies_history(&self) -> bool {
        let appends = |versioning| versioning == Versioning::Enabled || self.keeps_origins;
        self.source_has_versions && self.target_versioning.is_some_and(appends)
    }

    /// Whether this version's tags or lock may differ from those of its copy.
    pub(super) fn may_have_changed(&self, original: &Listed) -> bool {
        // A target without versions misses the changes to an old version, which a removal can make current again.
        let may_be_uncovered = !self.copies_history() && !self.news.removed.is_empty();
        // An earlier attempt may have ended between a multipart upload and the check of its attributes.
        let may_be_unchecked = self.news.is_written && !self.keeps_origins && needs_parts(original, false);
        self.news.changed.contains(&original.id) || self.news.may_lack_changes || may_be_uncovered || may_be_unchecked
    }

    pub(super) fn loses_replaced_copies(&self) -> bool {
        self.target_versioning != Some(Versioning::Enabled) && !self.copies_history()
    }

    pub(super) fn plan<'a>(&self, source: &'a [Listed], target: &'a [Listed]) -> Plan<'a> {
        let mut plan = Plan::default();
        // A marker `null` may have taken the last object with it. If deletions stay here, an older one must not replace its copy.
        let is_hidden = !self.rules.deletes && source.last().is_some_and(|last| last.is_marker);
        let newest = target.last().filter(|_| is_hidden).and_then(|last| Some(last.origin.as_ref()?.time));
        let has_null = source.iter().any(|version| version.id == NULL);
        let mut source: Vec<_> = source.iter().filter(|version| self.rules.deletes || !version.is_marker).collect();
        if self.copies_history() {
            self.plan_history(&source, has_null, target, &mut plan);
        } else {
            self.plan_current(source.pop(), target, &mut plan);
        }
        plan.appends.retain(|(version, _)| Some(version.time) >= newest);
        plan.differences.retain(|difference| !is_hidden || difference.kind != Kind::RolledBack);
        self.leave_out_impossible(&mut plan);
        plan
    }

    /// The old versions of a folder that have content, and no copy although the target keeps the versions of other keys.
    pub(super) fn lost_folder_versions(&self, source: &[Listed], target: &[Listed]) -> Vec<Difference> {
        let Some((latest, older)) = source.split_last() else { return Vec::new() };
        if self.keeps_origins || self.target_versioning != Some(Versioning::Enabled) || !latest.key.ends_with('/') {
            return Vec::new();
        }
        let copied: BTreeSet<_> = target.iter().map(|copy| &copy.etag).collect();
        let lost = older.iter().filter(|version| version.size_bytes > 0 && !copied.contains(&version.etag));
        lost.map(|version| Kind::FOLDER_VERSION.of(version)).collect()
    }

    /// `has_null` also counts a marker that `source` leaves out.
    fn plan_history<'a>(&self, source: &[&'a Listed], has_null: bool, target: &'a [Listed], plan: &mut Plan<'a>) {
        let places: BTreeMap<_, _> = source.iter().enumerate().map(|(at, one)| (one.id.as_str(), at)).collect();
        let (mut copied, mut next, mut newest_stray) = (BTreeSet::new(), 0, None);
        let mut strays = 0;
        for copy in target {
            let named = [copy.id.as_str(), origin_id(copy), source_id(copy)].map(|id| places.get(id).copied());
            let found = named.into_iter().flatten().find(|at| self.is_copy(copy, source[*at]));
            // A marker without an origin is known only by its place, and refused versions before it were skipped.
            let is_skipped =
                |at: &usize| copy.is_marker && !source[*at].is_marker && self.news.refused.contains(&source[*at].id);
            let expected = (next..source.len()).find(|at| !is_skipped(at));
            let found = found.or_else(|| expected.filter(|at| self.looks_like(copy, source[*at])));
            if self.is_import() && found.is_none() && !self.is_ours(copy) {
                *plan = Plan { differences: alloc::vec![stranger(copy)], ..Plan::default() };
                return;
            }
            // An id cannot be imported twice.
            if let Some(at) = found.or(named[0].filter(|_| self.is_import() && copy.id != NULL)) {
                if self.is_import() && (found.is_none() || at < next) {
                    plan.differences.push(Kind::Unequal.of(copy));
                } else if !copy.is_marker {
                    plan.pairs.push((source[at], copy));
                }
                copied.insert(at);
                next = next.max(at + 1);
            } else {
                strays += 1;
                newest_stray = newest_stray.max(Some(copy.time));
                let id = self.removable_id(copy).filter(|id| !(places.contains_key(id) || (has_null && *id == NULL)));
                plan.removals.extend(id.map(|id| Removal::Version { copy, id }));
            }
        }
        let (mut earlier, mut later) = source.split_at(next);
        if self.rules.import.is_current_only {
            let has_object = target.last().is_some_and(|last| !last.is_marker);
            earlier = &[];
            later = later
                .last()
                .filter(|last| !last.is_marker || has_object)
                .map(core::slice::from_ref)
                .unwrap_or_default();
        }
        for (at, version) in earlier.iter().enumerate() {
            if !copied.contains(&at) && (self.keeps_origins || !version.is_marker) {
                plan.differences.push(if version.needs_client_key { Kind::CLIENT_KEY } else { Kind::Gap }.of(version));
            }
        }
        if let Some(first) = later.first().filter(|first| self.is_import() && Some(first.time) < newest_stray) {
            // Once the newer versions are removed, the next plan appends it.
            let kind = if strays == plan.removals.len() { Kind::Missing } else { Kind::NewerAtTarget };
            plan.differences.push(kind.of(first));
            return;
        }
        let (taken, mut is_deleted) = (ids_of(target), target.last().is_none_or(|last| last.is_marker));
        for version in later {
            // Stores differ in whether a DELETE of nothing leaves a marker.
            if self.keeps_origins || !(version.is_marker && is_deleted) {
                plan.appends.push((version, self.id_for(&version.id, &taken)));
            }
            is_deleted = version.is_marker;
        }
        if !self.is_import() && plan.appends.is_empty() && plan.removals.is_empty() {
            self.plan_current(source.last().copied(), target, plan);
        }
    }

    /// Makes the current objects equal, and removes no version.
    fn plan_current<'a>(&self, latest: Option<&'a Listed>, target: &'a [Listed], plan: &mut Plan<'a>) {
        let (object, last) = (latest.filter(|latest| !latest.is_marker), target.last());
        let has_history = self.copies_history();
        let id_for = |id: &str| has_history.then(|| self.id_for(id, &ids_of(target))).flatten();
        // Without an origin, only the event tells of a write that has changed nothing but metadata.
        let trusts_looks = has_history || !self.news.is_written;
        match (object, last) {
            (Some(object), Some(copy))
                if self.is_copy(copy, object) || (trusts_looks && self.looks_like(copy, object)) =>
            {
                plan.pairs.extend((!has_history).then_some((object, copy)));
            }
            (Some(object), Some(last)) if self.must_stay(last, object) => {
                plan.differences.push(match (self.is_ours(last), self.rules.way) {
                    (true, Way::Replica) => Kind::RolledBack.of(object),
                    (true, Way::Import) => Kind::NewerAtTarget.of(object),
                    (false, Way::Replica) if last.origin.is_some() => Kind::NewerAtTarget.of(object),
                    (false, Way::Import | Way::Replica) => stranger(last),
                });
            }
            (Some(object), _) => plan.appends.push((object, id_for(&object.id))),
            (None, Some(copy)) if !copy.is_marker && self.rules.deletes => {
                let is_told = self.news.is_deleted || !self.news.removed.is_empty();
                let was_here = self.is_ours(copy) || self.rules.target.was_import_source;
                if was_here || (is_told && Some(time_of(copy)) <= self.news.time) {
                    plan.removals.push(Removal::Object { copy, marker: id_for(DELETED) });
                } else {
                    plan.differences.push(stranger(copy));
                }
            }
            (None, _) => {}
        }
    }

    /// Whether `object` must not replace the last version at the target.
    fn must_stay(&self, last: &Listed, object: &Listed) -> bool {
        let is_newer = !last.is_marker && time_of(last) > object.time;
        if self.is_import() {
            return is_newer || !self.is_ours(last);
        }
        let would_be_lost = self.loses_replaced_copies();
        let is_at_risk = if self.is_ours(last) {
            // This store may have been restored from a snapshot.
            let number = last.origin.as_ref().and_then(|origin| origin.number);
            let is_rewritten = self.news.is_written && self.news.time >= Some(time_of(last));
            let is_explained = is_rewritten || object.number > number || self.news.has_removed(number);
            !self.news.is_confirmed && (self.news.time.is_none() || (would_be_lost && !is_explained))
        } else {
            // Clients, or another first site, may have written there while this one was down.
            (would_be_lost || last.origin.is_some()) && Some(time_of(last)) > self.news.time
        };
        is_newer && is_at_risk && last.etag != object.etag
    }

    /// An import stops at such a version. A replica goes on, because it would lose all later changes otherwise.
    fn leave_out_impossible(&self, plan: &mut Plan<'_>) {
        let mut has_stopped = false;
        plan.appends.retain(|(version, id)| {
            let kind = if version.needs_client_key {
                Kind::CLIENT_KEY
            } else if version.is_archived {
                Kind::ARCHIVED
            } else if has_stopped {
                Kind::Impossible("an older version of this object cannot be copied; skip it with --current-only")
            } else if id.is_none() && self.is_import() && self.copies_history() {
                Kind::Impossible("its id has more than 200 characters, or some that Lode cannot keep")
            } else {
                return true;
            };
            has_stopped = self.is_import();
            plan.differences.push(kind.of(version));
            false
        });
    }

    /// Whether they are the same version. After the way home, the "copy" is the older of the two.
    pub(super) fn is_copy(&self, copy: &Listed, original: &Listed) -> bool {
        if (copy.is_marker, copy.size_bytes) != (original.is_marker, original.size_bytes) {
            return false;
        }
        let is_twin = (&copy.id, copy.time, &copy.etag) == (&original.id, original.time, &original.etag);
        let has_come_from_there = original.origin.as_ref().is_some_and(|origin| {
            origin.id.is_none() && (origin.number, origin.time, &original.etag) == (copy.number, copy.time, &copy.etag)
        });
        let Some(origin) = copy.origin.as_ref().filter(|_| !has_come_from_there) else {
            return is_twin || has_come_from_there;
        };
        let is_same_write = if self.is_ours(copy) && origin.number.is_some() {
            // A recovery of the source can change times. Each write of the version `null` has another number.
            let is_named = original.id != NULL && origin.id.is_some();
            is_named || (origin.number, origin.time) == (original.number, original.time)
        } else if is_twin {
            return true;
        } else {
            origin.time == original.time
        };
        // An access key that may not list versions sees no IDs.
        let is_id_unknown = self.rules.import.is_current_only && !self.source_has_versions;
        let has_id =
            is_id_unknown || origin.id.is_none() || [origin_id(copy), source_id(copy)].contains(&original.id.as_str());
        is_same_write && has_id && origin.etag == original.etag.parse().ok()
    }

    /// For what has no origin at a foreign target: markers, copies of other programs, and objects with too much metadata.
    fn looks_like(&self, copy: &Listed, original: &Listed) -> bool {
        // With a key server, the entity tag tells nothing.
        let has_key_server = copy.head.as_ref().is_some_and(is_kms);
        let has_etag =
            copy.etag == original.etag || (has_key_server && copy.time + Duration::from_secs(1) > original.time);
        let looks = |version: &Listed| (version.is_marker, version.size_bytes);
        !self.keeps_origins && copy.origin.is_none() && looks(copy) == looks(original) && has_etag
    }

    /// The id that the source must deny before this version is removed. `None` if it stays in any case.
    fn removable_id<'a>(&self, copy: &'a Listed) -> Option<&'a str> {
        if !self.rules.removes_versions {
            return None;
        }
        let id = if self.is_import() { origin_id(copy) } else { source_id(copy) };
        // After the way home, this store knows it by the id of the target.
        if self.news.was_imported && copy.id != NULL && self.news.removed.contains(&copy.id) {
            return Some(&copy.id);
        }
        let origin = copy.origin.as_ref()?;
        // A target with versions keeps what a source without them has replaced.
        let was_version = (origin.id.is_some() || copy.id == NULL) && (self.is_import() || id != DELETED);
        (was_version && self.is_ours(copy)).then_some(id)
    }

    /// A replica replaces nothing, so it gets `ID~N` if its id is taken. A number of the target would be the source's next id.
    fn id_for(&self, id: &str, taken: &BTreeSet<&str>) -> Option<OriginId> {
        if self.is_import() || !self.keeps_origins || (id != DELETED && !taken.contains(id)) {
            return OriginId::read(id);
        }
        let mut ids = (1..=taken.len() + 1).map(|count| format!("{id}~{count}"));
        OriginId::read(&ids.find(|id| !taken.contains(id.as_str()))?)
    }

    pub(super) fn is_ours(&self, copy: &Listed) -> bool {
        copy.origin.as_ref().is_some_and(|origin| origin.site == self.rules.site)
    }

    fn is_import(&self) -> bool {
        self.rules.way == Way::Import
    }
}

/// A foreign target lists the time at which a copy has arrived.
pub(super) fn time_of(copy: &Listed) -> WallTime {
    copy.origin.as_ref().map_or(copy.time, |origin| origin.time)
}

fn ids_of(history: &[Listed]) -> BTreeSet<&str> {
    history.iter().map(|version| version.id.as_str()).collect()
}

fn origin_id(copy: &Listed) -> &str {
    copy.origin.as_ref().and_then(|origin| origin.id.as_ref()).map_or(NULL, OriginId::as_str)
}

/// The id without what [`Planner::id_for`] has added.
fn source_id(copy: &Listed) -> &str {
    let id = origin_id(copy);
    let is_replica = copy.origin.as_ref().is_some_and(|origin| origin.way == Way::Replica);
    id.rsplit_once('~').filter(|_| is_replica).map_or(id, |(id, _)| id)
}

fn stranger(version: &Listed) -> Difference {
    if version.origin.is_some() { Kind::OtherSource } else { Kind::WrittenAtTarget }.of(version)
}

#[cfg(test)]
mod tests;
