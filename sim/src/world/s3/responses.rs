//! Reads the responses that clients get.

use roxmltree::{Document, Node};

use super::http::{HttpResponse, since_start};
use super::requests::{NextPage, document, tags};
use crate::history::s3_log::{Asked, Bytes, Entry, Facet, Listing, Object, Told, Value};
use crate::plan::{LifecycleRule, S3Policy};

/// A retention that ends later than this many seconds after the run began comes from the default of a bucket.
const LATEST_OWN_RETENTION: u64 = 10_000;

/// The errors that say that a setting has no value.
const UNSET: [&str; 7] = [
    "NoSuchTagSet",
    "NoSuchLifecycleConfiguration",
    "NoSuchBucketPolicy",
    "NoSuchCORSConfiguration",
    "NoSuchPublicAccessBlockConfiguration",
    "ObjectLockConfigurationNotFoundError",
    "OwnershipControlsNotFoundError",
];

/// What a response says, and how to ask for the rest of a listing.
pub(super) fn read(asked: &Asked, bucket: &str, response: &HttpResponse) -> (Told, NextPage) {
    if matches!(asked, Asked::Get { .. }) && response.status < 300 {
        return (object(response).map_or_else(nonsense, |object| Told::Object(Box::new(object))), Vec::new());
    }
    let body = String::from_utf8_lossy(&response.body);
    let parsed = Document::parse(&body).ok();
    let root = parsed.as_ref().map(Document::root_element);
    let told = match (asked, root, root.and_then(|root| error(root, response))) {
        (Asked::Show { .. }, _, Some(Told::Refused(code))) if UNSET.contains(&&*code) => Told::Value(Value::Unset),
        (_, _, Some(error)) => error,
        _ if response.status >= 300 => nonsense(),
        (Asked::Show { facet, .. }, ..) => {
            let value = root.map_or_else(|| policy(&body, bucket), |root| value(*facet, root));
            Told::Value(value.unwrap_or_else(|| Value::Strange(body.to_string())))
        }
        (Asked::List { what, .. }, Some(root), _) => {
            return listing(what, root).unwrap_or_else(|| (nonsense(), Vec::new()));
        }
        _ => {
            let name = root.and_then(|root| text(root, "UploadId").or_else(|| text(root, "ETag")));
            let name = name.or_else(|| response.header("etag")).unwrap_or_default().to_owned();
            let version = response.header("x-amz-version-id").map(str::to_owned);
            Told::Done { version, name, is_late: response.is_late }
        }
    };
    (told, Vec::new())
}

/// What became of each of so many objects of a `DeleteObjects`.
pub(super) fn deletions(count: usize, response: &HttpResponse) -> Vec<Told> {
    let body = String::from_utf8_lossy(&response.body);
    let Ok(parsed) = Document::parse(&body) else { return vec![nonsense(); count] };
    if let Some(error) = error(parsed.root_element(), response) {
        return vec![error; count];
    }
    let told = parsed.root_element().children().filter(Node::is_element).map(|line| match text(line, "Code") {
        None => Told::Done { version: None, name: String::new(), is_late: false },
        Some(code @ ("AccessDenied" | "NoSuchBucket")) => Told::Refused(code.to_owned()),
        Some(code) => Told::Unknown(code.to_owned()),
    });
    Some(told.collect::<Vec<_>>()).filter(|told| told.len() == count).unwrap_or_else(|| vec![nonsense(); count])
}

/// For a response that no client could use. The checkers treat it as this error.
fn nonsense() -> Told {
    Told::Unknown("InternalError".to_owned())
}

fn error(root: Node<'_, '_>, response: &HttpResponse) -> Option<Told> {
    let code = text(root, "Code").filter(|_| root.has_tag_name("Error"))?.to_owned();
    let is_final = code == "QuotaExceeded" || ((400..500).contains(&response.status) && code != "OperationAborted");
    Some(if is_final { Told::Refused(code) } else { Told::Unknown(code) })
}

/// The text of the first element with this name.
fn text<'a>(within: Node<'a, '_>, name: &str) -> Option<&'a str> {
    within.descendants().find(|node| node.has_tag_name(name))?.text()
}

fn number<T: std::str::FromStr>(within: Node<'_, '_>, name: &str) -> Option<T> {
    text(within, name)?.parse().ok()
}

fn key_in(name: &str) -> Option<u16> {
    name.strip_prefix('k')?.parse().ok()
}

fn object(response: &HttpResponse) -> Option<Object> {
    let (first, size_bytes) = match response.header("content-range") {
        None => (0, response.body.len()),
        Some(range) => {
            let (first, rest) = range.strip_prefix("bytes ")?.split_once('-')?;
            (first.parse().ok()?, rest.split_once('/')?.1.parse().ok()?)
        }
    };
    let retention = match response.header("x-amz-object-lock-mode") {
        None => Value::Unset,
        Some(mode) => {
            let until = since_start(response.header("x-amz-object-lock-retain-until-date")?)?.as_secs();
            let until = Some(until).filter(|until| *until <= LATEST_OWN_RETENTION);
            Value::Retention { is_compliance: mode == "COMPLIANCE", until }
        }
    };
    Some(Object {
        stamp: response.header("x-amz-meta-stamp").and_then(|stamp| stamp.parse().ok()),
        version: response.header("x-amz-version-id").map(str::to_owned),
        etag: response.header("etag")?.to_owned(),
        first,
        size_bytes,
        body: Bytes(response.body.as_slice().into()),
        retention,
        hold: either(response.header("x-amz-object-lock-legal-hold"), "ON", "OFF")?,
    })
}

fn either(word: Option<&str>, on: &str, off: &str) -> Option<Value> {
    let Some(word) = word else { return Some(Value::Unset) };
    [(on, Value::On), (off, Value::Off)].into_iter().find(|(known, _)| *known == word).map(|(_, value)| value)
}

fn policy(body: &str, bucket: &str) -> Option<Value> {
    let mut known = [S3Policy::PublicRead, S3Policy::DenyPuts, S3Policy::DenyReads].map(Value::Policy).into_iter();
    known.find(|value| document(Facet::Policy, value, bucket).as_deref() == Some(body))
}

fn value(facet: Facet, root: Node<'_, '_>) -> Option<Value> {
    match facet {
        Facet::Tags | Facet::BucketTags => {
            let found = root.descendants().filter(|node| node.has_tag_name("Tag"));
            let found: Vec<_> = found.filter_map(|tag| text(tag, "Key").zip(text(tag, "Value"))).collect();
            let value = number(root, "Value").map_or(Value::Unset, Value::Number);
            tags(&value).iter().map(|(name, text)| (*name, text.as_str())).eq(found).then_some(value)
        }
        Facet::Acl | Facet::BucketAcl => match text(root, "URI") {
            None => Some(Value::Unset),
            Some(group) => group.ends_with("/AllUsers").then_some(Value::On),
        },
        Facet::Versioning => either(text(root, "Status"), "Enabled", "Suspended"),
        Facet::Locks => Some(match text(root, "Mode") {
            None => Value::On,
            Some(mode) => Value::Retention { is_compliance: mode == "COMPLIANCE", until: None },
        }),
        Facet::Lifecycle => Some(Value::Rule(LifecycleRule {
            is_enabled: text(root, "Status")? == "Enabled",
            prefix: text(root, "Prefix").and_then(key_in),
            needs_tag: text(root, "Key").is_some(),
            current_days: number(root, "Days"),
            noncurrent_days: number(root, "NoncurrentDays"),
            upload_days: number(root, "DaysAfterInitiation"),
        })),
        Facet::Ownership => either(text(root, "ObjectOwnership"), "ObjectWriter", "BucketOwnerPreferred"),
        Facet::Cors => number(root, "MaxAgeSeconds").map(Value::Number),
        Facet::PublicAccess => either(text(root, "BlockPublicPolicy"), "true", "false"),
        Facet::Retention | Facet::Hold | Facet::Policy | Facet::Quota | Facet::Key => None,
    }
}

fn listing(what: &Listing, root: Node<'_, '_>) -> Option<(Told, NextPage)> {
    let (lines, id): (&[&str], _) = match what {
        Listing::Buckets => (&["Bucket"], "Name"),
        Listing::Objects => (&["Contents"], "Key"),
        Listing::Versions => (&["Version", "DeleteMarker"], "VersionId"),
        Listing::Uploads => (&["Upload"], "UploadId"),
        Listing::Parts { .. } => (&["Part"], "PartNumber"),
    };
    let entry = |line: Node<'_, '_>| {
        Some(Entry {
            key: text(line, "Key").map_or(Some(0), key_in)?,
            id: text(line, id)?.to_owned(),
            is_marker: line.has_tag_name("DeleteMarker"),
            is_latest: text(line, "IsLatest") == Some("true"),
            etag: text(line, "ETag").unwrap_or_default().to_owned(),
            size_bytes: number(line, "Size").unwrap_or(0),
            written: text(line, "LastModified").and_then(since_start).unwrap_or_default(),
        })
    };
    let lines = root.descendants().filter(|node| lines.contains(&node.tag_name().name()));
    let entries: Vec<Entry> = lines.map(entry).collect::<Option<_>>()?;
    if text(root, "IsTruncated") != Some("true") {
        return Some((Told::Entries(entries), Vec::new()));
    }
    let markers = [
        ("key-marker", text(root, "NextKeyMarker")),
        ("version-id-marker", text(root, "NextVersionIdMarker")),
        ("upload-id-marker", text(root, "NextUploadIdMarker")),
        ("part-number-marker", text(root, "NextPartNumberMarker")),
        ("start-after", entries.last().filter(|_| *what == Listing::Objects).map(|last| last.id.as_str())),
    ];
    let next: NextPage = markers.into_iter().filter_map(|(name, value)| Some((name, value?.to_owned()))).collect();
    (!next.is_empty()).then_some((Told::Entries(entries), next))
}
