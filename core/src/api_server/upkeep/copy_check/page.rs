//! Asks the data servers for the copies and shards of the blobs of one page.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::census::Census;
use super::verdict::{Answers, Verdict, Verdicts};
use crate::api_server::pending::TaskId;
use crate::api_server::upkeep::context::UpkeepContext;
use crate::api_server::upkeep::job::size_of;
use crate::api_server::upkeep::repair::wanted_for;
use crate::base::address::ServerAddress;
use crate::base::id::OperationId;
use crate::catalog::interface::{BlobRequest, Request};
use crate::catalog::{HeldBlob, tombstones};
use crate::cluster::inventory::{CommittedBlob, MAX_BLOBS_AT_A_TIME};
use crate::http::transfer::TransferFailure;
use crate::object::{BlobId, ObjectPath};
use crate::redundancy::erasure::{Code, Holder, Shard, is_readable};

pub(super) const TASK: TaskId = TaskId("copy check");

/// How many questions are asked in parallel.
const MOST_ASKED: usize = 50;

/// The index of a blob of the page, with one of its shards or `None` for a copy.
type Fragment = (usize, Option<Shard>);

/// The blobs of the page, and the questions to data servers about them.
#[derive(Debug, Clone)]
pub(super) struct Page {
    blobs: Vec<Answers>,
    asked: BTreeMap<OperationId, (ServerAddress, Vec<Fragment>)>,
    /// What servers are asked next.
    to_ask: BTreeMap<ServerAddress, Vec<Fragment>>,
    /// Servers to ask for the blobs that cannot be read from their listed holders. `None` until it is known which
    /// blobs these are.
    others: Option<Vec<ServerAddress>>,
    /// All that may exist of these blobs.
    sought: Vec<Fragment>,
    /// Servers that have confirmed a copy or a shard.
    confirming: BTreeSet<ServerAddress>,
    /// Members that are listed as holders, but are sick or have not answered.
    unheard: BTreeSet<ServerAddress>,
    listed_again_from: Option<BlobId>,
}

impl Page {
    /// Determines which servers to ask.
    pub(super) fn plan(page: Vec<HeldBlob>, context: &mut UpkeepContext<'_>) -> Self {
        let mut to_ask: BTreeMap<ServerAddress, Vec<Fragment>> = BTreeMap::new();
        let (mut blobs, mut unheard) = (Vec::with_capacity(page.len()), BTreeSet::new());
        for (number, held) in page.into_iter().enumerate() {
            let (mut awaited, mut is_noted_on_lost) = (Vec::new(), false);
            for Holder { server, shard } in held.holders.iter().map(Holder::from_entry) {
                if context.is_asked(&server) {
                    to_ask.entry(server).or_default().push((number, shard));
                    continue;
                }
                if context.awaits(&server) {
                    awaited.push(Holder { server: server.clone(), shard });
                }
                if context.is_lost(&server) {
                    is_noted_on_lost = true;
                } else if context.membership.member(&server).is_some() {
                    unheard.insert(server);
                } else if context.state.absent_holders.len() < context.config.max_members {
                    context.state.absent_holders.insert(server);
                }
            }
            blobs.push(Answers { held, confirmed: Vec::new(), awaited, is_noted_wrongly: false, is_noted_on_lost });
        }
        let (asked, confirming) = (BTreeMap::new(), BTreeSet::new());
        Self { blobs, asked, to_ask, others: None, sought: Vec::new(), confirming, unheard, listed_again_from: None }
    }

    /// A data server has reported which of the blobs it holds, or has failed to answer.
    pub(super) fn answered(
        &mut self,
        ask: OperationId,
        outcome: Result<Vec<BlobId>, TransferFailure>,
        context: &mut UpkeepContext<'_>,
    ) {
        let Some((server, fragments)) = self.asked.remove(&ask) else { return };
        let is_noted = self.others.is_none();
        let holders = fragments.into_iter().map(|(number, shard)| (number, Holder { server: server.clone(), shard }));
        let Ok(held) = outcome else {
            if is_noted && context.awaits(&server) {
                holders.for_each(|(number, holder)| self.blobs[number].awaited.push(holder));
                self.unheard.insert(server);
            }
            return;
        };
        let held: BTreeSet<BlobId> = held.into_iter().collect();
        let mut found: BTreeMap<ServerAddress, Vec<BlobId>> = BTreeMap::new();
        for (number, holder) in holders {
            let answers = &mut self.blobs[number];
            let blob = answers.held.record.blob;
            if !held.contains(&holder.stored_id(blob)) {
                answers.is_noted_wrongly |= is_noted;
            } else if !answers.confirmed.contains(&holder) {
                if !is_noted {
                    found.entry(holder.entry()).or_default().push(blob);
                }
                answers.confirmed.push(holder);
            }
        }
        if !held.is_empty() {
            self.confirming.insert(server);
        }
        for (entry, blobs) in found {
            context.write_for_check(TASK, Request::Blob(BlobRequest::Settle { blobs, held_on: Some(entry) }));
        }
    }

    /// Asks more servers, up to the limit for parallel questions. First come the listed holders. Then, if some blobs
    /// cannot be read from them, come all servers. Returns whether all have answered.
    pub(super) fn all_have_answered(&mut self, context: &mut UpkeepContext<'_>) -> bool {
        if self.others.is_none() && self.asked.is_empty() && self.to_ask.is_empty() {
            self.others = Some(self.who_else_may_hold_them(context));
        }
        while self.asked.len() < MOST_ASKED
            && let Some((server, mut fragments)) = self.to_ask.pop_first().or_else(|| self.next_other(context))
        {
            if fragments.len() > MAX_BLOBS_AT_A_TIME {
                self.to_ask.insert(server.clone(), fragments.split_off(MAX_BLOBS_AT_A_TIME));
            }
            if !fragments.is_empty() {
                let stored = fragments.iter().map(|fragment| self.as_stored(*fragment)).collect();
                self.asked.insert(context.ask_held(TASK, server.clone(), stored), (server, fragments));
            }
        }
        self.asked.is_empty()
    }

    fn as_stored(&self, (number, shard): Fragment) -> CommittedBlob {
        let whole = self.blobs[number].held.record.label();
        shard.map_or(whole, |shard| CommittedBlob { blob: whole.blob.of_shard(shard), ..whole })
    }

    /// The next server to search, with what is not known of it yet.
    fn next_other(&mut self, context: &UpkeepContext<'_>) -> Option<(ServerAddress, Vec<Fragment>)> {
        let server = self.others.as_mut()?.pop()?;
        let was_asked = context.is_asked(&server);
        let is_known = |&(number, shard): &Fragment| {
            let (held, entry) = (&self.blobs[number].held, Holder { server: server.clone(), shard }.entry());
            was_asked && (held.holders.contains(&entry) || held.retired.contains(&entry))
        };
        let fragments = self.sought.iter().copied().filter(|fragment| !is_known(fragment)).collect();
        Some((server, fragments))
    }

    /// Returns no server if each blob can be read from its listed holders.
    fn who_else_may_hold_them(&mut self, context: &UpkeepContext<'_>) -> Vec<ServerAddress> {
        for (number, answers) in self.blobs.iter().enumerate() {
            let retired = answers.retired(context).map(|holder| holder.shard);
            if !is_readable(answers.confirmed.iter().map(|holder| holder.shard).chain(retired)) {
                let shards = possible_codes(&answers.held, context).into_iter().flat_map(Code::shards);
                self.sought.extend(shards.map(Some).chain([None]).map(|shard| (number, shard)));
            }
        }
        if self.sought.is_empty() {
            return Vec::new();
        }
        // A server that was given up because it is sick may have the last copy.
        let may_answer = |server: &&ServerAddress| context.is_asked(server) || context.state.sick.has_given_up(server);
        context.membership.members().map(|(server, _)| server).filter(may_answer).cloned().collect()
    }

    /// The first blob that cannot be read and that holders deny, so that it may have become garbage. It is told only once.
    pub(super) fn take_first_denied(&mut self) -> Option<BlobId> {
        if self.listed_again_from.is_some() {
            return None;
        }
        let denied =
            self.sought.iter().map(|(number, _)| &self.blobs[*number]).find(|answers| answers.is_noted_wrongly);
        self.listed_again_from = denied.map(|answers| answers.held.record.blob);
        self.listed_again_from
    }

    /// Takes out the blobs that are missing from their place in a listing from that blob on.
    pub(super) fn take_unlisted(&mut self, listed: &[HeldBlob], is_last: bool) -> Vec<BlobId> {
        let is_gone = |blob| {
            let place = listed.binary_search_by_key(&blob, |held| held.record.blob);
            Some(blob) >= self.listed_again_from && place.is_err_and(|at| at < listed.len() || is_last)
        };
        self.sought.clear();
        self.blobs
            .extract_if(.., |answers| is_gone(answers.held.record.blob))
            .map(|gone| gone.held.record.blob)
            .collect()
    }

    /// Whether all servers are asked for some blobs.
    pub(super) const fn is_searching(&self) -> bool {
        !self.sought.is_empty()
    }

    /// Whether all holders have answered, apart from those that were given up.
    pub(super) fn is_conclusive(&self) -> bool {
        self.blobs.iter().all(|blob| blob.awaited.is_empty())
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

    /// Returns what was seen of each blob, and what it needs.
    pub(super) fn verdicts(&self, context: &UpkeepContext<'_>) -> Vec<Verdict> {
        let mut verdicts = Verdicts::new(context);
        self.blobs.iter().map(|answers| verdicts.judge(answers)).collect()
    }
}

/// The codes in which shards of this blob may exist.
fn possible_codes(held: &HeldBlob, context: &UpkeepContext<'_>) -> BTreeSet<Code> {
    let listed =
        held.holders.iter().chain(&held.retired).filter_map(|entry| Holder::from_entry(entry).shard).map(Shard::code);
    let is_large = size_of(held) >= context.coded_from_bytes();
    let stored = context.state.stored_codes.iter().copied().filter(|_| is_large);
    listed.chain(stored).chain(wanted_for(held, context).code).collect()
}
