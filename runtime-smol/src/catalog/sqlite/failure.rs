//! Turns SQLite's errors into messages for users.

use std::path::Path;

use lode_core::catalog::CatalogFailure;
use rusqlite::ErrorCode;

use super::room::refuses_writes;

/// The failure to report for an error that left nothing changed.
pub(super) fn unavailable(error: &rusqlite::Error) -> CatalogFailure {
    let reason = reason(error);
    if is_full(error) { CatalogFailure::Full { reason } } else { CatalogFailure::Unavailable { reason } }
}

/// Whether the disk was full.
fn is_full(error: &rusqlite::Error) -> bool {
    error.sqlite_error_code() == Some(ErrorCode::DiskFull)
}

/// Describes the error if a write to the catalog at `path` has failed for lack of space. SQLite reports a quota like a broken
/// disk, and its rollback overwrites the error number. So a write of our own tells the two apart.
pub(super) fn lack_of_room(error: &rusqlite::Error, path: &Path) -> Option<String> {
    let is_of_disk = error.sqlite_error_code() == Some(ErrorCode::SystemIoFailure);
    if is_of_disk && super::damage::noted(error).is_none() && refuses_writes(path) {
        return Some("the disk or its quota is full: free some space on the disk that holds the catalog".to_owned());
    }
    is_full(error).then(|| reason(error))
}

/// Describes the error and what to do about it.
pub(super) fn reason(error: &rusqlite::Error) -> String {
    if let Some(damage) = super::damage::noted(error) {
        return format!("{damage}: {}", super::damage::ADVICE);
    }
    let advice = match error.sqlite_error_code() {
        Some(ErrorCode::DiskFull) => "free some space on the disk that holds the catalog",
        Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => {
            "another process has locked the catalog; if this lasts, find out which process has the file open"
        }
        Some(ErrorCode::ReadOnly) => "allow this user to write the catalog file and its directory",
        Some(ErrorCode::PermissionDenied | ErrorCode::CannotOpen) => {
            "check that the catalog file exists, and its permissions"
        }
        Some(ErrorCode::SystemIoFailure) => "check the system log for a broken disk",
        _ => return error.to_string(),
    };
    format!("{error}: {advice}")
}
