//! HTTP and HTTPS URLs that the server calls.

use alloc::borrow::ToOwned as _;
use alloc::format;
use alloc::string::String;
use core::fmt;

/// An HTTP or HTTPS URL without credentials and without a fragment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebUrl {
    /// Whether the scheme is `https`.
    pub is_secure: bool,
    /// The host, and the port if the URL has one.
    pub authority: String,
    /// The path and the query.
    pub target: String,
}

impl WebUrl {
    /// Returns `None` if the text is not such a URL. The port is not checked until [`port`](Self::port) is called.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        if !text.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'#') {
            return None;
        }
        let (scheme, rest) = text.split_once("://")?;
        let is_secure = match scheme.to_ascii_lowercase().as_str() {
            "http" => false,
            "https" => true,
            _ => return None,
        };
        let path_start = rest.find('/').unwrap_or(rest.len());
        let (authority, target) = rest.split_at(path_start);
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte);
        if authority.is_empty() || !authority.bytes().all(is_allowed) {
            return None;
        }
        let target = if target.is_empty() { "/" } else { target };
        Some(Self { is_secure, authority: authority.to_ascii_lowercase(), target: target.to_owned() })
    }

    /// The host without the port. An IPv6 address keeps its brackets.
    #[must_use]
    pub fn host(&self) -> &str {
        match self.authority.rsplit_once(':') {
            // In an address such as `[::1]`, the last colon does not begin a port.
            Some((host, port)) if !port.ends_with(']') => host,
            Some(_) | None => &self.authority,
        }
    }

    /// The port, or the scheme's default port. Returns `None` if the URL has an invalid port.
    #[must_use]
    pub fn port(&self) -> Option<u16> {
        let port_start = self.host().len() + ":".len();
        match self.authority.get(port_start..) {
            Some(port) => port.parse().ok(),
            None if self.is_secure => Some(443),
            None => Some(80),
        }
    }

    /// Whether both URLs have the same scheme, host and port.
    pub(super) fn has_same_origin(&self, other: &Self) -> bool {
        self.is_secure == other.is_secure && self.host() == other.host() && self.port() == other.port()
    }

    /// Resolves the header `Location` of a redirect from this URL. Returns `None` if it is invalid, or leads to another scheme,
    /// host or port.
    pub(crate) fn redirected_to(&self, location: &str) -> Option<Self> {
        let scheme = self.scheme();
        let authority = &self.authority;
        let path = self.target.split('?').next()?;
        let (directory, _) = path.rsplit_once('/')?;
        let has_scheme = location.split(['/', '?']).next()?.contains(':');
        let absolute = if has_scheme {
            location.to_owned()
        } else if location.starts_with("//") {
            format!("{scheme}:{location}")
        } else if location.starts_with('/') {
            format!("{scheme}://{authority}{location}")
        } else if location.starts_with('?') {
            format!("{scheme}://{authority}{path}{location}")
        } else {
            format!("{scheme}://{authority}{directory}/{location}")
        };
        Self::read(&absolute).filter(|next| self.has_same_origin(next))
    }

    const fn scheme(&self) -> &'static str {
        if self.is_secure { "https" } else { "http" }
    }
}

impl fmt::Display for WebUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}{}", self.scheme(), self.authority, self.target)
    }
}
