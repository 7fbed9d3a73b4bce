//! The table of all background tasks. It wakes them, hands them their answers, and passes on their news.

use alloc::string::String;
use alloc::vec::Vec;

use super::catalog_check::{CatalogCheck, Verdict};
use super::clearing::Clearing;
use super::collection::Collection;
use super::context::UpkeepContext;
use super::copy_check::CopyCheck;
use super::displaced::Displaced;
use super::introductions::Introductions;
use super::job::Ended;
use super::labelling::LabelOutcome;
use super::labels::Labels;
use super::leases::Duty;
use super::lifecycle::Lifecycles;
use super::passes::Passes;
use super::polls::{AbsenceWatch, OwnerPoll, SettingsPoll, SickReports};
use super::rebalance::Rebalance;
use super::repairs::Repairs;
use super::report::{TaskState, TaskStatus};
use super::run::Run;
use super::settling::Settling;
use super::staleness::Staleness;
use super::state::{CatalogTrust, News, UpkeepState};
use super::sweep::Sweep;
use super::task::{CatalogOutcome, Task};
use super::telling::Telling;
use super::tombstones::Tombstones;
use crate::api_server::messages::upkeep::UpkeepInput;
use crate::api_server::pending::{Pending, TaskId};
use crate::base::id::OperationId;
use crate::base::time::{Instant, earliest};
use crate::catalog::interface::{Answer, RecoveryAnswer};
use crate::cluster::config::UpkeepConfig;

/// Makes the struct and all that goes through its fields. Each request of a client asks for the deadline, so there is no `dyn`.
macro_rules! tasks {
    (|$first_at:ident, $config:ident| $($field:ident: $task:ty = $new:expr, needs $trust:ident;)*) => {
        #[derive(Debug, Clone)]
        pub(in crate::api_server) struct Tasks {
            $(pub(super) $field: $task,)*
        }

        impl Tasks {
            pub(super) fn new($first_at: Instant, $config: &UpkeepConfig) -> Self {
                Self { $($field: $new,)* }
            }

            pub(super) fn next_deadline(&self, state: &UpkeepState) -> Option<Instant> {
                let (trust, mut first) = (self.trust(state), None);
                $(if trust >= CatalogTrust::$trust { first = earliest(first, due(&self.$field, state)) })*
                first
            }

            pub(in crate::api_server) fn wake(&mut self, context: &mut UpkeepContext<'_>) {
                $(self.call(CatalogTrust::$trust, context, |tasks, context| tasks.$field.wake(context));)*
                if context.state.throttle.free_at() <= context.now {
                    $(self.call(CatalogTrust::$trust, context, |tasks, context| tasks.$field.step(context));)*
                }
            }

            fn of_catalog(&mut self, task: TaskId, ask: OperationId, outcome: CatalogOutcome, context: &mut UpkeepContext<'_>) {
                $(if task == <$task>::ID { self.$field.catalog_answered(ask, outcome, context) })else*
            }

            fn of_server(&mut self, task: TaskId, input: UpkeepInput, context: &mut UpkeepContext<'_>) {
                $(if task == <$task>::ID { self.$field.server_answered(input, context) })else*
            }

            pub(in crate::api_server) fn statuses(&self, state: &UpkeepState, pending: &Pending) -> Vec<TaskStatus> {
                [$(status(&self.$field, self.trust(state) < CatalogTrust::$trust, state, pending),)*].into()
            }
        }
    };
}

// The tasks run in this order. Each says how much trust in the catalog it needs.
tasks! { |first_at, config|
    absences:   AbsenceWatch = AbsenceWatch,              needs None;
    owners:     OwnerPoll    = OwnerPoll,                 needs None;
    sick:       SickReports  = SickReports,               needs None;
    passes:     Passes       = Passes,                    needs None;
    displaced:  Displaced    = Displaced::default(),      needs None;
    telling:    Telling      = Telling::default(),        needs None;
    newcomers:  Introductions = Introductions::default(), needs None;
    staleness:  Staleness    = Staleness::new(first_at),  needs None;
    catalog:    CatalogCheck = CatalogCheck::default(),   needs None;
    settings:   SettingsPoll = SettingsPoll,              needs None;
    clearing:   Clearing     = Clearing::new(first_at),   needs Full;
    tombstones: Tombstones   = Tombstones::default(),     needs Full;
    // If a server starts again and again, it must not begin with this each time.
    lifecycles: Lifecycles   = Lifecycles::new(first_at + config.lifecycle_every / 12), needs Full;
    labels:     Labels       = Labels::default(),         needs None;
    run:        Run          = Run::new(),                needs Checked;
    settling:   Settling     = Settling::default(),       needs Full;
    // Batches come before pages, because they make room for what pages find.
    repairs:    Repairs      = Repairs::default(),        needs None;
    rebalance:  Rebalance    = Rebalance::new(first_at),  needs None;
    check:      CopyCheck    = CopyCheck::new(first_at),  needs None;
    sweep:      Sweep        = Sweep::new(first_at + config.page_pause), needs Full;
    collection: Collection   = Collection::new(first_at), needs Full;
}

impl Tasks {
    /// Passes an answer of a data server to the task that waits for it.
    pub(in crate::api_server) fn server_answered(
        &mut self,
        task: TaskId,
        input: UpkeepInput,
        error: Option<String>,
        context: &mut UpkeepContext<'_>,
    ) {
        error.into_iter().for_each(|error| context.note_error(task, error));
        self.call(CatalogTrust::None, context, |tasks, context| tasks.of_server(task, input, context));
    }

    /// Passes an answer of the catalog to the task that waits for it.
    pub(in crate::api_server) fn catalog_answered(
        &mut self,
        task: TaskId,
        ask: OperationId,
        outcome: CatalogOutcome,
        context: &mut UpkeepContext<'_>,
    ) {
        let (before, was_lost) = (self.staleness.status(), self.catalog.verdict() == Verdict::Lost);
        match &outcome {
            Ok(Answer::Recovery(RecoveryAnswer::Compared(status))) => self.staleness.stands(ask, *status, context),
            Ok(_) => {}
            Err(failure) => context.note_error(task, alloc::format!("{failure}")),
        }
        self.call(CatalogTrust::None, context, |tasks, context| tasks.of_catalog(task, ask, outcome, context));
        // Any task may have learned that the catalog has another id.
        self.catalog.wake(context);
        let is_renewed = before.zip(self.staleness.status()).is_some_and(|(before, now)| before.id != now.id);
        if is_renewed || (was_lost && self.catalog.verdict() != Verdict::Lost) {
            self.check.start_over(context.now);
            self.labels.abandon_all();
        }
        self.follow_settings(context);
    }

    /// Passes the outcome of a label to the task that waits for it.
    pub(in crate::api_server) fn labelled(
        &mut self,
        ticket: OperationId,
        outcome: LabelOutcome,
        context: &mut UpkeepContext<'_>,
    ) {
        self.call(CatalogTrust::None, context, |tasks, context| {
            if tasks.settling.awaits(ticket) {
                tasks.settling.labelled(ticket, outcome, context);
            } else {
                tasks.collection.labelled(ticket, outcome, context);
            }
        });
    }

    /// The API server is about to stop: delayed messages are sent now.
    pub(in crate::api_server) fn end(&mut self, now: Instant) {
        self.telling.end(now);
        self.newcomers.end(now);
        self.lifecycles.end();
        self.run.end();
    }

    /// A request to the catalog has failed.
    pub(in crate::api_server) fn catalog_has_failed(&mut self, now: Instant) {
        self.staleness.catalog_has_failed(now);
    }

    /// The driver has connected to the catalog again.
    pub(in crate::api_server) fn reconnected(&mut self, context: &mut UpkeepContext<'_>) {
        self.staleness.reconnected(context.now);
        self.catalog.reconnected(context);
        self.follow_settings(context);
    }

    /// An operator has paused or resumed rebalancing through this server.
    pub(in crate::api_server) fn rebalancing_paused(&mut self, is_paused: bool, context: &mut UpkeepContext<'_>) {
        self.rebalance.paused(is_paused, context);
    }

    /// Calls a task if the catalog has the trust that it `needs`, and passes on its news.
    pub(super) fn call(
        &mut self,
        needs: CatalogTrust,
        context: &mut UpkeepContext<'_>,
        task: impl FnOnce(&mut Self, &mut UpkeepContext<'_>),
    ) {
        (context.state.trust, context.state.calm_since) = (self.trust(context.state), self.check.calm_since());
        if context.state.trust >= needs {
            task(self, context);
            core::mem::take(&mut context.state.news).into_iter().for_each(|news| self.hear(news, context));
        }
    }

    /// Whether a page or a batch is under way.
    pub(super) fn is_in_step(&self) -> bool {
        let is_collecting = self.sweep.is_working() || self.collection.is_working();
        self.check.is_working() || self.repairs.is_in_pass() || self.rebalance.is_working() || is_collecting
    }

    fn trust(&self, state: &UpkeepState) -> CatalogTrust {
        if self.catalog.verdict() != Verdict::Checked || self.staleness.is_stale() || state.accepts_stale_catalog {
            return CatalogTrust::None;
        }
        let allows_removal = self.staleness.allows_collection() && state.damage().is_none();
        if allows_removal { CatalogTrust::Full } else { CatalogTrust::Checked }
    }

    fn follow_settings(&mut self, context: &mut UpkeepContext<'_>) {
        self.call(CatalogTrust::None, context, |tasks, context| tasks.settings.wake(context));
    }

    fn hear(&mut self, news: News, context: &mut UpkeepContext<'_>) {
        let now = context.now;
        match news {
            News::GivenUp(server) | News::DrainingServerSwept(server) => self.check.schedule_server(server),
            News::SettingsChanged => self.check.start_over(now),
            News::NewCode => self.check.code_was_found(now),
            News::Tombstones(paths, blobs) => self.tombstones = Tombstones { paths, blobs },
            News::Repaired { ended, has_changed_copies } => {
                if has_changed_copies {
                    self.check.copies_were_repaired(now);
                }
                for Ended { blob, next, moved_bytes } in ended {
                    moved_bytes.into_iter().for_each(|bytes| self.rebalance.moved(bytes));
                    self.check.repair_has_ended(blob, next, now, &context.state.config);
                }
                // A repair may have read other settings.
                self.follow_settings(context);
            }
            News::Turn(Duty::CopyCheck(on), turn) => self.check.turn(on, turn),
            News::Turn(Duty::Sweep(server), turn) => self.sweep.turn(server, turn),
            News::Turn(Duty::Collection, _) => self.collection.give_way(),
            News::LeaseIsDue => {
                let doubts = self.labels.oldest(context.ids.incarnation()).into_iter().chain(self.settling.oldest());
                self.run.renew(doubts.min(), context);
            }
            News::RunsEnded(leases) => self.settling.settle(leases),
            News::ToLabel(versions) => {
                for held in &versions {
                    self.labels.send(held.record.label(), &held.holders, context);
                }
            }
            News::Kept(blob) => self.check.look_at_blob(blob, context.state.config.max_waiting),
            News::AwaitsLabel(ticket, labelling) => self.labels.send_and_wait(ticket, &labelling, context),
            News::LabelledUntil(time) => self.clearing.labelled_until(time, context),
            News::LabelsAnswered => self.run.has_less_doubt(),
        }
    }
}

fn due(task: &impl Task, state: &UpkeepState) -> Option<Instant> {
    earliest(task.next_deadline(state), task.next_step(state).map(|at| at.max(state.throttle.free_at())))
}

fn status<T: Task>(task: &T, is_blocked: bool, state: &UpkeepState, pending: &Pending) -> TaskStatus {
    let activity =
        if task.is_in_pass() || pending.awaited_by(T::ID) > 0 { TaskState::Running } else { TaskState::Idle };
    TaskStatus {
        name: T::ID.0,
        state: if is_blocked { TaskState::Blocked } else { activity },
        due: due(task, state).filter(|_| !is_blocked),
        progress: task.progress(state),
        last_error: state.errors.get(&T::ID).cloned(),
    }
}
