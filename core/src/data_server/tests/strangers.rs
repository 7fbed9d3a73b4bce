//! A data server with a cluster key.

use super::*;
use crate::cluster::cluster_key::KeyMode;
use crate::cluster::cluster_key::tests::guard;
use crate::cluster::wire::seal::Sealed;

fn question() -> BusMessage {
    let id = OperationIds::new(Incarnation::new(9)).fresh();
    BusMessage { reply_to: ReplyTo::new("q".into()), ..LocateQuery { id, name: name() }.to_message() }
}

fn ask(bench: &mut Bench, question: &BusMessage) -> Vec<DataEffect> {
    bench.feed(DataInput::Bus(BusEvent::Query(question.clone().into())))
}

#[test]
fn it_answers_only_those_who_know_the_key() {
    let ours = guard(1, KeyMode::Require);
    let mut bench = Bench::new();
    bench.server = bench.server.guarded(ours.clone());
    bench.feed(DataInput::Bus(BusEvent::Up));
    bench.now = bench.now + Duration::from_secs(1);
    let mut question = question();
    assert_eq!(ask(&mut bench, &question), []);
    assert_eq!(ask(&mut bench, &Hello { incarnation: Incarnation::new(9) }.to_message()), []);
    assert_eq!(bench.server.questions_of_strangers(), 2);
    ours.seal(Sealed::Question, &mut question);
    let effects = ask(&mut bench, &question);
    let [DataEffect::LookUp { lookup, .. }] = effects.as_slice() else { panic!("{effects:?}") };
    let effects = bench.feed(DataInput::LookedUp { lookup: *lookup, outcome: Ok(None) });
    let [DataEffect::Bus(BusCommand::Answer { message, .. })] = effects.as_slice() else { panic!("{effects:?}") };
    assert!(ours.accepts(Sealed::Answer, message));
    assert_eq!(LocateAnswer::parse(message).unwrap().held, Held::No);
}

#[test]
fn each_of_its_heartbeats_has_a_higher_number() {
    let ours = guard(1, KeyMode::Offer);
    let mut bench = Bench::new();
    bench.server = bench.server.guarded(ours);
    let mut last = 0;
    for _ in 0..3 {
        for heartbeat in [bench.server.heartbeat(), bench.server.heartbeat()] {
            let number = heartbeat.headers.get("lode-beat").unwrap().parse().unwrap();
            assert!(number > last && guard(1, KeyMode::Require).accepts(Sealed::Heartbeat, &heartbeat));
            last = number;
        }
    }
}
