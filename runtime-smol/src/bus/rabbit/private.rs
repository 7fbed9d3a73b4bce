//! Private reply routes: a separate reply queue for each query. They are needed because data servers of the seed (the
//! system that Lode was started from) do not say in their answers which query they belong to.
//!
//! Each route is a future of its own, from declaring its queue to deleting it. The routes run concurrently on a
//! separate channel, so their round trips and failures delay nothing else.

use std::collections::BTreeMap;
use std::convert::Infallible;

use futures::StreamExt as _;
use futures::channel::oneshot;
use futures::stream::FuturesUnordered;
use lapin::options::QueueDeleteOptions;
use lapin::types::{FieldTable, ShortString};
use lapin::{Channel, Connection};
use lode_core::base::id::OperationId;
use lode_core::cluster::bus::{BusEvent, BusMessage, ReplyRoute};
use smol::channel::{Receiver, Sender};
use smol::future::or;

use super::amqp::{SessionError, consume, declare_queue, publish, receive};
use crate::base::clock::within;
use crate::bus::QUERY_EXCHANGE;
use crate::bus::limits::{MAX_PRIVATE_ROUTES, PRIVATE_ROUTE_LIFE};
use crate::bus::link::{DropReason, LinkEnd};

/// Capacity of the job queue. When it is full, the publisher waits.
const MAX_WAITING_JOBS: usize = 256;

/// A job for the private routes.
pub(super) enum PrivateJob {
    /// Publish a query with its own reply queue.
    Query { query: OperationId, message: BusMessage },
    /// Delete that reply queue.
    Close(OperationId),
}

/// All private routes of one session.
pub(super) struct PrivateRoutes<'a> {
    connection: &'a Connection,
    jobs: Receiver<PrivateJob>,
    end: &'a LinkEnd,
}

/// The next event in the loop of [`PrivateRoutes::run`].
enum Next {
    Job(PrivateJob),
    RouteEnded(OperationId),
}

impl<'a> PrivateRoutes<'a> {
    /// Creates the routes, and the sender for their jobs.
    pub(super) fn new(connection: &'a Connection, end: &'a LinkEnd) -> (Sender<PrivateJob>, Self) {
        let (sender, jobs) = smol::channel::bounded(MAX_WAITING_JOBS);
        (sender, Self { connection, jobs, end })
    }

    /// Runs until no more channels can be opened.
    pub(super) async fn run(self) -> SessionError {
        let mut routes = FuturesUnordered::new();
        // Dropping the sender of a route closes the route.
        let mut open = BTreeMap::<OperationId, oneshot::Sender<Infallible>>::new();
        let mut channel = None;
        loop {
            let route_ended = async {
                match routes.next().await {
                    Some(query) => Next::RouteEnded(query),
                    None => std::future::pending().await,
                }
            };
            match or(route_ended, self.next_job()).await {
                Next::Job(PrivateJob::Query { .. }) if routes.len() >= MAX_PRIVATE_ROUTES => {
                    self.end.drops.count(DropReason::NoPrivateRoute);
                }
                Next::Job(PrivateJob::Query { query, message }) => {
                    let channel = match self.usable(channel.take()).await {
                        Ok(usable) => channel.insert(usable).clone(),
                        Err(error) => return error.into(),
                    };
                    let (close, closed) = oneshot::channel();
                    open.insert(query, close);
                    routes.push(Route { channel, query, end: self.end }.serve(message, closed));
                }
                Next::Job(PrivateJob::Close(query)) => drop(open.remove(&query)),
                Next::RouteEnded(query) => {
                    if open.get(&query).is_some_and(oneshot::Sender::is_canceled) {
                        open.remove(&query);
                    }
                }
            }
        }
    }

    async fn next_job(&self) -> Next {
        match self.jobs.recv().await {
            Ok(job) => Next::Job(job),
            Err(_) => std::future::pending().await,
        }
    }

    /// Returns the channel, or a new one if the broker has closed it.
    async fn usable(&self, channel: Option<Channel>) -> Result<Channel, lapin::Error> {
        match channel {
            Some(channel) if channel.status().connected() => Ok(channel),
            Some(_) | None => self.connection.create_channel().await,
        }
    }
}

/// One private route.
struct Route<'a> {
    channel: Channel,
    query: OperationId,
    end: &'a LinkEnd,
}

impl Route<'_> {
    /// Runs the route until it is closed, or for [`PRIVATE_ROUTE_LIFE`] if the command to close it never comes.
    async fn serve(self, message: BusMessage, closed: oneshot::Receiver<Infallible>) -> OperationId {
        match declare_queue(&self.channel, FieldTable::default()).await {
            Ok(queue) => {
                or(self.ask_and_listen(&queue, &message), async {
                    // Nothing is ever sent on this channel. The wait ends when the sender is dropped.
                    let _ = closed.await;
                })
                .await;
                self.delete(queue).await;
            }
            Err(error) => self.failed(&error),
        }
        self.query
    }

    async fn ask_and_listen(&self, queue: &ShortString, message: &BusMessage) {
        let consumer = match consume(&self.channel, queue.clone()).await {
            Ok(consumer) => consumer,
            Err(error) => return self.failed(&error),
        };
        if let Err(error) = publish(&self.channel, QUERY_EXCHANGE, "", message, Some(queue.as_str())).await {
            return self.failed(&error);
        }
        // When many routes are opened at once, the broker may need up to a second to get here.
        self.end.events.deliver(BusEvent::QuerySent(ReplyRoute::Private(self.query)));
        let event = |message| BusEvent::Answer { route: ReplyRoute::Private(self.query), message };
        let _ = within(PRIVATE_ROUTE_LIFE, receive(consumer, event, self.end)).await;
    }

    /// The broker would delete the queue together with its consumer, but lapin would keep a record of it.
    async fn delete(&self, queue: ShortString) {
        let options = QueueDeleteOptions { nowait: true, if_unused: false, if_empty: false };
        if let Err(error) = self.channel.queue_delete(queue, options).await {
            tracing::debug!(%error, query = %self.query, "a private reply queue was not deleted; the broker deletes it \
                                                          together with its consumer");
        }
    }

    fn failed(&self, error: &lapin::Error) {
        tracing::debug!(%error, query = %self.query, "a private reply route could not be opened");
        self.end.drops.count(DropReason::RouteFailed);
    }
}
