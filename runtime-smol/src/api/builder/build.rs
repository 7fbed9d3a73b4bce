//! Assembles an API server from the options of its builder: the core's state machine, the sockets, and the client for data servers.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use lode_core::api_server::joining::Joining;
use lode_core::api_server::shared_settings::{OwnSettings, S3Settings};
use lode_core::api_server::{ApiServer as Machine, Exposure};
use lode_core::catalog::roster::SharedSettings;
use lode_core::cluster::config::ApiConfig;
use lode_core::redundancy::erasure::MAX_SHARDS;
use lode_core::s3_service::State;

use super::ApiServerBuilder;
use crate::api::auth::{Auth, AuthOptions};
use crate::api::awaiting::Samples;
use crate::api::bucket_figures::BucketFigures;
use crate::api::buffered::{self, BufferMemory};
use crate::api::check_in::Sharing;
use crate::api::console::Traffic;
use crate::api::listeners::Listeners;
use crate::api::node::Node;
use crate::api::s3::{S3Endpoint, named_address};
use crate::api::slots::{self, Slots};
use crate::api::{ApiServer, targets};
use crate::catalog::root_key::RootKey;
use crate::catalog::settings::{KeySealer, Secret};
use crate::http::client::{ClientLimits, HttpClient};
use crate::http::cluster_key::Credentials;
use crate::node::documents::Documents;
use crate::node::engine::Engine;
use crate::node::start::{StartError, fresh_incarnation};

/// The limit of open connections to data servers is at least this. It is higher if the requests need more: each may stream
/// all of its copies and read from one more server, and slow uploads must not take the last connection.
const MIN_CONNECTIONS: usize = 8192;

/// How many idle connections to keep per data server. Requests come and go in batches, because they share syncs. With
/// fewer idle connections than clients, many requests would have to reconnect.
const MAX_IDLE_CONNECTIONS: usize = 512;

impl ApiServerBuilder {
    /// Starts listening on the address, without serving requests yet.
    ///
    /// # Errors
    /// If the settings are invalid, or if it is not possible to listen on the address.
    pub fn build(self) -> Result<ApiServer, StartError> {
        let max_requests = self.config.max_requests;
        let max_connections = self.limits.connections_max;
        let shared_settings = (self.checks_in && self.catalog.is_some()).then(|| self.shared_settings());

        // Background maintenance needs a catalog, and is always on with one.
        let upkeep = self.catalog.is_some().then(|| self.config.upkeep.unwrap_or_default());
        let mut machine = Machine::new(ApiConfig { upkeep, ..self.config }, fresh_incarnation())?
            .with_headroom(slots::headroom(max_requests, max_connections));
        for (disk, folder) in self.expected_disks {
            machine = machine.expecting(disk, folder);
        }
        if let Some(set) = &self.disk_set {
            machine = machine.on_disks(set);
        }
        if self.is_catalog_mirrored {
            machine = machine.with_mirrored_catalog();
        }
        if self.serves_old_state {
            machine = machine.serving_old_state();
        }
        if self.is_alone {
            machine = machine.alone();
        }
        if shared_settings.is_some() && !self.local.endpoints().is_empty() {
            machine.note_joining(Joining::Undecided);
        }

        let listeners = Listeners::bind(self.reserved, self.listen, self.s3, self.console, self.website)?;
        let root = self.root.or_else(|| listeners.s3.as_ref().map(|s3| s3.endpoint.root().clone()));
        let secret = self.settings_key.map(Secret::Random).or_else(|| root.clone().map(Secret::Root));

        let mut state = State::default();
        let has_others = self.catalog.is_some() && (self.checks_in || !self.siblings.is_empty());
        let others = has_others.then(|| self.siblings.iter().copied().map(named_address).collect());
        state.activity().name_servers(named_address(listeners.address), others);

        let mut client = HttpClient::new(client_limits(max_requests)).directory(self.directory);
        if let Some(trust) = self.trust {
            client = client.tls(trust);
        }
        if let Some(credentials) = self.credentials {
            machine = machine.guarded(credentials.guard().clone());
            client = client.proving(credentials);
        }

        // The console's address always requires an access key.
        let is_key_required = self.is_key_required || listeners.is_shared_with_console();
        if !self.is_local_only {
            let has_catalog = self.catalog.is_some();
            let is_loopback = listeners.address.ip().to_canonical().is_loopback();
            *machine.exposure_mut() = Exposure {
                // With a catalog, this depends on a setting there, which `Auth` watches.
                is_open_to_clients: !has_catalog && !is_key_required && !is_loopback,
                is_open_to_data_servers: has_catalog && machine.strangers().is_none(),
            };
        }

        let node = Node {
            // The receivers of events may call this URL, so it never comes from a client's `Host` header.
            own_url: listeners.s3_url().unwrap_or_default(),
            client,
            local: self.local,
            catalog: self.catalog,
            sharing: shared_settings.map(|settings| Sharing {
                name: named_address(listeners.address),
                settings,
                found: Mutex::default(),
            }),
            catalog_scrub: self.catalog_scrub,
            replace_disk: self.replace_disk,
            erase_secrets: self.erase_secrets,
            catalog_reads: 0.into(),
            held: BufferMemory::new(self.held_memory_bytes),
            decoding: BufferMemory::new(buffered::decoding_bytes(self.held_memory_bytes)),
            documents: Documents::new(buffered::document_bytes(self.held_memory_bytes)),
            slots: Slots::new(max_requests, max_connections),
            state: Mutex::new(state),
            samples: Samples::default(),
            bucket_figures: BucketFigures::default(),
            traffic: Traffic::default(),
            audit: self.audit,
            proxies: self.proxies,
            encryption: self.encryption,
            settings_have_changed: false.into(),
            copy_needs_other_secret: false.into(),
            sealer: secret.clone().map(KeySealer::new),
            external_cas: self.external_cas,
            tls: listeners.tls().chain(self.tls.clone()).collect(),
            providers: self.providers,
            targets: self.targets,
            links: targets::Links::default(),
            default_undo: self.default_undo,
            admin_turn: Arc::default(),
        };
        let (engine, bus_work) = Engine::new(machine, node, &self.executor, &*self.bus);
        // The engine owns the client, so the client must not keep the engine alive.
        let weak_engine = Arc::downgrade(&engine);
        engine.own.client.expected_owners().look_up_with(move |server| {
            weak_engine.upgrade()?.driver.look(|machine, _| machine.expected_owner(server))
        });

        let options = AuthOptions { root: root.clone(), is_key_required, is_local_only: self.is_local_only };
        let auth = Arc::new(Auth::new(Arc::clone(&engine), options));
        let unlisted = if listeners.s3.is_none() { unlisted_endpoint(listeners.address, root) } else { None };
        Ok(ApiServer {
            engine,
            listener: listeners.http_api,
            address: listeners.address,
            unlisted,
            s3: listeners.s3,
            console: listeners.console,
            website: listeners.website,
            auth,
            secret,
            clients_wait: self.clients_wait,
            applied: None,
            tls: self.tls,
            limits: self.limits,
            executor: self.executor,
            workers: self.workers,
            bus_work,
        })
    }

    fn shared_settings(&self) -> SharedSettings {
        let root = self.root.as_ref().or_else(|| self.s3.as_ref().map(S3Endpoint::root));
        let region = self.s3.as_ref().map(S3Endpoint::region_name);
        let s3 = region.as_deref().map(|region| S3Settings {
            region,
            default_undo: self.default_undo,
            providers: &self.providers,
        });
        let settings = OwnSettings {
            cluster_key: self.credentials.as_ref().map(Credentials::guard),
            root_key: root.map(|root| (root.access_key(), root.secret())),
            encryption_keys: self.encryption.as_deref(),
            copies: self.config.copies,
            targets: &self.targets,
            s3,
        };
        let mut shared = settings.publish();
        // The status of a closed server must not look healthy while another one is open.
        shared.values.insert("option --allow-unauthenticated".into(), (!self.is_key_required).to_string());
        shared
    }
}

fn client_limits(max_requests: usize) -> ClientLimits {
    // A setting in the catalog may ask for the widest erasure code at any time.
    let open_connections = max_requests.saturating_mul(MAX_SHARDS + 1).max(MIN_CONNECTIONS);
    ClientLimits { open_connections, idle_connections_per_server: MAX_IDLE_CONNECTIONS, ..ClientLimits::default() }
}

/// Makes an S3 endpoint that has no socket. If the server has no root key, the endpoint gets one that nobody knows.
fn unlisted_endpoint(address: SocketAddr, root: Option<RootKey>) -> Option<S3Endpoint> {
    let root = root.or_else(|| RootKey::random().ok())?;
    Some(S3Endpoint::new(address, root))
}
