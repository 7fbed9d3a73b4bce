//! An API server as the [`Host`] of the core's rules of S3.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use async_io::Timer;
use futures::FutureExt as _;
use lode_core::api_server::messages::ApiResponse;
use lode_core::api_server::messages::versions::{NewVersion, VersionOperation};
use lode_core::auth::access_key::{AccessKey, SecretKey};
use lode_core::auth::openid::{IdToken, PublicKey};
use lode_core::base::address::ServerAddress;
use lode_core::base::checksum::Checksum;
use lode_core::base::time::{Instant, WallTime};
use lode_core::catalog::CatalogFailure;
use lode_core::catalog::replica::Replica;
use lode_core::catalog::target::{SendError, Target};
use lode_core::catalog::{CatalogAnswer, CatalogRequest};
use lode_core::cluster::inventory::CommittedBlob;
use lode_core::http::refusal::Refusal;
use lode_core::object::BlobId;
use lode_core::s3::checksum::{ChecksumAlgorithm, S3Checksum};
use lode_core::s3::client::{Content, Transport};
use lode_core::s3::encryption::Salt;
use lode_core::s3::lifecycle::Calendar;
use lode_core::s3_service::{
    BoxFuture, Event, Fetch, Fetched, Host, Sealing, Service, Settings, Source, State, StoreFacts, Stored,
};

use super::node::Node;
use super::versions::{CopiesBody, StoredBody, ask, store};
use super::{cluster, providers, slots};
use crate::base::admin_body;
use crate::base::clock::time_of_day;
use crate::base::encryption::random_salt;
use crate::node::engine::Engine;
use crate::node::questions::{ask_held, confirm_labels};
use crate::outbound::S3Transport;
use crate::tls::Trust;

/// How many objects each DeleteObjects deletes at a time, whatever the others do.
const OWN_DELETIONS: usize = 16;

/// How many more they share. Other clients queue behind these, so they are some hundredths of a second of work.
const LOCAL_REMOVALS: usize = 484;
const LOCAL_TOMBSTONES: usize = 234;
/// The same if each needs a connection to a data server, or waits for one to the catalog.
const REMOTE_DELETIONS: usize = 112;

/// How long a data server may take to say which blobs it holds, while a client waits.
const HELD_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Server(pub(super) Arc<Engine<Node>>);

/// The rules for one interface of this server. Adds to the settings what all interfaces share.
pub(super) fn service(engine: &Arc<Engine<Node>>, mut settings: Settings) -> Service {
    let day = engine.driver.look(|machine, _| machine.config().upkeep.as_ref().map(|upkeep| upkeep.lifecycle_day));
    settings.calendar = day.map(Calendar::new).unwrap_or_default();
    settings.default_undo = engine.own.default_undo;
    settings.own_url.clone_from(&engine.own.own_url);
    settings.has_catalog = engine.own.catalog.is_some();
    settings.operator_keys.clone_from(&engine.own.encryption);
    if settings.has_catalog {
        settings.providers.clone_from(&engine.own.providers);
        settings.targets.clone_from(&engine.own.targets);
    }
    Service::new(Arc::new(Server(Arc::clone(engine))), settings)
}

impl Server {
    /// Runs the key derivation for one body of administration at a time, because each takes 64 MiB.
    async fn in_turn<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        // The work keeps the turn even if its request is dropped.
        let turn = self.0.own.admin_turn.lock_arc().await;
        smol::unblock(move || (work(), drop(turn)).0).await
    }
}

impl Host for Server {
    fn ask(&self, operation: VersionOperation) -> BoxFuture<'_, ApiResponse> {
        ask(&self.0, operation)
    }

    fn ask_catalog(&self, request: CatalogRequest) -> BoxFuture<'_, Result<CatalogAnswer, CatalogFailure>> {
        Box::pin(async { self.0.own.ask_catalog(request.into()).await.map(Into::into) })
    }

    fn relies_on_catalog(&self) -> bool {
        self.0.driver.look(|machine, _| machine.relies_on_catalog())
    }

    fn catalog_generation(&self) -> u64 {
        self.0.driver.look(|machine, _| machine.latest_catalog_generation())
    }

    fn deletions_at_a_time(&self, stores_tombstones: bool) -> (usize, usize) {
        let Node { catalog, local, .. } = &self.0.own;
        let (max_requests, has_local_disks) = self.0.driver.look(|machine, _| {
            (machine.config().max_requests, machine.membership().members().all(|(server, _)| local.has(server)))
        });
        let shared = match (catalog.as_ref().is_some_and(|catalog| catalog.is_local()), stores_tombstones) {
            (true, false) => LOCAL_REMOVALS,
            (true, true) if has_local_disks => LOCAL_TOMBSTONES,
            (true, true) | (false, _) => REMOTE_DELETIONS,
        };
        (OWN_DELETIONS, shared.min(slots::shared_deletions(max_requests)))
    }

    fn store(
        &self,
        new: NewVersion,
        sources: Vec<Source>,
        algorithms: Vec<ChecksumAlgorithm>,
        sealing: Option<Sealing>,
    ) -> BoxFuture<'_, Stored> {
        let body = StoredBody::new(Arc::clone(&self.0), sources, algorithms);
        Box::pin(store(&self.0, new, CopiesBody::of_stored(body).encrypted(sealing)))
    }

    fn read(&self, source: Source) -> BoxFuture<'_, Result<Vec<u8>, Refusal>> {
        Box::pin(StoredBody::new(Arc::clone(&self.0), vec![source], Vec::new()).whole())
    }

    fn checksum(
        &self,
        sources: Vec<Source>,
        algorithm: ChecksumAlgorithm,
    ) -> BoxFuture<'_, Result<S3Checksum, Refusal>> {
        Box::pin(StoredBody::new(Arc::clone(&self.0), sources, Vec::new()).checksum(algorithm))
    }

    fn seal(&self, key: AccessKey) -> BoxFuture<'_, Option<String>> {
        Box::pin(async move { Some(self.0.own.sealer.as_ref()?.seal(key).await) })
    }

    fn seal_text(&self, text: String) -> BoxFuture<'_, Option<String>> {
        Box::pin(async move { Some(self.0.own.sealer.as_ref()?.seal_text(text).await) })
    }

    fn secret_proof(&self) -> BoxFuture<'_, Option<String>> {
        Box::pin(async move {
            match &self.0.own.sealer {
                Some(sealer) => Some(sealer.proof().await),
                // No server accepts this, so those with a root key add the secrets that this one has to leave out.
                None => Some("none".to_owned()),
            }
        })
    }

    fn shares_secret(&self, proof: String) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let Some(sealer) = &self.0.own.sealer else { return false };
            sealer.accepts(proof).await
        })
    }

    fn open_admin_body(&self, secret: SecretKey, body: Vec<u8>) -> BoxFuture<'_, Option<Vec<u8>>> {
        Box::pin(self.in_turn(move || admin_body::open(secret.expose(), &body)))
    }

    fn seal_admin_body(&self, secret: SecretKey, body: Vec<u8>) -> BoxFuture<'_, Option<Vec<u8>>> {
        Box::pin(self.in_turn(move || admin_body::seal(secret.expose(), &body)))
    }

    fn fetch(&self, request: Fetch) -> BoxFuture<'_, Result<Fetched, String>> {
        Box::pin(providers::fetch(request, self.0.own.external_cas.clone()))
    }

    fn send_event<'a>(&'a self, target: &'a Target, body: String) -> BoxFuture<'a, Result<(), SendError>> {
        Box::pin(self.0.own.links.send(target, body, &self.0.own.external_cas))
    }

    fn transport_to(&self, replica: &Replica) -> Result<Arc<dyn Transport>, String> {
        let is_https = replica.url.starts_with("https:");
        let trust = match replica.text("ca") {
            Some(pem) => Some(Trust::of_store(pem.as_bytes())),
            None => is_https.then(|| Trust::of_store_cas(&self.0.own.external_cas)),
        };
        let transport = trust.transpose().and_then(|trust| S3Transport::new(is_https, trust));
        let transport = transport.map_err(|error| error.to_string())?.through_proxies();
        Ok(Arc::new(if let Some(rate) = replica.rate { transport.with_rate(rate) } else { transport }))
    }

    fn stream(&self, sources: Vec<Source>) -> Box<dyn Content> {
        Box::new(StoredBody::new(Arc::clone(&self.0), sources, Vec::new()))
    }

    fn has_signed(&self, key: &PublicKey, token: &IdToken<'_>) -> bool {
        providers::has_signed(key, token)
    }

    fn store_facts(&self) -> StoreFacts {
        self.0.driver.look(cluster::store_facts)
    }

    fn ask_held<'a>(
        &'a self,
        server: &'a ServerAddress,
        blobs: &'a [CommittedBlob],
    ) -> BoxFuture<'a, Option<Vec<BlobId>>> {
        Box::pin(async move {
            let may_answer = self.0.driver.look(|machine, _| {
                machine.membership().member(server).is_some_and(|member| !member.health().has_stuck_disk())
            });
            if may_answer {
                return ask_held(&self.0.own.client, server, blobs, HELD_TIMEOUT).await.ok();
            }
            self.0.driver.look(|machine, _| machine.membership().is_forgotten(server)).then(Vec::new)
        })
    }

    fn label(&self, server: ServerAddress, labels: Vec<CommittedBlob>) -> BoxFuture<'_, Option<Vec<BlobId>>> {
        Box::pin(async move { confirm_labels(&self.0.own.client, &server, &labels, HELD_TIMEOUT).await.ok() })
    }

    fn blob_checksum(&self, content: &[u8]) -> Checksum {
        Checksum::new(*blake3::hash(content).as_bytes())
    }

    fn now(&self) -> Instant {
        self.0.driver.now()
    }

    fn time_of_day(&self) -> WallTime {
        time_of_day()
    }

    fn random(&self) -> u64 {
        fastrand::u64(..)
    }

    fn salt(&self) -> Option<Salt> {
        random_salt()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()> {
        Box::pin(Timer::after(duration).map(drop))
    }

    fn yield_now(&self) -> BoxFuture<'_, ()> {
        Box::pin(smol::future::yield_now())
    }

    fn with_state(&self, work: &mut dyn FnMut(&mut State)) {
        work(&mut self.0.own.state.lock().unwrap_or_else(PoisonError::into_inner));
    }

    fn report(&self, event: Event<'_>) {
        match event {
            Event::Refused { error, resource, request_id } => {
                tracing::debug!(%error, resource, id = request_id, "an S3 request was refused");
            }
            Event::MissingKey(error) => self.0.served.note_missing_key(error.message()),
            Event::UploadUnreadable(upload) => {
                tracing::warn!(%upload, "a listing omits an upload that cannot be read from any data server");
            }
            Event::DataLeft(error) => tracing::debug!(%error, "the data of a refused upload will be removed later"),
            Event::PolicyWarning { policy, warning } => {
                tracing::warn!(policy, warning, "a part of a policy may not work as intended")
            }
            Event::SignOnFailed { provider, reason } => self.0.served.note_failed_sign_on(provider, reason),
            _ => tracing::debug!(?event),
        }
    }
}
