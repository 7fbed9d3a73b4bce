//! One connection to the broker with its channels, queues and consumers.

use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::{FutureExt as _, StreamExt as _};
use lapin::options::{ConfirmSelectOptions, ExchangeDeclareOptions};
use lapin::types::{FieldTable, ShortString};
use lapin::{Channel, Connection, Consumer, Event, ExchangeKind};
use lode_core::cluster::bus::{BusEvent, BusMessage, ReplyRoute};
use smol::future::or;

use super::amqp::{SessionError, bind, consume, declare_queue, exchange_of, publish, receive};
use super::dial::{Socket, dial};
use super::private::PrivateRoutes;
use super::publish::Publisher;
use super::url::BusUrl;
use crate::base::clock::within;
use crate::bus::link::LinkEnd;
use crate::bus::{HEARTBEAT_EXCHANGE, QUERY_EXCHANGE, Role};

/// Time limit for declaring, binding and consuming after the connection was opened.
const SET_UP_LIMIT: Duration = Duration::from_secs(5);

/// Time limit for closing the connection in an orderly way.
const CLOSE_LIMIT: Duration = Duration::from_secs(1);

/// How many messages can wait in one of our queues on the broker while this process does not read. The oldest ones are
/// dropped first.
const QUEUE_MAX_MESSAGES: i32 = 10_000;

/// The maximum age of messages in our queues on the broker, in milliseconds. It limits the backlog of a paused
/// process. Messages that the broker has already written to the socket still arrive, however old they are.
const QUEUE_MESSAGE_TTL_MS: i32 = 10_000;

/// How often we check whether the broker still answers.
const SIGN_OF_LIFE_EVERY: Duration = Duration::from_secs(3);

/// How long the broker may take to answer that check. Together with [`SIGN_OF_LIFE_EVERY`], a hung broker is detected
/// after at most 7 s. AMQP's own heartbeats of 10 s would take 20 to 25 s.
const SIGN_OF_LIFE_LIMIT: Duration = Duration::from_secs(4);

/// After so many checks without a message, an API server binds its queue again, and a data server. A binding is a replicated write
/// in RabbitMQ 4, so it is not repeated without a reason. Data servers seldom get messages, and are also asked over HTTP.
const QUIET_CHECKS: (usize, usize) = (3, 20);

/// A routing key without a queue. The broker drops everything that is published to it.
const NOBODY: &str = "lode.nobody";

/// How often a blocked connection is checked if the broker sends nothing.
const BLOCKED_LOOK_EVERY: Duration = Duration::from_secs(1);

/// How a session ended.
#[derive(Debug)]
pub(super) enum End {
    /// The server has shut the link down, and everything that it sent before has been written.
    Shutdown,
    /// The session has failed.
    Lost(SessionError),
}

/// A connection whose exchanges, queues and consumers are all set up.
pub(super) struct Session {
    // Declared first, so that it is dropped first: lapin's pending writes then fail immediately and do not wait for the
    // broker.
    socket: Socket,
    connection: Connection,
    /// For everything except private reply routes and checks of the broker.
    channel: Channel,
    role: Role,
    /// Our queue on the exchange for this role.
    queue: ShortString,
    deliveries: Consumer,
    /// Receives answers on the shared route.
    reply_queue: ShortString,
    answers: Consumer,
}

impl Session {
    /// Connects and sets everything up. `attempt` selects which of the broker's addresses to try first.
    pub(super) async fn open(url: &BusUrl, role: Role, attempt: usize) -> Result<Self, SessionError> {
        let (connection, socket) = dial(url, attempt).await?;
        let session = within(SET_UP_LIMIT, Self::set_up(connection, socket, role)).await;
        session.unwrap_or(Err(SessionError::NoAnswer))
    }

    async fn set_up(connection: Connection, socket: Socket, role: Role) -> Result<Self, SessionError> {
        let channel = connection.create_channel().await?;
        // Both regardless of the role, so that the first server to connect creates them.
        for exchange in [HEARTBEAT_EXCHANGE, QUERY_EXCHANGE] {
            declare_exchange(&channel, exchange, false).await?;
        }
        let queue = declare_own_queue(&channel).await?;
        bind(&channel, &queue, role).await?;
        let deliveries = consume(&channel, queue.clone()).await?;
        let reply_queue = declare_own_queue(&channel).await?;
        let answers = consume(&channel, reply_queue.clone()).await?;
        Ok(Self { socket, connection, channel, role, queue, deliveries, reply_queue, answers })
    }

    /// Carries messages in both directions until the session is lost or the server shuts the link down. This is a
    /// single task: all parts below run concurrently in it, and the first one to end also ends the session.
    pub(super) async fn run(&self, end: &LinkEnd) -> End {
        let event_of_role = match self.role {
            Role::Api => BusEvent::Heartbeat,
            Role::Data => BusEvent::Query,
        };
        let quiet_checks = AtomicUsize::new(0);
        let event_of_role = |message| {
            quiet_checks.store(0, Ordering::Relaxed);
            event_of_role(message)
        };
        let shared_answer = |message| BusEvent::Answer { route: ReplyRoute::Shared, message };
        let (private_jobs, private_routes) = PrivateRoutes::new(&self.connection, end);
        let publisher = Publisher::new(&self.channel, &self.reply_queue, private_jobs, end);

        let receiving = or(
            receive(self.deliveries.clone(), event_of_role, end).map(End::Lost),
            receive(self.answers.clone(), shared_answer, end).map(End::Lost),
        );
        let watching = or(self.blocked().map(End::Lost), self.silence(end, &quiet_checks).map(End::Lost));
        let sending = or(publisher.run().map(|ended| ended.map_or_else(End::Lost, |()| End::Shutdown)), async {
            End::Lost(private_routes.run().await)
        });
        // `watching` is polled first, so that it is listening before the broker reacts to the first message.
        or(watching, or(sending, receiving)).await
    }

    /// Waits until the broker reports that it accepts no messages.
    async fn blocked(&self) -> SessionError {
        let mut events = pin!(self.connection.events_listener());
        while let Some(event) = events.next().await {
            if let Event::ConnectionBlocked(reason) = event {
                return SessionError::Blocked { reason };
            }
        }
        std::future::pending().await
    }

    /// Waits until the broker accepts messages again, or the connection is lost. The broker continues to send AMQP
    /// heartbeats, so it is noticed if it hangs. It does not read, so it would keep a connection that we gave up.
    pub(super) async fn until_unblocked(&self) {
        let mut events = pin!(self.connection.events_listener());
        let is_blocked = || self.connection.status().connected() && self.connection.status().blocked();
        while is_blocked() {
            let _event_or_time_for_a_look = within(BLOCKED_LOOK_EVERY, events.next()).await;
        }
    }

    /// Checks regularly whether the broker answers, and returns when it does not.
    async fn silence(&self, end: &LinkEnd, quiet_checks: &AtomicUsize) -> SessionError {
        let most_quiet = match self.role {
            Role::Api => QUIET_CHECKS.0,
            Role::Data => QUIET_CHECKS.1,
        };
        loop {
            async_io::Timer::after(SIGN_OF_LIFE_EVERY).await;
            let binds = (quiet_checks.fetch_add(1, Ordering::Relaxed) + 1).is_multiple_of(most_quiet);
            match within(SIGN_OF_LIFE_LIMIT, self.sign_of_life(binds)).await {
                Some(Ok(())) => end.error.set(None),
                // The broker has closed only the channel of this check.
                Some(Err(error @ SessionError::Refused(_))) if self.connection.status().connected() => {
                    end.error.set(Some(error.to_string()))
                }
                Some(Err(error)) => return error,
                None => return SessionError::NoAnswer,
            }
        }
    }

    /// Fails if our exchange is missing. If it was deleted and created again, its bindings were lost silently, and
    /// `binds` restores ours.
    async fn sign_of_life(&self, binds: bool) -> Result<(), SessionError> {
        // Uses a new channel each time, because lapin remembers every binding for as long as its channel exists.
        let channel = self.connection.create_channel().await?;
        if binds {
            bind(&channel, &self.queue, self.role).await?;
        }
        declare_exchange(&channel, exchange_of(self.role), true).await?;
        // A broker that is short of memory or disk space tells only connections that publish
        // (https://www.rabbitmq.com/docs/alarms).
        // An API server may not publish for a long time, and would conclude that all data servers are dead.
        if self.role == Role::Api {
            // A refusal closes the channel. It must come before our own close, or lapin gives up the connection.
            channel.confirm_select(ConfirmSelectOptions::default()).await?;
            publish(&channel, "", NOBODY, &BusMessage::default(), None).await?;
        }
        Ok(channel.close(200, "done".into()).await?)
    }

    /// Closes the connection in an orderly way.
    pub(super) async fn close(self) {
        // If this fails, the connection is gone anyway.
        let _ = within(CLOSE_LIMIT, self.connection.close(200, "shutdown".into())).await;
        drop(self.socket);
    }
}

/// The attributes must be the same as in the seed, or the broker refuses. With `passive`, this only looks for the exchange.
async fn declare_exchange(channel: &Channel, exchange: &str, passive: bool) -> Result<(), lapin::Error> {
    let options = ExchangeDeclareOptions { durable: true, passive, auto_delete: false, internal: false, nowait: false };
    channel.exchange_declare(exchange.into(), ExchangeKind::Fanout, options, FieldTable::default()).await
}

async fn declare_own_queue(channel: &Channel) -> Result<ShortString, lapin::Error> {
    let mut arguments = FieldTable::default();
    arguments.insert("x-max-length".into(), QUEUE_MAX_MESSAGES.into());
    arguments.insert("x-message-ttl".into(), QUEUE_MESSAGE_TTL_MS.into());
    declare_queue(channel, arguments).await
}
