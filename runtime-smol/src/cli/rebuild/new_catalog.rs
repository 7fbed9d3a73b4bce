//! The catalog that is being rebuilt.

use std::sync::Arc;

use lode_smol::catalog::sqlite::UnfinishedCatalog;
use lode_smol::catalog::{Catalog, CatalogUrl};
use lode_smol::recovery;

use crate::startup::failure::Failure;
use crate::startup::open_catalog;
use crate::startup::output::remark;

/// A new catalog. If the command fails, no file is left behind with which an API server could start.
pub(super) struct NewCatalog {
    catalog: Arc<dyn Catalog>,
    /// `None` if there was an empty catalog before, or if it is in PostgreSQL.
    file: Option<UnfinishedCatalog>,
    /// The warning if the command fails.
    left_behind: Option<String>,
}

impl NewCatalog {
    /// Creates the catalog, or opens an empty one.
    ///
    /// # Errors
    /// If it is not empty, or cannot be opened.
    pub(super) fn open(url: &CatalogUrl) -> Result<Self, Failure> {
        let (file, left_behind) = match url {
            CatalogUrl::None => (None, None),
            CatalogUrl::Sqlite(path) => ((!path.exists()).then(|| UnfinishedCatalog::new(path)), None),
            CatalogUrl::Postgres(url) => {
                let told = "warning: the new catalog in PostgreSQL is empty or incomplete. Start no API server with it: remove \
                            it first (DROP SCHEMA lode CASCADE)";
                (None, Some(format!("{told}: {url}")))
            }
        };
        let unfinished = file.as_ref().map(|file| CatalogUrl::Sqlite(file.path().to_owned()));
        let Some(catalog) = open_catalog::open(unfinished.as_ref().unwrap_or(url))? else {
            return Err(Failure::Usage("--catalog none cannot be rebuilt: use sqlite:PATH or postgres://…".to_owned()));
        };
        smol::block_on(recovery::assert_new(&*catalog))?;
        Ok(Self { catalog, file, left_behind })
    }

    pub(super) fn catalog(&self) -> &dyn Catalog {
        &*self.catalog
    }

    /// Call this once the catalog is complete.
    ///
    /// # Errors
    /// If it cannot get its name.
    pub(super) fn finish(mut self) -> Result<(), Failure> {
        self.left_behind = None;
        // The operator may move the new file to its place, and forget the journal beside it.
        self.catalog.close();
        let finished = self.file.take().map(UnfinishedCatalog::finish).transpose();
        finished.map(drop).map_err(|error| Failure::Start(error.to_string()))
    }
}

impl Drop for NewCatalog {
    fn drop(&mut self) {
        if let Some(warning) = &self.left_behind {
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
