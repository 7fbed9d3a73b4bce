//! The hello message: an API server that has just connected to the bus asks for a heartbeat from every data server.

use alloc::format;

use super::header;
use super::text::encode_text;
use crate::base::id::Incarnation;
use crate::cluster::bus::BusMessage;

/// A request for heartbeats now, not within the next heartbeat period. With it, an API server that has just started or
/// was cut off from the bus knows all data servers again within a moment. It is published like a locate query. Our data
/// servers answer with a heartbeat. The seed's take it for a query about an object that does not exist, and stay
/// silent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Hello {
    /// The run of the API server. It is part of the object name that the seed sees, so that no object has this name.
    pub incarnation: Incarnation,
}

impl Hello {
    /// The request as a bus message.
    #[must_use]
    pub fn to_message(&self) -> BusMessage {
        let body = encode_text(&format!("lode-hello-{}", self.incarnation));
        let mut message = BusMessage { body, ..BusMessage::default() };
        header::set_yes_or_no(&mut message, header::WANTS_HEARTBEATS, true);
        message
    }

    /// Whether a message from the query exchange is a hello and not a locate query.
    #[must_use]
    pub fn is_hello(message: &BusMessage) -> bool {
        header::yes_or_no(message, header::WANTS_HEARTBEATS) == Ok(Some(true))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::id::OperationIds;
    use crate::base::name::ObjectName;
    use crate::cluster::wire::{LocateQuery, decode_text};

    #[test]
    fn it_is_told_from_a_query() {
        let hello = Hello { incarnation: Incarnation::new(1) }.to_message();
        assert!(Hello::is_hello(&hello));
        let id = OperationIds::new(Incarnation::new(1)).fresh();
        let query = LocateQuery { id, name: ObjectName::from_message("test2").unwrap() }.to_message();
        assert!(!Hello::is_hello(&query));
    }

    #[test]
    fn the_seed_reads_a_name_in_it() {
        let hello = Hello { incarnation: Incarnation::new(1) }.to_message();
        let text = decode_text(&hello.body).unwrap();
        assert_eq!(ObjectName::from_message(&text).unwrap().as_str(), "lode-hello-0000000000000001");
    }
}
