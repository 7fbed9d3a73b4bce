//! Checks the JSON settings of a replication rule, and builds the [`Replica`] from them.

use alloc::format;
use alloc::string::String;

use serde::Deserialize;
use serde_json::Value;

use super::rule::{Replica, TargetOptions};
use crate::base::json::{self, Setting, or_default};
use crate::catalog::target::{DEFAULT_QUEUE_LIMIT, MAX_QUEUE_LIMIT};
use crate::object::origin::Site;

const MAX_STRING_BYTES: usize = 1024;
const MAX_BYTES_PER_SECOND: u64 = 1 << 50;

/// S3 allows parts of up to 5 GiB.
const MAX_PART_BYTES: u64 = 5 << 30;

/// [`Replica`] and [`TargetOptions`] explain the fields.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Settings {
    #[serde(deserialize_with = "or_default")]
    bucket: String,
    #[serde(deserialize_with = "or_default")]
    site: String,
    #[serde(deserialize_with = "or_default")]
    far_site: String,
    #[serde(deserialize_with = "or_default")]
    url: Option<String>,
    prefix: Setting<String>,
    deletes: Setting<bool>,
    removes_versions: Setting<bool>,
    rate: Setting<u64>,
    queue_limit: Setting<u64>,
    part_bytes: Setting<u64>,
    target_prefix: Setting<String>,
    storage_class: Setting<String>,
    allows_unencrypted: Setting<bool>,
    allows_unlocked: Setting<bool>,
    was_import_source: Setting<bool>,
}

impl Replica {
    /// Creates a rule from a JSON object. Its fields are named like those of this type and of [`TargetOptions`], except that the
    /// target's prefix is `target_prefix`. It also has the [settings for connecting](Self::text), which are not checked here.
    ///
    /// # Errors
    /// A message that says what is wrong, and quotes no value.
    pub fn new(settings: &Value) -> Result<Self, String> {
        // Reading fails only if the value is not an object. That is then reported as a missing bucket.
        let fields: Settings = json::read(settings).unwrap_or_default();
        let target = TargetOptions {
            prefix: check_string("target_prefix", fields.target_prefix)?.unwrap_or_default(),
            storage_class: check_string("storage_class", fields.storage_class)?,
            allows_unencrypted: check_flag("allows_unencrypted", fields.allows_unencrypted)?.unwrap_or(false),
            allows_unlocked: check_flag("allows_unlocked", fields.allows_unlocked)?.unwrap_or(false),
            was_import_source: check_flag("was_import_source", fields.was_import_source)?.unwrap_or(false),
        };
        Ok(Self {
            bucket: fields.bucket.parse().map_err(|_| "the bucket is missing")?,
            site: Site::read(&fields.site).ok_or("the site is missing")?,
            far_site: Site::read(&fields.far_site),
            url: fields.url.ok_or("the URL is missing")?,
            prefix: check_string("prefix", fields.prefix)?.unwrap_or_default(),
            deletes: check_flag("deletes", fields.deletes)?.unwrap_or(true),
            removes_versions: check_flag("removes_versions", fields.removes_versions)?.unwrap_or(false),
            rate: check_number("rate", fields.rate, MAX_BYTES_PER_SECOND)?,
            queue_limit: check_number("queue_limit", fields.queue_limit, MAX_QUEUE_LIMIT)?
                .unwrap_or(DEFAULT_QUEUE_LIMIT),
            part_bytes: check_number("part_bytes", fields.part_bytes, MAX_PART_BYTES)?,
            target: target.normalized()?,
            settings: settings.clone(),
        })
    }

    /// This rule's settings, with the fields of `changes` in place of its own.
    pub(crate) fn settings_with(&self, changes: &Value) -> Value {
        let mut settings = self.settings.clone();
        // A session token is valid only with its own access key.
        if changes.get("access_key").is_some() {
            settings["token"] = Value::Null;
        }
        // Turning deletions off also covers the deletions of versions.
        if changes["deletes"] == false {
            settings["removes_versions"] = false.into();
        }
        for (name, value) in changes.as_object().into_iter().flatten() {
            settings[name] = value.clone();
        }
        settings
    }
}

impl TargetOptions {
    /// Checks the prefix and the storage class, and adds the prefix's final slash if it is missing.
    fn normalized(mut self) -> Result<Self, &'static str> {
        if self.prefix.split_terminator('/').any(|segment| matches!(segment, "" | "." | "..")) {
            return Err("the target prefix must name a folder, such as backups/home/");
        }
        if !self.prefix.is_empty() && !self.prefix.ends_with('/') {
            self.prefix.push('/');
        }
        let is_word = |class: &str| !class.is_empty() && class.bytes().all(|byte| byte.is_ascii_graphic());
        if self.storage_class.as_deref().is_some_and(|class| !is_word(class)) {
            return Err("the storage class must be one word, such as STANDARD_IA");
        }
        Ok(self)
    }
}

fn check_flag(name: &str, setting: Setting<bool>) -> Result<Option<bool>, String> {
    match setting {
        Setting::Unset => Ok(None),
        Setting::Set(flag) => Ok(Some(flag)),
        Setting::WrongType => Err(format!("{name} must be true or false")),
    }
}

fn check_number(name: &str, setting: Setting<u64>, maximum: u64) -> Result<Option<u64>, String> {
    match setting {
        Setting::Unset => Ok(None),
        Setting::Set(number) if (1..=maximum).contains(&number) => Ok(Some(number)),
        Setting::Set(_) | Setting::WrongType => Err(format!("{name} must be a number from 1 to {maximum}")),
    }
}

fn check_string(name: &str, setting: Setting<String>) -> Result<Option<String>, String> {
    match setting {
        Setting::Unset => Ok(None),
        Setting::Set(text) if text.len() <= MAX_STRING_BYTES => Ok(Some(text)),
        Setting::Set(_) | Setting::WrongType => {
            Err(format!("the {name} must be a string of at most {MAX_STRING_BYTES} bytes"))
        }
    }
}
