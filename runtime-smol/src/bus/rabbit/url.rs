//! Parses the URL of a broker as the user writes it.

use std::fmt;
use std::net::Ipv6Addr;
use std::str::FromStr;

use lapin::uri::{AMQPScheme, AMQPUri, AMQPUserInfo};

use super::tls::TlsOptions;
use crate::base::url_text;
use crate::base::url_text::{HIDDEN, is_ambiguous};
use crate::bus::limits::FRAME_BYTES;

/// Interval of AMQP heartbeats in both directions, in seconds.
const AMQP_HEARTBEAT_SECS: u16 = 10;

/// The URL of a RabbitMQ broker: `amqp://user:password@host:port/vhost`, or `amqps://…` for TLS. The defaults are the
/// user `guest`, the password `guest`, port 5672 (5671 with TLS) and the vhost `/`. A single `/` after the port also
/// means that vhost, as in the seed. The URL is displayed without its password.
///
/// The nodes of a RabbitMQ cluster are separated by commas: `amqp://user:password@host1:port,host2:port/vhost`.
///
/// With `amqps://`, it takes the parameters `cacertfile`, `certfile`, `keyfile` and `server_name_indication`. Others that concern
/// TLS are refused.
#[derive(Clone, PartialEq, Eq)]
pub struct BusUrl {
    uri: AMQPUri,
    /// The same URI with each further host.
    other_uris: Vec<AMQPUri>,
    pub(super) tls: TlsOptions,
    is_hidden: bool,
}

/// The text is not a valid URL of a broker.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the message broker URL is invalid ({reason}): write it as amqp://user:password@host:port/vhost")]
pub struct BusUrlError {
    reason: String,
}

impl BusUrl {
    /// Takes out of a message of the broker what may be a part of the password.
    pub(super) fn hide_in(&self, message: &str) -> String {
        message
            .split_once("vhost")
            .filter(|_| self.is_hidden)
            .map_or_else(|| message.to_owned(), |(before, _)| format!("{before}vhost {HIDDEN}"))
    }

    /// The URI with the first host.
    pub(super) const fn uri(&self) -> &AMQPUri {
        &self.uri
    }

    /// How many hosts it names.
    pub(super) const fn hosts(&self) -> usize {
        1 + self.other_uris.len()
    }

    /// The URL with only the host whose turn it is. The first one follows the last.
    pub(super) fn of_host(&self, turn: usize) -> Self {
        let other = (turn % self.hosts()).checked_sub(1).and_then(|index| self.other_uris.get(index));
        let uri = other.unwrap_or(&self.uri).clone();
        Self { uri, other_uris: Vec::new(), tls: self.tls.clone(), is_hidden: self.is_hidden }
    }

    /// The first host and its port. `None` if they may be a part of the password.
    pub(super) fn address(&self) -> Option<String> {
        (!self.is_hidden).then(|| address_of(&self.uri))
    }
}

impl FromStr for BusUrl {
    type Err = BusUrlError;

    fn from_str(text: &str) -> Result<Self, BusUrlError> {
        let (text, refuse) = (text.trim(), |reason: &str| BusUrlError { reason: reason.to_owned() });
        // The messages of the parser would repeat parts of the text.
        let known =
            text.split_once("://").filter(|(scheme, _)| ["amqp", "amqps"].contains(&scheme.to_lowercase().as_str()));
        let (_, rest) = known.ok_or_else(|| refuse("it does not begin with amqp:// or amqps://"))?;
        url_text::check(rest).map_err(|reason| refuse(&reason))?;
        if rest.split_once('#').is_some_and(|(_, behind)| behind.contains('@')) {
            return Err(refuse("a # in the user or the password must be written as %23"));
        }
        let is_hidden = is_ambiguous(rest);
        let (before_hosts, hosts, after_hosts) = split_at_hosts(text);
        if hosts.contains(';') {
            return Err(refuse("its hosts must be separated by commas"));
        }
        // Parts of the password would be looked up as hosts.
        if is_hidden && hosts.contains(',') {
            return Err(refuse(HIDDEN));
        }
        let mut uris = hosts.split(',').map(|host| uri_of(before_hosts, host, after_hosts));
        let uri = uris.next().unwrap_or_else(|| Err(refuse("it has no host")))?;
        let other_uris = uris.collect::<Result<_, _>>()?;
        let query = rest.split_once('?').map_or("", |(_, query)| query);
        let tls = TlsOptions::parse(query, uri.scheme == AMQPScheme::AMQPS)
            .map_err(|reason| refuse(if is_hidden { HIDDEN } else { &reason }))?;
        Ok(Self { uri, other_uris, tls, is_hidden })
    }
}

/// Splits a URL into the text before its hosts, the hosts with their ports, and the rest.
fn split_at_hosts(text: &str) -> (&str, &str, &str) {
    let authority_start = text.find("://").map_or(0, |at| at + "://".len());
    let authority_bytes = text.split_at(authority_start).1.find(['/', '?', '#']);
    let (until_path, after_hosts) = text.split_at(authority_bytes.map_or(text.len(), |bytes| authority_start + bytes));
    let (before_hosts, hosts) = until_path.split_at(until_path.rfind('@').map_or(authority_start, |at| at + 1));
    (before_hosts, hosts, after_hosts)
}

/// The URI for one host and port.
fn uri_of(before_host: &str, host_and_port: &str, after_host: &str) -> Result<AMQPUri, BusUrlError> {
    let refuse = |reason: &str| BusUrlError { reason: reason.to_owned() };
    // The parser refuses a fragment, but earlier releases have ignored it.
    let after_host = after_host.split('#').next().unwrap_or_default();
    let parsed = format!("{before_host}{host_and_port}{after_host}").parse::<AMQPUri>();
    let mut uri = parsed.map_err(|reason| refuse(reason.split(':').next().unwrap_or_default()))?;
    match host_of(host_and_port) {
        // The parser uses `localhost` if it finds no host.
        Some("") | None => return Err(refuse("it has no host")),
        Some(host) if host.starts_with('[') => uri.authority.host = ipv6(host)?.to_string(),
        Some(_) => {}
    }
    // RabbitMQ accepts no empty user or password, so these stand for the defaults.
    let login = &mut uri.authority.userinfo;
    if login.username.is_empty() {
        login.username = AMQPUserInfo::default().username;
    }
    if login.password.is_empty() {
        login.password = AMQPUserInfo::default().password;
    }
    if uri.vhost.is_empty() {
        "/".clone_into(&mut uri.vhost);
    }
    uri.query.heartbeat = Some(AMQP_HEARTBEAT_SECS);
    // Small frames keep lapin's buffers small. Our messages are short, and a longer body is split into several frames.
    uri.query.frame_max = Some(FRAME_BYTES);
    Ok(uri)
}

/// The host without its port, including the brackets of an IPv6 address.
fn host_of(host_and_port: &str) -> Option<&str> {
    match host_and_port.find(']') {
        Some(end) => host_and_port.get(..=end),
        None => host_and_port.split(':').next(),
    }
}

/// Parses an IPv6 address in brackets. The URL parser does not recognize it as a host.
fn ipv6(host: &str) -> Result<Ipv6Addr, BusUrlError> {
    let address = host.trim_start_matches('[').trim_end_matches(']');
    address.parse().map_err(|_| BusUrlError { reason: "its host is not an IPv6 address".to_owned() })
}

fn address_of(uri: &AMQPUri) -> String {
    let authority = &uri.authority;
    let (open, close) = if authority.host.contains(':') { ("[", "]") } else { ("", "") };
    format!("{open}{}{close}:{}", authority.host, authority.port)
}

impl fmt::Display for BusUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_hidden {
            return write!(f, "{}://{HIDDEN}", self.uri.scheme);
        }
        let addresses: Vec<_> = [&self.uri].into_iter().chain(&self.other_uris).map(address_of).collect();
        write!(f, "{}://{}@{}", self.uri.scheme, self.uri.authority.userinfo.username, addresses.join(","))?;
        if self.uri.vhost == "/" { Ok(()) } else { write!(f, "/{}", self.uri.vhost) }
    }
}

impl fmt::Debug for BusUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "BusUrl({self})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(text: &str) -> AMQPUri {
        text.parse::<BusUrl>().unwrap().uri
    }

    #[test]
    fn what_is_left_out_is_filled_in() {
        let uri = parsed("amqp://broker");
        assert_eq!((uri.authority.host.as_str(), uri.authority.port), ("broker", 5672));
        assert_eq!((uri.vhost.as_str(), uri.query.heartbeat), ("/", Some(10)));
        assert_eq!(parsed("amqps://broker").authority.port, 5671);
        assert_eq!(parsed("amqp://broker:5672/").vhost, "/");
        assert_eq!(parsed("amqp://broker:5672/%2f").vhost, "/");
        assert_eq!(parsed("amqp://broker:5672/store?heartbeat=60").vhost, "store");
        assert_eq!(parsed("amqp://broker?heartbeat=60").query.heartbeat, Some(10));
        assert_eq!(parsed("amqp://guest:@broker").authority.userinfo.password, "guest");
        assert_eq!(parsed("amqp://:secret@broker").authority.userinfo.username, "guest");
        assert_eq!(parsed("amqp://broker/store#note").vhost, "store");
    }

    #[test]
    fn an_ipv6_address_is_not_taken_for_localhost() {
        let url: BusUrl = "amqp://u:p@[2001:db8::1]:5673".parse().unwrap();
        assert_eq!((url.uri.authority.host.as_str(), url.uri.authority.port), ("2001:db8::1", 5673));
        assert_eq!(url.to_string(), "amqp://u@[2001:db8::1]:5673");
        assert_eq!(parsed("amqp://127.0.0.1:5673").authority.host, "127.0.0.1");
    }

    #[test]
    fn several_hosts_share_the_rest_of_the_url_and_take_turns() {
        let url: BusUrl = "amqp://u:p,q@a,b:5673,[::1]/store".parse().unwrap();
        assert_eq!(url.to_string(), "amqp://u@a:5672,b:5673,[::1]:5672/store");
        for (turn, host) in ["a", "b:5673", "[::1]", "a"].into_iter().enumerate() {
            assert_eq!(url.of_host(turn), format!("amqp://u:p,q@{host}/store").parse().unwrap());
        }
    }

    #[test]
    fn the_password_is_never_shown() {
        let url: BusUrl = "amqp://lode:s3cret@broker:5672/store".parse().unwrap();
        for shown in [url.to_string(), format!("{url:?}")] {
            assert!(!shown.contains("s3cret") && shown.contains("amqp://lode@broker:5672/store"), "{shown}");
        }
    }

    #[test]
    fn what_is_no_broker_url_is_refused() {
        for text in [
            "",
            "broker",
            "broker:5672",
            "http://broker",
            "amqp://",
            "amqp:///x",
            "amqp://u:p@:5672",
            "amqp://broker:99999",
            "amqp://[::1",
            "amqp://[zz]:5672",
            "amqp:broker",
            "amqp://a,",
            "amqp://a,,b",
            "amqp://a,b:99999",
            "amqp://u:p@ss,word/x@a",
        ] {
            assert!(text.parse::<BusUrl>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_refusal_does_not_show_the_password() {
        for text in ["amqp://u:s3cret@:5672", "amqp:u:s3cret", "amqp://u:s3cret@broker:99999", "http://u:s3cret@broker"]
        {
            let error = text.parse::<BusUrl>().unwrap_err().to_string();
            assert!(!error.contains("s3cret"), "{error}");
        }
    }
}
