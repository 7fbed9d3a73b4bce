//! Decides whose messages an API server with a [cluster key](crate::cluster::cluster_key) uses.
//!
//! | heartbeat | decision |
//! |---|---|
//! | without a valid code | ignore it, and note a stranger |
//! | of a run that is known, with a higher number than before | use it |
//! | of a run that is known, with the same or a lower number | ignore it: somebody repeats it |
//! | of a run that is not known | challenge the server over HTTP, and use the heartbeat that it returns there |
//!
//! The last rule makes recorded heartbeats of an earlier run useless, whether the server is dead or was restarted: over HTTP,
//! it must prove on the spot that it knows the key, and says which run it is. A run is forgotten when the server is, so the
//! rule applies again when it returns. A server that cannot be asked is reported
//! ([`Membership::turned_away`](crate::cluster::membership::Membership::turned_away)).
//!
//! A disk is challenged at the endpoint that the heartbeat names, and must name the same one in its answer. So a recorded
//! heartbeat cannot lead requests to an endpoint that the disk has left.

use alloc::collections::{BTreeMap, BTreeSet};
use core::time::Duration;

use crate::base::address::ServerAddress;
use crate::base::id::{Incarnation, OperationId};
use crate::base::time::Instant;
use crate::cluster::bus::BusMessage;
use crate::cluster::cluster_key::ClusterGuard;
use crate::cluster::wire::seal::{Sealed, beat_of};
use crate::cluster::wire::{Heartbeat, Whereabouts};

/// How many addresses of strangers are remembered.
const MAX_STRANGERS: usize = 32;

/// A stranger is remembered for this long after its last message.
const REMEMBERED_FOR: Duration = Duration::from_secs(60);

/// Messages that were ignored because their senders do not know the cluster key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Strangers {
    messages: u64,
    repeated: u64,
    servers: BTreeMap<ServerAddress, Instant>,
}

impl Strangers {
    /// How many messages without a valid code were ignored since the start.
    #[must_use]
    pub const fn messages(&self) -> u64 {
        self.messages
    }

    /// How many heartbeats were ignored since the start because they were repeated.
    #[must_use]
    pub const fn repeated(&self) -> u64 {
        self.repeated
    }

    /// The addresses that strangers have announced in the last minute, with the time of the last heartbeat. There are
    /// at most 32. Anybody can announce any address, so the server there may know nothing of it.
    pub fn servers(&self, now: Instant) -> impl Iterator<Item = (&ServerAddress, Instant)> {
        let servers = self.servers.iter().map(|(address, last_heard)| (address, *last_heard));
        servers.filter(move |(_, last_heard)| now < *last_heard + REMEMBERED_FOR)
    }

    fn note(&mut self, now: Instant, server: &ServerAddress) {
        self.messages += 1;
        if let Some(last_heard) = self.servers.get_mut(server) {
            *last_heard = now;
            return;
        }
        if self.servers.len() >= MAX_STRANGERS {
            let oldest = self.servers.iter().min_by_key(|(_, last_heard)| **last_heard);
            if let Some(oldest) = oldest.map(|(address, _)| address.clone()) {
                self.servers.remove(&oldest);
            }
        }
        self.servers.insert(server.clone(), now);
    }
}

/// One run of a data server, and the highest number of its heartbeats so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Run {
    incarnation: Incarnation,
    beat: u64,
}

/// Who is challenged, and where.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Claim {
    pub(super) server: ServerAddress,
    /// Only a disk has one. Challenges at different endpoints do not wait for each other: otherwise, somebody who repeats
    /// an old heartbeat could keep the disk from being found.
    pub(super) endpoint: Option<ServerAddress>,
}

impl Claim {
    /// What a heartbeat claims. `None` if it is of a disk and does not tell where that is.
    pub(super) fn from_heartbeat(heartbeat: &BusMessage, parsed: &Heartbeat) -> Option<Self> {
        let endpoint = match parsed.address.disk() {
            Some(_) => Some(Whereabouts::told_by(heartbeat)?.endpoint),
            None => None,
        };
        Some(Self { server: parsed.address.clone(), endpoint })
    }
}

/// What to do with a heartbeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Use,
    Ignore,
    /// Challenge its sender, and report that with [`Gate::challenges`].
    Challenge,
}

#[derive(Debug, Clone)]
pub(super) struct Gate {
    guard: Option<ClusterGuard>,
    known: BTreeMap<ServerAddress, Run>,
    challenges: BTreeMap<OperationId, Claim>,
    /// The values of `challenges`.
    being_asked: BTreeSet<Claim>,
    max_asked: usize,
    strangers: Strangers,
}

impl Gate {
    /// Uses all messages until there is a key. At most `max_asked` servers are asked at the same time.
    pub(super) fn new(max_asked: usize) -> Self {
        Self {
            guard: None,
            known: BTreeMap::new(),
            challenges: BTreeMap::new(),
            being_asked: BTreeSet::new(),
            max_asked,
            strangers: Strangers::default(),
        }
    }

    pub(super) fn set_guard(&mut self, guard: ClusterGuard) {
        self.guard = Some(guard);
    }

    pub(super) const fn guard(&self) -> Option<&ClusterGuard> {
        self.guard.as_ref()
    }

    pub(super) const fn strangers(&self) -> &Strangers {
        &self.strangers
    }

    /// Remembers a data server that cannot join for lack of a cluster key, although this server requires none.
    pub(super) fn note_stranger(&mut self, now: Instant, server: &ServerAddress) {
        self.strangers.note(now, server);
    }

    /// Judges a heartbeat. `parsed` is its content.
    pub(super) fn judge(&mut self, now: Instant, heartbeat: &BusMessage, parsed: &Heartbeat, claim: &Claim) -> Verdict {
        let Some(guard) = self.guard.as_ref().filter(|guard| guard.is_strict()) else { return Verdict::Use };
        let run = run_of(heartbeat, parsed).filter(|_| guard.accepts(Sealed::Heartbeat, heartbeat));
        let Some(run) = run else {
            self.strangers.note(now, &parsed.address);
            return Verdict::Ignore;
        };
        let known = self.known.get_mut(&parsed.address).filter(|known| known.incarnation == run.incarnation);
        if let Some(known) = known {
            if run.beat <= known.beat {
                self.strangers.repeated += 1;
                return Verdict::Ignore;
            }
            *known = run;
            return Verdict::Use;
        }
        // If too many are being asked, the next heartbeat gets another chance.
        let may_ask = self.challenges.len() < self.max_asked && !self.being_asked.contains(claim);
        if may_ask { Verdict::Challenge } else { Verdict::Ignore }
    }

    /// This server is being challenged.
    pub(super) fn challenges(&mut self, challenge: OperationId, claim: Claim) {
        self.being_asked.insert(claim.clone());
        self.challenges.insert(challenge, claim);
    }

    /// Returns the server that was challenged, unless the challenge has ended before.
    pub(super) fn challenge_ends(&mut self, challenge: OperationId) -> Option<Claim> {
        self.challenges.remove(&challenge).inspect(|claim| _ = self.being_asked.remove(claim))
    }

    /// The server has answered a challenge with this message. Returns its content if it is the server's own heartbeat, and of
    /// a run that was not known.
    pub(super) fn confirm(&mut self, claim: &Claim, message: &BusMessage) -> Option<Heartbeat> {
        let is_as_claimed = |heartbeat: &Heartbeat| Claim::from_heartbeat(message, heartbeat).as_ref() == Some(claim);
        let (heartbeat, server) = (Heartbeat::parse(message).ok().filter(is_as_claimed)?, &claim.server);
        let run = run_of(message, &heartbeat)?;
        if self.known.get(server).is_some_and(|known| known.incarnation == run.incarnation) {
            self.strangers.repeated += 1;
            return None;
        }
        self.strangers.servers.remove(server);
        self.known.insert(server.clone(), run);
        Some(heartbeat)
    }

    /// The server is no longer a member.
    pub(super) fn forget(&mut self, server: &ServerAddress) {
        self.known.remove(server);
    }

    /// A stranger has answered a question on the bus.
    pub(super) const fn note_answer_of_stranger(&mut self) {
        self.strangers.messages += 1;
    }
}

fn run_of(heartbeat: &BusMessage, parsed: &Heartbeat) -> Option<Run> {
    let incarnation = parsed.details.as_ref()?.incarnation;
    Some(Run { incarnation, beat: beat_of(heartbeat)? })
}
