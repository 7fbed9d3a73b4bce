//! The root key of a store that was given none. Each disk keeps it, so that it outlives any of them.

use std::path::{Path, PathBuf};

use lode_smol::catalog::root_key::RootKey;

use super::folder::ROOT_KEY;
use super::store::Store;
use super::survey::cannot_write;
use crate::startup::cluster_key::no_random_bytes;
use crate::startup::failure::Failure;
use crate::startup::root_key;

/// The root key of this run.
pub(super) struct Root {
    pub(super) key: RootKey,
    pub(super) source: Source,
}

pub(super) enum Source {
    /// By this variable or file.
    Given(String),
    /// An earlier start has made it.
    Kept(PathBuf),
    /// This start has made it, so it is shown.
    Made(PathBuf),
}

impl Source {
    /// The file that keeps the key.
    pub(super) fn file(&self) -> Option<&Path> {
        match self {
            Self::Given(_) => None,
            Self::Kept(file) | Self::Made(file) => Some(file),
        }
    }
}

/// Chooses the key, and brings the disks up to date. A change raises the revision of the store, so that a disk that was away
/// cannot bring an old key back.
///
/// # Errors
/// If the kept key cannot be read, or no disk takes a new one.
pub(super) fn settle(store: &mut Store, given: Option<(RootKey, String)>) -> Result<Root, Failure> {
    let kept = store.kept_key();
    store.set.revision += u64::from(given.is_some() == kept.is_some());
    if let Some((key, place)) = given {
        // The kept key may have leaked, and must not come back when the variables are lost.
        for disk in &store.disks {
            disk.dir.remove(ROOT_KEY).map_err(|error| Failure::Start(cannot_write(disk.dir.path(), &error)))?;
        }
        return Ok(Root { key, source: Source::Given(place) });
    }
    let key = match &kept {
        Some(file) => root_key::of_file(file, root_key::LINES)?,
        None => RootKey::random().map_err(no_random_bytes)?,
    };
    let ([id, secret], quoted) = (root_key::LINES, in_quotes(key.secret().expose()));
    let text = format!("{id}={}\n{secret}={quoted}\n", in_quotes(key.access_key()));
    let (mut written, mut trouble) = (None, String::new());
    for disk in &store.disks {
        match disk.dir.write(ROOT_KEY, &text) {
            Ok(()) => written = written.or_else(|| Some(disk.dir.file(ROOT_KEY))),
            Err(error) => trouble = cannot_write(disk.dir.path(), &error),
        }
    }
    let source = kept.map(Source::Kept).or(written.map(Source::Made)).ok_or(Failure::Start(trouble))?;
    Ok(Root { key, source })
}

/// The text as a shell reads it.
pub(super) fn in_quotes(text: &str) -> String {
    if text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/._-".contains(&byte)) {
        text.to_owned()
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}
