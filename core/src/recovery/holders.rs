//! Corrects the catalog's list of holders for blobs that have moved since the backup, or were converted to another redundancy.
//! The change log does not record that, and a reader cannot ask for shards of an erasure coding that it does not know about.
//!
//! Each *entry* in the list names a data server, and for a shard also which shard it has. A *retired* entry no longer counts, and
//! waits for its removal. A blob has moved if an entry that counts was not found, and the blob is elsewhere. In a backup from the
//! middle of a move or a conversion, its new holders may be listed already.
//!
//! | an entry of such a blob that is      | in a stale catalog | in one that is in use         |
//! |--------------------------------------|--------------------|-------------------------------|
//! | found, and not listed                | is added           | is added                      |
//! | found, and retired                   | counts again       | stays: its removal may run    |
//! | listed, and missing on a read server | is removed         | stays: it may be back by now  |

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use super::clue::SEPARATOR;
use super::finding::Finding;
use super::sort_file::corrupt_sort_file;
use super::{Io, PAGE, Recovery, RecoveryError, Survey};
use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::catalog::interface::{BlobRequest, Request};
use crate::catalog::rebuild::FoundCopy;
use crate::catalog::upkeep::RepairStep;
use crate::catalog::{HeldBlob, State};
use crate::object::BlobId;
use crate::redundancy::erasure::{Holder, Shard};

/// How the holders of a blob differ from those in the catalog.
pub(super) struct Moved {
    blob: BlobId,
    /// The entries that were found, but that the catalog does not list, or has retired.
    found: Vec<ServerAddress>,
    /// The listed entries that were not found, although their data servers were read.
    missing: Vec<ServerAddress>,
}

impl Moved {
    /// `None` unless the catalog has the blob, and it has moved.
    /// `read` are the data servers that the recovery has read completely.
    pub(super) fn detect(finding: &Finding, read: &BTreeSet<ServerAddress>) -> Option<Self> {
        let HeldBlob { record, holders, retired, .. } = finding.held.as_ref().or(finding.held_as_kept.as_ref())?;
        let has_right_content = |copy: &&FoundCopy| match &record.state {
            State::Object(stored) => (copy.size_bytes, copy.checksum) == (stored.blob_bytes(), stored.blob_checksum()),
            State::Tombstone => true,
        };
        let is_found = |entry: &ServerAddress| finding.copies.iter().any(|copy| copy.on == *entry);
        let others = finding.copies.iter().filter(|copy| !holders.contains(&copy.on));
        let found: Vec<_> = others.filter(has_right_content).map(|copy| copy.on.clone()).collect();
        let is_missing = |entry: &ServerAddress| !is_found(entry) && read.contains(&Holder::from_entry(entry).server);
        let has_left_a_holder = holders.iter().any(is_missing) || has_lost_a_layout(holders, &finding.copies);
        let is_moved = !found.is_empty() || (has_left_a_holder && finding.is_readable());
        if !is_moved {
            return None;
        }
        let are_all_listed_found = !holders.is_empty() && holders.iter().all(is_found);
        if are_all_listed_found {
            return None;
        }
        Some(Self {
            blob: record.blob,
            found,
            missing: holders.iter().chain(retired).filter(|entry| is_missing(entry)).cloned().collect(),
        })
    }
}

/// Whether nothing at all was found of one listed layout: of the full copies, or of the shards of one erasure coding.
fn has_lost_a_layout(holders: &[ServerAddress], copies: &[FoundCopy]) -> bool {
    let code_of = |entry: &ServerAddress| Holder::from_entry(entry).shard.map(Shard::code);
    holders.iter().any(|entry| copies.iter().all(|copy| code_of(&copy.on) != code_of(entry)))
}

impl Recovery<'_> {
    /// Ends the recovery of a catalog that lacks no commit, and may be in use: it only learns where blobs were moved or converted
    /// to. Returns the number of these. A dry run only counts them.
    ///
    /// # Errors
    /// If the catalog or the driver fails.
    pub async fn add_holders(self, is_dry_run: bool) -> Result<usize, RecoveryError> {
        self.io
            .update_holders("blob", &self.options.read, |moved| {
                if moved.found.is_empty() {
                    None
                } else if is_dry_run {
                    // The blob is counted, but no request is sent for it.
                    Some(Vec::new())
                } else {
                    Some(alloc::vec![RepairStep::Note { held: moved.found, gone: Vec::new() }])
                }
            })
            .await
    }
}

impl Survey<'_> {
    /// Gives a stale catalog the holders that were found.
    pub(super) async fn correct_holders(&self) -> Result<(), RecoveryError> {
        let steps = |Moved { found, missing, .. }| {
            // A retired entry counts again only after it was gone, so the found entries are removed before they are added.
            let remove = RepairStep::Note { held: Vec::new(), gone: [missing, found.clone()].concat() };
            let add = RepairStep::Note { held: found, gone: Vec::new() };
            Some(alloc::vec![remove, add])
        };
        self.io.update_holders("moved", &self.options.read, steps).await?;
        Ok(())
    }
}

impl Io<'_> {
    /// Sends the catalog the steps for each moved blob in this section of the sort file. Returns the number of these blobs,
    /// without those for which `steps_for` returns `None`.
    async fn update_holders(
        self,
        section: &str,
        read: &BTreeSet<ServerAddress>,
        steps_for: impl Fn(Moved) -> Option<Vec<RepairStep>>,
    ) -> Result<usize, RecoveryError> {
        let mut blobs = self.groups(section);
        let mut count = 0;
        loop {
            let mut steps = Vec::new();
            while steps.len() < PAGE
                && let Some(group) = blobs.next()?
            {
                let Some(moved) = Moved::detect(&finding_in(&group.lines)?, read) else { continue };
                let blob = moved.blob;
                if let Some(of_blob) = steps_for(moved) {
                    count += 1;
                    steps.extend(of_blob.into_iter().map(|step| (blob, step)));
                }
            }
            if steps.is_empty() {
                return Ok(count);
            }
            // Unlike a repair, a note about holders needs no claim on the blob. So it does not matter who asks.
            self.execute(Request::Blob(BlobRequest::Repairs { by: Incarnation::new(0), steps })).await?;
        }
    }
}

fn finding_in(lines: &[String]) -> Result<Finding, RecoveryError> {
    Finding::from_lines(lines.iter().flat_map(|line| line.split(SEPARATOR))).ok_or_else(corrupt_sort_file)
}
