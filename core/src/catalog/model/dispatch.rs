//! Passes each request to the part of the in-memory catalog that carries it out.

use core::time::Duration;

use super::{At, Catalog, CommitKind};
use crate::base::time::WallTime;
use crate::catalog::changes::subject::Subject;
use crate::catalog::extents::ID_BYTES;
use crate::catalog::history::{HistoryAnswer, Refused, at_once};
use crate::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, BucketAnswer, BucketRequest, GarbageRequest, ListAnswer, ListRequest,
    RecoveryAnswer, RecoveryRequest, Request, RunAnswer, ServerAnswer, ServerRequest, VersionAnswer, VersionRequest,
};
use crate::catalog::origins::request::Wanted;
use crate::catalog::removal::Remover;
use crate::catalog::runs::RunRequest;
use crate::catalog::stale::CatalogStatus;
use crate::catalog::uploads::query_of_uploads;
use crate::catalog::versioning::null_until;
use crate::catalog::{origins, outbox, records};
use crate::object::{BlobId, Key, ObjectPath};

impl Catalog {
    /// Carries out a request, without the marks for the change log that `execute` derives from the request and its answer.
    pub(super) fn carry_out(&mut self, now: WallTime, request: &Request) -> Answer {
        match request {
            Request::Version(request) => self.about_versions(now, request),
            Request::List(request) => self.about_lists(request),
            Request::Bucket(request) => self.about_buckets(now, request),
            Request::Blob(request) => self.about_blobs(now, request),
            Request::Garbage(request) => self.about_garbage(now, request),
            Request::Server(request) => self.about_servers(now, request),
            Request::Recovery(request) => self.about_recovery(now, request),
            Request::Run(request) => self.about_runs(now, request),
            Request::Lock(request) => self.lock(now, request),
            Request::ChangeLog(request) => self.about_change_log(request),
            Request::AccessKey(request) => self.run_procedure(now, records::manage_access_keys(request)),
            Request::Upload(request) => self.upload(now, request),
            Request::Lifecycle(request) => self.lifecycle(now, request),
            Request::Outbox(request) => {
                let Ok(answer) = at_once(outbox::answer(&mut At { catalog: self, now }, now, request));
                answer
            }
            Request::Origins(request) => self.with_origins(request),
            Request::Task(request) => self.run_procedure(now, records::task_leases(request)),
            Request::AdminRecord(request) => self.run_procedure(now, records::admin_records(request)),
            Request::Courier(request) => self.run_procedure(now, records::couriers(request)),
            Request::Unmarked(request) => self.carry_out(now, request),
            // `execute` handles these itself. They get here only inside another wrapper, where they have no meaning.
            Request::History(_) | Request::Attributed { .. } => HistoryAnswer::Refused(Refused::Unsupported).into(),
        }
    }

    /// Here and in `about_lists`, the `false` that the functions of `origins` get leaves the origins out of the answer.
    fn about_versions(&mut self, now: WallTime, request: &VersionRequest) -> Answer {
        match request {
            VersionRequest::Commit(commit) => self.commit(now, now, commit, CommitKind::Plain),
            VersionRequest::CommitMarker(commit) => self.commit(now, now, commit, CommitKind::DeleteMarker),
            VersionRequest::ShareBlob { manifest, version } => self.share_blob(manifest, *version),
            VersionRequest::Remove { path, version } => self.remove_if_allowed(now, path, *version, Remover::Client),
            VersionRequest::Read { path, version } => Answer::Version(VersionAnswer::Found(self.read(path, *version))),
            VersionRequest::ReadMany { bucket, keys } => {
                let read = |key: &Key| self.read(&ObjectPath { bucket: bucket.clone(), key: key.clone() }, None);
                Answer::Version(VersionAnswer::FoundMany(keys.iter().map(read).collect()))
            }
            VersionRequest::Find { path, which } => {
                origins::found(self.find_version(path, &Wanted::Which(*which)), false)
            }
            VersionRequest::ChangeProperty { path, version, name, value } => {
                self.change_property(path, *version, name, value.as_deref())
            }
        }
    }

    fn about_lists(&self, request: &ListRequest) -> Answer {
        match request {
            ListRequest::VersionsOfKey { path, before, limit } => self.versions(path, *before, *limit),
            ListRequest::Objects(query) => {
                Answer::List(ListAnswer::Objects(self.list(query, |_| true).map(|(listed, _)| listed.page)))
            }
            ListRequest::TaggedObjects(query) => origins::objects(self.list(query, |_| true), false),
            ListRequest::UploadMarkers { after, limit } => {
                let query = query_of_uploads(after.as_deref(), *limit);
                // A marker's key is the bare upload id. The keys of parts are longer.
                let listed = self.list(&query, |key| key.as_str().len() == ID_BYTES);
                Answer::List(ListAnswer::Objects(listed.map(|(listed, _)| listed.page)))
            }
            ListRequest::Versions(query) => origins::listed(self.list_versions(query), false),
        }
    }

    fn about_buckets(&mut self, now: WallTime, request: &BucketRequest) -> Answer {
        match request {
            BucketRequest::CreateOrUpdate { bucket, retention } => {
                self.buckets.create(now, bucket);
                self.set_retention(bucket, *retention)
            }
            BucketRequest::SetRetention { bucket, retention } => self.set_retention(bucket, *retention),
            BucketRequest::Create { bucket } => {
                let is_new = self.buckets.create(now, bucket);
                Answer::Bucket(if is_new { BucketAnswer::Created } else { BucketAnswer::Exists })
            }
            BucketRequest::Delete { bucket } => self.delete_bucket(now, bucket),
            BucketRequest::Describe { bucket } => self.buckets.describe(bucket.as_ref()),
            BucketRequest::SetSetting { bucket, name, value } => self.buckets.set_setting(bucket, name, value.as_ref()),
            BucketRequest::Settings { bucket } => self.settings_with_size(bucket),
            BucketRequest::Configuration { bucket } => self.configuration(bucket),
            BucketRequest::SetVersioning { bucket, versioning } => {
                let null_until = null_until(now, self.clearing.is_queued(bucket));
                self.buckets.change_rules(bucket, |rules| rules.with_mode(*versioning, null_until))
            }
            BucketRequest::List => self.buckets.list(),
            BucketRequest::Sizes => self.sizes(),
            BucketRequest::Redundancy => {
                let mut settings = self.buckets.redundancy();
                for (id, text) in &self.history.deleted {
                    settings.note_deleted(&id.bucket, text);
                }
                Answer::Bucket(BucketAnswer::Redundancy(settings))
            }
        }
    }

    fn about_blobs(&mut self, now: WallTime, request: &BlobRequest) -> Answer {
        match request {
            BlobRequest::Settle { blobs, held_on } => {
                let settled = blobs.iter().map(|blob| (*blob, self.blobs.settle(now, *blob, held_on.as_ref())));
                Answer::Blob(BlobAnswer::Settled(settled.collect()))
            }
            BlobRequest::NoteHolders { blob, held, gone } => self.blobs.note_holders(*blob, held, gone),
            BlobRequest::List { on, after, limit } => self.kept_blobs(on.as_ref(), *after, *limit),
            BlobRequest::Retire { blob, by, server, keep } => self.blobs.retire(*blob, *by, server, keep),
            BlobRequest::ClaimRepair { blob, by, lasting } => self.blobs.claim(now, *blob, *by, *lasting),
            BlobRequest::ReleaseRepair { blob, by } => self.blobs.release(*blob, *by),
            BlobRequest::Repairs { by, steps } => {
                let answers = steps.iter().map(|(blob, step)| {
                    self.execute(now, &Request::Blob(BlobRequest::for_step(step.clone(), *blob, *by)))
                });
                Answer::Repairs(answers.collect())
            }
        }
    }

    fn about_garbage(&mut self, now: WallTime, request: &GarbageRequest) -> Answer {
        match request {
            GarbageRequest::List { after, limit } => self.blobs.garbage(*after, *limit),
            GarbageRequest::NoteRemoved { server, blobs } => self.blobs.note_removed(server, blobs),
            GarbageRequest::Forget { garbage_age, limit } => self.blobs.forget_garbage(now, *garbage_age, *limit),
            GarbageRequest::Clear { limit } => self.clear(now, *limit, Duration::ZERO),
            GarbageRequest::ClearLater { limit, parts_after } => self.clear(now, *limit, *parts_after),
            GarbageRequest::ExpireTombstones { paths, age } => self.expire_tombstones(now, paths, *age),
        }
    }

    fn about_servers(&mut self, now: WallTime, request: &ServerRequest) -> Answer {
        match request {
            ServerRequest::Register { uploader } => {
                self.uploaders.insert(*uploader);
                Answer::Server(ServerAnswer::Uploaders(self.uploaders.iter().copied().collect()))
            }
            ServerRequest::Uploaders => {
                Answer::Server(ServerAnswer::Uploaders(self.uploaders.iter().copied().collect()))
            }
            ServerRequest::ReportSick { by, servers, lasting } => {
                self.run_procedure(now, records::exchange_sick_reports(*by, servers, *lasting))
            }
            ServerRequest::CheckIn(request) => self.run_procedure(now, records::check_in(request)),
            ServerRequest::Board(request) => self.run_procedure(now, records::use_board(request)),
            ServerRequest::Logout(request) => self.run_procedure(now, records::logouts(request)),
            ServerRequest::AddOwners(more) => self.run_procedure(now, records::add_owners(more)),
        }
    }

    fn about_recovery(&mut self, now: WallTime, request: &RecoveryRequest) -> Answer {
        match request {
            RecoveryRequest::RestoreVersions { versions } => self.restore(versions),
            RecoveryRequest::RestoreBucket { bucket, created } => self.buckets.restore(bucket, *created),
            RecoveryRequest::RestoreVersioning { bucket, versioning } => {
                self.buckets.change_rules(bucket, |rules| rules.restored(*versioning))
            }
            RecoveryRequest::Compare { catalog, commits } => {
                let is_this_catalog = *catalog == Some(self.status.id);
                let is_known = |blob: &BlobId| self.blobs.was_committed(*blob);
                if is_this_catalog && !commits.iter().all(is_known) {
                    self.status.is_stale = true;
                }
                Answer::Recovery(RecoveryAnswer::Compared(self.status))
            }
            RecoveryRequest::Renew { id } => {
                let former = core::mem::replace(&mut self.status, CatalogStatus { id: *id, is_stale: false });
                self.run_procedure(now, records::add_former_id(former.id))
            }
            RecoveryRequest::CompareVersions { versions } => {
                self.status.is_stale |= versions.iter().any(|held| self.lacks(held));
                Answer::Recovery(RecoveryAnswer::Compared(self.status))
            }
            RecoveryRequest::NoteReading { servers } => self.run_procedure(now, records::store_reading(servers)),
            RecoveryRequest::Reading => self.run_procedure(now, records::read_reading()),
            RecoveryRequest::FormerIds => self.run_procedure(now, records::read_former_ids()),
            RecoveryRequest::Renumber { path, version, number } => self.renumber(path, *version, *number),
            RecoveryRequest::HoldParts { hold } => {
                self.clearing.may_lack_objects = *hold;
                Answer::Done
            }
        }
    }

    fn about_runs(&mut self, now: WallTime, request: &RunRequest) -> Answer {
        match request {
            RunRequest::Fence(last) => {
                self.blobs.fence(*last);
                Answer::Run(RunAnswer::Fenced)
            }
            RunRequest::Void(_) if self.status.is_stale => Answer::Run(RunAnswer::voided(now, None)),
            RunRequest::Void(ranges) => {
                let revisions = ranges.iter().map(|ids| self.changes.mark_if_new(now.as_millis(), Subject::Void(*ids)));
                Answer::Run(RunAnswer::voided(now, Some(revisions.collect())))
            }
            RunRequest::SkipNumbers { bucket, last } => {
                self.buckets.raise_floor(bucket, *last);
                Answer::Done
            }
            RunRequest::Renew { .. } | RunRequest::Close(_) | RunRequest::Forget(_) => {
                self.run_procedure(now, records::run_leases(request))
            }
        }
    }
}
