//! The certificate and the key with which a server speaks TLS.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use rustls::crypto::ring;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{Error as RustlsError, ServerConfig};

use super::error::date;
use super::reread::Reread;
use super::{pem, validity};

/// How often the log reminds of a certificate that expires soon.
const REMIND_EVERY: Duration = Duration::from_secs(24 * 3600);

/// A certificate and its key in two files. New connections use what the files contain now, so that a renewed
/// certificate needs no restart. One that clients would refuse does not replace a good one.
#[derive(Debug)]
pub struct TlsFiles {
    certificate: PathBuf,
    key: PathBuf,
    config: Reread<ServerConfig>,
    /// The name or IP address that clients call, if it is known.
    host: OnceLock<String>,
    /// The server's own certificate, as it is used now.
    own: Mutex<CertificateDer<'static>>,
    reminded: Mutex<Option<Instant>>,
}

/// Why a certificate and a key cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("cannot read {}: {error}", file.display())]
    Unreadable { file: PathBuf, error: io::Error },
    #[error("{} has no certificate: it must have lines with BEGIN CERTIFICATE (PEM)", file.display())]
    NoCertificate { file: PathBuf },
    #[error("{} has no key that can be read: it must have lines with BEGIN PRIVATE KEY (PEM){hint}", file.display())]
    NoKey { file: PathBuf, hint: &'static str },
    #[error(
        "the key in {} does not belong to the first certificate in {}: that must be the server's own, and those of its issuers follow",
        key.display(), certificate.display()
    )]
    OtherKey { certificate: PathBuf, key: PathBuf },
    #[error("the certificate in {} cannot be used: {reason}", file.display())]
    Unusable { file: PathBuf, reason: String },
}

impl TlsFiles {
    /// Reads both files.
    ///
    /// # Errors
    /// If they cannot be read or used.
    pub fn read(certificate: &Path, key: &Path) -> Result<Arc<Self>, TlsError> {
        let files = vec![certificate.to_owned(), key.to_owned()];
        let mut own = CertificateDer::from(Vec::<u8>::new());
        let config = Reread::new(files, || {
            config(certificate, key).map(|(config, first)| {
                own = first;
                config
            })
        })?;
        Ok(Arc::new(Self {
            certificate: certificate.to_owned(),
            key: key.to_owned(),
            config,
            host: OnceLock::new(),
            own: Mutex::new(own),
            reminded: Mutex::new(None),
        }))
    }

    pub(super) fn set_host(&self, host: &str) {
        self.host.get_or_init(|| host.to_owned());
    }

    pub(super) fn flaw(&self) -> Option<String> {
        self.flaw_of(&self.own.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn flaw_of(&self, certificate: &CertificateDer<'_>) -> Option<String> {
        validity::flaw(certificate, self.host.get().map(String::as_str))
    }

    /// Reads the changed files. A certificate that clients would refuse is better than another one that they refuse, because
    /// some clients may not check it. It is not better than a good one.
    fn renewed(&self) -> Result<Arc<ServerConfig>, TlsError> {
        let (config, renewed) = config(&self.certificate, &self.key)?;
        if let Some(reason) = self.flaw_of(&renewed) {
            if self.flaw().is_none() {
                return Err(TlsError::Unusable { file: self.certificate.clone(), reason });
            }
            tracing::warn!(file = %self.certificate.display(), reason, "clients refuse the changed certificate");
        }
        *self.own.lock().unwrap_or_else(PoisonError::into_inner) = renewed;
        Ok(config)
    }

    /// Logs once a day that the certificate expires soon.
    fn remind(&self) {
        let mut reminded = self.reminded.lock().unwrap_or_else(PoisonError::into_inner);
        if reminded.is_some_and(|at| at.elapsed() < REMIND_EVERY) {
            return;
        }
        *reminded = Some(Instant::now());
        drop(reminded);
        if let Some(expiry) = validity::near_expiry(&self.own.lock().unwrap_or_else(PoisonError::into_inner)) {
            tracing::warn!(file = %self.certificate.display(), expiry = date(expiry), "renew the certificate: it expires soon");
        }
    }

    /// What a new connection needs.
    pub(super) fn config(&self) -> Arc<ServerConfig> {
        self.remind();
        self.config.current(|| self.renewed())
    }

    #[cfg(test)]
    pub(super) fn config_now(&self) -> Arc<ServerConfig> {
        self.config.look_now(|| self.renewed())
    }
}

/// Reads both files. Also returns the server's own certificate, which is the first one.
fn config(certificate: &Path, key: &Path) -> Result<(Arc<ServerConfig>, CertificateDer<'static>), TlsError> {
    let read = |file: &Path| pem::read(file).map_err(|error| TlsError::Unreadable { file: file.to_owned(), error });
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&read(certificate)?).collect();
    let chain = chain.unwrap_or_default();
    let own = chain.first().cloned().ok_or_else(|| TlsError::NoCertificate { file: certificate.to_owned() })?;
    let key_text = read(key)?;
    let private = PrivateKeyDer::from_pem_slice(&key_text).map_err(|_| {
        let is_encrypted = key_text.windows(9).any(|window| window == b"ENCRYPTED");
        let hint = if is_encrypted { ". It is encrypted: `openssl pkey -in FILE` decrypts it" } else { "" };
        TlsError::NoKey { file: key.to_owned(), hint }
    })?;
    let unusable = |error: RustlsError| {
        let certificate = certificate.to_owned();
        if matches!(error, RustlsError::InconsistentKeys(_)) {
            TlsError::OtherKey { certificate, key: key.to_owned() }
        } else {
            TlsError::Unusable { file: certificate, reason: error.to_string() }
        }
    };
    let mut config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .and_then(|config| config.with_no_client_auth().with_single_cert(chain, private))
        .map_err(unusable)?;
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok((Arc::new(config), own))
}
