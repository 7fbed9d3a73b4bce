//! Point-in-time views: read-only buckets as they were earlier, under [names](crate::s3::view) that any S3 client can use.
//!
//! A client needs what it would need to read the bucket itself, and the permission to read its history. Only
//! [`Service::authorize_named`] leads from a name to a view, so websites and the HTTP API never reach one.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use super::auth::Client;
use super::buckets::no_such_bucket;
use super::policy::Details;
use super::settings::KnownSettings;
use super::{Permit, Request, Service};
use crate::base::time::{Instant, WallTime};
use crate::catalog::history::History;
use crate::catalog::{BucketSettings, query};
use crate::object::Bucket;
use crate::s3::access::{READ_HISTORY, denied};
use crate::s3::call::{BucketSetting, Call, ObjectOperation};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::view::{ViewName, view_name};

/// How many views are remembered.
const MAX_CACHED_VIEWS: usize = 64;

/// How often one request looks up a view whose bucket is being deleted and brought back.
const MAX_LOOKUPS: usize = 3;

/// The views that were found a moment ago, by their names.
pub(super) type RememberedViews = BTreeMap<Bucket, CachedView>;

#[derive(Clone)]
pub(super) struct CachedView {
    /// When the lookup of the view began.
    since: Instant,
    view: View,
}

/// The histories of all buckets that have had one name.
struct Histories {
    /// The time by the catalog's clock.
    now: WallTime,
    all: Vec<History>,
}

/// A view whose name was resolved.
#[derive(Clone)]
pub(super) struct View {
    /// The real bucket that the view shows.
    base: Bucket,
    /// The internal name under which the catalog shows that bucket at the view's time.
    pub(super) at: Bucket,
    /// The last settings of the bucket, if it is deleted.
    pub(super) former: Option<Arc<KnownSettings>>,
}

/// The bucket from which a call reads: that of the source, for a copy.
const fn bucket_read_by(call: &mut Call) -> Option<&mut Bucket> {
    match call {
        Call::Object { call: ObjectOperation::Copy(source) | ObjectOperation::CopyPart { source, .. }, .. } => {
            Some(&mut source.path.bucket)
        }
        Call::Object { path, call, .. } if !call.writes() => Some(&mut path.bucket),
        Call::Bucket { bucket, call } if !call.writes() => Some(bucket),
        Call::Object { .. } | Call::Bucket { .. } | Call::ListBuckets(_) => None,
    }
}

fn set_bucket_read_by(call: &mut Call, name: &Bucket) {
    if let Some(bucket) = bucket_read_by(call) {
        bucket.clone_from(name);
    }
}

/// The times at which a bucket can be viewed.
fn viewable_times(history: &History, now: WallTime) -> Option<RangeInclusive<WallTime>> {
    let window = history.window.as_ref()?;
    let last = match window.deleted {
        Some(deleted) => WallTime::from_millis(deleted.time.as_millis().saturating_sub(1)),
        // The latest change is in the future if the clock was set back.
        None => now.max(history.latest.unwrap_or(now)),
    };
    Some(window.since..=last)
}

fn without_policy(known: &KnownSettings) -> Arc<KnownSettings> {
    let mut settings = BucketSettings::clone(known);
    settings.values.retain(|name, _| name.as_str() != BucketSetting::Policy.name());
    Arc::new(KnownSettings::new(settings, Some(known)))
}

impl Service {
    /// When the bucket was created that the catalog shows under this name at this time. `None` if there is no such view.
    pub(super) async fn creation_of_viewed(&self, bucket: &Bucket, at: WallTime) -> Result<Option<WallTime>, S3Error> {
        let viewed = self.query(query::bucket_configuration(bucket.at(at))).await?;
        Ok(viewed.and_then(|settings| settings.record.created))
    }

    /// [Decides](Self::authorize) about a call that may name a view. If it does, it is about [`Bucket::at`] afterwards.
    pub(super) async fn authorize_named(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        call: &mut Call,
    ) -> Result<Permit, S3Error> {
        match bucket_read_by(call).filter(|name| ViewName::read(name).is_some()).cloned() {
            Some(name) => Box::pin(self.authorize_view(request, client, call, &name)).await,
            None => self.check_call(request, client, call, Details::Head, None).await,
        }
    }

    /// Decides about a call that reads from `name`, which has the form of a view's name.
    async fn authorize_view(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        call: &mut Call,
        name: &Bucket,
    ) -> Result<Permit, S3Error> {
        let mut lookups = 0;
        loop {
            let Some(mut view) = self.find_view(request, client, name).await? else {
                set_bucket_read_by(call, name);
                return self.check_call(request, client, call, Details::Head, None).await;
            };
            lookups += 1;
            self.check_history_right(request, client, &view.base)?;
            // Nobody can change the policy of a deleted bucket, so it could lock out the administrators permanently.
            if client.as_grants().is_some_and(|grants| grants.is_unlimited()) {
                view.former = view.former.as_deref().map(without_policy);
            }
            set_bucket_read_by(call, &view.base);
            let outcome = self.check_call(request, client, call, Details::Head, Some(&view)).await;
            // The bucket has been deleted since the view was found. The view still exists, and now has the bucket's last settings.
            let is_outdated =
                view.former.is_none() && outcome.as_ref().is_err_and(|error| error.code() == ErrorCode::NoSuchBucket);
            if is_outdated && lookups < MAX_LOOKUPS {
                self.forget_settings(&view.base);
                continue;
            }
            let permit = outcome?;
            set_bucket_read_by(call, &view.at);
            return Ok(permit);
        }
    }

    /// Checks the right to read what a bucket has held before. Neither the bucket's policy nor an ACL gives it.
    fn check_history_right(&self, request: &Request<'_>, client: Client<'_>, bucket: &Bucket) -> Result<(), S3Error> {
        let decided = self.decide_on(request, client, bucket, READ_HISTORY);
        decided
            .map(drop)
            .map_err(|why| denied(format!("Reading a bucket's history needs the permission {READ_HISTORY}. {why}")))
    }

    /// Refuses to write to a view, or to create a bucket that would hide one.
    pub(super) async fn refuse_view(&self, client: Client<'_>, name: &Bucket) -> Result<(), S3Error> {
        if ViewName::read(name).is_none() {
            return Ok(());
        }
        let named = Box::pin(self.histories_named(client, name)).await?;
        let Some(history) = named.and_then(|mut histories| histories.all.pop()) else { return Ok(()) };
        Err(denied(format!(
            "{name} is a read-only view of the bucket {} at a point in time. Copy objects out of it, or use `lode undo`.",
            history.id.bucket
        )))
    }

    /// The name under which the client of this request knows the bucket that it is about.
    pub(super) fn name_for_client(&self, request: &Request<'_>, bucket: &Bucket) -> Bucket {
        let sent =
            bucket.as_view().and_then(|_| Call::bucket_named_in(&request.head, &self.domains_of(request)).ok()?);
        sent.unwrap_or_else(|| bucket.clone())
    }

    /// `None` if the name is that of no view.
    async fn find_view(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        name: &Bucket,
    ) -> Result<Option<View>, S3Error> {
        let asked = self.host.now();
        let cached = self.host.state(|state| state.views.get(name).cloned());
        if let Some(cached) = cached
            && asked < cached.since + self.config.settings_max_age
        {
            return Ok(Some(cached.view));
        }
        let named = ViewName::read(name).zip(self.histories_named(client, name).await?);
        // The stem is the part of the view's name that stands for the bucket. It may be a short form of the bucket's name.
        let Some((ViewName { stem, time }, Histories { now, all })) = named else { return Ok(None) };
        let missing = |why| no_such_bucket(name).with_message(format!("The specified bucket does not exist. {why}."));
        let Some(base) = all.first().map(|history| &history.id.bucket) else {
            return Err(missing(format!(
                "It is not a point-in-time view either, because no bucket {stem} has an undo window"
            )));
        };
        let covers = |history: &&History| viewable_times(history, now).is_some_and(|times| times.contains(&time));
        let mut covering: Vec<_> = all.iter().filter(covers).collect();
        if covering.len() > 1 {
            // The bucket was deleted and created again, so the catalog decides which of them the view shows.
            let created = self.creation_of_viewed(base, time).await?;
            covering.retain(|history| Some(history.id.created) == created);
        }
        let Some(history) = covering.pop() else {
            // The error reveals the bucket's undo window, so it takes the same permission as the view.
            self.check_history_right(request, client, base)?;
            let spans = all.iter().rev().take(5).filter_map(|history| viewable_times(history, now));
            let spans: Vec<_> = spans
                .map(|times| format!("from {} to {}", view_name(base, *times.start()), view_name(base, *times.end())))
                .collect();
            return Err(missing(format!("The views of {base} range {}, in UTC", spans.join(", and "))));
        };
        let is_deleted = history.window.as_ref().is_some_and(|window| window.deleted.is_some());
        let last_settings = if is_deleted { history.settings.clone() } else { None };
        let former = last_settings.map(|last| Arc::new(KnownSettings::new(last, None)));
        let view = View { base: base.clone(), at: base.at(time), former };
        self.host.state(|state| {
            if state.views.len() >= MAX_CACHED_VIEWS {
                state.views.clear();
            }
            state.views.insert(name.clone(), CachedView { since: asked, view: view.clone() });
        });
        Ok(Some(view))
    }

    /// The histories of the bucket that a view's name means. `None` if a real bucket has the name.
    async fn histories_named(&self, client: Client<'_>, name: &Bucket) -> Result<Option<Histories>, S3Error> {
        match self.settings(name).await {
            Err(error) if error.code() == ErrorCode::NoSuchBucket => {}
            real => return real.map(|_| None),
        }
        let is_anonymous = client.0.is_none();
        if is_anonymous {
            return Err(ErrorCode::AccessDenied.into());
        }
        let meant = ViewName::read(name).ok_or(ErrorCode::AccessDenied)?;
        let Ok((now, mut all)) = self.query(query::history::describe()).await? else { return Ok(None) };
        all.retain(|history| history.window.is_some() && meant.is_of(&history.id.bucket));
        // A bucket that is named like the short form of an older one must not take over its views.
        let oldest = all.iter().min_by_key(|history| history.id.created).map(|history| history.id.bucket.clone());
        all.retain(|history| Some(&history.id.bucket) == oldest.as_ref());
        Ok(Some(Histories { now, all }))
    }
}

/// Forgets the views of a bucket that was changed or deleted.
pub(super) fn forget(views: &mut RememberedViews, bucket: &Bucket) {
    views.retain(|_, cached| cached.view.base != *bucket);
}
