//! Decides what an undo does to one key.
//!
//! The versions of that time return. An object that has an id never leaves, unless the bucket keeps no old versions, or one
//! that returns has the same id from its origin.
//!
//! | then the key had | what lies above that now     | the undo                        |
//! |------------------|------------------------------|---------------------------------|
//! | an object        | markers, the version `null`  | withdraws these: they are kept  |
//! | an object        | an object with an id         | has a copy written on top       |
//! | none             | an object, without versions  | withdraws it                    |
//! | none             | an object, with versions     | has a delete marker written     |

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use crate::base::time::WallTime;
use crate::catalog::history::request::{Action, KeyUndo};
use crate::catalog::history::rows::{Kept, Row};
use crate::catalog::history::view::before_amendments;
use crate::catalog::record::{Stored, VersionRecord};
use crate::catalog::removal::Remover;
use crate::catalog::versioning::{VersionRules, Versioning};
use crate::object::etag::s3::S3ETag;
use crate::object::event::Event;
use crate::object::s3_properties::{ACL, TAGGING, verbatim};
use crate::object::{Key, Version};

/// What a key had at some time.
#[derive(Default)]
pub(super) struct Past {
    /// That time. `None` if the key does not go back, so that only the `older` versions may return.
    pub(super) to: Option<WallTime>,
    /// The kept versions that were present then.
    pub(super) kept: Vec<Kept>,
    /// The highest live version that was present then.
    pub(super) live: Option<Version>,
    /// Versions that were removed by the one whose changes are undone, before somebody else changed the key. They return only
    /// below the current version.
    pub(super) older: Vec<Kept>,
    /// The changes of tags and ACLs since then, latest first.
    pub(super) amendments: Vec<Event>,
}

/// The steps of an undo for one key, in their order.
pub(super) struct Plan {
    /// Live versions that leave the key.
    pub(super) withdrawn: Vec<Row>,
    /// Kept versions that become live again.
    pub(super) returned: Vec<Kept>,
    /// An object that was live all the time, and is the current one again.
    pub(super) uncovered: Option<Row>,
    pub(super) amended: Vec<PropertyChange>,
    /// What becomes of the current object. The caller of the undo must still carry out `Copy` and `Mark`.
    action: Action,
    /// Whether the ACL of something that returns lets anybody read it.
    becomes_public: bool,
}

/// Gives a version's tags or ACL their earlier value.
pub(super) struct PropertyChange {
    pub(super) row: Row,
    pub(super) name: &'static str,
    pub(super) value: Option<String>,
}

fn is_locked(row: &Row, now: WallTime) -> bool {
    Remover::Client.is_locked_out(&row.held.path, &row.held.record, now)
}

const fn number(row: &Row) -> Version {
    row.held.record.version
}

impl Past {
    /// Returns the object that was current then, with the tags and the ACL of that time. `kept` must be sorted by number.
    fn current_object(&self, live_rows: &BTreeMap<Version, Row>) -> Option<VersionRecord> {
        let highest_kept = self.kept.last().map(|kept| &kept.row);
        let highest_live = self.live.and_then(|live| live_rows.get(&live));
        let highest = highest_kept.into_iter().chain(highest_live).max_by_key(|row| number(row))?;
        highest.is_object().then(|| before_amendments(&self.amendments, highest.held.record.clone()))
    }
}

impl Plan {
    /// A plan without steps.
    pub(super) const fn only(action: Action) -> Self {
        Self {
            withdrawn: Vec::new(),
            returned: Vec::new(),
            uncovered: None,
            amended: Vec::new(),
            action,
            becomes_public: false,
        }
    }

    /// A plan in which the current object stays, and only older versions return.
    pub(super) fn overtaken(live: &[Row], past: Past, rules: VersionRules) -> Self {
        let mut plan = Self::only(Action::Overtaken);
        plan.return_below(live.iter(), [past.kept, past.older].concat(), rules);
        plan
    }

    /// Lets those kept versions return that lie below the highest live one, and whose numbers and IDs are free.
    fn return_below<'a>(&mut self, live: impl Iterator<Item = &'a Row>, mut older: Vec<Kept>, rules: VersionRules) {
        // A bucket that keeps no old versions has no place for them.
        if !rules.retention.keeps(1) {
            return;
        }
        let (mut numbers, mut ids): (BTreeSet<_>, BTreeSet<_>) = live.map(|row| (number(row), row.id(rules))).unzip();
        older.sort_by_key(|kept| number(&kept.row));
        for kept in older.into_iter().filter(|kept| !kept.row.is_null(rules)) {
            let is_below_current = Some(&number(&kept.row)) < numbers.last();
            if is_below_current && ids.insert(kept.row.id(rules)) && numbers.insert(number(&kept.row)) {
                self.becomes_public |= is_public(kept.row.held.record.property(ACL));
                self.returned.push(kept);
            }
        }
    }

    /// A plan that gives the key its past state. Returns `None` if the key already has it.
    pub(super) fn restoring(live: Vec<Row>, mut past: Past, rules: VersionRules, now: WallTime) -> Option<Self> {
        let current = live.last().filter(|row| row.is_object()).map(|row| row.held.record.blob);
        // These follow the steps as they are planned, and end as the versions that will be live.
        let mut rows: BTreeMap<_, _> = live.into_iter().map(|row| (number(&row), row)).collect();
        past.kept.sort_by_key(|kept| number(&kept.row));
        let wanted = past.current_object(&rows);
        let is_wanted = |row: &Row| wanted.as_ref().is_some_and(|wanted| wanted.blob == row.held.record.blob);

        let mut plan = Self::only(Action::Amend);
        let has_versions = rules.retention.keeps(1);
        if rows.values().any(|row| row.is_null(rules) && is_locked(row, now)) {
            // The locked version `null` cannot make room, but must not keep the original away. So the original returns with its
            // number as its ID.
            past.kept.retain(|kept| kept.row.is_object() || !kept.row.is_null(rules));
            for Kept { row, .. } in past.kept.iter_mut().filter(|kept| kept.row.is_null(rules)) {
                row.held.record.state = row.held.record.state.marked(Some(Versioning::Enabled)).into_owned();
            }
        } else if has_versions && past.kept.iter().any(|kept| kept.row.is_null(rules)) {
            // A key can have only one version `null`.
            plan.withdraw(&mut rows, |row| row.is_null(rules) && !is_wanted(row));
        } else if !has_versions && current != wanted.as_ref().map(|wanted| wanted.blob) {
            plan.withdraw(&mut rows, |row| !is_wanted(row));
        }
        // Two versions from another store can have the same ID. The one that returns replaces the other.
        let ids: BTreeMap<_, _> =
            past.kept.iter().filter_map(|kept| Some((kept.row.id(rules)?, number(&kept.row)))).collect();
        let has_returning_id =
            |row: &Row| row.id(rules).and_then(|id| ids.get(&id)).is_some_and(|other| *other != number(row));
        plan.withdraw(&mut rows, |row| has_versions && has_returning_id(row));
        for kept in past.kept.into_iter().filter(|kept| has_versions || is_wanted(&kept.row)) {
            let is_number_taken = rows.insert(number(&kept.row), kept.row.clone()).is_some();
            if is_number_taken {
                return Some(Self::only(Action::Blocked));
            }
            plan.becomes_public |=
                is_public(before_amendments(&past.amendments, kept.row.held.record.clone()).property(ACL));
            plan.returned.push(kept);
        }
        if let Some(wanted) = &wanted {
            // If any version above the wanted one must stay, all of them stay, and a copy is written on top.
            let may_leave = |row: &Row| !row.is_object() || (row.is_null(rules) && !is_locked(row, now));
            let all_above_may_leave = rows.range(wanted.version..).skip(1).all(|(_, row)| may_leave(row));
            if all_above_may_leave {
                plan.withdraw(&mut rows, |row| number(row) > wanted.version);
            }
        }
        if plan.withdrawn.iter().any(|row| is_locked(row, now)) {
            return Some(Self::only(Action::Blocked));
        }
        plan.return_below(rows.values(), past.older, rules);
        plan.amend(&rows, &past.amendments, past.to);

        // `top` is the key's highest version after the planned steps. If it is not the wanted object, the caller must write a
        // copy or a delete marker above it.
        let top = rows.pop_last().map(|(_, row)| row);
        plan.uncovered = top
            .as_ref()
            .filter(|top| is_wanted(top) && past.live == Some(number(top)) && current != Some(top.held.record.blob))
            .cloned();
        let top = top.map(|row| row.held.record);
        let shows_public = wanted.as_ref().is_some_and(|wanted| is_public(wanted.property(ACL)));
        plan.action = match (wanted, top) {
            (Some(wanted), Some(top)) if wanted.blob != top.blob && !looks_same(&wanted, &top) => {
                Action::Copy { from: wanted.into(), current: top.into() }
            }
            (Some(wanted), Some(top)) if current != Some(top.blob) => Action::Restore(wanted.stored()?.size_bytes),
            (None, Some(top)) if top.stored().is_some() => Action::Mark { current: top.into() },
            (None, _) if current.is_some() => Action::Delete,
            (_, _) if plan.returned.is_empty() && plan.amended.is_empty() => return None,
            (_, _) => Action::Amend,
        };
        plan.becomes_public |= shows_public && plan.action != Action::Amend;
        Some(plan)
    }

    fn withdraw(&mut self, rows: &mut BTreeMap<Version, Row>, must_go: impl Fn(&Row) -> bool) {
        self.withdrawn.extend(rows.extract_if(.., |_, row| must_go(row)).map(|(_, row)| row));
    }

    /// Plans to set back the tags and ACLs that have changed since `to`, in the versions that existed then.
    fn amend(&mut self, rows: &BTreeMap<Version, Row>, amendments: &[Event], to: Option<WallTime>) {
        // The earliest event comes last, and so it counts.
        let old: BTreeMap<_, _> = amendments
            .iter()
            .filter_map(|event| Some(((event.version, event.kind.property()?), &event.old_value)))
            .collect();
        for ((version, name), value) in old {
            let row = rows.get(&version).filter(|row| Some(row.held.record.written) <= to);
            if let Some(row) = row.filter(|row| row.held.record.property(name) != value.as_deref()) {
                self.becomes_public |= name == ACL && is_public(value.as_deref());
                self.amended.push(PropertyChange { row: row.clone(), name, value: value.clone() });
            }
        }
        // The length of a version's properties is limited. Those that shrink come first, because those that grow may need the room.
        self.amended.sort_by_key(|PropertyChange { row, name, value }| {
            value.as_deref().map(str::len) > row.held.record.property(name).map(str::len)
        });
    }

    pub(super) fn summary(self, key: Key) -> KeyUndo {
        KeyUndo {
            key,
            action: self.action,
            returned: self.returned.iter().collect(),
            becomes_public: self.becomes_public,
        }
    }
}

/// Whether clients cannot tell the two objects apart, except by id, time and lock. Anybody can make two contents with one MD5,
/// but not a second one for a given content.
fn looks_same(one: &VersionRecord, other: &VersionRecord) -> bool {
    let Some((first, second)) = one.stored().zip(other.stored()) else { return false };
    let ours = first.metadata.properties();
    let theirs = second.metadata.properties();
    // The ETag in an origin is only what its writer has claimed, so the second object must match by the one computed here.
    let tag = |stored: &Stored| stored.metadata.properties().own_s3_tag().unwrap_or(S3ETag::Checksum(stored.checksum));
    first.size_bytes == second.size_bytes
        && first.content_type == second.content_type
        && [tag(first), first.s3_tag()].contains(&tag(second))
        && first.metadata.iter().eq(second.metadata.iter())
        && ours.headers().eq(theirs.headers())
        && verbatim(ours).eq(verbatim(theirs))
        && [TAGGING, ACL, crate::object::Properties::ENCRYPTION].iter().all(|name| ours.get(name) == theirs.get(name))
}

fn is_public(acl: Option<&str>) -> bool {
    acl.is_some_and(|acl| acl.split('&').any(|grant| grant.ends_with("=everybody")))
}
