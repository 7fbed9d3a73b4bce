//! Turns at carrying out lifecycle rules.

use lode_core::catalog::interface::Answer;
use lode_core::catalog::records::take_lifecycle_turn;
use lode_core::catalog::removal::Remover;
use lode_core::catalog::{LifecycleRequest, LifecycleTurn};
use lode_core::s3::call::BucketSetting;

use super::error::DbError;
use super::row::each;
use super::session::Session;
use super::{records, remove};

const WITH_RULES: &str = "SELECT bucket FROM lode.bucket_settings WHERE name = $1 ORDER BY bucket";

/// Carries out the request. With `locked`, nothing else can write the key of a version in the meantime.
pub(super) async fn answer(session: &mut Session, request: &LifecycleRequest, locked: bool) -> Result<Answer, DbError> {
    match request {
        LifecycleRequest::TakeTurn { by, lasting } => {
            let Some(now) = records::run(session, take_lifecycle_turn(*by, *lasting)).await? else {
                return Ok(Answer::LifecycleTurn(None));
            };
            let rows = session.rows(sqlx::query(WITH_RULES).bind(BucketSetting::Lifecycle.name())).await;
            let buckets =
                rows.and_then(|rows| each(&rows, |row| row.text("bucket"))).map_err(DbError::behind_the_write)?;
            Ok(Answer::LifecycleTurn(Some(LifecycleTurn { now, buckets })))
        }
        LifecycleRequest::RemoveHidden { path, version } => {
            remove::remove(session, path, *version, Remover::Lifecycle, locked).await
        }
    }
}
