//! Answers locate queries. The data server looks on its disk for each query instead of keeping a list in memory. So ten
//! million files need no memory, and no time at startup.
//!
//! | state     | query                  | looked up: held | looked up: not held                       | disk failed |
//! |-----------|------------------------|-----------------|-------------------------------------------|-------------|
//! | (unknown) | → looking, **look up** | -               | -                                         | -           |
//! | looking   | (another query)        | **answer yes**  | **answer no** if the asker understands it | no answer   |
//!
//! A damaged blob is reported as not held: there are other copies, and the API server that asks makes a new one from
//! them. An object that was stored without a catalog has no other copy. If such an object is damaged, the data server
//! does not answer, so that nobody concludes that the object never existed.

use alloc::collections::VecDeque;

use super::damaged::Damaged;
use super::messages::{BlobInfo, DataEffect, DiskFailure};
use crate::base::address::ServerAddress;
use crate::base::id::{Incarnation, OperationId, OperationIds};
use crate::base::machine::Effects;
use crate::cluster::bus::{BusCommand, BusMessage};
use crate::cluster::cluster_key::ClusterGuard;
use crate::cluster::wire::seal::Sealed;
use crate::cluster::wire::{Answerer, Held, ReceivedQuery};
use crate::object::BlobId;

/// The locate queries that are being looked up. This type can be used on its own.
#[derive(Debug, Clone)]
pub struct Holdings {
    answerer: Answerer,
    guard: Option<ClusterGuard>,
    max_lookups: usize,
    /// Ordered by id, since new ids are always greater. Disks complete the lookups in nearly this order.
    looking: VecDeque<(OperationId, ReceivedQuery)>,
}

/// What was done with a message from the exchange of queries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Query {
    LookingUp,
    /// The message is not a query, or has no address for the answer. It was dropped.
    Malformed,
    /// Too many queries are being looked up already. The query was dropped; the sender will ask this server directly.
    TooMany,
}

impl Holdings {
    /// Starts with no queries. `address` is given as the sender of answers.
    #[must_use]
    pub fn new(address: &ServerAddress, incarnation: Incarnation, max_lookups: usize) -> Self {
        let answerer = Answerer::new(address, incarnation);
        Self { answerer, guard: None, max_lookups, looking: VecDeque::new() }
    }

    /// Seals the answers with the cluster key from now on.
    pub fn set_guard(&mut self, guard: ClusterGuard) {
        self.guard = Some(guard);
    }

    /// Handles a message from the exchange of queries.
    pub fn asked(&mut self, message: &BusMessage, ids: &mut OperationIds, effects: &mut Effects<DataEffect>) -> Query {
        let Ok(query) = ReceivedQuery::parse(message) else {
            return Query::Malformed;
        };
        if self.looking.len() >= self.max_lookups {
            return Query::TooMany;
        }
        let lookup = ids.fresh();
        effects.push(DataEffect::LookUp { lookup, name: query.name.clone() });
        self.looking.push_back((lookup, query));
        Query::LookingUp
    }

    /// Handles the result of a lookup on the disk.
    pub fn looked_up(
        &mut self,
        lookup: OperationId,
        outcome: Result<Option<BlobInfo>, DiskFailure>,
        damaged: &mut Damaged,
        effects: &mut Effects<DataEffect>,
    ) {
        let found = self.looking.binary_search_by_key(&lookup, |(id, _)| *id);
        let Some((_, query)) = found.ok().and_then(|at| self.looking.remove(at)) else {
            return;
        };
        let blob = BlobId::of_name(&query.name);
        let held = match outcome {
            Ok(_) if blob.is_some_and(|blob| damaged.holds(blob)) => Held::No,
            Ok(Some(BlobInfo { size_bytes, checksum })) => {
                Held::Yes { size_bytes: Some(size_bytes), checksum: Some(checksum) }
            }
            Ok(None) => Held::No,
            Err(failure) => match (failure, blob) {
                (DiskFailure::Corrupt { .. }, Some(blob)) => {
                    damaged.found(blob);
                    Held::No
                }
                // We do not know whether the object is held, so we send no answer.
                (DiskFailure::Corrupt { .. }, None)
                | (DiskFailure::Full | DiskFailure::Write { .. } | DiskFailure::Read { .. }, _) => return,
            },
        };
        let mut answer = query.answer(&self.answerer, &held);
        if let (Some(guard), Some(BusCommand::Answer { message, .. })) = (&self.guard, &mut answer) {
            guard.seal(Sealed::Answer, message);
        }
        effects.extend(answer.map(DataEffect::Bus));
    }

    /// How many queries are being looked up.
    #[must_use]
    pub fn len(&self) -> usize {
        self.looking.len()
    }

    /// Whether no query is being looked up.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.looking.is_empty()
    }
}
