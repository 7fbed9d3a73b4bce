//! Copies and removes blobs in the cheapest way that the data servers support. See [`bundle`] for the requests.
//!
//! | way                                           | when                                                          |
//! |-----------------------------------------------|---------------------------------------------------------------|
//! | the target pulls from the source              | it requires the cluster key, and reaches the source           |
//! | a bundle passes through this process          | otherwise, for several blobs                                  |
//! | each blob passes through this process (`copy`) | otherwise, and with data servers of the release before       |

use std::time::Duration;

use futures::future::join_all;
use lode_core::base::address::ServerAddress;
use lode_core::cluster::inventory::text::{committed_to_text, held_to_text};
use lode_core::cluster::inventory::{CommittedBlob, bundle};
use lode_core::http::transfer::CopyOutcome::{SourceFailed, TargetFailed};
use lode_core::http::transfer::{CopyOutcome, RemoveOutcome, TransferFailure};
use lode_core::object::BlobId;

use super::super::ask::remove_over_http;
use super::copy::{SYNC_TIMEOUT, copy_blob};
use crate::data::local::LocalDisk;
use crate::http::client::HttpClient;
use crate::node::data_client::failure::{failure_of_status, invalid_response, is_out_of_reach, transfer_failure};
use crate::node::data_client::{finish, post, read_bundle};
use crate::node::questions::{ANSWER_BYTES, ask};

/// How a data server of the release before answers these requests.
const UNKNOWN: TransferFailure = TransferFailure::Refused { status: 404 };
/// How a data server answers if it does not pull.
const FORBIDDEN: TransferFailure = TransferFailure::Refused { status: 403 };
/// How many blobs of a batch are under way at a time, if each needs requests of its own.
const PARALLEL: usize = 8;

/// Copying from one data server to another.
pub(super) struct Transfer<'a> {
    pub(super) client: &'a HttpClient,
    pub(super) from: &'a ServerAddress,
    pub(super) to: &'a ServerAddress,
    /// How long either server may stall.
    pub(super) timeout: Duration,
}

impl Transfer<'_> {
    /// Copies a blob of any size. If that fails, `read_bytes` says how far it has come.
    pub(super) async fn one(&self, blob: CommittedBlob, read_bytes: &mut u64) -> CopyOutcome {
        match self.pull(&[blob], read_bytes).await.map(|mut outcomes| outcomes.pop()) {
            Ok(Some(outcome)) => outcome,
            Ok(None) | Err(UNKNOWN | FORBIDDEN) => self.relay_one(&blob, read_bytes).await,
            Err(failure) => TargetFailed(failure),
        }
    }

    /// Copies small blobs. Returns an outcome for each.
    pub(super) async fn many(&self, blobs: &[CommittedBlob]) -> Vec<CopyOutcome> {
        let copied = match self.pull(blobs, &mut 0).await {
            Err(FORBIDDEN) => self.relay_bundle(blobs).await,
            pulled => pulled.map_err(TargetFailed),
        };
        let mut outcomes = copied.unwrap_or_else(|of_all| vec![of_all; blobs.len()]);
        let mut left: Vec<_> = blobs.iter().zip(&mut outcomes).collect();
        left.retain(|(_, outcome)| [SourceFailed(UNKNOWN), TargetFailed(UNKNOWN), bundle::TOO_LARGE].contains(outcome));
        // After a timeout, the other blobs would only wait as long again.
        let mut timed_out = None;
        for some in left.chunks_mut(PARALLEL) {
            let copied = match &timed_out {
                Some(outcome) => vec![CopyOutcome::clone(outcome); some.len()],
                None => {
                    let blobs = Vec::from_iter(some.iter().map(|(blob, _)| **blob));
                    join_all(blobs.into_iter().map(|blob| async move { self.relay_one(&blob, &mut 0).await })).await
                }
            };
            for ((_, outcome), copied) in some.iter_mut().zip(copied) {
                if matches!(copied, SourceFailed(TransferFailure::TimedOut) | TargetFailed(TransferFailure::TimedOut)) {
                    timed_out = Some(copied.clone());
                }
                **outcome = copied;
            }
        }
        outcomes
    }

    /// Lets the target fetch the blobs. Fails with [`FORBIDDEN`] also if it cannot reach the source.
    pub(super) async fn pull(
        &self,
        blobs: &[CommittedBlob],
        read_bytes: &mut u64,
    ) -> Result<Vec<CopyOutcome>, TransferFailure> {
        let (text, endpoint) =
            (committed_to_text(blobs), self.client.disks().endpoint(self.from).map_err(|_| FORBIDDEN)?);
        let request = post(bundle::PULL_TARGET, text.as_bytes())
            .header(bundle::SOURCE_HEADER, self.from.as_str())
            .header(bundle::ENDPOINT_HEADER, endpoint.as_str())
            .head_limit(self.timeout);
        let response = self.client.send(self.to, &request).await.map_err(|error| transfer_failure(&error))?;
        let status = response.status();
        if status != 200 {
            finish(response).await;
            return Err(failure_of_status(status));
        }
        let (mut response, mut answer, mut chunk) = (response.stall_limit(SYNC_TIMEOUT), Vec::new(), [0; 1024]);
        while answer.len() <= ANSWER_BYTES
            && let count @ 1.. = response.read_body(&mut chunk).await.map_err(|error| transfer_failure(&error))?
        {
            answer.extend_from_slice(&chunk[..count]);
            while let Some(end) = answer.iter().position(|byte| *byte == b'\n')
                && let Ok(progress) = String::from_utf8_lossy(&answer[..end]).parse()
            {
                *read_bytes = progress;
                answer.drain(..=end);
            }
        }
        let outcomes = lines(&answer, blobs.len(), bundle::outcome_from_line)?;
        if outcomes.iter().all(is_out_of_reach) { Err(FORBIDDEN) } else { Ok(outcomes) }
    }

    async fn relay_bundle(&self, blobs: &[CommittedBlob]) -> Result<Vec<CopyOutcome>, CopyOutcome> {
        let read = read_bundle(self.client, self.from, blobs, self.timeout).await.map_err(SourceFailed)?;
        let answer = ask(self.client, self.to, post(bundle::WRITE_TARGET, &read), self.timeout.max(SYNC_TIMEOUT)).await;
        answer.and_then(|answer| lines(&answer, blobs.len(), bundle::outcome_from_line)).map_err(TargetFailed)
    }

    async fn relay_one(&self, blob: &CommittedBlob, read_bytes: &mut u64) -> CopyOutcome {
        copy_blob(self.client, blob, self.from, self.to, self.timeout, read_bytes).await
    }
}

/// Removes copies. Returns an outcome for each.
pub(super) async fn remove_many(
    client: &HttpClient,
    server: &ServerAddress,
    blobs: &[BlobId],
    timeout: Duration,
) -> Vec<RemoveOutcome> {
    let outcome = |line: &str| line.parse().ok().map(removal_of);
    let answer = ask(client, server, post(bundle::REMOVE_TARGET, held_to_text(blobs).as_bytes()), timeout).await;
    match answer.and_then(|answer| lines(&answer, blobs.len(), outcome)) {
        Ok(outcomes) => outcomes,
        Err(UNKNOWN) => remove_each(client, server, blobs, timeout).await,
        Err(failure) => vec![RemoveOutcome::Failed(failure); blobs.len()],
    }
}

/// The same on a disk of this process.
pub(super) async fn remove_locally(disk: LocalDisk, blobs: &[BlobId], timeout: Duration) -> Vec<RemoveOutcome> {
    match disk.remove_many(blobs, timeout).await {
        Ok(statuses) => statuses.into_iter().map(removal_of).collect(),
        Err(failure) => vec![RemoveOutcome::Failed(failure); blobs.len()],
    }
}

const fn removal_of(status: u16) -> RemoveOutcome {
    match status {
        204 => RemoveOutcome::Removed,
        404 => RemoveOutcome::NotHeld,
        status => RemoveOutcome::Failed(TransferFailure::Refused { status }),
    }
}

async fn remove_each(
    client: &HttpClient,
    server: &ServerAddress,
    blobs: &[BlobId],
    timeout: Duration,
) -> Vec<RemoveOutcome> {
    let (mut outcomes, timed_out) = (Vec::new(), RemoveOutcome::Failed(TransferFailure::TimedOut));
    for some in blobs.chunks(PARALLEL) {
        let removals =
            some.iter().map(|blob| async move { remove_over_http(client, server, &blob.name(), timeout).await });
        outcomes.extend(join_all(removals).await);
        if outcomes.contains(&timed_out) {
            break;
        }
    }
    outcomes.resize(blobs.len(), timed_out);
    outcomes
}

fn lines<T>(answer: &[u8], count: usize, parse: impl Fn(&str) -> Option<T>) -> Result<Vec<T>, TransferFailure> {
    let parsed: Option<Vec<T>> = String::from_utf8_lossy(answer).lines().map(parse).collect();
    parsed
        .filter(|parsed| parsed.len() == count)
        .ok_or_else(|| invalid_response(&"it does not have one outcome for each blob"))
}
