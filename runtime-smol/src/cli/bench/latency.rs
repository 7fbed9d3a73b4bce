//! A histogram of latencies. Its buckets are narrow enough for accurate results, and few enough to fit into the
//! CPU cache.

use std::time::Duration;

/// Each power of two is divided into 2^7 buckets, so the relative error of a latency is at most 1 / 256.
const BITS: u32 = 7;

/// How often each latency has occurred.
#[derive(Debug, Clone, Default)]
pub(super) struct Latencies {
    buckets: Vec<u64>,
    count: u64,
    sum_ns: u128,
    longest_ns: u64,
}

impl Latencies {
    pub(super) fn record(&mut self, latency: Duration) {
        let ns = u64::try_from(latency.as_nanos()).unwrap_or(u64::MAX);
        let bucket = bucket_index(ns);
        if self.buckets.len() <= bucket {
            self.buckets.resize(bucket + 1, 0);
        }
        if let Some(times) = self.buckets.get_mut(bucket) {
            *times += 1;
        }
        self.count += 1;
        self.sum_ns += u128::from(ns);
        self.longest_ns = self.longest_ns.max(ns);
    }

    pub(super) fn add(&mut self, other: &Self) {
        if self.buckets.len() < other.buckets.len() {
            self.buckets.resize(other.buckets.len(), 0);
        }
        for (times, more) in self.buckets.iter_mut().zip(&other.buckets) {
            *times += more;
        }
        self.count += other.count;
        self.sum_ns += other.sum_ns;
        self.longest_ns = self.longest_ns.max(other.longest_ns);
    }

    /// The number of recorded latencies.
    pub(super) const fn count(&self) -> u64 {
        self.count
    }

    /// The average latency.
    pub(super) fn mean(&self) -> Duration {
        let mean = self.sum_ns / u128::from(self.count.max(1));
        Duration::from_nanos(u64::try_from(mean).unwrap_or(u64::MAX))
    }

    pub(super) const fn longest(&self) -> Duration {
        Duration::from_nanos(self.longest_ns)
    }

    /// Returns a percentile, given in thousandths of a percent: 99,900 means the percentile 99.9.
    pub(super) fn percentile(&self, thousandths: u64) -> Duration {
        let rank = (u128::from(self.count) * u128::from(thousandths)).div_ceil(100_000).max(1);
        let mut seen = 0;
        for (bucket, times) in self.buckets.iter().enumerate() {
            seen += u128::from(*times);
            if seen >= rank {
                return Duration::from_nanos(bucket_middle(bucket).min(self.longest_ns));
            }
        }
        self.longest()
    }
}

/// Rounds a latency down to its eight highest significant bits, like a floating-point number, and numbers the results
/// consecutively. Each latency below 256 ns has a bucket of its own.
fn bucket_index(ns: u64) -> usize {
    let exponent = (ns | 1 << BITS).ilog2() - BITS;
    let bucket = (u64::from(exponent) << BITS) + (ns >> exponent);
    usize::try_from(bucket).unwrap_or(usize::MAX)
}

/// Returns the latency in the middle of a bucket, in nanoseconds.
fn bucket_middle(bucket: usize) -> u64 {
    let bucket = bucket as u64;
    let exponent = (bucket >> BITS).saturating_sub(1);
    let lowest = (bucket - (exponent << BITS)) << exponent;
    lowest + (1 << exponent) / 2
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_latency_is_reported_nearly_as_it_was() {
        let mut before = 0;
        for exponent in 0..42 {
            for ns in [1_u64 << exponent, (1 << exponent) + 1, (1 << exponent) * 3 / 2] {
                let reported = bucket_middle(bucket_index(ns));
                assert!(reported.abs_diff(ns) * 256 <= ns, "{ns} is reported as {reported}");
            }
            assert!(bucket_index(1 << exponent) >= before && bucket_index(1 << exponent) < 42 << BITS);
            before = bucket_index(1 << exponent) + 1;
        }
    }

    #[test]
    fn percentiles_are_those_of_the_ranks() {
        let mut latencies = Latencies::default();
        assert_eq!(latencies.percentile(50_000), Duration::ZERO);
        (1..=1000).for_each(|us| latencies.record(Duration::from_micros(us)));
        let mut twice = latencies.clone();
        twice.add(&latencies);
        for all in [&latencies, &twice] {
            for (thousandths, us) in [(50_000, 500), (99_000, 990), (99_900, 999), (100_000, 1000)] {
                let reported = all.percentile(thousandths).as_nanos();
                assert!(reported.abs_diff(us * 1000) * 256 <= us * 1000, "{thousandths}: {reported}");
            }
            assert_eq!((all.mean().as_nanos(), all.longest().as_micros()), (500_500, 1000));
        }
        assert_eq!(twice.count(), 2000);
    }
}
