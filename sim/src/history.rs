//! The requests of clients with their answers, and the true state at that time: everything that the checkers need to
//! know about a run.
//!
//! This floor may use those up to `draw`.

pub(crate) mod outcome;
pub mod s3;
pub(crate) mod s3_log;
pub(crate) mod survival;

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use lode_core::base::time::Instant;
use lode_core::redundancy::erasure::{Code, Shard};

use self::s3::S3History;
use crate::base::node::Node;
use crate::plan::CatalogSetup;

/// The content of one PUT, identified by the index of its operation in the plan. No two PUTs have the same content.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ContentId(pub u32);

impl ContentId {
    /// The content of every blob that marks an object as deleted.
    pub const NOTHING: Self = Self(u32::MAX - 1);
}

/// The name of an object or a blob. Objects have the number from the plan; blobs get a number during the run. The
/// name of a shard is that of its blob, with the code and the index in the highest three hexadecimal digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NameId(pub u32);

impl NameId {
    /// The first number of a blob. Blobs only exist in clusters with a catalog, where data servers store blobs instead
    /// of objects.
    pub const FIRST_BLOB: Self = Self(1 << 16);
    /// Stands for all names that are not in the plan. An API server asks for such a name to probe a data server.
    pub const NOBODYS: Self = Self(u32::MAX);

    /// Whether this is a blob and not an object.
    #[must_use]
    pub const fn is_blob(self) -> bool {
        self.0 >= Self::FIRST_BLOB.0
    }

    /// The name of a shard of this blob, or of a whole copy.
    pub(crate) fn with(self, shard: Option<Shard>) -> Self {
        let digits = shard.map_or(0, |shard| shard.code().data() << 8 | shard.code().parity() << 4 | shard.index());
        Self(self.0 | u32::try_from(digits).unwrap_or(0) << SHARD_SHIFT)
    }

    /// Which shard this is, if it is one.
    pub(crate) fn shard(self) -> Option<Shard> {
        let digits = (self.0 >> SHARD_SHIFT) as usize;
        Code::new(digits >> 8, digits >> 4 & 0xf).ok()?.shard(digits & 0xf)
    }

    /// For a shard, the name of its blob.
    pub(crate) fn whole(self) -> Self {
        if self.shard().is_some() { Self(self.0 % (1 << SHARD_SHIFT)) } else { self }
    }
}

/// The number of a whole blob has at most this many bits.
pub(crate) const SHARD_SHIFT: u32 = 20;

impl fmt::Display for NameId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "o{}", self.whole().0)?;
        self.shard().map_or(Ok(()), |shard| write!(f, "/{shard}"))
    }
}

/// One call of a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    /// The index of its operation in the plan; `None` for the final reads, which are not in the plan.
    pub operation: Option<usize>,
    /// The client that made the call.
    pub client: Node,
    pub server: Node,
    pub name: NameId,
    pub asked: Asked,
    /// The precondition on the object, if any.
    pub only_if: Option<Required>,
    /// The requested version; `None` for the current one.
    pub version: Option<u64>,
    pub began: Instant,
    /// When the client learned the outcome; `None` if it never did.
    pub ended: Option<Instant>,
    /// The answer to the client.
    pub outcome: Outcome,
    /// The version number in the answer, if there was one.
    pub told_version: Option<u64>,
}

/// The precondition of a conditional request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Required {
    /// The object does not exist.
    Absent,
    Present,
    /// The object has this content; `None` stands for a content that no object has.
    Content(Option<ContentId>),
}

impl fmt::Display for Required {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Absent => f.write_str("there is none"),
            Self::Present => f.write_str("there is one"),
            Self::Content(Some(content)) => write!(f, "it has content {}", content.0),
            Self::Content(None) => f.write_str("it has no known content"),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Asked {
    /// PUT of this content.
    Put {
        content: ContentId,
        size_bytes: u64,
        /// Whether the body was complete and had the right digest.
        sound: bool,
    },
    /// GET of the whole object or of a range.
    Get {
        /// The first and last position of the range.
        range: Option<(u64, u64)>,
    },
    Head,
    Delete,
    /// A request for the servers that hold the object.
    Locate {
        /// Whether to return all holders or only one.
        all: bool,
    },
    Versions,
    /// A page of the list of all objects.
    List {
        /// Maximum number of objects.
        limit: u16,
        /// Whether the page begins after the name of the call.
        after: bool,
    },
}

/// The answer to the client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// No answer yet.
    Pending,
    /// The outcome is unknown: the connection was refused or broke, or the client's timeout ended, before a complete
    /// answer arrived.
    Unknown,
    /// The client disconnected on purpose.
    HungUp,
    /// 200 to a PUT: the object is durable.
    Stored,
    /// 204 to a DELETE: all copies are gone.
    Removed,
    /// 200 or 206 with these bytes, complete.
    Body(Body),
    /// 200 or 206 to a HEAD, with a description of the object.
    Described {
        /// The size in the answer.
        size_bytes: Option<u64>,
        /// The content that belongs to the entity tag in the answer; `None` if there is no tag, or if it belongs to no
        /// content.
        content: Option<ContentId>,
    },
    /// The body ended before its announced length, so the client knows that it is incomplete.
    CutBody,
    /// 404.
    Missing,
    /// 416: the object exists and has this size, but not the requested range.
    Unsatisfiable { size_bytes: u64 },
    /// 200 to a locate, with these addresses.
    Located {
        /// The holders in the answer.
        holders: Vec<Node>,
        /// The servers that did not answer.
        unanswered: Vec<Node>,
    },
    /// 200 to a request for versions: all versions of the name, the latest first.
    Versions(Vec<(u64, Option<ContentId>)>),
    /// 200 to a listing, with this page.
    Listed {
        /// The names on the page, sorted as text, each with its version and content.
        objects: Vec<(NameId, u64, Option<ContentId>)>,
        /// The next page begins after this name; `None` if this is the last page.
        next: Option<NameId>,
    },
    /// Any other refusal.
    Refused {
        /// The HTTP status.
        status: u16,
        /// The error code, as in [`lode_core::http::refusal::Refusal::code`].
        code: &'static str,
    },
}

/// A short sentence.
impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |nodes: &[Node]| nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        match self {
            Self::Pending => f.write_str("no answer yet"),
            Self::Unknown => f.write_str("no complete answer: the result is unknown"),
            Self::HungUp => f.write_str("the client disconnected"),
            Self::Stored => f.write_str("200, stored"),
            Self::Removed => f.write_str("204, removed"),
            Self::Body(Body { content: Some(content), first, length_bytes, .. }) => {
                write!(f, "200, {length_bytes} bytes of content {} from {first} on", content.0)
            }
            Self::Body(Body { content: None, length_bytes, .. }) => {
                write!(f, "200, {length_bytes} bytes of unknown content")
            }
            Self::Described { content: Some(content), .. } => write!(f, "200, the object has content {}", content.0),
            Self::Described { content: None, .. } => f.write_str("200, the object exists"),
            Self::CutBody => f.write_str("the body ended early, and the client noticed it"),
            Self::Missing => f.write_str("404, no object"),
            Self::Unsatisfiable { size_bytes } => write!(f, "416, the object has only {size_bytes} bytes"),
            Self::Located { holders, unanswered } if unanswered.is_empty() => write!(f, "200, at {}", list(holders)),
            Self::Located { holders, unanswered } => {
                write!(f, "200, at {}; not answered: {}", list(holders), list(unanswered))
            }
            Self::Versions(versions) => {
                let told: Vec<_> =
                    versions.iter().map(|(version, content)| Told(*version, *content).to_string()).collect();
                write!(f, "200, versions: {}", told.join(", "))
            }
            Self::Listed { objects, next } => {
                let told =
                    objects.iter().map(|(name, version, content)| format!("o{} {}", name.0, Told(*version, *content)));
                let more = if next.is_some() { ", and more" } else { "" };
                write!(f, "200, objects: {}{more}", told.collect::<Vec<_>>().join(", "))
            }
            Self::Refused { status, code } => write!(f, "{status}, {code}"),
        }
    }
}

/// Formats a version in a few words.
struct Told(u64, Option<ContentId>);

impl fmt::Display for Told {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self(version, Some(content)) => write!(f, "{version} is content {}", content.0),
            Self(version, None) => write!(f, "{version} is a tombstone"),
        }
    }
}

/// The bytes that a client received and considers complete.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Body {
    /// The content that the bytes belong to; `None` if they belong to no content or to several.
    pub content: Option<ContentId>,
    /// The position of the first byte.
    pub first: u64,
    pub length_bytes: u64,
    /// The size of the whole object according to the answer.
    pub size_bytes: Option<u64>,
}

/// A period in which a blob was visible on a data server. A shard has the content of its whole blob.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Holding {
    pub node: Node,
    pub name: NameId,
    pub content: ContentId,
    /// When it became visible.
    pub from: Instant,
    /// When it became durable, if it ever did.
    pub durable: Option<Instant>,
    /// When it stopped being visible; `None` if it still is at the end.
    pub until: Option<Instant>,
    /// Why it stopped being visible.
    pub ended_by: Option<HoldingEnd>,
    /// When a bit of it flipped, if one did.
    pub rotten: Option<Instant>,
}

/// Why a blob stopped being visible.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HoldingEnd {
    /// Another content replaced it.
    Overwritten,
    Removed,
    /// It was visible but not durable yet when the power failed.
    PowerLost,
    /// The disk was replaced by an empty one.
    DiskBlanked,
}

/// What the catalog did, and which blobs were stored for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Catalogued {
    /// The settings of the catalog.
    pub setup: CatalogSetup,
    /// The content that each blob was created for, in order of creation.
    pub blobs: Vec<(NameId, ContentId)>,
    /// The versions that were committed, in order.
    pub commits: Vec<Committed>,
    /// The versions that were removed or replaced by later ones, with the time.
    pub gone: Vec<Gone>,
    /// The surplus copies that the catalog retired, in order.
    pub retired: Vec<Retired>,
    /// When a backup was first restored, if one was. Versions that were committed shortly before may then exist only on
    /// data servers.
    pub set_back: Option<Instant>,
    /// The periods in which an API server knew that the catalog was older than the data on data servers.
    pub stale: Vec<KnownStale>,
}

impl Catalogued {
    /// A catalog that has not done anything yet.
    #[must_use]
    pub const fn new(setup: CatalogSetup) -> Self {
        Self {
            setup,
            blobs: Vec::new(),
            commits: Vec::new(),
            gone: Vec::new(),
            retired: Vec::new(),
            set_back: None,
            stale: Vec::new(),
        }
    }
}

/// A period in which an API server knew that the catalog was stale.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KnownStale {
    pub api: Node,
    pub from: Instant,
    /// The end of the period; `None` if it lasted until the end of the run.
    pub until: Option<Instant>,
}

/// A version that became the current one of its name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Committed {
    pub at: Instant,
    pub name: NameId,
    pub version: u64,
    pub blob: NameId,
    /// Its content; `None` for a tombstone.
    pub content: Option<ContentId>,
    /// The data servers that the commit names, as far as they had made the blob durable by then.
    pub holders: Vec<Node>,
}

/// The versions that a recovery has given a name, oldest first, if they may differ from those before.
#[derive(Debug, Clone)]
pub(crate) struct Recovered {
    pub(crate) at: Instant,
    pub(crate) name: NameId,
    pub(crate) kept: Vec<Committed>,
}

/// A version that was removed for good.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Gone {
    pub at: Instant,
    pub blob: NameId,
}

/// A copy that no longer counts and will be removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retired {
    pub at: Instant,
    pub blob: NameId,
    pub node: Node,
}

/// A period in which an API server believed that a data server was alive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Belief {
    pub api: Node,
    /// The data server, identified by its address: the node that owns the address in the plan.
    pub member: Node,
    pub from: Instant,
    /// When the belief ended, because the API server forgot the member or its own process ended.
    pub until: Option<Instant>,
    /// Whether the API server took the member for a seed server.
    pub of_the_seed: bool,
}

/// Everything that is known about a run when it has ended.
#[derive(Debug, Clone)]
pub struct History {
    /// The calls of clients, in the order in which they began.
    pub calls: Vec<Call>,
    /// The contents on the disks, in the order in which they became visible.
    pub holdings: Vec<Holding>,
    /// The data servers that each API server believed to be alive.
    pub beliefs: Vec<Belief>,
    /// How long API servers keep asking a data server after they have forgotten it, because it may only have lost one
    /// heartbeat.
    pub asked_after: Duration,
    /// Names that a seed server was asked to store or may hold a part of. Little can be promised about them.
    pub tainted: Vec<NameId>,
    /// Data servers whose address was shared with another process for some time. Either process may have answered a
    /// request to such an address.
    pub shared_addresses: Vec<Node>,
    /// Servers with permanent faults.
    pub outside: BTreeSet<Node>,
    /// What the catalog did; `None` in a cluster without one.
    pub catalog: Option<Catalogued>,
    /// Empty after a run.
    #[deprecated(note = "the simulator runs the rules of S3 from the core, and records and checks their calls itself")]
    pub s3: S3History,
    /// Whether the settings allow the promise that at the end all servers are known and answer in time. Limits that are
    /// smaller than the cluster, and timeouts that are shorter than the message delays, do not.
    pub promises_calm: bool,
    /// When the cluster had had enough time to recover from the last fault. All calls that begin later are final reads.
    pub calm: Instant,
    /// When the run ended.
    pub end: Instant,
}

#[allow(deprecated, reason = "all fields need a value")]
impl Default for History {
    fn default() -> Self {
        Self {
            calls: Vec::new(),
            holdings: Vec::new(),
            beliefs: Vec::new(),
            asked_after: Duration::ZERO,
            tainted: Vec::new(),
            shared_addresses: Vec::new(),
            outside: BTreeSet::new(),
            catalog: None,
            s3: S3History::default(),
            promises_calm: true,
            calm: Instant::START,
            end: Instant::START,
        }
    }
}

/// A rule that does not hold.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// When it was noticed.
    pub at: Instant,
    /// The name of the checker, which is also the name of its file.
    pub checker: &'static str,
    /// The node on which it was noticed.
    pub node: Node,
    /// What is wrong, as a sentence with all details.
    pub text: String,
}
