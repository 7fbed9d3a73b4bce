//! A connection to PostgreSQL with the settings and time limits that a catalog needs.

use std::time::{Duration, Instant};

use sqlx::postgres::{PgArguments, PgConnection, PgRow};
use sqlx::query::Query;
use sqlx::{AssertSqlSafe, Executor as _, Postgres, Row as _};

use super::error::{DbError, sentence};
use super::limits::{ANSWER_LIMIT, FRESH, IDLE_TRANSACTION_LIMIT_MS, STATEMENT_LIMIT_MS};
use super::pool::sharing::{Mark, Marks};
use super::row::Reading;
use super::run::Run;
use super::schema::VERSION;
use super::tls::{self, Relay};
use super::url::Host;
use crate::base::clock::within;

/// A statement with its bound values.
pub(super) type Statement<'q> = Query<'q, Postgres, PgArguments>;

/// For a transaction that works on many rows at once: undoes until its end what [`set_up`] tells the planner.
pub(super) const PLAN_FREELY: &str = "
    SET LOCAL enable_seqscan = on; SET LOCAL enable_bitmapscan = on;
    SET LOCAL enable_hashjoin = on; SET LOCAL enable_mergejoin = on";

/// Reads the setting that contains the mark of the connection.
const READ_MARK: &str = "SELECT coalesce(current_setting('lode.mark', true), '') AS mark";

/// The version of the schema lets the database refuse the changes of earlier releases.
///
/// Commits must be synced, whatever the server's default is. `remote_apply` is stricter than `on` and is kept. With
/// another default isolation level, the server would refuse writes unnecessarily.
///
/// Every statement follows indexes from a few rows to a few others. PostgreSQL would rather read whole tables if one key
/// has most versions, or if the tables were small when it made the plan. So it is told not to. It then takes a scan that
/// it cannot avoid for very costly, and would compile it if `jit` were on.
///
/// Everything is sent in one message without a prepared statement, so that a pooler also treats it as one transaction.
fn set_up(mark: &Mark) -> AssertSqlSafe<String> {
    AssertSqlSafe(format!(
        "SELECT coalesce(current_setting('lode.mark', true), '') AS mark_before,
                set_config('lode.mark', '{}', false),
                set_config('lode.version', '{VERSION}', false),
                set_config('synchronous_commit',
                    CASE current_setting('synchronous_commit') WHEN 'remote_apply' THEN 'remote_apply' ELSE 'on' END, false),
                set_config('statement_timeout', '{STATEMENT_LIMIT_MS}', false),
                set_config('idle_in_transaction_session_timeout', '{IDLE_TRANSACTION_LIMIT_MS}', false),
                set_config('default_transaction_isolation', 'read committed', false),
                set_config('enable_seqscan', 'off', false),
                set_config('enable_bitmapscan', 'off', false),
                set_config('enable_hashjoin', 'off', false),
                set_config('enable_mergejoin', 'off', false),
                set_config('jit', 'off', false),
                pg_backend_pid() AS process,
                pg_is_in_recovery() AS standby,
                current_setting('transaction_read_only') = 'on' AS read_only,
                current_setting('fsync') = 'on' AND current_setting('full_page_writes') = 'on' AS safe,
                current_setting('data_checksums') = 'on' AS has_checksums,
                current_setting('server_encoding') AS encoding",
        mark.text()
    ))
}

/// The state of a connection that was idle for a while.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Status {
    /// The connection works.
    Stands,
    /// The connection does not answer.
    Lost,
    /// A pooler has replaced it with another connection to PostgreSQL.
    Exchanged,
}

/// An open connection. After any error, dropping it closes it.
#[derive(Debug)]
pub(super) struct Session {
    /// Declared first, so that it is dropped before the connection. If a pooler then gives the same connection to
    /// another client of ours, the old mark no longer counts.
    mark: Mark,
    connection: PgConnection,
    _relay: Option<Relay>,
    run: Run,
    /// The ID of the process of PostgreSQL that serves this connection.
    process: i32,
    in_transaction: bool,
    /// See [`keep_open`](Self::keep_open).
    is_kept_open: bool,
    /// See [`nest`](Self::nest).
    is_nested: bool,
    /// See [`group`](Self::group).
    is_grouped: bool,
    /// Whether the last transaction that has begun only reads.
    only_reads: bool,
    last_used: Instant,
    survives_power_cuts: bool,
    has_checksums: bool,
    is_shared: bool,
    /// Whether it has the lock that [tells other servers](super::admission) of this one.
    pub(super) has_served: bool,
}

impl Session {
    /// Connects and applies all settings. This has no time limit of its own: the caller sets one.
    pub(super) async fn open(host: &Host, marks: &Marks) -> Result<Self, DbError> {
        let mark = marks.make();
        let (mut connection, relay) = tls::connect(host).await?;
        let row = sqlx::raw_sql(set_up(&mark)).fetch_one(&mut connection).await;
        let row = row.map_err(|error| DbError::in_opening(&error))?;
        let read = || -> Result<_, sqlx::Error> {
            Ok((row.try_get("standby")?, row.try_get("read_only")?, row.try_get("safe")?, row.try_get("encoding")?))
        };
        let (standby, read_only, survives_power_cuts, encoding): (bool, bool, bool, String) =
            read().map_err(|error| DbError::Refused(sentence(&error)))?;
        let mark_before: String = row.try_get("mark_before").map_err(|error| DbError::Refused(sentence(&error)))?;
        if standby || read_only {
            // The address may be moving to the new primary right now.
            let what = if standby { "is a standby" } else { "is read-only (default_transaction_read_only)" };
            return Err(DbError::Lost(format!(
                "this PostgreSQL {what}: the URL must contain the address of the primary"
            )));
        }
        if encoding != "UTF8" {
            let reason = format!("the encoding of the database is {encoding}: create one with ENCODING 'UTF8'");
            return Err(DbError::Refused(reason));
        }
        let is_shared = mark.is_of_another(&mark_before);
        let process = row.try_get("process").map_err(|error| DbError::Refused(sentence(&error)))?;
        let run = Run::read(&mut connection).await?;
        Ok(Self {
            mark,
            connection,
            _relay: relay,
            run,
            process,
            in_transaction: false,
            is_kept_open: false,
            is_nested: false,
            is_grouped: false,
            only_reads: false,
            last_used: Instant::now(),
            survives_power_cuts,
            has_checksums: Reading(&row).get("has_checksums")?,
            is_shared,
            has_served: false,
        })
    }

    /// The run of PostgreSQL that this connection has reached.
    pub(super) const fn run(&self) -> &Run {
        &self.run
    }

    /// The ID of the process of PostgreSQL that serves this connection.
    pub(super) const fn process(&self) -> i32 {
        self.process
    }

    /// Whether the connection had the mark of another open connection of ours when it was opened.
    pub(super) const fn is_shared(&self) -> bool {
        self.is_shared
    }

    /// Whether this is still the connection to PostgreSQL that was set up.
    pub(super) async fn has_its_mark(&mut self) -> Result<bool, DbError> {
        let answer = within(ANSWER_LIMIT, sqlx::raw_sql(READ_MARK).fetch_one(&mut self.connection)).await;
        let row = self.heard(answer)?.map_err(|error| DbError::before_the_write(&error))?;
        let mark: String = row.try_get("mark").map_err(|error| DbError::Refused(sentence(&error)))?;
        Ok(mark == self.mark.text())
    }

    /// Whether the server really syncs the data that it reports as written.
    pub(super) const fn survives_power_cuts(&self) -> bool {
        self.survives_power_cuts
    }

    /// Whether the server notices when its pages are damaged.
    pub(super) const fn has_checksums(&self) -> bool {
        self.has_checksums
    }

    /// Checks whether the connection still works. Skips the check if the connection was used a moment ago.
    pub(super) async fn standing(&mut self) -> Status {
        if self.last_used.elapsed() < FRESH {
            return Status::Stands;
        }
        match within(FRESH, self.has_its_mark()).await {
            Some(Ok(true)) => Status::Stands,
            Some(Ok(false)) => Status::Exchanged,
            Some(Err(_)) | None => Status::Lost,
        }
    }

    /// Runs a statement that makes nothing durable: a read, or a statement inside a transaction.
    pub(super) async fn rows(&mut self, statement: Statement<'_>) -> Result<Vec<PgRow>, DbError> {
        let answer = within(ANSWER_LIMIT, self.witnessed(statement).fetch_all(&mut self.connection)).await;
        self.heard(answer)?.map_err(|error| DbError::before_the_write(&error))
    }

    /// Like [`rows`](Self::rows), for a statement that returns exactly one row.
    pub(super) async fn row(&mut self, statement: Statement<'_>) -> Result<PgRow, DbError> {
        let row = self.rows(statement).await?.into_iter().next();
        row.ok_or_else(|| DbError::Refused("PostgreSQL returned no row where one is expected".to_owned()))
    }

    /// Runs a statement as a transaction of its own. Its result is durable, because we wait for the complete answer and
    /// the server sends the end of it after the commit.
    pub(super) async fn write(&mut self, statement: Statement<'_>) -> Result<Vec<PgRow>, DbError> {
        if self.in_transaction || self.is_grouped {
            return self.rows(statement).await;
        }
        let answer = within(ANSWER_LIMIT, self.witnessed(statement).fetch_all(&mut self.connection)).await;
        match answer {
            Some(answer) => {
                self.last_used = Instant::now();
                answer.map_err(|error| DbError::in_the_write(&error))
            }
            None => Err(DbError::Unanswered(DbError::silence(ANSWER_LIMIT))),
        }
    }

    /// Waits until synchronous standbys have everything that was committed before. A commit waits for them only if it
    /// has written something, so this writes a small message. Without it, a commit whose connection broke may exist
    /// here but not on a standby.
    pub(super) async fn wait_for_standbys(&mut self) -> Result<(), DbError> {
        let write = "SELECT pg_logical_emit_message(true, 'lode', ''::text) IS NOT NULL AS is_written
                     WHERE current_setting('synchronous_standby_names') <> ''";
        self.write(sqlx::query(write)).await.map(drop)
    }

    pub(super) async fn begin(&mut self) -> Result<(), DbError> {
        if self.is_kept_open && self.in_transaction { Ok(()) } else { self.begin_with(false).await }
    }

    /// While this is set, requests run inside the present transaction: they neither begin nor commit one of their own. They can
    /// still roll back.
    pub(super) const fn keep_open(&mut self, is_kept_open: bool) {
        self.is_kept_open = is_kept_open;
    }

    /// Like [`keep_open`](Self::keep_open), but they cannot roll back either. This is for requests that refuse before they write.
    /// Returns what was set before.
    pub(super) const fn nest(&mut self, is_nested: bool) -> bool {
        std::mem::replace(&mut self.is_nested, is_nested)
    }

    /// Set this inside a transaction. Until it is unset, requests see none, and those that they begin are savepoints.
    pub(super) const fn group(&mut self, is_grouped: bool) {
        (self.is_grouped, self.in_transaction) = (is_grouped, !is_grouped);
    }

    /// Whether a transaction runs that may write.
    pub(super) const fn is_writing(&self) -> bool {
        self.in_transaction && !self.only_reads
    }

    /// Begins a read-only transaction that uses one snapshot.
    pub(super) async fn begin_reading(&mut self) -> Result<(), DbError> {
        self.begin_with(true).await
    }

    async fn begin_with(&mut self, only_reads: bool) -> Result<(), DbError> {
        if self.is_nested || (self.is_grouped && self.in_transaction) {
            return Ok(());
        }
        (self.in_transaction, self.only_reads) = (true, only_reads);
        let begin = if only_reads { "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY" } else { "BEGIN" };
        let begin = if self.is_grouped { "SAVEPOINT request" } else { begin };
        self.plain(begin).await?.map_err(|error| DbError::before_the_write(&error))
    }

    /// Commits the transaction, if there is one.
    pub(super) async fn commit(&mut self) -> Result<(), DbError> {
        if !self.in_transaction || self.is_kept_open || self.is_nested {
            return Ok(());
        }
        if self.is_grouped {
            // The savepoint ends with its transaction, which saves a round trip. A rollback goes to the latest one.
            self.in_transaction = false;
            return Ok(());
        }
        match within(ANSWER_LIMIT, self.connection.execute(sqlx::raw_sql("COMMIT"))).await {
            Some(Ok(_)) => {
                self.in_transaction = false;
                Ok(())
            }
            Some(Err(error)) => Err(DbError::in_the_write(&error)),
            None => Err(DbError::Unanswered(DbError::silence(ANSWER_LIMIT))),
        }
    }

    /// Rolls back the transaction, if there is one.
    pub(super) async fn roll_back(&mut self) -> Result<(), DbError> {
        if self.in_transaction && !self.is_nested {
            let roll_back = if self.is_grouped { "ROLLBACK TO request" } else { "ROLLBACK" };
            self.plain(roll_back).await?.map_err(|error| DbError::before_the_write(&error))?;
            self.in_transaction = false;
        }
        Ok(())
    }

    /// Runs several statements without bound values inside a transaction, with a time limit of their own.
    pub(super) async fn script(&mut self, script: &'static str, limit: Duration) -> Result<(), DbError> {
        match within(limit, self.connection.execute(sqlx::raw_sql(script))).await {
            Some(Ok(_)) => Ok(()),
            Some(Err(error)) => Err(DbError::before_the_write(&error)),
            None => Err(DbError::Lost(DbError::silence(limit))),
        }
    }

    fn witnessed<'q>(&self, statement: Statement<'q>) -> Statement<'q> {
        self.run.schema.into_iter().fold(statement, Statement::bind)
    }

    async fn plain(&mut self, sql: &'static str) -> Result<Result<(), sqlx::Error>, DbError> {
        let answer = within(ANSWER_LIMIT, self.connection.execute(sqlx::raw_sql(sql))).await;
        Ok(self.heard(answer)?.map(|_| ()))
    }

    fn heard<T>(&mut self, answer: Option<T>) -> Result<T, DbError> {
        self.last_used = Instant::now();
        answer.ok_or_else(|| DbError::Lost(DbError::silence(ANSWER_LIMIT)))
    }
}
