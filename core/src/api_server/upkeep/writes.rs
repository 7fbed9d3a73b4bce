//! What writes need from the upkeep: ids for their blobs, the [lease](crate::catalog::runs) of this run, and labels.

use alloc::vec::Vec;

use super::labelling::Labelling;
use super::labels::EndedWait;
use super::state::CatalogTrust;
use super::task::Task;
use super::{Tasks, Upkeep, UpkeepContext};
use crate::api_server::context::Context;
use crate::api_server::pending::TaskId;
use crate::base::address::ServerAddress;
use crate::base::id::{OperationId, RequestId};
use crate::base::time::Instant;
use crate::cluster::inventory::CommittedBlob;
use crate::object::{BlobId, CommitProof};

impl Context<'_> {
    /// Asks for the lease of this run, unless it has that. A write calls this before it registers.
    pub(in crate::api_server) fn take_lease(&mut self) {
        self.keep_up(|tasks, context| {
            tasks.run.will_write();
            tasks.call(CatalogTrust::Checked, context, |tasks, context| tasks.run.wake(context));
        });
    }

    /// The id of the next blob that this request sends. Without an upkeep there are no labels, so the id demands no proof.
    pub(in crate::api_server) fn begin_blob(&mut self, request: RequestId, proof: CommitProof) -> BlobId {
        match &mut self.upkeep {
            Some(upkeep) => upkeep.tasks.run.begin_blob(self.ids.incarnation(), request, proof),
            None => BlobId::of_upload(self.ids.fresh()),
        }
    }

    /// The catalog has refused this blob as too old.
    pub(in crate::api_server) fn blob_is_condemned(&mut self, blob: BlobId) {
        self.keep_up(|tasks, _| tasks.run.is_condemned(blob));
    }

    /// It is unknown whether this blob was committed. If it was, it gets its label later.
    pub(in crate::api_server) fn doubt(&mut self, blob: BlobId) {
        self.keep_up(|tasks, context| tasks.settling.doubt(context.now, blob));
    }

    /// Sends a label to these entries of the catalog, without waiting for them.
    pub(in crate::api_server) fn send_label(&mut self, label: CommittedBlob, holders: &[ServerAddress]) {
        self.keep_up(|tasks, context| tasks.labels.send(label, holders, context));
    }

    /// Sends a label. The request gets the outcome as a completion.
    pub(in crate::api_server) fn await_label(&mut self, request: RequestId, labelling: &Labelling) {
        assert!(self.upkeep.is_some(), "only a server with an upkeep waits for labels");
        let ticket = self.await_for(request);
        self.keep_up(|tasks, context| tasks.labels.send_and_wait(ticket, labelling, context));
    }

    fn keep_up(&mut self, what: impl FnOnce(&mut Tasks, &mut UpkeepContext<'_>)) {
        let Self { now, config, ids, membership, pending, effects, upkeep, .. } = self;
        if let Some(Upkeep { tasks, state }) = upkeep.as_deref_mut().map(|upkeep| &mut **upkeep) {
            what(tasks, &mut UpkeepContext { now: *now, config, ids, membership, pending, effects, state });
        }
    }
}

impl Upkeep {
    /// This request has dealt with its blob, if it had one.
    pub(in crate::api_server) fn write_ends(&mut self, request: RequestId) {
        self.tasks.run.request_ends(request);
    }

    /// The client of this request is gone. Nobody waits for its copies or its commit any more.
    pub(in crate::api_server) fn request_gone(&mut self, now: Instant, request: RequestId) {
        if let Some(blob) = self.tasks.run.request_ends(request) {
            self.tasks.settling.doubt(now, blob);
        }
    }

    /// Whether this request of this task must fail if a data server cannot store a label.
    pub(in crate::api_server) fn requires_labels(&self, task: TaskId, ask: OperationId) -> bool {
        task == Self::LABELS || self.tasks.repairs.requires_labels(ask)
    }

    pub(in crate::api_server) const fn has_ended_label_waits(&self) -> bool {
        !self.tasks.labels.ended.is_empty()
    }

    pub(in crate::api_server) fn take_ended_label_waits(&mut self) -> Vec<EndedWait> {
        core::mem::take(&mut self.tasks.labels.ended)
    }

    pub(in crate::api_server) const fn be_alone(&mut self) {
        self.tasks.run.is_alone = true;
    }

    /// Whether runs that have ended may still have to be settled, and that has not failed.
    pub(in crate::api_server) fn is_settling_runs(&self) -> bool {
        self.refusal().is_none() && (!self.tasks.run.has_read() || self.tasks.settling.is_settling_runs())
    }
}
