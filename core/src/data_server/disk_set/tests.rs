use alloc::{format, vec};

use proptest::prelude::*;

use super::*;
use crate::catalog::stale::CatalogStatus;

const EMPTY: Content = Content::Empty { exists: true, is_writable: true };
const ABSENT: Content = Content::Empty { exists: false, is_writable: true };

/// Disks in slots, with the objects that they hold, and the starts of a server on some of them.
#[derive(Debug, Default)]
struct Machine {
    slots: Vec<Slot>,
    drawn: u64,
    /// Whether the operator lets each start do without the absent disks.
    is_forced: bool,
}

#[derive(Debug, Clone)]
struct Slot {
    folder: Folder,
    objects: BTreeSet<u64>,
    catalog: Option<(CatalogId, BTreeSet<u64>)>,
}

impl Slot {
    fn empty(number: usize) -> Self {
        let place = Place { folder: format!("/mnt/d{number}/lode"), mount_point: format!("/mnt/d{number}") };
        Self { folder: Folder { place, content: EMPTY }, objects: BTreeSet::new(), catalog: None }
    }
}

impl Machine {
    /// A store that has run once.
    fn of(disks: usize) -> Self {
        let mut machine = Self { slots: (0..disks).map(Slot::empty).collect(), ..Self::default() };
        assert_eq!(machine.run(&vec![true; disks]), Some(CatalogStep::Rebuild));
        machine
    }

    fn folders(&self) -> Vec<Folder> {
        self.slots.iter().map(|slot| slot.folder.clone()).collect()
    }

    fn plan(&mut self, folders: &[Folder]) -> Result<Plan, Objection> {
        Plan::decide(folders, false, || {
            self.drawn += 1;
            self.drawn
        })
    }

    fn disk(&self, at: usize) -> DiskId {
        let Content::Disk(disk, _) = self.slots[at].folder.content else { panic!("slot {at} has no disk") };
        disk
    }

    /// Starts with the slots that work, checks that the catalog knows all that they hold, and stores an object on them.
    fn run(&mut self, works: &[bool]) -> Option<CatalogStep> {
        let mut folders = self.folders();
        folders.iter_mut().zip(works).filter(|(_, works)| !**works).for_each(|(it, _)| it.content = Content::Failing);
        let Plan { roles, mut set, unread, .. } = self.plan(&folders).ok()?;
        let used = roles.iter().enumerate().filter_map(|(at, role)| match role {
            Role::Known(disk) | Role::New(disk) => Some((*disk, at)),
            Role::Unusable | Role::NotMounted(_) => None,
        });
        let used: BTreeMap<DiskId, usize> = used.collect();
        let working: BTreeSet<DiskId> = used.keys().copied().collect();
        let held: BTreeSet<u64> = used.values().flat_map(|at| self.slots[*at].objects.clone()).collect();
        let found = set.catalog.own().and_then(|own| self.slots[*used.get(&own.disk)?].catalog.clone());
        let standing = |(id, _): &(CatalogId, _)| CatalogFile::Found(CatalogStatus { id: *id, is_stale: false });
        let attendance = Attendance { unread, is_enough: self.is_forced, ..Attendance::new(working.clone()) };
        let step = set.next_step(found.as_ref().map_or(CatalogFile::Lost, standing), set.copies(), &attendance);
        self.drawn += 1;
        let (mut id, mut known) = found.unwrap_or((CatalogId::new(0), BTreeSet::new()));
        match step {
            CatalogStep::Wait => return Some(step),
            CatalogStep::Use => assert!(known.is_superset(&held), "the catalog lacks objects: {self:#?}"),
            CatalogStep::Reconcile | CatalogStep::Rebuild => {
                id = CatalogId::new(self.drawn);
                known.extend(held);
                if step == CatalogStep::Rebuild {
                    set.rebuilt(*working.iter().next_back().unwrap(), id, &working);
                } else {
                    set.reconciled(id, &working);
                }
            }
        }
        set.remove(&set.replaced.clone());
        known.insert(self.drawn);
        for (disk, at) in used {
            let slot = &mut self.slots[at];
            slot.folder.content = Content::Disk(disk, set.clone());
            slot.objects.insert(self.drawn);
            slot.catalog = (set.catalog.own().unwrap().disk == disk).then(|| (id, known.clone()));
        }
        Some(step)
    }
}

#[test]
fn the_copies_follow_the_disks_and_not_their_failures() {
    for (disks, copies) in
        [(1, Copies::UpTo(1)), (2, Copies::UpTo(2)), (3, Copies::Exactly(3)), (6, Copies::Exactly(3))]
    {
        let mut machine = Machine::of(disks);
        let folders = machine.folders();
        assert_eq!(machine.plan(&folders[..1]).unwrap().set.copies(), copies);
    }
}

#[test]
fn a_disk_is_known_wherever_it_is() {
    let mut machine = Machine::of(3);
    let mut folders = machine.folders();
    let unchanged = machine.plan(&folders).unwrap().set;
    assert_eq!(folders[0].content, Content::Disk(machine.disk(0), unchanged.clone()));
    folders.reverse();
    folders[0].place = Place { folder: "/srv".into(), mount_point: "/".into() };
    let plan = machine.plan(&folders).unwrap();
    assert_eq!(plan.roles, [2, 1, 0].map(|at| Role::Known(machine.disk(at))));
    assert_eq!((&*plan.set.disks[&machine.disk(2)].folder, plan.set.revision), ("/srv", unchanged.revision + 1));
}

#[test]
fn only_a_folder_that_can_take_the_place_of_a_disk_replaces_it() {
    let mut machine = Machine::of(3);
    let dead = machine.disk(1);
    let mut with = |folder: &str, mount_point: &str, content| {
        let mut folders = machine.folders();
        folders[1] = Folder { place: Place { folder: folder.into(), mount_point: mount_point.into() }, content };
        machine.plan(&folders).map(|plan| (plan.roles[1], plan.set.replaced.contains(&dead)))
    };
    let read_only = Content::Empty { exists: true, is_writable: false };
    assert!(matches!(with("/mnt/d1/lode", "/mnt/d1", EMPTY), Ok((Role::New(_), true))));
    assert!(matches!(with("/mnt/d10", "/", ABSENT), Ok((Role::New(_), true))));
    assert_eq!(with("/mnt/d1/lode", "/mnt/d1", ABSENT), Ok((Role::Unusable, false)));
    assert_eq!(with("/mnt/d1/lode", "/mnt/d1", read_only.clone()), Ok((Role::Unusable, false)));
    assert_eq!(with("/mnt/d1/lode", "/mnt/d1", Content::Failing), Ok((Role::Unusable, false)));
    assert_eq!(with("/mnt/d1/lode", "/", EMPTY), Ok((Role::NotMounted(dead), false)));
    assert_eq!(with("/mnt/d9", "/", read_only), Err(Objection::Unusable(1)));
}

#[test]
fn folders_that_are_not_one_store_are_refused() {
    let (mut one, mut other) = (Machine::of(2), Machine { slots: vec![Slot::empty(7)], drawn: 100, is_forced: false });
    other.run(&[true]);
    let folders = one.folders();
    assert_eq!(one.plan(&[folders.clone(), other.folders()].concat()), Err(Objection::TwoStores(0, 2)));
    assert_eq!(one.plan(&[&folders[..], &folders[1..]].concat()), Err(Objection::SameDisk(1, 2)));
    assert_eq!(Plan::decide(&folders, true, || 0), Err(Objection::OtherKind(0)));
    let failing = Folder { content: Content::Failing, ..folders[0].clone() };
    assert_eq!(one.plan(&[Slot::empty(5).folder, failing]), Err(Objection::Unusable(1)));
}

#[test]
fn a_lost_catalog_waits_while_the_absent_disks_could_hide_an_object() {
    let mut machine = Machine::of(6);
    assert_eq!(machine.run(&[true, true, true, false, false, false]), Some(CatalogStep::Wait));
    assert_eq!(machine.run(&[false, false, false, true, true, true]), Some(CatalogStep::Use));
    assert_eq!(machine.run(&[true, true, true, true, false, false]), Some(CatalogStep::Rebuild));
    assert_eq!(machine.run(&[true, true, true, true, false, false]), Some(CatalogStep::Use));
    assert_eq!(machine.run(&[true, true, true, true, false, true]), Some(CatalogStep::Reconcile));
    machine.slots[4] = Slot::empty(4);
    assert_eq!(machine.run(&[true; 6]), Some(CatalogStep::Reconcile));
    assert_eq!(machine.run(&[true; 6]), Some(CatalogStep::Use));
    assert_eq!(Machine::of(3).run(&[true, false, false]), Some(CatalogStep::Wait));
    assert_eq!(Machine::of(2).run(&[true, false]), Some(CatalogStep::Wait));
    assert_eq!(Machine::of(4).run(&[true, true, false, false]), Some(CatalogStep::Wait));
}

#[test]
fn empty_folders_replace_only_what_the_setting_survives_and_count_once_they_are_filled() {
    // A disk is filled (f), unfilled (u), empty (e) or missing (m). The last one has the catalog.
    for (disks, copies, admits, recovers) in [
        ("eeffff", 3, true, true),
        ("eeefff", 3, false, false),
        ("eeufff", 3, false, false),
        ("umffff", 3, true, true),
        ("ummfff", 3, true, false),
        ("efff", 1, false, false),
        ("ef", 2, true, false),
        ("fe", 2, false, false),
        ("emf", 3, false, false),
        ("ufm", 3, false, false),
        ("uuf", 3, true, true),
    ] {
        let mut machine = Machine::of(disks.len());
        let mut folders = machine.folders();
        for (folder, kind) in folders.iter_mut().zip(disks.chars()).filter(|(_, kind)| "em".contains(*kind)) {
            folder.content = if kind == 'e' { EMPTY } else { Content::Failing };
        }
        let (Plan { roles, set, .. }, mut attendance) = (machine.plan(&folders).unwrap(), Attendance::new([].into()));
        for (role, kind) in roles.into_iter().zip(disks.chars()) {
            let (Role::Known(disk) | Role::New(disk)) = role else { continue };
            attendance.working.insert(disk);
            attendance.unfilled.extend((kind != 'f').then_some(disk));
        }
        let copies = Copies::Exactly(copies);
        let decide = |attendance: &Attendance| {
            let step = set.next_step(CatalogFile::Lost, copies, attendance);
            (set.admits_new_disks(copies, attendance), step == CatalogStep::Rebuild)
        };
        assert_eq!(decide(&attendance), (admits, recovers), "{disks}");
        assert_eq!(decide(&Attendance { is_enough: true, ..attendance }), (true, true), "{disks}");
    }
}

proptest! {
    #[test]
    fn two_parts_of_a_store_never_both_go_on_unasked(
        parts in prop::collection::vec((0..3, prop::bool::weighted(0.2)), 1..9),
        copies in 1_usize..9,
    ) {
        let machine = Machine::of(parts.len());
        let Content::Disk(_, set) = &machine.slots[0].folder.content else { panic!("a disk") };
        let disks = |is_in: &dyn Fn((i32, bool)) -> bool| -> BTreeSet<DiskId> {
            (0..parts.len()).filter(|at| is_in(parts[*at])).map(|at| machine.disk(at)).collect()
        };
        let (one, other) = (disks(&|(part, _)| part == 0), disks(&|(part, _)| part == 1));
        let other = Attendance { unfilled: disks(&|(_, is_unfilled)| is_unfilled), ..Attendance::new(other) };
        if set.takes_writes(&one) {
            let copies = Copies::UpTo(copies);
            prop_assert!(!set.takes_writes(&other.working) && !set.admits_new_disks(copies, &other));
            prop_assert_eq!(set.next_step(CatalogFile::Lost, copies, &other), CatalogStep::Wait);
        }
    }

    #[test]
    fn a_start_begins_again_at_the_first_damage_and_only_then(found in prop::collection::vec(any::<bool>(), 1..6)) {
        let (mut start, first) = (CatalogStart::default(), found.iter().position(|is_damaged| *is_damaged));
        prop_assert!(start.checks_before(CatalogStep::Reconcile) && !start.checks_before(CatalogStep::Use));
        for (at, is_damaged) in found.into_iter().enumerate() {
            prop_assert_eq!(start.checked(is_damaged.then(|| format!("{at}"))), Some(at) == first);
        }
        prop_assert_eq!(start.loss().cloned(), first.map(|at| CatalogLoss::Damaged(format!("{at}"))));
    }

    /// `Machine::run` has the assertion. Halves of the store run apart here, too.
    #[test]
    fn a_catalog_that_is_used_knows_all_that_the_disks_hold(
        disks in 1_usize..6,
        is_forced: bool,
        starts in prop::collection::vec((prop::collection::vec(prop::bool::weighted(0.65), 5), 0_usize..20), 1..12),
    ) {
        let mut machine = Machine { is_forced, ..Machine::of(disks) };
        for (works, wiped) in starts {
            if wiped < disks {
                machine.slots[wiped] = Slot::empty(wiped);
            }
            machine.run(&works);
        }
    }
}

#[test]
fn a_store_joins_others_only_after_its_catalog_was_moved() {
    let own = Machine::of(3).folders();
    let shared = |mut folders: Vec<Folder>, moved: Option<usize>| {
        follow_move(&mut folders, |at| (Some(at) == moved).then_some(CatalogId::new(1)));
        Plan::decide(&folders, true, || 99).map(|plan| (plan.set.catalog, folders))
    };
    assert_eq!(shared(own.clone(), None), Err(Objection::OtherKind(0)));
    // Only one folder has the latest catalog.
    let mut accepted: Vec<_> = (0..3).filter_map(|at| shared(own.clone(), Some(at)).ok()).collect();
    let (home, followed) = accepted.pop().unwrap();
    assert_eq!((home, accepted.len()), (CatalogHome::Shared, 0));

    // The first start was interrupted after it had written one disk.
    assert!(shared(vec![own[0].clone(), followed[1].clone()], None).is_ok());

    let mut stranger = own[0].clone();
    let Content::Disk(_, set) = &mut stranger.content else { panic!("a disk") };
    set.store = StoreId(777);
    assert_eq!(shared(vec![stranger, followed[1].clone()], None), Err(Objection::OtherKind(0)));
}
