//! The events of a run, in order: one record for each step, message, fault and mark.
//!
//! A swarm keeps only a hash of them, which is enough to compare two runs. A run that a person wants to see keeps the
//! records, to print them as lines or to draw them.

use std::fmt;
use std::hash::Hasher as _;

use lode_core::base::time::Instant;
use siphasher::sip::SipHasher13;

use crate::base::node::Node;

/// One event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Record {
    /// A step: a state machine received an input and returned effects.
    Step {
        /// The time in the world's clock.
        at: Instant,
        /// The node of the state machine.
        node: Node,
        /// A short text for the input.
        input: String,
        /// Short texts for the effects, in order.
        effects: Vec<String>,
    },
    /// A message from one node to another.
    Message {
        /// The kind of message.
        kind: MessageKind,
        from: Node,
        to: Node,
        /// When it was sent.
        sent: Instant,
        /// When it arrives; `None` if it is lost.
        arrives: Option<Instant>,
        /// A short text for its content.
        label: String,
    },
    /// Another event on a node.
    Mark {
        at: Instant,
        node: Node,
        /// The kind of mark.
        kind: MarkKind,
        /// A short sentence.
        text: String,
    },
}

/// The kinds of messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MessageKind {
    /// A heartbeat on the bus.
    Heartbeat,
    /// A locate query (or a hello) on the bus.
    Query,
    /// An answer to a locate query on the bus.
    Answer,
    /// An HTTP request with its body.
    Request,
    /// An HTTP response with its body.
    Response,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MarkKind {
    /// A process started.
    Started,
    /// A process ended.
    Stopped,
    FaultBegan,
    FaultEnded,
    /// An API server learned of a data server.
    Joined,
    /// An API server forgot a data server.
    Expired,
    /// A node connected to the bus.
    BusUp,
    /// A node lost its connection to the bus.
    BusDown,
    /// A blob became visible or durable, or was removed.
    Disk,
    /// A version was committed to the catalog or removed.
    Version,
    /// A client began an operation.
    OperationBegan,
    /// A client's operation ended.
    OperationEnded,
    /// A line that the server would log at level error. It fails the run.
    ErrorLine,
    /// A rule does not hold.
    Violation,
}

impl Record {
    /// The time of the event; for a message, the time at which it was sent.
    #[must_use]
    pub const fn at(&self) -> Instant {
        match self {
            Self::Step { at, .. } | Self::Mark { at, .. } => *at,
            Self::Message { sent, .. } => *sent,
        }
    }

    /// The node of the event; for a message, its sender.
    #[must_use]
    pub const fn node(&self) -> Node {
        match self {
            Self::Step { node, .. } | Self::Mark { node, .. } => *node,
            Self::Message { from, .. } => *from,
        }
    }
}

/// The legend of a printed trace.
pub const LEGEND: &str = "\
# time (s)     node          what
#   node  <  input  =>  effect; effect      a machine took an input and wants these effects carried out
#   node  -> other  label (arrives time)    something was sent; `lost` if it never arrives
#   node  *  text                           a mark: start, stop, fault, bus, disk, join, expiry, operation
#   node  !! text                           a violation, or a line that a server would log as an error
";

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:>13} {:<12} ", Seconds(self.at()).to_string(), self.node().to_string())?;
        match self {
            Self::Step { input, effects, .. } if effects.is_empty() => write!(f, "<  {input}"),
            Self::Step { input, effects, .. } => write!(f, "<  {input}  =>  {}", effects.join("; ")),
            Self::Message { to, arrives: Some(arrives), label, .. } => {
                write!(f, "-> {to}  {label} (arrives {})", Seconds(*arrives))
            }
            Self::Message { to, arrives: None, label, .. } => write!(f, "-> {to}  {label} (lost)"),
            Self::Mark { kind: MarkKind::Violation | MarkKind::ErrorLine, text, .. } => write!(f, "!! {text}"),
            Self::Mark { text, .. } => write!(f, "*  {text}"),
        }
    }
}

/// Prints an instant as seconds and microseconds.
struct Seconds(Instant);

impl fmt::Display for Seconds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let micros = self.0.as_nanos() / 1000;
        write!(f, "{}.{:06}", micros / 1_000_000, micros % 1_000_000)
    }
}

/// How much of a trace is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Keep {
    /// Nothing. This is the fastest.
    Nothing,
    /// A hash over all records.
    Hash,
    /// The records, and the hash.
    Records,
}

/// The trace of a run.
#[derive(Debug, Clone)]
pub struct Trace {
    keep: Keep,
    records: Vec<Record>,
    hasher: SipHasher13,
}

impl Trace {
    /// An empty trace.
    #[must_use]
    pub fn new(keep: Keep) -> Self {
        Self { keep, records: Vec::new(), hasher: SipHasher13::new() }
    }

    /// Adds a record. `record` is not called if nothing is kept.
    pub fn note(&mut self, record: impl FnOnce() -> Record) {
        if self.keep == Keep::Nothing {
            return;
        }
        let record = record();
        self.hasher.write(record.to_string().as_bytes());
        self.hasher.write_u8(b'\n');
        if self.keep == Keep::Records {
            self.records.push(record);
        }
    }

    /// Whether anything is kept.
    #[must_use]
    pub fn is_kept(&self) -> bool {
        self.keep != Keep::Nothing
    }

    /// A hash over the printed lines of all records so far.
    #[must_use]
    pub fn hash(&self) -> u64 {
        self.hasher.finish()
    }

    /// The records in order.
    #[must_use]
    pub fn records(&self) -> &[Record] {
        &self.records
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_is_one_line() {
        let at = Instant::from_nanos(1_250_000_000);
        let step = Record::Step { at, node: Node::Api(1), input: "bus up".into(), effects: vec!["hello".into()] };
        assert_eq!(step.to_string(), "     1.250000 api-1        <  bus up  =>  hello");
        let lost = Record::Message {
            kind: MessageKind::Heartbeat,
            from: Node::Data(1),
            to: Node::Api(1),
            sent: at,
            arrives: None,
            label: "heartbeat".into(),
        };
        assert_eq!(lost.to_string(), "     1.250000 data-1       -> api-1  heartbeat (lost)");
    }

    #[test]
    fn the_hash_does_not_depend_on_whether_records_are_kept() {
        let mut traces = [Trace::new(Keep::Hash), Trace::new(Keep::Records)];
        for trace in &mut traces {
            let mark = || Record::Mark {
                at: Instant::START,
                node: Node::Broker,
                kind: MarkKind::Started,
                text: "started".into(),
            };
            trace.note(mark);
        }
        assert_eq!(traces[0].hash(), traces[1].hash());
        assert_ne!(traces[0].hash(), Trace::new(Keep::Hash).hash());
    }
}
