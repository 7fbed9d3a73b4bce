//! The time limits of the connections, and their number. The limits for retries and for the search for the primary are in
//! [`lode_core::catalog::postgres`].

use std::time::Duration;

/// The most connections that a catalog uses at a time. PostgreSQL allows 100 in total by default.
pub(super) const CONNECTIONS: usize = 16;

/// How many of them can write at a time. The others are left for reads, even if all commits hang.
pub(super) const WRITING_CONNECTIONS: usize = 12;

/// How many of those can delete at a time. One request of a client may bring a thousand deletions.
pub(super) const DELETING_CONNECTIONS: usize = 8;

/// How long a connection stays open while nobody needs it.
pub(super) const IDLE_LIMIT: Duration = Duration::from_secs(60);

/// Connections are opened one after another. After this time a request opens one anyway, since the one being opened may
/// hang.
pub(super) const OPENING_LIMIT: Duration = Duration::from_millis(250);

/// How long a request may wait for a connection, whether all are in use or none can be opened.
pub(super) const CONNECTION_LIMIT: Duration = Duration::from_secs(2);

/// A commit that has waited this long for a synchronous standby shows that the standby is away.
pub(super) const STALL_LIMIT_MS: i32 = 2000;

/// How often the other hosts are tried while commits wait for a standby. It may have been promoted.
pub(super) const STALL_SEARCH_INTERVAL: Duration = Duration::from_secs(5);

/// How long a commit that only tests the standby is waited for, and the least time between two of them.
pub(super) const TEST_COMMIT_LIMIT: Duration = Duration::from_millis(500);

/// A connection that was idle for less than this is used without a check. This is also the time limit of that check.
pub(super) const LIVENESS_LIMIT: Duration = Duration::from_secs(1);

/// How long the server may take for one statement, including waits for locks. It then aborts the statement and reports
/// that.
pub(super) const STATEMENT_LIMIT_MS: u64 = 3000;

/// How long we wait for the answer to one statement. This is longer than [`STATEMENT_LIMIT_MS`], so that a server that
/// is only slow can itself report that nothing was done.
pub(super) const ANSWER_LIMIT: Duration = Duration::from_secs(4);

/// How long the server waits for the next statement of a transaction before rolling it back. So an API server that
/// hangs does not block the writes of others.
pub(super) const IDLE_TRANSACTION_LIMIT_MS: u64 = 5000;

/// Pause before the next attempt to open a connection, or to send a request.
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// Time limit for all migrations together.
pub(super) const MIGRATION_LIMIT: Duration = Duration::from_secs(600);
