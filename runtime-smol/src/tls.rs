//! TLS: the certificates of servers, the CAs that clients trust, and encrypted connections.
//!
//! This floor uses `base`.
//!
//! TLS is rustls with the cryptography of ring, which needs neither cmake nor a C++ compiler.
//!
//! A client between servers uses either TLS or plain HTTP, as its operator has decided, and never tries the other one. So
//! nobody on the network can make it do without TLS. For the time of the change, it is the server that accepts both
//! ([`TlsMode::Offer`]). Nothing about TLS is announced on the bus, where others could change it.

mod certificate;
mod error;
pub(crate) mod external;
mod loopback;
mod pair;
pub(crate) mod pem;
mod provider;
mod reread;
mod session;
mod stream;
mod trust;
mod validity;
pub(crate) mod verifier;

use std::sync::Arc;

use lode_core::base::certificate::ServedCertificate;
use rustls::{Connection, ServerConnection};

pub use self::certificate::TlsFiles;
pub use self::error::explain;
pub(crate) use self::error::{is_distrust, is_new};
pub use self::pair::TlsError;
pub(crate) use self::provider::crypto_provider;
pub use self::reread::read_again;
pub use self::session::Session;
pub(crate) use self::stream::TlsStream;
pub use self::trust::{Trust, TrustError};

/// Whether a server that has a certificate also accepts connections without TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum TlsMode {
    /// Accepts both. This is for the time in which clients change over to TLS.
    Offer,
    /// Accepts only TLS.
    #[default]
    Require,
}

/// How a server speaks TLS at one of its addresses. Cheap to clone.
#[derive(Debug, Clone)]
pub struct ServerTls {
    files: Arc<TlsFiles>,
    mode: TlsMode,
}

impl ServerTls {
    /// Uses this certificate in this way.
    #[must_use]
    pub const fn new(files: Arc<TlsFiles>, mode: TlsMode) -> Self {
        Self { files, mode }
    }

    /// Whether connections without TLS are refused.
    #[must_use]
    pub const fn is_strict(&self) -> bool {
        match self.mode {
            TlsMode::Offer => false,
            TlsMode::Require => true,
        }
    }

    /// Sets the name or IP address that clients call. A changed certificate is not used if it is not for this host, unless
    /// the one from before is not either. Only the first call has an effect.
    pub fn set_host(&self, host: &str) {
        self.files.set_host(host);
    }

    /// Why clients refuse the certificate in use, if they do: it has expired, or is not for the [host](Self::set_host).
    #[must_use]
    pub fn flaw(&self) -> Option<String> {
        self.files.flaw()
    }

    /// The certificates in use, for all host names.
    pub(crate) fn served(&self) -> Vec<ServedCertificate> {
        self.files.served()
    }

    /// The server's side of a new connection.
    pub(crate) fn session(&self) -> Result<Session, rustls::Error> {
        Ok(Session::new(Connection::Server(ServerConnection::new(self.files.config())?)))
    }
}

#[cfg(test)]
pub(crate) mod tests;
