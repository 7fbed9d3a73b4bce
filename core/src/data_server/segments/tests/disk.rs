//! A disk in memory that can fail at any call, and loses or tears what was not synced.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::cell::RefCell;

use crate::data_server::segments::files::size;
use crate::data_server::segments::{FileError, FileName, Files, SegmentId};

pub(super) const SECTOR: usize = 64;

type Outcome<T> = Result<T, FileError<()>>;

/// What happens at a call. The call does a part of its work, and fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    /// So many calls fail, and then the disk works again.
    Errors(usize),
    /// Only this call finds no space.
    NoSpace,
    /// The process ends. The cache stays.
    Kill,
    PowerCut,
}

#[derive(Clone, Default)]
pub(super) struct File {
    pub(super) cached: Vec<u8>,
    pub(super) durable: Vec<u8>,
    /// The sectors whose sync has failed. As on ext4, no later write to them reaches the disk until they are cut off,
    /// or leave the cache.
    forgotten: BTreeSet<usize>,
    pub(super) bad_sector: Option<usize>,
}

#[derive(Clone, Default)]
pub(super) struct Disk {
    files: Vec<File>,
    pub(super) names: BTreeMap<FileName, usize>,
    durable_names: BTreeMap<FileName, usize>,
    pub(super) capacity: Option<usize>,
    pub(super) calls: usize,
    pub(super) syncs: usize,
    pub(super) replayed_bytes: usize,
    pub(super) fault: Option<(usize, Fault)>,
    pub(super) random: u64,
    /// Whether what is cut off a segment, or removed with it, keeps its space.
    pub(super) has_snapshot: bool,
    pub(super) has_readers: bool,
    pub(super) bad_inodes: Vec<FileName>,
}

impl Disk {
    fn below(&mut self, bound: usize) -> usize {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        size(self.random >> 33) % bound
    }

    pub(super) fn file(&mut self, name: FileName) -> &mut File {
        &mut self.files[self.names[&name]]
    }

    pub(super) fn used(&self) -> usize {
        self.names.values().map(|file| self.files[*file].cached.len().next_multiple_of(SECTOR)).sum()
    }

    fn keep_in_snapshot(&mut self, name: FileName, from: usize) {
        if self.has_snapshot && matches!(name, FileName::Segment(_)) {
            let kept = self.file(name).cached.len().next_multiple_of(SECTOR) - from.next_multiple_of(SECTOR);
            self.capacity = self.capacity.map(|capacity| capacity - kept);
        }
    }

    pub(super) fn free(&self) -> usize {
        self.capacity.unwrap_or(1 << 30).saturating_sub(self.used())
    }

    /// The fault that has ended the process, if any.
    pub(super) fn death(&self) -> Option<Fault> {
        let (at, fault) = self.fault?;
        (self.calls > at && matches!(fault, Fault::Kill | Fault::PowerCut)).then_some(fault)
    }

    /// Each name, length and sector that was not synced is kept or lost by itself.
    pub(super) fn cut_power(&mut self) {
        let names: BTreeSet<FileName> = self.names.keys().chain(self.durable_names.keys()).copied().collect();
        let (mut files, mut left) = (Vec::new(), BTreeMap::new());
        for name in names {
            let side = if self.below(2) == 0 { &self.names } else { &self.durable_names };
            let Some(&number) = side.get(&name) else { continue };
            let old = self.files[number].durable.clone();
            self.write_back(number, false);
            let File { mut durable, bad_sector, .. } = self.files[number].clone();
            if self.below(2) == 0 {
                durable.truncate(old.len());
                durable.extend_from_slice(&old[durable.len()..]);
            }
            left.insert(name, files.len());
            files.push(File { cached: durable.clone(), durable, forgotten: BTreeSet::new(), bad_sector });
        }
        (self.files, self.names, self.durable_names) = (files, left.clone(), left);
    }

    fn write_back(&mut self, number: usize, is_whole: bool) {
        let mut file = core::mem::take(&mut self.files[number]);
        file.durable.resize(file.cached.len(), 0);
        for (sector, (durable, cached)) in file.durable.chunks_mut(SECTOR).zip(file.cached.chunks(SECTOR)).enumerate() {
            if durable == cached || file.forgotten.contains(&sector) {
                continue;
            }
            if is_whole || self.below(4) > 0 {
                durable.copy_from_slice(cached);
            } else {
                file.forgotten.insert(sector);
            }
        }
        self.files[number] = file;
    }

    fn grow(&mut self, name: FileName, length: usize) -> Outcome<()> {
        let (free, cached) = (self.free(), &mut self.file(name).cached);
        let most = cached.len().next_multiple_of(SECTOR) + free;
        cached.resize(length.clamp(cached.len(), most), 0);
        if length <= most { Ok(()) } else { Err(FileError::NoSpace) }
    }

    pub(super) fn read(&mut self, name: FileName, offset: u64, length: usize, is_direct: bool) -> Outcome<Vec<u8>> {
        let (file, start) = (self.file(name), size(offset));
        if file.bad_sector.is_some_and(|bad| start < (bad + 1) * SECTOR && bad * SECTOR < start + length) {
            return Err(FileError::BadSector);
        }
        let bytes = if is_direct { &file.durable } else { &file.cached };
        Ok(bytes[start.min(bytes.len())..(start + length).min(bytes.len())].to_vec())
    }

    /// `work` is told whether the call succeeds. A call that fails may also do nothing.
    fn call<T>(&mut self, work: impl FnOnce(&mut Self, bool) -> Outcome<T>) -> Outcome<T> {
        if self.death().is_some() {
            return Err(FileError::Other(()));
        }
        let call = self.calls;
        self.calls += 1;
        let error = match self.fault {
            Some((at, Fault::NoSpace)) if at == call => FileError::NoSpace,
            Some((at, Fault::Errors(count))) if (at..at + count).contains(&call) => FileError::Other(()),
            Some((at, _)) if at == call => FileError::Other(()),
            _ => return work(self, true),
        };
        if self.below(3) > 0 {
            drop(work(self, false));
        }
        Err(error)
    }
}

impl Files for &RefCell<Disk> {
    type Error = ();

    fn segments(&mut self) -> Outcome<Vec<SegmentId>> {
        let id = |name: &FileName| SegmentId::of_name(&alloc::format!("{name}"));
        self.borrow_mut().call(|disk, _| Ok(disk.names.keys().rev().filter_map(id).collect()))
    }

    fn length(&mut self, file: FileName) -> Outcome<u64> {
        if self.borrow().bad_inodes.contains(&file) {
            return Err(FileError::BadSector);
        }
        self.borrow_mut().call(|disk, _| Ok(disk.names.get(&file).map_or(0, |at| disk.files[*at].cached.len() as u64)))
    }

    fn free_bytes(&mut self) -> Outcome<u64> {
        self.borrow_mut().call(|disk, _| Ok(disk.free() as u64))
    }

    fn read(&mut self, file: FileName, offset: u64, length: usize) -> Outcome<Vec<u8>> {
        self.borrow_mut().call(|disk, _| disk.read(file, offset, length, false))
    }

    fn read_durable(&mut self, file: FileName, offset: u64, length: usize) -> Outcome<Vec<u8>> {
        self.borrow_mut().call(|disk, _| {
            disk.write_back(disk.names[&file], true);
            disk.replayed_bytes += length;
            disk.read(file, offset, length, true)
        })
    }

    fn forget_cache(&mut self, file: FileName) -> Outcome<()> {
        self.borrow_mut().call(|disk, _| {
            let File { cached, durable, forgotten, .. } = disk.file(file);
            for (at, (cached, durable)) in cached.iter_mut().zip(durable).enumerate() {
                if forgotten.contains(&(at / SECTOR)) {
                    *cached = *durable;
                }
            }
            forgotten.clear();
            Ok(())
        })
    }

    fn allocate(&mut self, file: FileName, length: u64) -> Outcome<()> {
        self.borrow_mut().call(|disk, _| {
            disk.names.entry(file).or_insert(disk.files.len());
            disk.files.push(File::default());
            disk.grow(file, size(length))
        })
    }

    fn write(&mut self, file: FileName, offset: u64, bytes: &[u8]) -> Outcome<()> {
        self.borrow_mut().call(|disk, is_whole| {
            let length = if is_whole { bytes.len() } else { disk.below(bytes.len() + 1) };
            let grown = disk.grow(file, size(offset) + length);
            let room = &mut disk.file(file).cached[size(offset)..];
            let length = length.min(room.len());
            room[..length].copy_from_slice(&bytes[..length]);
            grown
        })
    }

    fn has_readers(&mut self, _segment: SegmentId) -> bool {
        self.borrow().has_readers
    }

    fn truncate(&mut self, file: FileName, length: u64) -> Outcome<()> {
        self.borrow_mut().call(|disk, _| {
            disk.keep_in_snapshot(file, size(length));
            let file = disk.file(file);
            file.cached.truncate(size(length));
            file.forgotten.retain(|sector| *sector < size(length) / SECTOR);
            Ok(())
        })
    }

    fn sync(&mut self, file: FileName) -> Outcome<()> {
        self.borrow_mut().call(|disk, is_whole| {
            disk.syncs += 1;
            disk.write_back(*disk.names.get(&file).ok_or(FileError::Other(()))?, is_whole);
            Ok(())
        })
    }

    fn rename(&mut self, from: FileName, to: FileName) -> Outcome<()> {
        self.borrow_mut().call(|disk, _| {
            let file = disk.names.remove(&from).unwrap();
            disk.names.insert(to, file);
            Ok(())
        })
    }

    fn remove(&mut self, file: FileName) -> Outcome<()> {
        self.borrow_mut().call(|disk, _| {
            disk.keep_in_snapshot(file, 0);
            disk.names.remove(&file);
            Ok(())
        })
    }

    fn sync_folder(&mut self) -> Outcome<()> {
        self.borrow_mut().call(|disk, _| {
            disk.durable_names = disk.names.clone();
            Ok(())
        })
    }
}
