//! A client for any S3 store. It writes and signs requests, and reads answers. A [`Transport`] moves the bytes.
//!
//! A [`Store`] is an endpoint with a key, and a [`Remote`] is one of its buckets. Callers delete on the word of this client, so
//! an answer that it does not fully understand is an [`Error`], and never an empty result.

mod attributes;
mod document;
mod endpoint;
mod error;
mod listing;
mod remote;
mod store;
#[cfg(test)]
mod tests;
mod transport;

pub use futures_util::future::BoxFuture;

pub use self::attributes::Attributes;
pub use self::endpoint::{Addressing, Endpoint};
pub use self::error::Error;
pub use self::listing::{Cursor, Listed, Page};
pub(crate) use self::remote::VOLUME_HEADER;
pub use self::remote::{At, Remote};
pub use self::store::{Credentials, Store};
pub use self::transport::{Body, Content, Headers, Request, Response, Transport, content_of};
