//! Uploads whose parts are extents of objects: see [`lode_core::catalog::extents`].
//!
//! A write that depends on an upload holds a shared lock on it until the end of its transaction. A request that removes the
//! parts of a dead upload holds an exclusive lock. So no part is stored behind that removal, and no object refers to
//! parts that are being removed. Locks are taken before anything else, in the order of the IDs.

use lode_core::catalog::State;
use lode_core::catalog::clearing::Status;
use lode_core::catalog::interface::Commit;
use lode_core::catalog::stale::HeldVersion;
use lode_core::catalog::uploads::single::is_single;
use lode_core::catalog::uploads::table::range_of_parts;
use lode_core::catalog::uploads::{NeededUpload, OfUpload};
use lode_core::s3::call::UploadId;

use super::error::DbError;
use super::garbage::make_garbage;
use super::row::{Reading, each};
use super::session::Session;
use super::{bind, upload_table};

/// The first number is `lode` in ASCII. Two uploads may share a lock; then one waits for the other needlessly.
const SHARE: &str = "SELECT pg_advisory_xact_lock_shared(1819239525, hashtext($1))";

const WAIT: &str = "SELECT pg_advisory_xact_lock(1819239525, hashtext($1))";

/// Does not wait. Otherwise all later writers would have to wait as well.
const HOLD: &str = "SELECT pg_try_advisory_xact_lock(1819239525, hashtext($1)) AS is_held";

/// `OFFSET 0` keeps PostgreSQL from reading all uploads into a hash table instead of looking up the given ones.
const LOOK: &str = "
    SELECT coalesce((SELECT ended IS NULL FROM lode.uploads WHERE id = given.upload),
               EXISTS (SELECT FROM lode.keys WHERE bucket = 'lode.uploads' AND key = given.upload AND is_listed OFFSET 0))
               OR EXISTS (SELECT FROM lode.unfinished_uploads u WHERE u.upload = given.upload OFFSET 0) AS is_there,
           EXISTS (SELECT FROM lode.piece_references r WHERE r.upload = given.upload OFFSET 0) AS is_referred_to,
           EXISTS (SELECT FROM lode.keys WHERE bucket = 'lode.uploads' AND key = given.upload OFFSET 0) AS was_there
    FROM unnest($1::text[]) WITH ORDINALITY AS given (upload, number) ORDER BY number";

const REFER: &str =
    "INSERT INTO lode.piece_references (upload, blob) SELECT DISTINCT upload, $2 FROM unnest($1::text[]) upload";

const NOTE_UNFINISHED: &str = "INSERT INTO lode.unfinished_uploads VALUES ($1) ON CONFLICT DO NOTHING";

pub(super) const FORGET_UNFINISHED: &str = "DELETE FROM lode.unfinished_uploads WHERE upload = $1";

/// Removes parts in the order of their keys, and of each the oldest version first.
const REMOVE_PARTS: &str = concat!(
    "
    WITH parts AS MATERIALIZED (
        SELECT v.key_id, v.version FROM lode.keys k JOIN lode.versions v ON v.key_id = k.id
        WHERE k.bucket = 'lode.uploads' AND k.key >= $1 AND k.key < $2 ORDER BY k.key, v.version LIMIT $3
    ), removed AS (
        DELETE FROM lode.versions v USING parts
        WHERE v.key_id = parts.key_id AND v.version = parts.version RETURNING v.blob
    ), garbage AS (",
    make_garbage!("removed"),
    "
    )
    SELECT count(*) FROM parts"
);

/// Listings no longer show parts without versions.
const UNLIST: &str = "
    UPDATE lode.keys k SET revision = revision + 1, is_listed = FALSE, current = NULL
    WHERE k.bucket = 'lode.uploads' AND k.key >= $1 AND k.key < $2 AND k.is_listed
        AND NOT EXISTS (SELECT FROM lode.versions v WHERE v.key_id = k.id)";

/// Leaves the ID as a trace.
const FORGET_PARTS: &str = "
    WITH parts AS (DELETE FROM lode.keys WHERE bucket = 'lode.uploads' AND key >= $1 AND key < $2)
    INSERT INTO lode.keys (bucket, key, last, revision, is_listed)
    SELECT bucket, rtrim($1, '/'), 1, 1, FALSE FROM lode.buckets WHERE bucket = 'lode.uploads'
    ON CONFLICT (bucket, key) DO NOTHING";

/// Locks the uploads that the write depends on until the end of the transaction, which this begins. Does nothing if
/// there are none.
pub(super) async fn share_needed(
    session: &mut Session,
    commit: &Commit,
    needed: &[NeededUpload],
) -> Result<(), DbError> {
    let mut ids: Vec<&str> = needed.iter().map(|needed| needed.upload().as_str()).collect();
    ids.sort_unstable();
    if !ids.is_empty() {
        session.begin().await?;
    }
    for id in ids {
        session.rows(sqlx::query(SHARE).bind(id)).await?;
    }
    for needed in needed.iter().filter(|needed| matches!(needed, NeededUpload::Open(id) if !is_single(id))) {
        upload_table::lock(session, &commit.path.bucket, needed.upload()).await?;
    }
    Ok(())
}

/// Begins a transaction during which no write that depends on this upload runs, and its parts stay.
pub(super) async fn begin_alone(session: &mut Session, upload: &UploadId) -> Result<(), DbError> {
    session.begin().await?;
    session.rows(sqlx::query(WAIT).bind(upload.as_str())).await.map(drop)
}

/// Whether all of these uploads are in the necessary state.
pub(super) async fn are_met(session: &mut Session, needed: &[NeededUpload]) -> Result<bool, DbError> {
    if needed.is_empty() {
        return Ok(true);
    }
    let standings = standings(session, needed.iter().map(|needed| needed.upload().as_str()).collect()).await?;
    Ok(needed.iter().zip(standings).all(|(needed, (status, _))| needed.is_met(status.is_there, status.is_referred_to)))
}

/// Records the uploads that a new version refers to, and which of those that it needs are unfinished now. Runs in the
/// transaction that writes the version.
pub(super) async fn refer(session: &mut Session, commit: &Commit, needed: &[NeededUpload]) -> Result<(), DbError> {
    for needed in needed {
        let statement = match needed.is_unfinished_then() {
            Some(true) => NOTE_UNFINISHED,
            Some(false) => FORGET_UNFINISHED,
            None => continue,
        };
        session.rows(sqlx::query(statement).bind(needed.upload().as_str())).await?;
    }
    let Some(uploads) = referred_to(&commit.state) else { return Ok(()) };
    session.rows(sqlx::query(REFER).bind(uploads).bind(commit.blob.to_string())).await.map(drop)
}

/// The uploads that a version refers to, if it does.
pub(super) fn referred_to(state: &State) -> Option<Vec<String>> {
    let State::Object(stored) = state else { return None };
    let extents = stored.metadata.properties().pieces()?;
    Some(extents.uploads().iter().map(|upload| upload.as_str().to_owned()).collect())
}

/// Each with whether the upload has a marker, or has left a trace.
async fn standings(session: &mut Session, uploads: Vec<&str>) -> Result<Vec<(Status, bool)>, DbError> {
    let rows = session.rows(sqlx::query(LOOK).bind(uploads)).await?;
    each(&rows, |row| {
        let (is_there, is_referred_to) = (row.get("is_there")?, row.get("is_referred_to")?);
        Ok((Status { is_there, is_referred_to }, row.get("was_there")?))
    })
}

/// Locks this upload until the end of the transaction, and returns what is known about it then. `None` if somebody else
/// has a lock on it.
pub(super) async fn hold(session: &mut Session, upload: &UploadId) -> Result<Option<Status>, DbError> {
    if !Reading(&session.row(sqlx::query(HOLD).bind(upload.as_str())).await?).get("is_held")? {
        return Ok(None);
    }
    Ok(standings(session, vec![upload.as_str()]).await?.pop().map(|(status, _)| status))
}

/// Removes up to `limit` versions of the parts of a dead upload. Returns how many.
pub(super) async fn remove_parts(session: &mut Session, upload: &UploadId, limit: usize) -> Result<usize, DbError> {
    super::bucket::share(session, &lode_core::object::Bucket::uploads()).await?;
    let (first, end) = range_of_parts(upload, "");
    let remove = sqlx::query(REMOVE_PARTS).bind(&first).bind(&end).bind(bind::limit(limit));
    let removed = Reading(&session.row(remove).await?).count()?;
    // The numbers of their versions need not be remembered: nothing is written to a dead upload. A single one leaves
    // no other trace.
    let rest = if removed < limit && !is_single(upload) { FORGET_PARTS } else { UNLIST };
    session.rows(sqlx::query(rest).bind(&first).bind(&end)).await?;
    Ok(removed)
}

/// Leaves out the parts of uploads that the catalog knows to be dead. Their keys may have been forgotten, so they do not
/// prove that the catalog lacks anything.
pub(super) async fn without_the_dead<'a>(
    session: &mut Session,
    versions: &'a [HeldVersion],
) -> Result<Vec<&'a HeldVersion>, DbError> {
    let uploads: Vec<Option<UploadId>> = versions.iter().map(part_of).collect();
    let ids: Vec<&str> = uploads.iter().flatten().map(UploadId::as_str).collect();
    if ids.is_empty() {
        return Ok(versions.iter().collect());
    }
    let mut standings = standings(session, ids).await?.into_iter();
    let mut left = Vec::with_capacity(versions.len());
    for (held, upload) in versions.iter().zip(&uploads) {
        let status = upload.as_ref().and_then(|_| standings.next());
        if !status.is_some_and(|(status, was_there)| was_there && !status.is_there && !status.is_referred_to) {
            left.push(held);
        }
    }
    Ok(left)
}

fn part_of(held: &HeldVersion) -> Option<UploadId> {
    match OfUpload::at(&held.path) {
        Some(OfUpload::Part(upload)) => Some(upload),
        Some(OfUpload::Itself(_)) | None => None,
    }
}
