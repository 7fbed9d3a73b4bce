//! Tells a client where an object is. The catalog knows the blob of the current version, and the data servers know who
//! holds it.
//!
//! | state    | event                                          | next                            |
//! |----------|------------------------------------------------|---------------------------------|
//! | reading  | a version is found that was not searched yet   | locating                        |
//! | reading  | the same version again, or too many were tried | done, 503                       |
//! | reading  | there is no such object, or it is a tombstone  | done, 404                       |
//! | reading  | the catalog fails                              | done, 503                       |
//! | locating | a copy is found                                | done, 200                       |
//! | locating | only copies of something else are found        | locating, without their holders |
//! | locating | no copy is found, or not all servers answer    | reading                         |
//!
//! If no copy is found, the catalog is read again, because a version that was overwritten in the meantime has none
//! left. If the version is still the current one, the answer is 503, never 404.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::super::context::Context;
use super::super::locate_queries::Wanted;
use super::super::messages::ApiResponse;
use super::context::refusal_of_read;
use crate::address::ServerAddress;
use crate::catalog::{BlobId, CatalogAnswer, CatalogFailure, CatalogRequest, Found, ObjectPath, State};
use crate::checksum::Checksum;
use crate::id::RequestId;
use crate::locate::{Collect, Holder, LocateOutcome};
use crate::refusal::Refusal;

/// A running `GET /locate/<key>`.
#[derive(Debug, Clone)]
pub(in super::super) struct LocateVersion {
    request: RequestId,
    path: ObjectPath,
    collect: Collect,
    /// How many versions this request has searched for.
    versions_tried: usize,
    state: Progress,
}

#[derive(Debug, Clone)]
enum Progress {
    /// The blob for which no copy was found, if one was searched, and the servers that may hold it but did not answer.
    Reading(Option<(BlobId, Vec<ServerAddress>)>),
    Locating(Sought),
}

/// The blob being searched.
#[derive(Debug, Clone)]
struct Sought {
    blob: BlobId,
    checksum: Checksum,
    /// Servers that hold something else under the name of the blob.
    mistaken: BTreeSet<ServerAddress>,
}

impl LocateVersion {
    /// Starts the request by asking the catalog for the current version.
    pub(in super::super) fn begin(
        request: RequestId,
        path: ObjectPath,
        collect: Collect,
        context: &mut Context<'_>,
    ) -> Self {
        let locate = Self { request, path, collect, versions_tried: 0, state: Progress::Reading(None) };
        locate.read(context);
        locate
    }

    /// The catalog has answered.
    pub(in super::super) fn catalogued(
        &mut self,
        outcome: Result<CatalogAnswer, CatalogFailure>,
        context: &mut Context<'_>,
    ) {
        match outcome {
            Ok(CatalogAnswer::Found(Some(found))) => self.found(found, context),
            Ok(CatalogAnswer::Found(None)) => context.refuse(self.request, Refusal::NotFound),
            Err(failure) => context.refuse(self.request, refusal_of_read(failure)),
            Ok(_) => unreachable!("the answer of the catalog fits the request"),
        }
    }

    /// All servers have answered, or their time is over.
    pub(in super::super) fn located(&mut self, outcome: LocateOutcome, context: &mut Context<'_>) {
        let Progress::Locating(sought) = &mut self.state else { return };
        match outcome {
            LocateOutcome::Found { holders, unanswered } => {
                let (copies, others): (Vec<_>, Vec<_>) =
                    holders.into_iter().partition(|held| sought.is_copied_by(held));
                if !copies.is_empty() {
                    return self.answer(copies, unanswered, context);
                }
                sought.mistaken.extend(others.into_iter().map(|other| other.address));
                self.locate(context);
            }
            LocateOutcome::Missing => self.read_again(Vec::new(), context),
            LocateOutcome::Unanswered { silent } => self.read_again(silent, context),
        }
    }

    fn read(&self, context: &mut Context<'_>) {
        context.ask_catalog(self.request, CatalogRequest::Read { path: self.path.clone(), version: None });
    }

    fn read_again(&mut self, silent: Vec<ServerAddress>, context: &mut Context<'_>) {
        if let Progress::Locating(sought) = &self.state {
            self.state = Progress::Reading(Some((sought.blob, silent)));
        }
        self.read(context);
    }

    fn found(&mut self, Found { record, .. }: Found, context: &mut Context<'_>) {
        let stored = match record.state {
            State::Object(stored) => stored,
            State::Tombstone => return context.refuse(self.request, Refusal::NotFound),
        };
        if let Progress::Reading(Some((missed, silent))) = &mut self.state
            && (*missed == record.blob || self.versions_tried >= context.config.max_attempts)
        {
            let failing = core::mem::take(silent);
            return context.refuse(self.request, Refusal::NoCopy { failing });
        }
        self.versions_tried += 1;
        let (blob, checksum) = (record.blob, stored.blob_checksum());
        self.state = Progress::Locating(Sought { blob, checksum, mistaken: BTreeSet::new() });
        self.locate(context);
    }

    fn locate(&self, context: &mut Context<'_>) {
        let Progress::Locating(sought) = &self.state else { return };
        let wanted = Wanted {
            name: &sought.blob.name(),
            collect: self.collect,
            known_not_to_hold: &sought.mistaken,
            known_to_fail: &BTreeSet::new(),
        };
        context.locate_for(self.request, &wanted);
    }

    fn answer(&self, holders: Vec<Holder>, unanswered: Vec<ServerAddress>, context: &mut Context<'_>) {
        match (self.collect, holders.first()) {
            (Collect::First, Some(holder)) => {
                context.respond(self.request, ApiResponse::Located(holder.address.clone()));
            }
            (Collect::First | Collect::All, _) => {
                context.respond(self.request, ApiResponse::AllLocated { holders, unanswered });
            }
        }
    }
}

impl Sought {
    /// Whether the holder has the right content, as far as it has reported its checksum.
    fn is_copied_by(&self, held: &Holder) -> bool {
        held.checksum.is_none_or(|checksum| checksum == self.checksum)
    }
}
