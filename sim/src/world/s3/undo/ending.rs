//! After the faults, the run waits until the events are delivered and short windows have passed.

use std::time::Duration;

use lode_core::base::time::Instant;
use lode_core::catalog::query;
use lode_core::object::BlobId;

use super::targets::{FLAKY, STEADY};
use crate::base::coverage::InnerPoint;
use crate::base::node::Node;
use crate::plan::HistoryAction;
use crate::world::World;
use crate::world::s3::locked;

/// The longest window for whose end a run waits.
const SHORT_WINDOW_SECONDS: u16 = 60;

/// Enough for such a window, and for a target that hangs until the sender gives up.
const LONGEST_WAIT: Duration = Duration::from_secs(120);

#[derive(Default)]
pub(super) enum Ending {
    #[default]
    NotBegun,
    /// These kept versions must go until then.
    Waiting(Vec<BlobId>, Instant),
    Over,
}

impl World<'_> {
    pub(crate) fn longest_history_ending(&self) -> Duration {
        self.plan.history_actions().next().map_or(Duration::ZERO, |_| LONGEST_WAIT)
    }

    /// This is called until it returns true. Then the tasks for windows and events have stopped, because the last calls
    /// must have the servers to themselves.
    pub(crate) fn history_has_settled(&mut self) -> bool {
        let (due, until) = match std::mem::replace(&mut self.s3.follower.ending, Ending::Over) {
            Ending::NotBegun if self.s3.follower.is_on => {
                locked(&self.s3.targets).outage = None;
                self.check_all_views();
                (self.due_versions(), self.now + LONGEST_WAIT)
            }
            Ending::Waiting(due, until) => (due, until),
            Ending::NotBegun | Ending::Over => return true,
        };
        let stays = due.iter().find(|blob| self.is_listed(**blob));
        let outcome = stays.map_or(Ok(()), |blob| Err(("kept_goes", format!("{blob} is kept after its window"))));
        match outcome.and_then(|()| self.judge_targets()) {
            Ok(()) => {}
            Err(_) if self.is_set_back() => {}
            Err(("kept_goes" | "events_arrive", _)) if !self.promises_upkeep() || !self.history.outside.is_empty() => {}
            Err(_) if self.now < until => {
                self.s3.follower.ending = Ending::Waiting(due, until);
                return false;
            }
            Err((checker, text)) => self.violated(checker, Node::Catalog, text),
        }
        self.s3.tasks.cancel_endless();
        self.s3_goes_on();
        true
    }

    /// The blobs of the bucket that the catalog lists, although they are no live versions.
    pub(in crate::world::s3) fn kept_for_undo(&mut self) -> Vec<BlobId> {
        let (all, past) = (self.kept_blobs(), self.s3.records.past.borrow());
        let own = all.iter().filter(|held| self.s3.follower.is_on && held.path.bucket == super::bucket());
        let is_live =
            |blob: &BlobId| past.keys.values().flat_map(|key| &key.now().versions).any(|live| live.blob == *blob);
        own.map(|held| held.record.blob).filter(|blob| !is_live(blob)).collect()
    }

    /// A window must also pass by the catalog's clock, which may have been set back.
    fn due_versions(&mut self) -> Vec<BlobId> {
        let is_long = |action| matches!(action, HistoryAction::Window { seconds } if seconds > SHORT_WINDOW_SECONDS);
        let lasts =
            self.plan.history_actions().any(is_long) || self.s3.records.past.borrow().horizon > self.catalog_wall();
        if lasts { Vec::new() } else { self.kept_for_undo() }
    }

    fn judge_targets(&mut self) -> Result<(), (&'static str, String)> {
        let (request, reader) = query::outbox::targets().into_parts();
        let records = self.look_into_catalog(&request).and_then(|answer| reader.read(answer).ok()).unwrap_or_default();
        let gap_of = |id: &str| {
            let mut own = records.iter().filter(|(name, _)| name.as_target().is_some_and(|of| of.to_string() == id));
            own.find_map(|(_, record)| record.as_event_progress()?.gap)
        };
        let is_recovered = self.s3.records.past.borrow().recovered.is_some();
        if let Some(gap) = gap_of(STEADY).filter(|_| !is_recovered) {
            return Err(("gaps_are_real", format!("{STEADY} has {gap:?}")));
        }
        let (targets, facts) = (locked(&self.s3.targets), &self.s3.follower.facts);
        let missed = targets.judge(STEADY, facts, gap_of(STEADY))? + targets.judge(FLAKY, facts, gap_of(FLAKY))?;
        let counts = [
            (InnerPoint::EventDelivered, 2 * facts.iter().filter(|fact| fact.is_owed).count() - missed),
            (InnerPoint::EventRepeated, targets.repetitions),
            (if is_recovered { InnerPoint::EventLostWithCatalog } else { InnerPoint::EventGivenUp }, missed),
        ];
        drop(targets);
        counts.into_iter().for_each(|(point, count)| (0..count).for_each(|_| self.hit(point)));
        Ok(())
    }
}
