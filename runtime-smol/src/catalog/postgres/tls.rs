//! Connects to one server, with the TLS that the URL asks for.
//!
//! sqlx cannot be told to trust only one CA: it always adds those of the system. So wherever the server's certificate
//! is to be checked, we speak TLS ourselves and [`relay`] the bytes of sqlx.

mod relay;

use std::io;
use std::sync::Arc;

use futures::{AsyncReadExt as _, AsyncWriteExt as _};
use futures_rustls::TlsConnector;
use futures_rustls::client::TlsStream;
use rustls::ClientConfig;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use smol::net::TcpStream;
use sqlx::ConnectOptions as _;
use sqlx::postgres::{PgConnectOptions, PgConnection, PgSslMode};

pub(super) use self::relay::Relay;
use super::error::{DbError, sql_state, while_connecting};
use super::url::Host;
use crate::tls::crypto_provider;
use crate::tls::verifier::Verifier;

/// The message that asks PostgreSQL for TLS: its length, and the code 1234.5679.
const SSL_REQUEST: [u8; 8] = [0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f];

/// The SQLSTATE with which `pg_hba.conf` turns a client away.
const NOT_ADMITTED: &str = "28000";

/// The certificate with which we authenticate to the server, and its private key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ClientIdentity {
    pub(super) certificate: Pem,
    pub(super) key: Pem,
}

/// When a connection uses TLS. Only the last variant checks who the server is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Encryption {
    /// `sslmode=disable`.
    Never,
    /// `sslmode=allow`: only if the server refuses a connection without TLS.
    IfDemanded { client: Option<ClientIdentity> },
    /// `sslmode=prefer`.
    IfOffered { client: Option<ClientIdentity> },
    /// `sslmode=require` without a CA.
    Always { client: Option<ClientIdentity> },
    /// `sslmode=verify-ca` or `verify-full`, or `require` with a CA.
    Verified(Verification),
}

/// How the certificate of the server is checked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Verification {
    pub(super) roots: Roots,
    /// Whether the certificate must be for the name of the host.
    pub(super) checks_name: bool,
    pub(super) client: Option<ClientIdentity>,
}

/// The CAs that are trusted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Roots {
    System,
    Only(Pem),
}

/// Certificates or a key. A file is read for each connection, so that it can be renewed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Pem {
    File(String),
    Text(String),
}

/// Connects and logs in. The connection works for as long as the relay is kept.
pub(super) async fn connect(host: &Host) -> Result<(PgConnection, Option<Relay>), DbError> {
    let plain = || host.options.clone().ssl_mode(PgSslMode::Disable);
    let connection = match &host.encryption {
        Encryption::Never => dial(host, plain()).await,
        Encryption::IfDemanded { client } => match dial(host, plain()).await {
            Err(error) if sql_state(&error) == Some(NOT_ADMITTED) => {
                dial(host, unverified_options(host, PgSslMode::Prefer, client.as_ref())).await
            }
            connection => connection,
        },
        Encryption::IfOffered { client } => {
            dial(host, unverified_options(host, PgSslMode::Prefer, client.as_ref())).await
        }
        Encryption::Always { client } => {
            dial(host, unverified_options(host, PgSslMode::Require, client.as_ref())).await
        }
        Encryption::Verified(verification) => {
            let stream = open_verified_stream(host, verification.clone()).await?;
            let (relay, options) = Relay::start(stream, plain()).map_err(|error| DbError::Lost(error.to_string()))?;
            let connection = options.connect().await.map_err(|error| login_error(host, &error))?;
            return Ok((connection, Some(relay)));
        }
    };
    let connection = connection.map_err(|error| login_error(host, &error))?;
    Ok((connection, None))
}

/// Lets sqlx open the connection itself. Like sqlx, this tries the addresses of the host in turn.
async fn dial(host: &Host, options: PgConnectOptions) -> sqlx::Result<PgConnection> {
    if !host.needs_own_lookup {
        return options.connect().await;
    }
    let mut last_error = io::Error::new(io::ErrorKind::AddrNotAvailable, "the host has no address");
    for address in smol::net::resolve((options.get_host(), options.get_port())).await? {
        match options.clone().hostaddr(address.ip()).connect().await {
            Err(sqlx::Error::Io(error)) => last_error = error,
            outcome => return outcome,
        }
    }
    Err(last_error.into())
}

/// Classifies the error. The server's message is left out for an ambiguous URL: it repeats the name of the database, which may
/// really be a part of the password.
fn login_error(host: &Host, error: &sqlx::Error) -> DbError {
    let mut classified = while_connecting(error);
    if host.is_hidden
        && let Some(code) = sql_state(error)
        && let DbError::Lost(reason) | DbError::Refused(reason) = &mut classified
    {
        *reason = format!("PostgreSQL refuses the connection with the code {code}");
    }
    classified
}

/// The options with which sqlx itself speaks TLS, without checking the server's certificate.
fn unverified_options(host: &Host, mode: PgSslMode, client: Option<&ClientIdentity>) -> PgConnectOptions {
    let options = host.options.clone().ssl_mode(mode);
    let Some(ClientIdentity { certificate, key }) = client else { return options };
    let options = match certificate {
        Pem::File(file) => options.ssl_client_cert(file),
        Pem::Text(text) => options.ssl_client_cert_from_pem(text),
    };
    match key {
        Pem::File(file) => options.ssl_client_key(file),
        Pem::Text(text) => options.ssl_client_key_from_pem(text),
    }
}

/// Opens a TLS stream to a server that proves who it is. Nothing but the handshake is sent.
async fn open_verified_stream(host: &Host, verification: Verification) -> Result<TlsStream<TcpStream>, DbError> {
    let config = smol::unblock(move || verification.config()).await.map_err(DbError::Refused)?;
    let name = ServerName::try_from(host.name.clone())
        .map_err(|_| DbError::Refused(format!("{} is not a valid TLS server name", host.name)))?;
    let mut stream =
        TcpStream::connect((host.options.get_host(), host.options.get_port())).await.map_err(handshake_error)?;
    stream.set_nodelay(true).map_err(handshake_error)?;
    stream.write_all(&SSL_REQUEST).await.map_err(handshake_error)?;
    let mut answer = [0];
    stream.read_exact(&mut answer).await.map_err(handshake_error)?;
    if answer != *b"S" {
        return Err(DbError::Lost("this PostgreSQL does not offer TLS: set ssl = on in its configuration".to_owned()));
    }
    TlsConnector::from(Arc::new(config)).connect(name, stream).await.map_err(handshake_error)
}

#[allow(clippy::needless_pass_by_value, reason = "it is passed to map_err")]
fn handshake_error(error: io::Error) -> DbError {
    match error.get_ref().and_then(|cause| cause.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(why)) => DbError::Refused(format!(
            "the certificate of PostgreSQL is not accepted ({why}): check sslrootcert and the host in the URL"
        )),
        Some(_) | None => DbError::Lost(error.to_string()),
    }
}

impl Verification {
    /// Reads the certificates and the key, and builds the configuration for rustls. Blocks.
    fn config(&self) -> Result<ClientConfig, String> {
        let provider = Arc::new(crypto_provider());
        let roots = match &self.roots {
            Roots::System => rustls_native_certs::load_native_certs().certs,
            Roots::Only(pem) => pem.certificates("sslrootcert")?,
        };
        let verifier = Verifier::new(roots, self.checks_name, provider.signature_verification_algorithms);
        let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
        let builder = builder.map_err(|error| error.to_string())?;
        let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
        let Some(ClientIdentity { certificate, key }) = &self.client else { return Ok(builder.with_no_client_auth()) };
        let key = PrivateKeyDer::from_pem_slice(&key.read("sslkey")?)
            .map_err(|_| "sslkey must contain an unencrypted private key in PEM format")?;
        let config = builder.with_client_auth_cert(certificate.certificates("sslcert")?, key);
        config.map_err(|error| format!("sslcert and sslkey cannot be used: {error}"))
    }
}

impl Pem {
    /// The value of a parameter names a file, unless it is PEM itself.
    pub(super) fn new(value: &str) -> Self {
        if value.trim_start().starts_with("-----BEGIN") {
            Self::Text(value.to_owned())
        } else {
            Self::File(value.to_owned())
        }
    }

    fn read(&self, parameter: &str) -> Result<Vec<u8>, String> {
        match self {
            Self::File(file) => {
                crate::tls::pem::read(file.as_ref()).map_err(|error| format!("cannot read {parameter} {file}: {error}"))
            }
            Self::Text(text) => Ok(text.clone().into_bytes()),
        }
    }

    fn certificates(&self, parameter: &str) -> Result<Vec<CertificateDer<'static>>, String> {
        let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&self.read(parameter)?).collect();
        let found = found.ok().filter(|found| !found.is_empty());
        found.ok_or_else(|| format!("{parameter} has no certificate: it must have lines with BEGIN CERTIFICATE (PEM)"))
    }
}
