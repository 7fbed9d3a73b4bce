//! Signatures of version 2. boto3 creates presigned URLs with them by default, and older programs sign all their requests
//! so. The signature is an HMAC-SHA1 with the secret key itself. It covers the method, some headers, the path, and the
//! parameters that select a sub-resource or change response headers.

use alloc::borrow::Cow;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::authorization::signed_at;
use super::payload::PayloadText;
use super::version4::Place;
use super::{Claim, Scope, Signature, SigningKey, altered, canonical, check_skew};
use crate::base::time::WallTime;
use crate::s3::call::bucket_of_host;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::request::{Part, RequestHead, decode};
use crate::s3::time::XmlTime;

#[derive(Debug, Clone)]
pub(super) struct Version2 {
    signature: String,
    /// The line of the signed text with the time: the expiry of a URL in seconds, or the header `Date`.
    time: String,
    pub(super) place: Place,
    /// The bucket, if the request has it in its host. The signed text always has it in the path.
    bucket_in_host: Option<String>,
}

/// Parameters that the signature covers.
const SIGNED: &[&str] = &[
    "accelerate",
    "acl",
    "analytics",
    "cors",
    "defaultObjectAcl",
    "delete",
    "inventory",
    "lifecycle",
    "location",
    "logging",
    "metrics",
    "notification",
    "object-lock",
    "partNumber",
    "policy",
    "replication",
    "requestPayment",
    "response-cache-control",
    "response-content-disposition",
    "response-content-encoding",
    "response-content-language",
    "response-content-type",
    "response-expires",
    "restore",
    "select",
    "select-type",
    "storageClass",
    "tagging",
    "torrent",
    "uploadId",
    "uploads",
    "versionId",
    "versioning",
    "versions",
    "website",
];

/// Parameters that need not be signed. They only select what a listing includes, or belong to the signature. Any other
/// unsigned parameter could change the meaning of the request.
const UNSIGNED: &[&str] = &[
    "AWSAccessKeyId",
    "Expires",
    "Signature",
    "continuation-token",
    "delimiter",
    "encoding-type",
    "fetch-owner",
    "key-marker",
    "list-type",
    "marker",
    "max-keys",
    "max-parts",
    "max-uploads",
    "metadata",
    "part-number-marker",
    "prefix",
    "start-after",
    "upload-id-marker",
    "version-id-marker",
    "withUpdatedAt",
    "x-id",
];

impl Version2 {
    /// Reads the claim of a header `Authorization: AWS KEY:SIGNATURE`. `credential` is the text after the space.
    pub(super) fn of_header<'a>(
        head: &RequestHead<'a>,
        credential: &'a str,
        domains: &[&str],
        now: WallTime,
    ) -> Result<Claim<'a>, S3Error> {
        let Some((access_key, signature)) = credential.rsplit_once(':') else {
            let message = "The header Authorization must be AWS KEY:SIGNATURE.";
            return Err(S3Error::new(ErrorCode::InvalidArgument).with_message(message));
        };
        check_skew(signed_at(head)?, now)?;
        // `x-amz-date` replaces `Date`, and is signed with the other headers of its kind.
        let date = if head.header("x-amz-date")?.is_some() { None } else { head.header("date")? };
        let signature = Self {
            signature: signature.into(),
            time: date.unwrap_or_default().into(),
            place: Place::Header,
            bucket_in_host: bucket_of_host(head, domains)?,
        };
        Ok(signature.claim(access_key.into()))
    }

    /// Reads the claim of a presigned URL; `None` if the query has no such signature.
    pub(super) fn of_query<'a>(
        head: &RequestHead<'a>,
        domains: &[&str],
        now: WallTime,
    ) -> Result<Option<Claim<'a>>, S3Error> {
        if !head.raw_parameters().any(|(name, _)| name == b"AWSAccessKeyId") {
            return Ok(None);
        }
        let one = |wanted: &'static str| {
            let mut values = head.raw_parameters().filter(|(name, _)| *name == wanted.as_bytes());
            match (values.next(), values.next()) {
                (Some((_, value)), None) => decode(value, Part::Query),
                (None, _) | (_, Some(_)) => Err(denied(
                    "Query-string authentication requires the Signature, Expires and AWSAccessKeyId parameters, each once",
                )),
            }
        };
        let (access_key, signature, expires) = (one("AWSAccessKeyId")?, one("Signature")?, one("Expires")?);
        let second = expires.parse::<u64>().map_err(|_| denied("Invalid date (should be seconds since epoch)"))?;
        let end = WallTime::from_millis(second.saturating_mul(1000));
        if now >= end {
            let error = denied("Request has expired").with("Expires", XmlTime(end).to_string());
            return Err(error.with("ServerTime", XmlTime(now).to_string()));
        }
        let signature = Self {
            signature: signature.into_owned(),
            time: expires.into_owned(),
            place: Place::Query,
            bucket_in_host: bucket_of_host(head, domains)?,
        };
        Ok(Some(signature.claim(access_key)))
    }

    const fn claim(self, access_key: Cow<'_, str>) -> Claim<'_> {
        Claim { access_key, scope: Scope::VERSION_2, payload: PayloadText::Unsigned, signature: Signature::V2(self) }
    }

    fn covers(&self, head: &RequestHead<'_>, key: &SigningKey) -> Result<bool, S3Error> {
        let path = String::from_utf8_lossy(head.path());
        let is_signed =
            |path: &str| self.string_to_sign(head, path).map(|text| key.verify_text(text.as_bytes(), &self.signature));
        // boto3 sends `/bucket` and signs `/bucket/`. Both mean the bucket.
        let is_bucket = self.bucket_in_host.is_none() && path.len() > 1 && path.rfind('/') == Some(0);
        Ok(is_signed(&path)? || (is_bucket && is_signed(&alloc::format!("{path}/"))?))
    }

    pub(super) fn verify(&self, head: &RequestHead<'_>, access_key: &str, key: &SigningKey) -> Result<(), S3Error> {
        if self.covers(head, key)? {
            return Ok(());
        }
        let shown = RequestHead { headers: &canonical::without_secrets(head), ..*head };
        let message = "The signature does not match the request. It covers the method, the path and the headers Content-Type, \
                       Content-MD5 and x-amz-*: send exactly those that were signed. If they are the same, check \
                       the secret key, or sign with version 4: clients differ in which parameters they sign with version 2.";
        let error = S3Error::new(ErrorCode::SignatureDoesNotMatch)
            .with_message(message)
            .with("AWSAccessKeyId", access_key.to_string())
            .with("StringToSign", self.string_to_sign(&shown, &String::from_utf8_lossy(head.path()))?);
        let covers = |head: &RequestHead<'_>| self.covers(head, key).unwrap_or(false);
        Err(altered::explain(error, head, "content-md5;content-type;x-amz-*", covers))
    }

    fn string_to_sign(&self, head: &RequestHead<'_>, path: &str) -> Result<String, S3Error> {
        // The query may contain these headers as parameters.
        let md5 = head.field("content-md5")?.unwrap_or_default();
        let content_type = head.field("content-type")?.unwrap_or_default();
        // With a line break in it, one parameter could imitate several signed values.
        let has_control = |value: &str| value.chars().any(char::is_control);
        let mut is_sound = !has_control(&md5) && !has_control(&content_type);
        let mut text = [head.method, &md5, &content_type, &self.time, ""].join("\n");
        for name in head.names_with("x-amz-") {
            let sent: Vec<_> = head.values(&name).map(String::from_utf8_lossy).collect();
            let value = match sent.is_empty() {
                true => head.parameter(&name)?.unwrap_or_default(),
                false => Cow::Owned(sent.join(",")),
            };
            is_sound &= !has_control(&value) && !has_control(&name) && !name.contains(':');
            text.extend([&name, ":", value.trim(), "\n"]);
        }
        if !is_sound {
            return Err(denied("A signed value contains a control character."));
        }
        if let Some(bucket) = &self.bucket_in_host {
            text.extend(["/", bucket]);
        }
        text.push_str(path);
        let mut signed = Vec::new();
        for (name, value) in head.raw_parameters() {
            let (raw_name, has_value) = (decode(name, Part::Query)?, !value.is_empty());
            let Some(name) = SIGNED.iter().find(|signed| **signed == raw_name) else {
                let repeats_header = raw_name.starts_with("x-amz-") && head.values(&raw_name).next().is_some();
                let is_header = self.place == Place::Query && (repeats_header || stands_for_header(&raw_name));
                if is_header || UNSIGNED.contains(&&*raw_name) {
                    continue;
                }
                return Err(uncovered(&raw_name));
            };
            let value = has_value.then(|| decode(value, Part::Query)).transpose()?;
            if value.as_deref().is_some_and(hides_parameter) {
                return Err(uncovered(name));
            }
            signed.push((*name, value));
        }
        signed.sort_unstable();
        for (number, (name, value)) in signed.iter().enumerate() {
            text.extend([if number == 0 { "?" } else { "&" }, name]);
            if let Some(value) = value {
                text.extend(["=", value]);
            }
        }
        Ok(text)
    }
}

/// Whether this parameter of a presigned URL stands for a signed header, and has the same effect.
fn stands_for_header(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let is_only_header = name == "x-amz-content-sha256" || name.starts_with("x-amz-copy-source-if-");
    ["content-md5", "content-type"].contains(&&*name) || (name.starts_with("x-amz-") && !is_only_header)
}

/// Whether a value reads in the signed text as if another parameter followed it.
fn hides_parameter(value: &str) -> bool {
    value.split('&').skip(1).any(|rest| rest.split('=').next().is_some_and(|name| SIGNED.contains(&name)))
}

fn uncovered(parameter: &str) -> S3Error {
    let message = alloc::format!(
        "Signatures of version 2 do not cover the parameter {parameter:.80}. Sign with AWS4-HMAC-SHA256."
    );
    S3Error::new(ErrorCode::AccessDenied).with_message(message)
}

fn denied(message: &'static str) -> S3Error {
    S3Error::new(ErrorCode::AccessDenied).with_message(message)
}
