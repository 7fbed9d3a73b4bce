//! The certificate and the key with which a server speaks TLS.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use lode_core::base::certificate::ServedCertificate;
use rustls::ServerConfig;
use rustls::pki_types::UnixTime;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use super::error::date;
use super::pair::{self, Pair, TlsError};
use super::provider::crypto_provider;
use super::reread::Reread;
use super::validity;
use crate::base::clock::time_of_day;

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
    /// What is served now.
    current: Mutex<Pair>,
    /// The certificates for the host names that this one is not for.
    others: Vec<Arc<Self>>,
    reminded: Mutex<Option<Instant>>,
}

impl TlsFiles {
    /// Reads both files.
    ///
    /// # Errors
    /// If they cannot be read or used.
    pub fn read(certificate: &Path, key: &Path) -> Result<Arc<Self>, TlsError> {
        Self::read_with_others(certificate, key, Vec::new())
    }

    /// Like [`read`](Self::read). A client that calls another host name gets the first valid one of `others` that is for it.
    ///
    /// # Errors
    /// The same.
    #[doc(hidden)]
    pub fn read_with_others(certificate: &Path, key: &Path, others: Vec<Arc<Self>>) -> Result<Arc<Self>, TlsError> {
        let (files, mut current) = (vec![certificate.to_owned(), key.to_owned()], None);
        let config =
            Reread::new(files, || pair::read(certificate, key).map(|pair| config(current.insert(pair), &others)))?;
        let Some(current) = current else { unreachable!("the files were read") };
        Ok(Arc::new(Self {
            certificate: certificate.to_owned(),
            key: key.to_owned(),
            config,
            host: OnceLock::new(),
            current: Mutex::new(current),
            others,
            reminded: Mutex::new(None),
        }))
    }

    pub(super) fn set_host(&self, host: &str) {
        self.host.get_or_init(|| host.to_owned());
    }

    /// The first flaw of any of the certificates, with its file.
    pub(super) fn flaw(&self) -> Option<String> {
        let own = self.flaw_of(&self.current()).map(|flaw| format!("{flaw} ({})", self.certificate.display()));
        own.or_else(|| self.others.iter().find_map(|other| other.flaw()))
    }

    fn flaw_of(&self, pair: &Pair) -> Option<String> {
        let host = self
            .host
            .get()
            .filter(|host| !self.others.iter().any(|other| validity::is_for(other.current().own(), host)));
        let damage = "the certificate of an issuer is damaged: get the chain again";
        validity::flaw(pair.own(), host.map(String::as_str)).or_else(|| (!pair.is_whole).then(|| damage.to_owned()))
    }

    fn current(&self) -> Pair {
        self.current.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Reads the changed files. A certificate that clients would refuse is better than another one that they refuse, because
    /// some clients may not check it. It is not better than a good one.
    fn renewed(&self) -> Result<Arc<ServerConfig>, TlsError> {
        let renewed = pair::read(&self.certificate, &self.key)?;
        if let Some(reason) = self.flaw_of(&renewed) {
            if self.flaw_of(&self.current()).is_none() {
                return Err(TlsError::Unusable { file: self.certificate.clone(), reason });
            }
            tracing::warn!(file = %self.certificate.display(), reason, "clients refuse the changed certificate");
        }
        let config = config(&renewed, &self.others);
        *self.current.lock().unwrap_or_else(PoisonError::into_inner) = renewed;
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
        let served = validity::describe(self.current().own(), &self.certificate);
        if let Some(ServedCertificate { file, expires, .. }) =
            served.filter(|served| served.expires_soon(time_of_day()))
        {
            let expiry = date(UnixTime::since_unix_epoch(Duration::from_millis(expires.as_millis())));
            tracing::warn!(%file, expiry, "renew the certificate: it expires soon");
        }
    }

    /// All certificates that new connections would get.
    pub(super) fn served(&self) -> Vec<ServedCertificate> {
        // A renewal must show even if no client has connected since.
        self.config.current(|| self.renewed());
        let own = validity::describe(self.current().own(), &self.certificate);
        own.into_iter().chain(self.others.iter().flat_map(|other| other.served())).collect()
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

/// Chooses a certificate by the host name that the client calls.
#[derive(Debug)]
struct ByName {
    default: Pair,
    others: Vec<Arc<TlsFiles>>,
}

impl ResolvesServerCert for ByName {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let name =
            hello.server_name().filter(|name| !self.others.is_empty() && !validity::is_for(self.default.own(), name));
        let other = name.and_then(|name| {
            // Asking for its settings has it look at its files again.
            let current = self.others.iter().inspect(|other| _ = other.config()).map(|other| other.current());
            let fitting = current.filter(|other| validity::is_for(other.own(), name));
            fitting.min_by_key(|other| validity::flaw(other.own(), None).is_some())
        });
        Some(Arc::clone(&other.as_ref().unwrap_or(&self.default).served))
    }
}

fn config(default: &Pair, others: &[Arc<TlsFiles>]) -> Arc<ServerConfig> {
    let builder = ServerConfig::builder_with_provider(Arc::new(crypto_provider()));
    let Ok(builder) = builder.with_safe_default_protocol_versions() else { unreachable!("ring has ciphers for them") };
    let by_name = ByName { default: default.clone(), others: others.to_vec() };
    let mut config = builder.with_no_client_auth().with_cert_resolver(Arc::new(by_name));
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Arc::new(config)
}
