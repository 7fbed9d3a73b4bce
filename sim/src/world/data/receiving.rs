//! Receiving a body on a data server into a temporary file.

use lode_core::base::id::{OperationId, RequestId};
use lode_core::data_server::messages::{DataInput, DiskFailure, ReceiveFailure, ReceivedBody};
use lode_core::http::digest::ComputedDigests;
use lode_core::http::transfer::BodyFault;

use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::plan::kind::Kind;
use crate::world::disk::File;
use crate::world::exchange::{Ask, BodyEnd};
use crate::world::{World, checksum_of};

impl World<'_> {
    pub(super) fn begin_receiving(&mut self, node: Node, request: RequestId, receive: OperationId) {
        let Some(task) = self.data_task(node, request) else { return };
        task.receive = Some(receive);
        let (exchange, ended) = (task.exchange, task.body_ended);
        if let Some(end) = ended {
            return self.complete_receiving(node, request, end);
        }
        let Some(Ask::Put { name, body, .. }) = self.exchanges.get(exchange.0).map(|open| &open.ask) else { return };
        let file = File { name: *name, content: body.content, size_bytes: 0, synced: false };
        if let Some(data) = self.data_mut(node) {
            data.disk.temporary.insert(request, file);
        }
    }

    /// The body of a request has ended, completely or not.
    pub(crate) fn data_body_ends(&mut self, node: Node, request: RequestId, end: BodyEnd) {
        let Some(task) = self.data_task(node, request) else { return };
        if task.body_ended.is_some() {
            return;
        }
        task.body_ended = Some(end);
        if task.receive.is_some() {
            self.complete_receiving(node, request, end);
        }
    }

    fn complete_receiving(&mut self, node: Node, request: RequestId, end: BodyEnd) {
        let Some(task) = self.data_task(node, request) else { return };
        let (Some(receive), exchange) = (task.receive.take(), task.exchange) else { return };
        let body = match self.exchanges.get(exchange.0).map(|open| &open.ask) {
            Some(Ask::Put { body, .. }) if end != BodyEnd::Broken => Ok(*body),
            Some(
                Ask::Put { .. }
                | Ask::Get { .. }
                | Ask::Delete { .. }
                | Ask::Locate { .. }
                | Ask::Versioned(_)
                | Ask::OfDataServer(_)
                | Ask::Commits { .. },
            )
            | None => Err(ReceiveFailure::Body(BodyFault::Broken { reason: "the body ended early".to_owned() })),
        };
        let outcome = body.and_then(|body| match self.writing_fails(node, body.size_bytes) {
            Some(failure) => Err(ReceiveFailure::Disk(failure)),
            None => Ok(body),
        });
        let outcome = match outcome {
            Ok(body) => {
                if let Some(file) = self.data_mut(node).and_then(|data| data.disk.temporary.get_mut(&request)) {
                    file.size_bytes = body.size_bytes;
                }
                let (size_bytes, checksum) = (body.size_bytes, checksum_of(body.content));
                // If the client gave no digest, this value is ignored.
                let digests = ComputedDigests { sha256: Some([0xbb; 32]), md5: None };
                Ok(ReceivedBody { size_bytes, checksum, digests })
            }
            Err(failure) => {
                self.discard(node, request);
                Err(failure)
            }
        };
        self.complete_data(node, DataInput::Received { receive, outcome });
    }

    /// The error that the disk returns for a write of this size, or `None` if the write succeeds.
    pub(super) fn writing_fails(&mut self, node: Node, size_bytes: u64) -> Option<DiskFailure> {
        if self.faults.on(Kind::DiskWriteError, node) {
            self.hit(Point::FaultDiskWrite);
            return Some(DiskFailure::Write { reason: "EIO".to_owned() });
        }
        let free = self.data(node).map_or(0, |data| data.disk.space().free_bytes);
        if self.faults.on(Kind::ShortWrite, node) {
            self.hit(Point::FaultShortWrite);
            return Some(DiskFailure::Full);
        }
        if self.faults.on(Kind::DiskFull, node) || size_bytes > free {
            self.hit(Point::FaultDiskFull);
            return Some(DiskFailure::Full);
        }
        None
    }

    pub(super) fn discard(&mut self, node: Node, request: RequestId) {
        if let Some(data) = self.data_mut(node) {
            data.disk.temporary.remove(&request);
        }
    }
}
