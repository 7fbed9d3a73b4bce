//! Draining a data server: it accepts no more objects. API servers copy its blobs to other servers and then remove them
//! here. The setting is stored in the server's folder, so that draining continues after a restart.
//!
//! | state    | begin or cancel   | setting stored, or that failed | progress requested | counted |
//! |----------|-------------------|--------------------------------|--------------------|---------|
//! | serving  | store the setting | → draining if requested; count | count              | answer  |
//! | draining | store the setting | → serving if requested; count  | count              | answer  |
//!
//! If the setting cannot be stored because the disk is broken, the server is drained all the same: a broken disk is the
//! best reason to drain. The answer then says that a restart would end the draining.

use super::messages::{Counts, DataEffect, DataResponse, DiskFailure, DrainCommand, DrainReport};
use super::{DataServer, Work};
use crate::base::id::{OperationId, RequestId};
use crate::base::machine::Effects;
use crate::base::time::Instant;

impl DataServer {
    pub(super) fn asked_to_drain(
        &mut self,
        request: RequestId,
        command: DrainCommand,
        effects: &mut Effects<DataEffect>,
    ) {
        let draining = match command {
            DrainCommand::Begin => true,
            DrainCommand::Cancel => false,
            DrainCommand::Tell => return self.count(request, true, effects),
        };
        let keep = self.begin(request, Work::KeepingDraining { draining });
        effects.push(DataEffect::KeepDraining { keep, request, draining });
    }

    pub(super) fn draining_kept(
        &mut self,
        now: Instant,
        keep: OperationId,
        outcome: &Result<(), DiskFailure>,
        effects: &mut Effects<DataEffect>,
    ) {
        let Some((request, Work::KeepingDraining { draining })) = self.take_waiting(keep) else {
            return;
        };
        if let Err(failure) = outcome {
            self.note_disk_failure(now, None, failure);
        }
        if self.draining != draining {
            self.draining = draining;
            self.heartbeat.hurry(now);
        }
        self.count(request, outcome.is_ok(), effects);
    }

    pub(super) fn counted(
        &mut self,
        now: Instant,
        count: OperationId,
        outcome: Result<Counts, DiskFailure>,
        effects: &mut Effects<DataEffect>,
    ) {
        let Some((request, Work::Counting { kept })) = self.take_waiting(count) else {
            return;
        };
        match outcome {
            Ok(counts) => {
                let report = DrainReport { draining: self.draining, kept, counts };
                effects.push(DataEffect::Respond { request, response: DataResponse::Drain(report) });
            }
            Err(failure) => self.disk_failed(now, request, None, &failure, effects),
        }
    }

    fn count(&mut self, request: RequestId, kept: bool, effects: &mut Effects<DataEffect>) {
        let count = self.begin(request, Work::Counting { kept });
        effects.push(DataEffect::Count { count, request });
    }
}
