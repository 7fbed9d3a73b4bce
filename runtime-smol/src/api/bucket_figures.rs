//! How much each bucket holds, for `GET /buckets?sizes`, `GET /cluster` and `GET /metrics`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use async_io::Timer;
use lode_core::catalog::query;
use lode_core::object::{Bucket, BucketSize, NOTES};
use lode_core::s3_service::{BucketUsage, Service, is_reserved};
use smol::lock::Mutex;

use super::node::Node;
use crate::base::clock::within;
use crate::node::engine::Engine;
use crate::node::metrics::{BucketMetrics, bucket_metrics};

/// How old the figures may be for those who ask regularly. With thousands of buckets, it takes milliseconds to collect them.
pub(super) const KEPT_FOR: Duration = Duration::from_secs(10);

/// How long a scrape waits for the catalog. Without an answer, it has no figures of buckets.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The pause between two rounds of counting in the background. It is as long as a round, which leaves half of the time to clients.
const COUNTING_PAUSE: Duration = Duration::from_millis(500);

/// The most rounds that one request starts. In a store with thousands of busy buckets, some count is always unfinished.
const MOST_ROUNDS: usize = 1000;

#[derive(Default)]
pub(super) struct BucketFigures {
    /// The metrics that were collected last.
    snapshot: Mutex<Option<Arc<Snapshot>>>,
    /// Whether objects are being counted in the background.
    is_counting: AtomicBool,
}

struct Snapshot {
    taken: Instant,
    usage: BTreeMap<Bucket, BucketUsage>,
    /// The metrics of all buckets, which most scrapes ask for.
    encoded: Arc<BucketMetrics>,
}

/// Leaves out Lode's own buckets. The parts in those already count in the buckets of their objects and uploads.
pub(super) fn of_users(sizes: Vec<(Bucket, BucketSize)>) -> BTreeMap<Bucket, BucketSize> {
    sizes.into_iter().filter(|(bucket, _)| !is_reserved(bucket)).collect()
}

/// Finishes the counts that a request had no time for, so that the next request gets exact figures.
pub(super) fn finish_counting(engine: &Engine<Node>, service: &Service) {
    if engine.own.bucket_figures.is_counting.swap(true, Ordering::Relaxed) {
        return;
    }
    let service = service.clone();
    engine.spawn(move |engine| async move {
        for _ in 0..MOST_ROUNDS {
            Timer::after(COUNTING_PAUSE).await;
            let Ok(Some(sizes)) = engine.own.query(query::bucket_sizes()).await else { break };
            let usage = service.usage_of(of_users(sizes), Duration::MAX).await;
            if !usage.is_ok_and(|usage| usage.values().any(|bucket| bucket.is_estimate)) {
                break;
            }
        }
        engine.own.bucket_figures.is_counting.store(false, Ordering::Relaxed);
    });
}

/// The metrics of the `visible` buckets, or else of all. `None` if the catalog does not know them yet or does not answer.
pub(super) async fn collect(
    engine: &Engine<Node>,
    service: &Service,
    visible: Option<&BTreeSet<Bucket>>,
) -> Option<Arc<BucketMetrics>> {
    let snapshot = recent_snapshot(engine, service).await?;
    let Some(visible) = visible else { return Some(Arc::clone(&snapshot.encoded)) };
    let usage = visible.iter().filter_map(|bucket| Some((bucket.clone(), *snapshot.usage.get(bucket)?)));
    bucket_metrics(usage.collect(), None).ok().map(Arc::new)
}

/// A snapshot that is at most [`KEPT_FOR`] old.
async fn recent_snapshot(engine: &Engine<Node>, service: &Service) -> Option<Arc<Snapshot>> {
    engine.own.catalog.as_ref()?;
    // Held while the catalog is asked, so that scrapes at the same time ask once.
    let mut known = engine.own.bucket_figures.snapshot.lock().await;
    if let Some(snapshot) = &*known
        && snapshot.taken.elapsed() < KEPT_FOR
    {
        return Some(Arc::clone(snapshot));
    }
    *known = None;
    let sizes = within(TIMEOUT, engine.own.query(query::bucket_sizes())).await?.ok()??;
    let change_log = sizes.iter().find(|(bucket, _)| bucket.as_str() == NOTES);
    let change_log = change_log.map(|(_, size)| *size).unwrap_or_default();
    let usage = within(TIMEOUT, service.usage_of(of_users(sizes), Duration::ZERO)).await?.ok()?;
    let encoded = Arc::new(bucket_metrics(usage.clone().into_iter().collect(), Some(change_log)).ok()?);
    let snapshot = Arc::new(Snapshot { taken: Instant::now(), usage, encoded });
    *known = Some(Arc::clone(&snapshot));
    Some(snapshot)
}
