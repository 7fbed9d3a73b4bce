//! Keeps the [change log](lode_core::catalog::changes) on the data servers up to date and short.

use std::time::Duration;

use async_io::Timer;
use lode_core::s3_service::Service;

/// The shortest and the longest pause between two looks for changes that no client waits for. It doubles with each failure.
const PAUSE: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(16));

/// About how often to look whether a checkpoint is due.
const CHECKPOINT_PERIOD: Duration = Duration::from_secs(60);

/// Never returns.
pub(super) async fn keep_up(service: &Service) {
    smol::future::or(log(service), compact(service)).await;
}

async fn log(service: &Service) {
    let (mut pause, mut is_reported) = (PAUSE.0, false);
    loop {
        Timer::after(pause).await;
        let Err(error) = service.log_changes().await else {
            (pause, is_reported) = (PAUSE.0, false);
            continue;
        };
        pause = (pause * 2).min(PAUSE.1);
        if pause == PAUSE.1 && !std::mem::replace(&mut is_reported, true) {
            tracing::warn!(%error, "the change log cannot be written: a recovery of the catalog would miss the last changes");
        }
    }
}

async fn compact(service: &Service) {
    // A migration or a recovery before the start has asked for one.
    let mut period = CHECKPOINT_PERIOD / 10;
    loop {
        // Servers that were started together should not all write a checkpoint.
        Timer::after(period.mul_f32(0.5 + fastrand::f32())).await;
        period = CHECKPOINT_PERIOD;
        if let Err(error) = service.compact_changes().await {
            tracing::debug!(%error, "writing the change log's checkpoint is postponed");
        }
    }
}
