//! Heartbeats, expiry and readiness of the whole API server.

use core::time::Duration;

use super::bench::{Bench, address, of_ours};
use crate::api_server::messages::{ApiEffect, ApiInput};
use crate::base::machine::Machine as _;
use crate::cluster::bus::{BusEvent, BusMessage};
use crate::cluster::health::Work;
use crate::cluster::membership::Trust;
use crate::http::refusal::Refusal;
use crate::http::transfer::{DirectAnswer, TransferFailure};

#[test]
fn it_is_ready_once_a_data_server_has_been_heard_of() {
    let mut bench = Bench::with(0, 0);
    assert_eq!(bench.server.unready_reason(bench.now), Some(Refusal::NoDataServer));
    bench.hear(&of_ours(1));
    assert_eq!(bench.server.unready_reason(bench.now), None);
}

#[test]
fn it_forgets_the_silent_at_its_deadline() {
    let mut bench = Bench::with(1, 0);
    let deadline = bench.server.next_deadline().unwrap();
    assert_eq!(deadline - bench.now, Duration::from_secs(10));
    bench.pass(Duration::from_millis(9_999));
    assert!(bench.expires_in(1));
    bench.pass(Duration::from_millis(1));
    assert!(!bench.expires_in(1));
    assert_eq!(bench.server.counters().expired, 1);
}

#[test]
fn malformed_heartbeats_are_counted_and_change_nothing() {
    let mut bench = Bench::with(1, 0);
    for body in [&b"null"[..], b"123", b"", b"\"no address\"", b"\"127.0.0.1:0\"", b"\xff\xfe"] {
        let message = BusMessage { body: body.to_vec(), ..BusMessage::default() };
        assert_eq!(bench.feed(ApiInput::Bus(BusEvent::Heartbeat(message.into()))), []);
    }
    assert_eq!(bench.server.counters().malformed_messages, 6);
    assert_eq!(bench.server.membership().len(), 1);
}

#[test]
fn it_is_not_ready_if_no_data_server_accepts_it() {
    let mut bench = Bench::with(2, 0);
    let failure = TransferFailure::Distrusted { reason: "its certificate has expired".into() };
    bench.server.membership.fails(bench.now, &address(1), Work::Write, &failure);
    assert_eq!(bench.server.unready_reason(bench.now), None);
    bench.server.membership.fails(bench.now, &address(2), Work::Write, &failure);
    let servers = [1, 2].map(|number| (address(number), failure.clone())).to_vec();
    assert_eq!(bench.server.unready_reason(bench.now), Some(Refusal::Distrusted { servers }));
}

/// A distant server, or one with a busy disk, answers its probes late and must still become healthy again.
#[test]
fn a_sick_server_has_time_to_answer_its_probes() {
    let takes = Duration::from_millis(600);
    let mut bench = Bench::with(3, 0);
    let (server, now) = (address(1), bench.now);
    for _ in 0..3 {
        bench.server.membership.fails(now, &server, Work::Read, &TransferFailure::TimedOut);
    }
    assert_eq!(bench.server.membership().trust(now, &server), Trust::Sick);
    for _ in 0..3 {
        let probed_at = bench.server.membership().next_probe().unwrap();
        let effects = bench.pass(probed_at - bench.now);
        let [ApiEffect::AskDirectly { ask, patience, .. }] = effects.as_slice() else { panic!("{effects:?}") };
        assert!(*patience > takes, "{patience:?}");
        bench.now = bench.now + takes;
        bench.feed(ApiInput::AnsweredDirectly { ask: *ask, answer: DirectAnswer::NotHeld });
    }
    assert_eq!(bench.server.membership().trust(bench.now, &server), Trust::Healthy);
}
