//! Sends maintenance requests, such as scrub and drain, to data servers: either directly, or through an API server.

use std::collections::BTreeSet;

use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::cluster::heartbeat::HEARTBEAT_TARGET;
use lode_core::routes::maintenance::{Maintenance, MaintenanceResource};
use lode_smol::http::client::Request;
use lode_smol::http::cluster_key::Credentials;
use lode_smol::recovery::{known_peers, tell_former};
use serde::de::DeserializeOwned;

use super::api_servers::ApiServers;
use super::client_key::KEY_REQUIRED;
use super::cluster::{ServerClient, parse_json, read_json};
use super::forget::Forgotten;
use super::status::VIEW_BYTES;
use crate::startup::args::RouteArgs;
use crate::startup::cluster_key;
use crate::startup::failure::Failure;

/// How a command reaches data servers.
pub(super) enum Route<'a> {
    Direct {
        args: &'a RouteArgs,
        cluster_key: Option<Credentials>,
    },
    /// An API server passes the requests on, so the command needs no cluster key.
    Via(ApiServers),
}

impl<'a> Route<'a> {
    /// Chooses the route to these data servers.
    ///
    /// # Errors
    /// If the cluster key is needed and cannot be read, or if `LODE_SERVER` is needed and invalid.
    pub(super) fn new(args: &'a RouteArgs, data_servers: &[ServerAddress]) -> Result<Self, Failure> {
        if let Some(api_servers) = args.api_servers() {
            return Ok(Self::Via(ApiServers::new(&api_servers)));
        }
        // Only an API server knows at which address a disk ID is found.
        if data_servers.iter().any(|server| server.disk().is_some()) {
            let invalid = |error| Failure::Usage(format!("LODE_SERVER is not valid: {error}"));
            let api_servers = args.default_api_servers().map_err(invalid)?;
            return Ok(Self::Via(ApiServers::new(&api_servers)));
        }
        Ok(Self::Direct { args, cluster_key: cluster_key::of_command(&args.cluster_key)? })
    }

    /// Returns the data server at this address. Only the first request shows whether it really is one.
    pub(super) fn data_server(&self, address: &ServerAddress) -> DataServer<'_> {
        let client = match self {
            Self::Direct { args, cluster_key } => {
                let client =
                    ServerClient::for_data_server(address.clone(), *args.timeout, &args.tls, cluster_key.clone());
                Client::Direct(Box::new(client))
            }
            Self::Via(servers) => Client::Via(servers),
        };
        DataServer { address: address.clone(), client }
    }
}

/// One data server, and the client that reaches it.
#[derive(Debug)]
pub(super) struct DataServer<'a> {
    address: ServerAddress,
    client: Client<'a>,
}

#[derive(Debug)]
enum Client<'a> {
    Direct(Box<ServerClient>),
    Via(&'a ApiServers),
}

impl DataServer<'_> {
    pub(super) const fn address(&self) -> &ServerAddress {
        &self.address
    }

    /// Starts the work with POST, cancels it with DELETE, or reads its progress with GET.
    ///
    /// # Errors
    /// If the server cannot be reached, refuses, sends an invalid response, or is not a data server.
    pub(super) async fn request<T: DeserializeOwned>(&self, method: Method, work: Maintenance) -> Result<T, Failure> {
        let servers = match &self.client {
            Client::Direct(client) => return self.request_directly(client, method, work.path()).await,
            Client::Via(servers) => servers,
        };
        let target = MaintenanceResource { server: self.address.clone(), work }.target();
        let request = Request::new(method, &target);
        let response = if method == Method::Get { servers.read(&request).await } else { servers.send(&request).await };
        read_json(response?).await
    }

    /// Whether a mirrored catalog has a copy on this disk, or counts it towards its majority. Returns false if the API server
    /// does not say, for example because the access key may not read the status.
    pub(super) async fn is_needed_by_catalog(&self) -> bool {
        let Client::Via(servers) = &self.client else { return false };
        let Ok(response) = servers.read(&Request::new(Method::Get, "/cluster")).await else { return false };
        let Ok(body) = response.read_whole(VIEW_BYTES).await else { return false };
        let Ok(view) = parse_json::<serde_json::Value>(&body) else { return false };
        let mirror = &view["catalog"]["mirror"];
        let disk = self.address.as_str();
        let mut copies = mirror["copies"].as_array().into_iter().flatten();
        let mut voters = mirror["voters"].as_array().into_iter().flatten();
        voters.any(|voter| voter == disk) || copies.any(|copy| copy["disk"] == disk)
    }

    /// Tells the other data servers that this one, which is drained, has left. API
    /// servers do this by themselves, but only if the server still runs when they next check it.
    ///
    /// # Errors
    /// If this server or the API server does not answer.
    pub(super) async fn end_membership(&self) -> Result<Forgotten, Failure> {
        let Client::Direct(client) = &self.client else {
            return self.request(Method::Post, Maintenance::Forget).await;
        };
        // The others know this server by the address that it advertises, which may differ from the one that the user gave.
        let advertised: String = request_json(client, Method::Get, HEARTBEAT_TARGET).await?;
        let advertised: ServerAddress = advertised.parse().map_err(|_| Failure::InvalidResponse(advertised.clone()))?;
        // This server may not have heard of all the others, so a second round asks those that it knows.
        let mut servers = vec![self.address.clone()];
        for _ in 0..2 {
            let (known, _silent) = known_peers(client.http(), &servers).await;
            let others = known.current().iter().filter(|other| **other != advertised && **other != self.address);
            servers = others.cloned().collect();
            servers.push(self.address.clone());
        }
        let failed = tell_former(client.http(), &servers, &BTreeSet::from([advertised])).await;
        let not_told = failed.into_iter().map(|(server, _)| server.to_string()).collect();
        Ok(Forgotten { not_told, ..Forgotten::default() })
    }

    /// Sends the request. If the server turns out not to be a data server, the error says so.
    async fn request_directly<T: DeserializeOwned>(
        &self,
        client: &ServerClient,
        method: Method,
        target: &str,
    ) -> Result<T, Failure> {
        let unknown_path = match request_json(client, method, target).await {
            // Only API servers ask for an access key.
            Err(Failure::Refused { status: 401, code, .. }) if code == KEY_REQUIRED => {
                return Err(Failure::IsApiServer { server: self.address.clone() });
            }
            Err(failure @ Failure::Refused { status: 404 | 405, .. }) => failure,
            result => return result,
        };
        // Only API servers know the path `/cluster`.
        let server = self.address.clone();
        match client.send(&Request::new(Method::Head, "/cluster")).await {
            Ok(response) if response.status() == 200 => Err(Failure::IsApiServer { server }),
            Ok(_) => Err(Failure::IsNoDataServer { server }),
            Err(_) => Err(unknown_path),
        }
    }
}

/// Sends a request to a data server, and reads its JSON response.
async fn request_json<T: DeserializeOwned>(client: &ServerClient, method: Method, target: &str) -> Result<T, Failure> {
    let response = match client.send(&Request::new(method, target)).await {
        Err(Failure::Unreachable(errors)) => return Err(Failure::DataServerUnreachable(errors)),
        result => result?,
    };
    read_json(response).await
}
