//! *Admin records*: what administrators configure for the whole store, and how far the work that they have ordered has come.
//!
//! The records are about four subjects: [identities](crate::auth::identity), [event targets](super::target),
//! [replication](super::replica) and [imports](super::import_record). They share one type because they are all handled alike. The
//! catalog replaces one whole record at a time, the [change log](super::changes) has a copy of each, and a recovery restores it.
//!
//! [`RecordName`] is the key of a record, and [`AdminRecord`] is its value. The file `admin_record/stored.rs` defines the stored
//! JSON.

#[cfg(test)]
mod format_tests;
mod name;
#[cfg(test)]
mod settings_tests;
mod stored;
pub(super) mod value;

pub use self::name::RecordName;
pub use self::stored::UnreadableRecord;
pub use self::value::{AdminRecord, EventTargetRecord, ImportRecord, ReplicationRecord};
