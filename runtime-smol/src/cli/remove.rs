//! `lode rm`: deletes an object, one version of it, or all objects in a folder.

use futures::TryStreamExt as _;
use http_types::Method;
use lode_smol::http::client::{Request, Response};
use serde::Serialize;

use super::api_servers::ApiServers;
use super::cluster::{header, refusal, small_body};
use super::confirm::confirm;
use super::folder::{Folder, Outcome, Tally};
use super::list::ListedObject;
use super::object::{Object, bare_name, s3_target};
use crate::startup::args::{RemoveArgs, VersionArg};
use crate::startup::failure::Failure;
use crate::startup::output::{Output, to_json};
use crate::startup::progress::{Counting, counted, size};

/// What `--json` prints.
#[derive(Serialize)]
struct Report<'a> {
    name: &'a str,
    removed: bool,
}

/// What the DELETE has removed. Removing a delete marker can bring the object back, so the message must tell these apart.
enum Removed<'a> {
    Object,
    Version(&'a VersionArg),
    DeleteMarker(&'a VersionArg),
}

/// Runs the command.
pub(super) async fn run(args: &RemoveArgs, output: Output) -> Result<(), Failure> {
    let servers = ApiServers::new(&args.cluster);
    if args.recursive {
        return remove_folder(&servers, args, output).await;
    }
    let object = Object::parse(&args.name, &servers).await?;
    let target = object.target(args.version.as_ref())?;
    if object.uses_s3_api() {
        require_existing(&servers, &target).await?;
    }
    let response = servers.send(&Request::new(Method::Delete, &target)).await?;
    let removed = Removed::new(args.version.as_ref(), header(&response, "x-amz-delete-marker"));
    small_body(response).await?;
    output.done(&removed.describe(&object.for_people()), &to_json(&Report { name: object.given_name(), removed: true }))
}

async fn remove_folder(servers: &ApiServers, args: &RemoveArgs, output: Output) -> Result<(), Failure> {
    if args.name.raw_name {
        return Err(Failure::Usage("-r does not work with --raw-name".to_owned()));
    }
    bare_name::check(servers, &args.name.name).await?;
    let folder = &Folder::parse(&args.name.name)?;
    let is_empty = || {
        let message = format!("there are no objects in the folder {folder}");
        Failure::Refused { status: 404, code: "not_found".to_owned(), message }
    };
    if !args.yes {
        let bar = Counting::without_end(output, "counting", "objects");
        let mut objects = std::pin::pin!(folder.objects(servers));
        let (mut count, mut bytes) = (0, 0);
        while let Some(object) = objects.try_next().await? {
            count += 1;
            bytes += object.size;
            bar.done(count);
        }
        drop(bar);
        if count == 0 {
            return Err(is_empty());
        }
        confirm(&format!("Delete {} with {} in {folder}?", counted(count, "object", "objects"), size(bytes)))?;
    }
    let jobs = folder.objects(servers).map_ok(|ListedObject { name, size, .. }| async move {
        let deletion = async {
            let target = s3_target(&folder.path_of(&name)?);
            small_body(servers.send(&Request::new(Method::Delete, &target)).await?).await
        };
        let result = deletion.await.map(|_| size);
        Outcome { name, result }
    });
    let tally = Tally::collect(jobs, "deleting", output).await?;
    if tally.objects + tally.failed == 0 { Err(is_empty()) } else { tally.report("removed", output) }
}

impl<'a> Removed<'a> {
    fn new(version: Option<&'a VersionArg>, delete_marker_header: Option<&str>) -> Self {
        match version {
            Some(version) if delete_marker_header == Some("true") => Self::DeleteMarker(version),
            Some(version) => Self::Version(version),
            None => Self::Object,
        }
    }

    fn describe(&self, name: &str) -> String {
        match self {
            Self::Object => format!("removed {name}\n"),
            Self::Version(version) => format!("removed version {version} of {name}\n"),
            Self::DeleteMarker(version) => format!("removed delete marker {version} of {name}\n"),
        }
    }
}

/// Fails if S3 says that there is nothing to delete.
///
/// An S3 DELETE succeeds even if the object does not exist, so a mistyped name would look like a success, and might leave a delete
/// marker. Only a 404 fails this check, so an access key that may delete but not read still works.
async fn require_existing(servers: &ApiServers, target: &str) -> Result<(), Failure> {
    let is_missing = |response: &Response| response.status() == 404;
    if !is_missing(&servers.send(&Request::new(Method::Head, target)).await?) {
        return Ok(());
    }
    // Only the response to a GET says whether the bucket, the object or the version is missing.
    let response = servers.send(&Request::new(Method::Get, target)).await?;
    if is_missing(&response) { Err(refusal(response).await) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_message_names_what_was_removed() {
        let version = VersionArg::Number(2);
        let message = |version, header| Removed::new(version, header).describe("s3://b/k");
        assert_eq!(message(Some(&version), Some("true")), "removed delete marker 2 of s3://b/k\n");
        assert_eq!(message(Some(&version), None), "removed version 2 of s3://b/k\n");
        // Without a version, the request has created the marker.
        assert_eq!(message(None, Some("true")), "removed s3://b/k\n");
    }
}
