//! The subjects of faults, and the places where each kind can happen.

use std::fmt;

use crate::base::node::Node;

/// What a fault affects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Subject {
    /// The broker itself.
    Broker,
    /// One node, or all its communication with others.
    Node(Node),
    /// The communication between two nodes.
    Link(Node, Node),
}

impl Subject {
    /// Makes a subject of a list of nodes. An empty list means the broker.
    pub(super) const fn from_nodes(nodes: &[Node]) -> Self {
        match nodes {
            [] => Self::Broker,
            [node] => Self::Node(*node),
            [a, b, ..] => Self::Link(*a, *b),
        }
    }

    /// The nodes at both ends. If the subject has only one node, it is returned twice.
    #[must_use]
    pub const fn ends(self) -> (Node, Node) {
        match self {
            Self::Broker => (Node::Broker, Node::Broker),
            Self::Node(node) => (node, node),
            Self::Link(a, b) => (a, b),
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Broker => Node::Broker.fmt(f),
            Self::Node(node) => node.fmt(f),
            Self::Link(a, b) => write!(f, "{a}/{b}"),
        }
    }
}

/// Where a kind of fault can happen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Place {
    /// Only the broker.
    Broker,
    /// Two nodes that communicate with each other.
    Link,
    /// An API server or a data server, of Lode or of the seed.
    Server,
    /// A server or the catalog: every node that is reached over the network, except the broker.
    Reached,
    /// A server that runs a Lode state machine.
    OurServer,
    /// A Lode node with a wall clock: an API server, a data server or the catalog.
    WallClock,
    /// A Lode data server. Only their disks are simulated.
    OurDataServer,
    Catalog,
}

impl Place {
    /// Whether the subject is at such a place.
    #[must_use]
    pub const fn takes(self, subject: Subject) -> bool {
        match (self, subject) {
            (Self::Broker, Subject::Broker) => true,
            (Self::Link, Subject::Link(a, b)) => talk(a, b) || talk(b, a),
            (Self::Server, Subject::Node(node)) => is_api(node) || is_data(node),
            (Self::Reached, Subject::Node(node)) => is_api(node) || is_data(node) || matches!(node, Node::Catalog),
            (Self::OurServer, Subject::Node(node)) => matches!(node, Node::Api(_) | Node::Data(_)),
            (Self::WallClock, Subject::Node(node)) => {
                matches!(node, Node::Api(_) | Node::Data(_) | Node::Catalog)
            }
            (Self::OurDataServer, Subject::Node(node)) => matches!(node, Node::Data(_)),
            (Self::Catalog, Subject::Node(node)) => matches!(node, Node::Catalog),
            (Self::Broker, Subject::Node(_) | Subject::Link(..))
            | (Self::Link, Subject::Broker | Subject::Node(_))
            | (
                Self::Server | Self::Reached | Self::OurServer | Self::WallClock | Self::OurDataServer | Self::Catalog,
                Subject::Broker | Subject::Link(..),
            ) => false,
        }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Broker => "the broker",
            Self::Link => {
                "two nodes that communicate with each other: a server and the broker, an API server and a data server \
                 or the catalog, or a client and a server"
            }
            Self::Server => "an API server or a data server",
            Self::Reached => "an API server, a data server or the catalog",
            Self::OurServer => "an API server or a data server of Lode",
            Self::WallClock => "an API server or a data server of Lode, or the catalog",
            Self::OurDataServer => "a data server of Lode",
            Self::Catalog => "the catalog",
        })
    }
}

/// Whether the first node sends requests to the second.
const fn talk(from: Node, to: Node) -> bool {
    match from {
        Node::Client(_) => is_api(to) || is_data(to),
        Node::Api(_) => is_data(to) || matches!(to, Node::Broker | Node::Catalog),
        Node::SeedApi(_) => is_data(to) || matches!(to, Node::Broker),
        Node::Data(_) | Node::SeedData(_) => matches!(to, Node::Broker),
        Node::Broker | Node::Catalog => false,
    }
}

/// Whether the node is an API server, of Lode or of the seed.
#[must_use]
pub const fn is_api(node: Node) -> bool {
    matches!(node, Node::Api(_) | Node::SeedApi(_))
}

/// Whether the node is a data server, of Lode or of the seed.
#[must_use]
pub const fn is_data(node: Node) -> bool {
    matches!(node, Node::Data(_) | Node::SeedData(_))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_are_between_those_who_talk() {
        let takes = |a, b| Place::Link.takes(Subject::Link(a, b));
        assert!(takes(Node::Api(1), Node::Data(1)) && takes(Node::SeedData(1), Node::Api(2)));
        assert!(takes(Node::Api(1), Node::Catalog) && !takes(Node::Data(1), Node::Catalog));
        assert!(takes(Node::Broker, Node::Data(1)) && takes(Node::Client(1), Node::Api(1)));
        assert!(!takes(Node::Api(1), Node::Api(2)) && !takes(Node::Data(1), Node::Data(1)));
        assert!(!takes(Node::Client(1), Node::Broker) && !takes(Node::Broker, Node::Broker));
    }
}
