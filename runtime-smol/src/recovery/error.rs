//! The errors of the functions that examine, update or rebuild a catalog. Their messages tell the operator what to do next.

use lode_core::catalog::CatalogFailure;

/// Why a catalog could not be brought up to date.
#[derive(Debug, thiserror::Error)]
pub enum ReconcileError {
    /// The catalog failed.
    #[error("{0}; the catalog is still stale: run this command again")]
    Failed(#[from] CatalogFailure),
    /// Some data servers did not answer.
    #[error("{}; nothing was changed. Start these data servers, or skip them with `lode catalog recover --without`", .0.join("; "))]
    Missed(Vec<String>),
    /// The catalog did not accept all versions that were to be restored.
    #[error(
        "{0} versions could not be restored; the catalog is still stale, and no data is deleted. Run this command again"
    )]
    NotBroughtBack(usize),
    /// The blob of a version was [shared](lode_core::catalog::share) since the backup. The [stepwise](super::stepwise) functions cannot
    /// repeat that.
    #[error("a large object was copied since the backup; nothing was changed. Use `lode catalog recover`")]
    NeedsRecovery,
    /// The catalog gave the wrong kind of answer, which is a bug in Lode.
    #[error("the catalog gave an unexpected answer: {0}")]
    Nonsense(String),
}

/// The error for an answer that does not belong to the request.
pub(super) fn invalid_response(answer: &dyn std::fmt::Debug) -> ReconcileError {
    ReconcileError::Nonsense(format!("{answer:?}"))
}

/// Why a catalog could not be rebuilt.
#[derive(Debug, thiserror::Error)]
pub enum PutBackError {
    /// The catalog is not empty.
    #[error(
        "the catalog {place} is not empty, but a catalog must be rebuilt into a new one: choose another place. If it \
         was left behind by an interrupted rebuild, remove it (the file, or with PostgreSQL: DROP SCHEMA lode CASCADE) \
         and start again"
    )]
    NotNew {
        /// Location of the catalog.
        place: String,
    },
    /// The catalog failed.
    #[error(
        "{0}; the new catalog is incomplete: remove it if it is still there, and rebuild it again. Nothing was changed on \
         the data servers"
    )]
    Failed(#[from] CatalogFailure),
    /// The catalog gave the wrong kind of answer, which is a bug in its implementation.
    #[error("the catalog gave an unexpected answer: {0}")]
    Nonsense(String),
}
