//! Requests that a proxy has changed after they were signed.
//!
//! A wrong signature alone does not tell a wrong secret from a changed request. So the usual changes are undone, one at a
//! time. If the signature then fits, the secret is right and the cause is certain. The request is refused all the same.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use crate::http::path_and_query;
use crate::s3::error::S3Error;
use crate::s3::proxy::{members, split_host};
use crate::s3::request::RequestHead;

/// The element of an error that names the part of a request that was certainly changed after it was signed.
pub const CHANGED_PART: &str = "ChangedPart";

/// Larger heads are not examined: everybody can send wrong signatures, and each attempt hashes the whole head.
const MAX_EXAMINED_BYTES: usize = 8 * 1024;

/// Ports on which proxies often listen, and paths below which they often put a store.
const USUAL_PORTS: [&str; 7] = ["80", "443", "7601", "8000", "8080", "8443", "9000"];
const USUAL_PREFIXES: [&str; 4] = ["/s3", "/lode", "/minio", "/storage"];

const PROXY_HEADERS: [&str; 6] =
    ["forwarded", "via", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip"];

/// Whether a request looks as if it had passed a proxy. Unless it is told otherwise, nginx adds only `Connection: close`.
#[must_use]
pub fn seems_proxied(head: &RequestHead<'_>) -> bool {
    PROXY_HEADERS.iter().any(|name| head.values(name).next().is_some())
        || head.values("connection").any(|value| value.eq_ignore_ascii_case(b"close"))
}

/// Calls `read` with a head in which the header has this value, and no other.
pub(super) fn with_header<T>(
    head: &RequestHead<'_>,
    (name, value): (&str, &str),
    read: impl FnOnce(&RequestHead<'_>) -> T,
) -> T {
    let mut headers: Vec<(&str, &[u8])> = head.headers.to_vec();
    headers.retain(|(sent, _)| !sent.eq_ignore_ascii_case(name));
    headers.push((name, value.as_bytes()));
    read(&RequestHead { method: head.method, target: head.target, headers: &headers })
}

/// Adds the likely cause to the error for a wrong signature. `is_signed` says whether the signature fits a head, and
/// `signed_headers` which headers it covers.
pub(super) fn explain(
    error: S3Error,
    head: &RequestHead<'_>,
    signed_headers: &str,
    is_signed: impl Fn(&RequestHead<'_>) -> bool,
) -> S3Error {
    let bytes = head.target.len() + head.headers.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>();
    if bytes <= MAX_EXAMINED_BYTES
        && let Some((part, cause)) = certain_cause(head, &is_signed)
    {
        let message = format!("The secret key is right, but the request was changed after it was signed. {cause}");
        return error.with_message(message).with(CHANGED_PART, part);
    }
    if !seems_proxied(head) {
        return error;
    }
    let (host, path) = (host_of(head), String::from_utf8_lossy(head.path()));
    error.with_message(format!(
        "The signature does not match the request, which may have passed a proxy. It arrived with the host {host:.200} and the \
         path {path:.200}: both must be as in the client's URL, with its port, and S3 cannot be served below a path. The method and \
         these headers must arrive as they were signed, too: {signed_headers:.400}. If all that is so, the secret key is wrong."
    ))
}

/// The part that was changed, and what to do about it.
fn certain_cause(
    head: &RequestHead<'_>,
    is_signed: &impl Fn(&RequestHead<'_>) -> bool,
) -> Option<(&'static str, String)> {
    if head.method == "GET" && is_signed(&RequestHead { method: "HEAD", ..*head }) {
        let cause = "It was signed as HEAD and arrived as GET. Proxies with a cache do that: turn it off (nginx: proxy_cache off).";
        return Some(("method", cause.to_string()));
    }
    if let Some(signed) = other_hosts(head).iter().find(|host| with_header(head, ("host", host), is_signed)) {
        let cause = format!(
            "It was signed for the host {signed:.200} and arrived with {:.200}. A proxy must pass on the header Host with its port \
             (nginx: proxy_set_header Host $http_host), or be named with --trusted-proxy and send X-Forwarded-Host.",
            host_of(head)
        );
        return Some(("host", cause));
    }
    let (path, query) = path_and_query(head.target);
    let is_signed_path =
        |path: &&Vec<u8>| is_signed(&RequestHead { target: &[path.as_slice(), b"?", query].concat(), ..*head });
    if let Some(signed) = other_paths(head).iter().find(is_signed_path) {
        let cause = format!(
            "It was signed for the path {:.200} and arrived with {:.200}. A proxy must not change the path, so S3 cannot be served \
             below one: give it a host name or a port of its own.",
            String::from_utf8_lossy(signed),
            String::from_utf8_lossy(path)
        );
        return Some(("path", cause));
    }
    // The SDK for Go signs this header, and proxies that compress replace it.
    let signed =
        ["identity", "gzip"].into_iter().find(|value| with_header(head, ("accept-encoding", value), is_signed))?;
    Some((
        "accept-encoding",
        format!("It was signed with Accept-Encoding: {signed}. A proxy must not change this header."),
    ))
}

fn host_of<'a>(head: &RequestHead<'a>) -> &'a str {
    head.header("host").ok().flatten().unwrap_or_default()
}

/// The hosts that the client may have signed. Whether the proxy is trusted does not matter for a guess.
fn other_hosts(head: &RequestHead<'_>) -> Vec<String> {
    let host = members(head, "x-forwarded-host").last().unwrap_or_else(|| host_of(head));
    let (name, _) = split_host(host);
    let ports = members(head, "x-forwarded-port").last().into_iter().chain(USUAL_PORTS);
    [host, name].map(String::from).into_iter().chain(ports.map(|port| format!("{name}:{port}"))).collect()
}

/// The paths that the client may have signed: with a prefix that the proxy has removed, or without one that it has added.
fn other_paths(head: &RequestHead<'_>) -> Vec<Vec<u8>> {
    let path = head.path();
    let prefixes = members(head, "x-forwarded-prefix").last().into_iter().chain(USUAL_PREFIXES);
    let longer = prefixes.map(|prefix| [prefix.trim_end_matches('/').as_bytes(), path].concat());
    let second_slash = path.iter().skip(1).position(|byte| *byte == b'/');
    longer.chain(second_slash.and_then(|at| path.get(at + 1..)).map(<[u8]>::to_vec)).collect()
}

#[cfg(test)]
mod tests {
    use sha2::{Digest as _, Sha256};

    use super::super::payload::PayloadText;
    use super::super::version4::{Place, Version4};
    use super::super::{Claim, Scope, Signature, SigningKey, canonical};
    use super::*;
    use crate::auth::access_key::SecretKey;
    use crate::s3::proxy::TrustedProxies;

    const SENT: &str =
        "HEAD /photos/a?versionId=1|accept-encoding:identity|expect:100-continue|host:s3.test:9000|range:bytes=1-";

    fn with_head<T>(text: &str, read: impl FnOnce(&RequestHead<'_>) -> T) -> T {
        let mut lines = text.split('|');
        let (method, target) = lines.next().unwrap().split_once(' ').unwrap();
        let headers = lines.map(|line| line.split_once(':').unwrap());
        let headers: Vec<_> = headers.map(|(name, value)| (name, value.as_bytes())).collect();
        read(&RequestHead { method, target: target.as_bytes(), headers: &headers })
    }

    /// Signs all of `sent`, and verifies the request that arrives from a proxy.
    fn verify(sent: &str, arrived: &str, is_trusted: bool) -> Result<(), S3Error> {
        let scope = Scope::new(*b"20261220", "us-east-1");
        let key = SigningKey::derive(&SecretKey::new("a-secret".into()), &scope);
        let signature = with_head(sent, |head| {
            let names: Vec<_> = head.headers.iter().map(|(name, _)| *name).collect();
            let (stamp, signed_headers, payload) =
                (*b"20261220T120000Z", names.join(";").into(), PayloadText::Unsigned);
            let unsigned = Version4 { stamp, signed_headers, signature: [0; 32], payload, place: Place::Header };
            let mut hash = Sha256::new();
            canonical::write(head, head.path(), &unsigned, &mut |bytes| hash.update(bytes)).unwrap();
            let signature = key.sign(&unsigned.string_to_sign(&scope, &hash.finalize().into()));
            Signature::V4(Version4 { signature, ..unsigned })
        });
        let claim = Claim { access_key: "anna".into(), scope, payload: PayloadText::Unsigned, signature };
        let proxies: TrustedProxies = is_trusted.then(|| "10.0.0.1".parse().unwrap()).into_iter().collect();
        with_head(arrived, |head| {
            claim.verify_forwarded(head, &key, proxies.forwarded([10, 0, 0, 1].into(), head).as_ref()).map(|_| ())
        })
    }

    #[test]
    fn a_usual_change_is_named_and_refused() {
        for (sent, arrived, part, named) in [
            ("HEAD", "GET", "method", "signed as HEAD"),
            (":9000", "", "host", "$http_host"),
            ("s3.test:9000", "lode|x-forwarded-host:s3.test:9000", "host", "--trusted-proxy"),
            ("/photos", "/store/photos", "path", "the path /photos/a and arrived with /store/photos/a"),
            ("/photos/a?versionId=1", "/a?versionId=1|x-forwarded-prefix:/photos/", "path", "the path /photos/a"),
            ("identity", "gzip, br", "accept-encoding", "Accept-Encoding: identity"),
        ] {
            let error = verify(SENT, &SENT.replace(sent, arrived), false).unwrap_err();
            assert_eq!((error.status(), error.detail(CHANGED_PART)), (403, Some(part)), "{arrived}: {error}");
            assert!(error.message().contains(named), "{error}");
        }
    }

    #[test]
    fn another_change_is_blamed_on_a_proxy_only_if_there_is_one() {
        let direct = SENT.replace("bytes=1-", "bytes=2-");
        assert!(verify(SENT, &direct, false).unwrap_err().message().contains("check the secret key"));
        let error = verify(SENT, &format!("{direct}|via:1.1 cache"), false).unwrap_err();
        assert!(error.message().contains("proxy") && error.message().contains("host;range"), "{error}");
        assert_eq!(error.detail(CHANGED_PART), None);
        let error = verify(SENT, &SENT.replace("range:bytes=1-", "via:1.1 cache"), false).unwrap_err();
        assert!(error.message().contains("header range") && error.message().contains("proxy"), "{error}");
    }

    #[test]
    fn headers_about_one_connection_may_be_dropped() {
        assert_eq!(verify(SENT, &SENT.replace("|expect:100-continue", ""), false), Ok(()));
        let chunked = "PUT /photos/a|host:a|transfer-encoding:chunked";
        assert_eq!(verify(chunked, "PUT /photos/a|host:a|content-length:3", false), Ok(()));
        assert!(verify(SENT, &SENT.replace("100-continue", "other"), false).is_err());
    }

    #[test]
    fn a_trusted_proxy_can_tell_the_port() {
        let arrived = SENT.replace(":9000", "|x-forwarded-port:9000");
        assert_eq!(verify(SENT, &arrived, true), Ok(()));
        assert!(verify(SENT, &arrived, false).is_err());
        assert!(verify(SENT, &arrived.replace("s3.test", "films.s3.test"), true).is_err());
    }
}
