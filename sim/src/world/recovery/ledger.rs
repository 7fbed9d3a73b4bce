//! All versions that were ever committed, and which of them clients were told are stored.
//!
//! It follows the catalog's transactions and the answers of the API servers. It knows nothing of labels.

use std::collections::BTreeMap;

use lode_core::api_server::messages::versions::{VersionOperation, VersionResponse};
use lode_core::api_server::messages::{ApiOperation, ApiResponse};
use lode_core::base::id::RequestId;
use lode_core::catalog::changes::Subject;
use lode_core::catalog::interface::{self, Answer, VersionAnswer, VersionRequest};
use lode_core::catalog::{State, VersionRecord, Written};
use lode_core::http::refusal::Refusal;
use lode_core::object::{BlobId, ObjectPath, Version};

use crate::base::node::Node;
use crate::world::World;

#[derive(Debug, Default)]
pub(in crate::world) struct Ledger {
    /// In the order of their commits.
    writes: BTreeMap<ObjectPath, Vec<Write>>,
    requests: BTreeMap<(Node, RequestId), Request>,
}

#[derive(Debug)]
pub(super) struct Write {
    pub(super) record: VersionRecord,
    /// The manifest that has taken the place of its blob, if that was shared.
    pub(super) manifest: Option<BlobId>,
    /// Manifests that a recovery has left out. A later one may find them.
    earlier_manifests: Vec<BlobId>,
    pub(super) is_acknowledged: bool,
    /// Whether the acknowledgement had a version id, which promises that earlier versions stay.
    pub(super) is_id_told: bool,
    /// Whether an S3 client got a success without a version id. The API server's acknowledgement can still become a 503 before that.
    pub(super) is_null_told: bool,
    /// The position of the write that has displaced it.
    pub(super) displaced_by: Option<usize>,
    /// Whether a recovery has left it out. Its label may have been on its way, so its outcome is still unknown.
    pub(super) is_undone: bool,
    /// Whether an undo has brought it back.
    pub(super) has_returned: bool,
}

#[derive(Debug)]
struct Request {
    path: ObjectPath,
    /// How many writes the key had when the request came.
    earlier_writes: usize,
    /// Whether the service of S3 writes the change log before it passes the answer on.
    is_logged_first: bool,
}

/// Whether two records are of the same version, at different times or in different catalogs.
pub(super) fn is_same(one: &VersionRecord, other: &VersionRecord) -> bool {
    (one.version, one.written) == (other.version, other.written)
}

impl Write {
    /// Whether this blob was committed as this version.
    pub(super) fn has_blob(&self, blob: BlobId) -> bool {
        self.record.blob == blob || self.manifest == Some(blob) || self.earlier_manifests.contains(&blob)
    }
}

impl Ledger {
    pub(super) fn of_key(&self, path: &ObjectPath) -> &[Write] {
        self.writes.get(path).map(Vec::as_slice).unwrap_or_default()
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &ObjectPath> {
        self.writes.keys()
    }

    /// The blobs of versions that were displaced by a write with an unknown outcome, and the shared blobs behind manifests.
    pub(super) fn possibly_needed(&self) -> impl Iterator<Item = (&ObjectPath, BlobId)> {
        self.writes.iter().flat_map(|(path, writes)| {
            let is_needed = |write: &&Write| write.displaced_by.is_some_and(|by| !writes[by].is_acknowledged);
            let displaced = writes.iter().filter(is_needed).map(|write| write.manifest.unwrap_or(write.record.blob));
            let is_shared =
                move |write: &&Write| write.manifest.is_some() && (write.displaced_by.is_none() || is_needed(write));
            let shared = writes.iter().filter(is_shared).map(|write| write.record.blob);
            displaced.chain(shared).map(move |blob| (path, blob))
        })
    }

    /// Whether this is the removal of a tombstone by a write. No client has asked for it, so it excuses nothing while it is not logged.
    pub(super) fn is_of_displaced_tombstone(&self, subject: &Subject) -> bool {
        let Subject::Removal { path, blob, .. } = subject else { return false };
        let write = self.of_key(path).iter().find(|write| write.record.blob == *blob);
        write.is_some_and(|write| write.record.state == State::Tombstone && write.displaced_by.is_some())
    }

    pub(super) fn acknowledge_with_id(&mut self, path: &ObjectPath, version: Version) {
        if let Some(write) = self.latest_with(path, version) {
            write.is_acknowledged = true;
            write.is_id_told = true;
        }
    }

    /// The servers go on with a catalog in which the key has these versions.
    pub(super) fn go_on_with(&mut self, path: &ObjectPath, recovered: &[VersionRecord]) {
        for write in self.writes.get_mut(path).into_iter().flatten() {
            if recovered.iter().any(|record| is_same(record, &write.record)) {
                write.displaced_by = None;
                write.is_undone = false;
            } else {
                write.is_undone = !write.is_acknowledged;
            }
        }
    }

    fn latest_with(&mut self, path: &ObjectPath, version: Version) -> Option<&mut Write> {
        self.writes.get_mut(path)?.iter_mut().rfind(|write| write.record.version == version)
    }
}

impl World<'_> {
    /// The S3 upload with this stamp in its metadata has succeeded without a version id.
    pub(crate) fn null_is_told(&mut self, path: &ObjectPath, stamp: &str) {
        let has_stamp = |write: &&mut Write| {
            write.record.stored().is_some_and(|stored| stored.metadata.iter().any(|entry| entry == ("stamp", stamp)))
        };
        if let Some(write) = self.recoveries.ledger.writes.get_mut(path).into_iter().flatten().find(has_stamp) {
            write.is_null_told = true;
        }
    }

    /// The catalog has committed a new version of this key.
    pub(crate) fn note_write(&mut self, path: &ObjectPath, written: &Written) {
        if written.written.is_none() || path.bucket.is_hidden() || !self.is_kept_up() {
            return;
        }
        let read =
            interface::Request::Version(VersionRequest::Read { path: path.clone(), version: Some(written.version) });
        let Some(Answer::Version(VersionAnswer::Found(Some(found)))) = self.look_into_catalog(&read) else { return };
        let writes = self.recoveries.ledger.writes.entry(path.clone()).or_default();
        let position = writes.len();
        for earlier in writes.iter_mut() {
            if written.garbage.iter().any(|garbage| earlier.has_blob(garbage.blob)) {
                earlier.displaced_by = Some(position);
            }
        }
        let record = found.record;
        writes.push(Write {
            record,
            manifest: None,
            earlier_manifests: Vec::new(),
            is_acknowledged: false,
            is_id_told: false,
            is_null_told: false,
            displaced_by: None,
            is_undone: false,
            has_returned: false,
        });
    }

    pub(crate) fn note_sharing(&mut self, path: &ObjectPath, version: Version, manifest: BlobId) {
        if let Some(write) = self.recoveries.ledger.latest_with(path, version) {
            write.earlier_manifests.extend(write.manifest.replace(manifest));
        }
    }

    /// An undo has brought this version back.
    pub(crate) fn note_return(&mut self, path: &ObjectPath, version: Version) {
        if let Some(write) = self.recoveries.ledger.latest_with(path, version) {
            write.displaced_by = None;
            write.has_returned = true;
        }
    }

    pub(crate) fn note_request(&mut self, node: Node, request: RequestId, operation: &ApiOperation) {
        let ledger = &mut self.recoveries.ledger;
        ledger.requests.remove(&(node, request));
        let ApiOperation::Version(operation) = operation else { return };
        let (path, is_logged_first) = if let VersionOperation::Put(new) = operation {
            (&new.path, false)
        } else if let VersionOperation::Delete { path, .. } = operation {
            (path, false)
        } else if let VersionOperation::MarkDeleted { path, .. } = operation {
            (path, path.bucket.as_str() == crate::world::s3::SOURCE)
        } else {
            return;
        };
        let earlier_writes = ledger.of_key(path).len();
        ledger.requests.insert((node, request), Request { path: path.clone(), earlier_writes, is_logged_first });
    }

    pub(crate) fn note_answer(&mut self, node: Node, request: RequestId, response: &ApiResponse) {
        let ledger = &mut self.recoveries.ledger;
        let Some(request) = ledger.requests.remove(&(node, request)) else { return };
        let Some(writes) = ledger.writes.get_mut(&request.path) else { return };
        let (earlier, later) = writes.split_at_mut(request.earlier_writes);
        if let ApiResponse::Version(VersionResponse::Written { version, .. } | VersionResponse::Deleted { version }) =
            response
        {
            let own = later.iter_mut().find(|write| write.record.version == *version);
            if let Some(own) = own.filter(|_| !request.is_logged_first) {
                own.is_acknowledged = true;
            }
        } else if let (ApiResponse::Refused(Refusal::NotFound), Some(last), []) = (response, earlier.last_mut(), later)
        {
            // S3 reports this as a successful deletion.
            last.is_acknowledged |= last.record.state == State::Tombstone && !last.is_undone;
        }
        self.sample_lost_catalog("a catalog that is lost at the answer to a write");
    }
}
