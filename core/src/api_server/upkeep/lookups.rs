//! Looks for blobs in the catalog by what they say about themselves: their key, and the version in their label.
//!
//! A damaged catalog may no longer find a blob by its ID, although a version still uses it. These lookups take other indexes, so
//! they come before a blob is deleted that the catalog claims never to have known.

use alloc::collections::{BTreeMap, BTreeSet};

use super::context::UpkeepContext;
use super::task::CatalogOutcome;
use crate::api_server::pending::TaskId;
use crate::base::id::OperationId;
use crate::catalog::history::{HistoryAnswer, HistoryRequest};
use crate::catalog::interface::{Answer, ListAnswer, ListRequest, Request, VersionAnswer, VersionRequest};
use crate::catalog::{State, VersionRecord, share};
use crate::object::{BlobId, ObjectPath, VersionLabel};

/// How many of the latest versions of a key are read, for a blob that has no label or got another number in a recovery.
const LATEST_VERSIONS: usize = 16;

#[derive(Debug, Clone)]
pub(super) struct Lookups {
    task: TaskId,
    asked: BTreeMap<OperationId, ObjectPath>,
    /// The blobs of all versions that were found, and their keys.
    pub(super) found: BTreeMap<BlobId, ObjectPath>,
    /// The keys that have nothing but a tombstone.
    pub(super) deleted: BTreeSet<ObjectPath>,
    pub(super) has_failed: bool,
}

impl Lookups {
    /// This task gets the catalog's answers, and passes them on.
    pub(super) const fn new(task: TaskId) -> Self {
        Self { task, asked: BTreeMap::new(), found: BTreeMap::new(), deleted: BTreeSet::new(), has_failed: false }
    }

    /// Asks for the versions that may use this whole blob.
    pub(super) fn look_for(
        &mut self,
        blob: BlobId,
        path: &ObjectPath,
        label: Option<VersionLabel>,
        context: &mut UpkeepContext<'_>,
    ) {
        if let Some(VersionLabel { version, .. }) = label {
            let live = VersionRequest::Read { path: path.clone(), version: Some(version) };
            self.ask(path, Request::Version(live), context);
            self.ask(path, HistoryRequest::KeptAs { path: path.clone(), version }.into(), context);
        }
        let latest = ListRequest::VersionsOfKey { path: path.clone(), before: None, limit: LATEST_VERSIONS };
        self.ask(path, Request::List(latest), context);
        // Copies may need a shared blob long after its own version is gone.
        if !path.bucket.is_hidden()
            && let Some(part) = share::place_when_shared(blob)
        {
            self.ask_for_part(&part, context);
        }
    }

    pub(super) fn awaits(&self, ask: OperationId) -> bool {
        self.asked.contains_key(&ask)
    }

    pub(super) fn are_over(&self) -> bool {
        self.asked.is_empty()
    }

    pub(super) fn answered(&mut self, ask: OperationId, outcome: CatalogOutcome, context: &mut UpkeepContext<'_>) {
        let Some(path) = self.asked.remove(&ask) else { return };
        match outcome {
            Ok(Answer::Version(VersionAnswer::Found(found))) => {
                found.iter().for_each(|found| self.note(&path, &found.record, context));
            }
            Ok(Answer::List(ListAnswer::VersionsOfKey(records))) => {
                records.iter().for_each(|record| self.note(&path, record, context));
                if matches!(records[..], [VersionRecord { state: State::Tombstone, .. }]) {
                    self.deleted.insert(path);
                }
            }
            Ok(Answer::History(HistoryAnswer::Kept(all))) => {
                all.iter().for_each(|kept| self.note(&path, &kept.row.held.record, context));
            }
            // The catalog of a program that embeds Lode may keep no history.
            Ok(Answer::Done) => {}
            Ok(_) | Err(_) => self.has_failed = true,
        }
    }

    fn note(&mut self, path: &ObjectPath, record: &VersionRecord, context: &mut UpkeepContext<'_>) {
        self.found.insert(record.blob, path.clone());
        if let State::Object(stored) = &record.state
            && let Some(part) = stored.metadata.properties().pieces().as_ref().and_then(share::part_in)
            && !path.bucket.is_hidden()
        {
            self.ask_for_part(&part, context);
        }
    }

    fn ask_for_part(&mut self, part: &ObjectPath, context: &mut UpkeepContext<'_>) {
        self.ask(part, Request::Version(VersionRequest::Read { path: part.clone(), version: None }), context);
    }

    fn ask(&mut self, path: &ObjectPath, request: Request, context: &mut UpkeepContext<'_>) {
        self.asked.insert(context.ask_catalog(self.task, request), path.clone());
    }
}
