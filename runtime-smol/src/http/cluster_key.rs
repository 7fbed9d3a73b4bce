//! The cluster key of a server or client, with what it takes to use it. See [`lode_core::cluster::cluster_key`] for what the key
//! protects from.
//!
//! ```
//! use lode_core::cluster::cluster_key::{ClusterGuard, ClusterKey, ClusterKeys, KeyMode};
//! use lode_smol::http::cluster_key::{Credentials, random_secret};
//!
//! let keys = ClusterKeys::new(ClusterKey::new(random_secret()?), None);
//! let credentials = Credentials::new(ClusterGuard::new(keys, KeyMode::Require))?;
//! // … give a clone to the builder of each server …
//! # drop(credentials);
//! # Ok::<(), std::io::Error>(())
//! ```

use std::fs::File;
use std::io::{self, Read as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use lode_core::cluster::cluster_key::{ClusterGuard, ClusterKey, Nonce};

/// The keys, and a source of unique challenges. Cheap to clone; the clones share the source.
#[derive(Debug, Clone)]
pub struct Credentials {
    guard: ClusterGuard,
    nonces: Arc<Nonces>,
}

#[derive(Debug)]
struct Nonces {
    /// Random, and only known to this process.
    key: ClusterKey,
    next: AtomicU64,
}

impl Credentials {
    /// Uses these keys.
    ///
    /// # Errors
    /// If the system provides no random bytes.
    pub fn new(guard: ClusterGuard) -> io::Result<Self> {
        let nonces = Nonces { key: ClusterKey::new(random_secret()?), next: AtomicU64::new(0) };
        Ok(Self { guard, nonces: Arc::new(nonces) })
    }

    /// The keys, and whether others must know them.
    #[must_use]
    pub const fn guard(&self) -> &ClusterGuard {
        &self.guard
    }

    /// A new challenge that nobody can foresee.
    pub(crate) fn nonce(&self) -> Nonce {
        self.nonces.key.nonce(self.nonces.next.fetch_add(1, Ordering::Relaxed))
    }
}

/// Random bytes for a new key.
///
/// # Errors
/// If the system provides none.
pub fn random_secret() -> io::Result<[u8; ClusterKey::BYTES]> {
    let mut secret = [0; ClusterKey::BYTES];
    File::open("/dev/urandom")?.read_exact(&mut secret)?;
    Ok(secret)
}
