//! Those who want the events of a bucket, and what each of them gets.

use alloc::collections::BTreeSet;
use alloc::string::String;
use core::time::Duration;

use super::additions::{Additions, Recorded};
use super::displacement;
use super::rows::{BucketId, Row};
use super::tables::Tables;
use super::window::setting::{SETTING, Window};
use crate::base::time::WallTime;
use crate::catalog::interface::Commit;
use crate::catalog::lock;
use crate::catalog::outbox::{self, Audience};
use crate::catalog::record::VersionRecord;
use crate::catalog::settings::BucketSettings;
use crate::catalog::versioning::VersionRules;
use crate::object::event::Event;
use crate::object::{Bucket, Key, Retention};

/// Who wants the events of a bucket: its history, targets, listeners, or the change log.
pub struct Readers {
    pub(super) id: BucketId,
    pub(super) settings: BucketSettings,
    pub(super) window: Option<Window>,
    /// The readers other than the history, whose events go into the outbox.
    audience: Audience,
}

impl Readers {
    /// The settings that can give a bucket readers. A commit needs no others. The deletion of the bucket needs all of them.
    pub const SETTINGS: [&str; 4] = [SETTING, outbox::SETTING, outbox::REPLICAS, lock::SETTING];

    /// `None` if the bucket has none. `listeners` are the names of the queues of those who listen to the bucket.
    #[must_use]
    pub fn new(settings: BucketSettings, listeners: BTreeSet<String>) -> Option<Self> {
        if settings.record.bucket.is_hidden() {
            return None;
        }
        let window = Window::from_settings(&settings);
        let audience = Audience::new(&settings, listeners);
        let id = BucketId::from_record(&settings.record);
        let has_readers =
            window.is_some() || !audience.is_empty() || displacement::are_logged_for(&settings.record, None);
        has_readers.then_some(Self { id, settings, window, audience })
    }

    /// `None` if the bucket has none, or does not exist.
    ///
    /// # Errors
    /// If the tables fail.
    pub async fn load<T: Tables>(tables: &mut T, bucket: &Bucket) -> Result<Option<Self>, T::Error> {
        if bucket.is_hidden() {
            return Ok(None);
        }
        let Some(settings) = tables.settings(bucket).await? else { return Ok(None) };
        let listeners = tables.listeners(Some(bucket)).await?;
        Ok(Self::new(settings, listeners.into_iter().map(|row| row.queue).collect()))
    }

    /// The readers of this commit in a bucket that has none otherwise. A version from another store can replace the version `null`
    /// in any bucket with versioning, and the change log must hear of that.
    ///
    /// # Errors
    /// If the tables fail.
    pub async fn of_import<T: Tables>(tables: &mut T, commit: &Commit) -> Result<Option<Self>, T::Error> {
        let Some(origin) = commit.origin() else { return Ok(None) };
        let Some(settings) = tables.settings(&commit.path.bucket).await? else { return Ok(None) };
        if commit.path.bucket.is_hidden() || !displacement::are_logged_for(&settings.record, Some(&origin)) {
            return Ok(None);
        }
        let id = BucketId::from_record(&settings.record);
        let audience = Audience::new(&settings, BTreeSet::new());
        Ok(Some(Self { id, settings, window: None, audience }))
    }

    /// The ID under which the bucket's history is stored. `None` if the bucket has no undo window.
    #[must_use]
    pub fn history(&self) -> Option<&BucketId> {
        self.window.as_ref().map(|_| &self.id)
    }

    /// Whether the undo window may have to keep versions that this commit displaces.
    #[must_use]
    pub fn needs_versions(&self, commit: &Commit) -> bool {
        let rules = self.rules().for_origin(commit.origin().as_ref());
        // A commit removes other versions only if the bucket limits its old versions, or if it replaces the version `null`.
        let displaces = rules.retention != Retention::Unlimited || rules.replaces_null();
        displaces && self.window.is_some()
    }

    /// Whether the undo window or the change log must hear of the versions that this commit displaces.
    ///
    /// # Errors
    /// If the tables fail.
    pub async fn want_displaced<T: Tables>(&self, tables: &mut T, commit: &Commit) -> Result<bool, T::Error> {
        if self.window.is_some() {
            return Ok(self.needs_versions(commit));
        }
        // A catalog that may lack objects cannot tell which version is the oldest.
        Ok(displacement::are_logged_for(&self.settings.record, commit.origin().as_ref()) && tables.is_whole().await?)
    }

    pub(super) const fn rules(&self) -> VersionRules {
        self.settings.record.rules()
    }

    /// The time of the last event in the history of a key.
    pub(super) async fn last_change<T: Tables>(&self, tables: &mut T, key: &Key) -> Result<Option<WallTime>, T::Error> {
        match self.history() {
            Some(id) => tables.last_change(id, key).await,
            None => Ok(None),
        }
    }

    /// The time for a change of these versions of a key. Whatever the clock does, each state gets a moment of its own.
    pub(super) fn next_time(&self, now: WallTime, key: &Key, rows: &[Row], last_change: Option<WallTime>) -> WallTime {
        let Some(window) = &self.window else { return now };
        let earlier_times = last_change.into_iter().chain(rows.iter().map(|row| row.held.record.written));
        let latest = earlier_times.fold(window.since_for(key), WallTime::max);
        now.max(latest + Duration::from_millis(1))
    }

    /// Adds the rows that each reader gets for an event, which must have its sequence.
    pub(super) fn add(&self, event: Event, record: &VersionRecord, additions: &mut Additions) {
        additions.entries.extend(self.audience.entries_for(&event, record));
        if let Some(id) = self.history() {
            additions.events.push(Recorded { id: id.clone(), event });
        }
    }

    /// Gives the event its sequence, and stores it for all readers.
    pub(super) async fn tell<T: Tables>(
        &self,
        tables: &mut T,
        mut event: Event,
        record: &VersionRecord,
    ) -> Result<(), T::Error> {
        event.sequence = tables.next_sequence().await?;
        let mut additions = Additions::default();
        self.add(event, record, &mut additions);
        additions.store(tables).await
    }

    /// Like [`tell`](Self::tell), for what is no change of a version and so does not belong in the history.
    pub(super) async fn announce<T: Tables>(
        &self,
        tables: &mut T,
        mut event: Event,
        record: &VersionRecord,
    ) -> Result<(), T::Error> {
        event.sequence = tables.next_sequence().await?;
        self.audience.tell(tables, &event, record).await
    }
}
