//! Writes events as MinIO does. It writes text and builds no tree, because this runs for each PUT.

use alloc::borrow::Cow;
use alloc::string::String;
use core::fmt::Write as _;

use serde_json::Value;

use crate::base::name::escape::escape_except;
use crate::catalog::outbox::{Content, Notice};
use crate::object::origin::Site;
use crate::s3::timestamp::Timestamp;
use crate::s3::upload::DEFAULT_CONTENT_TYPE;

/// What all records say about the server that sends them.
#[derive(Debug)]
pub struct Publisher {
    region: String,
    /// The members of `responseElements` but the request ID, as JSON.
    response_elements: String,
}

impl Publisher {
    pub(crate) fn new(region: &str, url: &str, deployment_id: &str) -> Self {
        let host_id = Site::for_bucket(deployment_id, url);
        let url = quoted(url);
        let response_elements = alloc::format!(
            r#""x-amz-id-2":"{host_id}","x-minio-deployment-id":"{deployment_id}","x-minio-origin-endpoint":"{url}""#
        );
        Self { region: region.into(), response_elements }
    }
}

/// The body of a message to a target. Its record has the key as a form would escape it.
#[must_use]
pub fn message(notice: &Notice, publisher: &Publisher) -> String {
    let (name, key, mut text) = (&notice.name, notice.path.key.as_str(), String::with_capacity(1024));
    text.extend([
        r#"{"EventName":""#,
        name,
        r#"","Key":""#,
        notice.path.bucket.as_str(),
        "/",
        &quoted(key),
        r#"","Records":["#,
    ]);
    let key = escape_except(key.as_bytes(), |byte| byte.is_ascii_alphanumeric() || b"-_.~ ".contains(&byte));
    write_with_key(&mut text, notice, name, publisher, &key.replace(' ', "+"));
    text + "]}"
}

/// Appends the record for a listener, which has the key as it is.
pub fn write_record(into: &mut String, notice: &Notice, name: &str, publisher: &Publisher) {
    write_with_key(into, notice, name, publisher, &quoted(notice.path.key.as_str()));
}

fn write_with_key(into: &mut String, notice: &Notice, name: &str, publisher: &Publisher, key: &str) {
    let rule = if notice.rule.is_empty() { "Config" } else { &notice.rule };
    let [region, rule, who, address] =
        &[publisher.region.as_str(), rule, &notice.principal, &notice.address].map(quoted);
    let bucket = notice.path.bucket.as_str();
    into.extend([r#"{"eventVersion":"2.0","eventSource":"minio:s3","awsRegion":""#, region]);
    // Writing to a string does not fail.
    _ = write!(into, r#"","eventTime":"{}"#, Timestamp(notice.time));
    into.extend([r#"","eventName":""#, name, r#"","userIdentity":{"principalId":""#, who]);
    into.extend([r#""},"requestParameters":{"principalId":""#, who, r#"","region":""#, region]);
    into.extend([r#"","sourceIPAddress":""#, address]);
    into.extend([r#""},"responseElements":{"#, &publisher.response_elements, r#","x-amz-request-id":""#]);
    if let Some(id) = notice.request_id {
        _ = write!(into, "{id:016X}");
    }
    into.push_str("\"},");
    into.extend([r#""s3":{"s3SchemaVersion":"1.0","configurationId":""#, rule, r#"","bucket":{"name":""#, bucket]);
    into.extend([r#"","ownerIdentity":{"principalId":""#, who, r#""},"arn":"arn:aws:s3:::"#, bucket]);
    into.extend([r#""},"object":{"key":""#, key, "\","]);
    if let Some(content) = &notice.content {
        write_content(into, content);
    }
    if let Some(id) = &notice.version_id {
        into.extend([r#""versionId":""#, &quoted(id), "\","]);
    }
    // Sequences follow the clock in microseconds. MinIO sends nanoseconds, and receivers keep its values across a migration.
    _ = write!(into, r#""sequencer":"{:016X}"#, notice.sequence.saturating_mul(1000));
    into.extend([r#""}},"source":{"host":""#, address, r#"","port":"","userAgent":""#]);
    into.extend([&*quoted(&notice.user_agent), "\"}}"]);
}

fn write_content(into: &mut String, content: &Content) {
    let Content { size_bytes, etag, content_type, metadata, headers, retention, legal_hold } = content;
    let content_type = &quoted(content_type.as_deref().unwrap_or(DEFAULT_CONTENT_TYPE));
    _ = write!(into, r#""size":{size_bytes},"eTag":"{etag}","contentType":"{content_type}","userMetadata":{{"#);
    for (name, value) in metadata {
        // Receivers look for the names as Go writes them.
        into.push_str("\"X-Amz-Meta-");
        for letter in quoted(name).chars() {
            into.push(if into.ends_with('-') { letter.to_ascii_uppercase() } else { letter });
        }
        into.extend(["\":\"", &quoted(value), "\","]);
    }
    for (name, value) in headers {
        _ = write!(into, r#""{name}":"{}","#, quoted(value));
    }
    if let Some((mode, until)) = retention {
        _ = write!(into, r#""x-amz-object-lock-mode":"{mode}","#);
        _ = write!(into, r#""x-amz-object-lock-retain-until-date":"{}","#, Timestamp(*until));
    }
    if let Some(is_on) = legal_hold {
        _ = write!(into, r#""x-amz-object-lock-legal-hold":"{}","#, if *is_on { "ON" } else { "OFF" });
    }
    into.extend([r#""content-type":""#, content_type, "\"},"]);
}

/// The text as JSON has it between its quotes.
fn quoted(text: &str) -> Cow<'_, str> {
    if text.bytes().all(|byte| byte >= b' ' && byte != b'"' && byte != b'\\') {
        return text.into();
    }
    let json = alloc::format!("{}", Value::from(text));
    String::from(json.get(1..json.len() - 1).unwrap_or_default()).into()
}
