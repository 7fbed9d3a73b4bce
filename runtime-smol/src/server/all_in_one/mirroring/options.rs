//! `--catalog-copies` and `--catalog-dirs`, and the number of copies that follows from them.

use std::path::PathBuf;

use lode_core::redundancy::erasure::Redundancy;
use lode_smol::disk::{missing_mount, resolved};

use crate::server::all_in_one::disk_file::Mirroring;
use crate::server::all_in_one::store::Store;
use crate::startup::args::{CatalogCopies, ServerArgs};
use crate::startup::directory_pattern;
use crate::startup::failure::Failure;

pub(in crate::server::all_in_one) struct MirrorOptions {
    /// `None` keeps what the store has recorded.
    choice: Option<CatalogCopies>,
    /// The catalog directories, with their symbolic links resolved.
    pub(in crate::server::all_in_one) directories: Vec<PathBuf>,
}

impl MirrorOptions {
    /// # Errors
    /// If the options are given for a shared catalog, or a directory is given twice.
    pub(in crate::server::all_in_one) fn read(args: &ServerArgs) -> Result<Self, Failure> {
        let choice = args.disks.catalog_copies;
        let given = args.disks.catalog_dirs.iter().filter(|directory| !directory.is_empty());
        let given = directory_pattern::expand(&given.map(PathBuf::from).collect::<Vec<_>>())?;
        let directories: Vec<PathBuf> = given.iter().map(|directory| resolved(directory)).collect();
        if args.machines.catalog.is_some() && (choice.is_some() || !directories.is_empty()) {
            return Err(Failure::Usage(
                "--catalog-copies and --catalog-dirs are for the catalog of one machine: leave them out with --catalog"
                    .to_owned(),
            ));
        }
        for (index, directory) in directories.iter().enumerate() {
            if directories[..index].contains(directory) {
                return Err(Failure::Usage(format!("--catalog-dirs names {} twice", directory.display())));
            }
        }
        Ok(Self { choice, directories })
    }

    /// Refuses a new catalog directory that cannot be used. One that the store knows may have failed, and the others take over.
    ///
    /// # Errors
    /// If such a directory does not exist, is not mounted, or lies in a data directory.
    pub(in crate::server::all_in_one) fn check_new_directories(&self, store: &Store) -> Result<(), Failure> {
        for directory in self.directories.iter().filter(|dir| !store.mirroring.directories.contains(dir)) {
            let problem = if let Some(point) = missing_mount(directory) {
                format!("nothing is mounted on {}, which is in /etc/fstab: mount it", point.display())
            } else if !directory.is_dir() {
                "it is not a directory: create it".to_owned()
            } else if rustix::fs::access(directory, rustix::fs::Access::WRITE_OK).is_err() {
                format!("user {} cannot write to it: change its owner", rustix::process::geteuid().as_raw())
            } else if store.disks.iter().any(|disk| directory.starts_with(disk.dir.path())) {
                "it is in a data directory: choose one outside".to_owned()
            } else {
                continue;
            };
            return Err(Failure::Usage(format!("--catalog-dirs names {}, but {problem}", directory.display())));
        }
        Ok(())
    }

    /// Whether the store has recorded these options.
    pub(super) fn is_recorded(&self, recorded: &Mirroring) -> bool {
        self.choice.is_none_or(|choice| Some(choice) == recorded.choice)
            && self.directories.iter().all(|directory| recorded.directories.contains(directory))
    }

    /// Puts the options into the store's record, which the caller saves. Returns the number of copies. `form` is the redundancy of
    /// the store's objects, if the catalog has told it.
    pub(super) fn record(&self, store: &mut Store, form: Option<Redundancy>) -> usize {
        let has_new_directory =
            self.directories.iter().any(|directory| !store.mirroring.directories.contains(directory));
        let choice = self.choice.or(has_new_directory.then_some(CatalogCopies::Auto)).or(store.mirroring.choice);
        let by_redundancy = form.map_or(1, |form| store.devices().survive(form) + 1);
        let copies = match choice {
            // A store from before mirroring keeps its single file until the operator asks.
            None => return 1,
            Some(CatalogCopies::Exactly(copies)) => copies.get(),
            Some(CatalogCopies::Auto) if !self.directories.is_empty() => self.directories.len(),
            Some(CatalogCopies::Auto) if form.is_some() && store.missing().is_empty() => by_redundancy,
            // A failure must not lower the number.
            Some(CatalogCopies::Auto) => store.mirroring.copies.max(by_redundancy),
        };
        let working = store.catalog_directories.iter();
        let mount_points: Vec<_> =
            working.map(|directory| (directory.path.clone(), directory.mount_point.clone())).collect();
        store.change_mirroring(|mirroring| {
            mirroring.mount_points.extend(mount_points);
            mirroring.choice = choice;
            mirroring.copies = copies;
            for directory in &self.directories {
                if !mirroring.directories.contains(directory) {
                    mirroring.directories.push(directory.clone());
                }
            }
        });
        copies
    }
}
