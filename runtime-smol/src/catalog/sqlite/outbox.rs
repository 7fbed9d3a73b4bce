//! The tables of the [outbox](lode_core::catalog::outbox).

use lode_core::base::time::WallTime;
use lode_core::catalog::outbox::{Backlog, Entry, Listener, Sight, Tables};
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
const BACKLOGS: &str = "SELECT count(*), min(time), queue FROM outbox GROUP BY queue";
const LISTENERS: &str = "SELECT queue, until, bucket FROM listeners WHERE ?1 IS NULL OR bucket = '' OR bucket = ?1";

fn all<T>(connection: &Connection, sql: &str, values: impl Params, read: fn(&Row<'_>) -> Result<T>) -> Result<Vec<T>> {
    connection.prepare_cached(sql)?.query_map(values, read)?.collect()
}

/// The number in the first column.
fn number_in(row: &Row<'_>) -> Result<u64> {
    row.get(0).map(i64::cast_unsigned)
}

impl Tables for At<'_> {
    type Error = rusqlite::Error;

    async fn enqueue(&mut self, queue: &str, entry: Entry) -> Result<()> {
        let values = params![queue, number(entry.sequence)?, time(entry.time)?, entry.notice];
        self.execute("INSERT INTO outbox VALUES (?1, ?2, ?3, ?4)", values).map(drop)
    }

    async fn queued(&mut self, queue: &str, from: u64, limit: usize) -> Result<Vec<Entry>> {
        all(self.connection, QUEUED, (queue, row::limit(limit), number(from)?), |row| {
            Ok(Entry { sequence: number_in(row)?, time: row::value(row, 1)?, notice: row.get(2)? })
        })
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
