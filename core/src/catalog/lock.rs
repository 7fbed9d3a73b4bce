//! S3 Object Lock: a version that is locked cannot be removed.
//!
//! A version can have a *retention*, which ends at a certain time, and a *legal hold*, which stays until somebody lifts
//! it. Both are [properties](Properties) of the version, so its copies on the data servers have them too:
//!
//! | property | value |
//! |---|---|
//! | `s3-retention` | `GOVERNANCE` or `COMPLIANCE`, a space, and the end. The end is either in seconds since 1970, or `+` and the seconds after the version was written. An empty value means that the retention was removed. |
//! | `s3-legal-hold` | `ON` or `OFF` |
//!
//! A value that this release cannot read counts as a lock without an end.
//!
//! | what wants to remove a version | no lock, or it has ended | governance | compliance or legal hold |
//! |---|---|---|---|
//! | a client that may bypass governance | removed | removed | refused |
//! | any other client | removed | refused | refused |
//! | lifecycle rules, limits for old versions, writes that replace the version `null` | removed | stays | stays |
//!
//! The catalog decides this in the transaction that would remove the version, by its own clock. Lode's hidden buckets have no
//! locks: there, the same properties belong to unfinished uploads and to notes.
//!
//! A bucket must have locks [enabled](BucketLock) before its versions can be locked. From then on, it always keeps versions.
//!
//! # After a catalog is lost
//!
//! A lock can be changed after its version was written, but the data servers do not change what they have stored. So each change
//! goes into the [change log](super::changes). Earlier releases stored an empty object instead, the [note](note_path) about the
//! version, which [`apply_notes`] reads.
//!
//! While a catalog may lack objects ([`HoldPieces`](super::CatalogRequest::HoldPieces)), it may lack such changes too. So it then
//! removes no objects at all from buckets with locks.

mod buckets;
pub(super) mod configuration;
mod notes;
pub(super) mod request;
pub(super) mod version;

pub(crate) use self::buckets::apply_defaults;
pub use self::buckets::{BucketNote, buckets_in, notes_in};
pub(crate) use self::configuration::SETTING;
pub use self::configuration::{BucketLock, DefaultRetention, LockPeriod, day, keeps_versions, with_default};
pub(crate) use self::notes::version_of_note;
pub use self::notes::{apply_notes, is_lost_with, note_of, note_path, noted, noted_until, notes_about};
pub use self::request::LockRequest;
pub use self::version::{
    Lock, LockChange, LockEnd, LockMode, LockRetention, ParseLockError, is_in, is_property, kept_until, of_version,
};
use super::interface::{Answer, VersionAnswer};
use crate::base::time::WallTime;
use crate::object::Properties;

impl LockChange {
    /// The properties of a version after this change. `written` is the version's time, and `bypasses` says whether the client may
    /// weaken a retention in governance mode.
    ///
    /// # Errors
    /// The answer of the catalog if it refuses the change: `Locked` or `TooLong`.
    #[allow(clippy::result_large_err, reason = "the answer is passed on at once")]
    #[doc(hidden)]
    pub fn apply_to(
        self,
        properties: &Properties,
        written: WallTime,
        now: WallTime,
        bypasses: bool,
    ) -> Result<Properties, Answer> {
        if !Lock::from_properties(properties).allows(self, written, now, bypasses) {
            return Err(Answer::Locked);
        }
        let mut changed = properties.clone();
        self.write_to(&mut changed).map_err(|_| Answer::Version(VersionAnswer::TooLong))?;
        Ok(changed)
    }
}

#[cfg(test)]
mod tests;
