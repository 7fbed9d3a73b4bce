//! Imports the bucket settings that S3 reads and writes as XML. [`documents`] translates their text, and this file decides whether
//! and when to write it.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::Deserialize;

use super::documents::{self, INFERRED, LOCK_ENABLED, element_texts};
use super::{Documents, Job, Make, State};
use crate::base::json::{self, lenient};
use crate::catalog::Versioning;
use crate::catalog::outbox::Rule;
use crate::replication::admin;
use crate::s3::call::BucketSetting::{self, Encryption, ObjectLock, PublicAccessBlock, Tagging};
use crate::s3::client::Error;
use crate::s3::{answer, notification};

const LOST_SETTINGS: &str = "the bucket has versions, but MinIO has no such setting for it, as after renaming its directory. To \
    keep the versions, it gets suspended versioning, or Object Lock if any of them is locked. Check its other settings";

/// The response to `GET /-/admin/targets`: the destinations to which this store can send events.
#[derive(Default, Deserialize)]
#[serde(default)]
struct EventTargets {
    #[serde(deserialize_with = "lenient::objects")]
    targets: Vec<EventTarget>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct EventTarget {
    #[serde(deserialize_with = "json::or_default")]
    arn: String,
}

impl Job<'_, '_> {
    pub(super) async fn import_versioning(&mut self) -> Result<(), Error> {
        // The status is known since the bucket was opened. The document is read only for MinIO's exclusions.
        let outcome = self.read_source("versioning").await;
        let document = self.note_failure(outcome)?.flatten().unwrap_or_default();
        let lacks_status = !document.is_empty() && element_texts(&document, "Status").is_empty();
        if self.source.versioning.is_some() && (lacks_status || document.contains(INFERRED)) {
            self.notes.add(State::Remark, LOST_SETTINGS);
        }
        let mut excluded = element_texts(&document, "Prefix");
        if element_texts(&document, "ExcludeFolders") == ["true"] {
            excluded.push("folders".into());
        }
        if !excluded.is_empty() {
            let text = format!(
                "Lode cannot exclude objects from versioning, so it will keep versions of {}, too",
                excluded.join(", ")
            );
            self.notes.add(State::Lacking, text);
        }
        let wanted = self.source.versioning;
        let here = self.target.as_ref().and_then(|target| target.versioning);
        // A bucket can never go back to having no versioning, so that state cannot be a local change.
        if here.is_some() {
            self.detect_local_change("versioning", &answer::versioning(here));
        }
        if wanted == here {
            return Ok(());
        }
        // An import never turns versioning off.
        if wanted.is_none() || here == Some(Versioning::Enabled) {
            self.note_kept();
            return Ok(());
        }
        // `answer::versioning` makes the XML document. The `None` only keeps the note from saying that a setting is replaced.
        self.replace_setting("versioning", None, Some(&answer::versioning(wanted))).await
    }

    pub(super) async fn import_object_lock(&mut self) -> Result<(), Error> {
        let outcome = self.import_document(ObjectLock).await;
        // If the source has locks, a failure must stop the import of the bucket, because its objects would lose them.
        if self.source.has_locks {
            return outcome;
        }
        self.note_failure(outcome)?;
        Ok(())
    }

    /// Imports a setting that is copied as a whole, and need not wait for the last run.
    pub(super) async fn import_document(&mut self, setting: BucketSetting) -> Result<(), Error> {
        let Documents { source, here } = self.read_both(setting.name()).await?;
        if setting == Encryption && here.is_none() && source.as_deref().is_some_and(|text| self.skips_encryption(text))
        {
            self.notes.add(State::Remark, "it is not imported, so this store does not encrypt new objects by default");
            return Ok(());
        }
        let wanted = match source {
            Some(text) => documents::plain(setting, &text, &mut self.notes)?,
            None if setting == ObjectLock && self.source.has_locks => {
                documents::plain(setting, LOCK_ENABLED, &mut self.notes)?
            }
            None => None,
        };
        // An import removes no protection, and no setting that the source could not have had.
        let is_protection = matches!(setting, ObjectLock | PublicAccessBlock | Encryption);
        let source_may_lack_feature = self.make == Make::Minio && setting != Tagging;
        let exists_only_here = wanted.is_none() && here.is_some();
        if exists_only_here && (is_protection || source_may_lack_feature) {
            self.note_kept();
            return Ok(());
        }
        self.replace_setting(setting.name(), here.as_deref(), wanted.as_deref()).await
    }

    /// Whether the source's default encryption, which `document` describes, is left out.
    fn skips_encryption(&self, document: &str) -> bool {
        // Amazon and R2 report default encryption for every bucket, so that alone is no reason to demand an encryption key.
        let is_imposed = self.source.always_encrypts() && element_texts(document, "SSEAlgorithm") == ["AES256"];
        self.run.rules.allows_unencrypted || (is_imposed && !self.run.can_encrypt)
    }

    /// Until the last run, the rules are imported as disabled, because they would remove versions that are still being compared.
    pub(super) async fn import_lifecycle(&mut self) -> Result<(), Error> {
        let Documents { source, here } = self.read_both("lifecycle").await?;
        let mut wanted = match source {
            Some(text) => documents::lifecycle(&text, &mut self.notes)?,
            None => None,
        };
        if !self.run.finishes
            && let Some(rules) = &mut wanted
        {
            let disabled = documents::held_back(rules, here.as_deref().unwrap_or_default());
            if disabled != *rules {
                self.notes.add(State::Waiting, "its rules are disabled until then");
                *rules = disabled;
            }
        }
        self.replace_setting("lifecycle", here.as_deref(), wanted.as_deref()).await
    }

    /// The rules wait for the last run, because they would send an event for each imported object.
    pub(super) async fn import_notifications(&mut self) -> Result<(), Error> {
        let Documents { source, here } = self.read_both("notification").await?;
        let mut wanted = self.notification_rules(source)?;
        let existing = self.notification_rules(here)?;
        if wanted == existing {
            return Ok(());
        }
        if wanted.is_empty() {
            self.note_kept();
            return Ok(());
        }
        let known: EventTargets = admin::get(self.here, "/-/admin/targets").await?;
        wanted.retain(|rule| {
            let is_known = known.targets.iter().any(|target| target.arn == rule.target.arn());
            if !is_known {
                let state = if self.run.finishes { State::Differs } else { State::Waiting };
                self.notes.add(state, format!("there is no target {} here. Use `lode target add`", rule.arn));
            }
            is_known
        });
        if wanted.is_empty() || wanted == existing {
            return Ok(());
        }
        if !self.run.finishes {
            self.notes.add(State::Waiting, "");
            return Ok(());
        }
        let old = if existing.is_empty() { None } else { Some(notification::to_xml(&existing)) };
        self.replace_setting("notification", old.as_deref(), Some(&notification::to_xml(&wanted))).await
    }

    fn notification_rules(&mut self, document: Option<String>) -> Result<Vec<Rule>, Error> {
        match document {
            Some(text) => documents::events(&text, &mut self.notes),
            None => Ok(Vec::new()),
        }
    }
}
