//! The end of the journal during a commit of the writer. `vfs.rs` uses it to save work in the kernel.
//!
//! SQLite writes each page with two system calls. Here the pages wait until SQLite syncs or reads the journal, which it does
//! before anybody else can see the transaction. And SQLite as it is built here syncs with `fsync`, which also stores the time of
//! the last change. `fdatasync` stores the data and the length, and saves a request to the device.

use std::cell::RefCell;
use std::ffi::c_int;
use std::fs::File;
use std::path::Path;

use rusqlite::ffi::{SQLITE_IOERR_FSYNC, SQLITE_OK};

use super::place::with_suffix;

/// SQLite's own layer takes no more in one write.
const MOST_BYTES: usize = (128 << 10) - 1;

thread_local! {
    static COMMITTING: RefCell<Option<Tail>> = const { RefCell::new(None) };
}

/// What is not yet written. The methods return SQLite's codes, and `write` takes data and its offset.
#[derive(Debug, Default)]
pub(super) struct Tail {
    /// SQLite has no locks on the journal, so closing this releases none.
    journal: Option<File>,
    has_synced: bool,
    offset: i64,
    bytes: Vec<u8>,
}

impl Tail {
    /// The catalog at `path` must be open already, and must stay open.
    pub(super) fn open(path: &Path) -> Self {
        let open = || File::options().write(true).open(with_suffix(path, "-wal")).ok();
        Self { journal: cfg!(target_os = "linux").then(open).flatten(), ..Self::default() }
    }

    /// Runs `commit`, which must commit one transaction of this catalog with a sync.
    pub(super) fn during<E>(&mut self, commit: impl FnOnce() -> Result<(), E>) -> Result<(), E> {
        COMMITTING.set(Some(std::mem::take(self)));
        let done = commit();
        *self = COMMITTING.take().unwrap_or_default();
        assert!(done.is_err() || self.bytes.is_empty(), "a commit syncs after its last write");
        // After a failure, another process may have written to this place.
        self.bytes.clear();
        done
    }

    /// Runs `work` if this thread is within [`Tail::during`].
    pub(super) fn here(work: impl FnOnce(&mut Self) -> c_int) -> Option<c_int> {
        // A thread that is ending may still close a catalog.
        COMMITTING.try_with(|tail| tail.borrow_mut().as_mut().map(work)).ok().flatten()
    }

    pub(super) fn add(&mut self, data: &[u8], offset: i64, write: impl FnOnce(&[u8], i64) -> c_int) -> c_int {
        let follows = usize::try_from(offset - self.offset) == Ok(self.bytes.len());
        if !follows || self.bytes.len() + data.len() > MOST_BYTES {
            match self.flush(write) {
                SQLITE_OK => self.offset = offset,
                code => return code,
            }
        }
        self.bytes.extend_from_slice(data);
        SQLITE_OK
    }

    pub(super) fn flush(&mut self, write: impl FnOnce(&[u8], i64) -> c_int) -> c_int {
        let code = if self.bytes.is_empty() { SQLITE_OK } else { write(&self.bytes, self.offset) };
        self.bytes.clear();
        code
    }

    /// Syncs what was flushed. `own_sync` is SQLite's, whose first call also syncs the folder.
    pub(super) fn sync(&mut self, own_sync: impl FnOnce() -> c_int) -> c_int {
        let Some(journal) = self.journal.as_ref().filter(|_| self.has_synced) else {
            let code = own_sync();
            self.has_synced = code == SQLITE_OK;
            return code;
        };
        if journal.sync_data().is_ok() {
            return SQLITE_OK;
        }
        // Linux reports the failure to each descriptor. A later checkpoint would take it for its own.
        own_sync();
        SQLITE_IOERR_FSYNC
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn write_to(file: &mut Vec<u8>) -> impl FnOnce(&[u8], i64) -> c_int {
        |data, offset| {
            assert!(data.len() <= MOST_BYTES);
            let start = usize::try_from(offset).unwrap();
            file.extend(vec![0; (start + data.len()).saturating_sub(file.len())]);
            file[start..][..data.len()].copy_from_slice(data);
            SQLITE_OK
        }
    }

    proptest! {
        #[test]
        fn the_file_is_the_same_as_after_single_writes(
            writes in prop::collection::vec((prop::option::weighted(0.2, 0..3_i64), 1..u16::MAX, 1..9_u8), 1..12),
        ) {
            let (mut tail, mut found, mut expected, mut offset) = (Tail::default(), Vec::new(), Vec::new(), 0);
            for (jump, bytes, value) in writes {
                let data = vec![value; bytes.into()];
                offset = jump.unwrap_or(offset);
                write_to(&mut expected)(&data, offset);
                tail.add(&data, offset, write_to(&mut found));
                if value == 1 {
                    tail.flush(write_to(&mut found));
                }
                offset += i64::from(bytes);
            }
            tail.flush(write_to(&mut found));
            prop_assert!(found == expected);
        }
    }

    #[test]
    fn what_a_failed_commit_leaves_is_never_written() {
        let (mut tail, mut file) = (Tail::default(), Vec::new());
        let failed = tail.during(|| Err(Tail::here(|tail| tail.add(b"lost", 0, write_to(&mut file)))));
        tail.flush(write_to(&mut file));
        assert_eq!((failed, file), (Err(Some(SQLITE_OK)), vec![]));
    }
}
