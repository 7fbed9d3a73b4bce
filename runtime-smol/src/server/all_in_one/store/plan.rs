//! Builds a [`Store`] from the surveyed directories. The core's [`Plan`] decides what becomes of each; this file carries that
//! over, and words its objections. Nothing is written yet.

use lode_core::data_server::disk_set::{CatalogHome, Folder, Objection, Plan, Role, follow_move};
use lode_smol::catalog::settings::SettingsKey;
use lode_smol::catalog::sqlite::SqliteCatalog;
use lode_smol::http::cluster_key::random_secret;

use super::{CatalogKind, Disk, Store, id_generator};
use crate::server::all_in_one::disk_file::{DiskFile, Mirroring};
use crate::server::all_in_one::folder::{Dir, UNFILLED};
use crate::server::all_in_one::survey::SurveyedDir;
use crate::startup::args::CatalogCopies;
use crate::startup::cluster_key::no_random_bytes;
use crate::startup::failure::Failure;

impl Store {
    /// # Errors
    /// If the directories do not make one store.
    pub(in crate::server::all_in_one) fn plan(surveyed: Vec<SurveyedDir>, kind: CatalogKind) -> Result<Self, Failure> {
        // This check comes first. Otherwise the advice for a mistyped directory that cannot be created would be to create it.
        let has_no_disk = surveyed.iter().all(|found| found.lock.is_none() && !found.is_forbidden);
        if has_no_disk {
            surveyed.iter().try_for_each(|found| check_for_typo(&found.dir))?;
        }

        let is_shared = kind == CatalogKind::Shared;
        let mut folders: Vec<Folder> = surveyed.iter().map(|found| found.folder.clone()).collect();
        let id_if_moved = |index: usize| SqliteCatalog::id_if_moved(&surveyed.get(index)?.dir.catalog());
        let moved_catalog = if is_shared { follow_move(&mut folders, id_if_moved) } else { None };
        let secret = random_secret().map_err(no_random_bytes)?;
        let Plan { roles, leader, set, unread, .. } = Plan::decide(&folders, is_shared, id_generator(&secret))
            .map_err(|objection| explain_objection(objection, &surveyed, kind))?;

        // The leader is the disk with the latest set. A store that has no disks yet has none.
        let latest_file = leader.and_then(|index| surveyed.get(index)?.file.clone());
        let file_with_secrets = latest_file.as_ref().and_then(|latest| newest_with_secrets(latest, &surveyed));
        if latest_file.is_some() && file_with_secrets.is_none() && !is_shared {
            return Err(Failure::Start(
                "all disks that work were drained, and hold nothing: give the directories of the store's other disks"
                    .to_owned(),
            ));
        }
        let settings_key = file_with_secrets.and_then(|file| file.settings_key.clone()).unwrap_or(SettingsKey(secret));
        let latest_set = file_with_secrets.map(|file| file.set.clone());
        let is_new = latest_file.is_none() || set.catalog == CatalogHome::NotMade;
        let mut mirroring = latest_file.as_ref().map(|file| file.mirroring.clone()).unwrap_or_default();
        if is_shared {
            mirroring = Mirroring::default();
        } else if latest_file.is_none() {
            mirroring = Mirroring { choice: Some(CatalogCopies::Auto), copies: 1, ..mirroring };
        }
        let mut store = Self {
            set,
            settings_key,
            mirroring,
            catalog_directories: Vec::new(),
            mirror: None,
            disks: Vec::new(),
            unread,
            is_new,
            moved_catalog,
            has_dropped_disks: false,
        };

        for (SurveyedDir { dir, file, lock, problem, is_forbidden, .. }, role) in surveyed.into_iter().zip(roles) {
            let problem = problem.unwrap_or_else(|| format!("{dir} does not exist"));
            match role {
                Role::Known(id) | Role::New(id) => {
                    let is_new = file.is_none();
                    if is_new && !dir.path().exists() {
                        check_for_typo(&dir)?;
                    }
                    let series = file.as_ref().and_then(|file| file.mirroring.series);
                    // A disk whose drain was cancelled gets the secrets again.
                    let is_erased = file.as_ref().is_some_and(|file| file.settings_key.is_none()) && dir.is_draining();
                    let is_current = file.is_some_and(|file| Some(&file.set) == latest_set.as_ref());
                    let has_own_catalog = store.set.catalog.own().is_some();
                    let is_unfilled = has_own_catalog && (is_new || dir.file(UNFILLED).exists());
                    store.disks.push(Disk {
                        id,
                        device: dir.hardware(),
                        dir,
                        series,
                        is_current,
                        is_new,
                        is_unfilled,
                        is_erased,
                        lock,
                    });
                }
                Role::NotMounted(disk) => {
                    let point = store.set.disks.get(&disk).map_or("", |place| &place.mount_point);
                    tracing::warn!("skipping a directory: nothing is mounted on {point}, where {disk} was");
                }
                Role::Unusable if is_forbidden => return Err(Failure::Start(problem)),
                Role::Unusable | _ => tracing::warn!("skipping a directory: {problem}"),
            }
        }
        Ok(store)
    }
}

/// The file of the disk whose keys count. After an interrupted save, a drained disk may be the only one with the `latest` file.
fn newest_with_secrets<'a>(latest: &'a DiskFile, surveyed: &'a [SurveyedDir]) -> Option<&'a DiskFile> {
    if latest.settings_key.is_some() {
        return Some(latest);
    }
    let files = surveyed.iter().filter_map(|found| found.file.as_ref()).filter(|file| file.settings_key.is_some());
    files.max_by_key(|file| (file.set.catalog.own().map(|own| own.generation), file.set.revision))
}

/// Refuses a new directory whose name is probably an accident.
///
/// The name may have swallowed a comment: systemd reads `A="/mnt/d1" # first` as `/mnt/d1# first`, and that directory would lie
/// beside the disk that was meant. Or it may be an option whose two dashes a web page has turned into one long dash.
///
/// # Errors
/// If the name begins with a long dash or ends with `#`, or if the directory is missing and its last `#` is not followed by a
/// number.
fn check_for_typo(dir: &Dir) -> Result<(), Failure> {
    let name = dir.path().file_name().unwrap_or_default().to_string_lossy();
    if name.starts_with(['\u{2013}', '\u{2014}']) {
        return Err(Failure::Usage(format!("{name} begins with a long dash: write an option with --")));
    }
    let is_comment = |after: &str| after.is_empty() || (after.parse::<u32>().is_err() && !dir.path().exists());
    if name.rsplit_once('#').is_some_and(|(_, after)| is_comment(after)) {
        return Err(Failure::Usage(format!(
            "{dir} has a # in its name: in a file such as /etc/default/lode, a comment after a value becomes part of it. \
             Give the comment a line of its own, or choose another name"
        )));
    }
    Ok(())
}

fn explain_objection(objection: Objection, surveyed: &[SurveyedDir], kind: CatalogKind) -> Failure {
    let dir = |index: usize| surveyed.get(index).map(|found| found.dir.to_string()).unwrap_or_default();
    Failure::Usage(match objection {
        Objection::TwoStores(one, other) => {
            format!("{} and {} are disks of two different stores: leave one of them out", dir(one), dir(other))
        }
        Objection::SameDisk(one, other) => {
            format!("{} and {} hold the same disk, so one is a copy of the other: leave it out", dir(one), dir(other))
        }
        Objection::OtherKind(index) if kind == CatalogKind::Shared => format!(
            "{} belongs to a single-machine store with its own catalog: start it without --bus and --catalog, or first move \
             its latest catalog to PostgreSQL with `lode catalog move`",
            dir(index)
        ),
        Objection::OtherKind(index) => format!(
            "{} belongs to a store on several machines: add --bus, --catalog, --cluster-key and --cluster-address",
            dir(index)
        ),
        // This is no usage error: the disk may yet be mounted, so a supervisor should try again.
        Objection::Unusable(index) => {
            return Failure::Start(surveyed.get(index).and_then(|found| found.problem.clone()).unwrap_or_default());
        }
        other => format!("the directories cannot be used: {other:?}"),
    })
}
