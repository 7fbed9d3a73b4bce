//! The [leases of runs](crate::catalog::runs).

use alloc::string::ToString as _;

use serde_json::{Value, json};

use super::{Procedure, text};
use crate::catalog::CatalogAnswer;
use crate::catalog::runs::{BlobRange, Lease, RunRequest};
use crate::catalog::upkeep::UpkeepAnswer;

pub(super) fn runs(request: &RunRequest) -> Procedure<'_, CatalogAnswer> {
    Procedure::new("run", None, move |records| {
        let leases = records.all(read)?;
        let change = match *request {
            RunRequest::Renew { by, ids } => {
                let old = leases.iter().find(|lease| lease.run() == by);
                let renewals = old.map_or(0, |old| old.renewals.wrapping_add(1));
                let new = ids.map(|ids| Lease { ids, renewals, is_closed: false });
                old.is_none_or(|old| !old.is_closed).then_some((by, new))
            }
            RunRequest::Close(lease) => {
                leases.contains(&lease).then_some((lease.run(), Some(Lease { is_closed: true, ..lease })))
            }
            RunRequest::Forget(lease) => leases.contains(&lease).then_some((lease.run(), None)),
            RunRequest::Fence(_) | RunRequest::Void(_) | RunRequest::SkipNumbers { .. } => {
                return Some(CatalogAnswer::Done);
            }
        };
        if let Some((run, new)) = change {
            records.write(&run.to_string(), new.map(write));
        }
        Some(CatalogAnswer::Upkeep(UpkeepAnswer::Runs(leases)))
    })
}

fn write(Lease { ids, renewals, is_closed }: Lease) -> Value {
    json!({ "first": ids.first().to_string(), "last": ids.last().to_string(), "renewals": renewals, "is_closed": is_closed })
}

fn read(_: &str, value: &Value) -> Option<Lease> {
    let ids = BlobRange::new(text(&value["first"])?, text(&value["last"])?)?;
    Some(Lease { ids, renewals: value["renewals"].as_u64()?, is_closed: value["is_closed"].as_bool()? })
}
