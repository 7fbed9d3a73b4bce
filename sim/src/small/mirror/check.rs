//! The rules for each epoch and for each possible start.

use std::collections::BTreeSet;

use lode_core::catalog::mirror::{Epoch, Opening, SiteId, StartDecision};

use super::coverage::Situation;
use super::machine::CopyFiles;
use super::world::{Checked, World, require};
use crate::small::Violation;

impl World {
    pub(super) fn check_epoch(&mut self, epoch: &Epoch) -> Checked {
        let first = self.epochs.entry(epoch.number).or_insert_with(|| epoch.clone());
        require(first == epoch, "epochs_are_unique", format_args!("{first:?} and {epoch:?} share a number"))
    }

    pub(super) fn check_opening(&self, opening: &Opening, present: &[SiteId]) -> Checked {
        let start = format_args!("a start with {present:?}");
        let deleted = opening.ballot.epoch.members.intersection(&self.deleted).next();
        require(deleted.is_none(), "deleted_is_unneeded", format_args!("{start} looks for {deleted:?}"))?;

        let newest = self.machine.files(opening.newest).cloned().unwrap_or_default();
        let lost = self.acknowledged & !newest.content();
        let text = format_args!("{start} opens {}, which lacks commit {}", opening.newest, lost.trailing_zeros());
        require(lost == 0, "nothing_lost", text)?;

        for member in &opening.members {
            let fits = |files: &CopyFiles| {
                files.position == newest.position && files.database | newest.journal == newest.content()
            };
            let text = format_args!("{start} gives {member} the journal of {}, which does not fit", opening.newest);
            require(self.machine.files(*member).is_some_and(fits), "journal_fits", text)?;
        }
        Ok(())
    }

    /// Checks what a start would do if the power failed now, and any of the directories came back.
    pub(super) fn check_some_start(&mut self) -> Checked {
        let present: Vec<_> = self.machine.sites().filter(|_| self.random.u8(..3) > 0).collect();
        self.would_open(&present).map(drop)
    }

    /// Checks the starts of both halves, which must never go on without each other.
    pub(super) fn check_halves(&mut self) -> Checked {
        let mut sites: Vec<_> = self.machine.sites().collect();
        self.random.shuffle(&mut sites);
        let (one, other) = sites.split_at(sites.len() / 2);
        let both_open = self.would_open(one)? & self.would_open(other)?;
        require(!both_open, "one_history", format_args!("both {one:?} and {other:?} would start alone"))
    }

    pub(super) fn would_open(&self, present: &[SiteId]) -> Result<bool, Violation> {
        let StartDecision::Open(opening) = self.machine.findings(present).decide() else { return Ok(false) };
        self.check_opening(&opening, present)?;
        Ok(true)
    }

    /// Checks the status against a power failure after which as many devices are missing as it allows.
    pub(super) fn check_promise(&mut self) -> Checked {
        let Some(process) = &self.process else { return Ok(()) };
        let status = process.membership.status(self.now, |_| String::new());
        // The status cannot know of a failure that nobody has reported, so such a device counts as one that still works.
        let healthy = process.sites.iter().filter(|(_, site)| site.is_healthy);
        let healthy: Vec<_> = healthy.map(|(id, _)| *id).collect();

        if status.survives > 0 {
            let left = self.without_devices(&healthy, status.survives);
            let mut copies = left.iter().flat_map(|site| self.machine.directories[site.0].copies.values());
            let is_kept = copies.any(|files| files.position.is_filled && self.acknowledged & !files.content() == 0);
            require(is_kept, "status_is_true", format_args!("{left:?} have no current copy, despite {status:?}"))?;
        }
        if status.survives_while_stopped > 0 {
            self.coverage.count(Situation::PromiseChecked);
            let left = self.without_devices(&healthy, status.survives_while_stopped);
            let text = format_args!("a start with {left:?} does not open, despite {status:?}");
            require(self.would_open(&left)?, "status_is_true", text)?;
        }
        Ok(())
    }

    /// The sites that are left if so many of their devices fail.
    pub(super) fn without_devices(&mut self, sites: &[SiteId], failures: usize) -> Vec<SiteId> {
        let device = |site: &SiteId| self.machine.directories[site.0].device;
        let mut devices = Vec::from_iter(sites.iter().map(device).collect::<BTreeSet<_>>());
        for _ in 0..failures.min(devices.len()) {
            devices.swap_remove(self.random.usize(..devices.len()));
        }
        sites.iter().copied().filter(|site| devices.contains(&device(site))).collect()
    }
}
