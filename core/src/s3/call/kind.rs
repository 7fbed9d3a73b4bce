//! Recognizes which kind of request has arrived at the S3 address, before its signature is checked.
//!
//! The kinds are authenticated in different ways, and report their errors in different orders and formats. So recognizing a kind
//! never fails. Its handler parses the parameters later, when it is their turn to be refused.
//!
//! Three more kinds are sorted out earlier: [health checks](crate::s3::health), [preflight requests](crate::s3::cors), and calls of
//! the admin API, which only the catalog can tell from calls about a bucket named `minio`.

use super::address::Address;
use crate::s3::request::RequestHead;

/// Which handler a request is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RequestKind {
    /// A [`Call`](super::Call) of the S3 API. Whatever is not recognized as another kind is parsed as one.
    Call,
    /// An [`StsCall`](crate::s3::sts::StsCall). Requests for IAM look the same, until the `Action` is read from their form.
    Sts,
    /// A request to [listen](super::Listen) to events. Parsed as a call, it would look like a listing.
    Listen,
}

impl RequestKind {
    /// `domains` are the same as for [`Call::read`](super::Call::read).
    pub(crate) fn recognize(head: &RequestHead<'_>, domains: &[&str]) -> Self {
        let has_parameter = |wanted: &[u8]| head.raw_parameters().any(|(name, _)| name == wanted);
        // Reading the address allocates, so it is the last part of each condition.
        let address = || Address::read(head, domains);
        let may_have_action = head.path() == b"/" && (head.method == "POST" || has_parameter(b"Action"));
        if may_have_action && matches!(address(), Ok(Address::Service)) {
            return Self::Sts;
        }
        let asks_for_events = head.method == "GET" && has_parameter(b"events");
        if asks_for_events && matches!(address(), Ok(Address::Service | Address::Bucket(_))) {
            return Self::Listen;
        }
        Self::Call
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kind_depends_on_the_address() {
        for (method, host, target, expected) in [
            ("POST", "localhost", "/", RequestKind::Sts),
            ("GET", "localhost", "/?Action=GetCallerIdentity", RequestKind::Sts),
            ("GET", "localhost", "/?events=&Action=AssumeRole", RequestKind::Sts),
            ("POST", "photos.s3.localhost", "/", RequestKind::Call),
            ("GET", "localhost", "/photos/a?Action=show", RequestKind::Call),
            ("GET", "localhost", "/?events=", RequestKind::Listen),
            ("GET", "localhost", "/photos/?events=s3%3AObjectCreated%3A%2A&ping=10", RequestKind::Listen),
            ("HEAD", "localhost", "/photos?events=7", RequestKind::Call),
            ("GET", "localhost", "/photos/a?events=7", RequestKind::Call),
        ] {
            let head = RequestHead { method, target: target.as_bytes(), headers: &[("host", host.as_bytes())] };
            assert_eq!(RequestKind::recognize(&head, &["s3.localhost"]), expected, "{method} {host}{target}");
        }
    }
}
