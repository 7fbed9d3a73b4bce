//! Proves that a message on the bus comes from a server that knows the [cluster key](crate::cluster::cluster_key).
//!
//! The code in the header `lode-mac` covers the kind of the message, its body, its `correlation_id` and all other
//! headers that begin with `lode-`. Brokers may add headers of their own, so these are not covered. Neither is
//! `reply_to`, which only the driver knows. Servers without a key ignore the code.
//!
//! A heartbeat also has a number that grows within one incarnation, so that nobody can repeat it.

use alloc::string::ToString as _;
use alloc::vec::Vec;

use super::header;
use crate::cluster::bus::BusMessage;
use crate::cluster::cluster_key::{ClusterGuard, Proof, Purpose};

/// The kind of a message on the bus. A code for one kind is not valid for another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sealed {
    /// From a data server to all API servers.
    Heartbeat,
    /// From an API server to all data servers: a locate query or a hello.
    Question,
    /// From a data server to the API server that asked.
    Answer,
}

impl Sealed {
    const fn purpose(self) -> Purpose {
        match self {
            Self::Heartbeat => Purpose::Heartbeat,
            Self::Question => Purpose::Question,
            Self::Answer => Purpose::Answer,
        }
    }
}

impl ClusterGuard {
    /// Adds the code to a message, after all its other headers are set.
    pub fn seal(&self, kind: Sealed, message: &mut BusMessage) {
        let proof = self.keys().sign(kind.purpose(), parts(message));
        header::set(message, header::MAC, proof.to_string());
    }

    /// Numbers a heartbeat, and adds the code. The number must be greater than that of every earlier heartbeat of the
    /// same incarnation.
    pub fn seal_heartbeat(&self, message: &mut BusMessage, beat: u64) {
        header::set(message, header::BEAT, beat.to_string());
        self.seal(Sealed::Heartbeat, message);
    }

    /// Whether to use a message: it was sealed with the key, or this server accepts everybody.
    #[must_use]
    pub fn accepts(&self, kind: Sealed, message: &BusMessage) -> bool {
        !self.is_strict() || self.is_sealed(kind, message)
    }

    fn is_sealed(&self, kind: Sealed, message: &BusMessage) -> bool {
        let proof: Option<Proof> = header::text(message, header::MAC).and_then(|proof| proof.parse().ok());
        proof.is_some_and(|proof| self.keys().verify(kind.purpose(), parts(message), &proof))
    }
}

/// The number of a heartbeat; `None` if it has none.
pub(crate) fn beat_of(heartbeat: &BusMessage) -> Option<u64> {
    header::number(heartbeat, header::BEAT).ok().flatten()
}

/// What the code covers. The headers are ordered by name, so their order on the way does not matter.
fn parts(message: &BusMessage) -> Vec<&[u8]> {
    let correlation_id = message.correlation_id.as_deref().unwrap_or_default();
    let mut parts = Vec::with_capacity(32);
    parts.extend([message.body.as_slice(), correlation_id.as_bytes()]);
    let covered = message.headers.iter().filter(|(name, _)| name.starts_with("lode-") && *name != header::MAC);
    parts.extend(covered.flat_map(|(name, value)| [name.as_bytes(), value.as_bytes()]));
    parts
}

#[cfg(test)]
mod tests {
    use alloc::borrow::ToOwned as _;
    use alloc::string::String;

    use proptest::prelude::*;

    use super::*;
    use crate::base::id::{Incarnation, OperationIds};
    use crate::base::name::ObjectName;
    use crate::cluster::cluster_key::KeyMode;
    use crate::cluster::cluster_key::tests::guard;
    use crate::cluster::wire::{Heartbeat, LocateQuery};

    fn query() -> BusMessage {
        let id = OperationIds::new(Incarnation::new(1)).fresh();
        LocateQuery { id, name: ObjectName::from_message("test2").unwrap() }.to_message()
    }

    /// Computed with Python's `hmac`, over the label and each part behind its length.
    #[test]
    fn the_code_is_the_one_that_others_compute() {
        let mut heartbeat = Heartbeat { address: "127.29.1.1:22345".parse().unwrap(), details: None }.to_message();
        guard(7, KeyMode::Require).seal_heartbeat(&mut heartbeat, 3);
        let expected = "4186c08999599ec0f23fbc9a61cd2900b6abf3e01d73161d41aa0378becb3c55";
        assert_eq!(heartbeat.headers.get("lode-mac"), Some(expected));
        assert_eq!(beat_of(&heartbeat), Some(3));
    }

    #[test]
    fn only_the_same_message_of_the_same_kind_with_the_same_key_is_accepted() {
        let (ours, others) = (guard(1, KeyMode::Require), guard(2, KeyMode::Require));
        let mut message = query();
        assert!(!ours.accepts(Sealed::Question, &message), "it is not sealed");
        ours.seal(Sealed::Question, &mut message);
        assert!(ours.accepts(Sealed::Question, &message));
        assert!(!others.accepts(Sealed::Question, &message));
        assert!(!ours.accepts(Sealed::Answer, &message));
        assert!(guard(2, KeyMode::Offer).accepts(Sealed::Answer, &message), "it accepts everybody");
        let changes: [fn(&mut BusMessage); 5] = [
            |message| message.body.push(b' '),
            |message| message.correlation_id = None,
            |message| drop(message.headers.remove("lode-negative-answers")),
            |message| drop(message.headers.insert("lode-held".to_owned(), "yes".to_owned())),
            |message| drop(message.headers.insert("lode-mac".to_owned(), "0".repeat(64))),
        ];
        for change in changes {
            let mut changed = message.clone();
            change(&mut changed);
            assert!(!ours.accepts(Sealed::Question, &changed), "{changed:?}");
        }
    }

    #[test]
    fn what_brokers_and_drivers_add_does_not_matter() {
        let ours = guard(1, KeyMode::Require);
        let mut message = query();
        ours.seal(Sealed::Question, &mut message);
        message.headers.insert("x-received-from".to_owned(), "another broker".to_owned());
        message.reply_to = crate::cluster::bus::ReplyTo::new("amq.gen-1".to_owned());
        assert!(ours.accepts(Sealed::Question, &message));
    }

    proptest! {
        #[test]
        fn a_stranger_cannot_guess_the_code(mac: String, body: Vec<u8>) {
            let mut message = BusMessage { body, ..query() };
            message.headers.insert("lode-mac".to_owned(), mac);
            prop_assert!(!guard(1, KeyMode::Require).accepts(Sealed::Answer, &message));
        }
    }
}
