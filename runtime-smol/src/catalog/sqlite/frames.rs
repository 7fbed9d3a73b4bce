//! Pairs each page that SQLite writes to the journal with the head of its frame. The [seal](super::seal) of the page needs the page
//! number that is in the head.
//!
//! SQLite appends a frame by writing the page first, and then the head. A large transaction may also overwrite the page of one of
//! its earlier frames, and then no head follows. So a page waits until the next access to the journal shows which it was. A commit
//! always ends with a new frame, so no page of a committed transaction is left waiting.
//!
//! After a rollback, a waiting page is dropped when SQLite releases its write lock. With `locking_mode = exclusive` that never happens,
//! so such a connection must make only small transactions.
//!
//! We must not write the page with a guessed number and correct it afterwards: every seal fits the checksum in the head, so a crash
//! in between would commit the wrong one.

use super::journal::FRAME_HEAD_BYTES;
use super::seal::Page;

const HEAD_BYTES: i64 = FRAME_HEAD_BYTES.cast_signed();

/// A page of the journal, and where it belongs.
pub(super) struct FramePage {
    pub(super) page: Page,
    pub(super) offset: i64,
}

impl FramePage {
    pub(super) const fn head_offset(&self) -> i64 {
        self.offset - HEAD_BYTES
    }
}

/// What the head of a frame says about its page.
#[derive(Clone, Copy)]
pub(super) struct Head {
    pub(super) number: u32,
    pub(super) page_offset: i64,
}

impl Head {
    /// `None` if a write of this data is not that of a head.
    pub(super) fn from_write(data: &[u8], offset: i64) -> Option<Self> {
        let number = data.first_chunk().filter(|_| data.len() as u64 == FRAME_HEAD_BYTES)?;
        Some(Self { number: u32::from_be_bytes(*number), page_offset: offset + HEAD_BYTES })
    }
}

/// The half of a frame that a connection has last written.
#[derive(Default)]
pub(super) struct HalfFrame {
    /// It is not in the journal yet.
    pub(super) page: Option<FramePage>,
    /// It is in the journal, and has come without its page. Before version 3.55, SQLite wrote the head first.
    pub(super) head: Option<Head>,
}
