//! The messages on the bus. Their bodies are exactly what the seed writes and reads (core/docs/seed.md §2). Lode adds
//! headers, which the seed ignores.
//!
//! | header | on | value |
//! |---|---|---|
//! | `lode-incarnation` | heartbeat, answer | the sender's [`Incarnation`](crate::base::id::Incarnation) |
//! | `lode-free-bytes` | heartbeat | free disk space, decimal |
//! | `lode-total-bytes` | heartbeat | size of the file system, decimal |
//! | `lode-accepts-writes` | heartbeat | `yes` or `no` |
//! | `lode-zone` | heartbeat | the sender's zone; missing if none is configured |
//! | `lode-machine` | heartbeat | the sender's [machine](crate::redundancy::placement::hardware); missing if it is not known |
//! | `lode-device` | heartbeat | its disk within that machine; missing if it is not known |
//! | `lode-endpoint` | heartbeat | only if the body is the id of a disk: the host and port at which it is reached |
//! | `lode-folder` | heartbeat | the [folder](FolderName) of that disk, percent-encoded |
//! | `lode-draining` | heartbeat | `yes` if the sender is being drained; otherwise `no` or missing |
//! | `lode-damaged-blobs` | heartbeat | damaged blobs that are not yet replaced, decimal; missing if there are none |
//! | `lode-dead-bytes` | heartbeat | what compaction has yet to give back, decimal; missing if there is nothing |
//! | `lode-kept-free-bytes` | heartbeat | the free space that no object may take, decimal; missing from earlier releases |
//! | `lode-disk` | heartbeat | `stuck` or `broken` if the sender's disk is ([`DiskFault`]); otherwise missing |
//! | `lode-open` | heartbeat | `yes` or `without-catalogs` if the sender needs no cluster key ([`Openness`]); may be missing |
//! | `lode-certificate-expires` | heartbeat | when the sender's TLS certificate expires, in ms since 1970; missing unless that is soon |
//! | `lode-software` | heartbeat | the sender's [`SoftwareVersion`] |
//! | `lode-negative-answers` | query | `yes` if the sender understands negative answers; otherwise `no` or missing |
//! | `lode-wants-heartbeats` | hello | `yes`: asks every data server for a heartbeat, and locates nothing |
//! | `lode-held` | answer | `yes` or missing: the sender has the object; `no`: it does not |
//! | `lode-size-bytes` | positive answer | the size of the object, decimal; may be missing |
//! | `lode-checksum` | positive answer | its [`Checksum`](crate::base::checksum::Checksum); may be missing |
//! | `lode-address` | negative answer | the address of the sender |
//! | `lode-beat` | heartbeat | with a [cluster key](crate::cluster::cluster_key): its number in this incarnation |
//! | `lode-mac` | all | proves that the sender knows the cluster key; see [`seal`] |
//!
//! Unknown headers are ignored, so that newer versions can add some. A heartbeat comes from the seed if it has none of
//! the five headers for incarnation, space, writes and software. If it has some of them, it must have all five.
//!
//! A negative answer has the body `""`. The seed reads this as "no address", which is its way to say "not found". A
//! server sends negative answers only to servers that say that they understand them.

mod error;
mod header;
mod heartbeat;
mod hello;
mod locate;
mod openness;
mod owner;
pub mod seal;
mod text;
mod warnings;
mod whereabouts;

pub use error::WireError;
pub use heartbeat::{DiskFault, Heartbeat, HeartbeatDetails, SoftwareVersion};
pub use hello::Hello;
pub use locate::{Answerer, Echo, Held, LocateAnswer, LocateQuery, ReceivedQuery};
pub use openness::Openness;
#[doc(hidden)]
pub use owner::{DiskOwner, OwnerId};
pub use text::{MAX_TEXT_BYTES, TextError, decode_text, encode_text};
pub(crate) use warnings::Warnings;
pub use whereabouts::{FolderName, Whereabouts};
