//! Leads a person who opens the address of S3 in a browser to the console.

use alloc::format;
use alloc::string::{String, ToString as _};

use super::S3Url;
use crate::s3::call::Call;
use crate::s3::request::RequestHead;

/// Where browsers find the console.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum ConsolePlace {
    /// The operator has said so.
    Url(String),
    /// At the host under which the browser knows S3.
    Port { port: u16, has_tls: bool },
}

impl ConsolePlace {
    /// `None` unless the text is an address of the web that fits into a header.
    #[must_use]
    pub fn at(url: &str) -> Option<Self> {
        let is_valid = S3Url::without_path(url).is_ok() && url.bytes().all(|byte| byte.is_ascii_graphic());
        is_valid.then(|| Self::Url(url.to_string()))
    }

    /// Where this request is sent, if it comes from a person. S3 would only refuse it: it lists all buckets without a key.
    #[must_use]
    pub fn location(&self, head: &RequestHead<'_>, domains: &[&str]) -> Option<String> {
        let header = |name| head.header(name).ok().flatten();
        let is_of_person = head.target == b"/"
            && matches!(head.method, "GET" | "HEAD")
            && header("user-agent")?.contains("Mozilla")
            && head.values("authorization").chain(head.values("origin")).next().is_none();
        if !is_of_person || !matches!(Call::bucket_named_in(head, domains), Ok(None)) {
            return None;
        }
        let host = header("host")?;
        match self {
            // The browser would go round in circles.
            Self::Url(url) if url.split_once("://")?.1.trim_end_matches('/').eq_ignore_ascii_case(host) => None,
            Self::Url(url) => Some(url.clone()),
            Self::Port { port, has_tls } => {
                let name = host.rsplit_once(':').filter(|_| !host.ends_with(']')).map_or(host, |(name, _)| name);
                let scheme = if *has_tls { "https" } else { "http" };
                Some(format!("{scheme}://{name}:{port}").parse::<S3Url>().ok()?.to_string())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn location(place: &ConsolePlace, target: &str, host: &str, more: &str) -> Option<String> {
        let headers = [("host", host.as_bytes()), ("user-agent", b"Mozilla/5.0"), (more, b"x")];
        place.location(&RequestHead { method: "GET", target: target.as_bytes(), headers: &headers }, &["s3.test"])
    }

    #[test]
    fn only_a_person_at_the_root_is_led_away() {
        let place = ConsolePlace::Port { port: 9001, has_tls: false };
        for (host, led) in [("nas:9000", "nas"), ("s3.test", "s3.test"), ("[::1]:9000", "[::1]"), ("[::1]", "[::1]")] {
            assert_eq!(location(&place, "/", host, "accept"), Some(format!("http://{led}:9001")));
        }
        for (target, host, more) in [
            ("/photos", "nas", "accept"),
            ("/?X-Amz-Signature=1", "nas", "accept"),
            ("/", "photos.s3.test", "accept"),
            ("/", "a@b/c", "accept"),
            ("/", "nas", "authorization"),
            ("/", "nas", "origin"),
        ] {
            assert_eq!(location(&place, target, host, more), None, "{target} {host} {more}");
        }
        assert_eq!(location(&ConsolePlace::at("http://nas/").unwrap(), "/", "nas", "accept"), None);
    }
}
