//! The JSON in which [admin records](AdminRecord) are stored, and the error for a record that cannot be read.
//!
//! A record is a JSON object whose field `kind` says what it is. Its other fields are those of a struct:
//!
//! | name of the record | `kind` | struct |
//! |---|---|---|
//! | that of an identity | several | see `auth/identity/stored.rs` |
//! | `target ID` | `target` | [`StoredTarget`] |
//! | `target ID` | `replica` | [`StoredReplica`] |
//! | `progress ID` | `progress` | `StoredProgress` in `catalog/target/progress.rs` |
//! | `progress ID` | `standing` | `StoredReplicaProgress` in `catalog/replica/progress.rs` |
//! | `import bucket NAME` | `imported bucket` | `StoredImportedBucket` in `catalog/import_record.rs` |
//! | `import users` | `imported users` | [`StoredImportedUsers`] |
//!
//! An ID is `NAME:webhook`, `NAME:amqp` or `NAME:replica`. `standing` is the stored word for a replica's progress, and must not
//! change.

use alloc::string::{String, ToString as _};
use alloc::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::name::RecordName;
use super::value::{AdminRecord, EventTargetRecord, ImportRecord, ReplicationRecord};
use crate::auth::identity::Identity;
use crate::base::json::{self, FieldError};
use crate::catalog::import_record::{Creators, Digests, ImportedBucket, ImportedUsers};
use crate::catalog::replica::ReplicaProgress;
use crate::catalog::replica::rule::Replica;
use crate::catalog::target::{Progress, Target};

/// Says which record is not as Lode writes it, and which of its fields. It quotes no value, because records contain secrets.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot read the record {name:?}: {problem}")]
pub struct UnreadableRecord {
    name: String,
    problem: Problem,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
enum Problem {
    #[error("its name is invalid")]
    Name,
    #[error(transparent)]
    Field(FieldError),
}

impl UnreadableRecord {
    pub(crate) fn invalid_name(name: &str) -> Self {
        Self { name: name.into(), problem: Problem::Name }
    }

    fn invalid_value(name: &RecordName, error: FieldError) -> Self {
        Self { name: name.to_string(), problem: Problem::Field(error) }
    }
}

impl AdminRecord {
    /// Returns the stored form, which includes any secret.
    pub(crate) fn to_json(&self) -> Value {
        match self {
            Self::Identity(identity) => identity.to_json(),
            Self::EventTarget(EventTargetRecord::Settings(target)) => {
                json::to_value(&StoredTarget { settings: target.settings.clone() })
            }
            Self::EventTarget(EventTargetRecord::Progress(progress)) => progress.to_json(),
            Self::Replication(ReplicationRecord::Rule(rule)) => {
                json::to_value(&StoredReplica { settings: rule.settings.clone() })
            }
            Self::Replication(ReplicationRecord::Progress(progress)) => progress.to_json(),
            Self::Import(ImportRecord::Bucket(bucket)) => bucket.to_json(),
            Self::Import(ImportRecord::Users(users)) => json::to_value(&StoredImportedUsers {
                digests: users.digests.clone(),
                creators: users.creators.clone(),
            }),
        }
    }

    /// Reads the stored form of the record with this name. A record whose kind does not match its name is an error.
    pub(crate) fn from_json(name: &RecordName, value: &Value) -> Result<Self, UnreadableRecord> {
        read_record(name, value).map_err(|error| UnreadableRecord::invalid_value(name, error))
    }

    /// Like [`from_json`](Self::from_json), for JSON text.
    pub(crate) fn from_text(name: &RecordName, text: &str) -> Result<Self, UnreadableRecord> {
        let value = json::parse(text).map_err(|error| UnreadableRecord::invalid_value(name, error))?;
        Self::from_json(name, &value)
    }
}

fn read_record(name: &RecordName, value: &Value) -> Result<AdminRecord, FieldError> {
    if let RecordName::Identity(name) = name {
        return Identity::from_json(name, value).map(AdminRecord::Identity);
    }
    Ok(match (name, json::read_kind(value)?.as_str()) {
        (RecordName::Target(id), "target") => {
            let StoredTarget { settings } = json::read(value)?;
            let target = Target::new(id.name(), &settings).map_err(|_| FieldError::invalid("settings"))?;
            target.into()
        }
        (RecordName::Target(_), "replica") => {
            let StoredReplica { settings } = json::read(value)?;
            let rule = Replica::new(&settings).map_err(|_| FieldError::invalid("settings"))?;
            Arc::new(rule).into()
        }
        (RecordName::Progress(_), "progress") => Progress::from_json(value)?.into(),
        (RecordName::Progress(_), "standing") => ReplicaProgress::from_json(value)?.into(),
        (RecordName::ImportedBucket(_), "imported bucket") => ImportedBucket::from_json(value)?.into(),
        (RecordName::ImportedUsers, "imported users") => {
            let StoredImportedUsers { digests, creators } = json::read(value)?;
            AdminRecord::Import(ImportRecord::Users(Arc::new(ImportedUsers { digests, creators })))
        }
        _ => return Err(FieldError::invalid("kind")),
    })
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "kind", rename = "target")]
struct StoredTarget {
    /// The argument of [`Target::new`], unchanged.
    settings: Value,
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "kind", rename = "replica")]
struct StoredReplica {
    /// The argument of [`Replica::new`], unchanged.
    settings: Value,
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "kind", rename = "imported users")]
struct StoredImportedUsers {
    /// For each imported user, group, policy or service account, a digest of its value as the import has left it.
    digests: Digests,
    /// Since catalog schema 16. An account without an entry is never disabled for being absent at a source.
    #[serde(default, skip_serializing_if = "Creators::is_empty")]
    creators: Creators,
}
