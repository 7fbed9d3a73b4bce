//! Judges each change that an import makes here, and each that a courier makes in the [remote store](super::far).
//!
//! | checker | the rule |
//! |---|---|
//! | `import_deletes_nothing` | a version goes only if the source no longer has it |
//! | `import_spares_clients` | an import writes nothing to its source, and does not change a key that a client has written here |
//! | `copies_are_in_order` | no version comes after a newer one, or twice |
//! | `copies_are_true` | each copy has the bytes of its original; an imported one also its id, time and entity tag |
//! | `replica_loses_nothing` | a replica gets only deletions and removals that a client has made, and that its rule allows |
//! | `replica_keeps_encryption` | the copy of an encrypted object is encrypted, unless the operator has allowed plain copies |

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use lode_core::base::time::Instant;
use lode_core::catalog::interface::Request;
use lode_core::catalog::model::Catalog;
use lode_core::catalog::profile::Effect;
use lode_core::catalog::query;
use lode_core::catalog::version_listing::{ListedVersion, VersionQuery};
use lode_core::object::origin::Origin;

use super::client::Client;
use super::encryption::Protection;
use super::far::{ENCRYPTION, Far, FarBucket, FarVersion, Line, News, Quirks, SOURCE};
use super::{locked, parsed};
use crate::base::coverage::InnerPoint;
use crate::base::node::Node;
use crate::base::trace::MarkKind;
use crate::history::s3_log::{Asked, BUCKETS, Call, NULL};
use crate::plan::kind::Kind;
use crate::plan::{CopyAction, Operation, Quirk};
use crate::world::World;
use crate::world::catalog::wall_time;

/// The time for the last import, and for the replica to catch up.
const LONGEST_WAIT: Duration = Duration::from_secs(600);

/// What the world and the clients know about both stores.
#[derive(Default)]
pub(super) struct Copies {
    is_on: bool,
    pub(super) far: Arc<Mutex<Far>>,
    /// What the imported bucket has, oldest first, and whether each version has an origin.
    pub(super) here: Vec<(Line, bool)>,
    /// Counts the changes that clients make to the source and to that bucket.
    pub(super) changes: u64,
    pub(super) imports: u64,
    pub(super) recoveries: u64,
    /// The keys of that bucket that a recovery has changed, by what it could not know.
    pub(super) guessed: BTreeSet<String>,
    /// Whether a server has acknowledged the replica.
    pub(super) has_replica: bool,
    /// The last client's task, and its time limit.
    ending: Option<(u64, Instant)>,
}

/// The versions of the imported bucket, latest first.
pub(in crate::world) fn imported(catalog: &mut Catalog) -> Vec<(ListedVersion, Option<Origin>)> {
    let all = VersionQuery { bucket: parsed(SOURCE), prefix: String::new(), delimiter: None, after: None, limit: 1000 };
    let (request, reader) = query::origins::list(all).into_parts();
    let (page, origins) = reader.read(catalog.execute(wall_time(0), &request)).ok().flatten().unwrap_or_default();
    page.versions.into_iter().zip(origins).collect()
}

impl World<'_> {
    /// Does the part of an action that needs no client of ours. Returns what is left for one.
    pub(super) fn remote_store_acts(&mut self, operation: &Operation, action: CopyAction) -> Option<CopyAction> {
        let records = std::rc::Rc::clone(&self.s3.records);
        let copies = &mut *records.copies.borrow_mut();
        let far = &mut *locked(&copies.far);
        far.quirks = Quirks(self.plan.quirks().collect());
        if far.quirks.has(Quirk::Generations) {
            far.source.keeps_versions = Some(true);
        }
        let key = far.quirks.source_key(operation.name);
        (copies.is_on, far.seed) = (true, self.plan.seed);
        match action {
            CopyAction::WriteThere(write) => {
                far.write(&key, write, wall_time(self.wall_with(0)));
                copies.changes += 1;
                let lines = far.source.of_key(&key).map(|version| &version.line);
                self.mark(operation.client, MarkKind::Version, || {
                    format!("far: {write:?} leaves {:?}", Vec::from_iter(lines))
                });
            }
            CopyAction::Trouble { seconds, percent, how } => {
                far.troubles.push((how, percent, self.now + Duration::from_secs(seconds.into())));
            }
            CopyAction::Replicate { has_bucket, .. } => {
                if has_bucket && far.replica.is_none() {
                    far.replica.insert(FarBucket::default()).keeps_versions =
                        (!far.quirks.has(Quirk::NoVersions)).then_some(true);
                }
                return self.plan.replica();
            }
            CopyAction::WriteHere | CopyAction::Import { .. } => return Some(action),
            CopyAction::Quirk(_) => {}
        }
        None
    }

    /// The catalog has carried out a request, or without one has been recovered.
    pub(crate) fn follow_import(&mut self, what: Option<&Request>) {
        let records = std::rc::Rc::clone(&self.s3.records);
        let copies = &mut *records.copies.borrow_mut();
        copies.recoveries += u64::from(what.is_none());
        if copies.imports == 0 || what.is_some_and(|what| what.profile().effect == Effect::Reads) {
            return;
        }
        let all = self.catalog.iter_mut().flat_map(|catalog| imported(&mut catalog.model));
        let all = all.rev().map(|(listed, origin)| {
            let id = origin.as_ref().and_then(|origin| origin.id.as_ref()).map(|id| id.as_str().to_owned());
            let id = if listed.is_null { NULL.to_owned() } else { id.unwrap_or_else(|| listed.version.to_string()) };
            let etag = listed.content.map(|content| format!("\"{}\"", content.s3_tag.bare())).unwrap_or_default();
            (
                Line { key: listed.key.as_str().to_owned(), id, millis: listed.written.as_millis(), etag },
                origin.is_some(),
            )
        });
        let before = std::mem::replace(&mut copies.here, all.collect());
        if what.is_none() && !before.is_empty() {
            self.hit(InnerPoint::ImportRecovered);
        }
        for key in before.iter().chain(&copies.here).map(|(line, _)| &line.key).collect::<BTreeSet<_>>() {
            let [old, new] =
                [&before, &copies.here].map(|all| Vec::from_iter(all.iter().filter(|one| one.0.key == *key)));
            if old == new {
                continue;
            }
            copies.changes += u64::from(new.iter().any(|(_, has_origin)| !has_origin));
            self.mark(Node::Catalog, MarkKind::Version, || format!("here: {key} has {new:?}"));
            let is_doubled = new.iter().map(|(line, _)| &line.id).collect::<BTreeSet<_>>().len() < new.len();
            let broken = what.and_then(|_| judge_import(&locked(&copies.far).source, &old, &new));
            if let Some(checker) = broken.or(is_doubled.then_some("copies_are_in_order")) {
                self.violated(checker, Node::Catalog, format!("{SOURCE}/{key} had {old:?}, and has {new:?}"));
            }
            if what.is_none() {
                copies.guessed.insert(key.clone());
            } else if new.len() < old.len() {
                self.hit(InnerPoint::ImportRemoved);
            }
        }
    }

    pub(super) fn hear_of_remote_store(&mut self) {
        let news = std::mem::take(&mut locked(&self.s3.records.copies.borrow().far).news);
        for news in news {
            match &news {
                News::Trace(node, text) => self.mark(*node, MarkKind::Disk, || text.clone()),
                News::Point(point) => self.hit(*point),
                News::Added(copy) | News::Removed(copy) => {
                    let is_removed = matches!(news, News::Removed(_));
                    let text = || format!("far: the replica {} {copy:?}", if is_removed { "loses" } else { "gets" });
                    self.mark(Node::Catalog, MarkKind::Version, text);
                    if let Some(checker) = self.judge_courier(copy, is_removed) {
                        self.violated(checker, Node::Catalog, text());
                    }
                }
            }
        }
    }

    /// The checker that objects to this change of the replica.
    fn judge_courier(&mut self, copy: &FarVersion, is_removed: bool) -> Option<&'static str> {
        let Some(CopyAction::Replicate { deletes, removes_versions, .. }) = self.plan.replica() else { return None };
        let Some(key) = copy.line.key.strip_prefix('k').and_then(|number| number.parse().ok()) else {
            // A probe may leave nothing there. Without versioning, a DELETE leaves no marker.
            let has_markers = locked(&self.s3.records.copies.borrow().far).replica.as_ref()?.keeps_versions.is_some();
            return (has_markers || !copy.line.is_marker()).then_some("copies_are_true");
        };
        let ours = self.live_versions(key);
        let (copies, log) = (self.s3.records.copies.borrow(), self.s3.records.log.borrow());
        let mut calls = log.calls.iter().filter(|call| call.key == key);
        // A recovery may have changed the key like any client.
        let may_have =
            |is_meant: fn(&Call) -> bool| log.recovered.iter().any(|(of, _)| *of == key) || calls.clone().any(is_meant);
        if is_removed {
            let is_here =
                ours.iter().filter_map(super::undo::past::Look::from_record).any(|look| look.stamp == copy.stamp());
            return (!removes_versions || is_here).then_some("replica_loses_nothing");
        }
        if copy.line.is_marker() {
            let is_asked = deletes && may_have(|call| matches!(call.asked, Asked::Delete { .. }));
            return (!is_asked).then_some("replica_loses_nothing");
        }
        // The removal of a version makes an older one current. A recovery dates versions anew. And a courier that was
        // suspended cannot know that another one has taken over.
        let may_repeat = may_have(|call| matches!(call.asked, Asked::Delete { version: Some(_), .. }))
            || copies.recoveries > 0
            || self.plan.faults.iter().any(|fault| {
                matches!((fault.kind.kind(), fault.server()), (Kind::Pause | Kind::ClockPause, Some(Node::Api(_))))
            });
        let place = |version: &FarVersion| {
            Origin::read(version.metadata.get("x-amz-meta-lode-origin")?).map(|origin| (origin.time, origin.number))
        };
        let far = locked(&copies.far);
        let needs_encryption =
            Protection::choose(self.plan.seed, key) == Protection::Operator && !far.quirks.allows_unencrypted();
        if needs_encryption && !copy.metadata.contains_key(ENCRYPTION) {
            return Some("replica_keeps_encryption");
        }
        let past = far.replica.as_ref()?.past.iter().filter(|other| other.line.key == copy.line.key);
        if !may_repeat && past.filter(|other| place(other) >= place(copy)).count() > 1 {
            return Some("copies_are_in_order");
        }
        let has_stamp = |call: &Call| call.written().map(|marks| marks.stamp) == copy.stamp();
        let has_written = |call: &Call| match has_stamp(call).then_some(&call.asked) {
            Some(Asked::Put { body, .. }) => *body == copy.body(),
            Some(Asked::Complete { parts, .. }) => parts.iter().flat_map(|(_, part)| part.0.iter()).eq(&*copy.body().0),
            // The last client compares the bytes of these.
            other => matches!(other, Some(Asked::Copy { .. })),
        };
        (!calls.any(has_written)).then_some("copies_are_true")
    }

    pub(crate) fn longest_copies_ending(&self) -> Duration {
        self.plan.copy_actions().next().map_or(Duration::ZERO, |_| LONGEST_WAIT)
    }

    /// This is called until it returns true. Then a last client has compared both stores, and the couriers have stopped.
    pub(crate) fn copies_have_settled(&mut self) -> bool {
        let records = std::rc::Rc::clone(&self.s3.records);
        let Copies { is_on, ending, .. } = *records.copies.borrow();
        match ending {
            _ if !is_on => return true,
            None if self.history.outside.is_empty() => {
                locked(&records.copies.borrow().far).troubles.clear();
                if self.promises_upkeep() {
                    self.check_blobs();
                }
                records.log.borrow_mut().has_lost_blobs |= self.recoveries.has_lacked_blobs;
                let client = Client { is_last: true, ..self.s3_client(Node::Api(1), 0, BUCKETS[0]) };
                let replica = self.plan.replica().filter(|_| self.promises_upkeep());
                let last = client.compare_stores(replica, super::keys(self.plan));
                records.copies.borrow_mut().ending =
                    Some((self.s3.tasks.spawn(self.last_reader, last), self.now + LONGEST_WAIT));
                self.s3_goes_on();
                return false;
            }
            Some((task, until)) if self.s3.tasks.is_running(task) && self.now < until => return false,
            Some((task, _)) if self.s3.tasks.is_running(task) && self.promises_upkeep() => {
                self.violated("copies_converge", Node::Api(1), "the last comparison does not end".to_owned());
            }
            Some(_) | None => {}
        }
        records.copies.borrow_mut().is_on = false;
        // This kills an import that is left.
        records.copies.borrow_mut().imports += 1;
        if self.plan.history_actions().next().is_none() {
            self.s3.tasks.cancel_endless();
            self.s3_goes_on();
        }
        true
    }
}

/// The checker that objects to this change of a key.
fn judge_import(source: &FarBucket, old: &[&(Line, bool)], new: &[&(Line, bool)]) -> Option<&'static str> {
    let (added, mut gone) = (new.iter().find(|one| !old.contains(one)), old.iter().filter(|one| !new.contains(one)));
    let place = |line: &Line| source.past.iter().position(|version| version.line == *line);
    match added {
        // Clients only store objects here.
        Some((line, false)) if !line.is_marker() => None,
        Some(_) if old.iter().any(|(line, has_origin)| !has_origin && !line.is_marker()) => {
            Some("import_spares_clients")
        }
        Some((line, _)) if place(line).is_none() => Some("copies_are_true"),
        Some((line, _)) if old.iter().any(|(other, _)| place(other) > place(line)) => Some("copies_are_in_order"),
        Some(_) | None => gone.find_map(|(line, has_origin)| {
            if !has_origin && !line.is_marker() {
                return Some("import_spares_clients");
            }
            source.versions.iter().any(|version| version.line == *line).then_some("import_deletes_nothing")
        }),
    }
}
