//! What clients will find wrong with a server's own certificate.

use std::time::Duration;

use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error, RootCertStore};

use super::error::{date, names};

/// Why clients refuse this certificate now, if they do. `host` is the name or IP address that they call, if it is known.
/// Whether they trust its CA is for them to say.
pub(super) fn flaw(certificate: &CertificateDer<'_>, host: Option<&str>) -> Option<String> {
    if let Some(expiry) = expiry(certificate).filter(|expiry| *expiry < UnixTime::now()) {
        return Some(format!("it has expired on {}", date(expiry)));
    }
    if let Some(begin) = begin(certificate).filter(|begin| *begin > UnixTime::now()) {
        return Some(format!("it is not valid before {}", date(begin)));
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

/// When the certificate expires, if less than a tenth of its time is left.
pub(super) fn near_expiry(certificate: &CertificateDer<'_>) -> Option<UnixTime> {
    let (begin, end, now) = (begin(certificate)?.as_secs(), expiry(certificate)?, UnixTime::now().as_secs());
    let whole = end.as_secs().saturating_sub(begin);
    (end.as_secs().saturating_sub(now) < whole / 10).then_some(end)
}

fn expiry(certificate: &CertificateDer<'_>) -> Option<UnixTime> {
    let CertificateError::ExpiredContext { not_after, .. } = error_at(certificate, u64::MAX)? else { return None };
    Some(not_after)
}

fn begin(certificate: &CertificateDer<'_>) -> Option<UnixTime> {
    let CertificateError::NotValidYetContext { not_before, .. } = error_at(certificate, 0)? else { return None };
    Some(not_before)
}

/// What is wrong with the certificate at this time, in seconds since 1970. rustls does not tell the dates of a certificate,
/// but it checks them before anything else, and its error contains the one that is not met.
fn error_at(certificate: &CertificateDer<'_>, seconds: u64) -> Option<CertificateError> {
    let parsed = ParsedCertificate::try_from(certificate).ok()?;
    let time = UnixTime::since_unix_epoch(Duration::from_secs(seconds));
    match verify_server_cert_signed_by_trust_anchor(&parsed, &RootCertStore::empty(), &[], time, &[]) {
        Err(Error::InvalidCertificate(error)) => Some(error),
        Ok(()) | Err(_) => None,
    }
}
