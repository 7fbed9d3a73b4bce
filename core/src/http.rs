//! The rules of HTTP that S3, Lode's own routes and the data servers share.
//!
//! This floor decides what a request [`select`]s, how a [`refusal`] reads, and when a [`transfer`] is too slow. It uses `base`
//! and `object`.

pub mod conditions;
pub mod content_range;
pub mod digest;
pub mod loopback;
#[doc(hidden)]
pub mod proxy;
pub mod range;
pub mod refusal;
pub mod select;
pub mod transfer;

/// Splits a target into its path, which begins with a slash, and its query, without the `?`.
pub(crate) fn path_and_query(target: &[u8]) -> (&[u8], &[u8]) {
    let target = path_of_url(target).unwrap_or(target);
    match target.iter().position(|&byte| byte == b'?') {
        Some(at) => (target.get(..at).unwrap_or_default(), target.get(at + 1..).unwrap_or_default()),
        None => (target, &[]),
    }
}

/// The part of `http://host/path` (RFC 9112 §3.2.2) after the host, including the slash.
fn path_of_url(target: &[u8]) -> Option<&[u8]> {
    let schemes: [&[u8]; 2] = [b"http://", b"https://"];
    let rest = schemes.iter().find_map(|scheme| {
        let (start, rest) = target.split_at_checked(scheme.len())?;
        start.eq_ignore_ascii_case(scheme).then_some(rest)
    })?;
    let host_bytes = rest.iter().position(|&byte| matches!(byte, b'/' | b'?')).unwrap_or(rest.len());
    rest.get(host_bytes..)
}
