//! Keeps requests away from a catalog that is being restored. Its tables may be empty, and a row of ours would make the restore fail.
//!
//! The pool inspects the schema when a connection has reached other tables, or PostgreSQL has refused a request. In between, the
//! [witness](super::witness) of each connection notices when its tables are dropped.
//!
//! | the database has         | a request            | a server that starts                                  |
//! |--------------------------|----------------------|-------------------------------------------------------|
//! | no catalog               | is refused           | creates one, unless `pg_restore` or other servers run |
//! | a part of one            | is refused           | waits                                                 |
//! | a complete, earlier one  | waits for migration  | migrates it, unless `pg_restore` runs                 |
//! | a complete, current one  | is carried out       | uses it                                               |

use std::sync::{Mutex, MutexGuard, PoisonError};

use smol::channel::{Receiver, Sender, bounded};

use super::error::DbError;
use super::row::Reading;
use super::run::Run;
use super::schema::KNOWN;
use super::session::Session;
use super::witness::Witness;

/// A restore creates the functions before the tables, in the order of their names. In each version of the schema, the first
/// function is one of these three. So they show that a restore has begun.
const INSPECT_SCHEMA: &str = "
    SELECT EXISTS (SELECT FROM pg_class WHERE relnamespace = to_regnamespace('lode')) AS has_tables,
           EXISTS (SELECT FROM pg_proc WHERE pronamespace = to_regnamespace('lode')
                   AND proname IN ('add_size', 'bucket_keeps_fewer', 'now_millis')) AS has_functions,
           to_regclass('lode.schema_version') IS NOT NULL AS has_version";

/// Returns the version of the schema, and names something that is missing from it, if anything is.
const MISSING: &str = include_str!("schema/missing.sql");

/// Each connection that serves requests holds this advisory lock until it is closed, so that a starting server can tell that others
/// are running. The number follows those of the locks for migrations and for buckets.
const TAKE_SERVING_LOCK: &str = "SELECT pg_try_advisory_lock_shared(1819239527)";

/// Returns a row if other connections have that lock.
pub(super) const OTHERS_SERVE: &str = "SELECT WHERE NOT pg_try_advisory_xact_lock(1819239527)";

/// Why a database without a catalog is not used.
pub(super) const NO_CATALOG: &str = "its database has no tables. If a backup is being restored, Lode resumes afterwards. If \
     the catalog is lost, run `lode catalog recover`";

/// What the schema `lode` contains.
#[derive(Debug)]
pub(super) enum Content {
    /// There is no schema, or an empty one that an administrator has created for us.
    Nothing,
    /// Tables that do not belong to Lode.
    Foreign,
    /// A part of a catalog. The text explains that to the operator.
    Unfinished(String),
    Complete {
        version: i64,
    },
}

impl Content {
    /// Inspects the schema.
    pub(super) async fn read(session: &mut Session) -> Result<Self, DbError> {
        let row = session.row(sqlx::query(INSPECT_SCHEMA)).await?;
        let row = Reading(&row);
        let has_version_table: bool = row.get("has_version")?;
        if !has_version_table {
            return Ok(if row.get("has_functions")? {
                Self::lacking("tables")
            } else if row.get("has_tables")? {
                Self::Foreign
            } else {
                Self::Nothing
            });
        }
        let row = session.row(sqlx::query(MISSING)).await?;
        let row = Reading(&row);
        let version: Option<i64> = row.get("version")?;
        let missing: Option<&str> = row.get("missing")?;
        let Some(version) = version else { return Ok(Self::lacking("its rows")) };
        Ok(missing.map_or(Self::Complete { version }, Self::lacking))
    }

    fn lacking(what: &str) -> Self {
        Self::Unfinished(format!(
            "it is being restored, and still lacks {what}. Lode resumes when that is done. If the restore was interrupted, \
             run DROP SCHEMA lode CASCADE, and then restore again or run `lode catalog recover`"
        ))
    }
}

/// Whether a request may use a connection.
#[derive(Debug)]
pub(super) enum Decision {
    Admitted,
    /// The connection was opened before the tables were created, so it has no witness. Another one is needed.
    Reconnect,
    Refused(String),
}

/// Checks the connections of one pool.
#[derive(Debug)]
pub(super) struct Admission {
    state: Mutex<State>,
    /// The two ends of a channel that has a message while a migration is due.
    migration_sender: Sender<()>,
    migration_receiver: Receiver<()>,
}

#[derive(Debug, Default)]
struct State {
    /// The run in which the catalog was found complete. `None` if the schema must be inspected again.
    complete_in: Option<Run>,
    /// The witness of the tables that were used last.
    last_used_tables: Option<Witness>,
    /// Why the catalog is not used, if it is not.
    unavailable_reason: Option<String>,
}

impl Admission {
    pub(super) fn new() -> Self {
        let (migration_sender, migration_receiver) = bounded(1);
        Self { state: Mutex::default(), migration_sender, migration_receiver }
    }

    /// Decides whether a request may use this connection. That costs no round trip, unless the connection is new or the catalog is
    /// in doubt.
    pub(super) async fn check(&self, session: &mut Session) -> Result<Decision, DbError> {
        if !session.has_served {
            session.has_served = true;
            session.rows(sqlx::query(TAKE_SERVING_LOCK)).await?;
        }
        if self.lock().complete_in.as_ref() == Some(session.run()) {
            return Ok(Decision::Admitted);
        }
        let witness = session.run().schema;
        let reason = match Content::read(session).await? {
            Content::Nothing | Content::Foreign => NO_CATALOG.to_owned(),
            Content::Unfinished(reason) => reason,
            Content::Complete { .. } if witness.is_none() => return Ok(Decision::Reconnect),
            Content::Complete { version } if version >= KNOWN => {
                self.found_complete(session.run());
                return Ok(Decision::Admitted);
            }
            // The same tables with an earlier version mean a downgrade. Migrating them would undo the operator's work, and replace
            // the backup from the last migration.
            Content::Complete { version } if self.lock().last_used_tables == witness => {
                format!("it was downgraded to version {version}: stop this server")
            }
            Content::Complete { version } => {
                let _is_due_already = self.migration_sender.try_send(());
                format!("a backup with version {version} was restored, and is not migrated yet")
            }
        };
        self.note_unavailable(&reason);
        Ok(Decision::Refused(reason))
    }

    /// Notes that a connection to this run has found the complete catalog with the current version.
    pub(super) fn found_complete(&self, run: &Run) {
        // A connection without a witness would not notice a restore, so it must not be admitted without an inspection.
        let complete_in = run.schema.is_some().then(|| run.clone());
        let found = State { complete_in, last_used_tables: run.schema, unavailable_reason: None };
        let before = std::mem::replace(&mut *self.lock(), found);
        if before.unavailable_reason.is_some() {
            tracing::info!("the catalog is complete");
        }
    }

    /// Makes the next request inspect the schema again.
    pub(super) fn doubt(&self) {
        self.lock().complete_in = None;
    }

    /// Notes why the catalog is not used. Only the first reason in a row is logged.
    pub(super) fn note_unavailable(&self, reason: &str) {
        let earlier_reason = self.lock().unavailable_reason.replace(reason.to_owned());
        if earlier_reason.is_none() {
            tracing::warn!("the catalog is unavailable: {reason}");
        }
    }

    /// Why the catalog was not used the last time, if it was not.
    pub(super) fn unavailable_reason(&self) -> Option<String> {
        self.lock().unavailable_reason.clone()
    }

    /// Waits until a request has found a restored backup of an earlier version.
    pub(super) async fn until_migration_is_due(&self) {
        let _sender_lives = self.migration_receiver.recv().await;
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
