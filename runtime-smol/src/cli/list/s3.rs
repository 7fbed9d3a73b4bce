//! Listings of buckets, objects and versions, as S3 gives them.

use http_types::Method;
use lode_core::object::{Bucket, ObjectPath};
use lode_core::routes::s3_passage::PREFIX;
use lode_smol::http::client::Request;
use serde_json::{Value, json};

use super::{Listed, Page, Version, whole_body};
use crate::cli::api_servers::ApiServers;
use crate::cli::s3_answer::{self, Element};
use crate::startup::failure::Failure;
use crate::startup::name::escape_for_query;
use crate::startup::output::Output;

/// Prints the buckets that the key may see.
pub(super) async fn buckets(servers: &ApiServers, output: Output) -> Result<(), Failure> {
    let (mut text, mut listing, mut query) = (String::new(), Vec::new(), String::new());
    loop {
        let target = format!("{PREFIX}{query}");
        let next = ask(servers, &target, |answer| {
            for bucket in answer.all(&["Buckets"]).flat_map(|buckets| buckets.all(&["Bucket"])) {
                let (name, created): (Bucket, String) = (bucket.value("Name")?, bucket.value("CreationDate")?);
                text += &format!("s3://{name}/\n");
                listing.push(json!({ "bucket": name.as_str(), "created": created }));
            }
            Ok(answer.optional("ContinuationToken").map(escaped))
        });
        match next.await? {
            Some(token) => query = format!("?continuation-token={token}"),
            None => return output.answer(&text, &json!({ "listing": listing })),
        }
    }
}

/// A page of the objects of a bucket. `query` has the prefix and the delimiter; `next` is that of the page before.
pub(super) async fn page(
    servers: &ApiServers,
    bucket: &Bucket,
    query: &str,
    next: Option<&str>,
) -> Result<Page, Failure> {
    let token = next.map(|token| format!("&continuation-token={}", escaped(token))).unwrap_or_default();
    ask(servers, &format!("{PREFIX}{bucket}?list-type=2&encoding-type=url&{query}{token}"), |answer| {
        let listed = |object: Element<'_>| {
            Ok(Listed {
                name: object.name("Key")?,
                size: object.value("Size")?,
                version: None,
                etag: object.value("ETag")?,
                modified: object.value("LastModified")?,
            })
        };
        Ok(Page {
            objects: answer.all(&["Contents"]).map(listed).collect::<Result<_, Failure>>()?,
            prefixes: answer.all(&["CommonPrefixes"]).map(|folder| folder.name("Prefix")).collect::<Result<_, _>>()?,
            next: answer.optional("NextContinuationToken").map(str::to_owned),
        })
    })
    .await
}

/// All versions of an object, latest first.
pub(super) async fn versions(servers: &ApiServers, path: &ObjectPath) -> Result<Vec<Version>, Failure> {
    let (bucket, key) = (&path.bucket, escaped(path.key.as_str()));
    let (mut versions, mut marker) = (Vec::new(), String::new());
    loop {
        let target = format!("{PREFIX}{bucket}?versions&encoding-type=url&prefix={key}{marker}");
        let next = ask(servers, &target, |answer| {
            for version in answer.all(&["Version", "DeleteMarker"]) {
                // S3 lists by prefix. Longer keys come after the one that is wanted.
                if version.name("Key")? != path.key.as_str() {
                    return Ok(None);
                }
                versions.push(version_of(version)?);
            }
            Ok(answer.optional("NextVersionIdMarker").map(escaped))
        });
        match next.await? {
            Some(version) => marker = format!("&key-marker={key}&version-id-marker={version}"),
            None if versions.is_empty() => return Err(Failure::no_such_object()),
            None => return Ok(versions),
        }
    }
}

fn version_of(listed: Element<'_>) -> Result<Version, Failure> {
    let (id, size) = (listed.value::<String>("VersionId")?, listed.value("Size").ok());
    Ok(Version {
        version: id.parse::<u64>().map_or(Value::String(id), Value::from),
        deleted: size.is_none(),
        size,
        hash: None,
        etag: listed.optional("ETag").map(str::to_owned),
        modified: listed.value("LastModified")?,
    })
}

async fn ask<T>(
    servers: &ApiServers,
    target: &str,
    take: impl FnOnce(Element<'_>) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let response = servers.read(&Request::new(Method::Get, target)).await?;
    s3_answer::read(&whole_body(response).await?, take)
}

fn escaped(text: &str) -> String {
    escape_for_query(text.as_ref())
}
