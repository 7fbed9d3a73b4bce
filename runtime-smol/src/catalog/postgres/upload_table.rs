//! The table of multipart uploads. Triggers add their bytes to the sizes of buckets, and note those that have ended.
//!
//! Locks are taken in this order: the [upload](super::uploads), a bucket, the row of the upload, a key.

use lode_core::base::time::WallTime;
use lode_core::catalog::interface::{Answer, Commit, UploadAnswer};
use lode_core::catalog::uploads::table::{Progress, range_of_parts};
use lode_core::catalog::{
    CompletedUpload, Completion, Upload, UploadParts, UploadQuery, UploadRecord, UploadRequest, VersionRecord,
};
use lode_core::object::{Bucket, Key};
use lode_core::s3::call::UploadId;

use super::error::DbError;
use super::garbage::make_garbage;
use super::row::{Reading, each};
use super::session::Session;
use super::{bind, bucket, read, uploads};

const FIND: &str =
    "SELECT record, bytes, ended, version, has_id, size_bytes, properties FROM lode.uploads WHERE id = $1";

const LOCK: &str = "SELECT FROM lode.uploads WHERE id = $1 FOR NO KEY UPDATE";

const SCAN: &str = "
    SELECT record FROM lode.uploads
    WHERE ended IS NULL AND bucket = $1 AND (key, id) > ($2, $3) AND key < $4 ORDER BY key, id LIMIT $5";

const PARTS: &str = "
    SELECT k.key, v.*, p.properties FROM lode.keys k
    CROSS JOIN LATERAL (SELECT * FROM lode.versions v WHERE v.key_id = k.id ORDER BY v.version DESC LIMIT 1) v
    LEFT JOIN lode.properties p ON p.blob = v.blob
    WHERE k.bucket = 'lode.uploads' AND k.key > $1 AND k.key < $2 ORDER BY k.key LIMIT $3";

const BUCKET: &str = "
    SELECT c.created, lode.millis() AS now FROM lode.buckets LEFT JOIN lode.bucket_creations c USING (bucket)
    WHERE bucket = $1 AND NOT EXISTS (SELECT FROM lode.piece_references WHERE upload = $2)";

const STORE: &str = "
    INSERT INTO lode.uploads (id, bucket, key, record, bytes) VALUES ($1, $2, $3, $4, $5)
    ON CONFLICT (id) DO UPDATE SET bytes = excluded.bytes WHERE uploads.ended IS NULL";

const ADD: &str =
    "UPDATE lode.uploads SET bytes = bytes + least($2, 9223372036854775807 - bytes) WHERE id = $1 AND ended IS NULL";

const END: &str = "
    UPDATE lode.uploads
    SET ended = coalesce($2, lode.millis()), bytes = 0, version = $3, has_id = $4, properties = $5, size_bytes = $6
    WHERE id = $1 AND ended IS NULL RETURNING id";

const END_SOME: &str = "
    UPDATE lode.uploads SET ended = lode.millis(), bytes = 0
    WHERE ended IS NULL
      AND id = ANY (ARRAY(SELECT id FROM lode.uploads WHERE bucket = $1 AND ended IS NULL ORDER BY key, id LIMIT $2))
    RETURNING id";

/// `EXCEPT` sorts both lists. A condition for each key would compare it with all that are kept.
const DROP_UNUSED: &str = concat!(
    "
    WITH unused AS (
        UPDATE lode.keys SET revision = revision + 1, is_listed = FALSE, current = NULL
        WHERE bucket = 'lode.uploads' AND key = ANY (ARRAY(
            SELECT key FROM lode.keys WHERE bucket = 'lode.uploads' AND key > $1 AND key < $2
            EXCEPT SELECT unnest($3::text[])
        )) RETURNING id
    ), removed AS (
        DELETE FROM lode.versions v USING unused WHERE v.key_id = unused.id RETURNING v.blob
    )",
    make_garbage!("removed")
);

const FORGET: &str = "
    DELETE FROM lode.uploads
    WHERE id = ANY (ARRAY(SELECT id FROM lode.uploads WHERE ended < $1 ORDER BY ended LIMIT $2 FOR UPDATE SKIP LOCKED))
    RETURNING id";

pub(super) async fn answer(session: &mut Session, request: &UploadRequest) -> Result<Answer, DbError> {
    match request {
        UploadRequest::Begin(record) => restore(session, (**record).clone(), true).await,
        UploadRequest::Restore(record) => restore(session, (**record).clone(), false).await,
        UploadRequest::RestoreCompletion(completion) => {
            let Completion { record, ended, made } = &**completion;
            uploads::begin_alone(session, &record.id).await?;
            lock(session, &record.path.bucket, &record.id).await?;
            store(session, record, 0).await?;
            end(session, &record.id, Some((*ended, made))).await?;
            session.commit().await.map(|()| Answer::Done)
        }
        UploadRequest::Read { id } => find(session, id).await.map(Into::into),
        UploadRequest::Parts { id, path, after, limit } => {
            session.begin_reading().await?;
            let (upload, parts) = (find(session, id).await?, parts(session, id, after, *limit).await?);
            let current = read::found(session, path, None).await?.map(|found| found.record);
            session.roll_back().await?;
            Ok(Answer::Upload(UploadAnswer::Parts(Box::new(UploadParts { upload, parts, current }))))
        }
        UploadRequest::List(UploadQuery { bucket, after: (key, id), until, limit }) => {
            let scan = sqlx::query(SCAN).bind(bucket.as_str()).bind(key).bind(id).bind(until).bind(bind::limit(*limit));
            each(&session.rows(scan).await?, |row| row.text("record")).map(UploadAnswer::Listed).map(Answer::Upload)
        }
        UploadRequest::End { id } => {
            Ok(if end(session, id, None).await? { Answer::Done } else { Answer::NoSuchUpload })
        }
    }
}

async fn find(session: &mut Session, id: &UploadId) -> Result<Option<Upload>, DbError> {
    let rows = session.rows(sqlx::query(FIND).bind(id.as_str())).await?;
    let Some(row) = rows.first().map(Reading) else { return Ok(None) };
    let completed = match row.optional_version("version")? {
        Some(version) => Some(CompletedUpload {
            version,
            has_id: row.get("has_id")?,
            size_bytes: row.get::<i64>("size_bytes")?.unsigned_abs(),
            properties: row.properties()?,
        }),
        None => None,
    };
    let bytes = row.get::<i64>("bytes")?.unsigned_abs();
    Ok(Some(Upload { record: row.text("record")?, bytes, ended: row.optional_time("ended")?, completed }))
}

async fn parts(
    session: &mut Session,
    id: &UploadId,
    after: &str,
    limit: usize,
) -> Result<Vec<(Key, VersionRecord)>, DbError> {
    let (after, end) = range_of_parts(id, after);
    let rows = session.rows(sqlx::query(PARTS).bind(after).bind(end).bind(bind::limit(limit))).await?;
    each(&rows, |row| Ok((row.text("key")?, row.record()?)))
}

async fn restore(session: &mut Session, mut record: UploadRecord, is_new: bool) -> Result<Answer, DbError> {
    let id = record.id.clone();
    uploads::begin_alone(session, &id).await?;
    lock(session, &record.path.bucket, &id).await?;
    let rows = session.rows(sqlx::query(BUCKET).bind(record.path.bucket.as_str()).bind(id.as_str())).await?;
    let found = each(&rows, |row| Ok((row.optional_time("created")?, row.time("now")?)))?.pop();
    let is_possible = found.is_some_and(|(created, _)| record.is_of_bucket(created));
    record.begun = found.filter(|_| is_new).map_or(record.begun, |(_, now)| now);
    let (there, parts) = (find(session, &id).await?, parts(session, &id, "", usize::MAX).await?);
    let restored = Upload::restored(record, there.as_ref(), is_possible, &parts);
    if let Some(Upload { record, bytes, .. }) = &restored {
        store(session, record, *bytes).await?;
    }
    session.commit().await?;
    Ok(restored.or(there).into())
}

/// Adds an open upload, or sets its bytes.
async fn store(session: &mut Session, record: &UploadRecord, bytes: u64) -> Result<(), DbError> {
    let UploadRecord { id, path, .. } = record;
    let store = sqlx::query(STORE).bind(id.as_str()).bind(path.bucket.as_str()).bind(path.key.as_str());
    session.rows(store.bind(record.to_string()).bind(bind::number(bytes))).await.map(drop)
}

/// Keeps the upload as it is until the transaction ends, which writes to this bucket. A deletion of that bucket holds it
/// and then ends its uploads, so the bucket comes first here, too.
pub(super) async fn lock(session: &mut Session, written: &Bucket, id: &UploadId) -> Result<(), DbError> {
    bucket::share(session, written).await?;
    session.rows(sqlx::query(LOCK).bind(id.as_str())).await.map(drop)
}

/// Returns whether the upload was open.
async fn end(
    session: &mut Session,
    id: &UploadId,
    made: Option<(WallTime, &CompletedUpload)>,
) -> Result<bool, DbError> {
    let (written, made) = made.unzip();
    let end = sqlx::query(END)
        .bind(id.as_str())
        .bind(written.map(|written| bind::number(written.as_millis())))
        .bind(made.map(|made| bind::version(made.version)))
        .bind(made.map(|made| made.has_id))
        .bind(made.map(|made| made.properties.to_string()))
        .bind(made.map(|made| bind::number(made.size_bytes)));
    Ok(!session.write(end).await?.is_empty())
}

/// The commit was written at this time, in the running transaction.
pub(super) async fn advance(
    session: &mut Session,
    written: WallTime,
    commit: &Commit,
    Progress { upload, bytes, completed }: &Progress,
) -> Result<(), DbError> {
    let Some(completed) = completed else {
        return session.rows(sqlx::query(ADD).bind(upload.as_str()).bind(bind::number(*bytes))).await.map(drop);
    };
    end(session, upload, Some((written, completed))).await?;
    let Some(kept) = commit.options.kept_parts.as_deref() else { return Ok(()) };
    let ((after, end), kept) = (range_of_parts(upload, ""), kept.iter().map(Key::as_str).collect::<Vec<_>>());
    session.rows(sqlx::query(DROP_UNUSED).bind(after).bind(end).bind(kept)).await.map(drop)
}

/// Ends up to `limit` uploads of a bucket that is being deleted, in the running transaction. Returns how many.
pub(super) async fn end_some(session: &mut Session, bucket: &Bucket, limit: usize) -> Result<usize, DbError> {
    Ok(session.rows(sqlx::query(END_SOME).bind(bucket.as_str()).bind(bind::limit(limit))).await?.len())
}

/// Forgets up to `limit` uploads that have ended long ago. Returns how many.
pub(super) async fn forget(session: &mut Session, before: WallTime, limit: usize) -> Result<usize, DbError> {
    let before = bind::number(before.as_millis());
    Ok(session.rows(sqlx::query(FORGET).bind(before).bind(bind::limit(limit))).await?.len())
}
