//! Helpers for the released catalog requests, with which the steps read and change a catalog.

use lode_core::catalog::{CatalogAnswer, CatalogRequest};

use crate::catalog::Catalog;
use crate::recovery::ReconcileError;

/// How many versions are restored in one transaction, or read in one request.
pub(super) const PAGE: usize = 500;

/// Sends a request whose only valid answer is [`CatalogAnswer::Done`].
pub(super) async fn execute(catalog: &dyn Catalog, request: CatalogRequest) -> Result<(), ReconcileError> {
    let answer = catalog.ask(request).await?;
    if answer == CatalogAnswer::Done { Ok(()) } else { Err(unexpected(&answer)) }
}

/// The error for an answer that does not belong to its request.
pub(super) fn unexpected(answer: &CatalogAnswer) -> ReconcileError {
    ReconcileError::Nonsense(format!("{answer:?}"))
}
