//! Creates the schema `lode` in the database, or migrates it to the latest version. The first server to connect does
//! this.

use sqlx::Row as _;

use super::limits::MIGRATION_LIMIT;
use super::session::{PLAN_FREELY, Session};
use super::trouble::{Trouble, sentence};

/// The version of the schema that this release uses.
pub(super) const VERSION: usize = 9;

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
];

const BACK_UP: &str = include_str!("schema/back_up.sql");

const LOCK_ALL: &str = include_str!("schema/lock_all.sql");

/// Only one process at a time migrates. The lock is held until the end of the transaction, so the next process finds
/// the finished work of the first. There is no statement timeout while waiting for it. The number is `lode` in ASCII.
const TAKE_TURNS: &str = "
    SET LOCAL statement_timeout = 0;
    SET LOCAL idle_in_transaction_session_timeout = 0;
    SELECT pg_advisory_xact_lock(1819239525)";

/// Checks whether the schema exists, whether it contains anything, and whether it belongs to Lode.
const LOOK: &str = "
    SELECT EXISTS (SELECT FROM pg_namespace WHERE nspname = 'lode') AS exists,
           EXISTS (SELECT FROM pg_class WHERE relnamespace = to_regnamespace('lode')) AS has_content,
           to_regclass('lode.schema_version') IS NOT NULL AS is_ours";

const NOTE_VERSION: &str = "INSERT INTO lode.schema_version (version) VALUES ($1)";

/// `CREATE SCHEMA IF NOT EXISTS` would need the privilege to create schemas even if this one exists.
const FIRST_OF_ALL: &str = "
    DO $$ BEGIN
        IF to_regnamespace('lode') IS NULL THEN
            CREATE SCHEMA lode;
        END IF;
    END $$;
    CREATE TABLE lode.schema_version (version BIGINT PRIMARY KEY, since TIMESTAMPTZ NOT NULL DEFAULT now())";

/// Why the database cannot be used.
#[derive(Debug)]
pub(super) enum SchemaTrouble {
    /// A later version of Lode has migrated the schema.
    Newer { found: i64, known: i64 },
    /// There is a schema `lode` that does not belong to Lode.
    Foreign,
    /// PostgreSQL failed or refused.
    Trouble(Trouble),
}

impl From<Trouble> for SchemaTrouble {
    fn from(trouble: Trouble) -> Self {
        Self::Trouble(trouble)
    }
}

/// Backs the catalog up and migrates it to the latest version, in one transaction.
pub(super) async fn migrate(session: &mut Session) -> Result<(), SchemaTrouble> {
    session.begin().await?;
    session.script(TAKE_TURNS, MIGRATION_LIMIT).await?;
    session.script(PLAN_FREELY, MIGRATION_LIMIT).await?;
    let found = version(session).await?;
    let known = i64::try_from(MIGRATIONS.len()).unwrap_or(i64::MAX);
    if found > known {
        return Err(SchemaTrouble::Newer { found, known });
    }
    if (1..known).contains(&found) {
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

/// The version of the schema. It is 0 if there is no schema, or an empty one that an administrator has created for us.
async fn version(session: &mut Session) -> Result<i64, SchemaTrouble> {
    let row = session.row(sqlx::query(LOOK).persistent(false)).await?;
    let read = || Ok((row.try_get("exists")?, row.try_get("has_content")?, row.try_get("is_ours")?));
    let (exists, has_content, is_ours): (bool, bool, bool) = read().map_err(|error| unreadable(&error))?;
    match (exists, has_content, is_ours) {
        (false, _, _) | (true, false, _) => Ok(0),
        (true, true, false) => Err(SchemaTrouble::Foreign),
        (true, true, true) => {
            let latest = "SELECT coalesce(max(version), 0) AS version FROM lode.schema_version";
            let row = session.row(sqlx::query(latest).persistent(false)).await?;
            Ok(row.try_get("version").map_err(|error| unreadable(&error))?)
        }
    }
}

fn unreadable(error: &sqlx::Error) -> Trouble {
    Trouble::Refused(sentence(error))
}
