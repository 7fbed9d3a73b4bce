//! What happens with the far store: an S3 store of another make. One of its buckets is imported, and another one is a replica of
//! our first bucket.

use serde::{Deserialize, Serialize};

use super::{Action, BucketChange, Plan, S3Action};

/// An action of the far store, or about it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum CopyAction {
    /// A client of the far store changes the bucket that is imported.
    WriteThere(FarWrite),
    /// A client of ours writes to the bucket that the import fills.
    WriteHere,
    /// So many requests to the far store go wrong for a while.
    Trouble { seconds: u8, percent: u8, how: Trouble },
    /// Runs an import, which may remove any number of versions. It is killed after so many steps, or by the next one.
    Import { killed_after: Option<u16> },
    /// Adds the replica; only the first of these in a plan counts. Without `has_bucket`, the server creates the bucket there.
    Replicate { has_bucket: bool, deletes: bool, removes_versions: bool, queue_limit: u16 },
}

/// What a client of the far store does with an object.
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

/// How a request to the far store goes wrong.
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
            Self::WriteThere(_) => f.write_str("changes, in the far store,"),
            Self::WriteHere => f.write_str("stores, beside the import,"),
            Self::Trouble { seconds, .. } => write!(f, "breaks the far store for {seconds} s, which has"),
            Self::Import { .. } => f.write_str("imports the bucket of"),
            Self::Replicate { .. } => f.write_str("replicates the bucket of"),
        }
    }
}
