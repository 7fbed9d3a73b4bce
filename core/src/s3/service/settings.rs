//! Reads and writes the settings of buckets, and remembers them for a moment.

use alloc::collections::BTreeMap;
use alloc::string::ToString as _;
use alloc::sync::Arc;
use core::ops::Deref;

use super::buckets::no_such_bucket;
use super::{Service, answer};
use crate::catalog::{Bucket, BucketSettings, CatalogAnswer, CatalogRequest, SettingValue};
use crate::s3::access::BucketGuard;
use crate::s3::call::BucketSetting;
use crate::s3::cors::CorsRules;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::lifecycle::Lifecycle;
use crate::time::Instant;

/// How many buckets are remembered.
const BUCKETS: usize = 256;

/// Settings that were read a moment ago.
#[derive(Default)]
pub(super) struct RememberedSettings {
    by_bucket: BTreeMap<Bucket, Remembered>,
    /// Counts the changes through this server. An answer that was requested before a change is not remembered after it.
    changes: u64,
}

#[derive(Clone)]
struct Remembered {
    asked: Instant,
    settings: Arc<KnownSettings>,
    purpose: Purpose,
}

/// What settings were read for. Each request reads them to decide about access. Other uses do not take these, because they
/// would more often miss that another API server has just turned on versioning.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Access,
    All,
}

/// The settings of a bucket as they were a moment ago.
pub(super) struct KnownSettings {
    settings: BucketSettings,
    parsed: Arc<Parsed>,
}

struct Parsed {
    cors: Option<CorsRules>,
    guard: BucketGuard,
    lifecycle: Option<Lifecycle>,
}

impl KnownSettings {
    /// Parses the settings, unless they are the same as `before`.
    fn new(settings: BucketSettings, before: Option<&Self>) -> Self {
        let parse = || {
            let text = |setting: BucketSetting| settings.get(setting.name()).map(str::as_bytes);
            Arc::new(Parsed {
                cors: text(BucketSetting::Cors).and_then(|text| CorsRules::read(text).ok()),
                guard: BucketGuard::of(&settings),
                lifecycle: text(BucketSetting::Lifecycle).and_then(|text| Lifecycle::read(text).ok()),
            })
        };
        let same = before.filter(|before| before.values == settings.values);
        Self { parsed: same.map_or_else(parse, |same| Arc::clone(&same.parsed)), settings }
    }

    /// The lifecycle rules of the bucket, if it has any.
    pub(super) fn lifecycle(&self) -> Option<&Lifecycle> {
        self.parsed.lifecycle.as_ref()
    }

    /// What decides about access to the bucket, besides the rights of keys.
    pub(super) fn guard(&self) -> &BucketGuard {
        &self.parsed.guard
    }

    /// Which web pages can use the bucket, if it has rules of its own for that.
    pub(super) fn cors(&self) -> Option<&CorsRules> {
        self.parsed.cors.as_ref()
    }
}

impl Deref for KnownSettings {
    type Target = BucketSettings;

    fn deref(&self) -> &BucketSettings {
        &self.settings
    }
}

impl RememberedSettings {
    fn remember(&mut self, bucket: &Bucket, new: Remembered) {
        self.by_bucket.insert(bucket.clone(), new);
        if self.by_bucket.len() > BUCKETS {
            let oldest = self.by_bucket.iter().min_by_key(|(_, known)| known.asked).map(|(bucket, _)| bucket.clone());
            oldest.map(|bucket| self.by_bucket.remove(&bucket));
        }
    }
}

impl Service {
    /// Forgets the settings of a bucket, because it was changed or deleted.
    pub(super) fn forget_settings(&self, bucket: &Bucket) {
        self.host.state(|state| {
            state.settings.changes += 1;
            state.settings.by_bucket.remove(bucket)
        });
    }

    /// The settings of a bucket, at most [`settings_max_age`](super::Settings::settings_max_age) old. Changes through this server show at once. Use
    /// [`current_settings`](Self::current_settings) if an old answer could do harm.
    ///
    /// # Errors
    /// `NoSuchBucket`, or if the catalog fails.
    pub(super) async fn settings(&self, bucket: &Bucket) -> Result<Arc<KnownSettings>, S3Error> {
        self.settings_for(bucket, Purpose::All).await
    }

    /// The settings of a bucket for a decision about access, as old as those of [`settings`](Self::settings).
    ///
    /// # Errors
    /// `NoSuchBucket`, or if the catalog fails.
    pub(super) async fn settings_for_access(&self, bucket: &Bucket) -> Result<Arc<KnownSettings>, S3Error> {
        self.settings_for(bucket, Purpose::Access).await
    }

    async fn settings_for(&self, bucket: &Bucket, purpose: Purpose) -> Result<Arc<KnownSettings>, S3Error> {
        let asked = self.host.now();
        let (before, changes) =
            self.host.state(|state| (state.settings.by_bucket.get(bucket).cloned(), state.settings.changes));
        let before = match before {
            Some(known)
                if asked - known.asked < self.config.settings_max_age
                    && (known.purpose == Purpose::All || purpose == Purpose::Access) =>
            {
                return Ok(known.settings);
            }
            before => before.map(|before| before.settings),
        };
        let settings = Arc::new(KnownSettings::new(self.current_settings(bucket).await?, before.as_deref()));
        self.host.state(|state| {
            if state.settings.changes == changes {
                state.settings.remember(bucket, Remembered { asked, settings: Arc::clone(&settings), purpose });
            }
        });
        Ok(settings)
    }

    /// Reads the settings of a bucket from the catalog.
    ///
    /// # Errors
    /// `NoSuchBucket`, or if the catalog fails.
    pub(super) async fn current_settings(&self, bucket: &Bucket) -> Result<BucketSettings, S3Error> {
        let answered = self.ask_catalog(CatalogRequest::BucketSettings { bucket: bucket.clone() }).await?;
        let CatalogAnswer::BucketSettings(settings) = answered else { return Err(answer::unexpected()) };
        settings.ok_or_else(|| no_such_bucket(bucket))
    }

    /// Stores a setting of a bucket, or removes it.
    ///
    /// # Errors
    /// `NoSuchBucket`, if the text is too long, or if the catalog fails.
    pub(super) async fn set_setting(
        &self,
        bucket: &Bucket,
        setting: BucketSetting,
        value: Option<&str>,
    ) -> Result<(), S3Error> {
        self.set_setting_named(bucket, setting.name(), value).await
    }

    /// Like [`set_setting`](Self::set_setting), also for a setting that S3 does not have.
    pub(super) async fn set_setting_named(
        &self,
        bucket: &Bucket,
        name: &str,
        value: Option<&str>,
    ) -> Result<(), S3Error> {
        let value = value.map(str::parse::<SettingValue>).transpose();
        let value =
            value.map_err(|error| S3Error::new(ErrorCode::MaxMessageLengthExceeded).with_message(error.to_string()))?;
        let name = name.parse().map_err(|_| answer::unexpected())?;
        let set = self.ask_catalog(CatalogRequest::SetBucketSetting { bucket: bucket.clone(), name, value }).await;
        // Also after a failure, since the setting may have changed.
        self.forget_settings(bucket);
        if set? == CatalogAnswer::Done { Ok(()) } else { Err(answer::unexpected()) }
    }
}
