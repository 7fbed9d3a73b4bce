//! The queries about the [outbox](crate::catalog::outbox), where events wait for targets, listeners and replication.
//!
//! [`OutboxRequest`], [`HeldRequest`] and [`ReplicaRequest`] explain the arguments.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use super::{Answer, Query};
use crate::base::time::WallTime;
use crate::catalog::admin_record::RecordName;
use crate::catalog::admin_record::value::AdminRecord;
use crate::catalog::failure::CatalogFailure;
use crate::catalog::interface;
use crate::catalog::outbox::queue::{Entry, Queue};
use crate::catalog::outbox::request::{Backlogs, OutboxAnswer, OutboxRequest};
use crate::catalog::outbox::{Batch, Change, HeldEvent, HeldRequest, Hold, Lane, ReplicaRequest, Sight};
use crate::catalog::records::{AdminRecordRequest, CourierRequest, CourierStep};
use crate::catalog::target::TargetId;
use crate::object::{Bucket, Key, ObjectPath};

/// Like `query!`, for a pattern that matches an [`OutboxAnswer`].
macro_rules! outbox_query {
    ($request:expr, $answer:pat => $content:expr) => {
        query!($request, interface::Answer::Outbox($answer) => $content)
    };
}

/// The first entries of a queue, from the sequence number `from` on.
pub fn peek(queue: Queue, from: u64, limit: usize) -> Query<Vec<Entry>> {
    outbox_query!(OutboxRequest::Peek { queue, from, limit }, OutboxAnswer::Entries(all) => all)
}

pub fn remove(queue: Queue, sequences: Vec<u64>) -> Query<()> {
    outbox_query!(OutboxRequest::Remove { queue, sequences }, OutboxAnswer::Done => ())
}

/// The sequence numbers and times of the oldest entries that are not among the last `keep`.
pub fn excess(queue: Queue, keep: u64) -> Query<Vec<(u64, WallTime)>> {
    outbox_query!(OutboxRequest::Excess { queue, keep }, OutboxAnswer::Excess(all) => all)
}

/// The next events to send to a target.
pub fn next_batch(id: &TargetId, limit: usize, with_retries: bool) -> Query<Batch> {
    let request = HeldRequest::NextBatch { limit, with_retries };
    outbox_query!(OutboxRequest::Held(id.clone(), request), OutboxAnswer::Batch(batch) => batch)
}

/// Removes events from a target's queues, and holds others back for a retry.
pub fn settle_events(id: &TargetId, removed: Vec<u64>, holds: Vec<Hold>) -> Query<()> {
    outbox_query!(OutboxRequest::Held(id.clone(), HeldRequest::Settle { removed, holds }), OutboxAnswer::Done => ())
}

/// The events that a target has refused and the later events of their keys, from the sequence number `from` on.
pub fn held_events(id: &TargetId, path: Option<ObjectPath>, from: u64, limit: usize) -> Query<Vec<HeldEvent>> {
    let request = OutboxRequest::Held(id.clone(), HeldRequest::List { path, from, limit });
    outbox_query!(request, OutboxAnswer::Held(all) => all)
}

/// Makes these held events due for a retry at once.
pub fn retry_events(id: &TargetId, sequences: Vec<u64>) -> Query<()> {
    outbox_query!(OutboxRequest::Held(id.clone(), HeldRequest::Retry { sequences }), OutboxAnswer::Done => ())
}

/// Delays the retry of these held events, without counting a refusal.
pub fn postpone_events(id: &TargetId, sequences: Vec<u64>) -> Query<()> {
    outbox_query!(OutboxRequest::Held(id.clone(), HeldRequest::Postpone { sequences }), OutboxAnswer::Done => ())
}

/// The state of all queues.
pub fn backlogs() -> Query<Backlogs> {
    outbox_query!(OutboxRequest::Backlogs, OutboxAnswer::Backlogs(all) => all)
}

/// Subscribes a listener to these buckets. Tells whether it was still subscribed, and so has missed nothing.
pub fn listen(id: u64, buckets: BTreeSet<Option<Bucket>>) -> Query<bool> {
    outbox_query!(OutboxRequest::Listen { id, buckets }, OutboxAnswer::Holds(holds) => holds)
}

/// Queues events for the versions of these keys that were written since then.
pub fn announce(target: TargetId, bucket: Bucket, keys: BTreeSet<Key>, since: WallTime) -> Query<()> {
    outbox_query!(OutboxRequest::Announce { target, bucket, keys, since }, OutboxAnswer::Done => ())
}

/// The first entries in one lane of a replication rule, from the sequence number `from` on.
pub fn read(id: &TargetId, lane: Lane, from: u64, limit: usize) -> Query<Vec<Entry>> {
    let request = OutboxRequest::Replica(id.clone(), ReplicaRequest::Read { lane, from, limit });
    outbox_query!(request, OutboxAnswer::Entries(all) => all)
}

/// The catalog's state, and the entries that a replication rule has for one object key.
pub fn look(id: &TargetId, key: &str) -> Query<Sight> {
    let request = OutboxRequest::Replica(id.clone(), ReplicaRequest::Look { key: key.into() });
    outbox_query!(request, OutboxAnswer::Sight(sight) => *sight)
}

/// Removes the entries in `done` from a replication rule's queues, and adds those in `new`.
pub fn settle(id: &TargetId, done: Vec<(Lane, u64)>, new: Vec<(u64, WallTime, Change)>) -> Query<()> {
    outbox_query!(OutboxRequest::Replica(id.clone(), ReplicaRequest::Settle { done, new }), OutboxAnswer::Done => ())
}

/// Empties a replication rule's queues, unless the rule still has its progress record.
pub fn clear(id: &TargetId) -> Query<()> {
    outbox_query!(OutboxRequest::Replica(id.clone(), ReplicaRequest::Clear), OutboxAnswer::Done => ())
}

/// Carries out a step of a courier, which delivers the events of one target. Tells whether no other courier has the lease.
pub fn courier(target: &TargetId, by: u64, step: CourierStep) -> Query<bool> {
    outbox_query!(CourierRequest::step(target, by, step), OutboxAnswer::Holds(holds) => holds)
}

/// The delivery errors that couriers have reported.
pub fn errors() -> Query<Vec<(TargetId, String)>> {
    outbox_query!(CourierRequest::ERRORS, OutboxAnswer::Errors(all) => all)
}

/// The stored event targets and replication rules, and the progress of all.
pub fn targets() -> Query<Vec<(RecordName, AdminRecord)>> {
    super::admin_records(AdminRecordRequest::TARGETS)
}
