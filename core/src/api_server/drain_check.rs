//! Decides whether a client may drain a disk. With too few disks or machines left, a drain would weaken the data that undo
//! windows protect, just as a weaker setting would.

use alloc::vec::Vec;

use super::ApiServer;
use super::setting_check::survived;
use crate::base::address::ServerAddress;
use crate::cluster::wire::Heartbeat;
use crate::redundancy::erasure::{Redundancy, Settings};
use crate::redundancy::placement::position::Position;

/// Why a drain is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "buckets with an undo window need {form:#}, and would tolerate fewer failures without {server}: first add a disk with \
     free space in its place, or lower their redundancy. To lower it without waiting, run `lode catalog set-redundancy` on \
     the server"
)]
pub struct DrainRefusal {
    server: ServerAddress,
    form: Redundancy,
}

impl ApiServer {
    /// Whether a drain of this server needs a [check](Self::check_drain). A broken disk protects nothing, so it may always go.
    #[doc(hidden)]
    #[must_use]
    pub fn drain_needs_check(&self, server: &ServerAddress) -> bool {
        self.upkeep.is_some()
            && self.membership.member(server).is_none_or(|member| {
                let is_broken = member.health().sick_by_own_word().is_some() && !member.health().has_stuck_disk();
                !is_broken && !member.is_of_the_seed()
            })
    }

    /// Checks the start of a drain. The caller holds the [lease](crate::catalog::redundancy_change::Change::lease), and has
    /// since fetched the settings and the heartbeats of the working servers. Older heartbeats could hide another drain.
    ///
    /// # Errors
    /// If data that an undo window protects would survive less.
    #[doc(hidden)]
    pub fn check_drain(
        &self,
        settings: &Settings,
        server: &ServerAddress,
        heartbeats: &[Heartbeat],
    ) -> Result<(), DrainRefusal> {
        let mut staying = Vec::new();
        let mut writable = Vec::new();
        for Heartbeat { address, details } in heartbeats {
            let Some(details) = details else { continue };
            if address == server && details.draining {
                return Ok(());
            }
            if address != server && !details.draining {
                let position = self.membership.position(address);
                staying.push(position);
                writable.extend(details.accepts_writes.then_some(position));
            }
        }
        let leaving = self.membership.position(server);
        // Full disks still hold data, but cannot take over any. So the check must pass both with and without them.
        let is_weakened = |form: &Redundancy| weakens(*form, &staying, leaving) || weakens(*form, &writable, leaving);
        match settings.protected_forms(self.config.copies).into_iter().find(is_weakened) {
            Some(form) => Err(DrainRefusal { server: server.clone(), form }),
            None => Ok(()),
        }
    }
}

/// Whether large or small blobs with this setting survive less without the leaving server.
fn weakens<'a>(setting: Redundancy, staying: &[Position<'a>], leaving: Position<'a>) -> bool {
    let all = [staying, &[leaving]].concat();
    let survives_less = |form| {
        let before = survived(form, &all);
        before.least(survived(form, staying)) != before
    };
    staying.len() < setting.servers() || survives_less(setting) || survives_less(Redundancy::Copies(setting.copies()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::redundancy::placement::position::tests::{positions, servers};

    #[test]
    fn the_last_disk_of_a_machine_stays_while_the_machine_is_needed() {
        let servers = servers(&[["", "m", "x"], ["", "m", "y"], ["", "n", "x"], ["", "o", "x"]]);
        for (setting, leaving, expected) in
            [("3", 0, false), ("3", 3, true), ("2", 3, false), ("2+1", 3, true), ("2+2", 0, true)]
        {
            let mut staying = positions(&servers);
            let leaving = staying.remove(leaving);
            assert_eq!(weakens(setting.parse().unwrap(), &staying, leaving), expected, "{setting}");
        }
    }
}
