//! Sends a client's body to a data server. A small body is buffered completely, so that it can be sent to another
//! server after a failure. A larger one is streamed.

use std::time::Duration;

use http_types::Method;
use lode_core::api_server::messages::{ApiInput, UploadTerms};
use lode_core::base::address::ServerAddress;
use lode_core::base::id::RequestId;
use lode_core::base::name::ObjectName;
use lode_core::http::transfer::{BodyFault, TransferFailure, UploadOutcome};

use super::ask::{finish, target_of};
use super::buffered::BufferedBody;
use super::client_body::ClientBody;
use super::failure::{etag_of, failure_of_status, transfer_failure};
use super::members::while_alive;
use super::node::Node;
use crate::base::chunks::ChunkRoom;
use crate::http::client::{ClientError, Request, Response, Upload, UploadState};
use crate::http::server::Exchange;
use crate::node::engine::Engine;

/// The body of one PUT, and the part of it that is buffered.
pub(super) struct UploadBody {
    body: ClientBody,
    held: BufferedBody,
    progress: Progress,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Progress {
    /// Everything taken so far is in the buffer.
    Held,
    /// The complete body is in the buffer.
    HeldWhole,
    /// Part of the body is no longer available.
    Streaming,
}

/// Why streaming a body ended early.
enum Broken {
    Server(TransferFailure),
    Client(BodyFault),
    Answered,
}

impl UploadBody {
    pub(super) const fn new(body: ClientBody, held: BufferedBody) -> Self {
        Self { body, held, progress: Progress::Held }
    }

    /// Sends the body to the server, from its beginning.
    pub(super) async fn send(
        &mut self,
        exchange: &mut Exchange,
        (engine, request): (&Engine<Node>, RequestId),
        server: &ServerAddress,
        name: &ObjectName,
        terms: UploadTerms,
    ) -> UploadOutcome {
        let client = &engine.own.client;
        if let Err(fault) = self.hold(exchange, terms.hold_up_to_bytes).await {
            return UploadOutcome::BodyFault(fault);
        }
        if self.progress == Progress::HeldWhole {
            engine.feed(ApiInput::BodyHeld { request });
        }
        let target = target_of(name);
        let request = Request::new(Method::Put, &target);
        match self.progress {
            Progress::HeldWhole => {
                let request = request.body(self.held.bytes()).head_limit(terms.held_patience);
                match while_alive(engine, server, client.send(server, &request)).await {
                    Some(answered) => self.conclude(answered).await,
                    None => self.failed(TransferFailure::TimedOut),
                }
            }
            Progress::Held => {
                // Until the server takes the body, another one can get it. A server with a hung disk never does.
                let request = request.header("expect", "100-continue").head_limit(terms.streamed_patience);
                self.stream(exchange, engine, server, request, terms.held_patience).await
            }
            Progress::Streaming => self.failed(TransferFailure::BrokenOff {
                reason: "the body was already passed on and cannot be sent again".to_owned(),
            }),
        }
    }

    async fn hold(&mut self, exchange: &mut Exchange, limit_bytes: u64) -> Result<(), BodyFault> {
        if self.progress == Progress::Held && self.body.hold(Some(exchange), &mut self.held, limit_bytes).await? {
            self.progress = Progress::HeldWhole;
        }
        Ok(())
    }

    async fn stream(
        &mut self,
        exchange: &mut Exchange,
        engine: &Engine<Node>,
        server: &ServerAddress,
        request: Request<'_>,
        consent_timeout: Duration,
    ) -> UploadOutcome {
        let mut upload = match engine.own.client.upload(server, &request, self.body.declared_bytes()).await {
            Ok(upload) => upload,
            Err(error) => return self.failed(transfer_failure(&error)),
        };
        match while_alive(engine, server, upload.await_consent(consent_timeout)).await {
            Some(Ok(UploadState::Open)) => {}
            Some(Ok(UploadState::Answered)) => return self.conclude(upload.finish().await).await,
            Some(Err(error)) => return self.failed(transfer_failure(&error)),
            None => return self.failed(TransferFailure::TimedOut),
        }
        match self.pass_on(exchange, &mut upload).await {
            Ok(()) | Err(Broken::Answered) => self.conclude(upload.finish().await).await,
            Err(Broken::Server(failure)) => self.failed(failure),
            Err(Broken::Client(fault)) => UploadOutcome::BodyFault(fault),
        }
    }

    async fn pass_on(&mut self, exchange: &mut Exchange, upload: &mut Upload) -> Result<(), Broken> {
        // If this write fails, everything taken so far is still in the buffer, so the body can go to another server.
        write(upload, self.held.bytes()).await?;
        let room = ChunkRoom::of_body(self.body.declared_bytes());
        let mut chunk = room.first_buffer();
        while !self.body.is_all() {
            let count = self.body.take(Some(exchange), &mut chunk).await.map_err(Broken::Client)?;
            if count == 0 {
                break;
            }
            if self.progress != Progress::Streaming {
                self.progress = Progress::Streaming;
                self.held.clear();
            }
            if self.body.is_all() {
                self.body.verify().map_err(Broken::Client)?;
            }
            write(upload, chunk.get(..count).unwrap_or_default()).await?;
            room.grow(&mut chunk, count);
        }
        self.body.verify().map_err(Broken::Client)
    }

    async fn conclude(&self, answered: Result<Response, ClientError>) -> UploadOutcome {
        let response = match answered {
            Ok(response) => response,
            Err(error) => return self.failed(transfer_failure(&error)),
        };
        let status = response.status();
        let checksum = etag_of(&response).map(|etag| etag.checksum());
        finish(response).await;
        // The seed promises status 200 exactly, and so do we (core/docs/seed.md §3).
        if status == 200 {
            UploadOutcome::Stored { size_bytes: self.body.taken_bytes(), checksum }
        } else {
            self.failed(failure_of_status(status))
        }
    }

    fn failed(&self, failure: TransferFailure) -> UploadOutcome {
        UploadOutcome::Failed { failure, resendable: self.progress != Progress::Streaming }
    }
}

async fn write(upload: &mut Upload, chunk: &[u8]) -> Result<(), Broken> {
    match upload.write(chunk).await {
        Ok(UploadState::Open) => Ok(()),
        Ok(UploadState::Answered) => Err(Broken::Answered),
        Err(error) => Err(Broken::Server(transfer_failure(&error))),
    }
}
