//! The value of an admin record, for each of the four subjects.

use alloc::sync::Arc;

use crate::auth::identity::Identity;
use crate::base::time::WallTime;
use crate::catalog::import_record::{ImportedBucket, ImportedUsers};
use crate::catalog::replica::ReplicaProgress;
use crate::catalog::replica::rule::Replica;
use crate::catalog::target::{Progress, Target};

/// The value of a record. `Debug` prints no secrets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AdminRecord {
    /// A user, a service account, a group, a policy, or the secret that signs session tokens.
    Identity(Identity),
    EventTarget(EventTargetRecord),
    Replication(ReplicationRecord),
    Import(ImportRecord),
}

/// One of the two records of an event target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EventTargetRecord {
    Settings(Arc<Target>),
    Progress(Progress),
}

/// One of the two records of a replication rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReplicationRecord {
    Rule(Arc<Replica>),
    Progress(Arc<ReplicaProgress>),
}

/// What an import has left behind, so that a repeated import can recognize local changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ImportRecord {
    Bucket(Arc<ImportedBucket>),
    Users(Arc<ImportedUsers>),
}

impl AdminRecord {
    /// Whether the record contains a secret, so that the change log must encrypt it.
    pub(crate) const fn has_secret(&self) -> bool {
        match self {
            Self::Identity(identity) => identity.has_secret(),
            Self::EventTarget(EventTargetRecord::Settings(_)) | Self::Replication(ReplicationRecord::Rule(_)) => true,
            // These digests cover secret keys, and would help to guess a weak one.
            Self::Import(ImportRecord::Users(_)) => true,
            Self::EventTarget(EventTargetRecord::Progress(_))
            | Self::Replication(ReplicationRecord::Progress(_))
            | Self::Import(ImportRecord::Bucket(_)) => false,
        }
    }

    /// Sets the time of the last change, if this kind of record has one.
    pub(crate) fn updated_at(self, now: WallTime) -> Self {
        if let Self::Identity(identity) = self { Self::Identity(identity.updated_at(now)) } else { self }
    }

    pub(crate) const fn as_identity(&self) -> Option<&Identity> {
        if let Self::Identity(identity) = self { Some(identity) } else { None }
    }

    pub(crate) fn into_identity(self) -> Option<Identity> {
        if let Self::Identity(identity) = self { Some(identity) } else { None }
    }

    #[must_use]
    pub const fn as_event_progress(&self) -> Option<Progress> {
        if let Self::EventTarget(EventTargetRecord::Progress(progress)) = self { Some(*progress) } else { None }
    }

    pub(crate) const fn as_imported_bucket(&self) -> Option<&Arc<ImportedBucket>> {
        if let Self::Import(ImportRecord::Bucket(bucket)) = self { Some(bucket) } else { None }
    }
}

impl From<Identity> for AdminRecord {
    fn from(identity: Identity) -> Self {
        Self::Identity(identity)
    }
}

impl From<Target> for AdminRecord {
    fn from(target: Target) -> Self {
        Self::EventTarget(EventTargetRecord::Settings(Arc::new(target)))
    }
}

impl From<Progress> for AdminRecord {
    fn from(progress: Progress) -> Self {
        Self::EventTarget(EventTargetRecord::Progress(progress))
    }
}

impl From<Arc<Replica>> for AdminRecord {
    fn from(rule: Arc<Replica>) -> Self {
        Self::Replication(ReplicationRecord::Rule(rule))
    }
}

impl From<ReplicaProgress> for AdminRecord {
    fn from(progress: ReplicaProgress) -> Self {
        Self::Replication(ReplicationRecord::Progress(Arc::new(progress)))
    }
}

impl From<ImportedBucket> for AdminRecord {
    fn from(bucket: ImportedBucket) -> Self {
        Self::Import(ImportRecord::Bucket(Arc::new(bucket)))
    }
}
