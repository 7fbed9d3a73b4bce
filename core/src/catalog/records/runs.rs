//! The [leases of runs](crate::catalog::runs). A *run* is one process of an API server.
//!
//! While a run writes, it renews a lease that names the IDs of its new blobs. If the renewals stop, another server closes the lease
//! and finds out which of these blobs became versions. Then it removes the lease.

use alloc::string::ToString as _;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::procedure::Procedure;
use crate::base::json::{self, Text};
use crate::catalog::interface::{Answer, RunAnswer};
use crate::catalog::runs::{BlobRange, Lease, RunRequest};
use crate::object::BlobId;

#[derive(Serialize, Deserialize)]
struct StoredLease {
    first: Text<BlobId>,
    last: Text<BlobId>,
    /// Rises with each renewal. Other runs watch this number to see whether the run is alive, so the lease has no end time.
    renewals: u64,
    /// Whether another run has taken the holder for dead. A closed lease can no longer be renewed or given back.
    is_closed: bool,
}

/// Carries out a request about a run's lease, and answers with all leases as they were before.
#[must_use]
pub fn run_leases(request: &RunRequest) -> Procedure<'_, Answer> {
    Procedure::new("run", None, move |records| {
        let leases = records.all(|_, value| read_lease(value))?;
        match *request {
            RunRequest::Renew { by, ids } => {
                let old = leases.iter().find(|lease| lease.run() == by);
                if old.is_none_or(|old| !old.is_closed) {
                    let renewals = old.map_or(0, |old| old.renewals.wrapping_add(1));
                    // Without IDs, the run gives its lease back, and the record is removed.
                    let new = ids.map(|ids| Lease { ids, renewals, is_closed: false });
                    records.write(&by.to_string(), new.map(lease_to_json));
                }
            }
            RunRequest::Close(lease) if leases.contains(&lease) => {
                records.write(&lease.run().to_string(), Some(lease_to_json(Lease { is_closed: true, ..lease })));
            }
            RunRequest::Forget(lease) if leases.contains(&lease) => records.write(&lease.run().to_string(), None),
            // The lease has changed since the caller read it.
            RunRequest::Close(_) | RunRequest::Forget(_) => {}
            // These change other tables than the records. Only the catalog of another program passes them to this procedure.
            RunRequest::Fence(_) | RunRequest::Void(_) | RunRequest::SkipNumbers { .. } => {
                return Some(Answer::Done);
            }
        }
        Some(Answer::Run(RunAnswer::Leases(leases)))
    })
}

fn lease_to_json(Lease { ids, renewals, is_closed }: Lease) -> Value {
    json::to_value(&StoredLease { first: Text(ids.first()), last: Text(ids.last()), renewals, is_closed })
}

fn read_lease(value: &Value) -> Option<Lease> {
    let StoredLease { first, last, renewals, is_closed } = json::read(value).ok()?;
    Some(Lease { ids: BlobRange::new(first.0, last.0)?, renewals, is_closed })
}
