//! The requests of the [upkeep](crate::catalog::upkeep) to the in-memory catalog.

use super::{At, Catalog};
use crate::base::time::WallTime;
use crate::catalog::changes::Subject;
use crate::catalog::history::at_once;
use crate::catalog::runs::{RunRequest, voided};
use crate::catalog::upkeep::{LeaseRequest, UpkeepAnswer, UpkeepRequest};
use crate::catalog::{CatalogAnswer, outbox, records};

impl Catalog {
    pub(super) fn upkeep(&mut self, now: WallTime, request: &UpkeepRequest) -> CatalogAnswer {
        match request {
            UpkeepRequest::Repairs { by, steps } => {
                let answers = steps.iter().map(|(blob, step)| self.answer(now, &step.clone().request(*blob, *by)));
                CatalogAnswer::Upkeep(UpkeepAnswer::Repairs(answers.collect()))
            }
            UpkeepRequest::Lease(LeaseRequest::Run(RunRequest::Fence(last))) => {
                self.blobs.fence(*last);
                CatalogAnswer::Upkeep(UpkeepAnswer::Fenced)
            }
            UpkeepRequest::Lease(LeaseRequest::Run(RunRequest::Void(ranges))) => {
                let revisions = ranges.iter().map(|ids| self.changes.add(now.as_millis(), Subject::Void(*ids)));
                voided(now, (!self.status.is_stale).then(|| revisions.collect()))
            }
            UpkeepRequest::Lease(LeaseRequest::Run(RunRequest::SkipNumbers { bucket, last })) => {
                self.buckets.raise_floor(bucket, *last);
                CatalogAnswer::Done
            }
            UpkeepRequest::Lease(LeaseRequest::Outbox(request)) => {
                let Ok(answer) = at_once(outbox::answer(&mut At { catalog: self, now }, now, request));
                answer
            }
            UpkeepRequest::Lease(LeaseRequest::Origins(request)) => self.with_origins(request),
            UpkeepRequest::Lease(request) => self.run(now, records::leases(request)),
            UpkeepRequest::Redundancy => {
                let mut settings = self.buckets.redundancy();
                for (id, text) in &self.history.deleted {
                    settings.note_deleted(&id.bucket, text);
                }
                CatalogAnswer::Upkeep(UpkeepAnswer::Redundancy(settings))
            }
        }
    }
}
