//! Creates the catalog that `lode rebuild-catalog` fills, and guards against an API server starting with an incomplete one.
//!
//! A new SQLite file gets its real name only when it is complete. For PostgreSQL, a failed command prints a warning instead.

use std::sync::Arc;

use lode_smol::catalog::sqlite::UnfinishedCatalog;
use lode_smol::catalog::{Catalog, CatalogUrl};
use lode_smol::recovery;

use crate::startup::failure::Failure;
use crate::startup::open_catalog;
use crate::startup::output::remark;

pub(super) struct NewCatalog {
    catalog: Arc<dyn Catalog>,
    /// The SQLite file under its temporary name. `None` if there was an empty catalog before, or if it is in PostgreSQL.
    file: Option<UnfinishedCatalog>,
    /// The warning to print if this is dropped before it is finished.
    failure_warning: Option<String>,
}

impl NewCatalog {
    /// Creates the catalog, or opens an empty one.
    ///
    /// # Errors
    /// If it is not empty, or cannot be opened.
    pub(super) fn open(url: &CatalogUrl) -> Result<Self, Failure> {
        let mut file = None;
        let mut failure_warning = None;
        match url {
            CatalogUrl::Sqlite(path) if !path.exists() => file = Some(UnfinishedCatalog::new(path)),
            CatalogUrl::Sqlite(_) | CatalogUrl::None => {}
            CatalogUrl::Postgres(url) => {
                failure_warning = Some(format!(
                    "warning: the new catalog in PostgreSQL is empty or incomplete. Start no API server with it: remove \
                     it first (DROP SCHEMA lode CASCADE): {url}"
                ));
            }
        }
        let unfinished = file.as_ref().map(|file| CatalogUrl::Sqlite(file.path().to_owned()));
        let Some(catalog) = open_catalog::open(unfinished.as_ref().unwrap_or(url))? else {
            return Err(Failure::Usage("--catalog none cannot be rebuilt: use sqlite:PATH or postgres://…".to_owned()));
        };
        smol::block_on(recovery::assert_new(&*catalog))?;
        Ok(Self { catalog, file, failure_warning })
    }

    pub(super) fn catalog(&self) -> &dyn Catalog {
        &*self.catalog
    }

    /// Call this once the catalog is complete.
    ///
    /// # Errors
    /// If the file cannot be renamed.
    pub(super) fn finish(mut self) -> Result<(), Failure> {
        self.failure_warning = None;
        // Closing leaves everything in the one file. The operator may move that file, and forget a journal beside it.
        self.catalog.close();
        if let Some(file) = self.file.take() {
            file.finish().map_err(|error| Failure::Start(error.to_string()))?;
        }
        Ok(())
    }
}

impl Drop for NewCatalog {
    fn drop(&mut self) {
        if let Some(warning) = &self.failure_warning {
            remark(warning);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn there_has_to_be_a_catalog() {
        assert!(matches!(NewCatalog::open(&CatalogUrl::None), Err(Failure::Usage(_))));
    }
}
