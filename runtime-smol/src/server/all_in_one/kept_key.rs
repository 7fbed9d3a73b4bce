//! Chooses the root key of `lode server`.
//!
//! If the operator gives none, the server generates one. Every disk stores it until it is drained, so that it survives the loss of any disk.

use std::path::{Path, PathBuf};

use lode_smol::catalog::root_key::RootKey;

use super::folder::{ROOT_KEY, cannot_write, write_failed};
use super::store::Store;
use crate::startup::cluster_key::no_random_bytes;
use crate::startup::failure::Failure;
use crate::startup::name::quote_for_shell;
use crate::startup::root_key;

/// A root key from the operator.
#[derive(Clone)]
pub(super) struct GivenRootKey {
    pub(super) key: RootKey,
    /// The name of the variable or file that it comes from.
    pub(super) origin: String,
}

/// The root key of this run.
pub(super) struct ChosenRootKey {
    pub(super) key: RootKey,
    pub(super) source: KeySource,
}

pub(super) enum KeySource {
    /// The operator has given the key in the variable or file of this name.
    Given(String),
    /// An earlier start has generated the key, and stored it in this file.
    Stored(PathBuf),
    /// This start has generated the key, so the operator does not know it yet.
    Generated(PathBuf),
}

impl KeySource {
    /// The file in which the server keeps the key.
    pub(super) fn file(&self) -> Option<&Path> {
        match self {
            Self::Given(_) => None,
            Self::Stored(file) | Self::Generated(file) => Some(file),
        }
    }

    pub(super) const fn is_generated(&self) -> bool {
        matches!(self, Self::Generated(_))
    }
}

/// Chooses the root key. It removes a stored key from the disks if one is given, and otherwise writes the key to all of them.
///
/// # Errors
/// If the stored key cannot be read or removed, or if a new key cannot be written to any disk.
pub(super) fn choose_and_save(store: &mut Store, given: Option<GivenRootKey>) -> Result<ChosenRootKey, Failure> {
    let stored_file = store.stored_root_key_file();
    let removes_key = given.is_some() && stored_file.is_some();
    let generates_key = given.is_none() && stored_file.is_none();
    if removes_key || generates_key {
        // This makes the absent disks outdated, so that they cannot bring an old key back.
        store.set.revision += 1;
    }
    if let Some(GivenRootKey { key, origin }) = given {
        // The stored key may have leaked, and must not come back when the variables are lost.
        for disk in &store.disks {
            disk.dir.remove(ROOT_KEY).map_err(write_failed(&disk.dir))?;
        }
        return Ok(ChosenRootKey { key, source: KeySource::Given(origin) });
    }

    let key = match &stored_file {
        Some(file) => root_key::of_file(file, root_key::LINES)?,
        None => RootKey::random().map_err(no_random_bytes)?,
    };
    let text = key_file_text(&key);
    let mut first_written = None;
    let mut last_error = String::new();
    for disk in store.disks.iter().filter(|disk| !disk.is_erased) {
        match disk.dir.write(ROOT_KEY, &text) {
            Ok(()) => first_written = first_written.or_else(|| Some(disk.dir.file(ROOT_KEY))),
            Err(error) => last_error = cannot_write(disk.dir.path(), &error),
        }
    }
    let source = match (stored_file, first_written) {
        (Some(file), _) => KeySource::Stored(file),
        (None, Some(file)) => KeySource::Generated(file),
        (None, None) => return Err(Failure::Start(last_error)),
    };
    Ok(ChosenRootKey { key, source })
}

fn key_file_text(key: &RootKey) -> String {
    let [id_variable, secret_variable] = root_key::LINES;
    let id = quote_for_shell(key.access_key());
    let secret = quote_for_shell(key.secret().expose());
    format!("{id_variable}={id}\n{secret_variable}={secret}\n")
}
