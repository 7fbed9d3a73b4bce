//! HTTP/1.1 server and client. This layer stands between the network and `http-types`/`async-h1`, which are not safe to
//! expose to a network directly.
//!
//! This floor uses `base` and `tls`.
//!
//! Bytes from a peer first pass our own bounded framing ([`head`], [`body`], [`deadline`]) before any other code sees
//! them.

pub mod body;
mod characters;
pub mod chunked;
pub mod client;
pub mod cluster_key;
pub mod deadline;
pub mod head;
pub(crate) mod proxies;
pub mod server;
mod stream;
