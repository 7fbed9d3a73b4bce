//! Searches the data servers for blobs that no version uses: uploads that were never committed, and blobs that should
//! have been removed while their server was away.
//!
//! | state       | event                                    | next                                                 |
//! |-------------|------------------------------------------|------------------------------------------------------|
//! | resting     | the deadline has passed                  | listing; registering first, if that was not done yet |
//! | registering | the catalog has registered the server    | resting                                              |
//! | listing     | the page has blobs to check              | judging                                              |
//! | listing     | a draining server has young blobs        | noting; then as for the other blobs of the page      |
//! | listing     | the page has no blobs to check           | resting                                              |
//! | listing     | the data server fails                    | resting, then the next data server                   |
//! | judging     | the catalog knows all blobs              | settling                                             |
//! | judging     | it does not                              | inquiring                                            |
//! | inquiring   | the `inquiry` is over                    | settling; resting, if all were set aside             |
//! | settling    | the catalog has settled the blobs        | settling, for each kind of shard; then confirming    |
//! | confirming  | the page is listed again                 | resting                                              |
//! | any         | the catalog fails                        | resting                                              |
//!
//! Each data server has a lease of its own, so several API servers sweep different ones.
//!
//! To settle a blob means that the catalog makes it garbage unless a version uses it. It can then no longer be
//! committed. Only blobs of this catalog are settled, that is, blobs whose uploader is registered in it; this server
//! registers before each sweep. If a blob was a version once and is garbage now, the catalog records its holder, and
//! the next collection removes it. Young blobs are left alone, because their upload may be about to be committed.
//! Nothing depends on the exact age, since a settled blob can no longer be committed.
//!
//! A drain cannot wait until young blobs are old enough. So the catalog only notes that the draining server holds them, which
//! prevents no commit. Copies of versions are then moved, and garbage is collected. Blobs that the catalog does not know stay.
//!
//! A shard shares the fate of its whole blob. The catalog is told the id of that, and the shard as part of the holder.
//!
//! Blobs of uploaders that the catalog does not know belong to another catalog. They are left alone and counted,
//! because that catalog may be lost, and this one may be an empty replacement. If this catalog was rebuilt or
//! reconciled, only those count that were stored afterwards.
//!
//! A blob is not settled if it may be a version that the catalog lacks, because the catalog was rebuilt or reconciled
//! without this data server.
//!
//! If the catalog has never known a blob as a version, it may have lost that version when it was reset to an older
//! state. Such a blob is *set aside*: it can no longer be committed, and its copies stay for
//! [`set_aside_for`](crate::cluster::config::UpkeepConfig::set_aside_for) from then on, unless their disk is nearly full.

mod inquiry;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use serde_json::Value;

use self::inquiry::{Inquiry, Unknown, Verdict};
use super::context::UpkeepContext;
use super::foreign::Foreign;
use super::leases::{Duty, Turn};
use super::report::{ForeignCopies, SetAside};
use super::state::{News, UpkeepState};
use super::task::{CatalogOutcome, Task};
use super::throttle::{Priority, least_period};
use crate::api_server::messages::upkeep::UpkeepInput;
use crate::api_server::pending::TaskId;
use crate::base::address::ServerAddress;
use crate::base::id::{Incarnation, OperationId};
use crate::base::json::{self, array_struct};
use crate::base::time::Instant;
use crate::catalog::BlobOutcome;
use crate::catalog::interface::{Answer, BlobAnswer, BlobRequest, Request, ServerAnswer, ServerRequest};
use crate::catalog::stale::CatalogId;
use crate::catalog::upkeep::RepairStep;
use crate::cluster::inventory::{FullPage, InventoryEntry, InventoryPage};
use crate::http::transfer::TransferFailure;
use crate::object::BlobId;
use crate::redundancy::erasure::{Holder, Shard};

/// The running sweep, and the next ones.
#[derive(Debug, Clone)]
pub(super) struct Sweep {
    step: Step,
    /// The catalog that returned `uploaders`.
    catalog: Option<CatalogId>,
    /// The servers whose uploads belong to this catalog, if known.
    uploaders: Option<BTreeSet<Incarnation>>,
    /// When the catalog was asked for `uploaders`.
    uploaders_asked_at: Instant,
    /// The server being swept, and the blob after which to continue.
    at: Option<(ServerAddress, Option<BlobId>)>,
    servers: BTreeSet<ServerAddress>,
    /// The server whose last page was listed, until its findings are complete.
    ending: Option<ServerAddress>,
    /// What the leases have said during the present page.
    turns: Vec<(ServerAddress, Turn)>,
    /// When the next sweep of all servers starts. It waits for a running one to finish.
    all_at: Instant,
    /// When the last one started.
    all_began: Instant,
    page_began: Instant,
    /// How many blobs the last or running sweep has met on each server.
    listed: BTreeMap<ServerAddress, u64>,
    /// The blobs that were set aside on each server.
    set_aside: BTreeMap<ServerAddress, SetAside>,
    foreign: Foreign,
    /// The blobs of the present page that were judged to be versions.
    versions: BTreeSet<BlobId>,
    recorded: Recorded,
}

/// The copies and shards of versions in the present page. Settling records their holder, although a repair may have removed them
/// since they were listed.
#[derive(Debug, Clone, Default)]
struct Recorded {
    /// Where the page begins.
    after: Option<BlobId>,
    stored: BTreeSet<BlobId>,
}

#[derive(Debug, Clone)]
enum Step {
    Resting {
        until: Instant,
    },
    Registering,
    Listing,
    /// The catalog notes the holder of the young blobs of a page. The others are judged afterwards.
    Noting(DueBlobs),
    Judging(DueBlobs),
    /// The `known` blobs are settled afterwards, with their holder.
    Inquiring {
        server: ServerAddress,
        inquiry: Inquiry,
        known: Found,
    },
    Settling {
        holder: Holder,
        rest: Found,
    },
    Confirming,
}

/// The blobs of a page that are old enough to be judged. The page begins `after` a blob, and is followed by the `next`.
#[derive(Debug, Clone)]
struct DueBlobs {
    server: ServerAddress,
    blobs: Vec<InventoryEntry>,
    after: Option<BlobId>,
    next: Option<BlobId>,
}

/// The ids of whole blobs, by what a server has of them: a shard, or a copy.
type Found = BTreeMap<Option<Shard>, BTreeSet<BlobId>>;

array_struct! {
    /// What the sweep of one data server has found. It is left in the catalog for the other API servers.
    #[derive(Default)]
    struct Findings {
        /// How many blobs the sweep has met.
        listed: Option<u64>,
        set_aside_copies: u64,
        set_aside_bytes: u64,
        foreign_copies: u64,
    }
}

impl Findings {
    /// Findings that are malformed, or that lack the number of blobs, are read as if nothing had been found.
    fn from_json(value: &Value) -> Self {
        match json::read::<Self>(value) {
            Ok(findings) if findings.listed.is_some() => findings,
            Ok(_) | Err(_) => Self::default(),
        }
    }
}

impl Task for Sweep {
    const ID: TaskId = inquiry::TASK;

    fn next_step(&self, _: &UpkeepState) -> Option<Instant> {
        let Step::Resting { until } = self.step else { return None };
        let is_asked_for =
            self.at.is_some() || !self.servers.is_empty() || self.ending.is_some() || !self.turns.is_empty();
        Some(if is_asked_for { until } else { until.max(self.all_at) })
    }

    fn step(&mut self, context: &mut UpkeepContext<'_>) {
        if self.next_step(context.state).is_none_or(|at| at > context.now) {
            return;
        }
        self.share(context);
        self.page_began = context.now;
        // A new sweep starts only after the running one has covered all servers, however long that takes.
        if self.all_at <= context.now && self.at.is_none() && self.servers.is_empty() {
            self.servers.extend(context.servers().map(|(server, _)| server.clone()));
            self.set_aside.retain(|server, _| context.live(server).is_some());
            self.foreign.retain(|server| context.live(server).is_some());
            self.listed.retain(|server, _| context.live(server).is_some());
            self.all_began = context.now;
            self.all_at = context.now + context.state.config.garbage_age;
            self.uploaders = None;
        }
        let catalog = context.state.last_commits.catalog();
        if self.uploaders.is_none() || self.catalog != catalog {
            self.catalog = catalog;
            self.uploaders = None;
            self.uploaders_asked_at = context.now;
            let uploader = context.ids.incarnation();
            context.ask_catalog(Self::ID, Request::Server(ServerRequest::Register { uploader }));
            self.step = Step::Registering;
            return;
        }
        let commits = &context.state.last_commits;
        let next =
            || self.servers.iter().find(|server| !commits.awaits(server)).or_else(|| self.servers.first()).cloned();
        let at = self.at.take().or_else(|| next().map(|server| (server, None)));
        if let Some((server, _)) = &at {
            self.servers.remove(server);
        }
        match at {
            // This server may know that the catalog is stale. It is swept as soon as it was asked about that.
            Some((server, _)) if context.state.last_commits.awaits(&server) => {
                self.servers.insert(server);
                self.rest(context);
            }
            Some((server, after)) if context.is_asked(&server) => {
                if after.is_none() {
                    // An earlier sweep may have skipped the young blobs.
                    let max_age = if context.is_draining(&server) { Duration::ZERO } else { self.period(context) / 2 };
                    context.pass_begins(Duty::Sweep(server.clone()), max_age);
                }
                context.list_blobs(Self::ID, server.clone(), after);
                self.at = Some((server, after));
                self.step = Step::Listing;
            }
            Some(_) | None => self.rest(context),
        }
    }

    /// The catalog has registered this server, or answered about the blobs of a page.
    fn catalog_answered(&mut self, ask: OperationId, outcome: CatalogOutcome, context: &mut UpkeepContext<'_>) {
        let outcome = context.if_checked(outcome);
        if let Step::Inquiring { inquiry, .. } = &mut self.step {
            let verdict = inquiry.catalog_answered(ask, outcome, context);
            return self.inquired(verdict, context);
        }
        match (core::mem::replace(&mut self.step, Step::Resting { until: context.rested(true) }), outcome) {
            (Step::Settling { holder, rest }, Ok(Answer::Blob(BlobAnswer::Settled(outcomes)))) => {
                self.protect_forgotten_versions(&holder, outcomes, context);
                self.settle(holder.server, rest, context);
            }
            (Step::Noting(due), Ok(_)) => self.judge(due, context),
            (Step::Judging(due), Ok(Answer::Blob(BlobAnswer::Settled(outcomes)))) => {
                let DueBlobs { server, blobs, after, next } = due;
                let kept = outcomes.iter().filter(|(_, outcome)| matches!(outcome, BlobOutcome::Kept(_)));
                self.versions = kept.map(|(blob, _)| *blob).collect();
                let stored =
                    blobs.iter().map(|entry| entry.blob).filter(|blob| self.versions.contains(&blob.split_shard().0));
                self.recorded = Recorded { after, stored: stored.collect() };
                let (outcomes, mut known, mut unknown) = (BTreeMap::from_iter(outcomes), Found::new(), BTreeMap::new());
                for entry in blobs {
                    let (blob, shard) = entry.blob.split_shard();
                    match outcomes.get(&blob) {
                        Some(BlobOutcome::Kept(_) | BlobOutcome::Gone(_)) => {
                            _ = known.entry(shard).or_default().insert(blob)
                        }
                        Some(BlobOutcome::Condemned | BlobOutcome::Forgotten) => {
                            _ = unknown.insert(entry.blob, Unknown::new(entry.age))
                        }
                        None => {}
                    }
                }
                if unknown.is_empty() {
                    return self.settle(server, known, context);
                }
                context.list_versions(Self::ID, server.clone(), after);
                self.step = Step::Inquiring { server, inquiry: Inquiry::new(unknown, next), known };
            }
            (_, Ok(Answer::Server(ServerAnswer::Uploaders(uploaders)))) => {
                self.uploaders = Some(uploaders.into_iter().collect());
                self.step = Step::Resting { until: context.rest_after(self.page_began, Priority::Low) };
            }
            (
                Step::Resting { .. }
                | Step::Registering
                | Step::Listing
                | Step::Noting(_)
                | Step::Judging(_)
                | Step::Inquiring { .. }
                | Step::Settling { .. }
                | Step::Confirming,
                Ok(_) | Err(_),
            ) => {}
        }
    }

    fn server_answered(&mut self, input: UpkeepInput, context: &mut UpkeepContext<'_>) {
        if let UpkeepInput::Listed { outcome, .. } = input {
            if matches!(self.step, Step::Confirming) {
                return self.confirmed(outcome.ok(), context);
            }
            self.recorded = Recorded::default();
            self.listed(outcome, context);
        } else if let UpkeepInput::ListedVersions { outcome, .. } = input {
            self.described(outcome.ok(), context);
        }
    }

    fn is_in_pass(&self) -> bool {
        self.at.is_some()
    }

    fn progress(&self, _: &UpkeepState) -> Option<String> {
        Some(format!("copies and shards seen: {}", self.listed.values().sum::<u64>()))
    }
}

impl Sweep {
    /// Creates the task. The first sweep starts at this time.
    pub(super) fn new(first_at: Instant) -> Self {
        let step = Step::Resting { until: first_at };
        Self {
            step,
            catalog: None,
            uploaders: None,
            uploaders_asked_at: first_at,
            at: None,
            servers: BTreeSet::new(),
            all_at: first_at,
            all_began: first_at,
            page_began: first_at,
            ending: None,
            turns: Vec::new(),
            listed: BTreeMap::new(),
            set_aside: BTreeMap::new(),
            foreign: Foreign::default(),
            versions: BTreeSet::new(),
            recorded: Recorded::default(),
        }
    }

    /// Schedules a sweep of this server, because it has come back and may hold old blobs.
    pub(super) fn schedule_server(&mut self, server: ServerAddress) {
        self.servers.insert(server);
    }

    /// The lease on the sweep of this server says what to do. That is done between two pages.
    pub(super) fn turn(&mut self, server: ServerAddress, turn: Turn) {
        self.turns.push((server, turn));
    }

    /// Leaves the findings of a finished sweep for other API servers, and takes over theirs.
    fn share(&mut self, context: &mut UpkeepContext<'_>) {
        if self.ending.is_none() && self.turns.is_empty() {
            return;
        }
        if let Some(server) = self.ending.take() {
            let SetAside { copies, bytes } = self.set_aside.get(&server).copied().unwrap_or_default();
            let findings = json::to_value(&Findings {
                listed: self.listed.get(&server).copied(),
                set_aside_copies: copies,
                set_aside_bytes: bytes,
                foreign_copies: self.foreign.on(&server),
            });
            if context.is_draining(&server) {
                context.tell(News::DrainingServerSwept(server.clone()));
            }
            context.pass_ends(&Duty::Sweep(server), Some(findings));
        }
        for (server, turn) in core::mem::take(&mut self.turns) {
            self.at.take_if(|(at, _)| *at == server);
            match turn {
                Turn::Wait => {}
                Turn::Resume => self.schedule_server(server),
                Turn::Adopt { findings, .. } => {
                    let findings = Findings::from_json(&findings);
                    let set_aside = SetAside { copies: findings.set_aside_copies, bytes: findings.set_aside_bytes };
                    self.listed.insert(server.clone(), findings.listed.unwrap_or(0));
                    self.set_aside.insert(server.clone(), set_aside);
                    self.foreign.adopt(server, findings.foreign_copies);
                }
            }
        }
        self.all_at = self.all_at.max(self.all_began + self.period(context));
    }

    /// The time from one sweep of all servers to the next.
    fn period(&self, context: &UpkeepContext<'_>) -> Duration {
        context.state.config.garbage_age.max(least_period(self.listed.values().sum()))
    }

    /// The data server has returned a page of its blobs.
    fn listed(&mut self, outcome: Result<InventoryPage, TransferFailure>, context: &mut UpkeepContext<'_>) {
        let Some((server, after)) = self.at.take() else { return self.rest(context) };
        let Ok(page) = outcome else {
            context.pass_ends(&Duty::Sweep(server), None);
            return self.rest(context);
        };
        if after.is_none() {
            self.set_aside.remove(&server);
            self.listed.remove(&server);
            self.foreign.begin(&server);
        }
        let shards = page.blobs.iter().filter_map(|entry| entry.blob.split_shard().1);
        if shards.fold(false, |is_new, shard| is_new | context.state.stored_codes.insert(shard.code())) {
            context.tell(News::NewCode);
        }
        let foreign = page.blobs.iter().filter(|entry| self.is_foreign(entry, context)).count();
        self.foreign.add(&server, foreign);
        *self.listed.entry(server.clone()).or_default() += page.blobs.len() as u64;
        if page.next.is_some() {
            self.at = Some((server.clone(), page.next));
            context.pass_advances(&Duty::Sweep(server.clone()));
        } else {
            self.foreign.end(&server);
            self.ending = Some(server.clone());
        }
        let belongs = |blob: &BlobId| self.uploaders.as_ref().is_some_and(|known| known.contains(&blob.uploader()));
        let is_protected =
            |entry: &InventoryEntry| context.state.last_commits.protects(context.now, &server, entry.age);
        let ours = page.blobs.into_iter().filter(|entry| belongs(&entry.blob) && !is_protected(entry));
        let (blobs, young): (Vec<_>, Vec<_>) = ours.partition(|entry| entry.age >= context.state.config.garbage_age);
        let due = DueBlobs { server, blobs, after, next: page.next };
        if young.is_empty() || !context.is_draining(&due.server) {
            return self.judge(due, context);
        }
        let note = |entry: &InventoryEntry| {
            let (blob, shard) = entry.blob.split_shard();
            let holder = Holder { server: due.server.clone(), shard };
            (blob, RepairStep::Note { held: alloc::vec![holder.entry()], gone: Vec::new() })
        };
        let request = BlobRequest::Repairs { by: context.ids.incarnation(), steps: young.iter().map(note).collect() };
        context.ask_catalog(Self::ID, Request::Blob(request));
        self.step = Step::Noting(due);
    }

    /// Asks the catalog which of these blobs belong to versions.
    fn judge(&mut self, due: DueBlobs, context: &mut UpkeepContext<'_>) {
        if due.blobs.is_empty() {
            return self.settle(due.server, Found::new(), context);
        }
        // Settling them without a holder prevents a later commit, but does not have them collected.
        let whole: BTreeSet<_> = due.blobs.iter().map(|entry| entry.blob.split_shard().0).collect();
        context.ask_catalog(
            Self::ID,
            Request::Blob(BlobRequest::Settle { blobs: whole.into_iter().collect(), held_on: None }),
        );
        self.step = Step::Judging(due);
    }

    /// The data server has described the blobs of the page.
    fn described(&mut self, page: Option<FullPage>, context: &mut UpkeepContext<'_>) {
        if let Step::Inquiring { inquiry, .. } = &mut self.step {
            let verdict = inquiry.described(page, context);
            self.inquired(verdict, context);
        }
    }

    /// Sets the unknown blobs aside, or has them collected.
    fn inquired(&mut self, verdict: Verdict, context: &mut UpkeepContext<'_>) {
        let (Some(unknown), Step::Inquiring { server, known, .. }) = (verdict, &mut self.step) else { return };
        let (server, mut found) = (server.clone(), core::mem::take(known));
        let time = set_aside_for(&server, context);
        for (stored, unknown) in unknown {
            let (blob, shard) = stored.split_shard();
            if time <= context.state.config.garbage_age || unknown.has_waited(time) {
                found.entry(shard).or_default().insert(blob);
            } else {
                let SetAside { copies, bytes } = self.set_aside.entry(server.clone()).or_default();
                (*copies, *bytes) = (*copies + 1, *bytes + unknown.size_bytes);
            }
        }
        self.settle(server, found, context);
    }

    /// The sum over all servers.
    pub(super) fn set_aside(&self) -> SetAside {
        let add =
            |sum: SetAside, one: &SetAside| SetAside { copies: sum.copies + one.copies, bytes: sum.bytes + one.bytes };
        self.set_aside.values().fold(SetAside::default(), add)
    }

    /// Copies that were stored with another catalog.
    pub(super) fn foreign_copies(&self) -> Option<ForeignCopies> {
        self.foreign.copies()
    }

    /// Whether this blob was stored with another catalog. API servers that have registered since the catalog was asked
    /// have stored only younger ones.
    fn is_foreign(&self, entry: &InventoryEntry, context: &UpkeepContext<'_>) -> bool {
        let is_one_of = |known: &BTreeSet<Incarnation>| known.contains(&entry.blob.uploader());
        self.uploaders.as_ref().is_some_and(|registered| !is_one_of(registered))
            && !is_one_of(&context.state.uploaders)
            && entry.age > context.now - self.uploaders_asked_at
            && !context.state.last_commits.predates_reading(context.now, entry.age)
    }

    /// Records in the catalog that this server holds the blobs. Blobs that belong to no version become garbage.
    fn settle(&mut self, server: ServerAddress, mut rest: Found, context: &mut UpkeepContext<'_>) {
        let Some((shard, blobs)) = rest.pop_first() else {
            if self.recorded.stored.is_empty() || !context.is_asked(&server) {
                return self.confirmed(None, context);
            }
            context.list_blobs(Self::ID, server, self.recorded.after);
            self.step = Step::Confirming;
            return;
        };
        let holder = Holder { server, shard };
        let held_on = Some(holder.entry());
        context
            .ask_catalog(Self::ID, Request::Blob(BlobRequest::Settle { blobs: blobs.into_iter().collect(), held_on }));
        self.step = Step::Settling { holder, rest };
    }

    /// Ends a page. The versions that have left it meanwhile are checked, which corrects their holders.
    fn confirmed(&mut self, page: Option<InventoryPage>, context: &mut UpkeepContext<'_>) {
        let recorded = core::mem::take(&mut self.recorded);
        if let Some(page) = page {
            let present = page.blobs.iter().map(|entry| entry.blob).collect();
            for gone in recorded.stored.difference(&present) {
                context.tell(News::Kept(gone.split_shard().0));
            }
        }
        self.step = Step::Resting { until: context.rest_after(self.page_began, Priority::Low) };
    }

    /// A catalog that has forgotten a version between two questions is damaged. Without its holder, the copy is not collected, and
    /// the next sweep inquires about it.
    fn protect_forgotten_versions(
        &self,
        holder: &Holder,
        outcomes: Vec<(BlobId, BlobOutcome)>,
        context: &mut UpkeepContext<'_>,
    ) {
        for (blob, outcome) in outcomes {
            if matches!(outcome, BlobOutcome::Condemned | BlobOutcome::Forgotten) && self.versions.contains(&blob) {
                context.tell_catalog(Request::Blob(BlobRequest::NoteHolders {
                    blob,
                    held: Vec::new(),
                    gone: alloc::vec![holder.entry()],
                }));
            }
        }
    }

    fn rest(&mut self, context: &UpkeepContext<'_>) {
        self.step = Step::Resting { until: context.now + context.state.config.page_pause };
    }

    pub(super) const fn is_working(&self) -> bool {
        !matches!(self.step, Step::Resting { .. })
    }
}

/// How long a blob is set aside. Zero on a disk that is nearly full.
fn set_aside_for(server: &ServerAddress, context: &UpkeepContext<'_>) -> Duration {
    let is_nearly_full = context.live(server).is_none_or(|member| member.is_nearly_full());
    if is_nearly_full { Duration::ZERO } else { context.state.config.set_aside_for }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::*;

    #[test]
    fn findings_keep_their_bytes() {
        let findings = Findings { listed: Some(1), set_aside_copies: 2, set_aside_bytes: 3, foreign_copies: 4 };
        assert_eq!(json::to_value(&findings).to_string(), "[1,2,3,4]");
        for (stored, foreign_copies) in [("[1,2,3,4]", 4), ("[null,2,3,4]", 0), ("[1,2,3,4,5]", 0), ("null", 0)] {
            assert_eq!(Findings::from_json(&stored.parse().unwrap()).foreign_copies, foreign_copies, "{stored}");
        }
    }
}
