//! Copies of a blob: how many to make, when enough of them are durable, and which one to read.
//!
//! [`QuorumWrite`] tracks the copies of one upload and decides when the upload succeeds. [`CopyRead`] goes from copy to
//! copy until the body is complete. Both can be used on their own: they know nothing of requests, networks and time.

mod read;
mod write;

pub use read::{CopyRead, NextRead};
pub use write::{Durable, NextWrite, QuorumWrite};

/// Maximum number of copies.
pub const MAX_COPIES: usize = 16;

/// The default number of copies. A store with at least this many disks keeps its write quorum when some of them fail.
pub(crate) const USUAL_COPIES: usize = 3;

/// How many copies of each blob to make.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Copies {
    /// This many, or one on each server if there are fewer servers. A cluster of any size can start with this. Once it has
    /// three servers, a write needs the same quorum however many of them are missing.
    UpTo(usize),
    /// Exactly this many. If there are not enough servers for a write quorum, nothing is stored.
    Exactly(usize),
}

impl Copies {
    /// Exactly this many copies, however many servers there are.
    ///
    /// # Errors
    /// If `copies` is zero or more than [`MAX_COPIES`].
    pub const fn exactly(copies: usize) -> Result<Self, CopiesError> {
        if copies == 0 || copies > MAX_COPIES { Err(CopiesError { copies }) } else { Ok(Self::Exactly(copies)) }
    }

    /// The number of copies if there are enough servers.
    #[must_use]
    pub const fn most(self) -> usize {
        match self {
            Self::UpTo(copies) | Self::Exactly(copies) => copies,
        }
    }

    /// Another number, with the same rule for too few servers.
    #[must_use]
    pub const fn with_number(self, copies: usize) -> Self {
        match self {
            Self::UpTo(_) => Self::UpTo(copies),
            Self::Exactly(_) => Self::Exactly(copies),
        }
    }

    /// The number of copies if this many servers accept objects.
    #[must_use]
    pub fn among(self, servers: usize) -> usize {
        match self {
            Self::UpTo(copies) => copies.min(servers).max(1),
            Self::Exactly(copies) => copies,
        }
    }
}

impl Default for Copies {
    /// Three copies, if there are that many servers.
    fn default() -> Self {
        Self::UpTo(USUAL_COPIES)
    }
}

/// How many copies must be durable before a write succeeds: more than half, so that any two quorums share a server.
pub(crate) const fn quorum_of(copies: usize) -> usize {
    copies / 2 + 1
}

/// The number of copies is zero or more than [`MAX_COPIES`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the number of copies cannot be {copies}: use 1 to {MAX_COPIES}")]
pub struct CopiesError {
    copies: usize,
}

/// How much work a server may get. Servers are chosen in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Trust {
    /// Any work.
    Healthy,
    /// Only work that no healthy server can do.
    Doubted,
    /// No work.
    Sick,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_cluster_has_fewer_copies_only_if_nobody_has_said_how_many() {
        assert_eq!([0, 1, 2, 3, 4].map(|servers| Copies::default().among(servers)), [1, 1, 2, 3, 3]);
        assert_eq!([0, 1, 5].map(|servers| Copies::Exactly(3).among(servers)), [3, 3, 3]);
        assert_eq!(Copies::exactly(0), Err(CopiesError { copies: 0 }));
        assert_eq!(Copies::exactly(17), Err(CopiesError { copies: 17 }));
        assert_eq!(Copies::exactly(16), Ok(Copies::Exactly(16)));
    }

    #[test]
    fn two_quorums_share_a_server() {
        for copies in 1..=MAX_COPIES {
            assert!(2 * quorum_of(copies) > copies && quorum_of(copies) <= copies, "{copies}");
        }
    }
}
