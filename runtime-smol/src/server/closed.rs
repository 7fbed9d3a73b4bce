//! Keeps `lode api` and `lode data` from serving unauthenticated clients, unless the operator has allowed that.
//!
//! | server | starts without `--allow-unauthenticated` if |
//! |---|---|
//! | API server with a catalog | it has a root key or `--require-key`, or the catalog has `lode key require on` |
//! | API server without a catalog | it has `--require-key`, or listens on loopback |
//! | data server | it has a cluster key; or it listens on loopback, and its directory belongs to no catalog |
//!
//! The exceptions for loopback keep the Go implementation's protocol, which has no keys, usable on one machine.

use std::net::SocketAddr;
use std::path::Path;

use lode_core::catalog::query;
use lode_core::object::Bucket;
use lode_core::routes::access::KEY_REQUIRED;
use lode_smol::catalog::sqlite::SqliteCatalog;
use lode_smol::catalog::{Catalog, CatalogUrl, PostgresCatalog};

use crate::startup::failure::Failure;

const CREATE_ROOT_KEY: &str = "  \
    (umask 077; set -C; echo \"export LODE_ROOT_KEY=admin LODE_ROOT_SECRET=$(lode cluster-key)\" > root.key)\n  \
    . ./root.key";

const CREATE_CLUSTER_KEY: &str = "  (umask 077; set -C; lode cluster-key > cluster.key)";

const OR_OPEN: &str = "To let everybody in on purpose, add --allow-unauthenticated.";

/// Makes [the check](check_catalog_requires_key) early, if the catalog can be read without opening it. Opening migrates the catalog,
/// which stops the servers of an earlier release that still use it.
pub(super) fn check_before_opening(catalog: &CatalogUrl) -> Result<(), Failure> {
    let lacks_requirement = match catalog {
        CatalogUrl::Sqlite(path) => SqliteCatalog::lacks_setting(path, KEY_REQUIRED),
        CatalogUrl::Postgres(url) => smol::block_on(PostgresCatalog::is_older_without_setting(url, KEY_REQUIRED)),
        CatalogUrl::None => false,
    };
    if lacks_requirement { Err(needs_root_key()) } else { Ok(()) }
}

/// Refuses a catalog without `lode key require on`, for a server without a root key.
pub(super) fn check_catalog_requires_key(catalog: &dyn Catalog) -> Result<(), Failure> {
    match smol::block_on(catalog.query(query::bucket_settings(Bucket::objects()))) {
        Ok(Some(settings)) if settings.get(KEY_REQUIRED).is_some() => Ok(()),
        Ok(_) => Err(needs_root_key()),
        // The server must be able to start during an outage of the database. It requires an access key in any case.
        Err(error) => {
            tracing::warn!(%error, "this server has no root key, so it refuses all clients until the catalog answers");
            Ok(())
        }
    }
}

fn needs_root_key() -> Failure {
    Failure::Usage(format!(
        "an API server with a catalog needs an access key, and its data servers need a cluster key. If the store has none yet, \
         create them:\n\n\
         {CREATE_ROOT_KEY}\n{CREATE_CLUSTER_KEY}\n\n\
         Start all API servers with these values of LODE_ROOT_KEY and LODE_ROOT_SECRET, and all servers with \
         --cluster-key cluster.key.\n{OR_OPEN}"
    ))
}

pub(super) fn api_server_beyond_loopback(address: SocketAddr) -> Failure {
    Failure::Usage(format!(
        "other machines can reach {address}, so this API server needs an access key. Create one:\n\n\
         {CREATE_ROOT_KEY}\n\n\
         Then start the server with --require-key.\n{OR_OPEN}"
    ))
}

pub(super) fn data_server_beyond_loopback(address: SocketAddr) -> Failure {
    needs_cluster_key(&format!("other machines can reach {address}"))
}

pub(super) fn directory_of_catalog(root: &Path) -> Failure {
    needs_cluster_key(&format!("{} belongs to a store with a catalog", root.display()))
}

fn needs_cluster_key(reason: &str) -> Failure {
    Failure::Usage(format!(
        "{reason}, so this data server needs the cluster key. If the store has none yet, create it:\n\n\
         {CREATE_CLUSTER_KEY}\n\n\
         Copy the file to all machines, and start all API and data servers with --cluster-key cluster.key. In a running \
         cluster, first restart each with --cluster-key-mode offer, too.\n{OR_OPEN}"
    ))
}
