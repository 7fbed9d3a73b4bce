//! The call that plans an undo, or applies it. Each request does a stretch of keys, so a server keeps nothing between them.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::time::Duration;

use serde_json::{Value, json};

use super::history::{Meant, exact};
use super::{Admin, Failure};
use crate::auth::import_record::TRACKING;
use crate::base::time::WallTime;
use crate::catalog::State;
use crate::catalog::changes::{Change, Subject};
use crate::catalog::history::{Action, BucketId, EventQuery, KeyUndo, Keys, Refused, SETTING, Undo, UndoPage};
use crate::catalog::query::{self, history};
use crate::object::event::Source;
use crate::object::{Bucket, Key};
use crate::s3::access::is_public;
use crate::s3::call::BucketSetting;
use crate::s3::lifecycle::Lifecycle;
use crate::s3::revival::{LEFT_OUT, changed_settings, is_left_out, rest_of};
use crate::s3::view::view_name;
use crate::s3_service::cause::cause_of;

/// How many keys one transaction looks at. Writers of the bucket wait for it.
const PAGE: usize = 200;

/// A request ends after so many pages, or with the page in which this time has passed.
const MOST_PAGES: usize = 10;
pub(super) const STRETCH: Duration = Duration::from_secs(1);

/// In how many keys a request looks for signs of a recovery.
const SAMPLE: usize = 32;

/// A key that changes several times in a millisecond runs a little ahead of the clock.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(5);

/// A bucket has fewer settings than this.
const MOST_SETTINGS: usize = 100;

const NO_ROOM: &str = "With versioning, an undo adds versions, and the disks have no room for their records. Add a \
     disk, start the server with a smaller --reserve, or run `lode catalog purge`, but do not purge \
     past the time that you want to restore.";

pub(super) const RECOVERED: &str =
    "The catalog was recovered since then, so older tags and ACLs are unknown: objects keep their last ones.";

impl Admin<'_> {
    pub(super) async fn undo(&self) -> Result<Value, Failure> {
        self.service.rely_on_catalog().await?;
        let (meant, to) = self.moment("to").await?;
        let apply = if self.call.is_read() {
            None
        } else {
            Some((cause_of(self.request, Some(self.login), Source::Undo), self.parameter("plan")?))
        };
        let (keys, by, after) = (self.keys()?, self.optional("by")?, self.optional("cursor")?);
        let undo = Undo { id: meant.id.clone(), keys, to, by, after, limit: PAGE, apply };
        let mut notes = Vec::new();
        let mut answer = json!({ "to": exact(to), "now": exact(meant.now) });
        match (&undo.after, &undo.apply) {
            (None, None) => answer["bucket"] = self.plan_for_bucket(&meant, to, &mut notes).await?,
            (None, Some(_)) => self.begin_undo(&meant).await?,
            (Some(_), _) => {}
        }
        let is_first_page = undo.after.is_none();
        let page = self.stretch(undo).await?;
        // Nothing may be left to undo because an earlier attempt has done it, and failed to write the log.
        let may_be_repeated = is_first_page && page.keys.is_empty();
        if self.call.is_read() && may_be_repeated {
            self.service.after_steps(Ok(())).await?;
        }
        if !self.call.is_read() {
            self.service.after_steps(Ok(())).await?;
        } else if self.is_recovered(&meant, page.keys.iter().map(|undo| &undo.key).collect(), to).await? {
            notes.push(RECOVERED.into());
        }
        if page.keys.iter().any(|key| key.action == Action::Blocked) {
            notes.push("To restore blocked objects into another bucket, use `lode undo --into BUCKET`.".into());
        }
        let keys = page.keys.iter().map(key_to_json).collect::<Result<Vec<_>, _>>()?;
        (answer["counts"], answer["keys"], answer["notes"]) = (counts(&keys), keys.into(), notes.into());
        answer["plan"] = page.sequence.to_string().into();
        answer["cursor"] = page.next.as_ref().map(Key::as_str).into();
        Ok(answer)
    }

    async fn begin_undo(&self, Meant { id, window, settings, clock, now }: &Meant) -> Result<(), Failure> {
        // All that the undo does must be later than the time that undoes it.
        self.service.host.sleep(Duration::from_millis(now.as_millis() - clock.as_millis() + 1).min(STRETCH)).await;
        if window.deleted.is_none() {
            return Ok(());
        }
        let revived = self.ask_history(history::revive(id.clone(), changed_settings(settings))).await;
        self.service.forget_settings(&id.bucket);
        revived
    }

    /// Some pages as one.
    async fn stretch(&self, mut undo: Undo) -> Result<UndoPage, Failure> {
        let (end, mut keys, mut sequence) = (self.service.host.now() + STRETCH, Vec::new(), u64::MAX);
        for _ in 0..MOST_PAGES {
            let mut page = self.ask_history(history::undo(undo.clone())).await?;
            if let Some((cause, _)) = &undo.apply {
                self.service
                    .finish_undo(&undo.id, &mut page.keys, cause)
                    .await
                    .map_err(|error| if error.status() == 507 { error.with_message(NO_ROOM) } else { error })?;
            }
            keys.append(&mut page.keys);
            (undo.after, sequence) = (page.next, sequence.min(page.sequence));
            if undo.after.is_none() || self.service.host.now() >= end {
                break;
            }
        }
        Ok(UndoPage { keys, next: undo.after, sequence })
    }

    /// Whether a recovery has found changes since then. It shows in all keys that were changed before it, so a sample will do.
    pub(super) async fn is_recovered(&self, meant: &Meant, keys: Vec<&Key>, after: WallTime) -> Result<bool, Failure> {
        for &key in keys.iter().step_by(keys.len() / SAMPLE + 1) {
            let query = EventQuery { keys: Keys::One(key.clone()), after, before: None, limit: PAGE };
            let events = self.ask_history(history::events(meant.id.clone(), query)).await?;
            if events.iter().any(|event| event.cause.source == Source::Recovery) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// What the operator should know about the bucket before its objects return.
    async fn plan_for_bucket(&self, meant: &Meant, to: WallTime, notes: &mut Vec<String>) -> Result<Value, Failure> {
        let (bucket, mut settings, mut left_out) = (&meant.id.bucket, meant.settings.clone(), Vec::new());
        if let Some(deleted) = meant.window.deleted {
            // Another undo may have brought this very bucket back since its history was read.
            let live = self.service.query(query::bucket_configuration(bucket.clone())).await?;
            if live.is_some_and(|live| BucketId::of(&live.record) != meant.id) {
                return Err(self.refused(Refused::NameIsTaken));
            }
            notes.push(format!("The bucket was deleted at {}, and undo recreates it.", exact(deleted.time)));
            for name in LEFT_OUT.map(BucketSetting::name) {
                let Some(text) = settings.get(name) else { continue };
                let how = if rest_of(name, text).is_some() { "with only the Deny statements of" } else { "without" };
                notes.push(format!("The bucket is recreated {how} its {name}, which was: {text}"));
                left_out.push(json!({ "name": name, "text": text }));
            }
            settings.values.retain(|name, _| !is_left_out(name));
        }
        let mut changed = self.changed_settings(bucket, to).await?;
        changed.retain(|(name, _)| left_out.iter().all(|one| one["name"] != *name));
        for (name, time) in &changed {
            notes.push(format!("The setting {name} was changed at {time}. That is not undone."));
        }
        if meant.window.shorter.is_some() {
            notes.push("A shorter undo window was requested. `lode status` shows how to cancel the request.".into());
        }
        let lifecycle =
            settings.get(BucketSetting::Lifecycle.name()).and_then(|text| Lifecycle::read(text.as_bytes()).ok());
        let rules: Vec<_> = lifecycle.iter().flat_map(Lifecycle::ids_that_expire).collect();
        if !rules.is_empty() {
            notes.push(format!(
                "These lifecycle rules may delete restored objects again: {}. Remove unwanted rules first.",
                rules.join(", ")
            ));
        }
        if is_public(&settings) {
            notes.push("The bucket is public, so restored objects are public too.".into());
        }
        Ok(json!({
            "view": view_name(bucket, to).as_str(),
            "revives": meant.window.deleted.is_some(),
            "left_out": left_out,
            "purged_prefixes": note_gaps(meant, &self.keys()?, to, notes),
            "changed_settings": changed.iter().map(|(name, time)| json!({ "name": name, "time": time })).collect::<Value>(),
            "lifecycle_rules": rules,
            "is_public": is_public(&settings),
        }))
    }

    /// Their names and times. The window is left out: it changes as it passes.
    async fn changed_settings(&self, of: &Bucket, since: WallTime) -> Result<Vec<(String, String)>, Failure> {
        let page = self
            .service
            .query_directly(query::changes(false, Some(Subject::Bucket(of.clone())), MOST_SETTINGS))
            .await?;
        let changed = page.changes.into_iter().filter_map(|Change { subject, revision }| {
            let Subject::BucketField { bucket, field } = subject else { return None };
            let name = field.to_string().replace("setting ", "").replace("retention", "old-versions");
            let time = WallTime::from_millis(revision);
            (bucket == *of && time > since && name != SETTING && name != TRACKING).then(|| (name, exact(time)))
        });
        Ok(changed.collect())
    }
}

/// Tells where the history is not whole or not exact, and returns the purged prefixes. No plan can list their keys, whose events
/// are gone.
pub(super) fn note_gaps<'a>(meant: &'a Meant, keys: &Keys, to: WallTime, notes: &mut Vec<String>) -> Vec<&'a str> {
    if meant.clock + CLOCK_TOLERANCE < meant.now {
        notes.push(format!(
            "The clock was set back: the latest change has the time {}. Changes may appear later than they were.",
            exact(meant.now)
        ));
    }
    let overlaps = |purged: &str| match keys {
        Keys::Prefix(prefix) => prefix.starts_with(purged) || purged.starts_with(prefix),
        Keys::One(key) => key.as_str().starts_with(purged),
    };
    let mut purged = Vec::new();
    for (prefix, until) in meant.window.purged.iter().filter(|(prefix, until)| **until > to && overlaps(prefix)) {
        notes.push(format!(
            "Objects with the prefix {prefix:?} are not restored: their history was purged up to {}.",
            exact(*until)
        ));
        purged.push(prefix.as_str());
    }
    purged
}

fn key_to_json(key: &KeyUndo) -> Result<Value, Failure> {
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
                exact(*time)
            );
            return Err(Failure::named("AuthorUnknown", 409, message));
        }
    };
    let (name, versions) = (key.key.as_str(), key.returned.versions);
    Ok(json!({ "key": name, "action": action, "size": size, "versions": versions, "public": key.becomes_public }))
}

fn counts(keys: &[Value]) -> Value {
    let sum = |name: &str| keys.iter().filter_map(|key| key[name].as_u64()).fold(0, u64::saturating_add);
    let public = keys.iter().filter(|key| key["public"] == true).count();
    let mut counts = json!({ "versions": sum("versions"), "bytes": sum("size"), "public": public });
    for action in ["restore", "delete", "amend", "overtaken", "blocked", "purged"] {
        counts[action] = keys.iter().filter(|key| key["action"] == action).count().into();
    }
    counts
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
            let (id, window) = (BucketId::of(&settings.record), Window::of(&settings).unwrap());
            let meant = Meant { id, window, settings, clock: WallTime::EPOCH, now: WallTime::from_millis(ahead_ms) };
            let mut notes = Vec::new();
            note_gaps(&meant, &Keys::Prefix(String::new()), WallTime::EPOCH, &mut notes);
            assert_eq!(notes.len(), warnings);
        }
    }
}
