//! Chooses the servers for a blob by weighted rendezvous hashing.
//!
//! Each server gets a score for each blob, computed from a hash of both and the server's weight. The blob belongs on
//! the servers with the highest scores. So the share of each server follows its weight, no table is needed, and
//! everyone who knows the same servers ranks them in the same order. When a server leaves, only its own blobs move.
//! When a server joins, blobs move only to it.
//!
//! The hash gives a number `u` from (0, 1), and the score is `weight / -ln(u)`. The probability that a server has the
//! highest score is then proportional to its weight (this is a race of exponential clocks). The hash is SipHash-2-4
//! with a fixed key, the logarithm comes from `libm`, and everything else is exact. So the ranks are the same on every
//! platform and in every version. A change to the hash or the logarithm would move everybody's data.
//!
//! [`spread`] walks the ranked list to place several copies in different zones. API servers also keep copies apart
//! by [`hardware`]. If the catalog records which servers hold a blob, its place need not be computed again. Then
//! [`sampler`] picks the servers at random, in proportion to their free space.

pub(crate) mod balance;
pub(crate) mod domains;
pub mod hardware;
pub(crate) mod position;
pub mod sampler;
pub mod spread;

/// The former name of [`sampler`].
pub mod lots {
    pub use super::sampler::Sampler as Lots;
}

use alloc::vec::Vec;
use core::cmp::Ordering;

use siphasher::sip::SipHasher24;

use crate::base::address::ServerAddress;
use crate::redundancy::space::Space;

/// How much data a server should get, compared with the others.
///
/// If the place of a blob is not recorded and must be computed again later, the weight is the size of the disk, rounded
/// down to a power of two. Free space would not work: it changes with every object and the scores change with it. After
/// a while, a name would belong on another server, and an overwrite would leave the old copy behind. The rounding gives
/// disks of nearly the same size the same weight.
///
/// If the place is recorded, the weight is the [free space](Self::of_free), so that all disks fill up at the same time.
///
/// A weight is never zero. A server whose disk is full says so in its heartbeats and is not a candidate at all.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Weight {
    exponent: u8,
    /// How many eighths to add to the power of two.
    eighths: u8,
}

impl Weight {
    /// The weight of a server with unknown disk space, such as a seed data server: that of 32 GiB. It is a constant
    /// because an average of the other servers would move blobs whenever one of them changes. It is low for a modern
    /// disk because a seed data server whose disk is full stores truncated objects without reporting an error.
    pub const UNKNOWN: Self = Self { exponent: 35, eighths: 0 };

    /// The weight for a disk of this size.
    #[must_use]
    pub fn from_bytes(total_bytes: u64) -> Self {
        let exponent = total_bytes.checked_ilog2().unwrap_or(0);
        Self { exponent: u8::try_from(exponent).unwrap_or(u8::MAX), eighths: 0 }
    }

    /// The weight for this much free space. It is rounded down by less than an eighth, so it changes rarely.
    #[must_use]
    pub fn of_free(free_bytes: u64) -> Self {
        let power = Self::from_bytes(free_bytes);
        let eighths = power.exponent.checked_sub(3).map_or(0, |shift| free_bytes >> shift & 7);
        Self { eighths: u8::try_from(eighths).unwrap_or(0), ..power }
    }

    /// The weight for the size of this disk, or [`UNKNOWN`](Self::UNKNOWN).
    #[must_use]
    pub fn from_space(space: Option<Space>) -> Self {
        space.map_or(Self::UNKNOWN, |space| Self::from_bytes(space.total_bytes))
    }

    fn value(self) -> f64 {
        libm::ldexp(f64::from(8 + self.eighths), i32::from(self.exponent) - 3)
    }

    /// The weight as an integer, small enough to add up thousands of them. Disks below 1 MiB count as 1 MiB.
    const fn share(self) -> u64 {
        const MIB_EXPONENT: u8 = 20;
        (8 + self.eighths as u64) << self.exponent.saturating_sub(MIB_EXPONENT)
    }
}

/// A server that could hold the blob.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Candidate<'a> {
    pub address: &'a ServerAddress,
    /// How much data it should get.
    pub weight: Weight,
}

/// Ranks the candidates for the blob `key` (the bytes of its id or name), best first. Each server is returned once. If
/// it was given with several weights, the largest one counts.
#[must_use]
pub fn rank<'a>(key: &[u8], candidates: impl IntoIterator<Item = Candidate<'a>>) -> Vec<&'a ServerAddress> {
    let mut candidates: Vec<_> = candidates.into_iter().collect();
    candidates.sort_unstable_by_key(|candidate| (candidate.address, core::cmp::Reverse(candidate.weight)));
    candidates.dedup_by_key(|candidate| candidate.address);
    let mut input = Vec::new();
    let mut scored: Vec<_> =
        candidates.into_iter().map(|candidate| (score(key, candidate, &mut input), candidate.address)).collect();
    scored.sort_unstable_by(|a, b| best_first(*a, *b));
    scored.into_iter().map(|(_, address)| address).collect()
}

/// The first server of the same ranking, without sorting all of them.
#[must_use]
pub fn best<'a>(key: &[u8], candidates: impl IntoIterator<Item = Candidate<'a>>) -> Option<&'a ServerAddress> {
    let mut input = Vec::new();
    let scored = candidates.into_iter().map(|candidate| (score(key, candidate, &mut input), candidate.address));
    scored.min_by(|a, b| best_first(*a, *b)).map(|(_, address)| address)
}

/// Sorts by descending score, then by address.
fn best_first((score_a, a): (f64, &ServerAddress), (score_b, b): (f64, &ServerAddress)) -> Ordering {
    score_b.total_cmp(&score_a).then_with(|| a.cmp(b))
}

/// Hashes the address, a zero byte and the key. Addresses contain no zero bytes, so no two pairs have the same input.
fn score(key: &[u8], candidate: Candidate<'_>, input: &mut Vec<u8>) -> f64 {
    input.clear();
    input.extend_from_slice(candidate.address.as_str().as_bytes());
    input.push(0);
    input.extend_from_slice(key);
    let hash = SipHasher24::new_with_key(b"lode placement 1").hash(input);
    candidate.weight.value() / -libm::log(between_zero_and_one(hash))
}

/// Turns the upper 52 bits of the hash into an odd multiple of 2^-53. The result is exact and never 0 or 1, whose
/// logarithms would give no valid score.
fn between_zero_and_one(hash: u64) -> f64 {
    const ONE_BITS: u64 = 0x3ff0_0000_0000_0000;
    const HALF_STEP: f64 = f64::EPSILON / 2.0;
    f64::from_bits(ONE_BITS | hash >> 12) - 1.0 + HALF_STEP
}

#[cfg(test)]
mod tests;
