//! The requests of the [upkeep](crate::catalog::upkeep) to the in-memory catalog.

use super::Catalog;
use crate::catalog::upkeep::{UpkeepAnswer, UpkeepRequest};
use crate::catalog::{CatalogAnswer, records};
use crate::time::WallTime;

impl Catalog {
    pub(super) fn upkeep(&mut self, now: WallTime, request: &UpkeepRequest) -> CatalogAnswer {
        match request {
            UpkeepRequest::Repairs { by, steps } => {
                let answers = steps.iter().map(|(blob, step)| self.answer(now, &step.clone().request(*blob, *by)));
                CatalogAnswer::Upkeep(UpkeepAnswer::Repairs(answers.collect()))
            }
            UpkeepRequest::Lease(request) => self.run(now, records::leases(request)),
            UpkeepRequest::Redundancy => CatalogAnswer::Upkeep(UpkeepAnswer::Redundancy(self.buckets.redundancy())),
        }
    }
}
