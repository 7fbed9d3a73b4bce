//! Turns at carrying out lifecycle rules.

use lode_core::catalog::{CatalogAnswer, LifecycleRequest, LifecycleTurn};
use lode_core::s3::call::BucketSetting;

use super::row::{Reading, each};
use super::session::Session;
use super::trouble::Trouble;
use super::{bind, remove};

/// Has no row if the turn is not granted, and a row without a bucket if no bucket has rules. Of two requests at the same
/// time, the second waits for the first and then sees its result.
const TAKE_TURN: &str = "
    WITH taken AS (
        INSERT INTO lode.lifecycle_turn AS t (id, holder, until) VALUES (1, $1, lode.millis() + $2)
        ON CONFLICT (id) DO UPDATE SET holder = excluded.holder, until = excluded.until
        WHERE t.holder = excluded.holder OR t.until <= lode.millis() OR t.until > excluded.until
        RETURNING until - $2 AS now
    )
    SELECT taken.now, s.bucket FROM taken LEFT JOIN lode.bucket_settings s ON s.name = $3 ORDER BY s.bucket";

/// Carries out the request. With `locked`, nothing else can write the key of a version in the meantime.
pub(super) async fn answer(
    session: &mut Session,
    request: &LifecycleRequest,
    locked: bool,
) -> Result<CatalogAnswer, Trouble> {
    match request {
        LifecycleRequest::TakeTurn { by, lasting } => {
            let take = sqlx::query(TAKE_TURN).bind(bind::incarnation(*by)).bind(bind::millis(*lasting));
            let rows = session.write(take.bind(BucketSetting::Lifecycle.name())).await?;
            let Some(first) = rows.first().map(Reading) else { return Ok(CatalogAnswer::LifecycleTurn(None)) };
            let bucket = |row: &Reading<'_>| match row.get::<Option<&str>>("bucket")? {
                Some(_) => row.text("bucket").map(Some),
                None => Ok(None),
            };
            let buckets = each(&rows, bucket).map_err(Trouble::behind_the_write)?.into_iter().flatten().collect();
            let now = first.time("now").map_err(Trouble::behind_the_write)?;
            Ok(CatalogAnswer::LifecycleTurn(Some(LifecycleTurn { now, buckets })))
        }
        LifecycleRequest::RemoveHidden { path, version } => {
            remove::remove_hidden(session, path, *version, locked).await
        }
    }
}
