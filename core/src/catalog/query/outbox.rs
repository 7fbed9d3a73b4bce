//! The queries about the [outbox](crate::catalog::outbox). Each [request](OutboxRequest) says what it does.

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

macro_rules! of_outbox {
    ($request:expr, $answer:pat => $content:expr) => {
        query!($request, interface::Answer::Outbox($answer) => $content)
    };
}

pub fn peek(queue: Queue, from: u64, limit: usize) -> Query<Vec<Entry>> {
    of_outbox!(OutboxRequest::Peek { queue, from, limit }, OutboxAnswer::Entries(all) => all)
}

pub fn remove(queue: Queue, sequences: Vec<u64>) -> Query<()> {
    of_outbox!(OutboxRequest::Remove { queue, sequences }, OutboxAnswer::Done => ())
}

pub fn excess(queue: Queue, keep: u64) -> Query<Vec<(u64, WallTime)>> {
    of_outbox!(OutboxRequest::Excess { queue, keep }, OutboxAnswer::Excess(all) => all)
}

pub fn next_batch(id: &TargetId, limit: usize, with_retries: bool) -> Query<Batch> {
    let request = HeldRequest::NextBatch { limit, with_retries };
    of_outbox!(OutboxRequest::Held(id.clone(), request), OutboxAnswer::Batch(batch) => batch)
}

pub fn settle_events(id: &TargetId, removed: Vec<u64>, holds: Vec<Hold>) -> Query<()> {
    of_outbox!(OutboxRequest::Held(id.clone(), HeldRequest::Settle { removed, holds }), OutboxAnswer::Done => ())
}

pub fn held_events(id: &TargetId, path: Option<ObjectPath>, from: u64, limit: usize) -> Query<Vec<HeldEvent>> {
    of_outbox!(OutboxRequest::Held(id.clone(), HeldRequest::List { path, from, limit }), OutboxAnswer::Held(all) => all)
}

pub fn retry_events(id: &TargetId, sequences: Vec<u64>) -> Query<()> {
    of_outbox!(OutboxRequest::Held(id.clone(), HeldRequest::Retry { sequences }), OutboxAnswer::Done => ())
}

pub fn postpone_events(id: &TargetId, sequences: Vec<u64>) -> Query<()> {
    of_outbox!(OutboxRequest::Held(id.clone(), HeldRequest::Postpone { sequences }), OutboxAnswer::Done => ())
}

pub fn backlogs() -> Query<Backlogs> {
    of_outbox!(OutboxRequest::Backlogs, OutboxAnswer::Backlogs(all) => all)
}

/// Tells whether the listener was still subscribed, and so has missed nothing.
pub fn listen(id: u64, buckets: BTreeSet<Option<Bucket>>) -> Query<bool> {
    of_outbox!(OutboxRequest::Listen { id, buckets }, OutboxAnswer::Holds(holds) => holds)
}

pub fn announce(target: TargetId, bucket: Bucket, keys: BTreeSet<Key>, since: WallTime) -> Query<()> {
    of_outbox!(OutboxRequest::Announce { target, bucket, keys, since }, OutboxAnswer::Done => ())
}

pub fn read(id: &TargetId, lane: Lane, from: u64, limit: usize) -> Query<Vec<Entry>> {
    of_outbox!(OutboxRequest::Replica(id.clone(), ReplicaRequest::Read { lane, from, limit }), OutboxAnswer::Entries(all) => all)
}

pub fn look(id: &TargetId, key: &str) -> Query<Sight> {
    of_outbox!(OutboxRequest::Replica(id.clone(), ReplicaRequest::Look { key: key.into() }), OutboxAnswer::Sight(sight) => *sight)
}

pub fn settle(id: &TargetId, done: Vec<(Lane, u64)>, new: Vec<(u64, WallTime, Change)>) -> Query<()> {
    of_outbox!(OutboxRequest::Replica(id.clone(), ReplicaRequest::Settle { done, new }), OutboxAnswer::Done => ())
}

pub fn clear(id: &TargetId) -> Query<()> {
    of_outbox!(OutboxRequest::Replica(id.clone(), ReplicaRequest::Clear), OutboxAnswer::Done => ())
}

/// Tells whether no other courier has the lease.
pub fn courier(target: &TargetId, by: u64, step: CourierStep) -> Query<bool> {
    of_outbox!(CourierRequest::step(target, by, step), OutboxAnswer::Holds(holds) => holds)
}

pub fn errors() -> Query<Vec<(TargetId, String)>> {
    of_outbox!(CourierRequest::ERRORS, OutboxAnswer::Errors(all) => all)
}

/// The stored event targets and replication rules, and the progress of all.
pub fn targets() -> Query<Vec<(RecordName, AdminRecord)>> {
    super::admin_records(AdminRecordRequest::TARGETS)
}
