//! Tells a client where an object is. The catalog knows the blob of the current version, and the data servers know who
//! holds it.
//!
//! | state    | event                                          | next                            |
//! |----------|------------------------------------------------|---------------------------------|
//! | reading  | a version or a form that was not searched yet  | locating                        |
//! | reading  | the same again, or too many were tried         | done, 503                       |
//! | reading  | there is no such object, or it is a tombstone  | done, 404                       |
//! | reading  | the catalog fails                              | done, 503                       |
//! | locating | a copy is found, or enough shards              | done, 200                       |
//! | locating | only copies of something else are found        | locating, without their holders |
//! | locating | less is found                                  | reading                         |
//!
//! If no copy is found, the catalog is read again, because a version that was overwritten in the meantime has none
//! left. If the version is still the current one, the answer is 503, never 404.
//!
//! Each shard has a name and so a query of its own. Who asks for all holders also gets shards that are too few to read.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::super::context::Context;
use super::super::locate_queries::Wanted;
use super::super::messages::ApiResponse;
use super::context::refusal_of_read;
use crate::base::address::ServerAddress;
use crate::base::checksum::Checksum;
use crate::base::id::{OperationId, RequestId};
use crate::catalog::interface::{Answer, Request, VersionAnswer, VersionRequest};
use crate::catalog::{CatalogFailure, Found, State};
use crate::cluster::locate::{Collect, Holder, LocateOutcome};
use crate::http::refusal::Refusal;
use crate::object::{BlobId, ObjectPath};
use crate::redundancy::erasure;
use crate::redundancy::erasure::{Code, Layout, Shard};

/// A running `GET /locate/<key>`.
#[derive(Debug, Clone)]
pub(in super::super) struct LocateVersion {
    request: RequestId,
    path: ObjectPath,
    collect: Collect,
    /// How many versions this request has searched for.
    versions_tried: usize,
    /// The running search, or the last one while the catalog is read again.
    sought: Option<Sought>,
}

/// The blob being searched.
#[derive(Debug, Clone)]
struct Sought {
    blob: BlobId,
    size_bytes: u64,
    checksum: Checksum,
    /// The codes on record; `None` stands for copies.
    forms: BTreeSet<Option<Code>>,
    /// The running queries, and which shard each is for.
    queries: BTreeMap<OperationId, Option<Shard>>,
    /// Servers that hold something else under the name of the blob or of a shard.
    mistaken: BTreeMap<Option<Shard>, BTreeSet<ServerAddress>>,
    found: BTreeMap<Option<Shard>, Vec<Holder>>,
    /// Servers that may hold something but did not answer.
    silent: BTreeSet<ServerAddress>,
}

impl LocateVersion {
    /// Starts the request by asking the catalog for the current version.
    pub(in super::super) fn begin(
        request: RequestId,
        path: ObjectPath,
        collect: Collect,
        context: &mut Context<'_>,
    ) -> Self {
        let locate = Self { request, path, collect, versions_tried: 0, sought: None };
        locate.read(context);
        locate
    }

    /// The catalog has answered.
    pub(in super::super) fn catalog_answered(
        &mut self,
        outcome: Result<Answer, CatalogFailure>,
        context: &mut Context<'_>,
    ) {
        match outcome {
            Ok(Answer::Version(VersionAnswer::Found(Some(found)))) => self.found(found, context),
            Ok(Answer::Version(VersionAnswer::Found(None))) => context.refuse(self.request, Refusal::NotFound),
            Err(failure) => context.refuse(self.request, refusal_of_read(failure)),
            Ok(_) => unreachable!("the answer of the catalog fits the request"),
        }
    }

    /// All servers have answered a query, or their time is over.
    pub(in super::super) fn located(&mut self, query: OperationId, outcome: LocateOutcome, context: &mut Context<'_>) {
        let Some(sought) = &mut self.sought else { return };
        let Some(shard) = sought.queries.remove(&query) else { return };
        match outcome {
            LocateOutcome::Found { holders, unanswered } => {
                let (right, others): (Vec<_>, Vec<_>) = holders.into_iter().partition(|held| sought.fits(shard, held));
                if right.is_empty() {
                    sought.mistaken.entry(shard).or_default().extend(others.into_iter().map(|other| other.address));
                    return self.locate(shard, context);
                }
                sought.found.insert(shard, right);
                // A query for the first holder does not wait for the others.
                sought.silent.extend(unanswered.into_iter().filter(|_| self.collect == Collect::All));
            }
            LocateOutcome::Missing => {}
            LocateOutcome::Unanswered { silent } => sought.silent.extend(silent),
        }
        if sought.is_readable() && (sought.queries.is_empty() || self.collect == Collect::First) {
            context.respond(self.request, sought.response(self.collect));
        } else if sought.queries.is_empty() {
            self.read(context);
        }
    }

    fn read(&self, context: &mut Context<'_>) {
        context.ask_catalog(
            self.request,
            Request::Version(VersionRequest::Read { path: self.path.clone(), version: None }),
        );
    }

    fn found(&mut self, Found { record, holders }: Found, context: &mut Context<'_>) {
        let stored = match record.state {
            State::Object(stored) => stored,
            State::Tombstone => return context.refuse(self.request, Refusal::NotFound),
        };
        let mut forms: BTreeSet<_> =
            holders.iter().map(|entry| erasure::Holder::from_entry(entry).shard.map(Shard::code)).collect();
        if forms.is_empty() {
            forms.insert(None);
        }
        if let Some(last) = &self.sought {
            if last.blob == record.blob && last.forms == forms {
                return context.respond(self.request, last.response(self.collect));
            }
            if self.versions_tried >= context.config.max_attempts {
                return context
                    .refuse(self.request, Refusal::NoCopy { failing: last.silent.iter().cloned().collect() });
            }
        }
        self.versions_tried += 1;
        self.sought = Some(Sought {
            blob: record.blob,
            size_bytes: stored.blob_bytes(),
            checksum: stored.blob_checksum(),
            forms: forms.clone(),
            queries: BTreeMap::new(),
            mistaken: BTreeMap::new(),
            found: BTreeMap::new(),
            silent: BTreeSet::new(),
        });
        for form in forms {
            match form {
                Some(code) => code.shards().for_each(|shard| self.locate(Some(shard), context)),
                None => self.locate(None, context),
            }
        }
    }

    fn locate(&mut self, shard: Option<Shard>, context: &mut Context<'_>) {
        let Some(sought) = &mut self.sought else { return };
        let nobody = BTreeSet::new();
        let wanted = Wanted {
            name: &shard.map_or(sought.blob, |shard| sought.blob.of_shard(shard)).name(),
            collect: self.collect,
            known_not_to_hold: sought.mistaken.get(&shard).unwrap_or(&nobody),
            known_to_fail: &nobody,
        };
        sought.queries.insert(context.locate_for(self.request, &wanted), shard);
    }
}

impl Sought {
    /// Whether the holder has the right content, as far as its answer shows. The checksum of a shard is not on record.
    fn fits(&self, shard: Option<Shard>, held: &Holder) -> bool {
        match shard.map(|shard| Layout::new(shard.code(), self.size_bytes)) {
            Some(layout) => held.size_bytes.is_none_or(|bytes| bytes == layout.shard_bytes()),
            None => held.checksum.is_none_or(|checksum| checksum == self.checksum),
        }
    }

    fn is_readable(&self) -> bool {
        let found = |form| self.found.keys().filter(|shard| shard.map(Shard::code) == form).count();
        self.forms.iter().any(|form| found(*form) >= form.map_or(1, Code::data))
    }

    fn response(&self, collect: Collect) -> ApiResponse {
        let silent = self.silent.iter().cloned().collect();
        let found = || self.found.iter().flat_map(|(shard, holders)| holders.iter().map(|held| (*shard, held.clone())));
        match (collect, found().next()) {
            (Collect::First, Some((_, held))) if self.is_readable() => ApiResponse::Located(held.address),
            (Collect::All, Some(_)) => {
                let holders = found().map(|(shard, held)| Holder {
                    address: erasure::Holder { server: held.address, shard }.entry(),
                    ..held
                });
                ApiResponse::AllLocated { holders: holders.collect(), unanswered: silent }
            }
            (Collect::First | Collect::All, _) => ApiResponse::Refused(Refusal::NoCopy { failing: silent }),
        }
    }
}
