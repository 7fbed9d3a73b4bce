//! Parses requests about versions.

use lode_core::api_server::messages::versions::{NewVersion, VersionOperation};
use lode_core::catalog::interface::{ListRequest, Request};
use lode_core::cluster::locate::Collect;
use lode_core::http::conditions::Conditions;
use lode_core::object::{ContentType, Metadata, MetadataError, ObjectPath, Properties, Version};
use lode_core::routes::versions::{VersionResource, VersionsPage};

use crate::http::server::Exchange;
use crate::node::reply::Misunderstood;
use crate::node::request;
use crate::node::request::ObjectMethod;

/// Prefix of the headers that are stored as the object's metadata.
const METADATA_PREFIX: &str = "x-lode-meta-";

/// Parses a request about objects or versions.
///
/// # Errors
/// If the request is invalid.
pub(in super::super) fn parse(exchange: &Exchange) -> Result<VersionOperation, Misunderstood> {
    match VersionResource::parse(exchange.target().as_bytes())? {
        Some(VersionResource::Object { path, version }) => object(exchange, path, version),
        Some(VersionResource::Locate { path, all }) => {
            let collect = if all { Collect::All } else { Collect::First };
            Ok(VersionOperation::Locate { path, collect })
        }
        Some(VersionResource::Versions { path }) => {
            let page = VersionsPage::of_target(exchange.target().as_bytes())?;
            Ok(VersionOperation::ask_catalog(page.catalog_request(path)))
        }
        Some(VersionResource::List(query)) => {
            Ok(VersionOperation::ask_catalog(Request::List(ListRequest::TaggedObjects(query))))
        }
        Some(
            VersionResource::Buckets
            | VersionResource::BucketSizes
            | VersionResource::Bucket { .. }
            | VersionResource::BucketAccess { .. }
            | VersionResource::BucketQuota { .. },
        )
        | None => Err(Misunderstood::Path),
    }
}

fn object(exchange: &Exchange, path: ObjectPath, version: Option<Version>) -> Result<VersionOperation, Misunderstood> {
    match (request::catalogued_object_method(exchange)?, version) {
        (ObjectMethod::Read, version) => {
            Ok(VersionOperation::Get { path, version, selection: request::catalogued_selection(exchange)? })
        }
        (ObjectMethod::Put, None) => new_version(exchange, path).map(VersionOperation::Put),
        (ObjectMethod::Put, Some(_)) => Err(Misunderstood::PutOfVersion),
        (ObjectMethod::Delete, None) => {
            Ok(VersionOperation::Delete { path, conditions: conditions_of_write(exchange)? })
        }
        (ObjectMethod::Delete, Some(version)) => {
            request::unconditional(exchange)?;
            Ok(VersionOperation::Remove { path, version })
        }
    }
}

fn conditions_of_write(exchange: &Exchange) -> Result<Conditions, Misunderstood> {
    let conditions = Conditions::from_headers(request::headers(exchange))?;
    conditions.check_for_write()?;
    Ok(conditions)
}

fn new_version(exchange: &Exchange, path: ObjectPath) -> Result<NewVersion, Misunderstood> {
    let mut metadata = Metadata::default();
    for (name, value) in request::headers(exchange) {
        if let Some(name) = name.strip_prefix(METADATA_PREFIX) {
            metadata.insert(name, value)?;
        }
    }
    let ascii = request::headers(exchange).map(|(name, value)| (name, value.as_bytes()));
    let metadata = metadata.with_properties(Properties::from_headers(ascii.chain(exchange.headers_beyond_ascii()))?);
    if exchange.headers_beyond_ascii().any(|(name, _)| name == "content-type") {
        return Err(MetadataError::ContentType.into());
    }
    let content_type = exchange.header("content-type").map(str::parse::<ContentType>).transpose()?;
    let conditions = conditions_of_write(exchange)?;
    Ok(NewVersion { path, declared_bytes: exchange.body_bytes(), conditions, content_type, metadata })
}
