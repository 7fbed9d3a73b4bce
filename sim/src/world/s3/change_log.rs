//! Logs the changes that no client waits for. Does what `runtime-smol/src/api/change_log.rs` does, in clusters with upkeep.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use lode_core::base::time::Instant;
use lode_core::catalog::changes::Subject;
use lode_core::catalog::interface::{Answer, ChangeLogRequest, Request};
use lode_core::s3_service::Host as _;

use crate::base::node::Node;
use crate::world::World;
use crate::world::queue::Event;

/// The shortest and the longest pause between two looks. It doubles with each failure.
const PAUSE: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(16));

/// The task that an API server has begun last, and its pause.
pub(super) struct Logger {
    task: Option<u64>,
    pause: Rc<Cell<Duration>>,
}

impl World<'_> {
    pub(crate) fn begin_logging(&mut self, node: Node) {
        if self.is_kept_up() {
            self.s3.loggers.insert(node, Logger { task: None, pause: Rc::new(Cell::new(PAUSE.0)) });
            self.queue.push(self.now + PAUSE.0, Event::Logs { node, run: self.process(node).run });
        }
    }

    /// The pause of an API server is over. It stops before the last calls, which must have the servers to themselves.
    pub(crate) fn logs_changes(&mut self, node: Node, run: u32) {
        let is_over =
            self.history.calm != Instant::START || (!self.history.outside.is_empty() && self.now >= self.settled_at());
        let Some(logger) = self.s3.loggers.get(&node).filter(|_| self.run_of(node) == Some(run) && !is_over) else {
            return;
        };
        let (pause, is_busy) =
            (Rc::clone(&logger.pause), logger.task.is_some_and(|task| self.s3.tasks.is_running(task)));
        self.queue.push(self.now + pause.get(), Event::Logs { node, run });
        // A look that finds nothing only costs time. And without faults, this task must not hide that a handler forgot the log.
        if is_busy || self.marked().iter().all(|subject| self.plan.faults.is_empty() && self.s3_waits_for(subject)) {
            return;
        }
        let (server, service) = self.s3_server(node);
        let task = self.s3.tasks.spawn(node, async move {
            let is_logged = service.log_changes().await.is_ok();
            pause.set(if is_logged { PAUSE.0 } else { (2 * pause.get()).min(PAUSE.1) });
            if is_logged && server.random().is_multiple_of(8) {
                let _is_tried_again = service.compact_changes().await;
            }
        });
        self.s3.loggers.entry(node).and_modify(|logger| logger.task = Some(task));
        self.s3_goes_on();
    }

    /// A server that is suspended does not count: it may never go on.
    pub(crate) fn is_logging(&self) -> bool {
        let running = self.s3.loggers.iter().filter(|(node, _)| self.process(**node).paused.is_none());
        running.filter_map(|(_, logger)| logger.task).any(|task| self.s3.tasks.is_running(task))
    }

    /// What waits for the log.
    pub(crate) fn marked(&mut self) -> Vec<Subject> {
        let marked = ChangeLogRequest::List { only_marked: true, after: None, limit: usize::MAX };
        let Some(Answer::ChangeLog(page)) = self.look_into_catalog(&Request::ChangeLog(marked)) else {
            return Vec::new();
        };
        page.changes.into_iter().map(|change| change.subject).collect()
    }
}
