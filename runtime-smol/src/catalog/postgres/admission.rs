//! Keeps requests away from a catalog that is being restored. Its tables may be empty, and a row of ours would make the restore fail.
//!
//! The pool looks at the schema when a connection has reached other tables, or PostgreSQL has refused a request. In between, the
//! [witness](super::witness) of each connection notices when its tables are dropped.
//!
//! | the database has         | a request            | a server that starts                                  |
//! |--------------------------|----------------------|-------------------------------------------------------|
//! | no catalog               | is refused           | creates one, unless `pg_restore` or other servers run |
//! | a part of one            | is refused           | waits                                                 |
//! | a whole, earlier version | waits for migration  | migrates it, unless `pg_restore` runs                 |
//! | a whole one              | is carried out       | uses it                                               |

use std::sync::{Mutex, MutexGuard, PoisonError};

use smol::channel::{Receiver, Sender, bounded};

use super::error::DbError;
use super::row::Reading;
use super::run::Run;
use super::schema::KNOWN;
use super::session::Session;
use super::witness::Witness;

/// A restore makes the functions before the tables. In the order of their names, each version begins with one of these.
const LOOK: &str = "
    SELECT EXISTS (SELECT FROM pg_class WHERE relnamespace = to_regnamespace('lode')) AS has_tables,
           EXISTS (SELECT FROM pg_proc WHERE pronamespace = to_regnamespace('lode')
                   AND proname IN ('add_size', 'bucket_keeps_fewer', 'now_millis')) AS has_functions,
           to_regclass('lode.schema_version') IS NOT NULL AS has_version";

const MISSING: &str = include_str!("schema/missing.sql");

/// Each connection that serves requests has this lock until it is closed. The number follows those of `schema` and of the buckets.
const SERVE: &str = "SELECT pg_try_advisory_lock_shared(1819239527)";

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
    /// A part of a catalog. The text says so to the operator.
    Unfinished(String),
    Whole {
        version: i64,
    },
}

impl Content {
    pub(super) async fn of(session: &mut Session) -> Result<Self, DbError> {
        let row = session.row(sqlx::query(LOOK)).await?;
        let row = Reading(&row);
        match (row.get("has_version")?, row.get("has_functions")?, row.get("has_tables")?) {
            (true, _, _) => {}
            (false, true, _) => return Ok(Self::lacking("tables")),
            (false, false, true) => return Ok(Self::Foreign),
            (false, false, false) => return Ok(Self::Nothing),
        }
        let row = session.row(sqlx::query(MISSING)).await?;
        Ok(match (Reading(&row).get("version")?, Reading(&row).get::<Option<&str>>("missing")?) {
            (None, _) => Self::lacking("its rows"),
            (Some(_), Some(missing)) => Self::lacking(missing),
            (Some(version), None) => Self::Whole { version },
        })
    }

    fn lacking(what: &str) -> Self {
        Self::Unfinished(format!(
            "it is being restored, and still lacks {what}. Lode resumes when that is done. If the restore was interrupted, \
             run DROP SCHEMA lode CASCADE, and then restore again or run `lode catalog recover`"
        ))
    }
}

/// What becomes of a connection.
#[derive(Debug)]
pub(super) enum Verdict {
    Admitted,
    /// It was opened before the tables were created, so it has no witness.
    TooEarly,
    Refused(String),
}

/// Judges the connections of one pool.
#[derive(Debug)]
pub(super) struct Admission {
    state: Mutex<State>,
    /// Has a message while a migration is due.
    migration: (Sender<()>, Receiver<()>),
}

#[derive(Debug, Default)]
struct State {
    /// Where the catalog was found whole, unless that is in doubt.
    whole: Option<Run>,
    /// That of the tables which were used last.
    used: Option<Witness>,
    hindrance: Option<String>,
}

impl Admission {
    pub(super) fn new() -> Self {
        Self { state: Mutex::default(), migration: bounded(1) }
    }

    /// Costs no round trip, unless the connection is new or the catalog is in doubt.
    pub(super) async fn judge(&self, session: &mut Session) -> Result<Verdict, DbError> {
        if !std::mem::replace(&mut session.has_served, true) {
            session.rows(sqlx::query(SERVE)).await?;
        }
        if self.lock().whole.as_ref() == Some(session.run()) {
            return Ok(Verdict::Admitted);
        }
        let witness = session.run().schema;
        let reason = match Content::of(session).await? {
            Content::Nothing | Content::Foreign => NO_CATALOG.to_owned(),
            Content::Unfinished(reason) => reason,
            Content::Whole { .. } if witness.is_none() => return Ok(Verdict::TooEarly),
            Content::Whole { version } if version >= KNOWN => {
                self.found_whole(session.run());
                return Ok(Verdict::Admitted);
            }
            // A migration would undo the operator's work, and replace the backup of the last one.
            Content::Whole { version } if self.lock().used == witness => {
                format!("it was downgraded to version {version}: stop this server")
            }
            Content::Whole { version } => {
                let _is_due_already = self.migration.0.try_send(());
                format!("a backup with version {version} was restored, and is not migrated yet")
            }
        };
        self.hindered(&reason);
        Ok(Verdict::Refused(reason))
    }

    /// Notes that a connection to this run has found the whole catalog with the current version.
    pub(super) fn found_whole(&self, run: &Run) {
        let found = State { whole: run.schema.map(|_| run.clone()), used: run.schema, hindrance: None };
        if std::mem::replace(&mut *self.lock(), found).hindrance.is_some() {
            tracing::info!("the catalog is complete");
        }
    }

    /// Lets the next request look at the schema again.
    pub(super) fn doubt(&self) {
        self.lock().whole = None;
    }

    /// Notes why the catalog is not used. Only the first reason in a row is logged.
    pub(super) fn hindered(&self, reason: &str) {
        if self.lock().hindrance.replace(reason.to_owned()).is_none() {
            tracing::warn!("the catalog is unavailable: {reason}");
        }
    }

    /// Why the catalog was not used the last time, if it was not.
    pub(super) fn hindrance(&self) -> Option<String> {
        self.lock().hindrance.clone()
    }

    /// Waits until a request has found a restored backup of an earlier version.
    pub(super) async fn until_migration_is_due(&self) {
        let _sender_lives = self.migration.1.recv().await;
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
