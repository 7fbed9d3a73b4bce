//! The message bus, on which the servers of a cluster send each other short messages.
//!
//! This floor may use those up to `http`.
//!
//! A server connects to a [`Bus`] in a certain role. It gets a [`BusLink`] for sending, and a future that does the work
//! and must be spawned. Incoming messages go to the server's [`EventSink`]. There are two implementations:
//! [`EmbeddedBus`] works inside one process, and [`RabbitBus`] uses a RabbitMQ broker. Servers cannot tell them apart.
//!
//! The bus only carries messages; the core parses their bodies and headers. The bus is never the source of truth: any
//! message may be lost, delayed or duplicated.

mod backoff;
mod embedded;
mod limits;
mod link;
mod rabbit;

use futures::future::BoxFuture;

pub use embedded::EmbeddedBus;
pub use limits::{MAX_BODY_BYTES, MAX_HEADERS_BYTES, MAX_PRIVATE_ROUTES};
pub use link::{BusLink, DroppedMessages, EventSink};
pub(crate) use rabbit::EventPublisher;
pub use rabbit::{BusUrl, BusUrlError, RabbitBus};

/// The exchange for heartbeats.
pub const HEARTBEAT_EXCHANGE: &str = "apiServers";

/// The exchange for queries that locate objects.
pub const QUERY_EXCHANGE: &str = "dataServers";

/// A server's role in the cluster, which determines the messages that it receives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// An API server. It receives heartbeats from [`HEARTBEAT_EXCHANGE`].
    Api,
    /// A data server. It receives queries from [`QUERY_EXCHANGE`].
    Data,
}

/// A message bus that servers can connect to.
pub trait Bus: Send + Sync + 'static {
    /// Creates a link for a server with this role. Nothing happens until the future is polled. The future never fails.
    /// It ends only after [`BusLink::shutdown`] was called or the last clone of the link was dropped. Dropping the
    /// future disconnects the link immediately.
    ///
    /// An unreachable bus is not an error: the link retries until it is connected, and then reports [`BusEvent::Up`]. A
    /// process that creates one link has one connection to the broker, whatever the load.
    ///
    /// [`BusEvent::Up`]: lode_core::cluster::bus::BusEvent::Up
    fn connect(&self, role: Role, events: EventSink) -> (BusLink, BoxFuture<'static, ()>);
}
