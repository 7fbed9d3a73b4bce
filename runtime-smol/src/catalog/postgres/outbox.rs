//! The tables of the [outbox].

use lode_core::base::time::WallTime;
use lode_core::catalog::interface::Answer;
use lode_core::catalog::outbox::{
    self, Backlog, Entry, HeldEvent, HeldQuery, Hold, Listener, OutboxRequest, Sight, Tables,
};
use lode_core::catalog::profile::Effect;
use lode_core::object::Bucket;
use sqlx::query;

use super::at::At;
use super::bind::{self, number};
use super::error::DbError;
use super::row::{Reading, each};
use super::session::Session;

const ENQUEUE: &str = "INSERT INTO lode.outbox VALUES ($1, $2, $3, $4)";
const QUEUED: &str =
    "SELECT sequence, time, notice FROM lode.outbox WHERE queue = $1 AND sequence >= $3 ORDER BY sequence LIMIT $2";
const SIGHT: &str = "
    WITH entries AS NOT MATERIALIZED (
        SELECT queue, sequence FROM lode.outbox WHERE substr(notice, 1, 1) <> '[' AND substr(notice, 1, 16) = $2)
    SELECT id, is_stale, may_lack_objects, (SELECT value FROM lode.records WHERE kind = 'target' AND key = $1) AS record,
        (SELECT sequence FROM entries WHERE queue = $3 LIMIT 1) AS changes, (SELECT sequence FROM entries WHERE queue = $4 LIMIT 1) AS found,
        (SELECT sequence FROM entries WHERE queue = $5 LIMIT 1) AS failed
    FROM lode.catalog_state";
const EXCESS: &str = "
    SELECT sequence, time FROM lode.outbox
    WHERE queue = $1 AND sequence <= (SELECT sequence FROM lode.outbox WHERE queue = $1 ORDER BY sequence DESC LIMIT 1 OFFSET $2)
    ORDER BY sequence LIMIT $3";
/// `OFFSET 0` makes each range a search of the index, also in a plan that was made while the table was empty.
const DEQUEUE: &str = "
    DELETE FROM lode.outbox WHERE ctid = ANY (ARRAY(
        SELECT o.place FROM unnest($2::bigint[], $3::bigint[]) AS r (low, high),
        LATERAL (SELECT ctid AS place FROM lode.outbox WHERE queue = $1 AND sequence BETWEEN r.low AND r.high OFFSET 0) o))";
const HELD_PAGE: &str = "SELECT * FROM lode.outbox WHERE queue = $1 AND sequence >= $2 ORDER BY sequence LIMIT $3";
const HELD_OF_KEYS: &str = "
    SELECT o.* FROM unnest($2::text[]) AS k (digest),
    LATERAL (SELECT * FROM lode.outbox WHERE queue = $1 AND key_digest = k.digest AND sequence >= $3 ORDER BY sequence LIMIT $4) o
    ORDER BY o.sequence";
const HELD_RETRIES: &str =
    "SELECT * FROM lode.outbox WHERE queue = $1 AND retry_at IS NOT NULL ORDER BY retry_at, sequence LIMIT $2";
const HELD_SEQUENCES: &str = "
    SELECT o.* FROM unnest($2::bigint[]) AS s (wanted),
    LATERAL (SELECT * FROM lode.outbox WHERE queue = $1 AND sequence = s.wanted OFFSET 0) o";
/// An UPDATE with a join would scan the whole queue, in a plan that was made while the table was empty.
const SET_HOLDS: &str = "
    WITH found AS (
        SELECT h.*, o.*
        FROM unnest($3::bigint[], $4::text[], $5::bigint[], $6::bigint[], $7::text[]) AS h (sequence, key_digest, retry_at, attempts, error),
        unnest(ARRAY[$1::text, $2::text]) AS q (name),
        LATERAL (SELECT ctid AS place, queue, time, notice FROM lode.outbox WHERE queue = q.name AND sequence = h.sequence OFFSET 0) o),
    moved AS (DELETE FROM lode.outbox WHERE ctid = ANY (ARRAY(SELECT place FROM found WHERE queue = $1)))
    INSERT INTO lode.outbox (queue, sequence, time, notice, key_digest, retry_at, attempts, error)
    SELECT $2, sequence, time, notice, key_digest, retry_at, attempts, error FROM found
    ON CONFLICT (queue, sequence) DO UPDATE SET retry_at = excluded.retry_at, attempts = excluded.attempts, error = excluded.error";
const LOCK_QUEUE: &str = "SELECT pg_advisory_xact_lock(1819239532, hashtext($1))";
const BACKLOGS: &str = "SELECT queue, count(*) AS events, min(time) AS oldest FROM lode.outbox GROUP BY queue";
const LISTENERS: &str = "SELECT queue, bucket, until FROM lode.listeners WHERE $1::text IS NULL OR bucket IN ('', $1)";
const LEAVE: &str = "DELETE FROM lode.listeners WHERE queue = $1 RETURNING bucket";
const LISTEN: &str = "INSERT INTO lode.listeners SELECT unnest($1::text[]), $2, $3 ON CONFLICT DO NOTHING";

pub(super) async fn answer(session: &mut Session, request: &OutboxRequest) -> Result<Answer, DbError> {
    if request.profile().0 != Effect::Reads {
        session.begin().await?;
    }
    let mut tables = At::now(session).await?;
    let now = tables.now;
    let answer = outbox::answer(&mut tables, now, request).await?;
    session.commit().await?;
    Ok(answer)
}

fn number_in(row: &Reading<'_>, column: &str) -> Result<u64, DbError> {
    row.get(column).map(i64::cast_unsigned)
}

fn entry_in(row: &Reading<'_>) -> Result<Entry, DbError> {
    Ok(Entry { sequence: number_in(row, "sequence")?, time: row.time("time")?, notice: row.get("notice")? })
}

fn held_event_in(row: &Reading<'_>) -> Result<HeldEvent, DbError> {
    let entry = entry_in(row)?;
    let hold = Hold {
        sequence: entry.sequence,
        key_digest: row.get("key_digest")?,
        retry_at: row.optional_time("retry_at")?,
        attempts: u32::try_from(number_in(row, "attempts")?).unwrap_or(u32::MAX),
        error: row.get("error")?,
    };
    Ok(HeldEvent { entry, hold })
}

impl Tables for At<'_> {
    type Error = DbError;

    async fn enqueue(&mut self, queue: &str, Entry { sequence, time, notice }: Entry) -> Result<(), DbError> {
        let insert = query(ENQUEUE).bind(queue).bind(number(sequence)).bind(number(time.as_millis())).bind(notice);
        self.session.write(insert).await.map(drop)
    }

    async fn queued(&mut self, queue: &str, from: u64, limit: usize) -> Result<Vec<Entry>, DbError> {
        let rows = self.session.rows(query(QUEUED).bind(queue).bind(bind::limit(limit)).bind(number(from))).await?;
        each(&rows, entry_in)
    }

    async fn sight(&mut self, record: &str, queues: &[String; 3], digest: &str) -> Result<Sight, DbError> {
        let [changes, found, failed] = queues;
        let row =
            self.session.row(query(SIGHT).bind(record).bind(digest).bind(changes).bind(found).bind(failed)).await?;
        let row = Reading(&row);
        let entry = |column| row.get(column).map(|sequence: Option<i64>| sequence.map(i64::cast_unsigned));
        Ok(Sight {
            catalog: number_in(&row, "id")?,
            is_stale: row.get("is_stale")?,
            may_lack_objects: row.get("may_lack_objects")?,
            record: row.get("record")?,
            entries: [entry("changes")?, entry("found")?, entry("failed")?],
        })
    }

    async fn excess(&mut self, queue: &str, keep: u64, limit: usize) -> Result<Vec<(u64, WallTime)>, DbError> {
        let rows = self.session.rows(query(EXCESS).bind(queue).bind(number(keep)).bind(bind::limit(limit))).await?;
        each(&rows, |row| Ok((number_in(row, "sequence")?, row.time("time")?)))
    }

    async fn dequeue(&mut self, queue: &str, ranges: &[(u64, u64)]) -> Result<(), DbError> {
        let (low, high): (Vec<_>, Vec<_>) = ranges.iter().map(|(low, high)| (number(*low), number(*high))).unzip();
        self.session.write(query(DEQUEUE).bind(queue).bind(low).bind(high)).await.map(drop)
    }

    async fn held(&mut self, queue: &str, wanted: HeldQuery<'_>) -> Result<Vec<HeldEvent>, DbError> {
        let select = match wanted {
            HeldQuery::Page { from, limit } => query(HELD_PAGE).bind(queue).bind(number(from)).bind(bind::limit(limit)),
            HeldQuery::PageOfKey { key_digest, from, limit } => {
                query(HELD_OF_KEYS).bind(queue).bind(vec![key_digest]).bind(number(from)).bind(bind::limit(limit))
            }
            HeldQuery::NextRetries { limit } => query(HELD_RETRIES).bind(queue).bind(bind::limit(limit)),
            HeldQuery::Sequences(sequences) => {
                query(HELD_SEQUENCES).bind(queue).bind(Vec::from_iter(sequences.iter().copied().map(number)))
            }
            HeldQuery::FirstOfKeys(digests) => {
                query(HELD_OF_KEYS).bind(queue).bind(digests).bind(number(0)).bind(bind::limit(1))
            }
        };
        each(&self.session.rows(select).await?, held_event_in)
    }

    async fn set_holds(&mut self, new: &str, held: &str, holds: &[Hold]) -> Result<(), DbError> {
        let sequences: Vec<_> = holds.iter().map(|hold| number(hold.sequence)).collect();
        let digests: Vec<_> = holds.iter().map(|hold| hold.key_digest.as_str()).collect();
        let times: Vec<_> = holds.iter().map(|hold| hold.retry_at.map(|time| number(time.as_millis()))).collect();
        let attempts: Vec<_> = holds.iter().map(|hold| i64::from(hold.attempts)).collect();
        let errors: Vec<_> = holds.iter().map(|hold| hold.error.as_deref()).collect();
        let update =
            query(SET_HOLDS).bind(new).bind(held).bind(sequences).bind(digests).bind(times).bind(attempts).bind(errors);
        self.session.write(update).await.map(drop)
    }

    async fn lock_queue(&mut self, queue: &str) -> Result<(), DbError> {
        self.session.rows(query(LOCK_QUEUE).bind(queue)).await.map(drop)
    }

    async fn backlogs(&mut self) -> Result<Vec<(String, Backlog)>, DbError> {
        let rows = self.session.rows(query(BACKLOGS)).await?;
        each(&rows, |row| {
            Ok((row.get("queue")?, Backlog { events: number_in(row, "events")?, oldest: row.time("oldest")? }))
        })
    }

    async fn listeners(&mut self, bucket: Option<&Bucket>) -> Result<Vec<Listener>, DbError> {
        let rows = self.session.rows(query(LISTENERS).bind(bucket.map(Bucket::as_str))).await?;
        each(&rows, |row| {
            Ok(Listener { queue: row.get("queue")?, bucket: row.get("bucket")?, until: row.time("until")? })
        })
    }

    async fn set_listener(&mut self, queue: &str, buckets: &[&str], until: WallTime) -> Result<bool, DbError> {
        let removed = self.session.write(query(LEAVE).bind(queue)).await?;
        self.session.write(query(LISTEN).bind(buckets).bind(queue).bind(number(until.as_millis()))).await?;
        Ok(!removed.is_empty())
    }
}
