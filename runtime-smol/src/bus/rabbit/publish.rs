//! Runs the commands of a server.

use futures::future::join_all;
use lapin::Channel;
use lapin::types::ShortString;
use lode_core::cluster::bus::{BusCommand, BusEvent, BusMessage, ReplyRoute};
use smol::channel::Sender;

use super::amqp::{SessionError, publish};
use super::private::PrivateJob;
use crate::bus::limits::can_be_sent;
use crate::bus::link::{DropReason, LinkEnd};
use crate::bus::{HEARTBEAT_EXCHANGE, QUERY_EXCHANGE};

/// How many commands are run together. lapin reports when a message has been written to the socket. Waiting for a whole
/// batch limits the queue inside lapin without waking its thread for every message.
const BATCH: usize = 64;

/// Prefix of RabbitMQ's direct reply queues. RabbitMQ 3.10 closes the whole connection if a client publishes to such a
/// name that the broker did not create, and we cannot tell whether it did. So we never publish to these names. Neither
/// our servers nor those of the seed use them in their queries, since a normal queue costs the broker no more.
const DIRECT_REPLY_PREFIX: &str = "amq.rabbitmq.reply-to";

/// Publishes the messages of one session.
pub(super) struct Publisher<'a> {
    channel: &'a Channel,
    /// Receives the answers to queries on the shared route.
    reply_queue: &'a ShortString,
    private_jobs: Sender<PrivateJob>,
    end: &'a LinkEnd,
}

impl<'a> Publisher<'a> {
    pub(super) const fn new(
        channel: &'a Channel,
        reply_queue: &'a ShortString,
        private_jobs: Sender<PrivateJob>,
        end: &'a LinkEnd,
    ) -> Self {
        Self { channel, reply_queue, private_jobs, end }
    }

    /// Runs commands until the link is shut down.
    ///
    /// # Errors
    /// If the channel fails.
    pub(super) async fn run(self) -> Result<(), SessionError> {
        let mut batch = Vec::with_capacity(BATCH);
        loop {
            let Ok(first) = self.end.commands.recv().await else { return Ok(()) };
            batch.push(first);
            while batch.len() < BATCH
                && let Ok(next) = self.end.commands.try_recv()
            {
                batch.push(next);
            }
            self.carry_out(&mut batch).await?;
        }
    }

    async fn carry_out(&self, batch: &mut Vec<BusCommand>) -> Result<(), SessionError> {
        for result in join_all(batch.drain(..).map(|command| self.carry_out_one(command))).await {
            result?;
        }
        Ok(())
    }

    /// An error means that the session is lost.
    async fn carry_out_one(&self, command: BusCommand) -> Result<(), SessionError> {
        match command {
            BusCommand::Heartbeat(message) => self.publish(HEARTBEAT_EXCHANGE, "", &message, None).await,
            BusCommand::Query { route: ReplyRoute::Shared, message } => {
                self.publish(QUERY_EXCHANGE, "", &message, Some(self.reply_queue.as_str())).await?;
                // Only the first message of a server has no ID. Later queries on this route are sent immediately, and
                // the server does not need to know when.
                if message.correlation_id.is_none() {
                    self.end.events.deliver(BusEvent::QuerySent(ReplyRoute::Shared));
                }
                Ok(())
            }
            BusCommand::Query { route: ReplyRoute::Private(query), message } => {
                if self.may_send(&message) {
                    self.pass_on(PrivateJob::Query { query, message }).await;
                }
                Ok(())
            }
            BusCommand::CloseRoute(query) => {
                self.pass_on(PrivateJob::Close(query)).await;
                Ok(())
            }
            BusCommand::Answer { to, .. } if to.as_str().starts_with(DIRECT_REPLY_PREFIX) => {
                self.end.drops.count(DropReason::UnsafeReplyQueue);
                Ok(())
            }
            // Uses the default exchange, which silently drops the answer if its queue no longer exists.
            BusCommand::Answer { to, message } => self.publish("", to.as_str(), &message, None).await,
        }
    }

    async fn publish(
        &self,
        exchange: &str,
        routing_key: &str,
        message: &BusMessage,
        reply_to: Option<&str>,
    ) -> Result<(), SessionError> {
        if self.may_send(message) {
            publish(self.channel, exchange, routing_key, message, reply_to).await?;
        }
        Ok(())
    }

    fn may_send(&self, message: &BusMessage) -> bool {
        let may = can_be_sent(message);
        if !may {
            self.end.drops.count(DropReason::TooLargeToSend);
        }
        may
    }

    async fn pass_on(&self, job: PrivateJob) {
        // This fails only while the session is ending.
        let _ = self.private_jobs.send(job).await;
    }
}
