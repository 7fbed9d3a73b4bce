//! Tests that need no broker. `tests/tests/scenarios/own_node.rs` runs the node with RabbitMQ and Lode's servers.

use std::net::SocketAddr;
use std::time::Duration;

use http_types::{Request, StatusCode};
use lode_core::base::name::ObjectName;
use lode_core::base::time::Instant;
use lode_core::cluster::bus::{BusCommand, BusMessage, ReplyTo};
use lode_core::cluster::locate::LocateOutcome;
use lode_core::cluster::wire::Heartbeat;
use smol::Timer;
use smol::future::FutureExt as _;
use smol::net::{TcpListener, TcpStream};

use super::http;
use super::node::{self, Error, Event, Node};

fn second(seconds: u64) -> Instant {
    Instant::since_start(Duration::from_secs(seconds))
}

fn count_members(node: &mut Node, now: Instant) -> usize {
    let (reply, members) = smol::channel::bounded(1);
    node.handle(now, Event::ListMembers { reply });
    members.try_recv().unwrap().len()
}

#[test]
fn it_sends_a_heartbeat_every_five_seconds() {
    let mut node = Node::new("127.0.0.1:7600".parse().unwrap());
    for expected in [0, 5, 10].map(second) {
        assert_eq!(node.next_deadline(), expected);
        node.handle(expected, Event::DeadlineReached);
        assert!(matches!(node.take_commands().last(), Some(BusCommand::Heartbeat(_))));
    }
}

#[test]
fn a_silent_server_is_not_taken_for_a_no_and_expires_after_ten_seconds() {
    let mut node = Node::new("127.0.0.1:7600".parse().unwrap());
    let heartbeat = Heartbeat { address: "127.0.0.1:7501".parse().unwrap(), details: None };
    node.handle(second(2), Event::Heartbeat(heartbeat.to_message()));

    let (reply, outcome) = smol::channel::bounded(1);
    node.handle(second(3), Event::Locate { name: ObjectName::from_segment(b"cat").unwrap(), reply });
    assert_eq!(node.next_deadline(), second(4));
    node.handle(second(4), Event::DeadlineReached);
    assert_eq!(outcome.try_recv(), Ok(LocateOutcome::Unanswered { silent: vec![heartbeat.address] }));

    assert_eq!(count_members(&mut node, second(11)), 1);
    assert_eq!(node.next_deadline(), second(12));
    assert_eq!(count_members(&mut node, second(12)), 0);
}

#[test]
fn it_locates_and_serves_its_own_object_over_http() -> Result<(), Error> {
    smol::block_on(async {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?;
        let node = Node::new(address.to_string().parse()?);
        let (events, inbox) = smol::channel::unbounded();
        let publish = async |command| Ok(events.send(echo(command)).await?);

        let client = async {
            assert_eq!(get_until(address, "/locate/hello", StatusCode::Ok).await, format!("{address}\n"));
            assert_eq!(get_until(address, "/members", StatusCode::Ok).await, format!("{address}\n"));
            assert_eq!(get_until(address, "/objects/hello", StatusCode::Ok).await, "Hello from my own node!\n");
            get_until(address, "/locate/nothing", StatusCode::NotFound).await;
            Ok(())
        };
        let time_limit = async {
            Timer::after(Duration::from_secs(90)).await;
            Err("the expected response did not come".into())
        };
        client.or(time_limit).or(node::drive(node, &inbox, publish)).or(http::serve(&listener, &events)).await
    })
}

/// Stands in for a broker with only this node: each message comes back to it.
fn echo(command: BusCommand) -> Event {
    match command {
        BusCommand::Heartbeat(message) => Event::Heartbeat(message),
        BusCommand::Query { message, .. } => {
            Event::Query(BusMessage { reply_to: ReplyTo::new("queue".to_owned()), ..message })
        }
        BusCommand::Answer { message, .. } => Event::Answer(message),
        BusCommand::CloseRoute(_) => panic!("the node opens no queue for a single query"),
    }
}

/// Repeats a GET until it has this status, because a query may miss its deadline on a busy machine. Returns the body.
async fn get_until(address: SocketAddr, path: &str, status: StatusCode) -> String {
    loop {
        let stream = TcpStream::connect(address).await.unwrap();
        let request = Request::get(format!("http://{address}{path}").as_str());
        let mut response = async_h1::connect(stream, request).await.unwrap();
        if response.status() == status {
            return response.body_string().await.unwrap();
        }
        Timer::after(Duration::from_millis(20)).await;
    }
}
