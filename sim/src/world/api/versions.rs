//! Requests about versions. Does what `runtime-smol/src/api/versions.rs` and its submodules do.

mod fetch;
mod shards;

use std::collections::BTreeMap;
use std::time::Duration;

use lode_core::api_server::messages::versions::{
    BrokenRelay, NewVersion, VersionEffect, VersionHead, VersionInput, VersionOperation, VersionResponse,
};
use lode_core::api_server::messages::{ApiInput, ApiOperation, RelayFailure, UploadTerms};
use lode_core::base::address::ServerAddress;
use lode_core::base::id::{OperationId, RequestId};
use lode_core::catalog::interface::{ListRequest, Request};
use lode_core::catalog::listing::ListQuery;
use lode_core::http::conditions::Conditions;
use lode_core::http::select::Content;
use lode_core::object::etag::ETag;
use lode_core::object::{BlobId, Bucket, Description, Key, Metadata, ObjectPath, Version};
use lode_core::redundancy::erasure::Holder;

use super::{Task, Upload};
use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::history::{ContentId, NameId, Required};
use crate::plan::BodyFlaw;
use crate::world::World;
use crate::world::catalog::Waiter;
use crate::world::exchange::{Answer, AnswerBody, Ask, ExchangeId, Owner, Party, PutBody, VersionedAsk};

/// Maximum number of versions in one answer. Same as `MAX_PAGE` in core/src/catalog/listing.rs, the default of the API
/// servers.
const VERSIONS_LIMIT: usize = 1000;

/// The extra state of a request about versions.
#[derive(Debug, Default)]
pub(super) struct VersionedTask {
    /// The blob that data servers were asked for, and the first and last position of the part.
    wanted: Option<(NameId, u64, u64)>,
    /// The exchanges with the data servers that were asked for it.
    asked: Vec<ExchangeId>,
    /// The part of the body that the client has received so far.
    got: Option<AnswerBody>,
    /// The answer, held back while the rest of the client's body is still being forwarded to data servers.
    held_back: Option<Answer>,
    /// The effect that waits for this many bytes of the client's body, or for its end.
    pub(super) reading_ahead: Option<(OperationId, u64)>,
    /// How many targets of shards must accept their requests before a streamed body begins to flow; 0 if nothing waits for that.
    pub(super) consents: usize,
    /// Whether the state machine was told that the body is held.
    pub(super) is_held: bool,
    shards: BTreeMap<OperationId, shards::ShardFetch>,
    /// The running relay, if it is one of shards.
    coded: Option<shards::CodedRelay>,
}

impl Task {
    /// The input that reports the end of a relay. Each kind of relay has its own.
    pub(super) fn relayed(&self, relay: OperationId, outcome: Result<(), RelayFailure>) -> ApiInput {
        let Some(versioned) = &self.versioned else { return ApiInput::Relayed { relay, outcome } };
        let outcome = outcome.map_err(|failure| BrokenRelay { failure, passed_on_bytes: 0 });
        match versioned.coded {
            Some(_) => VersionInput::RelayedShards { relay, outcome, failed: None }.into(),
            None => VersionInput::Relayed { relay, outcome }.into(),
        }
    }
}

impl World<'_> {
    pub(super) fn carry_out_version(&mut self, asker: Party, effect: VersionEffect) {
        match effect {
            VersionEffect::AskCatalog { ask, what } => self.ask_catalog(asker, Waiter::Machine(ask), what.into()),
            VersionEffect::UploadCopies { request, copies, blob, description, quorum: _, terms } => {
                let targets = copies.into_iter().map(|(upload, server)| (upload, Holder::of_copy(server)));
                self.begin_uploads(asker, request, targets, blob, description, terms);
                self.stream_after(asker.node, request, terms, 0);
            }
            VersionEffect::UploadShards { request, shards, blob, description, quorum, terms } => {
                let targets =
                    shards.into_iter().map(|(upload, server, shard)| (upload, Holder::of_shard(server, shard)));
                self.begin_uploads(asker, request, targets, blob, description, terms);
                self.stream_after(asker.node, request, terms, quorum);
            }
            VersionEffect::ReadAhead { read, request, bytes } => self.read_ahead(asker, request, read, bytes),
            VersionEffect::FetchShard { fetch, request, server, blob, note, first, length_bytes, patience } => {
                let (target, name) = (self.owner_of(&server), self.blob_id(blob.of_shard(note.shard)));
                let wanted = shards::Wanted { name, note, range: first..first + length_bytes };
                self.fetch_shard(asker, target, request, fetch, wanted, patience);
            }
            VersionEffect::RelayShards {
                relay,
                request,
                head,
                layout,
                first,
                length_bytes,
                fetches,
                patience,
                replaceable,
            } => {
                let coded =
                    shards::CodedRelay { layout, range: first..first + length_bytes, fetches, patience, replaceable };
                self.relay_shards(asker, request, relay, head, coded);
            }
            VersionEffect::StoreMarker { copies, blob, description, patience } => {
                let name = self.blob_id(blob);
                self.describe(name, description);
                self.store_markers(asker, copies, blob, patience);
            }
            VersionEffect::Fetch { fetch, request, server, blob, first, length_bytes, checksum, patience, .. } => {
                let (target, name) = (self.owner_of(&server), self.blob_id(blob));
                let wanted = fetch::Wanted { name, first, last: first + length_bytes - 1, checksum, patience };
                self.fetch_version(asker, target, request, fetch, &wanted);
            }
            VersionEffect::Relay { relay, request, head } => self.relay_version(asker, request, relay, head),
            VersionEffect::BreakOff { request } => {
                let Some(client) = self.task(asker.node, request).map(|task| task.client) else { return };
                self.hit(Point::VersionBrokenOff);
                self.forget_task(asker.node, request);
                self.break_later(client, "no data server can send the rest");
            }
        }
    }

    /// Sends one body or its shards to several data servers, either after the whole body is buffered or as it arrives.
    fn begin_uploads(
        &mut self,
        asker: Party,
        request: RequestId,
        targets: impl Iterator<Item = (OperationId, Holder)>,
        blob: BlobId,
        description: Description,
        terms: UploadTerms,
    ) {
        let name = self.blob_id(blob);
        // Data servers get these properties behind the body.
        let mut properties = description.properties().clone();
        if let Some(later) = self.task(asker.node, request).and_then(|task| task.described.as_ref()) {
            let _is_refused_if_too_long = properties.extend(later);
        }
        self.describe(name, description.with_properties(properties));
        let Some(body) = self.task(asker.node, request).and_then(|task| task.body) else { return };
        if let Some(catalogued) = &mut self.history.catalog {
            catalogued.blobs.push((name, body.body.content));
        }
        for (upload, holder) in targets {
            let (target, name) = (self.owner_of(&holder.server), self.blob_id(holder.stored_id(blob)));
            self.describe_shard(name, body.body.size_bytes, crate::world::checksum_of(body.body.content));
            self.begin_upload(asker, request, Upload { upload, target, name, terms });
        }
    }

    /// A body that is not held counts as gone when this many targets have accepted their requests.
    fn stream_after(&mut self, node: Node, request: RequestId, terms: UploadTerms, consents: usize) {
        let Some(Task { body: Some(body), versioned: Some(versioned), .. }) = self.task(node, request) else { return };
        let is_held = terms.hold_up_to_bytes > 0 && body.body.size_bytes <= terms.hold_up_to_bytes;
        versioned.consents = if is_held { 0 } else { consents };
        body.gone |= !is_held && consents == 0;
    }

    /// Stores a blob without content (the marker of a deletion) on several data servers.
    fn store_markers(
        &mut self,
        asker: Party,
        copies: Vec<(OperationId, ServerAddress)>,
        blob: BlobId,
        patience: Duration,
    ) {
        let name = self.blob_id(blob);
        if let Some(catalogued) = &mut self.history.catalog {
            catalogued.blobs.push((name, ContentId::NOTHING));
        }
        let (content, flaw) = (ContentId::NOTHING, BodyFlaw::None);
        let body = PutBody { content, size_bytes: 0, declared: true, flaw, whole: true };
        for (upload, server) in copies {
            let target = self.owner_of(&server);
            let ask = Ask::Put { name, body, only_if: None, label: None, new: None };
            self.open_exchange(asker, target, ask, Owner::Marker(upload), Some(patience));
        }
    }

    /// A client's PUT as an operation for the state machine.
    pub(super) fn put_of_version(&self, name: NameId, body: &PutBody, only_if: Option<Required>) -> ApiOperation {
        let new = NewVersion {
            path: self.object_path(name),
            declared_bytes: body.declared.then_some(body.size_bytes),
            conditions: conditions_of(only_if),
            content_type: None,
            metadata: Metadata::default(),
        };
        VersionOperation::Put(new).into()
    }

    pub(super) fn version_operation(&self, asked: VersionedAsk) -> ApiOperation {
        let operation = match asked {
            VersionedAsk::S3(_) => unreachable!("a handler takes these"),
            VersionedAsk::OfS3(operation) => VersionOperation::clone(&operation),
            VersionedAsk::Get { name, selection, version } => {
                let version = version.and_then(Version::new);
                VersionOperation::Get { path: self.object_path(name), version, selection }
            }
            VersionedAsk::Delete { name, only_if } => {
                VersionOperation::Delete { path: self.object_path(name), conditions: conditions_of(only_if) }
            }
            VersionedAsk::Remove { name, version } => {
                let version = Version::new(version).unwrap_or(Version::FIRST);
                VersionOperation::Remove { path: self.object_path(name), version }
            }
            VersionedAsk::Versions { name } => {
                let (path, before, limit) = (self.object_path(name), None, VERSIONS_LIMIT);
                VersionOperation::ask_catalog(Request::List(ListRequest::VersionsOfKey { path, before, limit }))
            }
            VersionedAsk::List { behind, limit } => {
                VersionOperation::ask_catalog(Request::List(ListRequest::Objects(ListQuery {
                    bucket: Bucket::objects(),
                    prefix: String::new(),
                    delimiter: None,
                    after: behind.map(|name| self.object_name(name).as_str().to_owned()),
                    limit: usize::from(limit),
                })))
            }
        };
        operation.into()
    }

    fn object_path(&self, name: NameId) -> ObjectPath {
        match self.object_name(name).as_str().parse::<Key>() {
            Ok(key) => ObjectPath { bucket: Bucket::objects(), key },
            Err(_) => unreachable!("the name of an object is a key"),
        }
    }

    pub(super) fn respond_version(&mut self, node: Node, request: RequestId, response: VersionResponse) {
        let answer = match response {
            VersionResponse::Written { version, checksum, .. } => {
                let content = crate::world::content_of(checksum);
                Answer::Stored { content, version: Some(version.number()) }
            }
            VersionResponse::Deleted { version } => Answer::Deleted { version: version.number() },
            VersionResponse::Removed => Answer::Removed,
            VersionResponse::Head(head) => {
                let empty = AnswerBody { content: None, first: 0, length_bytes: 0, breaks: false };
                let content = head.object.etag.and_then(|etag| crate::world::content_of(etag.checksum()));
                // The answer to a GET of an empty object has a body, but there is nothing to fetch.
                let has_body =
                    head.object.content == Content::Whole { size_bytes: Some(0) } && !self.is_head(node, request);
                let body = has_body.then_some(AnswerBody { content, ..empty });
                Answer::Object { head: head.object, body, version: Some(head.version.number()) }
            }
            VersionResponse::Catalog(answer) => Answer::Catalogued(answer.into()),
            // The S3 handler reads the pieces itself.
            VersionResponse::Pieces(found) => {
                let VersionHead { object: head, version, .. } = found.head;
                Answer::Object { head, body: None, version: Some(version.number()) }
            }
        };
        self.end_request(node, request, answer);
    }

    /// Answers the request. If the rest of the client's body is still being forwarded, the answer is held back until
    /// that has ended.
    pub(super) fn end_request(&mut self, node: Node, request: RequestId, answer: Answer) {
        let Some(task) = self.task(node, request) else { return };
        let is_sending = !task.uploads.is_empty() || !task.waiting.is_empty();
        let is_passing_on = task.body.is_some_and(|body| body.end.is_none()) && is_sending;
        if let Some(versioned) = task.versioned.as_mut().filter(|_| is_passing_on) {
            versioned.held_back = Some(answer);
            return;
        }
        let client = task.client;
        // A request can time out in the very step in which its fetch succeeds. The real task then drops the unread body.
        if let Some(fetched) = task.fetched {
            self.abandon(fetched);
        }
        self.forget_task(node, request);
        let body = match &answer {
            Answer::Object { body, .. } => *body,
            Answer::Stored { .. }
            | Answer::Removed
            | Answer::Deleted { .. }
            | Answer::Located(..)
            | Answer::Refused(_)
            | Answer::Status(_)
            | Answer::Catalogued(_)
            | Answer::OfDataServer(_) => None,
        };
        self.answer(client, answer);
        if let Some(body) = body {
            self.pass_body(client, body, Duration::ZERO);
        }
    }

    /// Sends the answer that was held back, once the body is no longer being forwarded.
    pub(super) fn end_held_back_request(&mut self, node: Node, request: RequestId) {
        let held_back = self.task(node, request).and_then(|task| task.versioned.as_mut()?.held_back.take());
        if let Some(answer) = held_back {
            self.hit(Point::AnswerHeldBack);
            self.end_request(node, request, answer);
        }
    }
}

fn conditions_of(required: Option<Required>) -> Conditions {
    let tag = |content| ETag::new(crate::world::checksum_of(content)).to_string();
    let header = required.map(|required| match required {
        Required::Absent => ("if-none-match", "*".to_owned()),
        Required::Present => ("if-match", "*".to_owned()),
        Required::Content(content) => ("if-match", tag(content.unwrap_or(ContentId(u32::MAX)))),
    });
    let headers = header.as_ref().map(|(name, value)| (*name, value.as_str()));
    match Conditions::from_headers(headers) {
        Ok(conditions) => conditions,
        Err(_) => unreachable!("a tag of ours can be read"),
    }
}
