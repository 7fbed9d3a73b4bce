//! Lets undo windows pass.

use core::time::Duration;

use super::Service;
use crate::base::time::Instant;
use crate::catalog::history::{MAX_TICK, TICK};
use crate::catalog::query;
use crate::s3::error::S3Error;

/// How long servers had run by the catalog's last answer, and when that came. Servers that run side by side raise this to the
/// same value, so their time counts once.
pub(super) type Running = Option<(Duration, Instant)>;

impl Service {
    /// Tells the catalog that this server runs, and lets it drop what the windows have passed. A driver calls this every
    /// [`TICK`]. It writes nothing while no bucket has a window.
    ///
    /// # Errors
    /// If the catalog fails.
    #[doc(hidden)]
    pub async fn expire_history(&self) -> Result<(), S3Error> {
        let seen = self.host.state(|state| state.running.take());
        let histories = self.query_directly(query::history::describe()).await?.map(|(_, all)| all).unwrap_or_default();
        if histories.is_empty() {
            return Ok(());
        }
        let ran = seen.map(|(ran, at)| ran + self.host.now().saturating_since(at).min(MAX_TICK));
        let ran = self.query_directly(query::history::tick(ran.unwrap_or_default())).await?;
        let began = self.host.now();
        self.host.state(|state| state.running = ran.ok().map(|ran| (ran, began)));
        for history in histories {
            // No client waits for the log.
            while self.in_steps().query(query::history::expire(history.id.clone())).await? == Ok(true)
                && self.host.now() < began + TICK
            {}
        }
        Ok(())
    }
}
