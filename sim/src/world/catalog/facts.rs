//! Records in the history what the catalog did.

use lode_core::base::address::ServerAddress;
use lode_core::base::id::Incarnation;
use lode_core::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, BucketAnswer, BucketRequest, Commit, RecoveryAnswer, RecoveryRequest, Request,
    TaskAnswer, VersionAnswer, VersionRequest,
};
use lode_core::catalog::upkeep::LeaseAnswer;
use lode_core::catalog::{CatalogFailure, Garbage, State, Written};
use lode_core::object::{BlobId, Key};

use super::Claim;
use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::base::trace::MarkKind;
use crate::history::{Committed, Gone, KnownStale, NameId, Retired};
use crate::world::{World, content_of};

impl World<'_> {
    /// The number of the object with this key.
    pub(crate) fn name_of_key(&self, key: &Key) -> NameId {
        let number = key.as_str().strip_prefix('o').and_then(|number| number.parse::<u16>().ok());
        number.map_or(NameId(u32::MAX), |number| NameId(number.into()))
    }

    pub(super) fn note_transaction(&mut self, what: &Request, answer: &Answer) {
        self.take_snapshot_if_due(what);
        self.watch_ids(what);
        match (what, answer) {
            (
                Request::Version(VersionRequest::Commit(commit) | VersionRequest::CommitMarker(commit)),
                Answer::Version(VersionAnswer::Written(written)),
            ) => {
                self.watch_number(commit, written.version);
                self.note_commit(commit, written);
                self.note_write(&commit.path, written);
            }
            (
                Request::Version(VersionRequest::ShareBlob { manifest, .. }),
                Answer::Version(VersionAnswer::Written(written)),
            ) => {
                self.hit(Point::S3Shared);
                self.note_number(&manifest.path, written.version, manifest.blob);
                self.note_commit(manifest, written);
                self.note_sharing(&manifest.path, written.version, manifest.blob);
            }
            (Request::Bucket(BucketRequest::Delete { bucket }), Answer::Bucket(BucketAnswer::Deleted)) => {
                self.forget_numbers(bucket)
            }
            (Request::Version(VersionRequest::ShareBlob { .. }), Answer::PreconditionFailed) => {
                self.hit(Point::S3NotShared)
            }
            (
                Request::Version(VersionRequest::Remove { .. }) | Request::Lock(_),
                Answer::Version(VersionAnswer::Removed(Some(garbage))),
            ) => {
                self.note_gone(garbage);
            }
            (
                Request::Blob(BlobRequest::ClaimRepair { blob, by, lasting }),
                Answer::Blob(BlobAnswer::Claimed(Some(_))),
            ) => {
                let (now, until) = (self.now, self.catalog_wall() + *lasting);
                if let Some(catalog) = &mut self.catalog {
                    let earlier = catalog.claims.get(&(*blob, *by)).filter(|claim| !claim.released);
                    let claim = Claim { since: earlier.map_or(now, |claim| claim.since), until, released: false };
                    // All earlier claims on this blob are over, even if the clock was set back.
                    let before = catalog.claims.iter_mut().filter(|((of, _), _)| of == blob);
                    before.for_each(|(_, claim)| claim.released = true);
                    catalog.claims.insert((*blob, *by), claim);
                }
            }
            (Request::Blob(BlobRequest::Repairs { by, steps }), Answer::Repairs(answers)) => {
                for ((blob, step), answer) in steps.iter().zip(answers) {
                    self.note_transaction(&Request::Blob(BlobRequest::for_step(step.clone(), *blob, *by)), answer);
                }
            }
            (_, Answer::Task(TaskAnswer::Lease(LeaseAnswer::Done { .. }))) => self.hit(Point::UpkeepAdopts),
            (_, Answer::Task(TaskAnswer::Rebalancing { holder: Some((_, progress)), .. }))
                if progress.moved_bytes > 0 =>
            {
                self.hit(Point::UpkeepRebalances)
            }
            (Request::Blob(BlobRequest::ReleaseRepair { blob, by }), _) => {
                let claims = self.catalog.as_mut().map(|catalog| &mut catalog.claims);
                if let Some(claim) = claims.and_then(|claims| claims.get_mut(&(*blob, *by))) {
                    claim.released = true;
                }
            }
            (
                Request::Blob(BlobRequest::Retire { blob, server, keep, by }),
                Answer::Blob(BlobAnswer::Retired(true)),
            ) => {
                self.note_retired(*blob, server, keep, *by);
            }
            (
                Request::Recovery(RecoveryRequest::Compare { commits, .. }),
                Answer::Recovery(RecoveryAnswer::Compared(standing)),
            ) if standing.is_stale => {
                self.check_alarm(commits);
            }
            _ => {}
        }
    }

    /// A server logs at level error that its catalog is stale. This is only allowed after a backup was restored, or with damage.
    fn check_alarm(&mut self, commits: &[BlobId]) {
        if !self.is_set_back() && self.recoveries.damaged.is_none() {
            let text = format!(
                "an API server considers the catalog stale, but it was never restored from a backup; it was asked \
                 about {commits:?}"
            );
            self.mark(Node::Catalog, MarkKind::ErrorLine, || text.clone());
            self.violated("error_line", Node::Catalog, text);
        }
    }

    /// An API server gets the result of a comparison with the catalog.
    pub(super) fn note_standing(&mut self, api: Node, outcome: &Result<Answer, CatalogFailure>) {
        let Ok(Answer::Recovery(RecoveryAnswer::Compared(standing))) = outcome else { return };
        self.note_stale(api, standing.is_stale);
    }

    /// Records whether this API server now knows that the catalog is stale.
    pub(crate) fn note_stale(&mut self, api: Node, is_stale: bool) {
        let now = self.now;
        let Some(catalogued) = &mut self.history.catalog else { return };
        let known = catalogued.stale.iter_mut().find(|stale| stale.api == api && stale.until.is_none());
        match known {
            Some(known) if !is_stale => known.until = Some(now),
            None if is_stale => catalogued.stale.push(KnownStale { api, from: now, until: None }),
            Some(_) | None => {}
        }
    }

    fn note_retired(&mut self, blob: BlobId, server: &ServerAddress, keep: &[ServerAddress], by: Incarnation) {
        let (at, (node, name)) = (self.now, self.place_of(blob, server));
        self.mark(Node::Catalog, MarkKind::Version, || format!("the copy of {blob} on {server} no longer counts"));
        self.watch_retirement(blob, server, keep, by);
        if let Some(catalogued) = &mut self.history.catalog {
            catalogued.retired.push(Retired { at, blob: name, node });
        }
    }

    fn note_commit(&mut self, commit: &Commit, written: &Written) {
        let (at, blob) = (self.now, self.blob_id(commit.blob));
        let Some(catalog) = &mut self.catalog else { return };
        if !catalog.committed.insert(commit.blob) {
            return;
        }
        let content = match &commit.state {
            State::Object(stored) => content_of(stored.blob_checksum()),
            State::Tombstone => None,
        };
        let holders = self.durable_of(commit).into_iter().map(|(node, _)| node).collect();
        let (name, version) = (self.name_of_key(&commit.path.key), written.version.number());
        self.mark(Node::Catalog, MarkKind::Version, || match content {
            Some(content) => format!("version {version} of o{} has content {}", name.0, content.0),
            None => format!("version {version} of o{} is a tombstone", name.0),
        });
        if let Some(catalogued) = &mut self.history.catalog {
            catalogued.commits.push(Committed { at, name, version, blob, content, holders });
        }
        for garbage in &written.garbage {
            self.note_gone(garbage);
        }
    }

    fn note_gone(&mut self, garbage: &Garbage) {
        if self.is_kept_for_undo(garbage.blob) {
            return;
        }
        let (at, blob) = (self.now, self.blob_id(garbage.blob));
        self.mark(Node::Catalog, MarkKind::Version, || format!("blob {} is garbage", garbage.blob));
        if let Some(catalogued) = &mut self.history.catalog {
            catalogued.gone.push(Gone { at, blob });
        }
    }

    /// A copy was removed of a blob that the catalog does not list. The catalog drops some blobs of S3 clients without
    /// naming them in an answer. Whether it was right to do so is for the rules of S3 to say.
    pub(crate) fn note_unlisted(&mut self, blob: NameId) {
        let Some(catalogued) = &mut self.history.catalog else { return };
        let is_of_s3 = catalogued.commits.iter().any(|commit| commit.blob == blob && commit.name == NameId::NOBODYS);
        if is_of_s3 && !catalogued.gone.iter().any(|gone| gone.blob == blob) {
            catalogued.gone.push(Gone { at: self.now, blob });
        }
    }
}
