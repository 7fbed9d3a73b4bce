//! Keeps the store's own catalog on several disks. [`lode_smol::catalog::sqlite::mirror`] does that while the server runs, and
//! this module decides at a start whether the catalog is mirrored.
//!
//! A rebuild, a restored backup and a move to PostgreSQL all work on a single file. So a start first [opens](open) the mirror or
//! returns to a single file, then brings the catalog in line with the disks, and finally [arranges](arrange) the copies that
//! the operator wants.
//!
//! | the store's catalog is mirrored, and                 | the start                                                        |
//! |------------------------------------------------------|------------------------------------------------------------------|
//! | a disk has a `catalog.db` that the operator restored | continues with that file, and compares it with the disks         |
//! | a member is current                                  | opens the mirror                                                 |
//! | only an outdated copy is left                        | copies it to a single file, and compares that with the disks     |
//! | too few disks are present to tell, or to repair it   | opens one copy for reading, which is served only on request      |
//! | no copy is left, or only with a damaged journal      | rebuilds the catalog                                             |

mod commands;
mod following;
mod leaving;
mod options;
mod sites;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use lode_core::base::address::DiskId;
use lode_core::catalog::mirror::{CopyId, Doubt, StartDecision};
use lode_core::data_server::disk_set::{CatalogFile, CatalogStep};
use lode_core::redundancy::erasure::Redundancy;
use lode_smol::catalog::Catalog as _;
use lode_smol::catalog::sqlite::SqliteCatalog;
use lode_smol::catalog::sqlite::mirror::{self, Mirror, MirrorSite, MirrorSurvey, Purpose, Series};

pub(crate) use self::commands::{belongs_to_mirror, is_mirrored, path_for_command, single_file_for_move};
pub(super) use self::following::DiskFollower;
pub(super) use self::options::MirrorOptions;
pub(super) use self::sites::probe_directories;
use super::folder::{sync_directory, write_failed};
use super::recovery::StartOptions;
use super::redundancy;
use super::store::{MissingDisks, Store};
use crate::startup::failure::Failure;

/// How long a start that has changed the copies waits for them. A new store has them much sooner.
const FIRST_COPIES_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a stop waits for the mirror to let go of a drained disk, in addition to the time that a new copy takes.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);

/// Opens the store's mirror into [`Store::mirror`], or makes the store one with a single file, which may be lost. Does nothing if
/// the catalog is not mirrored.
///
/// # Errors
/// If the mirror cannot be opened, or its catalog directories lack the copies and the operator has not given these up.
pub(super) fn open(store: &mut Store, wanted: &MirrorOptions, options: StartOptions) -> Result<(), Failure> {
    let Some(series) = store.mirroring.series else { return Ok(()) };
    if leaving::adopt_restored_file(store, options)? {
        return Ok(());
    }
    leaving::set_other_series_aside(store, series);
    let copies = store.mirroring.copies;
    // A catalog directory must be on record before it may hold the only copies. Until then, no copy is made or removed.
    let purpose = if wanted.is_recorded(&store.mirroring) { Purpose::Serve { copies } } else { Purpose::Command };
    let survey = read_sites(series, &sites::all(store, &wanted.directories))?;
    let holding = survey.sites_with_copies();
    let holds_copy = |directory: &PathBuf| holding.contains(&sites::path_in(directory, store.set.store));
    let empty_directories: Vec<_> =
        store.mirroring.directories.iter().filter(|dir| !holds_copy(dir)).cloned().collect();
    // One that is no longer given has most likely been emptied on purpose.
    let missing_directory = empty_directories.iter().min_by_key(|directory| !wanted.directories.contains(directory));
    let is_confirmed = options.missing_disks == MissingDisks::GiveUp;

    let loss = match survey.decide() {
        StartDecision::Open(opening) => {
            let mirror = survey.open(opening, purpose, &store.catalog_path()).map_err(cannot_open)?;
            mirror.set_catalog_directories(wanted.directories.iter().map(|dir| dir.display().to_string()).collect());
            store.mirror = Some(mirror);
            // A migration makes its backup beside the note.
            store.place_mirror_note();
            let is_obsolete = |dir: &PathBuf| empty_directories.contains(dir) && !wanted.directories.contains(dir);
            store.change_mirroring(|mirroring| mirroring.directories.retain(|dir| !is_obsolete(dir)));
            return Ok(());
        }
        StartDecision::ReadOnly(copy) if !is_confirmed => {
            store.mirror = Some(survey.open_read_only(copy, purpose, &store.catalog_path()).map_err(cannot_open)?);
            return Ok(());
        }
        StartDecision::Outdated(_, Doubt::NoMember | Doubt::DamagedJournal) | StartDecision::Lost
            if !is_confirmed && let Some(directory) = missing_directory =>
        {
            return Err(Failure::Start(format!(
                "the catalog was in {}, which is missing or empty: mount its disk. If that disk is lost, add \
                 --recover-without-missing-disks, and the catalog is rebuilt from the objects",
                directory.display()
            )));
        }
        // A checkpoint may have copied the lost frames to the database file. The rest of the journal would then hide some of those
        // pages, and the result would be a state that never existed. No check can rule that out, so it is not even a backup.
        StartDecision::Outdated(_, doubt @ Doubt::DamagedJournal) => Some(doubt.to_string()),
        StartDecision::ReadOnly(copy) | StartDecision::Outdated(copy, _) if survey.has_damaged_journal(copy) => {
            Some("the journal of the newest is damaged".to_owned())
        }
        StartDecision::ReadOnly(copy) => use_as_backup(store, survey, copy, "too few disks are present", options)?,
        StartDecision::Outdated(copy, doubt) => use_as_backup(store, survey, copy, &doubt.to_string(), options)?,
        StartDecision::Damaged => Some("the last run has found the same damage in all of them".to_owned()),
        StartDecision::Lost => Some("none is on the disks that are present".to_owned()),
    };
    if let Some(loss) = loss {
        tracing::warn!("no copy of the catalog can be used, because {loss}");
        store.abandon_mirror();
    }
    Ok(())
}

/// Lets the mirror move off the disks that are being drained, and stops it. Call this once the catalog is closed. Returns the
/// drained disks that it still needs.
pub(super) fn stop(mirror: &Mirror, draining: impl Iterator<Item = DiskId>) -> BTreeSet<DiskId> {
    let needed = draining.filter(|disk| !mirror.await_release(*disk, RELEASE_TIMEOUT)).collect();
    mirror.stop();
    needed
}

/// What a start would find in the mirror.
pub(super) struct Preview {
    /// The newest copy, which is open for reading.
    pub(super) catalog: SqliteCatalog,
    /// Whether the disks that are present know that copy to be current.
    pub(super) is_current: bool,
}

/// Opens the newest copy for reading, whether or not it is current.
pub(super) fn peek(store: &Store) -> Option<Preview> {
    let mut sites = sites::all(store, &[]);
    sites.retain(|site| store.disks.iter().all(|disk| !disk.is_new || site.disk() != Some(disk.id)));
    let survey = MirrorSurvey::read(store.mirroring.series?, &sites).ok()?;
    let decision = survey.decide();
    let is_current = matches!(decision, StartDecision::Open(_));
    let copy = match decision {
        StartDecision::Open(opening) => opening.newest,
        StartDecision::ReadOnly(copy) | StartDecision::Outdated(copy, _) => copy,
        StartDecision::Damaged | StartDecision::Lost => return None,
    };
    let mirror = survey.open_read_only(copy, Purpose::Command, &store.catalog_path()).ok()?;
    Some(Preview { catalog: open_copy(store, &mirror)?, is_current })
}

/// Opens the catalog in a mirror that cannot be written, even if an earlier release has left it.
fn open_copy(store: &Store, mirror: &Mirror) -> Option<SqliteCatalog> {
    let disk = store.disks.iter().find(|disk| !disk.is_new)?;
    disk.dir.open_read_only(mirror.file().name()).ok()
}

/// Continues with a single file that is made from this copy, or keeps the copy open for reading if too many disks are missing.
/// Returns why the copy cannot be used, if it cannot.
fn use_as_backup(
    store: &mut Store,
    survey: MirrorSurvey,
    copy: CopyId,
    doubt: &str,
    options: StartOptions,
) -> Result<Option<String>, Failure> {
    let mirror = survey.open_read_only(copy, Purpose::Command, &store.catalog_path()).map_err(cannot_open)?;
    // What the copy lacks must come from the objects, so the same disks are needed as for a rebuild.
    let catalog = open_copy(store, &mirror);
    let forms = catalog.and_then(|catalog| smol::block_on(redundancy::read_settings(&catalog)).ok());
    let fewest_copies = forms.map_or(options.copies, |forms| forms.fewest_copies(options.copies));
    if store.set.next_step(CatalogFile::Lost, fewest_copies, &store.attendance(options.missing_disks))
        == CatalogStep::Wait
    {
        tracing::warn!("the catalog may be out of date, because {doubt}");
        store.mirror = Some(mirror);
        return Ok(None);
    }
    tracing::warn!("the newest copy of the catalog is used like a backup, because {doubt}");
    if let Some(damage) = mirror.damage_of_outdated_copy() {
        return Ok(Some(format!("the newest is damaged ({damage})")));
    }
    leaving::continue_as_from_backup(store, &mirror).map(|()| None)
}

/// Gives the catalog the copies that the operator wants. Call this once it matches the disks. `form` is the redundancy of the
/// store's objects, if the catalog has told it.
///
/// # Errors
/// If the catalog cannot be opened again. If it merely cannot be mirrored, the server goes on with the single file.
pub(super) fn arrange(
    store: &mut Store,
    catalog: SqliteCatalog,
    wanted: &MirrorOptions,
    options: StartOptions,
    form: Option<Redundancy>,
) -> Result<SqliteCatalog, Failure> {
    if store.may_be_outdated(options.missing_disks) {
        return Ok(catalog);
    }
    if store.mirror.is_none() {
        leaving::set_old_copies_aside(store);
    }
    let copies = wanted.record(store, form);
    let wants_single_file = copies == 1 && wanted.directories.is_empty();
    let is_arranged = match &store.mirror {
        Some(mirror) => !wants_single_file && mirror.purpose() == Purpose::Serve { copies },
        None => wants_single_file,
    };
    if is_arranged {
        store.place_mirror_note();
        return Ok(catalog);
    }

    if store.mirror.is_none() && !catalog.has_checksums() {
        tracing::warn!("the catalog keeps a single copy until it has checksums");
        return Ok(catalog);
    }
    catalog.close();
    drop(catalog);
    match store.mirror.take() {
        Some(mirror) if wants_single_file => leaving::return_to_single_file(store, &mirror, None)?,
        Some(mirror) => {
            mirror.stop();
            store.save()?;
        }
        None => turn_on(store)?,
    }
    open(store, wanted, options)?;
    store.place_mirror_note();
    let path = match &store.mirror {
        Some(mirror) => {
            mirror.await_copies(FIRST_COPIES_TIMEOUT);
            Some(mirror.file().name().to_owned())
        }
        None => store.catalog_disk().filter(|disk| disk.dir.has_current_catalog()).map(|disk| disk.dir.catalog()),
    };
    let failed =
        || "a disk has failed while the catalog's copies were being changed: start the server again".to_owned();
    let path = path.ok_or_else(|| Failure::Start(failed()))?;
    SqliteCatalog::open(&path).map_err(|error| Failure::Start(error.to_string()))
}

/// Makes the closed single file the first copy of a mirror.
fn turn_on(store: &mut Store) -> Result<(), Failure> {
    let Some(dir) = store.catalog_disk().map(|disk| disk.dir.clone()) else { return Ok(()) };
    let file = dir.catalog();
    let (series, target) = match prepare(store, &file) {
        Ok(prepared) => prepared,
        Err(error) => {
            tracing::warn!("the catalog keeps a single copy until the next start, because {error}");
            leaving::remove_copies(store);
            return Ok(());
        }
    };
    // If the process dies before the file has moved, the next start takes that file for a restored backup.
    store.begin_mirror(series)?;
    fs::rename(&file, &target).map_err(write_failed(&dir))?;
    let directories = [target.parent(), file.parent()];
    directories.into_iter().flatten().try_for_each(sync_directory).map_err(write_failed(&dir))?;
    dir.clear_single_catalog();
    Ok(())
}

/// Writes the ballots of a new mirror. Returns its series, and the path that the catalog's `file` must get.
fn prepare(store: &Store, file: &Path) -> io::Result<(Series, PathBuf)> {
    if !store.takes_writes() {
        return Err(io::Error::other("too few disks work"));
    }
    // The last connection to close removes the journal.
    if ["catalog.db-wal", "catalog.db-shm"].iter().any(|name| file.with_file_name(name).exists()) {
        return Err(io::Error::other("another program has it open"));
    }
    File::open(file)?.sync_all()?;
    let home = store.catalog_disk().map(|disk| disk.id);
    let mut voters = sites::all(store, &[]);
    voters.retain(|site| site.disk().is_some());
    voters.sort_by_key(|site| site.disk() != home);
    let series = Series(fastrand::u64(..));
    Ok((series, mirror::create(series, &voters)?))
}

fn read_sites(series: Series, sites: &[MirrorSite]) -> Result<MirrorSurvey, Failure> {
    MirrorSurvey::read(series, sites).map_err(|error| {
        let user = rustix::process::geteuid().as_raw();
        Failure::Start(format!(
            "the catalog cannot be opened ({error}): let user {user} own that directory and its files"
        ))
    })
}

fn cannot_open(error: io::Error) -> Failure {
    Failure::Start(format!(
        "the copies of the catalog cannot be opened, because {error}: check the disks, and start again"
    ))
}
