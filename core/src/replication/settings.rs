//! Creates the target bucket of an import, and gives it the settings of the source bucket.
//!
//! A setting is written only if it differs, and never if somebody has changed it in this store since the last run. Settings that
//! would hinder the copy, send events about it, or remove what it brings, wait for the last run, the one with `--finish`.
//!
//! This file has the order of the settings and the steps that they share. The submodules import the individual settings.

mod admin_settings;
mod bucket_policy;
pub mod documents;
mod note;
pub mod policies;
mod xml_settings;

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use self::bucket_policy::AccessBlock;
pub use self::note::{Note, Notes, State};
use super::ImportRules;
use super::admin::{is_minio, unusable_document};
use super::local_changes::{LocalChanges, Tracking};
use super::report::{CHANGED_HERE, MAYBE_CHANGED_HERE};
use crate::object::Bucket;
use crate::s3::call::BucketSetting::{Cors, Encryption, PublicAccessBlock, Tagging, Website};
use crate::s3::client::{Error, Remote, Store};

/// A setting that Lode does not have. The import reports it if the source uses it.
struct Unsupported {
    name: &'static str,
    /// The XML element that shows that the setting is in use.
    element: &'static str,
    /// How many of these elements a bucket has anyway, such as the grant for its owner.
    default_count: usize,
    advice: &'static str,
}

const UNSUPPORTED: [Unsupported; 3] = [
    Unsupported {
        name: "acl",
        element: "Grant",
        default_count: 1,
        advice: "ACLs name the accounts of the source. Write a policy instead",
    },
    Unsupported {
        name: "logging",
        element: "LoggingEnabled",
        default_count: 0,
        advice: "Lode writes no logs into buckets. Use --audit-log",
    },
    Unsupported {
        name: "replication",
        element: "Rule",
        default_count: 0,
        advice: "Lode has no such rules. Use `lode replicate add`",
    },
];

/// The options for one call of [`import_settings`].
#[derive(Debug, Clone, Copy)]
pub(super) struct Run {
    /// Whether it writes settings. Otherwise it only compares them.
    pub(super) changes: bool,
    /// Whether the copy is over, so that no setting has to wait any more.
    pub(super) finishes: bool,
    /// Whether this store has an encryption key.
    pub(super) can_encrypt: bool,
    /// What the import may leave behind. With `is_current_only`, a setting that the source denies is no difference.
    pub(super) rules: ImportRules,
}

/// The product that the source runs. Products differ in what their policies mean, and in their admin APIs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Make {
    Lode,
    Minio,
    Other,
}

/// The import of one bucket's settings.
struct Job<'a, 'b> {
    source: &'a Remote,
    /// This store.
    here: &'a Store,
    /// The bucket in this store. It is `None` if the bucket does not exist, and the run only compares.
    target: Option<Remote>,
    /// The bucket's name in this store.
    name: Bucket,
    make: Make,
    run: Run,
    /// The record of the values that earlier runs have left, by which changes in this store are recognized.
    local: &'a mut LocalChanges<'b>,
    /// Whether the setting that is being worked on was changed in this store. [`Job::detect_local_change`] sets it.
    is_changed_here: bool,
    notes: Notes,
}

/// One setting's documents in both stores. `None` means that it is not set.
struct Documents {
    source: Option<String>,
    here: Option<String>,
}

impl Run {
    /// The state for the note about a setting that this run changes, or would change.
    const fn change_state(self) -> State {
        if self.changes { State::Changed } else { State::Pending }
    }
}

/// Makes the bucket with this name in this store like the source. Returns notes about everything that was not equal.
///
/// # Errors
/// If a store does not work, or the bucket cannot get its versioning or Object Lock. Nothing may be copied into it then.
pub(super) async fn import_settings(
    source: &Remote,
    here: &Store,
    bucket: &str,
    local: &mut LocalChanges<'_>,
    run: Run,
) -> Result<Vec<Note>, Error> {
    let name = bucket.parse::<Bucket>().map_err(|why| Error::refused(400, "InvalidBucketName", why.to_string()))?;
    // Only a Lode reports a site, which identifies one of its buckets.
    let make = match source.site {
        Some(_) => Make::Lode,
        None if is_minio(source.store()).await? => Make::Minio,
        None => Make::Other,
    };
    let mut job =
        Job { source, here, target: None, name, make, run, local, is_changed_here: false, notes: Notes::default() };
    job.open_or_create_bucket().await?;
    // That a plain folder has no settings is no reason to remove those in this store.
    if !source.is_plain_folder() {
        job.import_all().await?;
    }
    if run.changes {
        job.local.save().await?;
    }
    Ok(job.notes.all)
}

/// Reads the document of a setting. A bucket that does not exist has none.
async fn read_setting(bucket: Option<&Remote>, name: &str) -> Result<Option<String>, Error> {
    let Some(bucket) = bucket else { return Ok(None) };
    let Some(bytes) = bucket.setting(name).await? else { return Ok(None) };
    String::from_utf8(bytes).map(Some).map_err(|_| unusable_document("it is not UTF-8"))
}

impl Job<'_, '_> {
    async fn open_or_create_bucket(&mut self) -> Result<(), Error> {
        match self.here.open(self.name.as_str()).await {
            Err(error) if error.status == 404 => {
                if self.run.changes {
                    self.here.create_bucket(self.name.as_str(), false).await?;
                    self.target = Some(self.here.open(self.name.as_str()).await?);
                }
                self.notes.subject = format!("the bucket {}", self.name);
                self.notes.add(self.run.change_state(), "");
            }
            opened => self.target = Some(opened?),
        }
        if self.run.changes && self.local.tracking == Tracking::New {
            self.local.start_tracking().await?;
        }
        Ok(())
    }

    async fn import_all(&mut self) -> Result<(), Error> {
        self.import_versioning().await?;
        self.import_object_lock().await?;
        if self.source.folder().is_empty() {
            return self.import_other_settings().await;
        }
        // Policies and rules name whole object keys. Without the source's prefix, they would apply to other objects here.
        self.notes.subject = format!("the settings of {}", self.name);
        self.notes.add(State::Remark, "with --source-prefix, only versioning and Object Lock are imported");
        Ok(())
    }

    /// Imports the settings without which objects can still be copied. One that fails does not stop the others.
    async fn import_other_settings(&mut self) -> Result<(), Error> {
        let outcome = self.import_document(PublicAccessBlock).await;
        let access_block = if outcome.is_ok() { AccessBlock::Handled } else { AccessBlock::Failed };
        self.note_failure(outcome)?;
        for setting in [Encryption, Tagging, Cors, Website] {
            let outcome = self.import_document(setting).await;
            self.note_failure(outcome)?;
        }
        let outcome = self.import_lifecycle().await;
        self.note_failure(outcome)?;
        let outcome = self.import_notifications().await;
        self.note_failure(outcome)?;
        let outcome = self.import_quota().await;
        self.note_failure(outcome)?;
        let outcome = self.import_undo_window().await;
        self.note_failure(outcome)?;
        for setting in UNSUPPORTED {
            let outcome = self.read_source(setting.name).await;
            let document = self.notes.note_refusal(State::Remark, outcome)?.flatten().unwrap_or_default();
            if documents::element_texts(&document, setting.element).len() > setting.default_count {
                self.notes.add(State::Lacking, setting.advice);
            }
        }
        // The policy comes last, because it may deny the other changes.
        let outcome = self.import_policy(access_block).await;
        self.note_failure(outcome)?;
        Ok(())
    }

    /// Turns the permanent failure of one setting into a note and `None`, so that the other settings are still imported.
    fn note_failure<T>(&mut self, outcome: Result<T, Error>) -> Result<Option<T>, Error> {
        let source_host = &self.source.store().endpoint().host;
        let is_denied_by_source = outcome.as_ref().is_err_and(|error| error.is_denied() && error.host == *source_host);
        if !is_denied_by_source {
            return self.notes.note_refusal(State::Differs, outcome);
        }
        let cause = "the source's access key may not read it (AccessDenied)";
        if self.run.rules.is_current_only {
            self.notes.add(State::Unchecked, cause);
        } else {
            self.notes.add(State::Differs, format!("{cause}. Allow that, or do without it with --current-only"));
        }
        Ok(None)
    }

    /// Compares a setting's value in this store with the one that the last import has left.
    fn detect_local_change(&mut self, name: &str, value: &str) {
        self.is_changed_here = self.local.is_setting_changed(name, value);
        if !self.is_changed_here {
            self.local.remember_setting(name, value);
        }
    }

    /// Prepares to replace the current setting. If it has a local change, this adds a note instead, and returns `false`.
    async fn begin_change(&mut self, name: &str) -> Result<bool, Error> {
        if self.is_changed_here {
            let is_certain = self.local.tracking == Tracking::On;
            self.notes.add(State::Differs, if is_certain { CHANGED_HERE } else { MAYBE_CHANGED_HERE });
            return Ok(false);
        }
        if self.run.changes {
            self.local.forget_setting(name).await?;
        }
        Ok(true)
    }

    /// Reads a setting of the source, and makes it the subject of the next notes.
    async fn read_source(&mut self, name: &str) -> Result<Option<String>, Error> {
        self.notes.subject = format!("the {name} setting of {}", self.name);
        if self.source.is_google() {
            return self.read_from_google(name).await;
        }
        read_setting(Some(self.source), name).await
    }

    /// Google Cloud Storage shares few settings with S3, and answers requests for the others with a general error.
    async fn read_from_google(&mut self, name: &str) -> Result<Option<String>, Error> {
        let rule_element = match name {
            "versioning" | "object-lock" | "tagging" => return read_setting(Some(self.source), name).await,
            "cors" => "Cors",
            "lifecycle" => "Rule",
            _ => return Ok(None),
        };
        let document = read_setting(Some(self.source), name).await?.unwrap_or_default();
        if !documents::element_texts(&document, rule_element).is_empty() {
            self.notes.add(State::Lacking, "its rules have Google's own format. Write them again for this store");
        }
        Ok(None)
    }

    /// Begins the work on a setting: reads it in both stores, and detects whether it was changed in this one.
    async fn read_both(&mut self, name: &str) -> Result<Documents, Error> {
        let source = self.read_source(name).await?;
        let here = read_setting(self.target.as_ref(), name).await?;
        self.detect_local_change(name, here.as_deref().unwrap_or_default());
        Ok(Documents { source, here })
    }

    /// Replaces the document `old` by `new` in this store, unless they are equal, the setting has a local change, or the run only
    /// compares. `None` means that the setting is not set.
    async fn replace_setting(&mut self, name: &str, old: Option<&str>, new: Option<&str>) -> Result<(), Error> {
        if old == new || !self.begin_change(name).await? {
            return Ok(());
        }
        if self.run.changes
            && let Some(target) = &self.target
        {
            let written = target.set_setting(name, new.map(Vec::from)).await;
            // A write without a response may still arrive, so the setting's value is unknown then.
            if !written.as_ref().is_err_and(Error::is_transient) {
                let stored = read_setting(Some(target), name).await?;
                self.local.remember_setting(name, &stored.unwrap_or_default());
            }
            written?;
        }
        let text = match (old, new) {
            (None, _) => "",
            (Some(_), None) => "the existing setting in this store is removed",
            (Some(_), Some(_)) => "it replaces the existing one in this store",
        };
        self.notes.add(self.run.change_state(), text);
        Ok(())
    }

    fn note_kept(&mut self) {
        self.notes.add(State::Remark, "it exists only in this store, and is kept");
    }
}
