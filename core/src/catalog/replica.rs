//! Replication rules. A *replica* is a bucket in another S3 store, the *target*, that receives the objects of one local bucket.
//!
//! [`Replica`] holds the settings of a rule, and [`ReplicaProgress`] holds its progress. They are separate
//! [records](super::admin_record), which are both named by the rule's [`TargetId`](super::target::TargetId).

mod progress;
pub(super) mod rule;
mod settings;

pub use self::progress::{ReplicaProgress, Scan};
pub use self::rule::{Replica, TargetOptions};
