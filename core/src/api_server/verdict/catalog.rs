//! The findings about the catalog.

use alloc::format;
use alloc::vec::Vec;
use core::time::Duration;

use super::Severity::{Critical, Warning};
use super::{Cause, Judge, MOST_NAMED, Observed, counted, sentence};
use crate::api_server::ApiServer;
use crate::base::address::ServerAddress;
use crate::base::time::Instant;
use crate::catalog::postgres::standbys::Replication;
use crate::cluster::membership::Member;
use crate::http::refusal::Refusal;

/// How long the catalog counts as full after it has said so. A load balancer then sends no write that could show otherwise.
const FULL_FOR: Duration = Duration::from_secs(10);

/// A command's transactions take milliseconds. If one holds the write lock for this long, the server's writes begin to fail.
const LOCKED_AFTER: Duration = Duration::from_secs(5);

impl ApiServer {
    pub(super) fn is_catalog_full(&self, now: Instant, observed: &Observed) -> bool {
        observed.is_catalog_full || self.catalog_full.is_some_and(|at| now < at + FULL_FOR)
    }
}

impl Judge<'_> {
    pub(super) fn catalog(&mut self) {
        let server = self.server;
        let locked_for = self.observed.mirror.as_ref().and_then(|mirror| mirror.locked_by_command_for);
        if server.serves_old_state() {
            let summary = "The server serves an old state read-only. Objects and access keys may be out of date.";
            let remedy = "When you have rescued your files, restart it with the missing disks. If they are lost, restart it \
                 with `--recover-without-missing-disks`.";
            self.find(Cause::CatalogStale, Critical, summary, remedy);
        } else if let Some(folder) = server.hung_catalog_disk().and_then(|disk| server.folder_of(disk)) {
            let summary = format!("The catalog is on {folder}, which does not respond, so writes wait.");
            let remedy = "Unfreeze the file system if it is frozen. Otherwise take the disk offline or reboot, and start \
                 the server without it: it recovers the catalog from its other disks.";
            self.find(Cause::CatalogDown, Critical, &summary, remedy);
        } else if locked_for >= Some(LOCKED_AFTER) {
            let summary = "A `lode catalog` command keeps the catalog locked, so writes fail.";
            let remedy = "If that command is suspended, resume it or kill it. Otherwise wait until it has finished.";
            self.find(Cause::CatalogDown, Critical, summary, remedy);
        } else if let Some(error) = &self.observed.catalog_error
            && self.observed.mirror.is_some()
        {
            let summary = "The catalog takes no writes or does not answer, so requests fail.";
            let remedy = format!(
                "Check its disks: {}. If half of the disks or more are missing or have failed, bring them back, or \
                 restart with `--recover-without-missing-disks` and then run `lode forget` for those that are lost.",
                error.trim_end_matches('.')
            );
            self.find(Cause::CatalogDown, Critical, summary, &remedy);
        } else if let Some(error) = &self.observed.catalog_error {
            let remedy = format!("Check its database or its disk: {}.", error.trim_end_matches('.'));
            self.find(Cause::CatalogDown, Critical, "The catalog does not answer, so requests fail.", &remedy);
        }
        if server.is_catalog_full(self.now, self.observed) {
            let summary = if self.observed.mirror.is_some() {
                "A disk with a copy of the catalog is full, and the copy cannot move, so new objects are refused."
            } else {
                "The catalog's disk is full, so new objects are refused."
            };
            self.find(
                Cause::CatalogFull,
                Critical,
                summary,
                "Free some space on that disk. Deleting objects still works.",
            );
        }
        if let Some(damage) = server.catalog_damage() {
            let summary = format!("The catalog is damaged, so nothing is written or deleted any more: {damage}.");
            let remedy = "Keep the damaged catalog, and run `lode catalog recover` with an empty one. `lode server` does \
                 this automatically for its built-in catalog.";
            self.find(Cause::CatalogDamaged, Critical, &summary, remedy);
        } else if self.obstacle == Some(Refusal::StaleCatalog) {
            let remedy = if server.own_disks.is_some() {
                "Restart the server: it adds what is missing."
            } else {
                "The catalog was restored from a backup, or a lagging standby has taken over. Run `lode catalog \
                 recover` to add what is missing. If it is a former primary of PostgreSQL, stop it and start its successor instead."
            };
            self.find(
                Cause::CatalogStale,
                Critical,
                "Requests fail, because the catalog is older than the data.",
                remedy,
            );
        } else if server.is_catalog_lost() {
            let remedy = sentence(&Refusal::LostCatalog)
                + " If `lode status` on the original store lists these disks, run `lode drain` for them there, \
                     and empty their directories before you move them.";
            self.find(Cause::CatalogLost, Critical, "The catalog is lost, so no object is served.", &remedy);
        } else if self.observed.may_lack_objects {
            self.incomplete_catalog();
        } else if let Some(copies) = server.foreign_copies() {
            // Two stores may share their disks permanently.
            self.find(
                Cause::ForeignData,
                super::Severity::Notice,
                "The disks hold data that the catalog does not know.",
                &sentence(&copies),
            );
        }
    }

    pub(super) fn catalog_copies(&mut self) {
        let Some(mirror) = &self.observed.mirror else { return };
        if !mirror.lacks_copies(self.disks_for_catalog()) {
            return;
        }
        let copies = counted(mirror.copies.len() as u64, "copy", "copies");
        let summary = format!("The catalog has {copies} instead of {}.", mirror.wanted_copies);
        let empty_directories: Vec<_> = mirror.empty_directories().collect();
        let remedy = match &mirror.filling {
            Some(filling) => format!(
                "Keep the server running: it is filling a new copy in {} ({}% done).",
                filling.copy.directory,
                filling.percent()
            ),
            None if !empty_directories.is_empty() => format!(
                "There is no copy in {}. Mount or replace that disk, or free some space on it, and restart the server. \
                 The log says what has failed.",
                empty_directories.join(" and ")
            ),
            None => "Bring back or replace the disks that are missing or have failed, or free some space on them. The \
                     server then makes a new copy. The log says why a copy was dropped."
                .into(),
        };
        self.find(Cause::CatalogCopies, Warning, &summary, &remedy);
    }

    /// How many disks could hold a copy of the catalog if all of them worked. Those that leave the store do not count.
    fn disks_for_catalog(&self) -> usize {
        let membership = &self.server.membership;
        let is_leaving = |disk: &ServerAddress| {
            membership.is_forgotten(disk) || membership.member(disk).is_some_and(Member::is_draining)
        };
        self.server.own_disks.iter().flat_map(|disks| &disks.all).filter(|disk| !is_leaving(disk)).count()
    }

    pub(super) fn standbys(&mut self) {
        let Some(replication) = &self.observed.replication else { return };
        if let Some(summary) = replication.second_primary() {
            self.find(Cause::SecondPrimary, Warning, &summary, Replication::SECOND_PRIMARY_REMEDY);
        }
        if !replication.risks_writes() {
            return;
        }
        let summary = "PostgreSQL has no synchronous standby, so a failover can lose acknowledged writes.";
        let start = if replication.standbys.is_empty() { "Start a standby, and set" } else { "Set" };
        let remedy = format!(
            "{start} `synchronous_standby_names` on the primary at {}. With Patroni, turn on `synchronous_mode_strict`.",
            replication.primary
        );
        self.find(Cause::NoSynchronousStandby, Warning, summary, &remedy);
    }

    pub(super) fn root_secret(&mut self) {
        if self.observed.needs_other_secret {
            let summary = "The root secret of this server cannot decrypt the copy of the access keys, users and settings \
                           on the disks.";
            let remedy = "Give all servers the same root key; they then encrypt the copy again. Keep the old secret until \
                          this warning is gone: `lode catalog recover` would need it in `--old-key-file`.";
            self.find(Cause::OtherRootSecret, Warning, summary, remedy);
        }
    }

    /// Whether nobody knows what this disk holds, so that giving it up needs `--force`.
    pub(super) fn is_left_out(&self, server: &ServerAddress) -> bool {
        self.observed.may_lack_objects
            && self.server.upkeep.as_ref().is_some_and(|upkeep| !upkeep.state.was_read(server))
    }

    fn incomplete_catalog(&mut self) {
        let summary = "The last recovery could not read all disks. Until a recovery is complete, no version is removed from \
             buckets with Object Lock, the parts of deleted objects remain, kept versions do not expire, and \
             earlier deletions may not free space.";
        let recover = if self.server.own_disks.is_some() {
            "restart the server, without the directories of forgotten disks"
        } else {
            "run `lode catalog recover` again"
        };
        let missing =
            self.server.missing_servers().into_iter().filter(|server| self.is_left_out(server)).take(MOST_NAMED);
        let commands: Vec<_> = missing.map(|server| format!("`lode forget --force {server}`")).collect();
        let remedy = if commands.is_empty() {
            format!("Once the disks are back, replaced, or removed with `lode forget --force`, {recover}.")
        } else {
            format!("Bring the disks back, or remove them permanently with {}. Then {recover}.", commands.join(" and "))
        };
        self.find(Cause::CatalogIncomplete, Warning, summary, &remedy);
    }
}
