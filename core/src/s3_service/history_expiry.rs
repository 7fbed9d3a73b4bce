//! Lets undo windows pass.

use alloc::vec::Vec;
use core::time::Duration;

use super::Service;
use crate::base::time::Instant;
use crate::catalog::history::{MAX_TICK, TICK};
use crate::catalog::query;
use crate::s3::error::S3Error;

/// The longest pause between two looks at all histories. There may be thousands.
const MAX_PAUSE: Duration = Duration::from_secs(20);

/// What a server remembers while there are windows.
#[derive(Default)]
pub(super) struct Running {
    /// How long servers had run by the catalog's last answer, and when that came. Servers that run side by side raise this to the
    /// same value, so their time counts once.
    seen: Option<(Duration, Instant)>,
    next_look: Instant,
}

impl Service {
    /// Tells the catalog that this server runs, and lets it drop what the windows have passed. A driver calls this every
    /// [`TICK`]. It writes nothing while no bucket has a window.
    ///
    /// # Errors
    /// If the catalog fails.
    #[doc(hidden)]
    pub async fn expire_history(&self) -> Result<(), S3Error> {
        let Running { seen, next_look } = self.host.state(|state| core::mem::take(&mut state.running));
        let mut histories = Vec::new();
        if next_look <= self.host.now() {
            histories = self.query_directly(query::history::describe()).await?.map(|(_, all)| all).unwrap_or_default();
            if histories.is_empty() {
                return Ok(());
            }
        }
        let ran = seen.map(|(ran, at)| ran + self.host.now().saturating_since(at).min(MAX_TICK));
        let ran = self.query_directly(query::history::tick(ran.unwrap_or_default())).await?;
        let began = self.host.now();
        self.host.state(|state| state.running.seen = ran.ok().map(|ran| (ran, began)));
        let mut pauses = Vec::new();
        for history in histories {
            // No client waits for the log.
            let has_more = loop {
                let has_more = self.in_steps().query(query::history::expire(history.id.clone())).await? == Ok(true);
                if !has_more || began + TICK <= self.host.now() {
                    break has_more;
                }
            };
            pauses.push(history.window.filter(|_| !has_more).map_or(Duration::ZERO, |window| window.length / 100));
        }
        let next_look = pauses.into_iter().min().map_or(next_look, |pause| began + pause.min(MAX_PAUSE));
        self.host.state(|state| state.running.next_look = next_look);
        Ok(())
    }
}
