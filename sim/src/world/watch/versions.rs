//! The rules for each step of a request about versions.
//!
//! | checker | the rule |
//! |---|---|
//! | `placement` | the copies of an upload go to different members, which take objects and have room |
//! | `commit_is_durable` | a committed version is durable on each server that the commit names, and these are a write quorum, or have `k+1` different shards |
//! | `answered_once` | a head is sent once, before the body, and nothing is sent after the end |

use std::collections::BTreeSet;

use lode_core::api_server::messages::RelayFailure;
use lode_core::api_server::messages::versions::{VersionEffect, VersionInput};
use lode_core::base::id::{OperationId, RequestId};
use lode_core::base::time::Instant;
use lode_core::catalog::CatalogRequest;
use lode_core::catalog::changes;
use lode_core::catalog::interface::Commit;

use super::{ApiWatch, Noticed, OpenRequest};
use crate::base::node::Node;
use crate::history::NameId;
use crate::world::World;
use crate::world::forms::Place;

/// The copies of a request.
#[derive(Debug)]
pub(super) struct Copies {
    blob: NameId,
    /// Number of data servers to which the body was first sent.
    begun: usize,
}

/// The progress of an answer that is sent in parts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sending {
    NotBegun,
    Begun,
}

impl OpenRequest {
    /// A write that begins again under another id may use the same servers.
    fn uploads(&mut self, copies: Copies) {
        if self.copies.as_ref().is_some_and(|before| before.blob != copies.blob) {
            self.uploaded_to.clear();
        }
        self.copies = Some(copies);
    }
}

impl Noticed {
    pub(super) const fn of_version(input: &VersionInput) -> Self {
        match input {
            VersionInput::Described { .. }
            | VersionInput::ReadAhead { .. }
            | VersionInput::Catalogued { .. }
            | VersionInput::Reconnected { .. } => Self::Nothing,
            VersionInput::Relayed { relay, outcome: Ok(()) }
            | VersionInput::RelayedShards { relay, outcome: Ok(()), .. } => Self::Passed(*relay),
            VersionInput::Relayed { relay, outcome: Err(broken) }
            | VersionInput::RelayedShards { relay, outcome: Err(broken), .. } => match broken.failure {
                RelayFailure::Client => Self::Passed(*relay),
                RelayFailure::Server(_) => Self::Nothing,
            },
        }
    }
}

impl World<'_> {
    /// The whole body was forwarded, or the client has disconnected. The request is over.
    pub(super) fn watch_passed(watch: &mut ApiWatch, relay: OperationId) {
        if let Some(request) = watch.relays.remove(&relay) {
            watch.open.remove(&request);
        }
    }

    pub(super) fn watch_version_effect(&mut self, node: Node, watch: &mut ApiWatch, effect: &VersionEffect) {
        match effect {
            VersionEffect::AskCatalog {
                what:
                    CatalogRequest::Commit(commit)
                    | CatalogRequest::CommitMarker(commit)
                    | CatalogRequest::ShareBlob { manifest: commit, .. },
                ..
            } => {
                self.watch_commit(node, watch, &commit.clone().into());
            }
            VersionEffect::AskCatalog { .. } => {}
            VersionEffect::StoreMarker { copies, blob, .. } => {
                // Markers that are sent again are already in this number.
                let blob = self.blob_id(*blob);
                watch.markers.entry(blob).or_insert(copies.len());
            }
            VersionEffect::UploadCopies { request, copies, blob, description, .. } => {
                let blob = self.blob_id(*blob);
                if let Some(open) = watch.open.get_mut(request) {
                    open.uploads(Copies { blob, begun: copies.len() });
                    open.is_log = description.path == changes::path();
                }
                for (_, server) in copies {
                    self.watch_upload(node, watch, *request, server, None);
                }
            }
            VersionEffect::UploadShards { request, shards, blob, .. } => {
                let blob = self.blob_id(*blob);
                if let Some(open) = watch.open.get_mut(request) {
                    open.uploads(Copies { blob, begun: shards.len() });
                }
                for (_, server, shard) in shards {
                    self.watch_upload(node, watch, *request, server, Some(*shard));
                }
            }
            VersionEffect::Fetch { request, .. }
            | VersionEffect::FetchShard { request, .. }
            | VersionEffect::ReadAhead { request, .. } => {
                if !watch.open.contains_key(request) {
                    self.violated("answered_once", node, format!("request {} fetches after its end", request.0));
                }
            }
            VersionEffect::Relay { relay, request, head } | VersionEffect::RelayShards { relay, request, head, .. } => {
                watch.relays.insert(*relay, *request);
                self.watch_relay(node, watch, *request, head.is_some());
            }
            VersionEffect::BreakOff { request } => match watch.open.remove(request) {
                Some(open) if open.sending == Sending::Begun => {}
                Some(_) | None => {
                    let text = format!("request {} is broken off, and was not being answered", request.0);
                    self.violated("answered_once", node, text);
                }
            },
        }
    }

    fn watch_relay(&mut self, node: Node, watch: &mut ApiWatch, request: RequestId, with_head: bool) {
        let wrong = match watch.open.get_mut(&request) {
            None => Some("is relayed after its end"),
            Some(open) if with_head == (open.sending == Sending::Begun) => {
                Some(if with_head { "gets a second head" } else { "gets a body without a head" })
            }
            Some(open) => {
                open.sending = Sending::Begun;
                None
            }
        };
        if let Some(wrong) = wrong {
            self.violated("answered_once", node, format!("request {} {wrong}", request.0));
        }
    }

    fn watch_commit(&mut self, node: Node, watch: &mut ApiWatch, commit: &Commit) {
        let blob = self.blob_id(commit.blob);
        // A commit also names the servers whose copy is on its way. They do not count.
        let durable = self.durable_of(commit);
        if let Some(shard) = durable.iter().find_map(|(_, name)| name.shard()) {
            return self.watch_coded_commit(node, shard.code(), &durable);
        }
        let begun = watch.open.values().filter_map(|open| open.copies.as_ref());
        let begun = begun.filter(|copies| copies.blob == blob).map(|copies| copies.begun).max();
        let begun = begun.max(watch.markers.remove(&blob)).unwrap_or(0);
        let quorum = match self.catalog.as_ref().map(|catalog| catalog.setup()) {
            Some(setup) if setup.exactly => self.fewest_copies() / 2 + 1,
            Some(_) | None => begun / 2 + 1,
        };
        let durable = durable.iter().collect::<BTreeSet<_>>().len();
        if durable < quorum {
            let text = format!("a blob is committed with {durable} durable copies of a quorum of {quorum}");
            self.violated("commit_is_durable", node, text);
        }
    }

    /// The fewest copies that were ever wanted. A server writes by old settings while it cannot read the new ones.
    fn fewest_copies(&self) -> usize {
        let settings =
            self.settings_since(Instant::START).flat_map(|all| all.cluster.iter().chain(all.buckets.values()));
        settings.map(|setting| setting.copies()).fold(self.api_config.copies.most(), usize::min)
    }

    /// The copies and shards that a commit names, as far as they have been durable.
    pub(in crate::world) fn durable_of(&mut self, commit: &Commit) -> Vec<Place> {
        let mut places = self.places_of(commit.blob, &commit.holders);
        places.retain(|(node, name)| self.has_been_durable(*node, *name));
        places
    }

    fn has_been_durable(&self, holder: Node, blob: NameId) -> bool {
        let mut held = self.history.holdings.iter().rev().filter(|held| (held.node, held.name) == (holder, blob));
        held.any(|held| held.durable.is_some())
    }
}
