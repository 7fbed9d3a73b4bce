//! Compares a bucket with its replica page by page, and queues the keys that differ. It copies nothing, so no object holds it up.
//!
//! A scan that finds objects to remove from the target first only counts them. If that number is acceptable, or if the operator has
//! agreed to it, a second scan queues the removals. Otherwise they are *held* until the operator decides.

use alloc::vec::Vec;

use super::failures::NEW_SEQUENCE;
use crate::catalog::outbox::{Change, Lane, LatestEvent, Queue};
use crate::catalog::query::outbox;
use crate::catalog::replica::{ReplicaProgress, Scan};
use crate::catalog::target::TargetId;
use crate::replication::{Difference, Kind, Mirror, Mode, Pass, Tally};
use crate::s3::client::Error;
use crate::s3_service::Service;
use crate::s3_service::targets::MIN_BACKOFF;

/// How many keys a step compares. A little less than a page of a listing, so that it needs no second one.
const PAGE: u64 = 990;

/// The scan pauses while more than this many of the keys that it has found are still queued.
const MAX_QUEUED_KEYS: u64 = 4000;

const LOST_REASON: &str = "the target has probably refused it, but the reason was lost with the queue";

/// Compares the next page of this scan.
pub(super) async fn step(service: &Service, id: &TargetId, mirror: &Mirror, scan: Scan) -> Result<(), Error> {
    while !service
        .query_directly(outbox::excess(Queue::Replica(id.clone(), Lane::Found), MAX_QUEUED_KEYS))
        .await?
        .is_empty()
    {
        service.host.sleep(MIN_BACKOFF).await;
    }
    // The empty edit only serves to read the progress. `is_agreed` in it says that the operator has confirmed removals.
    let progress = service.change_replica_progress(id, &|_| ()).await?;
    let pass = Pass {
        is_thorough: true,
        counts_queued: progress.is_agreed || scan.is_confirmed,
        after: scan.after.clone(),
        max_keys: Some(PAGE),
        ..Pass::new(Mode::Plan)
    };
    let mut next = scan.clone();
    let mut found = Vec::new();
    // The engine reports running totals after each key, so a key's own counts are the difference to the totals before it.
    let mut before = Tally::default();
    let mut has_gaps = false;
    let latest = if progress.lacks_events { LatestEvent::Lost } else { LatestEvent::None };
    let may_have_lost_refusals = progress.has_skipped && progress.lacks_events;
    let mut note_key = |total: &Tally, differences: &[Difference]| {
        let removals = total.removals - before.removals;
        let unconfirmed = if scan.is_confirmed { 0 } else { total.unconfirmed - before.unconfirmed };
        // These removals need no confirmation, or already have it.
        let known = removals - unconfirmed;
        // The key's removals are queued only if they all fit into what this scan may still remove.
        let is_deleted = (1..=next.allowed).contains(&known);
        let queued = if is_deleted { known } else { 0 };
        next.allowed -= queued;
        next.removals += removals - queued;
        next.unconfirmed += unconfirmed;
        let mut change = Change {
            latest,
            is_deleted,
            is_confirmed: is_deleted && scan.is_confirmed,
            bytes: total.missing_bytes - before.missing_bytes,
            ..Change::default()
        };
        for Difference { key, id, kind } in differences {
            // An object that only the target has, and that did not come from this bucket, is left alone.
            let is_foreign = total.keys == before.keys && matches!(kind, Kind::WrittenAtTarget | Kind::OtherSource);
            // The target may let old versions expire, and they cannot be put in again.
            has_gaps |= *kind == Kind::Gap;
            if *kind == Kind::Gap && may_have_lost_refusals {
                change.key.clone_from(key);
                change.refused.insert(id.clone(), LOST_REASON.into());
            }
            let is_held = !is_deleted && matches!(kind, Kind::Surplus | Kind::Unconfirmed);
            if !is_foreign && *kind != Kind::Gap && !is_held {
                change.key.clone_from(key);
                if *kind != Kind::Missing {
                    change.changed.insert(id.clone());
                }
                change.needs_scan |= matches!(kind, Kind::Failed(_));
            }
        }
        if !change.key.is_empty() {
            found.push((NEW_SEQUENCE, scan.since, change));
        }
        before = *total;
    };
    let (tally, after) = mirror.pass(&pass, &mut note_key).await?;
    next.after = after;
    next.keys += tally.keys;
    next.bytes += tally.bytes;
    next.target_versions += tally.target_versions;
    service.query_directly(outbox::settle(id, Vec::new(), found)).await?;
    service
        .change_replica_progress(id, &|progress| {
            progress.keeps_versions &= !has_gaps;
            progress.omitted.extend(mirror.features.omitted());
            // Somebody may have started over meanwhile.
            if progress.scan.as_ref() == Some(&scan) {
                advance(progress, &next);
            }
        })
        .await?;
    Ok(())
}

/// Records a scan's progress. After its last page, this either starts the scan that queues the removals, or holds them.
fn advance(progress: &mut ReplicaProgress, scan: &Scan) {
    let Scan { removals, unconfirmed, target_versions, .. } = *scan;
    // The operator's confirmation is void if the scan has found more removals than the operator had seen.
    let is_confirmed = progress.is_agreed && progress.agreed_limit.is_none_or(|limit| unconfirmed <= limit);
    let allowed = if is_confirmed { removals } else { removals.saturating_sub(unconfirmed) };
    let is_too_much = Tally { removals: allowed, target_versions, ..Tally::default() }.removes_too_much();
    if scan.after.is_some() {
        progress.scan = Some(scan.clone());
    } else if allowed > 0 && (is_confirmed || !is_too_much) {
        // This round is also the scan that may be due.
        progress.scan = Some(Scan { is_confirmed, ..Scan::new(scan.since, allowed) });
        progress.due = None;
        progress.held = 0;
        progress.is_agreed = false;
    } else {
        progress.scan = None;
        progress.held = removals;
        progress.is_agreed = false;
        progress.lacks_events &= progress.due.is_some() || removals > 0;
    }
}
