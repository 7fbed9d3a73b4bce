//! The names of admin records, and their stored text.

use core::fmt;

use crate::auth::identity::Name;
use crate::catalog::target::TargetId;
use crate::object::Bucket;

/// The name under which an [`AdminRecord`](super::AdminRecord) is stored. `Display` writes the stored text.
///
/// Event targets and replication rules use the same two variants, because the [`TargetId`] says which of the two it names.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecordName {
    /// A user, a service account, a group, a policy, or the secret that signs session tokens.
    Identity(Name),
    /// The settings of an event target or a replication rule.
    Target(TargetId),
    /// The progress of an event target or a replication rule.
    Progress(TargetId),
    /// What imports remember about this local bucket, in order to recognize local changes.
    ImportedBucket(Bucket),
    /// The same for all imported users, service accounts, groups and policies, in one record.
    ImportedUsers,
}

impl RecordName {
    /// The event target or replication rule that the record is about.
    #[must_use]
    pub const fn as_target(&self) -> Option<&TargetId> {
        if let Self::Target(id) | Self::Progress(id) = self { Some(id) } else { None }
    }

    /// Reads what `Display` writes.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        match text.split_once(' ') {
            Some(("target", id)) => TargetId::read(id).map(Self::Target),
            Some(("progress", id)) => TargetId::read(id).map(Self::Progress),
            Some(("import", "users")) => Some(Self::ImportedUsers),
            Some(("import", rest)) => rest.strip_prefix("bucket ")?.parse().ok().map(Self::ImportedBucket),
            _ => Name::read(text).map(Self::Identity),
        }
    }
}

impl From<Name> for RecordName {
    fn from(name: Name) -> Self {
        Self::Identity(name)
    }
}

impl fmt::Display for RecordName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Identity(name) => write!(f, "{name}"),
            Self::Target(id) => write!(f, "target {id}"),
            Self::Progress(id) => write!(f, "progress {id}"),
            Self::ImportedBucket(bucket) => write!(f, "import bucket {bucket}"),
            Self::ImportedUsers => f.write_str("import users"),
        }
    }
}
