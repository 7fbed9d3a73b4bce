//! The files of a volume in memory, for tests and fuzzing.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::driver::{EntryKind, FileError, FileFacts, Files, OpenFile};

/// For each disk, the content of each path. A directory exists if it holds a file.
#[derive(Debug, Clone, Default)]
pub struct MemoryFiles(pub Vec<BTreeMap<String, Vec<u8>>>);

/// `None` is a directory.
struct MemoryFile(Option<Vec<u8>>);

impl MemoryFiles {
    /// The paths below a directory, without that directory.
    fn below<'a>(&'a self, disk: usize, directory: &'a str) -> impl Iterator<Item = &'a str> {
        let paths = self.0.get(disk).into_iter().flat_map(|files| files.keys());
        paths.filter_map(move |path| path.strip_prefix(directory))
    }
}

impl Files for MemoryFiles {
    fn list(&self, disk: usize, directory: &str, visit: &mut dyn FnMut(&[u8], EntryKind)) -> Result<(), FileError> {
        let mut seen = BTreeSet::new();
        for path in self.below(disk, directory) {
            let name = path.split('/').next().unwrap_or(path);
            if seen.insert(name) {
                visit(name.as_bytes(), if name == path { EntryKind::File } else { EntryKind::Directory });
            }
        }
        if seen.is_empty() { Err(FileError::Missing) } else { Ok(()) }
    }

    fn open(&self, disk: usize, path: &str) -> Result<Box<dyn OpenFile>, FileError> {
        if let Some(content) = self.0.get(disk).and_then(|files| files.get(path)) {
            return Ok(Box::new(MemoryFile(Some(content.clone()))));
        }
        let directory = format!("{}/", path.trim_end_matches('/'));
        let exists = path.is_empty() || self.below(disk, &directory).next().is_some();
        if exists { Ok(Box::new(MemoryFile(None))) } else { Err(FileError::Missing) }
    }
}

impl OpenFile for MemoryFile {
    fn facts(&self) -> FileFacts {
        let size_bytes = self.0.as_ref().map_or(0, |content| content.len() as u64);
        FileFacts { size_bytes, modified_nanos: 0, changed_nanos: 0, is_directory: self.0.is_none() }
    }

    fn read_at(&self, offset: u64, into: &mut [u8]) -> Result<(), FileError> {
        let rest = usize::try_from(offset).ok().and_then(|offset| self.0.as_ref()?.get(offset..));
        let bytes = rest.and_then(|rest| rest.get(..into.len()));
        into.copy_from_slice(bytes.ok_or_else(|| FileError::Failed("a file is too short".into()))?);
        Ok(())
    }
}
