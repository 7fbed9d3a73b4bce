//! What an import checks and explains besides its passes.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use futures_util::future::{join, join_all};

use super::{Import, Outcome, Report, Watcher, note, tell};
use crate::replication::cross_check::{MAX_KEYS, compare_counts, count_current, find_unlisted};
use crate::replication::headers::{metadata_bytes, needs_encryption};
use crate::replication::local_changes::{LocalChanges, Tracking};
use crate::replication::report::{CHANGED_HERE, MAYBE_CHANGED_HERE};
use crate::replication::settings::State;
use crate::replication::{Mirror, Mode, Pass, Rules, at};
use crate::s3::client::{Error, Remote};

/// How many versions of a bucket the plan inspects. A request for each would take almost as long as copying small objects.
const SAMPLE: usize = 16;

/// Whether more metadata fits depends on its entries, and on the object's tags and other headers.
const SAFE_METADATA_BYTES: usize = 3500;

const NEEDS_KEY: &str =
    "cannot be imported until this server is started with --encryption-key, or you add --allow-unencrypted";

pub(super) const HIDDEN_KEYS: &str = "no listing shows an object a/b while there is an object a. To look for such objects, \
                                      see \"Find hidden objects\" in the manual's page \"Move from MinIO\"";

pub(super) const UNTRACKED: &str = "they were not tracked, because there were too many, the bucket was deleted and created \
                                    again, or an earlier release ran the import. So any difference may be one";

impl Import {
    /// Most stores' listings tell nothing about encryption and metadata, so the plan looks at the first objects.
    pub(super) async fn inspect_sample(&self, source: &Remote, outcome: &mut Outcome) -> Result<(), Error> {
        let mut sample = source.list("", None, SAMPLE, true).await?.versions;
        sample.retain(|version| !version.is_marker && version.attributes.is_none());
        let requests: Vec<_> =
            sample.iter().take(SAMPLE).map(|version| source.head(at(source, version), None)).collect();
        // The copy reports what cannot be read.
        let heads: Vec<_> = join_all(requests).await.into_iter().flatten().collect();
        if self.refuses_encrypted() && heads.iter().any(needs_encryption) {
            let subject = format!("encrypted versions in {}", source.name);
            outcome.caveats.push(note(&subject, State::Remark, &format!("they {NEEDS_KEY}")));
        }
        if !self.options.rules.trims_metadata && heads.iter().any(|head| metadata_bytes(head) > SAFE_METADATA_BYTES) {
            let subject = format!("versions with more than {SAFE_METADATA_BYTES} bytes of metadata in {}", source.name);
            outcome.caveats.push(note(&subject, State::Remark, "those that do not fit need --trim-metadata"));
        }
        Ok(())
    }

    /// Whether one of these buckets shows that an import ran whose local changes are unknown.
    pub(super) async fn has_earlier_import(&self, names: &[(String, String)]) -> Result<bool, Error> {
        for (source, name) in names {
            match self.is_untracked(source, name).await {
                Ok(true) => return Ok(true),
                Err(error) if error.is_transient() => return Err(error),
                // The work on that bucket reports the error.
                Ok(false) | Err(_) => {}
            }
        }
        Ok(false)
    }

    async fn is_untracked(&self, source: &str, name: &str) -> Result<bool, Error> {
        let source = self.open_source(source).await?;
        let Some(target) = self.open_target(&source, name).await? else { return Ok(false) };
        let mut local = LocalChanges::read(&self.target, name, Rules::import(&source).site).await?;
        local.notice_earlier_import(&target).await?;
        Ok(local.tracking == Tracking::Off)
    }

    /// Names the options that would help.
    pub(super) fn advise(&self, outcome: &mut Outcome) {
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
        let default = format!("the encryption setting of {}", outcome.target);
        if let Some(due) = outcome.notes.iter_mut().find(|note| note.state == State::Pending && note.subject == default)
        {
            *due = note(&default, State::Differs, &format!("it {NEEDS_KEY}"));
        }
    }

    const fn refuses_encrypted(&self) -> bool {
        !self.options.can_encrypt && !self.options.rules.allows_unencrypted
    }
}

/// A mistyped folder must not pass for a complete recovery.
pub(super) async fn require_objects_in_folder(source: &Remote) -> Result<(), Error> {
    if source.folder().is_empty() {
        return Ok(());
    }
    let page = source.list("", None, SAMPLE, false).await?;
    if page.versions.is_empty() && page.next.is_none() {
        let message = format!("it has no objects in {}: check --source-prefix", source.folder());
        return Err(Error::refused(400, "EmptyPrefix", message));
    }
    Ok(())
}

impl Report {
    /// Makes a plan say that the settings and users with local changes will be overwritten.
    pub(super) fn announce_reverts(&mut self) {
        let notes = self.buckets.iter_mut().flat_map(|bucket| &mut bucket.notes).chain(&mut self.notes);
        for note in notes.filter(|note| note.text == CHANGED_HERE || note.text == MAYBE_CHANGED_HERE) {
            note.state = State::Pending;
            note.text = "its local changes WILL BE REVERTED".into();
        }
    }
}

impl Outcome {
    /// The final comparison. Returns whether nothing is left that a copy would fix.
    pub(super) async fn compare(&mut self, mirror: &Mirror, watcher: &mut dyn Watcher) -> Result<bool, Error> {
        let pass = Pass { is_thorough: true, ..Pass::new(Mode::Compare) };
        let (passed, counted) = join(self.pass(mirror, pass, watcher), count_current(&mirror.source)).await;
        let mut is_settled = passed?;
        match counted {
            Ok(count) if count == self.tally.current || self.reported.len() >= MAX_KEYS => {}
            Ok(_) => {
                let unlisted = Box::pin(find_unlisted(mirror, &self.reported)).await?;
                is_settled &= unlisted.is_empty();
                self.tally.differences += unlisted.len() as u64;
                tell(watcher, &self.target, &self.tally, &unlisted);
            }
            Err(error) if error.is_transient() || error.is_general() => return Err(error),
            Err(error) => self.doubt_listing(&format!("a second kind of listing failed: {error}")),
        }
        if let Some(surplus) = compare_counts(&mirror.source, &self.tally).await? {
            self.doubt_listing(&surplus);
        }
        self.may_hide_keys = mirror.source.hides_keys() && self.tally.keys > 0;
        Ok(is_settled)
    }

    fn doubt_listing(&mut self, cause: &str) {
        self.caveats.push(note(&format!("the completeness of {}", self.source), State::Unchecked, cause));
    }
}
