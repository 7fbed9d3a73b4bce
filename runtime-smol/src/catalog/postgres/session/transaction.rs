//! Begins and ends the transactions of a [`Session`].
//!
//! The code for each request calls `begin`, and then `commit` or `roll_back`, as if it ran alone. A caller that needs more in the
//! same transaction changes what those calls do:
//!
//! | Mode                                | `begin`     | `commit` | `roll_back`               |
//! |-------------------------------------|-------------|----------|---------------------------|
//! | alone                               | `BEGIN`     | `COMMIT` | `ROLLBACK`                |
//! | [kept open](Session::keep_open)     | nothing     | nothing  | as without this mode      |
//! | [nested](Session::nest)             | nothing     | nothing  | nothing                   |
//! | [in a group](Session::enter_group)  | `SAVEPOINT` | nothing  | `ROLLBACK TO` a savepoint |

use sqlx::Executor as _;

use super::Session;
use crate::base::clock::within;
use crate::catalog::postgres::error::{DbError, during_commit, timeout_message};
use crate::catalog::postgres::limits::ANSWER_LIMIT;

/// The state of a session's transaction. The three modes can be combined.
#[derive(Debug, Default)]
pub(super) struct TransactionState {
    /// Whether a transaction is open. In a group, this says whether the current request has set its savepoint.
    is_open: bool,
    /// The kind of the transaction that was begun last.
    access: Access,
    is_kept_open: bool,
    is_nested: bool,
    is_grouped: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Access {
    #[default]
    ReadWrite,
    ReadOnly,
}

impl TransactionState {
    /// Whether a statement that is sent now becomes durable only with a later `COMMIT`.
    pub(super) const fn defers_commit(&self) -> bool {
        self.is_open || self.is_grouped
    }
}

impl Session {
    /// Begins a transaction that may write.
    pub(in crate::catalog::postgres) async fn begin(&mut self) -> Result<(), DbError> {
        if self.transaction.is_kept_open && self.transaction.is_open {
            return Ok(());
        }
        self.begin_with(Access::ReadWrite).await
    }

    /// Begins a read-only transaction that uses one snapshot.
    pub(in crate::catalog::postgres) async fn begin_reading(&mut self) -> Result<(), DbError> {
        self.begin_with(Access::ReadOnly).await
    }

    /// Commits the transaction, if there is one.
    pub(in crate::catalog::postgres) async fn commit(&mut self) -> Result<(), DbError> {
        if !self.transaction.is_open || self.transaction.is_kept_open || self.transaction.is_nested {
            return Ok(());
        }
        // In a group, the savepoint is not released, which saves a round trip. It ends with the group's transaction, and a rollback
        // goes to the latest savepoint of that name.
        if !self.transaction.is_grouped {
            let answer = within(ANSWER_LIMIT, self.connection.execute(sqlx::raw_sql("COMMIT"))).await;
            let answer = answer.ok_or_else(|| DbError::Unanswered(timeout_message(ANSWER_LIMIT)))?;
            answer.map_err(|error| during_commit(&error))?;
        }
        self.transaction.is_open = false;
        Ok(())
    }

    /// Rolls back the transaction, if there is one.
    pub(in crate::catalog::postgres) async fn roll_back(&mut self) -> Result<(), DbError> {
        if self.transaction.is_open && !self.transaction.is_nested {
            let sql = if self.transaction.is_grouped { "ROLLBACK TO request" } else { "ROLLBACK" };
            self.execute(sql).await?;
            self.transaction.is_open = false;
        }
        Ok(())
    }

    /// Whether a transaction is open that may write.
    pub(in crate::catalog::postgres) fn is_writing(&self) -> bool {
        self.transaction.is_open && self.transaction.access == Access::ReadWrite
    }

    /// While this is set, requests run inside the present transaction: they neither begin nor commit one of their own. They can
    /// still roll back.
    pub(in crate::catalog::postgres) const fn keep_open(&mut self, is_kept_open: bool) {
        self.transaction.is_kept_open = is_kept_open;
    }

    /// Like [`keep_open`](Self::keep_open), but requests cannot roll back either. This is for requests that refuse before they
    /// write. Returns the previous setting, which the caller restores afterwards.
    pub(in crate::catalog::postgres) const fn nest(&mut self, is_nested: bool) -> bool {
        std::mem::replace(&mut self.transaction.is_nested, is_nested)
    }

    /// Lets several requests share the open transaction. Each of them sees no open transaction, and gets a savepoint if it begins
    /// one.
    pub(in crate::catalog::postgres) const fn enter_group(&mut self) {
        self.transaction.is_grouped = true;
        self.transaction.is_open = false;
    }

    /// Returns to the shared transaction, which the caller then commits or rolls back.
    pub(in crate::catalog::postgres) const fn leave_group(&mut self) {
        self.transaction.is_grouped = false;
        self.transaction.is_open = true;
    }

    async fn begin_with(&mut self, access: Access) -> Result<(), DbError> {
        let has_savepoint = self.transaction.is_grouped && self.transaction.is_open;
        if self.transaction.is_nested || has_savepoint {
            return Ok(());
        }
        // PostgreSQL only warns of this, and the inner commit would end the outer transaction.
        debug_assert!(!self.transaction.is_open, "a transaction begins inside another");
        self.transaction.is_open = true;
        self.transaction.access = access;
        let sql = match access {
            _ if self.transaction.is_grouped => "SAVEPOINT request",
            Access::ReadWrite => "BEGIN",
            Access::ReadOnly => "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY",
        };
        self.execute(sql).await
    }

    /// Runs a statement that has no parameters and makes nothing durable.
    async fn execute(&mut self, sql: &'static str) -> Result<(), DbError> {
        let answer = within(ANSWER_LIMIT, self.connection.execute(sqlx::raw_sql(sql))).await;
        self.check_answer(answer).map(drop)
    }
}
