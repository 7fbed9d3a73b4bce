//! What clients will find wrong with a server's own certificate.

use std::path::Path;
use std::time::Duration;

use lode_core::base::certificate::ServedCertificate;
use lode_core::base::time::WallTime;
use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error};
use x509_parser::prelude::{ASN1Time, X509Certificate, X509Version};

use super::error::{OLD_VERSION, date, names};

/// Why clients refuse this certificate now, if they do. `host` is the name or IP address that they call, if it is known.
/// Whether they trust its CA is for them to say.
pub(super) fn flaw(certificate: &CertificateDer<'_>, host: Option<&str>) -> Option<String> {
    if let Some(expiry) = expiry(certificate).filter(|expiry| *expiry < UnixTime::now()) {
        return Some(format!("it expired on {}", date(expiry)));
    }
    if let Some(begin) = begin(certificate).filter(|begin| *begin > UnixTime::now()) {
        return Some(format!("it is not valid before {}", date(begin)));
    }
    if parse(certificate)?.version() != X509Version::V3 {
        return Some(format!("it {OLD_VERSION}"));
    }
    let host = host?;
    let name = ServerName::try_from(host).ok()?;
    let parsed = ParsedCertificate::try_from(certificate).ok()?;
    match verify_server_name(&parsed, &name) {
        Err(Error::InvalidCertificate(CertificateError::NotValidForNameContext { presented, .. })) => Some(format!(
            "it is for {}, but clients call this server at {host}: this must be among its subjectAltNames",
            names(&presented)
        )),
        Ok(()) | Err(_) => None,
    }
}

/// The lifetime of the certificate in this file; `None` if it is damaged.
pub(super) fn describe(certificate: &CertificateDer<'_>, file: &Path) -> Option<ServedCertificate> {
    let wall_time = |time: ASN1Time| WallTime::from_millis(u64::try_from(time.timestamp()).unwrap_or(0) * 1000);
    let parsed = parse(certificate)?;
    Some(ServedCertificate {
        file: file.display().to_string(),
        begins: wall_time(parsed.validity().not_before),
        expires: wall_time(parsed.validity().not_after),
    })
}

/// Whether the certificate names this host.
pub(super) fn is_for(certificate: &CertificateDer<'_>, host: &str) -> bool {
    let both = ParsedCertificate::try_from(certificate).ok().zip(ServerName::try_from(host).ok());
    both.is_some_and(|(parsed, name)| verify_server_name(&parsed, &name).is_ok())
}

/// `None` if the certificate is damaged.
pub(super) fn parse(certificate: &[u8]) -> Option<X509Certificate<'_>> {
    x509_parser::parse_x509_certificate(certificate).ok().map(|(_, parsed)| parsed)
}

fn expiry(certificate: &CertificateDer<'_>) -> Option<UnixTime> {
    time(parse(certificate)?.validity().not_after)
}

fn begin(certificate: &CertificateDer<'_>) -> Option<UnixTime> {
    time(parse(certificate)?.validity().not_before)
}

fn time(time: ASN1Time) -> Option<UnixTime> {
    Some(UnixTime::since_unix_epoch(Duration::from_secs(time.timestamp().try_into().ok()?)))
}
