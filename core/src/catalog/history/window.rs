//! The undo window of a bucket. It is one of its settings, which outlive the bucket for as long as the window lasts.
//!
//! In this table, a row is a state, and a column is a new length that is requested or something else that happens.
//!
//! | a window is | a length that is not shorter | a shorter one | its length passes | its bucket is deleted |
//! |-------------|------------------------------|---------------|-------------------|-----------------------|
//! | off         | → open                       | -             | -                 | -                     |
//! | open        | has it at once               | → shortening  | stays             | → deleted             |
//! | shortening  | → open                       | waits anew    | → open, or off    | → deleted             |
//! | deleted     | has it at once               | -             | → off             | -                     |

pub(super) mod setting;
mod stored;

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::time::Duration;

use self::setting::{Hold, MAX_WINDOW, Moment, SETTING, Window};
use super::request::{History, HistoryAnswer, Refused};
use super::rows::{BucketId, EventQuery, Keys, Usage};
use super::tables::Tables;
use crate::base::time::WallTime;
use crate::catalog::changes::field::BucketField;
use crate::catalog::changes::stored::{bucket_from_json, bucket_to_json};
use crate::catalog::changes::subject::Subject;
use crate::catalog::interface::{BucketRequest, RecoveryRequest, Request};
use crate::catalog::runs::RunRequest;
use crate::catalog::settings::{BucketRecord, BucketSettings, SettingName, SettingValue};
use crate::object::{Bucket, Retention};

/// The buckets with a window that have or had this name.
pub(super) async fn all_named<T: Tables>(
    tables: &mut T,
    bucket: &Bucket,
) -> Result<Vec<(BucketSettings, Window)>, T::Error> {
    let live = tables.settings(bucket).await?;
    let deleted = tables.deleted_buckets(Some(bucket)).await?;
    let live = live.and_then(|live| Window::from_settings(&live).map(|window| (live, window)));
    Ok(live.into_iter().chain(deleted.iter().map(|(id, text)| read_deleted(id, text))).collect())
}

pub(super) async fn find<T: Tables>(
    tables: &mut T,
    id: &BucketId,
) -> Result<Option<(BucketSettings, Window)>, T::Error> {
    Ok(all_named(tables, &id.bucket)
        .await?
        .into_iter()
        .find(|(settings, _)| BucketId::from_record(&settings.record) == *id))
}

/// Parses the stored settings of a deleted bucket. If they are damaged, the bucket gets the longest window, so that nothing is
/// dropped early.
pub(super) fn read_deleted(id: &BucketId, text: &str) -> (BucketSettings, Window) {
    let bare = || {
        BucketSettings::new(
            BucketRecord::new(id.bucket.clone(), Retention::Unlimited, Some(id.created)),
            BTreeMap::new(),
        )
    };
    let settings = text.parse().ok().and_then(|value| bucket_from_json(&id.bucket, &value)).unwrap_or_else(bare);
    let mut window = Window::from_settings(&settings).unwrap_or(Window::new(MAX_WINDOW, id.created));
    // This only takes effect for damaged settings, since the window of a deleted bucket always has this moment.
    window.deleted.get_or_insert(Moment { time: id.created, ran: Duration::MAX });
    (settings, window)
}

/// Stores the window of a bucket, which may be deleted. One of length zero is removed.
pub(super) async fn store<T: Tables>(
    tables: &mut T,
    settings: &BucketSettings,
    window: &Window,
) -> Result<(), T::Error> {
    let id = BucketId::from_record(&settings.record);
    let (Ok(name), Ok(value)) = (SETTING.parse::<SettingName>(), window.text().parse()) else {
        unreachable!("a window has few purges, and JSON has no NUL")
    };
    let value = (!window.length.is_zero()).then_some(value);
    if window.deleted.is_none() {
        tables
            .ask(&Request::Bucket(BucketRequest::SetSetting { bucket: id.bucket.clone(), name: name.clone(), value }))
            .await?;
        return tables.mark(Subject::BucketField { bucket: id.bucket, field: BucketField::Setting(name) }).await;
    }
    let text = value.map(|value| {
        let mut settings = settings.clone();
        settings.values.insert(name, value);
        bucket_to_json(&settings).to_string()
    });
    tables.set_deleted_bucket(&id, text.as_deref()).await?;
    tables.mark(Subject::DeletedBucket(id)).await
}

/// Carries out [`SetWindow`](super::HistoryRequest::SetWindow).
pub(super) async fn set<T: Tables>(
    tables: &mut T,
    now: WallTime,
    bucket: &Bucket,
    length: Duration,
    at_once: bool,
) -> Result<HistoryAnswer, T::Error> {
    tables.hold(bucket).await?;
    let settings = match tables.settings(bucket).await? {
        Some(settings) if !bucket.is_hidden() => settings,
        Some(_) | None => return Ok(HistoryAnswer::Refused(Refused::NoSuchBucket)),
    };
    let length = length.min(MAX_WINDOW);
    let before = Window::from_settings(&settings).unwrap_or(Window::new(Duration::ZERO, now));
    let mut window = before.clone();
    if at_once || length >= window.length {
        window.length = length;
        window.shorter = None;
    } else if window.shorter.is_none_or(|(wanted, _)| wanted != length) {
        window.shorter = Some((length, Moment { time: now, ran: tables.clocks().await?.ran }));
    }
    if window != before {
        store(tables, &settings, &window).await?;
    }
    Ok(HistoryAnswer::Done)
}

/// Carries out [`ExtendDeleted`](super::HistoryRequest::ExtendDeleted).
pub(super) async fn extend_deleted<T: Tables>(
    tables: &mut T,
    bucket: &Bucket,
    length: Duration,
) -> Result<HistoryAnswer, T::Error> {
    tables.hold(bucket).await?;
    let length = length.min(MAX_WINDOW);
    let mut answer = HistoryAnswer::Refused(Refused::NoSuchBucket);
    for (id, text) in tables.deleted_buckets(Some(bucket)).await? {
        let (settings, window) = read_deleted(&id, &text);
        if window.length <= length {
            store(tables, &settings, &Window { length, ..window }).await?;
            answer = HistoryAnswer::Done;
        }
    }
    Ok(answer)
}

/// The bucket that had this name at this time, if its window covers that time.
///
/// Several windows can cover it, because an undo can bring a bucket back after others have had its name. A bucket is empty
/// when it is created, deleted or brought back. So only the one that was changed last can have had objects then.
pub(super) async fn find_at<T: Tables>(
    tables: &mut T,
    bucket: &Bucket,
    at: WallTime,
) -> Result<Option<(BucketId, Window)>, T::Error> {
    let mut all = all_named(tables, bucket).await?;
    all.retain(|(_, window)| window.since <= at && window.deleted.is_none_or(|deleted| at < deleted.time));
    let is_ambiguous = all.len() > 1;
    let mut by_last_use = BTreeMap::new();
    for (settings, window) in all {
        let id = BucketId::from_record(&settings.record);
        let used = if is_ambiguous { last_use(tables, &id, &window, at).await? } else { None };
        by_last_use.insert((used, id.created), (id, window));
    }
    Ok(by_last_use.into_values().next_back())
}

/// When a bucket was last changed, up to `at`. `None` if it was empty from then until its deletion.
async fn last_use<T: Tables>(
    tables: &mut T,
    id: &BucketId,
    window: &Window,
    at: WallTime,
) -> Result<Option<WallTime>, T::Error> {
    if window.deleted.is_some() && latest(tables, id).await? <= Some(at) {
        return Ok(None);
    }
    let before = Some((at + Duration::from_millis(1), 0));
    let last = EventQuery { keys: Keys::Prefix(String::new()), after: window.since, before, limit: 1 };
    // The history begins at the last event that has expired.
    Ok(Some(tables.events(id, &last).await?.pop().map_or(window.since, |event| event.time)))
}

/// Brings a deleted bucket back, empty. The settings in `instead` get the value that is given there, or are left out.
pub(super) async fn revive<T: Tables>(
    tables: &mut T,
    now: WallTime,
    id: &BucketId,
    instead: &[(SettingName, Option<SettingValue>)],
) -> Result<HistoryAnswer, T::Error> {
    tables.hold(&id.bucket).await?;
    if let Some(live) = tables.settings(&id.bucket).await? {
        let is_back = BucketId::from_record(&live.record) == *id;
        return Ok(if is_back { HistoryAnswer::Done } else { HistoryAnswer::Refused(Refused::NameIsTaken) });
    }
    let Some((settings, window)) = find(tables, id).await? else {
        return Ok(HistoryAnswer::Refused(Refused::NoWindow));
    };
    let record = &settings.record;
    let bucket = || id.bucket.clone();
    let mut requests =
        alloc::vec![Request::Recovery(RecoveryRequest::RestoreBucket { bucket: bucket(), created: record.created })];
    if let Some(versioning) = record.versioning {
        requests.push(Request::Recovery(RecoveryRequest::RestoreVersioning { bucket: bucket(), versioning }));
    }
    requests.push(Request::Bucket(BucketRequest::SetRetention { bucket: bucket(), retention: record.retention }));
    // New versions must not take the numbers of kept ones, which an undo may bring back.
    if let Some(last) = tables.highest_kept(id).await? {
        requests.push(RunRequest::SkipNumbers { bucket: bucket(), last }.into());
    }
    for (name, value) in &settings.values {
        let other = instead.iter().find(|(other, _)| other == name);
        let Some(value) = other.map_or(Some(value), |(_, value)| value.as_ref()) else { continue };
        requests.push(Request::Bucket(BucketRequest::SetSetting {
            bucket: bucket(),
            name: name.clone(),
            value: Some(value.clone()),
        }));
    }
    for request in &requests {
        tables.ask(request).await?;
    }
    tables.mark(Subject::Bucket(bucket())).await?;
    // The log may have dropped the latest entries about these fields while the bucket was deleted. Without new ones, a
    // recovery would believe an outdated entry in a backup or an old batch.
    let setting_fields = settings.values.keys().cloned().map(BucketField::Setting);
    for field in [BucketField::Retention, BucketField::Versioning].into_iter().chain(setting_fields) {
        tables.mark(Subject::BucketField { bucket: bucket(), field }).await?;
    }
    // This removes the row of the deleted bucket. The window is then stored as a setting of the live one.
    store(tables, &settings, &Window { length: Duration::ZERO, ..window.clone() }).await?;
    // The operator could not cancel a weaker redundancy while the bucket was deleted, so its wait begins again.
    let asked = Moment { time: now, ran: tables.clocks().await?.ran };
    let hold = window.hold.map(|hold| Hold { asked, ..hold });
    store(tables, &settings, &Window { deleted: None, hold, ..window }).await?;
    Ok(HistoryAnswer::Done)
}

/// The time of the latest event.
pub(super) async fn latest<T: Tables>(tables: &mut T, id: &BucketId) -> Result<Option<WallTime>, T::Error> {
    let last = EventQuery { keys: Keys::Prefix(String::new()), after: WallTime::EPOCH, before: None, limit: 1 };
    Ok(tables.events(id, &last).await?.pop().map(|event| event.time))
}

/// Lists the histories of all buckets that have a window, or still have events or kept versions.
pub(super) async fn describe<T: Tables>(tables: &mut T) -> Result<Vec<History>, T::Error> {
    let mut windows = BTreeMap::new();
    for (id, text) in tables.deleted_buckets(None).await? {
        windows.insert(id.clone(), read_deleted(&id, &text));
    }
    for bucket in tables.buckets_with_windows().await? {
        let Some(settings) = tables.settings(&bucket).await? else { continue };
        windows.extend(
            Window::from_settings(&settings)
                .map(|window| (BucketId::from_record(&settings.record), (settings, window))),
        );
    }
    let mut usage: BTreeMap<_, _> = windows.keys().map(|id| (id.clone(), Usage::default())).collect();
    usage.extend(tables.usage().await?);
    let mut all = Vec::new();
    for (id, kept) in usage {
        let latest = latest(tables, &id).await?;
        let (settings, window) = windows.remove(&id).unzip();
        all.push(History { id, window, settings, kept, latest });
    }
    Ok(all)
}
