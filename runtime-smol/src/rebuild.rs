//! Reads data servers and compares them with a catalog. [`recovery`](crate::recovery) mends a catalog with that.
//!
//! The older way to mend one, step by step, is superseded: it needs memory for every blob, and takes only tags and locks from
//! the change log. An existing catalog does not learn of removals in that way, and is refused if it lacks a shared blob.
//!
//! There are three steps, which can also be used separately. [`find`] reads what all data servers hold. The core turns
//! that into versions ([`Rebuild::finish`](lode_core::catalog::rebuild::Rebuild::finish)). [`put_back`] writes the
//! versions to a new catalog. Nothing may be written to the cluster in the meantime, so stop its API servers first.
//! Everything found is kept in memory, which takes some 500 bytes per blob. [`read_settings`] reads the access keys and the
//! settings of buckets, which can then be [imported](crate::settings::import).
//!
//! If a catalog exists but is stale, because it was restored from a backup, it is brought up to date instead:
//! [`compare`] determines what it lacks, and [`reconcile`] restores that.
//!
//! Interrupting a rebuild does no harm. API servers clean up unknown blobs only if the catalog has registered their
//! uploader, and registering the uploaders is the very last step.
//!
//! If a data server was left out or forgotten, nothing on it is lost. The catalog records which servers were read
//! ([`note_reading`]). The contents of the others are kept, and API servers check whether the catalog lacks any of
//! them.

#![allow(deprecated, reason = "this module offers and tests the older way")]

mod amend;
mod difference;
mod error;
mod find;
mod former;
mod lineage;
mod locks;
mod put_back;
mod reconcile;
mod settings;
#[cfg(test)]
#[allow(clippy::wildcard_enum_match_arm, reason = "a test names the one answer that it expects")]
mod tests;

pub use self::difference::{Difference, Renumbered, compare, retentions, uploaders};
pub use self::error::ReconcileError;
pub use self::find::{AskError, Found, find};
pub(crate) use self::find::{read_blob, read_copies};
pub(crate) use self::former::tell_current;
pub use self::former::{recollection, tell_former};
pub use self::lineage::{Lineage, lineage, tell_successor};
pub use self::put_back::{PutBackError, Scope, assert_new, put_back};
pub use self::reconcile::{
    accept, declare_stale, former_ids, hold_pieces, is_any_unread, known_servers, memory, memory_of_some, note_reading,
    owner_of_new_disks, reconcile, share_disks, standing, start_afresh,
};
pub use self::settings::{ReadSettingsError, later_settings, read_settings, read_settings_with};
