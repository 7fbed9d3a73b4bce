//! More queries with private reply queues than the limit allows, on a real broker.

use std::time::Duration;

use lode_core::cluster::bus::{BusCommand, ReplyRoute};
use lode_smol::bus::{DroppedMessages, MAX_PRIVATE_ROUTES, Role};
use lode_tests::base::wait;
use lode_tests::peers::broker::Broker;

use crate::bus::server::{SOON, Server, operation};

/// How long a broker may take to create a thousand queues on a busy machine.
const MANY_QUEUES: Duration = Duration::from_secs(60);

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn private_routes_are_bounded_and_shared_queries_pass_them_by() {
    let url = Broker::shared().vhost();
    let (api, data) = (Server::up_on(&url, Role::Api), Server::up_on(&url, Role::Data));
    let routes: Vec<_> = (0..MAX_PRIVATE_ROUTES + 10).map(|_| operation()).collect();
    for query in &routes {
        api.ask(ReplyRoute::Private(*query), "private");
    }
    api.ask(ReplyRoute::Shared, "shared");
    let before: Vec<_> =
        std::iter::from_fn(|| Some(data.next_query().body)).take_while(|body| body != b"shared").collect();
    assert!(before.len() < MAX_PRIVATE_ROUTES / 2, "the shared query waited for {} private ones", before.len());
    for _ in before.len()..MAX_PRIVATE_ROUTES {
        assert_eq!(data.next_query_within(MANY_QUEUES).body, b"private");
    }
    assert_eq!(api.link.dropped(), DroppedMessages { outgoing: 10, incoming: 0 });
    for query in &routes {
        api.link.send(BusCommand::CloseRoute(*query));
    }
    api.ask(ReplyRoute::Private(operation()), "room again");
    // There is room only after the first of the queues is gone. A query that is dropped for lack of room is sent again.
    wait::until_true(SOON, "there is room again", || {
        api.ask(ReplyRoute::Private(operation()), "room again");
        data.next(Duration::from_millis(50)).is_some()
    });
}
