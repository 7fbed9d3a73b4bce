//! Detects with one short read whether the catalog was written to.
//!
//! All processes that use the catalog share a file next to it with the suffix `-shm`. It starts with a header that
//! SQLite rewrites for each transaction, after syncing the transaction and before acknowledging it. The header contains
//! a counter of transactions (<https://sqlite.org/walformat.html>, "The WAL-Index Header"). SQLite itself checks this
//! header at the start of each read, but takes and releases three locks for it.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::Arc;

use super::mirror;
use super::place::{kept_open, with_suffix};

/// Length of the header. The file contains two copies of it, which differ while SQLite is writing them.
const HEADER_BYTES: usize = 48;

/// The format version at the start of the header, in native byte order.
const FORMAT: [u8; 4] = 3_007_000_u32.to_ne_bytes();

/// Offset of the byte that says whether the header is initialized.
const IS_INITIALIZED: usize = 12;

/// Access to the header.
#[derive(Debug)]
pub(super) struct Changes {
    /// The `-shm` file is [kept open](kept_open) until it is removed. Otherwise SQLite would lose its locks, and another
    /// process could write what a connection here is reading. The index of a mirror has no such locks.
    shared: Arc<File>,
}

/// The state of the catalog between two transactions. As long as it is equal, all reads return the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Moment([u8; HEADER_BYTES]);

impl Changes {
    /// Watches the catalog at `path`, which must be open already and must stay open.
    pub(super) fn watch(path: &Path) -> io::Result<Self> {
        let shared = match mirror::at(path) {
            Some(mirror) => Arc::new(mirror.index_file()?),
            None => kept_open(&with_suffix(path, "-shm"))?,
        };
        Ok(Self { shared })
    }

    /// The current state. `None` while a transaction is being completed, or if the header has an unknown format.
    pub(super) fn now(&self) -> Option<Moment> {
        let mut both = [[0; HEADER_BYTES]; 2];
        self.shared.read_exact_at(both.as_flattened_mut(), 0).ok()?;
        let [first, second] = both;
        let is_known = first.starts_with(&FORMAT) && first[IS_INITIALIZED] == 1;
        (is_known && first == second).then_some(Moment(first))
    }
}
