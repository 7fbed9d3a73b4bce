//! Reads buckets and objects from the disks of a volume. It remembers nothing between calls.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::chunks::Chunks as _;
use super::content::{Content, Readable};
use super::decrypt::Secrets;
use super::description::Description;
use super::driver::{EntryKind, FileError, Files};
use super::layout::{ErasureSet, Format, Layout, SYSTEM_DIRECTORY};
use super::listing::{self, History, Listing};
use super::place::BucketPlace;
use super::version::State;
use super::vote::{Chosen, Quorum, Verdict};

/// Lode's own directory on an adopted disk. MinIO takes it for an empty bucket.
pub(super) const LODE_DIRECTORY: &str = "lode.sys";

/// The limit for one of MinIO's configuration files.
const MAX_SYSTEM_OBJECT_BYTES: u64 = 16 << 20;

/// Amazon allows a million buckets.
const MAX_TOP_LEVEL_ENTRIES: usize = 1_000_000;

pub(super) struct Reader {
    pub(super) files: Arc<dyn Files>,
    pub(super) layout: Layout,
    pub(super) secrets: Secrets,
    /// If the whole of a plain folder is one bucket, this is its name.
    pub(super) single_bucket: Option<String>,
}

/// What the directories hold at their top.
#[derive(Default)]
pub(super) struct TopLevel {
    /// Sorted.
    pub(super) buckets: Vec<String>,
    /// The names of the files and links, which belong to no bucket.
    pub(super) strays: Vec<String>,
}

impl Reader {
    pub(super) fn place(&self, bucket: &str) -> BucketPlace {
        let root = if self.single_bucket.is_some() { String::new() } else { format!("{bucket}/") };
        BucketPlace { format: self.layout.format, root }
    }

    pub(super) fn top_level(&self) -> Result<TopLevel, String> {
        if let Some(bucket) = &self.single_bucket {
            return Ok(TopLevel { buckets: alloc::vec![bucket.clone()], strays: Vec::new() });
        }
        let mut top = TopLevel::default();
        for set in &self.layout.sets {
            self.add_top_level_of(set, &mut top)?;
        }
        if !self.has_bucket_named_like_lode() {
            top.buckets.retain(|name| name != LODE_DIRECTORY);
        }
        for names in [&mut top.buckets, &mut top.strays] {
            names.sort();
            names.dedup();
        }
        Ok(top)
    }

    fn has_bucket_named_like_lode(&self) -> bool {
        let is_on_any_disk = |path: &str| self.layout.disks().any(|disk| self.files.open(disk.index, path).is_ok());
        is_on_any_disk(&format!("{SYSTEM_DIRECTORY}/buckets/{LODE_DIRECTORY}"))
            && !is_on_any_disk(&format!("{LODE_DIRECTORY}/disk.json"))
    }

    /// A disk that was away still has the directories of deleted buckets, so the disks vote on each.
    fn add_top_level_of(&self, set: &ErasureSet, top: &mut TopLevel) -> Result<(), String> {
        let mut holders = BTreeMap::<String, usize>::new();
        let mut witnesses = 0;
        let mut error = None;
        for disk in &set.disks {
            let listed = self.files.list(disk.index, "", &mut |name, kind| {
                let name = String::from_utf8_lossy(name).into_owned();
                let is_ignored = name == SYSTEM_DIRECTORY || self.files.is_system_file(&name);
                if is_ignored || holders.len() + top.strays.len() > MAX_TOP_LEVEL_ENTRIES {
                    return;
                }
                if kind == EntryKind::Directory {
                    *holders.entry(name).or_default() += 1;
                } else {
                    top.strays.push(name);
                }
            });
            match listed {
                Ok(()) => witnesses += usize::from(!disk.is_healing),
                Err(cause) => error = Some(cause),
            }
        }
        if let Some(error) = error.filter(|_| witnesses * 2 < set.size) {
            return Err(error.into());
        }
        if holders.len() + top.strays.len() > MAX_TOP_LEVEL_ENTRIES {
            return Err(format!("it has more than {MAX_TOP_LEVEL_ENTRIES} entries at its top"));
        }
        for (name, having) in holders {
            if Quorum::majority(set.size).judge(having, witnesses.saturating_sub(having)) != Verdict::Gone {
                top.buckets.push(name);
            }
        }
        Ok(())
    }

    /// Whether any disk may still have the bucket's directory.
    pub(super) fn has_directory(&self, bucket: &str) -> bool {
        let root = self.place(bucket).root;
        self.layout
            .disks()
            .any(|disk| self.files.open(disk.index, root.trim_end_matches('/')).err() != Some(FileError::Missing))
    }

    pub(super) fn listing(&self, bucket: &str, folder: &str, after: &str) -> Listing {
        Listing::new(&self.layout, &self.place(bucket), folder, after)
    }

    pub(super) fn next_key(&self, listing: &mut Listing) -> Option<(String, History)> {
        listing.next(&*self.files, &self.layout)
    }

    pub(super) fn history(&self, bucket: &str, key: &str) -> History {
        listing::look_up(&*self.files, &self.layout, &self.place(bucket), key)
    }

    /// Returns `None` for a delete marker.
    pub(super) fn open_version(
        &self,
        bucket: &str,
        key: &str,
        chosen: &Arc<Chosen>,
    ) -> Result<Option<Readable>, String> {
        let object = match &chosen.version.state {
            State::Object(object) => object,
            State::Marker | State::Removed => return Ok(None),
            State::Unreadable(cause) => return Err(cause.clone()),
        };
        Ok(Some(Readable {
            files: Arc::clone(&self.files),
            path: self.place(bucket).path_of(key),
            chosen: Arc::clone(chosen),
            description: Description::new(bucket, key, object, &self.secrets)?,
        }))
    }

    /// Reads one of MinIO's own files, which it stores like objects. `key` is the path below `.minio.sys`.
    pub(super) fn system_object(&self, key: &str) -> Result<Option<Vec<u8>>, String> {
        if self.layout.format == Format::PlainFolder {
            return Ok(None);
        }
        self.read_system_object(key, &self.history(SYSTEM_DIRECTORY, key))
    }

    pub(super) fn read_system_object(&self, key: &str, history: &History) -> Result<Option<Vec<u8>>, String> {
        let Some(latest) = history.first() else { return Ok(None) };
        let Some(object) = self.open_version(SYSTEM_DIRECTORY, key, latest)? else { return Ok(None) };
        let size_bytes = object.description.size_bytes;
        if size_bytes > MAX_SYSTEM_OBJECT_BYTES {
            return Err(format!("it is larger than {} MiB", MAX_SYSTEM_OBJECT_BYTES >> 20));
        }
        let mut content = Content::new(object, 0..size_bytes);
        let mut bytes = Vec::new();
        while let Some(chunk) = content.next_chunk()? {
            bytes.extend(chunk);
        }
        Ok(Some(bytes))
    }
}
