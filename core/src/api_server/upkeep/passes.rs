//! Takes, renews and releases the [`leases`](super::leases) on long passes.

use alloc::format;
use alloc::string::ToString as _;
use alloc::vec::Vec;
use core::hash::Hasher as _;
use core::time::Duration;

use serde_json::Value;
use siphasher::sip::SipHasher13;

use super::context::UpkeepContext;
use super::leases::{Duty, Leases, Pass, Turn};
use super::state::{News, UpkeepState};
use super::task::{CatalogOutcome, Task};
use crate::api_server::pending::TaskId;
use crate::base::id::OperationId;
use crate::base::time::Instant;
use crate::catalog::interface::{Answer, Request, TaskAnswer, TaskRequest};
use crate::catalog::upkeep::{LeaseAnswer, PassResult};

/// How long a lease lasts at most, and so how long the death of its holder delays the work.
const LONGEST_LEASE: Duration = Duration::from_secs(15);

/// How often the catalog is asked within the time of a lease.
const RENEWALS: u32 = 5;

/// Keeps the leases while their passes run.
#[derive(Debug, Clone)]
pub(super) struct Passes;

impl Task for Passes {
    const ID: TaskId = TaskId("leases");

    fn next_deadline(&self, state: &UpkeepState) -> Option<Instant> {
        state.leases.next_at
    }

    /// Renews the leases of this server and asks about those of others, if it is time.
    fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        if context.state.leases.next_at.take_if(|at| *at <= context.now).is_none() {
            return;
        }
        let stands_still = |pass: &Pass| !pass.is_waiting && context.now - pass.advanced_at > LONGEST_LEASE;
        let long = context.state.leases.passes.iter().filter(|(_, pass)| pass.view.is_some() && pass.ask.is_none());
        let (long, view): (Vec<_>, _) =
            (long.map(|(duty, pass)| (duty.clone(), stands_still(pass))).collect(), context.view());
        for (duty, stands_still) in long {
            if stands_still { context.pass_ends(&duty, None) } else { context.ask_for_lease(&duty, view) }
        }
    }

    fn catalog_answered(&mut self, ask: OperationId, outcome: CatalogOutcome, context: &mut UpkeepContext<'_>) {
        if let Some((duty, turn)) = context.leased(ask, outcome) {
            context.tell(News::Turn(duty, turn));
        }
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
            self.tell_catalog(Request::Task(TaskRequest::ReleaseLease {
                task: duty.name(),
                by: self.ids.incarnation(),
                result,
            }));
        }
    }

    /// The catalog has answered. Returns what changes for a pass, if anything does.
    fn leased(&mut self, ask: OperationId, outcome: CatalogOutcome) -> Option<(Duty, Turn)> {
        let again_at = self.now + self.lease_lasts() / RENEWALS;
        let Leases { passes, next_at } = &mut self.state.leases;
        let (duty, pass) = passes.iter_mut().find(|(_, pass)| pass.ask == Some(ask))?;
        let duty = duty.clone();
        pass.ask = None;
        next_at.get_or_insert(again_at);
        let answer =
            if let Ok(Answer::Task(TaskAnswer::Lease(answer))) = outcome { answer } else { LeaseAnswer::Proceed };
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
        let take = Request::Task(TaskRequest::TakeLease { task: duty.name(), by, lasting, view, max_age });
        pass.ask = Some(self.ask_catalog(Passes::ID, take));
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
