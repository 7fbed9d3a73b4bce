//! Counts what a change to a bucket would destroy, and asks. If it destroys nothing, there is no question.

use http_types::Method;
use lode_core::object::{Bucket, Retention};
use lode_core::routes::s3_passage::PREFIX;
use lode_smol::http::client::Request;
use serde_json::Value;

use crate::cli::api_servers::ApiServers;
use crate::cli::cluster::{list_body, parse_json};
use crate::cli::confirm::confirm;
use crate::cli::list::s3::get_xml;
use crate::cli::s3_answer::Element;
use crate::startup::failure::Failure;
use crate::startup::name::escape_for_query;
use crate::startup::output::Output;
use crate::startup::progress::{Counting, counted, size};

/// The versions that a limit does not keep. Delete markers count toward the limit, but have no data to lose.
#[derive(Default)]
struct Excess {
    versions: u64,
    bytes: u64,
}

/// Asks before `--old-versions` deletes versions.
pub(super) async fn confirm_limit(
    servers: &ApiServers,
    bucket: &Bucket,
    limit: Retention,
    output: Output,
) -> Result<(), Failure> {
    let Retention::Old(kept) = limit else { return Ok(()) };
    if current_limit(servers, bucket).await?.is_some_and(|current| current <= limit) {
        return Ok(());
    }
    let what = match count_excess(servers, bucket, limit, output).await {
        Ok(Excess { versions: 0, .. }) => return Ok(()),
        Ok(Excess { versions, bytes }) => {
            format!("{} with {}", counted(versions, "old version", "old versions"), size(bytes))
        }
        // Counting needs an access key that may list versions, but the change itself may not.
        Err(Failure::Refused { status: 401 | 403, .. }) if kept == 0 => "all old versions".to_owned(),
        Err(Failure::Refused { status: 401 | 403, .. }) => {
            format!("all but the latest {kept} old versions of each object")
        }
        // The change itself reports a missing bucket or catalog.
        Err(Failure::Refused { status: 404, .. } | Failure::Usage(_)) => return Ok(()),
        Err(failure) => return Err(failure),
    };
    let suspension = if kept == 0 { ", and suspends its versioning" } else { "" };
    confirm(&format!("This deletes {what} in {bucket}, except for locked ones{suspension}. Continue?"))
}

/// Asks before the deletion of a bucket aborts its unfinished uploads.
pub(super) async fn confirm_deletion(servers: &ApiServers, bucket: &Bucket) -> Result<(), Failure> {
    let uploads = match count_uploads(servers, bucket).await {
        // The deletion itself reports a missing bucket or access key.
        Ok(0) | Err(Failure::Refused { status: 401 | 403 | 404, .. }) => return Ok(()),
        result => result?,
    };
    // The server refuses to delete a bucket that has versions, and says so.
    let has_version = |listing: Element<'_>| Ok(listing.children(&["Version", "DeleteMarker"]).next().is_some());
    if matches!(
        get_xml(servers, &format!("{PREFIX}{bucket}?versions&max-keys=1&encoding-type=url"), has_version).await,
        Ok(true)
    ) {
        return Ok(());
    }
    confirm(&format!(
        "Deleting {bucket} aborts {}. Continue?",
        counted(uploads, "unfinished upload", "unfinished uploads")
    ))
}

/// Returns `None` if the server does not show the limit to this user.
async fn current_limit(servers: &ApiServers, bucket: &Bucket) -> Result<Option<Retention>, Failure> {
    let response = servers.read(&Request::new(Method::Get, "/buckets")).await?;
    let Ok(body) = list_body(response).await else { return Ok(None) };
    let listed: Value = parse_json(&body)?;
    let row = listed["buckets"].as_array().into_iter().flatten().find(|row| row["name"] == bucket.as_str());
    Ok(match row {
        // The limit is a number, or the word `unlimited`.
        Some(row) => row["old_versions"].to_string().trim_matches('"').parse().ok(),
        // An open server lists all buckets, so this one does not exist, and has no versions.
        None if !servers.has_key() => Some(Retention::Old(0)),
        None => None,
    })
}

async fn count_excess(
    servers: &ApiServers,
    bucket: &Bucket,
    limit: Retention,
    output: Output,
) -> Result<Excess, Failure> {
    let bar = Counting::without_end(output, "counting", "versions");
    let mut excess = Excess::default();
    // The versions of an object are listed together, latest first, and may span pages.
    let mut last_key = String::new();
    let mut later_versions = 0;
    let mut markers = Some(String::new());
    while let Some(query) = markers {
        let target = format!("{PREFIX}{bucket}?versions&encoding-type=url{query}");
        let page = get_xml(servers, &target, |listing| {
            for version in listing.children(&["Version", "DeleteMarker"]) {
                let key = version.decoded_text("Key")?;
                later_versions = if key == last_key { later_versions + 1 } else { 0 };
                last_key = key;
                if !limit.keeps(later_versions)
                    && let Ok(bytes) = version.parse::<u64>("Size")
                {
                    excess.versions += 1;
                    excess.bytes = excess.bytes.saturating_add(bytes);
                }
            }
            next_markers(listing, "NextVersionIdMarker", "version-id-marker")
        });
        markers = page.await?;
        bar.done(excess.versions);
    }
    Ok(excess)
}

async fn count_uploads(servers: &ApiServers, bucket: &Bucket) -> Result<u64, Failure> {
    let mut uploads = 0;
    let mut markers = Some(String::new());
    while let Some(query) = markers {
        let target = format!("{PREFIX}{bucket}?uploads&encoding-type=url{query}");
        let page = get_xml(servers, &target, |listing| {
            listing.children(&["Upload"]).for_each(|_| uploads += 1);
            next_markers(listing, "NextUploadIdMarker", "upload-id-marker")
        });
        markers = page.await?;
    }
    Ok(uploads)
}

/// Returns the query parameters for the next page of a listing, or `None` after the last page.
fn next_markers(listing: Element<'_>, id_element: &str, id_parameter: &str) -> Result<Option<String>, Failure> {
    if listing.optional_text("IsTruncated") != Some("true") {
        return Ok(None);
    }
    let key = escape_for_query(listing.decoded_text("NextKeyMarker")?.as_ref());
    let id = listing.optional_text(id_element).filter(|id| !id.is_empty());
    let id = id.map(|id| format!("&{id_parameter}={}", escape_for_query(id.as_ref()))).unwrap_or_default();
    Ok(Some(format!("&key-marker={key}{id}")))
}
