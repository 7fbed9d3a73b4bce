//! Divides long passes among the API servers.
//!
//! Each server keeps its own schedule. When a pass goes beyond its first page, the server asks the catalog for the lease on it.
//! If another one has that, it waits and does something else. It then takes over the findings of the other, so each server knows
//! the state of the whole cluster. If the other dies or leaves no findings, it goes on itself.
//!
//! | the pass is | a full page | `Proceed`, or the catalog fails | `Wait`    | `Done`  | it ends, or stands still |
//! |-------------|-------------|---------------------------------|-----------|---------|--------------------------|
//! | short       | → running   | -                               | -         | -       | → over                   |
//! | running     | stays       | stays                           | → waiting | → over  | → over; lease released   |
//! | waiting     | stays       | → running                       | stays     | → over  | → over, if it ends       |
//!
//! Servers rely on each other only while they have the same *view* of the data servers and of the settings of redundancy. So
//! one with a bad link, or one that has missed an event, keeps nobody from working.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::hash::Hasher as _;
use core::time::Duration;

use serde_json::Value;
use siphasher::sip::SipHasher13;

use super::Task;
use super::context::UpkeepContext;
use crate::base::address::ServerAddress;
use crate::base::id::OperationId;
use crate::base::time::Instant;
use crate::catalog::upkeep::{LeaseAnswer, LeaseRequest, PassResult, UpkeepAnswer};
use crate::catalog::{CatalogAnswer, CatalogFailure};

/// How long a lease lasts at most, and so how long the death of its holder delays the work.
const LONGEST_LEASE: Duration = Duration::from_secs(15);
/// How often the catalog is asked within the time of a lease.
const RENEWALS: u32 = 5;

/// A pass that one API server can do for all.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Duty {
    /// The audit of the blobs on one server, or of all.
    Audit(Option<ServerAddress>),
    Sweep(ServerAddress),
    Collection,
}

/// What a task is to do about its pass.
#[derive(Debug, Clone)]
pub(super) enum Turn {
    Wait,
    Resume,
    /// Another server has done it.
    Adopt {
        findings: Value,
        at: Instant,
        took: Duration,
    },
}

/// The passes that this server shares with others.
#[derive(Debug, Clone, Default)]
pub(super) struct Leases {
    passes: BTreeMap<Duty, Pass>,
    /// When to ask the catalog about the long ones.
    next_at: Option<Instant>,
}

#[derive(Debug, Clone)]
struct Pass {
    began: Instant,
    /// A pass of another server will do if it began after this.
    needed_since: Instant,
    advanced_at: Instant,
    /// The view after the first page. `None` while the pass is short.
    view: Option<u64>,
    is_waiting: bool,
    ask: Option<OperationId>,
}

impl Duty {
    fn name(&self) -> String {
        match self {
            Self::Audit(None) => "audit".into(),
            Self::Audit(Some(server)) => format!("audit {server}"),
            Self::Sweep(server) => format!("sweep {server}"),
            Self::Collection => "collection".into(),
        }
    }
}

impl Leases {
    pub(super) const fn next_deadline(&self) -> Option<Instant> {
        self.next_at
    }
}

impl UpkeepContext<'_> {
    /// A pass begins. One of another server will do instead, if that began at most `max_age` ago.
    pub(super) fn pass_begins(&mut self, duty: Duty, max_age: Duration) {
        let (began, needed_since) = (self.now, self.ago(max_age));
        let pass = Pass { began, needed_since, advanced_at: began, view: None, is_waiting: false, ask: None };
        self.state.leases.passes.insert(duty, pass);
    }

    /// A pass has done a page, and there are more.
    pub(super) fn pass_advances(&mut self, duty: &Duty) {
        let Some(pass) = self.state.leases.passes.get_mut(duty) else { return };
        pass.advanced_at = self.now;
        if pass.view.is_none() {
            self.ask_for_lease(duty, self.view());
        }
    }

    /// A pass has ended. Without findings it may also go on, but others cannot rely on it.
    pub(super) fn pass_ends(&mut self, duty: &Duty, findings: Option<Value>) {
        if let Some(Pass { began, view: Some(view), .. }) = self.state.leases.passes.remove(duty) {
            let result =
                findings.map(|findings| PassResult { view, took: self.now - began, findings: findings.to_string() });
            self.tell_catalog(LeaseRequest::Release { task: duty.name(), by: self.ids.incarnation(), result }.into());
        }
    }

    /// Renews the leases of this server and asks about those of others, if it is time.
    pub(super) fn renew_leases(&mut self) {
        if self.state.leases.next_at.take_if(|at| *at <= self.now).is_none() {
            return;
        }
        let stands_still = |pass: &Pass| !pass.is_waiting && self.now - pass.advanced_at > LONGEST_LEASE;
        let long = self.state.leases.passes.iter().filter(|(_, pass)| pass.view.is_some() && pass.ask.is_none());
        let (long, view): (Vec<_>, _) =
            (long.map(|(duty, pass)| (duty.clone(), stands_still(pass))).collect(), self.view());
        for (duty, stands_still) in long {
            if stands_still { self.pass_ends(&duty, None) } else { self.ask_for_lease(&duty, view) }
        }
    }

    /// The catalog has answered. Returns what changes for a pass, if anything does.
    pub(super) fn leased(
        &mut self,
        ask: OperationId,
        outcome: Result<CatalogAnswer, CatalogFailure>,
    ) -> Option<(Duty, Turn)> {
        let again_at = self.now + self.lease_lasts() / RENEWALS;
        let Leases { passes, next_at } = &mut self.state.leases;
        let (duty, pass) = passes.iter_mut().find(|(_, pass)| pass.ask == Some(ask))?;
        let duty = duty.clone();
        pass.ask = None;
        next_at.get_or_insert(again_at);
        let answer = if let Ok(CatalogAnswer::Upkeep(UpkeepAnswer::Lease(answer))) = outcome {
            answer
        } else {
            LeaseAnswer::Proceed
        };
        let turn = match (answer, pass.is_waiting) {
            (LeaseAnswer::Proceed, false) | (LeaseAnswer::Wait, true) => return None,
            (LeaseAnswer::Proceed, true) => {
                (pass.is_waiting, pass.advanced_at) = (false, self.now);
                Turn::Resume
            }
            (LeaseAnswer::Wait, false) => {
                pass.is_waiting = true;
                Turn::Wait
            }
            (LeaseAnswer::Done { result, ago }, _) => {
                passes.remove(&duty);
                Turn::Adopt {
                    findings: result.findings.parse().unwrap_or_default(),
                    at: self.ago(ago),
                    took: result.took,
                }
            }
        };
        Some((duty, turn))
    }

    fn ask_for_lease(&mut self, duty: &Duty, view: u64) {
        let Some(mut pass) = self.state.leases.passes.remove(duty) else { return };
        let (by, lasting, max_age) = (self.ids.incarnation(), self.lease_lasts(), self.now - pass.needed_since);
        let take = LeaseRequest::Take { task: duty.name(), by, lasting, view, max_age };
        pass.ask = Some(self.ask_catalog(Task::Leases, take.into()));
        pass.view.get_or_insert(view);
        self.state.leases.passes.insert(duty.clone(), pass);
    }

    fn lease_lasts(&self) -> Duration {
        self.state.config.claim_lasts.min(LONGEST_LEASE)
    }

    /// The time this long ago, but not before this server started.
    fn ago(&self, time: Duration) -> Instant {
        Instant::START + (self.now - Instant::START).saturating_sub(time)
    }

    /// A hash of what the findings of a pass depend on, beside the blobs.
    fn view(&self) -> u64 {
        let mut hasher = SipHasher13::new_with_keys(self.config.copies.most() as u64, 0);
        hasher.write(format!("{:?}", self.state.settings.get()).as_bytes());
        for (server, member) in self.servers() {
            hasher.write(server.as_str().as_bytes());
            hasher.write(&[self.is_asked(server), member.is_draining(), member.accepts_writes()].map(u8::from));
            hasher.write(&member.details().map_or(0, |details| details.incarnation.number()).to_le_bytes());
            hasher.write(&member.damaged_blobs().to_le_bytes());
        }
        hasher.finish()
    }
}
