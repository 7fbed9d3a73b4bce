//! Parses the URL of a database as libpq does.

mod known;
mod parameters;

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;
use std::sync::Arc;

use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use sqlx::ConnectOptions as _;
use sqlx::postgres::PgConnectOptions;

use self::parameters::{Environment, Parameter, Parameters, UnknownNames};
use super::tls::Encryption;
use crate::base::url_text;
use crate::base::url_text::{HIDDEN, is_ambiguous, split_port};

/// The URL of a PostgreSQL database: `postgres://user:password@host:port/database`.
///
/// If the user, password or port is missing, it is taken from libpq's environment (`PGUSER`, `PGPASSWORD`, `PGPORT`,
/// `~/.pgpass`). The defaults are the user who runs this process, no password, and 5432. In the user and password, `/`,
/// `?` and `#` are written `%2F`, `%3F` and `%23`, as in other programs. A Unix socket is
/// `postgres:///database?host=/run/postgresql&user=user`. The URL is displayed without its password.
///
/// A primary and its standbys are separated by commas: `postgres://user@one:5432,two:5432/database`. Each of libpq's
/// parameters, such as `?sslmode=verify-full`, is carried out, makes no difference, or is refused.
#[derive(Clone)]
pub struct PostgresUrl(Arc<Parsed>);

struct Parsed {
    user: String,
    database: String,
    /// There is at least one host.
    hosts: Vec<Host>,
}

/// One of the servers in a URL. It has no `Debug`, because its options contain the password.
#[derive(Clone)]
pub(super) struct Host {
    /// A name, an IP address without brackets, or the directory of a Unix socket. The server's certificate must be for this name.
    pub(super) name: String,
    /// Where to connect, and as whom.
    pub(super) options: PgConnectOptions,
    pub(super) encryption: Encryption,
    /// Whether its URL is [ambiguous](is_ambiguous). The name may then be a part of the password, and is never shown.
    pub(super) is_hidden: bool,
    /// Whether we must look its address up for sqlx, which would otherwise connect to the one in `PGHOSTADDR`.
    pub(super) needs_own_lookup: bool,
}

/// The text is not a valid URL of a database.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the PostgreSQL URL is invalid ({reason}): write it as postgres://user:password@host:port/database")]
pub struct PostgresUrlError {
    reason: String,
}

impl PostgresUrl {
    /// The servers in the order of the URL. There is at least one.
    pub(super) fn hosts(&self) -> &[Host] {
        &self.0.hosts
    }

    fn parse(text: &str, environment: Environment<'_>) -> Result<Self, String> {
        let rest = text.strip_prefix("postgres://").or_else(|| text.strip_prefix("postgresql://"));
        let rest = rest.ok_or("it does not begin with postgres://")?;
        url_text::check(rest)?;
        let is_hidden = is_ambiguous(rest);
        // If a password contains an unescaped `&`, the rest of it looks like another parameter.
        let password_may_continue = rest.split_once("password=").is_some_and(|(_, behind)| behind.contains('&'));
        let unknown_names = if is_hidden || password_may_continue { UnknownNames::Hide } else { UnknownNames::Show };
        let parameters = Parameters::new(split_into_parameters(rest)?, environment, unknown_names)?;
        let mut hosts = parse_hosts(&parameters)?;
        for host in &mut hosts {
            host.is_hidden = is_hidden;
            host.needs_own_lookup = environment("PGHOSTADDR").is_some() && host.options.get_socket().is_none();
        }
        // The URL must name a host. Otherwise the environment would decide where the catalog is.
        let user = hosts.first().ok_or("it has no host")?.options.get_username().to_owned();
        let database = parameters.get("dbname").ok_or("it has no database")?.to_owned();
        Ok(Self(Arc::new(Parsed { user, database, hosts })))
    }
}

impl FromStr for PostgresUrl {
    type Err = PostgresUrlError;

    fn from_str(text: &str) -> Result<Self, PostgresUrlError> {
        Self::parse(text.trim(), &|name| std::env::var(name).ok()).map_err(|reason| PostgresUrlError { reason })
    }
}

/// Turns everything behind the scheme into parameters. Those of the query come last, because they override the others.
fn split_into_parameters(rest: &str) -> Result<Vec<Parameter>, String> {
    let (before_query, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (authority, database) = before_query.split_once('/').unwrap_or((before_query, ""));
    let (login, hosts) = authority.rsplit_once('@').unwrap_or(("", authority));
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    let hosts: Option<(Vec<_>, Vec<_>)> = hosts.split(',').map(split_port).collect();
    let (hosts, ports) = hosts.ok_or("an IPv6 address must be written as [address]:port")?;
    let ports = if ports.iter().all(|port| port.is_empty()) { String::new() } else { ports.join(",") };
    let hosts = hosts.join(",");
    let mut parameters = Vec::new();
    for (name, value) in [("user", user), ("password", password), ("host", &hosts), ("port", &ports)] {
        parameters.push(Parameter { name: name.to_owned(), value: decode(value)? });
    }
    parameters.push(Parameter { name: "dbname".to_owned(), value: decode(database.trim_start_matches('/'))? });
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let (name, value) = pair
            .split_once('=')
            .ok_or_else(|| format!("{} has no value", parameters::describe(pair, UnknownNames::Hide)))?;
        // As in libpq, a plus sign does not stand for a space. The exception is `options`, where many programs write it that way.
        let value = if name == "options" { value.replace('+', " ") } else { value.to_owned() };
        parameters.push(Parameter { name: decode(name)?, value: decode(&value)? });
    }
    Ok(parameters)
}

fn decode(text: &str) -> Result<String, String> {
    let decoded = percent_decode_str(text).decode_utf8().ok().filter(|decoded| !decoded.contains('\0'));
    Ok(decoded.ok_or("it contains %00, or bytes that are not UTF-8")?.into_owned())
}

/// Pairs up the lists `host`, `hostaddr` and `port`. A single port is for all hosts.
fn parse_hosts(parameters: &Parameters) -> Result<Vec<Host>, String> {
    let list = |name| parameters.get(name).map_or_else(Vec::new, |list| list.split(',').collect::<Vec<_>>());
    let names = list("host");
    let addresses = list("hostaddr");
    let ports = list("port");
    let count = names.len().max(addresses.len());
    if !names.is_empty() && !addresses.is_empty() && names.len() != addresses.len() {
        return Err(format!("it has {} hosts, but {} values of hostaddr", names.len(), addresses.len()));
    }
    if ports.len() > 1 && ports.len() != count {
        return Err(format!("it has {count} hosts, but {} ports", ports.len()));
    }
    let nth_host = |index: usize| {
        let name = names.get(index).copied().unwrap_or_default();
        let address = addresses.get(index).copied().unwrap_or_default();
        let port = ports.get(index).or(ports.first()).copied().unwrap_or_default();
        parse_host(parameters, name, address, port)
    };
    (0..count).map(nth_host).collect()
}

/// Each of `name`, `address` and `port` is empty if the URL does not give it.
fn parse_host(parameters: &Parameters, name: &str, address: &str, port: &str) -> Result<Host, String> {
    if !address.is_empty() && address.parse::<IpAddr>().is_err() {
        return Err("hostaddr must be an IP address".to_owned());
    }
    let name = if name.is_empty() { address } else { name.trim_matches(['[', ']']) };
    let is_socket = name.starts_with('/');
    if name.is_empty() || (!is_socket && name.contains([' ', '@', '#', '/'])) {
        return Err("a host is missing, or is neither a name, an address nor a directory".to_owned());
    }
    let port = if port.is_empty() { "5432" } else { port };
    if !port.parse::<u16>().is_ok_and(|port| port > 0) {
        return Err("a port must be a number from 1 to 65535".to_owned());
    }
    // sqlx looks into `~/.pgpass` only when it parses a URL. So the options are passed to it as a URL for this one host.
    let pairs = [("host", name), ("port", port)].into_iter().chain(parameters.for_sqlx());
    let encode = |text| utf8_percent_encode(text, NON_ALPHANUMERIC);
    let query: Vec<_> = pairs.map(|(name, value)| format!("{}={}", encode(name), encode(value))).collect();
    let options: PgConnectOptions =
        format!("postgres:///?{}", query.join("&")).parse().map_err(|error| configuration_message(&error))?;
    let options = if address.is_empty() { options } else { options.host(address) };
    // PgBouncer refuses clients that set `extra_float_digits`, and the catalog has no floating-point numbers.
    let options = options.application_name(parameters.application_name()).extra_float_digits(None);
    let encryption = parameters.encryption()?;
    // PostgreSQL offers no TLS on Unix sockets.
    let encryption = if is_socket { Encryption::Never } else { encryption };
    let options = options.disable_statement_logging();
    Ok(Host { name: name.to_owned(), options, encryption, is_hidden: false, needs_own_lookup: false })
}

fn configuration_message(error: &sqlx::Error) -> String {
    if let sqlx::Error::Configuration(why) = error { why.to_string() } else { error.to_string() }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_hidden {
            return f.write_str(HIDDEN);
        }
        let name = &self.name;
        let port = self.options.get_port();
        if name.contains(':') { write!(f, "[{name}]:{port}") } else { write!(f, "{name}:{port}") }
    }
}

impl PartialEq for PostgresUrl {
    /// Compares all but the password and the parameters.
    fn eq(&self, other: &Self) -> bool {
        let place = |host: &Host| (host.name.clone(), host.options.get_port());
        self.0.user == other.0.user
            && self.0.database == other.0.database
            && self.hosts().iter().map(place).eq(other.hosts().iter().map(place))
    }
}

impl Eq for PostgresUrl {}

impl fmt::Display for PostgresUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Parsed { user, database, hosts } = &*self.0;
        let list = |text: fn(&Host) -> String| hosts.iter().map(text).collect::<Vec<_>>().join(",");
        if hosts.iter().any(|host| host.is_hidden) {
            write!(f, "postgres://{HIDDEN}")
        } else if hosts.iter().any(|host| host.options.get_socket().is_some()) {
            let names = list(|host| host.name.clone());
            let ports = list(|host| host.options.get_port().to_string());
            write!(f, "postgres:///{database}?host={names}&port={ports}&user={user}")
        } else {
            write!(f, "postgres://{user}@{}/{database}", list(Host::to_string))
        }
    }
}

impl fmt::Debug for PostgresUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PostgresUrl({self})")
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_password_is_never_shown() {
        let url: PostgresUrl = "postgres://lode:s3cret@db:5433/catalog?sslmode=require".parse().unwrap();
        for shown in [url.to_string(), format!("{url:?}")] {
            assert!(!shown.contains("s3cret") && shown.contains("postgres://lode@db:5433/catalog"), "{shown}");
        }
    }

    #[test]
    fn both_schemes_and_sockets_are_taken() {
        let socket: PostgresUrl = "postgresql:///catalog?host=/run/postgresql&port=5433&user=lode".parse().unwrap();
        assert_eq!(socket.to_string(), "postgres:///catalog?host=/run/postgresql&port=5433&user=lode");
        let ipv6: PostgresUrl = "postgres://lode@[::1]:5433/catalog".parse().unwrap();
        assert_eq!(ipv6.to_string(), "postgres://lode@[::1]:5433/catalog");
    }

    #[test]
    fn what_must_be_escaped_in_a_password_is_named() {
        for (text, told) in [
            ("postgres://lode:s3/cret@db/catalog", "a / in the user or the password must be written as %2F"),
            ("postgres://lode:12/s3cret@db:5432/catalog", "must be written as %2F"),
            ("postgres://lo/de@db/catalog", "must be written as %2F"),
            ("postgres://lode:s3?cret@db/catalog", "a ? in the user or the password must be written as %3F"),
            ("postgres://lode:s3#cret@db/catalog", "must be written as %23"),
        ] {
            let error = text.parse::<PostgresUrl>().unwrap_err().to_string();
            assert!(error.contains(told) && !error.contains("cret"), "{text}: {error}");
        }
        for (text, shown) in [
            ("postgres://lode:s3%2Fcr%3Fet@db/catalog", "postgres://lode@db:5432/catalog"),
            ("postgres://lode:s3@cret@db/catalog", "postgres://lode@db:5432/catalog"),
            ("postgres://lode@db/cata@log", "postgres://lode@db:5432/cata@log"),
            ("postgres://db:5433/catalog?user=lode&password=s3@cr/et", "postgres://lode@db:5433/catalog"),
            ("postgres://[::1]/catalog?user=a@b", "postgres://a@b@[::1]:5432/catalog"),
        ] {
            assert_eq!(text.parse::<PostgresUrl>().unwrap().to_string(), shown, "{text}");
        }
    }

    #[test]
    fn what_is_no_database_is_refused_without_its_password() {
        for text in [
            "postgres://u:s3cret@/catalog",
            "postgres:///catalog",
            "postgres://u:s3cret@:5432/catalog",
            "postgres://u:s3cret@db",
            "postgres://u:s3cret@db/",
            "postgres://u:s3cret@db:99999/catalog",
            "postgres://u:s3cret@db/catalog?sslmode=always",
            "mysql://u:s3cret@db/catalog",
            "u:s3cret@db",
            "",
        ] {
            let error = text.parse::<PostgresUrl>().unwrap_err().to_string();
            assert!(!error.contains("s3cret"), "{error}");
        }
    }

    #[test]
    fn several_hosts_are_paired_with_their_ports() {
        for (text, shown) in [
            ("postgres://u@a:1,b:2/c", "postgres://u@a:1,b:2/c"),
            ("postgres://u@a,[::1]:2,[::2]/c", "postgres://u@a:5432,[::1]:2,[::2]:5432/c"),
            ("postgres://a:1,b/c?user=u@v", "postgres://u@v@a:1,b:5432/c"),
            ("postgres://u@a,b/c?port=7", "postgres://u@a:7,b:7/c"),
            ("postgres://u@x/c?host=a,::1&port=1,2", "postgres://u@a:1,[::1]:2/c"),
            ("postgres://u@/c?hostaddr=127.0.0.1,127.0.0.2", "postgres://u@127.0.0.1:5432,127.0.0.2:5432/c"),
            ("postgres://u@%2Frun:1,b:2/c", "postgres:///c?host=/run,b&port=1,2&user=u"),
        ] {
            assert_eq!(PostgresUrl::parse(text, &|_| None).unwrap().to_string(), shown, "{text}");
        }
        for (text, told) in [
            ("postgres://u@a,b,c/d?port=1,2", "3 hosts, but 2 ports"),
            ("postgres://u@a,b/d?hostaddr=127.0.0.1", "2 hosts, but 1 values of hostaddr"),
            ("postgres://u@a,/d", "a host is missing"),
            ("postgres://u@a:0/d", "from 1 to 65535"),
            ("postgres://u@[::1/d", "[address]:port"),
        ] {
            let error = PostgresUrl::parse(text, &|_| None).unwrap_err();
            assert!(error.contains(told), "{text}: {error}");
        }
    }

    #[test]
    fn hostaddr_is_called_and_the_host_stays_the_name() {
        let url = PostgresUrl::parse("postgres://u@db/c?hostaddr=127.0.0.2", &|_| None).unwrap();
        assert_eq!((url.hosts()[0].name.as_str(), url.hosts()[0].options.get_host()), ("db", "127.0.0.2"));
    }

    proptest! {
        #[test]
        fn any_user_and_database_arrive_unchanged(user in "[^\\x00]{1,12}", database in "[^\\x00/][^\\x00]{0,12}") {
            let [written, name] = [&user, &database].map(|text| utf8_percent_encode(text, NON_ALPHANUMERIC));
            let url = PostgresUrl::parse(&format!("postgres://{written}:x@a,b/{name}"), &|_| None).unwrap();
            for Host { options, .. } in url.hosts() {
                prop_assert_eq!((options.get_username(), options.get_database()), (&*user, Some(&*database)));
            }
        }

        #[test]
        fn no_text_makes_the_parser_panic(rest in "([a1é%:,@/?&=#\\[\\]]|host=|port=|hostaddr=|options){0,16}") {
            let _outcome = PostgresUrl::parse(&format!("postgres://{rest}"), &|_| None);
        }
    }
}
