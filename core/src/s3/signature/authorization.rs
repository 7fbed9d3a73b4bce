//! The `Authorization` header, and what it shares with presigned URLs.

use alloc::borrow::Cow;
use alloc::string::String;

use super::key::Service;
use super::payload::PayloadText;
use super::version4::{ALGORITHM, Place, Version4};
use super::{Claim, Scope, Signature, check_skew};
use crate::base::time::WallTime;
use crate::http::conditions::date;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::request::RequestHead;
use crate::s3::time::{read_stamp, stamp};

/// Parses the header value after the algorithm name: `Credential`, `SignedHeaders` and `Signature`, separated by
/// commas. `of_sts` is the hash of the body of a request to STS.
pub(super) fn read<'a>(
    head: &RequestHead<'a>,
    value: &'a str,
    of_sts: Option<PayloadText>,
    now: WallTime,
) -> Result<Claim<'a>, S3Error> {
    let (algorithm, fields) = value.split_once([' ', '\t']).unwrap_or((value, ""));
    check_algorithm(algorithm)?;
    let (mut credential, mut signed_headers, mut signature) = (None, None, None);
    for field in fields.split(',').map(str::trim).filter(|field| !field.is_empty()) {
        let (name, value) = field.split_once('=').ok_or_else(|| malformed("each field must be NAME=VALUE"))?;
        let slot = match name {
            "Credential" => &mut credential,
            "SignedHeaders" => &mut signed_headers,
            "Signature" => &mut signature,
            _ => return Err(malformed("the only fields are Credential, SignedHeaders and Signature")),
        };
        if slot.replace(value).is_some() {
            return Err(malformed("a field is given twice"));
        }
    }
    let (Some(credential), Some(signed_headers), Some(signature)) = (credential, signed_headers, signature) else {
        return Err(malformed("Credential, SignedHeaders and Signature are all required"));
    };
    let signed_at = signed_at(head)?;
    check_skew(signed_at, now)?;
    let stamp = stamp(signed_at);
    let service = if of_sts.is_some() { Service::Sts } else { Service::S3 };
    let Credential { access_key, scope } = Credential::read(credential, &stamp, service).map_err(malformed)?;
    let payload = match (of_sts, head.header("x-amz-content-sha256")?) {
        (Some(payload), _) => payload,
        (None, Some(payload)) => PayloadText::read(payload)?,
        (None, None) => {
            let message = "Missing required header for this request: x-amz-content-sha256";
            return Err(S3Error::new(ErrorCode::InvalidRequest).with_message(message));
        }
    };
    let signature =
        crate::base::hex::read(signature).ok_or_else(|| malformed("the signature must be 64 hexadecimal digits"))?;
    let signed_headers = Cow::Borrowed(signed_headers);
    let signature = Version4 { stamp, signed_headers, signature, payload, place: Place::Header };
    Ok(Claim { access_key: Cow::Borrowed(access_key), scope, payload, signature: Signature::V4(signature) })
}

/// The format is `KEY/DAY/REGION/s3/aws4_request`.
pub(super) struct Credential<'a> {
    pub(super) access_key: &'a str,
    pub(super) scope: Scope,
}

impl<'a> Credential<'a> {
    /// Parses a credential. The error describes what is wrong with it.
    pub(super) fn read(text: &'a str, stamp: &[u8; 16], expected: Service) -> Result<Self, &'static str> {
        let mut parts = text.rsplitn(5, '/');
        let (Some("aws4_request"), Some(service), Some(region), Some(day), Some(access_key)) =
            (parts.next(), parts.next(), parts.next(), parts.next(), parts.next())
        else {
            return Err("the credential must be KEY/YYYYMMDD/REGION/s3/aws4_request");
        };
        if access_key.is_empty() || access_key.len() > 128 || region.len() > 64 {
            return Err("the access key or the region is empty or too long");
        }
        if service != expected.as_str() {
            return Err(match expected {
                Service::S3 => "incorrect service. This endpoint belongs to \"s3\"",
                Service::Sts => "incorrect service. This call belongs to \"sts\"",
            });
        }
        match day.as_bytes().first_chunk() {
            Some(first) if first.len() == day.len() && stamp.starts_with(first) => {
                Ok(Self { access_key, scope: Scope::new(*first, region).with_service(expected) })
            }
            Some(_) | None => Err("the day of the credential must be that of the request"),
        }
    }
}

/// Distinguishes unsupported versions of AWS signatures from unknown algorithms.
pub(super) fn check_algorithm(algorithm: &str) -> Result<(), S3Error> {
    if algorithm == ALGORITHM {
        return Ok(());
    }
    Err(if algorithm.starts_with("AWS") {
        unsupported()
    } else {
        S3Error::argument("Authorization", algorithm, "Unsupported Authorization Type")
    })
}

fn unsupported() -> S3Error {
    let message = "The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256.";
    S3Error::new(ErrorCode::InvalidRequest).with_message(message)
}

/// When a request with the header `Authorization` was signed.
pub(super) fn signed_at(head: &RequestHead<'_>) -> Result<WallTime, S3Error> {
    let time = match head.header("x-amz-date")? {
        Some(text) => read_stamp(text).or_else(|| date::read(text)),
        None => head.header("date")?.and_then(|text| date::read(text).or_else(|| read_stamp(text))),
    };
    // Dates before 1970 are read as its first second.
    time.filter(|time| *time > WallTime::EPOCH).ok_or_else(|| {
        let message = "AWS authentication requires a valid Date or x-amz-date header";
        S3Error::new(ErrorCode::AccessDenied).with_message(message)
    })
}

fn malformed(what: &'static str) -> S3Error {
    let message: String = alloc::format!("The authorization header is malformed; {what}.");
    S3Error::new(ErrorCode::AuthorizationHeaderMalformed).with_message(message)
}
