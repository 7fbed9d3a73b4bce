//! The names of the files in a site, and the two small records among them.
//!
//! ```text
//! ballot                    the latest epoch that this site has heard of
//! SERIES-COPY.db            a copy's database file, in SQLite's format
//! SERIES-COPY.journal       its write-ahead log, in SQLite's format
//! SERIES-COPY.position      ties the two together
//! catalog-reserve           only reserves space, beside a copy
//! socket                    exists while a server runs
//! ```
//!
//! The files of a copy do not have the names that SQLite expects. A program that opened one would change only that copy.

use std::fmt;
use std::io;
use std::str::FromStr;
use std::sync::Arc;

use lode_core::catalog::mirror::{Ballot, CopyId, SLOT_FILE_BYTES, SlotFile};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::storage::{Directory, StoredFile};

pub(super) const BALLOT: &str = "ballot";

/// A random number that the ballots and copies of one mirror share. A catalog that is mirrored anew, after a rebuild for example,
/// begins another series. So nothing that a returning disk has kept of the old one counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Series(pub u64);

impl fmt::Display for Series {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl FromStr for Series {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        u64::from_str_radix(text, 16).map(Self)
    }
}

/// The content of the file [`BALLOT`].
#[derive(Serialize, Deserialize)]
pub(super) struct StoredBallot {
    pub(super) series: Series,
    pub(super) ballot: Ballot,
}

/// The names of a copy's files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct CopyName {
    pub(super) series: Series,
    pub(super) id: CopyId,
}

impl CopyName {
    /// The copy that a file belongs to.
    pub(super) fn from_file_name(name: &str) -> Option<Self> {
        let (series, id) = name.split_once('.')?.0.split_once('-')?;
        let copy = Self { series: series.parse().ok()?, id: id.parse().ok()? };
        copy.files().iter().any(|own| own == name).then_some(copy)
    }

    pub(super) fn database(self) -> String {
        format!("{}-{}.db", self.series, self.id)
    }

    pub(super) fn journal(self) -> String {
        format!("{}-{}.journal", self.series, self.id)
    }

    pub(super) fn position(self) -> String {
        format!("{}-{}.position", self.series, self.id)
    }

    pub(super) fn files(self) -> [String; 3] {
        [self.position(), self.database(), self.journal()]
    }
}

/// A [`SlotFile`] in a site. After an error, open it again.
pub(super) struct RecordFile {
    file: Arc<dyn StoredFile>,
    slots: SlotFile,
}

impl RecordFile {
    /// Also returns the record, unless the file is damaged or has none yet.
    pub(super) fn open<T: DeserializeOwned>(directory: &dyn Directory, name: &str) -> io::Result<(Self, Option<T>)> {
        let file = directory.open(name)?;
        // After a failed sync, the cache may hold what the disk does not.
        file.evict(0, SLOT_FILE_BYTES as u64);
        let mut content = vec![0; SLOT_FILE_BYTES];
        file.read(&mut content, 0)?;
        let (slots, record) = SlotFile::read(&content).unzip();
        Ok((Self { file, slots: slots.unwrap_or_default() }, record))
    }

    /// Takes all the space that the file will need. The caller syncs the directory.
    pub(super) fn create(directory: &dyn Directory, name: &str) -> io::Result<Self> {
        let file = directory.create(name)?;
        file.write(&vec![0; SLOT_FILE_BYTES], 0)?;
        Ok(Self { file, slots: SlotFile::default() })
    }

    /// Replaces the record durably.
    pub(super) fn store(&mut self, record: &impl Serialize) -> io::Result<()> {
        let write = self.slots.write(record).ok_or_else(|| io::Error::other("the store has too many disks"))?;
        for offset in write.offsets {
            self.file.write(&write.bytes, offset)?;
            self.file.sync()?;
        }
        Ok(())
    }
}

/// Creates the directory and its ballot file if they are missing, and opens that file.
pub(super) fn open_ballot(directory: &dyn Directory) -> io::Result<RecordFile> {
    directory.prepare()?;
    let file = match RecordFile::open::<StoredBallot>(directory, BALLOT) {
        Ok((file, Some(_))) => file,
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Ok((_, None)) | Err(_) => RecordFile::create(directory, BALLOT)?,
    };
    directory.sync()?;
    Ok(file)
}
