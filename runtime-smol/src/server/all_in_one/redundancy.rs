//! Gives a new store the redundancy that its options ask for. Later, only `lode redundancy set` changes it.

use std::str::FromStr;
use std::time::Duration;

use async_io::Timer;
use futures::FutureExt as _;
use lode_core::catalog::CatalogFailure;
use lode_core::catalog::interface::{Answer, BlobAnswer, BlobRequest, BucketAnswer, BucketRequest, Request};
use lode_core::catalog::redundancy_change::{Change, ChangeRefusal};
use lode_core::redundancy::erasure::{Redundancy, Settings};
use lode_smol::catalog::Catalog;

use super::minio::Variables;
use super::store::Store;
use crate::startup::args::ServerArgs;
use crate::startup::failure::Failure;

/// How long to wait for the setting. A server must start even while its shared catalog does not answer.
const TIMEOUT: Duration = Duration::from_secs(2);

const STORAGE_CLASS: &str = "MINIO_STORAGE_CLASS_STANDARD";

/// What the options and variables ask for.
#[derive(Debug, Clone, Copy)]
pub(super) enum RequestedRedundancy {
    /// `--copies`, which applies as long as the catalog has no setting.
    Copies(usize),
    /// `--redundancy`, which becomes the first setting in the catalog.
    Setting(Redundancy),
    /// The first setting depends on the number of disks, and on the parity if MinIO's variable gives one.
    ByDisks(Option<Parity>),
}

/// The number of parity shards, from MinIO's `EC:N`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Parity(usize);

impl FromStr for Parity {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parity = text.strip_prefix("EC:").and_then(|number| number.parse().ok());
        parity.map(Self).ok_or("write EC: and the number of parity shards, such as EC:2")
    }
}

impl RequestedRedundancy {
    /// # Errors
    /// If MinIO's variable is invalid, or one of several machines is to choose for all.
    pub(super) fn read(args: &ServerArgs, minio: &mut Variables, disk_count: usize) -> Result<Self, Failure> {
        let has_several_machines = args.machines.catalog.is_some();
        if let Some(setting) = args.disks.redundancy {
            if has_several_machines {
                return Err(Failure::Usage(format!(
                    "--redundancy is for one machine: leave it out, and run `lode redundancy set {setting}` once all machines \
                     have joined"
                )));
            }
            return Ok(Self::Setting(setting));
        }
        if let Some(copies) = args.disks.copies {
            return Ok(Self::Copies(copies));
        }
        let parity = if has_several_machines {
            None
        } else if disk_count == 1 {
            // MinIO starts with any value here, and one disk has no parity to lose.
            minio.first_valid(&[STORAGE_CLASS], str::parse)
        } else {
            minio.parse(STORAGE_CLASS)?
        };
        Ok(Self::ByDisks(parity))
    }

    /// # Errors
    /// If the store is new, and has too few disks for it.
    pub(super) fn check_disk_count(self, store: &Store) -> Result<(), Failure> {
        let servers = store.disks.len();
        match self {
            Self::Setting(to) if store.is_new && to.servers() > servers => {
                Err(Failure::Usage(ChangeRefusal::TooFewServers { to, servers }.to_string()))
            }
            Self::Setting(_) | Self::Copies(_) | Self::ByDisks(_) => Ok(()),
        }
    }

    /// Gives a catalog its first setting, unless it lists any blob.
    ///
    /// # Errors
    /// If the catalog fails.
    pub(super) async fn apply_if_empty(self, store: &Store, catalog: &dyn Catalog) -> Result<(), Failure> {
        let setting = match self {
            Self::Copies(_) => None,
            Self::Setting(setting) => Some(setting),
            // One or two disks get no setting, so that the number of copies rises when disks are added.
            Self::ByDisks(parity) => store.devices().first_setting(parity.map(|parity| parity.0)),
        };
        let blobs = catalog
            .execute(Request::Blob(BlobRequest::List { on: None, after: None, limit: 1 }))
            .await
            .map_err(catalog_failed)?;
        if setting.is_some() && matches!(blobs, Answer::Blob(BlobAnswer::Listed(blobs)) if blobs.is_empty()) {
            catalog.execute(Change::new(None, setting).storing_request()).await.map_err(catalog_failed)?;
        }
        Ok(())
    }

    /// Returns the setting of the store, and warns if it is not what was requested. Returns `None` if there is no setting, but
    /// also if the catalog fails or does not answer in time.
    pub(super) async fn read_and_compare(self, store: &Store, catalog: &dyn Catalog) -> Option<Redundancy> {
        let timeout = Timer::after(TIMEOUT).map(|_| None);
        let setting = smol::future::or(read_settings(catalog).map(Result::ok), timeout).await?.cluster;
        let requested = match self {
            // Without a setting, `--copies` does apply.
            Self::Copies(_) if setting.is_none() => None,
            Self::Copies(copies) => Some(Redundancy::Copies(copies)),
            Self::Setting(requested) => Some(requested),
            Self::ByDisks(Some(Parity(parity))) if setting.map(Redundancy::survives) != Some(parity) => {
                store.devices().first_setting(Some(parity))
            }
            Self::ByDisks(_) => None,
        };
        let source = match self {
            Self::Copies(_) => "--copies",
            Self::Setting(_) => "--redundancy",
            Self::ByDisks(_) => STORAGE_CLASS,
        };
        if let Some(requested) = requested.filter(|requested| Some(*requested) != setting) {
            tracing::warn!(
                "{source} does not change the redundancy of this store: to change it, run `lode redundancy set {requested}`"
            );
        }
        setting
    }
}

/// Reads the redundancy settings of the store and its buckets.
///
/// # Errors
/// If the catalog fails.
pub(super) async fn read_settings(catalog: &dyn Catalog) -> Result<Settings, Failure> {
    let answer = catalog.execute(Request::Bucket(BucketRequest::Redundancy)).await.map_err(catalog_failed)?;
    let Answer::Bucket(BucketAnswer::Redundancy(settings)) = answer else {
        unreachable!("the answer of the catalog fits the request")
    };
    Ok(settings)
}

fn catalog_failed(failure: CatalogFailure) -> Failure {
    Failure::Start(format!("the catalog has failed: {}", failure.into_reason()))
}
