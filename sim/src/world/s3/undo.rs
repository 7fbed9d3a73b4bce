//! Follows the first bucket of S3 in plans with an undo window or with [targets], and compares its history with its [past].
//!
//! | checker | the rule |
//! |---|---|
//! | `views_are_true` | a view shows the objects of its time and exists throughout the window, also in a recovered catalog |
//! | `kept_stays` | the catalog lists a displaced object throughout the window, so all rules for copies hold for it |
//! | `kept_stays_redundant` | a weaker setting of redundancy does not apply to the bucket before its window has passed |
//! | `kept_goes` | it lets go of it afterwards |
//! | `undo_restores` | an undo gives each key that nobody else writes the object of its time, and its versions with ids |
//! | `kept_is_restorable` | whatever the root key has done, the objects from before each attack can be restored into a new bucket |

mod ending;
pub(super) mod past;
mod redundancy;
pub(super) mod targets;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use lode_core::base::time::{Instant, WallTime};
use lode_core::catalog::changes::{BucketField, Subject};
use lode_core::catalog::history::{self, HistoryAnswer, HistoryRequest, TICK, Window};
use lode_core::catalog::interface::{
    Answer, BucketAnswer, BucketRequest, ListAnswer, ListRequest, Request, VersionAnswer, VersionRequest,
};
use lode_core::catalog::model::Catalog;
use lode_core::catalog::profile::Effect;
use lode_core::catalog::{BucketSettings, LockRequest, State, VersionRecord, outbox};
use lode_core::object::event::Source;
use lode_core::object::{BlobId, Bucket, ObjectPath};
use lode_core::s3_service::Host as _;

use self::past::{KeyPast, Look, MILLISECOND, Past, Span, Step, just_before};
use self::targets::Fact;
use super::http::parsed;
use super::path_of;
use crate::base::coverage::InnerPoint;
use crate::base::node::Node;
use crate::history::s3_log::BUCKETS;
use crate::history::s3_log::Scope;
use crate::plan::SECOND_BUCKET_FROM;
use crate::world::World;

/// For a key, the times at which a recovery cannot know its object.
pub(in crate::world) type Guesses<'a> = &'a dyn Fn(&ObjectPath) -> Option<Span>;

#[derive(Default)]
pub(super) struct Follower {
    is_on: bool,
    /// The bucket after the last transaction in which it existed.
    settings: Option<BucketSettings>,
    facts: Vec<Fact>,
    /// The objects that must be kept, with their keys, and until when.
    kept: BTreeMap<BlobId, (u16, Instant)>,
    /// All versions that have left the bucket while it had a window.
    left: BTreeSet<BlobId>,
    /// By their keys and times, those that a removal or an undo has moved. Only the log tells a recovery of that.
    /// With whether that was their last move.
    moved: BTreeMap<(ObjectPath, WallTime), bool>,
    held: redundancy::Held,
    ending: ending::Ending,
}

pub(super) fn bucket() -> Bucket {
    parsed(BUCKETS[0])
}

/// Sharing gives a version another blob, so that does not tell.
fn is_among(record: &VersionRecord, all: &[VersionRecord]) -> bool {
    all.iter().any(|other| (other.version, other.written) == (record.version, record.written))
}

/// The key whose tags, ACL or lock a request sets. That is an event even if they stay the same.
const fn amended_by(what: &Request) -> Option<&ObjectPath> {
    if let Request::Version(VersionRequest::ChangeProperty { path, .. })
    | Request::Lock(LockRequest::Change { path, .. }) = what
    {
        Some(path)
    } else {
        None
    }
}

impl World<'_> {
    /// An API server starts the tasks that the runtime has for windows, events and replicas.
    pub(crate) fn begin_history(&mut self, node: Node) {
        if self.plan.replica().is_some() && !self.plan.has_targets() {
            let (_, service) = self.s3_server(node);
            self.s3.tasks.spawn_endless(node, async move { service.deliver_events().await });
            self.s3_goes_on();
        }
        if self.plan.history_actions().next().is_none() {
            return;
        }
        if !std::mem::replace(&mut self.s3.follower.is_on, true) {
            self.s3.records.may_be_future.set(!self.clock_error().is_zero());
            let keys = super::keys(self.plan).into_iter().filter(|key| *key < SECOND_BUCKET_FROM);
            self.s3.records.past.borrow_mut().keys = keys.map(|key| (key, KeyPast::new())).collect();
        }
        let (server, service) = self.s3_server(node);
        if self.plan.has_targets() {
            let service = Rc::clone(&service);
            self.s3.tasks.spawn_endless(node, async move { service.deliver_events().await });
        }
        self.s3.tasks.spawn_endless(node, async move {
            loop {
                server.sleep(TICK).await;
                let _is_tried_again = service.expire_history().await;
            }
        });
        self.s3_goes_on();
    }

    /// The catalog has carried out a request.
    pub(crate) fn follow_history(&mut self, what: &Request, answer: &Answer) {
        if !self.s3.follower.is_on || matches!(what.profile().effect, Effect::Reads | Effect::Compares) {
            return;
        }
        let records = Rc::clone(&self.s3.records);
        let past = &mut *records.past.borrow_mut();
        let was_deleted = past.deleted.is_some();
        self.follow_bucket(past);
        if matches!(what.as_history(), Some(HistoryRequest::Revive { .. })) && was_deleted && past.deleted.is_none() {
            // It returns with its settings, also if other buckets have had its name meanwhile.
            self.s3_log().unjudged.entry(Scope::Bucket(BUCKETS[0])).or_insert(self.now);
        }
        if let Some(HistoryRequest::SetWindow { length, .. }) = what.as_history()
            && *answer == HistoryAnswer::Done.into()
        {
            past.horizon = past.horizon.max(self.catalog_wall());
            past.set_window(self.now, *length);
        }
        for key in past.keys.keys().copied().collect::<Vec<_>>() {
            self.follow_key(past, key, what);
        }
        if let Answer::History(HistoryAnswer::Dropped(dropped, _)) = answer {
            (0..dropped.versions).for_each(|_| self.hit(InnerPoint::UndoWindowPassed));
        }
        self.check_kept();
    }

    /// An attack begins. What the window promises now must be restorable at the end of the run.
    pub(super) fn note_attack(&self) {
        self.s3.records.past.borrow_mut().note_attack(self.now, just_before(self.catalog_wall()));
    }

    /// A backup that is restored without a recovery promises nothing.
    pub(crate) fn forget_history(&mut self) {
        self.s3.follower.facts.iter_mut().for_each(|fact| fact.is_owed = false);
        self.s3.follower.kept.clear();
        self.s3.follower.held = redundancy::Held::Unknown;
        self.s3.records.past.take();
    }

    fn follow_bucket(&mut self, past: &mut Past) {
        let found = self.look_into_catalog(&Request::Bucket(BucketRequest::Configuration { bucket: bucket() }));
        let (wall, follower) = (self.catalog_wall(), &mut self.s3.follower);
        let Some(Answer::Bucket(BucketAnswer::Settings(Some(settings)))) = found else {
            if past.deleted.is_none() {
                (past.deleted, past.horizon) = (Some(wall), past.horizon.max(wall));
                past.set_window(self.now, Duration::ZERO);
                // To an undo that is running, this is a change of all keys by another client.
                for of_key in past.keys.values_mut() {
                    of_key.touched = self.now;
                }
            }
            return;
        };
        if settings.get(outbox::SETTING).is_none() {
            follower.facts.iter_mut().for_each(|fact| fact.is_announced = false);
        }
        let (created, was_deleted) = (settings.record.created, past.deleted.take().is_some());
        if follower.settings.replace(settings).is_some_and(|before| before.record.created != created) {
            past.promise = None;
        } else if was_deleted {
            self.take_window_as_it_is(past);
            self.s3_log().unjudged.entry(Scope::Bucket(BUCKETS[0])).or_insert(self.now);
            self.hit(InnerPoint::UndoRevived);
        }
    }

    /// For a bucket that has come back.
    fn take_window_as_it_is(&self, past: &mut Past) {
        let window = self.s3.follower.settings.as_ref().and_then(Window::from_settings);
        if let Some(window) = window.filter(|window| window.shorter.is_none() && past.deleted.is_none()) {
            past.set_window(self.now, window.length);
        }
    }

    pub(super) fn live_versions(&mut self, key: u16) -> Vec<VersionRecord> {
        let all = Request::List(ListRequest::VersionsOfKey { path: path_of(key), before: None, limit: usize::MAX });
        if let Some(Answer::List(ListAnswer::VersionsOfKey(versions))) = self.look_into_catalog(&all) {
            versions
        } else {
            Vec::new()
        }
    }

    fn follow_key(&mut self, past: &mut Past, key: u16, what: &Request) {
        let (versions, wall) = (self.live_versions(key), self.catalog_wall());
        let commit =
            if let Request::Version(VersionRequest::Commit(commit) | VersionRequest::CommitMarker(commit)) = what {
                Some(commit)
            } else {
                None
            };
        let is_undo = matches!(what.as_history(), Some(HistoryRequest::Undo(_) | HistoryRequest::Revive { .. }))
            || commit
                .and_then(|commit| commit.options.cause.as_ref())
                .is_some_and(|cause| cause.source == Source::Undo);
        if versions == past.keys[&key].now().versions && amended_by(what).is_none_or(|path| *path != path_of(key)) {
            return;
        }
        if is_undo {
            self.s3_log().unjudged.entry(Scope::Key(key)).or_insert(self.now);
            for record in &versions {
                self.note_return(&path_of(key), record.version);
            }
        }
        let before = past.keys[&key].now().clone();
        let span = match versions.first().filter(|_| commit.is_some()) {
            Some(new) => new.written..=new.written,
            None => wall..=wall.max(past.horizon + MILLISECOND),
        };
        past.horizon = past.horizon.max(*span.end());
        let (until, step) = (past.note_change(self.now), Step { span, versions });
        if until.is_some() && *step.span.end() > wall + Duration::from_secs(1) {
            self.hit(InnerPoint::UndoBeyondClock);
        }
        self.s3.follower.note_moves(key, (&before, &step), until, commit.is_some());
        past.keys.entry(key).and_modify(|of_key| {
            of_key.steps.push(step);
            if !is_undo && !matches!(what, Request::Version(VersionRequest::ShareBlob { .. })) {
                of_key.touched = self.now;
            }
        });
    }

    fn is_listed(&mut self, blob: BlobId) -> bool {
        let name = self.blob_id(blob);
        self.kept_blob(name).is_some()
    }

    fn check_kept(&mut self) {
        self.s3.follower.kept.retain(|_, (_, until)| self.now < *until);
        for (blob, (key, until)) in self.s3.follower.kept.clone() {
            if !self.is_listed(blob) {
                self.s3.follower.kept.remove(&blob);
                self.violated("kept_stays", Node::Catalog, format!("{blob} of k{key} is dropped before {until:?}"));
            }
        }
    }

    /// Whether the catalog still keeps this version, which has left its bucket.
    pub(crate) fn is_kept_for_undo(&mut self, blob: BlobId) -> bool {
        self.s3.follower.left.contains(&blob) && self.is_listed(blob)
    }

    /// Whether a recovery needs no entry about this, because only a write has displaced the version.
    pub(crate) fn is_told_by_successor(&self, subject: &Subject) -> bool {
        let Subject::Kept { id, key, written, .. } = subject else { return false };
        !self.s3.follower.moved.contains_key(&(id.path(key.clone()), *written))
    }

    /// Whether servers mark this by themselves as windows pass and events flow, or for a client that has not waited.
    pub(super) fn is_marked_for_history(&self, subject: &Subject) -> bool {
        self.s3.records.has_unanswered_calls.get()
            || matches!(subject, Subject::DeletedBucket(_))
            || matches!(subject, Subject::Kept { id, key, written, .. }
                if self.s3.follower.moved.get(&(id.path(key.clone()), *written)) != Some(&true))
            || matches!(subject, Subject::Removal { blob, .. } if self.s3.follower.left.contains(blob))
            || matches!(subject, Subject::Identity(name) if name.as_target().is_some())
            || matches!(subject, Subject::BucketField { field: BucketField::Setting(name), .. }
                if name.as_str() == history::SETTING)
    }

    /// Checks all views of the catalog, and of the one that a recovery would give now.
    pub(super) fn check_all_views(&mut self) {
        let Some(mut catalog) = self.catalog.as_ref().map(|node| node.model.clone()) else { return };
        self.check_views("the catalog", &mut catalog, None);
        self.check_lost_catalog("a catalog that is lost at a view");
    }

    /// Reads each key just before and after each of its changes. A catalog with `guesses` is a recovered one.
    pub(in crate::world) fn check_views(&mut self, case: &str, catalog: &mut Catalog, guesses: Option<Guesses<'_>>) {
        let (mut past, wall) = (self.s3.records.past.borrow().clone(), self.catalog_wall());
        guesses.into_iter().for_each(|guesses| blur(&mut past, wall, guesses));
        for (key, of_key) in &past.keys {
            let edges = of_key.steps.iter().map(|step| &step.span).chain(&of_key.guessed);
            let times = edges.flat_map(|span| [just_before(*span.start()), *span.end()]).chain([past.horizon]);
            for time in times.filter(|time| past.covers(self.now, *time)).collect::<BTreeSet<_>>() {
                let (Some(steps), bucket) = (of_key.at(time), bucket().at(time)) else { continue };
                let exists = catalog
                    .execute(wall, &Request::Bucket(BucketRequest::Configuration { bucket: bucket.clone() }))
                    != Answer::Bucket(BucketAnswer::Settings(None));
                if !exists && !past.promises(self.now, time) {
                    continue;
                }
                let read = Request::Version(VersionRequest::Read {
                    path: ObjectPath { bucket, ..path_of(*key) },
                    version: None,
                });
                let found = if let Answer::Version(VersionAnswer::Found(Some(found))) = catalog.execute(wall, &read) {
                    Look::from_record(&found.record)
                } else {
                    None
                };
                if !exists || !steps.iter().any(|step| past.is_same(time, step, found.as_ref())) {
                    let shown = if exists { format!("{found:?}") } else { "no view".to_owned() };
                    let text = format!("{case} has {shown} for k{key} at {time:?}, and not {:?}", steps[0].current());
                    return self.violated("views_are_true", Node::Catalog, text);
                }
                if found != of_key.now().current() {
                    self.hit(if guesses.is_some() {
                        InnerPoint::UndoViewRecovered
                    } else {
                        InnerPoint::UndoViewCompared
                    });
                }
            }
        }
    }

    /// The servers go on with a recovered catalog. The log may have lacked settings of the bucket, or the targets.
    pub(in crate::world) fn history_is_recovered(
        &mut self,
        guesses: Guesses<'_>,
        knows_bucket: bool,
        knows_targets: bool,
    ) {
        if !self.s3.follower.is_on {
            return;
        }
        let (records, wall) = (Rc::clone(&self.s3.records), self.catalog_wall());
        let past = &mut *records.past.borrow_mut();
        past.horizon = past.horizon.max(wall);
        blur(past, wall, guesses);
        self.s3.follower.facts.iter_mut().for_each(|fact| fact.is_owed &= knows_targets);
        for (key, of_key) in &mut past.keys {
            let (versions, follower) = (self.live_versions(*key), &mut self.s3.follower);
            if guesses(&path_of(*key)).is_some() {
                follower.kept.retain(|_, (of, _)| of != key);
                follower.facts.iter_mut().for_each(|fact| fact.is_announced &= fact.key != *key);
            }
            for record in &versions {
                let (size_bytes, span) =
                    (Look::from_record(record).map(|look| look.size_bytes), record.written..=record.written);
                follower.facts.push(Fact { key: *key, size_bytes, span, is_owed: false, is_announced: false });
                past.horizon = past.horizon.max(record.written);
            }
            of_key.steps.push(Step { span: wall..=past.horizon, versions });
            of_key.touched = self.now;
        }
        past.promise = past.promise.filter(|_| knows_bucket);
        self.follow_bucket(past);
        if !knows_bucket {
            past.attacks.clear();
            self.s3.follower.held = redundancy::Held::Unknown;
            self.take_window_as_it_is(past);
        }
        // What the recovery has dated anew passes like any change.
        past.note_change(self.now);
        self.check_kept();
    }
}

fn blur(past: &mut Past, now: WallTime, guesses: Guesses<'_>) {
    let end = past.horizon.max(now);
    past.recovered = Some(end);
    for (key, of_key) in &mut past.keys {
        of_key.guessed.extend(guesses(&path_of(*key)).iter().map(|span| *span.start()..=end.min(*span.end())));
    }
}

impl Follower {
    /// Notes the versions that have left a key, which must be kept `until` then, and those that have come.
    fn note_moves(&mut self, key: u16, (before, after): (&Step, &Step), until: Option<Instant>, is_write: bool) {
        let has = |name| self.settings.as_ref().is_some_and(|settings| settings.get(name).is_some());
        let (has_rules, has_window) = (has(outbox::SETTING), has(history::SETTING));
        let fact =
            |size_bytes, is_owed| Fact { key, size_bytes, span: after.span.clone(), is_owed, is_announced: false };
        let length_of = |record| Look::from_record(record).map(|look| look.size_bytes);
        let new: Vec<_> = after.versions.iter().rev().filter(|record| !is_among(record, &before.versions)).collect();
        for old in before.versions.iter().filter(|record| !is_among(record, &after.versions)) {
            let (is_object, size_bytes) = (old.state != State::Tombstone, length_of(old));
            self.left.extend(has_window.then_some(old.blob));
            self.kept.extend(until.filter(|_| is_object).map(|until| (old.blob, (key, until))));
            self.facts.iter_mut().for_each(|fact| fact.is_announced &= fact.size_bytes != size_bytes);
            if is_write {
                self.moved.entry((path_of(key), old.written)).and_modify(|is_last| *is_last = false);
            } else {
                self.moved.insert((path_of(key), old.written), true);
                self.facts.push(fact(None, has_rules && is_object && new.is_empty()));
            }
        }
        // An undo that takes a marker away tells of the object below it.
        let top =
            after.versions.first().filter(|top| !is_write && !new.contains(top) && after.current() != before.current());
        self.facts.extend(top.and_then(length_of).map(|size_bytes| fact(Some(size_bytes), false)));
        for record in new {
            let size_bytes = length_of(record);
            self.kept.remove(&record.blob);
            if !is_write {
                self.moved.insert((path_of(key), record.written), true);
                // It is announced with its own time, which a recovery may have guessed.
                self.facts.push(Fact { span: record.written..=record.written, ..fact(size_bytes, false) });
            }
            self.facts.push(Fact { is_announced: is_write && size_bytes.is_some(), ..fact(size_bytes, has_rules) });
        }
    }
}
