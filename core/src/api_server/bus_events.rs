//! Handles what comes from the message bus: heartbeats, answers to locate queries, and changes of the connection.

use alloc::sync::Arc;

use super::ApiServer;
use super::gate::{Claim, Verdict};
use super::locate_queries::Answered;
use super::messages::ApiEffect;
use crate::base::address::ServerAddress;
use crate::base::id::OperationId;
use crate::base::machine::Effects;
use crate::base::time::Instant;
use crate::cluster::bus::{BusCommand, BusEvent, BusMessage, ReplyRoute};
use crate::cluster::membership::Heard;
use crate::cluster::wire::seal::Sealed;
use crate::cluster::wire::{DiskFault, DiskOwner, Heartbeat, Hello, OwnerId, Warnings, Whereabouts};
use crate::http::transfer::TransferFailure;
use crate::redundancy::placement::hardware::Hardware;

impl ApiServer {
    /// Handles a message, or a change of the connection to the bus.
    pub(super) fn bus_event(&mut self, now: Instant, event: BusEvent, effects: &mut Effects<ApiEffect>) {
        match event {
            BusEvent::Up => {
                self.membership.bus_up(now);
                self.locate_queries.bus_up(now);
                self.keep_up(now, effects, |_, context| context.state.absences.bus_up(context.now));
                self.say_hello(None, effects);
            }
            BusEvent::Down => {
                self.membership.bus_down(now);
                self.locate_queries.bus_down(now);
                self.keep_up(now, effects, |_, context| context.state.absences.bus_down());
            }
            BusEvent::Heartbeat(message) => self.heard(now, &message, effects),
            BusEvent::Answer { route, message } => self.answered(now, route, &message),
            BusEvent::Query(_) => self.counters.malformed_messages += 1,
            BusEvent::QuerySent(route) => self.locate_queries.query_sent(now, route),
        }
    }

    /// Asks all data servers for a heartbeat, or claims those without an owner.
    pub(super) fn say_hello(&self, claim: Option<OwnerId>, effects: &mut Effects<ApiEffect>) {
        let mut message = Hello { incarnation: self.incarnation() }.to_message();
        claim.inspect(|owner| owner.claim(&mut message));
        if let Some(guard) = self.gate.guard() {
            guard.seal(Sealed::Question, &mut message);
        }
        effects.push(ApiEffect::Bus(BusCommand::Query { route: ReplyRoute::Shared, message }));
    }

    fn heard(&mut self, now: Instant, message: &Arc<BusMessage>, effects: &mut Effects<ApiEffect>) {
        let parsed = Heartbeat::parse(message).ok();
        let Some((claim, heartbeat)) =
            parsed.and_then(|parsed| Some((Claim::from_heartbeat(message, &parsed)?, parsed)))
        else {
            self.counters.malformed_messages += 1;
            return;
        };
        let verdict = self.gate.judge(now, message, &heartbeat, &claim);
        if verdict != Verdict::Ignore {
            self.twins.heard(now, &heartbeat, &self.membership, &self.config);
        }
        match verdict {
            Verdict::Use => self.take_in(now, heartbeat, message, effects),
            Verdict::Ignore => {}
            Verdict::Challenge => {
                let (challenge, server, patience) = (self.ids.fresh(), heartbeat.address, self.config.short_patience);
                effects.push(match server.disk().zip(claim.endpoint.clone()) {
                    Some((disk, endpoint)) => ApiEffect::ChallengeDisk { challenge, disk, endpoint, patience },
                    None => ApiEffect::Challenge { challenge, server, patience },
                });
                self.gate.challenges(challenge, claim);
            }
        }
    }

    /// A data server has returned its heartbeat over HTTP, or has not.
    pub(super) fn challenged(
        &mut self,
        now: Instant,
        challenge: OperationId,
        outcome: Result<Arc<BusMessage>, TransferFailure>,
        effects: &mut Effects<ApiEffect>,
    ) {
        let Some(claim) = self.gate.challenge_ends(challenge) else { return };
        match outcome {
            Ok(message) => {
                if let Some(heartbeat) = self.gate.confirm(&claim, &message) {
                    self.take_in(now, heartbeat, &message, effects);
                }
            }
            Err(mut failure) => {
                if let (TransferFailure::Unreachable { reason }, Some(endpoint)) = (&mut failure, claim.endpoint) {
                    *reason = alloc::format!("at {endpoint}: {reason}");
                }
                self.membership.turn_away(now, claim.server, failure);
            }
        }
    }

    /// Uses a heartbeat.
    pub(super) fn take_in(
        &mut self,
        now: Instant,
        heartbeat: Heartbeat,
        message: &BusMessage,
        effects: &mut Effects<ApiEffect>,
    ) {
        self.counters.heartbeats += 1;
        let address = heartbeat.address.clone();
        if !self.admits(now, &address, message, effects) {
            return;
        }
        let (was_draining, known_damaged, known_rotten) = self.to_be_moved(&address);
        let heard = self.membership.heard(now, heartbeat);
        self.membership.disk_told(now, &address, DiskFault::told_by(message));
        self.membership.hardware_told(&address, Hardware::told_by(message));
        self.membership.warnings_told(&address, Warnings::told_by(message));
        self.membership.owner_told(&address, DiskOwner::told_by(message));
        self.membership.space_told(
            &address,
            Heartbeat::dead_bytes_told_by(message),
            Heartbeat::kept_free_told_by(message),
        );
        match heard {
            Heard::Joined => self.counters.joined += 1,
            Heard::Restarted | Heard::Renewed => {}
            Heard::TooMany => {
                self.counters.heartbeats_dropped += 1;
                self.gate.forget(&address);
                return;
            }
        }
        if let Some(disk) = address.disk()
            && let Some(whereabouts) = Whereabouts::told_by(message)
        {
            self.disk_found(disk, whereabouts, effects);
            self.own_disks.iter_mut().for_each(|disks| disks.add(disk));
        }
        let (is_draining, damaged, rotten) = self.to_be_moved(&address);
        // Only the total tells of blobs that compaction has dropped, or of new ones if as many were replaced since the last heartbeat.
        // A scrub may have reset the total meanwhile.
        let has_new_damage =
            damaged > known_damaged || rotten > known_rotten || (damaged > 0 && rotten != known_rotten);
        self.keep_up(now, effects, |upkeep, context| {
            if heard != Heard::Renewed {
                upkeep.joined(&address, context);
            }
            if is_draining != was_draining || has_new_damage {
                upkeep.is_to_be_moved(&address, context);
            }
            upkeep.review(&address, context);
        });
        self.begin_waiting_writes(now, effects);
    }

    /// Whether a server is being drained, how many of its blobs are damaged now, and how many it has found damaged in all.
    fn to_be_moved(&self, address: &ServerAddress) -> (bool, u64, u64) {
        let member = self.membership.member(address);
        member.map_or((false, 0, 0), |member| {
            (member.is_draining(), member.damaged_blobs(), member.warnings.rotten_blobs)
        })
    }

    fn answered(&mut self, now: Instant, route: ReplyRoute, message: &BusMessage) {
        match self.locate_queries.answered(now, route, message) {
            Answered::Counted => self.counters.answers += 1,
            Answered::Malformed => self.counters.malformed_messages += 1,
            Answered::Stray => self.counters.stray_answers += 1,
            Answered::OfStranger => self.gate.note_answer_of_stranger(),
        }
    }
}
