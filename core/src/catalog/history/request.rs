//! Requests about history, and their answers. [`query::history`](crate::catalog::query::history) pairs them.
//!
//! The *history* of a bucket is what its undo window retains: the events, and the kept versions. A version that is not kept is
//! *live*. A *view* shows a bucket as it was at some time.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use super::rows::{BucketId, EventQuery, Kept, KeptPosition, Keys, Neighbours, Usage};
use super::window::setting::Window;
use crate::base::time::WallTime;
use crate::catalog::record::VersionRecord;
use crate::catalog::redundancy_change::Change;
use crate::catalog::settings::{BucketSettings, SettingName, SettingValue};
use crate::object::event::{Cause, Event};
use crate::object::origin::Origin;
use crate::object::{BlobId, Bucket, Key, ObjectPath, Version, VersionLabel};
use crate::redundancy::erasure::Redundancy;

#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(clippy::large_enum_variant, reason = "each request is boxed whole")]
pub enum HistoryRequest {
    /// Lists all histories, ordered by their ids.
    Describe,
    /// Sets the length of a window, at most [`MAX_WINDOW`](super::MAX_WINDOW); zero turns it off. A shorter one waits until the
    /// present one has passed, and any other length cancels that. Nothing from the network may ask for `at_once`.
    SetWindow {
        bucket: Bucket,
        length: Duration,
        /// Whether a shorter length takes effect without that wait.
        at_once: bool,
    },
    /// Gives this length to the windows of all deleted buckets with this name. It shortens none, and is refused if all are longer.
    ExtendDeleted {
        bucket: Bucket,
        length: Duration,
    },
    /// Changes a setting of redundancy. Buckets with a window keep a stronger one until the window has passed.
    SetRedundancy(SetRedundancy),
    /// Brings a deleted bucket back, empty, with its settings. Those in `instead` get another value, or none.
    Revive {
        id: BucketId,
        instead: Vec<(SettingName, Option<SettingValue>)>,
    },
    /// Reads events of a bucket, latest first.
    Events {
        id: BucketId,
        query: EventQuery,
    },
    /// Counts the events under a prefix in `columns` consecutive periods of the length `step`, which begin at `after`.
    Timeline {
        id: BucketId,
        prefix: String,
        after: WallTime,
        step: Duration,
        columns: u32,
    },
    Undo(Undo),
    /// Lists the versions that a bucket had at some time.
    Contents(ContentsQuery),
    /// Raises the total time that servers have run to this value, but by at most `MAX_TICK`. Answered by `Ran`, with the new
    /// total. A window must pass in this time too, so that no jump of a clock ends it early.
    Tick {
        ran: Duration,
    },
    /// Drops some of what the window has passed.
    Expire {
        id: BucketId,
    },
    /// Drops some of the versions that have left keys with this prefix until then, and their events. Nothing from the network
    /// may ask for this.
    Purge {
        id: BucketId,
        prefix: String,
        until: WallTime,
    },
    /// Reads what the change log says about a version that is or was kept.
    Locate {
        id: BucketId,
        key: Key,
        label: VersionLabel,
    },
    /// Reads the label of a key's oldest live version, for the change log. The bucket needs no window.
    Oldest(ObjectPath),
    /// Reads the settings of a deleted bucket.
    DeletedBucket(BucketId),
    /// Finds the kept versions that have these blobs.
    FindKept(Vec<BlobId>),
    /// Lists a page of a bucket's kept versions, in the order in which they have left it.
    ListKept {
        id: BucketId,
        after: Option<KeptPosition>,
        limit: usize,
    },
    /// Finds the kept versions with this number, without the index of blobs.
    KeptAs {
        path: ObjectPath,
        version: Version,
    },
    /// Puts back what a recovery has found. It can be repeated.
    Recover(Vec<Recovered>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HistoryAnswer {
    Done,
    Refused(Refused),
    /// With the time of the catalog.
    Histories(WallTime, Vec<History>),
    Events(Vec<Event>),
    Timeline(Vec<Column>),
    Undone(UndoPage),
    /// `None` if the bucket has no view at that time.
    Contents(Option<ContentsPage>),
    Ran(Duration),
    /// What was dropped, and whether there may be more.
    Dropped(Usage, bool),
    Whereabouts(Option<Box<Whereabouts>>),
    Label(Option<VersionLabel>),
    Kept(Vec<Kept>),
    Settings(Option<Box<BucketSettings>>),
}

/// A change of the redundancy in a store with undo windows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SetRedundancy {
    pub change: Change,
    /// The names of the buckets with windows. They come from one snapshot: a transaction that listed live and deleted buckets
    /// one after the other could miss one that is being restored.
    pub(super) names: BTreeSet<Bucket>,
    /// The setting that the affected buckets get.
    pub(super) target: Option<Redundancy>,
    /// The settings that are no stronger than `target`. That depends on the machines, which the catalog does not know.
    pub(super) replaceable: BTreeSet<Option<Redundancy>>,
    /// Whether a weaker setting takes effect at once, without waiting for any window.
    pub(super) is_forced: bool,
}

/// Why a request about history has changed nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refused {
    NoSuchBucket,
    NoWindow,
    /// The history begins only at this time.
    TooEarly(WallTime),
    /// Another bucket has the name of the deleted one.
    NameIsTaken,
    /// The catalog is that of another program, and keeps no history.
    Unsupported,
}

/// The history of one bucket, which may be deleted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct History {
    pub id: BucketId,
    /// Both are `None` if the window has ended, and its last rows are being dropped.
    pub window: Option<Window>,
    pub settings: Option<BucketSettings>,
    pub kept: Usage,
    /// The time of the latest event. It is in the future if the clock was set back.
    pub latest: Option<WallTime>,
}

/// The events in one step of time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Column {
    pub writes: u64,
    pub deletions: u64,
}

/// Plans an undo for a page of keys, or carries it out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Undo {
    pub id: BucketId,
    pub keys: Keys,
    /// The time whose state the keys get back.
    pub to: WallTime,
    /// Only what this [user or key](Cause::is_by) has done.
    pub by: Option<String>,
    /// The `next` of the previous page.
    pub after: Option<Key>,
    /// How many keys with events it looks at.
    pub limit: usize,
    /// Who carries it out, and the [sequence](UndoPage::sequence) of the plan's first page. `None` only plans.
    pub apply: Option<(Arc<Cause>, u64)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UndoPage {
    /// Without the keys that are as they were.
    pub keys: Vec<KeyUndo>,
    /// `after` for the next page. `None` at the end.
    pub next: Option<Key>,
    /// The sequence number of the latest event when this page was made. An undo that is carried out with it leaves later changes
    /// alone.
    pub sequence: u64,
}

/// What an undo does to one key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyUndo {
    pub key: Key,
    pub action: Action,
    /// The versions that return under their own ids, without delete markers.
    pub returned: Usage,
    /// Whether the ACL of something that returns lets anybody read it.
    pub becomes_public: bool,
}

/// What becomes of the current object. The catalog does all but `Copy` and `Mark`, which need a new blob.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// It stays. Only older versions, tags or ACLs return.
    Amend,
    /// The object of that time, of this length, is the current one again.
    Restore(u64),
    /// The key had no object then. The current object is removed, and becomes a kept version.
    Delete,
    /// Later versions stay. So the caller writes the live version `from` anew, if `current` still is the current one.
    Copy { from: Box<VersionRecord>, current: Box<VersionRecord> },
    /// The caller writes a delete marker, on the same condition.
    Mark { current: Box<VersionRecord> },
    /// It stays, because somebody has changed it since the plan, or after the one whose changes are undone.
    Overtaken,
    /// It stays, because a locked version or one with the same id is in the way.
    Blocked,
    /// It stays, because what it was then is purged.
    Purged,
    /// It stays, because a recovery has lost who changed it at this time.
    Anonymous(WallTime),
}

/// Where a version is that has been kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Whereabouts {
    pub record: VersionRecord,
    /// Whether it is a delete marker with the ID `null`.
    pub is_null_marker: bool,
    pub marker_origin: Option<Origin>,
    /// Since when it is kept. `None` if it is live.
    pub gone: Option<WallTime>,
    /// From when until when it was kept before.
    pub absences: Vec<(WallTime, WallTime)>,
    pub neighbours: Neighbours,
}

/// Something that a recovery has found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Recovered {
    /// A kept version, and whether the change log lacks it.
    Kept(Kept, bool),
    /// If the catalog keeps this blob, it forgets it, so that it can be restored.
    Returned(BlobId),
    /// If the catalog keeps this blob, it is garbage.
    Dropped(BlobId),
    /// An event, which is added with a new sequence unless the catalog already has it.
    Event(BucketId, Event),
    /// The settings of a deleted bucket, or that it needs none any more.
    Deleted(BucketId, Option<BucketSettings>),
}

/// Asks for one page of the keys that a bucket had at the time `at`, with their versions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContentsQuery {
    pub id: BucketId,
    pub keys: Keys,
    pub at: WallTime,
    pub after: Option<Key>,
    /// A page has at most twice as many keys: this many with live versions, and this many with kept ones.
    pub limit: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContentsPage {
    pub keys: Vec<PastKey>,
    /// `after` for the next page. `None` at the end.
    pub next: Option<Key>,
}

/// What a key had at that time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PastKey {
    pub key: Key,
    /// Oldest first, without delete markers, and with the tags of that time. There is at least one.
    pub versions: Vec<VersionRecord>,
    /// Whether a delete marker was above them.
    pub is_deleted: bool,
}
