//! Concurrent requests to several data servers for the same part of a blob. The first one to send it wins, and the
//! others are dropped.

use std::borrow::Borrow;
use std::task::Poll;

use futures::StreamExt as _;
use futures::future::{BoxFuture, FutureExt as _};
use futures::stream::FuturesUnordered;
use lode_core::id::OperationId;
use lode_core::name::ObjectName;
use lode_core::transfer::FetchOutcome;

use super::super::node::Node;
use super::fetch::{Fetched, Wanted, fetch};
use crate::engine::Engine;

/// The running requests, and the winner's response until it is passed on.
#[derive(Default)]
pub(super) struct Fetches<'a> {
    /// Name of the requested blob, and the position of the part in it.
    wanted: Option<(ObjectName, u64)>,
    asked: FuturesUnordered<BoxFuture<'a, Asked>>,
    sent: Option<Fetched>,
}

type Asked = (OperationId, FetchOutcome, Option<Fetched>);

impl<'a> Fetches<'a> {
    /// Sends another request. Drops earlier requests if they were for a different part.
    pub(super) fn ask(
        &mut self,
        engine: impl Borrow<Engine<Node>> + Send + Sync + 'a,
        id: OperationId,
        wanted: Wanted,
    ) {
        let what = (wanted.name.clone(), wanted.first);
        if self.wanted.as_ref() != Some(&what) {
            *self = Self { wanted: Some(what), ..Self::default() };
        }
        // If one server has already sent the part, no further request is needed.
        if self.sent.is_none() {
            self.asked.push(
                async move { fetch(&engine.borrow().own, wanted).await }
                    .map(move |(outcome, response)| (id, outcome, response))
                    .boxed(),
            );
        }
    }

    /// Waits for the next response, or forever if there are no requests. The future may be dropped and this called
    /// again.
    pub(super) async fn first(&mut self) -> (OperationId, FetchOutcome) {
        let next = std::future::poll_fn(|cx| match self.asked.poll_next_unpin(cx) {
            Poll::Ready(Some(answered)) => Poll::Ready(answered),
            Poll::Ready(None) | Poll::Pending => Poll::Pending,
        });
        let (id, outcome, response) = next.await;
        if response.is_some() {
            self.sent = response;
            self.asked.clear();
        }
        (id, outcome)
    }

    /// Takes the response that is to be passed on.
    pub(super) const fn take(&mut self) -> Option<Fetched> {
        self.sent.take()
    }
}
