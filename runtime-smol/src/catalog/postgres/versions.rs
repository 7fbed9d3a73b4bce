//! Lists and finds versions as S3 shows them.

use lode_core::catalog::VersionRules;
use lode_core::catalog::interface::Answer;
use lode_core::catalog::origins::{self, OriginPage, OriginRequest, Wanted, WithOrigin};
use lode_core::catalog::version_listing::{
    ListedVersion, VersionListing, VersionQuery, VersionRange, VersionScan, WhichVersion,
};
use lode_core::object::origin::OriginId;
use lode_core::object::{ObjectPath, Version};

use super::bind;
use super::error::DbError;
use super::read::{self, Listed};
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

/// The subqueries keep PostgreSQL from beginning with all versions of the key.
const NUMBER_OF: &str = "
    SELECT max((SELECT v.version FROM lode.versions v WHERE v.key_id = l.key_id AND v.version = l.version AND v.blob = l.blob)) AS version
    FROM lode.blobs l WHERE l.key_id = (SELECT id FROM lode.keys WHERE bucket = $1 AND key = $2) AND l.foreign_id = $3";

pub(super) async fn with_origins(session: &mut Session, request: &OriginRequest) -> Result<Answer, DbError> {
    Ok(match request {
        OriginRequest::List(query) => origins::listed(list(session, query).await?, true),
        OriginRequest::Objects(query) => read::list(session, query, Listed::WithOrigins).await?,
        OriginRequest::Find(path, wanted) => origins::found(find(session, path, wanted).await?, true),
    })
}

/// The version that has this id from its origin.
pub(super) async fn number_of(
    session: &mut Session,
    path: &ObjectPath,
    id: &OriginId,
) -> Result<Option<Version>, DbError> {
    let select = sqlx::query(NUMBER_OF).bind(path.bucket.as_str()).bind(path.key.as_str()).bind(id.as_str());
    Reading(&session.row(select).await?).optional_version("version")
}

/// Reads a page of a listing. This may take several statements, which all use the snapshot of the first.
pub(super) async fn list(session: &mut Session, query: &VersionQuery) -> Result<Option<OriginPage>, DbError> {
    session.begin_reading().await?;
    let bucket = query.bucket.as_str();
    let Some(rules) = rules(session, bucket).await? else {
        session.roll_back().await?;
        return Ok(None);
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
        listing.read_with_origins(each(&rows, |row| row.version_row())?);
    }
    session.roll_back().await?;
    Ok(Some(listing.page_with_origins()))
}

/// Finds a version of a key.
pub(super) async fn find(
    session: &mut Session,
    path: &ObjectPath,
    wanted: &Wanted,
) -> Result<Option<WithOrigin<ListedVersion>>, DbError> {
    session.begin_reading().await?;
    let (bucket, key) = (path.bucket.as_str(), path.key.as_str());
    let Some(rules) = rules(session, bucket).await? else {
        session.roll_back().await?;
        return Ok(None);
    };
    let indexed = if let Wanted::Id(id) = wanted { number_of(session, path, id).await? } else { None };
    let (before, most) = match wanted.which(indexed) {
        WhichVersion::Latest => (i64::MAX, 1),
        WhichVersion::Null => (i64::MAX, i64::MAX),
        WhichVersion::Number(number) => (bind::version(number).saturating_add(1), 1),
    };
    let statement = sqlx::query(VERSIONS_OF_KEY).bind(bucket).bind(key).bind(before).bind(most);
    let rows = session.rows(statement).await?;
    session.roll_back().await?;
    Ok(wanted.among(each(&rows, |row| row.version_row())?, rules))
}

async fn rules(session: &mut Session, bucket: &str) -> Result<Option<VersionRules>, DbError> {
    let rows = session.rows(sqlx::query(RULES).bind(bucket)).await?;
    let rules = |row: &Reading<'_>| Ok(VersionRules { retention: row.retention()?, versioning: row.versioning()? });
    Ok(each(&rows, rules)?.pop())
}
