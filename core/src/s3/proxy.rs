//! Proxies in front of an API server, and what they say about their clients.
//!
//! Every client can send these headers. So they count only in requests that come from a [trusted](TrustedProxies) address:
//!
//! | header | says | if it has several values |
//! |---|---|---|
//! | `X-Forwarded-For` | the address of the client | the last one that is not trusted counts: all before it are the client's own words |
//! | `X-Forwarded-Proto` | whether the client uses HTTPS | all must say so |
//! | `X-Forwarded-Host` | the host that the client has named | the last one counts |
//! | `X-Forwarded-Port` | the port to which the client has connected | the last one counts |

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::net::{IpAddr, Ipv4Addr, SocketAddr};

use crate::base::network::Network;
use crate::s3::request::RequestHead;

/// Stands for the version of TLS between a client and a proxy. No usual header tells it.
pub const UNKNOWN_TLS_VERSION: &str = "unknown";

/// The client's address if a proxy has given one that cannot be read. It must not get the rights of the proxy's address.
const UNKNOWN_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

/// The networks whose proxies are believed. By default there are none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TrustedProxies(Vec<Network>);

/// What trusted proxies say about the client of one request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Forwarded {
    client: IpAddr,
    is_secure: Option<bool>,
    host: Option<String>,
    port: Option<u16>,
}

impl FromIterator<Network> for TrustedProxies {
    fn from_iter<I: IntoIterator<Item = Network>>(networks: I) -> Self {
        Self(networks.into_iter().collect())
    }
}

impl TrustedProxies {
    /// Whether this is the address of a trusted proxy.
    #[must_use]
    pub fn include(&self, address: IpAddr) -> bool {
        self.0.iter().any(|network| network.contains(address))
    }

    /// What a request from `peer` says about its client. `None` if the peer is not trusted.
    ///
    /// Lines of the same header must be in the order in which they were sent, except those that are not ASCII.
    #[must_use]
    pub fn forwarded(&self, peer: IpAddr, head: &RequestHead<'_>) -> Option<Forwarded> {
        if !self.include(peer) {
            return None;
        }
        let is_https = |scheme: &str| scheme.eq_ignore_ascii_case("https");
        let is_secure = members(head, "x-forwarded-proto").map(is_https).reduce(|all, one| all && one);
        let port = members(head, "x-forwarded-port").last().and_then(|port| port.parse().ok());
        let sent = head.header("host").ok().flatten();
        let host = match members(head, "x-forwarded-host").last().filter(|host| is_host(host)) {
            // Some proxies leave out the port here, and pass it on in `Host`.
            Some(host) if sent.is_some_and(|sent| split_host(sent).0.eq_ignore_ascii_case(host)) => sent,
            told => told.or(sent),
        };
        Some(Forwarded { client: self.client(peer, head), is_secure, host: host.map(String::from), port })
    }

    /// Each proxy adds the address of its peer at the end. So the list is true from its end up to the first stranger.
    fn client(&self, peer: IpAddr, head: &RequestHead<'_>) -> IpAddr {
        const NAME: &str = "x-forwarded-for";
        let is_order_lost = lines(head, NAME).count() > 1 && !lines(head, NAME).all(<[u8]>::is_ascii);
        if is_order_lost {
            return UNKNOWN_ADDRESS;
        }
        let mut client = peer;
        for member in members(head, NAME).rev() {
            let Some(address) = address(member) else { return UNKNOWN_ADDRESS };
            client = address;
            if !self.include(client) {
                break;
            }
        }
        client.to_canonical()
    }
}

impl Forwarded {
    /// The address of the client. That of the proxy if it names none, and `0.0.0.0` if what it names cannot be read.
    #[must_use]
    pub const fn client(&self) -> IpAddr {
        self.client
    }

    /// Whether the client uses HTTPS. `None` if the proxy does not say.
    #[must_use]
    pub const fn is_secure(&self) -> Option<bool> {
        self.is_secure
    }

    /// What takes the place of the header `Host`. `None` if the request names no host at all.
    #[must_use]
    pub fn host(&self) -> Option<&str> {
        self.host.as_deref()
    }

    /// The host as a URL for the client has it: with its port, unless that is the usual one.
    #[must_use]
    pub fn authority(&self) -> Option<String> {
        let (name, own_port) = split_host(self.host()?);
        let usual = if self.is_secure == Some(true) { 443 } else { 80 };
        Some(match own_port.or(self.port).filter(|port| *port != usual) {
            Some(port) => alloc::format!("{name}:{port}"),
            None => name.to_string(),
        })
    }

    /// Another spelling of the [host](Self::host) that the client may have signed. Proxies drop ports, and add usual ones.
    pub(crate) fn other_host(&self) -> Option<String> {
        match split_host(self.host()?) {
            (name, None) => self.port.map(|port| alloc::format!("{name}:{port}")),
            (name, Some(port)) => matches!(port, 80 | 443).then(|| name.to_string()),
        }
    }
}

fn lines<'a>(head: &RequestHead<'a>, name: &'static str) -> impl DoubleEndedIterator<Item = &'a [u8]> + use<'a> {
    head.headers.iter().filter(move |(sent, _)| sent.eq_ignore_ascii_case(name)).map(|(_, value)| *value)
}

/// The members of a header that is a list. One that is not text is read as `?`, which is no value of any of these headers.
pub(crate) fn members<'a>(
    head: &RequestHead<'a>,
    name: &'static str,
) -> impl DoubleEndedIterator<Item = &'a str> + use<'a> {
    let members = lines(head, name).flat_map(|line| line.split(|byte| *byte == b','));
    members.map(|member| str::from_utf8(member.trim_ascii()).unwrap_or("?")).filter(|member| !member.is_empty())
}

/// Some proxies write the client's port as well, and some put addresses of version 6 in brackets.
fn address(member: &str) -> Option<IpAddr> {
    let bare = member.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(member);
    bare.parse().ok().or_else(|| member.parse::<SocketAddr>().ok().map(|address| address.ip()))
}

fn is_host(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte))
}

/// The name and the port in the value of a header `Host`.
pub(crate) fn split_host(host: &str) -> (&str, Option<u16>) {
    let split = host.rsplit_once(':').and_then(|(name, port)| Some((name, Some(port.parse().ok()?))));
    split.unwrap_or((host, None))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// What a request with these header lines says, if it comes from `peer`.
    fn forwarded(peer: &str, lines: &str) -> Option<Forwarded> {
        let proxies: TrustedProxies = ["10.0.0.0/24", "::1"].into_iter().map(|text| text.parse().unwrap()).collect();
        let headers = lines.lines().map(|line| line.split_once(':').unwrap());
        let headers: Vec<_> = headers.map(|(name, value)| (name, value.as_bytes())).collect();
        proxies.forwarded(peer.parse().unwrap(), &RequestHead { method: "GET", target: b"/", headers: &headers })
    }

    #[test]
    fn only_trusted_peers_are_believed() {
        for (peer, expected) in [("10.0.0.1", true), ("::ffff:10.0.0.1", true), ("::1", true), ("10.0.1.1", false)] {
            assert_eq!(forwarded(peer, "X-Forwarded-For: 10.0.0.2").is_some(), expected, "{peer}");
        }
    }

    #[test]
    fn the_client_is_the_last_address_that_is_not_trusted() {
        for (lines, expected) in [
            ("", "10.0.0.1"),
            ("X-Forwarded-For: 192.0.2.7", "192.0.2.7"),
            ("X-Forwarded-For: 198.51.100.1, 192.0.2.7, 10.0.0.2,::1", "192.0.2.7"),
            ("X-Forwarded-For: 198.51.100.1\nx-forwarded-for: 192.0.2.7", "192.0.2.7"),
            ("X-Forwarded-For: 10.0.0.3, 10.0.0.2", "10.0.0.3"),
            ("X-Forwarded-For: é, 192.0.2.7:51514", "192.0.2.7"),
            ("X-Forwarded-For: ::ffff:192.0.2.7", "192.0.2.7"),
            ("X-Forwarded-For: [2001:db8::1]:51514", "2001:db8::1"),
            ("X-Forwarded-For: [2001:db8::1]", "2001:db8::1"),
            ("X-Forwarded-For: 192.0.2.7, unknown", "0.0.0.0"),
            ("X-Forwarded-For: 192.0.2.7\nX-Forwarded-For: é, 198.51.100.1", "0.0.0.0"),
        ] {
            assert_eq!(forwarded("10.0.0.1", lines).unwrap().client().to_string(), expected, "{lines}");
        }
    }

    #[test]
    fn a_client_cannot_claim_https() {
        for (lines, expected) in [
            ("", None),
            ("X-Forwarded-Proto: HTTPS", Some(true)),
            ("X-Forwarded-Proto: https, https", Some(true)),
            ("X-Forwarded-Proto: https, http", Some(false)),
            ("X-Forwarded-Proto: http\nX-Forwarded-Proto: https", Some(false)),
        ] {
            assert_eq!(forwarded("10.0.0.1", lines).unwrap().is_secure(), expected, "{lines}");
        }
    }

    #[test]
    fn the_host_is_that_of_the_client() {
        for (lines, host, other, authority) in [
            ("Host: a:9000", "a:9000", None, "a:9000"),
            ("Host: a:9000\nX-Forwarded-Host: a\nX-Forwarded-Port: 80", "a:9000", None, "a:9000"),
            ("Host: a\nX-Forwarded-Port: 9000", "a", Some("a:9000"), "a:9000"),
            ("Host: a\nX-Forwarded-Port: 443\nX-Forwarded-Proto: https", "a", Some("a:443"), "a"),
            ("Host: lode\nX-Forwarded-Host: b, a:80", "a:80", Some("a"), "a"),
            ("Host: lode\nX-Forwarded-Host: [::1]\nX-Forwarded-Port: 9000", "[::1]", Some("[::1]:9000"), "[::1]:9000"),
            ("Host: lode\nX-Forwarded-Host: a/b\nX-Forwarded-Port: 65536", "lode", None, "lode"),
        ] {
            let told = forwarded("10.0.0.1", lines).unwrap();
            assert_eq!((told.host(), told.other_host().as_deref()), (Some(host), other), "{lines}");
            assert_eq!(told.authority().as_deref(), Some(authority), "{lines}");
        }
    }

    proptest! {
        #[test]
        fn nothing_that_a_client_sends_changes_its_address(sent in r"(10\.0\.0\.9|::1|[ -~]|, ){0,8}", proxies in 0..3_usize) {
            let chain = ", 10.0.0.2".repeat(proxies);
            for separator in [", ", "\nX-Forwarded-For: "] {
                let told = forwarded("10.0.0.1", &alloc::format!("X-Forwarded-For: {sent}{separator}192.0.2.7{chain}"));
                prop_assert_eq!(told.unwrap().client(), IpAddr::from([192, 0, 2, 7]));
            }
        }
    }
}
