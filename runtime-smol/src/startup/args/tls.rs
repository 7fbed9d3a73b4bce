//! Arguments for TLS: the certificate of a server, and whom its clients trust.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::builder::{OsStringValueParser, TypedValueParser as _, ValueParser};
use clap::{Args, ValueEnum};
use lode_smol::tls::{ServerTls, TlsFiles, TlsMode, Trust, TrustError};

use super::help::COMMON_OPTIONS;
use crate::startup::failure::Failure;

/// Stands for the CAs that the machine trusts, instead of a file.
const SYSTEM: &str = "system";

/// Whom a command trusts.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct CommandTlsArgs {
    /// Require HTTPS, and verify server certificates against the CAs in this file
    ///
    /// The file has the certificates of the CAs in PEM; `system` stands for those that this machine trusts. The certificate of
    /// a server must be for the address that you give. Without this option, the command uses HTTPS only with servers that
    /// accept nothing else.
    #[arg(id = "tls-ca", long = "tls-ca", value_name = "FILE", env = "LODE_TLS_CA", value_parser = trust_parser())]
    #[arg(help_heading = COMMON_OPTIONS, hide_short_help = true)]
    pub(crate) ca: Option<Trust>,
}

/// TLS of an API server, beside S3.
#[derive(Debug, Args)]
#[command(next_help_heading = "TLS")]
pub(crate) struct ApiTlsArgs {
    /// Interfaces that use TLS with the certificate of --tls-cert [default: s3]
    #[arg(id = "tls-interfaces", long = "tls-interfaces", value_name = "WHICH", requires = "certificate")]
    pub(crate) interfaces: Option<Interfaces>,

    #[command(flatten)]
    pub(crate) mode: TlsModeArgs,

    /// Use TLS with all data servers, and verify their certificates against the CAs in this file
    ///
    /// The file has the certificates of the CAs in PEM; `system` stands for those that this machine trusts. Start the data
    /// servers with --tls-cert and --tls-key first. Without this option, the server uses plain HTTP with them.
    #[arg(id = "tls-ca", long = "tls-ca", value_name = "FILE", env = "LODE_TLS_CA", value_parser = trust_parser())]
    pub(crate) ca: Option<Trust>,
}

/// Which interfaces of an API server speak TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Interfaces {
    /// Only the S3 API (--s3)
    S3,
    /// The HTTP API (--listen), too
    All,
}

/// TLS of a data server.
#[derive(Debug, Args)]
#[command(next_help_heading = "TLS")]
pub(crate) struct DataTlsArgs {
    /// PEM certificate chain of this server [default: plain HTTP]
    ///
    /// It must be for the address that the server advertises. When the file changes, new connections use the new
    /// certificate; no restart is needed.
    #[arg(long = "tls-cert", value_name = "FILE", requires = "key")]
    certificate: Option<PathBuf>,

    /// PEM private key; may be the same file as the certificate
    #[arg(long = "tls-key", value_name = "FILE", requires = "certificate")]
    key: Option<PathBuf>,

    #[command(flatten)]
    mode: TlsModeArgs,

    /// Fetch copies from other data servers over TLS, and verify their certificates against the CAs in this file
    ///
    /// The file has the certificates of the CAs in PEM; `system` stands for those that this machine trusts. This also needs a
    /// cluster key. Without this option, the copies for a server with a certificate pass through an API server.
    #[arg(id = "tls-ca", long = "tls-ca", value_name = "FILE", value_parser = trust_parser())]
    pub(crate) ca: Option<Trust>,
}

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct TlsModeArgs {
    /// What to do with clients that use plain HTTP at an address with TLS [default: require]
    ///
    /// Use `offer` while the clients change over to TLS.
    #[arg(id = "tls-mode", long = "tls-mode", value_name = "MODE", requires = "certificate")]
    mode: Option<ModeArg>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum ModeArg {
    /// Serve them, too
    Offer,
    /// Refuse them
    Require,
}

impl TlsModeArgs {
    /// What a server with this certificate does.
    pub(crate) fn server(self, files: Arc<TlsFiles>) -> ServerTls {
        let mode = match self.mode {
            Some(ModeArg::Offer) => TlsMode::Offer,
            Some(ModeArg::Require) | None => TlsMode::Require,
        };
        ServerTls::new(files, mode)
    }
}

impl DataTlsArgs {
    /// Reads the files, if they are given.
    pub(crate) fn read(&self) -> Result<Option<ServerTls>, Failure> {
        let files = read(self.certificate.as_deref(), self.key.as_deref())?;
        Ok(files.map(|files| self.mode.server(files)))
    }

    /// The file with the key of the certificate.
    pub(crate) fn key(&self) -> Option<&Path> {
        self.key.as_deref()
    }
}

/// Reads a certificate and its key, if both are given.
pub(super) fn read(certificate: Option<&Path>, key: Option<&Path>) -> Result<Option<Arc<TlsFiles>>, Failure> {
    let (Some(certificate), Some(key)) = (certificate, key) else { return Ok(None) };
    let files = TlsFiles::read(certificate, key);
    files.map(Some).map_err(|error| Failure::Usage(format!("TLS cannot be used: {error}")))
}

pub(super) fn trust_parser() -> ValueParser {
    OsStringValueParser::new().try_map(trust).into()
}

fn trust(file: OsString) -> Result<Trust, TrustError> {
    if file == SYSTEM { Trust::of_system() } else { Trust::of_file(Path::new(&file)) }
}
