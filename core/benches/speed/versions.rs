//! The decisions of an API server for one PUT with three copies and for one GET, in a small and in a large cluster. The
//! simulated catalog answers immediately, and its time is included.

use lode_core::api_server::ApiServer;
use lode_core::api_server::messages::versions::{NewVersion, VersionEffect, VersionInput, VersionOperation};
use lode_core::api_server::messages::{ApiEffect, ApiInput};
use lode_core::base::checksum::Checksum;
use lode_core::base::id::{Incarnation, RequestId};
use lode_core::base::machine::{Effects, Machine as _};
use lode_core::base::time::{Instant, WallTime};
use lode_core::catalog::model::Catalog;
use lode_core::cluster::bus::BusEvent;
use lode_core::cluster::config::ApiConfig;
use lode_core::http::conditions::Conditions;
use lode_core::http::select::Selection;
use lode_core::http::transfer::{FetchOutcome, RemoveOutcome, UploadOutcome};
use lode_core::object::{Bucket, Metadata, ObjectPath};

use crate::servers::{addresses, heartbeat};

const SIZE_BYTES: u64 = 4096;
const CHECKSUM: Checksum = Checksum::new([7; 32]);

struct Cluster {
    server: ApiServer,
    catalog: Catalog,
    requests: u64,
}

impl Cluster {
    /// A cluster with one object.
    fn of(data_servers: u16) -> Self {
        let server = ApiServer::new(ApiConfig::default(), Incarnation::new(1)).unwrap();
        let mut cluster = Self { server, catalog: Catalog::new(), requests: 0 };
        cluster.carry_out(ApiInput::Bus(BusEvent::Up));
        for address in addresses(data_servers) {
            cluster.carry_out(ApiInput::Bus(BusEvent::Heartbeat(heartbeat(address).to_message().into())));
        }
        cluster.put();
        cluster
    }

    fn put(&mut self) {
        let (declared_bytes, conditions) = (Some(SIZE_BYTES), Conditions::default());
        let (content_type, metadata) = (None, Metadata::default());
        let new = NewVersion { path: path(), declared_bytes, conditions, content_type, metadata };
        self.request(VersionOperation::Put(new));
    }

    fn get(&mut self) {
        self.request(VersionOperation::Get { path: path(), version: None, selection: Selection::default() });
    }

    fn request(&mut self, operation: VersionOperation) {
        self.requests += 1;
        self.carry_out(ApiInput::Request { request: RequestId(self.requests), operation: Box::new(operation.into()) });
        assert_eq!(self.server.requests_under_way(), 0, "it is answered");
    }

    /// Handles an input and lets every resulting effect succeed, until there are no more.
    fn carry_out(&mut self, input: ApiInput) {
        let mut inputs = vec![input];
        let mut effects = Effects::new();
        while let Some(input) = inputs.pop() {
            self.server.handle(Instant::START, input, &mut effects);
            for effect in effects.drain() {
                self.complete(effect, &mut inputs);
            }
        }
    }

    fn complete(&mut self, effect: ApiEffect, inputs: &mut Vec<ApiInput>) {
        match effect {
            ApiEffect::Version(VersionEffect::UploadCopies { copies, .. }) => {
                let outcome = UploadOutcome::Stored { size_bytes: SIZE_BYTES, checksum: Some(CHECKSUM) };
                let stored = |(upload, _)| ApiInput::Uploaded { upload, outcome: outcome.clone() };
                inputs.extend(copies.into_iter().map(stored));
            }
            ApiEffect::Version(VersionEffect::AskCatalog { ask, what }) => {
                let outcome = Ok(self.catalog.answer(WallTime::EPOCH, &what));
                inputs.push(VersionInput::Catalogued { ask, outcome }.into());
            }
            ApiEffect::Version(VersionEffect::Fetch { fetch, .. }) => {
                let outcome = FetchOutcome::Whole { size_bytes: Some(SIZE_BYTES), etag: None };
                inputs.push(ApiInput::Fetched { fetch, outcome });
            }
            ApiEffect::Version(VersionEffect::Relay { relay, .. }) => {
                inputs.push(VersionInput::Relayed { relay, outcome: Ok(()) }.into());
            }
            ApiEffect::Remove { removal, .. } => {
                inputs.push(ApiInput::Removed { removal, outcome: RemoveOutcome::Removed });
            }
            ApiEffect::Bus(_) | ApiEffect::Respond { .. } => {}
            ApiEffect::AskDirectly { .. }
            | ApiEffect::Challenge { .. }
            | ApiEffect::ChallengeDisk { .. }
            | ApiEffect::RouteDisk { .. }
            | ApiEffect::Upload { .. }
            | ApiEffect::Fetch { .. }
            | ApiEffect::Relay { .. }
            | ApiEffect::Version(_)
            | ApiEffect::Upkeep(_) => unreachable!("nothing fails here"),
        }
    }
}

fn path() -> ObjectPath {
    ObjectPath { bucket: Bucket::objects(), key: "photos/2026/1.jpg".parse().unwrap() }
}

measured! {
    get_among_6(cluster: Cluster = Cluster::of(6)) -> () { cluster.get(); }
    get_among_1000(cluster: Cluster = Cluster::of(1000)) -> () { cluster.get(); }
    put_among_6(cluster: Cluster = Cluster::of(6)) -> () { cluster.put(); }
    put_among_1000(cluster: Cluster = Cluster::of(1000)) -> () { cluster.put(); }
}
