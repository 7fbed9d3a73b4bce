//! What writes tell the upkeep, so that a recovery knows what has become of their blobs. See [`crate::catalog::runs`].

use super::settling::Settling;
use super::state::CatalogTrust;
use super::task::Task;
use super::{DeferredAnswer, Tasks, Upkeep, UpkeepContext};
use crate::api_server::context::Context;
use crate::api_server::pending::Owner;
use crate::base::address::ServerAddress;
use crate::base::id::RequestId;
use crate::base::time::Instant;
use crate::catalog::rebuild::LATE;
use crate::cluster::inventory::CommittedBlob;
use crate::object::BlobId;

impl Context<'_> {
    /// Asks for the lease of this run, unless it has that. A write calls this before it registers.
    pub(in crate::api_server) fn take_lease(&mut self) {
        self.keep_up(|tasks, context| {
            tasks.run.will_write();
            tasks.call(CatalogTrust::Checked, context, |tasks, context| tasks.run.wake(context));
        });
    }

    /// The id of the next blob that this request sends.
    pub(in crate::api_server) fn begin_blob(&mut self, request: RequestId) -> BlobId {
        match &mut self.upkeep {
            Some(upkeep) => upkeep.tasks.run.begin_blob(self.ids.incarnation(), request),
            None => BlobId::of_upload(self.ids.fresh()),
        }
    }

    /// The catalog has refused this blob as too old.
    pub(in crate::api_server) fn blob_is_condemned(&mut self, blob: BlobId) {
        self.keep_up(|tasks, _| tasks.run.is_condemned(blob));
    }

    /// A data server may keep this blob without a label. The catalog is asked whether it is a version.
    pub(in crate::api_server) fn doubt(&mut self, blob: BlobId) {
        self.keep_up(|tasks, context| tasks.settling.doubt(context.now, blob));
    }

    /// A data server may keep this version without a label. If it is replaced within [`LATE`], a recovery could take it for the
    /// later one.
    pub(in crate::api_server) fn doubt_later(&mut self, blob: BlobId) {
        self.keep_up(|tasks, context| tasks.settling.doubt(context.now + LATE, blob));
    }

    /// Removes a copy or a shard of a write that has failed, and doubts the blob if that fails, too.
    pub(in crate::api_server) fn discard(&mut self, blob: BlobId, entry: &ServerAddress) {
        let removal = self.ids.fresh();
        self.keep_up(|tasks, context| {
            context.pending.waits(removal, Owner::Upkeep(Settling::ID));
            tasks.settling.await_removal(removal, blob);
        });
        self.remove_as(removal, blob, entry);
    }

    /// Ends a request, and sends its answer when these holders have the label, or at `until`.
    pub(in crate::api_server) fn respond_when_labelled(
        &mut self,
        (request, answer): (RequestId, DeferredAnswer),
        (label, holders): (CommittedBlob, &[ServerAddress]),
        until: Instant,
    ) {
        if self.upkeep.is_none() {
            return self.respond(request, answer.response);
        }
        self.ends(request);
        self.keep_up(|tasks, context| {
            tasks.labels.deferred_answers.hold((request, answer), (label, holders), until, context)
        });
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
        self.tasks.labels.deferred_answers.forget(request);
        if let Some(blob) = self.tasks.run.request_ends(request) {
            self.tasks.settling.doubt(now, blob);
        }
    }

    /// How many answers wait for labels.
    pub(in crate::api_server) fn deferred_answers(&self) -> usize {
        self.tasks.labels.deferred_answers.len()
    }

    pub(in crate::api_server) const fn be_alone(&mut self) {
        self.tasks.run.is_alone = true;
    }

    /// Whether runs that have ended may still have to be settled, and that has not failed.
    pub(in crate::api_server) fn is_settling_runs(&self) -> bool {
        self.refusal().is_none() && (!self.tasks.run.has_read() || self.tasks.settling.is_settling_runs())
    }
}
