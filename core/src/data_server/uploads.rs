//! Handles a PUT on a data server: receive, check, commit. See [`receiving`](super::receiving).

use super::messages::{DataEffect, DataResponse, DiskFailure, ReceiveFailure, ReceivedBody};
use super::receiving::Stored;
use super::{DataServer, Disk, Work, refuse};
use crate::base::id::OperationId;
use crate::base::machine::Effects;
use crate::base::time::Instant;
use crate::http::refusal::Refusal;
use crate::object::Description;

impl DataServer {
    pub(super) fn refuses_upload(
        &self,
        declared_bytes: Option<u64>,
        description: Option<&Description>,
    ) -> Option<Refusal> {
        if self.draining {
            return Some(Refusal::Draining);
        }
        if self.watchdog.stuck_since().is_some() {
            return Some(Refusal::DiskFailed { reason: "it has not responded for some seconds".into() });
        }
        match self.disk {
            Disk::Failing => Some(Refusal::DiskFailed {
                reason: "an earlier write failed, and the disk accepts no data until the server is restarted".into(),
            }),
            Disk::Full if description.is_some_and(Description::may_use_reserve) => None,
            Disk::Full => Some(Refusal::NoSpace),
            Disk::Healthy => {
                declared_bytes.is_some_and(|bytes| bytes > self.space.free_bytes).then_some(Refusal::NoSpace)
            }
        }
    }

    pub(super) fn received(
        &mut self,
        now: Instant,
        receive: OperationId,
        outcome: Result<ReceivedBody, ReceiveFailure>,
        effects: &mut Effects<DataEffect>,
    ) {
        let Some((request, Work::Receiving { receiving, blob })) = self.take_waiting(receive) else {
            return;
        };
        if let Err(ReceiveFailure::Disk(failure)) = &outcome {
            self.note_disk_failure(now, blob, failure);
        }
        let received_something = outcome.is_ok();
        match receiving.received(outcome) {
            Ok(committing) => {
                let commit = self.begin(request, Work::Committing { committing, blob });
                effects.push(DataEffect::Commit { commit, request });
            }
            Err(refusal) => {
                if received_something {
                    effects.push(DataEffect::Discard { request });
                }
                refuse(request, refusal, effects);
            }
        }
    }

    pub(super) fn committed(
        &mut self,
        now: Instant,
        commit: OperationId,
        outcome: Result<(), DiskFailure>,
        effects: &mut Effects<DataEffect>,
    ) {
        let Some((request, Work::Committing { committing, blob })) = self.take_waiting(commit) else {
            return;
        };
        match (&outcome, blob) {
            (Err(failure), blob) => {
                self.note_disk_failure(now, blob, failure);
                // The blob may be visible now but gone after a power failure. Mark it as damaged, so that no other copy
                // is removed because of it.
                if let (DiskFailure::Write { .. }, Some(blob)) = (failure, blob) {
                    self.damaged.add_without_saving(blob);
                }
            }
            (Ok(()), Some(blob)) => self.damaged.gone(blob),
            (Ok(()), None) => {}
        }
        match committing.committed(outcome) {
            Ok(Stored { size_bytes, checksum }) => {
                let response = DataResponse::Stored { size_bytes, checksum };
                effects.push(DataEffect::Respond { request, response });
            }
            Err(refusal) => refuse(request, refusal, effects),
        }
    }
}
