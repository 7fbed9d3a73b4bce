//! Corrects the holders of blobs that were moved or converted after the backup. The log does not tell of that, and a reader
//! cannot ask for the shards of a code that it does not know.
//!
//! A blob has moved if a holder that counts was not found, and another one was. In a backup from the middle of a conversion,
//! that other one may be listed already.
//!
//! | an entry of such a blob that is      | in a stale catalog | in one that is in use         |
//! |--------------------------------------|--------------------|-------------------------------|
//! | found, and not listed                | is added           | is added                      |
//! | found, and retired                   | counts again       | stays: its removal may run    |
//! | listed, and missing on a read server | is removed         | stays: it may be back by now  |

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use super::finding::{Finding, SEPARATOR};
use super::{Outside, PAGE, Recovery, RecoveryError, Survey, garbled};
use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::catalog::rebuild::FoundCopy;
use crate::catalog::upkeep::{RepairStep, UpkeepRequest};
use crate::catalog::{CatalogRequest, HeldBlob, State};
use crate::object::BlobId;
use crate::redundancy::erasure::{Holder, Shard};

/// How the holders of a blob differ from those in the catalog.
pub(super) struct Moved {
    blob: BlobId,
    /// The entries that were found and do not count.
    found: Vec<ServerAddress>,
    missing: Vec<ServerAddress>,
}

impl Moved {
    /// `None` unless the catalog has the blob, and it has moved.
    pub(super) fn of(finding: &Finding, read: &BTreeSet<ServerAddress>) -> Option<Self> {
        let HeldBlob { record, holders, retired, .. } = finding.held.as_ref()?;
        let is_right = |copy: &&FoundCopy| match &record.state {
            State::Object(stored) => (copy.size_bytes, copy.checksum) == (stored.blob_bytes(), stored.blob_checksum()),
            State::Tombstone => true,
        };
        let is_found = |entry: &ServerAddress| finding.copies.iter().any(|copy| copy.on == *entry);
        let others = finding.copies.iter().filter(|copy| !holders.contains(&copy.on));
        let found: Vec<_> = others.filter(is_right).map(|copy| copy.on.clone()).collect();
        let is_moved = !found.is_empty() || (finding.is_readable() && has_lost_a_form(holders, &finding.copies));
        if !is_moved || (!holders.is_empty() && holders.iter().all(is_found)) {
            return None;
        }
        let is_missing = |entry: &&ServerAddress| !is_found(entry) && read.contains(&Holder::of(entry).server);
        Some(Self {
            blob: record.blob,
            found,
            missing: holders.iter().chain(retired).filter(is_missing).cloned().collect(),
        })
    }
}

/// Whether nothing at all was found of one listed form: of the copies, or of the shards of one code.
fn has_lost_a_form(holders: &[ServerAddress], copies: &[FoundCopy]) -> bool {
    let code_of = |entry: &ServerAddress| Holder::of(entry).shard.map(Shard::code);
    holders.iter().any(|entry| copies.iter().all(|copy| code_of(&copy.on) != code_of(entry)))
}

impl Recovery<'_> {
    /// Ends the recovery of a catalog that lacks no commit, and may be in use: it only learns where blobs were moved or converted
    /// to. Returns the number of these. A dry run only counts them.
    ///
    /// # Errors
    /// If the catalog or the driver fails.
    pub async fn add_holders(self, is_dry_run: bool) -> Result<usize, RecoveryError> {
        let step = |moved: Moved| {
            let is_new = !moved.found.is_empty();
            let note = RepairStep::Note { held: moved.found, gone: Vec::new() };
            is_new.then_some((!is_dry_run).then_some(note))
        };
        self.outside.note_moves("blob", &self.options.read, step).await
    }
}

impl Survey<'_> {
    /// Gives a stale catalog the holders that were found.
    pub(super) async fn correct_holders(&self) -> Result<(), RecoveryError> {
        let steps = |Moved { found, missing, .. }| {
            // A retired entry counts again only after it was gone.
            let gone = [missing, found.clone()].concat();
            Some([RepairStep::Note { held: Vec::new(), gone }, RepairStep::Note { held: found, gone: Vec::new() }])
        };
        self.outside.note_moves("moved", &self.options.read, steps).await.map(drop)
    }
}

impl Outside<'_> {
    /// Carries out the steps for each blob that has moved, of those whose clues are kept under this word. Returns their number,
    /// without those for which `steps_of` returns `None`.
    async fn note_moves<S: IntoIterator<Item = RepairStep>>(
        self,
        word: &str,
        read: &BTreeSet<ServerAddress>,
        steps_of: impl Fn(Moved) -> Option<S>,
    ) -> Result<usize, RecoveryError> {
        let (mut blobs, mut count) = (self.groups(word), 0);
        loop {
            let mut steps = Vec::new();
            while steps.len() < PAGE
                && let Some((_, lines)) = blobs.next()?
            {
                if let Some(moved @ Moved { blob, .. }) = Moved::of(&finding_in(&lines)?, read)
                    && let Some(of_blob) = steps_of(moved)
                {
                    count += 1;
                    steps.extend(of_blob.into_iter().map(|step| (blob, step)));
                }
            }
            if steps.is_empty() {
                return Ok(count);
            }
            // Notes need no claim, so it does not matter who asks.
            self.0.ask(CatalogRequest::Upkeep(UpkeepRequest::Repairs { by: Incarnation::new(0), steps })).await?;
        }
    }
}

fn finding_in(lines: &[String]) -> Result<Finding, RecoveryError> {
    Finding::of_lines(lines.iter().flat_map(|line| line.split(SEPARATOR))).ok_or_else(garbled)
}
