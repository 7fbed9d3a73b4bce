//! The requests and answers of exchanges.

use std::rc::Rc;

use lode_core::api_server::messages::versions::{NewVersion, VersionOperation};
use lode_core::catalog::interface;
use lode_core::catalog::stale::CatalogId;
use lode_core::cluster::locate::Collect;
use lode_core::data_server::messages::{DataOperation, DataResponse};
use lode_core::http::refusal::Refusal;
use lode_core::http::select::{ObjectHead, Selection};
use lode_core::object::{BlobId, Properties, VersionLabel};

use crate::base::node::Node;
use crate::history::{ContentId, NameId, Required};
use crate::plan::BodyFlaw;
use crate::world::s3::Sent;

#[derive(Debug, Clone)]
pub(crate) enum Ask {
    /// Only clients in a cluster with a catalog set `only_if`. Only servers that copy a version set `label`. An S3
    /// handler sets `new`, and the name means nothing then.
    Put {
        name: NameId,
        body: PutBody,
        only_if: Option<Required>,
        label: Option<VersionLabel>,
        new: Option<Rc<S3Put>>,
    },
    Get {
        name: NameId,
        selection: Selection,
    },
    Delete {
        name: NameId,
    },
    Locate {
        name: NameId,
        collect: Collect,
    },
    /// A request to an API server with a catalog.
    Versioned(VersionedAsk),
    /// A question to a data server about many blobs, or an operator's command. It contains the operation for the state
    /// machine.
    OfDataServer(Rc<DataOperation>),
    /// Tells a data server the latest commits to this catalog, and asks it for those that it knows.
    Commits {
        catalog: CatalogId,
        told: Vec<BlobId>,
    },
}

/// The requests of a client in a cluster with a catalog, except PUT.
#[derive(Debug, Clone)]
pub(crate) enum VersionedAsk {
    Get {
        name: NameId,
        selection: Selection,
        version: Option<u64>,
    },
    Delete {
        name: NameId,
        only_if: Option<Required>,
    },
    Remove {
        name: NameId,
        version: u64,
    },
    Versions {
        name: NameId,
    },
    List {
        behind: Option<NameId>,
        limit: u16,
    },
    /// The request of an S3 client or an operator.
    S3(Rc<Sent>),
    /// What an S3 handler asks its own state machine.
    OfS3(Rc<VersionOperation>),
}

/// A version that an S3 handler stores.
#[derive(Debug)]
pub(crate) struct S3Put {
    pub(crate) new: NewVersion,
    /// What the state machine learns when the whole body has passed.
    pub(crate) described: Option<Properties>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct PutBody {
    pub(crate) content: ContentId,
    pub(crate) size_bytes: u64,
    pub(crate) declared: bool,
    pub(crate) flaw: BodyFlaw,
    /// Whether the sender has the complete body. The end of a streamed body is set later.
    pub(crate) whole: bool,
}

/// The answer of an exchange.
#[derive(Debug, Clone)]
pub(crate) enum Answer {
    Stored {
        content: Option<ContentId>,
        version: Option<u64>,
    },
    Removed,
    /// The object was deleted; `version` is the tombstone.
    Deleted {
        version: u64,
    },
    Located(Vec<Node>, Vec<Node>),
    Refused(Refusal),
    /// A seed server refuses, with only a status code.
    Status(u16),
    Object {
        head: ObjectHead,
        body: Option<AnswerBody>,
        version: Option<u64>,
    },
    /// The versions of a name, or a page of a listing.
    Catalogued(interface::Answer),
    /// The response of a data server's state machine about many blobs.
    OfDataServer(Box<DataResponse>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct AnswerBody {
    /// `None` if the bytes do not belong to one content.
    pub(crate) content: Option<ContentId>,
    pub(crate) first: u64,
    pub(crate) length_bytes: u64,
    /// Whether the body will break off because the disk cannot read the rest.
    pub(crate) breaks: bool,
}
