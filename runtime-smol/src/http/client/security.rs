//! Decides with which servers a client speaks TLS.

use std::collections::BTreeSet;
use std::io;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use lode_core::base::address::ServerAddress;

use super::error::{ClientError, ConnectFailure};
use crate::tls::{Trust, is_new};

/// With which servers a client speaks TLS, and whom it trusts.
#[derive(Debug, Clone)]
pub(super) enum Security {
    /// With none.
    Plain,
    /// With all.
    Tls(Trust),
    /// With those that have refused plain HTTP.
    IfNeeded(Arc<IfNeeded>),
}

#[derive(Debug, Default)]
pub(super) struct IfNeeded {
    servers: Mutex<BTreeSet<ServerAddress>>,
    /// Most clients never need the CAs of the system, so they are read late. Contains the error message if there are
    /// none.
    system: OnceLock<Result<Trust, String>>,
}

impl Security {
    pub(super) fn if_needed() -> Self {
        Self::IfNeeded(Arc::default())
    }

    /// Like [`if_needed`](Self::if_needed), with this trust in place of that of the system.
    pub(super) fn if_needed_with(trust: Trust) -> Self {
        Self::IfNeeded(Arc::new(IfNeeded { system: OnceLock::from(Ok(trust)), ..IfNeeded::default() }))
    }

    /// Whom to trust to be this server. `None`: it is called without TLS.
    pub(super) fn trust(&self, server: &ServerAddress) -> Result<Option<Trust>, ClientError> {
        match self {
            Self::Plain => Ok(None),
            Self::Tls(trust) => Ok(Some(trust.clone())),
            Self::IfNeeded(needed) => {
                if !needed.servers.lock().unwrap_or_else(PoisonError::into_inner).contains(server) {
                    return Ok(None);
                }
                let system = needed.system.get_or_init(|| Trust::of_system().map_err(|error| error.to_string()));
                let failed = |error: &String| ClientError::Connect {
                    server: server.clone(),
                    reason: ConnectFailure::Io(io::Error::other(error.clone())),
                };
                system.clone().map(Some).map_err(|error| failed(&error))
            }
        }
    }

    /// The server has refused plain HTTP. Returns whether the next request to it will use TLS instead.
    pub(super) fn changes_for(&self, server: &ServerAddress) -> bool {
        match self {
            Self::Plain => {
                if is_new(&format!("{server} needs TLS")) {
                    tracing::warn!(%server, "a server accepts only TLS: start this one with --tls-ca");
                }
                false
            }
            Self::Tls(_) => false,
            Self::IfNeeded(needed) => {
                needed.servers.lock().unwrap_or_else(PoisonError::into_inner).insert(server.clone())
            }
        }
    }
}
