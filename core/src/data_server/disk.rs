//! How a data server reacts to the state of its disk.
//!
//! | state   | measured: room | no room (measured or in a write) | a write or sync fails, or the folder is unusable |
//! |---------|----------------|----------------------------------|--------------------------------------------------|
//! | healthy | healthy        | → full                           | → failing                                        |
//! | full    | → healthy      | full                             | → failing                                        |
//! | failing | failing        | failing                          | failing                                          |
//!
//! The folder is unusable if it was unmounted, moved or removed, or if none of its files can be read. Measuring the
//! free space detects this, too.
//!
//! A change is reported in a heartbeat at once. A disk that failed once is not trusted again before a restart. Clients
//! that want to write get its first error message.
//!
//! A disk that does not respond at all is stuck ([`watchdog`](super::watchdog)), whatever its state was before.
//!
//! If one file cannot be read, but others can, the disk is not at fault ([`unreadable`](super::unreadable)). Then the
//! blob in that file is damaged.

use alloc::borrow::ToOwned as _;
use alloc::format;
use alloc::string::{String, ToString as _};

use super::messages::{DataEffect, DiskFailure};
use super::receiving::refusal_of;
use super::{DataServer, Disk, refuse};
use crate::base::id::{OperationId, RequestId};
use crate::base::machine::Effects;
use crate::base::time::Instant;
use crate::cluster::wire::DiskFault;
use crate::http::refusal::Refusal;
use crate::object::BlobId;
use crate::redundancy::space::Space;

impl DataServer {
    /// Why the server accepts no objects now, as a sentence for people; `None` if it accepts them.
    #[must_use]
    pub fn unready_reason(&self) -> Option<String> {
        if self.draining {
            return Some(Refusal::Draining.to_string());
        }
        match self.disk {
            Disk::Healthy | Disk::Full if self.watchdog.stuck_since().is_some() => Some(
                "the disk of this data server does not respond; the kernel log (`dmesg`) may show the cause".to_owned(),
            ),
            Disk::Healthy => None,
            Disk::Full if self.lacks_inodes => {
                Some("the disk of this data server has no free inodes: delete files or large objects".to_owned())
            }
            Disk::Full => Some(format!(
                "the disk of this data server is full: {} bytes are free, but {} must stay free; delete objects, or \
                 use a larger disk",
                self.space.free_bytes, self.config.reserve_bytes
            )),
            Disk::Failing => Some(format!(
                "the disk of this data server has failed: {}",
                self.told_trouble().unwrap_or_else(|| "see the log of the data server".to_owned())
            )),
        }
    }

    /// What is wrong with the disk, if it is unusable.
    #[must_use]
    pub fn disk_trouble(&self) -> Option<DiskFault> {
        match self.disk {
            _ if self.watchdog.stuck_since().is_some() => Some(DiskFault::Stuck),
            Disk::Failing => Some(DiskFault::Broken),
            Disk::Healthy | Disk::Full => None,
        }
    }

    /// If the server refuses because its disk has failed, adds the disk's error message to the refusal.
    pub(super) fn with_trouble(&self, refusal: Refusal) -> Refusal {
        match (self.disk, self.told_trouble()) {
            (Disk::Failing, Some(reason)) if !self.draining => Refusal::DiskFailed { reason },
            (Disk::Healthy | Disk::Full | Disk::Failing, _) => refusal,
        }
    }

    fn told_trouble(&self) -> Option<String> {
        self.trouble.as_ref().map(|error| format!("{error}; it accepts no new objects until it is restarted"))
    }

    pub(super) fn space_measured(
        &mut self,
        now: Instant,
        measurement: OperationId,
        outcome: Result<Space, DiskFailure>,
    ) {
        if self.measuring.take_if(|id| *id == measurement).is_none() {
            return;
        }
        let accepted_before = self.accepts_writes();
        match outcome {
            Ok(space) => self.judge_space(space),
            Err(failure) => self.note_disk_failure(now, None, &failure),
        }
        if self.accepts_writes() != accepted_before {
            self.heartbeat.hurry(now);
        }
    }

    pub(super) fn judge_space(&mut self, space: Space) {
        self.space = space;
        let has_room = space.free_bytes >= self.config.reserve_bytes;
        self.disk = match self.disk {
            Disk::Failing => Disk::Failing,
            Disk::Healthy | Disk::Full if has_room => Disk::Healthy,
            Disk::Healthy | Disk::Full => Disk::Full,
        };
    }

    /// Refuses the request because of a disk failure, and records the failure. `blob` is the blob that the request was
    /// about, if it was one.
    pub(super) fn disk_failed(
        &mut self,
        now: Instant,
        request: RequestId,
        blob: Option<BlobId>,
        failure: &DiskFailure,
        effects: &mut Effects<DataEffect>,
    ) {
        self.note_disk_failure(now, blob, failure);
        refuse(request, refusal_of(failure), effects);
    }

    pub(super) fn found_damaged(&mut self, blob: Option<BlobId>) {
        self.counters.corrupt_blobs += 1;
        if let Some(blob) = blob {
            self.damaged.found(blob);
        }
    }

    pub(super) fn note_disk_failure(&mut self, now: Instant, blob: Option<BlobId>, failure: &DiskFailure) {
        let worse = match failure {
            DiskFailure::Full if self.disk != Disk::Failing => Disk::Full,
            DiskFailure::Full => Disk::Failing,
            DiskFailure::Write { reason } => {
                self.trouble.get_or_insert_with(|| reason.clone());
                Disk::Failing
            }
            DiskFailure::Corrupt { .. } => return self.found_damaged(blob),
            DiskFailure::Read { .. } => return,
        };
        if self.disk != worse {
            self.disk = worse;
            self.heartbeat.hurry(now);
        }
    }
}
