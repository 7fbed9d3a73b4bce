//! Walks through a bucket on one disk, in the order of its object keys.
//!
//! That is not the order of a sorted tree: `a.b` comes between `a` and `a/b`. And the walk goes on below a key's directory, which
//! MinIO's own listings do not.

use alloc::boxed::Box;
use alloc::collections::{BTreeSet, VecDeque};
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use alloc::{format, vec};

use super::driver::{EntryKind, FileError, Files};
use super::layout::Format;
use super::place::{BucketPlace, FOLDER_SUFFIX};
use super::vote::Sighting;
use super::{data_directory, xl_meta};

const SPECIAL_FILE: &str = "it is a symbolic link or a special file. Links are not followed";
const INVALID_NAME: &str = "its name is not UTF-8. Rename it";
const STRAY_FILE: &str = "it is a file that MinIO has not written, and did not serve";
const LEGACY_FILE: &str =
    "it belongs to an object in MinIO's format from before mid-2020. Import that from the running MinIO";

pub(super) struct Walker {
    place: BucketPlace,
    disk: usize,
    /// Only greater keys are returned.
    after: String,
    /// A directory with more entries is read several times, so that the memory stays bounded.
    max_names: usize,
    /// The directories that are being read, the outermost first.
    levels: Vec<Level>,
}

pub(super) enum Step {
    Key {
        key: String,
        sighting: Sighting,
    },
    /// This disk may have any keys with this prefix.
    UnreadableDirectory {
        prefix: String,
        cause: String,
    },
}

struct Level {
    /// The directory, relative to the bucket. It is empty or ends with a slash.
    prefix: String,
    /// The next entries, sorted.
    entries: VecDeque<Entry>,
    /// The greatest key that was read so far.
    read_until: Option<Box<str>>,
    has_more: bool,
    /// The subdirectories that are still to be walked, each with its slash.
    descents: BTreeSet<String>,
}

struct Entry {
    /// The last component of the key that the entry may stand for.
    key: Box<str>,
    /// `None` if the name is not UTF-8.
    kind: Option<EntryKind>,
}

impl Step {
    pub(super) fn key(&self) -> &str {
        match self {
            Self::Key { key, .. } | Self::UnreadableDirectory { prefix: key, .. } => key,
        }
    }
}

impl Level {
    const fn new(prefix: String) -> Self {
        Self { prefix, entries: VecDeque::new(), read_until: None, has_more: true, descents: BTreeSet::new() }
    }
}

impl Entry {
    fn new(format: Format, name: &[u8], kind: EntryKind) -> Self {
        let Ok(name) = str::from_utf8(name) else {
            return Self { key: name.escape_ascii().to_string().into(), kind: None };
        };
        let key = match name.strip_suffix(FOLDER_SUFFIX) {
            _ if kind != EntryKind::Directory => name.into(),
            _ if format != Format::Erasure => format!("{name}/").into(),
            Some(folder) if !folder.is_empty() => format!("{folder}/").into(),
            Some(_) | None => name.into(),
        };
        Self { key, kind: Some(kind) }
    }
}

impl Walker {
    /// Walks the keys below `folder`, which is empty or ends with a slash.
    pub(super) fn new(place: BucketPlace, disk: usize, folder: &str, after: &str, max_names: usize) -> Self {
        Self { place, disk, after: after.into(), max_names, levels: vec![Level::new(folder.into())] }
    }

    pub(super) fn next(&mut self, files: &dyn Files) -> Option<Step> {
        loop {
            let mut level = self.levels.pop()?;
            if level.entries.is_empty() && level.has_more {
                match self.read_entries(files, &mut level) {
                    Ok(()) => {}
                    Err(FileError::Missing) => continue,
                    Err(error) => return Some(Step::UnreadableDirectory { prefix: level.prefix, cause: error.into() }),
                }
            }
            let is_before_next_entry =
                |descent: &String| level.entries.front().is_none_or(|entry| **descent < *entry.key);
            if level.descents.first().is_some_and(is_before_next_entry) {
                let prefix = format!("{}{}", level.prefix, level.descents.pop_first()?);
                self.levels.push(level);
                if prefix > self.after || self.after.starts_with(&prefix) {
                    self.levels.push(Level::new(prefix));
                }
                continue;
            }
            let Some(entry) = level.entries.pop_front() else { continue };
            let key = format!("{}{}", level.prefix, entry.key);
            let sighting = self.visit(files, &mut level, &entry, &key);
            self.levels.push(level);
            if sighting != Sighting::Absent && key > self.after {
                return Some(Step::Key { key, sighting });
            }
        }
    }

    /// Reads the directory, and keeps the smallest entries that are still to be visited.
    fn read_entries(&self, files: &dyn Files, level: &mut Level) -> Result<(), FileError> {
        let after = self.after.strip_prefix(&level.prefix).unwrap_or_default();
        let mut entries = Vec::new();
        let mut ceiling: Option<Box<str>> = None;
        files.list(self.disk, &format!("{}{}", self.place.root, level.prefix), &mut |name, kind| {
            let entry = Entry::new(self.place.format, name, kind);
            let is_read = level.read_until.as_ref().is_some_and(|until| entry.key <= *until);
            // A smaller name may still lead to greater keys: those of the directory `a` come after `a.b`.
            let is_passed = *entry.key <= *after && !after.starts_with(entry.key.trim_end_matches('/'));
            if is_read || is_passed || ceiling.as_ref().is_some_and(|ceiling| entry.key > *ceiling) {
                return;
            }
            entries.push(entry);
            if entries.len() > self.max_names + self.max_names / 4 {
                let (_, last, _) =
                    entries.select_nth_unstable_by(self.max_names - 1, |one, other| one.key.cmp(&other.key));
                ceiling = Some(last.key.clone());
                entries.truncate(self.max_names);
            }
        })?;
        entries.sort_unstable_by(|one, other| one.key.cmp(&other.key));
        level.has_more = ceiling.is_some();
        level.read_until = ceiling;
        level.entries = entries.into();
        Ok(())
    }

    /// Looks at one entry. If there may be keys below it, it is added to the descents.
    fn visit(&self, files: &dyn Files, level: &mut Level, entry: &Entry, key: &str) -> Sighting {
        let is_erasure = self.place.format == Format::Erasure;
        match entry.kind {
            None => Sighting::Foreign(INVALID_NAME.into()),
            Some(EntryKind::Special) => Sighting::Foreign(SPECIAL_FILE.into()),
            Some(EntryKind::File) if is_erasure => judge_file(files, key),
            Some(EntryKind::File) => self.place.look_up(files, self.disk, key),
            Some(EntryKind::Directory) => {
                let sighting = self.place.look_up(files, self.disk, key);
                let directory = format!("{}/", self.place.path_of(key));
                if !is_erasure || self.may_have_keys_below(files, &directory, &sighting) {
                    level.descents.insert(directory[self.place.root.len() + level.prefix.len()..].into());
                }
                // The descent reports a directory that cannot be read.
                if !is_erasure && matches!(sighting, Sighting::Unreadable(_)) { Sighting::Absent } else { sighting }
            }
        }
    }

    /// Whether a directory has more than the `xl.meta` and the parts of its own key.
    fn may_have_keys_below(&self, files: &dyn Files, directory: &str, sighting: &Sighting) -> bool {
        let Sighting::Versions(versions) = sighting else { return true };
        let objects = versions.iter().filter(|stored| stored.version.object().is_some());
        let own_directories: BTreeSet<_> = objects.map(|stored| stored.directory.name().into_bytes()).collect();
        let mut has_others = false;
        let listed = files.list(self.disk, directory, &mut |name, _| {
            has_others |= name != xl_meta::FILE_NAME.as_bytes() && !own_directories.contains(name);
        });
        has_others || listed.is_err()
    }
}

/// In a volume with shards, no file is an object. But one that MinIO has not written may be somebody's data.
fn judge_file(files: &dyn Files, key: &str) -> Sighting {
    let (parent, name) = key.rsplit_once('/').unwrap_or(("", key));
    // A part without its `xl.meta` is reported with the key that it belongs to.
    let is_part = !parent.is_empty() && data_directory::is_part_name(name);
    match name {
        "xl.json" => Sighting::Foreign(LEGACY_FILE.into()),
        xl_meta::FILE_NAME | "xl.meta.bkp" => Sighting::Absent,
        _ if is_part || files.is_system_file(name) => Sighting::Absent,
        _ => Sighting::Foreign(STRAY_FILE.into()),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::memory::MemoryFiles;
    use super::*;

    fn keys() -> impl Strategy<Value = BTreeSet<String>> {
        prop::collection::btree_set("[a0 ][a0.]?(/[a0 ][a0.]?){0,2}/?", 0..30)
    }

    fn walk(format: Format, paths: impl Iterator<Item = String>, after: &str, max_names: usize) -> Vec<String> {
        let files = MemoryFiles(vec![paths.map(|path| (path, Vec::new())).collect()]);
        let mut walker = Walker::new(BucketPlace { format, root: "b/".into() }, 0, "", after, max_names);
        core::iter::from_fn(|| walker.next(&files)).map(|step| step.key().into()).collect()
    }

    proptest! {
        #[test]
        fn each_key_comes_once_and_in_order(keys in keys(), after in "[a0 ./]{0,4}", max_names in 1..6_usize) {
            let place = BucketPlace { format: Format::Erasure, root: "b/".into() };
            let paths = keys.iter().map(|key| format!("{}/xl.meta", place.path_of(key)));
            let expected: Vec<_> = keys.iter().filter(|key| **key > after).cloned().collect();
            prop_assert_eq!(walk(Format::Erasure, paths, &after, max_names), expected);
        }

        #[test]
        fn so_does_each_plain_file(keys in keys(), after in "[a0 ./]{0,4}", max_names in 1..6_usize) {
            let files: BTreeSet<_> = keys.iter().map(|key| format!("{key}f")).collect();
            let expected: Vec<_> = files.iter().filter(|key| **key > after).cloned().collect();
            let paths = files.iter().map(|key| format!("b/{key}"));
            prop_assert_eq!(walk(Format::PlainFolder, paths, &after, max_names), expected);
        }
    }
}
