//! The leases by which API servers divide the upkeep.

use alloc::string::ToString as _;
use core::time::Duration;

use serde_json::{Value, json};

use super::{Procedure, text, time};
use crate::base::id::Incarnation;
use crate::base::time::WallTime;
use crate::catalog::CatalogAnswer;
use crate::catalog::upkeep::{LeaseAnswer, LeaseRequest, MoveProgress, PassResult, UpkeepAnswer};

/// Carries out a request about a lease of the upkeep.
#[must_use]
pub fn leases(request: &LeaseRequest) -> Procedure<'_, CatalogAnswer> {
    let key = match request {
        LeaseRequest::Take { task, .. } | LeaseRequest::Release { task, .. } => task,
        LeaseRequest::Rebalance { .. } | LeaseRequest::PauseRebalancing(_) => "rebalancing",
        LeaseRequest::AddOwners(more) => return super::add_owners(more),
        LeaseRequest::Identity(request) => return super::identities::identities(request),
        LeaseRequest::Courier(request) => return super::couriers::couriers(request),
        LeaseRequest::Outbox(_) | LeaseRequest::Origins(_) => {
            return Procedure::new("upkeep", Some(""), |_| Some(CatalogAnswer::Done));
        }
        LeaseRequest::Run(request) => return super::runs::runs(request),
        // The catalog of another program keeps none.
        LeaseRequest::History(_) => return Procedure::new("upkeep", Some("history"), |_| Some(CatalogAnswer::Done)),
    };
    Procedure::new("upkeep", Some(key), move |records| {
        let before = records.all(|_, value| value.is_object().then(|| value.clone()))?.pop().unwrap_or_default();
        let mut record = before.clone();
        let answer = apply(request, records.now, &mut record)?;
        if record != before {
            records.write(key, Some(record));
        }
        Some(answer)
    })
}

fn apply(request: &LeaseRequest, now: WallTime, record: &mut Value) -> Option<CatalogAnswer> {
    let lease = record.get("lease").cloned().unwrap_or_default();
    let holder = text::<Incarnation>(&lease["holder"]);
    // A lease that is too long was taken before the clock was set back.
    let lasts = |lasting| time(&lease["until"]).is_some_and(|until| now < until && until <= now + lasting);
    let rival = |by, lasting| holder.filter(|holder| *holder != by && lasts(lasting));
    let answer = match *request {
        LeaseRequest::Take { by, lasting, view, max_age, .. } => {
            let longest = if lasting.is_zero() { core::time::Duration::from_secs(60) } else { lasting };
            let done = result_of_another(&record["result"], by, now);
            UpkeepAnswer::Lease(
                match done.filter(|(result, ago)| result.view == view && result.took + *ago < max_age) {
                    Some((result, ago)) => LeaseAnswer::Done { result, ago },
                    None if rival(by, longest).is_none() => {
                        record["lease"] =
                            json!({ "holder": by.to_string(), "until": (now + lasting).as_millis(), "view": view });
                        LeaseAnswer::Proceed
                    }
                    None if lease["view"] == view => LeaseAnswer::Wait,
                    None => LeaseAnswer::Proceed,
                },
            )
        }
        LeaseRequest::Release { by, ref result, .. } => {
            if holder == Some(by) {
                let result = result.as_ref().map(|PassResult { view, took, findings }| {
                    let took = u64::try_from(took.as_millis()).unwrap_or(u64::MAX);
                    json!({ "by": by.to_string(), "view": view, "at": now.as_millis(), "took": took, "findings": findings })
                });
                *record = json!({ "result": result });
            }
            return Some(CatalogAnswer::Done);
        }
        LeaseRequest::Rebalance { by, lasting, progress } => {
            let holder = match (rival(by, lasting), progress) {
                (Some(rival), _) => Some((
                    rival,
                    MoveProgress { moved_bytes: lease["moved"].as_u64()?, left_bytes: lease["left"].as_u64()? },
                )),
                (None, Some(progress)) => {
                    record["lease"] = json!({
                        "holder": by.to_string(), "until": (now + lasting).as_millis(),
                        "moved": progress.moved_bytes, "left": progress.left_bytes,
                    });
                    Some((by, progress))
                }
                (None, None) => {
                    record.get_mut("lease").map(Value::take);
                    None
                }
            };
            UpkeepAnswer::Rebalancing { is_paused: record["is_paused"] == true, holder }
        }
        LeaseRequest::PauseRebalancing(is_paused) => {
            record["is_paused"] = is_paused.into();
            return Some(CatalogAnswer::Done);
        }
        LeaseRequest::Courier(_)
        | LeaseRequest::Outbox(_)
        | LeaseRequest::Origins(_)
        | LeaseRequest::Run(_)
        | LeaseRequest::AddOwners(_)
        | LeaseRequest::Identity(_)
        | LeaseRequest::History(_) => {
            unreachable!("these have procedures of their own")
        }
    };
    Some(CatalogAnswer::Upkeep(answer))
}

/// The result, and how long ago it was left.
fn result_of_another(value: &Value, asker: Incarnation, now: WallTime) -> Option<(PassResult, Duration)> {
    text::<Incarnation>(&value["by"]).filter(|by| *by != asker)?;
    let ago = Duration::from_millis(now.as_millis().checked_sub(value["at"].as_u64()?)?);
    let took = Duration::from_millis(value["took"].as_u64()?);
    Some((PassResult { view: value["view"].as_u64()?, took, findings: text(&value["findings"])? }, ago))
}
