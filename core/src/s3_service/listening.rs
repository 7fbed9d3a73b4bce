//! Answers a client that [listens](Listen) with a line of JSON for each event that it may see.
//!
//! The stream has no regular end. A driver breaks it off, so that the client knows that it misses events from then on.

use alloc::borrow::Cow;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use core::time::Duration;

use serde::Serialize;

use super::auth::Client;
use super::listeners::Subscription;
use super::objects::get_of;
use super::{Exchange, Head, Login, Note, Proof, Request, Response, Service, is_reserved};
use crate::base::json;
use crate::catalog::outbox::{Content, Notice};
use crate::catalog::query;
use crate::object::Bucket;
use crate::s3::access::{LISTENING, Need, denied};
use crate::s3::call::Listen;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::notification::{Publisher, write_record};
use crate::s3::signature::Claim;
use crate::s3::time::XmlTime;

/// A line without events. It begins the stream, and keeps an idle connection alive.
const PING: &str = "{\"Records\":null}\n";

/// How often the permissions of a listener are checked while nothing happens.
const RECHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How long a client may take to read some lines.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

const BUCKET_CREATED: &str = "s3:BucketCreated:*";
const BUCKET_REMOVED: &str = "s3:BucketRemoved:*";

/// A line of the stream, in MinIO's format. Lines about objects are written by [`write_record`] instead.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Line<'a> {
    records: Option<[BucketEvent<'a>; 1]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'a str>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct BucketEvent<'a> {
    event_version: &'a str,
    event_source: &'a str,
    event_time: &'a str,
    event_name: &'a str,
    s3: EventSubject<'a>,
}

#[derive(Serialize)]
struct EventSubject<'a> {
    bucket: EventBucket<'a>,
    object: EventObject<'a>,
}

#[derive(Serialize)]
struct EventBucket<'a> {
    name: &'a str,
}

#[derive(Serialize)]
struct EventObject<'a> {
    key: &'a str,
}

fn error_line(error: &S3Error) -> String {
    format!("{}\n", json::to_value(&Line { records: None, error: Some(error.message()) }))
}

fn bucket_event_line(event_name: &str, bucket: &Bucket, event_time: &str) -> String {
    let s3 = EventSubject { bucket: EventBucket { name: bucket.as_str() }, object: EventObject { key: "" } };
    let event = BucketEvent { event_version: "2.0", event_source: "minio:s3", event_time, event_name, s3 };
    format!("{}\n", json::to_value(&Line { records: Some([event]), error: None }))
}

/// When the removal of a bucket is reported. It must come after the events about the removal of its objects.
#[derive(Clone, Copy, PartialEq, Eq)]
enum BucketRemovals {
    Report,
    Postpone,
}

struct Listener<'a> {
    service: &'a Service,
    request: &'a Request<'a>,
    /// The request's signature, which is checked again and again while the stream lasts.
    claim: Claim<'a>,
    login: Login,
    call: Listen,
    /// The fields with which events identify this server.
    publisher: Publisher,
    /// If it asks for events about buckets: those that exist, each with whether it may see them.
    buckets: BTreeMap<Bucket, bool>,
}

impl Service {
    pub(super) async fn listen(&self, request: &Request<'_>, exchange: &mut dyn Exchange) -> Result<Response, S3Error> {
        let mut listener = match self.admit_listener(request, exchange).await {
            Ok(listener) => listener,
            Err(error) => return Err(self.refuse(request, error).await),
        };
        exchange.take_listener_place()?;
        let subscription = self.subscribe(listener.call.bucket.clone()).await?;
        // This records the buckets that exist already. They are not announced.
        let _exist_already = listener.lines_about_buckets(BucketRemovals::Report).await?;
        let head = Head::new(200).header("content-type", "text/event-stream").header("cache-control", "no-store");
        // Otherwise nginx holds the lines back.
        exchange.begin(self.identified(head.header("x-accel-buffering", "no")));
        if let Err(error) = listener.stream(&subscription, exchange).await {
            exchange.note(Note::LateError(&error));
            listener.send(exchange, &error_line(&error)).await;
        }
        Ok(Response::Sent)
    }

    async fn admit_listener<'a>(
        &'a self,
        request: &'a Request<'a>,
        exchange: &mut dyn Exchange,
    ) -> Result<Listener<'a>, S3Error> {
        exchange.note(Note::Operation(LISTENING[0].into()));
        let claim = self.claim_of_listener(request)?;
        let login = self.authenticate(request, Proof::Signature(&claim)).await?;
        exchange.note(login.note());
        self.check_owner(&request.head)?;
        if login.is_old_link() {
            return Err(denied("A presigned URL for listening to events needs Signature Version 4."));
        }
        let call = Listen::read(&request.head, &self.domains())?;
        let publisher = self.publisher().await?;
        let mut listener = Listener { service: self, request, claim, login, call, publisher, buckets: BTreeMap::new() };
        listener.check_permissions().await?;
        Ok(listener)
    }

    fn claim_of_listener<'a>(&self, request: &'a Request<'a>) -> Result<Claim<'a>, S3Error> {
        let claim = Claim::read_beside_token(&request.head, &self.domains(), self.host.time_of_day())?;
        claim.ok_or_else(|| denied("Listening for events needs an access key."))
    }
}

/// Whether something is allowed, unless that cannot be found out.
fn is_allowed<T>(decided: Result<T, S3Error>) -> Result<bool, S3Error> {
    decided.map(|_| true).or_else(|error| if error.status() < 500 { Ok(false) } else { Err(error) })
}

impl Listener<'_> {
    /// Returns when the client is gone, or does not read.
    async fn stream(&mut self, subscription: &Subscription<'_>, exchange: &mut dyn Exchange) -> Result<(), S3Error> {
        let host = &self.service.host;
        let mut lines = String::from(PING);
        while self.send(exchange, &core::mem::take(&mut lines)).await {
            let ping = host.now() + self.call.ping;
            while lines.is_empty() {
                let notices = host.within(RECHECK_INTERVAL, subscription.next()).await.transpose()?.unwrap_or_default();
                lines = match self.lines_about(&notices).await {
                    // While the catalog fails, there is no event to withhold.
                    Err(error) if error.status() >= 500 && notices.is_empty() => String::new(),
                    lines => lines?,
                };
                if lines.is_empty() && ping <= host.now() {
                    lines.push_str(PING);
                }
            }
        }
        Ok(())
    }

    async fn send(&self, exchange: &mut dyn Exchange, lines: &str) -> bool {
        self.service.host.within(WRITE_TIMEOUT, exchange.write(lines.as_bytes())).await == Some(true)
    }

    const fn client(&self) -> Client<'_> {
        Client(Some(&self.login))
    }

    /// Checks the access key and its permissions as they are now. The stream of a presigned URL ends when that URL expires.
    async fn check_permissions(&mut self) -> Result<(), S3Error> {
        if self.claim.is_presigned() {
            self.service.claim_of_listener(self.request)?;
        }
        self.login = self.service.authenticate(self.request, Proof::Signature(&self.claim)).await?;
        let Some(bucket) = &self.call.bucket else { return Ok(()) };
        self.service.refuse_view(self.client(), bucket).await?;
        self.check_prefix(bucket, self.call.prefix()).await
    }

    /// Checks that the client may list this prefix, and that none of its policies denies listening.
    async fn check_prefix(&self, bucket: &Bucket, prefix: &str) -> Result<(), S3Error> {
        if is_reserved(bucket) {
            return Err(ErrorCode::AccessDenied.into());
        }
        let request = self.request;
        let client = self.client();
        let context = self.service.policy_context(request, &request.head, client);
        // The second action applies only to a client that listens to all buckets.
        let action_count = if self.call.bucket.is_some() { 1 } else { 2 };
        let mut actions = LISTENING.into_iter().take(action_count);
        if let Some(why) = actions.find_map(|action| client.grants()?.denial(&Need::named(bucket, action), &context)) {
            return Err(denied(why));
        }
        self.service.may_list(request, client, bucket, prefix).await
    }

    /// Whether a listener of all buckets could list this key.
    async fn may_see_key(&self, bucket: &Bucket, key: &str) -> Result<bool, S3Error> {
        match self.check_prefix(bucket, self.call.prefix()).await {
            // The last deletions in a bucket may arrive when its policy is gone with it.
            Err(error) if error.code() == ErrorCode::NoSuchBucket => {
                let is_unlimited = || self.client().as_grants().is_some_and(|grants| grants.is_unlimited());
                Ok(self.buckets.get(bucket).copied().unwrap_or_else(is_unlimited))
            }
            whole => Ok(is_allowed(whole)? || is_allowed(self.check_prefix(bucket, key).await)?),
        }
    }

    async fn lines_about(&mut self, notices: &[Arc<Notice>]) -> Result<String, S3Error> {
        self.check_permissions().await?;
        let removals = if notices.is_empty() { BucketRemovals::Report } else { BucketRemovals::Postpone };
        let mut lines = self.lines_about_buckets(removals).await?;
        for notice in notices.iter().filter(|notice| notice.path.key.as_str().starts_with(self.call.prefix())) {
            let Some(name) = self.call.filter.name_for(notice) else { continue };
            // A policy can take a while to decide.
            self.service.host.yield_now().await;
            let is_shown = match &self.call.bucket {
                Some(bucket) => *bucket == notice.path.bucket,
                None => self.may_see_key(&notice.path.bucket, notice.path.key.as_str()).await?,
            };
            if is_shown {
                lines.push_str("{\"Records\":[");
                self.write_visible_fields(&mut lines, notice, name).await?;
                lines.push_str("]}\n");
            }
        }
        Ok(lines)
    }

    /// Writes the record of an event. A client that may not read the object learns no more than a listing would tell it.
    async fn write_visible_fields(&self, lines: &mut String, notice: &Notice, name: &str) -> Result<(), S3Error> {
        let version = notice.version_id.as_ref().and_then(|id| id.parse().ok());
        if self.service.may_read(self.request, self.client(), get_of(&notice.path), version).await? {
            let mut shown = Cow::Borrowed(notice);
            // Reading a lock takes permissions of its own.
            let has_lock =
                notice.content.as_ref().is_some_and(|all| all.retention.is_some() || all.legal_hold.is_some());
            if has_lock
                && !self.login.is_root
                && let Some(content) = &mut shown.to_mut().content
            {
                content.retention = None;
                content.legal_hold = None;
            }
            write_record(lines, &shown, name, &self.publisher);
            return Ok(());
        }
        let listed =
            |all: &Content| Content { size_bytes: all.size_bytes, etag: all.etag.clone(), ..Content::default() };
        let shown = Notice {
            principal: String::new(),
            address: String::new(),
            user_agent: String::new(),
            request_id: None,
            content: notice.content.as_ref().map(listed),
            ..notice.clone()
        };
        write_record(lines, &shown, name, &Publisher::new(&self.service.config.region, "", ""));
        Ok(())
    }

    /// `mc mirror --watch` of a whole store creates a bucket only when it is told to. The catalog has no events about buckets, so
    /// this compares the list of buckets with the previous one.
    async fn lines_about_buckets(&mut self, removals: BucketRemovals) -> Result<String, S3Error> {
        let wants =
            |name: &str| self.call.bucket.is_none() && self.call.filter.events.iter().any(|asked| asked == name);
        let mut lines = String::new();
        if !wants(BUCKET_CREATED) && !wants(BUCKET_REMOVED) {
            return Ok(lines);
        }
        let time = XmlTime(self.service.host.time_of_day()).to_string();
        let mut tell = |name: &str, bucket: &Bucket, is_visible: bool| {
            if is_visible && wants(name) {
                lines += &bucket_event_line(name, bucket, &time);
            }
        };
        let mut gone = self.buckets.clone();
        let mut present = BTreeMap::new();
        for (bucket, _) in self.service.query(query::buckets()).await? {
            let is_visible = if let Some(is_visible) = gone.remove(&bucket) {
                is_visible
            } else {
                let is_visible = is_allowed(self.check_prefix(&bucket, self.call.prefix()).await)?;
                tell(BUCKET_CREATED, &bucket, is_visible);
                is_visible
            };
            present.insert(bucket, is_visible);
        }
        if removals == BucketRemovals::Report {
            gone.iter().for_each(|(bucket, is_visible)| tell(BUCKET_REMOVED, bucket, *is_visible));
        } else {
            present.append(&mut gone);
        }
        self.buckets = present;
        Ok(lines)
    }
}
