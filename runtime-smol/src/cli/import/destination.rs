//! Connects to the Lode store that a command imports into.

use std::sync::Arc;
use std::time::Duration;

use bytesize::ByteSize;
use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::routes::s3_passage::PREFIX;
use lode_core::s3::client::{Addressing, Credentials, Endpoint, Store};
use lode_smol::http::client::Request;
use lode_smol::outbound::S3Transport;
use lode_smol::tls::Trust;
use serde::Deserialize;
use serde_json::Value;

use super::report::Space;
use crate::cli::api_servers::ApiServers;
use crate::cli::client_key;
use crate::cli::cluster::refusal;
use crate::cli::lenient_json::{self, nested, or_default};
use crate::cli::status::VIEW_BYTES;
use crate::startup::args::ClusterArgs;
use crate::startup::failure::Failure;

/// The Lode store that is imported into.
pub(in crate::cli) struct Destination {
    pub(in crate::cli) store: Store,
    pub(super) key: Credentials,
    pub(super) transport: Arc<S3Transport>,
    pub(super) status: ClusterStatus,
}

/// The parts of the response to `GET /cluster` that an import needs. All are unknown if the access key may not read the status.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct ClusterStatus {
    #[serde(deserialize_with = "nested")]
    pub(super) api: Capabilities,
    #[serde(deserialize_with = "nested")]
    pub(super) space: Option<Space>,
    #[serde(deserialize_with = "or_default")]
    data_servers: Vec<DataServer>,
}

#[derive(Deserialize)]
struct DataServer {
    /// For a disk of `lode server`, this is the disk's ID.
    address: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Capabilities {
    #[serde(deserialize_with = "or_default")]
    pub(super) can_encrypt: Option<bool>,
    /// Whether the server can store the original version IDs and timestamps. If it cannot, the import does not start.
    #[serde(deserialize_with = "or_default")]
    keeps_origins: bool,
}

impl Destination {
    /// It is empty if the access key may not read the status.
    pub(in crate::cli) fn data_servers(&self) -> Vec<ServerAddress> {
        self.status.data_servers.iter().filter_map(|server| server.address.parse().ok()).collect()
    }
}

/// Connects to the first of Lode's API servers that responds, and checks that it supports imports. `rate` limits the
/// bytes per second that are sent to it.
pub(in crate::cli) async fn connect(args: &ClusterArgs, rate: Option<ByteSize>) -> Result<Destination, Failure> {
    let servers = ApiServers::new(args);
    let (server, response) = servers.read_at(&Request::new(Method::Get, "/cluster")).await?;
    let json = match response.status() {
        200 => serde_json::from_slice(&response.read_whole(VIEW_BYTES).await.map_err(Failure::Broken)?)
            .map_err(|error| Failure::InvalidResponse(error.to_string()))?,
        // An access key can be allowed to import without being allowed to read the status.
        403 => Value::Null,
        _ => return Err(refusal(response).await),
    };
    let status: ClusterStatus = lenient_json::read(&json);
    // `trust` has the certificates to trust, and is `None` if the server is reached without TLS.
    let (host, trust) = server.place();
    if !json.is_null() && !status.api.keeps_origins {
        return Err(Failure::Usage(format!(
            "{host} cannot preserve version IDs and timestamps: it runs an earlier release and must be upgraded, \
             or it has no catalog"
        )));
    }
    let key = client_key::find(args)?.ok_or_else(|| Failure::Usage(client_key::missing()))?;
    let key = Credentials { id: key.access_key().to_owned(), secret: key.secret().clone(), token: None };
    let endpoint = Endpoint { is_https: trust.is_some(), host, region: None, addressing: Addressing::Path };
    let transport = Arc::new(transport(&endpoint, trust, *args.timeout, rate)?);
    let store = Store::new(transport.clone(), endpoint, Some(key.clone()));
    // The address of the HTTP API also serves the S3 API, below the path `PREFIX`.
    Ok(Destination { store: store.under(PREFIX.trim_end_matches('/')), key, transport, status })
}

pub(super) fn transport(
    endpoint: &Endpoint,
    trust: Option<Trust>,
    timeout: Duration,
    rate: Option<ByteSize>,
) -> Result<S3Transport, Failure> {
    let transport = S3Transport::with_timeout(endpoint.is_https, trust, timeout);
    let transport = transport.map_err(|error| Failure::Usage(error.to_string()))?;
    Ok(transport.with_rate(rate.map_or(0, |rate| rate.as_u64())))
}
