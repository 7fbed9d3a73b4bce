//! The findings about single disks, and about the bus over which they are found.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::fmt;

use super::Severity::{Critical, Notice, Warning};
use super::{Cause, Judge, MOST_NAMED, counted};
use crate::base::address::ServerAddress;
use crate::cluster::membership::Member;
use crate::cluster::wire::Whereabouts;

impl Judge<'_> {
    pub(super) fn disks(&mut self) {
        let (api, now, severity) = (self.server, self.now, self.of_lost_disk());
        let hung_catalog = api.hung_catalog_disk();
        api.membership
            .members()
            .filter(|(server, _)| Some(*server) != hung_catalog)
            .for_each(|(server, member)| self.member(server, member));
        let mut missing = api.missing_servers();
        for (server, known) in api.membership.turned_away(now) {
            missing.remove(server);
            self.unreachable(server, &format_args!("it {}", known.failure));
        }
        for server in missing {
            let back = if api.own_disks.is_some() { "Mount it, and restart the server" } else { "Start its server" };
            let has_its_place = |(other, _)| api.folder_of(other) == api.folder_of(server);
            let remedy = if api.own_disks.is_some() && api.membership.members().any(has_its_place) {
                format!(
                    "Another disk is mounted at its directory now. Restart the server with both disks, or run \
                     `lode forget {server}`."
                )
            } else {
                format!("{back}. If it is lost, {}", self.how_to_replace(server))
            };
            self.find_on(
                Some(server),
                Cause::DiskMissing,
                severity,
                &format!("{} is missing.", self.name(server)),
                &remedy,
            );
        }
        for (server, count) in api.twins.found(&api.config.timing) {
            let summary = format!("{count} data servers announce themselves as {server}, so they count as one.");
            let remedy = match server.disk() {
                Some(_) => "One data directory is a copy of another: restart the server without the copy.",
                None => "Restart each with a unique address in `--advertise`.",
            };
            self.find_on(Some(server), Cause::SameAddress, severity, &summary, remedy);
        }
        for (server, _) in api.strangers().iter().flat_map(|strangers| strangers.servers(now)) {
            let remedy = "It lacks the cluster key. Give it the same cluster key as the other servers, or stop it.";
            self.find_on(Some(server), Cause::NoClusterKey, severity, &format!("{server} cannot join."), remedy);
        }
        self.other_store();
    }

    pub(super) fn bus(&mut self) {
        let (api, error) = (self.server, self.observed.bus_error.as_deref());
        if !api.membership.is_bus_up() && (error.is_some() || !self.is_starting()) {
            let (severity, effect) = if api.membership.is_empty() {
                (Critical, "no disk is found")
            } else {
                (Warning, "new servers may not be found")
            };
            let summary = format!("The message broker cannot be used, so {effect}.");
            return self.find(
                Cause::Bus,
                severity,
                &summary,
                &format!(
                    "Check RabbitMQ and `--bus`: {}.",
                    error.unwrap_or("there is no connection").trim_end_matches('.')
                ),
            );
        }
        if let Some(error) = error {
            self.find(Cause::Bus, Warning, "The message broker refuses some operations.", &super::sentence(&error));
        }
        let cut_off = api.membership.members().filter(|(_, member)| member.warnings.lacks_bus);
        if let Some(list) = listed(cut_off.map(|(server, _)| api.endpoint_of(server).unwrap_or(server).clone())) {
            let summary = format!("The disks at {list} cannot reach the message broker, and are used over HTTP.");
            self.find(Cause::Bus, Warning, &summary, "Check `--bus` there. The log of that server has the reason.");
        }
    }

    fn member(&mut self, server: &ServerAddress, member: &Member) {
        let (health, name, severity) = (member.health(), self.name(server), self.of_lost_disk());
        let (on, period) = (Some(server), self.server.config.timing.heartbeat_period());
        if health.has_stuck_disk() {
            let remedy = format!(
                "Check `dmesg`, and unfreeze the file system if it is frozen. The disk is used again once it \
                 responds. If it is dead, {}",
                self.how_to_replace(server)
            );
            return self.find_on(on, Cause::DiskHangs, severity, &format!("{name} does not respond."), &remedy);
        }
        if health.sick_by_own_word().is_some() {
            let remedy = format!(
                "The log has the error. If you can repair the disk, restart its Lode process afterwards. Otherwise, {}",
                self.how_to_replace(server)
            );
            return self.find_on(on, Cause::DiskFailed, severity, &format!("{name} has failed."), &remedy);
        }
        if self.server.membership.is_silent(self.now, server) {
            return self.unreachable(server, &"it does not answer");
        }
        let is_silent = self.now - member.last_heard() > period + period / 2 && self.server.membership.is_bus_up();
        match health.ailment(self.now).map(|ailment| &ailment.symptom) {
            // This comes first: a dead server also misses its heartbeats, and that must not turn its warning into a notice.
            Some(symptom) if health.is_out_of_reach(self.now) && !member.is_full() => self.unreachable(server, symptom),
            _ if is_silent => self.find_on(
                on,
                Cause::DiskSlow,
                Notice,
                &format!("{name} has missed a heartbeat."),
                "Check that its server is running.",
            ),
            Some(symptom) => self.find_on(
                on,
                Cause::DiskSlow,
                Notice,
                &format!("{name} is used only as a last resort: {symptom}."),
                "If this continues, check its load.",
            ),
            None => {}
        }
        if member.warnings.lacks_inodes {
            let remedy = "Delete other files on it, or large objects: `df -i` shows what is left.";
            self.find_on(on, Cause::NoInodes, severity, &format!("{name} has no free inodes."), remedy);
        } else if member.is_full() {
            self.find_on(
                on,
                Cause::DiskFull,
                severity,
                &format!("{name} is full."),
                "Delete objects, or other files on it, or add a disk.",
            );
        }
        self.damage(server, member);
        if member.warnings.lost_bytes > 0 {
            self.truncated(server, member.warnings.lost_bytes);
        }
        if self.server.membership.is_forgotten(server) {
            self.find_on(
                on,
                Cause::Draining,
                Notice,
                &format!("{name} is empty."),
                "Stop its data server, or omit its directory when you next start the server.",
            );
        } else if member.is_draining() {
            self.find_on(
                on,
                Cause::Draining,
                Notice,
                &format!("{name} is being drained."),
                "Leave it running until it is empty. If too few disks would remain for the redundancy setting, add a disk.",
            );
        }
    }

    fn damage(&mut self, server: &ServerAddress, member: &Member) {
        let found = member.warnings.rotten_blobs.max(member.damaged_blobs());
        if found == 0 {
            return;
        }
        let name = self.name(server);
        let has =
            |blobs| format!("{name} has {}.", counted(blobs, "damaged copy or shard", "damaged copies or shards"));
        let (severity, summary, advice) = if self.server.membership.len() > 1 {
            // Repairs hide the damage, so the warning outlasts them.
            let advice = format!(
                "They are rebuilt from the other disks, or removed with their objects. Run `lode scrub {server}` until it \
                 finds no more."
            );
            (Warning, has(found), advice)
        } else if member.damaged_blobs() > 0 {
            let advice = "No other disk has them: run `lode unreadable`, and upload the listed objects again or delete them. \
                 Old versions keep their damaged copies until they expire.";
            (Warning, has(member.damaged_blobs()), advice.to_string())
        } else {
            let advice = format!("Run `lode scrub {server}`, which clears this notice if it finds no damage.");
            (Notice, format!("{name} has returned damaged data, which has since been removed."), advice)
        };
        let remedy = format!("{advice} If new damage keeps appearing, replace the disk.");
        self.find_on(Some(server), Cause::DiskRots, severity, &summary, &remedy);
    }

    fn truncated(&mut self, server: &ServerAddress, lost_bytes: u64) {
        let summary = format!(
            "{} has lost {}: segment files were truncated or removed before its server started.",
            self.name(server),
            counted(lost_bytes, "byte", "bytes")
        );
        let remedy = format!(
            "Data that other disks also hold is restored; data that was only on this disk is lost. Check the disk \
             and its file system. Then run `lode scrub {server}`, which clears this warning if it finds no damage."
        );
        self.find_on(Some(server), Cause::DiskRots, Warning, &summary, &remedy);
    }

    fn unreachable(&mut self, server: &ServerAddress, why: &dyn fmt::Display) {
        let remedy = match self.server.own_disks {
            Some(_) => "Check its load, the log and `dmesg`.",
            None => {
                "Check that its server is running, that its `--advertise` has the right host and port, and the \
                 firewall."
            }
        };
        let summary = format!("{} cannot be used: {why}.", self.name(server));
        self.find_on(Some(server), Cause::DiskUnreachable, self.of_lost_disk(), &summary, remedy);
    }

    fn other_store(&mut self) {
        let foreign = self.server.upkeep.iter().flat_map(|upkeep| upkeep.state.ownership.foreign());
        let places = foreign.map(|(server, heartbeat)| {
            Whereabouts::told_by(heartbeat).map_or_else(|| server.clone(), |at| at.endpoint)
        });
        if let Some(list) = listed(places).filter(|_| !self.server.is_catalog_lost()) {
            let summary = format!("The disks at {list} belong to another store, and are not used.");
            let remedy = "Give each store its own RabbitMQ vhost in `--bus`. If these are one store, give all servers the \
                 same `--catalog`. To use the disks anyway, run `lode catalog share-disks`.";
            self.find(Cause::OtherStore, self.of_lost_disk(), &summary, remedy);
        }
    }

    /// The end of a sentence.
    fn how_to_replace(&self, server: &ServerAddress) -> String {
        let force = if self.is_left_out(server) || self.server.upkeep.is_none() { "--force " } else { "" };
        let Some(folder) = self.server.folder_of(server) else {
            return format!("run `lode forget {force}{server}`, and start a data server on an empty disk.");
        };
        let there = if self.server.own_disks.is_some() { "" } else { " on its machine" };
        let detach =
            if self.server.membership.member(server).is_some() { "detach it with `umount --lazy`, " } else { "" };
        format!(
            "{detach}mount an empty disk at {folder} and run `lode replace {force}{server}`{there}. If Lode runs \
             in a container, restart the container instead of running that command. To continue without a \
             replacement disk, run `lode forget {force}{server}`, and omit the directory when you next start the \
             server."
        )
    }

    fn name(&self, server: &ServerAddress) -> String {
        match (
            self.server.folder_of(server),
            self.server.endpoint_of(server).filter(|_| self.server.own_disks.is_none()),
        ) {
            (Some(folder), Some(endpoint)) => format!("{folder} at {endpoint}"),
            (Some(folder), None) => folder.to_string(),
            (None, _) => server.to_string(),
        }
    }
}

/// `None` if there are no addresses.
fn listed(addresses: impl Iterator<Item = ServerAddress>) -> Option<String> {
    let all: BTreeSet<_> = addresses.collect();
    let named: Vec<_> = all.iter().take(MOST_NAMED).map(ServerAddress::as_str).collect();
    (!all.is_empty()).then(|| named.join(", ") + if all.len() > MOST_NAMED { " and others" } else { "" })
}
