//! The object that a command is about, and the targets of requests for it.

use std::ffi::OsStr;

use lode_core::object::{Bucket, ObjectPath};
use lode_core::routes::s3_passage::PREFIX;

use super::api_servers::ApiServers;
use crate::startup::args::{NameArgs, VersionArg};
use crate::startup::failure::Failure;
use crate::startup::name::{UrlName, escape_for_query, for_people, object_name};
use crate::startup::s3_url::S3Url;

/// An object, and the interface through which it is reached.
#[derive(Debug)]
pub(super) struct Object {
    pub(super) place: Place,
    told: String,
}

#[derive(Debug)]
pub(super) enum Place {
    Plain(UrlName),
    S3(ObjectPath),
}

impl Object {
    /// The object with this name.
    ///
    /// # Errors
    /// If no object can have it.
    pub(super) fn named(args: &NameArgs, servers: &ApiServers) -> Result<Self, Failure> {
        Self::of(&args.name, args.raw_name, servers)
    }

    /// Like [`named`](Self::named). With `is_escaped`, the name is percent-encoded.
    pub(super) fn of(typed: &OsStr, is_escaped: bool, servers: &ApiServers) -> Result<Self, Failure> {
        let Some(S3Url { bucket, key }) = S3Url::parse(typed, is_escaped)? else {
            let name = object_name(typed, is_escaped)?;
            return Ok(Self { told: name.told().to_owned(), place: Place::Plain(name) });
        };
        let told = typed.to_string_lossy().into_owned();
        let Some(bucket) = bucket.filter(|_| !key.is_empty()) else {
            return Err(Failure::Usage(format!(
                "{told} has no object key: write s3://BUCKET/KEY; `lode ls {told}` shows what is there"
            )));
        };
        let place = if is_plain(&bucket, servers) {
            Place::Plain(object_name(key.as_ref(), false)?)
        } else {
            let key = key.parse().map_err(|error| Failure::Usage(format!("invalid object key: {error}")))?;
            Place::S3(ObjectPath { bucket, key })
        };
        Ok(Self { place, told })
    }

    /// The name as the user gave it, for JSON.
    pub(super) fn told(&self) -> &str {
        &self.told
    }

    /// The name as the user gave it, for messages.
    pub(super) fn for_people(&self) -> String {
        for_people(&self.told)
    }

    /// The name with its bucket, for messages. Users may mistake the start of a name without `s3://` for a bucket.
    pub(super) fn with_bucket(&self) -> String {
        match &self.place {
            Place::Plain(name) => format!("s3://objects/{}", for_people(name.told())),
            Place::S3(_) => self.for_people(),
        }
    }

    pub(super) const fn is_of_s3(&self) -> bool {
        matches!(self.place, Place::S3(_))
    }

    /// The target of a request for the object, or for one version of it.
    ///
    /// # Errors
    /// If it can have no such version.
    pub(super) fn target(&self, version: Option<&VersionArg>) -> Result<String, Failure> {
        Ok(match (&self.place, version) {
            (Place::Plain(name), None) => format!("/objects/{name}"),
            (Place::Plain(name), Some(VersionArg::Number(number))) => format!("/objects/{name}?version={number}"),
            (Place::Plain(_), Some(VersionArg::Id(_))) => {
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

/// The target of an S3 request for this object.
pub(super) fn s3_target(path: &ObjectPath) -> String {
    format!("{PREFIX}{}", path.to_url_path())
}

/// Whether `s3://BUCKET` is reached under plain names. S3 needs a key, and an open plain interface serves the bucket
/// `objects` without one.
pub(super) fn is_plain(bucket: &Bucket, servers: &ApiServers) -> bool {
    *bucket == Bucket::objects() && !servers.has_key()
}
