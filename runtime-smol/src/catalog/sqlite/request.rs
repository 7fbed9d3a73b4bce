//! Decides on which thread each request is run, and calls the function that handles it.

use std::time::Duration;

use lode_core::base::time::WallTime;
use lode_core::catalog::history::{HistoryAnswer, Refused, at_once};
use lode_core::catalog::interface::{
    Answer, BlobRequest, BucketAnswer, BucketRequest, GarbageRequest, ListAnswer, ListRequest, RecoveryRequest,
    Request, RunAnswer, ServerRequest, VersionAnswer, VersionRequest,
};
use lode_core::catalog::origins::{self, Wanted};
use lode_core::catalog::profile::{Effect, Profile};
use lode_core::catalog::removal::Remover;
use lode_core::catalog::runs::RunRequest;
use lode_core::catalog::tombstones::raised_floor;
use lode_core::catalog::upkeep::RepairStep;
use lode_core::catalog::versioning::null_until;
use lode_core::catalog::{outbox, records};
use rusqlite::{Connection, Result};

use super::at::At;
use super::records::run;
use super::{
    bucket, change_log, clearing, commit, copies, garbage, held, identity, lifecycle, locks, read, restore, settings,
    share, sizes, tombstones, uploads, versioning,
};

/// Where a request is run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Way {
    /// In the calling task, because it takes only microseconds.
    AtOnce,
    /// On a separate thread, because it may take longer.
    Apart,
    /// On the writer thread.
    InTurn,
}

/// Pages up to this length are read in the calling task.
const SHORT_PAGE: usize = 100;

pub(super) fn way_of(request: &Request) -> Way {
    // These belong to a comparison, and keep their order with it.
    let is_about_catalog = matches!(
        request,
        Request::Recovery(RecoveryRequest::Reading | RecoveryRequest::FormerIds)
            | Request::Server(ServerRequest::Uploaders)
    );
    match request.profile() {
        Profile { effect, .. } if effect != Effect::Reads || is_about_catalog => Way::InTurn,
        Profile { rows: ..=SHORT_PAGE, .. } => Way::AtOnce,
        Profile { .. } => Way::Apart,
    }
}

/// Like [`change_log::carry_out`], but marks nothing.
pub(super) fn carry_out_unmarked(connection: &Connection, now: WallTime, request: &Request) -> Result<Answer> {
    match request {
        Request::Version(inner) => about_versions(connection, now, inner, request),
        Request::List(request) => about_lists(connection, request),
        Request::Bucket(request) => about_buckets(connection, now, request),
        Request::Blob(request) => about_blobs(connection, now, request),
        Request::Garbage(request) => about_garbage(connection, now, request),
        Request::Server(request) => about_servers(connection, now, request),
        Request::Recovery(request) => about_recovery(connection, now, request),
        Request::Run(request) => about_runs(connection, now, request),
        Request::Lock(request) => locks::answer(connection, now, request),
        Request::Upload(request) => uploads::answer(connection, now, request),
        Request::ChangeLog(request) => change_log::answer(connection, request),
        Request::AccessKey(request) => run(connection, now, records::manage_access_keys(request)),
        Request::Lifecycle(request) => lifecycle::answer(connection, now, request),
        Request::Outbox(request) => at_once(outbox::answer(&mut At { connection, now }, now, request)),
        Request::Origins(request) => versioning::with_origins(connection, request),
        Request::Task(request) => run(connection, now, records::task_leases(request)),
        Request::AdminRecord(request) => run(connection, now, records::admin_records(request)),
        Request::Courier(request) => run(connection, now, records::couriers(request)),
        Request::Unmarked(request) => carry_out_unmarked(connection, now, request),
        // `change_log::carry_out` handles these itself. They get here only inside another wrapper, where they have no meaning.
        Request::History(_) | Request::Attributed { .. } => Ok(HistoryAnswer::Refused(Refused::Unsupported).into()),
    }
}

/// `whole` is the request that contains `request`.
fn about_versions(connection: &Connection, now: WallTime, request: &VersionRequest, whole: &Request) -> Result<Answer> {
    match request {
        VersionRequest::Commit(commit) | VersionRequest::CommitMarker(commit) => {
            commit::commit(connection, now, &commit.path.bucket, whole)
        }
        VersionRequest::ShareBlob { manifest, version } => share::share_blob(connection, manifest, *version),
        VersionRequest::Remove { path, version } => locks::remove(connection, now, path, *version, Remover::Client),
        VersionRequest::Read { path, version } => {
            read::found(connection, path, *version).map(VersionAnswer::Found).map(Answer::Version)
        }
        VersionRequest::ReadMany { bucket, keys } => read::many(connection, bucket, keys),
        VersionRequest::Find { path, which } => {
            Ok(origins::found(versioning::find(connection, path, &Wanted::Which(*which))?, false))
        }
        VersionRequest::ChangeProperty { path, version, name, value } => {
            versioning::change_property(connection, path, *version, name, value.as_deref())
        }
    }
}

fn about_lists(connection: &Connection, request: &ListRequest) -> Result<Answer> {
    match request {
        ListRequest::VersionsOfKey { path, before, limit } => read::versions(connection, path, *before, *limit),
        ListRequest::Objects(query) => read::page(connection, query).map(ListAnswer::Objects).map(Answer::List),
        ListRequest::TaggedObjects(query) => Ok(origins::objects(read::tagged_page(connection, query)?, false)),
        ListRequest::UploadMarkers { after, limit } => uploads::markers(connection, after.as_deref(), *limit),
        ListRequest::Versions(query) => Ok(origins::listed(versioning::list(connection, query)?, false)),
    }
}

fn about_buckets(connection: &Connection, now: WallTime, request: &BucketRequest) -> Result<Answer> {
    match request {
        BucketRequest::CreateOrUpdate { bucket, retention } => bucket::set_bucket(connection, now, bucket, *retention),
        BucketRequest::SetRetention { bucket, retention } => bucket::set_retention(connection, bucket, *retention),
        BucketRequest::Create { bucket } => bucket::create_bucket(connection, now, bucket),
        BucketRequest::Delete { bucket } => bucket::delete_bucket(connection, now, bucket),
        BucketRequest::Describe { bucket } => bucket::describe(connection, bucket.as_ref()),
        BucketRequest::List => bucket::buckets(connection),
        BucketRequest::SetSetting { bucket, name, value } => settings::set(connection, bucket, name, value.as_ref()),
        BucketRequest::Settings { bucket } => settings::read(connection, bucket, true),
        BucketRequest::Configuration { bucket } => settings::read(connection, bucket, false),
        BucketRequest::SetVersioning { bucket, versioning } => {
            let null_until = null_until(now, clearing::is_queued(connection, bucket)?);
            versioning::change_rules(connection, bucket, |rules| rules.with_mode(*versioning, null_until))
        }
        BucketRequest::Sizes => sizes::sizes(connection),
        BucketRequest::Redundancy => Ok(Answer::Bucket(BucketAnswer::Redundancy(settings::redundancy(connection)?))),
    }
}

fn about_blobs(connection: &Connection, now: WallTime, request: &BlobRequest) -> Result<Answer> {
    match request {
        BlobRequest::Settle { blobs, held_on } => garbage::settle(connection, now, blobs, held_on.as_ref()),
        BlobRequest::NoteHolders { blob, held, gone } => copies::note_holders(connection, *blob, held, gone),
        BlobRequest::List { on, after, limit } => held::page(connection, on.as_ref(), *after, *limit),
        BlobRequest::Retire { blob, by, server, keep } => copies::retire(connection, *blob, *by, server, keep),
        BlobRequest::ClaimRepair { blob, by, lasting } => copies::claim(connection, now, *blob, *by, *lasting),
        BlobRequest::ReleaseRepair { blob, by } => copies::release(connection, *blob, *by),
        BlobRequest::Repairs { by, steps } => {
            let answers = steps.iter().map(|(blob, step)| match step {
                RepairStep::Claim { lasting } => copies::claim(connection, now, *blob, *by, *lasting),
                RepairStep::Note { held, gone } => copies::note_holders(connection, *blob, held, gone),
                RepairStep::Retire { server, keep } => copies::retire(connection, *blob, *by, server, keep),
                RepairStep::Release => copies::release(connection, *blob, *by),
            });
            Ok(Answer::Repairs(answers.collect::<Result<_>>()?))
        }
    }
}

fn about_garbage(connection: &Connection, now: WallTime, request: &GarbageRequest) -> Result<Answer> {
    match request {
        GarbageRequest::List { after, limit } => garbage::page(connection, *after, *limit),
        GarbageRequest::NoteRemoved { server, blobs } => copies::note_removed(connection, server, blobs),
        GarbageRequest::Forget { garbage_age, limit } => garbage::forget(connection, now, *garbage_age, *limit),
        GarbageRequest::Clear { limit } => clearing::clear(connection, now, *limit, Duration::ZERO),
        GarbageRequest::ClearLater { limit, parts_after } => clearing::clear(connection, now, *limit, *parts_after),
        GarbageRequest::ExpireTombstones { paths, age } => tombstones::expire(connection, now, paths, *age),
    }
}

fn about_servers(connection: &Connection, now: WallTime, request: &ServerRequest) -> Result<Answer> {
    match request {
        ServerRequest::Register { uploader } => identity::register(connection, *uploader),
        ServerRequest::Uploaders => identity::uploaders(connection),
        ServerRequest::ReportSick { by, servers, lasting } => {
            run(connection, now, records::exchange_sick_reports(*by, servers, *lasting))
        }
        ServerRequest::CheckIn(request) => run(connection, now, records::check_in(request)),
        ServerRequest::Board(request) => run(connection, now, records::use_board(request)),
        ServerRequest::Logout(request) => run(connection, now, records::logouts(request)),
        ServerRequest::AddOwners(more) => run(connection, now, records::add_owners(more)),
    }
}

fn about_recovery(connection: &Connection, now: WallTime, request: &RecoveryRequest) -> Result<Answer> {
    match request {
        RecoveryRequest::RestoreVersions { versions } => restore::restore(connection, versions),
        RecoveryRequest::RestoreBucket { bucket, created } => bucket::restore_bucket(connection, bucket, *created),
        RecoveryRequest::RestoreVersioning { bucket, versioning } => {
            versioning::change_rules(connection, bucket, |rules| rules.restored(*versioning))
        }
        RecoveryRequest::Compare { catalog, commits } => identity::compare(connection, *catalog, commits),
        RecoveryRequest::CompareVersions { versions } => identity::compare_versions(connection, versions),
        RecoveryRequest::NoteReading { servers } => run(connection, now, records::store_reading(servers)),
        RecoveryRequest::Reading => run(connection, now, records::read_reading()),
        RecoveryRequest::FormerIds => run(connection, now, records::read_former_ids()),
        RecoveryRequest::Renumber { path, version, number } => commit::renumber(connection, path, *version, *number),
        RecoveryRequest::Renew { id } => identity::renew(connection, now, *id),
        RecoveryRequest::HoldParts { hold } => clearing::set_may_lack_objects(connection, *hold),
    }
}

fn about_runs(connection: &Connection, now: WallTime, request: &RunRequest) -> Result<Answer> {
    match request {
        RunRequest::Fence(last) => {
            garbage::note_last(connection, "forgotten", *last).map(|()| Answer::Run(RunAnswer::Fenced))
        }
        RunRequest::Void(ranges) => change_log::void(connection, now, ranges),
        RunRequest::SkipNumbers { bucket, last } => {
            if let Some(row) = read::bucket(connection, bucket)? {
                bucket::note(connection, read::BucketRow { floor: Some(raised_floor(row.floor, *last)), ..row })?;
            }
            Ok(Answer::Done)
        }
        RunRequest::Renew { .. } | RunRequest::Close(_) | RunRequest::Forget(_) => {
            run(connection, now, records::run_leases(request))
        }
    }
}
