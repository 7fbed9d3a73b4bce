//! The address of an API server, as commands take it.

use std::fmt;
use std::str::FromStr;

use lode_core::base::address::ServerAddress;

use super::values::server_address;

const HTTPS: &str = "https://";

/// `HOST:PORT`, `:PORT` for this machine, or a URL without a path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ApiAddress {
    pub(crate) address: ServerAddress,
    /// Whether the command speaks only HTTPS with this server.
    pub(crate) is_https: bool,
}

impl FromStr for ApiAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let secure = text.split_at_checked(HTTPS.len()).filter(|(scheme, _)| scheme.eq_ignore_ascii_case(HTTPS));
        let rest = secure.map_or(text, |(_, rest)| rest);
        let host = if rest.starts_with(':') { "127.0.0.1" } else { "" };
        Ok(Self { address: server_address(&format!("{host}{rest}"))?, is_https: secure.is_some() })
    }
}

impl fmt::Display for ApiAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", if self.is_https { HTTPS } else { "" }, self.address)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_and_a_url_are_addresses() {
        for (typed, meant) in [
            (":9001", "127.0.0.1:9001"),
            ("http://store:9001/", "store:9001"),
            (" HTTPS://store:9001/", "https://store:9001"),
        ] {
            assert_eq!(typed.parse::<ApiAddress>().unwrap().to_string(), meant);
        }
        for typed in [":", "https://", "https://store:9001/photos"] {
            assert!(typed.parse::<ApiAddress>().is_err(), "{typed}");
        }
    }
}
