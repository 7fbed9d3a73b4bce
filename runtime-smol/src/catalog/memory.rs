//! A catalog that is lost when the process ends.

use std::sync::{Mutex, PoisonError};

use futures::FutureExt as _;
use futures::future::BoxFuture;
use lode_core::catalog::{CatalogAnswer, CatalogRequest};
use lode_core::catalog::{CatalogFailure, model};

use super::Catalog;
use crate::base::clock::time_of_day;

/// A catalog in memory, for tests and experiments. Nothing in it is durable.
#[derive(Debug, Default)]
pub struct MemoryCatalog {
    catalog: Mutex<model::Catalog>,
}

impl MemoryCatalog {
    /// Creates an empty catalog.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }
}

impl Catalog for MemoryCatalog {
    fn ask(&self, request: CatalogRequest) -> BoxFuture<'_, Result<CatalogAnswer, CatalogFailure>> {
        let mut catalog = self.catalog.lock().unwrap_or_else(PoisonError::into_inner);
        let answer = catalog.execute(time_of_day(), &request.into());
        futures::future::ready(Ok(answer.into())).boxed()
    }

    fn place(&self) -> String {
        "in memory".to_owned()
    }
}
