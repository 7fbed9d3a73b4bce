//! The second phase of a run. The faults end, and the mirror must become complete and then rest. After that, as many devices die
//! as the status allows, and commits must go on. So must a later start.

use std::collections::BTreeSet;
use std::time::Duration;

use lode_core::catalog::mirror::{SiteId, SiteRole};

use super::coverage::Situation;
use super::machine::Condition;
use super::world::{Checked, World, require};
use crate::small::Violation;

/// This is longer than any pause before a retry.
const LONG_PAUSE: Duration = Duration::from_secs(3000);
const MOST_PAUSES: usize = 8;

/// A mirror that has not run out of jobs after so many for each site is moving in a circle.
const MOST_JOBS: usize = 300;

impl World {
    pub(super) fn end(&mut self) -> Checked {
        self.note(format_args!("the faults end"));
        if self.process.as_ref().is_some_and(|process| process.is_offline_command) {
            self.crash();
        }
        for device in 0..self.machine.devices.len() {
            self.set_condition(device, Condition::Working);
        }
        for directory in &mut self.machine.directories {
            directory.is_full = false;
        }
        self.remove_unused_directories();

        if !self.come_to_rest()? {
            self.coverage.count(Situation::NeedsRecovery);
            return self.check_recovery_is_needed();
        }
        self.check_complete()?;
        self.kill_promised_devices()
    }

    /// Runs until a long pause causes no effect. Returns whether a commit is acknowledged then.
    fn come_to_rest(&mut self) -> Result<bool, Violation> {
        for _ in 0..MOST_PAUSES {
            let effects_before = self.effects;
            if self.process.is_none() {
                self.start(false)?;
            }
            self.report_changes()?;
            self.finish_jobs()?;
            self.pass_time(LONG_PAUSE)?;
            let is_acknowledged = self.try_commit()?;
            if self.effects == effects_before {
                return Ok(is_acknowledged);
            }
        }
        Err(Violation { checker: "comes_to_rest", text: "each pause still causes effects".to_owned() })
    }

    fn finish_jobs(&mut self) -> Checked {
        for _ in 0..MOST_JOBS {
            while self.deliver_answer()? {}
            let busy = self.busy_sites();
            if busy.is_empty() {
                return Ok(());
            }
            busy.into_iter().try_for_each(|site| self.run_job(site, false))?;
        }
        Err(Violation { checker: "comes_to_rest", text: "the jobs never end".to_owned() })
    }

    /// Returns whether the commit is acknowledged.
    fn try_commit(&mut self) -> Result<bool, Violation> {
        self.commit();
        self.finish_jobs()?;
        Ok(self.process.as_ref().is_some_and(|process| process.write.is_none()))
    }

    /// Only the death of devices excuses a store that accepts no commit.
    fn check_recovery_is_needed(&self) -> Checked {
        let working = self.machine.disks_of(&self.machine.working_sites());
        let is_excused = self.machine.devices.contains(&Condition::Dead) && !self.has_quorum();
        require(is_excused, "commits_go_on", format_args!("no commit is acknowledged, although {working:?} work"))
    }

    /// Whether a server runs, and enough of its voters work. All disks that are still in the store work.
    fn has_quorum(&self) -> bool {
        let working = self.machine.disks_of(&self.machine.working_sites());
        self.process.as_ref().is_some_and(|process| process.ballot.epoch.is_write_quorum(&working))
    }

    fn check_complete(&mut self) -> Checked {
        let Some(process) = &self.process else { return Ok(()) };
        let working = self.machine.working_sites();
        let epoch = &process.ballot.epoch;
        // Commits go on without a quorum for as long as no member fails, but nothing can change.
        if !self.has_quorum() {
            return self.check_recovery_is_needed();
        }
        let staying = self.machine.staying_disks();
        let has_right_voters = staying.is_empty() || (epoch.voters.disks == staying && epoch.former_voters.is_none());
        require(has_right_voters, "becomes_complete", format_args!("the disks are {staying:?}, but {epoch:?}"))?;

        let wanted: Vec<_> = working.into_iter().filter(|site| self.role(*site) != SiteRole::Unwanted).collect();
        if wanted.is_empty() {
            return Ok(());
        }
        let members: Vec<_> = process.membership.members().values().copied().collect();
        let copies = self.options.copies;
        let is_complete = members.iter().all(|site| wanted.contains(site))
            && members.len() == copies.min(wanted.len())
            && self.count_devices(&members) == copies.min(self.count_devices(&wanted));
        let text = format_args!("{copies} copies are wanted in {wanted:?}, but the members are in {members:?}");
        require(is_complete, "becomes_complete", text)?;

        let uses_directory = members.iter().any(|site| self.role(*site) == SiteRole::Preferred);
        self.coverage.count(Situation::Complete);
        self.coverage.count_if(uses_directory, Situation::CompleteInDirectory);
        Ok(())
    }

    fn count_devices(&self, sites: &[SiteId]) -> usize {
        sites.iter().map(|site| self.machine.directories[site.0].device).collect::<BTreeSet<_>>().len()
    }

    fn kill_promised_devices(&mut self) -> Checked {
        let Some(process) = &self.process else { return Ok(()) };
        let status = process.membership.status(self.now, |_| String::new());
        let is_stopped = self.random.bool();
        let failures = if is_stopped { status.survives_while_stopped } else { status.survives_with_writes };
        if failures == 0 {
            return Ok(());
        }
        self.coverage.count(Situation::PromisedDevicesDied);
        let working = self.machine.working_sites();
        let left = self.without_devices(&working, failures);
        if !is_stopped && self.random.bool() {
            self.stall_all_devices()?;
        }
        for site in working.into_iter().filter(|site| !left.contains(site)) {
            self.set_condition(self.machine.directories[site.0].device, Condition::Dead);
        }
        if is_stopped {
            self.crash();
            self.start(false)?;
        }
        // No time passes, and nobody reports the deaths: the commit alone must be enough.
        self.finish_jobs()?;
        let text = format_args!("no commit is acknowledged with {left:?}, although {failures} devices may fail");
        require(self.try_commit()?, "commits_go_on", text)?;
        self.check_some_start()?;

        self.report_changes()?;
        self.finish_jobs()?;
        let text = format_args!("a start with {left:?} does not open, although the server has gone on with them");
        require(self.would_open(&left)?, "restart_goes_on", text)
    }

    /// All devices are reported as hanging, and then wake. A disk that spins up looks the same as one that is about to die.
    fn stall_all_devices(&mut self) -> Checked {
        self.coverage.count(Situation::AllStalledBeforeDeaths);
        let devices = 0..self.machine.devices.len();
        devices.clone().for_each(|device| self.set_condition(device, Condition::Frozen));
        self.report_changes()?;
        devices.for_each(|device| self.set_condition(device, Condition::Working));
        Ok(())
    }
}
