//! A data server whose address an operator has given.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use http_types::Method;
use lode_core::base::address::{DiskId, ServerAddress};
use lode_core::cluster::heartbeat::HEARTBEAT_TARGET;
use lode_core::routes::maintenance::{Maintenance, MaintenanceResource};
use lode_smol::data::DISKS_TARGET;
use lode_smol::http::client::{HttpClient, Request};
use lode_smol::http::cluster_key::Credentials;
use lode_smol::recovery::{known_peers, tell_former};
use serde::de::DeserializeOwned;

use super::api_servers::ApiServers;
use super::client_key::KEY_REQUIRED;
use super::cluster::{Cluster, ask_data_server, refusal, small_body};
use super::forget::Forgotten;
use crate::startup::args::RouteArgs;
use crate::startup::cluster_key;
use crate::startup::failure::Failure;

/// How long a data server may take to say whether it serves a command.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The largest list of the disks of one machine, in bytes.
const DISKS_BYTES: usize = 1024 * 1024;

/// Replaces the address of each machine with the ids of its disks, and tells the client where they are. All other addresses
/// stay: those of data servers, and those that do not answer, which the next request reports.
pub(super) async fn with_disks(client: &HttpClient, named: &[ServerAddress]) -> Vec<ServerAddress> {
    let servers = named.iter().map(|address| async move {
        let Some(disks) = disks_at(client, address).await else { return vec![address.clone()] };
        disks.iter().for_each(|disk| client.disks().insert(*disk, address.clone()));
        disks.into_iter().map(Into::into).collect()
    });
    join_all(servers).await.concat()
}

async fn disks_at(client: &HttpClient, address: &ServerAddress) -> Option<Vec<DiskId>> {
    let response = client.send(address, &Request::new(Method::Get, DISKS_TARGET).head_limit(TIMEOUT)).await.ok()?;
    let body = Some(response).filter(|response| response.status() == 200)?.read_whole(DISKS_BYTES).await.ok()?;
    serde_json::from_slice::<Vec<String>>(&body).ok()?.iter().map(|id| id.parse().ok()).collect()
}

/// Checks that these data servers serve a command with this client. Those that do not answer are skipped, because the
/// requests that follow report them.
///
/// # Errors
/// If one asks for the cluster key, and the client does not have it, or calls the server by another name than others do. The
/// error contains what the server says.
pub(super) async fn assert_admitted(client: &HttpClient, servers: &[ServerAddress]) -> Result<(), Failure> {
    for server in servers {
        let request = Request::new(Method::Get, "/scrub").head_limit(TIMEOUT);
        if let Ok(response) = client.send(server, &request).await
            && response.headers().get("www-authenticate") == Some("Lode-Cluster-Key")
        {
            return Err(refusal(response).await);
        }
    }
    Ok(())
}

/// How a command reaches data servers.
pub(super) enum Route<'a> {
    /// With the cluster key, if there is one.
    Direct(&'a RouteArgs, Option<Credentials>),
    Via(ApiServers),
}

impl<'a> Route<'a> {
    /// The way to these data servers. Only an API server knows where a disk is.
    ///
    /// # Errors
    /// If the cluster key is needed and cannot be read.
    pub(super) fn new(args: &'a RouteArgs, to: &[ServerAddress]) -> Result<Self, Failure> {
        Ok(match args.api_servers() {
            Some(servers) => Self::Via(ApiServers::new(&servers)),
            None if to.iter().any(|server| server.disk().is_some()) => {
                let invalid = |error| Failure::Usage(format!("LODE_SERVER is not valid: {error}"));
                Self::Via(ApiServers::new(&args.default_api_servers().map_err(invalid)?))
            }
            None => Self::Direct(args, cluster_key::of_command(&args.cluster_key)?),
        })
    }

    /// The server at this address, which may turn out to be another kind of server.
    pub(super) fn to(&self, address: &ServerAddress) -> DataServer<'_> {
        let client = match self {
            Self::Direct(args, credentials) => {
                let server = Cluster::new(vec![address.clone()], args.timeout, &args.tls);
                Client::Direct(Box::new(server.proving(credentials.clone())))
            }
            Self::Via(servers) => Client::Via(servers),
        };
        DataServer { address: address.clone(), client }
    }
}

/// One data server and the way to it.
#[derive(Debug)]
pub(super) struct DataServer<'a> {
    address: ServerAddress,
    client: Client<'a>,
}

#[derive(Debug)]
enum Client<'a> {
    Direct(Box<Cluster>),
    Via(&'a ApiServers),
}

impl DataServer<'_> {
    pub(super) const fn address(&self) -> &ServerAddress {
        &self.address
    }

    /// Starts or cancels work, or asks for its progress.
    ///
    /// # Errors
    /// If the server cannot be reached, refuses, gives an answer that cannot be understood, or is not a data server.
    pub(super) async fn ask<T: DeserializeOwned>(&self, method: Method, work: Maintenance) -> Result<T, Failure> {
        let servers = match &self.client {
            Client::Direct(client) => return self.ask_directly(client, method, work.path()).await,
            Client::Via(servers) => servers,
        };
        let target = MaintenanceResource { server: self.address.clone(), work }.target();
        let request = Request::new(method, &target);
        let response = if method == Method::Get { servers.read(&request).await } else { servers.send(&request).await };
        serde_json::from_slice(&small_body(response?).await?)
            .map_err(|error| Failure::InvalidResponse(error.to_string()))
    }

    /// Tells the other data servers that this one, which is drained, has left. Returns those that could not be told. API
    /// servers do this by themselves, but only if the server still runs when they next look.
    ///
    /// # Errors
    /// If this server or the API server does not answer.
    pub(super) async fn end_membership(&self) -> Result<Vec<String>, Failure> {
        let Client::Direct(cluster) = &self.client else {
            return Ok(self.ask::<Forgotten>(Method::Post, Maintenance::Forget).await?.not_told);
        };
        // The others know it by the address that it advertises.
        let advertised: String = ask_data_server(cluster, Method::Get, HEARTBEAT_TARGET).await?;
        let advertised: ServerAddress = advertised.parse().map_err(|_| Failure::InvalidResponse(advertised.clone()))?;
        // It may not have heard of all the others, but those it knows have.
        let mut servers = vec![self.address.clone()];
        for _ in 0..2 {
            let (known, _) = known_peers(cluster.client(), &servers).await;
            let others = known.current().iter().filter(|other| ![&advertised, &self.address].contains(other));
            servers = others.chain([&self.address]).cloned().collect();
        }
        let failed = tell_former(cluster.client(), &servers, &BTreeSet::from([advertised])).await;
        Ok(failed.into_iter().map(|(server, _)| server.to_string()).collect())
    }

    async fn ask_directly<T: DeserializeOwned>(
        &self,
        client: &Cluster,
        method: Method,
        target: &str,
    ) -> Result<T, Failure> {
        let refused = match ask_data_server(client, method, target).await {
            // Only API servers that require a key say this.
            Err(Failure::Refused { status: 401, code, .. }) if code == KEY_REQUIRED => {
                return Err(Failure::IsApiServer { server: self.address.clone() });
            }
            Err(failure @ Failure::Refused { status: 404 | 405, .. }) => failure,
            told => return told,
        };
        // Only API servers know this path.
        let server = self.address.clone();
        match client.send(&Request::new(Method::Head, "/cluster")).await {
            Ok(response) if response.status() == 200 => Err(Failure::IsApiServer { server }),
            Ok(_) => Err(Failure::IsNoDataServer { server }),
            Err(_) => Err(refused),
        }
    }
}
