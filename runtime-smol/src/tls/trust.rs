//! Whose certificates a client accepts.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, Connection, RootCertStore};

use super::external::ExternalCas;
use super::loopback::OnlyLoopback;
use super::pem;
use super::provider::crypto_provider;
use super::reread::Reread;
use super::session::Session;
use super::verifier::Verifier;

const STORE_CA_PLACE: &str = "the file for --source-ca (import) or --target-ca (replicate)";

/// The CAs (certificate authorities) that a client trusts. It accepts a server whose certificate one of them has signed
/// for the address that the client calls, be it a name or an IP address. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Trust {
    /// Where error messages tell the operator to put a missing CA, if not in `--tls-ca`.
    ca_place: Option<&'static str>,
    /// `None`: the CAs of the system, or none.
    file: Option<Arc<Path>>,
    config: Arc<Reread<ClientConfig>>,
}

/// Why there are no CAs to trust.
#[derive(Debug, thiserror::Error)]
pub enum TrustError {
    #[error("cannot read {}: {error}", file.display())]
    Unreadable { file: PathBuf, error: io::Error },
    #[error("{} has no certificate: it must have lines with BEGIN CERTIFICATE (PEM)", file.display())]
    NoCertificate { file: PathBuf },
    #[error("a certificate in {} cannot be used: {reason}", file.display())]
    Unusable { file: PathBuf, reason: String },
    #[error("this system has no CA certificates: install them (package ca-certificates), or name a file with --tls-ca")]
    NoneOnSystem,
    #[error("TLS cannot be used: {0}")]
    NoTls(String),
}

impl Trust {
    /// Trusts the CAs whose certificates are in this file, in PEM. If it changes, new connections use the new ones.
    ///
    /// # Errors
    /// If the file cannot be read, or has no certificate.
    pub fn of_file(file: &Path) -> Result<Self, TrustError> {
        let config = Reread::new(vec![file.to_owned()], || config(Some(file)))?;
        Ok(Self { ca_place: None, file: Some(file.into()), config: Arc::new(config) })
    }

    /// Trusts the certificates in this PEM text. One may be the self-signed one of the server itself, as many stores have it.
    ///
    /// # Errors
    /// If the text has no certificate.
    #[doc(hidden)]
    pub fn of_store(pem: &[u8]) -> Result<Self, TrustError> {
        let found: Vec<_> = CertificateDer::pem_slice_iter(pem).map_while(Result::ok).collect();
        if found.is_empty() {
            return Err(TrustError::NoCertificate { file: "the file of the CA".into() });
        }
        Self::of_external(found, STORE_CA_PLACE)
    }

    /// Trusts these CAs for another store. Blocks.
    pub(crate) fn of_store_cas(cas: &ExternalCas) -> Result<Self, TrustError> {
        Self::of_external(cas.read(), STORE_CA_PLACE)
    }

    /// Trusts these certificates for a server outside the cluster. One may be the server's own self-signed certificate.
    pub(crate) fn of_external(
        trusted: Vec<CertificateDer<'static>>,
        ca_place: &'static str,
    ) -> Result<Self, TrustError> {
        let read = || {
            let mut config = trusting(RootCertStore::empty())?;
            // Only Lode's own servers bind a proof to the connection.
            config.require_ems = false;
            let verifier = Verifier::new(trusted, true, config.crypto_provider().signature_verification_algorithms);
            config.dangerous().set_certificate_verifier(Arc::new(verifier));
            Ok::<_, TrustError>(Arc::new(config))
        };
        Ok(Self { ca_place: Some(ca_place), file: None, config: Arc::new(Reread::new(Vec::new(), read)?) })
    }

    /// Explains why a handshake with this trust has failed, and what to do.
    pub(crate) fn explain(&self, error: &io::Error) -> String {
        self.ca_place.map_or_else(|| super::explain(error), |place| super::external::explain(error, place))
    }

    /// Trusts the CAs that the system trusts.
    ///
    /// # Errors
    /// If there are none.
    pub fn of_system() -> Result<Self, TrustError> {
        Ok(Self { ca_place: None, file: None, config: Arc::new(Reread::new(Vec::new(), || config(None))?) })
    }

    /// Trusts every server at a loopback address, such as 127.0.0.1, and no other. The certificate of such a server is usually
    /// for its public name. This is as safe as plain HTTP to that address: any program of this machine may listen there.
    ///
    /// # Errors
    /// If TLS cannot be used at all.
    pub fn of_loopback() -> Result<Self, TrustError> {
        let read = || {
            let mut config = trusting(RootCertStore::empty())?;
            let verifier = OnlyLoopback(config.crypto_provider().signature_verification_algorithms);
            config.dangerous().set_certificate_verifier(Arc::new(verifier));
            Ok::<_, TrustError>(Arc::new(config))
        };
        Ok(Self { ca_place: None, file: None, config: Arc::new(Reread::new(Vec::new(), read)?) })
    }

    /// The client's side of a new connection to a server at this host, which is a name or an IP address.
    ///
    /// # Errors
    /// If no certificate can be for this host.
    pub fn session(&self, host: &str) -> io::Result<Session> {
        let invalid = |error| io::Error::new(io::ErrorKind::InvalidInput, error);
        let name = ServerName::try_from(host.to_owned())
            .map_err(|_| invalid(format!("{host} is not a valid TLS server name")))?;
        let config = self.config.current(|| config(self.file.as_deref()));
        let connection = ClientConnection::new(config, name).map_err(|error| invalid(error.to_string()))?;
        Ok(Session::new(Connection::Client(connection)))
    }
}

fn config(file: Option<&Path>) -> Result<Arc<ClientConfig>, TrustError> {
    trusting(file.map_or_else(roots_of_system, roots_in)?).map(Arc::new)
}

fn trusting(roots: RootCertStore) -> Result<ClientConfig, TrustError> {
    let mut provider = crypto_provider();
    // It has 10 rounds where AES-256 has 14, and is as strong as the key exchange.
    provider.cipher_suites.sort_by_key(|suite| suite.suite() != rustls::CipherSuite::TLS13_AES_128_GCM_SHA256);
    let mut config = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| TrustError::NoTls(error.to_string()))?
        .with_root_certificates(roots)
        .with_no_client_auth();
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    // Without this extension, the binding of a connection with TLS 1.2 would not be unique (RFC 9266 §4.2).
    config.require_ems = true;
    Ok(config)
}

fn roots_in(file: &Path) -> Result<RootCertStore, TrustError> {
    let text = pem::read(file).map_err(|error| TrustError::Unreadable { file: file.to_owned(), error })?;
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&text).collect();
    let found = found.ok().filter(|found| !found.is_empty());
    let mut roots = RootCertStore::empty();
    for certificate in found.ok_or_else(|| TrustError::NoCertificate { file: file.to_owned() })? {
        let unusable = |error: rustls::Error| TrustError::Unusable { file: file.to_owned(), reason: error.to_string() };
        roots.add(certificate).map_err(unusable)?;
    }
    Ok(roots)
}

fn roots_of_system() -> Result<RootCertStore, TrustError> {
    let mut roots = RootCertStore::empty();
    // Systems have certificates that are too old to be understood. Nobody needs those.
    let (added, _ignored) = roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if added == 0 { Err(TrustError::NoneOnSystem) } else { Ok(roots) }
}
