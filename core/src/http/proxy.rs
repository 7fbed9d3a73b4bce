//! Chooses the proxy for a request to a server outside the cluster, from `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`.

use alloc::format;
use alloc::string::String;
use core::fmt;
use core::net::IpAddr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::base::address::ServerAddress;
use crate::base::name::escape::unescape;
use crate::base::network::Network;

#[derive(Debug)]
pub struct Proxies {
    /// An invalid setting fails the requests that need it. They must not go around the proxy.
    http: Option<Result<Proxy, InvalidProxy>>,
    https: Option<Result<Proxy, InvalidProxy>>,
    /// `NO_PROXY`, in lower case.
    exceptions: String,
}

/// `Debug` and `Display` print no password.
pub struct Proxy {
    pub address: ServerAddress,
    /// The value of `Proxy-Authorization`.
    pub authorization: Option<String>,
    variable: &'static str,
}

#[derive(Debug, Clone, Copy, thiserror::Error)]
#[error(
    "{variable} must be like http://host:3128 or http://user:password@host:3128, with special characters written as %XX; \
     other schemes are not supported"
)]
pub struct InvalidProxy {
    variable: &'static str,
}

impl Proxies {
    /// As in Go, and so in MinIO, a variable in upper case wins over the same one in lower case.
    pub fn from_variables(lookup: impl Fn(&str) -> Option<String>) -> Self {
        let non_empty = |name: &str| lookup(name).filter(|value| !value.trim().is_empty());
        let value = |name: &str| non_empty(name).or_else(|| non_empty(&name.to_ascii_lowercase()));
        let proxy = |variable: &'static str| {
            value(variable).map(|url| Proxy::parse(url.trim(), variable).ok_or(InvalidProxy { variable }))
        };
        let exceptions = value("NO_PROXY").unwrap_or_default().to_ascii_lowercase();
        Self { http: proxy("HTTP_PROXY"), https: proxy("HTTPS_PROXY"), exceptions }
    }

    /// `None` if the server is called directly.
    ///
    /// # Errors
    /// If the variable for this request is invalid.
    pub fn choose(&self, server: &ServerAddress, is_https: bool) -> Result<Option<&Proxy>, InvalidProxy> {
        let setting = if is_https { &self.https } else { &self.http };
        match setting {
            Some(proxy) if !self.is_direct(server) => proxy.as_ref().map(Some).map_err(|error| *error),
            Some(_) | None => Ok(None),
        }
    }

    fn is_direct(&self, server: &ServerAddress) -> bool {
        let host = server.host().trim_end_matches('.').to_ascii_lowercase();
        let is_local = match host.parse::<IpAddr>() {
            Ok(address) => address.to_canonical().is_loopback() || address.is_unspecified(),
            Err(_) => is_in_domain(&host, "localhost"),
        };
        is_local || self.exceptions.split([',', ' ']).any(|entry| is_exception(entry.trim(), &host, server.port()))
    }
}

fn is_exception(entry: &str, host: &str, port: u16) -> bool {
    let (pattern, only_port) = split_port(entry);
    if only_port.is_some_and(|only| only.parse() != Ok(port)) {
        return false;
    }
    match host.parse::<IpAddr>() {
        _ if pattern == "*" => true,
        Ok(address) => Network::read(pattern.trim_matches(['[', ']'])).is_some_and(|network| network.contains(address)),
        Err(_) => is_in_domain(host, pattern.trim_start_matches("*.").trim_matches('.')),
    }
}

fn is_in_domain(host: &str, domain: &str) -> bool {
    host.strip_suffix(domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
}

/// An IPv6 address needs brackets to have a port.
fn split_port(text: &str) -> (&str, Option<&str>) {
    match text.rsplit_once(':') {
        Some((host, port)) if host.ends_with(']') || !host.contains(':') => (host, Some(port)),
        Some(_) | None => (text, None),
    }
}

impl Proxy {
    fn parse(url: &str, variable: &'static str) -> Option<Self> {
        let (scheme, rest) = url.split_once("://").unwrap_or(("http", url));
        if !scheme.eq_ignore_ascii_case("http") {
            return None;
        }
        let (login, authority) = rest.rsplit_once('@').unwrap_or(("", rest));
        let (host, port) = split_port(authority.trim_end_matches('/'));
        let address = format!("{host}:{}", port.unwrap_or("80")).parse().ok()?;
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        let token = STANDARD.encode(unescape(format!("{user}:{password}").as_bytes()).ok()?);
        Some(Self { address, authorization: (!login.is_empty()).then(|| format!("Basic {token}")), variable })
    }
}

impl fmt::Display for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the proxy {} in {}", self.address, self.variable)
    }
}

impl fmt::Debug for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn proxies(url: &str, exceptions: &str) -> Proxies {
        Proxies::from_variables(|name| match name {
            "https_proxy" => Some(url.into()),
            "NO_PROXY" => Some(exceptions.into()),
            _ => None,
        })
    }

    #[test]
    fn exceptions_and_loopback_are_direct() {
        for (exceptions, server, is_direct) in [
            ("", "a.test:443", false),
            ("", "127.0.0.2:443", true),
            ("", "[::1]:443", true),
            ("*", "a.test:443", true),
            ("b.test, A.test", "s3.a.test:443", true),
            ("a.test", "data.test:443", false),
            (".a.test", "s3.a.test:443", true),
            ("*.a.test:443", "s3.a.test:443", true),
            ("a.test:9000", "a.test:443", false),
        ] {
            let proxies = proxies("proxy.test:3128", exceptions);
            let server = server.parse().unwrap();
            assert_eq!(proxies.choose(&server, true).unwrap().is_none(), is_direct, "{exceptions} {server}");
            assert!(proxies.choose(&server, false).unwrap().is_none());
        }
    }

    #[test]
    fn addresses_match_by_range_and_not_by_suffix() {
        assert!(is_exception("127.0.0.0/24", "127.0.0.9", 80));
        assert!(!is_exception("127.0.0.0/24", "127.0.1.9", 80));
        assert!(!is_exception("0.9", "127.0.0.9", 80));
        assert!(is_exception("::1", "::1", 80));
        assert!(is_exception("[::1]:80", "::1", 80));
    }

    proptest! {
        #[test]
        fn no_password_is_shown(scheme in "((https?|socks5)://)?", odd in "[/?#@%: é]{0,3}", exceptions in "[ -/:é]{0,9}") {
            let proxies = proxies(&format!("{scheme}user:s3cret{odd}@proxy.test:3128/"), &exceptions);
            let shown = format!("{proxies:?} {:?}", proxies.choose(&"a.test:443".parse().unwrap(), true));
            prop_assert!(!shown.contains("s3cret"), "{}", shown);
        }
    }
}
