//! The HTTP/1.1 server. [`serve`] accepts connections, and a [`Handler`] answers one [`Exchange`] after the other.
//!
//! How the server treats clients:
//!
//! - The requests of a connection are served one after the other, in order, even if they are pipelined.
//! - An invalid request is answered with 400, 408, 411, 413, 414, 417, 431, 501 or 505 and a sentence in JSON, and the
//!   connection closes. This includes a non-ASCII value in a header that Lode reads or stores, because dropping it
//!   could lose metadata. Other headers with non-ASCII values are kept apart: see [`Exchange::headers_beyond_ascii`].
//! - HTTP/1.0 is supported, but the connection always closes after the answer, even if the client asks to keep it open.
//! - If a handler panics or does not answer, its client gets a 500 and loses its connection. Other clients are not
//!   affected.
//! - If an answer breaks off, the connection is reset, so the client cannot mistake it for a complete one.

mod accept;
mod answered;
mod connection;
mod crowd;
mod exchange;
mod greeting;
mod head_copy;
mod interrupt;
mod limits;
mod refusal;
mod request;
mod request_error;
mod respond_error;
mod response;
mod session;
mod spelling;
mod target;
#[cfg(test)]
mod tests;
mod turn;
mod writer;

pub use accept::serve;
pub(crate) use accept::{serve_fairly, serve_tls};
pub use answered::{Answered, ErrorSaid};
pub(crate) use answered::{NamedObject, Noted, Operation, Outcome};
pub(crate) use crowd::Crowd;
pub use exchange::Exchange;
pub(crate) use head_copy::HeadCopy;
pub(crate) use interrupt::{Cause, Interrupt};
pub use limits::Limits;
#[doc(hidden)]
pub use refusal::ErrorBody;
pub use request::RequestHead;
pub use request_error::RequestError;
pub use respond_error::RespondError;
pub(crate) use response::REQUEST_ID;
pub use response::{HeadRefused, ResponseHead};
pub use target::Target;
pub use writer::BodyWriter;

/// Answers requests. Closures `Fn(Exchange) -> impl Future<Output = ()>` are handlers too.
pub trait Handler: Send + Sync + 'static {
    /// Whether a request with an unknown `Expect` is served. Otherwise it gets 417. RFC 9110 §10.1.1 allows both.
    const IGNORES_UNKNOWN_EXPECT: bool = false;

    /// Answers one request. The next request on the same connection waits until this method has returned and the
    /// exchange (or the writer that it became) is dropped.
    fn handle(&self, exchange: Exchange) -> impl Future<Output = ()> + Send;

    /// Called after each request with its outcome, including requests that the server has answered itself. Must return
    /// quickly.
    fn answered(&self, _answered: &Answered<'_>) {}
}

impl<F, Answering> Handler for F
where
    F: Fn(Exchange) -> Answering + Send + Sync + 'static,
    Answering: Future<Output = ()> + Send,
{
    fn handle(&self, exchange: Exchange) -> impl Future<Output = ()> + Send {
        self(exchange)
    }
}
