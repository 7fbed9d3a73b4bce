//! Creates the bucket of an import, and gives it the settings of its source.
//!
//! Only what differs is written, and nothing that was changed here since the last run.
//! What would hinder the copy, announce it, or remove what it brings, waits for the finish.

pub mod documents;
mod note;
pub mod policies;

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde_json::{Value, json};

pub use self::note::{Note, Notes, State};
use super::ImportRules;
use super::local_changes::{LocalChanges, Tracking};
use super::report::{CHANGED_HERE, MAYBE_CHANGED_HERE};
use crate::catalog::Versioning;
use crate::object::Bucket;
use crate::s3::access::BucketPolicy;
use crate::s3::call::BucketSetting::{self, Cors, Encryption, ObjectLock, PublicAccessBlock, Tagging, Website};
use crate::s3::client::{Error, Remote, Store};
use crate::s3::{answer, notification};

/// Every MinIO names this owner of its buckets, also behind a proxy that hides its header `Server`.
const OWNER_IN_MINIO: &str = "<ID>02d6176db174dc93cb1b899f7c6078f08654445fe8cf1b6ce98d8855f66bdbf4</ID>";

/// The settings that never come: the element that shows one in use, how many of it mean nothing, and the cause.
const LEFT_BEHIND: [(&str, &str, usize, &str); 3] = [
    ("acl", "Grant", 1, "ACLs name the accounts of the source. Write a policy instead"),
    ("logging", "LoggingEnabled", 0, "Lode writes no logs into buckets. Use --audit-log"),
    ("replication", "Rule", 0, "Lode has no such rules. Use `lode replicate add`"),
];

/// What a call of [`carry`] does.
#[derive(Debug, Clone, Copy)]
pub(super) struct Run {
    /// Without this, it only compares.
    pub(super) changes: bool,
    /// Whether the copy is over, so that nothing waits any more.
    pub(super) finishes: bool,
    /// Whether this store has an encryption key.
    pub(super) can_encrypt: bool,
    pub(super) rules: ImportRules,
}

/// The kinds of stores whose policies mean different things.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Make {
    Lode,
    Minio,
    Other,
}

/// Makes the bucket with this name here like the source, and tells all that was not equal.
///
/// # Errors
/// If a store does not work, or the bucket cannot get its versioning or locks. Copy nothing into it then.
pub(super) async fn carry(
    source: &Remote,
    here: &Store,
    bucket: &str,
    local: &mut LocalChanges<'_>,
    run: Run,
) -> Result<Vec<Note>, Error> {
    let name = bucket.parse::<Bucket>().map_err(|why| Error::refused(400, "InvalidBucketName", why.to_string()))?;
    let make = match source.site {
        Some(_) => Make::Lode,
        None if is_minio(source.store()).await? => Make::Minio,
        None => Make::Other,
    };
    let mut job =
        Job { source, here, target: None, name, make, run, local, is_changed_here: false, notes: Notes::default() };
    job.create().await?;
    // Policies and rules name whole object keys, so they would apply to other objects here.
    if !source.folder().is_empty() {
        job.notes.subject = format!("the settings of {bucket}");
        job.notes.add(State::Remark, "with --source-prefix, only versioning and Object Lock are imported");
        if run.changes {
            job.local.save().await?;
        }
        return Ok(job.notes.all);
    }
    let mut knows_block = true;
    for setting in [PublicAccessBlock, Encryption, Tagging, Cors, Website] {
        let outcome = job.document(setting).await;
        knows_block &= setting != PublicAccessBlock || outcome.is_ok();
        job.conclude(outcome)?;
    }
    let outcome = job.lifecycle().await;
    job.conclude(outcome)?;
    let outcome = job.events().await;
    job.conclude(outcome)?;
    let outcome = job.quota().await;
    job.conclude(outcome)?;
    let outcome = job.undo_window().await;
    job.conclude(outcome)?;
    for (name, element, harmless, cause) in LEFT_BEHIND {
        let outcome = job.there(name).await;
        let document = job.notes.refusal(State::Remark, outcome)?.flatten().unwrap_or_default();
        if documents::texts(&document, element).len() > harmless {
            job.notes.add(State::Lacking, cause);
        }
    }
    // The policy is last, because it may deny the other changes.
    let outcome = job.policy(knows_block).await;
    job.conclude(outcome)?;
    if run.changes {
        job.local.save().await?;
    }
    Ok(job.notes.all)
}

/// Ask this before any call below `/minio/`: in another store, that is a bucket which a stranger may own.
pub(super) async fn is_minio(store: &Store) -> Result<bool, Error> {
    match store.call("GET", "/", Vec::new()).await {
        Ok((headers, body)) => Ok(headers.get("server").is_some_and(|name| name.starts_with("MinIO"))
            || String::from_utf8_lossy(&body).contains(OWNER_IN_MINIO)),
        Err(error) if error.is_transient() => Err(error),
        // MinIO answers every key that may list a bucket.
        Err(_) => Ok(false),
    }
}

/// A call of administration. `Null` stands for no body.
pub(super) async fn ask(store: &Store, method: &'static str, target: &str, body: Value) -> Result<Value, Error> {
    let body = if body.is_null() { Vec::new() } else { body.to_string().into_bytes() };
    let (_, answer) = store.call(method, target, body).await?;
    if answer.is_empty() && method != "GET" {
        return Ok(Value::Null);
    }
    serde_json::from_slice(&answer).map_err(|_| unusable(format!("the answer to {target} is not valid JSON")))
}

/// An answer that a second try would not mend.
pub(super) fn unusable(why: impl Into<String>) -> Error {
    Error::refused(400, "UnusableDocument", why.into())
}

async fn read(bucket: Option<&Remote>, name: &str) -> Result<Option<String>, Error> {
    let Some(bucket) = bucket else { return Ok(None) };
    bucket.setting(name).await?.map(String::from_utf8).transpose().map_err(|_| unusable("it is not UTF-8"))
}

/// The length of a bucket's undo window in a Lode, or the shorter one that was requested. 0 if it has none.
async fn undo_seconds(store: &Store, bucket: &str) -> Result<u64, Error> {
    let answer = ask(store, "GET", &format!("/-/admin/undo-windows?bucket={bucket}"), Value::Null).await?;
    let live = policies::items(&answer["windows"]).iter().filter(|window| window["deleted"].is_null());
    let lengths = live.filter_map(|window| window["shorter"]["seconds"].as_u64().or(window["seconds"].as_u64()));
    Ok(lengths.max().unwrap_or(0))
}

struct Job<'a, 'b> {
    source: &'a Remote,
    here: &'a Store,
    /// `None` in the plan for a new bucket.
    target: Option<Remote>,
    name: Bucket,
    make: Make,
    run: Run,
    local: &'a mut LocalChanges<'b>,
    /// Whether the setting that is being worked on was changed in this store.
    is_changed_here: bool,
    notes: Notes,
}

impl Job<'_, '_> {
    /// Notes why a setting has failed, so that the others go on.
    fn conclude<T>(&mut self, outcome: Result<T, Error>) -> Result<Option<T>, Error> {
        let source_host = &self.source.store().endpoint().host;
        let is_hidden = outcome.as_ref().is_err_and(|error| error.is_denied() && error.host == *source_host);
        if !is_hidden {
            return self.notes.refusal(State::Differs, outcome);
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
    fn observe(&mut self, name: &str, value: &str) {
        self.is_changed_here = self.local.is_setting_changed(name, value);
        if !self.is_changed_here {
            self.local.remember_setting(name, value);
        }
    }

    /// Returns whether the setting that was observed last may be replaced, and notes why not.
    async fn begin_change(&mut self, name: &str) -> Result<bool, Error> {
        if self.is_changed_here {
            let is_certain = self.local.tracking == Tracking::On;
            self.notes.add(State::Differs, if is_certain { CHANGED_HERE } else { MAYBE_CHANGED_HERE });
        } else if self.run.changes {
            self.local.forget_setting(name).await?;
        }
        Ok(!self.is_changed_here)
    }

    /// Reads a setting of the source. The next notes are about it.
    async fn there(&mut self, name: &str) -> Result<Option<String>, Error> {
        self.notes.subject = format!("the {name} setting of {}", self.name);
        if self.source.is_google() {
            return self.at_google(name).await;
        }
        read(Some(self.source), name).await
    }

    /// Google shares few settings with S3, and answers questions about the others with a general error.
    async fn at_google(&mut self, name: &str) -> Result<Option<String>, Error> {
        let rule = match name {
            "versioning" | "object-lock" | "tagging" => return read(Some(self.source), name).await,
            "cors" => "Cors",
            "lifecycle" => "Rule",
            _ => return Ok(None),
        };
        let document = read(Some(self.source), name).await?.unwrap_or_default();
        if !documents::texts(&document, rule).is_empty() {
            self.notes.add(State::Lacking, "its rules have Google's own format. Write them again for this store");
        }
        Ok(None)
    }

    async fn both(&mut self, name: &str) -> Result<(Option<String>, Option<String>), Error> {
        let there = self.there(name).await?;
        let here = read(self.target.as_ref(), name).await?;
        self.observe(name, here.as_deref().unwrap_or_default());
        Ok((there, here))
    }

    async fn write(&mut self, name: &str, old: Option<&str>, new: Option<&str>) -> Result<(), Error> {
        let text = match (old, new) {
            _ if old == new => return Ok(()),
            (None, _) => "",
            (_, None) => "the existing setting in this store is removed",
            (_, _) => "it replaces the existing one in this store",
        };
        if !self.begin_change(name).await? {
            return Ok(());
        }
        if let Some(target) = self.target.as_ref().filter(|_| self.run.changes) {
            let written = target.set_setting(name, new.map(Vec::from)).await;
            // A write without an answer may still arrive.
            if !written.as_ref().is_err_and(Error::is_transient) {
                let stored = read(Some(target), name).await?;
                self.local.remember_setting(name, &stored.unwrap_or_default());
            }
            written?;
        }
        self.notes.add(State::of_change(self.run.changes), text);
        Ok(())
    }

    fn keep(&mut self) {
        self.notes.add(State::Remark, "it exists only in this store, and is kept");
    }

    async fn create(&mut self) -> Result<(), Error> {
        match self.here.open(self.name.as_str()).await {
            Err(error) if error.status == 404 => {
                if self.run.changes {
                    self.here.create_bucket(self.name.as_str(), false).await?;
                    self.target = Some(self.here.open(self.name.as_str()).await?);
                }
                self.notes.subject = format!("the bucket {}", self.name);
                self.notes.add(State::of_change(self.run.changes), "");
            }
            opened => self.target = Some(opened?),
        }
        if self.run.changes && self.local.tracking == Tracking::New {
            self.local.start_tracking().await?;
        }
        let outcome = self.there("versioning").await;
        let document = self.conclude(outcome)?.flatten().unwrap_or_default();
        let mut excluded = documents::texts(&document, "Prefix");
        excluded.extend((documents::texts(&document, "ExcludeFolders") == ["true"]).then(|| "folders".into()));
        if !excluded.is_empty() {
            let text = format!(
                "Lode cannot exclude objects from versioning, so it will keep versions of {}, too",
                excluded.join(", ")
            );
            self.notes.add(State::Lacking, text);
        }
        let here = self.target.as_ref().and_then(|target| target.versioning);
        // No local change can lead back to a bucket without versioning.
        if here.is_some() {
            self.observe("versioning", &answer::versioning(here));
        }
        match (self.source.versioning, here) {
            (there, here) if there == here => {}
            (None, _) | (_, Some(Versioning::Enabled)) => self.keep(),
            (there, _) => self.write("versioning", None, Some(&answer::versioning(there))).await?,
        }
        let outcome = self.document(ObjectLock).await;
        if self.source.has_locks { outcome } else { self.conclude(outcome).map(drop) }
    }

    async fn document(&mut self, setting: BucketSetting) -> Result<(), Error> {
        let (there, here) = self.both(setting.name()).await?;
        if setting == Encryption && here.is_none() && there.as_deref().is_some_and(|text| self.skips_encryption(text)) {
            self.notes.add(State::Remark, "it is not imported, so this store does not encrypt new objects by default");
            return Ok(());
        }
        let wanted = there.map(|text| documents::plain(setting, &text, &mut self.notes)).transpose()?.flatten();
        // No protection is taken away, nor what the source could not have.
        let stays = matches!(setting, ObjectLock | PublicAccessBlock | Encryption)
            || (self.make == Make::Minio && setting != Tagging);
        if stays && wanted.is_none() && here.is_some() {
            self.keep();
            return Ok(());
        }
        self.write(setting.name(), here.as_deref(), wanted.as_deref()).await
    }

    /// Amazon and R2 report default encryption for every bucket, so that alone is no reason to demand an encryption key.
    fn skips_encryption(&self, document: &str) -> bool {
        let is_imposed = self.source.always_encrypts() && documents::texts(document, "SSEAlgorithm") == ["AES256"];
        self.run.rules.allows_unencrypted || (is_imposed && !self.run.can_encrypt)
    }

    async fn lifecycle(&mut self) -> Result<(), Error> {
        let (there, here) = self.both("lifecycle").await?;
        let mut wanted = there.map(|text| documents::lifecycle(&text, &mut self.notes)).transpose()?.flatten();
        let held = wanted.as_ref().map(|rules| documents::held_back(rules, here.as_deref().unwrap_or_default()));
        if !self.run.finishes && held != wanted {
            self.notes.add(State::Waiting, "its rules are disabled until then");
            wanted = held;
        }
        self.write("lifecycle", here.as_deref(), wanted.as_deref()).await
    }

    async fn events(&mut self) -> Result<(), Error> {
        let (there, here) = self.both("notification").await?;
        let mut rules_in =
            |text: Option<String>| text.map_or(Ok(Vec::new()), |text| documents::events(&text, &mut self.notes));
        let (mut rules, old) = (rules_in(there)?, rules_in(here)?);
        if rules == old {
            return Ok(());
        }
        if rules.is_empty() {
            self.keep();
            return Ok(());
        }
        let known = ask(self.here, "GET", "/-/admin/targets", Value::Null).await?;
        rules.retain(|rule| {
            let is_known = policies::items(&known["targets"]).iter().any(|target| target["arn"] == rule.target.arn());
            if !is_known {
                let state = if self.run.finishes { State::Differs } else { State::Waiting };
                self.notes.add(state, format!("there is no target {} here. Use `lode target add`", rule.arn));
            }
            is_known
        });
        if rules.is_empty() || rules == old {
            return Ok(());
        }
        if !self.run.finishes {
            self.notes.add(State::Waiting, "");
            return Ok(());
        }
        let old = (!old.is_empty()).then(|| notification::to_xml(&old));
        self.write("notification", old.as_deref(), Some(&notification::to_xml(&rules))).await
    }

    async fn quota(&mut self) -> Result<(), Error> {
        self.notes.subject = format!("the quota of {}", self.name);
        let path = match self.make {
            Make::Lode => "/-/admin",
            Make::Minio => "/minio/admin/v3",
            Make::Other => return Ok(()),
        };
        let bytes =
            |quota: Value| ["size", "quota"].iter().find_map(|name| quota[name].as_u64().filter(|bytes| *bytes > 0));
        let get = format!("{path}/get-bucket-quota?bucket={}", self.source.name);
        let there = match ask(self.source.store(), "GET", &get, Value::Null).await {
            Err(error) if error.code == "XMinioAdminNoSuchQuotaConfiguration" => Some(Value::Null),
            // Only an administrator may ask.
            outcome => self.notes.refusal(State::Remark, outcome)?,
        };
        let Some(wanted) = there.map(bytes) else { return Ok(()) };
        let [get, set] = ["get", "set"].map(|verb| format!("/-/admin/{verb}-bucket-quota?bucket={}", self.name));
        let here = match self.target {
            Some(_) => {
                self.notes.refusal(State::Remark, ask(self.here, "GET", &get, Value::Null).await)?.and_then(bytes)
            }
            None => None,
        };
        self.observe("quota", &here.unwrap_or(0).to_string());
        if wanted.is_none() && here.is_some() {
            self.keep();
        }
        let Some(wanted) = wanted.filter(|_| wanted != here) else { return Ok(()) };
        if self.run.finishes && !self.begin_change("quota").await? {
            return Ok(());
        }
        if self.run.finishes && self.run.changes {
            ask(self.here, "PUT", &set, json!({ "size": wanted })).await?;
            self.local.remember_setting("quota", &wanted.to_string());
        }
        let state = if self.run.finishes { State::of_change(self.run.changes) } else { State::Waiting };
        self.notes.add(state, format!("{wanted} bytes"));
        Ok(())
    }

    /// Like other protections, a window is never shortened.
    async fn undo_window(&mut self) -> Result<(), Error> {
        if self.make != Make::Lode {
            return Ok(());
        }
        self.notes.subject = format!("the undo window of {}", self.name);
        // Only an administrator may ask.
        let there = undo_seconds(self.source.store(), &self.source.name).await;
        let Some(wanted @ 1..) = self.notes.refusal(State::Remark, there)? else { return Ok(()) };
        let here = undo_seconds(self.here, self.name.as_str()).await?;
        // Earlier releases imported no windows, so a bucket without a record has not lost one.
        if self.local.knows_setting("undo") || here >= wanted {
            self.observe("undo", &here.to_string());
        } else {
            self.is_changed_here = false;
        }
        if here >= wanted || !self.begin_change("undo").await? {
            return Ok(());
        }
        if self.run.changes {
            let set = format!("/-/admin/set-undo-window?bucket={}&seconds={wanted}", self.name);
            ask(self.here, "PUT", &set, Value::Null).await?;
            self.local.remember_setting("undo", &wanted.to_string());
        }
        self.notes
            .add(State::of_change(self.run.changes), "changes from before the import can be undone only at the source");
        Ok(())
    }

    async fn policy(&mut self, knows_block: bool) -> Result<(), Error> {
        let (there, here) = self.both("policy").await?;
        let here = here.map(|text| text.parse().map_or(text, |policy| policies::sorted(policy).to_string()));
        let closed = here.as_deref().and_then(BucketPolicy::only_denials);
        let translate =
            |text: String| policies::of_bucket(&text, self.make, &self.source.name, &self.name, &mut self.notes);
        let mut wanted = there.map(translate).transpose()?.flatten();
        if wanted.is_some() && !knows_block {
            self.notes.add(State::Differs, "it allows nothing until the public access block is imported");
            wanted = wanted.as_deref().and_then(BucketPolicy::only_denials);
        }
        let may_hinder = self.make != Make::Minio && !self.run.finishes && wanted != here;
        match &mut wanted {
            Some(policy) if may_hinder && BucketPolicy::only_denials(policy).is_some() => {
                let client = ask(self.here, "GET", "/-/admin/whoami", Value::Null).await?;
                *policy = policies::sparing(policy, &client["principal"]);
                self.notes.add(
                    State::Waiting,
                    "until then its Deny statements do not apply to the access key that runs the import",
                );
            }
            None if closed.is_some() => self.notes.add(State::Remark, "its Deny statements in this store are kept"),
            Some(_) | None => {}
        }
        let outcome = self.write("policy", here.as_deref(), wanted.as_deref().or(closed.as_deref())).await;
        if self.notes.refusal(State::Differs, outcome)?.is_none() {
            // The old policy may allow what the source no longer does.
            let denials = wanted
                .as_deref()
                .and_then(BucketPolicy::only_denials)
                .filter(|denials| Some(denials) != wanted.as_ref());
            self.write("policy", here.as_deref(), denials.or(closed).as_deref()).await?;
        }
        Ok(())
    }
}
