//! Delays weaker redundancy for buckets with an undo window, in case the request came from a stolen access key.
//!
//! The setting itself changes immediately. In the same transaction, each window that would be weakened gets a [`Hold`] on the
//! redundancy that its bucket has had.
//!
//! | a window has | a setting that is no weaker than its bucket's data | another weaker one | its length passes | the operator forces a setting |
//! |---|---|---|---|---|
//! | no hold | stays | → hold | - | stays |
//! | a hold | → no hold | waits anew | → no hold, unless the bucket is deleted | → no hold |

use alloc::collections::BTreeSet;
use alloc::string::ToString as _;

use super::request::{HistoryAnswer, Refused, SetRedundancy};
use super::rows::BucketId;
use super::tables::Tables;
use super::window;
use super::window::setting::{Hold, Moment, SETTING, Window};
use crate::base::time::WallTime;
use crate::catalog::changes::field::BucketField;
use crate::catalog::changes::subject::Subject;
use crate::catalog::redundancy_change::Change;
use crate::catalog::settings::BucketSettings;
use crate::object::Bucket;
use crate::redundancy::erasure::{Redundancy, Settings};

impl SetRedundancy {
    /// A change that waits for each window whose setting is not `replaceable`. That set has the settings that are no stronger
    /// than the new one. A setting of `None` stands for the number of copies in the servers' configuration.
    pub(crate) fn new(change: &Change, settings: &Settings, replaceable: BTreeSet<Option<Redundancy>>) -> Self {
        let names = match &change.bucket {
            Some(bucket) => [bucket.clone()].into(),
            None => settings.protected.names().into_iter().cloned().collect(),
        };
        Self { change: change.clone(), names, target: change.target(settings.cluster), replaceable, is_forced: false }
    }

    /// A change that does not wait, and applies to deleted buckets too. Nothing from the network may ask for this.
    #[must_use]
    pub fn forced(change: &Change, settings: &Settings) -> Self {
        Self { is_forced: true, ..Self::new(change, settings, BTreeSet::new()) }
    }

    /// Whether the change applies to this bucket. A change of the store's setting applies to all that have none of their own.
    fn affects(&self, settings: &BucketSettings, window: &Window) -> bool {
        match self.change.bucket {
            Some(_) => window.deleted.is_none() || self.is_forced,
            None => own_setting(settings).is_none(),
        }
    }

    /// The hold of an affected window after the change. `cluster` is the store's setting before it.
    fn hold(
        &self,
        settings: &BucketSettings,
        window: &Window,
        cluster: Option<Redundancy>,
        now: Moment,
    ) -> Option<Hold> {
        let before = own_setting(settings).or(cluster);
        let after = self.change.target(cluster);
        // Comparing with what is held keeps several small steps from adding up.
        let keeps = window.hold.map_or(before, |hold| hold.keeps);
        let is_safe = after == keeps || (after == self.target && self.replaceable.contains(&keeps));
        if is_safe || self.is_forced {
            return None;
        }
        // Repeating the same request does not restart the wait.
        if before == after && window.hold.is_some() {
            return window.hold;
        }
        Some(Hold { keeps, asked: now })
    }
}

/// Stores the new setting of a bucket or of the store, and updates the holds of the windows that it affects.
pub(super) async fn set<T: Tables>(
    tables: &mut T,
    now: WallTime,
    request: &SetRedundancy,
) -> Result<HistoryAnswer, T::Error> {
    let change = &request.change;
    // The bucket `objects` has the store's setting. Buckets are locked in order, to avoid deadlocks.
    let objects = Bucket::objects();
    let locked: BTreeSet<_> = request.names.iter().chain([&objects]).collect();
    for bucket in locked {
        tables.hold(bucket).await?;
    }
    let cluster =
        tables.settings(&objects).await?.and_then(|settings| settings.get(Settings::OF_CLUSTER)?.parse().ok());
    let now = Moment { time: now, ran: tables.clocks().await?.ran };
    let mut answer = HistoryAnswer::Refused(Refused::NoSuchBucket);
    for bucket in &request.names {
        for (mut settings, window) in window::all_named(tables, bucket).await? {
            if !request.affects(&settings, &window) {
                continue;
            }
            let hold = request.hold(&settings, &window, cluster, now);
            // The settings of a deleted bucket are stored together with its window.
            let sets_deleted = window.deleted.is_some() && change.bucket.is_some();
            if sets_deleted {
                settings.values.remove(Settings::OF_BUCKET);
                if let Some(value) = change.to.and_then(|to| to.to_string().parse().ok()) {
                    settings.values.insert(change.setting_name(), value);
                }
                answer = HistoryAnswer::Done;
            }
            if sets_deleted || hold != window.hold {
                window::store(tables, &settings, &Window { hold, ..window }).await?;
            }
        }
    }
    let bucket = change.bucket.clone().unwrap_or(objects);
    if tables.settings(&bucket).await?.is_none() {
        return Ok(answer);
    }
    tables.ask(&change.storing_request()).await?;
    tables.mark(Subject::BucketField { bucket, field: BucketField::Setting(change.setting_name()) }).await?;
    Ok(HistoryAnswer::Done)
}

fn own_setting(settings: &BucketSettings) -> Option<Redundancy> {
    settings.get(Settings::OF_BUCKET)?.parse().ok()
}

impl Settings {
    /// Like [`note`](Self::note), and also takes note of an undo window.
    /// A catalog calls this for the settings of existing buckets, to answer `BucketRequest::Redundancy`.
    #[doc(hidden)]
    pub fn note_live(&mut self, bucket: &Bucket, name: &str, value: &str) {
        if name != SETTING {
            self.note(bucket, name, value);
        } else if let Some(hold) = Window::read(value).and_then(|window| window.hold) {
            self.protected.held.entry(bucket.clone()).or_default().insert(hold.keeps);
        } else {
            self.protected.live.insert(bucket.clone());
        }
    }

    /// Takes note of one of the [`Tables::deleted_buckets`]. Read these in the same snapshot as the live ones.
    #[doc(hidden)]
    pub fn note_deleted(&mut self, bucket: &Bucket, text: &str) {
        let id = BucketId { bucket: bucket.clone(), created: WallTime::EPOCH };
        let (settings, window) = window::read_deleted(&id, text);
        let held = window.hold.map(|hold| hold.keeps).or_else(|| own_setting(&settings).map(Some));
        match held {
            Some(setting) => self.protected.held.entry(id.bucket).or_default().insert(setting),
            None => self.protected.deleted.insert(id.bucket),
        };
        // These settings name the buckets whose data the deleted one refers to, because it has copies of their objects.
        for (name, lender) in &settings.values {
            if name.as_str().starts_with(Self::SHARED_PREFIX) {
                self.note(bucket, name.as_str(), lender.as_str());
            }
        }
    }
}
