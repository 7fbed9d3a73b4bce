//! The requests of one read to data servers. Of those for a copy, the first that is answered wins. Those for shards stay open
//! until the state machine has chosen among them.

use std::borrow::Borrow;
use std::task::Poll;

use futures::StreamExt as _;
use futures::future::{BoxFuture, FutureExt as _};
use futures::stream::FuturesUnordered;
use lode_core::api_server::messages::versions::{VersionEffect, VersionHead};
use lode_core::base::id::OperationId;
use lode_core::base::name::ObjectName;
use lode_core::http::transfer::FetchOutcome;

use super::super::node::Node;
use super::fetch::{Fetched, Wanted, fetch};
use super::fetch_shard::WantedShard;
use super::joining::{Joining, OpenShard};
use super::paced::Paced;
use super::relaying::{Origin, Relaying};
use crate::node::engine::Engine;

/// The running requests, and their responses until these are passed on.
#[derive(Default)]
pub(super) struct Fetches<'a> {
    /// Name of the requested blob, and the position of the part in it.
    wanted: Option<(ObjectName, u64)>,
    asked: FuturesUnordered<BoxFuture<'a, Asked<Fetched>>>,
    sent: Option<Fetched>,
    /// `None` for a read of copies, which saves an allocation.
    shards_asked: Option<FuturesUnordered<BoxFuture<'a, Asked<OpenShard<Paced>>>>>,
    shards_sent: Vec<OpenShard<Paced>>,
}

type Asked<T> = (OperationId, FetchOutcome, Option<T>);

impl<'a> Fetches<'a> {
    /// Carries out an effect that fetches. For one that relays, returns what to pass on, and the head if it was not sent yet.
    pub(super) fn carry_out(
        &mut self,
        engine: impl Borrow<Engine<Node>> + Send + Sync + 'a,
        effect: VersionEffect,
    ) -> Option<(Relaying, Option<VersionHead>)> {
        match effect {
            VersionEffect::Fetch {
                fetch,
                server,
                blob,
                first,
                length_bytes,
                size_bytes,
                checksum,
                patience: timeout,
                ..
            } => {
                let name = blob.name();
                self.ask(engine, fetch, Wanted { server, name, first, length_bytes, size_bytes, checksum, timeout });
                None
            }
            VersionEffect::FetchShard { fetch, server, blob, note, first, length_bytes, patience: timeout, .. } => {
                let wanted = WantedShard { server, blob, note, bytes: first..first + length_bytes, timeout };
                self.shards_asked.get_or_insert_default().push(Box::pin(async move {
                    let (outcome, body) = wanted.fetch(&engine.borrow().own).await;
                    let body = body.map(|body| Paced::new(body, &wanted.server));
                    (fetch, outcome, body.map(|body| OpenShard { fetch, shard: note.shard, bytes: wanted.bytes, body }))
                }));
                None
            }
            VersionEffect::Relay { relay, head, .. } => {
                (self.shards_asked, self.shards_sent) = (None, Vec::new());
                Some((Relaying::new(relay, Origin::Copy(self.sent.take())), head))
            }
            VersionEffect::RelayShards {
                relay,
                head,
                layout,
                first,
                length_bytes,
                fetches,
                patience: timeout,
                replaceable,
                ..
            } => {
                let chosen = std::mem::take(self).shards_sent.into_iter().filter(|open| fetches.contains(&open.fetch));
                let may_lag = |fetch| replaceable.iter().find(|(id, _)| *id == fetch).map(|(_, time)| *time);
                let chosen = chosen
                    .map(|open| OpenShard { body: open.body.with_timeout(timeout, may_lag(open.fetch)), ..open })
                    .collect();
                let joining = Joining::new(layout, first..first + length_bytes, chosen, timeout);
                Some((Relaying::new(relay, Origin::Shards(Box::new(joining))), head))
            }
            VersionEffect::AskCatalog { .. }
            | VersionEffect::UploadCopies { .. }
            | VersionEffect::UploadShards { .. }
            | VersionEffect::ReadAhead { .. }
            | VersionEffect::StoreMarker { .. }
            | VersionEffect::BreakOff { .. } => unreachable!("these neither fetch nor relay"),
        }
    }

    /// Asks for a copy. Drops earlier such requests if they were for a different part.
    fn ask(&mut self, engine: impl Borrow<Engine<Node>> + Send + Sync + 'a, id: OperationId, wanted: Wanted) {
        let what = (wanted.name.clone(), wanted.first);
        if self.wanted.as_ref() != Some(&what) {
            (self.wanted, self.sent) = (Some(what), None);
            self.asked.clear();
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
        std::future::poll_fn(|cx| {
            if let Poll::Ready(Some((id, outcome, response))) = self.asked.poll_next_unpin(cx) {
                if response.is_some() {
                    self.sent = response;
                    self.asked.clear();
                }
                return Poll::Ready((id, outcome));
            }
            let answered = self.shards_asked.as_mut().map(|asked| asked.poll_next_unpin(cx));
            let Some(Poll::Ready(Some((id, outcome, open)))) = answered else { return Poll::Pending };
            self.shards_sent.extend(open);
            Poll::Ready((id, outcome))
        })
        .await
    }
}
