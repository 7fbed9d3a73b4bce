//! The remote store: a small S3 store that shares no code with ours. It checks no signatures, and has no locks and no settings.

mod calls;
mod listing;
mod quirks;
mod request;
pub(super) mod wire;

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;
use lode_core::base::time::{Instant, WallTime};
use md5::{Digest as _, Md5};

use super::http::hex;
use crate::base::coverage::InnerPoint;
use crate::base::node::Node;
use crate::history::s3_log::{Bytes, NULL, name_of};
use crate::plan::{FarWrite, Quirk, Trouble};

/// The name of the bucket that is imported, on both sides.
pub(in crate::world) const SOURCE: &str = "attic";

pub(super) const STAMP: &str = "x-amz-meta-stamp";
pub(super) const ENCRYPTION: &str = "x-amz-server-side-encryption";

/// What a listing shows of a version. No two versions of the source have the same.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Line {
    pub(super) key: String,
    pub(super) id: String,
    pub(super) millis: u64,
    /// With its quotes. It is empty for a delete marker.
    pub(super) etag: String,
}

#[derive(Debug, Clone, Default)]
pub(super) struct FarVersion {
    pub(super) line: Line,
    parts: BTreeMap<usize, Bytes>,
    /// The headers that each read returns.
    pub(super) metadata: BTreeMap<String, String>,
    pub(super) tags: BTreeMap<String, String>,
}

#[derive(Default)]
pub(super) struct FarBucket {
    /// Whether versioning is enabled or suspended.
    pub(super) keeps_versions: Option<bool>,
    /// Those that it has, and all that it ever had. Oldest first.
    pub(super) versions: Vec<FarVersion>,
    pub(super) past: Vec<FarVersion>,
    uploads: BTreeMap<String, FarVersion>,
}

/// What the world has yet to hear.
pub(super) enum News {
    Trace(Node, String),
    Point(InnerPoint),
    /// A request has added a version or a marker to the replica, or has removed one by its id.
    Added(FarVersion),
    Removed(FarVersion),
}

#[derive(Clone, Default)]
pub(super) struct Quirks(pub(super) Vec<Quirk>);

#[derive(Default)]
pub(super) struct Far {
    pub(super) quirks: Quirks,
    /// The stamps of the versions that the replica has refused, by their keys.
    pub(super) refused: BTreeMap<String, BTreeSet<u64>>,
    pub(super) seed: u64,
    draws: u64,
    pub(super) source: FarBucket,
    pub(super) replica: Option<FarBucket>,
    /// Each with its share of the requests in percent, and its end.
    pub(super) troubles: Vec<(Trouble, u8, Instant)>,
    /// How many listings were wrongly empty.
    pub(super) lies: u64,
    pub(super) news: Vec<News>,
}

impl Quirks {
    pub(super) fn has(&self, quirk: Quirk) -> bool {
        self.0.contains(&quirk)
    }

    pub(super) fn lacks_tags(&self) -> bool {
        self.0.iter().any(|quirk| matches!(quirk, Quirk::NoTags { .. }))
    }

    pub(super) fn lacks_encryption(&self) -> bool {
        self.0.iter().any(|quirk| matches!(quirk, Quirk::NoEncryption { .. }))
    }

    pub(super) fn allows_unencrypted(&self) -> bool {
        self.0.iter().any(|quirk| matches!(quirk, Quirk::NoEncryption { is_allowed: true, .. }))
    }

    pub(super) fn always_refuses(&self, stamp: u64) -> bool {
        self.has(Quirk::RefusesVersions) && quarter_of(stamp) == 0
    }

    /// The key of an object in the bucket that is imported.
    pub(super) fn source_key(&self, number: u16) -> String {
        if self.has(Quirk::RawMarkers) { format!("k%3A{number}") } else { name_of(number) }
    }

    /// Whether the remote store's own clients make this change.
    fn permit(&self, write: FarWrite) -> bool {
        match write {
            FarWrite::Put | FarWrite::Upload => true,
            FarWrite::Tag => !self.lacks_tags(),
            FarWrite::KeepVersions | FarWrite::SuspendVersions => {
                !self.has(Quirk::NoVersions) && !self.has(Quirk::Generations)
            }
            // An import has to invent a delete marker for these, and the checkers could not tell it from a wrong one.
            FarWrite::Delete | FarWrite::RemoveVersion => !self.has(Quirk::Generations),
        }
    }
}

impl Line {
    pub(super) const fn is_marker(&self) -> bool {
        self.etag.is_empty()
    }
}

impl FarVersion {
    fn marker(key: &str) -> Self {
        Self { line: Line { key: key.to_owned(), ..Line::default() }, ..Self::default() }
    }

    pub(super) fn body(&self) -> Bytes {
        Bytes(self.parts.values().flat_map(|part| part.0.iter().copied()).collect())
    }

    pub(super) fn stamp(&self) -> Option<u64> {
        self.metadata.get(STAMP)?.parse().ok()
    }

    fn with_etag(mut self, is_upload: bool) -> Self {
        let sums: Vec<u8> = self.parts.values().flat_map(|part| Md5::digest(&part.0)).collect();
        self.line.etag = if is_upload {
            format!("\"{}-{}\"", hex(&Md5::digest(sums)), self.parts.len())
        } else {
            etag_of(&self.body().0)
        };
        self
    }
}

impl FarBucket {
    pub(super) fn of_key(&self, key: &str) -> impl DoubleEndedIterator<Item = &FarVersion> {
        self.versions.iter().filter(move |version| version.line.key == key)
    }

    /// Gives a new version its id and its time. Only generations tell the order.
    fn name(&self, mut version: FarVersion, millis: u64, quirks: &Quirks) -> FarVersion {
        let number = self.past.len() as u64;
        let id = if quirks.has(Quirk::Generations) {
            (1_700_000_000_000_000 + number).to_string()
        } else {
            format!("v{:08x}", Rng::with_seed(number).u32(..))
        };
        (version.line.id, version.line.millis) =
            (if self.keeps_versions == Some(true) { id } else { NULL.into() }, millis);
        version
    }

    fn add(&mut self, new: FarVersion) {
        self.versions.retain(|old| (&old.line.key, &old.line.id) != (&new.line.key, &new.line.id));
        self.versions.extend((self.keeps_versions.is_some() || !new.line.is_marker()).then(|| new.clone()));
        self.past.push(new);
    }
}

impl Far {
    fn chance(&mut self) -> Rng {
        self.draws += 1;
        Rng::with_seed(self.seed.rotate_left(24) ^ self.draws).fork()
    }

    /// Some stores tell only whole seconds, and the clocks of some are ahead.
    fn millis(&self, now: WallTime) -> u64 {
        [now.as_millis() / 1000 * 1000, now.as_millis() - 600_000, now.as_millis() + 600_000][(self.seed % 3) as usize]
    }

    /// One of its own clients changes the source.
    pub(super) fn write(&mut self, key: &str, write: FarWrite, now: WallTime) {
        if !self.quirks.permit(write) {
            return;
        }
        let (mut chance, millis, mut new) = (self.chance(), self.millis(now), FarVersion::marker(key));
        let bucket = &mut self.source;
        let own = (0..bucket.versions.len()).filter(|at| bucket.versions[*at].line.key == key);
        let chosen = own.max_by_key(|_| chance.u32(..));
        match write {
            FarWrite::KeepVersions | FarWrite::SuspendVersions => {
                return bucket.keeps_versions = Some(write == FarWrite::KeepVersions);
            }
            FarWrite::RemoveVersion => return chosen.into_iter().for_each(|at| _ = bucket.versions.remove(at)),
            FarWrite::Tag => {
                let tag = (chance.u8(0..4) > 0).then(|| ("n".to_owned(), (2 * self.draws + 1).to_string()));
                return chosen.into_iter().for_each(|at| bucket.versions[at].tags = tag.iter().cloned().collect());
            }
            FarWrite::Delete => {}
            FarWrite::Put | FarWrite::Upload => {
                let is_upload = write == FarWrite::Upload;
                for number in 1..=if is_upload { chance.u8(1..=3) } else { chance.u8(0..12).min(1) } {
                    new.parts.insert(number.into(), Bytes((0..chance.u16(32..300)).map(|_| chance.u8(..)).collect()));
                }
                new.metadata.insert(STAMP.to_owned(), self.draws.to_string());
                if self.quirks.has(Quirk::EncryptsEverything) {
                    new.metadata.insert(ENCRYPTION.to_owned(), "AES256".to_owned());
                }
                if self.quirks.has(Quirk::Decompresses) {
                    new.metadata.insert("content-encoding".to_owned(), "gzip".to_owned());
                }
                new = new.with_etag(is_upload);
            }
        }
        let new = bucket.name(new, millis, &self.quirks);
        if bucket.past.iter().all(|old| old.line != new.line) {
            bucket.add(new);
        }
    }
}

fn etag_of(body: &[u8]) -> String {
    format!("\"{}\"", hex(&Md5::digest(body)))
}

/// From 0 to 3. A remainder would not do, because stamps often advance in equal steps.
fn quarter_of(stamp: u64) -> u8 {
    Rng::with_seed(stamp).u8(0..4)
}
