//! The text that a signature covers: the request in a canonical form on which client and server agree.

use alloc::string::String;
use alloc::vec::Vec;

use super::altered::seems_proxied;
use super::version4::{Place, Version4};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::origin::ORIGIN;
use crate::s3::request::{Part, RequestHead, canonical};

/// Refuses a request with an unsigned `x-amz-*` header, or with an unsorted list of signed headers.
///
/// In a presigned request, `x-amz-content-sha256` need not be signed: its value was unknown when the URL was created,
/// and the user of the URL chooses the body anyway. `x-amz-user-agent` has no effect.
pub(super) fn check_signed_headers(head: &RequestHead<'_>, signature: &Version4<'_>) -> Result<(), S3Error> {
    let (mut signed_amz, mut before, mut has_host) = (0, "", false);
    for name in signature.signed_headers.split(';') {
        let sent = head.headers.iter().filter(|(sent, _)| sent.eq_ignore_ascii_case(name)).count();
        if sent == 0 && !name.is_empty() {
            let name: String = name.chars().take(100).collect();
            let cause = match (seems_proxied(head), name.contains('_')) {
                (false, _) => "",
                (true, true) => {
                    " A proxy may have dropped it because of its underscore (nginx: ignore_invalid_headers off)."
                }
                (true, false) => " A proxy may have dropped it, as those with a cache do with Range and If-*.",
            };
            let message = alloc::format!(
                "The signature covers the header {name}, which the request does not have. Send it with the value that was \
                 signed.{cause}"
            );
            return Err(S3Error::new(ErrorCode::AccessDenied).with_message(message));
        }
        if sent == 0 || name <= before || name.bytes().any(|byte| byte.is_ascii_uppercase()) {
            let message = "SignedHeaders must list headers of the request: in lower case, in order, and each once.";
            return Err(S3Error::new(ErrorCode::AccessDenied).with_message(message));
        }
        has_host |= name == "host";
        signed_amz += if needs_signature(name, signature.place) { sent } else { 0 };
        before = name;
    }
    let amz = head.headers.iter().filter(|(name, _)| needs_signature(name, signature.place)).count();
    if has_host && amz == signed_amz {
        return Ok(());
    }
    let is_signed = |name: &str| signature.signed_headers.split(';').any(|signed| signed.eq_ignore_ascii_case(name));
    let unsigned = head.headers.iter().map(|(name, _)| *name);
    let unsigned: Vec<&str> =
        unsigned.filter(|name| needs_signature(name, signature.place) && !is_signed(name)).collect();
    let message = "There were headers present in the request which were not signed";
    let cause = if seems_proxied(head) { ". A proxy must not add headers that begin with x-amz-." } else { "" };
    Err(S3Error::new(ErrorCode::AccessDenied)
        .with_message([message, cause].concat())
        .with("HeadersNotSigned", if has_host { unsigned.join(", ") } else { "host".into() }))
}

fn needs_signature(name: &str, place: Place) -> bool {
    (name.get(..6).is_some_and(|start| start.eq_ignore_ascii_case("x-amz-")) || name.eq_ignore_ascii_case(ORIGIN))
        && !(place == Place::Query && name.eq_ignore_ascii_case("x-amz-content-sha256"))
        && !name.eq_ignore_ascii_case("x-amz-user-agent")
}

/// Writes the method, path, query, headers, header names and payload hash, one per line.
pub(super) fn write(
    head: &RequestHead<'_>,
    path: &[u8],
    signature: &Version4<'_>,
    into: &mut impl FnMut(&[u8]),
) -> Result<(), S3Error> {
    write_in(Order::ByValue, head, path, signature, into)
}

/// How the values of a repeated parameter are ordered.
#[derive(Clone, Copy)]
pub(super) enum Order {
    ByValue,
    /// MinIO's client for Go signs them so.
    AsSent,
}

pub(super) fn write_in(
    order: Order,
    head: &RequestHead<'_>,
    path: &[u8],
    signature: &Version4<'_>,
    into: &mut impl FnMut(&[u8]),
) -> Result<(), S3Error> {
    into(head.method.as_bytes());
    into(b"\n");
    into(path);
    into(b"\n");
    write_query(order, head, into)?;
    into(b"\n");
    for name in signature.signed_headers.split(';') {
        into(name.as_bytes());
        for (number, value) in head.values(name).enumerate() {
            into(if number == 0 { b":" } else { b"," });
            write_value(value, into);
        }
        into(b"\n");
    }
    into(b"\n");
    into(signature.signed_headers.as_bytes());
    into(b"\n");
    signature.payload.write(into);
    Ok(())
}

/// The headers as an error may show them: without the keys that clients have sent to encrypt objects with.
pub(super) fn without_secrets<'a>(head: &RequestHead<'a>) -> Vec<(&'a str, &'a [u8])> {
    const ENDS: &str = "-customer-key";
    let is_secret = |name: &str| {
        name.len()
            .checked_sub(ENDS.len())
            .and_then(|from| name.get(from..))
            .is_some_and(|end| end.eq_ignore_ascii_case(ENDS))
    };
    let shown = |&(name, value): &(&'a str, &'a [u8])| (name, if is_secret(name) { "…".as_bytes() } else { value });
    head.headers.iter().map(shown).collect()
}

/// Writes the parameters, sorted by name, without the signature itself.
fn write_query(order: Order, head: &RequestHead<'_>, into: &mut impl FnMut(&[u8])) -> Result<(), S3Error> {
    let signed = head.raw_parameters().filter(|(name, _)| !name.eq_ignore_ascii_case(b"x-amz-signature"));
    let spelled = signed.map(|(name, value)| Ok((canonical(name, Part::Query)?, canonical(value, Part::Query)?)));
    let mut parameters = spelled.collect::<Result<Vec<_>, S3Error>>()?;
    match order {
        Order::ByValue => parameters.sort_unstable(),
        Order::AsSent => parameters.sort_by(|(one, _), (other, _)| one.cmp(other)),
    }
    for (number, (name, value)) in parameters.iter().enumerate() {
        into(if number == 0 { b"" } else { b"&" });
        into(name);
        into(b"=");
        into(value);
    }
    Ok(())
}

/// Each run of white space within a value counts as one space.
fn write_value(value: &[u8], into: &mut impl FnMut(&[u8])) {
    let words = value.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
    for (number, word) in words.enumerate() {
        into(if number == 0 { b"" } else { b" " });
        into(word);
    }
}
