//! Fetches listings of buckets, objects and versions from the S3 API.

use http_types::Method;
use lode_core::object::{Bucket, ObjectPath};
use lode_core::routes::s3_passage::PREFIX;
use lode_smol::http::client::Request;
use serde_json::Value;

use super::{ListedBucket, ListedObject, Page, Version, read_listing_body};
use crate::cli::api_servers::ApiServers;
use crate::cli::s3_answer::{self, Element};
use crate::startup::failure::Failure;
use crate::startup::name::escape_for_query;

/// Fetches the buckets that the access key may see.
pub(super) async fn buckets(servers: &ApiServers) -> Result<Vec<ListedBucket>, Failure> {
    let mut listing = Vec::new();
    let mut query = String::new();
    loop {
        let target = format!("{PREFIX}{query}");
        let next = get_xml(servers, &target, |document| {
            for bucket in document.children(&["Buckets"]).flat_map(|buckets| buckets.children(&["Bucket"])) {
                let name: Bucket = bucket.parse("Name")?;
                let created = Some(bucket.parse("CreationDate")?);
                listing.push(ListedBucket { bucket: name.as_str().to_owned(), created });
            }
            Ok(document.optional_text("ContinuationToken").map(escaped))
        });
        match next.await? {
            Some(token) => query = format!("?continuation-token={token}"),
            None => return Ok(listing),
        }
    }
}

/// Fetches a page of a bucket's objects. `query` has the prefix and the delimiter, and `next` is the previous page's token.
pub(in crate::cli) async fn page(
    servers: &ApiServers,
    bucket: &Bucket,
    query: &str,
    next: Option<&str>,
) -> Result<Page, Failure> {
    let token = next.map(|token| format!("&continuation-token={}", escaped(token))).unwrap_or_default();
    get_xml(servers, &format!("{PREFIX}{bucket}?list-type=2&encoding-type=url&{query}{token}"), |document| {
        let listed = |object: Element<'_>| {
            Ok(ListedObject {
                name: object.decoded_text("Key")?,
                size: object.parse("Size")?,
                version: None,
                etag: object.parse("ETag")?,
                modified: object.parse("LastModified")?,
            })
        };
        Ok(Page {
            objects: document.children(&["Contents"]).map(listed).collect::<Result<_, Failure>>()?,
            prefixes: document
                .children(&["CommonPrefixes"])
                .map(|folder| folder.decoded_text("Prefix"))
                .collect::<Result<_, _>>()?,
            next: document.optional_text("NextContinuationToken").map(str::to_owned),
        })
    })
    .await
}

/// Fetches all versions of an object, latest first.
pub(super) async fn versions(servers: &ApiServers, path: &ObjectPath) -> Result<Vec<Version>, Failure> {
    let bucket = &path.bucket;
    let key = escaped(path.key.as_str());
    let mut versions = Vec::new();
    let mut marker = String::new();
    loop {
        let target = format!("{PREFIX}{bucket}?versions&encoding-type=url&prefix={key}{marker}");
        let next = get_xml(servers, &target, |document| {
            for version in document.children(&["Version", "DeleteMarker"]) {
                // S3 lists by prefix. Longer keys sort after the wanted one, so the first of them ends the listing.
                if version.decoded_text("Key")? != path.key.as_str() {
                    return Ok(None);
                }
                versions.push(parse_version(version)?);
            }
            Ok(document.optional_text("NextVersionIdMarker").map(escaped))
        });
        match next.await? {
            Some(version) => marker = format!("&key-marker={key}&version-id-marker={version}"),
            None if versions.is_empty() => return Err(Failure::no_such_object()),
            None => return Ok(versions),
        }
    }
}

fn parse_version(listed: Element<'_>) -> Result<Version, Failure> {
    let id: String = listed.parse("VersionId")?;
    // Only a delete marker has no size.
    let size = listed.parse("Size").ok();
    Ok(Version {
        version: id.parse::<u64>().map_or(Value::String(id), Value::from),
        deleted: size.is_none(),
        size,
        hash: None,
        etag: listed.optional_text("ETag").map(str::to_owned),
        modified: listed.parse("LastModified")?,
    })
}

/// Fetches a document, and calls `take` with its root element.
pub(in crate::cli) async fn get_xml<T>(
    servers: &ApiServers,
    target: &str,
    take: impl FnOnce(Element<'_>) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let response = servers.read(&Request::new(Method::Get, target)).await?;
    s3_answer::read(&read_listing_body(response).await?, take)
}

fn escaped(text: &str) -> String {
    escape_for_query(text.as_ref())
}
