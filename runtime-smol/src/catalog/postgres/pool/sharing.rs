//! Detects whether a connection is shared with other clients.
//!
//! Some poolers reassign their connections to PostgreSQL after each transaction (PgBouncer in `transaction` mode, and
//! others that have different names for it). Several clients then use the same connection. The settings of one client
//! apply to another, and a client may run a statement that another client has prepared under the same name. That would
//! write wrong data to the catalog. So we mark each connection with a setting that lasts as long as the connection:
//!
//! - If the mark is missing or different at the next statement, there is such a pooler, whatever its name is.
//! - If the pooler has only one connection to PostgreSQL, every statement uses it and the mark seems to stay. But then
//!   a second connection of ours finds the mark of the first.
//!
//! A pooler that reserves a connection for each client until the client disconnects (`session` mode) passes the check.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::catalog::postgres::error::DbError;
use crate::catalog::postgres::session::Session;

/// How often both connections are checked alternately. Once is enough with a pooler that has no other clients. With a
/// busy one, each statement may by chance use the same connection as the previous one.
const ROUNDS: u32 = 4;

/// The marks of all open connections of a pool.
#[derive(Debug, Clone, Default)]
pub(in super::super) struct Marks(Arc<Mutex<BTreeSet<u128>>>);

/// Identifies one connection, for as long as this value lives.
#[derive(Debug)]
pub(in super::super) struct Mark {
    number: u128,
    all: Marks,
}

impl Marks {
    /// Creates a random mark, which is unique across all processes.
    pub(in super::super) fn create(&self) -> Mark {
        let number = fastrand::u128(..);
        self.lock().insert(number);
        Mark { number, all: self.clone() }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeSet<u128>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Mark {
    /// The text that is stored in the setting.
    pub(in super::super) fn text(&self) -> String {
        format!("{:032x}", self.number)
    }

    /// Whether this text is the mark of another open connection. A mark left by a closed connection means nothing: a
    /// pooler that reserves connections for its clients need not reset them for the next client.
    pub(in super::super) fn belongs_to_another_connection(&self, text: &str) -> bool {
        let Ok(number) = u128::from_str_radix(text, 16) else { return false };
        number != self.number && self.all.lock().contains(&number)
    }
}

impl Drop for Mark {
    fn drop(&mut self) {
        self.all.lock().remove(&self.number);
    }
}

/// Checks two connections alternately for their marks.
///
/// # Errors
/// If one has lost its mark or does not answer.
pub(super) async fn check_marks(first: &mut Session, second: &mut Session) -> Result<(), DbError> {
    for _ in 0..ROUNDS {
        // Check each twice in a row: a pooler that uses its connections in rotation may have exactly two.
        for session in [&mut *first, &mut *second] {
            if !session.has_its_mark().await? || !session.has_its_mark().await? {
                return Err(refusal());
            }
        }
    }
    Ok(())
}

/// The error that explains the problem with such a pooler.
pub(super) fn refusal() -> DbError {
    let reason = "a connection pooler between this server and PostgreSQL shares its connections among clients, as \
                  PgBouncer does in the mode `transaction`, and would mix up their statements: set it to the mode \
                  `session`, or use the address of PostgreSQL itself";
    DbError::Refused(reason.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_counts_only_while_its_connection_is_open() {
        let marks = Marks::default();
        let first = marks.create();
        let second = marks.create();
        let text = first.text();
        assert!(second.belongs_to_another_connection(&text) && !first.belongs_to_another_connection(&text));
        assert!(
            !second.belongs_to_another_connection("") && !second.belongs_to_another_connection("another program's")
        );
        drop(first);
        assert!(!second.belongs_to_another_connection(&text));
        assert!(!second.belongs_to_another_connection(&Marks::default().create().text()), "another process's");
    }
}
