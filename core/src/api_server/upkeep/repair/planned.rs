//! The steps of a repair that follows a [`Plan`].

use alloc::vec::Vec;

use super::places::sites;
use super::{AGAIN, DONE, Progress, Repair, Step, Transfer};
use crate::api_server::messages::upkeep::RecodeOutcome;
use crate::api_server::upkeep::context::UpkeepContext;
use crate::api_server::upkeep::plan::{Form, Plan, Rest, Situation};
use crate::base::address::ServerAddress;
use crate::redundancy::erasure::{Holder, Wanted};

/// Only servers or a codec that keep making wrong shards need more.
const MOST_TRANSFERS: usize = 100;

impl Repair {
    pub(super) fn follow_plan(&mut self, wanted: Wanted, context: &mut UpkeepContext<'_>) -> Progress {
        let plan = self.plan(wanted, context);
        if !matches!(plan, Plan::Rest(_))
            && let Some(progress) = self.refresh(matches!(plan, Plan::Retire { .. }), context)
        {
            return progress;
        }
        let gives_up = self.failures >= context.config.max_attempts || self.transfers >= MOST_TRANSFERS;
        match plan {
            Plan::Rest(_) if !self.known.is_readable() && !self.has_asked_everybody => self.ask_everybody_else(context),
            Plan::Rest(Rest::Patience) if self.failures > 0 || self.what.is_conversion() => self.ends(AGAIN, context),
            Plan::Rest(Rest::Done | Rest::Patience | Rest::Lost) => self.ends(DONE, context),
            Plan::Rest(Rest::Room | Rest::Undecodable) => self.ends(AGAIN, context),
            Plan::Recode { .. } | Plan::Copy { .. } if gives_up => self.ends(AGAIN, context),
            Plan::Recode { from, to } => self.wait_for_turn(Transfer::Recode { from, to }, context),
            Plan::Copy { from, to } => self.wait_for_turn(Transfer::Copy { from, to }, context),
            Plan::Distrust(holders) => {
                holders.iter().for_each(|holder| self.distrust(holder));
                self.note(context)
            }
            Plan::Retire { holder, keep } => {
                self.ask_to_retire(holder.entry(), keep.iter().map(Holder::entry).collect(), context)
            }
            Plan::Remove(holder) => self.remove_retired(holder.entry(), context),
        }
    }

    fn plan(&self, wanted: Wanted, context: &mut UpkeepContext<'_>) -> Plan {
        let awaited =
            self.known.silent().map(Holder::from_entry).filter(|holder| context.awaits(&holder.server)).collect();
        let works = |server: &ServerAddress| {
            let has_failed = self.known.refused().contains(server) || context.state.backoff.avoids(context.now, server);
            !has_failed && context.is_asked(server)
        };
        let [held, retired, spoilt] = [self.known.held(), self.known.retired(), self.known.spoilt()]
            .map(|entries| entries.iter().map(Holder::from_entry).collect::<Vec<_>>());
        let may_return =
            |holder: &Holder| context.membership.member(&holder.server).is_none() && !context.is_lost(&holder.server);
        let absent_holders = self.known.silent().map(Holder::from_entry).filter(may_return).count();
        let situation = Situation {
            wanted,
            size_bytes: self.what.blob_bytes,
            held,
            awaited,
            retired,
            spoilt,
            evidence: &self.evidence,
            wanted_move: self.what.wanted_move.as_ref(),
            sites: sites(self.blob(), works, context),
            away_servers: context.away_servers(),
            unavailable_servers: context.sick_servers() + absent_holders,
        };
        situation.plan()
    }

    /// Recoding or checking has ended.
    pub(in crate::api_server::upkeep) fn recoded(
        &mut self,
        outcome: RecodeOutcome,
        context: &mut UpkeepContext<'_>,
    ) -> Progress {
        let Step::Recoding { from, to } = self.step.clone() else { return Progress::GoesOn };
        self.is_stale = true;
        if outcome != RecodeOutcome::Done {
            for holder in &to {
                self.evidence.forget(holder);
                self.known.may_hold(holder.entry());
            }
        }
        match outcome {
            RecodeOutcome::Done => {
                self.evidence.matched(&from, &to);
                to.iter().for_each(|holder| self.stored(holder, context));
            }
            // Its server may not know what is wrong with it, and would confirm it again.
            RecodeOutcome::SourceMissing(holder) => {
                self.distrust(&holder);
                context.state.counters.copies_failed += 1;
                self.give_back(context);
            }
            RecodeOutcome::SourceFailed(holder, failure) => self.source_fails(&holder, &failure, context),
            RecodeOutcome::TargetFailed(holder, failure) => self.target_fails(holder.server, &failure, context),
            RecodeOutcome::Mismatch => {
                context.state.counters.copies_failed += 1;
                self.evidence.mismatched(from);
            }
        }
        self.note(context)
    }

    fn distrust(&mut self, holder: &Holder) {
        self.evidence.distrust(holder);
        self.known.is_wrong(holder.entry());
    }

    /// The length of a copy or a shard.
    pub(super) fn bytes_of(&self, holder: &Holder) -> u64 {
        Form::from_holder(holder).fragment_bytes(self.what.blob_bytes)
    }
}
