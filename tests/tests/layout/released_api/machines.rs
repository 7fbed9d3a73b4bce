//! A user's own driver of the state machines.

use std::sync::Arc;
use std::time::Duration;

use lode_core::api_server::ApiServer;
use lode_core::api_server::messages::{ApiEffect, ApiInput, ApiOperation, ApiResponse};
use lode_core::base::address::ServerAddress;
use lode_core::base::id::{Incarnation, OperationIds, RequestId};
use lode_core::base::machine::{Effects, Machine};
use lode_core::base::name::ObjectName;
use lode_core::base::time::Instant;
use lode_core::cluster::bus::{BusCommand, BusEvent, BusMessage, Headers, ReplyTo};
use lode_core::cluster::config::{ApiConfig, DataConfig, Timing};
use lode_core::cluster::heartbeat::HeartbeatSender;
use lode_core::cluster::locate::{Collect, Holder, Locate, LocateOutcome, Probe, Respondent};
use lode_core::cluster::membership::{Heard, Membership};
use lode_core::cluster::wire::{
    Answerer, Heartbeat, HeartbeatDetails, Held, LocateAnswer, LocateQuery, ReceivedQuery, SoftwareVersion,
};
use lode_core::data_server::DataServer;
use lode_core::data_server::messages::{DataEffect, DataInput};
use lode_core::redundancy::copies::Copies;
use lode_core::redundancy::space::Space;

use super::name_of;

const SPACE: Space = Space { free_bytes: 1 << 30, total_bytes: 2 << 30 };

fn second(seconds: u64) -> Instant {
    Instant::START + Duration::from_secs(seconds)
}

fn server(number: u16) -> ServerAddress {
    format!("127.0.0.1:750{number}").parse().unwrap()
}

fn cat() -> ObjectName {
    ObjectName::from_segment(b"cat").unwrap()
}

#[test]
fn heartbeats_keep_a_member_until_they_stop() {
    let details = HeartbeatDetails {
        incarnation: Incarnation::new(1),
        space: SPACE,
        accepts_writes: true,
        zone: None,
        draining: false,
        damaged_blobs: 0,
        software: SoftwareVersion::new("mine/1").unwrap(),
    };
    let message = Heartbeat { address: server(1), details: Some(details) }.to_message();
    let mut sender = HeartbeatSender::new(Duration::from_secs(5));
    let mut membership = Membership::new(Duration::from_secs(10), 100);
    sender.bus_up(Instant::START);
    membership.bus_up(Instant::START);

    for expected in ["joined", "renewed"] {
        let now = sender.next_deadline().unwrap();
        assert!(sender.take_due(now));
        let heard = match membership.heard(now, Heartbeat::parse(&message).unwrap()) {
            Heard::Joined => "joined",
            Heard::Renewed => "renewed",
            Heard::Restarted => "restarted",
            Heard::TooMany => "too many",
        };
        assert_eq!(heard, expected);
    }
    assert_eq!(membership.next_deadline(), Some(second(15)));
    assert_eq!(membership.expire(second(15)), [server(1)]);
}

#[test]
fn a_locate_query_finds_the_server_that_says_yes() {
    let respondents = [1, 2].map(|number| (server(number), Respondent::Ours));
    let mut locate = Locate::new(Collect::All, second(1), second(2), false, respondents.into_iter());

    let id = OperationIds::new(Incarnation::new(1)).fresh();
    let BusMessage { reply_to: _, correlation_id, headers, body } = LocateQuery { id, name: cat() }.to_message();
    let sent = BusMessage { reply_to: ReplyTo::new("replies".to_owned()), correlation_id, headers, body };
    let answerer = Answerer::new(&server(1), Incarnation::new(2));
    let held = Held::Yes { size_bytes: Some(4), checksum: None };
    let command = ReceivedQuery::parse(&sent).unwrap().answer(&answerer, &held);
    let Some(BusCommand::Answer { to: _, message }) = command else { panic!("{command:?}") };
    let LocateAnswer { query, address, incarnation: _, held } = LocateAnswer::parse(&message).unwrap();
    assert_eq!(query, Some(id));
    locate.answered(address, held);

    assert_eq!(locate.outcome(second(1)), None);
    assert_eq!(locate.take_direct_questions(second(1), true, 10, second(2)), [(server(2), Probe::Head)]);
    match locate.outcome(second(2)).unwrap() {
        LocateOutcome::Found { holders, unanswered } => {
            assert_eq!(holders, [Holder { address: server(1), size_bytes: Some(4), checksum: None }]);
            assert_eq!(unanswered, [server(2)]);
        }
        other @ (LocateOutcome::Missing | LocateOutcome::Unanswered { silent: _ }) => panic!("{other:?}"),
    }
}

fn api_server() -> ApiServer {
    let config = ApiConfig {
        timing: Timing::default(),
        max_requests: 16,
        max_members: 16,
        max_direct_asks: 16,
        max_direct_asks_beside_bus: 4,
        held_body_bytes: 1 << 20,
        copies: Copies::default(),
        upkeep: None,
        max_attempts: 3,
        short_patience: Duration::from_secs(5),
        long_patience: Duration::from_secs(60),
    };
    ApiServer::new(config, Incarnation::new(1)).unwrap()
}

fn data_server() -> DataServer {
    let config = DataConfig {
        heartbeat_period: Duration::from_secs(5),
        max_requests: 16,
        max_lookups: 16,
        max_damaged: 16,
        reserve_bytes: 1 << 20,
        scrub_every: None,
        scrub_rate_bytes: 1 << 20,
        zone: None,
        software: SoftwareVersion::of_this_crate(),
    };
    DataServer::new(config, server(1), Incarnation::new(2), SPACE).unwrap()
}

fn step<M: Machine>(machine: &mut M, now: Instant, input: M::Input) -> Vec<M::Effect> {
    let mut effects = Effects::new();
    machine.handle(now, input, &mut effects);
    effects.drain().collect()
}

#[test]
fn an_api_server_refuses_a_put_until_it_has_heard_a_data_server() {
    let put = |number| ApiInput::Request {
        request: RequestId(number),
        operation: Box::new(ApiOperation::Put { name: cat(), declared_bytes: Some(4) }),
    };
    assert_eq!(name_of::api_input(&put(1)), "Put");
    let mut api = api_server();
    step(&mut api, Instant::START, ApiInput::Bus(BusEvent::Up));
    let effects = step(&mut api, Instant::START, put(1));
    let [ApiEffect::Respond { request: RequestId(1), response: ApiResponse::Refused(refusal) }] = &effects[..] else {
        panic!("{effects:?}")
    };
    assert_eq!(name_of::refusal(refusal), "NoDataServer");

    let effects = step(&mut data_server(), Instant::START, DataInput::Bus(BusEvent::Up));
    let Some(DataEffect::Bus(BusCommand::Heartbeat(heartbeat))) = effects.first() else { panic!("{effects:?}") };
    step(&mut api, Instant::START, ApiInput::Bus(BusEvent::Heartbeat(Arc::new(heartbeat.clone()))));
    let effects = step(&mut api, Instant::START, put(2));
    assert_eq!(effects.iter().map(name_of::api_effect).collect::<Vec<_>>(), ["Upload"]);
}

#[test]
fn a_data_server_looks_on_its_disk_when_it_is_asked() {
    let mut data = data_server();
    step(&mut data, Instant::START, DataInput::Bus(BusEvent::Up));
    let query = BusMessage {
        reply_to: ReplyTo::new("replies".to_owned()),
        correlation_id: None,
        headers: Headers::from([("lode-negative-answers".to_owned(), "yes".to_owned())]),
        body: br#""cat""#.to_vec(),
    };
    let input = DataInput::Bus(BusEvent::Query(Arc::new(query)));
    assert_eq!(name_of::data_input(&input), "Query");
    let effects = step(&mut data, second(1), input);
    let [DataEffect::LookUp { lookup, name }] = &effects[..] else { panic!("{effects:?}") };
    assert_eq!(*name, cat());

    let effects = step(&mut data, second(1), DataInput::LookedUp { lookup: *lookup, outcome: Ok(None) });
    assert_eq!(effects.iter().map(name_of::data_effect).collect::<Vec<_>>(), ["Answer"]);
}
