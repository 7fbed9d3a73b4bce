//! The redundancy that a new store begins with. Later, only `lode redundancy set` changes it.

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

/// A server starts also while its shared catalog does not answer.
const TIMEOUT: Duration = Duration::from_secs(2);

const CLASS: &str = "MINIO_STORAGE_CLASS_STANDARD";

/// What the options and variables ask for.
#[derive(Debug, Clone, Copy)]
pub(super) enum Wish {
    /// `--copies`, which holds while the catalog has no setting.
    Copies(usize),
    Setting(Redundancy),
    ByDisks(Option<Parity>),
}

/// MinIO's `EC:N`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Parity(usize);

impl FromStr for Parity {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parity = text.strip_prefix("EC:").and_then(|number| number.parse().ok());
        parity.map(Self).ok_or("write EC: and the number of parity shards, such as EC:2")
    }
}

impl Wish {
    /// # Errors
    /// If MinIO's variable is invalid, or one of several machines is to choose for all.
    pub(super) fn of(args: &ServerArgs, minio: &mut Variables, folders: usize) -> Result<Self, Failure> {
        match (args.disks.redundancy, args.disks.copies, args.machines.catalog.is_some()) {
            (Some(setting), _, true) => Err(Failure::Usage(format!(
                "--redundancy is for one machine: leave it out, and run `lode redundancy set {setting}` once all machines \
                 have joined"
            ))),
            (Some(setting), _, false) => Ok(Self::Setting(setting)),
            (None, Some(copies), _) => Ok(Self::Copies(copies)),
            (None, None, true) => Ok(Self::ByDisks(None)),
            // MinIO starts with any value here, and one disk has no parity to lose.
            (None, None, false) if folders == 1 => Ok(Self::ByDisks(minio.if_valid(&[CLASS], str::parse))),
            (None, None, false) => minio.or(None, &[CLASS]).map(Self::ByDisks),
        }
    }

    /// # Errors
    /// If the store is new, and has too few disks for it.
    pub(super) fn check(self, store: &Store) -> Result<(), Failure> {
        let servers = store.disks.len();
        match self {
            Self::Setting(to) if store.is_new && to.servers() > servers => {
                Err(Failure::Usage(ChangeRefusal::TooFewServers { to, servers }.to_string()))
            }
            Self::Setting(_) | Self::Copies(_) | Self::ByDisks(_) => Ok(()),
        }
    }

    /// Gives a catalog its first setting, if it knows of nothing that was ever stored.
    ///
    /// # Errors
    /// If the catalog fails.
    pub(super) async fn apply(self, store: &Store, catalog: &dyn Catalog) -> Result<(), Failure> {
        let setting = match self {
            Self::Copies(_) => None,
            Self::Setting(setting) => Some(setting),
            Self::ByDisks(parity) => store.devices().first_setting(parity.map(|parity| parity.0)),
        };
        let blobs = catalog
            .execute(Request::Blob(BlobRequest::List { on: None, after: None, limit: 1 }))
            .await
            .map_err(failed)?;
        if setting.is_some() && matches!(blobs, Answer::Blob(BlobAnswer::Listed(blobs)) if blobs.is_empty()) {
            catalog.execute(Change::new(None, setting).storing_request()).await.map_err(failed)?;
        }
        Ok(())
    }

    /// Returns the setting of the store, and warns if it is not what was asked for.
    pub(super) async fn compare(self, store: &Store, catalog: &dyn Catalog) -> Option<Redundancy> {
        let told = smol::future::or(read(catalog).map(Result::ok), Timer::after(TIMEOUT).map(|_| None));
        let setting = told.await?.cluster;
        let (source, asked) = match self {
            Self::Copies(copies) => ("--copies", setting.and(Some(Redundancy::Copies(copies)))),
            Self::Setting(asked) => ("--redundancy", Some(asked)),
            Self::ByDisks(parity) => {
                let differs = parity.filter(|parity| Some(parity.0) != setting.map(Redundancy::survives));
                (CLASS, differs.and_then(|parity| store.devices().first_setting(Some(parity.0))))
            }
        };
        if let Some(asked) = asked.filter(|asked| Some(*asked) != setting) {
            tracing::warn!(
                "{source} does not change the redundancy of this store: to change it, run `lode redundancy set {asked}`"
            );
        }
        setting
    }
}

/// Reads all settings.
///
/// # Errors
/// If the catalog fails.
pub(super) async fn read(catalog: &dyn Catalog) -> Result<Settings, Failure> {
    let answer = catalog.execute(Request::Bucket(BucketRequest::Redundancy)).await.map_err(failed)?;
    let Answer::Bucket(BucketAnswer::Redundancy(settings)) = answer else {
        unreachable!("the answer of the catalog fits the request")
    };
    Ok(settings)
}

fn failed(failure: CatalogFailure) -> Failure {
    Failure::Start(format!("the catalog has failed: {}", failure.into_reason()))
}
