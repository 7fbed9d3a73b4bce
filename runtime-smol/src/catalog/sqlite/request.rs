//! Decides how each request is run, and calls the function that handles it.

use std::time::Duration;

use lode_core::base::time::WallTime;
use lode_core::catalog::origins::{self, Wanted};
use lode_core::catalog::profile::{Effect, Profile};
use lode_core::catalog::removal::Remover;
use lode_core::catalog::{CatalogAnswer, CatalogRequest, records};
use rusqlite::Connection;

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

pub(super) fn way_of(request: &CatalogRequest) -> Way {
    // These belong to a comparison, and keep their order with it.
    let is_about_catalog =
        matches!(request, CatalogRequest::Reading | CatalogRequest::FormerIds | CatalogRequest::Uploaders);
    match request.profile() {
        Profile { effect, .. } if effect != Effect::Reads || is_about_catalog => Way::InTurn,
        Profile { rows: ..=SHORT_PAGE, .. } => Way::AtOnce,
        Profile { .. } => Way::Apart,
    }
}

/// Like [`change_log::carry_out`], but marks nothing.
pub(super) fn carry_out_unmarked(
    connection: &Connection,
    now: WallTime,
    request: &CatalogRequest,
) -> Result<CatalogAnswer, rusqlite::Error> {
    match request {
        CatalogRequest::Commit(commit) | CatalogRequest::CommitMarker(commit) => {
            commit::commit(connection, now, &commit.path.bucket, request)
        }
        CatalogRequest::ShareBlob { manifest, version } => share::share_blob(connection, manifest, *version),
        CatalogRequest::RemoveVersion { path, version } => {
            locks::remove(connection, now, path, *version, Remover::Client)
        }
        CatalogRequest::Lock(request) => locks::answer(connection, now, request),
        CatalogRequest::Read { path, version } => read::found(connection, path, *version).map(CatalogAnswer::Found),
        CatalogRequest::ReadMany { bucket, keys } => read::many(connection, bucket, keys),
        CatalogRequest::Versions { path, before, limit } => read::versions(connection, path, *before, *limit),
        CatalogRequest::List(query) => read::page(connection, query).map(CatalogAnswer::Listed),
        CatalogRequest::ListTagged(query) => Ok(origins::objects(read::tagged_page(connection, query)?, false)),
        CatalogRequest::ListUploads { after, limit } => uploads::markers(connection, after.as_deref(), *limit),
        CatalogRequest::Upload(request) => uploads::answer(connection, now, request),
        CatalogRequest::Settle { blobs, held_on } => garbage::settle(connection, now, blobs, held_on.as_ref()),
        CatalogRequest::Register { uploader } => identity::register(connection, *uploader),
        CatalogRequest::NoteHolders { blob, held, gone } => copies::note_holders(connection, *blob, held, gone),
        CatalogRequest::Blobs { on, after, limit } => held::page(connection, on.as_ref(), *after, *limit),
        CatalogRequest::Retire { blob, by, server, keep } => copies::retire(connection, *blob, *by, server, keep),
        CatalogRequest::Garbage { after, limit } => garbage::page(connection, *after, *limit),
        CatalogRequest::NoteRemoved { server, blobs } => copies::note_removed(connection, server, blobs),
        CatalogRequest::ForgetGarbage { garbage_age, limit } => garbage::forget(connection, now, *garbage_age, *limit),
        CatalogRequest::ClaimRepair { blob, by, lasting } => copies::claim(connection, now, *blob, *by, *lasting),
        CatalogRequest::ReleaseRepair { blob, by } => copies::release(connection, *blob, *by),
        CatalogRequest::Restore { versions } => restore::restore(connection, versions),
        CatalogRequest::SetBucket { bucket, retention } => bucket::set_bucket(connection, now, bucket, *retention),
        CatalogRequest::SetRetention { bucket, retention } => bucket::set_retention(connection, bucket, *retention),
        CatalogRequest::CreateBucket { bucket } => bucket::create_bucket(connection, now, bucket),
        CatalogRequest::DeleteBucket { bucket } => bucket::delete_bucket(connection, now, bucket),
        CatalogRequest::RestoreBucket { bucket, created } => bucket::restore_bucket(connection, bucket, *created),
        CatalogRequest::DescribeBuckets { bucket } => bucket::describe(connection, bucket.as_ref()),
        CatalogRequest::Buckets => bucket::buckets(connection),
        CatalogRequest::SetBucketSetting { bucket, name, value } => {
            settings::set(connection, bucket, name, value.as_ref())
        }
        CatalogRequest::BucketSettings { bucket } => settings::read(connection, bucket, true),
        CatalogRequest::BucketConfiguration { bucket } => settings::read(connection, bucket, false),
        CatalogRequest::SetVersioning { bucket, versioning } => {
            versioning::change_rules(connection, bucket, |rules| rules.with_mode(*versioning, now))
        }
        CatalogRequest::RestoreVersioning { bucket, versioning } => {
            versioning::change_rules(connection, bucket, |rules| rules.restored(*versioning))
        }
        CatalogRequest::ListVersions(query) => Ok(origins::listed(versioning::list(connection, query)?, false)),
        CatalogRequest::FindVersion { path, which } => {
            Ok(origins::found(versioning::find(connection, path, &Wanted::Which(*which))?, false))
        }
        CatalogRequest::ChangeProperty { path, version, name, value } => {
            versioning::change_property(connection, path, *version, name, value.as_deref())
        }
        CatalogRequest::Compare { catalog, commits } => identity::compare(connection, *catalog, commits),
        CatalogRequest::CompareVersions { versions } => identity::compare_versions(connection, versions),
        CatalogRequest::NoteReading { servers } => run(connection, now, records::note_reading(servers)),
        CatalogRequest::Reading => run(connection, now, records::reading()),
        CatalogRequest::FormerIds => run(connection, now, records::former_ids()),
        CatalogRequest::Uploaders => identity::uploaders(connection),
        CatalogRequest::Renumber { path, version, number } => commit::renumber(connection, path, *version, *number),
        CatalogRequest::Renew { id } => identity::renew(connection, now, *id),
        CatalogRequest::Upkeep(request) => super::upkeep::answer(connection, now, request),
        CatalogRequest::ReportSick { by, servers, lasting } => {
            run(connection, now, records::report_sick(*by, servers, *lasting))
        }
        CatalogRequest::Changes(request) => change_log::answer(connection, now, request),
        CatalogRequest::AccessKeys(request) => run(connection, now, records::access_keys(request)),
        CatalogRequest::Clear { limit } => clearing::clear(connection, now, *limit, Duration::ZERO),
        CatalogRequest::ClearLater { limit, parts_after } => clearing::clear(connection, now, *limit, *parts_after),
        CatalogRequest::BucketSizes => sizes::sizes(connection),
        CatalogRequest::HoldPieces { hold } => clearing::set_may_lack_objects(connection, *hold),
        CatalogRequest::Lifecycle(request) => lifecycle::answer(connection, now, request),
        CatalogRequest::ExpireTombstones { paths, age } => tombstones::expire(connection, now, paths, *age),
    }
}
