//! The admin call that plans an undo (GET) or applies it (POST).
//!
//! Each request handles a limited range of object keys and returns a cursor, so the server keeps no state between requests.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::time::Duration;

use serde::Serialize;
use serde_json::Value;

use super::history::{BucketHistory, exact_time};
use super::{Admin, Failure};
use crate::base::json::to_value;
use crate::base::time::WallTime;
use crate::catalog::State;
use crate::catalog::changes::{Change, Subject};
use crate::catalog::history::{Action, BucketId, EventQuery, KeyUndo, Keys, Refused, SETTING, Undo, UndoPage};
use crate::catalog::import_record::TRACKING;
use crate::catalog::query::{self, history};
use crate::object::event::Source;
use crate::object::{Bucket, Key};
use crate::s3::access::is_public;
use crate::s3::call::BucketSetting;
use crate::s3::lifecycle::Lifecycle;
use crate::s3::revival::{LEFT_OUT, changed_settings, is_left_out, rest_of};
use crate::s3::view::view_name;
use crate::s3_service::buckets::grants::{BucketGrants, ENDED_GRANTS};
use crate::s3_service::cause::cause_of;

/// How many object keys one transaction looks at. Writes to the bucket have to wait for that transaction.
const PAGE: usize = 200;

/// The most pages that one request handles.
const MAX_PAGES: usize = 10;

/// A request starts no further work after this time.
pub(super) const TIME_PER_REQUEST: Duration = Duration::from_secs(1);

/// For how many object keys a request checks whether a recovery has changed their history.
const SAMPLE: usize = 32;

/// How far events may be ahead of the clock without a warning. The events of an object that changes several times in one
/// millisecond get times that are slightly in the future.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(5);

/// A bucket has fewer settings than this.
const MAX_SETTINGS: usize = 100;

const NO_ROOM: &str = "With versioning, an undo adds versions, and the disks have no room for their records. Add a \
     disk, start the server with a smaller --reserve, or run `lode catalog purge`, but do not purge \
     past the time that you want to restore.";

pub(super) const RECOVERED: &str =
    "The catalog was recovered since then, so older tags and ACLs are unknown: objects keep their last ones.";

/// One page of an undo or of a restore into another bucket. Each of the two has its own description of the bucket, `B`, and its
/// own counts, `C`.
#[derive(Serialize)]
pub(super) struct PageResponse<'a, B, C> {
    pub(super) to: String,
    pub(super) now: String,
    /// Only a first page has this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) bucket: Option<B>,
    pub(super) counts: C,
    pub(super) keys: Vec<KeyReport<'a>>,
    pub(super) notes: Vec<String>,
    /// The catalog's sequence number, which the client sends back when it applies the plan. Only an undo has this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) plan: Option<String>,
    pub(super) cursor: Option<&'a str>,
}

/// What the operator should know about the bucket before its objects are restored.
#[derive(Serialize)]
struct BucketPlan<'a> {
    /// The name of a read-only bucket that shows the contents at the time `to`.
    view: String,
    /// Whether the undo recreates a deleted bucket.
    revives: bool,
    left_out: Vec<LeftOutSetting>,
    /// The prefixes that cannot be restored, because their history was purged.
    purged_prefixes: Vec<&'a str>,
    /// The settings that were changed after the time `to`. An undo does not change them back.
    changed_settings: Vec<ChangedSetting>,
    /// The IDs of the lifecycle rules that may delete restored objects again.
    lifecycle_rules: Vec<String>,
    is_public: bool,
}

/// A setting that a recreated bucket does not get back, or only in part.
#[derive(Serialize)]
struct LeftOutSetting {
    name: &'static str,
    text: String,
}

#[derive(Serialize)]
struct ChangedSetting {
    name: String,
    time: String,
}

/// What happens to one object key. A restore into another bucket reports the same fields.
#[derive(Serialize)]
pub(super) struct KeyReport<'a> {
    pub(super) key: &'a str,
    pub(super) action: &'static str,
    pub(super) size: Option<u64>,
    /// How many versions are restored, without delete markers.
    pub(super) versions: u64,
    /// Whether the object becomes public.
    pub(super) public: bool,
}

/// The sums for one response. The fields from `restore` on count the object keys with that action.
#[derive(Serialize)]
struct Counts {
    versions: u64,
    bytes: u64,
    public: usize,
    restore: usize,
    delete: usize,
    /// The current object stays, and only older versions, tags or ACLs return.
    amend: usize,
    /// The object stays, because somebody has changed it since the plan, or after the user whose changes are undone.
    overtaken: usize,
    /// The object stays, because a locked version or one with the same ID is in the way.
    blocked: usize,
    /// The object stays, because the version to restore was purged.
    purged: usize,
}

impl Admin<'_> {
    pub(super) async fn undo(&self) -> Result<Value, Failure> {
        self.service.rely_on_catalog().await?;
        let (source, to) = self.history_at("to").await?;
        let began_in = self.service.catalog_generation();
        let apply = if self.call.is_read() {
            None
        } else {
            Some((cause_of(self.request, Some(self.login), Source::Undo), self.parameter("plan")?))
        };
        let keys = self.keys()?;
        // With `by`, only the changes of that user or access key are undone.
        let by = self.optional("by")?;
        let after = self.optional("cursor")?;
        let undo = Undo { id: source.id.clone(), keys, to, by, after, limit: PAGE, apply };
        let mut notes = Vec::new();
        let mut bucket = None;
        match (&undo.after, &undo.apply) {
            (None, None) => bucket = Some(self.plan_for_bucket(&source, to, &mut notes).await?),
            (None, Some(_)) => self.begin_undo(&source).await?,
            (Some(_), _) => {}
        }
        let is_first_page = undo.after.is_none();
        let page = self.undo_pages(undo).await?;
        // Nothing may be left to undo because an earlier attempt has done it, and failed to write the log.
        // `after_steps` waits for the change log, which the history queries do not do by themselves.
        let may_be_repeated = is_first_page && page.keys.is_empty();
        if self.call.is_read() && may_be_repeated {
            self.service.after_steps(began_in, Ok(())).await?;
        }
        if !self.call.is_read() {
            self.service.after_steps(began_in, Ok(())).await?;
        } else if self.is_recovered(&source, page.keys.iter().map(|undo| &undo.key).collect(), to).await? {
            notes.push(RECOVERED.into());
        }
        if page.keys.iter().any(|key| key.action == Action::Blocked) {
            notes.push("To restore blocked objects into another bucket, use `lode undo --into BUCKET`.".into());
        }
        let keys = page.keys.iter().map(report_key).collect::<Result<Vec<_>, _>>()?;
        Ok(to_value(&PageResponse {
            to: exact_time(to),
            now: exact_time(source.now),
            bucket,
            counts: counts(&keys),
            keys,
            notes,
            plan: Some(page.sequence.to_string()),
            cursor: page.next.as_ref().map(Key::as_str),
        }))
    }

    /// Prepares the first page of an undo, and recreates the bucket with its grants if it was deleted.
    async fn begin_undo(
        &self,
        BucketHistory { id, window, settings, clock, now }: &BucketHistory,
    ) -> Result<(), Failure> {
        // The undo can itself be undone, by going back to `now`. So all of its changes must get a later time than that.
        // `clock` is the catalog's time. `now` is the later of that and the time of the bucket's latest event.
        let until_later = Duration::from_millis(now.as_millis() - clock.as_millis() + 1);
        self.service.host.sleep(until_later.min(TIME_PER_REQUEST)).await;
        if window.deleted.is_some() {
            self.service.log_before_revival(&id.bucket).await?;
            let revived = self.ask_history(history::revive(id.clone(), changed_settings(settings))).await;
            self.service.forget_settings(&id.bucket);
            revived?;
        }
        // A bucket that exists still has these if an earlier undo was interrupted here.
        if let Some(grants) = BucketGrants::from_settings(settings) {
            self.service.in_steps().restore_grants(&id.bucket, &grants).await?;
        }
        Ok(())
    }

    /// Plans or applies as many pages as one request may handle, and merges their results.
    async fn undo_pages(&self, mut undo: Undo) -> Result<UndoPage, Failure> {
        let end = self.service.host.now() + TIME_PER_REQUEST;
        let mut keys = Vec::new();
        let mut sequence = u64::MAX;
        for _ in 0..MAX_PAGES {
            let mut page = self.ask_history(history::undo(undo.clone())).await?;
            // The catalog has made all changes that need no new blob. `finish_undo` writes the new versions and delete markers.
            if let Some((cause, _)) = &undo.apply {
                self.service
                    .finish_undo(&undo.id, &mut page.keys, cause)
                    .await
                    .map_err(|error| if error.status() == 507 { error.with_message(NO_ROOM) } else { error })?;
            }
            keys.append(&mut page.keys);
            undo.after = page.next;
            sequence = sequence.min(page.sequence);
            if undo.after.is_none() || self.service.host.now() >= end {
                break;
            }
        }
        Ok(UndoPage { keys, next: undo.after, sequence })
    }

    /// Whether a catalog recovery has rebuilt the history after this time. A recovery shows in the events of every object that
    /// was changed before it, so a sample is enough.
    pub(super) async fn is_recovered(
        &self,
        source: &BucketHistory,
        keys: Vec<&Key>,
        after: WallTime,
    ) -> Result<bool, Failure> {
        for &key in keys.iter().step_by(keys.len() / SAMPLE + 1) {
            let query = EventQuery { keys: Keys::One(key.clone()), after, before: None, limit: PAGE };
            let events = self.ask_history(history::events(source.id.clone(), query)).await?;
            if events.iter().any(|event| event.cause.source == Source::Recovery) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Describes the bucket for the first page of a plan, and adds warnings for the operator to `notes`.
    async fn plan_for_bucket<'a>(
        &self,
        source: &'a BucketHistory,
        to: WallTime,
        notes: &mut Vec<String>,
    ) -> Result<BucketPlan<'a>, Failure> {
        let bucket = &source.id.bucket;
        let mut settings = source.settings.clone();
        let mut left_out = Vec::new();
        if let Some(deleted) = source.window.deleted {
            // Another undo may have brought this very bucket back since its history was read.
            let live = self.service.query(query::bucket_configuration(bucket.clone())).await?;
            if live.is_some_and(|live| BucketId::from_record(&live.record) != source.id) {
                return Err(self.refused(Refused::NameIsTaken));
            }
            notes.push(format!("The bucket was deleted at {}, and undo recreates it.", exact_time(deleted.time)));
            for name in LEFT_OUT.map(BucketSetting::name) {
                let Some(text) = settings.get(name) else { continue };
                let how = if rest_of(name, text).is_some() { "with only the Deny statements of" } else { "without" };
                notes.push(format!("The bucket is recreated {how} its {name}, which was: {text}"));
                left_out.push(LeftOutSetting { name, text: text.into() });
            }
            settings.values.retain(|name, _| !is_left_out(name));
        }
        let grantees = BucketGrants::from_settings(&settings).unwrap_or_default().describe();
        if !grantees.is_empty() {
            notes.push(format!("These get their grants back, if they still exist: {}.", grantees.join(", ")));
        }
        let mut changed = self.changed_settings(bucket, to).await?;
        changed.retain(|setting| left_out.iter().all(|omitted| omitted.name != setting.name));
        for ChangedSetting { name, time } in &changed {
            notes.push(format!("The setting {name} was changed at {time}. That is not undone."));
        }
        if source.window.shorter.is_some() {
            notes.push("A shorter undo window was requested. `lode status` shows how to cancel the request.".into());
        }
        let lifecycle =
            settings.get(BucketSetting::Lifecycle.name()).and_then(|text| Lifecycle::read(text.as_bytes()).ok());
        let rules: Vec<_> = lifecycle.iter().flat_map(Lifecycle::ids_that_expire).map(String::from).collect();
        if !rules.is_empty() {
            notes.push(format!(
                "These lifecycle rules may delete restored objects again: {}. Remove unwanted rules first.",
                rules.join(", ")
            ));
        }
        if is_public(&settings) {
            notes.push("The bucket is public, so restored objects are public too.".into());
        }
        let purged_prefixes = note_gaps(source, &self.keys()?, to, notes);
        Ok(BucketPlan {
            view: view_name(bucket, to).as_str().into(),
            revives: source.window.deleted.is_some(),
            left_out,
            purged_prefixes,
            changed_settings: changed,
            lifecycle_rules: rules,
            is_public: is_public(&settings),
        })
    }

    /// The settings that were changed after this time. The undo window is left out, because its record changes as time passes.
    async fn changed_settings(&self, of: &Bucket, since: WallTime) -> Result<Vec<ChangedSetting>, Failure> {
        let page =
            self.service.query_directly(query::all_changes(Some(Subject::Bucket(of.clone())), MAX_SETTINGS)).await?;
        let changed = page.changes.into_iter().filter_map(|Change { subject, revision }| {
            let Subject::BucketField { bucket, field } = subject else { return None };
            let name = field.to_string().replace("setting ", "").replace("retention", "old-versions");
            let time = WallTime::from_millis(revision);
            let is_reported =
                bucket == *of && time > since && ![SETTING, TRACKING, ENDED_GRANTS].contains(&name.as_str());
            is_reported.then(|| ChangedSetting { name, time: exact_time(time) })
        });
        Ok(changed.collect())
    }
}

/// Adds notes on where the history is incomplete or inexact, and returns the purged prefixes. A plan cannot list the objects
/// below those, because their events are gone.
pub(super) fn note_gaps<'a>(
    source: &'a BucketHistory,
    keys: &Keys,
    to: WallTime,
    notes: &mut Vec<String>,
) -> Vec<&'a str> {
    if source.clock + CLOCK_TOLERANCE < source.now {
        notes.push(format!(
            "The clock was set back: the latest change has the time {}. Changes may appear later than they were.",
            exact_time(source.now)
        ));
    }
    let overlaps = |purged: &str| match keys {
        Keys::Prefix(prefix) => prefix.starts_with(purged) || purged.starts_with(prefix),
        Keys::One(key) => key.as_str().starts_with(purged),
    };
    let mut purged = Vec::new();
    for (prefix, until) in source.window.purged.iter().filter(|(prefix, until)| **until > to && overlaps(prefix)) {
        notes.push(format!(
            "Objects with the prefix {prefix:?} are not restored: their history was purged up to {}.",
            exact_time(*until)
        ));
        purged.push(prefix.as_str());
    }
    purged
}

fn report_key(key: &KeyUndo) -> Result<KeyReport<'_>, Failure> {
    let (action, size) = match &key.action {
        Action::Restore(size) => ("restore", Some(*size)),
        Action::Copy { from, .. } => match &from.state {
            State::Object(stored) => ("restore", Some(stored.size_bytes)),
            State::Tombstone => ("delete", None),
        },
        Action::Delete | Action::Mark { .. } => ("delete", None),
        Action::Amend => ("amend", None),
        Action::Overtaken => ("overtaken", None),
        Action::Blocked => ("blocked", None),
        Action::Purged => ("purged", None),
        Action::Anonymous(time) => {
            let message = format!(
                "After a catalog recovery, it is unknown who changed {:?} at {}. Undo without --by, or to a time \
                 after the recovery.",
                key.key.as_str(),
                exact_time(*time)
            );
            return Err(Failure::named("AuthorUnknown", 409, message));
        }
    };
    Ok(KeyReport { key: key.key.as_str(), action, size, versions: key.returned.versions, public: key.becomes_public })
}

fn counts(keys: &[KeyReport<'_>]) -> Counts {
    let count = |action: &str| keys.iter().filter(|key| key.action == action).count();
    Counts {
        versions: keys.iter().map(|key| key.versions).fold(0, u64::saturating_add),
        bytes: keys.iter().filter_map(|key| key.size).fold(0, u64::saturating_add),
        public: keys.iter().filter(|key| key.public).count(),
        restore: count("restore"),
        delete: count("delete"),
        amend: count("amend"),
        overtaken: count("overtaken"),
        blocked: count("blocked"),
        purged: count("purged"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::history::Window;
    use crate::catalog::{BucketRecord, BucketSettings};
    use crate::object::Retention;

    #[test]
    fn a_plan_warns_if_the_clock_was_set_back() {
        for (ahead_ms, warnings) in [(3, 0), (60_000, 1)] {
            let record = BucketRecord::new(Bucket::objects(), Retention::Unlimited, None);
            let settings = BucketSettings::new(record, [(SETTING.parse().unwrap(), "{}".parse().unwrap())].into());
            let id = BucketId::from_record(&settings.record);
            let window = Window::from_settings(&settings).unwrap();
            let source =
                BucketHistory { id, window, settings, clock: WallTime::EPOCH, now: WallTime::from_millis(ahead_ms) };
            let mut notes = Vec::new();
            note_gaps(&source, &Keys::Prefix(String::new()), WallTime::EPOCH, &mut notes);
            assert_eq!(notes.len(), warnings);
        }
    }
}
