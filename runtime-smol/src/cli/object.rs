//! Turns an object name from the command line into request targets.
//!
//! A name like `s3://BUCKET/KEY` normally uses the S3 API. Any other name uses the HTTP API, and is only for a store without
//! a catalog.

pub(super) mod bare_name;

use lode_core::object::{Bucket, ObjectPath};
use lode_core::routes::s3_passage::PREFIX;

use super::api_servers::ApiServers;
use crate::startup::args::{NameArgs, VersionArg};
use crate::startup::failure::Failure;
use crate::startup::name::{UrlName, escape_for_query, for_people, object_name};
use crate::startup::s3_url::S3Url;

/// An object that the user has named.
#[derive(Debug)]
pub(super) struct Object {
    pub(super) place: Place,
    /// The name as the user gave it.
    given_name: String,
}

/// The API through which an object is reached, and its name there.
#[derive(Debug)]
pub(super) enum Place {
    Http(UrlName),
    S3(ObjectPath),
}

impl Object {
    /// Parses the name, and chooses the API for it.
    ///
    /// # Errors
    /// If no object can have this name, or if it lacks the bucket in a store that has buckets.
    pub(super) async fn parse(args: &NameArgs, servers: &ApiServers) -> Result<Self, Failure> {
        let typed = args.name.as_os_str();
        let is_escaped = args.raw_name;
        let Some(S3Url { bucket, key }) = S3Url::parse(typed, is_escaped)? else {
            let name = object_name(typed, is_escaped)?;
            bare_name::check(servers, typed).await?;
            return Ok(Self { given_name: name.told().to_owned(), place: Place::Http(name) });
        };
        let given_name = typed.to_string_lossy().into_owned();
        let bucket = match bucket {
            Some(bucket) if !key.is_empty() => bucket,
            Some(_) | None => {
                return Err(Failure::Usage(format!(
                    "{given_name} has no object key: write s3://BUCKET/KEY; `lode ls {given_name}` shows what is there"
                )));
            }
        };
        let place = if uses_http_api(&bucket, servers) {
            Place::Http(object_name(key.as_ref(), false)?)
        } else {
            let key = key.parse().map_err(|error| Failure::Usage(format!("invalid object key: {error}")))?;
            Place::S3(ObjectPath { bucket, key })
        };
        Ok(Self { place, given_name })
    }

    /// An object that is reached through the S3 API.
    pub(super) fn in_bucket(path: ObjectPath) -> Self {
        Self { given_name: format!("s3://{}/{}", path.bucket, path.key), place: Place::S3(path) }
    }

    /// The name as the user gave it, for JSON.
    pub(super) fn given_name(&self) -> &str {
        &self.given_name
    }

    /// The name as the user gave it, for messages.
    pub(super) fn for_people(&self) -> String {
        for_people(&self.given_name)
    }

    pub(super) const fn uses_s3_api(&self) -> bool {
        matches!(self.place, Place::S3(_))
    }

    /// Returns the path and query of a request for the object, or for one version of it.
    ///
    /// # Errors
    /// If the version is not a number, although the object is reached through the HTTP API.
    pub(super) fn target(&self, version: Option<&VersionArg>) -> Result<String, Failure> {
        Ok(match (&self.place, version) {
            (Place::Http(name), None) => format!("/objects/{name}"),
            (Place::Http(name), Some(VersionArg::Number(number))) => format!("/objects/{name}?version={number}"),
            (Place::Http(_), Some(VersionArg::Id(_))) => {
                return Err(Failure::Usage(
                    "--version must be a number for this object: see `lode versions`".to_owned(),
                ));
            }
            (Place::S3(path), None) => s3_target(path),
            (Place::S3(path), Some(version)) => {
                format!("{}?versionId={}", s3_target(path), escape_for_query(version.to_string().as_ref()))
            }
        })
    }
}

/// Returns the path of an S3 request for this object.
pub(super) fn s3_target(path: &ObjectPath) -> String {
    format!("{PREFIX}{}", path.to_url_path())
}

/// Whether `s3://BUCKET` is reached through the HTTP API after all. The S3 API needs an access key, but the HTTP API may serve the
/// bucket `objects` without one.
pub(super) fn uses_http_api(bucket: &Bucket, servers: &ApiServers) -> bool {
    *bucket == Bucket::objects() && !servers.has_key()
}
