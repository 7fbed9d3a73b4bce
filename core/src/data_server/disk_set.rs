//! The disks of a server that runs everything in one process, and what a start makes of its folders.
//!
//! Each disk holds a [`DiskSet`], so that any one of them tells which others there are and where the catalog is. The one with
//! the highest generation of the catalog counts, and among those the one with the highest revision.
//!
//! | a folder is                       | and                                              | so it is                        |
//! |-----------------------------------|--------------------------------------------------|---------------------------------|
//! | a disk of this store              |                                                  | used, wherever it is mounted    |
//! | a disk of another store           |                                                  | a reason not to start           |
//! | empty, or does not exist          | an absent disk was mounted there, and is not     | left alone                      |
//! | not there, or cannot be written   | an absent disk had this path                     | left alone                      |
//! | empty                             | an absent disk had this path                     | a new disk, which replaces that |
//! | empty, or does not exist          | the path of an absent disk is no longer given    | a new disk, which replaces that |
//! | empty, or does not exist          |                                                  | a new disk                      |
//! | failing                           | another disk works                               | left alone                      |
//!
//! [`DiskSet::admits_new_disks`] limits the new disks. [`CatalogStep`] says what happens to the catalog after that.

mod halves;
mod recovery;
mod redundancy;
mod watch;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

pub use self::halves::Attendance;
pub(crate) use self::halves::may_write;
pub use self::recovery::{CatalogFile, CatalogLoss, CatalogStart, CatalogStep};
pub use self::redundancy::Devices;
#[doc(hidden)]
pub use self::watch::{CatalogWatch, Sign, WatchStep};
use crate::base::address::DiskId;
use crate::catalog::stale::CatalogId;
use crate::redundancy::copies::{Copies, USUAL_COPIES};

/// The id of a store: a random number that all of its disks have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoreId(pub u64);

/// What each disk knows about its store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiskSet {
    pub store: StoreId,
    /// Rises with each change.
    pub revision: u64,
    pub disks: BTreeMap<DiskId, Place>,
    /// Those of `disks` that a new one has replaced. They stay until the catalog does without them.
    pub replaced: BTreeSet<DiskId>,
    pub catalog: CatalogHome,
}

/// Where a disk is, or was seen last.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    /// The absolute path of its folder.
    pub folder: String,
    /// Where the file system of the folder is mounted.
    pub mount_point: String,
}

/// Where the catalog of a store is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum CatalogHome {
    /// In a database that several machines share.
    Shared,
    /// Nowhere yet: the store is new.
    NotMade,
    /// On one of the disks.
    Own(OwnCatalog),
}

/// A catalog on one of the disks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OwnCatalog {
    /// 1 for the first catalog, and one more with each recovery.
    pub generation: u64,
    pub disk: DiskId,
    /// A file with another id is a backup, or is not the catalog at all.
    pub id: CatalogId,
    /// Whether disks were missing when it was last recovered.
    pub is_partial: bool,
}

/// A folder that the operator has given.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Folder {
    pub place: Place,
    pub content: Content,
}

/// What is in a folder.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Content {
    /// A disk that works.
    Disk(DiskId, DiskSet),
    /// Nothing of Lode, and no files.
    Empty { exists: bool, is_writable: bool },
    /// It cannot be read, or it is a disk that cannot be written.
    Failing,
}

/// What a start does with a folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Role {
    Known(DiskId),
    New(DiskId),
    /// Nothing, because it fails, does not exist or cannot be written.
    Unusable,
    /// Nothing, because the file system of this disk is not mounted.
    NotMounted(DiskId),
}

/// What a start makes of the folders.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Plan {
    /// One for each folder.
    pub roles: Vec<Role>,
    /// The folder whose set counts; `None` in a new store.
    pub leader: Option<usize>,
    /// That set, with the new disks and the present places.
    pub set: DiskSet,
    /// The disks that have not seen the present catalog being made. It may lack what they hold.
    pub unread: BTreeSet<DiskId>,
}

/// Why a server does not start with these folders. The numbers are positions among them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Objection {
    /// These are disks of different stores.
    TwoStores(usize, usize),
    /// One of these is a copy of the other.
    SameDisk(usize, usize),
    /// This disk has a shared catalog and the server has none, or the other way round.
    OtherKind(usize),
    /// This folder cannot be used, and is no known disk or the only one.
    Unusable(usize),
}

impl Plan {
    /// Decides about the folders. `is_shared` says whether the server has a shared catalog. `random` draws ids.
    ///
    /// # Errors
    /// If the folders do not make one store.
    pub fn decide(folders: &[Folder], is_shared: bool, mut random: impl FnMut() -> u64) -> Result<Self, Objection> {
        let known = known_disks(folders, is_shared)?;
        let leader = known.iter().rev().max_by_key(|(_, _, set)| (set.catalog.generation(), set.revision));
        let mut set = leader.map_or_else(|| DiskSet::new(StoreId(random()), is_shared), |(_, _, set)| (*set).clone());
        let before = set.clone();
        let mut absent = set.disks.clone();
        absent.retain(|disk, _| known.iter().all(|(_, id, _)| id != disk) && !set.replaced.contains(disk));
        let mut roles = Vec::with_capacity(folders.len());
        for (at, folder) in folders.iter().enumerate() {
            let role = role_of(folder, &absent, leader.is_some(), &mut random).ok_or(Objection::Unusable(at))?;
            if let Role::Known(disk) | Role::New(disk) = role {
                set.disks.insert(disk, folder.place.clone());
                set.replaced.remove(&disk);
            }
            roles.push(role);
        }
        set.replaced.extend(replaced(folders, &roles, absent));
        let unread = known.iter().filter(|(_, _, own)| !own.catalog.is_same(set.catalog)).map(|(_, disk, _)| *disk);
        let unread = unread.collect();
        if set != before {
            set.revision += 1;
        }
        Ok(Self { roles, leader: leader.map(|(at, _, _)| *at), set, unread })
    }
}

/// Makes a store whose catalog was moved to a shared database one of several machines. Call it before a start with that
/// database is [planned](Plan::decide). `id_if_moved` gives the id of the catalog in the folder at a position, if that was moved.
/// Only the latest catalog of the store counts: a disk that was away may have an outdated one.
///
/// Returns the id that the database must have, if no disk has followed the move yet. One that has tells the others of its
/// store, which may have been absent or not yet written.
pub fn follow_move(folders: &mut [Folder], id_if_moved: impl Fn(usize) -> Option<CatalogId>) -> Option<CatalogId> {
    let known = || {
        folders.iter().enumerate().filter_map(|(at, folder)| {
            let Content::Disk(disk, set) = &folder.content else { return None };
            Some((at, *disk, set))
        })
    };
    let shared = known().filter(|(_, _, set)| set.catalog == CatalogHome::Shared);
    let mut moved: Vec<StoreId> = shared.map(|(_, _, set)| set.store).collect();
    let latest = known().map(|(_, _, set)| set).max_by_key(|set| (set.catalog.generation(), set.revision));
    let id = latest.filter(|set| !moved.contains(&set.store)).and_then(|set| {
        let home = set.catalog.own()?.disk;
        let id = id_if_moved(known().find(|(_, disk, _)| *disk == home)?.0)?;
        moved.push(set.store);
        Some(id)
    });
    for folder in folders {
        if let Content::Disk(_, set) = &mut folder.content
            && moved.contains(&set.store)
        {
            set.catalog = CatalogHome::Shared;
        }
    }
    id
}

impl DiskSet {
    const fn new(store: StoreId, is_shared: bool) -> Self {
        let catalog = if is_shared { CatalogHome::Shared } else { CatalogHome::NotMade };
        Self { store, revision: 0, disks: BTreeMap::new(), replaced: BTreeSet::new(), catalog }
    }

    /// The copies of each object, unless the catalog has a setting. Missing disks count, so that a failure does not lower the number.
    #[must_use]
    pub fn copies(&self) -> Copies {
        let disks = self.disks.len().saturating_sub(self.replaced.len());
        if disks >= USUAL_COPIES || self.catalog == CatalogHome::Shared {
            Copies::Exactly(USUAL_COPIES)
        } else {
            Copies::UpTo(disks.max(1))
        }
    }

    /// The disks that do not work and are not replaced.
    #[must_use]
    pub fn missing(&self, working: &BTreeSet<DiskId>) -> BTreeSet<DiskId> {
        let is_missing = |disk: &&DiskId| !working.contains(*disk) && !self.replaced.contains(*disk);
        self.disks.keys().filter(is_missing).copied().collect()
    }

    /// Lets a folder take the place of a disk while the server runs. `random` draws its id. Nothing changes unless the folder's
    /// role is [`New`](Role::New).
    pub fn replace(&mut self, disk: DiskId, folder: &Folder, mut random: impl FnMut() -> u64) -> Role {
        let absent = self.disks.get(&disk).map(|place| (disk, place.clone())).into_iter().collect();
        let role = role_of(folder, &absent, true, &mut random).unwrap_or(Role::Unusable);
        if let Role::New(new) = role {
            self.disks.insert(new, folder.place.clone());
            self.replaced.insert(disk);
            self.revision += 1;
        }
        role
    }

    /// Takes these disks out of the store.
    pub fn remove(&mut self, disks: &BTreeSet<DiskId>) {
        self.revision += u64::from(disks.iter().any(|disk| self.disks.contains_key(disk)));
        self.disks.retain(|disk, _| !disks.contains(disk));
        self.replaced.retain(|disk| !disks.contains(disk));
    }
}

impl CatalogHome {
    const fn generation(self) -> u64 {
        match self {
            Self::Own(own) => own.generation,
            Self::Shared | Self::NotMade => 0,
        }
    }

    /// The catalog, if it is on one of the disks.
    #[must_use]
    pub const fn own(self) -> Option<OwnCatalog> {
        match self {
            Self::Own(own) => Some(own),
            Self::Shared | Self::NotMade => None,
        }
    }

    /// Two halves of a store that ran apart may each have made a catalog of the same generation, but not on the same disk.
    fn is_same(self, other: Self) -> bool {
        let origin = |home: Self| home.own().map(|own| (own.generation, own.disk));
        origin(self) == origin(other)
    }
}

/// The position, id and set of each disk among the folders.
fn known_disks(folders: &[Folder], is_shared: bool) -> Result<Vec<(usize, DiskId, &DiskSet)>, Objection> {
    let mut known: Vec<(usize, DiskId, &DiskSet)> = Vec::new();
    for (at, folder) in folders.iter().enumerate() {
        let Content::Disk(disk, set) = &folder.content else { continue };
        if (set.catalog == CatalogHome::Shared) != is_shared {
            return Err(Objection::OtherKind(at));
        }
        for (earlier, other, of_other) in &known {
            // Each machine of a cluster has drawn an id of its own, and a disk may move between them.
            if of_other.store != set.store && !is_shared {
                return Err(Objection::TwoStores(*earlier, at));
            }
            if other == disk {
                return Err(Objection::SameDisk(*earlier, at));
            }
        }
        known.push((at, *disk, set));
    }
    Ok(known)
}

/// `None` if the server must not start without this folder.
fn role_of(
    folder: &Folder,
    absent: &BTreeMap<DiskId, Place>,
    has_disks: bool,
    random: &mut impl FnMut() -> u64,
) -> Option<Role> {
    let (exists, is_writable) = match folder.content {
        Content::Disk(disk, _) => return Some(Role::Known(disk)),
        Content::Failing => return has_disks.then_some(Role::Unusable),
        Content::Empty { exists, is_writable } => (exists, is_writable),
    };
    let Place { folder: path, mount_point } = &folder.place;
    // The folder would fill the file system below the mount point, and be hidden once the disk is back.
    let is_unmounted = |was: &Place| is_within(path, &was.mount_point) && !is_within(mount_point, &was.mount_point);
    if let Some((disk, _)) = absent.iter().find(|(_, was)| is_unmounted(was)) {
        return Some(Role::NotMounted(*disk));
    }
    if !(exists && is_writable) && absent.values().any(|was| was.folder == *path) {
        return Some(Role::Unusable);
    }
    is_writable.then(|| Role::New(DiskId::new(random())))
}

/// The absent disks whose places the new ones take.
fn replaced(folders: &[Folder], roles: &[Role], absent: BTreeMap<DiskId, Place>) -> Vec<DiskId> {
    let role_at = |was: &Place| folders.iter().zip(roles).find(|(given, _)| given.place.folder == was.folder);
    let (mut in_place, mut elsewhere) = (Vec::new(), Vec::new());
    for (disk, was) in absent.into_iter().filter(|(disk, _)| !roles.contains(&Role::NotMounted(*disk))) {
        match role_at(&was).map(|(_, role)| role) {
            Some(Role::New(_)) => in_place.push(disk),
            Some(Role::Known(_)) | None => elsewhere.push(disk),
            Some(Role::Unusable | Role::NotMounted(_)) => {}
        }
    }
    let new = roles.iter().filter(|role| matches!(role, Role::New(_))).count();
    in_place.into_iter().chain(elsewhere).take(new).collect()
}

fn is_within(path: &str, folder: &str) -> bool {
    path.strip_prefix(folder.trim_end_matches('/')).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

#[cfg(test)]
mod tests;
