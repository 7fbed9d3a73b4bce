//! Applies the settings that a catalog needs to a new connection, and checks that its server is suitable.

use lode_core::catalog::postgres::primary::Role;
use sqlx::AssertSqlSafe;
use sqlx::postgres::PgConnection;

use crate::catalog::postgres::error::{DbError, while_connecting};
use crate::catalog::postgres::limits::{IDLE_TRANSACTION_LIMIT_MS, STATEMENT_LIMIT_MS};
use crate::catalog::postgres::pool::sharing::Mark;
use crate::catalog::postgres::row::Reading;
use crate::catalog::postgres::schema::VERSION;

/// Gives the planner back the methods that [`settings_statement`] turns off, until the end of the transaction. This is for
/// transactions that work on many rows at once.
pub(in crate::catalog::postgres) const PLAN_FREELY: &str = "
    SET LOCAL enable_seqscan = on; SET LOCAL enable_bitmapscan = on;
    SET LOCAL enable_hashjoin = on; SET LOCAL enable_mergejoin = on";

/// What a new connection has found out about its server.
#[derive(Debug)]
pub(super) struct ServerInfo {
    /// The ID of the PostgreSQL process that serves the connection.
    pub(super) backend_pid: i32,
    /// Whether both `fsync` and `full_page_writes` are on.
    pub(super) survives_power_cuts: bool,
    /// Whether `data_checksums` is on.
    pub(super) has_checksums: bool,
    /// Whether the connection already had the mark of another open connection of ours.
    pub(super) is_shared: bool,
}

/// Applies the settings, and gives the connection its mark.
///
/// # Errors
/// If the server is no primary, or the encoding of the database is not UTF-8.
pub(super) async fn set_up(connection: &mut PgConnection, mark: &Mark) -> Result<ServerInfo, DbError> {
    let answer = sqlx::raw_sql(settings_statement(mark)).fetch_one(connection).await;
    let row = answer.map_err(|error| while_connecting(&error))?;
    let row = Reading(&row);
    let role = if row.get("standby")? {
        Role::Standby
    } else if row.get("read_only")? {
        Role::ReadOnly
    } else {
        Role::Primary
    };
    role.require_primary()?;
    let encoding: &str = row.get("encoding")?;
    if encoding != "UTF8" {
        let reason = format!("the encoding of the database is {encoding}: create one with ENCODING 'UTF8'");
        return Err(DbError::Refused(reason));
    }
    Ok(ServerInfo {
        backend_pid: row.get("process")?,
        survives_power_cuts: row.get("safe")?,
        has_checksums: row.get("has_checksums")?,
        is_shared: mark.belongs_to_another_connection(row.get("mark_before")?),
    })
}

/// Returns the statement that applies all settings and describes the server. It is sent in one message, and not as a prepared
/// statement, so that a pooler also treats it as one transaction.
///
/// - `lode.version` is the version of the schema that we use. It lets the database refuse the changes of earlier releases.
/// - Commits must be synced, whatever the server's default is. `remote_apply` is stricter than `on`, and is kept.
/// - With an isolation level other than `read committed`, the server would refuse writes unnecessarily.
/// - Each of our statements follows indexes from a few rows to a few others. PostgreSQL would rather read whole tables if one key
///   has most versions, or if the tables were small when it made the plan, so those methods are turned off. It then estimates
///   any scan that it cannot avoid as very costly, and would compile the statement if `jit` were on.
fn settings_statement(mark: &Mark) -> AssertSqlSafe<String> {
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
