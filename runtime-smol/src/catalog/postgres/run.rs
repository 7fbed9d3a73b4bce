//! Tells the runs of PostgreSQL apart. Within one run nothing that was committed gets lost. After a restart, a failover
//! or a restore, the database may lack commits.

use std::sync::{Mutex, MutexGuard, PoisonError};

use sqlx::postgres::PgConnection;
use sqlx::postgres::types::Oid;

use super::error::{DbError, code};
use super::row::Reading;
use super::witness::Witness;

/// A restore from a dump creates the database or its tables anew, with other object IDs.
const START: &str = "
    SELECT extract(epoch FROM pg_postmaster_start_time())::text || ' ' || d.oid AS start,
           (SELECT c.reltype FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
            WHERE n.nspname = 'lode' AND c.relname = 'schema_version') AS schema
    FROM pg_database d WHERE d.datname = current_database()";

/// The name of a file of the write-ahead log begins with the timeline.
const TIMELINE: &str = "
    SELECT system_identifier AS system,
           ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::bigint AS number
    FROM pg_control_system()";

/// What identifies one run of a primary with one database. Reading it needs no privileges.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Run {
    start: String,
    /// `None` before the schema is created.
    pub(super) schema: Option<Witness>,
    /// `None` if the server does not tell, as some hosted ones do not.
    pub(super) timeline: Option<Timeline>,
}

/// A primary and its standbys are one system. Each promotion of a standby begins a timeline with a higher number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Timeline {
    system: i64,
    number: i64,
}

impl Run {
    /// Reads it from a primary.
    pub(super) async fn read(connection: &mut PgConnection) -> Result<Self, DbError> {
        let row =
            sqlx::raw_sql(START).fetch_one(&mut *connection).await.map_err(|error| DbError::in_opening(&error))?;
        let timeline = match sqlx::raw_sql(TIMELINE).fetch_one(&mut *connection).await {
            Ok(row) => Some(Timeline { system: Reading(&row).get("system")?, number: Reading(&row).get("number")? }),
            Err(error) => match DbError::before_the_write(&error) {
                DbError::Refused(_) => None,
                // Feature not supported.
                _ if code(&error).as_deref() == Some("0A000") => None,
                trouble @ (DbError::Overtaken(_)
                | DbError::Lost(_)
                | DbError::Unreachable(_)
                | DbError::Full(_)
                | DbError::Unanswered(_)) => return Err(trouble),
            },
        };
        let schema = Reading(&row).get::<Option<Oid>>("schema")?.map(|Oid(id)| Witness(id));
        Ok(Self { start: Reading(&row).get("start")?, schema, timeline })
    }

    /// Whether this is the same run as the one that was seen earlier.
    fn continues(&self, earlier: &Self) -> bool {
        let is_same_schema = earlier.schema.is_none() || self.schema == earlier.schema;
        self.start == earlier.start && self.timeline == earlier.timeline && is_same_schema
    }
}

impl Timeline {
    /// Whether a standby of this primary has been promoted and has become `other`.
    pub(super) const fn is_superseded_by(self, other: Self) -> bool {
        self.system == other.system && self.number < other.number
    }
}

/// The run that a pool uses, and its [generation](crate::catalog::Catalog::ask_in).
///
/// | a new connection | generation | older connections |
/// |---|---|---|
/// | is the first one, or reaches another run | rises | are no longer used |
/// | reaches the same run after an interruption | rises, because a machine may have been reset to a snapshot | stay |
/// | reaches the same run otherwise | stays | stay |
/// | finds no whole catalog | rises, because it is being restored | stay |
#[derive(Debug, Default)]
pub(super) struct Generations(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    run: Option<Run>,
    generation: u64,
    is_interrupted: bool,
}

impl Generations {
    /// Notes that a connection was lost or could not be opened.
    pub(super) fn interrupted(&self) {
        self.lock().is_interrupted = true;
    }

    /// Notes that a connection has found no whole catalog.
    pub(super) fn refused(&self) {
        self.lock().generation += 1;
    }

    /// Notes a new connection. Returns whether it has reached another run than the connections before it.
    pub(super) fn connected(&self, run: &Run) -> bool {
        let mut state = self.lock();
        let earlier = state.run.replace(run.clone());
        let is_same = earlier.as_ref().map(|earlier| run.continues(earlier));
        if std::mem::take(&mut state.is_interrupted) || is_same != Some(true) {
            state.generation += 1;
        }
        is_same == Some(false)
    }

    /// The current generation, or `None` if a connection to this run must no longer be used.
    pub(super) fn of(&self, run: &Run) -> Option<u64> {
        let state = self.lock();
        state.run.as_ref().filter(|current| current.continues(run)).map(|_| state.generation)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(start: &str, schema: Option<u32>, number: i64) -> Run {
        Run { start: start.to_owned(), schema: schema.map(Witness), timeline: Some(Timeline { system: 1, number }) }
    }

    #[test]
    fn the_generation_rises_whenever_commits_may_be_lost() {
        let (generations, first) = (Generations::default(), run("a", None, 1));
        assert!(!generations.connected(&first));
        assert!(!generations.connected(&run("a", Some(7), 1)), "the schema is created");
        assert_eq!(generations.of(&first), Some(1));
        generations.interrupted();
        assert!(!generations.connected(&run("a", Some(7), 1)));
        assert_eq!(generations.of(&first), Some(2));
        let mut earlier = run("a", Some(7), 1);
        for (generation, next) in (3..).zip([run("a", Some(8), 1), run("b", Some(8), 1), run("b", Some(8), 2)]) {
            assert!(generations.connected(&next));
            assert_eq!((generations.of(&earlier), generations.of(&next)), (None, Some(generation)));
            earlier = next;
        }
    }
}
