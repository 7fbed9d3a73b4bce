//! Connects the core's [reader of MinIO's disks](lode_core::replication::volume) to local directories.
//!
//! `lode import`, `lode server --adopt-minio` and `lode free-minio` share this. It uses `startup`.

pub(crate) mod activity;
mod ciphers;
mod files;
pub(crate) mod freeing;
mod processes;
mod readers;
pub(crate) mod record;
mod transport;
pub(crate) mod usage;

use std::path::PathBuf;
use std::sync::Arc;

use lode_core::replication::import::{Import, Options};
use lode_core::replication::volume::{Secrets, Volume, unpack_users};
use lode_core::s3::client::{Credentials, Store};

use self::ciphers::RingCiphers;
use self::files::DiskFiles;
use self::transport::VolumeTransport;
use crate::startup::failure::Failure;

/// An opened volume, or a plain folder.
pub(crate) struct LocalVolume {
    pub(crate) volume: Arc<Volume>,
    files: Arc<DiskFiles>,
    root: Option<Credentials>,
}

/// What is needed to read a volume, besides its directories.
#[derive(Default)]
pub(crate) struct VolumeOptions {
    /// The values of `MINIO_KMS_SECRET_KEY`.
    pub(crate) master_keys: Vec<[u8; 32]>,
    /// MinIO's root credentials. The volume does not say which service accounts belong to them.
    pub(crate) root: Option<Credentials>,
    /// Whether the operator has named `root` as MinIO's. Otherwise it is Lode's own root key.
    pub(crate) is_root_certain: bool,
    /// The name under which a plain folder is one bucket.
    pub(crate) single_bucket: Option<String>,
}

impl LocalVolume {
    /// # Errors
    /// If the directories are not one volume that can be read.
    pub(crate) fn open(directories: &[PathBuf], options: VolumeOptions) -> Result<Self, Failure> {
        let files = Arc::new(DiskFiles::open(directories));
        let names: Vec<_> = (0..directories.len()).map(|disk| files.directory(disk).display().to_string()).collect();
        let root_password = options.root.as_ref().map(|root| format!("{}:{}", root.id, root.secret.expose()));
        let secrets = Secrets {
            ciphers: Arc::new(RingCiphers),
            master_keys: options.master_keys,
            root_password,
            is_root_certain: options.is_root_certain,
        };
        let volume = Volume::open(files.clone(), &names, secrets, options.single_bucket).map_err(Failure::Usage)?;
        Ok(Self { volume: Arc::new(volume), files, root: options.root })
    }

    /// The directories that are disks of the volume.
    pub(crate) fn directories(&self) -> Vec<PathBuf> {
        self.volume.disks().map(|disk| self.files.directory(disk).to_owned()).collect()
    }

    /// An import of all buckets and users into `target`.
    pub(crate) fn import(&self, target: Store, mut options: Options) -> Import {
        options.source_notes.extend_from_slice(self.volume.notes());
        options.rules.keeps_surplus |= !self.volume.shows_removals();
        Import {
            source: Store::new(Arc::new(VolumeTransport::new(Arc::clone(&self.volume))), self.volume.endpoint(), None),
            target,
            buckets: Vec::new(),
            users: self.volume.is_minio().then(|| (self.root.clone(), unpack_users as _)),
            options,
        }
    }
}
