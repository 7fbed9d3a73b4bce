//! Opens the file: checks whether it is a catalog, creates one if needed, and migrates it to the schema of this
//! version.

mod file_system;
mod sealing;

use std::fs::File;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rusqlite::config::DbConfig;
use rusqlite::{Connection, ErrorCode, OpenFlags, TransactionBehavior};
use rustix::fs::Access;

use super::checkpoint::journal_kept_bytes;
use super::failure::reason;
use super::vfs::{self, Seals};
use super::{OpenError, backup, damage, mirror, place};
use crate::base::machine::Machine;

/// How long to wait for another process that is writing before reporting that the catalog is unavailable.
pub(super) const TIMEOUT: Duration = Duration::from_secs(5);

/// `LODE`: the application ID that marks an SQLite file as a Lode catalog.
pub(super) const APPLICATION: u32 = u32::from_be_bytes(*b"LODE");

/// Each script migrates the previous schema to the next. The first one creates schema 1.
const MIGRATIONS: [&str; 16] = [
    include_str!("schema_1.sql"),
    include_str!("schema_2.sql"),
    include_str!("schema_3.sql"),
    include_str!("schema_4.sql"),
    include_str!("schema_5.sql"),
    include_str!("schema_6.sql"),
    include_str!("schema_7.sql"),
    include_str!("schema_8.sql"),
    include_str!("schema_9.sql"),
    include_str!("schema_10.sql"),
    include_str!("schema_11.sql"),
    include_str!("schema_12.sql"),
    include_str!("schema_13.sql"),
    include_str!("schema_14.sql"),
    include_str!("schema_15.sql"),
    include_str!("schema_16.sql"),
];

/// Text columns that releases with schema 5 added when they opened a catalog, each with its table.
const LATE_COLUMNS: [(&str, &str); 3] = [("versions", "properties"), ("listed", "s3_tag"), ("listed", "storage_class")];

/// How long to wait for another process that may be migrating the catalog.
const MIGRATION_TIMEOUT: Duration = Duration::from_secs(600);

/// The usual page cache of the writer. This is enough for the upper levels of all indexes with some ten million names.
const WRITER_CACHE_BYTES: usize = 32 << 20;

/// Page cache of each reader, in KiB. SQLite empties it after every write, so more would rarely be used.
const READER_CACHE_KIB: i64 = 2 << 10;

/// Capacity of the cache of prepared statements. All statements fit into it.
const STATEMENTS: usize = 256;

/// What kind of file this is, according to its contents.
enum Kind {
    /// The file is empty.
    Empty,
    /// The file is a catalog with this schema.
    Catalog { schema: u32 },
    /// The file is something else.
    Foreign,
}

/// Opens the writer's connection. Creates the catalog if there is none, and migrates it to the latest schema. Blocks.
pub(super) fn for_writing(path: &Path) -> Result<Connection, OpenError> {
    if mirror::at(path).is_none() {
        check_place(path)?;
    }
    let begun = Instant::now();
    loop {
        // SQLite's own busy timeout does not always apply while the journal is being set up.
        match try_for_writing(path) {
            Err(DbError::Sqlite(error)) if is_busy(&error) && begun.elapsed() < TIMEOUT => {
                std::thread::sleep(Duration::from_millis(10));
            }
            told => return told.map_err(|trouble| trouble.at(path)),
        }
    }
}

/// Opens a connection for reading. The catalog must have been opened for writing before.
pub(super) fn for_reading(path: &Path) -> Result<Connection, OpenError> {
    let open = || {
        let connection = vfs::connect(path, OpenFlags::SQLITE_OPEN_READ_ONLY, Seals::IfSealed)?;
        // Requests that have to wait for another process set a timeout of their own: see readers.rs.
        connection.busy_timeout(Duration::ZERO)?;
        connection.pragma_update(None, "query_only", true)?;
        connection.pragma_update(None, "cache_size", -READER_CACHE_KIB)?;
        keep_statements(&connection)?;
        Ok(connection)
    };
    open().map_err(|error| DbError::Sqlite(error).at(path))
}

fn check_place(path: &Path) -> Result<(), OpenError> {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    if !folder.is_dir() {
        return Err(OpenError::NoFolder { folder: folder.to_owned() });
    }
    if path.exists() && !path.is_file() {
        return Err(OpenError::NotAFile { path: path.to_owned() });
    }
    if let Some(reason) = place::unsafe_name(path) {
        return Err(OpenError::Other { path: path.to_owned(), reason: reason.to_owned() });
    }
    // SQLite creates more files in the same folder.
    let is_writable = |path: &Path| rustix::fs::access(path, Access::WRITE_OK).is_ok();
    if !is_writable(folder) || (path.exists() && !is_writable(path)) {
        return Err(OpenError::ReadOnly { path: path.to_owned() });
    }
    if !file_system::suits(path, folder) {
        return Err(OpenError::FileSystem { path: path.to_owned() });
    }
    Ok(())
}

/// Creates an empty file that only its owner can read, if there is none. The catalog holds the secrets of access keys.
/// SQLite gives the files beside it the same permissions.
fn create_for_its_owner(path: &Path) {
    // If this fails, SQLite reports the reason.
    let _created = File::options().write(true).create_new(true).mode(0o600).open(path);
}

fn try_for_writing(path: &Path) -> Result<Connection, DbError> {
    create_for_its_owner(path);
    let access = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_CREATE;
    let mut connection = vfs::connect(path, access, Seals::IfSealed)?;
    connection.busy_timeout(TIMEOUT)?;
    // Check this first: a file that belongs to another program must not be changed.
    schema_of(&connection)?;
    set_up(&connection, path)?;
    let is_checked = migrate(&mut connection, path)?;
    let moved_to: Option<String> = connection.query_row("SELECT moved_to FROM catalog_state", (), |row| row.get(0))?;
    if let Some(to) = moved_to {
        return Err(DbError::Moved { to });
    }
    if !vfs::is_sealed(&connection)? {
        sealing::seal(&connection, path, is_checked)?;
    }
    Ok(connection)
}

fn assert_whole(connection: &Connection, path: &Path) -> Result<(), DbError> {
    damage::find(connection, path)?.map_or(Ok(()), |damage| Err(DbError::Damaged { damage }))
}

fn set_up(connection: &Connection, path: &Path) -> Result<(), DbError> {
    let set = |name, value: &str| connection.pragma_update_and_check(None, name, value, |row| row.get::<_, String>(0));
    if set("journal_mode", "wal")? != "wal" {
        return Err(DbError::NoWal);
    }
    connection.pragma_update(None, "synchronous", "full")?;
    connection.pragma_update(None, "foreign_keys", true)?;
    connection.pragma_update(None, "temp_store", "memory")?;
    let cache_kib = writer_cache_bytes(Machine::this()) >> 10;
    connection.pragma_update(None, "cache_size", -cache_kib.cast_signed())?;
    // When the journal restarts, its file is truncated to this size and the rest is returned to the file system.
    let kept_bytes = i64::try_from(journal_kept_bytes(path)).unwrap_or(i64::MAX);
    connection.pragma_update(None, "journal_size_limit", kept_bytes)?;
    // checkpoint.rs runs the checkpoints.
    connection.pragma_update(None, "wal_autocheckpoint", 0)?;
    Ok(keep_statements(connection)?)
}

/// Less than usual below 1 GiB of memory, and more above 32 GiB. The cache takes memory only as it fills.
fn writer_cache_bytes(machine: Machine) -> usize {
    let least = machine.memory_share(32, WRITER_CACHE_BYTES / 8..=WRITER_CACHE_BYTES);
    machine.memory_share(1024, least..=8 * WRITER_CACHE_BYTES)
}

/// Caches prepared statements. Without the second setting, SQLite as it is built here plans a statement again for each
/// new bound value, which takes longer than running it.
fn keep_statements(connection: &Connection) -> Result<(), rusqlite::Error> {
    connection.set_prepared_statement_cache_capacity(STATEMENTS);
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_QPSG, true).map(drop)
}

/// Checks that the catalog still has the schema that it had when it was opened. Another process may run a later version
/// of Lode and have migrated it.
///
/// # Errors
/// A message if the schema has changed or cannot be read.
pub(super) fn check_schema(connection: &Connection) -> Result<(), String> {
    // Each transaction checks this, and `kind_of` has SQLite compile two statements.
    let schema =
        connection.prepare_cached("PRAGMA user_version").and_then(|mut read| read.query_row((), |row| row.get(0)));
    if schema == Ok(known_schema()) {
        return Ok(());
    }
    match kind_of(connection) {
        Ok(Kind::Catalog { schema }) if schema == known_schema() => Ok(()),
        Ok(Kind::Catalog { schema }) => Err(format!(
            "another process has migrated the catalog to schema {schema}, but this version of Lode supports only \
             schemas up to {}: upgrade this server as well",
            known_schema()
        )),
        Ok(Kind::Empty | Kind::Foreign) => {
            Err("the catalog file was replaced by something else: restart this server".to_owned())
        }
        Err(error) => Err(reason(&error)),
    }
}

/// Migrates to the latest schema, in one transaction. Several processes may try this at the same time. Returns whether this
/// one did it, and so has checked the catalog.
fn migrate(connection: &mut Connection, path: &Path) -> Result<bool, DbError> {
    let schema = schema_of(connection)?;
    if schema > 0 && (schema < known_schema() || !vfs::is_sealed(connection)?) {
        connection.busy_timeout(MIGRATION_TIMEOUT)?;
    }
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    transaction.busy_timeout(TIMEOUT)?;
    let found = schema_of(&transaction)?;
    if found == known_schema() {
        return Ok(transaction.commit().map(|()| false)?);
    }
    if found > 0 {
        assert_whole(&transaction, path)?;
        // The transaction keeps other writers out, so the backup has everything that an older server has acknowledged.
        let backup = place::with_suffix(&place::shown(path), &format!("-schema-{found}"));
        // The disk may have no room for a second copy beside that of an attempt that has failed.
        let _removed = std::fs::remove_file(&backup);
        tracing::info!(backup = %backup.display(), "backing up the catalog before it is migrated");
        backup::copy(path, &backup).map_err(|error| DbError::NoBackup { backup, error })?;
        tracing::info!(from = found, to = known_schema(), "migrating the catalog; older API servers stop working");
    }
    for (schema, script) in (1..).zip(MIGRATIONS).filter(|(schema, _)| *schema > found) {
        if schema == 6 {
            add_late_columns(&transaction)?;
        }
        transaction.execute_batch(script)?;
    }
    transaction.pragma_update(None, "application_id", APPLICATION)?;
    transaction.pragma_update(None, "user_version", known_schema())?;
    Ok(transaction.commit().map(|()| true)?)
}

fn add_late_columns(connection: &Connection) -> Result<(), rusqlite::Error> {
    for (table, column) in LATE_COLUMNS {
        if !connection.column_exists(None, table, column)? {
            connection.execute_batch(&format!("ALTER TABLE {table} ADD COLUMN {column} TEXT"))?;
        }
    }
    Ok(())
}

/// The schema of the catalog, or 0 if the file is empty.
fn schema_of(connection: &Connection) -> Result<u32, DbError> {
    match kind_of(connection)? {
        Kind::Empty => Ok(0),
        Kind::Catalog { schema } if schema <= known_schema() => Ok(schema),
        Kind::Catalog { schema } => Err(DbError::Newer { schema }),
        Kind::Foreign => Err(DbError::NotACatalog),
    }
}

/// Whether this release would migrate the catalog when it opens it.
pub(super) fn has_older_schema(connection: &Connection) -> Result<bool, rusqlite::Error> {
    Ok(matches!(kind_of(connection)?, Kind::Catalog { schema } if schema < known_schema()))
}

/// Whether a later release has migrated the catalog.
pub(super) fn has_newer_schema(connection: &Connection) -> Result<bool, rusqlite::Error> {
    Ok(matches!(kind_of(connection)?, Kind::Catalog { schema } if schema > known_schema()))
}

fn kind_of(connection: &Connection) -> Result<Kind, rusqlite::Error> {
    // A single statement, because another process may be creating the catalog right now.
    let mut select = connection.prepare_cached(
        "SELECT application_id, user_version, EXISTS (SELECT * FROM sqlite_schema)
         FROM pragma_application_id, pragma_user_version",
    )?;
    let told = select.query_row((), |row| Ok((row.get(0)?, row.get(1)?, row.get(2)?)));
    let (application, schema, has_tables): (u32, u32, bool) = told?;
    Ok(match (application, schema, has_tables) {
        (APPLICATION, schema, true) if schema > 0 => Kind::Catalog { schema },
        (0, 0, false) => Kind::Empty,
        _ => Kind::Foreign,
    })
}

fn known_schema() -> u32 {
    u32::try_from(MIGRATIONS.len()).unwrap_or(u32::MAX)
}

fn is_busy(error: &rusqlite::Error) -> bool {
    matches!(error.sqlite_error_code(), Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked))
}

/// An error without the path, for functions that do not know the path.
#[derive(Debug, thiserror::Error)]
enum DbError {
    #[error("the catalog cannot have a journal")]
    NoWal,
    #[error("the schema {schema} is unknown")]
    Newer { schema: u32 },
    #[error("the file is not a catalog")]
    NotACatalog,
    #[error("the catalog is damaged: {damage}")]
    Damaged { damage: String },
    #[error("the catalog cannot be backed up: {error}")]
    NoBackup { backup: PathBuf, error: OpenError },
    #[error("the catalog was moved to {to}")]
    Moved { to: String },
    #[error(transparent)]
    Sqlite(#[from] rusqlite::Error),
}

impl DbError {
    fn at(self, path: &Path) -> OpenError {
        let path = path.to_owned();
        match self {
            Self::NoWal => OpenError::FileSystem { path },
            Self::Newer { schema } => OpenError::Newer { path, found: schema, known: known_schema() },
            Self::NotACatalog => OpenError::NotACatalog { path },
            Self::Damaged { damage } => OpenError::damaged(&path, &damage),
            Self::Moved { to } => OpenError::Moved { path, to },
            Self::NoBackup { backup, error } => {
                let cause = if let OpenError::Other { reason, .. } = error { reason } else { error.to_string() };
                let reason = format!("before its migration it must be copied to {}: {cause}", backup.display());
                OpenError::Other { path, reason }
            }
            Self::Sqlite(error) => match error.sqlite_error_code() {
                Some(ErrorCode::NotADatabase) => OpenError::NotACatalog { path },
                Some(ErrorCode::ReadOnly) => OpenError::ReadOnly { path },
                _ => OpenError::Other { path, reason: reason(&error) },
            },
        }
    }
}
