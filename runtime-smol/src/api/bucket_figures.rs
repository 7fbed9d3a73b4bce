//! How much each bucket holds, for `GET /metrics`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use lode_core::catalog::query;
use lode_core::object::{Bucket, BucketSize};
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
pub(super) struct BucketFigures(Mutex<Option<Arc<Snapshot>>>);

struct Snapshot {
    taken: Instant,
    sizes: BTreeMap<Bucket, BucketSize>,
    /// The metrics of all buckets, which most scrapes ask for.
    encoded: Arc<BucketMetrics>,
}

/// The figures of the `visible` buckets, or else of all. `None` if the catalog does not know them yet or does not answer.
pub(super) async fn collect(engine: &Engine<Node>, visible: Option<&BTreeSet<Bucket>>) -> Option<Arc<BucketMetrics>> {
    let snapshot = recent_snapshot(engine).await?;
    let Some(visible) = visible else { return Some(Arc::clone(&snapshot.encoded)) };
    let sizes = visible.iter().filter_map(|bucket| Some((bucket.clone(), *snapshot.sizes.get(bucket)?)));
    bucket_metrics(sizes.collect()).ok().map(Arc::new)
}

/// A snapshot that is at most [`KEPT_FOR`] old.
async fn recent_snapshot(engine: &Engine<Node>) -> Option<Arc<Snapshot>> {
    engine.own.catalog.as_ref()?;
    // Held while the catalog is asked, so that scrapes at the same time ask once.
    let mut known = engine.own.bucket_figures.0.lock().await;
    if let Some(snapshot) = &*known
        && snapshot.taken.elapsed() < KEPT_FOR
    {
        return Some(Arc::clone(snapshot));
    }
    *known = None;
    let sizes = within(TIMEOUT, engine.own.query(query::bucket_sizes())).await?.ok()??;
    let encoded = Arc::new(bucket_metrics(sizes.clone()).ok()?);
    let snapshot = Arc::new(Snapshot { taken: Instant::now(), sizes: sizes.into_iter().collect(), encoded });
    *known = Some(Arc::clone(&snapshot));
    Some(snapshot)
}
