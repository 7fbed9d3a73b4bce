//! Sets up what `lode dev` offers only with a catalog: S3, the console, websites, the root key and the initial buckets.

use std::fmt::Write as _;
use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::sync::Arc;

use lode_core::catalog::interface::{BucketRequest, Request};
use lode_core::object::Bucket;
use lode_core::s3::cors::CorsOrigin;
use lode_core::s3::encryption::OperatorKeys;
use lode_smol::api::s3::{Region, S3Endpoint};
use lode_smol::api::{ApiServerBuilder, ConsoleEndpoint};
use lode_smol::catalog::Catalog;
use lode_smol::catalog::root_key::RootKey;
use lode_smol::tls::{ServerTls, TlsFiles, TlsMode};

use super::layout::Layout;
use crate::server::exports::{may_print_secrets, secret_in_file};
use crate::server::shared::website_endpoint;
use crate::startup::args::DevArgs;
use crate::startup::failure::Failure;
use crate::startup::name::quote_for_shell;
use crate::startup::root_key;

/// This file in the cluster's directory keeps the root key.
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

/// The settings of S3, the console and websites.
pub(super) struct S3 {
    key: RootKey,
    /// The file that keeps the root key. `None` if the key was given in the environment.
    key_file: Option<PathBuf>,
    /// The API server for the `lode` commands.
    first_api: Option<SocketAddr>,
    /// The S3 addresses whose ports are free.
    addresses: Vec<SocketAddr>,
    /// The S3 addresses whose ports another program uses.
    taken: Vec<SocketAddr>,
    console: ConsolePort,
    pub(super) website_address: Option<SocketAddr>,
    tls: Option<Arc<TlsFiles>>,
    region: Region,
    cors_origins: Vec<CorsOrigin>,
    encryption_keys: Option<Arc<OperatorKeys>>,
}

enum ConsolePort {
    Free(SocketAddr),
    Taken(u16),
}

/// The root key's secret as it is printed: the secret itself, or where to find it.
struct Secret {
    description: String,
    /// A shell expands this to the secret.
    shell_word: String,
}

impl S3 {
    /// Reads or creates the key, and checks which ports are free. The directory of the cluster must exist.
    ///
    /// # Errors
    /// If the key cannot be read or saved.
    pub(super) fn prepare(
        layout: &Layout,
        args: &DevArgs,
        tls: Option<Arc<TlsFiles>>,
        encryption_keys: Option<Arc<OperatorKeys>>,
    ) -> Result<Self, Failure> {
        let file = layout.root().join(KEY_FILE);
        let key = root_key::kept_in(&file)?;
        // The printed path must also work in a terminal with another working directory.
        let key_file = root_key::of_environment()?.is_none().then(|| std::path::absolute(&file).unwrap_or(file));
        // Another program that uses such a port does not keep the cluster from starting: earlier releases did not need
        // it.
        let (addresses, taken) = layout.s3_addresses().partition(|address| TcpListener::bind(address).is_ok());
        let console = match TcpListener::bind(layout.console_address()).and_then(|free| free.local_addr()) {
            Ok(address) => ConsolePort::Free(address),
            Err(_) => ConsolePort::Taken(layout.console_address().port()),
        };
        Ok(Self {
            key,
            key_file,
            first_api: layout.api_addresses().next(),
            addresses,
            taken,
            console,
            website_address: None,
            tls,
            region: args.s3_region.clone(),
            cors_origins: args.cors.origins.clone(),
            encryption_keys,
        })
    }

    /// Lets this server serve the console if its port is free, and websites if they have an address.
    pub(super) fn add_console_and_websites(&self, mut server: ApiServerBuilder) -> ApiServerBuilder {
        if let ConsolePort::Free(address) = self.console {
            server = server.console(ConsoleEndpoint::new(address)).root_key(self.key.clone());
        }
        if let Some(address) = self.website_address {
            let tls = self.tls.clone().map(|files| ServerTls::new(files, TlsMode::Require));
            server = server.website(website_endpoint(address, tls));
        }
        server
    }

    /// Gives this server the encryption keys, and lets it serve S3 at the address if that is free.
    pub(super) fn add_s3(&self, mut server: ApiServerBuilder, address: Option<SocketAddr>) -> ApiServerBuilder {
        if let Some(keys) = &self.encryption_keys {
            server = server.encryption_keys(Arc::clone(keys));
        }
        let Some(address) = address.filter(|address| self.addresses.contains(address)) else { return server };
        let mut endpoint = S3Endpoint::new(address, self.key.clone())
            .region(self.region.clone())
            .cors_origins(self.cors_origins.clone());
        if let Some(files) = &self.tls {
            endpoint = endpoint.tls(Arc::clone(files));
        }
        server.s3(endpoint)
    }

    /// Lists the addresses, the root key, and the settings for the most common clients.
    pub(super) fn introduction(&self) -> String {
        let mut text = match self.console {
            ConsolePort::Free(address) => format!("console       http://{address}\n"),
            ConsolePort::Taken(port) => format!("Note: port {port} is in use, so there is no console.\n\n"),
        };
        if let Some(first) = self.addresses.first() {
            let scheme = if self.tls.is_some() { "https" } else { "http" };
            let urls: Vec<String> = self.addresses.iter().map(|address| format!("{scheme}://{address}")).collect();
            let id = self.key.access_key();
            let Secret { description, shell_word } = self.secret();
            let region = &self.region;
            // Writing to a string cannot fail.
            let _written = write!(
                text,
                "S3 endpoints  {}\nregion        {region}\naccess key    {id}\nsecret key    {description}\n\n\
                 With S3 clients:\n  \
                 export AWS_ENDPOINT_URL={scheme}://{first} AWS_REGION={region} AWS_DEFAULT_REGION={region}\n  \
                 export AWS_ACCESS_KEY_ID={id} AWS_SECRET_ACCESS_KEY={shell_word}\n  \
                 aws s3 ls s3://objects\n  \
                 rclone lsf ':s3,provider=Other,env_auth,endpoint=\"{scheme}://{first}\":objects'\n  \
                 restic -r s3:{scheme}://{first}/objects/restic init\n\n",
                urls.join("  "),
            );
        }
        if let Some(api) = self.first_api {
            let _written = write!(text, "With the `lode` commands:\n  export LODE_SERVER={api}");
            if let Some(file) = &self.key_file {
                let _written = write!(text, " LODE_KEY_FILE={}", quote_for_shell(&file.to_string_lossy()));
            }
            text += "\n\n";
        }
        for address in &self.taken {
            let _written = write!(text, "Note: port {} is in use, so S3 is not served there.\n\n", address.port());
        }
        text
    }

    /// Only a secret that `lode dev` has generated is shown, because a given one may also open another store.
    fn secret(&self) -> Secret {
        let [_, variable] = root_key::LINES;
        match &self.key_file {
            None => Secret { description: format!("in {variable}"), shell_word: format!("\"${variable}\"") },
            Some(_) if may_print_secrets() => {
                let secret = self.key.secret().expose();
                Secret { description: secret.to_owned(), shell_word: quote_for_shell(secret) }
            }
            Some(file) => Secret { description: format!("in {}", file.display()), shell_word: secret_in_file(file) },
        }
    }
}
