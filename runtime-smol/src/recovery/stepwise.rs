//! The deprecated way to mend a catalog, step by step. Lode itself uses a [`Recoverer`](super::Recoverer).
//!
//! This way needs memory for every blob, and takes only tags and locks from
//! the change log. An existing catalog does not learn of removals in that way, and is refused if it lacks a shared blob.
//!
//! There are three steps, which can also be used separately. [`find`] reads what all data servers hold. The core turns
//! that into versions ([`Rebuild::finish`](lode_core::catalog::rebuild::Rebuild::finish)). [`put_back`] writes the
//! versions to a new catalog. Nothing may be written to the cluster in the meantime, so stop its API servers first.
//! Everything found is kept in memory, which takes some 500 bytes per blob. [`read_settings`](super::read_settings) reads the access keys and the
//! settings of buckets, which can then be [imported](crate::catalog::settings::import).
//!
//! If a catalog exists but is stale, because it was restored from a backup, it is brought up to date instead:
//! [`compare`] determines what it lacks, and [`reconcile`] restores that.
//!
//! Interrupting a rebuild does no harm. API servers clean up unknown blobs only if the catalog has registered their
//! uploader, and registering the uploaders is the very last step.
//!
//! If a data server was left out or forgotten, nothing on it is lost. The catalog records which servers were read
//! ([`note_reading`](super::note_reading)). The contents of the others are kept, and API servers check whether the catalog lacks any of
//! them.

#![allow(deprecated, reason = "this module offers and tests the older way")]

mod amend;
mod difference;
mod locks;
mod put_back;
mod reconcile;
#[cfg(test)]
#[allow(clippy::wildcard_enum_match_arm, reason = "a test names the one answer that it expects")]
mod tests;

pub use self::amend::{Found, find};
pub use self::difference::{Difference, Renumbered, compare, retentions, uploaders};
pub use self::put_back::{Scope, put_back};
pub use self::reconcile::reconcile;
