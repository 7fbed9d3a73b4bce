//! Says what one blob is worth and whether it needs a repair, once its holders have answered.

use alloc::vec::Vec;

use crate::api_server::readiness::usual_copies;
use crate::api_server::upkeep::context::UpkeepContext;
use crate::api_server::upkeep::job::{RepairJob, size_of};
use crate::api_server::upkeep::need::CopyCounts;
use crate::api_server::upkeep::repair::{is_planned, judge, wanted_for};
use crate::base::address::ServerAddress;
use crate::catalog::HeldBlob;
use crate::object::BlobId;
use crate::redundancy::erasure::{Code, Holder, Wanted};
use crate::redundancy::placement::domains::Domains;
use crate::redundancy::placement::position::Position;

/// A blob with fewer copies than its setting wants may be left from a failed write. With this many, it can wait all the same.
const SAFE_COPIES: usize = 3;

/// What the data servers have said about one blob.
#[derive(Debug, Clone)]
pub(super) struct Answers {
    pub(super) held: HeldBlob,
    pub(super) confirmed: Vec<Holder>,
    /// Listed holders that are silent and may come back.
    pub(super) awaited: Vec<Holder>,
    /// Whether the catalog lists a holder that does not have its copy or shard.
    pub(super) is_noted_wrongly: bool,
    /// Whether the catalog lists a server that was forgotten.
    pub(super) is_noted_on_lost: bool,
}

/// What follows from the answers.
pub(super) struct Verdict {
    pub(super) blob: BlobId,
    pub(super) seen: BlobStatus,
    /// The size of the blob, if it is to be converted.
    pub(super) bytes_to_convert: Option<u64>,
    pub(super) job: Option<RepairJob>,
}

impl Answers {
    /// The retired copies and shards on live servers.
    pub(super) fn retired(&self, context: &UpkeepContext<'_>) -> impl Iterator<Item = Holder> {
        self.held.retired.iter().map(Holder::from_entry).filter(|holder| context.live(&holder.server).is_some())
    }
}

/// Judges the blobs of one page.
pub(super) struct Verdicts<'a> {
    context: &'a UpkeepContext<'a>,
    /// The free space of each server that accepts blobs, in ascending order. Only blobs that lack copies need it.
    free: Option<Vec<u64>>,
    /// Used again for each blob.
    on: Vec<Position<'a>>,
}

impl<'a> Verdicts<'a> {
    pub(super) const fn new(context: &'a UpkeepContext<'a>) -> Self {
        Self { context, free: None, on: Vec::new() }
    }

    pub(super) fn judge(&mut self, answers: &'a Answers) -> Verdict {
        let wanted = wanted_for(&answers.held, self.context);
        let has_shards = answers.confirmed.iter().any(|holder| holder.shard.is_some());
        let mut verdict = if has_shards || is_planned(&answers.held, &wanted) {
            self.of_coded(answers, wanted)
        } else {
            self.of_copies(answers, wanted)
        };
        // A forgotten server stays listed while it is the last hope.
        if answers.is_noted_wrongly || (answers.is_noted_on_lost && verdict.seen.copies > 0) {
            verdict.job.get_or_insert_with(|| RepairJob::for_blob(&answers.held, verdict.seen.copies));
        }
        verdict
    }

    fn of_coded(&self, Answers { held, confirmed, awaited, .. }: &Answers, wanted: Wanted) -> Verdict {
        let judged = judge(held, &wanted, confirmed, awaited, self.context);
        let seen = BlobStatus {
            copies: judged.worth,
            wanted: judged.full_worth,
            awaits_others: !awaited.is_empty(),
            spread: judged.spread,
            code: judged.code,
            lacks_room: judged.lacks_room,
        };
        // A lost blob must not keep the conversion from ending.
        let is_lost = judged.worth == 0 && awaited.is_empty();
        let bytes_to_convert = (judged.is_to_convert && !is_lost).then(|| size_of(held));
        Verdict { blob: held.record.blob, seen, bytes_to_convert, job: judged.job }
    }

    fn of_copies(&mut self, answers: &'a Answers, Wanted { copies, is_set, .. }: Wanted) -> Verdict {
        let (Answers { held, confirmed, awaited, .. }, context) = (answers, self.context);
        let (membership, size_bytes) = (context.membership, size_of(held));
        let servers = confirmed.iter().map(|holder| &holder.server);
        let counting =
            servers.clone().filter(|server| context.live(server).is_some_and(|member| !member.is_draining()));
        let counts = CopyCounts {
            held: confirmed.len(),
            counting: counting.clone().count(),
            awaited: awaited.len(),
            retired: answers.retired(context).count(),
        };
        let takes = |server: &ServerAddress| context.takes(server, size_bytes);
        let (wanted, usual) = if counts.counting >= copies.most() {
            (copies.most(), copies.most())
        } else {
            let others = self.takers(size_bytes).saturating_sub(counting.filter(|server| takes(server)).count());
            (copies.among(counts.counting + others), usual_copies(copies, membership, &context.state.absent_holders))
        };
        self.on.clear();
        self.on.extend(servers.map(|server| membership.position(server)));
        let seen = BlobStatus {
            copies: counts.held,
            // Copies are missing even if no server is left to take them.
            wanted: wanted.max(usual),
            awaits_others: counts.awaited > 0,
            spread: Domains::at_least(&self.on),
            code: None,
            lacks_room: false,
        };
        // If no copy was found, all servers have been asked, and a repair would find none either.
        let is_settled = counts.held + counts.retired == 0 || counts.are_settled(wanted, copies.most());
        let is_too_close = || counts.counting >= wanted && membership.sampler().has_better_place(&self.on, takes);
        let job = (!is_settled || is_too_close()).then(|| {
            // After a new setting, all blobs are like this. They must not fill the queue of the repairs.
            let is_intact = counts.counting == held.holders.len() && counts.retired == 0;
            let can_wait = is_set && !is_settled && is_intact && counts.counting >= wanted.min(SAFE_COPIES);
            let job = RepairJob::for_blob(held, counts.held);
            if can_wait { job.unhurried() } else { job }
        });
        Verdict { blob: held.record.blob, seen, bytes_to_convert: None, job }
    }

    /// How many servers would accept a copy of this size.
    fn takers(&mut self, size_bytes: u64) -> usize {
        let free = self.free.get_or_insert_with(|| {
            let taking = self.context.servers().filter(|(server, _)| self.context.takes(server, 0));
            let mut free: Vec<_> = taking.map(|(_, member)| member.room_bytes()).collect();
            free.sort_unstable();
            free
        });
        free.len() - free.partition_point(|free| *free < size_bytes)
    }
}

/// What the check has seen of one blob.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct BlobStatus {
    /// How many live servers have confirmed a copy. Shards count as in the `Tally`.
    pub(super) copies: usize,
    pub(super) wanted: usize,
    /// Whether silent servers may have more.
    pub(super) awaits_others: bool,
    pub(super) spread: Domains,
    /// Its strongest form, unless that is copies.
    pub(super) code: Option<Code>,
    pub(super) lacks_room: bool,
}
