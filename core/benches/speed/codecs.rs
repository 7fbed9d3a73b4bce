//! Writing and parsing messages on the bus.

use lode_core::base::checksum::Checksum;
use lode_core::base::id::{Incarnation, OperationId};
use lode_core::base::name::ObjectName;
use lode_core::cluster::bus::{BusCommand, BusMessage, ReplyTo};
use lode_core::cluster::wire::{Answerer, Heartbeat, Held, LocateAnswer, LocateQuery, ReceivedQuery};

use crate::servers::{address, heartbeat};

const HELD: Held = Held::Yes { size_bytes: Some(1 << 20), checksum: Some(Checksum::new([0xab; 32])) };

fn query() -> LocateQuery {
    let name = ObjectName::from_message("photos-2026-11-24-0815.jpg").unwrap();
    LocateQuery { id: OperationId::from_bytes([0x5a; 16]), name }
}

/// A query as a data server receives it.
fn asked() -> BusMessage {
    let reply_to = ReplyTo::new("amq.gen-JzTY20BRgKO-HjmUJj0wLg".to_owned());
    BusMessage { reply_to, ..query().to_message() }
}

fn answerer() -> Answerer {
    Answerer::new(&address(0), Incarnation::new(7))
}

fn answer(held: &Held) -> BusMessage {
    match ReceivedQuery::parse(&asked()).unwrap().answer(&answerer(), held) {
        Some(BusCommand::Answer { message, .. }) => message,
        other => unreachable!("{other:?} is no answer"),
    }
}

measured! {
    write_heartbeat(heartbeat: Heartbeat = heartbeat(address(0))) -> BusMessage {
        heartbeat.to_message()
    }
    read_heartbeat(message: BusMessage = heartbeat(address(0)).to_message()) -> Heartbeat {
        Heartbeat::parse(message).unwrap()
    }
    write_query(query: LocateQuery = query()) -> BusMessage {
        query.to_message()
    }
    read_query(message: BusMessage = asked()) -> ReceivedQuery {
        ReceivedQuery::parse(message).unwrap()
    }
    write_answer(known: (ReceivedQuery, Answerer) = (ReceivedQuery::parse(&asked()).unwrap(), answerer())) -> Option<BusCommand> {
        let (query, answerer) = known;
        query.clone().answer(answerer, &HELD)
    }
    read_answer_yes(message: BusMessage = answer(&HELD)) -> LocateAnswer {
        LocateAnswer::parse(message).unwrap()
    }
    read_answer_no(message: BusMessage = answer(&Held::No)) -> LocateAnswer {
        LocateAnswer::parse(message).unwrap()
    }
}
