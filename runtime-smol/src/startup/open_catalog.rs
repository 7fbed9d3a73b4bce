//! Opens the catalog that was chosen on the command line.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use async_io::Timer;
use lode_core::redundancy::copies::Copies;
use lode_smol::catalog::postgres::PostgresError;
use lode_smol::catalog::sqlite::SqliteCatalog;
use lode_smol::catalog::{Catalog, CatalogUrl, PostgresCatalog};
use smol::future::or;

use super::failure::Failure;

/// How often the file of a catalog is checked for damage: at least, and at most when requests fail.
const CHECK_EVERY: Duration = Duration::from_secs(24 * 3600);
const CHECK_FAILING_EVERY: Duration = Duration::from_secs(60);

/// The first check comes early, because a server may be restarted daily.
const FIRST_CHECK_AFTER: Duration = Duration::from_secs(600);

/// An open catalog, or one in a PostgreSQL server that cannot be reached yet.
pub(crate) struct Opened {
    /// `None` for `--catalog none`.
    pub(crate) catalog: Option<Arc<dyn Catalog>>,
    postgres: Option<Arc<PostgresCatalog>>,
    watched: Option<(Arc<SqliteCatalog>, PathBuf)>,
}

impl Opened {
    pub(crate) fn new(catalog: Arc<dyn Catalog>) -> Self {
        Self { catalog: Some(catalog), postgres: None, watched: None }
    }

    /// Runs `serving`, and meanwhile opens a catalog that could not be reached before or is restored, or looks for damage in its file.
    ///
    /// # Errors
    /// If the database is reached and can never be used, for instance because of a wrong password. `serving` is stopped
    /// then.
    pub(crate) async fn beside(self, serving: impl Future<Output = ()>) -> Result<(), Failure> {
        let serving = async {
            serving.await;
            Ok(())
        };
        if let Some((catalog, path)) = &self.watched {
            return or(serving, log_damage(catalog, path)).await;
        }
        let Some(catalog) = self.postgres else { return serving.await };
        let opening = async { Err(Failure::Start(catalog.keep_open().await.to_string())) };
        or(serving, opening).await
    }
}

/// Never ends. Other servers may share the file, so only the operator can replace it.
async fn log_damage<T>(catalog: &SqliteCatalog, path: &Path) -> T {
    let (mut due, mut earliest) = (Instant::now() + FIRST_CHECK_AFTER, Instant::now());
    loop {
        let now = Timer::after(Duration::from_secs(1)).await;
        if now >= due || (now >= earliest && catalog.take_failure()) {
            let file = path.to_owned();
            if let Some(damage) = smol::unblock(move || SqliteCatalog::damage(&file)).await {
                tracing::error!(catalog = %path.display(), damage, "{}", SqliteCatalog::ADVICE_ON_DAMAGE);
            }
            (due, earliest) = (Instant::now() + CHECK_EVERY, Instant::now() + CHECK_FAILING_EVERY);
        }
    }
}

/// Opens the catalog of a server. A PostgreSQL server that cannot be reached yet is no error.
///
/// # Errors
/// If the catalog can never be opened.
pub(crate) fn open_or_await(catalog: &CatalogUrl) -> Result<Opened, Failure> {
    let url = match catalog {
        CatalogUrl::None => return Ok(Opened { catalog: None, postgres: None, watched: None }),
        CatalogUrl::Sqlite(path) => {
            let catalog = Arc::new(SqliteCatalog::open(path).map_err(|error| Failure::Start(error.to_string()))?);
            return Ok(Opened { watched: Some((Arc::clone(&catalog), path.clone())), ..Opened::new(catalog) });
        }
        CatalogUrl::Postgres(url) => url,
    };
    let catalog = Arc::new(PostgresCatalog::closed(url));
    match smol::block_on(catalog.open()) {
        Ok(()) | Err(PostgresError::Unreachable { .. }) => {}
        Err(error @ (PostgresError::Refused { .. } | PostgresError::Newer { .. } | PostgresError::Foreign { .. })) => {
            return Err(Failure::Start(error.to_string()));
        }
    }
    Ok(Opened { postgres: Some(Arc::clone(&catalog)), ..Opened::new(catalog) })
}

/// Opens the catalog of a command; `None` for `--catalog none`.
///
/// # Errors
/// If it cannot be opened now.
pub(crate) fn open(catalog: &CatalogUrl) -> Result<Option<Arc<dyn Catalog>>, Failure> {
    match catalog {
        CatalogUrl::None => Ok(None),
        CatalogUrl::Sqlite(path) => match SqliteCatalog::open(path) {
            Ok(catalog) => Ok(Some(Arc::new(catalog))),
            Err(error) => Err(Failure::Start(error.to_string())),
        },
        CatalogUrl::Postgres(url) => match smol::block_on(PostgresCatalog::connect(url)) {
            Ok(catalog) => Ok(Some(Arc::new(catalog))),
            Err(error) => Err(Failure::Start(error.to_string())),
        },
    }
}

/// The value of `--copies`.
///
/// # Errors
/// If this number of copies is not allowed.
pub(crate) fn copies(copies: Option<usize>) -> Result<Copies, Failure> {
    match copies {
        None => Ok(Copies::default()),
        Some(copies) => Copies::exactly(copies).map_err(|error| Failure::Usage(error.to_string())),
    }
}
