//! The disks of a running `lode server`: carries out the [plan](lode_core::data_server::disk_set) for its folders, and keeps their files
//! up to date.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::PathBuf;

use lode_core::base::address::{DiskId, ServerAddress};
use lode_core::catalog::stale::CatalogId;
use lode_core::data_server::disk_set::{
    Attendance, CatalogHome, Devices, DiskSet, Folder, Objection, Plan, Role, follow_move,
};
use lode_core::redundancy::placement::hardware::HardwareName;
use lode_smol::catalog::settings::SettingsKey;
use lode_smol::catalog::sqlite::SqliteCatalog;
use lode_smol::http::client::HttpClient;
use lode_smol::http::cluster_key::random_secret;
use lode_smol::recovery::{known_peers, tell_former};

use super::disk_file::DiskFile;
use super::folder::{DISK_FILE, Dir, ROOT_KEY, UNFILLED};
use super::survey::{Surveyed, assert_no_slip, cannot_write};
use crate::startup::cluster_key::no_random_bytes;
use crate::startup::failure::Failure;

pub(super) struct Store {
    pub(super) set: DiskSet,
    pub(super) settings_key: SettingsKey,
    /// The disks that work, in the order in which they were given.
    pub(super) disks: Vec<Disk>,
    /// See [`Plan::unread`].
    unread: BTreeSet<DiskId>,
    /// At the first start after its catalog was moved: the id that the shared database must have.
    pub(super) moved_catalog: Option<CatalogId>,
    /// Whether this start has taken out forgotten disks. Their copies may not have been made again yet.
    pub(super) has_dropped_disks: bool,
    /// Whether this is its first start.
    pub(super) is_new: bool,
}

pub(super) struct Disk {
    pub(super) id: DiskId,
    pub(super) dir: Dir,
    /// Whether it has taken part in the last change of the store.
    is_current: bool,
    pub(super) is_new: bool,
    /// See [`Attendance::unfilled`].
    pub(super) is_unfilled: bool,
    lock: Option<File>,
}

impl Disk {
    /// Call this before a write. Disks are reached by their paths, and another one may have been mounted since the survey.
    ///
    /// # Errors
    /// If the directory holds no disk now, or another one. A disk that merely fails is left to the write.
    pub(super) fn check_identity(&self) -> Result<(), Failure> {
        let is_swapped = match fs::read(self.dir.file(DISK_FILE)) {
            Ok(bytes) => DiskFile::parse(&bytes).is_ok_and(|file| file.disk != self.id),
            Err(error) => error.kind() == io::ErrorKind::NotFound,
        };
        if is_swapped {
            return Err(Failure::Start(format!(
                "{} no longer holds {}: the disk was swapped, unmounted or emptied. Check the mounts, and start the server again",
                self.dir, self.id
            )));
        }
        Ok(())
    }
}

impl Store {
    /// Decides about the folders, and changes nothing yet.
    ///
    /// # Errors
    /// If they do not make one store.
    pub(super) fn plan(found: Vec<Surveyed>, is_shared: bool) -> Result<Self, Failure> {
        // This comes first: the advice for a folder that cannot be created would be to create it.
        if found.iter().all(|found| found.lock.is_none() && !found.is_forbidden) {
            found.iter().try_for_each(|found| assert_no_slip(&found.dir))?;
        }
        let mut folders: Vec<Folder> = found.iter().map(|found| found.folder.clone()).collect();
        let id_if_moved = |at: usize| SqliteCatalog::id_if_moved(&found.get(at)?.dir.catalog());
        let moved_catalog = is_shared.then(|| follow_move(&mut folders, id_if_moved)).flatten();
        let secret = random_secret().map_err(no_random_bytes)?;
        let Plan { roles, leader, set, unread, .. } = Plan::of(&folders, is_shared, ids_from(&secret))
            .map_err(|objection| explain(objection, &found, is_shared))?;
        let leading = leader.and_then(|at| found.get(at)?.file.clone());
        let settings_key = leading.as_ref().map_or(SettingsKey(secret), |file| file.settings_key.clone());
        let is_new = leading.is_none() || set.catalog == CatalogHome::NotMade;
        let mut store =
            Self { set, settings_key, disks: Vec::new(), unread, is_new, moved_catalog, has_dropped_disks: false };
        for (Surveyed { dir, file, lock, trouble, is_forbidden, .. }, role) in found.into_iter().zip(roles) {
            let trouble = trouble.unwrap_or_else(|| format!("{dir} does not exist"));
            match role {
                Role::Known(id) | Role::New(id) => {
                    if file.is_none() && !dir.path().exists() {
                        assert_no_slip(&dir)?;
                    }
                    let is_current =
                        file.as_ref().zip(leading.as_ref()).is_some_and(|(own, leading)| own.set == leading.set);
                    let is_unfilled =
                        store.set.catalog.own().is_some() && (file.is_none() || dir.file(UNFILLED).exists());
                    store.disks.push(Disk { id, dir, is_current, is_new: file.is_none(), is_unfilled, lock });
                }
                Role::NotMounted(disk) => {
                    let point = store.set.disks.get(&disk).map_or("", |place| &place.mount_point);
                    tracing::warn!("skipping a directory: nothing is mounted on {point}, where {disk} was");
                }
                Role::Unusable if is_forbidden => return Err(Failure::Start(trouble)),
                Role::Unusable | _ => tracing::warn!("skipping a directory: {trouble}"),
            }
        }
        Ok(store)
    }

    /// # Errors
    /// If a disk was [swapped](Disk::check_identity).
    pub(super) fn check_identities(&self) -> Result<(), Failure> {
        self.disks.iter().try_for_each(Disk::check_identity)
    }

    /// Makes disks of the new folders.
    ///
    /// # Errors
    /// If one cannot be written. Then none is changed.
    pub(super) fn create_disks(&mut self) -> Result<(), Failure> {
        for disk in &self.disks {
            if !disk.is_new && !disk.is_current {
                disk.check_identity()?;
            } else if disk.is_new && disk.dir.file(DISK_FILE).exists() {
                return Err(Failure::Start(format!(
                    "{} was empty a moment ago, and holds a disk now. Check the mounts, and start the server again",
                    disk.dir
                )));
            }
        }
        let (mut created, mut written) = (Vec::new(), Vec::new());
        // Any disk may lead at the next start, if this one is interrupted. So each gets the present root key first.
        let kept = self
            .kept_key()
            .map(|file| {
                fs::read_to_string(&file).map_err(|error| Failure::Local {
                    action: "read the root key in",
                    path: file,
                    error,
                })
            })
            .transpose()?;
        let align = |dir: &Dir| kept.as_ref().map_or_else(|| dir.remove(ROOT_KEY), |key| dir.write(ROOT_KEY, key));
        let files: Vec<String> = self.disks.iter().map(|disk| self.file_of(disk)).collect();
        let made = self.disks.iter_mut().zip(files).filter(|(disk, _)| disk.is_new).try_for_each(|(disk, file)| {
            let mut make = || {
                disk.dir.create(&mut created)?;
                if disk.lock.is_none() {
                    disk.lock = Some(disk.dir.lock()?);
                }
                written.extend([DISK_FILE, ROOT_KEY, UNFILLED].map(|name| disk.dir.file(name)));
                if disk.is_unfilled {
                    disk.dir.write(UNFILLED, "")?;
                }
                align(&disk.dir)?;
                disk.dir.write(DISK_FILE, &file)
            };
            make().map_err(|error: io::Error| Failure::Start(cannot_write(disk.dir.path(), &error)))
        });
        if made.is_err() {
            // The message is about the first error.
            written.iter().for_each(|file| _ = fs::remove_file(file));
            created.iter().rev().for_each(|folder| _ = fs::remove_dir(folder));
        }
        made?;
        for disk in self.disks.iter().filter(|disk| !disk.is_new && !disk.is_current) {
            if let Err(error) = align(&disk.dir) {
                tracing::warn!("{}", cannot_write(disk.dir.path(), &error));
            }
        }
        for disk in self.disks.iter().filter(|disk| disk.is_new) {
            let kind = if self.is_new { "a disk of a new store" } else { "a new disk of the store" };
            tracing::info!("{} was empty, and is now {kind}: {}", disk.dir, disk.id);
        }
        Ok(())
    }

    /// Makes a disk of the empty folder in the place of `old`, which counts as replaced from then on.
    ///
    /// # Errors
    /// If the folder is not ready for that. Nothing has changed then.
    pub(super) fn replace(
        &mut self,
        old: DiskId,
        Surveyed { dir, folder, lock, trouble, .. }: Surveyed,
    ) -> Result<DiskId, Failure> {
        let before = self.set.clone();
        let id = match self.set.replace(old, &folder, ids_from(&random_secret().map_err(no_random_bytes)?)) {
            Role::New(id) => id,
            Role::Known(disk) => {
                return Err(Failure::Start(format!(
                    "{dir} holds {disk}: restart the server to use that, or mount an empty disk"
                )));
            }
            Role::NotMounted(_) => {
                return Err(Failure::Start(format!("no disk is mounted for {dir}: mount an empty one")));
            }
            Role::Unusable | _ => {
                return Err(Failure::Start(trouble.unwrap_or_else(|| format!("{dir} does not exist: create it"))));
            }
        };
        // The start has brought all of them up to date.
        self.disks.iter_mut().for_each(|disk| (disk.is_new, disk.is_current) = (false, true));
        self.is_new = false;
        self.disks.push(Disk {
            id,
            dir,
            is_current: false,
            is_new: true,
            is_unfilled: self.set.catalog.own().is_some(),
            lock,
        });
        self.create_disks().inspect_err(|_| {
            self.disks.pop();
            self.set = before;
        })?;
        Ok(id)
    }

    /// Writes the set to all disks that work. The one with the catalog comes first, and must take it.
    ///
    /// # Errors
    /// If that one does not. The others learn it at a later start.
    pub(super) fn save(&self) -> Result<(), Failure> {
        let home = self.home();
        if let Some(disk) = home {
            disk.check_identity()?;
            let failed = |error| Failure::Start(cannot_write(disk.dir.path(), &error));
            disk.dir.write(DISK_FILE, &self.file_of(disk)).map_err(failed)?;
        }
        for disk in self.disks.iter().filter(|disk| home.is_none_or(|home| home.id != disk.id)) {
            if let Err(swapped) = disk.check_identity() {
                tracing::warn!("{swapped}");
                continue;
            }
            let saved = disk.dir.write(DISK_FILE, &self.file_of(disk)).and_then(|()| disk.dir.set_catalog_aside());
            if let Err(error) = saved {
                tracing::warn!("{}", cannot_write(disk.dir.path(), &error));
            }
        }
        Ok(())
    }

    /// Takes the missing disks out of the set that were drained, or that the operator has forgotten.
    pub(super) async fn drop_forgotten(&mut self, client: &HttpClient) {
        let mut gone = self.missing();
        if !gone.is_empty() {
            let former = known_peers(client, &self.servers()).await.0.former();
            gone.retain(|disk| former.contains(&(*disk).into()));
            self.has_dropped_disks = !gone.is_empty();
            self.set.remove(&gone);
        }
    }

    /// Ends the membership of the replaced disks, and saves the set.
    ///
    /// # Errors
    /// As for [`save`](Self::save).
    pub(super) fn finish_start(&mut self, client: &HttpClient) -> Result<(), Failure> {
        let replaced = self.set.replaced.clone();
        if !replaced.is_empty() {
            let former = replaced.iter().map(|disk| (*disk).into()).collect();
            let _api_server_repeats_it = smol::block_on(tell_former(client, &self.servers(), &former));
            self.set.remove(&replaced);
        }
        self.save()
    }

    /// Takes the disks out of the set that were drained or given up during this run, so that the next start may put new ones in
    /// their places.
    ///
    /// # Errors
    /// As for [`save`](Self::save).
    pub(super) fn finish_run(&mut self, is_forgotten: impl Fn(DiskId) -> bool) -> Result<(), Failure> {
        let Some(own) = self.set.catalog.own() else { return Ok(()) };
        self.home().inspect(|home| home.dir.spare_next_check());
        let gone: BTreeSet<_> =
            self.set.disks.keys().copied().filter(|disk| *disk != own.disk && is_forgotten(*disk)).collect();
        self.disks.retain(|disk| !gone.contains(&disk.id));
        self.set.remove(&gone);
        if gone.is_empty() { Ok(()) } else { self.save() }
    }

    /// The file with the root key, if the server has made one. A disk that was away may have an older one.
    pub(super) fn kept_key(&self) -> Option<PathBuf> {
        let current = self.disks.iter().filter(|disk| disk.is_current);
        current.map(|disk| disk.dir.file(ROOT_KEY)).find(|file| file.exists())
    }

    /// The disk with the catalog, if it works.
    pub(super) fn home(&self) -> Option<&Disk> {
        let own = self.set.catalog.own()?;
        self.disks.iter().find(|disk| disk.id == own.disk)
    }

    pub(super) fn working(&self) -> BTreeSet<DiskId> {
        self.disks.iter().map(|disk| disk.id).collect()
    }

    /// `is_enough` is the operator's word.
    pub(super) fn attendance(&self, is_enough: bool) -> Attendance {
        let mut attendance = Attendance::of(self.working());
        attendance.unfilled = self.disks.iter().filter(|disk| disk.is_unfilled).map(|disk| disk.id).collect();
        (attendance.unread, attendance.is_enough) = (self.unread.clone(), is_enough);
        attendance
    }

    /// The names of the disks that do not work, with the replaced ones.
    pub(super) fn absent(&self) -> String {
        let working = self.working();
        self.names(self.set.disks.keys().copied().filter(|disk| !working.contains(disk)))
    }

    pub(super) fn devices(&self) -> Devices {
        Devices::of(self.hardware())
    }

    /// A name for each disk. Those that fail together have the same.
    pub(super) fn hardware(&self) -> Vec<HardwareName> {
        let mut names: Vec<_> = self.disks.iter().map(|disk| disk.dir.hardware()).collect();
        HardwareName::unite(&mut names);
        names
    }

    pub(super) fn dirs(&self) -> Vec<Dir> {
        self.disks.iter().map(|disk| disk.dir.clone()).collect()
    }

    pub(super) fn servers(&self) -> Vec<ServerAddress> {
        self.disks.iter().map(|disk| disk.id.into()).collect()
    }

    /// The disks that do not work and are not replaced.
    pub(super) fn missing(&self) -> BTreeSet<DiskId> {
        self.set.missing(&self.working())
    }

    /// The id of a disk with its last folder, for people.
    pub(super) fn name(&self, disk: DiskId) -> String {
        self.set.disks.get(&disk).map_or_else(|| disk.to_string(), |place| format!("{disk} ({})", place.folder))
    }

    pub(super) fn names(&self, disks: impl IntoIterator<Item = DiskId>) -> String {
        disks.into_iter().map(|disk| self.name(disk)).collect::<Vec<_>>().join(", ")
    }

    fn file_of(&self, disk: &Disk) -> String {
        DiskFile { disk: disk.id, set: self.set.clone(), settings_key: self.settings_key.clone() }.to_text()
    }
}

fn ids_from(secret: &[u8]) -> impl FnMut() -> u64 + use<> {
    let mut random = blake3::Hasher::new_derive_key("lode server: ids").update(secret).finalize_xof();
    move || {
        let mut bytes = [0; 8];
        random.fill(&mut bytes);
        u64::from_be_bytes(bytes)
    }
}

fn explain(objection: Objection, found: &[Surveyed], is_shared: bool) -> Failure {
    let dir = |at: usize| found.get(at).map(|found| found.dir.to_string()).unwrap_or_default();
    Failure::Usage(match objection {
        Objection::TwoStores(one, other) => {
            format!("{} and {} are disks of two different stores: leave one of them out", dir(one), dir(other))
        }
        Objection::SameDisk(one, other) => {
            format!("{} and {} hold the same disk, so one is a copy of the other: leave it out", dir(one), dir(other))
        }
        Objection::OtherKind(at) if is_shared => format!(
            "{} belongs to a single-machine store with its own catalog: start it without --bus and --catalog, or first move \
             its latest catalog to PostgreSQL with `lode catalog move`",
            dir(at)
        ),
        Objection::OtherKind(at) => format!(
            "{} belongs to a store on several machines: add --bus, --catalog, --cluster-key and --cluster-address",
            dir(at)
        ),
        // A disk may yet be mounted, so a supervisor should try again.
        Objection::Unusable(at) => {
            return Failure::Start(found.get(at).and_then(|found| found.trouble.clone()).unwrap_or_default());
        }
        other => format!("the directories cannot be used: {other:?}"),
    })
}
