//! The parameters for TLS in the URL of a broker, with the names that RabbitMQ gives them.

use std::io;
use std::path::Path;
use std::sync::Arc;

use percent_encoding::percent_decode_str;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};

use crate::tls::crypto_provider;
use crate::tls::external::{self, ExternalCas};
use crate::tls::verifier::Verifier;

/// A parameter concerns TLS if its name has one of these.
const OF_TLS: [&str; 11] =
    ["ssl", "tls", "cert", "key", "cafile", "capath", "cadata", "verify", "cipher", "server_name", "password"];

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct TlsOptions {
    /// The only CAs to trust. By default those of the system are.
    ca_file: Option<String>,
    certificate_file: Option<String>,
    key_file: Option<String>,
    /// The name that the broker's certificate has, if that is not its host.
    pub(super) server_name: Option<String>,
    /// Set for an event target. Unlike the cluster's own broker, it may use a CA's self-signed certificate.
    pub(super) external_cas: Option<ExternalCas>,
}

impl TlsOptions {
    /// Fails for each parameter that concerns TLS and would not be carried out.
    pub(super) fn parse(query: &str, has_tls: bool) -> Result<Self, String> {
        let mut options = Self::default();
        for (name, value) in query.split('&').map(|pair| pair.split_once('=').unwrap_or((pair, "true"))) {
            let (name, value) = (name.to_lowercase(), percent_decode_str(value).decode_utf8_lossy());
            let field = match (name.as_str(), value.to_lowercase().as_str(), has_tls) {
                _ if !OF_TLS.iter().any(|word| name.contains(word)) => continue,
                ("ssl" | "tls", "true" | "1", true) | ("ssl" | "tls", "false" | "0", false) => continue,
                ("verify", "verify_peer", true) | ("fail_if_no_peer_cert", _, true) => continue,
                ("cacertfile", _, true) => &mut options.ca_file,
                ("certfile", _, true) => &mut options.certificate_file,
                ("keyfile", _, true) => &mut options.key_file,
                ("server_name_indication", name, true) if name != "disable" => &mut options.server_name,
                ("password", _, _) => return Err("the parameter `password` is not supported".to_owned()),
                (_, _, false) => return Err(format!("the parameter `{name}` is for TLS, which needs amqps://")),
                (_, _, true) => {
                    return Err(format!(
                        "the parameter `{name}` is not supported like this; Lode always verifies the broker, and \
                         takes cacertfile, certfile, keyfile and server_name_indication"
                    ));
                }
            };
            *field = Some(value.into_owned());
        }
        if options.certificate_file.is_some() != options.key_file.is_some() {
            return Err("certfile and keyfile must be given together".to_owned());
        }
        Ok(options)
    }

    /// Adds advice to the error of a handshake with an event target.
    pub(super) fn explained(&self, error: io::Error) -> io::Error {
        if self.external_cas.is_none() {
            return error;
        }
        io::Error::new(error.kind(), external::explain(&error, "a file, and add ?cacertfile=FILE to the URL"))
    }

    /// Reads the files, so that each connection has the present ones. Blocks.
    pub(super) fn config(&self) -> io::Result<ClientConfig> {
        let trusted = match (&self.ca_file, &self.external_cas) {
            (Some(file), _) => certificates("cacertfile", file)?,
            (None, Some(cas)) => cas.read(),
            (None, None) => rustls_native_certs::load_native_certs().certs,
        };
        let provider = crypto_provider();
        let algorithms = provider.signature_verification_algorithms;
        let builder = ClientConfig::builder_with_provider(Arc::new(provider));
        let builder = builder.with_safe_default_protocol_versions().map_err(io::Error::other)?;
        let builder = if self.external_cas.is_some() {
            builder.dangerous().with_custom_certificate_verifier(Arc::new(Verifier::new(trusted, true, algorithms)))
        } else {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(trusted);
            builder.with_root_certificates(roots)
        };
        let Some((certificate, key)) = self.certificate_file.as_ref().zip(self.key_file.as_ref()) else {
            return Ok(builder.with_no_client_auth());
        };
        let key = PrivateKeyDer::from_pem_slice(&read("keyfile", key)?);
        let key = key.map_err(|_| io::Error::other("keyfile must contain an unencrypted private key in PEM format"))?;
        builder.with_client_auth_cert(certificates("certfile", certificate)?, key).map_err(io::Error::other)
    }
}

fn certificates(parameter: &str, file: &str) -> io::Result<Vec<CertificateDer<'static>>> {
    let found: Vec<_> = CertificateDer::pem_slice_iter(&read(parameter, file)?).map_while(Result::ok).collect();
    if found.is_empty() {
        Err(io::Error::other(format!("{parameter} {file} has no certificate in PEM")))
    } else {
        Ok(found)
    }
}

fn read(parameter: &str, file: &str) -> io::Result<Vec<u8>> {
    crate::tls::pem::read(Path::new(file))
        .map_err(|error| io::Error::other(format!("cannot read {parameter} {file}: {error}")))
}
