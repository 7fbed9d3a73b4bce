//! The operations on its tables that each catalog implements for history.
//!
//! The *history* of a bucket is what its undo window retains: the events, and the kept versions. A version that is not kept is
//! *live*. It was *present* at a time if it was written by then, and was not kept then.

use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Bound;
use core::time::Duration;

use super::rows::{BucketId, Clocks, EventQuery, Kept, KeptQuery, Neighbours, Row, Usage};
use crate::base::time::WallTime;
use crate::catalog::changes::subject::Subject;
use crate::catalog::interface::{Answer, Request};
use crate::catalog::listing::Scan;
use crate::catalog::outbox::tables::Tables as OutboxTables;
use crate::catalog::record::VersionRecord;
use crate::catalog::settings::BucketSettings;
use crate::object::event::{Event, EventKind};
use crate::object::origin::OriginId;
use crate::object::{Bucket, Key, ObjectPath, Version};

/// The tables of a catalog in one transaction. Each method returns the errors of the database.
#[allow(async_fn_in_trait, reason = "the futures of the procedures are `Send` if those of their tables are")]
pub trait Tables: OutboxTables {
    /// Carries out an ordinary request, without marks and history: `Restore`, `NoteHolders`, `ChangeProperty`,
    /// `RestoreBucket`, `RestoreVersioning`, `SetRetention`, `SetBucketSetting`, `Adopt` or `SkipNumbers`.
    async fn ask(&mut self, request: &Request) -> Result<Answer, Self::Error>;

    /// Marks a subject for the change log.
    async fn mark(&mut self, subject: Subject) -> Result<(), Self::Error>;

    /// Whether the catalog is neither stale nor may lack objects.
    async fn is_whole(&mut self) -> Result<bool, Self::Error>;

    /// Keeps all other writers away from the buckets of this name and their histories, until the transaction ends.
    async fn hold(&mut self, _bucket: &Bucket) -> Result<(), Self::Error> {
        Ok(())
    }

    /// Keeps other writers away from these keys, which must be in order, and from the bucket's settings, until the transaction ends.
    /// If it may have waited for a writer, it returns the time afterwards.
    async fn hold_keys(&mut self, _bucket: &Bucket, _keys: &[Key]) -> Result<Option<WallTime>, Self::Error> {
        Ok(None)
    }

    async fn clocks(&mut self) -> Result<Clocks, Self::Error>;

    /// Raises [`Clocks::ran`] to this.
    async fn note_ran(&mut self, ran: Duration) -> Result<(), Self::Error>;

    /// A number above all before it. It begins at the microseconds since 1970, so that it is above those of a lost catalog.
    async fn next_sequence(&mut self) -> Result<u64, Self::Error>;

    /// A bucket that exists, without its size.
    async fn settings(&mut self, bucket: &Bucket) -> Result<Option<BucketSettings>, Self::Error>;

    /// The buckets that have the [setting](super::SETTING).
    async fn buckets_with_windows(&mut self) -> Result<Vec<Bucket>, Self::Error>;

    /// The stored settings of the deleted buckets that still have an undo window: those with this name, or all.
    async fn deleted_buckets(&mut self, only: Option<&Bucket>) -> Result<Vec<(BucketId, String)>, Self::Error>;

    /// Stores the settings of a deleted bucket as JSON, or removes them if there is no text.
    async fn set_deleted_bucket(&mut self, id: &BucketId, text: Option<&str>) -> Result<(), Self::Error>;

    /// The number and size of the kept objects, for each bucket that has any event or kept version. An implementation should not
    /// have to count rows for this.
    async fn usage(&mut self) -> Result<Vec<(BucketId, Usage)>, Self::Error>;

    /// One live version of a key, or all, lowest first.
    async fn live(&mut self, path: &ObjectPath, only: Option<Version>) -> Result<Vec<Row>, Self::Error>;

    /// The live version of a key that has this id from its origin.
    async fn number_of(&mut self, path: &ObjectPath, id: &OriginId) -> Result<Option<Version>, Self::Error>;

    async fn neighbours(&mut self, path: &ObjectPath, version: Version) -> Result<Neighbours, Self::Error>;

    /// Removes a live version, whatever lock it has. Its blob becomes garbage.
    async fn remove(&mut self, path: &ObjectPath, version: Version) -> Result<(), Self::Error>;

    /// Gives later versions of the key higher numbers than this, if its bucket exists.
    async fn use_number(&mut self, path: &ObjectPath, version: Version) -> Result<(), Self::Error>;

    /// Keeps a version whose blob is garbage or unknown, with its references to parts.
    async fn keep(&mut self, kept: &Kept) -> Result<(), Self::Error>;

    /// Forgets a kept version that was just read. Its blob becomes garbage, or else unknown.
    async fn release(&mut self, kept: &Kept, as_garbage: bool) -> Result<(), Self::Error>;

    async fn kept(&mut self, query: KeptQuery<'_>) -> Result<Vec<Kept>, Self::Error>;

    /// The highest number of a kept version.
    async fn highest_kept(&mut self, id: &BucketId) -> Result<Option<Version>, Self::Error>;

    /// For each key in the range, in order: the highest of its kept versions, or of its live ones, that was present at this
    /// time. It may be a tombstone. The [absences](Self::absences) count. A deleted bucket has no live ones.
    /// `of_kept` chooses the kept versions instead of the live ones.
    async fn present(
        &mut self,
        id: &BucketId,
        of_kept: bool,
        scan: &Scan,
        at: WallTime,
    ) -> Result<Vec<(Key, VersionRecord)>, Self::Error>;

    /// The highest live version of each of the first `most` keys, in order. A catalog may count keys without versions among these,
    /// if deleting a bucket counts them too.
    async fn current_of_first_keys(
        &mut self,
        id: &BucketId,
        most: usize,
    ) -> Result<Vec<(Key, VersionRecord)>, Self::Error> {
        let scan = Scan { from: Bound::Included(String::new()), until: None, most };
        let end_of_time = WallTime::from_millis(u64::MAX);
        self.present(id, false, &scan, end_of_time).await
    }

    /// Stores an event, with the present [`Clocks::ran`].
    async fn add_event(&mut self, id: &BucketId, event: &Event) -> Result<(), Self::Error>;

    async fn events(&mut self, id: &BucketId, query: &EventQuery) -> Result<Vec<Event>, Self::Error>;

    /// The time of the latest event of a key.
    async fn last_change(&mut self, id: &BucketId, key: &Key) -> Result<Option<WallTime>, Self::Error>;

    /// The events `Tagged`, `Untagged` and `Acl` of a key after this time, latest first.
    async fn amendments(&mut self, id: &BucketId, key: &Key, after: WallTime) -> Result<Vec<Event>, Self::Error>;

    /// `gone` and `time` of the events `Returned` of a version, in order. It was absent from the first, and back at the second.
    async fn absences(
        &mut self,
        id: &BucketId,
        key: &Key,
        version: Version,
    ) -> Result<Vec<(WallTime, WallTime)>, Self::Error>;

    /// The keys in the range that have events, in order, each with the time of its latest.
    async fn changed_keys(&mut self, id: &BucketId, scan: &Scan) -> Result<Vec<(Key, WallTime)>, Self::Error>;

    /// How many events of each kind the keys with this prefix have after one time and until another.
    async fn count_events(
        &mut self,
        id: &BucketId,
        prefix: &str,
        between: (WallTime, WallTime),
    ) -> Result<Vec<(EventKind, u64)>, Self::Error>;

    /// The lowest time until `until` of an event that was stored when servers had run for at least `ran`.
    async fn first_event(
        &mut self,
        id: &BucketId,
        until: WallTime,
        ran: Duration,
    ) -> Result<Option<WallTime>, Self::Error>;

    /// Drops up to `limit` events of keys with this prefix until this time, and returns how many.
    async fn drop_events(
        &mut self,
        id: &BucketId,
        prefix: &str,
        until: WallTime,
        limit: usize,
    ) -> Result<usize, Self::Error>;
}
