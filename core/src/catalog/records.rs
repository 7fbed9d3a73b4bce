//! Records: the few small facts that are not about objects, and the procedures that read and change them.
//!
//! A catalog has one table of them, by kind and key. It only reads records and replaces one by another. All else is a
//! [`Procedure`], which is written once for all catalogs.
//!
//! | kind          | key                      | members of the value, which is a JSON object            |
//! |---------------|--------------------------|---------------------------------------------------------|
//! | `access key`  | its id                   | `secret`, `name`, `access`, `is_enabled`, `created`     |
//! | `identity`    | its kind and name        | those of a user, group, policy or service account       |
//! | `target`      | its kind and id          | those of a target of events, or of its progress         |
//! | `courier`     | the target               | `holder`, `until`, the last `error`                     |
//! | `sick report` | the run of an API server | `servers`, `until`                                      |
//! | `lease`       | the task                 | `holder`, `until`                                       |
//! | `upkeep`      | the task                 | `lease`, the last `result`, `is_paused`                 |
//! | `run`         | the run of an API server | `first` and `last` blob, `renewals`, `is_closed`        |
//! | `recovery`    | `last`                   | `servers` that were read, `at` which time, `former_ids` |
//! | `store`       | `owners`                 | the `ids` on its disks, `for_new_disks`, `shares_all`   |
//!
//! Times are milliseconds since 1970 by the catalog's clock. An access key also has `metrics`, unless it sees all of them.

mod couriers;
#[cfg(test)]
mod format_tests;
mod identities;
mod leases;
mod runs;
#[cfg(test)]
#[allow(clippy::wildcard_enum_match_arm, reason = "a test names the one answer that it expects")]
mod tests;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::str::FromStr;
use core::time::Duration;

use serde_json::{Value, json};

#[doc(hidden)]
pub use self::couriers::{COURIER_LEASE, CourierRequest, CourierStep};
#[doc(hidden)]
pub use self::identities::IdentityRequest;
pub(super) use self::identities::owner_of;
pub use self::leases::leases;
use super::stale::{CatalogId, Reading};
use super::upkeep::{Owners, UpkeepAnswer};
use super::{CatalogAnswer, KeyAnswer, KeyRequest, SickReport};
use crate::auth::access_key::{AccessKey, MetricsScope, SecretKey};
use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::base::time::WallTime;

/// Reads some records of one kind, and decides what to write and what to answer.
pub struct Procedure<'a, T> {
    pub kind: &'static str,
    /// The key of the record that it reads. With `None`, it reads all of the kind.
    pub key: Option<&'a str>,
    /// If this is set, it needs only the identities whose member `owner` has this JSON text. A catalog without an index for that
    /// may read all of the kind.
    #[doc(hidden)]
    pub owner: Option<&'a str>,
    decide: Decide<'a, T>,
}

type Decide<'a, T> = Box<dyn FnOnce(&mut Records) -> Option<T> + Send + 'a>;

/// Replaces the value of a record, if it still is `old`. `None` stands for no record.
///
/// If the last write of a procedure finds another value, the procedure must begin again. The others only remove what has expired,
/// so they need no transaction. There is no `Debug`, because values have secrets.
#[non_exhaustive]
pub struct Write {
    pub key: String,
    pub old: Option<String>,
    pub new: Option<String>,
}

/// A record of this kind is not as Lode writes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the catalog has a damaged record of the kind `{0}`")]
pub struct DamagedRecord(&'static str);

impl<'a, T> Procedure<'a, T> {
    fn new(
        kind: &'static str,
        key: Option<&'a str>,
        decide: impl FnOnce(&mut Records) -> Option<T> + Send + 'a,
    ) -> Self {
        Self { kind, key, owner: None, decide: Box::new(decide) }
    }

    /// The writes, in their order, and the answer. `found` has the values that were read, by key.
    ///
    /// # Errors
    /// If one of them is damaged.
    pub fn decide(self, now: WallTime, found: BTreeMap<String, String>) -> Result<(Vec<Write>, T), DamagedRecord> {
        let mut records = Records { now, found, writes: Vec::new() };
        let answer = (self.decide)(&mut records).ok_or(DamagedRecord(self.kind))?;
        Ok((records.writes, answer))
    }
}

/// What a procedure has read, and what it is going to write.
struct Records {
    now: WallTime,
    found: BTreeMap<String, String>,
    writes: Vec<Write>,
}

impl Records {
    /// All that were read, ordered by key. `None` if one is damaged.
    fn all<T>(&self, read: fn(&str, &Value) -> Option<T>) -> Option<Vec<T>> {
        self.found.iter().map(|(key, text)| read(key, &text.parse().ok()?)).collect()
    }

    fn write(&mut self, key: &str, new: Option<Value>) {
        let (old, new) = (self.found.get(key).cloned(), new.as_ref().map(Value::to_string));
        if old != new {
            self.writes.push(Write { key: key.into(), old, new });
        }
    }
}

/// Carries out a request about access keys.
#[must_use]
pub fn access_keys(request: &KeyRequest) -> Procedure<'_, CatalogAnswer> {
    let id = match request {
        KeyRequest::Add(AccessKey { id, .. }) | KeyRequest::Enable { id, .. } | KeyRequest::Remove { id } => Some(id),
        KeyRequest::Read { only } => only.as_ref(),
    };
    Procedure::new("access key", id.map(|id| id.as_str()), move |records| {
        let (now, found) = (records.now, records.all(read_key)?);
        let mut write = |key: &str, new: Option<AccessKey>| {
            records.write(key, new.as_ref().map(key_to_json));
            KeyAnswer::Done
        };
        Some(CatalogAnswer::AccessKeys(match (request, found.first()) {
            (KeyRequest::Read { .. }, _) => KeyAnswer::Keys(found),
            (KeyRequest::Add(key), Some(there)) if there.is_same(key) => KeyAnswer::Done,
            (KeyRequest::Add(_), Some(_)) => KeyAnswer::IsTaken,
            (KeyRequest::Add(key), None) => write(key.id.as_str(), Some(AccessKey { created: now, ..key.clone() })),
            (KeyRequest::Enable { .. } | KeyRequest::Remove { .. }, None) => KeyAnswer::NoSuchKey,
            (KeyRequest::Enable { id, is_enabled }, Some(there)) => {
                write(id.as_str(), Some(AccessKey { is_enabled: *is_enabled, ..there.clone() }))
            }
            (KeyRequest::Remove { id }, Some(_)) => write(id.as_str(), None),
        }))
    })
}

fn key_to_json(
    AccessKey { id: _, secret, name, access, metrics, is_enabled, created, holder: _ }: &AccessKey,
) -> Value {
    let (secret, access, created) = (secret.expose(), access.to_string(), created.as_millis());
    let mut stored =
        json!({ "secret": secret, "name": name, "access": access, "is_enabled": is_enabled, "created": created });
    if *metrics != MetricsScope::All {
        stored["metrics"] = metrics.as_str().into();
    }
    stored
}

fn read_key(id: &str, value: &Value) -> Option<AccessKey> {
    let secret = SecretKey::new(text(&value["secret"])?);
    let key = AccessKey::new(id.parse().ok()?, secret, text(&value["name"])?, text(&value["access"])?).ok()?;
    let metrics = value.get("metrics").map_or(Some(MetricsScope::All), text)?;
    Some(AccessKey { metrics, is_enabled: value["is_enabled"].as_bool()?, created: time(&value["created"])?, ..key })
}

/// Carries out [`ReportSick`](super::CatalogRequest::ReportSick). Two reports at the same time may miss each other; the next
/// ones find both.
#[must_use]
pub fn report_sick(by: Incarnation, servers: &BTreeSet<ServerAddress>, ttl: Duration) -> Procedure<'_, CatalogAnswer> {
    Procedure::new("sick report", None, move |records| {
        let read = |run: &str, value: &Value| {
            Some((SickReport { by: run.parse().ok()?, servers: set(&value["servers"])? }, time(&value["until"])?))
        };
        let (now, mut reports) = (records.now, records.all(read)?);
        reports.retain(|(report, _)| report.by != by);
        reports.push((SickReport { by, servers: servers.clone() }, now + ttl));
        for (expired, _) in reports.extract_if(.., |(_, until)| *until <= now) {
            records.write(&expired.by.to_string(), None);
        }
        if let Some((_, until)) = reports.last().filter(|(report, _)| report.by == by) {
            records.write(&by.to_string(), Some(json!({ "servers": texts(servers), "until": until.as_millis() })));
        }
        reports.sort_by_key(|(report, _)| report.by);
        Some(CatalogAnswer::SickReports(reports.into_iter().map(|(report, _)| report).collect()))
    })
}

/// Takes the [turn](super::LifecycleRequest::TakeTurn) at carrying out lifecycle rules. Answers with the catalog's time if it
/// is granted.
#[must_use]
pub fn take_lifecycle_turn(by: Incarnation, ttl: Duration) -> Procedure<'static, Option<WallTime>> {
    const TASK: &str = "lifecycle";
    Procedure::new("lease", Some(TASK), move |records| {
        let lease = records.all(|_, value| Some((text::<Incarnation>(&value["holder"])?, time(&value["until"])?)))?;
        let (now, end) = (records.now, records.now + ttl);
        // A lease that is too long was taken before the clock was set back.
        if lease.iter().any(|(holder, until)| *holder != by && now < *until && *until <= end) {
            return Some(None);
        }
        records.write(TASK, Some(json!({ "holder": by.to_string(), "until": end.as_millis() })));
        Some(Some(now))
    })
}

/// What a catalog remembers of its recoveries, until it is accepted as complete.
#[derive(Clone, PartialEq)]
struct Recovered {
    servers: BTreeSet<ServerAddress>,
    at: WallTime,
    former_ids: BTreeSet<CatalogId>,
}

/// A procedure that reads this record, and writes it if `change` has changed it.
fn with_recovery<'a, T>(change: impl FnOnce(WallTime, &mut Option<Recovered>) -> T + Send + 'a) -> Procedure<'a, T> {
    const KEY: &str = "last";
    Procedure::new("recovery", Some(KEY), move |records| {
        let read = |_: &str, value: &Value| {
            let (servers, former_ids) = (set(&value["servers"])?, set(&value["former_ids"])?);
            Some(Recovered { servers, at: time(&value["at"])?, former_ids })
        };
        let write = |Recovered { servers, at, former_ids }| json!({ "servers": texts(&servers), "at": at.as_millis(), "former_ids": texts(&former_ids) });
        let before = records.all(read)?.pop();
        let mut after = before.clone();
        let answer = change(records.now, &mut after);
        if after != before {
            records.write(KEY, after.map(write));
        }
        Some(answer)
    })
}

/// Carries out [`NoteReading`](super::CatalogRequest::NoteReading).
#[must_use]
pub fn note_reading(servers: &[ServerAddress]) -> Procedure<'_, CatalogAnswer> {
    with_recovery(|at, last| {
        let former_ids = last.take().map(|last| last.former_ids).unwrap_or_default();
        *last = (!servers.is_empty()).then(|| Recovered { servers: servers.iter().cloned().collect(), at, former_ids });
        CatalogAnswer::Done
    })
}

/// Answers [`Reading`](super::CatalogRequest::Reading).
#[must_use]
pub fn reading() -> Procedure<'static, CatalogAnswer> {
    with_recovery(|now, last| {
        CatalogAnswer::Reading(last.clone().map(|Recovered { servers, at, .. }| Reading {
            servers,
            ago: Duration::from_millis(now.as_millis().saturating_sub(at.as_millis())),
        }))
    })
}

/// Answers [`FormerIds`](super::CatalogRequest::FormerIds).
#[must_use]
pub fn former_ids() -> Procedure<'static, CatalogAnswer> {
    with_recovery(|_, last| CatalogAnswer::FormerIds(last.iter().flat_map(|last| last.former_ids.clone()).collect()))
}

/// Remembers the id that a catalog loses with [`Renew`](super::CatalogRequest::Renew), if it was recovered.
#[must_use]
pub fn note_former_id(id: CatalogId) -> Procedure<'static, CatalogAnswer> {
    with_recovery(move |_, last| {
        if let Some(last) = last {
            last.former_ids.insert(id);
        }
        CatalogAnswer::Done
    })
}

fn add_owners(more: &Owners) -> Procedure<'_, CatalogAnswer> {
    const KEY: &str = "owners";
    Procedure::new("store", Some(KEY), move |records| {
        let read = |_: &str, value: &Value| {
            Some(Owners {
                ids: set(&value["ids"])?,
                shares_all: value["shares_all"].as_bool()?,
                for_new_disks: text(&value["for_new_disks"]),
            })
        };
        let before = records.all(read)?.pop().unwrap_or_default();
        let mut all = before.clone();
        all.add(more);
        let for_new_disks = all.for_new_disks.map(|id| id.to_string());
        records.write(
            KEY,
            Some(json!({ "ids": texts(&all.ids), "shares_all": all.shares_all, "for_new_disks": for_new_disks })),
        );
        Some(CatalogAnswer::Upkeep(UpkeepAnswer::Owners(before)))
    })
}

fn text<T: FromStr>(value: &Value) -> Option<T> {
    value.as_str()?.parse().ok()
}

fn time(value: &Value) -> Option<WallTime> {
    value.as_u64().map(WallTime::from_millis)
}

fn set<T: FromStr + Ord>(value: &Value) -> Option<BTreeSet<T>> {
    value.as_array()?.iter().map(text).collect()
}

fn texts<T: ToString>(values: &BTreeSet<T>) -> Vec<String> {
    values.iter().map(ToString::to_string).collect()
}
