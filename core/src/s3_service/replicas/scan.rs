//! Compares a bucket with its replica page by page, and queues the keys that differ. It copies nothing, so no object holds it up.

use alloc::vec::Vec;

use crate::auth::replica::{Scan, Standing};
use crate::auth::target::TargetId;
use crate::base::time::WallTime;
use crate::catalog::outbox::{Change, Lane, Queue};
use crate::catalog::query::outbox;
use crate::replication::{Difference, Kind, Mirror, Mode, Pass, Tally};
use crate::s3::client::Error;
use crate::s3_service::Service;
use crate::s3_service::targets::BACKOFF;

/// How many keys a step compares. A little less than a page of a listing, so that it needs no second one.
const PAGE: u64 = 990;

/// The scan waits while more of its keys do.
const MOST_FOUND: u64 = 4000;

const LOST_REASON: &str = "the target has probably refused it, but the reason was lost with the queue";

/// Compares the next page of this scan.
pub(super) async fn step(service: &Service, id: &TargetId, mirror: &Mirror, scan: Scan) -> Result<(), Error> {
    while !service.query_directly(outbox::excess(Queue::Replica(id.clone(), Lane::Found), MOST_FOUND)).await?.is_empty()
    {
        service.host.sleep(BACKOFF.0).await;
    }
    let standing = service.change_standing(id, &|_| ()).await?;
    let pass = Pass {
        is_thorough: true,
        counts_queued: standing.is_agreed || scan.is_confirmed,
        after: scan.after.clone(),
        max_keys: Some(PAGE),
        ..Pass::new(Mode::Plan)
    };
    let (mut next, mut found, mut before) = (scan.clone(), Vec::new(), Tally::default());
    let mut has_gaps = false;
    // A lost event may be of any age, so it outweighs nothing that others have written there.
    let latest = standing.lacks_events.then_some(WallTime::EPOCH);
    let may_have_lost_refusals = standing.has_skipped && standing.lacks_events;
    let mut note = |total: &Tally, differences: &[Difference]| {
        let removals = total.removals - before.removals;
        let unconfirmed = if scan.is_confirmed { 0 } else { total.unconfirmed - before.unconfirmed };
        let known = removals - unconfirmed;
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
            // What only the target has, and not from here, is none of our business.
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
                change.changed.extend((*kind != Kind::Missing).then(|| id.clone()));
                change.needs_scan |= matches!(kind, Kind::Failed(_));
            }
        }
        found.extend((!change.key.is_empty()).then_some((0, scan.since, change)));
        before = *total;
    };
    let (tally, after) = mirror.pass(&pass, &mut note).await?;
    next.after = after;
    next.keys += tally.keys;
    next.bytes += tally.bytes;
    next.target_versions += tally.target_versions;
    service.query_directly(outbox::settle(id, Vec::new(), found)).await?;
    service
        .change_standing(id, &|standing| {
            standing.keeps_versions &= !has_gaps;
            standing.omitted.extend(mirror.features.omitted());
            // Somebody may have started over meanwhile.
            if standing.scan.as_ref() == Some(&scan) {
                advance(standing, &next);
            }
        })
        .await?;
    Ok(())
}

fn advance(standing: &mut Standing, scan: &Scan) {
    let Scan { removals, unconfirmed, target_versions, .. } = *scan;
    let is_confirmed = standing.is_agreed && standing.agreed_limit.is_none_or(|limit| unconfirmed <= limit);
    let allowed = if is_confirmed { removals } else { removals.saturating_sub(unconfirmed) };
    let is_too_much = Tally { removals: allowed, target_versions, ..Tally::default() }.removes_too_much();
    if scan.after.is_some() {
        standing.scan = Some(scan.clone());
    } else if allowed > 0 && (is_confirmed || !is_too_much) {
        // This round is also the scan that may be due.
        standing.scan = Some(Scan { is_confirmed, ..Scan::new(scan.since, allowed) });
        standing.due = None;
        standing.held = 0;
        standing.is_agreed = false;
    } else {
        (standing.scan, standing.held, standing.is_agreed) = (None, removals, false);
        standing.lacks_events &= standing.due.is_some() || removals > 0;
    }
}
