//! A deterministic executor. A task gives the world an [`Order`], and goes on when the world has its [`Outcome`]. Tasks
//! run in the order in which they were woken.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use crate::world::checksum_of;
use lode_core::api_server::messages::versions::{VersionHead, VersionOperation};
use lode_core::api_server::messages::{ApiInput, ApiResponse};
use lode_core::base::checksum::Checksum;
use lode_core::base::time::{Instant, WallTime};
use lode_core::catalog::CatalogFailure;
use lode_core::catalog::interface::{Answer, Request};

use super::http::{Received, Sent};
use crate::base::node::Node;
use crate::history::ContentId;
use crate::history::s3_log::Bytes;
use crate::world::exchange::{ExchangeId, S3Put};

/// The numbers of contents that are stored through S3 begin here. Those of other contents are far smaller.
const FIRST_CONTENT: u32 = 1 << 24;

/// What a task wants from the world.
pub(super) enum Order {
    Sleep(Duration),
    /// A client sends a request, and waits so long for the answer.
    Send {
        server: Node,
        request: Sent,
        patience: Duration,
    },
    /// A server answers its client.
    Respond {
        client: ExchangeId,
        response: Option<Received>,
    },
    /// A server passes an operation to its state machine.
    Ask(Box<VersionOperation>),
    Put {
        put: Box<S3Put>,
        body: Bytes,
        is_cut: bool,
    },
    AskCatalog(Box<Request>),
    Feed(Box<ApiInput>),
    /// Nobody waits for the outcome of this step any more.
    Cancel,
}

pub(super) enum Outcome {
    /// The time is over, or the answer has broken off.
    Nothing,
    Http(Received),
    Response(Box<ApiResponse>),
    /// The state machine has relayed this content.
    Content(Box<VersionHead>, Bytes),
    Catalog(Box<Result<Answer, CatalogFailure>>),
}

/// The clocks of the node whose task is running.
#[derive(Clone, Copy)]
pub(super) struct Clocks {
    pub(super) node: Node,
    pub(super) world: Instant,
    pub(super) local: Instant,
    pub(super) wall: WallTime,
}

/// What tasks and the world share. There is only one thread: it has a mutex because a `Host` must be `Sync`.
#[derive(Clone, Default)]
pub(super) struct Desk(Arc<Mutex<Papers>>);

#[derive(Default)]
struct Papers {
    clocks: Option<Clocks>,
    next_step: u64,
    orders: VecDeque<(Node, u64, Order)>,
    waiting: BTreeMap<u64, (Option<Waker>, Option<Outcome>)>,
    woken: VecDeque<u64>,
    /// The rest of the world knows contents only by their numbers.
    contents: Vec<Bytes>,
    numbers: BTreeMap<Bytes, ContentId>,
}

pub(in crate::world) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Desk {
    pub(super) fn clocks(&self) -> Clocks {
        locked(&self.0).clocks.unwrap_or_else(|| unreachable!("only a running task asks for the time"))
    }

    /// Gives an order that has no outcome. Returns the number of its step.
    pub(super) fn tell(&self, order: Order) -> u64 {
        let node = self.clocks().node;
        let mut papers = locked(&self.0);
        let step = papers.next_step;
        papers.next_step += 1;
        papers.orders.push_back((node, step, order));
        step
    }

    pub(super) fn order(&self, order: Order) -> Step {
        let (node, number) = (self.clocks().node, self.tell(order));
        locked(&self.0).waiting.insert(number, (None, None));
        Step { desk: self.clone(), node, number }
    }

    pub(super) fn next_order(&self) -> Option<(Node, u64, Order)> {
        locked(&self.0).orders.pop_front()
    }

    pub(super) fn end_step(&self, step: u64, outcome: Outcome) {
        let waker = locked(&self.0).waiting.get_mut(&step).and_then(|(waker, place)| {
            *place = Some(outcome);
            waker.take()
        });
        waker.into_iter().for_each(Waker::wake);
    }

    /// Equal bytes get the same number, and so the same checksum.
    pub(super) fn number_of(&self, bytes: &Bytes) -> ContentId {
        if bytes.0.is_empty() {
            return ContentId::NOTHING;
        }
        let Papers { contents, numbers, .. } = &mut *locked(&self.0);
        *numbers.entry(bytes.clone()).or_insert_with(|| {
            contents.push(bytes.clone());
            ContentId(FIRST_CONTENT + u32::try_from(contents.len() - 1).unwrap_or(0))
        })
    }

    pub(super) fn bytes_with(&self, checksum: Checksum) -> Option<Bytes> {
        let papers = locked(&self.0);
        papers.numbers.iter().find(|(_, number)| checksum_of(**number) == checksum).map(|(bytes, _)| bytes.clone())
    }

    pub(super) fn bytes_of(&self, content: ContentId) -> Option<Bytes> {
        locked(&self.0).contents.get(usize::try_from(content.0.checked_sub(FIRST_CONTENT)?).ok()?).cloned()
    }
}

/// Waits for the outcome of an order. To drop it cancels the order.
pub(super) struct Step {
    desk: Desk,
    node: Node,
    number: u64,
}

impl Future for Step {
    type Output = Outcome;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Outcome> {
        let mut papers = locked(&self.desk.0);
        let Some((waker, outcome)) = papers.waiting.get_mut(&self.number) else { return Poll::Pending };
        let Some(outcome) = outcome.take() else {
            *waker = Some(context.waker().clone());
            return Poll::Pending;
        };
        papers.waiting.remove(&self.number);
        Poll::Ready(outcome)
    }
}

impl Drop for Step {
    fn drop(&mut self) {
        let mut papers = locked(&self.desk.0);
        if papers.waiting.remove(&self.number).is_some() {
            papers.orders.push_back((self.node, self.number, Order::Cancel));
        }
    }
}

struct Bell {
    desk: Desk,
    task: u64,
}

impl Wake for Bell {
    fn wake(self: Arc<Self>) {
        locked(&self.desk.0).woken.push_back(self.task);
    }
}

struct Task {
    node: Node,
    waker: Waker,
    future: Pin<Box<dyn Future<Output = ()>>>,
}

/// The tasks of all clients and servers.
#[derive(Default)]
pub(super) struct Tasks {
    pub(super) desk: Desk,
    running: BTreeMap<u64, Task>,
    endless: BTreeSet<u64>,
    next: u64,
}

impl Tasks {
    /// Returns the number of the task.
    pub(super) fn spawn(&mut self, node: Node, future: impl Future<Output = ()> + 'static) -> u64 {
        self.next += 1;
        let waker = Waker::from(Arc::new(Bell { desk: self.desk.clone(), task: self.next }));
        waker.wake_by_ref();
        self.running.insert(self.next, Task { node, waker, future: Box::pin(future) });
        self.next
    }

    /// For a task that runs as long as its server.
    pub(super) fn spawn_endless(&mut self, node: Node, future: impl Future<Output = ()> + 'static) {
        let number = self.spawn(node, future);
        self.endless.insert(number);
    }

    pub(super) fn cancel_endless(&mut self) {
        self.running.retain(|number, _| !self.endless.contains(number));
    }

    /// The next task that can go on, and its node.
    pub(super) fn next_woken(&self) -> Option<(u64, Node)> {
        let mut papers = locked(&self.desk.0);
        std::iter::from_fn(|| papers.woken.pop_front()).find_map(|task| Some((task, self.running.get(&task)?.node)))
    }

    pub(super) fn poll(&mut self, number: u64, clocks: Clocks) {
        locked(&self.desk.0).clocks = Some(clocks);
        let Some(task) = self.running.get_mut(&number) else { return };
        if task.future.as_mut().poll(&mut Context::from_waker(&task.waker)).is_ready() {
            self.running.remove(&number);
        }
    }

    /// Drops the tasks with these numbers and nodes, wherever they are.
    pub(super) fn cancel(&mut self, is_meant: impl Fn(u64, Node) -> bool) {
        self.running.retain(|number, task| !is_meant(*number, task.node));
    }

    pub(super) fn is_running(&self, number: u64) -> bool {
        self.running.contains_key(&number)
    }

    /// Endless tasks do not count.
    pub(super) fn is_empty(&self) -> bool {
        self.running.keys().all(|number| self.endless.contains(number))
    }
}

/// Runs two futures at the same time.
pub(super) async fn both(one: impl Future<Output = ()>, other: impl Future<Output = ()>) {
    let (mut one, mut other) = (std::pin::pin!(one), std::pin::pin!(other));
    let mut are_done = (false, false);
    std::future::poll_fn(|context| {
        are_done.0 = are_done.0 || one.as_mut().poll(context).is_ready();
        are_done.1 = are_done.1 || other.as_mut().poll(context).is_ready();
        if are_done == (true, true) { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
}
