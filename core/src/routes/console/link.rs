//! Links that expire. The server signs them, because the browser does not have the secret.

use alloc::format;
use alloc::string::{String, ToString as _};
use core::fmt;
use core::str::FromStr;
use core::time::Duration;

use crate::auth::access_key::AccessKey;
use crate::base::name::escape::escape_except;
use crate::base::time::WallTime;
use crate::http::path_and_query;
use crate::object::{Bucket, Key};
use crate::routes::versions::parameter;
use crate::s3::signature::{MAX_EXPIRY, Signer};

/// A hundred years.
const MOST_SECONDS: u64 = 36_525 * 24 * 60 * 60;

/// The address under which clients know the S3 interface: `https://s3.example.org`, or `http://10.0.0.1:9000`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct S3Url {
    scheme: &'static str,
    /// As browsers send it: in lower case, and without the usual port.
    host: String,
}

/// A text is no [`S3Url`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("write it like https://s3.example.org or http://10.0.0.1:9000, without a path")]
#[non_exhaustive]
pub struct S3UrlError;

impl S3Url {
    /// The address in a URL that may have a path.
    ///
    /// # Errors
    /// If the rest is invalid.
    #[doc(hidden)]
    pub fn without_path(url: &str) -> Result<Self, S3UrlError> {
        url.split_inclusive('/').take(3).collect::<String>().parse()
    }
}

impl FromStr for S3Url {
    type Err = S3UrlError;

    fn from_str(text: &str) -> Result<Self, S3UrlError> {
        let text = text.to_ascii_lowercase();
        let (scheme, usual_port, rest) = match text.split_once("://") {
            Some(("http", rest)) => ("http", ":80", rest),
            Some(("https", rest)) => ("https", ":443", rest),
            Some(_) | None => return Err(S3UrlError),
        };
        let host = rest.trim_end_matches('/');
        let host = host.strip_suffix(usual_port).unwrap_or(host);
        let is_taken = |byte: u8| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte);
        if host.is_empty() || host.starts_with(':') || !host.bytes().all(is_taken) {
            return Err(S3UrlError);
        }
        Ok(Self { scheme, host: host.to_string() })
    }
}

impl fmt::Display for S3Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", self.scheme, self.host)
    }
}

/// The request for a link that reads one object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LinkRequest {
    bucket: Bucket,
    key: Key,
    version: Option<String>,
    seconds: u64,
}

/// Why there is no link. HTTP: 400.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum LinkError {
    #[error("write POST /console/link?bucket=NAME&key=NAME&seconds=N; a link works for one second to 100 years")]
    Target,
    #[error("browsers cannot open a link to an object with the name . or ..: rename it first")]
    Dots,
}

impl LinkRequest {
    /// # Errors
    /// If a parameter is missing or invalid, or no browser could follow the link.
    pub fn parse(target: &[u8]) -> Result<Self, LinkError> {
        let given = |name| parameter(path_and_query(target).1, name).ok().flatten();
        let read = || {
            let seconds = given("seconds")?.parse().ok().filter(|seconds| (1..=MOST_SECONDS).contains(seconds))?;
            let (bucket, key) = (given("bucket")?.parse().ok()?, given("key")?.parse().ok()?);
            Some(Self { bucket, key, version: given("versionId"), seconds })
        };
        let request = read().ok_or(LinkError::Target)?;
        if is_dots(request.key.as_str()) { Err(LinkError::Dots) } else { Ok(request) }
    }

    /// The link. It has the rights that the key has when it is used. Its signature is of version 4 for up to a week, which
    /// is the limit of that version, and else of version 2.
    #[must_use]
    pub fn sign(&self, key: &AccessKey, url: &S3Url, region: &str, now: WallTime) -> String {
        // Browsers resolve `a/../b`, but not `a%2F..%2Fb`.
        let keeps_slashes = !self.key.as_str().split('/').any(is_dots);
        let escaped = |text: &str, keeps_slashes: bool| {
            let stays =
                |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) || (keeps_slashes && byte == b'/');
            escape_except(text.as_bytes(), stays)
        };
        let version = self.version.as_ref().map(|id| format!("versionId={}&", escaped(id, false))).unwrap_or_default();
        let path = format!("/{}/{}", self.bucket, escaped(self.key.as_str(), keeps_slashes));
        let key = key.holder.as_ref().and_then(|holder| holder.link_key.as_deref()).unwrap_or(key);
        let token = key.console_token();
        let token_parameter = token.map(|token| format!("x-amz-security-token={token}&")).unwrap_or_default();
        let start = format!("{path}?{version}{token_parameter}");
        let signer = Signer::new(key.id.as_str(), key.secret.clone(), region, now);
        let length = Duration::from_secs(self.seconds);
        if length > MAX_EXPIRY {
            let query = self.version.as_ref().map(|id| format!("?versionId={id}")).unwrap_or_default();
            // Version 2 signs the token like a header, in a line before the resource.
            let token_line = token.map(|token| format!("x-amz-security-token:{token}\n")).unwrap_or_default();
            let signature = signer.presign_version_2(&format!("{token_line}{path}{query}"), now + length);
            return format!("{url}{start}{signature}");
        }
        let Ok(target) = signer.presign(&start, &url.host, self.seconds, now) else {
            unreachable!("the target is escaped")
        };
        format!("{url}{target}")
    }
}

fn is_dots(segment: &str) -> bool {
    matches!(segment, "." | "..")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::auth::access_key::{Access, SecretKey};
    use crate::s3::call::Call;
    use crate::s3::request::RequestHead;
    use crate::s3::signature::{Claim, SigningKey};

    proptest! {
        #[test]
        fn s3_accepts_a_link_until_it_ends(
            name in "(\\PC|/|\\.\\.|[%+?# ]){1,20}",
            seconds in prop_oneof![1..=604_800_u64, 604_800..=604_801_u64, 604_801..=MOST_SECONDS],
        ) {
            prop_assume!(!is_dots(&name));
            let secret = SecretKey::new("the-secret".into());
            let key = AccessKey::new("me+you@lode.test".parse().unwrap(), secret, String::new(), Access::FULL).unwrap();
            let escaped = escape_except(name.as_bytes(), |_| false);
            let asked = format!("/console/link?bucket=photos&key={escaped}&versionId=7&seconds={seconds}");
            let (url, now) = ("HTTPS://S3.test:443/".parse().unwrap(), WallTime::from_millis(1_800_000_000_000));
            let link = LinkRequest::parse(asked.as_bytes()).unwrap().sign(&key, &url, "eu-west-1", now);
            let target = link.strip_prefix("https://s3.test").unwrap();
            prop_assert!(!target.split('?').next().unwrap().split('/').any(is_dots));
            let head = RequestHead { method: "GET", target: target.as_bytes(), headers: &[("host", b"s3.test")] };
            let claim = Claim::read(&head, &[], now).unwrap().unwrap();
            prop_assert_eq!(claim.access_key(), key.id.as_str());
            claim.verify(&head, &SigningKey::derive(&key.secret, claim.scope())).unwrap();
            let Call::Object { path, version, .. } = Call::read(&head, &[]).unwrap() else { panic!("{link}") };
            prop_assert_eq!((path.key.as_str(), version.is_some()), (name.as_str(), true));
            prop_assert!(Claim::read(&head, &[], now + Duration::from_secs(seconds)).is_err());
        }
    }

    #[test]
    fn an_address_for_s3_has_a_scheme_and_no_path() {
        for text in ["s3.test", "ftp://s3.test", "https://s3.test/lode", "http://", "http://:9000", "http://a@b"] {
            assert_eq!(text.parse::<S3Url>(), Err(S3UrlError), "{text}");
        }
        assert_eq!("http://[::1]:9000".parse::<S3Url>().unwrap().to_string(), "http://[::1]:9000");
    }
}
