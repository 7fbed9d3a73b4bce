//! What both kinds of server share at run time: a driven state machine, a link to the message bus, mailboxes for the
//! requests, and an executor for background tasks.

use std::panic::resume_unwind;
use std::sync::{Arc, Weak};

use futures::FutureExt as _;
use futures::future::BoxFuture;
use lode_core::base::machine::Machine;
use lode_core::cluster::bus::{BusCommand, BusEvent};
use smol::{Executor, Task};

use crate::base::driver::Driver;
use crate::base::liveness::Liveness;
use crate::base::mailbox::Mailboxes;
use crate::base::{flood_log, workers};
use crate::bus::{Bus, BusLink, EventSink, Role};
use crate::node::served::Served;

/// What one kind of server does with the effects of its machine.
pub(crate) trait Kind: Send + Sync + Sized + 'static {
    /// The state machine that makes the decisions.
    type Machine: Machine<Input: Send, Effect: Send> + Send + 'static;

    /// The server's role on the bus.
    const ROLE: Role;

    /// Turns a bus event into an input of the machine.
    fn heard(event: BusEvent) -> InputOf<Self>;

    /// Starts the work for an effect. Runs under the machine's lock, so it must not block and must not feed the
    /// machine. Returns the effect if it is better done synchronously after the lock is released; see
    /// [`Kind::do_at_once`].
    fn carry_out(engine: &Engine<Self>, effect: EffectOf<Self>) -> Option<EffectOf<Self>>;

    /// Does the work of an effect that [`Kind::carry_out`] returned, within a few microseconds, and returns the
    /// completion. If the work would have to wait, this only starts it and returns `None`.
    fn do_at_once(engine: &Engine<Self>, effect: EffectOf<Self>) -> Option<InputOf<Self>>;
}

type InputOf<K> = <<K as Kind>::Machine as Machine>::Input;
type EffectOf<K> = <<K as Kind>::Machine as Machine>::Effect;

/// One server at run time. All its tasks share it.
pub(crate) struct Engine<K: Kind> {
    pub(crate) driver: Driver<K::Machine>,
    pub(crate) mailboxes: Arc<Mailboxes<EffectOf<K>>>,
    pub(crate) served: Served,
    /// The state that only this kind of server needs.
    pub(crate) own: K,
    /// Weak, because the executor owns its tasks, and these own the engine. The server owns the executor. Dropping it
    /// drops the tasks that are left, and with them the engine.
    executor: Weak<Executor<'static>>,
    link: BusLink,
    itself: Weak<Self>,
}

impl<K: Kind> Engine<K> {
    /// Creates the engine. Also returns the future that runs its link to the bus, which the caller must pass to
    /// [`Engine::run`]. The caller must keep the executor until then.
    pub(crate) fn new(
        machine: K::Machine,
        own: K,
        executor: &Arc<Executor<'static>>,
        bus: &dyn Bus,
    ) -> (Arc<Self>, BoxFuture<'static, ()>) {
        let executor = Arc::downgrade(executor);
        let mut bus_work = None;
        let engine = Arc::new_cyclic(|itself: &Weak<Self>| {
            let hears = Weak::clone(itself);
            let events = EventSink::new(move |event| {
                if let Some(engine) = hears.upgrade() {
                    engine.feed(K::heard(event));
                }
            });
            let (link, work) = bus.connect(K::ROLE, events);
            bus_work = Some(work);
            let (driver, mailboxes) = (Driver::new(machine), Mailboxes::new());
            Self { driver, mailboxes, served: Served::default(), own, executor, link, itself: Weak::clone(itself) }
        });
        (engine, bus_work.unwrap_or_else(|| futures::future::ready(()).boxed()))
    }

    /// Passes an input to the machine, and starts the work that the machine asks for.
    pub(crate) fn feed(&self, input: InputOf<K>) {
        let mut at_once = Vec::new();
        self.driver.feed(input, |effect| {
            if let Some(effect) = K::carry_out(self, effect) {
                // Usually there is only one, and an effect is large, so reserve no more than that.
                at_once.reserve_exact(1);
                at_once.push(effect);
            }
        });
        for effect in at_once {
            if let Some(completion) = K::do_at_once(self, effect) {
                self.feed(completion);
            }
        }
    }

    pub(crate) const fn liveness(&self) -> &Liveness {
        self.driver.liveness()
    }

    /// Sends a command to the bus.
    pub(crate) fn tell_bus(&self, command: BusCommand) {
        self.link.send(command);
    }

    pub(crate) const fn link(&self) -> &BusLink {
        &self.link
    }

    /// The engine, for a task to hold. Returns `None` only while the server itself is shutting down.
    pub(crate) fn shared(&self) -> Option<Arc<Self>> {
        self.itself.upgrade()
    }

    /// Spawns a task that belongs to no client connection. If the caller runs on a worker thread, the task runs there
    /// too; otherwise it runs on the server's own executor. If it panics, the server has failed, because the machine would
    /// wait for its completion for ever.
    pub(crate) fn spawn<F>(&self, task: impl FnOnce(Arc<Self>) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        if let Some(engine) = self.shared()
            && let Some(executor) = self.executor_here()
        {
            // Boxed, because each future around it would copy it.
            executor.spawn(self.liveness().task(Box::pin(task(engine))).map(drop)).detach();
        }
    }

    /// Like [`Engine::spawn`], but returns the task, which is cancelled when dropped. Returns `None` only while the
    /// server itself is shutting down.
    pub(crate) fn spawn_owned<F>(&self, task: impl FnOnce(Arc<Self>) -> F) -> Option<Task<F::Output>>
    where
        F: Future<Output: Send + 'static> + Send + 'static,
    {
        let executor = self.executor_here()?;
        let task = self.liveness().task(task(self.shared()?));
        Some(executor.spawn(task.map(|ended| ended.unwrap_or_else(|panic| resume_unwind(panic)))))
    }

    /// Returns `None` only after the server has stopped.
    fn executor_here(&self) -> Option<Arc<Executor<'static>>> {
        workers::executor_here().or_else(|| self.executor.upgrade())
    }

    /// Runs the link to the bus and the machine's timers while `serving` runs. When `serving` ends, leaves the bus.
    pub(crate) async fn run(self: Arc<Self>, bus_work: BoxFuture<'static, ()>, serving: impl Future<Output = ()>) {
        let Some(executor) = self.executor.upgrade() else { unreachable!("a server keeps its executor until it runs") };
        let work = async {
            let bus = executor.spawn(self.liveness().task(bus_work).map(drop));
            let timekeeper = Arc::clone(&self);
            let timer = executor.spawn(async move { timekeeper.keep_time().await });
            let teller = Arc::clone(&self);
            let log = executor.spawn(async move { teller.liveness().while_alive(teller.log_repeated()).await });
            self.liveness().task(serving).map(drop).await;
            self.link.shutdown();
            bus.await;
            // Wait for the cancelled tasks to end. A task that is only dropped keeps the engine alive as long as the
            // executor lives, which others may share. A data server's folder would then stay in use too.
            timer.cancel().await;
            log.cancel().await;
        };
        executor.run(work).await;
    }

    /// Logs periodically, for ever, how often requests were refused.
    async fn log_repeated(&self) {
        loop {
            async_io::Timer::after(flood_log::PERIOD).await;
            self.served.log_repeated();
        }
    }

    /// Wakes the machine at its deadlines. Once it has failed, ends the requests that would wait for it in vain.
    async fn keep_time(&self) {
        let wake = async {
            while !self.driver.has_failed() {
                self.driver.deadline().await;
                self.feed(K::Machine::deadline_reached());
            }
        };
        smol::future::or(self.liveness().failed().map(drop), self.liveness().task(wake).map(drop)).await;
        self.mailboxes.close();
    }
}
