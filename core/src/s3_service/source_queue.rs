//! The sources of a body while a driver reads them. Stored parts are looked up in batches, so that the catalog is not asked
//! once for each.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::time::Duration;

use super::sources::range_of;
use super::{EncryptedSource, Host, Source};
use crate::api_server::messages::versions::VersionOperation;
use crate::base::time::Instant;
use crate::catalog::Found;
use crate::catalog::interface::{Answer, Request, VersionAnswer, VersionRequest};
use crate::http::select::Selection;
use crate::object::{Bucket, Key, ObjectPath};

/// How many parts are looked up before the first byte is sent.
const FIRST_BATCH: usize = 16;

/// How many parts are looked up at a time after that. They take about 1.5 MB.
const BATCH: usize = 1500;

/// How long a batch's list of data servers is trusted. Repairs move copies, and each server that no longer has its copy costs a
/// request.
const MAX_AGE: Duration = Duration::from_secs(10 * 60);

/// The sources that are still to be read.
#[derive(Debug, Default)]
pub struct SourceQueue {
    left: VecDeque<Source>,
    /// The last batch. `None` for a part that the catalog has not returned.
    batch: BTreeMap<Key, Option<Found>>,
    /// When the last batch was requested.
    asked: Option<Instant>,
}

/// How to read the next source.
#[derive(Debug)]
#[non_exhaustive]
pub struct NextSource {
    /// The operation for which the state machine relays the stored bytes, and how many these are. `None` if the source is
    /// in memory.
    pub relayed: Option<(VersionOperation, u64)>,
    /// Set if the stored bytes are encrypted.
    pub encrypted: Option<Box<EncryptedSource>>,
    /// The content of a source that is in memory.
    pub bytes: Vec<u8>,
}

impl SourceQueue {
    /// Empty sources are left out, because the state machine would relay nothing.
    #[must_use]
    pub fn new(mut sources: Vec<Source>) -> Self {
        sources.retain(|source| source.length_bytes() > 0);
        Self { left: sources.into(), ..Self::default() }
    }

    /// The next source, or `None` at the end. The future may be dropped and this called again.
    pub async fn next(&mut self, host: &dyn Host) -> Option<NextSource> {
        self.left.front()?;
        let now = host.now();
        if let Some(keys) = self.next_batch(now) {
            let read = Request::Version(VersionRequest::ReadMany { bucket: Bucket::uploads(), keys: keys.clone() });
            let response = host.ask(VersionOperation::ask_catalog(read)).await;
            if let Ok(Answer::Version(VersionAnswer::FoundMany(found))) = response.into_catalog_answer() {
                self.learn(now, keys, found);
            } else {
                // The state machine looks this part up by itself, and says why if that fails, too.
                self.batch.clear();
            }
        }
        self.pop()
    }

    /// The parts to look up before the next source is read, if that is necessary.
    fn next_batch(&mut self, now: Instant) -> Option<Vec<Key>> {
        if self.asked.is_some_and(|asked| now >= asked + MAX_AGE) {
            self.batch.clear();
        }
        let next = self.left.front().and_then(part_of)?;
        // For the last source, a batch would save nothing.
        if self.batch.contains_key(next) || self.left.len() == 1 {
            return None;
        }
        let most = if self.asked.is_some() { BATCH } else { FIRST_BATCH };
        let mut seen = BTreeSet::new();
        Some(self.left.iter().filter_map(part_of).filter(|key| seen.insert(*key)).take(most).cloned().collect())
    }

    fn learn(&mut self, asked: Instant, keys: Vec<Key>, found: Vec<Option<Found>>) {
        self.asked = Some(asked);
        self.batch = keys.into_iter().zip(found).collect();
    }

    fn pop(&mut self) -> Option<NextSource> {
        let source = self.left.pop_front()?;
        let found = part_of(&source).and_then(|key| self.batch.get(key)?.clone());
        let get = |path, version, range| match found {
            Some(found) => VersionOperation::GetFound { path, found: Box::new(found), range },
            None => VersionOperation::Get { path, version, selection: Selection { range, ..Selection::default() } },
        };
        let stored = |operation, length_bytes, encrypted| NextSource {
            relayed: Some((operation, length_bytes)),
            encrypted,
            bytes: Vec::new(),
        };
        Some(match source {
            Source::Version { path, version, range, length_bytes } => {
                stored(get(path, version, range), length_bytes, None)
            }
            Source::Manifest { path, version, length_bytes } => {
                stored(VersionOperation::GetManifest { path, version }, length_bytes, None)
            }
            Source::Encrypted(source) => {
                let path = source.path.clone();
                let (first, length_bytes) = source.segments.stored();
                match source.version {
                    Some(version) => {
                        // The object is one short encrypted blob. `GetManifest` reads a version's own blob, whatever that holds.
                        let length_bytes = source.segments.content_bytes();
                        stored(VersionOperation::GetManifest { path, version }, length_bytes, Some(source))
                    }
                    None => stored(get(path, None, range_of(first, length_bytes)), length_bytes, Some(source)),
                }
            }
            Source::Bytes(bytes) => NextSource { relayed: None, encrypted: None, bytes },
        })
    }
}

/// The key of the stored part that this source reads from, if it is an extent. Such a part never changes, so it does not matter
/// when it is looked up.
fn part_of(source: &Source) -> Option<&Key> {
    let (path, version): (&ObjectPath, _) = match source {
        Source::Version { path, version, .. } => (path, version),
        Source::Encrypted(source) => (&source.path, &source.version),
        Source::Manifest { .. } | Source::Bytes(_) => return None,
    };
    (version.is_none() && path.bucket == Bucket::uploads()).then_some(&path.key)
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use proptest::prelude::*;

    use super::*;
    use crate::base::time::WallTime;
    use crate::catalog::{State, VersionRecord};
    use crate::object::{BlobId, Version};
    use crate::s3::manifest::StoredRange;

    fn extent(part: u16) -> Source {
        let path = ObjectPath { bucket: Bucket::uploads(), key: part.to_string().parse().unwrap() };
        StoredRange { path, first: 0, length_bytes: 1 }.into()
    }

    /// The blob tells the part, and the time tells when it was looked up.
    fn found(key: &Key, second: u64) -> Found {
        let blob = BlobId::from_bytes(key.as_str().parse::<u128>().unwrap().to_be_bytes());
        let written = WallTime::from_millis(second);
        let record = VersionRecord { version: Version::FIRST, blob, state: State::Tombstone, written };
        Found { record, holders: Vec::new() }
    }

    /// Reads extents of these parts, each in this many seconds. Returns the size of each request to the catalog.
    fn read(parts: &[u16], seconds: u64) -> Vec<usize> {
        let mut queue = SourceQueue::new(parts.iter().copied().map(extent).collect());
        let mut requests = Vec::new();
        for (part, second) in parts.iter().zip((0..).map(|nth| nth * seconds)) {
            let now = Instant::START + Duration::from_secs(second);
            if let Some(keys) = queue.next_batch(now) {
                requests.push(keys.len());
                let all = keys.iter().map(|key| Some(found(key, second))).collect();
                queue.learn(now, keys, all);
            }
            let (operation, _) = queue.pop().unwrap().relayed.unwrap();
            if let VersionOperation::GetFound { path, found: given, .. } = operation {
                let asked = given.record.written.as_millis();
                assert_eq!((path.key.to_string(), *given), (part.to_string(), found(&path.key, asked)));
                assert!(second - asked < MAX_AGE.as_secs());
            } else {
                requests.push(1);
            }
        }
        assert!(queue.pop().is_none());
        requests
    }

    #[test]
    fn ten_thousand_parts_take_eight_requests_and_the_first_is_short() {
        let parts: Vec<u16> = (1..=10_000).collect();
        assert_eq!(read(&parts, 0), [16, 1500, 1500, 1500, 1500, 1500, 1500, 984]);
    }

    #[test]
    fn a_part_that_is_used_again_is_looked_up_once() {
        assert_eq!(read(&[7; 205], 0), [1]);
    }

    #[test]
    fn the_state_machine_looks_for_a_part_that_the_batch_lacks() {
        let mut queue = SourceQueue::new(alloc::vec![extent(1), extent(2)]);
        let keys = queue.next_batch(Instant::START).unwrap();
        queue.learn(Instant::START, keys, alloc::vec![None, None]);
        assert_eq!(queue.next_batch(Instant::START), None);
        assert!(matches!(queue.pop().unwrap().relayed, Some((VersionOperation::Get { version: None, .. }, 1))));
    }

    proptest! {
        #[test]
        fn each_extent_gets_its_own_part_with_recent_holders(
            parts in proptest::collection::vec(0..60_u16, 1..200),
            seconds in 0..100_u64,
        ) {
            let renewals = parts.len() as u64 * seconds / MAX_AGE.as_secs();
            prop_assert!(read(&parts, seconds).len() as u64 <= 2 + renewals);
        }
    }
}
