//! The tables of history, as the core reads and writes them.

use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use lode_core::base::time::WallTime;
use lode_core::catalog::changes::Subject;
use lode_core::catalog::history::{
    Additions, BucketId, Clocks, EventQuery, Kept, KeptQuery, Keys, Neighbours, Recorded, Row, Tables, Usage,
};
use lode_core::catalog::interface::{Answer, BucketAnswer, RecoveryRequest, Request};
use lode_core::catalog::listing::Scan;
use lode_core::catalog::{BucketSettings, VersionRecord};
use lode_core::object::event::{Cause, Event, EventKind, Source};
use lode_core::object::origin::{Origin, OriginId};
use lode_core::object::{Bucket, Key, ObjectPath, Version};

use super::statements as sql;
use crate::catalog::postgres::at::At;
use crate::catalog::postgres::bind;
use crate::catalog::postgres::error::DbError;
use crate::catalog::postgres::row::{Reading, damaged, each};
use crate::catalog::postgres::session::Statement;
use crate::catalog::postgres::{additions, bucket, change_log, remove, restore, settings, versions};

impl At<'_> {
    async fn select<T>(
        &mut self,
        select: Statement<'_>,
        read: fn(&Reading<'_>) -> Result<T, DbError>,
    ) -> Result<Vec<T>, DbError> {
        each(&self.session.rows(select).await?, read)
    }
}

impl At<'_> {
    /// All live versions of a key, lowest first. Their blobs are not locked, so their holders may change. That keeps a commit from
    /// waiting for a repair of any old version, or from deadlocking with one.
    pub(in crate::catalog::postgres) async fn live_without_locks(
        &mut self,
        path: &ObjectPath,
    ) -> Result<Vec<Row>, DbError> {
        let [for_readers, _] = sql::LIVE;
        self.select(of_path(for_readers, path).bind(0_i64).bind(i64::MAX), |row| row.history_row()).await
    }
}

impl Tables for At<'_> {
    async fn ask(&mut self, request: &Request) -> Result<Answer, DbError> {
        if let Request::Recovery(RecoveryRequest::RestoreVersions { versions }) = request {
            return restore::restore_held(self.session, versions).await;
        }
        let was_nested = self.session.nest(true);
        let answer = change_log::unmarked(self.session, request, true).await;
        self.session.nest(was_nested);
        answer
    }

    async fn mark(&mut self, subject: Subject) -> Result<(), DbError> {
        change_log::mark(self.session, vec![subject]).await
    }

    async fn is_whole(&mut self) -> Result<bool, DbError> {
        Ok(!self.session.rows(sqlx::query(sql::IS_WHOLE)).await?.is_empty())
    }

    async fn hold(&mut self, bucket: &Bucket) -> Result<(), DbError> {
        bucket::hold(self.session, [bucket]).await
    }

    async fn hold_keys(&mut self, bucket: &Bucket, keys: &[Key]) -> Result<Option<WallTime>, DbError> {
        bucket::share(self.session, bucket).await?;
        if keys.is_empty() {
            return Ok(None);
        }
        let keys: Vec<_> = keys.iter().map(Key::as_str).collect();
        self.session.rows(sqlx::query(bucket::LOCK_KEYS).bind(bucket.as_str()).bind(keys)).await?;
        self.now = At::now(self.session).await?.now;
        Ok(Some(self.now))
    }

    async fn clocks(&mut self) -> Result<Clocks, DbError> {
        let row = self.session.row(sqlx::query(sql::CLOCKS)).await?;
        let row = Reading(&row);
        Ok(Clocks { sequence: number(&row, "last_value")?, ran: Duration::from_millis(number(&row, "ran")?) })
    }

    async fn note_ran(&mut self, ran: Duration) -> Result<(), DbError> {
        self.session.rows(sqlx::query(sql::NOTE_RAN).bind(bind::millis(ran))).await.map(drop)
    }

    async fn next_sequence(&mut self) -> Result<u64, DbError> {
        number(&Reading(&self.session.row(sqlx::query("SELECT lode.next_sequence()")).await?), "next_sequence")
    }

    async fn settings(&mut self, bucket: &Bucket) -> Result<Option<BucketSettings>, DbError> {
        let Answer::Bucket(BucketAnswer::Settings(found)) = settings::read(self.session, bucket, false).await? else {
            return Ok(None);
        };
        Ok(found.map(|settings| settings.with_size(None)))
    }

    async fn buckets_with_windows(&mut self) -> Result<Vec<Bucket>, DbError> {
        self.select(sqlx::query(sql::WITH_WINDOWS), |row| row.text("bucket")).await
    }

    async fn deleted_buckets(&mut self, only: Option<&Bucket>) -> Result<Vec<(BucketId, String)>, DbError> {
        let select = sqlx::query(sql::DELETED).bind(only.map(Bucket::as_str));
        self.select(select, |row| Ok((read_id(row)?, row.get("settings")?))).await
    }

    async fn set_deleted_bucket(&mut self, id: &BucketId, text: Option<&str>) -> Result<(), DbError> {
        self.session.rows(of_id(sql::SET_DELETED, id).bind(text)).await.map(drop)
    }

    async fn usage(&mut self) -> Result<Vec<(BucketId, Usage)>, DbError> {
        let rows = self.session.rows(sqlx::query(sql::USAGE)).await?;
        each(&rows, |row| {
            Ok((read_id(row)?, Usage { versions: number(row, "versions")?, bytes: number(row, "bytes")? }))
        })
    }

    async fn live(&mut self, path: &ObjectPath, only: Option<Version>) -> Result<Vec<Row>, DbError> {
        let (select, only) =
            (of_path(sql::LIVE[usize::from(self.session.is_writing())], path), only.map(bind::version));
        self.select(select.bind(only.unwrap_or(0)).bind(only.unwrap_or(i64::MAX)), |row| row.history_row()).await
    }

    async fn number_of(&mut self, path: &ObjectPath, id: &OriginId) -> Result<Option<Version>, DbError> {
        versions::number_of(self.session, path, id).await
    }

    async fn neighbours(&mut self, path: &ObjectPath, version: Version) -> Result<Neighbours, DbError> {
        let row = self.session.row(of_path(sql::NEIGHBOURS, path).bind(bind::version(version))).await?;
        let read = |column| Reading(&row).optional_version(column);
        Ok(Neighbours { below: read("below")?, above: read("above")?, last: read("last")? })
    }

    async fn remove(&mut self, path: &ObjectPath, version: Version) -> Result<(), DbError> {
        let unlock = of_path(sql::UNLOCK, path).bind(bind::version(version));
        for key in self.select(unlock, |row| Ok((row.get("id")?, row.get("revision")?))).await? {
            remove::write(self.session, path, key, version).await?;
        }
        Ok(())
    }

    async fn use_number(&mut self, path: &ObjectPath, version: Version) -> Result<(), DbError> {
        self.session.rows(of_path(sql::USE_NUMBER, path).bind(bind::version(version))).await.map(drop)
    }

    async fn keep(&mut self, kept: &Kept) -> Result<(), DbError> {
        additions::store(self.session, &Additions { kept: vec![kept.clone()], ..Additions::default() }).await
    }

    async fn release(&mut self, kept: &Kept, as_garbage: bool) -> Result<(), DbError> {
        let release = sqlx::query(sql::RELEASE).bind(kept.row.held.record.blob.to_string()).bind(as_garbage);
        self.session.rows(release).await.map(drop)
    }

    async fn kept(&mut self, query: KeptQuery<'_>) -> Result<Vec<Kept>, DbError> {
        let form = usize::from(self.session.is_writing());
        let select = match query {
            KeptQuery::Blobs(blobs) => sqlx::query(sql::KEPT_BLOBS[form]).bind(bind::ids(blobs)),
            KeptQuery::Number(path, version) => of_path(sql::KEPT_NUMBER[form], path).bind(bind::version(version)),
            KeptQuery::Around(id, key, at) => of_id(sql::KEPT_AROUND[form], id).bind(key.as_str()).bind(bind::time(at)),
            KeptQuery::Gone { id, prefix: "", until, limit } => {
                of_id(sql::KEPT_GONE, id).bind(bind::time(until)).bind(bind::limit(limit))
            }
            KeptQuery::Gone { id, prefix, until, limit } => {
                of_prefix(sql::KEPT_GONE_IN_RANGE, id, prefix).bind(bind::time(until)).bind(bind::limit(limit))
            }
            KeptQuery::After { id, after, limit } => {
                let gone = after.map_or(-1, |after| bind::time(after.gone));
                let blob = after.map(|after| after.blob.to_string()).unwrap_or_default();
                of_id(sql::KEPT_AFTER, id).bind(gone).bind(blob).bind(bind::limit(limit))
            }
        };
        self.select(select, |row| Ok(Kept { id: read_id(row)?, row: row.history_row()?, gone: row.time("gone")? }))
            .await
    }

    async fn highest_kept(&mut self, id: &BucketId) -> Result<Option<Version>, DbError> {
        Ok(self.select(of_id(sql::HIGHEST_KEPT, id), |row| row.version("version")).await?.pop())
    }

    async fn present(
        &mut self,
        id: &BucketId,
        of_kept: bool,
        scan: &Scan,
        at: WallTime,
    ) -> Result<Vec<(Key, VersionRecord)>, DbError> {
        let select = of_scan(if of_kept { sql::PRESENT_KEPT } else { sql::PRESENT_LIVE }, id, scan);
        self.select(select.bind(bind::time(at)), |row| Ok((row.text("key")?, row.record()?))).await
    }

    async fn current_of_first_keys(
        &mut self,
        id: &BucketId,
        most: usize,
    ) -> Result<Vec<(Key, VersionRecord)>, DbError> {
        let select = sqlx::query(sql::CURRENT_OF_FIRST_KEYS).bind(id.bucket.as_str()).bind(bind::limit(most));
        self.select(select, |row| Ok((row.text("key")?, row.record()?))).await
    }

    async fn add_event(&mut self, id: &BucketId, event: &Event) -> Result<(), DbError> {
        let events = vec![Recorded { id: id.clone(), event: event.clone() }];
        additions::store(self.session, &Additions { events, ..Additions::default() }).await
    }

    async fn events(&mut self, id: &BucketId, query: &EventQuery) -> Result<Vec<Event>, DbError> {
        let select = match &query.keys {
            Keys::One(key) => of_id(sql::EVENTS_OF_KEY, id).bind(key.as_str()),
            Keys::Prefix(prefix) => of_prefix(sql::EVENTS_IN_RANGE, id, prefix),
        };
        let (time, sequence) =
            query.before.map_or((i64::MAX, 0), |(time, number)| (bind::time(time), bind::number(number)));
        let select = select.bind(bind::time(query.after)).bind(time).bind(sequence).bind(bind::limit(query.limit));
        self.select(select, read_event).await
    }

    async fn last_change(&mut self, id: &BucketId, key: &Key) -> Result<Option<WallTime>, DbError> {
        Ok(self.select(of_id(sql::LAST_CHANGE, id).bind(key.as_str()), |row| row.time("time")).await?.pop())
    }

    async fn amendments(&mut self, id: &BucketId, key: &Key, after: WallTime) -> Result<Vec<Event>, DbError> {
        self.select(of_id(sql::AMENDMENTS, id).bind(key.as_str()).bind(bind::time(after)), read_event).await
    }

    async fn absences(
        &mut self,
        id: &BucketId,
        key: &Key,
        version: Version,
    ) -> Result<Vec<(WallTime, WallTime)>, DbError> {
        let select = of_id(sql::ABSENCES, id).bind(key.as_str()).bind(bind::version(version));
        self.select(select, |row| Ok((row.time("gone")?, row.time("time")?))).await
    }

    async fn changed_keys(&mut self, id: &BucketId, scan: &Scan) -> Result<Vec<(Key, WallTime)>, DbError> {
        self.select(of_scan(sql::CHANGED_KEYS, id, scan), |row| Ok((row.text("key")?, row.time("time")?))).await
    }

    async fn count_events(
        &mut self,
        id: &BucketId,
        prefix: &str,
        (after, until): (WallTime, WallTime),
    ) -> Result<Vec<(EventKind, u64)>, DbError> {
        let select = of_prefix(sql::COUNT_EVENTS, id, prefix).bind(bind::time(after)).bind(bind::time(until));
        self.select(select, |row| Ok((read_kind(row)?, number(row, "count")?))).await
    }

    async fn first_event(
        &mut self,
        id: &BucketId,
        until: WallTime,
        ran: Duration,
    ) -> Result<Option<WallTime>, DbError> {
        let select = of_id(sql::FIRST_EVENT, id).bind(bind::time(until)).bind(bind::millis(ran));
        Ok(self.select(select, |row| row.time("time")).await?.pop())
    }

    async fn drop_events(
        &mut self,
        id: &BucketId,
        prefix: &str,
        until: WallTime,
        limit: usize,
    ) -> Result<usize, DbError> {
        let delete = of_prefix(sql::DROP_EVENTS, id, prefix).bind(bind::time(until)).bind(bind::limit(limit));
        Reading(&self.session.row(delete).await?).count()
    }
}

fn of_path(text: &'static str, path: &ObjectPath) -> Statement<'static> {
    sqlx::query(text).bind(path.bucket.as_str()).bind(path.key.as_str())
}

fn of_id(text: &'static str, id: &BucketId) -> Statement<'static> {
    sqlx::query(text).bind(id.bucket.as_str()).bind(bind::time(id.created))
}

fn of_scan(text: &'static str, id: &BucketId, scan: &Scan) -> Statement<'static> {
    let (from, until) = bind::range(scan);
    of_id(text, id).bind(from).bind(until).bind(bind::limit(scan.most))
}

/// The prefix decides whether to search by key or by time, so the statement is planned each time.
fn of_prefix(text: &'static str, id: &BucketId, prefix: &str) -> Statement<'static> {
    let until = prefix.to_owned() + &bind::behind_all_keys();
    let (from, until) = bind::texts_between(&Bound::Included(prefix.to_owned()), Some(&until));
    of_id(text, id).bind(from).bind(until).persistent(false)
}

fn number(row: &Reading<'_>, column: &str) -> Result<u64, DbError> {
    u64::try_from(row.get::<i64>(column)?).map_err(|error| damaged(column, &error))
}

fn read_id(row: &Reading<'_>) -> Result<BucketId, DbError> {
    Ok(BucketId { bucket: row.text("bucket")?, created: row.time("created")? })
}

fn read_kind(row: &Reading<'_>) -> Result<EventKind, DbError> {
    EventKind::read(row.get("kind")?).ok_or_else(|| damaged("kind", &"there is no such event"))
}

fn read_event(row: &Reading<'_>) -> Result<Event, DbError> {
    let is_object = row.get::<Option<i64>>("size_bytes")?.is_some();
    let source = Source::read(row.get("source")?).unwrap_or_default();
    let cause = Cause {
        source,
        user: row.get("user_name")?,
        key: row.get("access_key")?,
        address: row.get("address")?,
        ..Cause::default()
    };
    Ok(Event {
        path: ObjectPath { bucket: row.text("bucket")?, key: row.text("key")? },
        time: row.time("time")?,
        sequence: number(row, "sequence")?,
        kind: read_kind(row)?,
        version: row.version("version")?,
        has_id: row.get("has_id")?,
        origin: row.get::<Option<&str>>("origin")?.and_then(Origin::read),
        content: if is_object { Some((number(row, "size_bytes")?, row.text("s3_tag")?)) } else { None },
        cause: Arc::new(cause),
        old_value: row.get("old_value")?,
        gone: row.optional_time("gone")?,
    })
}
