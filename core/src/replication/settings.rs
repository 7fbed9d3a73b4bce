//! Creates the bucket of an import, and gives it the settings of its source.
//!
//! Only what differs is written. What would hinder the copy, announce it, or remove what it brings, waits for the finish.

pub mod documents;
mod note;
pub mod policies;

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde_json::{Value, json};

pub use self::note::{Note, Notes, State};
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
pub struct Run {
    /// Without this, it only compares.
    pub changes: bool,
    /// Whether the copy is over, so that nothing waits any more.
    pub finishes: bool,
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
pub async fn carry(source: &Remote, here: &Store, bucket: &str, run: Run) -> Result<Vec<Note>, Error> {
    let name = bucket.parse::<Bucket>().map_err(|why| Error::refused(400, "InvalidBucketName", why.to_string()))?;
    let make = match source.site {
        Some(_) => Make::Lode,
        None if is_minio(source.store()).await? => Make::Minio,
        None => Make::Other,
    };
    let mut job = Job { source, here, target: None, name, make, run, notes: Notes::default() };
    job.create().await?;
    let mut knows_block = true;
    for setting in [PublicAccessBlock, Encryption, Tagging, Cors, Website] {
        let outcome = job.document(setting).await;
        knows_block &= setting != PublicAccessBlock || outcome.is_ok();
        job.notes.refusal(State::Differs, outcome)?;
    }
    let outcome = job.lifecycle().await;
    job.notes.refusal(State::Differs, outcome)?;
    let outcome = job.events().await;
    job.notes.refusal(State::Differs, outcome)?;
    let outcome = job.quota().await;
    job.notes.refusal(State::Differs, outcome)?;
    for (name, element, harmless, cause) in LEFT_BEHIND {
        let outcome = job.there(name).await;
        let document = job.notes.refusal(State::Remark, outcome)?.flatten().unwrap_or_default();
        if documents::texts(&document, element).len() > harmless {
            job.notes.add(State::Lacking, cause);
        }
    }
    // The policy is last, because it may deny the other changes.
    let outcome = job.policy(knows_block).await;
    job.notes.refusal(State::Differs, outcome)?;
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

struct Job<'a> {
    source: &'a Remote,
    here: &'a Store,
    /// `None` in the plan for a new bucket.
    target: Option<Remote>,
    name: Bucket,
    make: Make,
    run: Run,
    notes: Notes,
}

impl Job<'_> {
    /// Reads a setting of the source. The next notes are about it.
    async fn there(&mut self, name: &str) -> Result<Option<String>, Error> {
        self.notes.subject = format!("the {name} setting of {}", self.name);
        read(Some(self.source), name).await
    }

    async fn both(&mut self, name: &str) -> Result<(Option<String>, Option<String>), Error> {
        Ok((self.there(name).await?, read(self.target.as_ref(), name).await?))
    }

    async fn write(&mut self, name: &str, old: Option<&str>, new: Option<&str>) -> Result<(), Error> {
        let text = match (old, new) {
            _ if old == new => return Ok(()),
            (None, _) => "",
            (_, None) => "the existing setting in this store is removed",
            (_, _) => "it replaces the existing one in this store",
        };
        if let Some(target) = self.target.as_ref().filter(|_| self.run.changes) {
            target.set_setting(name, new.map(Vec::from)).await?;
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
        let outcome = self.there("versioning").await;
        let document = self.notes.refusal(State::Differs, outcome)?.flatten().unwrap_or_default();
        let mut excluded = documents::texts(&document, "Prefix");
        excluded.extend((documents::texts(&document, "ExcludeFolders") == ["true"]).then(|| "folders".into()));
        if !excluded.is_empty() {
            let text = format!(
                "Lode cannot exclude objects from versioning, so it will keep versions of {}, too",
                excluded.join(", ")
            );
            self.notes.add(State::Lacking, text);
        }
        match (self.source.versioning, self.target.as_ref().and_then(|target| target.versioning)) {
            (there, here) if there == here => {}
            (None, _) | (_, Some(Versioning::Enabled)) => self.keep(),
            (there, _) => self.write("versioning", None, Some(&answer::versioning(there))).await?,
        }
        let outcome = self.document(ObjectLock).await;
        if self.source.has_locks { outcome } else { self.notes.refusal(State::Differs, outcome).map(drop) }
    }

    async fn document(&mut self, setting: BucketSetting) -> Result<(), Error> {
        let (there, here) = self.both(setting.name()).await?;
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
        if wanted.is_none() && here.is_some() {
            self.keep();
        }
        let Some(wanted) = wanted.filter(|_| wanted != here) else { return Ok(()) };
        if self.run.finishes && self.run.changes {
            ask(self.here, "PUT", &set, json!({ "size": wanted })).await?;
        }
        let state = if self.run.finishes { State::of_change(self.run.changes) } else { State::Waiting };
        self.notes.add(state, format!("{wanted} bytes"));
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
