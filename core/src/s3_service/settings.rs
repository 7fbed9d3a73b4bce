//! Reads and writes the settings of buckets.
//!
//! A write reads the settings from the catalog when it starts, and [keeps them](Service::for_write) until it ends. Once a change
//! is acknowledged, it therefore applies to new writes on every server. Reads use a cache, which can be a few seconds old.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::ToString as _;
use alloc::sync::Arc;
use core::ops::Deref;

use super::buckets::no_such_bucket;
use super::{Service, answer, is_reserved, views};
use crate::api_server::messages::ApiResponse;
use crate::api_server::messages::versions::{NewVersion, VersionOperation};
use crate::base::time::Instant;
use crate::catalog::interface::{Answer, BucketAnswer, BucketRequest, Request};
use crate::catalog::{BucketSettings, SettingValue, query};
use crate::http::refusal::Refusal;
use crate::object::Bucket;
use crate::s3::access::BucketGuard;
use crate::s3::call::{BucketSetting, VersionId};
use crate::s3::cors::CorsRules;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::lifecycle::Lifecycle;
use crate::s3::website::Website;

/// How many buckets are remembered.
const MAX_CACHED_BUCKETS: usize = 256;

/// Settings that were read a moment ago.
#[derive(Default)]
pub(super) struct RememberedSettings {
    by_bucket: BTreeMap<Bucket, Remembered>,
    /// How many requests were sent to the catalog. Their numbers order them, even within one tick of the clock.
    questions: u64,
    /// The number of the last request before the latest change through this server. Answers up to it are not cached.
    outdated: u64,
}

/// One bucket's cached settings, with the number and the time of the catalog request that has returned them.
struct Remembered {
    question: u64,
    asked: Instant,
    settings: Arc<KnownSettings>,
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
    website: Option<Website>,
}

impl KnownSettings {
    /// Parses the settings, unless they are the same as `before`.
    pub(super) fn new(settings: BucketSettings, before: Option<&Self>) -> Self {
        let parse = || {
            let text = |setting: BucketSetting| settings.get(setting.name()).map(str::as_bytes);
            Arc::new(Parsed {
                cors: text(BucketSetting::Cors).and_then(|text| CorsRules::read(text).ok()),
                guard: BucketGuard::from_settings(&settings),
                lifecycle: text(BucketSetting::Lifecycle).and_then(|text| Lifecycle::read(text).ok()),
                website: text(BucketSetting::Website).and_then(|text| Website::read(text).ok()),
            })
        };
        let same = before.filter(|before| before.values == settings.values);
        Self { parsed: same.map_or_else(parse, |same| Arc::clone(&same.parsed)), settings }
    }

    /// Checks the quota for a new object of this length, if that is known.
    pub(super) fn check_room(&self, bytes: Option<u64>) -> Result<(), Refusal> {
        self.size.map_or(Ok(()), |size| size.check_quota(bytes))
    }

    /// The lifecycle rules of the bucket, if it has any.
    pub(super) fn lifecycle(&self) -> Option<&Lifecycle> {
        self.parsed.lifecycle.as_ref()
    }

    /// How the bucket is served as a website, if it is one.
    pub(super) fn website(&self) -> Option<&Website> {
        self.parsed.website.as_ref()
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
    /// Returns the number of a new question, and what is known about the bucket so far.
    fn ask(&mut self, bucket: &Bucket) -> (u64, Option<Arc<KnownSettings>>) {
        self.questions += 1;
        (self.questions, self.by_bucket.get(bucket).map(|known| Arc::clone(&known.settings)))
    }

    fn forget(&mut self, bucket: &Bucket) {
        self.outdated = self.questions;
        self.by_bucket.remove(bucket);
    }

    /// Answers may overtake each other. The one to the latest question counts.
    fn remember(&mut self, bucket: &Bucket, new: Remembered) {
        let latest = self.by_bucket.get(bucket).map_or(0, |known| known.question);
        if new.question <= latest.max(self.outdated) {
            return;
        }
        self.by_bucket.insert(bucket.clone(), new);
        if self.by_bucket.len() > MAX_CACHED_BUCKETS {
            let oldest = self.by_bucket.iter().min_by_key(|(_, known)| known.asked).map(|(bucket, _)| bucket.clone());
            if let Some(oldest) = oldest {
                self.by_bucket.remove(&oldest);
            }
        }
    }
}

impl Service {
    /// Forgets the settings of a bucket, because it was changed or deleted.
    pub(super) fn forget_settings(&self, bucket: &Bucket) {
        self.host.state(|state| {
            state.settings.forget(bucket);
            views::forget(&mut state.views, bucket);
        });
    }

    /// The service for one request that writes to this bucket. It has the [`settings`](Self::settings) that the bucket has
    /// now.
    ///
    /// # Errors
    /// `NoSuchBucket`, or if the catalog fails.
    pub(super) async fn for_write(&self, bucket: &Bucket) -> Result<Self, S3Error> {
        Ok(self.writing_to(self.fresh_settings(bucket).await?))
    }

    /// A clone of the service that uses these settings for their bucket, instead of looking them up.
    pub(super) fn writing_to(&self, settings: Arc<KnownSettings>) -> Self {
        Self { written: Some(settings), ..self.clone() }
    }

    /// The service for a write to this bucket that frees this many bytes of its quota.
    pub(super) async fn with_freed_quota(&self, bucket: &Bucket, freed_bytes: u64) -> Result<Self, S3Error> {
        let known = self.settings(bucket).await?;
        let mut settings = known.settings.clone();
        if let Some(size) = &mut settings.size {
            size.bytes = size.bytes.saturating_sub(freed_bytes);
        }
        Ok(self.writing_to(Arc::new(KnownSettings { settings, parsed: Arc::clone(&known.parsed) })))
    }

    /// The settings of a bucket. For the bucket that a request [writes to](Self::for_write), they are those of its start.
    /// Others are at most [`settings_max_age`](super::Settings::settings_max_age) old, and show changes through this server at
    /// once.
    ///
    /// # Errors
    /// `NoSuchBucket`, or if the catalog fails.
    pub(super) async fn settings(&self, bucket: &Bucket) -> Result<Arc<KnownSettings>, S3Error> {
        if let Some(settings) = self.written.as_ref().filter(|settings| settings.record.bucket == *bucket) {
            return Ok(Arc::clone(settings));
        }
        let now = self.host.now();
        let remembered = self.host.state(|state| {
            let known = state.settings.by_bucket.get(bucket)?;
            (now < known.asked + self.config.settings_max_age).then(|| Arc::clone(&known.settings))
        });
        match remembered {
            Some(settings) => Ok(settings),
            None => self.fresh_settings(bucket).await,
        }
    }

    /// The settings for a read of this version. A client that names one may know of versioning that this server does not know
    /// yet, and expects the id in the response.
    pub(super) async fn settings_to_read(
        &self,
        bucket: &Bucket,
        version: Option<&VersionId>,
    ) -> Result<Arc<KnownSettings>, S3Error> {
        let settings = self.settings(bucket).await?;
        let may_be_behind = version.is_some() && settings.record.rules().mode().is_none() && self.written.is_none();
        if may_be_behind { self.fresh_settings(bucket).await } else { Ok(settings) }
    }

    /// Reads the settings of a bucket from the catalog, and updates the cache.
    pub(super) async fn fresh_settings(&self, bucket: &Bucket) -> Result<Arc<KnownSettings>, S3Error> {
        // Boxed, because most callers find what they need in memory.
        Box::pin(self.learn_settings(bucket))
            .await
            .map_err(|refusal| S3Error::from(&refusal))?
            .ok_or_else(|| no_such_bucket(bucket))
    }

    /// Reads the settings of a bucket from the catalog, and remembers them. `None` if there is no such bucket.
    pub(super) async fn learn_settings(&self, bucket: &Bucket) -> Result<Option<Arc<KnownSettings>>, Refusal> {
        let asked = self.host.now();
        let (question, before) = self.host.state(|state| state.settings.ask(bucket));
        let read =
            VersionOperation::ask_catalog(Request::Bucket(BucketRequest::Configuration { bucket: bucket.clone() }));
        let settings = match self.host.ask(read).await.into_catalog_answer().map_err(|response| *response) {
            Ok(Answer::Bucket(BucketAnswer::Settings(settings))) => settings,
            // Nothing is written yet, so the client need not be left in doubt.
            Err(ApiResponse::Refused(Refusal::OutcomeUnknown { reason })) => {
                return Err(Refusal::CatalogUnavailable { reason });
            }
            Err(ApiResponse::Refused(refusal)) => return Err(refusal),
            Ok(_) | Err(_) => unreachable!("the answer of the catalog fits the request"),
        };
        let Some(settings) = settings else { return Ok(None) };
        let settings = Arc::new(KnownSettings::new(settings, before.as_deref()));
        let new = Remembered { question, asked, settings: Arc::clone(&settings) };
        self.host.state(|state| state.settings.remember(bucket, new));
        Ok(Some(settings))
    }

    /// Adds to a new object its cause, and what it gets from its bucket, so that the state machine need not look that up.
    pub(super) async fn prepare_version(&self, mut new: NewVersion) -> Result<NewVersion, S3Error> {
        if !is_reserved(&new.path.bucket) {
            let settings = self.settings(&new.path.bucket).await?;
            new.prepare_for(&settings.record);
            self.attribute_commit(&mut new.conditions);
        }
        Ok(new)
    }

    /// Checks whether a bucket has room for a new object of this length, if that is known.
    ///
    /// # Errors
    /// If it has none.
    pub(super) async fn check_quota(&self, bucket: &Bucket, bytes: Option<u64>) -> Result<(), S3Error> {
        if is_reserved(bucket) {
            return Ok(());
        }
        self.settings(bucket).await?.check_room(bytes).map_err(|refusal| S3Error::from(&refusal))
    }

    /// Reads the settings of a bucket from the catalog, without parsing or caching them.
    ///
    /// # Errors
    /// `NoSuchBucket`, or if the catalog fails.
    pub(super) async fn current_settings(&self, bucket: &Bucket) -> Result<BucketSettings, S3Error> {
        self.query(query::bucket_settings(bucket.clone())).await?.ok_or_else(|| no_such_bucket(bucket))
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
        let set = self.query(query::set_setting(bucket.clone(), name, value)).await;
        // Forget the cached settings even after a failure, since the setting may have changed.
        self.forget_settings(bucket);
        set
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::BucketRecord;
    use crate::object::Retention;

    #[test]
    fn an_older_answer_replaces_no_newer_one_and_outlives_no_change() {
        let (mut cache, bucket) = (RememberedSettings::default(), Bucket::objects());
        let answer = |cache: &mut RememberedSettings, question| {
            let record = BucketRecord::new(Bucket::objects(), Retention::Unlimited, None);
            let settings = Arc::new(KnownSettings::new(BucketSettings::new(record, BTreeMap::new()), None));
            cache.remember(&bucket, Remembered { question, asked: Instant::START, settings });
            cache.by_bucket.get(&bucket).map(|known| known.question)
        };
        let [first, second, third] = [(); 3].map(|()| cache.ask(&bucket).0);
        assert_eq!(answer(&mut cache, second), Some(second));
        assert_eq!(answer(&mut cache, first), Some(second));
        cache.forget(&bucket);
        assert_eq!(answer(&mut cache, third), None);
        let fourth = cache.ask(&bucket).0;
        assert_eq!(answer(&mut cache, fourth), Some(fourth));
    }
}
