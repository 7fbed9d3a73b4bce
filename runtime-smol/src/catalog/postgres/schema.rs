//! Creates the schema `lode` in the database, or migrates it to the latest version. The first server to connect does
//! this.

use super::admission::{Content, NO_CATALOG, OTHERS_SERVE};
use super::error::DbError;
use super::limits::MIGRATION_LIMIT;
use super::session::{PLAN_FREELY, Session};

/// The version of the schema that this release uses.
pub(super) const VERSION: usize = 16;

/// The same, as the database has it.
pub(super) const KNOWN: i64 = VERSION as i64;

/// Each script migrates the schema to the next version, starting from an empty database. Never change a script after
/// its release: add another file instead.
const MIGRATIONS: [&str; VERSION] = [
    include_str!("schema/1.sql"),
    include_str!("schema/2.sql"),
    include_str!("schema/3.sql"),
    include_str!("schema/4.sql"),
    include_str!("schema/5.sql"),
    include_str!("schema/6.sql"),
    include_str!("schema/7.sql"),
    include_str!("schema/8.sql"),
    include_str!("schema/9.sql"),
    include_str!("schema/10.sql"),
    include_str!("schema/11.sql"),
    include_str!("schema/12.sql"),
    include_str!("schema/13.sql"),
    include_str!("schema/14.sql"),
    include_str!("schema/15.sql"),
    include_str!("schema/16.sql"),
];

const BACK_UP: &str = include_str!("schema/back_up.sql");

const LOCK_ALL: &str = include_str!("schema/lock_all.sql");

/// Only one process at a time migrates. The lock is held until the end of the transaction, so the next process finds
/// the finished work of the first. There is no statement timeout while waiting for it. The number is `lode` in ASCII.
const TAKE_TURNS: &str = "
    SET LOCAL statement_timeout = 0;
    SET LOCAL idle_in_transaction_session_timeout = 0;
    SELECT pg_advisory_xact_lock(1819239525)";

/// Returns a row while `pg_restore` is connected to this database. Each user sees these columns of all connections.
const IS_RESTORING: &str =
    "SELECT FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'pg_restore'";

const NOTE_VERSION: &str = "INSERT INTO lode.schema_version (version) VALUES ($1)";

/// `CREATE SCHEMA IF NOT EXISTS` would need the privilege to create schemas even if this one exists.
const FIRST_OF_ALL: &str = "
    DO $$ BEGIN
        IF to_regnamespace('lode') IS NULL THEN
            CREATE SCHEMA lode;
        END IF;
    END $$;
    CREATE TABLE lode.schema_version (version BIGINT PRIMARY KEY, since TIMESTAMPTZ NOT NULL DEFAULT now())";

/// Who opens the catalog.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Opener {
    /// It creates no catalog beside servers that have had one: the operator may be about to restore it.
    Server,
    Command,
}

/// Why the database cannot be used.
#[derive(Debug)]
pub(super) enum SchemaError {
    /// A later version of Lode has migrated the schema.
    Newer { found: i64, known: i64 },
    /// There is a schema `lode` that does not belong to Lode.
    Foreign,
    /// A restore may be under way, for this reason.
    Awaited(String),
    /// PostgreSQL failed or refused.
    DbError(DbError),
}

impl From<DbError> for SchemaError {
    fn from(error: DbError) -> Self {
        Self::DbError(error)
    }
}

/// Backs the catalog up and migrates it to the latest version, in one transaction.
pub(super) async fn migrate(session: &mut Session, opener: Opener) -> Result<(), SchemaError> {
    session.begin().await?;
    session.script(TAKE_TURNS, MIGRATION_LIMIT).await?;
    session.script(PLAN_FREELY, MIGRATION_LIMIT).await?;
    let found = version(session, opener).await?;
    if found > KNOWN {
        return Err(SchemaError::Newer { found, known: KNOWN });
    }
    if (1..KNOWN).contains(&found) {
        tracing::info!(
            "copying the catalog to the tables lode.backup_* before it is migrated; SELECT lode.drop_backup() removes them"
        );
        session.script(BACK_UP, MIGRATION_LIMIT).await?;
        session.script(LOCK_ALL, MIGRATION_LIMIT).await?;
    }
    for (version, script) in (1..).zip(MIGRATIONS).filter(|(version, _)| *version > found) {
        if version == 1 {
            session.script(FIRST_OF_ALL, MIGRATION_LIMIT).await?;
        }
        tracing::info!(version, "migrating the catalog to the current schema; with many objects this takes minutes");
        session.script(script, MIGRATION_LIMIT).await?;
        session.rows(sqlx::query(NOTE_VERSION).bind(version)).await?;
    }
    session.commit().await?;
    Ok(())
}

/// Whether the database has a catalog of an earlier version that lacks this setting of the bucket `objects`.
pub(super) async fn is_older_without_setting(session: &mut Session, name: &str) -> Result<bool, DbError> {
    const FIRST_WITH_SETTINGS: i64 = 6;
    const SELECT: &str = "SELECT FROM lode.bucket_settings WHERE bucket = 'objects' AND name = $1";
    match Content::read(session).await? {
        Content::Complete { version: ..FIRST_WITH_SETTINGS } => Ok(true),
        Content::Complete { version: FIRST_WITH_SETTINGS..KNOWN } => {
            Ok(session.rows(sqlx::query(SELECT).bind(name)).await?.is_empty())
        }
        Content::Complete { .. } | Content::Nothing | Content::Foreign | Content::Unfinished(_) => Ok(false),
    }
}

/// The version to migrate from, which is 0 without a catalog.
async fn version(session: &mut Session, opener: Opener) -> Result<i64, SchemaError> {
    let is_restoring = !session.rows(sqlx::query(IS_RESTORING)).await?.is_empty();
    match Content::read(session).await {
        Ok(Content::Complete { version }) if version >= KNOWN => Ok(version),
        Ok(Content::Unfinished(reason)) => Err(SchemaError::Awaited(reason)),
        // It may not have created the schema yet, or not have granted the privileges.
        Ok(Content::Complete { .. } | Content::Nothing | Content::Foreign) | Err(_) if is_restoring => Err(
            SchemaError::Awaited("pg_restore is working on its database. Lode resumes when that is done".to_owned()),
        ),
        Ok(Content::Nothing)
            if opener == Opener::Server && !session.rows(sqlx::query(OTHERS_SERVE)).await?.is_empty() =>
        {
            Err(SchemaError::Awaited(NO_CATALOG.to_owned()))
        }
        Ok(Content::Complete { version }) => Ok(version),
        Ok(Content::Nothing) => Ok(0),
        Ok(Content::Foreign) => Err(SchemaError::Foreign),
        Err(error) => Err(error.into()),
    }
}
