//! A transaction and its time, on which the core runs its procedures for history and events.

use lode_core::base::time::WallTime;

use super::error::DbError;
use super::row::Reading;
use super::session::Session;

pub(super) struct At<'a> {
    pub(super) session: &'a mut Session,
    /// By the clock of PostgreSQL.
    pub(super) now: WallTime,
}

impl<'a> At<'a> {
    /// Reads the clock.
    pub(super) async fn now(session: &'a mut Session) -> Result<Self, DbError> {
        let now = Reading(&session.row(sqlx::query("SELECT lode.millis() AS now")).await?).time("now")?;
        Ok(Self { session, now })
    }
}
