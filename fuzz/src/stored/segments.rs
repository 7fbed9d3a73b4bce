//! The files of packed blobs, as a damaged disk may return them.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use lode_core::base::time::{Instant, WallTime};
use lode_core::data_server::segments::{Change, FileError, FileName, Files, Index, Limits, Log, NewBlob, SegmentId};
use lode_core::object::BlobId;

type Outcome<T> = Result<T, FileError<()>>;

#[derive(Default)]
struct Folder(RefCell<BTreeMap<FileName, Vec<u8>>>);

/// Each line is a command, a number and some bytes. `p` stores the bytes as a blob, `d` deletes one, `w` writes them over
/// a segment, `i` adds them to the checkpoint as a frame with a correct checksum, and `r` restarts. All else compacts.
/// `P` stores a long blob, and `l` labels one. No blob may ever be read with bytes that were not stored for it.
pub fn segments(data: &[u8]) {
    let (folder, index) = (Folder::default(), RefCell::new(Index::default()));
    let open = |secret| Log::open(&folder, &index, Limits::of_disk(0), secret).expect("damage does not stop a start");
    let (mut log, mut stored, mut files) = (open(0), Vec::new(), &folder);
    for (step, line) in (1..64).zip(data.split(|byte| *byte == b'\n')) {
        let [command, number, bytes @ ..] = &line[..line.len().min(4096)] else { continue };
        let blob = BlobId::from_bytes(u128::from(number % 8).to_be_bytes());
        match command {
            b'l' => drop(log.label(blob, "7 1000".parse().expect("it is a label"))),
            b'p' | b'P' => {
                let payload = [bytes, &vec![0; if *command == b'P' { 70_000 } else { 0 }]].concat();
                stored.push((blob, payload.clone()));
                let new = NewBlob { payload, label: None, written: WallTime::EPOCH, leave_bytes: 0 };
                log.commit(&[Change { blob, new: Some(new) }]);
            }
            b'd' => drop(log.commit(&[Change { blob, new: None }])),
            b'w' => {
                if let Some(segment) = files.segments().expect("no call fails").first() {
                    files.write(segment.file(), (*number).into(), bytes).expect("no call fails");
                }
            }
            b'i' => {
                let frame = [&bytes.len().to_le_bytes()[..4], &(!crc32c::crc32c(bytes)).to_le_bytes(), bytes].concat();
                folder.with(FileName::Checkpoint, |file| file.extend(frame)).expect("no call fails");
            }
            b'r' => log = open(step),
            _ => drop(log.maintain(Instant::START + Duration::from_secs(5 * step), 0)),
        }
        for place in index.borrow().after(None) {
            let record = files.read(place.segment.file(), place.offset, place.length).expect("no call fails");
            assert!(place.verify(&record).is_none_or(|found| stored.contains(&(place.blob, found.payload.to_vec()))));
        }
    }
}

impl Folder {
    fn with<T>(&self, file: FileName, work: impl FnOnce(&mut Vec<u8>) -> T) -> Outcome<T> {
        Ok(work(self.0.borrow_mut().entry(file).or_default()))
    }
}

fn size(bytes: u64) -> usize {
    bytes.try_into().expect("the files are short")
}

impl Files for &Folder {
    type Error = ();

    fn segments(&mut self) -> Outcome<Vec<SegmentId>> {
        Ok(self.0.borrow().keys().filter_map(|name| SegmentId::of_name(&name.to_string())).collect())
    }

    fn length(&mut self, file: FileName) -> Outcome<u64> {
        self.with(file, |bytes| bytes.len() as u64)
    }

    fn free_bytes(&mut self) -> Outcome<u64> {
        Ok(1 << 30)
    }

    fn read(&mut self, file: FileName, offset: u64, length: usize) -> Outcome<Vec<u8>> {
        self.with(file, |bytes| bytes[size(offset).min(bytes.len())..(size(offset) + length).min(bytes.len())].to_vec())
    }

    fn read_durable(&mut self, file: FileName, offset: u64, length: usize) -> Outcome<Vec<u8>> {
        self.read(file, offset, length)
    }

    fn allocate(&mut self, file: FileName, _length: u64) -> Outcome<()> {
        self.with(file, |_| ())
    }

    fn write(&mut self, file: FileName, offset: u64, new: &[u8]) -> Outcome<()> {
        self.with(file, |bytes| {
            bytes.resize(bytes.len().max(size(offset) + new.len()), 0);
            bytes[size(offset)..][..new.len()].copy_from_slice(new);
        })
    }

    fn truncate(&mut self, file: FileName, length: u64) -> Outcome<()> {
        self.with(file, |bytes| bytes.truncate(size(length)))
    }

    fn sync(&mut self, _file: FileName) -> Outcome<()> {
        Ok(())
    }

    fn rename(&mut self, from: FileName, to: FileName) -> Outcome<()> {
        let moved = self.with(from, std::mem::take)?;
        self.with(to, |bytes| *bytes = moved)
    }

    fn remove(&mut self, file: FileName) -> Outcome<()> {
        self.0.borrow_mut().remove(&file);
        Ok(())
    }

    fn sync_folder(&mut self) -> Outcome<()> {
        Ok(())
    }
}
