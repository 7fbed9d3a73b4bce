//! The catalog in PostgreSQL, for clusters whose API servers run on several machines.
//!
//! Everything is in its own schema, `lode`. Any number of API servers write to it concurrently, each over a few
//! connections.
//!
//! *Why this meets the contract of [`lode_core::catalog`],* on a single primary with `fsync` on:
//!
//! - Each write takes effect in one transaction, and each answer is read from one snapshot. PostgreSQL makes a commit
//!   visible after syncing it (`synchronous_commit` is on, see `session/setup.rs`) and before answering it. A snapshot
//!   contains exactly the commits that were visible when it was taken. So a request that begins after another one was
//!   answered sees all of its effects. READ COMMITTED, which takes a snapshot per statement, is enough: when a request
//!   uses the result of one statement in another, it checks that nothing has changed (`commit.rs`) or uses one snapshot
//!   for both (`read.rs`).
//! - Two writes of the same key conflict on the row of that key: the upsert waits for the other write and then checks
//!   the revision that it left. Two requests that commit or settle the same blob conflict on its unique ID. So version
//!   numbers increase, and `If-None-Match: *` has exactly one winner, however many API servers there are.
//! - Requests that wait at the same time may share their statements and their transaction (`group.rs`).
//! - *Lock order:* first the bucket (shared by the requests that add or remove its versions, exclusive
//!   while it is changed or its versions are restored), then rows of keys in the order of their names, then rows of blobs in the order of
//!   their IDs. No request locks a table. Only a commit locks
//!   several blobs in a different order, and can deadlock with a request that settles the blobs that it displaces.
//!   PostgreSQL aborts one of the two after a second, and it is retried (`ask.rs`). Forgetting garbage never waits for
//!   a lock. A request that removes several versions also locks the keys of their notes. It can deadlock with the commit
//!   of such a note, with the same outcome.
//!
//! If a replica takes over, answered writes survive only if `synchronous_standby_names` names that replica. `primary.rs`
//! finds the new primary, and `run.rs` notices the change. Lode refuses to work through a pooler that reassigns connections
//! between transactions, such as PgBouncer in `transaction` mode (`pool/sharing.rs`).

mod additions;
mod admission;
mod arrivals;
mod ask;
mod at;
mod bind;
mod bucket;
mod change_log;
mod clearing;
mod commit;
mod copies;
mod dispatch;
mod error;
mod garbage;
mod group;
mod history;
mod identity;
mod import;
mod inspect;
mod lifecycle;
mod limits;
mod locks;
mod outage;
mod outbox;
mod pool;
mod primary;
mod read;
mod records;
mod remove;
mod repairs;
mod restore;
mod row;
mod run;
mod runs;
mod schema;
mod semaphore;
mod session;
mod settings;
mod settle;
mod share;
mod sizes;
mod tls;
mod tombstones;
mod upload_table;
mod uploads;
mod url;
mod versioning;
mod versions;
mod whereabouts;
mod witness;

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use lode_core::catalog::CatalogFailure;
use lode_core::catalog::interface::{Answer, Request};
use lode_core::catalog::postgres::standbys::Replication;
use lode_core::catalog::{CatalogAnswer, CatalogRequest};

use self::arrivals::Arrivals;
use self::ask::Ended;
use self::error::DbError;
use self::limits::Connections;
use self::pool::Pool;
use self::schema::{Opener, SchemaError};
use super::{Asked, Catalog};

pub(super) use self::import::Import;
pub use self::url::{PostgresUrl, PostgresUrlError};

/// Pause between two attempts to open an unreachable catalog.
const ATTEMPT_PAUSE: Duration = Duration::from_secs(1);

/// A catalog in PostgreSQL. All tasks of a process should share one. It uses at most 16 connections at a time, which it
/// opens on demand and reopens after a failure. Whatever happens to the database server, a request is answered within
/// about 14 s, or within 2 s if no server can be reached.
#[derive(Debug)]
pub struct PostgresCatalog {
    url: PostgresUrl,
    pool: Pool,
    arrivals: Arrivals,
    /// Whether the schema has been checked. No request may be sent before that.
    is_open: AtomicBool,
}

impl PostgresCatalog {
    /// Creates a catalog that is not open yet: it answers every request with an error that says it is unavailable.
    #[must_use]
    pub fn closed(url: &PostgresUrl) -> Self {
        Self { url: url.clone(), pool: Pool::new(url), arrivals: Arrivals::new(), is_open: AtomicBool::new(false) }
    }

    /// Creates a catalog and [opens](PostgresCatalog::open) it.
    ///
    /// # Errors
    /// If PostgreSQL cannot be reached within 2 s, or if the database cannot hold a catalog or holds one that this
    /// version of Lode cannot read.
    pub async fn connect(url: &PostgresUrl) -> Result<Self, PostgresError> {
        let catalog = Self::closed(url);
        catalog.open_as(Opener::Command).await?;
        Ok(catalog)
    }

    /// Connects, and creates the schema `lode` or migrates it to the latest version. Several servers may do this at the
    /// same time. While a backup is being restored, the catalog counts as unreachable. So does a database without a
    /// catalog, if other servers still expect one there. In that case only [`connect`](Self::connect) creates it.
    ///
    /// # Errors
    /// If PostgreSQL cannot be reached within 2 s, or if the database cannot hold a catalog or holds one that this
    /// version of Lode cannot read.
    pub async fn open(&self) -> Result<(), PostgresError> {
        self.open_as(Opener::Server).await
    }

    /// Whether opening would migrate a catalog that is known to lack this setting of the bucket `objects`. Changes nothing.
    pub async fn is_older_without_setting(url: &PostgresUrl, name: &str) -> bool {
        let pool = Pool::new(url);
        let Ok(mut lease) = pool.lease_for_opening().await else { return false };
        schema::is_older_without_setting(&mut lease.session, name).await.unwrap_or(false)
    }

    async fn open_as(&self, opener: Opener) -> Result<(), PostgresError> {
        let mut lease = self.pool.lease_for_opening().await.map_err(|error| self.opening_error(error))?;
        if !lease.session.survives_power_cuts() {
            tracing::warn!(catalog = %self.url, "fsync or full_page_writes is off in PostgreSQL: a power failure can \
                                                 destroy the catalog");
        }
        match schema::migrate(&mut lease.session, opener).await {
            Ok(()) => {
                self.pool.admission.found_complete(lease.session.run());
                lease.give_back();
            }
            Err(SchemaError::Newer { found, known }) => {
                return Err(PostgresError::Newer { url: self.url.clone(), found, known });
            }
            Err(SchemaError::Foreign) => return Err(PostgresError::Foreign { url: self.url.clone() }),
            Err(SchemaError::Awaited(reason)) => {
                if opener == Opener::Server {
                    self.pool.admission.note_unavailable(&reason);
                }
                return Err(PostgresError::Unreachable { url: self.url.clone(), reason });
            }
            Err(SchemaError::DbError(error)) => return Err(self.opening_error(error)),
        }
        self.is_open.store(true, Ordering::Release);
        Ok(())
    }

    /// Opens the catalog as soon as PostgreSQL can be reached, however long that takes.
    ///
    /// # Errors
    /// If the database cannot hold a catalog or holds one that this version of Lode cannot read.
    pub async fn open_when_reached(&self) -> Result<(), PostgresError> {
        loop {
            match self.open().await {
                Err(PostgresError::Unreachable { .. }) => {
                    async_io::Timer::after(ATTEMPT_PAUSE).await;
                }
                opened => return opened,
            }
        }
    }

    /// Opens the catalog if it is not open yet. Then migrates each backup of an earlier version that is restored.
    /// Returns only if the database can never be used.
    #[doc(hidden)]
    pub async fn keep_open(&self) -> PostgresError {
        loop {
            if self.is_open.load(Ordering::Acquire) {
                self.pool.admission.until_migration_is_due().await;
            }
            if let Err(error) = self.open_when_reached().await {
                return error;
            }
        }
    }

    async fn ask_if_open(&self, request: CatalogRequest, only_in: Option<u64>) -> Asked {
        if !self.is_open.load(Ordering::Acquire) {
            let unreached = || "PostgreSQL has not been reached since this server was started".to_owned();
            let reason = self.pool.admission.unavailable_reason().unwrap_or_else(unreached);
            return Asked::Outcome(Err(CatalogFailure::Unavailable { reason }));
        }
        match self.arrivals.ask(&self.pool, request.into(), only_in).await {
            Ended::Outcome(outcome) => Asked::Outcome(outcome.map(Into::into)),
            Ended::Reconnected { generation, request } => Asked::Reconnected { generation, request: request.into() },
        }
    }

    fn opening_error(&self, error: DbError) -> PostgresError {
        let url = self.url.clone();
        match error {
            DbError::Refused(reason) | DbError::Full(reason) => PostgresError::Refused { url, reason },
            DbError::Overtaken(reason)
            | DbError::Lost(reason)
            | DbError::Unreachable(reason)
            | DbError::Unanswered(reason) => PostgresError::Unreachable { url, reason },
        }
    }
}

impl Catalog for PostgresCatalog {
    fn ask(&self, request: CatalogRequest) -> BoxFuture<'_, Result<CatalogAnswer, CatalogFailure>> {
        let outcome = |asked| match asked {
            Asked::Outcome(outcome) => outcome,
            Asked::Reconnected { .. } => unreachable!("a request that names no generation is sent in any"),
        };
        self.ask_if_open(request, None).map(outcome).boxed()
    }

    fn ask_in(&self, generation: u64, request: CatalogRequest) -> BoxFuture<'_, Asked> {
        self.ask_if_open(request, Some(generation)).boxed()
    }

    fn execute_at_once(&self, _: &Request) -> Option<Result<Answer, CatalogFailure>> {
        None
    }

    fn write_obstacle(&self) -> BoxFuture<'_, Option<String>> {
        self.pool.write_obstacle().boxed()
    }

    fn replication(&self) -> BoxFuture<'_, Option<Replication>> {
        Box::pin(async {
            self.is_open.load(Ordering::Acquire).then_some(())?;
            inspect::replication(&self.pool, self.url.hosts().len() > 1).await.ok()
        })
    }

    fn has_newer_schema(&self) -> BoxFuture<'_, Option<bool>> {
        Box::pin(async {
            self.is_open.load(Ordering::Acquire).then_some(())?;
            inspect::has_newer_schema(&self.pool).await.ok()
        })
    }

    fn share_connections(&self, servers: usize) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if self.is_open.load(Ordering::Acquire)
                && let Ok(allowed) = inspect::allowed_connections(&self.pool).await
            {
                let connections = Connections::share_of(allowed, servers);
                self.arrivals.limit_to(connections);
                self.pool.limit_to(connections);
            }
        })
    }

    fn advice(&self) -> Option<&'static str> {
        self.pool.lacks_checksums().then_some(
            "data_checksums is off in PostgreSQL, so it does not notice when its disk damages the catalog. Stop it, and run \
             `pg_checksums --enable`",
        )
    }

    fn place(&self) -> String {
        self.url.to_string()
    }
}

/// Why the catalog in a database cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum PostgresError {
    /// PostgreSQL cannot be reached. This may be temporary.
    #[error("the catalog {url} cannot be reached: {reason}")]
    Unreachable {
        /// URL of the catalog.
        url: PostgresUrl,
        /// The cause.
        reason: String,
    },
    /// PostgreSQL refuses something that the catalog needs.
    #[error("the catalog {url} cannot be opened: {reason}")]
    Refused {
        /// URL of the catalog.
        url: PostgresUrl,
        /// The cause.
        reason: String,
    },
    /// A later version of Lode has migrated the schema to a version that this one does not support.
    #[error(
        "the catalog {url} has version {found}, but this version of Lode supports only versions up to {known}: use the \
         version of Lode that last wrote it, or a later one"
    )]
    Newer {
        /// URL of the catalog.
        url: PostgresUrl,
        /// The version of its schema.
        found: i64,
        /// The latest version that is supported here.
        known: i64,
    },
    /// The database has a schema `lode` with tables that do not belong to Lode.
    #[error("the schema lode of {url} is not a Lode catalog: use another database, or rename that schema")]
    Foreign {
        /// URL of the catalog.
        url: PostgresUrl,
    },
}
