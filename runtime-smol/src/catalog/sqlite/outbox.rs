//! The tables of the [outbox](lode_core::catalog::outbox).

use lode_core::base::time::WallTime;
use lode_core::catalog::outbox::{Backlog, Entry, HeldEvent, HeldQuery, Hold, Listener, Sight, Tables};
use lode_core::object::Bucket;
use rusqlite::{Connection, Params, Result, Row, params};

use super::at::At;
use super::row::{self, number, time};

const QUEUED: &str =
    "SELECT sequence, time, notice FROM outbox WHERE queue = ?1 AND sequence >= ?3 ORDER BY sequence LIMIT ?2 + 0";
const SIGHT: &str = "
    WITH entries AS NOT MATERIALIZED (
        SELECT queue, sequence FROM outbox INDEXED BY outbox_of_keys WHERE substr(notice, 1, 1) <> '[' AND substr(notice, 1, 16) = ?2)
    SELECT id, is_stale, may_lack_objects, (SELECT value FROM records WHERE kind = 'target' AND key = ?1),
        (SELECT sequence FROM entries WHERE queue = ?3), (SELECT sequence FROM entries WHERE queue = ?4),
        (SELECT sequence FROM entries WHERE queue = ?5)
    FROM catalog_state";
const EXCESS: &str = "
    SELECT sequence, time FROM outbox
    WHERE queue = ?1 AND sequence <= (SELECT sequence FROM outbox WHERE queue = ?1 ORDER BY sequence DESC LIMIT 1 OFFSET ?2)
    ORDER BY sequence LIMIT ?3";
const DEQUEUE: &str = "DELETE FROM outbox WHERE queue = ?1 AND sequence BETWEEN ?2 AND ?3";
const HELD: &str = "SELECT sequence, time, notice, key_digest, retry_at, attempts, error FROM outbox";
const HELD_PAGE: &str = "WHERE queue = ?1 AND sequence >= ?2 ORDER BY sequence LIMIT ?3 + 0";
const HELD_OF_KEY: &str = "INDEXED BY outbox_held_by_key WHERE queue = ?1 AND key_digest = ?2 AND sequence >= ?3 ORDER BY sequence LIMIT ?4 + 0";
const HELD_RETRIES: &str = "INDEXED BY outbox_held_by_retry WHERE queue = ?1 AND retry_at IS NOT NULL ORDER BY retry_at, sequence LIMIT ?2 + 0";
const HELD_ONE: &str = "WHERE queue = ?1 AND sequence = ?2";
const SET_HOLD: &str = "
    UPDATE outbox SET queue = ?2, key_digest = ?4, retry_at = ?5, attempts = ?6, error = ?7
    WHERE queue IN (?1, ?2) AND sequence = ?3";
const BACKLOGS: &str = "SELECT count(*), min(time), queue FROM outbox GROUP BY queue";
const LISTENERS: &str = "SELECT queue, until, bucket FROM listeners WHERE ?1 IS NULL OR bucket = '' OR bucket = ?1";

fn all<T>(connection: &Connection, sql: &str, values: impl Params, read: fn(&Row<'_>) -> Result<T>) -> Result<Vec<T>> {
    connection.prepare_cached(sql)?.query_map(values, read)?.collect()
}

/// The number in the first column.
fn number_in(row: &Row<'_>) -> Result<u64> {
    row.get(0).map(i64::cast_unsigned)
}

fn entry_in(row: &Row<'_>) -> Result<Entry> {
    Ok(Entry { sequence: number_in(row)?, time: row::value(row, 1)?, notice: row.get(2)? })
}

fn select_held(connection: &Connection, condition: &str, values: impl Params) -> Result<Vec<HeldEvent>> {
    all(connection, &format!("{HELD} {condition}"), values, |row| {
        let entry = entry_in(row)?;
        let hold = Hold {
            sequence: entry.sequence,
            key_digest: row.get(3)?,
            retry_at: row::optional(row, 4)?,
            attempts: row.get(5)?,
            error: row.get(6)?,
        };
        Ok(HeldEvent { entry, hold })
    })
}

impl Tables for At<'_> {
    type Error = rusqlite::Error;

    async fn enqueue(&mut self, queue: &str, entry: Entry) -> Result<()> {
        let values = params![queue, number(entry.sequence)?, time(entry.time)?, entry.notice];
        self.execute("INSERT INTO outbox (queue, sequence, time, notice) VALUES (?1, ?2, ?3, ?4)", values).map(drop)
    }

    async fn queued(&mut self, queue: &str, from: u64, limit: usize) -> Result<Vec<Entry>> {
        all(self.connection, QUEUED, (queue, row::limit(limit), number(from)?), entry_in)
    }

    async fn sight(&mut self, record: &str, queues: &[String; 3], digest: &str) -> Result<Sight> {
        let [changes, found, failed] = queues;
        self.connection.prepare_cached(SIGHT)?.query_row((record, digest, changes, found, failed), |row| {
            let entry = |column| row.get(column).map(|sequence: Option<i64>| sequence.map(i64::cast_unsigned));
            let (catalog, entries) = (number_in(row)?, [entry(4)?, entry(5)?, entry(6)?]);
            Ok(Sight { catalog, is_stale: row.get(1)?, may_lack_objects: row.get(2)?, record: row.get(3)?, entries })
        })
    }

    async fn excess(&mut self, queue: &str, keep: u64, limit: usize) -> Result<Vec<(u64, WallTime)>> {
        all(self.connection, EXCESS, (queue, number(keep)?, row::limit(limit)), |row| {
            Ok((number_in(row)?, row::value(row, 1)?))
        })
    }

    async fn dequeue(&mut self, queue: &str, ranges: &[(u64, u64)]) -> Result<()> {
        let mut delete = self.connection.prepare_cached(DEQUEUE)?;
        ranges.iter().try_for_each(|(first, last)| delete.execute((queue, number(*first)?, number(*last)?)).map(drop))
    }

    async fn held(&mut self, queue: &str, query: HeldQuery<'_>) -> Result<Vec<HeldEvent>> {
        let connection = self.connection;
        match query {
            HeldQuery::Page { from, limit } => {
                select_held(connection, HELD_PAGE, (queue, number(from)?, row::limit(limit)))
            }
            HeldQuery::PageOfKey { key_digest, from, limit } => {
                select_held(connection, HELD_OF_KEY, (queue, key_digest, number(from)?, row::limit(limit)))
            }
            HeldQuery::NextRetries { limit } => select_held(connection, HELD_RETRIES, (queue, row::limit(limit))),
            HeldQuery::Sequences(sequences) => {
                let mut found = Vec::new();
                for sequence in sequences {
                    found.extend(select_held(connection, HELD_ONE, (queue, number(*sequence)?))?);
                }
                Ok(found)
            }
            HeldQuery::FirstOfKeys(digests) => {
                let mut found = Vec::new();
                for digest in digests {
                    found.extend(select_held(connection, HELD_OF_KEY, (queue, digest, 0, 1))?);
                }
                Ok(found)
            }
        }
    }

    async fn set_holds(&mut self, new: &str, held: &str, holds: &[Hold]) -> Result<()> {
        for Hold { sequence, key_digest, retry_at, attempts, error } in holds {
            let retry_at = retry_at.map(time).transpose()?;
            self.execute(SET_HOLD, (new, held, number(*sequence)?, key_digest, retry_at, attempts, error))?;
        }
        Ok(())
    }

    async fn backlogs(&mut self) -> Result<Vec<(String, Backlog)>> {
        all(self.connection, BACKLOGS, [], |row| {
            Ok((row.get(2)?, Backlog { events: number_in(row)?, oldest: row::value(row, 1)? }))
        })
    }

    async fn listeners(&mut self, bucket: Option<&Bucket>) -> Result<Vec<Listener>> {
        all(self.connection, LISTENERS, [bucket.map(Bucket::as_str)], |row| {
            Ok(Listener { queue: row.get(0)?, until: row::value(row, 1)?, bucket: row.get(2)? })
        })
    }

    async fn set_listener(&mut self, queue: &str, buckets: &[&str], until: WallTime) -> Result<bool> {
        let removed = self.connection.prepare_cached("DELETE FROM listeners WHERE queue = ?1")?.execute([queue])?;
        for bucket in buckets {
            self.execute("INSERT INTO listeners VALUES (?1, ?2, ?3)", params![bucket, queue, time(until)?])?;
        }
        Ok(removed > 0)
    }
}
