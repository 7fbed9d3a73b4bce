//! The states of an upload on the disk: one temporary file that is either committed or discarded, never both.

use lode_core::base::checksum::Checksum;

/// Where the body of a PUT is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Upload {
    /// Being received.
    Receiving,
    /// Completely in a temporary file.
    Received { size_bytes: u64, checksum: Checksum },
    /// Being made durable.
    Committing { size_bytes: u64, checksum: Checksum },
    /// Durable.
    Committed { size_bytes: u64, checksum: Checksum },
    /// Nothing is left of it.
    Gone,
}

impl Upload {
    /// The state machine requests a commit.
    pub(super) fn commit(&mut self) {
        let Self::Received { size_bytes, checksum } = *self else { panic!("nothing to be committed: {self:?}") };
        *self = Self::Committing { size_bytes, checksum };
    }

    /// The state machine discards the upload.
    pub(super) fn discard(&mut self) {
        assert!(matches!(self, Self::Received { .. }), "nothing to be discarded: {self:?}");
        *self = Self::Gone;
    }

    /// The disk has committed the upload, or has failed to. After a failure nothing is left.
    pub(super) fn committed(&mut self, is_durable: bool) {
        let Self::Committing { size_bytes, checksum } = *self else { panic!("nobody wanted a commit: {self:?}") };
        *self = if is_durable { Self::Committed { size_bytes, checksum } } else { Self::Gone };
    }
}
