//! Random numbers in separate streams. Each stream is keyed by the node that draws and by the purpose, so that drawing
//! from one stream does not change the others.

use std::collections::BTreeMap;
use std::hash::Hasher as _;

use fastrand::Rng;
use siphasher::sip::SipHasher24;

use crate::base::node::Node;

/// The purpose of a random number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Purpose {
    /// The delay of a message.
    Latency,
    /// Whether a message is lost, duplicated or corrupted.
    MessageFault,
    /// Whether, where and how an HTTP exchange breaks.
    ExchangeFault,
    /// The duration of a disk operation.
    Disk,
    /// The effect of a power loss on data that was not synced, and the choice of the blob that gets a flipped bit.
    Damage,
    /// The delay before a reconnect.
    Reconnect,
    /// The incarnation number of a run of a process.
    Incarnation,
    /// Whether and when the catalog carries out a request whose answer is lost.
    CatalogFault,
    /// The choice between several processes at one address, and the data server that a seed API server picks.
    Choice,
}

/// All streams of one run.
#[derive(Debug, Clone)]
pub struct Chance {
    seed: u64,
    streams: BTreeMap<u64, Rng>,
}

impl Chance {
    /// The streams of this seed.
    #[must_use]
    pub const fn new(seed: u64) -> Self {
        Self { seed, streams: BTreeMap::new() }
    }

    /// The stream of one node for a purpose.
    pub fn stream(&mut self, node: Node, purpose: Purpose) -> &mut Rng {
        self.between(node, node, purpose)
    }

    /// The stream for messages from one node to another.
    pub fn between(&mut self, from: Node, to: Node, purpose: Purpose) -> &mut Rng {
        let seed = self.seed;
        self.streams.entry(key(from, to, purpose)).or_insert_with(|| named(seed, from, to, purpose))
    }

    /// A new copy of such a stream, at its beginning. For callers that draw very often and keep the stream themselves.
    #[must_use]
    pub fn beginning(&self, from: Node, to: Node, purpose: Purpose) -> Rng {
        named(self.seed, from, to, purpose)
    }
}

fn named(seed: u64, from: Node, to: Node, purpose: Purpose) -> Rng {
    stream(seed, &format!("{from}/{to}/{purpose:?}"))
}

/// Combines the three values into one unique number, because the key is compared at each draw.
const fn key(from: Node, to: Node, purpose: Purpose) -> u64 {
    const fn number(node: Node) -> u64 {
        let (kind, number) = match node {
            Node::Broker => (0, 0),
            Node::Catalog => (0, 1),
            Node::Client(number) => (1, number),
            Node::Api(number) => (2, number),
            Node::Data(number) => (3, number),
            Node::SeedApi(number) => (4, number),
            Node::SeedData(number) => (5, number),
        };
        kind << 16 | number as u64
    }
    number(from) << 40 | number(to) << 16 | purpose as u64
}

/// The stream with this name for a seed. Different names give different streams.
#[must_use]
pub fn stream(seed: u64, name: &str) -> Rng {
    let mut hasher = SipHasher24::new_with_keys(seed, 0x6c6f_6465_2d73_696d);
    hasher.write(name.as_bytes());
    Rng::with_seed(hasher.finish())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn streams_do_not_shift_each_other() {
        let (mut alone, mut beside) = (Chance::new(1), Chance::new(1));
        let _other = beside.stream(Node::Api(2), Purpose::Latency).u64(..);
        for _ in 0..10 {
            let one = alone.stream(Node::Api(1), Purpose::Latency).u64(..);
            assert_eq!(one, beside.stream(Node::Api(1), Purpose::Latency).u64(..));
            let _other = beside.stream(Node::Api(1), Purpose::Disk).u64(..);
        }
        assert_ne!(stream(1, "a").u64(..), stream(2, "a").u64(..));
        assert_ne!(stream(1, "a").u64(..), stream(1, "b").u64(..));
    }
}
