//! Carries out what the core's [recovery](lode_core::recovery) needs: reads the data servers, and sorts in a
//! temporary file.
//!
//! This floor also finds out whether a catalog needs that. It may use those up to `data`.

mod error;
mod find;
mod former;
mod lineage;
mod settings;
mod status;
pub mod stepwise;

use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use futures::future::BoxFuture;
use lode_core::auth::access_key::AccessKey;
use lode_core::base::address::ServerAddress;
use lode_core::catalog::stale::CatalogId;
use lode_core::catalog::{CatalogAnswer, CatalogRequest};
use lode_core::catalog::{CatalogFailure, changes};
use lode_core::cluster::inventory::CommittedBlob;
use lode_core::object::BlobId;
use lode_core::recovery::{Driver, Event, Recovery, RecoveryError};
use rusqlite::{Connection, params};

pub use self::error::{PutBackError, ReconcileError};
pub use self::find::AskError;
pub(crate) use self::find::{read_blob, read_copies};
pub(crate) use self::former::tell_current;
pub use self::former::{known_peers, tell_former};
pub use self::lineage::{Lineage, lineage, tell_successor};
pub use self::settings::{ReadSettingsError, later_settings, read_settings, read_settings_with};
pub use self::status::{
    accept, assert_new, catalog_status, declare_stale, former_ids, is_any_unread, known_servers, memory,
    memory_of_some, note_reading, owner_of_new_disks, set_may_lack_objects, share_disks, start_afresh,
};
use crate::catalog::Catalog;
use crate::catalog::root_key::RootKey;
use crate::catalog::settings::{KeyOpener, Secret, SettingsKey};
use crate::http::client::HttpClient;
use crate::node::questions::confirm_labels;
use crate::node::start::fresh_incarnation;

/// Nothing in the file outlives the process, so it needs no journal. One open transaction keeps up to 16 MiB in memory.
const SET_UP: &str = "
    PRAGMA journal_mode = off; PRAGMA synchronous = off; PRAGMA locking_mode = exclusive;
    PRAGMA page_size = 16384; PRAGMA cache_size = -16384;
    BEGIN;
    CREATE TABLE lines (name BLOB PRIMARY KEY, line TEXT NOT NULL) WITHOUT ROWID";

/// The driver of one recovery.
pub struct Recoverer<'a> {
    catalog: &'a dyn Catalog,
    client: &'a HttpClient,
    lines: Mutex<Connection>,
    /// One for each secret.
    openers: Vec<Mutex<KeyOpener>>,
    /// Whether the recovered catalog is thrown away. Its guesses must not become labels then.
    is_trial: bool,
    report: &'a (dyn Fn(Event<'_>) + Sync),
}

impl<'a> Recoverer<'a> {
    /// The temporary file is in `folder`, and takes about 3 KB for each blob. It has no name there, so it also goes if the
    /// process is killed.
    ///
    /// # Errors
    /// If the file cannot be made.
    pub fn new(
        catalog: &'a dyn Catalog,
        client: &'a HttpClient,
        folder: &Path,
        report: &'a (dyn Fn(Event<'_>) + Sync),
    ) -> Result<Self, RecoveryError> {
        let open = || {
            let file = tempfile::Builder::new().prefix(".recovery-").tempfile_in(folder)?;
            let connection = Connection::open(file.path())?;
            connection.execute_batch(SET_UP)?;
            Ok::<_, Box<dyn std::error::Error>>(connection)
        };
        let lines = open().map_err(|error| RecoveryError::Sorting(format!("{}: {error}", folder.display())))?;
        Ok(Self { catalog, client, lines: Mutex::new(lines), openers: Vec::new(), is_trial: false, report })
    }

    /// Decrypts access keys with the root key of the API servers. If several keys are added, each is tried.
    #[must_use]
    pub fn with_root_key(self, key: RootKey) -> Self {
        self.with_secret(Secret::Root(key))
    }

    /// Decrypts access keys with the [settings key](crate::api::ApiServerBuilder::settings_key) of the API servers.
    #[must_use]
    pub fn with_settings_key(self, key: SettingsKey) -> Self {
        self.with_secret(Secret::Random(key))
    }

    fn with_secret(mut self, secret: Secret) -> Self {
        self.openers.push(Mutex::new(KeyOpener::new(secret)));
        self
    }

    /// Adds all that these data servers hold. Calls `told` with the number of copies so far. Returns the servers that have not
    /// sent everything, with the reasons: the recovery must then be begun again without them.
    ///
    /// # Errors
    /// If the temporary file fails.
    pub async fn read_servers(
        &self,
        recovery: &mut Recovery<'_>,
        servers: &[ServerAddress],
        mut told: impl FnMut(u64),
    ) -> Result<Vec<(ServerAddress, AskError)>, RecoveryError> {
        let (log, mut count) = (changes::path(), 0);
        read_copies(self.client, servers, |find::FoundPage { copies, damaged_labels, .. }| {
            count += copies.iter().filter(|copy| copy.description.path != log).count() as u64;
            told(count);
            copies.into_iter().try_for_each(|copy| recovery.add(copy))?;
            damaged_labels.into_iter().try_for_each(|blob| recovery.note_damaged_label(blob))
        })
        .await
    }
}

/// An id for a catalog that was recovered or accepted.
#[must_use]
pub fn new_id() -> CatalogId {
    CatalogId::new(fresh_incarnation().number())
}

impl Driver for Recoverer<'_> {
    fn ask(&self, request: CatalogRequest) -> BoxFuture<'_, Result<CatalogAnswer, CatalogFailure>> {
        self.catalog.ask(request)
    }

    fn label(&self, server: ServerAddress, labels: Vec<CommittedBlob>) -> BoxFuture<'_, ()> {
        const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(30);
        Box::pin(async move {
            if !self.is_trial
                && let Err(error) = confirm_labels(self.client, &server, &labels, TIMEOUT).await
            {
                tracing::warn!(%server, %error, "a disk has not recorded the ids of recovered versions yet");
            }
        })
    }

    fn read(&self, blob: BlobId, holders: Vec<ServerAddress>) -> BoxFuture<'_, Result<Vec<u8>, String>> {
        Box::pin(async move { read_blob(self.client, blob, &holders).await.map_err(|failures| failures.join("; ")) })
    }

    fn open(&self, sealed: &str) -> Option<AccessKey> {
        self.openers.iter().find_map(|opener| locked(opener).open(sealed))
    }

    fn open_text(&self, sealed: &str) -> Option<String> {
        self.openers.iter().find_map(|opener| locked(opener).open_text(sealed))
    }

    fn keep(&self, name: &str, line: &str) -> Result<(), String> {
        let lines = locked(&self.lines);
        let insert = lines.prepare_cached("INSERT OR REPLACE INTO lines (name, line) VALUES (?1, ?2)");
        let inserted = insert.and_then(|mut insert| insert.execute(params![name.as_bytes(), line]));
        inserted.map(drop).map_err(|error| error.to_string())
    }

    fn kept(&self, after: &str, limit: usize) -> Result<Vec<(String, String)>, String> {
        let lines = locked(&self.lines);
        let read = || {
            let mut select = lines.prepare_cached("SELECT name, line FROM lines WHERE name > ?1 ORDER BY name")?;
            let rows = select.query_map([after.as_bytes()], |row| {
                Ok((String::from_utf8_lossy(row.get_ref(0)?.as_bytes()?).into_owned(), row.get(1)?))
            })?;
            rows.take(limit).collect::<Result<_, rusqlite::Error>>()
        };
        read().map_err(|error| error.to_string())
    }

    fn report(&self, event: Event<'_>) {
        (self.report)(event);
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
