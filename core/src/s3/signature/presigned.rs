//! Presigned URLs. The signature is in the query, so that someone without a key can use the URL for a while.

use alloc::borrow::Cow;
use alloc::string::ToString as _;
use core::time::Duration;

use super::authorization::{Credential, check_algorithm};
use super::key::Service;
use super::payload::PayloadText;
use super::version4::{Place, Version4};
use super::{Claim, MAX_EXPIRY, MAX_SKEW, Signature};
use crate::base::time::WallTime;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::request::{Part, RequestHead, decode};
use crate::s3::time::{XmlTime, read_stamp, stamp};

/// The query parameters of a presigned URL.
#[derive(Debug, Default)]
pub(super) struct Parameters<'a> {
    algorithm: Option<Cow<'a, str>>,
    credential: Option<Cow<'a, str>>,
    date: Option<Cow<'a, str>>,
    expires: Option<Cow<'a, str>>,
    signed_headers: Option<Cow<'a, str>>,
    signature: Option<Cow<'a, str>>,
    payload: Option<Cow<'a, str>>,
}

impl<'a> Parameters<'a> {
    /// Reads the parameters; `None` if the query has no signature.
    pub(super) fn read(head: &RequestHead<'a>) -> Result<Option<Self>, S3Error> {
        let (mut found, mut is_presigned) = (Self::default(), false);
        for (name, value) in head.raw_parameters() {
            let Some((start, rest)) = name.split_at_checked(6) else { continue };
            if !start.eq_ignore_ascii_case(b"x-amz-") {
                continue;
            }
            let slot = match rest.to_ascii_lowercase().as_slice() {
                b"algorithm" => &mut found.algorithm,
                b"credential" => &mut found.credential,
                b"date" => &mut found.date,
                b"expires" => &mut found.expires,
                b"signedheaders" => &mut found.signed_headers,
                b"signature" => &mut found.signature,
                b"content-sha256" => &mut found.payload,
                _ => continue,
            };
            is_presigned = true;
            if slot.replace(decode(value, Part::Query)?).is_some() {
                return Err(malformed("A parameter of the signature is given twice."));
            }
        }
        Ok(is_presigned.then_some(found))
    }

    pub(super) fn claim(self, head: &RequestHead<'a>, now: WallTime) -> Result<Claim<'a>, S3Error> {
        let (Some(algorithm), Some(credential), Some(date), Some(expires), Some(signed_headers), Some(signature)) =
            (self.algorithm, self.credential, self.date, self.expires, self.signed_headers, self.signature)
        else {
            return Err(malformed(
                "Query-string authentication version 4 requires the X-Amz-Algorithm, X-Amz-Credential, X-Amz-Signature, \
                 X-Amz-Date, X-Amz-SignedHeaders, and X-Amz-Expires parameters.",
            ));
        };
        check_algorithm(&algorithm)?;
        let signed_at =
            read_stamp(&date).ok_or_else(|| malformed("X-Amz-Date must be in the form YYYYMMDDTHHMMSSZ."))?;
        check_expiry(signed_at, &expires, now)?;
        let stamp = stamp(signed_at);
        let Credential { access_key, scope } = Credential::read(&credential, &stamp, Service::S3).map_err(malformed)?;
        let signature = crate::base::hex::read(&signature)
            .ok_or_else(|| malformed("X-Amz-Signature must be 64 hexadecimal digits."))?;
        let (signed_payload, payload) = payload(head, self.payload.as_deref(), &signed_headers)?;
        let access_key = Cow::Owned(access_key.to_string());
        let signature = Version4 { stamp, signed_headers, signature, payload: signed_payload, place: Place::Query };
        Ok(Claim { access_key, scope, payload, signature: Signature::V4(signature) })
    }
}

/// Returns the body description that was signed and the one from the request. The latter may be more specific but must
/// not contradict the former.
fn payload(
    head: &RequestHead<'_>,
    parameter: Option<&str>,
    signed_headers: &str,
) -> Result<(PayloadText, PayloadText), S3Error> {
    let header = head.header("x-amz-content-sha256")?;
    let is_header_signed = signed_headers.split(';').any(|name| name == "x-amz-content-sha256");
    let signed =
        parameter.or(header.filter(|_| is_header_signed)).map_or(Ok(PayloadText::Unsigned), PayloadText::read)?;
    let sent = header.map_or(Ok(signed), PayloadText::read)?;
    if signed == sent || signed == PayloadText::Unsigned {
        Ok((signed, sent))
    } else {
        Err(S3Error::from(ErrorCode::XAmzContentSHA256Mismatch))
    }
}

fn check_expiry(signed_at: WallTime, expires: &str, now: WallTime) -> Result<(), S3Error> {
    // S3 calls these malformed. To most other stores, and to the tests that they share, they are links that cannot be used.
    if expires.strip_prefix('-').is_some_and(|rest| rest.parse::<u64>().is_ok()) {
        return Err(S3Error::new(ErrorCode::AccessDenied).with_message("Request has expired"));
    }
    let seconds = expires.parse::<u64>().ok().filter(|_| expires.bytes().all(|byte| byte.is_ascii_digit()));
    let ttl = seconds.map(Duration::from_secs).ok_or_else(|| malformed("X-Amz-Expires should be a number"))?;
    if ttl > MAX_EXPIRY {
        return Err(malformed("X-Amz-Expires must be less than a week (in seconds); that is, at most 604800."));
    }
    let message = if signed_at > now + MAX_SKEW {
        "Request is not valid yet"
    } else if now >= signed_at + ttl {
        "Request has expired"
    } else {
        return Ok(());
    };
    Err(S3Error::new(ErrorCode::AccessDenied)
        .with_message(message)
        .with("X-Amz-Expires", expires.to_string())
        .with("Expires", XmlTime(signed_at + ttl).to_string())
        .with("ServerTime", XmlTime(now).to_string()))
}

fn malformed(message: &'static str) -> S3Error {
    S3Error::new(ErrorCode::AuthorizationQueryParametersError).with_message(message)
}
