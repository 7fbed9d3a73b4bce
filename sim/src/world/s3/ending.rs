//! The end of a run with S3 clients: everything that S3 shows is read, and compared with the blobs.
//!
//! | checker | the rule |
//! |---|---|
//! | `s3_same_everywhere` | two API servers show the same |
//! | `no_blob_is_missing` | each blob that the catalog lists is on a disk, unless a disk with a copy was replaced |
//! | `dead_parts_are_gone` | the catalog lists no blob with bytes of a client that no version and no upload needs |
//!
//! `no_orphans` checks that the disks have nothing else than the catalog lists.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use lode_core::base::time::Instant;

use super::client::Client;
use super::keys;
use super::state::{VisibleState, read_state};
use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::history::s3_log::{Asked, Call, Facet};
use crate::history::survival::is_readable;
use crate::history::{ContentId, HoldingEnd, NameId};
use crate::world::World;

/// The time for the last reads of S3 clients.
const READING: Duration = Duration::from_secs(600);

#[derive(Default)]
pub(super) enum Ending {
    #[default]
    NotBegun,
    Reading {
        states: Rc<RefCell<Vec<VisibleState>>>,
        /// Whether all clients had finished.
        is_quiet: bool,
    },
    /// The blobs with these contents must go until then.
    Clearing(BTreeSet<ContentId>, Instant),
    Over,
}

impl World<'_> {
    /// Takes the next step at the end of a run. Returns whether there are more.
    pub(crate) fn s3_is_ending(&mut self) -> bool {
        self.s3.ending = match std::mem::take(&mut self.s3.ending) {
            Ending::NotBegun if keys(self.plan).is_empty() || !self.history.outside.is_empty() => Ending::Over,
            Ending::NotBegun => self.begin_last_reads(),
            reading @ Ending::Reading { .. } if self.s3_is_busy() => reading,
            Ending::Reading { states, is_quiet } => self.compare(&states.take(), is_quiet),
            Ending::Clearing(dead, until) => self.wait_for_clearing(dead, until),
            Ending::Over => Ending::Over,
        };
        !matches!(self.s3.ending, Ending::Over)
    }

    /// Time limit for all of this.
    pub(crate) fn longest_s3_ending(&self) -> Duration {
        if keys(self.plan).is_empty() { Duration::ZERO } else { READING + self.longest_upkeep() }
    }

    fn begin_last_reads(&mut self) -> Ending {
        // Clients that are still busy have had enough time.
        let is_quiet = !self.s3_is_busy();
        self.s3.tasks.cancel(|_, node| matches!(node, Node::Client(_)));
        self.check_blobs();
        let first = Client { is_last: true, ..self.s3_client(Node::Api(1), 0, "last") };
        let second = (self.plan.cluster.apis > 1).then(|| first.elsewhere());
        let keys: Vec<u16> = keys(self.plan).into_iter().collect();
        let states = Rc::new(RefCell::new(Vec::new()));
        let read = Rc::clone(&states);
        self.s3.tasks.spawn(self.last_reader, async move {
            first.restore_after_attacks().await;
            for back in [2, 5] {
                first.read_view(back).await;
            }
            for client in [first].into_iter().chain(second) {
                let state = read_state(&client, &keys).await;
                read.borrow_mut().extend(state);
            }
        });
        self.s3_goes_on();
        Ending::Reading { states, is_quiet }
    }

    pub(super) fn check_blobs(&mut self) {
        let is_set_back = self.is_set_back();
        self.s3.records.log.borrow_mut().has_lost_blobs |= self.recoveries.has_lacked_blobs;
        for held in self.kept_blobs() {
            let name = self.blob_id(held.record.blob);
            let sound =
                self.sound_places(name).into_iter().filter(|(node, _)| !self.history.shared_addresses.contains(node));
            let is_lost = !is_readable(sound.map(|(_, name)| name));
            self.s3.records.log.borrow_mut().has_lost_blobs |= is_lost;
            let holdings = self.history.holdings.iter().filter(|holding| holding.name.whole() == name);
            let is_explained = |end| matches!(end, None | Some(HoldingEnd::DiskBlanked));
            let explained = holdings.filter(|holding| is_explained(holding.ended_by)).map(|holding| holding.name);
            if is_lost && !is_set_back && !is_readable(explained) {
                match self.exemption_of_missing_blob(name) {
                    Some(exemption) => self.hit(exemption),
                    None => {
                        self.violated("no_blob_is_missing", Node::Catalog, format!("no disk has {}", held.record.blob))
                    }
                }
            }
        }
    }

    fn compare(&mut self, states: &[VisibleState], is_quiet: bool) -> Ending {
        let records = Rc::clone(&self.s3.records);
        let log = records.log.borrow();
        if !is_quiet || log.has_lost_blobs || self.is_set_back() {
            return Ending::Over;
        }
        // Lifecycle rules go on removing things.
        let sets_rules = |call: &Call| matches!(call.asked, Asked::Set { facet: Facet::Lifecycle, .. });
        if let ([one, other], false) = (states, log.calls.iter().any(sets_rules)) {
            self.hit(Point::CheckedS3State);
            if one != other {
                self.violated("s3_same_everywhere", Node::Api(2), format!("it shows {other:?}, but api-1 {one:?}"));
            }
        }
        // Dead parts stay for a while by the catalog's clock. A window may keep any of them.
        let is_cleared = self.kept_up_since.is_some()
            && self.clock_error().is_zero()
            && !self.recoveries.has_lacked_blobs
            && self.kept_for_undo().is_empty();
        match states.first().filter(|_| is_cleared) {
            Some(state) => {
                let dead = dead_bodies(&log.calls, state).map(|body| self.s3.tasks.desk.number_of(body));
                Ending::Clearing(dead.collect(), self.now + self.longest_upkeep())
            }
            None => Ending::Over,
        }
    }

    fn wait_for_clearing(&mut self, dead: BTreeSet<ContentId>, until: Instant) -> Ending {
        let blobs = self.history.catalog.iter().flat_map(|catalogued| &catalogued.blobs);
        let blobs: Vec<NameId> = blobs.filter(|(_, content)| dead.contains(content)).map(|(blob, _)| *blob).collect();
        match blobs.iter().find_map(|blob| self.kept_blob(*blob)) {
            Some(_) if self.now < until => return Ending::Clearing(dead, until),
            Some(held) => {
                let text = format!("the catalog lists {}, which no version and no upload needs", held.record.blob);
                self.violated("dead_parts_are_gone", Node::Catalog, text);
            }
            None => blobs.iter().for_each(|_| self.hit(Point::S3PartsCleared)),
        }
        Ending::Over
    }
}

/// What clients have sent, and nothing needs any more. A copy may keep all the data of its source, and the data of a PUT
/// that has failed may stay for a day.
fn dead_bodies<'a>(
    calls: &'a [Call],
    state: &'a VisibleState,
) -> impl Iterator<Item = &'a crate::history::s3_log::Bytes> {
    let versions = state.buckets.values().flat_map(|bucket| &bucket.versions);
    let stamps: BTreeSet<u64> = versions.filter_map(|version| version.object.as_ref()?.stamp).collect();
    let is_visible = move |call: &Call| call.written().is_some_and(|marks| stamps.contains(&marks.stamp));
    let open = state.buckets.values().flat_map(|bucket| &bucket.uploads).map(|(upload, _)| upload.id.as_str());
    let completed = calls.iter().filter(|call| is_visible(call)).filter_map(Call::upload);
    let uploads: BTreeSet<&str> = open.chain(completed).collect();
    let is_needed = move |call: &Call| is_visible(call) || call.upload().is_some_and(|id| uploads.contains(id));
    let source_of = |call: &Call| {
        if let Asked::Copy { from, .. } | Asked::CopyPart { from, .. } = call.asked { Some(from) } else { None }
    };
    let mut sources = BTreeSet::new();
    // A copy that is gone still counts if it was copied in turn.
    while let Some(source) = (calls.iter().filter(|call| is_needed(call) || sources.contains(&call.key)))
        .find_map(|call| source_of(call).filter(|source| !sources.contains(source)))
    {
        sources.insert(source);
    }
    let dead = calls.iter().filter(move |call| !is_needed(call) && !sources.contains(&call.key));
    let bodies = dead.filter_map(|call| match (&call.asked, call.is_acknowledged()) {
        (Asked::Put { body, .. }, true) | (Asked::Part { body, .. }, _) => Some(body),
        _ => None,
    });
    // Shorter ones may be the same by chance.
    bodies.filter(|body| body.0.len() >= 8)
}
