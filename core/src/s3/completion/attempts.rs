//! Superseded: how a request finds out, without help from the catalog, whether an earlier one has completed its upload.

#![allow(deprecated, reason = "these items use each other")]

use crate::catalog::VersionRecord;
use crate::object::{Properties, Version};
use crate::s3::kept;

/// The most attempts of one request while other clients write to the same object.
#[deprecated(note = "the catalog completes an upload in the transaction of its commit")]
pub const MAX_ATTEMPTS: usize = 32;

/// What one request knows from its earlier attempts. The catalog must have refused the object of each.
#[derive(Debug, Clone, Copy, Default)]
#[deprecated(note = "the catalog completes an upload in the transaction of its commit")]
pub struct Attempts {
    /// The version of the upload up to which only this request has tried to complete it.
    alone_until: Option<Version>,
}

/// When it is an upload's turn to become a version of its object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[deprecated(note = "the catalog completes an upload in the transaction of its commit")]
pub enum Turn {
    /// Now: no other request has tried to complete the upload.
    First,
    /// Now: nobody has written to the object since the first attempt.
    Again,
    /// Other clients have written to the object since the first attempt.
    Overtaken {
        /// By how much the number of the latest version has grown.
        by: u64,
    },
}

impl Attempts {
    /// Returns the turn, and the number to record with [`with_upload_base`](kept::with_upload_base). `begun` and `version`
    /// are those of the upload. They must be read after `latest`, the latest version of the object.
    #[must_use]
    pub fn turn(&self, begun: &Properties, version: Version, latest: Option<&VersionRecord>) -> (Turn, u64) {
        let latest = latest.map_or(0, |record| record.version.number());
        match kept::upload_base(begun).filter(|_| self.alone_until != Some(version)) {
            None => (Turn::First, latest),
            Some(base) if latest <= base => (Turn::Again, base),
            Some(base) => (Turn::Overtaken { by: latest - base }, base),
        }
    }

    /// The attempt with this turn has read one version of the upload, and recorded the number in another.
    pub fn recorded(&mut self, turn: Turn, read: Version, written: Version) {
        self.alone_until = (turn == Turn::First && written.number() == read.number() + 1).then_some(written);
    }
}
