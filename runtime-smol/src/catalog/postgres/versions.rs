//! Lists and finds versions as S3 shows them.

use lode_core::catalog::version_listing::{
    ListedVersion, VersionListing, VersionQuery, VersionRange, VersionScan, WhichVersion,
};
use lode_core::catalog::{CatalogAnswer, VersionRules};
use lode_core::object::ObjectPath;

use super::bind;
use super::error::DbError;
use super::row::{Reading, each};
use super::session::Session;

const RULES: &str = "
    SELECT b.retention, g.mode, g.since
    FROM lode.buckets b LEFT JOIN lode.bucket_versioning g USING (bucket) WHERE b.bucket = $1";

/// The versions of a key before this number, latest first.
pub(super) const VERSIONS_OF_KEY: &str = "
    SELECT k.key, v.version, v.written, v.size_bytes, v.checksum, p.properties,
           NOT EXISTS (SELECT FROM lode.versions later WHERE later.key_id = k.id AND later.version > v.version) AS is_latest
    FROM lode.keys k
    CROSS JOIN LATERAL
        (SELECT * FROM lode.versions v WHERE v.key_id = k.id AND v.version < $3 ORDER BY v.version DESC LIMIT $4) v
    LEFT JOIN lode.properties p ON p.blob = v.blob
    WHERE k.bucket = $1 AND k.key = $2 ORDER BY v.version DESC";

/// The inner limits keep PostgreSQL from reading the whole bucket in order to sort it. A key whose versions were all
/// removed still has a row, and must not count towards the limit.
const VERSIONS_OF_KEYS: &str = "
    SELECT k.key, v.version, v.written, v.size_bytes, v.checksum, p.properties,
           NOT EXISTS (SELECT FROM lode.versions later WHERE later.key_id = k.id AND later.version > v.version) AS is_latest
    FROM (
        SELECT id, key FROM lode.keys k
        WHERE bucket = $1 AND key >= $2 AND key < $3 AND EXISTS (SELECT FROM lode.versions v WHERE v.key_id = k.id)
        ORDER BY key LIMIT $4
    ) k
    CROSS JOIN LATERAL (
        SELECT * FROM lode.versions v WHERE v.key_id = k.id ORDER BY v.version DESC LIMIT $4
    ) v
    LEFT JOIN lode.properties p ON p.blob = v.blob
    ORDER BY k.key, v.version DESC LIMIT $4";

/// Reads a page of a listing. This may take several statements, which all use the snapshot of the first.
pub(super) async fn list(session: &mut Session, query: &VersionQuery) -> Result<CatalogAnswer, DbError> {
    session.begin_reading().await?;
    let bucket = query.bucket.as_str();
    let Some(rules) = rules(session, bucket).await? else {
        session.roll_back().await?;
        return Ok(CatalogAnswer::ListedVersions(None));
    };
    let mut listing = VersionListing::new(query, rules);
    while let Some(VersionScan { range, most }) = listing.scan() {
        let most = bind::limit(*most);
        let rows = match range {
            VersionRange::Within { key, before } => {
                let statement = sqlx::query(VERSIONS_OF_KEY).bind(bucket).bind(key.as_str());
                session.rows(statement.bind(bind::version(*before)).bind(most)).await?
            }
            VersionRange::Keys { from, until } => {
                let (from, until) = bind::texts_between(from, until.as_deref());
                session.rows(sqlx::query(VERSIONS_OF_KEYS).bind(bucket).bind(from).bind(until).bind(most)).await?
            }
        };
        listing.read(each(&rows, |row| row.version_row())?);
    }
    session.roll_back().await?;
    Ok(CatalogAnswer::ListedVersions(Some(listing.page())))
}

/// Finds a version of a key.
pub(super) async fn find(
    session: &mut Session,
    path: &ObjectPath,
    which: WhichVersion,
) -> Result<CatalogAnswer, DbError> {
    session.begin_reading().await?;
    let (bucket, key) = (path.bucket.as_str(), path.key.as_str());
    let Some(rules) = rules(session, bucket).await? else {
        session.roll_back().await?;
        return Ok(CatalogAnswer::FoundVersion(None));
    };
    let (before, most) = match which {
        WhichVersion::Latest => (i64::MAX, 1),
        WhichVersion::Null => (i64::MAX, i64::MAX),
        WhichVersion::Number(number) => (bind::version(number).saturating_add(1), 1),
    };
    let statement = sqlx::query(VERSIONS_OF_KEY).bind(bucket).bind(key).bind(before).bind(most);
    let rows = session.rows(statement).await?;
    session.roll_back().await?;
    let is_meant = |version: &ListedVersion| match which {
        WhichVersion::Latest => true,
        WhichVersion::Null => version.is_null,
        WhichVersion::Number(number) => version.version == number,
    };
    let rows = each(&rows, |row| row.version_row())?;
    Ok(CatalogAnswer::FoundVersion(rows.into_iter().filter_map(|row| row.shown(rules)).find(is_meant)))
}

async fn rules(session: &mut Session, bucket: &str) -> Result<Option<VersionRules>, DbError> {
    let rows = session.rows(sqlx::query(RULES).bind(bucket)).await?;
    let rules = |row: &Reading<'_>| Ok(VersionRules { retention: row.retention()?, versioning: row.versioning()? });
    Ok(each(&rows, rules)?.pop())
}
