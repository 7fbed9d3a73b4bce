//! The access keys of S3 clients.
//!
//! The secrets are stored as they are: anybody who can read the catalog can use all keys.

use lode_core::catalog::{KeyAnswer, KeyRequest};
use lode_core::s3::access::{AccessKey, KeyId};
use lode_core::s3::signature::SecretKey;

use super::row::{Reading, each};
use super::session::Session;
use super::trouble::Trouble;

const ADD: &str = "
    INSERT INTO lode.access_keys (id, secret, name, access, is_enabled, created)
    VALUES ($1, $2, $3, $4, $5, lode.millis()) ON CONFLICT (id) DO NOTHING RETURNING id";

const ENABLE: &str = "UPDATE lode.access_keys SET is_enabled = $2 WHERE id = $1 RETURNING id";

const REMOVE: &str = "DELETE FROM lode.access_keys WHERE id = $1 RETURNING id";

const READ: &str = "SELECT id, secret, name, access, is_enabled, created FROM lode.access_keys ORDER BY id";

const READ_ONE: &str = "SELECT id, secret, name, access, is_enabled, created FROM lode.access_keys WHERE id = $1";

pub(super) async fn answer(session: &mut Session, request: &KeyRequest) -> Result<KeyAnswer, Trouble> {
    let changed = match request {
        KeyRequest::Add(key) => return add(session, key).await,
        KeyRequest::Read { only } => return read(session, only.as_ref()).await.map(KeyAnswer::Keys),
        KeyRequest::Enable { id, is_enabled } => {
            session.write(sqlx::query(ENABLE).bind(id.as_str()).bind(*is_enabled)).await?
        }
        KeyRequest::Remove { id } => session.write(sqlx::query(REMOVE).bind(id.as_str())).await?,
    };
    Ok(if changed.is_empty() { KeyAnswer::NoSuchKey } else { KeyAnswer::Done })
}

async fn add(session: &mut Session, key: &AccessKey) -> Result<KeyAnswer, Trouble> {
    let add = sqlx::query(ADD)
        .bind(key.id.as_str())
        .bind(key.secret.expose())
        .bind(&key.name)
        .bind(key.access.to_string())
        .bind(key.is_enabled);
    if !session.write(add).await?.is_empty() {
        return Ok(KeyAnswer::Done);
    }
    match read(session, Some(&key.id)).await?.first() {
        Some(there) if there.is_same(key) => Ok(KeyAnswer::Done),
        Some(_) => Ok(KeyAnswer::IsTaken),
        None => Err(Trouble::Overtaken("the other key of this id was deleted meanwhile".to_owned())),
    }
}

async fn read(session: &mut Session, only: Option<&KeyId>) -> Result<Vec<AccessKey>, Trouble> {
    let statement = match only {
        Some(id) => sqlx::query(READ_ONE).bind(id.as_str()),
        None => sqlx::query(READ),
    };
    each(&session.rows(statement).await?, key)
}

fn key(row: &Reading<'_>) -> Result<AccessKey, Trouble> {
    let secret = SecretKey::new(row.get("secret")?);
    let key = AccessKey::new(row.text("id")?, secret, row.get("name")?, row.text("access")?);
    let mut key = key.map_err(|error| Trouble::Refused(format!("a damaged access key: {error}")))?;
    key.is_enabled = row.get("is_enabled")?;
    key.created = row.time("created")?;
    Ok(key)
}
