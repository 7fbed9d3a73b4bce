//! What a data server remembers about a catalog, so that API servers can detect a [stale](super) one, and its text format.
//!
//! A commit is identified by its blob. The blob's ID also names its *uploader*: the run of an API server, from its start to its
//! exit, that wrote the blob.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::cluster::inventory::MAX_BLOBS_AT_A_TIME;
use crate::object::BlobId;

/// How many commits are remembered for one run of an API server. One would not be enough, because concurrent commits may be
/// answered in a different order than the catalog carried them out. More than this many rarely run at once.
pub const COMMITS_PER_RUN: usize = 16;

/// What a data server and an API server tell each other about a catalog: the last commits to it, and the data servers
/// of the cluster. `lode rebuild-catalog` and `lode catalog reconcile` read both, so that they miss no data server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Memory {
    /// The blobs of the last commits, latest first.
    pub commits: Vec<BlobId>,
    pub servers: BTreeSet<ServerAddress>,
}

/// Maximum number of data servers in one [`Memory`].
pub const MAX_SERVERS_AT_A_TIME: usize = 1000;

/// The text is not a valid [`Memory`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("line {line} is neither a blob nor the address of a data server, or there are too many lines")]
pub struct ParseMemoryError {
    /// The line with the error, counting from 1.
    pub line: usize,
}

impl Memory {
    /// The text format: a line for each blob, then a line for each data server.
    #[must_use]
    pub fn to_text(&self) -> String {
        let blobs = self.commits.iter().take(MAX_BLOBS_AT_A_TIME).map(|blob| alloc::format!("{blob}\n"));
        let servers = self.servers.iter().take(MAX_SERVERS_AT_A_TIME).map(|server| alloc::format!("{server}\n"));
        blobs.chain(servers).collect()
    }

    /// Parses the text that [`to_text`](Self::to_text) returns.
    ///
    /// # Errors
    /// If a line is invalid, or if there are too many lines.
    pub fn from_text(text: &[u8]) -> Result<Self, ParseMemoryError> {
        let text = str::from_utf8(text).map_err(|_| ParseMemoryError { line: 1 })?;
        let mut memory = Self::default();
        for (line, number) in text.lines().zip(1..) {
            let error = ParseMemoryError { line: number };
            // A line cannot be both: an address has a colon or begins with `disk-`, and a blob ID does neither.
            if let Ok(blob) = line.parse() {
                if memory.commits.len() >= MAX_BLOBS_AT_A_TIME {
                    return Err(error);
                }
                memory.commits.push(blob);
            } else {
                let server = line.parse().map_err(|_| error)?;
                if memory.servers.len() >= MAX_SERVERS_AT_A_TIME {
                    return Err(error);
                }
                memory.servers.insert(server);
            }
        }
        Ok(memory)
    }
}

/// Returns the commits that a data server remembers after it is `told` of new ones, newest first.
///
/// The new commits replace the `known` commits of the same runs of API servers. If there are too many, the runs that it has not
/// heard from for the longest time are dropped.
#[must_use]
pub fn remember(known: &[BlobId], told: &[BlobId]) -> Vec<BlobId> {
    let runs: BTreeSet<Incarnation> = told.iter().map(|blob| blob.uploader()).collect();
    let of_other_runs = known.iter().filter(|blob| !runs.contains(&blob.uploader()));
    told.iter().chain(of_other_runs).copied().take(MAX_BLOBS_AT_A_TIME).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn blob(run: u64, number: u64) -> BlobId {
        alloc::format!("{run:016x}-{number:016x}").parse().unwrap()
    }

    #[test]
    fn what_is_told_is_read_back() {
        let servers = ["10.0.0.1:7501", "[::1]:7501"].map(|server| server.parse().unwrap()).into();
        let memory = Memory { commits: alloc::vec![blob(2, 1), blob(1, 1)], servers };
        assert_eq!(Memory::from_text(memory.to_text().as_bytes()), Ok(memory));
        assert_eq!(Memory::from_text(b""), Ok(Memory::default()));
        let invalid_response = b"0000000000000001-0000000000000001\nnobody\n";
        assert_eq!(Memory::from_text(invalid_response), Err(ParseMemoryError { line: 2 }));
    }

    #[test]
    fn the_commits_of_a_run_replace_its_earlier_ones_and_leave_those_of_other_runs() {
        let known = [blob(1, 5), blob(1, 4), blob(2, 9)];
        assert_eq!(remember(&known, &[blob(1, 7)]), [blob(1, 7), blob(2, 9)]);
        assert_eq!(remember(&known, &[]), known);
        let many: Vec<_> = (0..2000).map(|run| blob(run + 10, 0)).collect();
        let remembered = remember(&many, &[blob(1, 1)]);
        assert_eq!((remembered.len(), remembered[0]), (MAX_BLOBS_AT_A_TIME, blob(1, 1)));
    }
}
