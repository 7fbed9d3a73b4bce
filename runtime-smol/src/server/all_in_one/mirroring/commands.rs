//! Lets `lode catalog` commands use a mirrored catalog, by the path `DIR/lode.sys/catalog/catalog.db` on any of the store's disks.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use lode_core::catalog::mirror::StartDecision;
use lode_smol::catalog::sqlite::mirror::{self, Mirror, MirroredFile, Purpose};
use lode_smol::disk::resolved;

use super::{cannot_open, leaving, read_sites, sites};
use crate::server::all_in_one::disk_file::DiskFile;
use crate::server::all_in_one::folder::{DISK_FILE, Dir};
use crate::server::all_in_one::store::{CatalogKind, MissingDisks, Store};
use crate::server::all_in_one::survey;
use crate::startup::failure::Failure;
use crate::startup::output::remark;

/// Whether this path stands for a mirrored catalog. There need not be a file.
pub(crate) fn is_mirrored(path: &Path) -> bool {
    MirroredDisks::find(path).is_some()
}

/// Whether a file at this path would replace a mirrored catalog at the next start, or would lie among its copies.
pub(crate) fn belongs_to_mirror(file: &Path) -> bool {
    is_mirrored(file) || resolved(file).parent().is_some_and(mirror::is_site)
}

/// Returns the path to open in place of the one that the operator has given. It differs only for a mirrored catalog, which stays
/// open until the process ends. So call this once.
///
/// # Errors
/// If the catalog is mirrored, and can be reached neither through a running server nor on the disks.
pub(crate) fn path_for_command(path: &Path) -> Result<PathBuf, Failure> {
    let Some(disks) = MirroredDisks::find(path) else { return Ok(path.to_owned()) };
    if let Some(file) = disks.connect(path)? {
        let name = file.name().to_owned();
        std::mem::forget(file);
        return Ok(name);
    }
    let (store, mirror) = disks.open(path)?;
    let name = mirror.file().name().to_owned();
    // The store holds the locks that keep a server from starting meanwhile.
    std::mem::forget((store, mirror));
    Ok(name)
}

/// Turns a mirrored catalog into a single file at this path, because a move to PostgreSQL leaves its mark in that file.
///
/// # Errors
/// If a server uses the catalog, or it may be out of date.
pub(crate) fn single_file_for_move(path: &Path) -> Result<(), Failure> {
    let Some(disks) = MirroredDisks::find(path) else { return Ok(()) };
    if disks.connect(path)?.is_some() {
        return Err(Failure::Start(format!("a server uses the catalog {}: stop it first", path.display())));
    }
    // This rewrites `disk.json`, which only its owner can read.
    let user = rustix::process::geteuid().as_raw();
    if let Some(owner) = disks.given.system().metadata().ok().map(|found| found.uid()).filter(|owner| *owner != user) {
        return Err(Failure::Usage(format!("the catalog is mirrored: run this command as the server's user, {owner}")));
    }
    let (mut store, mirror) = disks.open(path)?;
    let has_given_disk = store.disks.iter().any(|disk| disk.dir == disks.given);
    if mirror.is_read_only() || !has_given_disk || !store.attendance(MissingDisks::Wait).unread.is_empty() {
        return Err(needs_a_start());
    }
    leaving::return_to_single_file(&mut store, &mirror, Some(&disks.given))
}

/// The disks of a store whose catalog is mirrored.
struct MirroredDisks {
    given: Dir,
    /// Where the others were at the last start.
    others: Vec<Dir>,
}

impl MirroredDisks {
    fn find(path: &Path) -> Option<Self> {
        let given = Dir::with_catalog_at(path)?;
        let file = DiskFile::parse(&fs::read(given.file(DISK_FILE)).ok()?).ok()?;
        // A backup that the operator has restored is the catalog now, although the disks do not know that yet.
        if file.mirroring.series.is_none() || given.has_database_file() {
            return None;
        }
        let others = file.set.disks.iter().filter(|(disk, _)| **disk != file.disk);
        let others =
            others.map(|(_, place)| Dir::unresolved(place.folder.as_ref())).filter(|dir| *dir != given).collect();
        Some(Self { given, others })
    }

    /// Returns `None` if no server listens on the given disk.
    fn connect(&self, shown_path: &Path) -> Result<Option<MirroredFile>, Failure> {
        match MirroredFile::connect(&self.given.mirror(), shown_path) {
            Ok(file) => Ok(Some(file)),
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::ConnectionRefused) => Ok(None),
            Err(error) => Err(Failure::Start(format!(
                "the catalog {} is mirrored, and its server cannot be reached ({error}): run this command as the server's user \
                 or as root, or name another disk of the store",
                shown_path.display()
            ))),
        }
    }

    /// Locks the disks, and opens the members. With too few disks, the catalog can only be read.
    fn open(&self, shown_path: &Path) -> Result<(Store, Mirror), Failure> {
        if self.given.lock().is_err_and(|error| error.kind() == ErrorKind::WouldBlock) {
            return Err(Failure::Start(format!(
                "a server or another command uses {}, and does not offer its mirrored catalog there: try again later. If the \
                 server only reads without its missing disks, stop it first. If only this disk has failed, name another one",
                self.given
            )));
        }
        let folders: Vec<PathBuf> =
            [&self.given].into_iter().chain(&self.others).map(|dir| dir.path().to_owned()).collect();
        let mut surveyed = survey::survey_all(&folders)?;
        // A command makes no new disks. And a disk of another store may be where one of ours was.
        let store_id = surveyed.first().and_then(|given| given.file.as_ref()).map(|file| file.set.store);
        surveyed.retain(|found| found.file.as_ref().is_some_and(|file| Some(file.set.store) == store_id));
        let mut store = Store::plan(surveyed, CatalogKind::Own)?;
        sites::probe_directories(&mut store, &[]);
        let survey = read_sites(store.mirroring.series.ok_or_else(needs_a_start)?, &sites::all(&store, &[]))?;
        let opened = match survey.decide() {
            StartDecision::Open(opening) => survey.open(opening, Purpose::Command, shown_path),
            StartDecision::ReadOnly(copy) => {
                remark(&format!(
                    "warning: the catalog may be out of date, and cannot be changed, because the disks {} are missing. \
                     Reconnect them, or start `lode server` once with --recover-without-missing-disks if they are lost",
                    store.absent_names()
                ));
                survey.open_read_only(copy, Purpose::Command, shown_path)
            }
            StartDecision::Outdated(..) | StartDecision::Damaged | StartDecision::Lost => return Err(needs_a_start()),
        };
        Ok((store, opened.map_err(cannot_open)?))
    }
}

fn needs_a_start() -> Failure {
    Failure::Start(
        "the mirrored catalog may be out of date, or its disks are missing: first start `lode server` once, which repairs it. \
         Give it all disks, or --recover-without-missing-disks if some are lost"
            .to_owned(),
    )
}
