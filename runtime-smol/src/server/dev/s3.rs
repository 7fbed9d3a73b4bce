//! S3 and the console in `lode dev`: their addresses, their key, and the initial buckets.

use std::fmt::Write as _;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use lode_core::catalog::interface::{BucketRequest, Request};
use lode_core::object::Bucket;
use lode_core::s3::cors::CorsOrigin;
use lode_core::s3::encryption::OperatorKeys;
use lode_smol::api::s3::{Region, S3Endpoint};
use lode_smol::api::{ConsoleEndpoint, WebsiteEndpoint};
use lode_smol::catalog::Catalog;
use lode_smol::catalog::root_key::RootKey;
use lode_smol::tls::{ServerTls, TlsFiles, TlsMode};

use super::super::api::website_endpoint;
use super::layout::Layout;
use crate::startup::failure::Failure;
use crate::startup::root_key;

/// The file in the folder of the cluster that keeps the key.
const KEY_FILE: &str = "s3-root-key";

/// Creates the buckets that do not exist yet.
///
/// # Errors
/// If the catalog cannot do it.
pub(super) async fn create_buckets(catalog: &dyn Catalog, buckets: &[Bucket]) -> Result<(), Failure> {
    for bucket in buckets {
        let created = catalog.execute(Request::Bucket(BucketRequest::Create { bucket: bucket.clone() })).await;
        created.map_err(|error| Failure::Start(format!("cannot create the bucket {bucket}: {error}")))?;
    }
    Ok(())
}

/// Where S3 is served.
pub(super) struct S3 {
    key: RootKey,
    addresses: Vec<SocketAddr>,
    taken: Vec<SocketAddr>,
    /// The error is an address that is in use.
    console: Result<SocketAddr, SocketAddr>,
    pub(super) website_address: Option<SocketAddr>,
    tls: Option<Arc<TlsFiles>>,
    region: Region,
    cors_origins: Vec<CorsOrigin>,
    encryption_keys: Option<Arc<OperatorKeys>>,
}

impl S3 {
    /// Reads or creates the key, and checks which ports are free. The folder of the cluster must exist.
    ///
    /// # Errors
    /// If the key cannot be read or saved.
    pub(super) fn prepare(
        layout: &Layout,
        tls: Option<Arc<TlsFiles>>,
        region: Region,
        cors_origins: Vec<CorsOrigin>,
        encryption_keys: Option<Arc<OperatorKeys>>,
    ) -> Result<Self, Failure> {
        let key = root_key::kept_in(&layout.root().join(KEY_FILE))?;
        // Another program that uses such a port does not keep the cluster from starting: earlier releases did not need
        // it.
        let (addresses, taken) = layout.s3().partition(|address| TcpListener::bind(address).is_ok());
        let console =
            TcpListener::bind(layout.console()).and_then(|free| free.local_addr()).map_err(|_| layout.console());
        Ok(Self { key, addresses, taken, console, website_address: None, tls, region, cors_origins, encryption_keys })
    }

    /// Where the first API server serves websites.
    pub(super) fn website(&self) -> Option<WebsiteEndpoint> {
        let tls = self.tls.clone().map(|files| ServerTls::new(files, TlsMode::Require));
        Some(website_endpoint(self.website_address?, tls))
    }

    /// The console, if its port is free, and the key for it.
    pub(super) fn console(&self) -> Option<(ConsoleEndpoint, RootKey)> {
        Some((ConsoleEndpoint::new(self.console.ok()?), self.key.clone()))
    }

    /// The keys to encrypt objects with, if there are any.
    pub(super) fn encryption_keys(&self) -> Option<Arc<OperatorKeys>> {
        self.encryption_keys.clone()
    }

    /// The endpoint at this address, if it is free.
    pub(super) fn endpoint(&self, address: SocketAddr) -> Option<S3Endpoint> {
        let endpoint = self.addresses.contains(&address).then(|| S3Endpoint::new(address, self.key.clone()))?;
        let endpoint = endpoint.region(self.region.clone()).cors_origins(self.cors_origins.clone());
        Some(match &self.tls {
            Some(files) => endpoint.tls(Arc::clone(files)),
            None => endpoint,
        })
    }

    /// The addresses, the key, and the settings for the most common clients.
    pub(super) fn introduction(&self) -> String {
        let mut text = match self.console {
            Ok(address) => format!("console       http://{address}\n"),
            Err(address) => format!("Note: port {} is in use, so there is no console.\n\n", address.port()),
        };
        if let Some(first) = self.addresses.first() {
            let scheme = if self.tls.is_some() { "https" } else { "http" };
            let urls: Vec<String> = self.addresses.iter().map(|address| format!("{scheme}://{address}")).collect();
            let (id, secret, region) = (self.key.access_key(), self.key.secret().expose(), &self.region);
            let in_quotes = secret.replace('\'', r"'\''");
            // Writing to a string cannot fail.
            let _written = write!(
                text,
                "S3 endpoints  {}\nregion        {region}\naccess key    {id}\nsecret key    {secret}\n\n\
                 With S3 clients:\n  \
                 export AWS_ENDPOINT_URL={scheme}://{first} AWS_REGION={region} AWS_DEFAULT_REGION={region}\n  \
                 export AWS_ACCESS_KEY_ID={id} AWS_SECRET_ACCESS_KEY='{in_quotes}'\n  \
                 aws s3 ls s3://objects\n  \
                 rclone lsf ':s3,provider=Other,env_auth,endpoint=\"{scheme}://{first}\":objects'\n  \
                 restic -r s3:{scheme}://{first}/objects/restic init\n\n",
                urls.join("  "),
            );
        }
        for address in &self.taken {
            let _written = write!(text, "Note: port {} is in use, so S3 is not served there.\n\n", address.port());
        }
        text
    }
}
