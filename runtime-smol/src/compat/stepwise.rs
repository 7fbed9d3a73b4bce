//! The deprecated way to recover a catalog, step by step. Lode itself uses a [`Recoverer`](crate::recovery::Recoverer).
//!
//! This way keeps everything that it finds in memory, which takes some 500 bytes per blob. It takes only tags and locks from the
//! change log. An existing catalog does not learn of removals in this way, and is refused if it lacks a shared blob.
//!
//! There are three steps, which can also be used separately. Nothing may be written to the cluster in the meantime, so stop its API
//! servers first.
//!
//! 1. [`find`] reads what all data servers hold.
//! 2. [`Rebuild::finish`](lode_core::catalog::rebuild::Rebuild::finish) turns that into versions.
//! 3. [`put_back`] writes the versions to a new catalog. If a catalog exists but is stale, because it was restored from a backup,
//!    [`compare`] determines what it lacks instead, and [`reconcile`] restores that.
//!
//! [`read_settings`](crate::recovery::read_settings) reads the access keys and the settings of buckets, which can then be
//! [imported](crate::catalog::settings::import).
//!
//! Interrupting a rebuild does no harm. API servers clean up unknown blobs only if the catalog has registered their
//! uploader, and registering the uploaders is the very last step.
//!
//! If a data server was left out or forgotten, nothing on it is lost. The catalog records which servers were read
//! ([`note_reading`](crate::recovery::note_reading)). The contents of the others are kept, and API servers check whether the catalog
//! lacks any of them.
//!
//! # Why this is a separate implementation
//!
//! Each step hands its result to the caller, who may inspect or change it, and the next step must act on exactly what it is given.
//! The [current recovery](lode_core::recovery) has no such results: it decides one key at a time, from the copies and the change log,
//! which the last step has no means to read. Only [`find`] can use it, to apply the change log.

#![allow(deprecated, reason = "this module offers and tests the older way")]

mod buckets;
mod difference;
mod find;
mod locks;
mod put_back;
mod reconcile;
mod requests;
#[cfg(test)]
#[allow(clippy::wildcard_enum_match_arm, reason = "a test names the one answer that it expects")]
mod tests;

pub use self::difference::{Difference, Renumbered, compare, retentions, uploaders};
pub use self::find::{Found, find};
pub use self::put_back::{Scope, put_back};
pub use self::reconcile::reconcile;
