//! What happens with the remote store: an S3 store of another make. One of its buckets is imported, and another one is a replica of
//! our first bucket.

use serde::{Deserialize, Serialize};

use super::{Action, BucketChange, Plan, S3Action};

/// An action of the remote store, or about it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum CopyAction {
    /// A client of the remote store changes the bucket that is imported.
    WriteThere(FarWrite),
    /// A client of ours writes to the bucket that the import fills.
    WriteHere,
    /// So many requests to the remote store go wrong for a while.
    Trouble { seconds: u8, percent: u8, how: Trouble },
    /// Runs an import, which may remove any number of versions. It is killed after so many steps, or by the next one.
    Import { killed_after: Option<u16> },
    /// Adds the replica; only the first of these in a plan counts. Without `has_bucket`, the server creates the bucket there.
    Replicate { has_bucket: bool, deletes: bool, removes_versions: bool, queue_limit: u16 },
    /// The remote store behaves like this during the whole run, whatever the time of this action.
    Quirk(Quirk),
}

/// A lasting difference between a real S3 store and the plain one. `tests/team/mock_stores.py` has the sources.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Quirk {
    /// The imported keys contain a percent sign. Listings encode the keys, but not the marker of the next page.
    RawMarkers,
    /// A listing of versions begins at its key marker, instead of after it.
    RepeatsKeyMarker,
    /// Each page lists its delete markers first.
    MarkersFirst,
    /// Buckets keep generations, which are listed oldest first. Delete markers are never shown.
    Generations,
    /// There is no versioning, but writes return a version ID.
    NoVersions,
    /// A request for a part or for the attributes gets the whole object.
    IgnoresPartNumbers,
    /// All parts but the last must have the same size. Our clients then upload parts that do not.
    EqualParts,
    /// The imported objects are gzip-encoded, and are decompressed unless the request accepts gzip.
    Decompresses,
    EncryptsEverything,
    /// The header for SSE-S3 is refused or ignored. The operator may have allowed plain copies.
    NoEncryption {
        refuses: bool,
        is_allowed: bool,
    },
    /// The header for tags is refused or ignored. Tags cannot be set or read later.
    NoTags {
        refuses: bool,
    },
    /// A setting that is not set is a 404 without a body.
    EmptyNotFound,
    DeniesHeadBucket,
    /// A quarter of the versions is always refused, and another quarter once.
    RefusesVersions,
}

impl Quirk {
    /// Amazon S3, Ceph RGW, Garage, Cloudflare R2, Backblaze B2 and Google Cloud Storage.
    pub(crate) fn of_providers(allows_unencrypted: bool) -> [Vec<Self>; 6] {
        let ignores_encryption = Self::NoEncryption { refuses: false, is_allowed: allows_unencrypted };
        let refuses_encryption = Self::NoEncryption { refuses: true, is_allowed: allows_unencrypted };
        let ignores_tags = Self::NoTags { refuses: false };
        let refuses_tags = Self::NoTags { refuses: true };
        [
            vec![Self::EncryptsEverything],
            vec![Self::RawMarkers, Self::RepeatsKeyMarker, Self::IgnoresPartNumbers, ignores_encryption],
            vec![Self::NoVersions, Self::EmptyNotFound, ignores_tags, ignores_encryption],
            vec![Self::NoVersions, Self::EqualParts, Self::Decompresses, refuses_tags, refuses_encryption],
            vec![Self::MarkersFirst, Self::DeniesHeadBucket, refuses_tags],
            vec![Self::Generations, Self::Decompresses, ignores_tags, ignores_encryption],
        ]
    }
}

/// What a client of the remote store does with an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum FarWrite {
    Put,
    Upload,
    Delete,
    RemoveVersion,
    Tag,
    KeepVersions,
    SuspendVersions,
}

/// How a request to the remote store goes wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Trouble {
    /// There is no answer.
    Down,
    Fails,
    SlowDown,
    /// The request is carried out, but its answer is lost.
    LosesAnswers,
    /// The status is 200, and the document is an error.
    ErrorInBody,
    ShortBody,
    /// A bit of an object flips on its way.
    CorruptBody,
    /// A page of a listing is empty and truncated.
    EmptyPage,
    /// A listing of the bucket that is imported is empty and complete.
    EmptyListing,
    /// The answer is `NoSuchBucket`.
    Vanishes,
}

impl Trouble {
    pub(crate) const ALL: [Self; 10] = [
        Self::Down,
        Self::Fails,
        Self::SlowDown,
        Self::LosesAnswers,
        Self::ErrorInBody,
        Self::ShortBody,
        Self::CorruptBody,
        Self::EmptyPage,
        Self::EmptyListing,
        Self::Vanishes,
    ];
}

impl From<CopyAction> for S3Action {
    fn from(action: CopyAction) -> Self {
        Self::Configure(BucketChange::Copies(action))
    }
}

impl From<FarWrite> for S3Action {
    fn from(write: FarWrite) -> Self {
        CopyAction::WriteThere(write).into()
    }
}

impl Plan {
    pub(crate) fn replica(&self) -> Option<CopyAction> {
        self.copy_actions().find(|action| matches!(action, CopyAction::Replicate { .. }))
    }

    pub(crate) fn quirks(&self) -> impl Iterator<Item = Quirk> {
        self.copy_actions().filter_map(|action| if let CopyAction::Quirk(quirk) = action { Some(quirk) } else { None })
    }

    pub(crate) fn copy_actions(&self) -> impl Iterator<Item = CopyAction> {
        self.operations.iter().filter_map(|operation| {
            let Action::S3(S3Action::Configure(BucketChange::Copies(action))) = operation.action else { return None };
            Some(action)
        })
    }
}

/// What happens to the object with the number that follows.
impl std::fmt::Display for CopyAction {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::WriteThere(_) => f.write_str("changes, in the remote store,"),
            Self::WriteHere => f.write_str("stores, beside the import,"),
            Self::Trouble { seconds, .. } => write!(f, "breaks the remote store for {seconds} s, which has"),
            Self::Quirk(quirk) => write!(f, "meets the quirk {quirk:?} in the remote store, which has"),
            Self::Import { .. } => f.write_str("imports the bucket of"),
            Self::Replicate { .. } => f.write_str("replicates the bucket of"),
        }
    }
}
