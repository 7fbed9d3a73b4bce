//! Plans the replication or import of one object key: which versions to copy to the target bucket, and which to remove there.
//!
//! The input is the key's *history* in the source bucket and in the target bucket. A history is the list of the key's versions
//! and delete markers, oldest first. The output is a [`Plan`], which the caller carries out. Planning itself sends no requests.
//!
//! A version in the source is called an *original*, and the version that was made from it at the target is its *copy*.
//!
//! [`Planner::plan`] chooses one of two strategies:
//!
//! - If the source has versions and the target can keep them, [`history`] copies every version, in order.
//! - Otherwise, [`current`] only makes the target's current object equal to that of the source.
//!
//! Both must know which originals already have a copy. [`matching`] decides that.

mod current;
mod history;
mod matching;

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use self::history::SourceHistory;
pub(super) use self::matching::{NULL, original_time};
use super::transfer::needs_parts;
use super::{Difference, KeyEvents, Kind, Rules};
use crate::catalog::Versioning;
use crate::object::origin::{OriginId, Way};
use crate::s3::client::Listed;

/// Everything that a plan depends on, besides the two histories.
#[derive(Clone, Copy)]
pub(super) struct Planner<'a> {
    pub(super) rules: &'a Rules,
    /// What the replication queue says has happened to the key. In a pass, it says nothing.
    pub(super) events: &'a KeyEvents,
    pub(super) source_has_versions: bool,
    pub(super) target_versioning: Option<Versioning>,
    /// Lode keeps the ID and the time of each original. Other targets assign their own, and their delete markers have no
    /// [origin](crate::object::origin).
    pub(super) is_target_lode: bool,
}

#[derive(Debug, Default)]
pub(super) struct Plan<'a> {
    /// The versions to copy, oldest first.
    pub(super) appends: Vec<Append<'a>>,
    /// The objects that have a copy already. Their tags and locks may still differ.
    pub(super) pairs: Vec<Pair<'a>>,
    /// These are ordered oldest first, so that no removal makes a version current that is about to be removed too.
    pub(super) removals: Vec<Removal<'a>>,
    /// The differences that this plan does not fix.
    pub(super) differences: Vec<Difference>,
}

/// A version of the source that is to be written at the target.
#[derive(Debug)]
pub(super) struct Append<'a> {
    pub(super) version: &'a Listed,
    /// The version ID for the copy's origin. Without one, the copy gets its ID as an ordinary write does.
    pub(super) id: Option<OriginId>,
}

#[derive(Debug)]
pub(super) struct Pair<'a> {
    pub(super) original: &'a Listed,
    pub(super) copy: &'a Listed,
}

/// A version at the target whose original seems to be gone.
#[derive(Debug)]
pub(super) enum Removal<'a> {
    /// The version is deleted permanently. `id` is the ID that it had at the source.
    Version { copy: &'a Listed, id: &'a str },
    /// The current object gets a DELETE without a version ID. If that leaves a delete marker, `marker` is the ID for it.
    Object { copy: &'a Listed, marker: Option<OriginId> },
}

impl Plan<'_> {
    /// Whether both sides have the same versions.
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
    /// Whether every version is copied. Otherwise only the current object is copied, with an ordinary write.
    pub(super) fn copies_history(&self) -> bool {
        let target_can_append = match self.target_versioning {
            Some(versioning) => versioning == Versioning::Enabled || self.is_target_lode,
            None => false,
        };
        self.source_has_versions && target_can_append
    }

    /// Whether this version's tags or lock may differ from those of its copy.
    pub(super) fn may_have_changed(&self, original: &Listed) -> bool {
        let events = self.events;
        // A target without versions misses the changes to an old version, which a removal can make current again.
        let may_be_current_again = !self.copies_history() && !events.removed.is_empty();
        // An earlier attempt may have ended between a multipart upload and the check of its attributes.
        let may_be_unchecked = events.is_written && !self.is_target_lode && needs_parts(original, self.is_target_lode);
        events.changed.contains(&original.id) || events.may_lack_changes || may_be_current_again || may_be_unchecked
    }

    /// The part of the source's history that an import brings.
    pub(super) fn imported_versions<'a>(&self, source: &'a [Listed]) -> &'a [Listed] {
        if self.rules.import.is_current_only { &source[source.len().saturating_sub(1)..] } else { source }
    }

    /// Whether a write destroys the target's current object, instead of keeping it as an old version.
    pub(super) fn loses_replaced_copies(&self) -> bool {
        self.target_versioning != Some(Versioning::Enabled) && !self.copies_history()
    }

    pub(super) fn plan<'a>(&self, source: &'a [Listed], target: &'a [Listed]) -> Plan<'a> {
        let keeps_surplus = self.rules.import.keeps_surplus;
        if keeps_surplus && source.is_empty() {
            return Plan::default();
        }
        let mut plan = if source.iter().any(|version| version.unreadable.is_some()) {
            self.plan_around_unreadable(source, target)
        } else {
            self.plan_readable(source, target)
        };
        if keeps_surplus {
            plan.removals.clear();
        }
        plan
    }

    /// Plans for the versions before the first unreadable one, or with `--current-only` for those after the last. Nothing is
    /// removed, because an unreadable version may be the original of any copy.
    fn plan_around_unreadable<'a>(&self, source: &'a [Listed], target: &'a [Listed]) -> Plan<'a> {
        let mut runs = source.split(|version| version.unreadable.is_some());
        let is_current_only = self.rules.import.is_current_only;
        let readable = if is_current_only { runs.next_back() } else { runs.next() }.unwrap_or_default();
        let mut plan = if readable.is_empty() { Plan::default() } else { self.plan_readable(readable, target) };
        plan.removals.clear();
        let others = match readable {
            [] if is_current_only => &source[source.len() - 1..],
            _ if is_current_only => &[],
            _ => &source[readable.len()..],
        };
        let copied_ids = matching::version_ids(target);
        for version in others {
            if let Some(cause) = &version.unreadable {
                plan.differences.push(Kind::Unreadable(cause.clone()).for_version(version));
            } else if !copied_ids.contains(version.id.as_str()) {
                plan.differences.push(Kind::BLOCKED.for_version(version));
            }
        }
        plan
    }

    fn plan_readable<'a>(&self, source: &'a [Listed], target: &'a [Listed]) -> Plan<'a> {
        let mut plan = Plan::default();
        // Without `rules.deletes`, deletions at the source are not passed on to the target.
        let to_copy = SourceHistory {
            versions: source.iter().filter(|version| self.rules.deletes || !version.is_marker).collect(),
            has_null_version: source.iter().any(|version| version.id == NULL),
        };
        if self.copies_history() {
            self.plan_history(&to_copy, target, &mut plan);
        } else {
            self.plan_current(to_copy.versions.last().copied(), target, &mut plan);
        }
        let ignores_deletion = !self.rules.deletes && source.last().is_some_and(|latest| latest.is_marker);
        if ignores_deletion {
            // A delete marker with the ID `null` may have replaced the source's newest object. The target is meant to keep the copy
            // of that object, so an older object must not replace it, and the newer copy is no sign of a rollback.
            if let Some(newest) = target.last().and_then(|latest| latest.origin.as_ref()) {
                plan.appends.retain(|append| append.version.time >= newest.time);
            }
            plan.differences.retain(|difference| difference.kind != Kind::RolledBack);
        }
        self.leave_out_impossible(&mut plan);
        plan
    }

    /// For a key that ends with a slash, reports the old versions that have content but no copy. Only the current version of such
    /// a key is copied to a store other than Lode, even if that store keeps the versions of other keys.
    pub(super) fn lost_folder_versions(&self, source: &[Listed], target: &[Listed]) -> Vec<Difference> {
        let Some((latest, older)) = source.split_last() else { return Vec::new() };
        if self.is_target_lode || self.target_versioning != Some(Versioning::Enabled) || !latest.key.ends_with('/') {
            return Vec::new();
        }
        let copied_etags: BTreeSet<_> = target.iter().map(|copy| &copy.etag).collect();
        let lost = older.iter().filter(|version| version.size_bytes > 0 && !copied_etags.contains(&version.etag));
        lost.map(|version| Kind::FOLDER_VERSION.for_version(version)).collect()
    }

    /// Turns the appends that cannot succeed into differences.
    ///
    /// An import stops at the first such version, because it could not be inserted behind newer ones later. Replication continues,
    /// because it would otherwise lose all later changes to the key.
    fn leave_out_impossible(&self, plan: &mut Plan<'_>) {
        let mut has_stopped = false;
        plan.appends.retain(|Append { version, id }| {
            let kind = if version.needs_client_key {
                Kind::CLIENT_KEY
            } else if version.is_archived {
                Kind::ARCHIVED
            } else if has_stopped {
                Kind::BLOCKED
            } else if id.is_none() && self.is_import() && self.copies_history() {
                Kind::Impossible("its id has more than 200 characters, or some that Lode cannot keep")
            } else {
                return true;
            };
            has_stopped = self.is_import();
            plan.differences.push(kind.for_version(version));
            false
        });
    }

    fn is_import(&self) -> bool {
        self.rules.way == Way::Import
    }
}

/// Reports a version at the target that did not come from this source.
fn foreign_version(version: &Listed) -> Difference {
    let kind = if version.origin.is_some() { Kind::OtherSource } else { Kind::WrittenAtTarget };
    kind.for_version(version)
}

#[cfg(test)]
mod tests;
