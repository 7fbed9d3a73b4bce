//! Lets the undo windows pass: what is older than its window is no longer kept.

use async_io::Timer;
use lode_core::catalog::history;
use lode_core::s3_service::Service;

/// Never returns.
pub(super) async fn expire(service: &Service) {
    loop {
        Timer::after(history::TICK).await;
        if let Err(error) = service.expire_history().await {
            tracing::debug!(%error, "the expiry of kept versions is postponed");
        }
    }
}
