//! The tables of the [history](lode_core::catalog::history).

use std::sync::Arc;
use std::time::Duration;

use lode_core::base::time::WallTime;
use lode_core::catalog::changes::Subject;
use lode_core::catalog::history::{
    BucketId, Clocks, EventQuery, Kept, KeptQuery, Keys, Neighbours, Readers, Row, Tables, Usage, at_once,
};
use lode_core::catalog::interface::{Answer, Request};
use lode_core::catalog::listing::Scan;
use lode_core::catalog::{BucketSettings, HeldBlob, State, VersionRecord};
use lode_core::object::event::{Cause, Event, EventKind, Source};
use lode_core::object::origin::{Origin, OriginId};
use lode_core::object::{Bucket, BucketSize, Key, ObjectPath, Version};
use rusqlite::params;
use rusqlite::types::Type;

use super::at::At;
use super::held::{self, IdRange};
use super::row::{self, Holders, optional, time, value};
use super::{change_log, clearing, commit, garbage, read, request, settings, versioning};

type Result<T> = std::result::Result<T, rusqlite::Error>;

/// A statement with the condition that a row belongs to the history of the bucket `?1`, created at `?2`.
macro_rules! of_history {
    ($head:expr, $($rest:expr),*) => {
        concat!($head, " WHERE history = (SELECT id FROM histories WHERE bucket = ?1 AND created = ?2) ", $($rest),*)
    };
}

/// The parameters of such a statement.
macro_rules! with_id {
    ($id:expr $(, $more:expr)*) => { params![$id.bucket.as_str(), time($id.created)? $(, $more)*] };
}

/// The condition that a key has the prefix `?3`. No text has the byte FF. With a `+`, SQLite uses no index for it.
macro_rules! has_prefix {
    ($key:literal) => {
        concat!("AND ", $key, " >= ?3 AND ", $key, " < ?3 || x'ff' ")
    };
}

/// Selects what [`kept`] reads.
macro_rules! select_kept {
    ($index:literal) => {
        concat!(
            "SELECT version, blob, written, size, checksum, content_type, metadata, properties, holders, retired, bucket, key,
                    created, gone, is_null_marker FROM kept ", $index, " CROSS JOIN histories ON id = history"
        )
    };
}

/// Selects what [`event`] reads.
macro_rules! select_events {
    ($index:literal) => {
        concat!(
            "SELECT key, time, sequence, kind, version, has_id, size, s3_tag, source, user, access_key, address, old_value, gone, origin
             FROM events ", $index
        )
    };
}

/// The other columns of a row with `max` are those of the highest version.
macro_rules! select_present {
    ($rows:expr) => {
        concat!(
            "SELECT max(version), blob, written, size, checksum, content_type, metadata, properties, key FROM ",
            $rows,
            " AND key >= ?3 AND key < ?4 AND written <= ?5 AND NOT EXISTS (",
            of_history!(
                "SELECT 1 FROM events e INDEXED BY returns",
                "AND e.key = v.key AND e.version = v.version AND e.time > ?5 AND e.gone <= ?5"
            ),
            ") GROUP BY key ORDER BY key LIMIT ?6"
        )
    };
}

impl At<'_> {
    /// Most buckets have none, and one statement tells that. Its last two parts find the buckets in which the change log reads commits.
    pub(super) fn readers(mut self, bucket: &Bucket) -> Result<Option<Readers>> {
        let any = "SELECT 1 FROM bucket_settings WHERE bucket = (SELECT id FROM buckets WHERE name = ?1) AND (+name = 'undo' OR +name = 'events' OR +name = 'replicas')
                   UNION ALL SELECT 1 FROM listeners
                   UNION ALL SELECT 1 FROM buckets b JOIN bucket_versioning v ON v.bucket = b.id
                       WHERE b.name = ?1 AND (v.mode = 'Suspended' OR b.old_versions = 0)
                   UNION ALL SELECT 1 FROM buckets b JOIN bucket_settings s ON s.bucket = b.id AND s.name = 'object-lock'
                       WHERE b.name = ?1 AND b.old_versions IS NOT NULL";
        if self.connection.prepare_cached(any)?.exists([bucket.as_str()])? {
            at_once(Readers::load(&mut self, bucket))
        } else {
            Ok(None)
        }
    }

    /// The number of a history, which may be new.
    fn history(&self, id: &BucketId) -> Result<i64> {
        if let Some(number) =
            self.one("SELECT id FROM histories WHERE bucket = ?1 AND created = ?2", with_id!(id), |row| row.get(0))?
        {
            return Ok(number);
        }
        self.execute("INSERT INTO histories (bucket, created) VALUES (?1, ?2)", with_id!(id))?;
        Ok(self.connection.last_insert_rowid())
    }

    /// Adds a version to what is kept, or with -1 takes it off.
    fn count(&self, kept: &Kept, sign: i64) -> Result<()> {
        let Some(stored) = kept.row.held.record.stored() else { return Ok(()) };
        let update = "UPDATE histories SET objects = objects + ?3, low = low + ?3 * (?4 & 4294967295), high = high + ?3 * (?4 >> 32)
                      WHERE bucket = ?1 AND created = ?2";
        self.execute(update, with_id!(kept.id, sign, row::number(stored.size_bytes)?)).map(drop)
    }
}

impl Tables for At<'_> {
    async fn ask(&mut self, request: &Request) -> Result<Answer> {
        request::carry_out_unmarked(self.connection, self.now, request)
    }

    async fn mark(&mut self, subject: Subject) -> Result<()> {
        change_log::mark(self.connection, self.now, &subject)
    }

    async fn is_whole(&mut self) -> Result<bool> {
        self.connection
            .prepare_cached("SELECT 1 FROM catalog_state WHERE NOT is_stale AND NOT may_lack_objects")?
            .exists(())
    }

    async fn clocks(&mut self) -> Result<Clocks> {
        let mut select = self.connection.prepare_cached("SELECT sequence, ran FROM history_clocks")?;
        select.query_row((), |row| Ok(Clocks { sequence: value(row, 0)?, ran: Duration::from_millis(value(row, 1)?) }))
    }

    async fn note_ran(&mut self, ran: Duration) -> Result<()> {
        self.execute("UPDATE history_clocks SET ran = ?1 WHERE ran < ?1", [time(WallTime::EPOCH + ran)?]).map(drop)
    }

    async fn next_sequence(&mut self) -> Result<u64> {
        let next = (self.clocks().await?.sequence + 1).max(self.now.as_millis().saturating_mul(1000));
        self.execute("UPDATE history_clocks SET sequence = ?1 WHERE only = 1", [row::number(next)?]).map(|_| next)
    }

    async fn settings(&mut self, bucket: &Bucket) -> Result<Option<BucketSettings>> {
        settings::of_bucket(self.connection, bucket)
    }

    async fn buckets_with_windows(&mut self) -> Result<Vec<Bucket>> {
        let select = "SELECT b.name FROM buckets b CROSS JOIN bucket_settings s ON s.bucket = b.id AND s.name = 'undo'";
        self.all(select, (), |row| value(row, 0))
    }

    async fn deleted_buckets(&mut self, only: Option<&Bucket>) -> Result<Vec<(BucketId, String)>> {
        let select = "SELECT bucket, created, settings FROM deleted_buckets WHERE bucket BETWEEN coalesce(?1, '') AND coalesce(?1, x'')";
        self.all(select, [only.map(Bucket::as_str)], |row| Ok((bucket_id(row)?, row.get(2)?)))
    }

    async fn set_deleted_bucket(&mut self, id: &BucketId, text: Option<&str>) -> Result<()> {
        match text {
            Some(text) => {
                self.execute("INSERT OR REPLACE INTO deleted_buckets VALUES (?1, ?2, ?3)", with_id!(id, text))
            }
            None => self.execute("DELETE FROM deleted_buckets WHERE bucket = ?1 AND created = ?2", with_id!(id)),
        }
        .map(drop)
    }

    async fn usage(&mut self) -> Result<Vec<(BucketId, Usage)>> {
        let select = "SELECT bucket, created, objects, low, high FROM histories
                      WHERE EXISTS (SELECT 1 FROM events WHERE history = id) OR EXISTS (SELECT 1 FROM kept WHERE history = id)";
        self.all(select, (), |row| {
            let size = BucketSize::new(
                value(row, 2)?,
                u128::from(value::<u64>(row, 3)?) + (u128::from(value::<u64>(row, 4)?) << 32),
            );
            Ok((bucket_id(row)?, Usage { versions: size.objects, bytes: size.bytes }))
        })
    }

    async fn live(&mut self, path: &ObjectPath, only: Option<Version>) -> Result<Vec<Row>> {
        let select = "SELECT version, blob, written, size, checksum, content_type, metadata, properties, holders, retired, ?1, key
                      FROM versions WHERE bucket = (SELECT id FROM buckets WHERE name = ?1) AND key = ?2 AND version BETWEEN ?3 AND ?4
                      ORDER BY version";
        let only = only.map(row::version).transpose()?;
        self.all(
            select,
            params![path.bucket.as_str(), path.key.as_str(), only.unwrap_or(0), only.unwrap_or(i64::MAX)],
            version,
        )
    }

    async fn number_of(&mut self, path: &ObjectPath, id: &OriginId) -> Result<Option<Version>> {
        versioning::number_of(self.connection, path, id)
    }

    async fn neighbours(&mut self, path: &ObjectPath, version: Version) -> Result<Neighbours> {
        let select = "SELECT (SELECT max(version) FROM versions WHERE bucket = id AND key = ?2 AND version < ?3),
                             (SELECT min(version) FROM versions WHERE bucket = id AND key = ?2 AND version > ?3),
                             (SELECT max(version) FROM versions WHERE bucket = id AND key = ?2),
                             (SELECT version FROM removed WHERE bucket = id AND key = ?2),
                             (SELECT floor FROM bucket_creations WHERE bucket = id)
                      FROM buckets WHERE name = ?1";
        let found = self.one(select, params![path.bucket.as_str(), path.key.as_str(), row::version(version)?], |row| {
            let last = optional::<Version>(row, 2)?.max(optional(row, 3)?).max(optional(row, 4)?);
            Ok(Neighbours { below: optional(row, 0)?, above: optional(row, 1)?, last })
        });
        Ok(found?.unwrap_or_default())
    }

    async fn remove(&mut self, path: &ObjectPath, version: Version) -> Result<()> {
        commit::remove_version(self.connection, self.now, path, version).map(drop)
    }

    async fn use_number(&mut self, path: &ObjectPath, version: Version) -> Result<()> {
        let insert = "INSERT INTO removed (bucket, key, version) SELECT id, ?2, ?3 FROM buckets WHERE name = ?1
                      ON CONFLICT DO UPDATE SET version = max(version, excluded.version)";
        self.execute(insert, params![path.bucket.as_str(), path.key.as_str(), row::version(version)?]).map(drop)
    }

    async fn keep(&mut self, kept: &Kept) -> Result<()> {
        let HeldBlob { path, record, holders, retired } = &kept.row.held;
        let stored = record.stored();
        let of_marker = kept.row.marker_properties();
        // Garbage that has just lost its version is in the index by server. A recovery may find it elsewhere.
        let [counting, others] = [holders, retired].map(|all| row::holders(&all.iter().cloned().collect()));
        let forget = "DELETE FROM garbage WHERE blob = ?1 AND was IS NOT NULL AND holders = ?2 AND since = ?3";
        if self.execute(forget, params![record.blob.to_bytes(), counting, time(self.now)?])? == 0 {
            self.execute("DELETE FROM garbage WHERE blob = ?1", [record.blob.to_bytes()])?;
            holders
                .iter()
                .chain(retired)
                .try_for_each(|entry| held::add(self.connection, entry, IdRange::containing(record.blob)))?;
        }
        self.execute(
            "INSERT INTO kept VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14)",
            params![
                self.history(&kept.id)?,
                path.key.as_str(),
                row::version(record.version)?,
                record.blob.to_bytes(),
                time(record.written)?,
                time(kept.gone)?,
                stored.map(|stored| row::number(stored.size_bytes)).transpose()?,
                stored.map(|stored| stored.checksum.as_bytes()),
                stored.and_then(|stored| stored.content_type.as_ref()).map(|content_type| content_type.as_str()),
                stored.and_then(|stored| row::metadata(&stored.metadata)),
                stored.map(|stored| stored.metadata.properties()).or(of_marker.as_ref()).and_then(row::properties),
                counting,
                others,
                kept.row.is_null_marker,
            ],
        )?;
        clearing::added(self.connection, record)?;
        self.count(kept, 1)
    }

    async fn release(&mut self, kept: &Kept, as_garbage: bool) -> Result<()> {
        let HeldBlob { record, holders, retired, .. } = &kept.row.held;
        self.execute("DELETE FROM kept WHERE blob = ?1", [record.blob.to_bytes()])?;
        self.execute("DELETE FROM claims WHERE blob = ?1", [record.blob.to_bytes()])?;
        if record.property(lode_core::object::Properties::PIECES).is_some() {
            clearing::release(self.connection, record.blob)?;
        }
        if as_garbage {
            let all: Holders = holders.iter().chain(retired).cloned().collect();
            garbage::insert(self.connection, self.now, record.blob, Some(record.version), &all)?;
        }
        self.count(kept, -1)
    }

    async fn kept(&mut self, query: KeptQuery<'_>) -> Result<Vec<Kept>> {
        let mut all = match query {
            KeptQuery::Blobs(blobs) => {
                let found = blobs
                    .iter()
                    .map(|blob| self.one(concat!(select_kept!(""), " WHERE blob = ?1"), [blob.to_bytes()], kept));
                found.filter_map(Result::transpose).collect()
            }
            KeptQuery::Number(path, version) => {
                let mut all = Vec::new();
                for number in self.all("SELECT id FROM histories WHERE bucket = ?1", [path.bucket.as_str()], |row| {
                    row.get::<_, i64>(0)
                })? {
                    let select = concat!(select_kept!(""), " WHERE history = ?1 AND key = ?2 AND version = ?3");
                    all.extend(self.all(select, params![number, path.key.as_str(), row::version(version)?], kept)?);
                }
                Ok(all)
            }
            KeptQuery::Around(id, key, at) => {
                let select = of_history!(select_kept!(""), "AND key = ?3 AND written <= ?4 AND +gone > ?4");
                self.all(select, with_id!(id, key.as_str(), time(at)?), kept)
            }
            KeptQuery::Gone { id, prefix, until, limit } => {
                let select = if prefix.is_empty() {
                    of_history!(select_kept!("INDEXED BY kept_by_time"), "AND gone <= ?4 ORDER BY gone, blob LIMIT ?5")
                } else {
                    of_history!(
                        select_kept!(""),
                        has_prefix!("key"),
                        "AND +gone <= ?4 ORDER BY key, version, blob LIMIT ?5"
                    )
                };
                return self.all(select, with_id!(id, prefix, time(until)?, row::limit(limit)), kept);
            }
            KeptQuery::After { id, after, limit } => {
                let select = of_history!(
                    select_kept!("INDEXED BY kept_by_time"),
                    "AND (gone, blob) > (?3, ?4) ORDER BY gone, blob LIMIT ?5"
                );
                let gone = after.map_or(Ok(-1), |after| time(after.gone))?;
                let blob = after.map(|after| after.blob.to_bytes());
                return self.all(select, with_id!(id, gone, blob, row::limit(limit)), kept);
            }
        }?;
        all.sort_by_key(|kept: &Kept| kept.row.held.record.blob);
        Ok(all)
    }

    async fn highest_kept(&mut self, id: &BucketId) -> Result<Option<Version>> {
        Ok(self.one(of_history!("SELECT max(version) FROM kept", ""), with_id!(id), |row| optional(row, 0))?.flatten())
    }

    async fn present(
        &mut self,
        id: &BucketId,
        of_kept: bool,
        scan: &Scan,
        at: WallTime,
    ) -> Result<Vec<(Key, VersionRecord)>> {
        let select = if of_kept {
            select_present!(of_history!("kept v", "AND +gone > ?5"))
        } else {
            select_present!(
                "versions v WHERE bucket =
                 (SELECT id FROM buckets LEFT JOIN bucket_creations c ON c.bucket = id WHERE name = ?1 AND coalesce(created, 0) = ?2)"
            )
        };
        let (from, until) = read::bounds(&scan.from, scan.until.as_deref());
        self.all(select, with_id!(id, from, until, time(at)?, row::limit(scan.most)), |row| {
            Ok((value(row, 8)?, row::record(row)?))
        })
    }

    async fn add_event(&mut self, id: &BucketId, event: &Event) -> Result<()> {
        let insert = "INSERT INTO events
                      VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14, ?15, (SELECT ran FROM history_clocks), ?16)";
        let values = params![
            self.history(id)?,
            time(event.time)?,
            row::number(event.sequence)?,
            event.path.key.as_str(),
            event.kind.as_str(),
            row::version(event.version)?,
            event.has_id,
            event.content.map(|(size_bytes, _)| row::number(size_bytes)).transpose()?,
            event.content.map(|(_, tag)| tag.bare().to_string()),
            event.cause.source.as_str(),
            event.cause.user,
            event.cause.key,
            event.cause.address,
            event.old_value,
            event.gone.map(time).transpose()?,
            event.origin.as_ref().map(ToString::to_string),
        ];
        self.execute(insert, values).map(drop)
    }

    async fn events(
        &mut self,
        id: &BucketId,
        EventQuery { keys, after, before, limit }: &EventQuery,
    ) -> Result<Vec<Event>> {
        macro_rules! latest_first {
            () => {
                "AND time > ?4 AND (time, sequence) < (?5, ?6) ORDER BY time DESC, sequence DESC LIMIT ?7"
            };
        }
        let (select, keys) = match keys {
            Keys::Prefix(prefix) => {
                (of_history!(select_events!(""), has_prefix!("+key"), latest_first!()), prefix.as_str())
            }
            Keys::One(key) => (
                of_history!(select_events!("INDEXED BY events_by_key"), "AND key = ?3 ", latest_first!()),
                key.as_str(),
            ),
        };
        let (end, sequence) = before.unwrap_or((WallTime::from_millis(u64::MAX), u64::MAX));
        let sequence = row::number(sequence).unwrap_or(i64::MAX);
        self.all(select, with_id!(id, keys, time(*after)?, time(end)?, sequence, row::limit(*limit)), |row| {
            event(id, row)
        })
    }

    async fn last_change(&mut self, id: &BucketId, key: &Key) -> Result<Option<WallTime>> {
        let select =
            of_history!("SELECT time FROM events INDEXED BY events_by_key", "AND key = ?3 ORDER BY time DESC LIMIT 1");
        self.one(select, with_id!(id, key.as_str()), |row| value(row, 0))
    }

    async fn amendments(&mut self, id: &BucketId, key: &Key, after: WallTime) -> Result<Vec<Event>> {
        let select = of_history!(
            select_events!("INDEXED BY amendments"),
            "AND key = ?3 AND time > ?4 AND (kind = 'tagged' OR kind = 'untagged' OR kind = 'acl') ORDER BY time DESC, sequence DESC"
        );
        self.all(select, with_id!(id, key.as_str(), time(after)?), |row| event(id, row))
    }

    async fn absences(&mut self, id: &BucketId, key: &Key, version: Version) -> Result<Vec<(WallTime, WallTime)>> {
        let select = of_history!(
            "SELECT gone, time FROM events INDEXED BY returns",
            "AND key = ?3 AND version = ?4 AND gone IS NOT NULL ORDER BY time"
        );
        self.all(select, with_id!(id, key.as_str(), row::version(version)?), |row| Ok((value(row, 0)?, value(row, 1)?)))
    }

    async fn changed_keys(&mut self, id: &BucketId, scan: &Scan) -> Result<Vec<(Key, WallTime)>> {
        let select = of_history!(
            "SELECT key, max(time) FROM events INDEXED BY events_by_key",
            "AND key >= ?3 AND key < ?4 GROUP BY key ORDER BY key LIMIT ?5"
        );
        let (from, until) = read::bounds(&scan.from, scan.until.as_deref());
        self.all(select, with_id!(id, from, until, row::limit(scan.most)), |row| Ok((value(row, 0)?, value(row, 1)?)))
    }

    async fn count_events(
        &mut self,
        id: &BucketId,
        prefix: &str,
        (after, until): (WallTime, WallTime),
    ) -> Result<Vec<(EventKind, u64)>> {
        // `GROUP BY` would sort all of them.
        let select = of_history!("SELECT kind FROM events", has_prefix!("+key"), "AND time > ?4 AND time <= ?5");
        let mut counts = std::collections::BTreeMap::new();
        self.all(select, with_id!(id, prefix, time(after)?, time(until)?), |row| {
            named(row, 0, EventKind::read).map(|kind| *counts.entry(kind).or_default() += 1)
        })?;
        Ok(counts.into_iter().collect())
    }

    async fn first_event(&mut self, id: &BucketId, until: WallTime, ran: Duration) -> Result<Option<WallTime>> {
        let select = of_history!("SELECT time FROM events", "AND time <= ?3 AND ran >= ?4 ORDER BY time LIMIT 1");
        self.one(select, with_id!(id, time(until)?, time(WallTime::EPOCH + ran)?), |row| value(row, 0))
    }

    async fn drop_events(&mut self, id: &BucketId, prefix: &str, until: WallTime, limit: usize) -> Result<usize> {
        let select = of_history!(
            "SELECT history, time, sequence FROM events",
            has_prefix!("+key"),
            "AND time <= ?4 ORDER BY time LIMIT ?5"
        );
        let old = self.all(select, with_id!(id, prefix, time(until)?, row::limit(limit)), |row| {
            <(i64, i64, i64)>::try_from(row)
        })?;
        for place in &old {
            self.execute("DELETE FROM events WHERE history = ?1 AND time = ?2 AND sequence = ?3", *place)?;
        }
        let forget = "DELETE FROM histories WHERE bucket = ?1 AND created = ?2
                      AND NOT EXISTS (SELECT 1 FROM events WHERE history = id) AND NOT EXISTS (SELECT 1 FROM kept WHERE history = id)";
        self.execute(forget, with_id!(id)).map(|_| old.len())
    }
}

fn bucket_id(row: &rusqlite::Row<'_>) -> Result<BucketId> {
    Ok(BucketId { bucket: value(row, 0)?, created: value(row, 1)? })
}

fn version(row: &rusqlite::Row<'_>) -> Result<Row> {
    let held = held::held_blob(row)?;
    let of_marker = if held.record.state == State::Tombstone { optional(row, 7)? } else { None };
    Ok(Row::new(held, &of_marker.unwrap_or_default()))
}

fn kept(row: &rusqlite::Row<'_>) -> Result<Kept> {
    let kept = Row { is_null_marker: row.get(14)?, ..version(row)? };
    let id = BucketId { bucket: kept.held.path.bucket.clone(), created: value(row, 12)? };
    Ok(Kept { id, row: kept, gone: value(row, 13)? })
}

fn event(id: &BucketId, row: &rusqlite::Row<'_>) -> Result<Event> {
    let cause = Cause {
        source: named(row, 8, Source::read)?,
        user: row.get(9)?,
        key: row.get(10)?,
        address: row.get(11)?,
        ..Cause::default()
    };
    Ok(Event {
        path: id.path(value(row, 0)?),
        time: value(row, 1)?,
        sequence: value(row, 2)?,
        kind: named(row, 3, EventKind::read)?,
        version: value(row, 4)?,
        has_id: row.get(5)?,
        origin: row.get_ref(14)?.as_str_or_null()?.and_then(Origin::read),
        content: optional(row, 6)?.zip(optional(row, 7)?),
        cause: Arc::new(cause),
        old_value: row.get(12)?,
        gone: optional(row, 13)?,
    })
}

fn named<T>(row: &rusqlite::Row<'_>, column: usize, read: fn(&str) -> Option<T>) -> Result<T> {
    read(row.get_ref(column)?.as_str()?)
        .ok_or_else(|| rusqlite::Error::FromSqlConversionFailure(column, Type::Text, "an unknown name".into()))
}
