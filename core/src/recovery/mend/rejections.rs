//! Collects the hints that an incomplete recovery [rejects](Subject::Rejected).
//!
//! The catalog adopts them only at the end, because the next attempt may be able to confirm these hints if this one is interrupted.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::base::time::WallTime;
use crate::catalog::changes::{Change, PeriodEnd, Subject};
use crate::object::Bucket;

/// The limit for all buckets together, because clients wait until the rejections are in the log.
pub(in crate::recovery) const MAX_REJECTIONS: usize = 5000;

#[derive(Default)]
pub(super) struct Rejections {
    subjects: Vec<Subject>,
    /// The buckets whose rejections did not fit. All their hints are cancelled instead.
    overflowed: BTreeSet<Bucket>,
}

impl Rejections {
    /// Adds the rejections of one key in this bucket.
    pub(super) fn add(&mut self, bucket: &Bucket, subjects: &[Subject]) {
        if self.overflowed.contains(bucket) {
            return;
        }
        if self.subjects.len() + subjects.len() <= MAX_REJECTIONS {
            self.subjects.extend_from_slice(subjects);
        } else {
            self.subjects.retain(|subject| !is_in(bucket, subject));
            self.overflowed.insert(bucket.clone());
        }
    }

    /// Which kind of cancellation the bucket needs.
    pub(super) fn period_end(&self, bucket: &Bucket) -> PeriodEnd {
        if self.overflowed.contains(bucket) { PeriodEnd::Changed } else { PeriodEnd::Unread }
    }

    /// What the catalog must adopt for a bucket whose cancellation reaches up to this time.
    pub(super) fn changes(&self, bucket: &Bucket, cancelled_until: WallTime) -> Vec<Change> {
        let subjects = self.subjects.iter().filter(|subject| is_in(bucket, subject));
        subjects.map(|subject| Change { subject: subject.clone(), revision: cancelled_until.as_millis() }).collect()
    }
}

fn is_in(bucket: &Bucket, subject: &Subject) -> bool {
    matches!(subject, Subject::Rejected { path, .. } if path.bucket == *bucket)
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;

    #[test]
    fn only_the_bucket_with_too_many_rejections_loses_all_its_hints() {
        let buckets = [("before", 1), ("flooded", MAX_REJECTIONS + 5), ("later", 2)];
        let mut rejections = Rejections::default();
        for (name, keys) in buckets {
            for key in 0..keys {
                rejections.add(&name.parse().unwrap(), &[format!("rejected {name} 1 5 2 6 {key}").parse().unwrap()]);
            }
        }
        let results = buckets.map(|(name, _)| {
            let bucket = name.parse().unwrap();
            (rejections.period_end(&bucket), rejections.changes(&bucket, WallTime::EPOCH).len())
        });
        assert_eq!(results, [(PeriodEnd::Unread, 1), (PeriodEnd::Changed, 0), (PeriodEnd::Unread, 2)]);
    }
}
