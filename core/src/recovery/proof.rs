//! Decides whether a blob was committed.
//!
//! A write is acknowledged only when its [proof](CommitProof) is durable. A blob without one is *set aside*: it becomes no version,
//! and its data is kept for a while. It may be from a refused write, so it must not replace anything.
//!
//! Earlier releases acknowledged writes before that. For their blobs, [`rebuild`](crate::catalog::rebuild) has to guess.

use alloc::vec::Vec;

use super::finding::Finding;
use super::key::{KeyFindings, ReservedNumber};
use super::{Survey, placeholder};
use crate::base::time::WallTime;
use crate::catalog::rebuild::{LATE, above_all};
use crate::object::{BlobId, CommitProof, Retention, Version, is_log};

/// A number that a recovery skips because it gives up a write.
pub(super) struct SkippedNumber {
    pub(super) number: ReservedNumber,
    /// When the blob of that write was stored.
    pub(super) stored: WallTime,
}

impl Survey<'_> {
    /// Whether this blob needs a proof, and has none.
    pub(super) fn is_set_aside(&self, finding: &Finding) -> bool {
        // A recovery follows every batch of the log that it finds. So it must keep them all, or the next one might not know what
        // this one has restored.
        if finding.path().is_some_and(is_log) {
            return false;
        }
        // A label is written only after the commit, so even its remains prove that.
        let has_label = finding.label().is_some() || finding.has_damaged_label;
        match finding.blob().and_then(BlobId::commit_proof) {
            None => false,
            // If the entry may have been in a damaged batch of the log, the label has to do.
            Some(CommitProof::LogEntry) if !self.log.lacks_batches => !finding.is_known(),
            Some(CommitProof::LogEntry | CommitProof::Label) => !has_label,
        }
    }

    /// Whether this blob was committed, or may have been.
    pub(super) fn may_be_committed(&self, finding: &Finding) -> bool {
        let Some(blob) = finding.blob() else { return false };
        if blob.commit_proof().is_some() {
            return !self.is_set_aside(finding);
        }
        if finding.label().is_some() {
            return true;
        }
        // An earlier release sent labels late, so only its most recent blobs can be versions without one. A server that was killed
        // has left its last blobs without labels, however long ago that was.
        let end = match self.last_write_by_run.get(&blob.uploader()) {
            Some(&end_of_run) if self.options.is_of_one_server => end_of_run,
            Some(_) | None => self.last_write_time(),
        };
        // `believed_for` is an hour by default. A void blob is one that the log says was never committed.
        let is_recent = finding.time() + self.options.believed_for >= end;
        let is_void = !self.options.believes_void_blobs && self.log.is_void(blob);
        is_recent && !is_void
    }

    /// A number above all that the set-aside blobs of a key may have had, once for each of these blobs, with its placeholder. A
    /// client may have read such a version, and its id must not go to other bytes. Its label may also still arrive, and the next
    /// recovery would then find two blobs with one number.
    ///
    /// `highest` is the highest number that the catalog will know of anyway. While data servers are missing, no number is skipped:
    /// one that the catalog has not given shows that they have more.
    ///
    /// A blob from well before the key's last write counts too, if it could return as an old version, or if the key has hints about
    /// displaced versions. Only the skipped number tells later recoveries that its write was given up.
    pub(super) fn skips_for(
        &self,
        findings: &KeyFindings,
        retention: Retention,
        highest: Option<Version>,
    ) -> Vec<SkippedNumber> {
        let blobs = &findings.blobs;
        let version = above_all(self.last_write_time());
        if self.options.lacks_servers || Some(version) <= highest {
            return Vec::new();
        }
        let last_commit = blobs.iter().filter_map(|finding| Some(finding.label()?.written)).max();
        let counts_earlier_blobs = retention.keeps(1) || findings.has_hints();
        let needs_skip = |finding: &Finding| counts_earlier_blobs || Some(finding.time() + LATE) >= last_commit;
        let (manifests, writes): (Vec<&Finding>, Vec<&Finding>) = blobs
            .iter()
            .filter(|finding| self.is_set_aside(finding) && !finding.is_gone && needs_skip(finding))
            .filter(|finding| finding.blob().is_some_and(|blob| !self.log.is_void(blob)))
            .partition(|finding| finding.is_unused_manifest());
        if writes.is_empty() {
            return Vec::new();
        }
        // A manifest has no number of its own. But if it was to share one of these writes, late entries have its label instead.
        let manifests_of_writes = manifests.into_iter().filter(|manifest| manifest.shared_version() > highest);
        let skip_for = |finding: &Finding| {
            // If the log has the label, this recovery follows the entry that has it, and so must the next one.
            let make_placeholder =
                if finding.has_logged_label() { placeholder::blob_id } else { placeholder::of_abandoned_write };
            let number = ReservedNumber { version, blob: make_placeholder(finding.blob()?, version) };
            Some(SkippedNumber { number, stored: finding.time() })
        };
        writes.into_iter().chain(manifests_of_writes).filter_map(skip_for).collect()
    }
}
