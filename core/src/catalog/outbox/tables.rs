//! The operations on its tables that each catalog implements for the outbox.

use alloc::string::String;
use alloc::vec::Vec;

use super::held::{HeldEvent, HeldQuery, Hold};
use super::queue::{Backlog, Entry, Listener};
use super::replicas::Sight;
use crate::base::time::WallTime;
use crate::object::Bucket;

/// The tables `outbox` and `listeners` in one transaction. Each method returns the errors of the database.
#[allow(async_fn_in_trait, reason = "the futures of the procedures are `Send` if those of their tables are")]
pub trait Tables {
    type Error;

    async fn enqueue(&mut self, queue: &str, entry: Entry) -> Result<(), Self::Error>;

    /// The first entries from this sequence on.
    async fn queued(&mut self, queue: &str, from: u64, limit: usize) -> Result<Vec<Entry>, Self::Error>;

    /// Reads in one snapshot the catalog's state, and a replica's progress, which is the admin record with the name `record`. For
    /// each of the replica's `queues`, it also finds an entry whose text begins with `digest`, the hash of an object key.
    async fn sight(&mut self, record: &str, queues: &[String; 3], digest: &str) -> Result<Sight, Self::Error>;

    /// The sequences and times of the first entries that are not among the last `keep`.
    async fn excess(&mut self, queue: &str, keep: u64, limit: usize) -> Result<Vec<(u64, WallTime)>, Self::Error>;

    /// Removes the entries in these ranges of sequences. Both ends are included.
    async fn dequeue(&mut self, queue: &str, ranges: &[(u64, u64)]) -> Result<(), Self::Error>;

    /// Reads events from a queue of held events: those that a target has refused, and the later ones of their object keys.
    async fn held(&mut self, queue: &str, query: HeldQuery<'_>) -> Result<Vec<HeldEvent>, Self::Error>;

    /// Gives entries of either queue these holds, and puts them in the queue `held`. Skips those that no longer exist.
    async fn set_holds(&mut self, new: &str, held: &str, holds: &[Hold]) -> Result<(), Self::Error>;

    /// Makes others who lock this queue wait until the transaction ends. A catalog with a single writer has nothing to do.
    async fn lock_queue(&mut self, _queue: &str) -> Result<(), Self::Error> {
        Ok(())
    }

    /// The name and the backlog of each queue that is not empty, in any order.
    async fn backlogs(&mut self) -> Result<Vec<(String, Backlog)>, Self::Error>;

    /// The rows of this bucket and those for all buckets, or else all rows. In any order.
    async fn listeners(&mut self, bucket: Option<&Bucket>) -> Result<Vec<Listener>, Self::Error>;

    /// Replaces the rows of a listener, and tells whether it had any.
    async fn set_listener(&mut self, queue: &str, buckets: &[&str], until: WallTime) -> Result<bool, Self::Error>;
}
