//! Reads a whole catalog as the rows of PostgreSQL's tables, while nobody else can use it.

use std::path::Path;

use lode_core::catalog::CatalogFailure;
use lode_core::catalog::interface::{Answer, Request};
use rusqlite::{Connection, ErrorCode, OpenFlags};

use super::change_log::carry_out;
use super::failure::{reason, unavailable};
use super::vfs::{self, Seals};
use super::{OpenError, open, place};
use crate::base::clock::time_of_day;

/// A batch of rows ends when its text is this long.
const BATCH_BYTES: usize = 256 << 10;

/// PostgreSQL has a row with a number for each key.
const NUMBER_KEYS: &str = "
    PRAGMA temp_store = file;
    CREATE TEMPORARY TABLE keys (id INTEGER PRIMARY KEY, bucket INTEGER, key TEXT, last INTEGER, UNIQUE (bucket, key));
    INSERT INTO keys (bucket, key, last)
    SELECT bucket, key, max(version)
    FROM (SELECT bucket, key, version FROM versions UNION ALL SELECT bucket, key, version FROM removed) GROUP BY bucket, key";

/// The text of the blob id in this column.
macro_rules! id {
    ($column:literal) => {
        concat!("lower(hex(substr(", $column, ", 1, 8)) || '-' || hex(substr(", $column, ", 9)))")
    };
}

/// The addresses in this column as an array.
macro_rules! servers {
    ($column:literal) => {
        concat!("json(iif(", $column, r#" = '', '[]', '["' || replace("#, $column, r#", ' ', '","') || '"]'))"#)
    };
}

/// The members that live and kept versions share.
macro_rules! content {
    () => {
        r", 'written', written, 'size_bytes', size, 'checksum', iif(size >= 0, '\x' || hex(checksum), NULL),
            'content_type', content_type,
            'metadata_names', json(iif(size >= 0, (SELECT json_group_array(m.key) FROM json_each(metadata) m), NULL)),
            'metadata_values', json(iif(size >= 0, (SELECT json_group_array(m.value) FROM json_each(metadata) m), NULL))"
    };
}

/// Each table of PostgreSQL, with the members of a JSON object for its rows and where they come from. Sizes are left to the
/// triggers there. Claims, turns and reports of running servers are left out.
const TABLES: &[(&str, &str, &str)] = &[
    (
        "catalog_state",
        "'only_one', 1, 'id', id, 'is_stale', is_stale, 'may_lack_objects', may_lack_objects,
         'last_bucket_deletion', last_bucket_deletion, 'floor', floor, 'day_of_locks', day_of_locks, 'ran', ran",
        "catalog_state, history_clocks",
    ),
    ("buckets", "'bucket', name, 'retention', old_versions, 'revision', 0", "buckets"),
    (
        "bucket_creations",
        "'bucket', name, 'created', created, 'floor', floor",
        "bucket_creations JOIN buckets ON id = bucket",
    ),
    (
        "bucket_settings",
        "'bucket', b.name, 'name', s.name, 'value', value",
        "bucket_settings s JOIN buckets b ON id = bucket",
    ),
    (
        "bucket_versioning",
        "'bucket', name, 'mode', mode, 'since', since",
        "bucket_versioning JOIN buckets ON id = bucket",
    ),
    ("buckets_to_clear", "'bucket', name, 'after', after", "buckets_to_clear JOIN buckets ON id = bucket"),
    (
        "keys",
        r"'id', k.id, 'bucket', b.name, 'key', key, 'last', last, 'revision', 1, 'is_listed', version IS NOT NULL,
          'current', version, 'tagged', version, 'size_bytes', size, 'checksum', iif(size >= 0, '\x' || hex(checksum), NULL),
          'written', written, 's3_tag', s3_tag, 'storage_class', storage_class, 'has_origin', has_origin",
        "keys k LEFT JOIN listed USING (bucket, key) CROSS JOIN buckets b ON b.id = k.bucket",
    ),
    (
        "versions",
        concat!(
            "'key_id', id, 'version', version, 'blob', ",
            id!("blob"),
            content!()
        ),
        "versions JOIN keys USING (bucket, key)",
    ),
    (
        "blobs",
        concat!(
            "'blob', ",
            id!("blob"),
            ", 'key_id', id, 'version', version, 'foreign_id', foreign_id, 'holders', ",
            servers!("holders"),
            ", 'retired', ",
            servers!("retired")
        ),
        "versions JOIN keys USING (bucket, key)",
    ),
    (
        "blobs",
        concat!(
            "'blob', ",
            id!("blob"),
            ", 'version', was, 'garbage_since', since, 'retired', json_array(), 'holders', ",
            servers!("holders")
        ),
        "garbage",
    ),
    (
        "properties",
        concat!("'blob', ", id!("blob"), ", 'properties', properties"),
        "versions WHERE properties IS NOT NULL",
    ),
    ("kept", concat!("'bucket', bucket, 'created', created, 'key', key, 'version', version, 'gone', gone,
             'properties', coalesce(properties, iif(is_null_marker, 'versioning=Suspended', NULL)), 'blob', ", id!("blob"), content!()), "kept JOIN histories ON id = history"),
    ("blobs", concat!("'version', version, 'blob', ", id!("blob"), ", 'holders', ", servers!("holders"), ", 'retired', ", servers!("retired")), "kept"),
    ("history", "'bucket', bucket, 'created', created, 'key', key, 'time', time, 'sequence', sequence, 'kind', kind, 'version', version,
         'has_id', has_id, 'size_bytes', size, 's3_tag', s3_tag, 'source', source, 'user_name', user, 'access_key', access_key,
         'address', address, 'old_value', old_value, 'gone', gone, 'ran', ran, 'origin', origin", "events JOIN histories ON id = history"),
    ("deleted_buckets", "'bucket', bucket, 'created', created, 'settings', settings", "deleted_buckets"),
    (
        "outbox",
        "'queue', queue, 'sequence', sequence, 'time', time, 'notice', notice,
         'key_digest', key_digest, 'retry_at', retry_at, 'attempts', attempts, 'error', error",
        "outbox WHERE queue NOT GLOB 'listener *'",
    ),
    ("locks", concat!("'blob', ", id!("blob"), ", 'until', until"), "locks"),
    // Before the uploads, whose trigger would add their subjects.
    ("changes", "'subject', subject, 'revision', revision, 'is_marked', is_marked", "changes"),
    (
        "uploads",
        "'id', id, 'bucket', bucket, 'key', key, 'record', record, 'bytes', bytes, 'ended', ended, 'version', version,
         'has_id', has_id, 'size_bytes', size, 'properties', properties",
        "uploads",
    ),
    ("piece_references", concat!("'upload', upload, 'blob', ", id!("blob")), "piece_references"),
    ("uploads_to_clear", "'upload', upload, 'noted', 1", "uploads_to_clear"),
    ("unfinished_uploads", "'upload', upload", "unfinished_uploads"),
    ("dead_uploads", "'upload', upload, 'until', until", "dead_uploads"),
    ("records", "'kind', kind, 'key', key, 'value', value", "records WHERE kind NOT IN ('lease', 'sick report', 'courier')"),
    ("uploaders", "'uploader', uploader", "uploaders"),
    ("forgotten", concat!("'uploader', lower(hex(uploader)), 'last', ", id!("last")), "forgotten"),
    ("forgotten_versions", concat!("'uploader', lower(hex(uploader)), 'last', ", id!("last")), "forgotten_versions"),
];

/// A catalog that this process has for itself, until this is dropped.
pub(in crate::catalog) struct Export {
    connection: Connection,
}

impl Export {
    /// # Errors
    /// If the catalog cannot be opened, or another process has it open.
    pub(in crate::catalog) fn open(path: &Path) -> Result<Self, OpenError> {
        let real = place::behind_links(path);
        if let Some(reason) = place::unsafe_links(path, &real) {
            return Err(OpenError::Link { path: path.to_owned(), reason });
        }
        let lock = |connection: &Connection| {
            connection.execute_batch("PRAGMA locking_mode = exclusive; BEGIN EXCLUSIVE; COMMIT")
        };
        let not_locked = |error: rusqlite::Error| match error.sqlite_error_code() {
            Some(ErrorCode::DatabaseBusy) => OpenError::InUse { path: path.to_owned() },
            Some(ErrorCode::NotADatabase) => OpenError::NotACatalog { path: path.to_owned() },
            _ => OpenError::Other { path: path.to_owned(), reason: reason(&error) },
        };
        // Opening may migrate the catalog. That must not stop an older server, only for the move to be refused.
        let trial = vfs::connect(&real, OpenFlags::SQLITE_OPEN_READ_WRITE, Seals::IfSealed);
        trial.and_then(|trial| lock(&trial)).map_err(not_locked)?;
        let connection = open::for_writing(&real)?;
        lock(&connection).map_err(not_locked)?;
        Ok(Self { connection })
    }

    /// Answers a request that changes nothing.
    pub(in crate::catalog) fn ask(&self, request: &Request) -> Result<Answer, CatalogFailure> {
        carry_out(&self.connection, time_of_day(), request).map_err(|error| unavailable(&error))
    }

    /// Calls `take` with the name of a table, some of its rows as a JSON array, and their number, until all rows are taken. A
    /// row comes after those that it refers to.
    pub(in crate::catalog) async fn rows(
        &self,
        mut take: impl AsyncFnMut(&'static str, String, u64) -> Result<(), CatalogFailure>,
    ) -> Result<(), CatalogFailure> {
        let failed = |error| unavailable(&error);
        self.connection.execute_batch(NUMBER_KEYS).map_err(failed)?;
        for &(table, members, from) in TABLES {
            let mut select =
                self.connection.prepare(&format!("SELECT json_object({members}) FROM {from}")).map_err(failed)?;
            let mut rows = select.query_map((), |row| row.get::<_, String>(0)).map_err(failed)?.peekable();
            while rows.peek().is_some() {
                let (mut batch, mut count) = (String::new(), 0);
                while let Some(row) = rows.next_if(|_| batch.len() < BATCH_BYTES) {
                    batch.push(if count == 0 { '[' } else { ',' });
                    batch.push_str(&row.map_err(failed)?);
                    count += 1;
                }
                take(table, batch + "]", count).await?;
            }
        }
        Ok(())
    }

    /// Records that the catalog is now at this place. Nothing can open this file afterwards.
    pub(in crate::catalog) fn finish(self, moved_to: &str) -> Result<(), CatalogFailure> {
        let marked = self.connection.execute("UPDATE catalog_state SET moved_to = ?1", [moved_to]);
        marked.map(drop).map_err(|error| unavailable(&error))
    }
}
