//! Counts the versions that lifecycle rules would delete right after an import.
//!
//! An imported version keeps its time, so it can be old enough for a rule when it arrives. The rules may be those that the bucket
//! has in this store, or those that the import brings.

use alloc::string::String;

use super::local_changes::LocalChanges;
use super::settings::{Notes, documents};
use crate::base::time::WallTime;
use crate::s3::client::{Error, Listed, Remote};
use crate::s3::lifecycle::{Calendar, Content, Lifecycle};
use crate::s3::tags::{MAX_OBJECT_TAGS, Tags};

const SETTING: &str = "lifecycle";

/// A bucket's lifecycle rules in this store, before and after an import.
#[derive(Debug, Clone)]
pub(super) struct ExpiryForecast {
    before: Option<Lifecycle>,
    after: Option<Lifecycle>,
}

/// The options of the import that decide which rules the bucket ends up with.
#[derive(Debug, Clone, Copy)]
pub(super) struct RuleOptions {
    pub(super) finishes: bool,
    pub(super) overwrites_local_changes: bool,
}

impl ExpiryForecast {
    /// `target` is `None` if this store does not have the bucket yet.
    pub(super) async fn read(
        source: &Remote,
        target: Option<&Remote>,
        local: &LocalChanges<'_>,
        options: RuleOptions,
    ) -> Result<Self, Error> {
        let parse = |text: &str| Lifecycle::read(text.as_bytes()).ok();
        let here = match target {
            Some(target) => read_document(target).await?,
            None => None,
        };
        let here = here.unwrap_or_default();
        let before = parse(&here);
        let brings_rules = !source.is_plain_folder() && !source.is_google() && source.folder().is_empty();
        let keeps_own_rules = local.is_setting_changed(SETTING, &here) && !options.overwrites_local_changes;
        if !brings_rules || keeps_own_rules {
            return Ok(Self { after: before.clone(), before });
        }
        let Some(at_source) = read_document(source).await? else { return Ok(Self { after: before.clone(), before }) };
        let after = match documents::lifecycle(&at_source, &mut Notes::default()) {
            Ok(Some(rules)) if options.finishes => parse(&rules),
            Ok(Some(rules)) => parse(&documents::held_back(&rules, &here)),
            Ok(None) => None,
            Err(_) if at_source.is_empty() => None,
            Err(_) => before.clone(),
        };
        Ok(Self { before, after })
    }

    /// How many objects of this history, which the import is about to copy, would be deleted.
    pub(super) fn count_in_imported(&self, history: &[Listed], now: WallTime) -> u64 {
        count_due(self.after.as_ref(), history, now)
    }

    /// The same for a history that stays as it is in this store. What the present rules delete anyway does not count.
    pub(super) fn count_in_existing(&self, history: &[Listed], now: WallTime) -> u64 {
        count_due(self.after.as_ref(), history, now).saturating_sub(count_due(self.before.as_ref(), history, now))
    }
}

/// Returns an empty text if the bucket has no rules, and `None` if they cannot be read. The import of the settings reports that.
async fn read_document(bucket: &Remote) -> Result<Option<String>, Error> {
    match bucket.setting(SETTING).await {
        Ok(document) => Ok(String::from_utf8(document.unwrap_or_default()).ok()),
        Err(error) if error.is_transient() => Err(error),
        Err(_) => Ok(None),
    }
}

/// Delete markers are not counted, because they hold no data. If the listing shows no tags, each rule for tags is taken to apply.
fn count_due(rules: Option<&Lifecycle>, history: &[Listed], now: WallTime) -> u64 {
    let (Some(rules), Some(latest)) = (rules, history.last()) else { return 0 };
    let calendar = Calendar::default();
    let is_due = |time: Option<WallTime>| time.is_some_and(|time| time <= now);
    let loses_all = !latest.is_marker && is_due(rules.expiry_of_all_versions(&latest.key, latest.time, calendar));
    let mut count = 0;
    let mut replaced_at = None;
    let mut newer_old_objects = 0;
    for version in history.iter().rev() {
        let since = replaced_at.replace(version.time);
        if version.is_marker {
            continue;
        }
        let tags = version.attributes.as_ref().and_then(|known| Tags::new(known.tags.clone(), MAX_OBJECT_TAGS).ok());
        let content = Content { size_bytes: version.size_bytes, tags: tags.as_ref() };
        let is_deleted = if let Some(since) = since {
            let expiry = rules.noncurrent_expiry(&version.key, Some(content), since, newer_old_objects, calendar);
            newer_old_objects += 1;
            (loses_all || is_due(expiry)) && !is_locked(version, now)
        } else {
            // A lock does not keep a current object from getting a delete marker.
            is_due(rules.expiry(&version.key, content, version.time, calendar).map(|expiry| expiry.at))
        };
        count += u64::from(is_deleted);
    }
    count
}

fn is_locked(version: &Listed, now: WallTime) -> bool {
    let Some(attributes) = &version.attributes else { return false };
    attributes.legal_hold || attributes.retention.is_some_and(|(_, until)| until > now)
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;

    fn on_day(day: u64) -> WallTime {
        WallTime::from_millis(day * 86_400_000)
    }

    fn version(day: u64, is_marker: bool) -> Listed {
        Listed {
            key: "a".into(),
            id: format!("{day}"),
            time: on_day(day),
            is_marker,
            size_bytes: 1,
            etag: String::new(),
            number: None,
            origin: None,
            attributes: None,
            needs_client_key: false,
            is_encrypted: false,
            is_archived: false,
            head: None,
            unreadable: None,
            may_be_backdated: false,
        }
    }

    #[test]
    fn each_kind_of_rule_counts_what_it_deletes() {
        let history =
            [version(10, false), version(20, false), version(30, true), version(40, false), version(50, false)];
        let old = |inner: &str| format!("<NoncurrentVersionExpiration>{inner}</NoncurrentVersionExpiration>");
        let current = |inner: &str| format!("<Expiration>{inner}</Expiration>");
        for (action, expected) in [
            (current("<Days>51</Days>"), 0),
            (current("<Days>50</Days>"), 1),
            (current("<Date>1970-01-02T00:00:00Z</Date>"), 1),
            (current("<Days>50</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions>"), 4),
            (current("<ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker>"), 0),
            (old("<NoncurrentDays>70</NoncurrentDays>"), 2),
            (old("<NoncurrentDays>1</NoncurrentDays><NewerNoncurrentVersions>2</NewerNoncurrentVersions>"), 1),
        ] {
            let rule = format!("<Rule><ID>a</ID><Filter/><Status>Enabled</Status>{action}</Rule>");
            let rules = Lifecycle::read(format!("<LifecycleConfiguration>{rule}</LifecycleConfiguration>").as_bytes());
            assert_eq!(count_due(Some(&rules.unwrap()), &history, on_day(100)), expected, "{action}");
        }
    }
}
