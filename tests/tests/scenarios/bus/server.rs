//! A server from the point of view of the bus: a link and the events that it delivered.

use std::time::{Duration, Instant};

use lode_core::base::id::{Incarnation, OperationId, OperationIds};
use lode_core::cluster::bus::{BusCommand, BusEvent, BusMessage, ReplyRoute, ReplyTo};
use lode_smol::bus::{Bus as _, BusLink, EventSink, RabbitBus, Role};
use smol::channel::Receiver;

/// Time limit for everything that has no limit of its own.
pub(crate) const SOON: Duration = lode_tests::base::wait::BEFORE_TIMEOUTS;

/// A link, with all events that it has delivered, in order.
pub(crate) struct Server {
    pub(crate) link: BusLink,
    events: Receiver<BusEvent>,
    task: smol::Task<()>,
}

impl Server {
    /// Creates a server that tries to reach the broker.
    pub(crate) fn on(url: &str, role: Role) -> Self {
        let bus = RabbitBus::new(url.parse().expect("the harness gives good URLs"));
        let (sender, events) = smol::channel::unbounded();
        let sink = EventSink::new(move |event| {
            // No test here depends on when a query was sent.
            if !matches!(event, BusEvent::QuerySent(_)) {
                // This fails only after the test is over.
                let _ = sender.try_send(event);
            }
        });
        let (link, task) = bus.connect(role, sink);
        Self { link, events, task: smol::spawn(task) }
    }

    /// Creates a server and waits until it has reached the broker.
    pub(crate) fn up_on(url: &str, role: Role) -> Self {
        let server = Self::on(url, role);
        server.expect(&BusEvent::Up, SOON);
        server
    }

    /// The next event, if one arrives within `limit`.
    pub(crate) fn next(&self, limit: Duration) -> Option<BusEvent> {
        smol::block_on(smol::future::or(async { self.events.recv().await.ok() }, async {
            smol::Timer::after(limit).await;
            None
        }))
    }

    /// Checks that the next event is this one. Returns how long it took to arrive.
    #[track_caller]
    pub(crate) fn expect(&self, event: &BusEvent, limit: Duration) -> Duration {
        let began = Instant::now();
        assert_eq!(self.next(limit).as_ref(), Some(event));
        began.elapsed()
    }

    /// Checks that the next event is a query, and returns it.
    #[track_caller]
    pub(crate) fn next_query(&self) -> BusMessage {
        self.next_query_within(SOON)
    }

    #[track_caller]
    pub(crate) fn next_query_within(&self, limit: Duration) -> BusMessage {
        match self.next(limit) {
            Some(BusEvent::Query(message)) => std::sync::Arc::unwrap_or_clone(message),
            other => panic!("expected a query, got {other:?}"),
        }
    }

    pub(crate) fn hears_nothing(&self) -> bool {
        self.next(Duration::from_millis(300)).is_none()
    }

    pub(crate) fn ask(&self, route: ReplyRoute, body: &str) {
        self.link.send(BusCommand::Query { route, message: saying(body) });
    }

    pub(crate) fn answer(&self, to: &ReplyTo, body: &str) {
        self.link.send(BusCommand::Answer { to: to.clone(), message: saying(body) });
    }

    /// Shuts down the link and waits until its future has finished.
    pub(crate) fn shut_down(self) {
        self.link.shutdown();
        let ended = smol::block_on(smol::future::or(
            async {
                self.task.await;
                true
            },
            async {
                smol::Timer::after(SOON).await;
                false
            },
        ));
        assert!(ended, "the link does not end");
    }
}

/// Checks that a query from `api` reaches `data` and that the answer comes back.
#[track_caller]
pub(crate) fn assert_they_talk(api: &Server, data: &Server) {
    let body = format!("q{}", fastrand::u64(..));
    api.ask(ReplyRoute::Shared, &body);
    let query = data.next_query();
    assert_eq!(query.body, body.as_bytes());
    data.answer(&query.reply_to.expect("a query says where its answers go"), &body);
    api.expect(&answered(ReplyRoute::Shared, &body), SOON);
}

pub(crate) fn saying(body: &str) -> BusMessage {
    BusMessage { body: body.into(), ..BusMessage::default() }
}

pub(crate) fn answered(route: ReplyRoute, body: &str) -> BusEvent {
    BusEvent::Answer { route, message: saying(body).into() }
}

pub(crate) fn operation() -> OperationId {
    OperationIds::new(Incarnation::new(fastrand::u64(..))).fresh()
}
