//! Detects when PostgreSQL may have lost commits.
//!
//! A *run* is the time in which one primary serves one database without a restart, a failover or a restore. Within one run,
//! nothing that was committed gets lost. In the next run, the database may lack commits.

use std::sync::{Mutex, MutexGuard, PoisonError};

use lode_core::catalog::postgres::primary::Timeline;
use sqlx::postgres::PgConnection;
use sqlx::postgres::types::Oid;

use super::error::{DbError, FEATURE_NOT_SUPPORTED, before_commit, sql_state, while_connecting};
use super::row::Reading;
use super::witness::Witness;

/// Reads the start time of the server, and the object IDs of the database and of the [`Witness`]. The IDs reveal a restore from a
/// dump, which creates the database or its tables anew.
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
    /// The start time of the server and the object ID of the database.
    start: String,
    /// `None` before the schema is created.
    pub(super) schema: Option<Witness>,
    /// `None` if the server does not reveal it, as is the case with some hosted services.
    pub(super) timeline: Option<Timeline>,
}

impl Run {
    /// Asks a primary for its run.
    pub(super) async fn read(connection: &mut PgConnection) -> Result<Self, DbError> {
        let row = sqlx::raw_sql(START).fetch_one(&mut *connection).await.map_err(|error| while_connecting(&error))?;
        let timeline = read_timeline(connection).await?;
        let row = Reading(&row);
        let schema = row.get::<Option<Oid>>("schema")?.map(|Oid(id)| Witness(id));
        Ok(Self { start: row.get("start")?, schema, timeline })
    }

    /// Whether this is the same run as the one that was seen earlier. Creating the schema does not begin a new run.
    fn continues(&self, earlier: &Self) -> bool {
        let is_same_schema = earlier.schema.is_none() || self.schema == earlier.schema;
        self.start == earlier.start && self.timeline == earlier.timeline && is_same_schema
    }
}

/// Returns `None` if the server forbids or does not support the functions that reveal its timeline.
async fn read_timeline(connection: &mut PgConnection) -> Result<Option<Timeline>, DbError> {
    match sqlx::raw_sql(TIMELINE).fetch_one(connection).await {
        Ok(row) => {
            let row = Reading(&row);
            Ok(Some(Timeline { system: row.get("system")?, number: row.get("number")? }))
        }
        Err(error) => {
            let is_unsupported = sql_state(&error) == Some(FEATURE_NOT_SUPPORTED);
            let error = before_commit(&error);
            if is_unsupported || matches!(error, DbError::Refused(_)) { Ok(None) } else { Err(error) }
        }
    }
}

/// The run that a pool uses, and its [generation](crate::catalog::Catalog::ask_in): a number that rises whenever
/// commits may have been lost, so that the API server checks the catalog before it uses it again.
///
/// | a new connection | generation | older connections |
/// |---|---|---|
/// | is the first one, or reaches another run | rises | are no longer used |
/// | reaches the same run after an interruption | rises, because a machine may have been reset to a snapshot | stay |
/// | reaches the same run otherwise | stays | stay |
/// | finds no complete catalog | rises, because it is being restored | stay |
#[derive(Debug, Default)]
pub(super) struct Generations(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    run: Option<Run>,
    generation: u64,
    /// Whether a connection was lost or could not be opened since the last one was opened.
    is_interrupted: bool,
}

impl Generations {
    /// Notes that a connection was lost or could not be opened.
    pub(super) fn interrupted(&self) {
        self.lock().is_interrupted = true;
    }

    /// Notes that a connection has found no complete catalog.
    pub(super) fn found_incomplete_catalog(&self) {
        self.lock().generation += 1;
    }

    /// Notes a new connection. Returns whether it has reached another run than the connections before it.
    pub(super) fn connected(&self, run: &Run) -> bool {
        let mut state = self.lock();
        let is_first = state.run.is_none();
        let is_another_run = state.run.as_ref().is_some_and(|earlier| !run.continues(earlier));
        if is_first || is_another_run || state.is_interrupted {
            state.generation += 1;
        }
        state.run = Some(run.clone());
        state.is_interrupted = false;
        is_another_run
    }

    /// The current generation, or `None` if a connection to this run must no longer be used.
    pub(super) fn current_for(&self, run: &Run) -> Option<u64> {
        let state = self.lock();
        let is_current = state.run.as_ref().is_some_and(|current| current.continues(run));
        is_current.then_some(state.generation)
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
        let generations = Generations::default();
        let first = run("a", None, 1);
        assert!(!generations.connected(&first));
        assert!(!generations.connected(&run("a", Some(7), 1)), "the schema is created");
        assert_eq!(generations.current_for(&first), Some(1));
        generations.interrupted();
        assert!(!generations.connected(&run("a", Some(7), 1)));
        assert_eq!(generations.current_for(&first), Some(2));
        let mut earlier = run("a", Some(7), 1);
        for (generation, next) in (3..).zip([run("a", Some(8), 1), run("b", Some(8), 1), run("b", Some(8), 2)]) {
            assert!(generations.connected(&next));
            assert_eq!((generations.current_for(&earlier), generations.current_for(&next)), (None, Some(generation)));
            earlier = next;
        }
    }
}
