//! How much each bucket holds, for `GET /metrics`.

use std::sync::Arc;
use std::time::{Duration, Instant};

use lode_core::catalog::query;
use smol::lock::Mutex;

use super::node::Node;
use crate::base::clock::within;
use crate::node::engine::Engine;
use crate::node::metrics::{BucketMetrics, bucket_metrics};

/// How old the figures may be. With thousands of buckets, it takes milliseconds to collect them.
const KEPT_FOR: Duration = Duration::from_secs(10);

/// How long a scrape waits for the catalog. Without an answer, it has no figures of buckets.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The figures that were collected last.
#[derive(Default)]
pub(super) struct BucketFigures(Mutex<Option<(Instant, Arc<BucketMetrics>)>>);

/// The figures of all buckets, at most [`KEPT_FOR`] old. `None` if the catalog does not know them yet or does not answer.
pub(super) async fn of(engine: &Engine<Node>) -> Option<Arc<BucketMetrics>> {
    engine.own.catalog.as_ref()?;
    // Held while the catalog is asked, so that scrapes at the same time ask once.
    let mut known = engine.own.bucket_figures.0.lock().await;
    if let Some((since, metrics)) = &*known
        && since.elapsed() < KEPT_FOR
    {
        return Some(Arc::clone(metrics));
    }
    *known = None;
    let sizes = within(TIMEOUT, engine.own.query(query::bucket_sizes())).await?.ok()??;
    let metrics = Arc::new(bucket_metrics(sizes).ok()?);
    *known = Some((Instant::now(), Arc::clone(&metrics)));
    Some(metrics)
}
