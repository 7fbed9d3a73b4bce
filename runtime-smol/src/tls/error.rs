//! Why a connection with TLS could not be opened, in words that say what to do.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant, UNIX_EPOCH};

use rustls::pki_types::UnixTime;
use rustls::{AlertDescription, CertificateError, Error, InvalidMessage};

use crate::base::flood_log;

/// How many causes are remembered. While there are more, further ones are not logged.
const CAUSES_MAX: usize = 64;

pub(super) const OLD_VERSION: &str = "is X.509 version 1, and so has no subjectAltName, which most clients need: issue it \
     again with one (`openssl req -x509 -addext subjectAltName=DNS:NAME …`)";

/// Explains why a client has no connection to a server, and what to do: a sentence about the server, without its end.
#[must_use]
pub fn explain(error: &io::Error) -> String {
    match error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) {
        Some(error) => explain_tls(error),
        None if error.kind() == io::ErrorKind::UnexpectedEof => {
            "it has closed the connection instead of speaking TLS".to_owned()
        }
        None => error.to_string(),
    }
}

fn explain_tls(error: &Error) -> String {
    if let Error::InvalidMessage(InvalidMessage::InvalidContentType) = error {
        return "it speaks plain HTTP there, and not TLS: give it a certificate, or connect without --tls-ca and \
                LODE_TLS_CA"
            .to_owned();
    }
    let Error::InvalidCertificate(error) = error else { return error.to_string() };
    // The signature is wrong if another CA has the same name as one that is trusted.
    if [CertificateError::UnknownIssuer, CertificateError::BadSignature].contains(error) {
        return "its certificate is not signed by a CA that is trusted here: name the file with the certificate of its CA \
                in --tls-ca or LODE_TLS_CA"
            .to_owned();
    }
    if let CertificateError::NotValidForNameContext { presented, .. } = error {
        return format!(
            "its certificate is for {}, but not for the address that was called: this must be among its \
             subjectAltNames",
            names(presented)
        );
    }
    if let CertificateError::ExpiredContext { not_after, .. } = error {
        return format!("its certificate expired on {}: renew it", date(*not_after));
    }
    if let CertificateError::NotValidYetContext { not_before, .. } = error {
        return format!(
            "its certificate is not valid before {}: compare the clocks of both machines",
            date(*not_before)
        );
    }
    if error.to_string().contains("CaUsedAsEndEntity") {
        return "its certificate is that of a CA: sign another one for the server with it".to_owned();
    }
    if error.to_string().contains("UnsupportedCertVersion") {
        return format!("its certificate {OLD_VERSION}");
    }
    format!("its certificate cannot be used: {error}")
}

/// The names in a certificate as people write them. rustls has them as `DnsName("a.example")` and `IpAddress(10.0.0.1)`.
pub(super) fn names(presented: &[String]) -> String {
    let plain = |name: &String| {
        let dns = name.strip_prefix("DnsName(\"").and_then(|name| name.strip_suffix("\")"));
        let ip = || name.strip_prefix("IpAddress(").and_then(|name| name.strip_suffix(')'));
        dns.or_else(ip).unwrap_or(name).to_owned()
    };
    let names: Vec<_> = presented.iter().map(plain).collect();
    if names.is_empty() { "no name or address".to_owned() } else { names.join(", ") }
}

pub(super) fn date(time: UnixTime) -> String {
    httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_secs(time.as_secs()))
}

/// Whether a client has ended the negotiation because it does not accept the server's certificate.
pub(crate) fn is_distrust(error: &io::Error) -> bool {
    let Some(Error::AlertReceived(alert)) = error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) else {
        return false;
    };
    [
        AlertDescription::UnknownCA,
        AlertDescription::BadCertificate,
        AlertDescription::UnsupportedCertificate,
        AlertDescription::CertificateExpired,
        AlertDescription::CertificateUnknown,
    ]
    .contains(alert)
}

/// Whether this cause was not logged in the last minute. If so, it counts as logged now.
pub(crate) fn is_new(cause: &str) -> bool {
    static LOGGED: Mutex<BTreeMap<String, Instant>> = Mutex::new(BTreeMap::new());
    let mut logged = LOGGED.lock().unwrap_or_else(PoisonError::into_inner);
    logged.retain(|_, at| at.elapsed() < flood_log::PERIOD);
    if logged.len() >= CAUSES_MAX || logged.contains_key(cause) {
        return false;
    }
    logged.insert(cause.to_owned(), Instant::now());
    true
}
