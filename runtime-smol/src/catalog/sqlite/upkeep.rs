//! The requests of the [upkeep](lode_core::catalog::upkeep). Those that write run inside a transaction.

use lode_core::base::time::WallTime;
use lode_core::catalog::history::at_once;
use lode_core::catalog::runs::RunRequest;
use lode_core::catalog::tombstones::raised_floor;
use lode_core::catalog::upkeep::{LeaseRequest, RepairStep, UpkeepAnswer, UpkeepRequest};
use lode_core::catalog::{CatalogAnswer, outbox, records};
use rusqlite::Connection;

use super::at::At;
use super::records::run;
use super::{bucket, change_log, copies, garbage, read, settings, versioning};

pub(super) fn answer(
    connection: &Connection,
    now: WallTime,
    request: &UpkeepRequest,
) -> Result<CatalogAnswer, rusqlite::Error> {
    match request {
        UpkeepRequest::Repairs { by, steps } => {
            let answers = steps.iter().map(|(blob, step)| match step {
                RepairStep::Claim { lasting } => copies::claim(connection, now, *blob, *by, *lasting),
                RepairStep::Note { held, gone } => copies::note_holders(connection, *blob, held, gone),
                RepairStep::Retire { server, keep } => copies::retire(connection, *blob, *by, server, keep),
                RepairStep::Release => copies::release(connection, *blob, *by),
            });
            Ok(CatalogAnswer::Upkeep(UpkeepAnswer::Repairs(answers.collect::<Result<_, _>>()?)))
        }
        UpkeepRequest::Lease(LeaseRequest::Run(RunRequest::Fence(last))) => {
            garbage::note_last(connection, "forgotten", *last).map(|()| CatalogAnswer::Upkeep(UpkeepAnswer::Fenced))
        }
        UpkeepRequest::Lease(LeaseRequest::Run(RunRequest::Void(ranges))) => change_log::void(connection, now, ranges),
        UpkeepRequest::Lease(LeaseRequest::Run(RunRequest::SkipNumbers { bucket, last })) => {
            if let Some(row) = read::bucket(connection, bucket)? {
                bucket::note(connection, read::BucketRow { floor: Some(raised_floor(row.floor, *last)), ..row })?;
            }
            Ok(CatalogAnswer::Done)
        }
        UpkeepRequest::Lease(LeaseRequest::Outbox(request)) => {
            at_once(outbox::answer(&mut At { connection, now }, now, request))
        }
        UpkeepRequest::Lease(LeaseRequest::Origins(request)) => versioning::with_origins(connection, request),
        UpkeepRequest::Lease(request) => run(connection, now, records::leases(request)),
        UpkeepRequest::Redundancy => {
            Ok(CatalogAnswer::Upkeep(UpkeepAnswer::Redundancy(settings::redundancy(connection)?)))
        }
    }
}
