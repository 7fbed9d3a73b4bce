//! Two targets of events, and the rules for what they get. One never fails. The other one has outages and a short queue.
//!
//! | checker | the rule |
//! |---|---|
//! | `events_are_true` | each event tells of a committed change |
//! | `events_are_in_order` | the events of a key first arrive in the order of their changes, with rising sequencers |
//! | `events_arrive` | each event is delivered, or lies in a reported gap; an object from a gap that still exists is announced |
//! | `gaps_are_real` | a target that never fails has a gap only after a recovery |

use std::collections::BTreeMap;
use std::time::Duration;

use lode_core::base::time::{Instant, WallTime};
use lode_core::catalog::target::{Gap, Target};
use serde_json::{Value, json};

use super::past::Span;
use crate::plan::Outage;
use crate::world::s3::http::{parsed, time_of};

pub(super) const STEADY: &str = "steady:webhook";
pub(super) const FLAKY: &str = "flaky:webhook";

pub(in crate::world::s3) fn all(seed: u64) -> Vec<Target> {
    let target = |(name, limit): (&str, u64)| {
        Target::new(name, &json!({ "url": format!("http://{name}.invalid/"), "queue_limit": limit }))
            .unwrap_or_else(|error| unreachable!("this is a target: {error}"))
    };
    [("steady", 10_000), ("flaky", 1 + seed % 7)].map(target).into()
}

/// The document that asks for all writes and removals.
pub(in crate::world::s3) fn rules() -> String {
    let events = ["Created:Put", "Created:Copy", "Created:CompleteMultipartUpload", "Removed:*"];
    let events = events.map(|name| format!("<Event>s3:Object{name}</Event>")).concat();
    let rule = |id| format!("<QueueConfiguration><Queue>arn:minio:sqs::{id}</Queue>{events}</QueueConfiguration>");
    format!("<NotificationConfiguration>{}</NotificationConfiguration>", [STEADY, FLAKY].map(rule).concat())
}

/// A change that the catalog has made.
#[derive(Debug)]
pub(super) struct Fact {
    pub(super) key: u16,
    /// That of the new object. `None` for a removal.
    pub(super) size_bytes: Option<u64>,
    pub(super) span: Span,
    /// Whether the targets must hear of it, and whether they must even after a gap.
    pub(super) is_owed: bool,
    pub(super) is_announced: bool,
}

#[derive(Debug, PartialEq, Eq)]
struct Message {
    key: u16,
    size_bytes: Option<u64>,
    time: WallTime,
    sequencer: u64,
}

impl Message {
    fn read(body: &str) -> Option<Self> {
        let record = &parsed::<Value>(body)["Records"][0];
        let (object, is_new) = (&record["s3"]["object"], record["eventName"].as_str()?.contains("ObjectCreated"));
        Some(Self {
            key: object["key"].as_str()?.strip_prefix('k')?.parse().ok()?,
            size_bytes: if is_new { Some(object["size"].as_u64()?) } else { None },
            time: time_of(record["eventTime"].as_str()?)?,
            sequencer: u64::from_str_radix(object["sequencer"].as_str()?, 16).ok()?,
        })
    }

    fn tells(&self, fact: &Fact) -> bool {
        (self.key, self.size_bytes) == (fact.key, fact.size_bytes) && fact.span.contains(&self.time)
    }
}

#[derive(Debug, Default)]
pub(in crate::world::s3) struct Targets {
    /// With its end.
    pub(in crate::world::s3) outage: Option<(Outage, Instant)>,
    /// What each has got, without repetitions.
    inboxes: BTreeMap<String, Vec<Message>>,
    pub(super) repetitions: usize,
}

impl Targets {
    /// An event arrives. Returns how long the answer takes, and whether it is good.
    pub(in crate::world::s3) fn receive(
        &mut self,
        now: Instant,
        id: String,
        body: &str,
        luck: u64,
    ) -> (Duration, bool) {
        let takes = Duration::from_millis(1 + luck % 49);
        let is_answered = match self.outage.filter(|(_, end)| id == FLAKY && now < *end) {
            Some((Outage::Hangs, end)) => return (end - now, false),
            Some((Outage::Refuses, _)) => return (takes, false),
            Some((Outage::RefusesHalf, _)) if luck.is_multiple_of(2) => return (takes, false),
            Some((Outage::LosesAnswers, _)) => false,
            Some((Outage::RefusesHalf, _)) | None => true,
        };
        let Some(message) = Message::read(body) else { unreachable!("no receiver can read {body}") };
        let inbox = self.inboxes.entry(id).or_default();
        if inbox.contains(&message) {
            self.repetitions += 1;
        } else {
            inbox.push(message);
        }
        (takes, is_answered)
    }

    /// Judges what a target has got. Returns how many events it has missed in its gap, or else a checker and its finding.
    pub(super) fn judge(&self, id: &str, facts: &[Fact], gap: Option<Gap>) -> Result<usize, (&'static str, String)> {
        let inbox = self.inboxes.get(id).map(Vec::as_slice).unwrap_or_default();
        let is_in_gap = |span: &Span| gap.is_some_and(|gap| gap.since <= *span.end() && *span.start() <= gap.until);
        let mut last = BTreeMap::new();
        for message in inbox {
            if !facts.iter().any(|fact| message.tells(fact)) {
                return Err(("events_are_true", format!("{id} has got {message:?}, which was never committed")));
            }
            // An event that was given up may have been on its way.
            if last.insert(message.key, message.sequencer) > Some(message.sequencer)
                && !is_in_gap(&(message.time..=message.time))
            {
                return Err(("events_are_in_order", format!("{id} has got {message:?} after a later one")));
            }
        }
        let (mut rests, mut missed) = (BTreeMap::new(), 0);
        for fact in facts.iter().filter(|fact| fact.is_owed) {
            let has_arrived = inbox.iter().any(|message| message.tells(fact));
            if is_in_gap(&fact.span) {
                missed += usize::from(!has_arrived);
                if fact.is_announced
                    && inbox.iter().all(|message| (message.key, message.size_bytes) != (fact.key, fact.size_bytes))
                {
                    return Err(("events_arrive", format!("{fact:?} is not announced to {id} after {gap:?}")));
                }
            } else if !rests.entry(fact.key).or_insert_with(|| inbox.iter()).any(|message| message.tells(fact)) {
                let checker = if has_arrived { "events_are_in_order" } else { "events_arrive" };
                return Err((checker, format!("{id} lacks {fact:?} in its place; its gap is {gap:?}")));
            }
        }
        Ok(missed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Objects of 1 and 2 bytes are written at these times. The target gets these sizes and sequencers.
    fn judged(got: &[(u64, u64)], gap: Option<u64>, is_announced: bool) -> Result<usize, &'static str> {
        let at = WallTime::from_millis;
        let fact = |size_bytes| Fact {
            key: 1,
            size_bytes: Some(size_bytes),
            span: at(size_bytes)..=at(size_bytes),
            is_owed: true,
            is_announced,
        };
        let inbox = got.iter().map(|&(size_bytes, sequencer)| Message {
            key: 1,
            size_bytes: Some(size_bytes),
            time: at(size_bytes),
            sequencer,
        });
        let targets = Targets { inboxes: [(FLAKY.to_owned(), inbox.collect())].into(), ..Targets::default() };
        let gap = gap.map(|time| Gap { since: at(time), until: at(time) });
        targets.judge(FLAKY, &[1, 2].map(fact), gap).map_err(|(checker, _)| checker)
    }

    #[test]
    fn only_a_gap_excuses_a_missing_event() {
        assert_eq!(judged(&[(1, 1), (2, 2)], None, true), Ok(0));
        assert_eq!(judged(&[(2, 2)], Some(1), false), Ok(1));
        assert_eq!(judged(&[(2, 2)], Some(1), true), Err("events_arrive"));
        assert_eq!(judged(&[(2, 2)], Some(2), false), Err("events_arrive"));
    }

    #[test]
    fn swapped_and_invented_events_are_caught() {
        assert_eq!(judged(&[(2, 1), (1, 2)], None, false), Err("events_are_in_order"));
        assert_eq!(judged(&[(1, 2), (2, 1)], None, false), Err("events_are_in_order"));
        assert_eq!(judged(&[(1, 1), (2, 2), (3, 3)], None, false), Err("events_are_true"));
    }
}
