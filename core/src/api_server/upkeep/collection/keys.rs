//! Finds out which keys garbage blobs belonged to. The catalog does not keep that, but each copy and shard does.
//!
//! The holders of a blob are asked in turn, until one describes it. Each data server has one request in progress at a time.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::api_server::pending::TaskId;
use crate::api_server::upkeep::context::UpkeepContext;
use crate::base::address::ServerAddress;
use crate::base::id::OperationId;
use crate::base::time::WallTime;
use crate::catalog::Garbage;
use crate::cluster::inventory::{FullPage, InventoryQuery};
use crate::object::{BlobId, Described, ObjectPath, VersionLabel};
use crate::redundancy::erasure::Holder;

pub(super) const TASK: TaskId = TaskId("garbage collection");

/// Blobs whose ids are at most so far apart share a request. The server then reads those between them, too.
const MAX_ID_DISTANCE: u128 = 4;

#[derive(Debug, Clone, Default)]
pub(super) struct KeySearch {
    /// The holders that are left to ask about each blob.
    untried: BTreeMap<BlobId, Vec<Holder>>,
    /// What each server is being asked or will be asked, by the ids under which it stores the blobs.
    queues: BTreeMap<ServerAddress, BTreeSet<BlobId>>,
    requests: BTreeMap<OperationId, Request>,
    failed: BTreeSet<ServerAddress>,
    pub(super) keys: BTreeMap<BlobId, ObjectPath>,
    pub(super) labels: BTreeMap<BlobId, VersionLabel>,
    /// The blobs that are tombstones, and when they were written.
    pub(super) tombstones: BTreeMap<BlobId, WallTime>,
    /// The holders that have no intact copy or shard of a blob.
    pub(super) empty_holders: BTreeMap<BlobId, Vec<ServerAddress>>,
}

#[derive(Debug, Clone)]
struct Request {
    server: ServerAddress,
    blobs: Vec<BlobId>,
}

impl KeySearch {
    pub(super) fn begin(garbage: &[Garbage], context: &mut UpkeepContext<'_>) -> Self {
        let mut search = Self::default();
        for Garbage { blob, holders } in garbage {
            let holders = holders.iter().map(Holder::from_entry).filter(|holder| context.is_asked(&holder.server));
            search.untried.insert(*blob, holders.collect());
            search.queue_for_next_holder(*blob);
        }
        search.ask_idle_servers(context);
        search
    }

    pub(super) fn is_over(&self) -> bool {
        self.requests.is_empty()
    }

    /// `page` is `None` if the server has failed.
    pub(super) fn answered(&mut self, ask: OperationId, page: Option<FullPage>, context: &mut UpkeepContext<'_>) {
        let Some(Request { server, mut blobs }) = self.requests.remove(&ask) else { return };
        if let Some(page) = page {
            let described = page.blobs.into_iter().map(|entry| (entry.blob, entry));
            let mut described: BTreeMap<_, _> = described.collect();
            for stored in blobs {
                let (blob, shard) = stored.split_shard();
                if let Some(entry) = described.remove(&stored) {
                    if entry.description.what == Described::Tombstone {
                        self.tombstones.insert(blob, entry.label.map_or(entry.stored, |label| label.written));
                    }
                    self.labels.extend(entry.label.map(|label| (blob, label)));
                    self.keys.insert(blob, entry.description.path);
                } else {
                    self.empty_holders.entry(blob).or_default().push(Holder { server: server.clone(), shard }.entry());
                    self.queue_for_next_holder(blob);
                }
            }
        } else {
            blobs.extend(self.queues.remove(&server).unwrap_or_default());
            self.failed.insert(server);
            for stored in blobs {
                self.queue_for_next_holder(stored.split_shard().0);
            }
        }
        self.ask_idle_servers(context);
    }

    fn queue_for_next_holder(&mut self, blob: BlobId) {
        let Some(holders) = self.untried.get_mut(&blob) else { return };
        holders.retain(|holder| !self.failed.contains(&holder.server));
        if let Some(holder) = holders.pop() {
            let stored = holder.stored_id(blob);
            self.queues.entry(holder.server).or_default().insert(stored);
        }
    }

    fn ask_idle_servers(&mut self, context: &mut UpkeepContext<'_>) {
        let number = |blob: BlobId| u128::from_be_bytes(blob.to_bytes());
        for (server, queue) in &mut self.queues {
            if self.requests.values().any(|request| request.server == *server) {
                continue;
            }
            let Some(first) = queue.pop_first() else { continue };
            let mut blobs = alloc::vec![first];
            let mut last = number(first);
            let end = number(first).saturating_add(context.state.config.page as u128);
            while let Some(next) = queue.first().copied().map(number)
                && next - last <= MAX_ID_DISTANCE
                && next < end
            {
                blobs.extend(queue.pop_first());
                last = next;
            }
            let limit = usize::try_from(last - number(first)).unwrap_or_default() + 1;
            let ask = context.describe(TASK, server.clone(), InventoryQuery { after: first.before(), limit });
            self.requests.insert(ask, Request { server: server.clone(), blobs });
        }
    }
}
