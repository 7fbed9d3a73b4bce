//! The temporary file in which a recovery sorts its findings, because they may not fit into memory.
//!
//! The [driver](super::Driver::keep) stores lines under names, and returns them in the order of the names. A name has the form
//! `SECTION GROUP\0REST`. A step reads one section, a group at a time, and `REST` orders the lines within a group.
//!
//! | section     | one group for each  | its lines                                                               |
//! |-------------|---------------------|-------------------------------------------------------------------------|
//! | `log`       | batch of the log    | the data servers that hold it                                           |
//! | `waiting`   | entry about a write | the entry, until it is known whether the write was abandoned            |
//! | `blob`      | blob                | [clues](Clue)                                                           |
//! | `key`       | object key          | the clues of each blob as one line, and log entries about its versions  |
//! | `moved`     | blob that has moved | its clues as one line                                                   |
//! | `upload`    | multipart upload    | log entries                                                             |
//! | `parts`     | multipart upload    | its [parts in doubt](super::parts), and the versions that refer to it   |
//! | `sharing`   | subject of the log  | log entries about a [shared blob](super::sharing)                       |
//! | `shared`    | shared blob         | the entry that counts for each of its manifests                         |
//! | `returned`  | shared blob         | an empty line, if the catalog has it as a kept version                  |
//! | `unshared`  | manifest            | the version whose blob the catalog must share again                     |
//! | `exchanged` | manifest            | the version that must get it in place of another manifest               |

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::clue::Clue;
use super::{Io, PAGE, RecoveryError};
use crate::catalog::changes::Entry;
use crate::object::BlobId;

/// How many lines a lookup reads at a time. Most blobs have fewer clues.
const LOOKUP_PAGE: usize = 32;

pub(super) struct NamedLine {
    pub(super) name: String,
    pub(super) line: String,
}

pub(super) struct Group {
    /// Without the name of the section.
    pub(super) name: String,
    pub(super) lines: Vec<String>,
}

impl<'a> Io<'a> {
    /// Stores a line. It replaces any other line of this name.
    pub(super) fn put_line(self, name: &str, line: &str) -> Result<(), RecoveryError> {
        self.driver.keep(name, line).map_err(RecoveryError::Sorting)
    }

    /// Stores a clue with the others about this blob. They are read in the order of their names.
    pub(super) fn put_clue(self, blob: BlobId, name: &str, clue: &Clue) -> Result<(), RecoveryError> {
        self.put_line(&format!("blob {blob}\0{name}"), &clue.to_line())
    }

    pub(super) fn groups(self, section: &str) -> Groups<'a> {
        let prefix = format!("{section} ");
        Groups { io: self, after: prefix.clone(), prefix, read_ahead: Vec::new() }
    }

    /// The lines whose names begin with `prefix`. The names are returned without it.
    pub(super) fn lines_with_prefix(self, prefix: &str) -> Result<Vec<NamedLine>, RecoveryError> {
        let mut found: Vec<NamedLine> = Vec::new();
        loop {
            let last_name = found.last().map_or("", |last| &last.name);
            let page = self.lines_after(&format!("{prefix}{last_name}"), LOOKUP_PAGE)?;
            let is_last_page = page.len() < LOOKUP_PAGE;
            for NamedLine { name, line } in page {
                let Some(rest) = name.strip_prefix(prefix) else { return Ok(found) };
                found.push(NamedLine { name: rest.into(), line });
            }
            if is_last_page {
                return Ok(found);
            }
        }
    }

    fn lines_after(self, name: &str, limit: usize) -> Result<Vec<NamedLine>, RecoveryError> {
        let page = self.driver.kept(name, limit).map_err(RecoveryError::Sorting)?;
        Ok(page.into_iter().map(|(name, line)| NamedLine { name, line }).collect())
    }
}

/// Reads one section, a group at a time.
pub(super) struct Groups<'a> {
    io: Io<'a>,
    prefix: String,
    /// The name of the last line that the driver has returned.
    after: String,
    /// In reverse order, so that the next line can be popped.
    read_ahead: Vec<NamedLine>,
}

impl Groups<'_> {
    pub(super) fn next(&mut self) -> Result<Option<Group>, RecoveryError> {
        let mut group: Option<Group> = None;
        loop {
            if self.read_ahead.is_empty() {
                self.read_page()?;
            }
            let Some(next) = self.read_ahead.last() else { return Ok(group) };
            let Some(in_section) = next.name.strip_prefix(&self.prefix) else { return Ok(group) };
            let name = in_section.split_once('\0').map_or(in_section, |(name, _)| name);
            let current = group.get_or_insert_with(|| Group { name: name.into(), lines: Vec::new() });
            if current.name != name {
                return Ok(group);
            }
            if let Some(next) = self.read_ahead.pop() {
                current.lines.push(next.line);
            }
        }
    }

    /// For a section of log entries: the last entry of each of the next groups, up to a page. Empty at the end of the section.
    pub(super) fn next_latest_entries(&mut self) -> Result<Vec<Entry>, RecoveryError> {
        let mut entries = Vec::new();
        while entries.len() < PAGE
            && let Some(group) = self.next()?
        {
            let latest = group.lines.last().and_then(|line| line.parse().ok());
            entries.push(latest.ok_or_else(corrupt_sort_file)?);
        }
        Ok(entries)
    }

    fn read_page(&mut self) -> Result<(), RecoveryError> {
        self.read_ahead = self.io.lines_after(&self.after, PAGE)?;
        if let Some(last) = self.read_ahead.last() {
            self.after.clone_from(&last.name);
        }
        self.read_ahead.reverse();
        Ok(())
    }
}

pub(super) fn corrupt_sort_file() -> RecoveryError {
    RecoveryError::Sorting("it has not returned what was written to it".into())
}
