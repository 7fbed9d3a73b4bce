//! The first phase of a run: the driver's steps in a random order, among faults and the actions of an operator.

use std::time::Duration;

use lode_core::catalog::mirror::SiteId;

use super::coverage::Situation;
use super::machine::{Commits, Condition};
use super::world::{Checked, MOST_DISKS, Options, World};

const STEPS: usize = 160;

/// The rest of the numbers is for the end of the run.
const MOST_COMMITS: u32 = Commits::BITS / 2;

#[derive(Debug, Clone, Copy)]
enum Fault {
    Crash,
    /// The next start finds other devices.
    CrashAndSwapDevices,
    IoError,
    Freeze,
    /// Half of the devices hang. If some hang already, they wake, and all others hang.
    HangInTurn,
    Unplug,
    Die,
    Return,
    FillOrEmpty,
    Drain,
    Add,
    Forget,
    Replace,
}

/// One that is listed twice is twice as likely.
const FAULTS: [Fault; 18] = [
    Fault::Crash,
    Fault::CrashAndSwapDevices,
    Fault::CrashAndSwapDevices,
    Fault::IoError,
    Fault::IoError,
    Fault::Freeze,
    Fault::HangInTurn,
    Fault::HangInTurn,
    Fault::Unplug,
    Fault::Die,
    Fault::Return,
    Fault::Return,
    Fault::FillOrEmpty,
    Fault::Drain,
    Fault::Add,
    Fault::Forget,
    Fault::Forget,
    Fault::Replace,
];

impl World {
    pub(super) fn run_with_faults(&mut self) -> Checked {
        // Each run has only some kinds of faults, so that it can repeat these often.
        let faults: Vec<_> = FAULTS.into_iter().filter(|_| self.random.bool()).collect();
        let steps_per_fault = self.random.u8(4..20);
        for _ in 0..STEPS {
            if self.random.u8(..steps_per_fault) > 0 {
                self.step()?;
            } else if let Some(fault) = self.random.choice(&faults) {
                self.inject(*fault)?;
            }
            match self.random.u8(..12) {
                0 | 1 => self.check_some_start()?,
                2 => self.check_promise()?,
                3 => self.check_halves()?,
                _ => {}
            }
        }
        Ok(())
    }

    fn step(&mut self) -> Checked {
        let Some(process) = &self.process else { return self.try_start() };
        if process.is_offline_command && self.random.u8(..12) == 0 {
            self.crash();
            return Ok(());
        }
        match self.random.u8(..20) {
            0..=2 if self.commits_begun < MOST_COMMITS => self.commit(),
            3 => self.checkpoint(),
            4 => self.report_changes()?,
            5 | 6 => {
                let seconds = [1, 1, 3, 3, 6, 12, 70][self.random.usize(..7)];
                self.pass_time(Duration::from_secs(seconds))?;
            }
            _ => self.work()?,
        }
        Ok(())
    }

    /// Ends a few jobs, and delivers a few answers.
    fn work(&mut self) -> Checked {
        for site in self.busy_sites() {
            if self.random.bool() {
                self.run_job(site, false)?;
            }
        }
        while self.random.u8(..5) > 0 && self.deliver_answer()? {}
        Ok(())
    }

    fn try_start(&mut self) -> Checked {
        if self.random.u8(..6) == 0 {
            self.options = Options::draw(&mut self.random);
        }
        let is_offline_command = self.random.u8(..8) == 0;
        self.start(is_offline_command)?;
        if self.process.is_none() {
            self.inject(Fault::Return)?;
        }
        Ok(())
    }

    fn inject(&mut self, fault: Fault) -> Checked {
        let site = SiteId(self.random.usize(..self.machine.directories.len()));
        let device = self.machine.directories[site.0].device;
        self.note(format_args!("fault {fault:?}, drawn with {site:?} on device {device}"));
        match fault {
            Fault::Crash => self.crash(),
            Fault::CrashAndSwapDevices => {
                self.crash();
                for device in 0..self.machine.devices.len() {
                    let condition = if self.random.u8(..3) == 0 { Condition::Absent } else { Condition::Working };
                    self.set_condition(device, condition);
                }
            }
            Fault::IoError => {
                if let Some(site) = self.random.choice(self.busy_sites()) {
                    self.run_job(site, true)?;
                }
            }
            Fault::Freeze => self.set_condition(device, Condition::Frozen),
            Fault::HangInTurn => self.hang_in_turn()?,
            Fault::Unplug => self.set_condition(device, Condition::Absent),
            Fault::Die if self.may_die() => self.set_condition(device, Condition::Dead),
            Fault::Return => self.set_condition(device, Condition::Working),
            Fault::FillOrEmpty => self.machine.directories[site.0].is_full ^= true,
            Fault::Drain if self.machine.staying_disks().len() > 1 => {
                let directory = &mut self.machine.directories[site.0];
                directory.is_draining = directory.disk.is_some();
            }
            Fault::Add if self.machine.staying_disks().len() < MOST_DISKS => self.add_disk(),
            Fault::Forget => self.remove_unused_directories(),
            Fault::Replace if self.may_die() => {
                self.set_condition(device, Condition::Dead);
                self.remove_unused_directories();
                self.add_disk();
            }
            Fault::Die | Fault::Drain | Fault::Add | Fault::Replace => {}
        }
        Ok(())
    }

    fn hang_in_turn(&mut self) -> Checked {
        let devices = &self.machine.devices;
        let mut hanging: Vec<_> = (0..devices.len()).filter(|device| devices[*device] != Condition::Frozen).collect();
        if hanging.len() == devices.len() {
            self.random.shuffle(&mut hanging);
            hanging.truncate(devices.len() / 2);
        } else if let Some(process) = &self.process {
            let is_changing = process.ballot.epoch.former_voters.is_some() && !self.excluded.is_empty();
            self.coverage.count_if(is_changing, Situation::HalvesHungInTurn);
        }
        for device in 0..self.machine.devices.len() {
            self.set_condition(device, if hanging.contains(&device) { Condition::Frozen } else { Condition::Working });
        }
        self.report_changes()
    }

    /// Deaths are rare after the first, because a run ends early if too many devices have died.
    fn may_die(&mut self) -> bool {
        let dead = self.machine.devices.iter().filter(|condition| **condition == Condition::Dead).count();
        self.random.usize(..=4 * dead) == 0 && self.machine.devices.len() > dead + 1
    }

    pub(super) fn set_condition(&mut self, device: usize, condition: Condition) {
        if ![Condition::Dead, condition].contains(&self.machine.devices[device]) {
            self.machine.devices[device] = condition;
            self.note(format_args!("device {device} is {condition:?}"));
        }
    }

    /// The operator forgets the dead directories, and takes out the drained disks that the catalog no longer needs.
    pub(super) fn remove_unused_directories(&mut self) {
        let membership = self.process.as_ref().map(|process| &process.membership);
        for directory in self.machine.directories.iter_mut().filter(|directory| !directory.is_removed) {
            let is_dead = self.machine.devices[directory.device] == Condition::Dead;
            let is_unused = membership.zip(directory.disk).is_some_and(|(membership, disk)| !membership.needs(disk));
            let is_drained = directory.is_draining && is_unused;
            directory.is_removed = is_dead || is_drained;
            self.coverage.count_if(is_dead, Situation::DeadDiskForgotten);
            self.coverage.count_if(is_drained, Situation::DrainedDiskRemoved);
        }
    }
}
