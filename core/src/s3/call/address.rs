//! Finds the bucket and the object that a request names in its host or its path.

use alloc::string::{String, ToString as _};

use crate::object::{Bucket, BucketError, Key, KeyError, ObjectPath};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::request::{Part, RequestHead, decode};

/// The target of a request.
#[derive(Debug)]
pub(super) enum Address {
    Service,
    Bucket(Bucket),
    Object(ObjectPath),
}

impl Address {
    pub(super) fn read(head: &RequestHead<'_>, domains: &[&str]) -> Result<Self, S3Error> {
        let Some(path) = head.path().strip_prefix(b"/") else { return Err(ErrorCode::InvalidURI.into()) };
        if let Some(name) = bucket_of_host(head, domains)? {
            return Self::within(bucket(&name)?, path);
        }
        if path.is_empty() {
            return Ok(Self::Service);
        }
        let name_bytes = path.iter().position(|&byte| byte == b'/').unwrap_or(path.len());
        let (name, rest) = path.split_at(name_bytes);
        Self::within(bucket(&decode(name, Part::Path)?)?, rest.get(1..).unwrap_or_default())
    }

    fn within(bucket: Bucket, key: &[u8]) -> Result<Self, S3Error> {
        if key.is_empty() {
            return Ok(Self::Bucket(bucket));
        }
        let key = key_of(&decode(key, Part::Path)?)?;
        Ok(Self::Object(ObjectPath { bucket, key }))
    }
}

/// Parses a key. An invalid key gives an S3 error.
pub(in crate::s3) fn key_of(text: &str) -> Result<Key, S3Error> {
    text.parse().map_err(|error: KeyError| {
        let message = error.to_string();
        match error {
            KeyError::TooLong { bytes } => S3Error::new(ErrorCode::KeyTooLongError)
                .with("Size", bytes.to_string())
                .with("MaxSizeAllowed", crate::object::MAX_KEY_BYTES.to_string()),
            KeyError::Empty | KeyError::NotText { .. } | KeyError::Nul { .. } => S3Error::argument("Key", "", message),
        }
    })
}

pub(super) fn bucket(name: &str) -> Result<Bucket, S3Error> {
    name.parse().map_err(|error: BucketError| {
        let name: String = name.chars().take(200).collect();
        S3Error::new(ErrorCode::InvalidBucketName).with_message(error.to_string()).with("BucketName", name)
    })
}

/// The part of the host before one of our domains, if there is one.
pub(in crate::s3) fn bucket_of_host(head: &RequestHead<'_>, domains: &[&str]) -> Result<Option<String>, S3Error> {
    if domains.is_empty() {
        return Ok(None);
    }
    let Some(host) = head.header("host")? else { return Ok(None) };
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        Some(_) | None => host,
    };
    let name = name.trim_end_matches('.').to_ascii_lowercase();
    // With both `example.org` and `s3.example.org`, the latter must not be parsed as a bucket named `s3`.
    let longest =
        domains.iter().filter(|domain| is_below(&name, domain) || name == **domain).max_by_key(|domain| domain.len());
    Ok(longest.and_then(|domain| name.strip_suffix(domain)?.strip_suffix('.')).map(String::from))
}

fn is_below(name: &str, domain: &str) -> bool {
    name.strip_suffix(domain).is_some_and(|bucket| bucket.len() > 1 && bucket.ends_with('.'))
}
