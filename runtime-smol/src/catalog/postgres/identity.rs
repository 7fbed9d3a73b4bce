//! The identity of this catalog, whose uploads belong to it, and whether it lacks something that was committed to it:
//! see [`lode_core::catalog::stale`].

use lode_core::base::id::Incarnation;
use lode_core::catalog::interface::{Answer, RecoveryAnswer, ServerAnswer};
use lode_core::catalog::records::add_former_id;
use lode_core::catalog::stale::{CatalogId, CatalogStatus, HeldVersion};
use lode_core::object::BlobId;
use sqlx::postgres::PgRow;

use super::error::DbError;
use super::row::{Reading, each};
use super::session::Session;
use super::{bind, records, uploads};

/// A blob was committed if it belongs or belonged to a version. For forgotten versions, only the last blob of each
/// uploader is known, and all earlier ones count as committed.
const COMPARE: &str = "
    SELECT id, is_stale, id = $2 AND EXISTS (
        SELECT FROM unnest($1::text[]) AS told (blob)
        WHERE NOT EXISTS (SELECT FROM lode.blobs b WHERE b.blob = told.blob AND b.version IS NOT NULL)
        AND NOT EXISTS (
            SELECT FROM lode.forgotten_versions f
            WHERE f.uploader = left(told.blob, 16) AND f.last >= told.blob COLLATE \"C\"
        )
    ) AS lacks_one FROM lode.catalog_state";

/// A key remembers the highest version number that it has used, or else the floor of its bucket does. If neither
/// has reached this number, the version is missing. Versions of unknown uploaders belong to another catalog. In a blob ID the uploader is followed by a hyphen.
/// The next character in sort order is a point, so it ends the range of the uploader's blobs.
const COMPARE_VERSIONS: &str = "
    SELECT id, is_stale, EXISTS (
        SELECT FROM unnest($1::text[], $2::text[], $3::bigint[], $4::text[], $5::text[]) AS held (bucket, key, version, uploader, blob)
        WHERE NOT EXISTS (
            SELECT FROM lode.keys k WHERE k.bucket = held.bucket AND k.key = held.key AND k.last >= held.version
        ) AND NOT EXISTS (
            SELECT FROM lode.bucket_creations c WHERE c.bucket = held.bucket AND c.floor >= held.version
        ) AND NOT EXISTS (
            SELECT FROM lode.kept WHERE kept.blob = held.blob
        ) AND (
            EXISTS (SELECT FROM lode.uploaders u WHERE u.uploader = ('x' || held.uploader)::bit(64)::bigint)
            OR EXISTS (
                SELECT FROM lode.blobs b
                WHERE b.blob > held.uploader AND b.blob < held.uploader || '.'
                  AND b.version IS NOT NULL AND b.garbage_since IS NULL
            )
        )
    ) AS lacks_one FROM lode.catalog_state";

const FOUND_STALE: &str = "UPDATE lode.catalog_state SET is_stale = true";

const HOLD_ID: &str = "SELECT id FROM lode.catalog_state FOR UPDATE";

const RENEW: &str = "UPDATE lode.catalog_state SET id = $1, is_stale = false";

pub(super) async fn compare(
    session: &mut Session,
    catalog: Option<CatalogId>,
    commits: &[BlobId],
) -> Result<Answer, DbError> {
    // Without commits, nothing can be missing, so any catalog ID will do.
    let (catalog, commits) = catalog.map_or((0, &[][..]), |catalog| (catalog.number().cast_signed(), commits));
    let rows = session.rows(sqlx::query(COMPARE).bind(bind::ids(commits)).bind(catalog)).await?;
    compared(session, &rows).await
}

pub(super) async fn compare_versions(session: &mut Session, versions: &[HeldVersion]) -> Result<Answer, DbError> {
    let versions = uploads::without_the_dead(session, versions).await?;
    let column = |text: fn(&HeldVersion) -> String| versions.iter().map(|held| text(held)).collect::<Vec<String>>();
    let statement = sqlx::query(COMPARE_VERSIONS)
        .bind(column(|held| held.path.bucket.to_string()))
        .bind(column(|held| held.path.key.as_str().to_owned()))
        .bind(versions.iter().map(|held| bind::version(held.version)).collect::<Vec<i64>>())
        .bind(column(|held| held.blob.uploader().to_string()))
        .bind(column(|held| held.blob.to_string()));
    let rows = session.rows(statement).await?;
    compared(session, &rows).await
}

/// Marks the catalog as stale if it lacks something.
async fn compared(session: &mut Session, rows: &[PgRow]) -> Result<Answer, DbError> {
    let status = super::row::each(rows, |row| {
        let id = CatalogId::new(row.get::<i64>("id")?.cast_unsigned());
        Ok((id, row.get::<bool>("is_stale")?, row.get::<bool>("lacks_one")?))
    })?;
    let Some((id, was_stale, lacks_one)) = status.first().copied() else {
        return Err(DbError::Refused("the table lode.catalog_state is empty".to_owned()));
    };
    if lacks_one && !was_stale {
        session.write(sqlx::query(FOUND_STALE)).await?;
    }
    Ok(Answer::Recovery(RecoveryAnswer::Compared(CatalogStatus { id, is_stale: was_stale || lacks_one })))
}

pub(super) async fn renew(session: &mut Session, id: CatalogId) -> Result<Answer, DbError> {
    session.begin().await?;
    let former = Reading(&session.row(sqlx::query(HOLD_ID)).await?).get::<i64>("id")?;
    session.rows(sqlx::query(RENEW).bind(id.number().cast_signed())).await?;
    let answer = records::run(session, add_former_id(CatalogId::new(former.cast_unsigned()))).await?;
    session.commit().await.map(|()| answer)
}

/// The SELECT from the table does not see the row that this statement inserts. `RETURNING` returns nothing if the row
/// existed, which includes one that was committed concurrently. So `$1` is added, and `UNION` removes duplicates.
const REGISTER: &str = "
    WITH new AS (INSERT INTO lode.uploaders (uploader) VALUES ($1) ON CONFLICT DO NOTHING RETURNING uploader)
    SELECT uploader FROM lode.uploaders UNION SELECT uploader FROM new UNION SELECT $1";

/// Records that the blobs of this uploader belong to this catalog, and returns all uploaders.
pub(super) async fn register(session: &mut Session, uploader: Incarnation) -> Result<Answer, DbError> {
    uploaders_in(&session.rows(sqlx::query(REGISTER).bind(bind::incarnation(uploader))).await?)
}

pub(super) async fn uploaders(session: &mut Session) -> Result<Answer, DbError> {
    uploaders_in(&session.rows(sqlx::query("SELECT uploader FROM lode.uploaders")).await?)
}

fn uploaders_in(rows: &[PgRow]) -> Result<Answer, DbError> {
    let mut uploaders = each(rows, |row| Ok(Incarnation::new(row.get::<i64>("uploader")?.cast_unsigned())))?;
    // PostgreSQL has them as signed numbers.
    uploaders.sort_unstable();
    Ok(Answer::Server(ServerAnswer::Uploaders(uploaders)))
}
