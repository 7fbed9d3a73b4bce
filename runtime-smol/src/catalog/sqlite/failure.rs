//! Turns SQLite's errors into messages for users.

use lode_core::catalog::CatalogFailure;
use rusqlite::ErrorCode;

/// The failure to report for an error that left nothing changed.
pub(super) fn unavailable(error: &rusqlite::Error) -> CatalogFailure {
    let reason = reason(error);
    if is_full(error) { CatalogFailure::Full { reason } } else { CatalogFailure::Unavailable { reason } }
}

/// Whether the disk was full.
pub(super) fn is_full(error: &rusqlite::Error) -> bool {
    error.sqlite_error_code() == Some(ErrorCode::DiskFull)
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
        Some(ErrorCode::ReadOnly) => "allow this user to write the file of the catalog and its folder",
        Some(ErrorCode::PermissionDenied | ErrorCode::CannotOpen) => {
            "check that the file of the catalog exists, and its permissions"
        }
        Some(ErrorCode::SystemIoFailure) => "check the system log for a broken disk",
        _ => return error.to_string(),
    };
    format!("{error}: {advice}")
}
