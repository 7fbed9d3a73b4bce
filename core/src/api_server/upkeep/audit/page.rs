//! Counts the copies of the blobs of one page.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::census::{Census, Sighting};
use crate::address::ServerAddress;
use crate::api_server::redundancy::usual_copies;
use crate::api_server::upkeep::Task;
use crate::api_server::upkeep::context::UpkeepContext;
use crate::api_server::upkeep::need::CopyCounts;
use crate::api_server::upkeep::repairs::{RepairJob, committed, size_of};
use crate::catalog::{BlobId, CatalogRequest, HeldBlob, ObjectPath, tombstones};
use crate::id::OperationId;
use crate::placement::domains::Domains;
use crate::transfer::TransferFailure;

/// How many servers are asked in parallel.
const MOST_ASKED: usize = 50;

/// The blobs of the page, and the questions to data servers about them.
#[derive(Debug, Clone)]
pub(super) struct Page {
    blobs: Vec<Counted>,
    asked: BTreeMap<OperationId, Question>,
    /// Servers that hold blobs of the page according to the catalog and were not asked yet, with the indexes of these
    /// blobs.
    holders: BTreeMap<ServerAddress, Vec<usize>>,
    /// Servers to ask for the blobs that were found on none of their listed holders. `None` until it is known which
    /// blobs these are.
    others: Option<Vec<ServerAddress>>,
    without_copy: Vec<usize>,
    /// Servers that have confirmed a copy.
    confirming: BTreeSet<ServerAddress>,
    /// Members that are listed as holders, but are sick or have not answered.
    unheard: BTreeSet<ServerAddress>,
}

#[derive(Debug, Clone)]
struct Counted {
    held: HeldBlob,
    copies: CopyCounts,
    /// The servers that have confirmed a copy.
    on: Vec<ServerAddress>,
    /// How many of the servers whose copies count would accept this blob if they did not have it.
    taking: usize,
    /// Whether the catalog lists a server that does not have the blob.
    is_noted_wrongly: bool,
    /// Whether the catalog lists a server that was forgotten.
    is_noted_on_lost: bool,
}

#[derive(Debug, Clone)]
struct Question {
    server: ServerAddress,
    /// Indexes of blobs of the page.
    blobs: Vec<usize>,
}

impl Page {
    /// Determines which servers to ask.
    pub(super) fn of(page: Vec<HeldBlob>, context: &mut UpkeepContext<'_>) -> Self {
        let mut holders: BTreeMap<ServerAddress, Vec<usize>> = BTreeMap::new();
        let (mut blobs, mut unheard) = (Vec::with_capacity(page.len()), BTreeSet::new());
        for (number, held) in page.into_iter().enumerate() {
            let retired = held.retired.iter().filter(|server| context.live(server).is_some()).count();
            let mut copies = CopyCounts { retired, ..CopyCounts::default() };
            let mut is_noted_on_lost = false;
            for holder in &held.holders {
                if context.is_asked(holder) {
                    match holders.get_mut(holder) {
                        Some(blobs) => blobs.push(number),
                        None => _ = holders.insert(holder.clone(), alloc::vec![number]),
                    }
                    continue;
                }
                copies.awaited += usize::from(context.awaits(holder));
                if context.is_lost(holder) {
                    is_noted_on_lost = true;
                } else if context.membership.member(holder).is_some() {
                    unheard.insert(holder.clone());
                } else if context.state.absent_holders.len() < context.config.max_members {
                    context.state.absent_holders.insert(holder.clone());
                }
            }
            blobs.push(Counted { held, copies, on: Vec::new(), taking: 0, is_noted_wrongly: false, is_noted_on_lost });
        }
        let (asked, confirming) = (BTreeMap::new(), BTreeSet::new());
        Self { blobs, asked, holders, others: None, without_copy: Vec::new(), confirming, unheard }
    }

    fn ask_server(&mut self, server: ServerAddress, blobs: Vec<usize>, context: &mut UpkeepContext<'_>) {
        let asked = blobs.iter().filter_map(|number| self.blobs.get(*number));
        let ask =
            context.ask_held(Task::Audit, server.clone(), asked.map(|blob| committed(&blob.held.record)).collect());
        self.asked.insert(ask, Question { server, blobs });
    }

    /// A data server has reported which of the blobs it holds, or has failed to answer.
    pub(super) fn answered(
        &mut self,
        ask: OperationId,
        outcome: Result<Vec<BlobId>, TransferFailure>,
        context: &mut UpkeepContext<'_>,
    ) {
        let Some(Question { server, blobs }) = self.asked.remove(&ask) else { return };
        let is_noted = self.others.is_none();
        let Ok(held) = outcome else {
            if is_noted && context.awaits(&server) {
                blobs.into_iter().for_each(|number| self.count_one(number, |blob| blob.copies.awaited += 1));
                self.unheard.insert(server);
            }
            return;
        };
        let held: BTreeSet<BlobId> = held.into_iter().collect();
        let counts = context.live(&server).is_some_and(|member| !member.is_draining());
        let free_bytes = free_bytes(&server, context);
        let mut found = Vec::new();
        for number in blobs {
            self.count_one(number, |blob| {
                if !held.contains(&blob.held.record.blob) {
                    blob.is_noted_wrongly |= is_noted;
                    return;
                }
                blob.copies.held += 1;
                blob.on.push(server.clone());
                blob.copies.counting += usize::from(counts);
                blob.taking += usize::from(counts && free_bytes.is_some_and(|free| blob.size_bytes() <= free));
                found.push(blob.held.record.blob);
            });
        }
        if !found.is_empty() {
            self.confirming.insert(server.clone());
        }
        if !is_noted && !found.is_empty() {
            context.write_for_audit(CatalogRequest::Settle { blobs: found, held_on: Some(server) });
        }
    }

    fn count_one(&mut self, number: usize, count: impl FnOnce(&mut Counted)) {
        if let Some(blob) = self.blobs.get_mut(number) {
            count(blob);
        }
    }

    /// Asks more servers, up to the limit for parallel questions. First come the listed holders. Then, if some blobs
    /// were found on none of them, come all other servers. Returns whether all have answered.
    pub(super) fn all_have_answered(&mut self, context: &mut UpkeepContext<'_>) -> bool {
        while self.asked.len() < MOST_ASKED
            && let Some((server, blobs)) = self.holders.pop_first()
        {
            self.ask_server(server, blobs, context);
        }
        if self.others.is_none() && self.asked.is_empty() {
            self.others = Some(self.who_else_may_hold_them(context));
        }
        while self.asked.len() < MOST_ASKED
            && let Some(server) = self.others.as_mut().and_then(Vec::pop)
        {
            let was_asked = context.is_asked(&server);
            let is_noted =
                |number: &usize| self.blobs.get(*number).is_some_and(|blob| blob.held.holders.contains(&server));
            let has_said_no = |number: &usize| was_asked && is_noted(number);
            let blobs: Vec<_> = self.without_copy.iter().copied().filter(|number| !has_said_no(number)).collect();
            if !blobs.is_empty() {
                self.ask_server(server, blobs, context);
            }
        }
        self.asked.is_empty()
    }

    /// Returns no server if each blob was found on one of its listed holders.
    fn who_else_may_hold_them(&mut self, context: &UpkeepContext<'_>) -> Vec<ServerAddress> {
        let has_none = |(_, blob): &(usize, &Counted)| blob.copies.held + blob.copies.retired == 0;
        self.without_copy = self.blobs.iter().enumerate().filter(has_none).map(|(number, _)| number).collect();
        if self.without_copy.is_empty() {
            return Vec::new();
        }
        // A server that was given up because it is sick may have the last copy.
        let may_answer = |server: &&ServerAddress| context.is_asked(server) || context.state.sick.has_given_up(server);
        context.membership.members().map(|(server, _)| server).filter(may_answer).cloned().collect()
    }

    /// Whether all holders have answered, apart from those that were given up.
    pub(super) fn is_conclusive(&self) -> bool {
        self.blobs.iter().all(|blob| blob.copies.awaited == 0)
    }

    /// The keys whose tombstones may expire.
    pub(super) fn tombstones(&self) -> Vec<ObjectPath> {
        let all = self.blobs.iter().map(|blob| &blob.held);
        all.filter(|held| tombstones::may_expire(held)).map(|held| held.path.clone()).collect()
    }

    /// Tells a count which servers have confirmed copies, and which have not answered.
    pub(super) fn note_servers(&self, census: &mut Census, context: &UpkeepContext<'_>) {
        self.confirming.iter().for_each(|server| census.note_holder(context.membership.position(server)));
        census.unheard.extend(self.unheard.iter().cloned());
    }

    /// Returns what was seen of each blob, and the blobs to repair.
    pub(super) fn count(&self, context: &UpkeepContext<'_>) -> (Vec<(BlobId, Sighting)>, Vec<RepairJob>) {
        let (copies, membership) = (context.config.copies, context.membership);
        let usual = usual_copies(context.config, membership, &context.state.absent_holders);
        let (mut sightings, mut jobs, mut on) = (Vec::with_capacity(self.blobs.len()), Vec::new(), Vec::new());
        // The free space of each server that accepts blobs. It is computed only if some blob has fewer copies than
        // usual.
        let mut free: Option<Vec<u64>> = None;
        for blob in &self.blobs {
            let Counted { copies: counts, taking, .. } = *blob;
            let wanted = if counts.counting >= copies.most() {
                copies.most()
            } else {
                let free = free.get_or_insert_with(|| all_free_bytes(context));
                let takers = free.len() - free.partition_point(|free| *free < blob.size_bytes());
                copies.among(counts.counting + takers.saturating_sub(taking))
            };
            on.clear();
            on.extend(blob.on.iter().map(|server| membership.position(server)));
            let (awaits_others, spread) = (counts.awaited > 0, Domains::at_least(&on));
            // Copies are missing even if no server is left to take them.
            let seen = Sighting { copies: counts.held, wanted: wanted.max(usual), awaits_others, spread };
            sightings.push((blob.held.record.blob, seen));
            // If no copy was found, all servers have been asked. All that is left to fix is the list of holders in the
            // catalog.
            let is_settled = counts.held + counts.retired == 0 || counts.are_settled(wanted, copies.most());
            let is_noted_wrongly = blob.is_noted_wrongly || (blob.is_noted_on_lost && counts.held > 0);
            let is_too_close = || {
                let takes = |server: &ServerAddress| context.takes(server, blob.size_bytes());
                counts.counting >= wanted && membership.sampler().has_better_place(&on, takes)
            };
            if !is_settled || is_noted_wrongly || is_too_close() {
                jobs.push(RepairJob::of(&blob.held, counts.held));
            }
        }
        (sightings, jobs)
    }
}

impl Counted {
    fn size_bytes(&self) -> u64 {
        size_of(&self.held)
    }
}

/// The free space on this server, if it accepts blobs.
fn free_bytes(server: &ServerAddress, context: &UpkeepContext<'_>) -> Option<u64> {
    let member = context.live(server).filter(|member| member.accepts_writes() && context.is_asked(server))?;
    member.details().map(|details| details.space.free_bytes)
}

/// The free space of all servers that accept blobs, in ascending order.
fn all_free_bytes(context: &UpkeepContext<'_>) -> Vec<u64> {
    let mut free: Vec<u64> = context.servers().filter_map(|(server, _)| free_bytes(server, context)).collect();
    free.sort_unstable();
    free
}
