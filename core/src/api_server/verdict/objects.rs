//! The findings about stored and new objects. They come last, because most of them are left out if a disk explains them.

use alloc::format;
use alloc::string::String;
use core::time::Duration;

use super::Severity::{Critical, Notice, Warning};
use super::{Cause, Judge, counted, sentence};
use crate::api_server::readiness::takes_versions;
use crate::http::refusal::Refusal;
use crate::redundancy::erasure::Code;

/// How long a weak write is reported. Its repair begins at once, and Prometheus looks more often.
const WEAK_FOR: Duration = Duration::from_secs(20);

/// The causes that take a disk out of use.
const OF_DISKS: [Cause; 6] =
    [Cause::DiskFailed, Cause::DiskHangs, Cause::DiskMissing, Cause::DiskUnreachable, Cause::NoInodes, Cause::DiskFull];

const BRING_BACK: &str = "Bring back the disks that are missing or have failed. Do not wipe them. `lode unreadable` lists the affected \
     objects.";

impl Judge<'_> {
    pub(super) fn objects(&mut self) {
        self.writes();
        let lacks_disks = self.has(&OF_DISKS)
            || self.has(&[Cause::DiskSlow])
            || self.obstacle.is_some()
            || self.server.hung_catalog_disk().is_some();
        let capacity = self.server.capacity(self.now);
        if !lacks_disks && capacity.free_bytes < capacity.usable_bytes / 10 {
            self.find(
                Cause::LittleSpace,
                Warning,
                "Less than a tenth of the space for objects is left.",
                "Delete objects, or add a disk.",
            );
        }
        let Some(upkeep) = self.server.upkeep.as_deref() else { return };
        let (audited, coding) = (upkeep.report(&self.server.config).audited, upkeep.coding());
        // A new store has no objects from before the start, and a write that misses a copy is reported by itself.
        if audited.is_none() && !upkeep.began_with_empty_catalog() && !self.has(&[Cause::Starting]) {
            let summary = "The server has not yet checked whether all copies and shards exist.";
            let remedy = "It does that after each start, and serves clients meanwhile. `lode status --tasks` shows the progress.";
            self.find(Cause::Unchecked, Notice, summary, remedy);
        }
        let is_current = audited.as_ref().is_some_and(|audited| !audited.is_outdated);
        let tally = audited.map(|audited| audited.tally).unwrap_or_default();
        // A stale catalog still lists versions that were deleted since, so their lack of copies means nothing.
        if tally.without_copy > 0 && !self.has(&[Cause::CatalogStale]) {
            let summary = format!(
                "Some data cannot be read: {} no copy or too few shards on working disks.",
                counted(tally.without_copy, "version or part has", "versions or parts have")
            );
            // A disk that is only silent so far may have them.
            let remedy = match (self.has(&OF_DISKS[..4]) || self.has(&[Cause::DiskSlow]), is_current) {
                (true, _) => BRING_BACK,
                (false, false) => {
                    "This result is from the last copy check; the next one may find the data. `lode unreadable` \
                     checks now."
                }
                (false, true) => {
                    "`lode unreadable` lists the affected objects. Upload them again from a backup, or delete the listed \
                     versions. If the catalog was just restored, recover it first: see backup.md."
                }
            };
            self.find(Cause::ObjectsUnreadable, Critical, &summary, remedy);
        } else if !self.is_starting() && self.has(&OF_DISKS[..4]) && self.server.lack_of_copies().is_some() {
            self.find(
                Cause::ObjectsUnreadable,
                Critical,
                "More disks are unavailable than the redundancy setting tolerates.",
                BRING_BACK,
            );
        }
        let lack_room = coding.tally.filter(|_| is_current).map_or(0, |tally| tally.lack_room);
        if !lacks_disks {
            self.too_few_disks(lack_room);
        }
        if let Some(shortfall) = self.server.shortfall(self.now) {
            self.find(Cause::WeakWrites, Warning, "New objects get fewer copies than usual.", &sentence(&shortfall));
        } else if upkeep.state.weak_write.is_some_and(|at| self.now < at + WEAK_FOR) {
            let summary =
                "New objects were acknowledged with fewer copies or shards than the redundancy setting requires.";
            self.find(
                Cause::WeakWrites,
                Warning,
                summary,
                "Too few disks stored them in time. The missing copies or shards are created once enough disks are \
                 available.",
            );
        }
        if tally.short == 0 && coding.conversion.is_some_and(|conversion| conversion.left.blobs > 0) {
            self.find(
                Cause::Converting,
                Notice,
                "Objects are being converted.",
                "They remain readable while they change to the new redundancy setting. Leave all disks running.",
            );
        } else if upkeep.backlog().blobs > 0 || upkeep.has_unchecked_loss() {
            self.find(Cause::Repairing, Notice, "Missing copies are being replaced.", "Leave all disks running.");
        } else if tally.short > tally.without_copy && !lacks_disks && !self.has(&[Cause::TooFewDisks]) {
            let remedy = if !is_current {
                "They may be back already. Leave all disks running until the next copy check finishes."
            } else if self.is_a_disk_tight() {
                "If this notice persists, no disk has room for them: add a disk."
            } else {
                "Leave all disks running. If this notice persists, check that enough disks have room for the largest objects, \
                 and look for errors in `lode status --tasks`."
            };
            self.find(Cause::Repairing, Notice, "Some copies were missing at the last count.", remedy);
        } else if upkeep.is_count_older_than_loss() {
            let summary =
                "A disk was replaced or forgotten, and the server has not yet confirmed that its data is rebuilt.";
            self.find(Cause::Repairing, Notice, summary, "Leave all disks running until the next copy check finishes.");
        }
    }

    fn writes(&mut self) {
        let remedy = match &self.obstacle {
            None | Some(Refusal::StaleCatalog | Refusal::LostCatalog) => return,
            Some(_) if self.is_starting() => {
                return self.find(
                    Cause::Starting,
                    Notice,
                    "The server is starting.",
                    "It is waiting for its disks and checking its catalog.",
                );
            }
            Some(_) if self.has(&[Cause::NotJoined]) => return,
            Some(_) if self.findings.iter().any(|finding| finding.severity == Critical) => {
                "The cause is named above.".into()
            }
            Some(reason) => sentence(reason),
        };
        self.find(Cause::WritesRefused, Critical, "New objects are refused.", &remedy);
    }

    /// Whether a lack of space can explain missing copies. A count may also be from a time when a disk hung.
    fn is_a_disk_tight(&self) -> bool {
        let mut details = self.server.membership.members().filter_map(|(_, member)| member.details());
        details.any(|disk| disk.space.free_bytes < disk.space.total_bytes / 10)
    }

    /// All disks work. `lack_room` counts the blobs that cannot get their form.
    fn too_few_disks(&mut self, lack_room: u64) {
        let disks = self.server.membership.members().filter(|(_, member)| takes_versions(member)).count();
        let copies = self.server.copies().among(disks);
        let narrower = |setting: String| {
            format!(
                "Add a disk, or run `lode redundancy set {setting}`. `lode redundancy` shows if buckets have settings of their own."
            )
        };
        let (summary, remedy) = match self.server.shard_shortfall(self.now) {
            Some(shortfall) => (
                sentence(&shortfall),
                narrower(Code::for_disks(disks).map_or_else(|| format!("{disks}"), |code| format!("{code}"))),
            ),
            None if disks < copies => (
                format!("Only {disks} disks are available for the {copies} copies of each object."),
                narrower(format!("{disks}")),
            ),
            None if lack_room > 0 && self.is_a_disk_tight() => (
                format!("Too few disks have room for {}.", counted(lack_room, "version or part", "versions or parts")),
                "Delete objects, or add a disk.".into(),
            ),
            None => return,
        };
        self.find(Cause::TooFewDisks, Warning, &summary, &remedy);
    }
}
