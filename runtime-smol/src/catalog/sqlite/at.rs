//! What the procedures of the core work on.

use lode_core::base::time::WallTime;
use rusqlite::{Connection, OptionalExtension as _, Params, Row, Transaction};

type Result<T> = std::result::Result<T, rusqlite::Error>;

/// A transaction and its time.
#[derive(Clone, Copy)]
pub(super) struct At<'a> {
    pub(super) connection: &'a Connection,
    pub(super) now: WallTime,
}

impl At<'_> {
    pub(super) fn execute(&self, statement: &str, values: impl Params) -> Result<usize> {
        self.connection.prepare_cached(statement)?.execute(values)
    }

    pub(super) fn one<T>(
        &self,
        select: &str,
        values: impl Params,
        read: impl FnOnce(&Row<'_>) -> Result<T>,
    ) -> Result<Option<T>> {
        self.connection.prepare_cached(select)?.query_row(values, read).optional()
    }

    pub(super) fn all<T>(
        &self,
        select: &str,
        values: impl Params,
        read: impl FnMut(&Row<'_>) -> Result<T>,
    ) -> Result<Vec<T>> {
        self.connection.prepare_cached(select)?.query_map(values, read)?.collect()
    }
}

/// Until the result is dropped, all statements read the same state.
pub(super) fn snapshot(connection: &Connection) -> Result<Option<Transaction<'_>>> {
    connection.is_autocommit().then(|| connection.unchecked_transaction()).transpose()
}
