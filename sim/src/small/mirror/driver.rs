//! A model of the runtime. It does what the documentation of `Membership` demands, and leaves the order of all else to chance.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use lode_core::catalog::mirror::{
    Ballot, CopyId, Findings, Lag, Membership, MirrorEffect, MirrorInput, Opening, Room, Site, SiteId, StartDecision,
};

use super::coverage::Situation;
use super::machine::{Change, Commits, Condition, CopyFiles};
use super::world::{Checked, Filling, Job, Process, World, Write, require};
use crate::small::Violation;

const FILL_TIMEOUT: Duration = Duration::from_secs(30);

impl World {
    /// Starts with the sites that work. If it cannot open the catalog, no process runs afterwards.
    pub(super) fn start(&mut self, is_offline_command: bool) -> Checked {
        let present = self.machine.working_sites();
        let findings = self.machine.findings(&present);
        let decision = findings.decide();
        let options = self.options;
        self.note(format_args!("start with {present:?}, {options:?}, offline: {is_offline_command}: {decision:?}"));
        self.coverage.count_if(matches!(decision, StartDecision::ReadOnly(_)), Situation::ReadOnly);
        self.coverage.count_if(matches!(decision, StartDecision::Outdated(..)), Situation::Outdated);
        let StartDecision::Open(opening) = decision else { return Ok(()) };
        self.check_opening(&opening, &present)?;
        self.count_opening(&findings, &opening);
        self.coverage.count_if(is_offline_command, Situation::OfflineCommand);

        let mut copies = BTreeMap::new();
        for site in &present {
            copies.extend(self.machine.directories[site.0].copies.keys().map(|copy| (*copy, *site)));
        }
        let catalog = self.machine.files(opening.newest).cloned().unwrap_or_default();
        let journal = catalog.journal;
        let wanted_copies = if is_offline_command { 0 } else { options.copies };
        self.process = Some(Process {
            ballot: opening.ballot.clone(),
            membership: Membership::new(self.now, opening, copies, wanted_copies),
            is_offline_command,
            sites: BTreeMap::new(),
            rooms: BTreeMap::new(),
            disks: BTreeSet::new(),
            jobs: BTreeMap::new(),
            answers: VecDeque::new(),
            catalog,
            write: None,
            wrote_at: self.now,
            filling: None,
        });
        self.report_changes()?;
        self.begin_write(Change::ReplaceJournal(journal));
        Ok(())
    }

    fn count_opening(&mut self, findings: &Findings, opening: &Opening) {
        let epoch = &opening.ballot.epoch;
        let holders = findings.ballots.iter().filter(|(_, ballot)| ballot.epoch.number == epoch.number);
        let holders = holders.map(|(disk, _)| *disk).collect();
        let votes = epoch.voters.disks.intersection(&findings.present).count();
        let found_members = findings.copies.keys().filter(|copy| epoch.members.contains(copy)).count();
        let journal = |copy: &CopyId| self.machine.files(*copy).map(|files| files.journal);
        let has_unequal_journals = opening.members.iter().any(|copy| journal(copy) != journal(&opening.newest));

        let has_half_of_store = 2 * findings.present.len() == self.machine.staying_disks().len();

        let coverage = &mut self.coverage;
        coverage
            .count_if(has_half_of_store && epoch.voters.disks == findings.present, Situation::OpenedWithHalfOfStore);
        coverage.count_if(2 * votes == epoch.voters.disks.len(), Situation::OpenedWithHalf);
        coverage.count_if(!epoch.is_write_quorum(&holders), Situation::OpenedWithMinorityEpoch);
        coverage.count_if(epoch.former_voters.is_some(), Situation::OpenedWithJointEpoch);
        coverage.count_if(found_members < findings.copies.len(), Situation::OpenedBesideStaleCopy);
        coverage.count_if(found_members > opening.members.len(), Situation::OpenedWithEarlierGeneration);
        coverage.count_if(has_unequal_journals, Situation::OpenedWithUnequalJournals);
    }

    /// Ends the process. Of the job that each site is working on, either all or nothing is durable.
    pub(super) fn crash(&mut self) {
        let Some(process) = self.process.take() else { return };
        self.note(format_args!("the process ends"));
        let epoch = &process.ballot.epoch;
        self.coverage.count_if(epoch.number.term < process.ballot.reserved_term, Situation::CrashBeforeFirstEpoch);
        self.coverage.count_if(epoch.former_voters.is_some(), Situation::CrashWhileVotersChange);
        self.coverage.count_if(process.filling.is_some(), Situation::CrashWhileFilling);
        for (site, jobs) in &process.jobs {
            let Some(job) = jobs.front() else { continue };
            let is_kept = self.machine.condition(*site) == Condition::Working && self.random.u8(..3) == 0;
            let situation = if is_kept { Situation::BallotKept } else { Situation::BallotLost };
            self.coverage.count_if(matches!(job, Job::StoreBallot(_)), situation);
            if is_kept {
                self.note(format_args!("{site:?} keeps {job:?}"));
                self.make_durable(*site, job, &process.catalog);
            }
        }
    }

    /// Tells `Membership` how the disks and the sites have changed.
    pub(super) fn report_changes(&mut self) -> Checked {
        let disks = self.machine.staying_disks();
        if let Some(process) = self.process.as_mut().filter(|process| process.disks != disks) {
            process.disks.clone_from(&disks);
            self.feed(MirrorInput::DisksChanged(disks))?;
        }
        self.machine.sites().try_for_each(|site| self.report_site(site))
    }

    fn report_site(&mut self, id: SiteId) -> Checked {
        let role = self.role(id);
        let is_healthy = self.machine.condition(id) == Condition::Working;
        let directory = &self.machine.directories[id.0];
        let Some(process) = &mut self.process else { return Ok(()) };
        if directory.is_removed {
            let was_known = process.sites.remove(&id).is_some();
            return if was_known { self.feed(MirrorInput::SiteRemoved(id)) } else { Ok(()) };
        }
        let known = process.sites.get(&id);
        if known.is_none() && !is_healthy {
            return Ok(());
        }
        self.coverage
            .count_if(known.is_none() && process.membership.blocked_since().is_none(), Situation::SiteCameLate);

        let mut inputs = Vec::new();
        if known.is_none_or(|site| site.role != role || site.is_healthy != is_healthy) {
            let device = format!("sd{}", directory.device).parse();
            let device = device.map_err(|error| Violation { checker: "model", text: format!("{error:?}") })?;
            let site = Site { disk: directory.disk, device, role, is_healthy };
            process.sites.insert(id, site.clone());
            inputs.push(MirrorInput::SiteChanged(id, site));
        }
        let has_member = process.membership.members().values().any(|site| *site == id);
        let room = match (directory.is_full, has_member) {
            (false, _) => Room::Plenty,
            (true, false) => Room::Little,
            (true, true) => Room::Short,
        };
        if is_healthy && process.rooms.insert(id, room) != Some(room) {
            inputs.push(MirrorInput::RoomMeasured(id, room));
        }
        inputs.into_iter().try_for_each(|input| self.feed(input))
    }

    fn feed(&mut self, input: MirrorInput) -> Checked {
        self.note(format_args!("{input:?}"));
        let Some(process) = &mut self.process else { return Ok(()) };
        for effect in process.membership.handle(self.now, input) {
            self.note(format_args!("  -> {effect:?}"));
            self.effects += 1;
            self.carry_out(effect)?;
        }
        self.finish_write();
        Ok(())
    }

    fn carry_out(&mut self, effect: MirrorEffect) -> Checked {
        let Some(process) = &mut self.process else { return Ok(()) };
        let changes_copies = matches!(effect, MirrorEffect::Fill(..) | MirrorEffect::Delete(..));
        let text = format_args!("an offline command causes {effect:?}");
        require(!(process.is_offline_command && changes_copies), "offline_moves_nothing", text)?;
        match effect {
            MirrorEffect::StoreBallot(site, ballot) => return self.queue_ballot(site, ballot),
            MirrorEffect::Fill(site, copy) => {
                process.filling = Some(Filling { copy, began_at: self.now });
                process.jobs.entry(site).or_default().push_back(Job::BeginFill(copy));
                return require(self.copies.insert(copy), "copies_are_unique", format_args!("{copy} is filled twice"));
            }
            MirrorEffect::Drop(copy) => {
                // Its jobs stay, because a thread that is stuck cannot be stopped.
                process.filling.take_if(|filling| filling.copy == copy);
                if let Some(write) = &mut process.write {
                    write.unfinished.remove(&copy);
                }
            }
            MirrorEffect::Delete(site, copy) => {
                process.jobs.entry(site).or_default().push_back(Job::Delete(copy));
                self.deleted.insert(copy);
                self.coverage.count(Situation::Deleted);
            }
            MirrorEffect::Fail => {
                self.coverage.count(Situation::LastMemberFailed);
                self.crash();
            }
        }
        Ok(())
    }

    fn queue_ballot(&mut self, site: SiteId, ballot: Ballot) -> Checked {
        self.check_epoch(&ballot.epoch)?;
        let Some(process) = &mut self.process else { return Ok(()) };
        if process.ballot.number() != ballot.number() {
            let old = &process.ballot.epoch.voters;
            let new = &ballot.epoch.voters;
            self.coverage.count_if(old.disks != new.disks, Situation::VotersChanged);
            self.coverage.count_if(old.tie_breaker != new.tie_breaker, Situation::TieBreakerRemoved);
            let excluded = &(&old.disks - &new.disks) & &process.disks;
            self.coverage.count_if(!excluded.is_empty(), Situation::HalfBecameVoters);
            self.excluded.extend(excluded);
            let regained = self.excluded.extract_if(.., |disk| new.disks.contains(disk)).count();
            self.coverage.count_if(regained > 0, Situation::VoteRegained);
            process.ballot = ballot.clone();
        }
        let jobs = process.jobs.entry(site).or_default();
        // A ballot may overtake one that is still waiting.
        if jobs.len() > 1 {
            jobs.pop_back_if(|job| matches!(job, Job::StoreBallot(_)));
        }
        jobs.push_back(Job::StoreBallot(ballot));
        Ok(())
    }

    /// The sites whose next job can end now.
    pub(super) fn busy_sites(&self) -> Vec<SiteId> {
        let queues = self.process.iter().flat_map(|process| &process.jobs);
        let busy =
            queues.filter(|(site, jobs)| !jobs.is_empty() && self.machine.condition(**site) != Condition::Frozen);
        busy.map(|(site, _)| *site).collect()
    }

    /// Ends the next job of the site. With `has_error`, it fails although the device works, and may still have had its effect.
    pub(super) fn run_job(&mut self, site: SiteId, has_error: bool) -> Checked {
        let Some(process) = &mut self.process else { return Ok(()) };
        let Some(job) = process.jobs.get_mut(&site).and_then(VecDeque::pop_front) else { return Ok(()) };
        let catalog = process.catalog.clone();
        let is_working = self.machine.condition(site) == Condition::Working;
        let is_done = is_working && !has_error;
        if is_done || (is_working && self.random.bool()) {
            self.note(format_args!("{site:?} does {job:?}"));
            self.make_durable(site, &job, &catalog);
        }
        let input = self.job_ended(site, &job, is_done);
        self.finish_write();
        input.map_or(Ok(()), |input| self.feed(input))
    }

    fn make_durable(&mut self, site: SiteId, job: &Job, catalog: &CopyFiles) {
        let directory = &mut self.machine.directories[site.0];
        match job {
            Job::StoreBallot(ballot) => directory.ballot = Some(ballot.clone()),
            Job::Write(copy, change) => {
                directory.copies.entry(*copy).and_modify(|files| files.apply(*change));
            }
            Job::BeginFill(copy) => {
                self.deleted.extend(directory.copies.extract_if(..*copy, |_, _| true).map(|(stale, _)| stale));
                directory.copies.insert(*copy, CopyFiles::default());
            }
            Job::FinishFill(copy) => {
                directory.copies.entry(*copy).and_modify(|files| files.clone_from(catalog));
            }
            Job::Delete(copy) => {
                directory.copies.remove(copy);
            }
        }
    }

    /// Returns what `Membership` must hear at once.
    fn job_ended(&mut self, site: SiteId, job: &Job, is_done: bool) -> Option<MirrorInput> {
        let process = self.process.as_mut()?;
        let is_filling = |copy: &CopyId| process.filling.is_some_and(|filling| filling.copy == *copy);
        match job {
            Job::StoreBallot(ballot) if is_done => {
                process.answers.push_back(MirrorInput::BallotStored(site, ballot.number()));
            }
            Job::StoreBallot(_) => process.answers.push_back(MirrorInput::BallotFailed(site)),
            Job::Write(copy, _) if is_done => {
                let write = process.write.as_mut()?;
                if write.unfinished.remove(copy) {
                    write.fastest.get_or_insert(self.now.saturating_since(write.began_at));
                }
            }
            Job::Write(copy, _) => {
                self.coverage.count_if(process.membership.members().contains_key(copy), Situation::DroppedForError);
                return Some(MirrorInput::CopyFailed(*copy));
            }
            Job::BeginFill(copy) | Job::FinishFill(copy) if !is_done => {
                self.coverage.count(Situation::FillFailed);
                return Some(MirrorInput::CopyFailed(*copy));
            }
            Job::BeginFill(copy) if is_filling(copy) => {
                process.jobs.entry(site).or_default().push_back(Job::FinishFill(*copy));
            }
            Job::FinishFill(copy) => {
                process.filling.take_if(|filling| filling.copy == *copy);
                self.coverage.count(Situation::Filled);
                return Some(MirrorInput::CopyFilled(*copy));
            }
            Job::BeginFill(_) | Job::Delete(_) => {}
        }
        None
    }

    /// Returns whether there was an answer.
    pub(super) fn deliver_answer(&mut self) -> Result<bool, Violation> {
        let Some(answer) = self.process.as_mut().and_then(|process| process.answers.pop_front()) else {
            return Ok(false);
        };
        self.feed(answer)?;
        Ok(true)
    }

    /// Begins a commit, unless a write is under way. This does not wait for a quorum; only the acknowledgement does.
    pub(super) fn commit(&mut self) {
        if self.process.as_ref().is_some_and(|process| process.write.is_none()) {
            let commit: Commits = 1 << self.commits_begun;
            self.commits_begun += 1;
            self.begin_write(Change::Append(commit));
        }
    }

    /// Begins a checkpoint, if one is allowed. What it writes cannot be taken back, so it waits as an acknowledgement does.
    pub(super) fn checkpoint(&mut self) {
        let Some(process) = &self.process else { return };
        if process.write.is_none() && process.membership.blocked_since().is_none() {
            self.acknowledged |= process.catalog.content();
            self.begin_write(Change::Checkpoint);
        }
    }

    fn begin_write(&mut self, change: Change) {
        let Some(process) = &mut self.process else { return };
        process.catalog.apply(change);
        let members = process.membership.members();
        for (copy, site) in members {
            process.jobs.entry(*site).or_default().push_back(Job::Write(*copy, change));
        }
        let idle_before = self.now.saturating_since(process.wrote_at);
        let unfinished = members.keys().copied().collect();
        process.write = Some(Write { change, began_at: self.now, idle_before, fastest: None, unfinished });
    }

    fn finish_write(&mut self) {
        let Some(process) = &mut self.process else { return };
        let Some(write) = process.write.as_ref().filter(|write| write.unfinished.is_empty()) else { return };
        let change = write.change;
        if matches!(change, Change::Append(_)) && process.membership.blocked_since().is_some() {
            return self.coverage.count(Situation::CommitWaitsForQuorum);
        }
        process.write = None;
        process.wrote_at = self.now;
        match change {
            Change::Append(commit) => {
                // The commit may build on one that an earlier process has left unacknowledged.
                self.acknowledged |= process.catalog.content();
                self.coverage.count(Situation::Acknowledged);
                self.note(format_args!("commit {} is acknowledged", commit.trailing_zeros()));
            }
            // A reader can keep the journal from restarting.
            Change::Checkpoint if self.random.u8(..4) > 0 => self.begin_write(Change::RestartJournal),
            Change::RestartJournal => self.coverage.count(Situation::JournalRestarted),
            Change::Checkpoint | Change::ReplaceJournal(_) => {}
        }
    }

    pub(super) fn pass_time(&mut self, time: Duration) -> Checked {
        self.now = self.now + time;
        while let Some(copy) = self.lagging_member() {
            self.coverage.count(Situation::DroppedForLag);
            self.feed(MirrorInput::CopyFailed(copy))?;
        }
        let filling = self.process.as_ref().and_then(|process| process.filling);
        if let Some(filling) = filling.filter(|filling| self.now >= filling.began_at + FILL_TIMEOUT) {
            self.feed(MirrorInput::CopyFailed(filling.copy))?;
        }
        self.feed(MirrorInput::Tick)
    }

    fn lagging_member(&self) -> Option<CopyId> {
        let process = self.process.as_ref()?;
        let write = process.write.as_ref()?;
        // The member that was the fastest may have failed since, and lag alone never drops the last one.
        let other_members = process.membership.members().len().checked_sub(1).filter(|others| *others > 0)?;
        let lag = Lag {
            fastest: write.fastest?,
            last_progress: Duration::ZERO,
            other_members,
            idle_before: write.idle_before,
        };
        write.unfinished.first().copied().filter(|_| self.now >= write.began_at + lag.limit())
    }
}
