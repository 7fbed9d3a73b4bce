//! The message bus as the core sees it: messages with the few properties that the protocol needs, without AMQP frames
//! and sockets.

mod headers;

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

pub use self::headers::Headers;
use crate::base::id::OperationId;

/// The name of a reply queue, as the broker assigned it. It has at most 255 bytes of UTF-8 (an AMQP short string) and
/// is cheap to clone.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReplyTo(Arc<str>);

impl ReplyTo {
    /// The maximum length that AMQP 0-9-1 allows, in bytes.
    pub const MAX_BYTES: usize = 255;

    /// Makes a reply queue name; `None` if it is empty or longer than [`ReplyTo::MAX_BYTES`].
    #[must_use]
    pub fn new(name: String) -> Option<Self> {
        (!name.is_empty() && name.len() <= Self::MAX_BYTES).then(|| Self(name.into()))
    }

    /// The name of the queue.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// A message, received or to be sent. Data from outside is not parsed yet.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BusMessage {
    /// Where to send an answer. For our own queries, the driver fills this in, because only the driver knows its
    /// queues.
    pub reply_to: Option<ReplyTo>,
    /// The `correlation_id` property. An answer carries that of its query, so the text is shared.
    pub correlation_id: Option<Arc<str>>,
    /// The headers with string or integer values, as text. The driver omits all others.
    pub headers: Headers,
    pub body: Vec<u8>,
}

/// The queue on which the answers to a query arrive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReplyRoute {
    /// One queue for all queries. The `correlation_id` tells which query an answer belongs to.
    Shared,
    /// A queue for this query only. Answers from the seed's data servers carry no `correlation_id`, so only the queue
    /// identifies the query (core/docs/seed.md §2).
    Private(OperationId),
}

/// What a server wants done on the bus. None of these commands has a completion. A message may be lost at any time, and
/// the machines are built for that.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BusCommand {
    /// Publish the message on the exchange `apiServers`.
    Heartbeat(BusMessage),
    /// Publish the message on the exchange `dataServers`. A private reply queue must be declared and consumed before
    /// that.
    Query {
        /// Where the answers arrive.
        route: ReplyRoute,
        /// The message, without `reply_to`.
        message: BusMessage,
    },
    /// Delete the private queue of this query, which has ended.
    CloseRoute(OperationId),
    /// Publish the message on the default exchange, with `to` as the routing key.
    Answer {
        /// The reply queue from the query.
        to: ReplyTo,
        message: BusMessage,
    },
}

/// Events from the bus. A message may go to many servers, so it is shared.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BusEvent {
    /// The bus is connected, and all queues of this server are bound and consumed.
    Up,
    /// The bus can no longer be used: the connection is lost, or the broker accepts no messages. This comes once after
    /// each `Up`. Messages published shortly before may be lost.
    Down,
    /// A message from the exchange `apiServers`.
    Heartbeat(Arc<BusMessage>),
    /// A message from the exchange `dataServers`.
    Query(Arc<BusMessage>),
    /// A message on one of our reply queues.
    Answer {
        /// The queue on which it arrived.
        route: ReplyRoute,
        message: Arc<BusMessage>,
    },
    /// A query on this route has just been published. This event is optional. A driver that sends it must do so for
    /// each query with a private route, and for the first message on the shared route. Without it, a query counts as
    /// published at the time when the machine requested it.
    QuerySent(ReplyRoute),
}
