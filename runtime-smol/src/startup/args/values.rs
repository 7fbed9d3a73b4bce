//! Types for the values of command-line flags.

use std::ffi::OsStr;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::str::FromStr;

use clap::builder::TypedValueParser;
use clap::error::ErrorKind;
use clap::{Arg, Command};
use http_types::Url;
use lode_core::base::address::{AddressError, DiskId, ServerAddress};
pub(super) use lode_core::base::size::{SizeError, bytes};
use lode_core::object::Bucket;
use lode_smol::catalog::{CatalogUrl, CatalogUrlError};

use crate::startup::s3_url::bucket_named;

/// The address on which a server listens, as the user typed it: `host:port`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ListenAddress {
    text: String,
    number: Option<SocketAddr>,
}

impl ListenAddress {
    /// Returns the socket address. If the host is a name, looks it up and takes the first address.
    ///
    /// # Errors
    /// If the name has no address.
    pub(crate) fn resolve(&self) -> io::Result<SocketAddr> {
        match self.number {
            Some(number) => Ok(number),
            None => self
                .text
                .to_socket_addrs()?
                .next()
                .ok_or_else(|| io::Error::other("the host name resolves to no address")),
        }
    }

    /// The address for other servers, if it follows from the typed one. `None` if that means every interface.
    pub(crate) fn advertised(&self) -> Option<ServerAddress> {
        let everywhere = self.number.is_some_and(|number| number.ip().is_unspecified());
        if everywhere { None } else { self.text.parse().ok() }
    }
}

impl FromStr for ListenAddress {
    type Err = ListenAddressError;

    fn from_str(text: &str) -> Result<Self, ListenAddressError> {
        if text.strip_prefix(':').is_some_and(|port| port.parse::<u16>().is_ok()) {
            return Err(ListenAddressError::NoHost { port: text.to_owned() });
        }
        let number = text.parse::<SocketAddr>().ok();
        if number.is_none() {
            host_and_port(text)?;
        }
        Ok(Self { text: text.to_owned(), number })
    }
}

impl std::fmt::Display for ListenAddress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.text)
    }
}

/// Parses the URL of a catalog. The default parser of clap would repeat the password of a malformed URL in its error
/// message.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CatalogParser;

impl TypedValueParser for CatalogParser {
    type Value = CatalogUrl;

    fn parse_ref(&self, command: &Command, argument: Option<&Arg>, value: &OsStr) -> Result<CatalogUrl, clap::Error> {
        let refused = |why: &dyn std::fmt::Display| {
            let flag = argument.map(|argument| format!("{argument}: ")).unwrap_or_default();
            command.clone().error(ErrorKind::ValueValidation, format!("{flag}{why}"))
        };
        let text = value.to_str().ok_or_else(|| refused(&"this is not valid UTF-8"))?;
        text.parse().map_err(|error: CatalogUrlError| refused(&error))
    }
}

/// The address of the objects in another store than Lode: `http://host:port/path/?query`, or the same with `https`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ObjectsUrl {
    /// The server's host and port.
    pub(crate) server: ServerAddress,
    /// The part of the path before the object's name, percent-encoded.
    pub(crate) path: String,
    /// The query after the object's name, with its question mark. Empty if there is none.
    pub(crate) query: String,
    /// Whether the store speaks HTTPS there.
    pub(crate) has_tls: bool,
}

impl FromStr for ObjectsUrl {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wanted = "write http://host:port/path/ or https://host:port/path/";
        let url = Url::parse(text).map_err(|error| format!("{error}: {wanted}"))?;
        let has_tls = url.scheme() == "https";
        if !(has_tls || url.scheme() == "http") || !url.username().is_empty() || url.password().is_some() {
            return Err(format!("only HTTP and HTTPS without a user are supported: {wanted}"));
        }
        let host = url.host_str().ok_or_else(|| format!("the host is missing: {wanted}"))?;
        let server = format!("{host}:{}", url.port_or_known_default().unwrap_or(80));
        let server = server.parse().map_err(|error: AddressError| error.to_string())?;
        let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
        Ok(Self { server, path: url.path().to_owned(), query, has_tls })
    }
}

/// Parses one value of a list that is separated by commas. People put spaces behind the commas.
///
/// # Errors
/// If the value is invalid.
pub(super) fn listed<T: FromStr>(text: &str) -> Result<T, T::Err> {
    text.trim().parse()
}

/// Like [`listed`], for a bucket with or without `s3://`.
///
/// # Errors
/// Why no bucket has this name.
pub(super) fn listed_bucket(text: &str) -> Result<Bucket, String> {
    bucket_named(text.trim())
}

/// Parses the address of a server, which people often copy from a URL.
///
/// # Errors
/// If it is no address, or begins with `https://`: that alone would not make the command speak HTTPS.
pub(super) fn server_address(text: &str) -> Result<ServerAddress, String> {
    let text = text.trim();
    if text.get(..8).is_some_and(|scheme| scheme.eq_ignore_ascii_case("https://")) {
        let told = "leave out https://, and write only host:port. With --tls-ca or LODE_TLS_CA, the command uses HTTPS";
        return Err(told.to_owned());
    }
    let is_url = text.get(..7).is_some_and(|scheme| scheme.eq_ignore_ascii_case("http://"));
    let address = if is_url { text.get(7..).unwrap_or_default() } else { text };
    host_and_port(address.strip_suffix('/').unwrap_or(address)).map_err(|error| error.to_string())
}

/// Parses the name of a data server: its address, or the id of its disk.
///
/// # Errors
/// If it is neither.
pub(super) fn address_or_disk(text: &str) -> Result<ServerAddress, String> {
    if text.starts_with('/') {
        return Err("this is a directory: give the id of its disk, which `lode status` shows".to_owned());
    }
    if text.trim().starts_with("disk-") && !text.contains(':') {
        return text.trim().parse::<DiskId>().map(Into::into).map_err(|error| error.to_string());
    }
    server_address(text)
}

/// Parses the id of a disk.
///
/// # Errors
/// If it is anything else, such as the disk's directory.
pub(super) fn disk_id(text: &str) -> Result<DiskId, String> {
    text.parse().map_err(|_| "give the id of the disk, such as disk-5f2c5b963b08, which `lode status` shows".to_owned())
}

/// Parses an address that is not the id of a disk.
///
/// # Errors
/// If it is not a host and a port.
pub(super) fn host_and_port(text: &str) -> Result<ServerAddress, AddressError> {
    let address: ServerAddress = text.parse()?;
    if address.disk().is_some() { Err(AddressError::NoPort { text: text.to_owned() }) } else { Ok(address) }
}

/// An address that other machines are told.
pub(super) fn advertised(text: &str) -> Result<ServerAddress, String> {
    let address = host_and_port(text).map_err(|error| error.to_string())?;
    if address.host().parse().is_ok_and(|ip: std::net::IpAddr| ip.is_unspecified()) {
        return Err(
            "that means every interface: give the one name or address at which other servers reach this one".to_owned()
        );
    }
    Ok(address)
}

/// Why a text is not a valid address to listen on.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ListenAddressError {
    /// Only a port was given.
    #[error("{port:?} has no host: write 127.0.0.1{port} for this machine only, or 0.0.0.0{port} for every interface")]
    NoHost {
        /// The port, with the colon before it.
        port: String,
    },
    /// The text is not a valid address.
    #[error("{0}")]
    Address(#[from] AddressError),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_id_of_a_disk_names_only_a_data_server() {
        let id = "disk-0123456789ab";
        assert!(address_or_disk(id).unwrap().disk().is_some());
        assert_eq!(address_or_disk("disk-1:7501").unwrap().port(), 7501);
        assert!(address_or_disk("disk-0123").unwrap_err().contains("12 lower-case hexadecimal digits"));
        assert!(server_address(id).is_err() && id.parse::<ListenAddress>().is_err());
    }

    fn parse(text: &str) -> Result<ListenAddress, ListenAddressError> {
        text.parse()
    }

    #[test]
    fn addresses_and_names_are_taken() {
        for (text, resolved) in
            [("127.0.0.1:7401", "127.0.0.1:7401"), ("[::1]:80", "[::1]:80"), ("0.0.0.0:0", "0.0.0.0:0")]
        {
            assert_eq!(parse(text).unwrap().resolve().unwrap(), resolved.parse().unwrap());
        }
        assert!(parse("localhost:7401").unwrap().resolve().unwrap().ip().is_loopback());
    }

    #[test]
    fn what_is_advertised_is_what_was_typed_unless_that_means_everywhere() {
        let advertised = |text: &str| parse(text).unwrap().advertised().map(|address| address.to_string());
        assert_eq!(advertised("127.29.1.1:22345").as_deref(), Some("127.29.1.1:22345"));
        assert_eq!(advertised("data-1:7501").as_deref(), Some("data-1:7501"));
        for text in ["0.0.0.0:7501", "[::]:7501", "127.0.0.1:0"] {
            assert_eq!(advertised(text), None, "{text}");
        }
    }

    #[test]
    fn a_mistake_is_explained() {
        let told = parse(":7401").unwrap_err().to_string();
        assert!(told.contains("127.0.0.1:7401") && told.contains("0.0.0.0:7401"), "{told}");
        for text in ["", "7401", "127.0.0.1", "host:", "::1:80", "a b:80", "host:99999"] {
            assert!(matches!(parse(text), Err(ListenAddressError::Address(_))), "{text}");
        }
    }

    #[test]
    fn a_url_says_where_objects_are() {
        let url: ObjectsUrl = "http://127.0.0.1:8888/a%20b/?fsync=true".parse().unwrap();
        assert_eq!((url.server.as_str(), &*url.path, &*url.query), ("127.0.0.1:8888", "/a%20b/", "?fsync=true"));
        let url: ObjectsUrl = "http://[::1]".parse().unwrap();
        assert_eq!((url.server.as_str(), &*url.path, &*url.query), ("[::1]:80", "/", ""));
        let url: ObjectsUrl = "https://host/a".parse().unwrap();
        assert_eq!((url.server.as_str(), url.has_tls), ("host:443", true));
        for text in ["", "127.0.0.1:80", "http://me:secret@host/", "file:///tmp"] {
            let told = text.parse::<ObjectsUrl>().unwrap_err();
            assert!(told.ends_with("write http://host:port/path/ or https://host:port/path/"), "{told}");
        }
    }

    #[test]
    fn the_address_of_a_server_may_be_copied_from_a_url() {
        for text in ["10.0.0.1:7401", " http://10.0.0.1:7401 ", "HTTP://10.0.0.1:7401/", "10.0.0.1:7401/"] {
            assert_eq!(server_address(text).unwrap().as_str(), "10.0.0.1:7401", "{text}");
        }
        assert!(server_address("https://10.0.0.1:7401").unwrap_err().contains("LODE_TLS_CA"));
        for text in ["", "http://", "http://host", "ftp://host:1", "http://host:1/objects"] {
            assert!(server_address(text).is_err(), "{text}");
        }
    }

    #[test]
    fn lists_may_have_spaces() {
        assert_eq!(listed::<u8>(" 7 "), Ok(7));
        assert!(listed::<u8>("7 8").is_err());
    }
}
