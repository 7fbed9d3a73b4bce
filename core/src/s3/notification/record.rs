//! Writes events as MinIO does. It writes text and builds no tree, because this runs for each PUT.

use alloc::borrow::Cow;
use alloc::string::String;
use core::fmt::Write as _;

use serde_json::Value;

use crate::base::name::escape::escape_except;
use crate::catalog::outbox::{Content, Notice};
use crate::s3::timestamp::Timestamp;
use crate::s3::upload::DEFAULT_CONTENT_TYPE;

/// The body of a message to a target. Its record has the key as a form would escape it.
#[must_use]
pub fn message(notice: &Notice, region: &str) -> String {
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
    write_with_key(&mut text, notice, name, region, &key.replace(' ', "+"));
    text + "]}"
}

/// Appends the record for a listener, which has the key as it is.
pub fn write_record(into: &mut String, notice: &Notice, name: &str, region: &str) {
    write_with_key(into, notice, name, region, &quoted(notice.path.key.as_str()));
}

fn write_with_key(into: &mut String, notice: &Notice, name: &str, region: &str, key: &str) {
    let rule = if notice.rule.is_empty() { "Config" } else { &notice.rule };
    let [region, rule, who, address] = &[region, rule, &notice.principal, &notice.address].map(quoted);
    let bucket = notice.path.bucket.as_str();
    into.extend([r#"{"eventVersion":"2.0","eventSource":"minio:s3","awsRegion":""#, region]);
    // Writing to a string does not fail.
    _ = write!(into, r#"","eventTime":"{}"#, Timestamp(notice.time));
    into.extend([r#"","eventName":""#, name, r#"","userIdentity":{"principalId":""#, who]);
    into.extend([r#""},"requestParameters":{"principalId":""#, who, r#"","region":""#, region]);
    into.extend([r#"","sourceIPAddress":""#, address]);
    into.push_str(r#""},"responseElements":{"x-amz-id-2":"","x-amz-request-id":""},"#);
    into.extend([r#""s3":{"s3SchemaVersion":"1.0","configurationId":""#, rule, r#"","bucket":{"name":""#, bucket]);
    into.extend([r#"","ownerIdentity":{"principalId":""#, who, r#""},"arn":"arn:aws:s3:::"#, bucket]);
    into.extend([r#""},"object":{"key":""#, key, "\","]);
    if let Some(content) = &notice.content {
        write_content(into, content);
    }
    if let Some(id) = &notice.version_id {
        into.extend([r#""versionId":""#, &quoted(id), "\","]);
    }
    _ = write!(into, r#""sequencer":"{:016X}"#, notice.sequence);
    into.extend([r#""}},"source":{"host":""#, address, r#"","port":"","userAgent":""}}"#]);
}

fn write_content(into: &mut String, Content { size_bytes, etag, content_type, metadata }: &Content) {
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
