//! The ways in which a catalog can fail to answer.

use alloc::string::String;
use core::fmt::Debug;

/// The catalog failed to answer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CatalogFailure {
    /// Nothing was changed, and nothing will be.
    #[error("the catalog is unavailable ({reason}); nothing was changed")]
    Unavailable {
        /// The error of the catalog.
        reason: String,
    },
    /// The request may have been carried out, or may still be.
    #[error("the connection to the catalog broke ({reason}); it is unknown whether the request was carried out")]
    Unknown {
        /// What interrupted the request.
        reason: String,
    },
    /// Like [`Unavailable`](Self::Unavailable), because the disk of the catalog is full. Waiting does not help.
    #[error("the catalog has no space left ({reason}); nothing was changed")]
    Full {
        /// The error of the catalog.
        reason: String,
    },
}

impl CatalogFailure {
    /// The failure of a catalog whose answer does not fit the request.
    pub(crate) fn of_invalid_response(answer: &dyn Debug) -> Self {
        Self::Unknown { reason: alloc::format!("it gave an unexpected answer: {answer:?}") }
    }

    /// The cause of the failure alone, without the text that says whether the request was carried out.
    #[must_use]
    pub fn into_reason(self) -> String {
        match self {
            Self::Unavailable { reason } | Self::Unknown { reason } | Self::Full { reason } => reason,
        }
    }
}
