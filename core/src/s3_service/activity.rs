//! What the clients are doing: counts of the last minute, the latest failed and slow requests, and the running traces.
//!
//! The driver reports each finished request. Counting it is cheap. Only if [`Activity::count`] asks for it does the driver also build
//! a [`RequestRecord`]. Everything here has a fixed limit, whatever the clients do. Servers that share a catalog exchange their
//! activity through it: see the module `sharing`.

mod durations;
mod filter;
mod harmless;
mod record;
mod sharing;
mod tally;

use alloc::collections::{BTreeMap, VecDeque};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::net::IpAddr;
use core::time::Duration;

pub use self::durations::{DURATION_CLASSES, class_of_duration, microseconds_of_class};
pub use self::filter::{StatusFilter, TraceFilter};
pub use self::record::{DiskWait, RequestRecord, Waited};
pub(super) use self::sharing::Trace;
pub use self::sharing::{ServerReply, TraceLine};
use self::tally::Step;
pub use self::tally::{ActivityReport, ActivityRow, Counts};

/// The counts are kept in steps of this length.
const STEP: Duration = Duration::from_secs(5);

/// How many finished steps are kept. Together with the running one, they cover about a minute.
const STEPS: usize = 12;

/// A request that takes this long is remembered even if it succeeds.
const SLOW: Duration = Duration::from_secs(1);

/// How many requests of each [`Trouble`] are remembered.
const MAX_RECENT: usize = 50;

/// How many requests may wait for one trace. Further ones are counted as missed.
const MAX_QUEUED: usize = 2000;

/// How many traces a server serves, including those that run on other servers.
const MAX_WATCHES: usize = 16;

/// The facts about a finished request that cost nothing to find out.
#[derive(Debug, Clone, Copy)]
pub struct Finished<'a> {
    pub operation: &'a str,
    pub bucket: Option<&'a str>,
    /// The user, `root`, `anonymous`, or the ID of an access key that has no owner.
    pub user: &'a str,
    pub access_key: Option<&'a str>,
    pub address: IpAddr,
    /// 0 if the client got no response.
    pub status: u16,
    /// Whether the server has failed after it had sent a status of success.
    pub has_failed_late: bool,
    /// Such a request counts only if it fails. Otherwise the console and `lode top` would be the busiest clients of a quiet store.
    pub is_administration: bool,
    pub received_bytes: u64,
    pub sent_bytes: u64,
    pub took: Duration,
}

/// MinIO's name for an operation, which its metrics and traces show instead of Amazon's.
#[must_use]
pub fn minio_name(operation: &str) -> &str {
    match operation {
        "CreateBucket" => "PutBucket",
        "ListObjects" => "ListObjectsV1",
        "DeleteObjects" => "DeleteMultipleObjects",
        "PostObject" => "PostPolicyBucket",
        "CreateMultipartUpload" => "NewMultipartUpload",
        "UploadPart" => "PutObjectPart",
        "UploadPartCopy" => "CopyObjectPart",
        "ListParts" => "ListObjectParts",
        "GetBucketObjectLock" => "GetBucketObjectLockConfig",
        "PutBucketObjectLock" => "PutBucketObjectLockConfig",
        "GetBucketReplication" => "GetBucketReplicationConfig",
        "ListenBucketNotification" => "ListenNotification",
        same => same,
    }
}

/// Why a request is remembered. Each kind has its own list, so that a flood of one does not displace the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Trouble {
    ServerError,
    Refusal,
    NotFound,
    Slow,
}

impl Finished<'_> {
    const fn is_server_error(&self) -> bool {
        self.status >= 500 || self.has_failed_late
    }

    /// This includes a client that has gone away before its response.
    const fn is_client_error(&self) -> bool {
        !self.is_server_error() && (self.status >= 400 || self.status == 0)
    }

    const fn has_failed(&self) -> bool {
        self.is_server_error() || self.is_client_error()
    }

    fn trouble(&self) -> Option<Trouble> {
        if self.is_server_error() {
            Some(Trouble::ServerError)
        } else if self.status == 404 {
            Some(Trouble::NotFound)
        } else if self.is_client_error() {
            Some(Trouble::Refusal)
        } else {
            (self.took >= SLOW).then_some(Trouble::Slow)
        }
    }
}

/// The activity of one API server.
#[derive(Default)]
pub struct Activity {
    /// The name by which operators know this server.
    server_name: String,
    /// The other servers that run with the same catalog. `None` if no other server can use it.
    other_servers: Option<Vec<String>>,
    running_step: Step,
    /// Oldest first. They are shared, so that a report can add them up without holding the state's lock.
    finished_steps: VecDeque<Arc<Step>>,
    /// The counts of each operation in all finished steps since the start.
    totals: BTreeMap<String, Counts>,
    /// Oldest first.
    recent: BTreeMap<Trouble, VecDeque<Arc<RequestRecord>>>,
    watches: BTreeMap<u64, Watch>,
}

/// The requests that one trace wants to see, until it takes them.
struct Watch {
    filter: TraceFilter,
    /// Whether the trace runs on another server.
    is_remote: bool,
    queued: Vec<Arc<RequestRecord>>,
    missed: u64,
}

impl Activity {
    /// Sets the name by which operators know this server. `other_servers` is `None` if no other server can use the catalog.
    pub fn name_servers(&mut self, own: String, other_servers: Option<Vec<String>>) {
        self.server_name = own;
        self.other_servers = other_servers;
    }

    /// The name by which operators know this server.
    #[must_use]
    pub fn server_name(&self) -> &str {
        &self.server_name
    }

    /// Counts a request. Returns whether its record is wanted, which the driver then passes to [`keep`](Self::keep).
    #[must_use]
    pub fn count(&mut self, request: &Finished<'_>) -> bool {
        if request.is_administration && !request.has_failed() {
            return false;
        }
        self.running_step.count(request);
        let mut is_wanted = request.trouble().is_some();
        for watch in self.watches.values_mut().filter(|watch| watch.filter.selects(request)) {
            // A trace that has fallen behind must not even cause the work of building records.
            if watch.queued.len() < MAX_QUEUED {
                is_wanted = true;
            } else {
                watch.missed += 1;
            }
        }
        is_wanted
    }

    /// Remembers the record of a request that was [counted](Self::count), and queues it for the traces that want it.
    pub fn keep(&mut self, request: &Finished<'_>, mut record: RequestRecord) {
        record.server.clone_from(&self.server_name);
        let record = Arc::new(record.shortened());
        if let Some(trouble) = request.trouble() {
            let recent = self.recent.entry(trouble).or_default();
            if recent.len() == MAX_RECENT {
                recent.pop_front();
            }
            recent.push_back(Arc::clone(&record));
        }
        for watch in self.watches.values_mut() {
            if watch.queued.len() < MAX_QUEUED && watch.filter.selects(request) {
                watch.queued.push(Arc::clone(&record));
            }
        }
    }

    /// The counts of each operation since the server has started.
    #[must_use]
    pub fn totals(&self) -> BTreeMap<String, Counts> {
        let mut totals = self.totals.clone();
        self.running_step.add_operations_to(&mut totals);
        totals
    }

    fn end_step(&mut self) {
        let step = core::mem::take(&mut self.running_step);
        step.add_operations_to(&mut self.totals);
        if self.finished_steps.len() == STEPS {
            self.finished_steps.pop_front();
        }
        self.finished_steps.push_back(Arc::new(step));
    }

    /// Returns false if there are too many traces already.
    fn begin_watch(&mut self, id: u64, filter: TraceFilter, is_remote: bool) -> bool {
        let has_room = self.watches.len() < MAX_WATCHES;
        if has_room {
            self.watches.insert(id, Watch { filter, is_remote, queued: Vec::new(), missed: 0 });
        }
        has_room
    }
}

#[cfg(test)]
mod tests;
