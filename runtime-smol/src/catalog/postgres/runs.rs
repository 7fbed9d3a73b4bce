//! The requests that settle the unfinished writes of [API servers that have died](lode_core::catalog::runs).

use lode_core::catalog::interface::{Answer, RunAnswer};
use lode_core::catalog::records;
use lode_core::catalog::runs::RunRequest;

use super::error::DbError;
use super::records::run;
use super::session::Session;
use super::{bind, change_log};

const FENCE: &str = "
    INSERT INTO lode.forgotten AS f (uploader, last) VALUES (left($1::text, 16), $1)
    ON CONFLICT (uploader) DO UPDATE SET last = greatest(f.last, excluded.last)";

/// The new floor is that of [`raised_floor`](lode_core::catalog::tombstones::raised_floor).
const SKIP_NUMBERS: &str = "
    INSERT INTO lode.bucket_creations AS c (bucket, floor) SELECT bucket, $2 + 1 FROM lode.buckets WHERE bucket = $1
    ON CONFLICT (bucket) DO UPDATE SET floor = greatest(c.floor + 1, excluded.floor)";

pub(super) async fn answer(session: &mut Session, request: &RunRequest) -> Result<Answer, DbError> {
    match request {
        RunRequest::Fence(last) => {
            session.write(sqlx::query(FENCE).bind(last.to_string())).await?;
            Ok(Answer::Run(RunAnswer::Fenced))
        }
        RunRequest::Void(ranges) => change_log::void(session, ranges).await,
        RunRequest::SkipNumbers { bucket, last } => {
            session.write(sqlx::query(SKIP_NUMBERS).bind(bucket.as_str()).bind(bind::version(*last))).await?;
            Ok(Answer::Done)
        }
        RunRequest::Renew { .. } | RunRequest::Close(_) | RunRequest::Forget(_) => {
            run(session, records::run_leases(request)).await
        }
    }
}
