//! Warns if the address that a data server announces does not lead to it.

use std::net::SocketAddr;
use std::time::Duration;

use async_io::Timer;
use lode_core::base::address::ServerAddress;
use lode_core::base::id::Incarnation;
use lode_core::cluster::wire::Heartbeat;
use lode_core::http::transfer::TransferFailure;

use super::node::Node;
use crate::http::client::{ClientLimits, HttpClient};
use crate::http::cluster_key::Credentials;
use crate::node::data_client::fetch_heartbeat;
use crate::node::engine::Engine;
use crate::tls::Trust;

/// A proxy in front may need a moment to start.
const CHECK_AFTER: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct Advertised {
    endpoint: ServerAddress,
    listening: SocketAddr,
    client: HttpClient,
}

impl Advertised {
    /// `trust` is for a server that speaks TLS.
    pub(super) fn new(
        endpoint: ServerAddress,
        listening: SocketAddr,
        credentials: Option<&Credentials>,
        trust: Option<&Trust>,
    ) -> Self {
        let client =
            credentials.cloned().into_iter().fold(HttpClient::new(ClientLimits::default()), HttpClient::proving);
        Self { endpoint, listening, client: trust.cloned().into_iter().fold(client, HttpClient::tls) }
    }

    /// Asks for the heartbeat of this data server, once. Never returns.
    pub(super) fn watch(self, engine: Option<&Engine<Node>>) -> impl Future<Output = ()> + use<> {
        let own =
            engine.map(|engine| engine.driver.look(|machine, _| (machine.address().clone(), machine.incarnation())));
        async move {
            if let Some((server, run)) = own.filter(|_| self.endpoint.as_str() != self.listening.to_string()) {
                Timer::after(CHECK_AFTER).await;
                self.check(&server, run).await;
            }
            std::future::pending().await
        }
    }

    async fn check(self, server: &ServerAddress, run: Incarnation) {
        let Self { endpoint, listening, client } = self;
        server.disk().inspect(|disk| client.disks().insert(*disk, endpoint.clone()));
        let run_in = |message| Some(Heartbeat::parse(&message).ok()?.details?.incarnation);
        match fetch_heartbeat(&client, server, TIMEOUT).await.map(run_in) {
            Ok(found) if found == Some(run) => {}
            Ok(_) | Err(TransferFailure::Refused { status: 404 | 503 }) => tracing::error!(
                "another server answers at {endpoint}, which this one announces: give each an address of its own in --advertise"
            ),
            // This server may lack the CA of its own certificate. API servers report such failures.
            Err(failure) if failure.is_distrust() => {}
            Err(failure) => tracing::warn!(
                "this server listens on {listening}, and announces {endpoint}, which {failure} from here: check --advertise"
            ),
        }
    }
}
