//! Serves one request to a data server, from its head to the last byte of the answer.

use std::sync::Arc;

use http_types::StatusCode;
use lode_core::base::name::ObjectName;
use lode_core::catalog::stale::CatalogId;
use lode_core::cluster::heartbeat::HEARTBEAT_TARGET;
use lode_core::cluster::inventory::Notes;
use lode_core::cluster::inventory::text::held_to_text;
use lode_core::cluster::wire::DiskFault;
use lode_core::data_server::messages::{
    DataEffect, DataInput, DataOperation, DataResponse, DiskFailure, ReceiveFailure, ReceivedBody, SendFailure,
};
use lode_core::http::refusal::Refusal;
use lode_core::http::select::ObjectHead;
use lode_core::object::BlobId;
use lode_core::redundancy::erasure::CELL_BYTES;
use lode_core::routes::Resource;
use lode_core::routes::data::DataResource;
use lode_core::routes::maintenance::Maintenance;

use super::batches::Batch;
use super::node::{Node, described, report_unlabeled};
use super::{catalogs, figures, maintenance, receive, send};
use crate::base::mailbox::Mailbox;
use crate::base::workers::{Workers, lane};
use crate::disk::{BlobReader, BlobWriter, FoundLabel, WantedDigests, Written};
use crate::http::server::{Answered, Exchange, Handler};
use crate::node::data_client::shard::{CHECKED_HEADER, has_changed};
use crate::node::engine::Engine;
use crate::node::questions::{DAMAGED_LABELS_TARGET, REQUIRE_LABELS};
use crate::node::reply::{Misunderstood, Reply};
use crate::node::request;
use crate::node::request::{Asked, ObjectMethod};
use crate::tls::ServerTls;

/// How many requests may wait for a disk that hangs. Each keeps one of the connections that all disks of a machine share.
const MOST_WHILE_STUCK: usize = 256;

/// Serves the HTTP requests to one data server.
pub(super) struct Service {
    /// The metrics say when its certificates expire.
    pub(super) tls: Option<ServerTls>,
    pub(super) engine: Arc<Engine<Node>>,
    /// The threads that this disk may block, if it shares its listener with others.
    pub(super) workers: Option<Arc<Workers>>,
    /// Each request has a clone.
    pub(super) in_progress: Arc<()>,
}

impl Handler for Service {
    async fn handle(&self, mut exchange: Exchange) {
        if let Some(reply) = self.engine.own.auth.as_ref().and_then(|auth| auth.answer(&mut exchange)) {
            return request::respond(exchange, reply).await;
        }
        if let Some(reply) = self.engine.own.audience.refusal(&exchange) {
            return request::respond(exchange, reply).await;
        }
        if let Some(reply) = self.engine.refuse_other_store(&exchange) {
            return request::respond(exchange, reply).await;
        }
        let counted = Arc::clone(&self.in_progress);
        // A heartbeat does not touch the disk, and must tell that it hangs.
        if let Some(workers) = &self.workers
            && exchange.target().path() != HEARTBEAT_TARGET.as_bytes()
        {
            let is_stuck = || self.engine.driver.look(|machine, _| machine.disk_trouble()) == Some(DiskFault::Stuck);
            if Arc::strong_count(&counted) > MOST_WHILE_STUCK && is_stuck() {
                return request::respond(exchange, Reply::refusal(&Refusal::Busy)).await;
            }
            lane::go_over_to(workers).await;
        }
        if let Some(batch) = Batch::of_path(exchange.target().path()) {
            // Boxed, so that other requests do not reserve its memory.
            return Box::pin(batch.serve(&self.engine, exchange)).await;
        }
        let parsed = self.parse(&mut exchange).await;
        if let Some((exchange, operation)) = request::for_the_machine(exchange, parsed).await {
            serve(&self.engine, exchange, operation).await;
        }
    }

    fn answered(&self, answered: &Answered<'_>) {
        self.engine.served.note(answered);
    }
}

impl Service {
    async fn parse(&self, exchange: &mut Exchange) -> Result<Asked<DataOperation>, Misunderstood> {
        if exchange.target().path() == HEARTBEAT_TARGET.as_bytes() {
            request::only_get(exchange)?;
            return Ok(Asked::Page(maintenance::heartbeat(&self.engine.driver.look(|machine, _| machine.heartbeat()))));
        }
        if let Some(catalog) = CatalogId::of_target(exchange.target().as_bytes()) {
            return catalogs::exchange(exchange, &self.engine.own.store, catalog).await.map(Asked::Page);
        }
        if exchange.target().path() == Maintenance::Forget.path().as_bytes() {
            return catalogs::exchange_former(exchange, &self.engine.own.store).await.map(Asked::Page);
        }
        if exchange.target().path() == DAMAGED_LABELS_TARGET.as_bytes() {
            return maintenance::damaged_labels(exchange, &self.engine.own.store).await.map(Asked::Page);
        }
        if let Some(resource) = DataResource::parse(exchange.target().as_bytes())? {
            return maintenance::operation(exchange, resource).await.map(Box::new).map(Asked::Operation);
        }
        match Resource::parse(exchange.target().as_bytes())? {
            Resource::Object(name) => object_operation(exchange, name).map(Box::new).map(Asked::Operation),
            page @ (Resource::Healthz | Resource::Readyz | Resource::Metrics) => {
                request::only_get(exchange)?;
                Ok(Asked::Page(self.page(exchange, &page)))
            }
            // API servers answer questions about the members of the cluster and the places of objects.
            Resource::Locate { .. } | Resource::Cluster | Resource::Unknown => Err(Misunderstood::Path),
        }
    }

    fn page(&self, exchange: &Exchange, page: &Resource) -> Reply {
        match page {
            Resource::Healthz | Resource::Readyz if self.engine.driver.has_failed() => request::failed_machine(),
            Resource::Readyz => {
                let reason = self.engine.driver.look(|machine, _| machine.unready_reason());
                request::readyz(reason.as_deref())
            }
            Resource::Metrics => {
                let certificates = self.tls.as_ref().map(ServerTls::served).unwrap_or_default();
                request::metrics(exchange, figures::collect(&self.engine).of_certificates(&certificates))
            }
            Resource::Healthz
            | Resource::Object(_)
            | Resource::Locate { .. }
            | Resource::Cluster
            | Resource::Unknown => request::healthz(),
        }
    }
}

/// Who has made a request: a client over HTTP, or a [server of this process](super::local).
pub(super) trait Caller {
    /// Whether it takes the answer that blobs are held as a confirmation of their labels.
    fn requires_labels(&self) -> bool {
        false
    }

    async fn write_body(
        &mut self,
        writer: Box<BlobWriter>,
        declared_bytes: Option<u64>,
    ) -> Result<Written, ReceiveFailure>;

    async fn send_blob(self, blob: BlobReader, head: ObjectHead, head_only: bool) -> Result<(), SendFailure>;

    async fn send_response(self, response: DataResponse);
}

impl Caller for Exchange {
    fn requires_labels(&self) -> bool {
        self.header(REQUIRE_LABELS).is_some()
    }

    async fn write_body(
        &mut self,
        writer: Box<BlobWriter>,
        declared_bytes: Option<u64>,
    ) -> Result<Written, ReceiveFailure> {
        receive::receive(self, writer, declared_bytes).await
    }

    async fn send_blob(self, blob: BlobReader, head: ObjectHead, head_only: bool) -> Result<(), SendFailure> {
        send::send(self, blob, &head, head_only).await
    }

    async fn send_response(self, response: DataResponse) {
        let is_checked = matches!(response, DataResponse::Stored { .. }) && receive::has_shard_checksum(&self);
        let reply = reply_of(response, maintenance::reads_properties(&self));
        let reply = if is_checked { reply.header(CHECKED_HEADER, "1") } else { reply };
        request::respond(self, reply).await;
    }
}

/// Passes the operation to the machine, and carries out its effects until the request is answered.
pub(super) async fn serve(engine: &Engine<Node>, caller: impl Caller, operation: Box<DataOperation>) {
    let mailbox = engine.mailboxes.open();
    engine.feed(DataInput::Request { request: mailbox.request(), operation });
    let mut task = RequestTask { engine, mailbox, written: None, opened: None, lacks_labels: false, over: false };
    task.run(caller).await;
}

/// A request that the machine is working on. If it is dropped before its end, because the client's connection broke or
/// the server stops, the machine is notified.
struct RequestTask<'a> {
    engine: &'a Engine<Node>,
    mailbox: Mailbox<DataEffect>,
    written: Option<Box<Written>>,
    opened: Option<BlobReader>,
    /// Whether labels of this request could not be written.
    lacks_labels: bool,
    over: bool,
}

impl RequestTask<'_> {
    async fn run(&mut self, mut caller: impl Caller) {
        loop {
            match self.mailbox.next().await {
                DataEffect::Receive { receive, name, declared_bytes, digests, description, label, .. } => {
                    let notes = Notes { description: description.map(|description| *description), label };
                    let wanted = WantedDigests::from(&digests);
                    // Boxed, so that a read does not reserve the memory that only this needs.
                    let outcome = Box::pin(self.receive(&mut caller, &name, declared_bytes, wanted, notes)).await;
                    self.engine.feed(DataInput::Received { receive, outcome });
                }
                DataEffect::Commit { commit, .. } => {
                    let outcome = Box::pin(self.commit()).await;
                    self.engine.feed(DataInput::Committed { commit, outcome });
                }
                DataEffect::Discard { .. } => self.written = None,
                DataEffect::Open { open, name, .. } => {
                    let opened = self.engine.own.store.open_blob(&name).await;
                    let outcome = opened.map_err(|error| send::disk_failure(&error)).map(|reader| {
                        self.opened = reader;
                        self.opened.as_ref().map(|reader| described(reader.info()))
                    });
                    self.engine.feed(DataInput::Opened { open, outcome });
                }
                DataEffect::Send { send, head, head_only, .. } => {
                    let blob = self.opened.take().unwrap_or_else(|| unreachable!("only an open blob is sent"));
                    let outcome = caller.send_blob(blob, head, head_only).await;
                    self.over = true;
                    return self.engine.feed(DataInput::Sent { send, outcome });
                }
                DataEffect::Remove { removal, name, .. } => {
                    let outcome = self.engine.own.store.delete(&name).await.map_err(|error| DiskFailure::from(&error));
                    self.engine.feed(DataInput::Removed { removal, outcome });
                }
                DataEffect::Check { check, blobs, .. } => {
                    let found = if caller.requires_labels() { FoundLabel::Sync } else { FoundLabel::Trust };
                    let checked = Box::pin(self.engine.own.store.check_and_label(blobs, found)).await;
                    let outcome = checked.map_err(|error| DiskFailure::from(&error)).map(|(checked, unlabeled)| {
                        self.lacks_labels = !unlabeled.is_empty();
                        report_unlabeled(self.engine, unlabeled);
                        checked
                    });
                    self.engine.feed(DataInput::Checked { check, outcome });
                }
                DataEffect::List { list, query, .. } => {
                    let listed = self.engine.own.store.inventory(query.after, query.limit).await;
                    let outcome = listed.map_err(|error| DiskFailure::from(&error));
                    self.engine.feed(DataInput::Listed { list, outcome });
                }
                DataEffect::Describe { describe, query, .. } => {
                    let described = self.engine.own.store.full_inventory(query.after, query.limit).await;
                    let outcome = described.map_err(|error| DiskFailure::from(&error));
                    self.engine.feed(DataInput::Described { describe, outcome });
                }
                DataEffect::KeepDraining { keep, draining, .. } => {
                    let kept = self.engine.own.store.keep_draining(draining).await;
                    let outcome = kept.map_err(|error| DiskFailure::from(&error));
                    self.engine.feed(DataInput::DrainingKept { keep, outcome });
                }
                DataEffect::Count { count, .. } => {
                    let outcome = self.engine.own.store.count().await.map_err(|error| DiskFailure::from(&error));
                    self.engine.feed(DataInput::Counted { count, outcome });
                }
                DataEffect::Respond { mut response, .. } => {
                    self.over = true;
                    if self.lacks_labels && caller.requires_labels() {
                        response = DataResponse::Refused(Refusal::DiskFailed {
                            reason: "a label could not be written".to_owned(),
                        });
                    }
                    return caller.send_response(response).await;
                }
                DataEffect::Bus(_)
                | DataEffect::LookUp { .. }
                | DataEffect::Label { .. }
                | DataEffect::FindFiles { .. }
                | DataEffect::ReadPart { .. }
                | DataEffect::KeepScrub { .. }
                | DataEffect::KeepDamage { .. }
                | DataEffect::MeasureSpace { .. } => {
                    unreachable!("these effects belong to no client's connection and are carried out by the node")
                }
            }
        }
    }

    async fn receive(
        &mut self,
        caller: &mut impl Caller,
        name: &ObjectName,
        declared_bytes: Option<u64>,
        wanted: WantedDigests,
        notes: Notes,
    ) -> Result<ReceivedBody, ReceiveFailure> {
        let writer = self.engine.own.store.begin_noted(name, declared_bytes, wanted, notes).await.map(Box::new);
        let written = caller.write_body(writer.map_err(receive::disk)?, declared_bytes).await?;
        if has_changed(written.notes().description.as_ref(), written.checksum()) {
            tracing::warn!(%name, "a shard was damaged on its way to this data server");
            return Err(receive::client("the shard does not match its checksum"));
        }
        let body =
            ReceivedBody { size_bytes: written.size_bytes(), checksum: written.checksum(), digests: written.digests() };
        self.written = Some(Box::new(written));
        Ok(body)
    }

    async fn commit(&mut self) -> Result<(), DiskFailure> {
        let Some(written) = self.written.take() else { unreachable!("only a received blob is committed") };
        self.engine.save_owner().await.map_err(|error| DiskFailure::from(&error))?;
        written.commit().await.map(drop).map_err(|error| DiskFailure::from(&error))
    }
}

impl Drop for RequestTask<'_> {
    fn drop(&mut self) {
        if !self.over {
            self.engine.feed(DataInput::RequestGone { request: self.mailbox.request() });
        }
    }
}

fn object_operation(exchange: &mut Exchange, name: ObjectName) -> Result<DataOperation, Misunderstood> {
    match request::object_method(exchange)? {
        ObjectMethod::Put => {
            // An API server sends nothing of a stripe before its client has filled it.
            if let Some((_, Some(shard))) = BlobId::of_name(&name).map(BlobId::split_shard) {
                exchange.expect_bursts(CELL_BYTES * shard.code().data() as u64);
            }
            // An API server that sends something behind the body cannot use `Content-Length`.
            let length = exchange.header(Notes::LENGTH).and_then(|length| length.parse().ok());
            let (declared_bytes, digests) = (exchange.body_bytes().or(length), request::digests(exchange)?);
            let Notes { description, label } = Notes::from_headers(&name, request::headers(exchange))?;
            Ok(DataOperation::Put { name, declared_bytes, digests, description, label })
        }
        ObjectMethod::Read => Ok(DataOperation::Get { name, selection: request::selection(exchange)? }),
        ObjectMethod::Delete => Ok(DataOperation::Delete { name }),
    }
}

fn reply_of(response: DataResponse, reads_properties: bool) -> Reply {
    match response {
        DataResponse::Stored { checksum, .. } => Reply::stored(Some(checksum)),
        DataResponse::Removed => Reply::empty(StatusCode::NoContent),
        DataResponse::Held(blobs) => maintenance::text(held_to_text(&blobs)),
        DataResponse::Inventory(page) => maintenance::text(page.to_text()),
        DataResponse::FullInventory(page) if reads_properties => maintenance::text(page.to_text_with_properties()),
        DataResponse::FullInventory(page) => maintenance::text(page.to_text()),
        DataResponse::Drain(report) => maintenance::drain_report(report),
        DataResponse::Scrub { report, at } => maintenance::scrub_report(&report, at),
        DataResponse::Refused(refusal) => Reply::refusal(&refusal),
    }
}
