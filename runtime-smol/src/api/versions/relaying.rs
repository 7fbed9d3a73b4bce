//! Passes on what was fetched, from a copy or from shards, and tells the state machine how far that came.

use lode_core::api_server::messages::versions::{BrokenRelay, VersionInput};
use lode_core::api_server::messages::{ApiInput, RelayFailure};
use lode_core::base::id::OperationId;

use super::super::relay::broken_off;
use super::decoding_room::DecodingRoom;
use super::fetch::{Body as _, Fetched};
use super::joining::Joining;
use super::paced::Paced;
use super::sink::Sink;

/// A relay that the state machine has asked for.
pub(super) struct Relaying {
    relay: OperationId,
    origin: Origin,
    passed_on_bytes: u64,
}

pub(super) enum Origin {
    Copy(Option<Fetched>),
    Shards(Box<Joining<Paced>>),
}

impl Relaying {
    pub(super) const fn new(relay: OperationId, origin: Origin) -> Self {
        Self { relay, origin, passed_on_bytes: 0 }
    }

    /// The room that it needs. Take that while the client can still be refused.
    pub(super) fn decoding_bytes(&self) -> usize {
        match &self.origin {
            Origin::Copy(_) => 0,
            Origin::Shards(joining) => joining.decoding_bytes(),
        }
    }

    /// See [`Body::pour`](super::fetch::Body::pour).
    pub(super) async fn pour(
        &mut self,
        sink: &mut Sink<'_>,
        most_bytes: u64,
        room: &mut DecodingRoom,
    ) -> Result<usize, RelayFailure> {
        let count = match &mut self.origin {
            Origin::Copy(Some(fetched)) => fetched.pour(sink, most_bytes).await?,
            Origin::Copy(None) => return Err(broken_off("nothing was fetched".to_owned())),
            Origin::Shards(joining) => {
                if !room.take_in_a_body(joining.decoding_bytes()).await {
                    // No shard was read yet, so no server is blamed.
                    return Err(broken_off("there is no memory to decode it".to_owned()));
                }
                joining.pour(sink, most_bytes).await?
            }
        };
        self.passed_on_bytes += count as u64;
        Ok(count)
    }

    /// Drops the bodies, and returns the completion.
    pub(super) fn end(self, outcome: Result<(), RelayFailure>) -> ApiInput {
        let Self { relay, origin, passed_on_bytes } = self;
        let is_of_server = matches!(outcome, Err(RelayFailure::Server(_)));
        let outcome = outcome.map_err(|failure| BrokenRelay { failure, passed_on_bytes });
        if let Err(broken) = &outcome {
            tracing::debug!(?broken, "a blob was not sent completely");
        }
        match origin {
            Origin::Copy(_) => VersionInput::Relayed { relay, outcome }.into(),
            Origin::Shards(joining) => {
                VersionInput::RelayedShards { relay, outcome, failed: joining.last_read().filter(|_| is_of_server) }
                    .into()
            }
        }
    }
}
