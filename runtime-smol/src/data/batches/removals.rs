//! Removes many blobs. Each is a request of its own to the machine, but the store gets them together, and syncs once.

use lode_core::data_server::messages::{DataEffect, DataInput, DataOperation, DataResponse, DiskFailure};
use lode_core::object::BlobId;

use crate::base::mailbox::Mailbox;
use crate::data::node::Node;
use crate::node::engine::Engine;

/// The request for one blob. If it is dropped without a status, the machine is notified.
struct Removal<'a> {
    engine: &'a Engine<Node>,
    mailbox: Mailbox<DataEffect>,
    status: Option<u16>,
}

/// Removes blobs durably. Returns the status of HTTP for each.
pub(in crate::data) async fn remove_many(engine: &Engine<Node>, blobs: &[BlobId]) -> Vec<u16> {
    let mut statuses = Vec::with_capacity(blobs.len());
    for blobs in blobs.chunks(engine.own.batches.removed_at_a_time) {
        let _turn = engine.own.batches.removing.lock().await;
        let (mut requests, mut granted, mut removals) = (Vec::new(), Vec::new(), Vec::new());
        for blob in blobs {
            let mut request = Removal { engine, mailbox: engine.mailboxes.open(), status: None };
            let operation = Box::new(DataOperation::Delete { name: blob.name() });
            engine.feed(DataInput::Request { request: request.mailbox.request(), operation });
            let effect = request.mailbox.next().await;
            if let DataEffect::Remove { removal, .. } = effect {
                granted.push(*blob);
                removals.push((requests.len(), removal));
            } else {
                request.status = Some(status_of(&effect));
            }
            requests.push(request);
        }
        for ((place, removal), outcome) in removals.into_iter().zip(engine.own.store.delete_many(&granted).await) {
            engine.feed(DataInput::Removed { removal, outcome: outcome.map_err(|error| DiskFailure::from(&error)) });
            requests[place].status = Some(status_of(&requests[place].mailbox.next().await));
        }
        statuses.extend(requests.iter().filter_map(|request| request.status));
    }
    statuses
}

fn status_of(effect: &DataEffect) -> u16 {
    let DataEffect::Respond { response, .. } = effect else { unreachable!("a removal ends with a response") };
    if let DataResponse::Refused(refusal) = response { refusal.status() } else { 204 }
}

impl Drop for Removal<'_> {
    fn drop(&mut self) {
        if self.status.is_none() {
            self.engine.feed(DataInput::RequestGone { request: self.mailbox.request() });
        }
    }
}
