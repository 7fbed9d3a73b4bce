//! Measures the disks and MinIO's files for [the core's plan](SpacePlan), and refuses an adoption that would run out of space.

use std::collections::BTreeMap;
use std::path::Path;

use lode_core::catalog::mirror::MirrorStatus;
use lode_core::redundancy::erasure::Redundancy;
use lode_core::replication::adoption::{FileSystem, ImportedVersions, LeftBehind, SpacePlan};
use lode_core::s3::client::Store;
use lode_smol::catalog::sqlite::mirror::Mirror;

use super::import::stopped;
use super::progress::Reporter;
use super::{Context, Stop};
use crate::server::all_in_one::folder::Dir;
use crate::server::all_in_one::settings::data_config;
use crate::server::all_in_one::start::Started;
use crate::startup::progress::size;
use crate::volume::LocalVolume;
use crate::volume::usage::{self, Leftovers};

/// Where a data directory has the reserve of a mirrored or a single catalog. One in `--catalog-dirs` counts as missing, which is safe.
const CATALOG_RESERVE_FILES: [&str; 2] =
    ["lode.sys/catalog-mirror/catalog-reserve", "lode.sys/catalog/catalog.db-reserve"];

/// The places on this machine where the store needs space.
pub(super) struct StoreSpace {
    data_dirs: Vec<DataDir>,
    /// The directories that have a copy of the catalog, or will get one.
    catalog_dirs: Vec<Dir>,
    form: Redundancy,
    /// How many disks the store has, including those of other machines.
    pub(super) disks: usize,
}

struct DataDir {
    dir: Dir,
    reserve_bytes: u64,
}

/// What an adoption will do with MinIO's files.
#[derive(Clone, Copy)]
pub(super) struct Source<'a> {
    pub(super) local: &'a LocalVolume,
    pub(super) left_behind: &'a LeftBehind,
    pub(super) frees: bool,
}

/// The file systems by their device numbers.
type FileSystems = BTreeMap<Option<u64>, FileSystem>;

impl StoreSpace {
    pub(super) fn new(context: Context<'_>, started: &Started) -> Self {
        let store = &started.store;
        let config_for = data_config(context.args);
        let data_dir = |dir: Dir| DataDir { reserve_bytes: config_for(dir.space()).reserve_bytes, dir };
        Self {
            data_dirs: store.dirs().into_iter().map(data_dir).collect(),
            catalog_dirs: catalog_dirs(started),
            form: started.redundancy.unwrap_or(Redundancy::Copies(context.settings.copies(store).most())),
            disks: store.disks.len(),
        }
    }

    /// A plan that starts with the space that is free at this moment.
    pub(super) fn empty_plan(&self) -> SpacePlan {
        self.plan_for(&self.file_systems())
    }

    /// Plans the import of all versions that `target` lacks.
    pub(super) async fn plan(
        &self,
        context: Context<'_>,
        source: Source<'_>,
        target: &Store,
    ) -> Result<SpacePlan, Stop> {
        let file_systems = self.file_systems();
        let mut plan = self.plan_for(&file_systems);
        let index_of = |directory: &Path| {
            let device = Dir::resolve(directory).device();
            file_systems.keys().position(|known| *known == device)
        };
        let minio_disks = source.local.directories().into_iter().filter(|_| source.frees);
        let freed_disks: Vec<_> = minio_disks.filter_map(|path| Some((index_of(&path)?, path))).collect();

        let volume = &source.local.volume;
        let mut reporter = Reporter::new(context.status);
        let mut keys = 0_u64;
        for bucket in volume.bucket_names().filter(|bucket| !source.left_behind.has_key(bucket, "")) {
            let copy = match target.open(bucket).await {
                Err(error) if error.status == 404 => None,
                opened => Some(opened.map_err(|error| stopped(&error))?),
            };
            let mut imported = copy.as_ref().map(ImportedVersions::new);
            for mut key in volume.key_sizes(bucket) {
                if context.process.shutdown.is_requested() {
                    return Err(Stop::Signal);
                }
                keys += 1;
                reporter.report(|| format!("checking that there is enough space, {keys} objects so far"));
                if let Some(imported) = &mut imported {
                    imported.remove_from(&mut key).await.map_err(|error| stopped(&error))?;
                }
                plan.import(&key);
                if source.frees && key.is_readable && !source.left_behind.has_key(bucket, &key.key) {
                    let files = volume.files_of(bucket, &[key.key]);
                    for (file_system, directory) in &freed_disks {
                        let bytes = files.files().map(|path| usage::freed_by_deleting(&directory.join(path))).sum();
                        plan.free(*file_system, bytes);
                    }
                }
            }
        }
        Ok(plan)
    }

    /// Says how much space is lacking, and what to do.
    pub(super) fn explain(&self, plan: &SpacePlan, source: Source<'_>) -> String {
        let freed = if source.frees {
            format!(" Freeing MinIO's files adds {}.", size(plan.freed_bytes()))
        } else {
            String::new()
        };
        let fullest = self.data_dirs.iter().map(|DataDir { dir, .. }| dir).min_by_key(|dir| dir.space().free_bytes);
        let fullest = fullest.map(|dir| format!(" The fullest is {dir}, with {} free.", size(dir.space().free_bytes)));
        format!(
            "there is not enough space to adopt MinIO's data: with {:#} it needs {}, including the catalog, and {} are free.{freed} \
             Each disk needs room for its share and its reserves at every moment, so {} are lacking.{} {}",
            self.form,
            size(plan.needed_bytes()),
            size(plan.free_bytes()),
            size(plan.lacking_bytes()),
            fullest.unwrap_or_default(),
            remedy(source.local, source.frees)
        )
    }

    fn plan_for(&self, file_systems: &FileSystems) -> SpacePlan {
        SpacePlan::new(self.form, self.disks, file_systems.values().copied().collect())
    }

    fn file_systems(&self) -> FileSystems {
        let mut file_systems = FileSystems::new();
        for DataDir { dir, reserve_bytes } in &self.data_dirs {
            let file_system = file_system_of(&mut file_systems, dir);
            file_system.data_directories += 1;
            file_system.reserve_bytes = *reserve_bytes;
        }
        for dir in &self.catalog_dirs {
            let file_system = file_system_of(&mut file_systems, dir);
            file_system.catalog_copies += 1;
            for name in CATALOG_RESERVE_FILES {
                file_system.held_catalog_reserve_bytes += usage::freed_by_deleting(&dir.path().join(name));
            }
        }
        file_systems
    }
}

/// There are none if the catalog is in PostgreSQL.
fn catalog_dirs(started: &Started) -> Vec<Dir> {
    let store = &started.store;
    let Some(MirrorStatus { wanted_copies, copies, .. }) = store.mirror.as_ref().map(Mirror::status) else {
        return store.catalog_disk().map(|disk| disk.dir.clone()).into_iter().collect();
    };
    let mut disks: Vec<_> = store.disks.iter().collect();
    disks.sort_by_key(|disk| copies.iter().all(|copy| copy.disk != Some(disk.id)));
    let own_directories = store.catalog_directories.iter().map(|directory| Dir::resolve(&directory.path));
    own_directories.chain(disks.into_iter().map(|disk| disk.dir.clone())).take(wanted_copies).collect()
}

/// Tells the operator how to make room.
pub(super) fn remedy(local: &LocalVolume, frees: bool) -> String {
    let mut text = "Make room on the disks or add disks, and start again".to_owned();
    if !frees {
        text += ". Or start with --adopt-minio=free, which deletes MinIO's files as it goes. There is then no rollback to MinIO";
    }
    for advice in Leftovers::measure(&local.directories()).advice() {
        text += &format!(". {advice}");
    }
    text
}

fn file_system_of<'a>(file_systems: &'a mut FileSystems, dir: &Dir) -> &'a mut FileSystem {
    let unused = || FileSystem {
        space: dir.space(),
        reserve_bytes: 0,
        data_directories: 0,
        catalog_copies: 0,
        held_catalog_reserve_bytes: 0,
    };
    file_systems.entry(dir.device()).or_insert_with(unused)
}
