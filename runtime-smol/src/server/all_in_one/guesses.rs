//! Writes the version numbers that a recovery has guessed to the disks, before any client sees them. Otherwise the next recovery
//! would guess other ones, or take such a version for a failed write.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::cluster::inventory::text::committed_to_text;
use lode_core::cluster::inventory::{CommittedBlob, HELD_TARGET, MAX_BLOBS_AT_A_TIME};
use lode_core::recovery::Event;
use lode_core::redundancy::erasure::Holder;
use lode_smol::http::client::{HttpClient, Request};

/// The labels that each disk lacks.
#[derive(Default)]
pub(super) struct Guesses(Mutex<BTreeMap<ServerAddress, Vec<CommittedBlob>>>);

impl Guesses {
    pub(super) fn note(&self, event: Event<'_>) {
        let Event::Restored { held, is_guessed: true } = event else { return };
        let (mut labels, record) = (self.0.lock().unwrap_or_else(PoisonError::into_inner), &held.record);
        for holder in held.holders.iter().map(Holder::of) {
            let label =
                CommittedBlob { blob: holder.stored_id(record.blob), version: record.version, written: record.written };
            labels.entry(holder.server).or_default().push(label);
        }
    }

    /// A disk that fails gets its labels from a later sweep.
    pub(super) async fn label(&self, client: &HttpClient) {
        let labels = std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        for (server, labels) in labels {
            for text in labels.chunks(MAX_BLOBS_AT_A_TIME).map(committed_to_text) {
                let request = Request::new(Method::Post, HELD_TARGET).body(text.as_bytes()).repeatable();
                if !client.send(&server, &request).await.is_ok_and(|response| response.status() == 200) {
                    tracing::warn!(%server, "a disk has not noted the ids of recovered versions yet");
                    break;
                }
            }
        }
    }
}
