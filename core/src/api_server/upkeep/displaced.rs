//! Removes the copies of versions that clients have just replaced or removed, once the catalog is compared with the latest
//! commits. One that was set back may have forgotten that a blob was [shared](crate::catalog::share), and that copies need it.
//!
//! A recovery may make garbage live again. So garbage goes only on the word of the catalog that has named it.
//!
//! The copies of a removed version first wait until the change log tells of the removal. Until then only their labels show that
//! its number was used, and after the loss of the catalog another version would get it.
//!
//! A replaced version `null` also waits for the log if its successor's blob does not show that it is `null`. Without both the log's
//! entry and the replaced blob, a recovery could bring back an even older version `null`.
//!
//! A data server gets one request for all its copies. The catalog then hears that they are gone, so that the garbage collection
//! does not ask again. A single copy is not worth that transaction.
//!
//! | state      | event                           | next                                                    |
//! |------------|---------------------------------|---------------------------------------------------------|
//! | resting    | garbage waits, and it is time   | confirming                                              |
//! | any        | removals wait, and it is time   | the catalog is asked what is not logged yet             |
//! | any        | a removal is logged             | its copies wait as garbage                              |
//! | confirming | the catalog is current          | the copies are removed; resting                         |
//! | confirming | the catalog is stale, or fails  | the copies are left to the garbage collection; resting  |

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::context::UpkeepContext;
use super::state::{CatalogTrust, UpkeepState};
use super::task::{CatalogOutcome, Task};
use super::unlogged::{self, Unlogged};
use crate::api_server::messages::ApiEffect;
use crate::api_server::messages::upkeep::UpkeepInput;
use crate::api_server::pending::TaskId;
use crate::base::address::ServerAddress;
use crate::base::id::OperationId;
use crate::base::time::{Instant, earliest};
use crate::catalog::Garbage;
use crate::catalog::interface::{Answer, GarbageRequest, RecoveryAnswer, Request};
use crate::catalog::stale::CatalogId;
use crate::cluster::inventory::MAX_BLOBS_AT_A_TIME;
use crate::http::transfer::RemoveOutcome;
use crate::object::{BlobId, ObjectPath};
use crate::redundancy::erasure::Holder;

/// The least time between two comparisons, so that a busy server makes one for many writes.
const PAUSE: Duration = Duration::from_millis(20);

/// After many blobs the pause is longer, since more are likely to come, and each round costs each disk a sync.
const PAUSE_FOR_A_BLOB: Duration = Duration::from_millis(4);
const LONGEST_PAUSE: Duration = Duration::from_millis(250);

/// How long the answers of data servers wait for each other, so that one transaction records them.
const NOTE_DELAY: Duration = Duration::from_millis(250);

/// How often the catalog is asked whether removals are logged.
const LOG_PAUSE: Duration = Duration::from_millis(100);

/// The longest wait for the log. After it, the copies are removed if disks are full, and left to the garbage collection otherwise.
const LOG_TIMEOUT: Duration = Duration::from_secs(2);

/// Garbage whose copies are not removed yet.
#[derive(Debug, Clone, Default)]
pub(super) struct Displaced {
    waiting: Vec<Named>,
    /// What the running comparison is for. Empty while resting.
    confirming: Vec<Named>,
    rests_until: Instant,
    unlogged: Removals,
    /// The server of each running request, and the ids under which it stores the copies and shards.
    removals: BTreeMap<OperationId, (ServerAddress, Vec<BlobId>)>,
    /// What the catalog is told at `note_at`: whole blobs, by their entry in it.
    gone: BTreeMap<ServerAddress, Vec<BlobId>>,
    note_at: Option<Instant>,
}

/// Garbage, and the catalog that has named it.
#[derive(Debug, Clone)]
pub(super) struct Named {
    pub(super) garbage: Garbage,
    pub(super) by: Option<CatalogId>,
}

/// The entry of the change log that must be written before the copies of a version go.
#[derive(Debug, Clone)]
pub(in crate::api_server) enum AwaitedEntry {
    /// The one about its removal.
    Removal,
    /// The one about the version of this key that has replaced it, if that needs any.
    Successor(ObjectPath),
}

#[derive(Debug, Clone)]
struct Removed {
    at: Instant,
    named: Named,
    awaited: AwaitedEntry,
}

/// The garbage of changes that may not be in the log yet.
#[derive(Debug, Clone, Default)]
struct Removals {
    /// The oldest comes first.
    removed: Vec<Removed>,
    /// The running question, and how many of the removals came before it.
    asking: Option<(OperationId, usize)>,
    asked: Instant,
}

impl Task for Displaced {
    const ID: TaskId = TaskId("replaced versions");

    fn next_deadline(&self, _: &UpkeepState) -> Option<Instant> {
        earliest(earliest(self.next_comparison(), self.unlogged.next_question()), self.note_at)
    }

    /// Begins a comparison if that is due.
    fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        self.unlogged.wake(context);
        if self.note_at.take_if(|at| *at <= context.now).is_some() {
            for (server, blobs) in core::mem::take(&mut self.gone) {
                for blobs in blobs.chunks(MAX_BLOBS_AT_A_TIME) {
                    context.tell_catalog(Request::Garbage(GarbageRequest::NoteRemoved {
                        server: server.clone(),
                        blobs: blobs.to_vec(),
                    }));
                }
            }
        }
        if self.next_comparison().is_some_and(|at| at <= context.now) {
            self.confirming = core::mem::take(&mut self.waiting);
            let pause = PAUSE_FOR_A_BLOB * u32::try_from(self.confirming.len()).unwrap_or(u32::MAX);
            self.rests_until = context.now + pause.clamp(PAUSE, LONGEST_PAUSE);
            context.ask_catalog(Self::ID, context.state.last_commits.to_compare());
        }
    }

    fn catalog_answered(&mut self, ask: OperationId, outcome: CatalogOutcome, context: &mut UpkeepContext<'_>) {
        if let Some((_, count)) = self.unlogged.asking.take_if(|(asked, _)| *asked == ask) {
            return self.waiting.extend(self.unlogged.release(count, outcome, context));
        }
        let confirming = core::mem::take(&mut self.confirming);
        let catalog = match outcome {
            Ok(Answer::Recovery(RecoveryAnswer::Compared(status))) if !status.is_stale => status.id,
            _ => return,
        };
        let garbage = confirming.into_iter().filter(|named| named.by == Some(catalog)).map(|named| named.garbage);
        let mut held: BTreeMap<ServerAddress, Vec<BlobId>> = BTreeMap::new();
        for Garbage { blob, holders } in garbage {
            for holder in holders.iter().map(Holder::from_entry) {
                let stored = holder.stored_id(blob);
                held.entry(holder.server).or_default().push(stored);
            }
        }
        for (server, blobs) in held {
            if let [blob] = blobs[..] {
                let (removal, patience) = (context.ids.fresh(), context.config.short_patience);
                context.effects.push(ApiEffect::Remove { removal, server, name: blob.name(), patience });
                continue;
            }
            for blobs in blobs.chunks(MAX_BLOBS_AT_A_TIME) {
                let removal = context.remove_many(Self::ID, server.clone(), blobs.to_vec());
                self.removals.insert(removal, (server.clone(), blobs.to_vec()));
            }
        }
    }

    fn server_answered(&mut self, input: UpkeepInput, context: &mut UpkeepContext<'_>) {
        let UpkeepInput::RemovedMany { removal, outcomes } = input else { return };
        let Some((server, blobs)) = self.removals.remove(&removal) else { return };
        for ((blob, shard), outcome) in blobs.into_iter().map(BlobId::split_shard).zip(outcomes) {
            // A copy that is not held may still be on its way, so the collection looks again.
            if outcome == RemoveOutcome::Removed {
                self.gone.entry(Holder { server: server.clone(), shard }.entry()).or_default().push(blob);
                self.note_at.get_or_insert(context.now + NOTE_DELAY);
            }
        }
    }

    fn progress(&self, _: &UpkeepState) -> Option<String> {
        Some(format!("blobs queued: {}", self.len()))
    }
}

impl Displaced {
    pub(super) fn add(&mut self, garbage: Named) {
        self.waiting.push(garbage);
    }

    pub(super) fn add_once_logged(&mut self, now: Instant, named: Named, awaited: AwaitedEntry) {
        self.unlogged.removed.push(Removed { at: now, named, awaited });
    }

    pub(super) const fn len(&self) -> usize {
        self.waiting.len() + self.confirming.len() + self.unlogged.removed.len()
    }

    fn next_comparison(&self) -> Option<Instant> {
        (self.confirming.is_empty() && !self.waiting.is_empty()).then_some(self.rests_until)
    }
}

impl Removals {
    fn next_question(&self) -> Option<Instant> {
        let oldest = self.removed.first().filter(|_| self.asking.is_none())?;
        Some(self.asked.max(oldest.at) + LOG_PAUSE)
    }

    fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        if self.next_question().is_some_and(|at| at <= context.now) {
            let ask = context.ask_catalog(Displaced::ID, unlogged::of_keys());
            (self.asking, self.asked) = (Some((ask, self.removed.len())), context.now);
        }
    }

    /// Takes those of the first `count` out that are logged or overdue, and returns the garbage that may go.
    fn release(&mut self, count: usize, outcome: CatalogOutcome, context: &UpkeepContext<'_>) -> Vec<Named> {
        // A catalog that has taken the place of ours lacks the marks, and a recovery may undo the removals.
        if context.state.trust == CatalogTrust::None {
            self.removed.clear();
            return Vec::new();
        }
        let mut marks = Unlogged::default();
        marks.add(outcome);
        let is_logged = |removed: &Removed| match &removed.awaited {
            AwaitedEntry::Removal => !marks.has_removal_of(removed.named.garbage.blob),
            AwaitedEntry::Successor(path) => !marks.concerns(path),
        };
        let needs_space = unlogged::may_lack_space(context);
        let is_overdue = |removed: &Removed| removed.at + LOG_TIMEOUT <= context.now;
        let ended = self.removed.extract_if(..count, |removed| is_overdue(removed) || is_logged(removed));
        ended.filter(|removed| needs_space || is_logged(removed)).map(|removed| removed.named).collect()
    }
}
