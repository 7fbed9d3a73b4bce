//! The checks with which an import looks for trouble that a pass over the objects would find late, or not at all, and the advice
//! that it gives the operator.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use futures_util::future::{join, join_all};

use super::report::{Outcome, note};
use super::{Import, Watcher, report_progress};
use crate::replication::cross_check::{MAX_KEYS, compare_counts, count_current, find_unlisted};
use crate::replication::deployment::DeploymentCache;
use crate::replication::headers::{metadata_bytes, needs_encryption};
use crate::replication::local_changes::{LocalChanges, Tracking};
use crate::replication::settings::State;
use crate::replication::{Mirror, Mode, Pass, Rules, version_address};
use crate::s3::client::{Error, Remote};

/// How many versions of a bucket the plan inspects. A request for each would take almost as long as copying small objects.
const SAMPLE_SIZE: usize = 16;

/// This much metadata is expected to fit. Whether more fits depends on its entries, and on the object's tags and other headers.
const SAFE_METADATA_BYTES: usize = 3500;

const NEEDS_KEY: &str =
    "cannot be imported until this server is started with --encryption-key, or you add --allow-unencrypted";

pub(super) const HIDDEN_KEYS: &str = "no listing shows an object a/b while there is an object a. To get such objects, stop \
                                      MinIO, and repeat the command with its directories in place of the URL. To look for \
                                      them, see \"Find hidden objects\" in the manual's page \"Move from MinIO\"";

impl Import {
    /// Warns about encrypted objects and large metadata. Most stores' listings show neither, so this looks at the first objects.
    pub(super) async fn inspect_sample(&self, source: &Remote, outcome: &mut Outcome) -> Result<(), Error> {
        let mut sample = source.list("", None, SAMPLE_SIZE, true).await?.versions;
        // If the listing has the attributes of a version, it also shows the encryption, and the pass counts that.
        sample.retain(|version| !version.is_marker && version.attributes.is_none() && version.unreadable.is_none());
        let requests: Vec<_> = sample
            .iter()
            .take(SAMPLE_SIZE)
            .map(|version| source.head(version_address(source, version), None))
            .collect();
        // Errors are ignored here, because the copy reports each object that cannot be read.
        let heads: Vec<_> = join_all(requests).await.into_iter().flatten().collect();
        if self.refuses_encrypted() && heads.iter().any(needs_encryption) {
            let subject = format!("encrypted versions in {}", source.name);
            outcome.object_notes.push(note(&subject, State::Remark, &format!("they {NEEDS_KEY}")));
        }
        if !self.options.rules.trims_metadata && heads.iter().any(|head| metadata_bytes(head) > SAFE_METADATA_BYTES) {
            let subject = format!("versions with more than {SAFE_METADATA_BYTES} bytes of metadata in {}", source.name);
            outcome.object_notes.push(note(&subject, State::Remark, "those that do not fit need --trim-metadata"));
        }
        Ok(())
    }

    /// Whether any of these buckets was imported before without its local changes being tracked. Each entry has the name at the
    /// source and the name in this store.
    pub(super) async fn has_earlier_import(&self, names: &[(String, String)]) -> Result<bool, Error> {
        let mut deployment = DeploymentCache::default();
        for (source, name) in names {
            match self.is_untracked(source, name, &mut deployment).await {
                Ok(true) => return Ok(true),
                Err(error) if error.is_transient() => return Err(error),
                // The work on that bucket reports the error.
                Ok(false) | Err(_) => {}
            }
        }
        Ok(false)
    }

    async fn is_untracked(&self, source: &str, name: &str, deployment: &mut DeploymentCache) -> Result<bool, Error> {
        let source = self.open_source(source).await?;
        let Some(target) = self.open_target(&source, name).await? else { return Ok(false) };
        let rules = Rules::import(&source).for_deployment(&source, deployment.get(&source).await?);
        let mut local = LocalChanges::read(&self.target, name, &rules).await?;
        local.notice_earlier_import(&target).await?;
        Ok(local.tracking == Tracking::Off)
    }

    /// Adds advice about the command-line options that would solve the problems in this outcome.
    pub(super) fn suggest_options(&self, outcome: &mut Outcome) {
        if let Some(error) = &mut outcome.error
            && error.is_denied()
            && error.host == self.source.endpoint().host
            && !self.options.rules.is_current_only
        {
            error.message += ". With --current-only, permission to list and read is enough";
        }
        if !self.refuses_encrypted() {
            return;
        }
        if outcome.tally.encrypted > 0 {
            let subject = format!("{} encrypted versions in {}", outcome.tally.encrypted, outcome.source);
            outcome.notes.push(note(&subject, State::Remark, &format!("they {NEEDS_KEY}")));
        }
        // A plan must not promise a default encryption that this store would refuse.
        let subject = format!("the encryption setting of {}", outcome.target);
        if let Some(pending) =
            outcome.notes.iter_mut().find(|note| note.state == State::Pending && note.subject == subject)
        {
            *pending = note(&subject, State::Differs, &format!("it {NEEDS_KEY}"));
        }
    }

    /// Whether the source may have more objects in this bucket than it has listed, and the operator has not ruled that out. The
    /// operator's word does not outweigh the source's own count.
    pub(super) fn doubts_listing(&self, outcome: &Outcome) -> bool {
        let may_lack_disks = self.options.source_notes.iter().any(|note| note.state == State::Unchecked);
        let lacks_proof = outcome.may_hide_keys || outcome.has_failed_check || may_lack_disks;
        outcome.counts_more || (lacks_proof && !self.options.trusts_listing)
    }

    /// Whether encrypted objects can be stored neither with encryption nor without.
    const fn refuses_encrypted(&self) -> bool {
        !self.options.can_encrypt && !self.options.rules.allows_unencrypted
    }
}

/// Fails if `--source-prefix` names an empty folder. A mistyped prefix must not look like a successful disaster recovery.
pub(super) async fn require_objects_in_folder(source: &Remote) -> Result<(), Error> {
    if source.folder().is_empty() {
        return Ok(());
    }
    let page = source.list("", None, SAMPLE_SIZE, false).await?;
    if page.versions.is_empty() && page.next.is_none() {
        let message = format!("it has no objects in {}: check --source-prefix", source.folder());
        return Err(Error::refused(400, "EmptyPrefix", message));
    }
    Ok(())
}

impl Outcome {
    /// Runs the final comparison, and [checks](crate::replication::cross_check) that the source's listing was complete.
    ///
    /// Returns whether the copy is complete: no key has failed, and nothing is left that another pass would fix.
    pub(super) async fn compare(&mut self, mirror: &Mirror, watcher: &mut dyn Watcher) -> Result<bool, Error> {
        let pass = Pass { is_thorough: true, ..Pass::new(Mode::Compare) };
        // A volume has no second way to list, and its only way hides nothing.
        if mirror.source.is_volume() {
            return self.run_pass(mirror, pass, watcher).await;
        }
        let (compared, counted) = join(self.run_pass(mirror, pass, watcher), count_current(&mirror.source)).await;
        let mut is_complete = compared?;
        match counted {
            // The search is not needed if both listings agree, or if too many keys differ anyway.
            // `tally.current` counts the current objects in the listing that the comparison has read.
            Ok(count) if count == self.tally.current || self.reported_keys.len() >= MAX_KEYS => {}
            Ok(_) => {
                let unlisted = Box::pin(find_unlisted(mirror, &self.reported_keys)).await?;
                is_complete &= unlisted.is_empty();
                self.tally.differences += unlisted.len() as u64;
                report_progress(watcher, &self.target, &self.tally, &unlisted);
            }
            Err(error) if error.is_transient() || error.is_general() => return Err(error),
            Err(error) => {
                self.has_failed_check = true;
                self.note_doubtful_listing(&format!("a second kind of listing failed: {error}"));
            }
        }
        if let Some(warning) = compare_counts(&mirror.source, &self.tally).await? {
            self.counts_more = true;
            self.note_doubtful_listing(&warning);
        }
        // Even an empty listing proves nothing, because a delete marker hides keys too, and not every listing shows it.
        self.may_hide_keys = mirror.source.hides_keys();
        Ok(is_complete)
    }

    fn note_doubtful_listing(&mut self, cause: &str) {
        self.object_notes.push(note(&format!("the completeness of {}", self.source), State::Unchecked, cause));
    }
}
