//! Event targets: the webhooks and AMQP brokers that receive bucket notifications, and the store's credentials for them.
//!
//! Only administrators and the operator's environment variables define targets. A bucket's notification rules merely choose among
//! them.
//!
//! [Replicas](super::replica) are stored under a [`TargetId`] too, but have their own settings.

mod id;
mod progress;
mod send_error;
mod settings;
mod variables;

use alloc::string::String;
use core::fmt;

use serde_json::Value;

pub use self::id::TargetId;
pub use self::progress::{Gap, Progress};
pub use self::send_error::{SendError, SendErrorKind};
use crate::auth::openid::WebUrl;

/// How many events may wait for a target, unless its settings say otherwise.
pub const DEFAULT_QUEUE_LIMIT: u64 = 100_000;
pub(super) const MAX_QUEUE_LIMIT: u64 = 1_000_000;

/// A server that receives events. `Debug` prints no secrets.
#[derive(Clone, PartialEq, Eq)]
pub struct Target {
    pub id: TargetId,
    pub endpoint: Endpoint,
    /// The scheme, host and port, which are safe to show. The rest of a URL may be secret.
    pub address: String,
    /// If more events than this are waiting, the oldest are dropped.
    pub queue_limit: u64,
    /// The argument of [`new`](Self::new), including its secrets. This is what the catalog stores.
    pub(super) settings: Value,
}

/// Where and how events are sent.
#[derive(Clone, PartialEq, Eq)]
pub enum Endpoint {
    Webhook {
        url: WebUrl,
        /// The value of the header `Authorization`.
        authorization: Option<String>,
    },
    Amqp(Exchange),
}

/// An AMQP 0-9-1 exchange. All strings except the URL have at most 255 bytes.
///
/// `kind`, `is_durable` and `is_auto_deleted` matter only if Lode has to declare the exchange.
#[derive(Clone, PartialEq, Eq)]
pub struct Exchange {
    /// The broker's URL, including the user and password.
    pub url: String,
    pub name: String,
    pub routing_key: String,
    /// The exchange type, such as `fanout`.
    pub kind: String,
    pub is_durable: bool,
    pub is_auto_deleted: bool,
    /// Whether an event counts as delivered even though a queue has rejected it.
    pub skips_full_queues: bool,
}

impl fmt::Debug for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Target({} at {})", self.id, self.address)
    }
}
