//! One copy of a new blob: the request that stores it on a data server, and what the answer means.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::base::checksum::Checksum;
use lode_core::base::name::ObjectName;
use lode_core::cluster::inventory::Notes;
use lode_core::data_server::messages::{DataOperation, DataResponse};
use lode_core::http::digest::RequestedDigests;
use lode_core::http::transfer::{TransferFailure, UploadOutcome};
use lode_core::object::Description;

use super::super::ask::{check_stored, finish, target_of};
use super::super::failure::{etag_of, failure_of_status, transfer_failure};
use super::super::node::Node;
use crate::data::local::{Answer, Body};
use crate::http::client::{ClientError, Request, Response};
use crate::node::data_client::shard::is_shard;

/// What is stored with each copy of a new blob.
#[derive(Debug)]
pub(super) struct NewBlob {
    name: ObjectName,
    description: Description,
    /// The target and the headers, once a copy has needed them.
    for_http: OnceLock<(String, Vec<(&'static str, String)>)>,
}

/// The length and checksum of the sent data, which the servers must have stored.
#[derive(Debug, Clone, Copy)]
pub(super) struct Sent {
    pub(super) size_bytes: u64,
    pub(super) checksum: Checksum,
}

impl Sent {
    pub(super) fn digest(bytes: &[u8]) -> Self {
        Self { size_bytes: bytes.len() as u64, checksum: Checksum::new(*blake3::hash(bytes).as_bytes()) }
    }

    pub(super) fn of_hasher(hasher: &blake3::Hasher) -> Self {
        Self { size_bytes: hasher.count(), checksum: Checksum::new(*hasher.finalize().as_bytes()) }
    }

    /// The state machine hears of the whole body where a shard of it was stored.
    pub(super) fn in_place_of(self, outcome: UploadOutcome) -> UploadOutcome {
        match outcome {
            UploadOutcome::Stored { .. } => {
                UploadOutcome::Stored { size_bytes: self.size_bytes, checksum: Some(self.checksum) }
            }
            UploadOutcome::Failed { .. } | UploadOutcome::BodyFault(_) => outcome,
        }
    }
}

impl NewBlob {
    pub(super) fn new(name: ObjectName, description: Description) -> Arc<Self> {
        Arc::new(Self { name, description, for_http: OnceLock::new() })
    }

    /// Stores one copy of a body that is in memory, or of an empty one.
    pub(super) async fn store(
        &self,
        node: &Node,
        server: &ServerAddress,
        body: Option<&Arc<Bytes>>,
        sent: Sent,
        timeout: Duration,
    ) -> UploadOutcome {
        if let Some(disk) = node.local.find(server) {
            let body = body.map_or(Body::Empty, |body| Body::Hashed(Arc::<Bytes>::downgrade(body), sent.checksum));
            let request = disk.start(self.operation(Some(sent.size_bytes)), body, Some(sent.size_bytes));
            return local_outcome(request.answer(timeout).await, sent, true);
        }
        // Boxed, so that the task of a local copy stays small.
        Box::pin(async {
            let request = self.request().body(body.map_or(&[], |body| &body[..])).head_limit(timeout);
            self.outcome_of(node, server, node.client.send(server, &request).await, sent, true).await
        })
        .await
    }

    /// Checks the server's response. The copy has failed if the server stored something other than what was sent.
    pub(super) async fn outcome_of(
        &self,
        node: &Node,
        server: &ServerAddress,
        answered: Result<Response, ClientError>,
        sent: Sent,
        resendable: bool,
    ) -> UploadOutcome {
        let response = match answered {
            Ok(response) => response,
            Err(error) => return failed(transfer_failure(&error), resendable),
        };
        if is_shard(&self.name) {
            return match Box::pin(check_stored(&node.client, server, &self.name, response, sent.checksum)).await {
                Ok(()) => UploadOutcome::Stored { size_bytes: sent.size_bytes, checksum: Some(sent.checksum) },
                Err(failure) => failed(failure, resendable),
            };
        }
        let (status, stored) = (response.status(), etag_of(&response).map(|etag| etag.checksum()));
        finish(response).await;
        if status != 200 {
            return failed(failure_of_status(status), resendable);
        }
        compared(stored, sent, resendable)
    }

    /// What stores a copy over HTTP.
    pub(super) fn request(&self) -> Request<'_> {
        let (target, headers) = self.for_http.get_or_init(|| {
            let notes = Notes { description: Some(self.description.clone()), label: None };
            (target_of(&self.name), notes.to_headers().collect())
        });
        headers.iter().fold(Request::new(Method::Put, target), |request, (name, value)| request.header(name, value))
    }

    /// What stores a copy in this process.
    pub(super) fn operation(&self, declared_bytes: Option<u64>) -> DataOperation {
        let (name, description) = (self.name.clone(), Some(self.description.clone()));
        DataOperation::Put { name, declared_bytes, digests: RequestedDigests::default(), description, label: None }
    }
}

/// The outcome for a failed copy.
pub(super) const fn failed(failure: TransferFailure, resendable: bool) -> UploadOutcome {
    UploadOutcome::Failed { failure, resendable }
}

/// Like [`NewBlob::outcome_of`], for a data server of this process.
pub(super) fn local_outcome(answer: Result<Answer, TransferFailure>, sent: Sent, resendable: bool) -> UploadOutcome {
    match answer {
        Ok(Answer::Response(DataResponse::Stored { size_bytes, checksum })) => {
            compared((size_bytes == sent.size_bytes).then_some(checksum), sent, resendable)
        }
        Ok(_) => unreachable!("a blob is stored or refused"),
        Err(failure) => failed(failure, resendable),
    }
}

fn compared(stored: Option<Checksum>, sent: Sent, resendable: bool) -> UploadOutcome {
    if stored == Some(sent.checksum) {
        return UploadOutcome::Stored { size_bytes: sent.size_bytes, checksum: Some(sent.checksum) };
    }
    let reason = "the bytes it stored differ from those sent".to_owned();
    failed(TransferFailure::BrokenOff { reason }, resendable)
}
