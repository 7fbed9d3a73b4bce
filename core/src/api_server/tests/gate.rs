//! An API server with a cluster key, and those that do not know it.

use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use super::bench::{Bench, YES, address, name, of_ours, of_the_seed, query, upload};
use crate::api_server::messages::{ApiEffect, ApiInput, ApiOperation, ApiResponse};
use crate::base::address::ServerAddress;
use crate::base::id::{Incarnation, OperationId};
use crate::cluster::bus::{BusCommand, BusEvent, BusMessage, ReplyTo};
use crate::cluster::cluster_key::tests::guard;
use crate::cluster::cluster_key::{ClusterGuard, KeyMode};
use crate::cluster::locate::Collect;
use crate::cluster::wire::seal::Sealed;
use crate::cluster::wire::{Answerer, Held, ReceivedQuery};
use crate::http::refusal::Refusal;
use crate::http::transfer::TransferFailure;

fn ours() -> ClusterGuard {
    guard(1, KeyMode::Require)
}

fn bench_with(guard: ClusterGuard) -> Bench {
    let mut bench = Bench::without_bus();
    bench.server = bench.server.guarded(guard);
    bench.feed(ApiInput::Bus(BusEvent::Up));
    bench.now = bench.now + Duration::from_secs(6);
    bench
}

/// The heartbeat of a data server with this key.
fn sealed(number: u8, beat: u64, guard: &ClusterGuard) -> BusMessage {
    let mut message = of_ours(number).to_message();
    guard.seal_heartbeat(&mut message, beat);
    message
}

fn hear(bench: &mut Bench, heartbeat: &BusMessage) -> Vec<ApiEffect> {
    bench.feed(ApiInput::Bus(BusEvent::Heartbeat(heartbeat.clone().into())))
}

/// A data server joins: its heartbeat arrives, and it answers over HTTP.
fn join(bench: &mut Bench, number: u8, beat: u64) {
    let asks = challenges(&hear(bench, &sealed(number, beat, &ours())));
    let [(ask, server)] = asks.as_slice() else { panic!("{asks:?}") };
    assert_eq!(*server, address(number));
    bench.feed(ApiInput::Challenged { challenge: *ask, outcome: Ok(sealed(number, beat, &ours()).into()) });
}

fn challenges(effects: &[ApiEffect]) -> Vec<(OperationId, ServerAddress)> {
    let challenge = |effect: &ApiEffect| {
        let ApiEffect::Challenge { challenge, server, .. } = effect else { return None };
        Some((*challenge, server.clone()))
    };
    effects.iter().filter_map(challenge).collect()
}

#[test]
fn heartbeats_of_an_earlier_run_change_nothing() {
    let mut bench = bench_with(ours());
    join(&mut bench, 1, 1);
    let mut earlier = of_ours(1);
    let details = earlier.details.as_mut().unwrap();
    (details.incarnation, details.draining) = (Incarnation::new(u64::MAX), true);
    let mut recorded = earlier.to_message();
    ours().seal_heartbeat(&mut recorded, 900);
    let asks = challenges(&hear(&mut bench, &recorded));
    let [(ask, _)] = asks.as_slice() else { panic!("{asks:?}") };
    bench.feed(ApiInput::Challenged { challenge: *ask, outcome: Ok(sealed(1, 1, &ours()).into()) });
    assert!(!bench.server.membership().member(&address(1)).unwrap().is_draining());
    assert_eq!((bench.server.counters().heartbeats, bench.server.strangers().unwrap().repeated()), (1, 1));
}

#[test]
fn a_stranger_is_never_chosen_nor_asked() {
    let mut bench = bench_with(ours());
    let strangers = [
        of_ours(7).to_message(),
        of_the_seed(8).to_message(),
        sealed(9, 1, &guard(2, KeyMode::Require)),
        BusMessage { body: of_ours(7).to_message().body, ..sealed(1, 1, &ours()) },
    ];
    for heartbeat in &strangers {
        assert_eq!(hear(&mut bench, heartbeat), []);
    }
    assert_eq!(bench.server.unready_reason(bench.now), Some(Refusal::NoDataServer));
    let effects = bench.request(ApiOperation::Put { name: name(), declared_bytes: Some(3) });
    let refused = ApiResponse::Refused(Refusal::NoDataServer);
    assert!(matches!(effects.as_slice(), [ApiEffect::Respond { response, .. }] if *response == refused), "{effects:?}");
    join(&mut bench, 1, 1);
    for _ in 0..50 {
        let effects = bench.request(ApiOperation::Put { name: name(), declared_bytes: Some(3) });
        assert_eq!(upload(&effects).server, address(1));
    }
    let told = bench.server.strangers().unwrap();
    let servers: Vec<_> = told.servers(bench.now).map(|(server, _)| server.clone()).collect();
    assert_eq!((told.messages(), servers), (4, vec![address(7), address(8), address(9)]));
    assert_eq!(told.servers(bench.now + Duration::from_secs(60)).count(), 0);
}

#[test]
fn a_heartbeat_counts_once() {
    let mut bench = bench_with(ours());
    join(&mut bench, 1, 4);
    assert_eq!(hear(&mut bench, &sealed(1, 5, &ours())), []);
    assert_eq!(bench.server.counters().heartbeats, 2);
    for beat in [5, 4, 1] {
        hear(&mut bench, &sealed(1, beat, &ours()));
    }
    assert_eq!(bench.server.counters().heartbeats, 2);
    assert_eq!(bench.server.strangers().unwrap().repeated(), 3);
}

#[test]
fn recorded_heartbeats_do_not_bring_a_dead_server_back() {
    let mut bench = bench_with(ours());
    join(&mut bench, 1, 1);
    bench.pass(Duration::from_secs(10));
    assert!(!bench.expires_in(1));
    for beat in 2..5 {
        let asks = challenges(&hear(&mut bench, &sealed(1, beat, &ours())));
        let [(ask, _)] = asks.as_slice() else { panic!("{asks:?}") };
        assert_eq!(hear(&mut bench, &sealed(1, beat, &ours())), [], "it is being asked");
        let reason = "connection refused".into();
        bench.feed(ApiInput::Challenged { challenge: *ask, outcome: Err(TransferFailure::Unreachable { reason }) });
        assert!(!bench.expires_in(1));
    }
    join(&mut bench, 1, 5);
    assert!(bench.expires_in(1));
}

#[test]
fn a_server_that_is_not_accepted_does_not_disappear() {
    let mut bench = bench_with(ours());
    let failure = TransferFailure::Distrusted { reason: "its certificate has expired".into() };
    let asks = challenges(&hear(&mut bench, &sealed(1, 1, &ours())));
    let [(ask, _)] = asks.as_slice() else { panic!("{asks:?}") };
    bench.feed(ApiInput::Challenged { challenge: *ask, outcome: Err(failure.clone()) });
    assert!(bench.server.membership().is_empty());
    let servers = vec![(address(1), failure)];
    assert_eq!(bench.server.unready_reason(bench.now), Some(Refusal::Distrusted { servers }));
    assert_eq!(bench.server.membership().turned_away(bench.now + Duration::from_secs(10)).count(), 0);
    join(&mut bench, 1, 2);
    assert_eq!(bench.server.membership().turned_away(bench.now).count(), 0);
    assert_eq!(bench.server.unready_reason(bench.now), None);
}

#[test]
fn only_sealed_answers_count() {
    let mut bench = bench_with(ours());
    join(&mut bench, 1, 1);
    join(&mut bench, 2, 1);
    let effects = bench.request(ApiOperation::Locate { name: name(), collect: Collect::First });
    let command = query(&effects);
    assert_eq!(bench.answer(&command, 2, YES), [], "it is not sealed");
    assert_eq!(bench.server.strangers().unwrap().messages(), 1);
    let BusCommand::Query { route, message } = &command else { panic!("{command:?}") };
    assert!(ours().accepts(Sealed::Question, message));
    let query = BusMessage { reply_to: ReplyTo::new("q".into()), ..message.clone() };
    let answerer = Answerer::new(&address(1), Incarnation::new(2));
    let held = Held::Yes { size_bytes: None, checksum: None };
    let answer = ReceivedQuery::parse(&query).unwrap().answer(&answerer, &held);
    let Some(BusCommand::Answer { mut message, .. }) = answer else { panic!("{answer:?}") };
    ours().seal(Sealed::Answer, &mut message);
    let effects = bench.feed(ApiInput::Bus(BusEvent::Answer { route: *route, message: message.into() }));
    let located = ApiResponse::Located(address(1));
    assert!(
        effects.iter().any(|effect| matches!(effect, ApiEffect::Respond { response, .. } if *response == located)),
        "{effects:?}"
    );
}

#[test]
fn during_the_upgrade_everybody_takes_part() {
    let mut bench = bench_with(guard(1, KeyMode::Offer));
    for heartbeat in [of_ours(1).to_message(), of_the_seed(2).to_message(), sealed(3, 1, &ours())] {
        assert_eq!(hear(&mut bench, &heartbeat), []);
    }
    assert_eq!(bench.server.membership().len(), 3);
    assert_eq!(bench.server.strangers(), None);
}
