//! The CAs for identity providers, event targets and other stores. They never count between Lode's own servers.

use std::path::{Path, PathBuf};
use std::{fs, io};

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{CertificateError, Error, InvalidMessage};

use super::pem;

/// The system's CAs, and those in the subdirectory `CAs` of `--certs-dir`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ExternalCas {
    pub(crate) directory: Option<PathBuf>,
}

impl ExternalCas {
    /// Reads the current certificates. Blocks.
    pub(crate) fn read(&self) -> Vec<CertificateDer<'static>> {
        let mut certificates = rustls_native_certs::load_native_certs().certs;
        let entries = self.directory.iter().flat_map(fs::read_dir).flatten().flatten();
        // Kubernetes mounts a secret as links beside subdirectories.
        for file in entries.map(|entry| entry.path()).filter(|path| path.is_file()) {
            match certificates_in(&file) {
                Ok(found) => certificates.extend(found),
                Err(reason) if super::is_new(&reason) => tracing::warn!(reason, "a CA file is ignored"),
                Err(_) => {}
            }
        }
        certificates
    }
}

/// Reads a PEM file that must have at least one certificate. Blocks.
pub(crate) fn certificates_in(file: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let text = pem::read(file).map_err(|error| format!("cannot read {}: {error}", file.display()))?;
    let found: Vec<_> = CertificateDer::pem_slice_iter(&text).map_while(Result::ok).collect();
    if found.is_empty() { Err(format!("{} has no certificate in PEM format", file.display())) } else { Ok(found) }
}

/// Like [`super::explain`], for servers to which `--tls-ca` does not apply. `ca_place` says where their CA belongs instead.
pub(crate) fn explain(error: &io::Error, ca_place: &str) -> String {
    match error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) {
        Some(Error::InvalidMessage(InvalidMessage::InvalidContentType)) => {
            "it does not use TLS on that port: check the scheme and the port of its URL".to_owned()
        }
        Some(Error::InvalidCertificate(flaw)) if is_untrusted(flaw) => format!(
            "its certificate is not trusted: put its CA's certificate, or its own if it is self-signed, in {ca_place}"
        ),
        _ => super::explain(error),
    }
}

fn is_untrusted(flaw: &CertificateError) -> bool {
    // `openssl req -x509` marks a self-signed certificate as a CA.
    matches!(flaw, CertificateError::UnknownIssuer | CertificateError::BadSignature)
        || flaw.to_string().contains("CaUsedAsEndEntity")
}
