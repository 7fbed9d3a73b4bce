//! Refuses new objects that do not fit into the quota of their bucket.
//!
//! Before a write to a bucket with a quota, the catalog is asked how much the bucket holds. It is remembered which buckets have
//! no quota, so that writes to them do not wait:
//!
//! | age of what is known | what happens |
//! |---|---|
//! | up to 4 s | the write goes on |
//! | above | one write asks the catalog; for 3 s, the others go on meanwhile |
//!
//! So a new quota works after 7 s at most, on all servers that reach the catalog.

use alloc::collections::BTreeMap;
use core::time::Duration;

use super::Service;
use crate::catalog::{Bucket, CatalogAnswer, CatalogRequest, QUOTA};
use crate::refusal::Refusal;
use crate::s3::error::S3Error;
use crate::time::Instant;

/// How long writes go on without asking the catalog.
const FRESH: Duration = Duration::from_secs(4);

/// How long the other writes go on while one asks the catalog.
const ASKING: Duration = Duration::from_secs(3);

/// How long to wait for the catalog. A write that goes on without its answer fails later, if the catalog still does not
/// answer then.
const TIMEOUT: Duration = Duration::from_secs(2);

/// How many buckets are remembered.
const BUCKETS: usize = 1024;

/// The buckets that had no quota a moment ago.
#[derive(Default)]
pub(super) struct Quotas(BTreeMap<Bucket, Unlimited>);

struct Unlimited {
    /// When the question was sent that brought this answer.
    since: Instant,
    /// When the last question was sent.
    asked: Instant,
}

impl Quotas {
    /// Whether a write to this bucket has to ask the catalog first.
    fn must_ask(&mut self, now: Instant, bucket: &Bucket) -> bool {
        let Some(unlimited) = self.0.get_mut(bucket) else { return true };
        let is_due = now - unlimited.since >= FRESH && now - unlimited.asked >= ASKING;
        if is_due {
            unlimited.asked = now;
        }
        is_due
    }

    /// The catalog has answered a question that was sent at `asked`.
    fn learned(&mut self, asked: Instant, bucket: &Bucket, has_quota: bool) {
        if has_quota {
            self.0.remove(bucket);
        } else {
            self.0.insert(bucket.clone(), Unlimited { since: asked, asked });
        }
        if self.0.len() > BUCKETS {
            let oldest = self.0.iter().min_by_key(|(_, known)| known.asked).map(|(bucket, _)| bucket.clone());
            oldest.map(|bucket| self.0.remove(&bucket));
        }
    }
}

impl Service {
    /// Checks whether a bucket has room for a new object of this length, if that is known.
    ///
    /// # Errors
    /// [`Refusal::QuotaExceeded`].
    pub(super) async fn check_room(&self, bucket: &Bucket, bytes: Option<u64>) -> Result<(), Refusal> {
        let asked = self.host.now();
        if !self.host.state(|state| state.quotas.must_ask(asked, bucket)) {
            return Ok(());
        }
        let question = self.host.ask_catalog(CatalogRequest::BucketSettings { bucket: bucket.clone() });
        let Some(Ok(CatalogAnswer::BucketSettings(Some(settings)))) = self.host.within(TIMEOUT, question).await else {
            return Ok(());
        };
        self.host.state(|state| state.quotas.learned(asked, bucket, settings.get(QUOTA).is_some()));
        settings.size.map_or(Ok(()), |size| size.check_quota(bytes))
    }

    /// Like [`check_room`](Self::check_room), with the error for a client of S3.
    pub(super) async fn check_quota(&self, bucket: &Bucket, bytes: Option<u64>) -> Result<(), S3Error> {
        self.check_room(bucket, bytes).await.map_err(|refusal| S3Error::from(&refusal))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_write_asks_and_the_others_go_on() {
        let (mut quotas, bucket) = (Quotas::default(), Bucket::objects());
        let at = |seconds| Instant::since_start(Duration::from_secs(seconds));
        assert_eq!([0, 0].map(|seconds| quotas.must_ask(at(seconds), &bucket)), [true; 2], "nothing is known");
        quotas.learned(at(0), &bucket, false);
        assert_eq!([3, 4, 4, 6].map(|seconds| quotas.must_ask(at(seconds), &bucket)), [false, true, false, false]);
        assert!(quotas.must_ask(at(7), &bucket), "the first has heard nothing");
        quotas.learned(at(7), &bucket, true);
        assert_eq!([7, 8].map(|seconds| quotas.must_ask(at(seconds), &bucket)), [true; 2], "with a quota, each asks");
    }
}
