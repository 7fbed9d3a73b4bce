//! Responses to clients about versions.
//!
//! *The time of a version* comes from the catalog's clock: that of the API server with SQLite, that of the database
//! with PostgreSQL. The catalog ensures that a version is never older than its predecessor. The functions here ensure
//! that a reported time is never later than this server's clock. So after a clock was set back, existing versions
//! appear to have been written just now, until the clock catches up. As a result, `Last-Modified` is never later than
//! `Date` (RFC 9110 §8.8.2.1).

use std::collections::BTreeSet;
use std::fmt::Display;
use std::time::{Duration, SystemTime};

use http_types::StatusCode;
use lode_core::api_server::messages::versions::{VersionHead, VersionResponse};
use lode_core::base::time::WallTime;
use lode_core::catalog::interface::{Answer, BucketAnswer};
use lode_core::catalog::listing::TaggedPage;
use lode_core::catalog::{Found, State, VersionRecord};
use lode_core::http::refusal::Refusal;
use lode_core::http::select::{Content, ObjectHead};
use lode_core::object::etag::s3::S3ETag;
use lode_core::object::{Bucket, ContentType, Retention, Version};
use lode_core::routes::listing::{self, HttpObject};
use lode_core::routes::versions::VersionsPage;
use lode_core::s3::header_text;
use lode_core::s3::timestamp::Timestamp;
use serde::{Serialize, Serializer};

use crate::base::clock::time_of_day;
use crate::http::server::ResponseHead;
use crate::node::reply;
use crate::node::reply::Reply;

/// Converts a response about versions, except heads without a body.
pub(super) fn reply_of(response: VersionResponse) -> Reply {
    match response {
        VersionResponse::Written { version, checksum, .. } => {
            Reply::stored(Some(checksum)).header("x-lode-version", &version.to_string())
        }
        VersionResponse::Deleted { version } => {
            Reply::empty(StatusCode::NoContent).header("x-lode-version", &version.to_string())
        }
        VersionResponse::Removed => Reply::empty(StatusCode::NoContent),
        VersionResponse::Head(head) => Reply { head: version_head(&head), body: Vec::new() },
        VersionResponse::Catalog(answer) => reply_of_catalog(answer.into()),
        VersionResponse::Pieces(_) => unreachable!("extents are sent, not returned"),
    }
}

/// Converts the catalog's answer to a request of the HTTP API.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "these requests have no other answer, unless their bucket is missing"
)]
pub(in super::super) fn reply_of_catalog(answer: Answer) -> Reply {
    match answer {
        Answer::Done => Reply::empty(StatusCode::NoContent),
        Answer::Bucket(BucketAnswer::Listed(buckets)) => reply_of_buckets(buckets, &BTreeSet::new(), &BTreeSet::new()),
        _ => Reply::refusal(&Refusal::NoSuchBucket),
    }
}

/// The list of buckets. Everybody may do something in those of `public`.
pub(in super::super) fn reply_of_buckets(
    buckets: Vec<(Bucket, Retention)>,
    public: &BTreeSet<Bucket>,
    websites: &BTreeSet<Bucket>,
) -> Reply {
    Reply::json(StatusCode::Ok, &Buckets::new(buckets, public, websites))
}

/// The head of a response about a version.
pub(in super::super) fn version_head(head: &VersionHead) -> ResponseHead {
    let content_type = head.content_type.as_ref().map_or(reply::OBJECT_TYPE, ContentType::as_str);
    let properties = head.metadata.properties();
    let is_kept = properties.headers().any(|(name, _)| matches!(name, "cache-control" | "expires"));
    let cache_control = (!is_kept).then_some(reply::ASK_EACH_TIME);
    let object = ObjectHead { content: head.object.content.clone(), etag: None };
    let mut response = reply::cached_object_head(&object, content_type, cache_control);
    if let Some(tag) = head.tag() {
        response = response.header_of("etag", tag);
    }
    response = response
        .header_of("x-lode-version", head.version)
        .header_of("last-modified", httpdate::HttpDate::from(told(head.written)));
    for (name, value) in head.metadata.iter() {
        response = response.header(&format!("x-lode-meta-{name}"), value);
    }
    properties
        .headers()
        .filter(|_| goes_with(&head.object.content))
        .fold(response, |response, (name, value)| response.text_header(name, &header_text::to_send(value)))
}

/// Whether the headers that are stored with an object are part of a response with this content.
fn goes_with(content: &Content) -> bool {
    match content {
        // Also with a 304: a cache then updates headers that have changed although the data is the same (RFC 9111
        // §4.3.4).
        Content::Whole { .. } | Content::Part { .. } | Content::NotModified => true,
        // The body is an error message from this server. It has neither the object's encoding nor its cache lifetime.
        Content::PreconditionFailed | Content::Unsatisfiable { .. } => false,
    }
}

/// A page of a listing. `current` has the versions that [`listing::objects`] needs.
pub(in super::super) fn page_of_objects(mut tagged: TaggedPage, current: Vec<Option<Found>>) -> Reply {
    let prefixes = std::mem::take(&mut tagged.page.prefixes);
    let next = tagged.page.next.take();
    let listed = listing::objects(tagged, current);
    let objects = listed.iter().map(ObjectRow::new).collect();
    Reply::json(StatusCode::Ok, &PageRow { objects, prefixes: &prefixes, next: next.as_deref() })
}

/// A page of a listing. It borrows from the catalog's answer and is serialized without a copy, since it may have a
/// thousand rows.
#[derive(Serialize)]
struct PageRow<'a> {
    objects: Vec<ObjectRow<'a>>,
    prefixes: &'a [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<&'a str>,
}

#[derive(Serialize)]
struct ObjectRow<'a> {
    name: &'a str,
    size: u64,
    version: u64,
    #[serde(serialize_with = "as_text")]
    etag: S3ETag,
    #[serde(serialize_with = "as_text")]
    modified: Timestamp,
}

impl<'a> ObjectRow<'a> {
    fn new(HttpObject { listed, etag }: &'a HttpObject) -> Self {
        Self {
            name: listed.key.as_str(),
            size: listed.size_bytes,
            version: listed.version.number(),
            etag: *etag,
            modified: timestamp(listed.written),
        }
    }
}

/// All buckets with their retention.
#[derive(Serialize)]
struct Buckets {
    buckets: Vec<BucketRow>,
}

#[derive(Serialize)]
struct BucketRow {
    name: String,
    old_versions: OldVersions,
    /// Left out for buckets that are not.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    public: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    website: bool,
}

#[derive(Serialize)]
#[serde(untagged)]
enum OldVersions {
    Number(u32),
    Word(&'static str),
}

impl Buckets {
    fn new(buckets: Vec<(Bucket, Retention)>, public: &BTreeSet<Bucket>, websites: &BTreeSet<Bucket>) -> Self {
        let row = |(bucket, retention): (Bucket, Retention)| BucketRow {
            name: bucket.to_string(),
            old_versions: match retention {
                Retention::Old(old) => OldVersions::Number(old),
                Retention::Unlimited => OldVersions::Word("unlimited"),
            },
            public: public.contains(&bucket),
            website: websites.contains(&bucket),
        };
        Self { buckets: buckets.into_iter().map(row).collect() }
    }
}

fn as_text<S: Serializer>(shown: &impl Display, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(shown)
}

/// One line per version, latest first. Contains the fields from the book that the seed follows, and more.
#[derive(Serialize)]
struct VersionRow {
    version: u64,
    deleted: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    size: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    hash: Option<String>,
    #[serde(serialize_with = "as_text")]
    modified: Timestamp,
}

/// A page of versions, with a link to the next page if there is one.
pub(super) fn page_of_versions(page: VersionsPage, mut records: Vec<VersionRecord>) -> Reply {
    // With `before`, an empty page is normal: the object can exist without older versions.
    if records.is_empty() && page.before.is_none() {
        return Reply::refusal(&Refusal::NotFound);
    }
    let next = page.cut(&mut records);
    let lines = records.iter().filter_map(|record| serde_json::to_string(&VersionRow::from_record(record)).ok());
    let text: String = lines.map(|line| line + "\n").collect();
    let reply = Reply::text(StatusCode::Ok, "application/x-ndjson", text);
    match next {
        // The link has no path, so that it also works behind a proxy that adds a path prefix.
        Some(VersionsPage { before: Some(before), limit }) => {
            reply.header("link", &format!("<?before={before}&limit={limit}>; rel=\"next\""))
        }
        Some(VersionsPage { before: None, .. }) | None => reply,
    }
}

impl VersionRow {
    fn from_record(record: &VersionRecord) -> Self {
        let (version, modified) = (Version::number(record.version), timestamp(record.written));
        match &record.state {
            State::Object(stored) => {
                let is_known = stored.metadata.properties().has_content_checksum();
                let hash = is_known.then(|| stored.checksum.to_string());
                Self { version, deleted: false, size: Some(stored.size_bytes), hash, modified }
            }
            State::Tombstone => Self { version, deleted: true, size: None, hash: None, modified },
        }
    }
}

/// Like [`told`], in the form of a JSON response.
pub(crate) fn timestamp(written: WallTime) -> Timestamp {
    Timestamp(written.min(time_of_day()))
}

/// The time to report for a version, which is at most the current time.
fn told(written: WallTime) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_millis(written.min(time_of_day()).as_millis())
}

#[cfg(test)]
mod tests {
    use lode_core::http::conditions::{Access, Conditions, Current, Evaluated};
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn nothing_is_said_to_be_written_in_the_future() {
        let an_hour = Duration::from_secs(3600);
        let now = time_of_day();
        assert!(told(now + an_hour) <= SystemTime::now() && told(now + an_hour) >= told(now));
        assert!(told(WallTime::from_millis(u64::MAX)) <= SystemTime::now());
        assert_eq!(told(WallTime::from_millis(1500)), SystemTime::UNIX_EPOCH + Duration::from_millis(1500));
    }

    proptest! {
        /// A date that a client sends back is understood as the same second.
        #[test]
        fn the_dates_that_are_told_are_read_again(millis in 0..1_700_000_000_000_u64) {
            let written = WallTime::from_millis(millis);
            let date = httpdate::HttpDate::from(told(written)).to_string();
            let mut conditions = Conditions::from_headers([("if-modified-since", date.as_str())]).unwrap();
            for (at, expected) in
                [(written, Evaluated::NotModified), (written + Duration::from_secs(1), Evaluated::Proceed)]
            {
                conditions.note_last_modified(at);
                prop_assert_eq!(conditions.evaluate(Access::Read, Current::Untagged), expected);
            }
        }
    }
}
