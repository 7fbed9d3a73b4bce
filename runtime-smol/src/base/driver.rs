//! Drives a state machine of the core: passes inputs and the current time to it, hands on its effects, and wakes it at
//! its deadlines.

use std::panic::resume_unwind;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant as StdInstant};

use async_io::Timer;
use futures::FutureExt;
use lode_core::base::machine::{Effects, Machine};
use lode_core::base::time::Instant;
use smol::channel::{Receiver, Sender};

use crate::base::liveness::Liveness;
use crate::base::mailbox::wake_afterwards;

/// One machine and its clock. Any task may feed inputs. The task that feeds an input also runs the machine, so no
/// request has to wait for another task to wake up.
pub(crate) struct Driver<M: Machine> {
    state: Mutex<State<M>>,
    liveness: Liveness,
    started: StdInstant,
    earlier_deadline: Sender<()>,
    deadline_changed: Receiver<()>,
}

struct State<M: Machine> {
    machine: M,
    effects: Effects<M::Effect>,
    /// The time until which the timer sleeps. `None`: the timer sleeps until it is notified.
    armed: Option<Instant>,
    busy: Duration,
}

impl<M: Machine> Driver<M> {
    /// The machine's clock starts now.
    pub(crate) fn new(machine: M) -> Self {
        // Capacity 1 is enough: a second notification that the deadline has changed says nothing new.
        let (earlier_deadline, deadline_changed) = smol::channel::bounded(1);
        let state = State { machine, effects: Effects::new(), armed: None, busy: Duration::ZERO };
        let (liveness, started) = (Liveness::new(), StdInstant::now());
        Self { state: Mutex::new(state), liveness, started, earlier_deadline, deadline_changed }
    }

    /// Passes one input to the machine, and hands each effect to `carry_out` in order. `carry_out` runs under the
    /// machine's lock, so it must not block and must not feed this machine: it only starts work, or queues it for
    /// another task.
    ///
    /// After a failed assertion the state can no longer be trusted, so all further inputs are dropped. This never panics:
    /// destructors call it, and a panic there would abort the program.
    pub(crate) fn feed(&self, input: M::Input, carry_out: impl FnMut(M::Effect)) {
        let sleeps_too_long = wake_afterwards(|| {
            let mut state = self.lock();
            !self.has_failed() && self.liveness.attempt(|| self.step(&mut state, input, carry_out)).unwrap_or(false)
        });
        if sleeps_too_long {
            // If the channel is full, the same notification is already waiting.
            let _already_told = self.earlier_deadline.try_send(());
        }
    }

    /// Returns whether the timer must be notified.
    fn step(&self, state: &mut State<M>, input: M::Input, mut carry_out: impl FnMut(M::Effect)) -> bool {
        let State { machine, effects, armed, busy } = state;
        let now = self.now();
        machine.handle(now, input, effects);
        for effect in effects.drain() {
            carry_out(effect);
        }
        let next = machine.next_deadline();
        let sleeps_too_long = next.is_some_and(|next| armed.is_none_or(|armed| next < armed));
        if sleeps_too_long {
            *armed = next;
        }
        *busy += self.now().saturating_since(now);
        sleeps_too_long
    }

    /// How long all inputs so far have held the lock. More processors do not shorten this part of the work.
    pub(crate) fn busy(&self) -> Duration {
        self.lock().busy
    }

    /// Waits until the machine's next deadline. Only one task may call this, and it must then feed
    /// [`Machine::deadline_reached`].
    pub(crate) async fn deadline(&self) {
        loop {
            let next = self.arm();
            let Some(next) = next else {
                let _told = self.deadline_changed.recv().await;
                continue;
            };
            let wait = next.saturating_since(self.now());
            if wait == Duration::ZERO {
                return;
            }
            futures::select_biased! {
                _ = self.deadline_changed.recv().fuse() => {}
                _ = FutureExt::fuse(Timer::after(wait)) => {}
            }
        }
    }

    /// Whether the machine, or a task that it depends on, has failed an assertion. Such a machine does nothing any more.
    pub(crate) fn has_failed(&self) -> bool {
        self.liveness.failure().is_some()
    }

    pub(crate) const fn liveness(&self) -> &Liveness {
        &self.liveness
    }

    /// Tells the machine a fact that has no effects, and moves no deadline.
    pub(crate) fn note(&self, fact: impl FnOnce(&mut M)) {
        fact(&mut self.lock().machine);
    }

    /// Gives read access to the machine.
    pub(crate) fn look<R>(&self, look: impl FnOnce(&M, Instant) -> R) -> R {
        let state = self.lock();
        self.liveness.attempt(|| look(&state.machine, self.now())).unwrap_or_else(|panic| resume_unwind(panic))
    }

    fn arm(&self) -> Option<Instant> {
        let mut state = self.lock();
        state.armed = state.machine.next_deadline();
        state.armed
    }

    /// The time on the machine's clock.
    pub(crate) fn now(&self) -> Instant {
        Instant::since_start(self.started.elapsed())
    }

    /// Ignores poisoning, so that the counters of a machine that has failed an assertion can still be read.
    fn lock(&self) -> MutexGuard<'_, State<M>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Fires once, a set time after the request.
    struct Alarm {
        at: Option<Instant>,
        fired: bool,
    }

    enum Input {
        DeadlineReached,
        After(Duration),
    }

    impl Machine for Alarm {
        type Input = Input;
        type Effect = &'static str;

        fn deadline_reached() -> Input {
            Input::DeadlineReached
        }

        fn handle(&mut self, now: Instant, input: Input, effects: &mut Effects<&'static str>) {
            if self.at.take_if(|at| *at <= now).is_some() {
                self.fired = true;
                effects.push("fired");
            }
            match input {
                Input::DeadlineReached => {}
                Input::After(delay) => self.at = Some(now + delay),
            }
        }

        fn next_deadline(&self) -> Option<Instant> {
            self.at
        }
    }

    #[test]
    fn a_machine_that_has_failed_an_assertion_is_never_fed_again() {
        let driver = Driver::new(Alarm { at: None, fired: false });
        let feed = |carry_out: fn(&'static str)| {
            driver.feed(Input::After(Duration::ZERO), carry_out);
            driver.feed(Alarm::deadline_reached(), carry_out);
        };
        assert!(!driver.has_failed());
        feed(|_| panic!("an assertion"));
        assert_eq!(driver.liveness().failure(), Some("an assertion"));
        driver.feed(Input::After(Duration::from_secs(1)), |_| {});
        assert_eq!(driver.look(|alarm, _| alarm.at), None);
    }

    #[test]
    fn it_sleeps_exactly_until_the_deadline_even_when_that_moves_closer() {
        let driver = Driver::new(Alarm { at: None, fired: false });
        let effects = Mutex::new(Vec::new());
        let carry_out = |effect| effects.lock().unwrap().push(effect);
        let started = StdInstant::now();
        driver.feed(Input::After(Duration::from_secs(3600)), carry_out);
        smol::block_on(smol::future::zip(driver.deadline(), async {
            Timer::after(Duration::from_millis(5)).await;
            driver.feed(Input::After(Duration::from_millis(20)), carry_out);
        }));
        assert!(started.elapsed() >= Duration::from_millis(25));
        assert!(started.elapsed() < Duration::from_secs(60));
        driver.feed(Alarm::deadline_reached(), carry_out);
        assert!(driver.look(|alarm, _| alarm.fired));
        assert_eq!(*effects.lock().unwrap(), ["fired"]);
    }
}
