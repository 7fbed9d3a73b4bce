//! The redundancy that the operator wants, for the cluster and for single buckets.

use alloc::collections::{BTreeMap, BTreeSet};
use core::cmp::Reverse;
use core::fmt;
use core::str::FromStr;

use super::{Code, MAX_SHARDS};
use crate::base::code::number;
use crate::object::{Bucket, NOTES, ObjectPath, Properties};
use crate::redundancy::copies::{Copies, MAX_COPIES};

/// Blobs of at least this length are coded. For shorter ones, the requests to more servers cost more than the space saves.
pub const CODED_FROM_BYTES: u64 = 256 * 1024;

/// How blobs are protected. The text is a number of copies, such as `3`, or a code, such as `4+2`. For people, `{:#}`
/// writes `3 copies` and `the code 4+2`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Redundancy {
    /// 1 to [`MAX_COPIES`] whole copies.
    Copies(usize),
    /// Shards for large blobs. Small ones get as many copies as survive the same faults.
    Code(Code),
}

/// A text is no [`Redundancy`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "write a number of copies from 1 to {MAX_COPIES}, or erasure coding such as 4+2: at least 2 data shards, at \
     least 1 parity shard, and at most {MAX_SHARDS} in all"
)]
#[non_exhaustive]
pub struct RedundancyError;

impl Redundancy {
    /// How many disks may be lost.
    #[must_use]
    pub const fn survives(self) -> usize {
        match self {
            Self::Copies(copies) => copies.saturating_sub(1),
            Self::Code(code) => code.parity(),
        }
    }

    /// The number of copies of a blob that is not coded.
    #[must_use]
    pub const fn copies(self) -> usize {
        self.survives() + 1
    }

    /// How many data servers a large blob needs.
    #[must_use]
    pub const fn servers(self) -> usize {
        match self {
            Self::Copies(copies) => copies,
            Self::Code(code) => code.total(),
        }
    }

    /// How many of these servers a read needs.
    #[must_use]
    pub const fn needed(self) -> usize {
        self.servers() - self.survives()
    }

    /// The form of a new large blob if this many servers take it. With too few for the code, it gets copies.
    pub(crate) fn among(self, servers: usize) -> Self {
        if self.code().is_some_and(|code| servers < code.quorum()) { Self::Copies(self.copies()) } else { self }
    }

    /// The code of large blobs, if they have one.
    #[must_use]
    pub const fn code(self) -> Option<Code> {
        match self {
            Self::Copies(_) => None,
            Self::Code(code) => Some(code),
        }
    }
}

impl fmt::Display for Redundancy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Copies(1) if f.alternate() => f.write_str("1 copy"),
            Self::Copies(copies) if f.alternate() => write!(f, "{copies} copies"),
            Self::Code(code) if f.alternate() => write!(f, "erasure coding {code}"),
            Self::Copies(copies) => copies.fmt(f),
            Self::Code(code) => code.fmt(f),
        }
    }
}

impl FromStr for Redundancy {
    type Err = RedundancyError;

    fn from_str(text: &str) -> Result<Self, RedundancyError> {
        let copies = number(text).filter(|copies| (1..=MAX_COPIES).contains(copies));
        copies.map(Self::Copies).or_else(|| text.parse().ok().map(Self::Code)).ok_or(RedundancyError)
    }
}

/// All that the catalog says about redundancy. These are settings of buckets, so the change log and backups have them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Settings {
    /// `None` until an operator sets it. Each API server then makes the copies of its configuration.
    pub cluster: Option<Redundancy>,
    /// The buckets that have a setting of their own.
    pub buckets: BTreeMap<Bucket, Redundancy>,
    /// For a bucket, the others with copies that refer to its data.
    borrowers: BTreeMap<Bucket, BTreeSet<Bucket>>,
    pub(crate) protected: Protected,
}

impl Settings {
    /// The name of the setting of a bucket.
    pub const OF_BUCKET: &str = "redundancy";

    /// The name of the setting of the cluster. The bucket `objects` keeps it.
    pub const OF_CLUSTER: &str = "cluster-redundancy";

    /// Settings whose names begin like this name a bucket whose data this one refers to.
    pub const SHARED_PREFIX: &str = "redundancy-shared-";

    /// Whether a setting with this name is about redundancy.
    #[must_use]
    pub fn is_name(name: &str) -> bool {
        matches!(name, Self::OF_BUCKET | Self::OF_CLUSTER) || name.starts_with(Self::SHARED_PREFIX)
    }

    /// Takes note of a stored setting of a bucket, if it is about redundancy. An empty value removes a setting.
    pub fn note(&mut self, bucket: &Bucket, name: &str, value: &str) {
        match (name, value.parse().ok()) {
            (Self::OF_BUCKET, Some(redundancy)) => _ = self.buckets.insert(bucket.clone(), redundancy),
            (Self::OF_BUCKET, None) => _ = self.buckets.remove(bucket),
            (Self::OF_CLUSTER, redundancy) if *bucket == Bucket::objects() => self.cluster = redundancy,
            _ => {
                if name.starts_with(Self::SHARED_PREFIX)
                    && let Ok(lender) = value.parse()
                {
                    self.borrowers.entry(lender).or_default().insert(bucket.clone());
                }
            }
        }
    }

    /// The setting for the blob of a version with this path and these properties. `None` if it gets the `configured`
    /// copies of the API server.
    ///
    /// | blob | setting |
    /// |---|---|
    /// | an object | that of its bucket, or a stronger one that an undo window holds |
    /// | a part | the strongest of its bucket and those that refer to data of that one; of all, if it names no bucket |
    /// | a manifest | the same, as copies: each read begins with it |
    /// | the change log and other notes | the strongest of all, as copies, and at least the configured ones: a recovery relies on these before it knows a setting |
    #[must_use]
    pub fn for_blob(&self, path: &ObjectPath, properties: &Properties, configured: Copies) -> Option<Redundancy> {
        let setting = if self.is_uniform() {
            self.cluster
        } else if !path.bucket.is_hidden() {
            self.for_users([&path.bucket].into_iter(), configured)
        } else if let Some(bucket) = properties.get(FOR_BUCKET).and_then(|name| name.parse().ok()) {
            let users = [&bucket].into_iter().chain(self.borrowers.get(&bucket).into_iter().flatten());
            self.for_users(users, configured)
        } else if path.bucket.as_str() == NOTES {
            strongest(self.all(), configured)
        } else {
            strongest(self.all(), configured)
                .map(|form| self.protected_forms(configured).into_iter().fold(form, narrowed))
        }?;
        if path.bucket.as_str() == NOTES {
            return Some(Redundancy::Copies(setting.copies().max(configured.most())));
        }
        Some(if properties.get(Properties::PIECES).is_some() { Redundancy::Copies(setting.copies()) } else { setting })
    }

    /// Whether all buckets follow the setting of the cluster.
    fn is_uniform(&self) -> bool {
        self.buckets.is_empty() && self.protected.held.is_empty()
    }

    /// The setting for data that all these buckets use.
    fn for_users<'a>(&self, users: impl Iterator<Item = &'a Bucket> + Clone, configured: Copies) -> Option<Redundancy> {
        let present = users.clone().map(|bucket| self.of_bucket(bucket));
        let protected = users.flat_map(|bucket| self.of_windows(bucket));
        let form = strongest(present.chain(protected.clone()), configured)?;
        Some(protected.map(|setting| Wanted::by(setting, configured).form()).fold(form, narrowed))
    }

    /// The settings that the undo windows of all buckets with this name protect.
    fn of_windows(&self, bucket: &Bucket) -> impl Iterator<Item = Option<Redundancy>> + Clone {
        let live = self.protected.live.contains(bucket).then(|| self.of_bucket(bucket));
        let deleted = self.protected.deleted.contains(bucket).then_some(self.cluster);
        self.protected.held.get(bucket).into_iter().flatten().copied().chain(live).chain(deleted)
    }

    /// The forms that undo windows protect.
    pub(crate) fn protected_forms(&self, configured: Copies) -> BTreeSet<Redundancy> {
        let settings = self.protected.names().into_iter().flat_map(|bucket| self.of_windows(bucket));
        settings.map(|setting| Wanted::by(setting, configured).form()).collect()
    }

    /// The buckets whose undo windows give them another form than their setting.
    pub(crate) fn held_forms(&self, configured: Copies) -> BTreeMap<Bucket, Redundancy> {
        let mut forms = BTreeMap::new();
        for bucket in self.protected.held.keys() {
            let setting = self.for_users([bucket].into_iter(), configured);
            if setting != self.of_bucket(bucket) {
                forms.insert(bucket.clone(), Wanted::by(setting, configured).form());
            }
        }
        forms
    }

    /// Whether any bucket, live or deleted, has an undo window.
    #[doc(hidden)]
    #[must_use]
    pub fn has_undo_windows(&self) -> bool {
        self.protected != Protected::default()
    }

    /// What the operator has set for the objects of a bucket.
    pub(crate) fn of_bucket(&self, bucket: &Bucket) -> Option<Redundancy> {
        self.buckets.get(bucket).copied().or(self.cluster)
    }

    /// The copies of a small object under the weakest setting.
    #[must_use]
    pub fn fewest_copies(&self, configured: Copies) -> Copies {
        self.all()
            .map(|setting| Wanted::by(setting, configured).copies)
            .min_by_key(|copies| copies.most())
            .unwrap_or(configured)
    }

    /// The setting of the cluster, those of the buckets, and those that undo windows hold, each once.
    pub(crate) fn all(&self) -> impl Iterator<Item = Option<Redundancy>> + use<> {
        let held = self.protected.held.values().flatten().copied();
        self.buckets.values().copied().map(Some).chain([self.cluster]).chain(held).collect::<BTreeSet<_>>().into_iter()
    }

    /// Whether both give each blob the same form.
    pub(crate) fn mean_the_same(&self, other: &Self) -> bool {
        if self.is_uniform() && other.is_uniform() { self.cluster == other.cluster } else { self == other }
    }
}

/// The buckets with an undo window, by where their redundancy comes from. A name can be in several fields, because deleted
/// buckets may have had it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Protected {
    /// Live buckets that follow their present setting.
    pub(crate) live: BTreeSet<Bucket>,
    /// Deleted buckets that follow the store's setting.
    pub(crate) deleted: BTreeSet<Bucket>,
    /// Buckets that keep an earlier setting: a weaker one waits, or they were deleted with a setting of their own.
    pub(crate) held: BTreeMap<Bucket, BTreeSet<Option<Redundancy>>>,
}

impl Protected {
    pub(crate) fn names(&self) -> BTreeSet<&Bucket> {
        self.live.iter().chain(&self.deleted).chain(self.held.keys()).collect()
    }
}

/// A form with the parity of `strongest` that survives as many failed machines as `protected`.
///
/// More parity alone does not ensure that: on three machines, 3 copies survive two of them, and 6+3 only one. A form with no
/// less parity and no more data shards is at least as safe in any cluster.
fn narrowed(strongest: Redundancy, protected: Redundancy) -> Redundancy {
    if protected.survives() == 0 || strongest.needed() <= protected.needed() {
        return strongest;
    }
    Code::new(protected.needed(), strongest.survives()).map_or(Redundancy::Copies(strongest.copies()), Redundancy::Code)
}

/// Of settings that survive as many disks, the one on the fewest servers survives the most machines.
fn strongest(settings: impl Iterator<Item = Option<Redundancy>>, configured: Copies) -> Option<Redundancy> {
    settings.max_by_key(|setting| {
        let form = setting.unwrap_or(Redundancy::Copies(configured.most()));
        (form.survives(), Reverse(form.servers()), setting.is_some())
    })?
}

/// The property of a part that names the bucket that it was stored for.
const FOR_BUCKET: &str = "for-bucket";

impl Properties {
    /// The properties of a new part, which is to follow the redundancy of this bucket.
    #[must_use]
    pub fn of_part_for(bucket: &Bucket) -> Self {
        let mut properties = Self::default();
        let added = properties.change(FOR_BUCKET, Some(bucket.as_str()));
        assert!(added.is_ok(), "the name of a bucket is short and plain");
        properties
    }
}

/// The form that one blob should have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Wanted {
    /// The copies that it gets if it is not coded.
    pub(crate) copies: Copies,
    pub(crate) code: Option<Code>,
    /// Whether an operator has said so. If not, a coded blob stays as it is.
    pub(crate) is_set: bool,
}

impl Wanted {
    /// The form of a large blob. The configuration still says whether fewer servers mean fewer copies.
    pub(crate) fn by(setting: Option<Redundancy>, configured: Copies) -> Self {
        let copies = setting.map_or(configured, |setting| configured.with_number(setting.copies()));
        Self { copies, code: setting.and_then(Redundancy::code), is_set: setting.is_some() }
    }

    /// The form that it has if there are enough servers.
    pub(crate) fn form(self) -> Redundancy {
        self.code.map_or(Redundancy::Copies(self.copies.most()), Redundancy::Code)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bucket(name: &str) -> Bucket {
        name.parse().unwrap()
    }

    #[test]
    fn no_other_bucket_weakens_what_an_undo_window_protects() {
        let part = ObjectPath { bucket: bucket("lode.uploads"), key: "a".parse().unwrap() };
        for (held, of_lender, expected) in
            [("4+2", "1", "4+2"), ("3", "6+3", "4"), ("2+1", "4+2", "2+2"), ("1", "4+2", "4+2")]
        {
            let mut settings = Settings::default();
            settings.note(&Bucket::objects(), Settings::OF_CLUSTER, "1");
            settings.note(&bucket("inbox"), Settings::OF_BUCKET, of_lender);
            settings.note(&bucket("vault"), "redundancy-shared-1f", "inbox");
            settings.protected.held.insert(bucket("vault"), [held.parse().ok()].into());
            for properties in [Properties::of_part_for(&bucket("inbox")), Properties::default()] {
                assert_eq!(settings.for_blob(&part, &properties, Copies::default()), expected.parse().ok(), "{held}");
            }
        }
    }

    #[test]
    fn each_blob_is_as_safe_as_those_need_it_who_use_it() {
        let mut settings = Settings::default();
        let of = |settings: &Settings, name: &str, properties: &str| {
            let path = ObjectPath { bucket: bucket(name), key: "a".parse().unwrap() };
            settings.for_blob(&path, &properties.parse().unwrap(), Copies::default())
        };
        settings.note(&bucket("cache"), Settings::OF_BUCKET, "1");
        assert_eq!(of(&settings, "lode.uploads", "a=b"), None, "the configured copies are the strongest");
        settings.note(&Bucket::objects(), Settings::OF_CLUSTER, "2+1");
        assert_eq!(of(&settings, NOTES, "a=b"), Some(Redundancy::Copies(3)));
        settings.note(&bucket("vault"), Settings::OF_BUCKET, "3+3");
        settings.note(&bucket("vault"), "redundancy-shared-1f", "inbox");
        for (name, properties, expected) in [
            ("photos", "a=b", "2+1"),
            ("vault", "for-bucket=cache", "3+3"),
            ("vault", "pieces=1", "4"),
            ("inbox", "a=b", "2+1"),
            ("lode.uploads", "for-bucket=cache", "1"),
            ("lode.uploads", "for-bucket=photos", "2+1"),
            ("lode.uploads", "for-bucket=inbox", "3+3"),
            ("lode.uploads", "a=b", "3+3"),
            (NOTES, "a=b", "4"),
        ] {
            assert_eq!(of(&settings, name, properties), expected.parse().ok(), "{name} {properties}");
        }
        assert_eq!(settings.fewest_copies(Copies::Exactly(3)), Copies::Exactly(1));
    }
}
