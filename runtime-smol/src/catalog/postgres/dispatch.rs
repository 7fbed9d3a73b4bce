//! Passes each request to the function that carries it out.

use std::time::Duration;

use lode_core::catalog::history::{HistoryAnswer, Refused};
use lode_core::catalog::interface::{
    Answer, BlobRequest, BucketAnswer, BucketRequest, GarbageRequest, ListRequest, RecoveryRequest, Request,
    ServerRequest, VersionAnswer, VersionRequest,
};
use lode_core::catalog::origins::{self, Wanted};
use lode_core::catalog::records;
use lode_core::catalog::removal::Remover;
use lode_core::catalog::uploads::query_of_uploads;

use super::commit::{Options, Proposal};
use super::error::DbError;
use super::garbage::Removed;
use super::read::Listed;
use super::records::run;
use super::session::Session;
use super::{
    bind, bucket, change_log, clearing, commit, copies, garbage, identity, lifecycle, locks, outbox, read, remove,
    repairs, restore, runs, settings, settle, share, sizes, tombstones, upload_table, versioning, versions,
};

/// Like [`change_log::carry_out`], but marks nothing. With `locked`, it locks what it reads.
pub(super) async fn carry_out_unmarked(
    session: &mut Session,
    request: &Request,
    locked: bool,
) -> Result<Answer, DbError> {
    match request {
        Request::Version(request) => about_versions(session, request, locked).await,
        Request::List(request) => about_lists(session, request).await,
        Request::Bucket(request) => about_buckets(session, request).await,
        Request::Blob(request) => about_blobs(session, request).await,
        Request::Garbage(request) => about_garbage(session, request).await,
        Request::Server(request) => about_servers(session, request).await,
        Request::Recovery(request) => about_recovery(session, request).await,
        Request::Run(request) => runs::answer(session, request).await,
        Request::ChangeLog(request) => change_log::answer(session, request).await,
        Request::AccessKey(request) => run(session, records::manage_access_keys(request)).await,
        Request::Upload(request) => upload_table::answer(session, request).await,
        Request::Lifecycle(request) => lifecycle::answer(session, request, locked).await,
        Request::Lock(request) => locks::answer(session, request).await,
        Request::Outbox(request) => Box::pin(outbox::answer(session, request)).await,
        Request::Origins(request) => Box::pin(versions::with_origins(session, request)).await,
        Request::Task(request) => run(session, records::task_leases(request)).await,
        Request::AdminRecord(request) => run(session, records::admin_records(request)).await,
        Request::Courier(request) => run(session, records::couriers(request)).await,
        Request::Unmarked(request) => change_log::unmarked(session, request, locked).await,
        // `change_log::carry_out` handles these itself. They get here only inside another wrapper, where they have no meaning.
        Request::History(_) | Request::Attributed { .. } => Ok(HistoryAnswer::Refused(Refused::Unsupported).into()),
    }
}

async fn about_versions(session: &mut Session, request: &VersionRequest, locked: bool) -> Result<Answer, DbError> {
    match request {
        VersionRequest::Commit(commit) | VersionRequest::CommitMarker(commit) => {
            let proposal = Proposal { commit, wants_delete_marker: matches!(request, VersionRequest::CommitMarker(_)) };
            commit::commit(session, proposal, Options { locks_first: locked, has_events: false }).await
        }
        VersionRequest::ShareBlob { manifest, version } => share::share_blob(session, manifest, *version).await,
        VersionRequest::Remove { path, version } => {
            remove::remove(session, path, *version, Remover::Client, locked).await
        }
        VersionRequest::ReadMany { bucket, keys } => {
            read::many(session, bucket, keys).await.map(VersionAnswer::FoundMany).map(Answer::Version)
        }
        VersionRequest::Read { path, version } => {
            read::found(session, path, *version).await.map(VersionAnswer::Found).map(Answer::Version)
        }
        VersionRequest::Find { path, which } => {
            Ok(origins::found(versions::find(session, path, &Wanted::Which(*which)).await?, false))
        }
        VersionRequest::ChangeProperty { path, version, name, value } => {
            versioning::change_property(session, path, *version, name, value.as_deref()).await
        }
    }
}

async fn about_lists(session: &mut Session, request: &ListRequest) -> Result<Answer, DbError> {
    match request {
        ListRequest::VersionsOfKey { path, before, limit } => read::versions(session, path, *before, *limit).await,
        ListRequest::Objects(query) => read::list(session, query, Listed::Plain).await,
        ListRequest::TaggedObjects(query) => read::list(session, query, Listed::Tagged).await,
        ListRequest::UploadMarkers { after, limit } => {
            read::list(session, &query_of_uploads(after.as_deref(), *limit), Listed::Uploads).await
        }
        ListRequest::Versions(query) => Ok(origins::listed(versions::list(session, query).await?, false)),
    }
}

async fn about_buckets(session: &mut Session, request: &BucketRequest) -> Result<Answer, DbError> {
    match request {
        BucketRequest::CreateOrUpdate { bucket, retention } => bucket::set_bucket(session, bucket, *retention).await,
        BucketRequest::SetRetention { bucket, retention } => bucket::set_retention(session, bucket, *retention).await,
        BucketRequest::Create { bucket } => bucket::create_bucket(session, bucket).await,
        BucketRequest::Delete { bucket } => bucket::delete_bucket(session, bucket).await,
        BucketRequest::List => bucket::buckets(session).await,
        BucketRequest::Describe { bucket } => bucket::describe(session, bucket.as_ref()).await,
        BucketRequest::SetSetting { bucket, name, value } => settings::set(session, bucket, name, value.as_ref()).await,
        BucketRequest::Settings { bucket } => settings::read(session, bucket, true).await,
        BucketRequest::Configuration { bucket } => settings::read(session, bucket, false).await,
        BucketRequest::SetVersioning { bucket, versioning } => {
            versioning::change_rules(session, bucket, |rules, null_until| rules.with_mode(*versioning, null_until))
                .await
        }
        BucketRequest::Sizes => sizes::sizes(session).await,
        BucketRequest::Redundancy => Ok(Answer::Bucket(BucketAnswer::Redundancy(settings::redundancy(session).await?))),
    }
}

async fn about_blobs(session: &mut Session, request: &BlobRequest) -> Result<Answer, DbError> {
    match request {
        BlobRequest::Settle { blobs, held_on } => settle::settle(session, blobs, held_on.as_ref()).await,
        BlobRequest::NoteHolders { blob, held, gone } => copies::note_holders(session, *blob, held, gone).await,
        BlobRequest::List { on, after, limit } => read::blobs(session, on.as_ref(), *after, *limit).await,
        BlobRequest::Retire { blob, by, server, keep } => copies::retire(session, *blob, *by, server, keep).await,
        BlobRequest::ClaimRepair { blob, by, lasting } => copies::claim(session, *blob, *by, *lasting).await,
        BlobRequest::ReleaseRepair { blob, by } => copies::release(session, *blob, *by).await,
        BlobRequest::Repairs { by, steps } => repairs::carry_out(session, bind::incarnation(*by), steps).await,
    }
}

async fn about_garbage(session: &mut Session, request: &GarbageRequest) -> Result<Answer, DbError> {
    match request {
        GarbageRequest::List { after, limit } => garbage::page(session, *after, *limit).await,
        GarbageRequest::NoteRemoved { server, blobs } => {
            garbage::note_removed(session, &[Removed { server, blobs }]).await
        }
        GarbageRequest::Forget { garbage_age, limit } => garbage::forget(session, *garbage_age, *limit).await,
        GarbageRequest::Clear { limit } => clearing::clear(session, *limit, Duration::ZERO).await,
        GarbageRequest::ClearLater { limit, parts_after } => clearing::clear(session, *limit, *parts_after).await,
        GarbageRequest::ExpireTombstones { paths, age } => tombstones::expire(session, paths, *age).await,
    }
}

async fn about_servers(session: &mut Session, request: &ServerRequest) -> Result<Answer, DbError> {
    match request {
        ServerRequest::Register { uploader } => identity::register(session, *uploader).await,
        ServerRequest::Uploaders => identity::uploaders(session).await,
        ServerRequest::ReportSick { by, servers, lasting } => {
            run(session, records::exchange_sick_reports(*by, servers, *lasting)).await
        }
        ServerRequest::CheckIn(request) => run(session, records::check_in(request)).await,
        ServerRequest::Board(request) => run(session, records::use_board(request)).await,
        ServerRequest::Logout(request) => run(session, records::logouts(request)).await,
        ServerRequest::AddOwners(more) => run(session, records::add_owners(more)).await,
    }
}

async fn about_recovery(session: &mut Session, request: &RecoveryRequest) -> Result<Answer, DbError> {
    match request {
        RecoveryRequest::RestoreVersions { versions } => restore::restore(session, versions).await,
        RecoveryRequest::RestoreBucket { bucket, created } => bucket::restore_bucket(session, bucket, *created).await,
        RecoveryRequest::RestoreVersioning { bucket, versioning } => {
            versioning::change_rules(session, bucket, |rules, _| rules.restored(*versioning)).await
        }
        RecoveryRequest::Compare { catalog, commits } => identity::compare(session, *catalog, commits).await,
        RecoveryRequest::CompareVersions { versions } => identity::compare_versions(session, versions).await,
        RecoveryRequest::NoteReading { servers } => run(session, records::store_reading(servers)).await,
        RecoveryRequest::Reading => run(session, records::read_reading()).await,
        RecoveryRequest::FormerIds => run(session, records::read_former_ids()).await,
        RecoveryRequest::Renumber { path, version, number } => {
            restore::renumber(session, path, *version, *number).await
        }
        RecoveryRequest::Renew { id } => identity::renew(session, *id).await,
        RecoveryRequest::HoldParts { hold } => clearing::set_may_lack_objects(session, *hold).await,
    }
}
