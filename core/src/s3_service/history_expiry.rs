//! Advances the undo windows, so that the catalog drops the kept versions that have expired.
//!
//! Each server regularly tells the catalog for how long the store has been running. Less often, it asks the catalog to expire the
//! history of each bucket, which is its kept versions and recorded changes. A deleted bucket has one until its window has passed.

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
    /// The catalog's last answer. The next estimate adds the time that has passed here since then.
    last_answer: Option<RunningTime>,
    /// When the histories are next listed and expired.
    next_look: Instant,
}

/// The catalog's count of how long servers have run. Concurrent servers raise it to the same value, so their time counts once.
struct RunningTime {
    total: Duration,
    received: Instant,
}

impl Service {
    /// Tells the catalog that this server runs, and lets it drop what the windows have passed. A driver calls this every
    /// [`TICK`]. It writes nothing while no bucket has a window.
    ///
    /// # Errors
    /// If the catalog fails.
    #[doc(hidden)]
    pub async fn expire_history(&self) -> Result<(), S3Error> {
        let Running { last_answer, next_look } = self.host.state(|state| core::mem::take(&mut state.running));
        let mut histories = Vec::new();
        if next_look <= self.host.now() {
            histories = self.query_directly(query::history::describe()).await?.map(|(_, all)| all).unwrap_or_default();
            if histories.is_empty() {
                return Ok(());
            }
        }
        // A window must pass both by the clock and by the running time, so setting the clock forward does not expire anything.
        let estimate =
            last_answer.map(|last| last.total + self.host.now().saturating_since(last.received).min(MAX_TICK));
        let answer = self.query_directly(query::history::tick(estimate.unwrap_or_default())).await?;
        let began = self.host.now();
        let last_answer = answer.ok().map(|total| RunningTime { total, received: began });
        self.host.state(|state| state.running.last_answer = last_answer);
        let mut pauses = Vec::new();
        for history in histories {
            // No client waits for this change, so `in_steps` skips the wait for the change log.
            let has_more = loop {
                let has_more = self.in_steps().query(query::history::expire(history.id.clone())).await? == Ok(true);
                if !has_more || began + TICK <= self.host.now() {
                    break has_more;
                }
            };
            pauses.push(match history.window {
                Some(window) if !has_more => window.length / 100,
                Some(_) | None => Duration::ZERO,
            });
        }
        let next_look = pauses.into_iter().min().map_or(next_look, |pause| began + pause.min(MAX_PAUSE));
        self.host.state(|state| state.running.next_look = next_look);
        Ok(())
    }
}
