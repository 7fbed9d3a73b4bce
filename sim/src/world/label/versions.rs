//! Short texts for requests about versions, and for messages between API servers and the catalog.

use lode_core::api_server::messages::versions::{
    NewVersion, VersionEffect, VersionInput, VersionOperation, VersionResponse,
};
use lode_core::base::address::ServerAddress;
use lode_core::catalog::{
    BlobOutcome, CatalogAnswer, CatalogFailure, CatalogRequest, LifecycleRequest, LockRequest, State, VersionRecord,
};
use lode_core::object::BlobId;

use super::head;
use crate::world::content_of;
use crate::world::exchange::VersionedAsk;

pub(super) fn ask(ask: &VersionedAsk) -> String {
    let of = |version: &Option<u64>| version.map(|version| format!("?version={version}")).unwrap_or_default();
    match ask {
        VersionedAsk::Get { name, selection, version } => {
            let verb = if selection.head_only { "HEAD" } else { "GET" };
            let range = selection.range.map(|range| format!(" ({range})")).unwrap_or_default();
            format!("{verb} o{}{}{range}", name.0, of(version))
        }
        VersionedAsk::Delete { name, only_if: None } => format!("DELETE o{}", name.0),
        VersionedAsk::Delete { name, only_if: Some(required) } => format!("DELETE o{} if {required}", name.0),
        VersionedAsk::Remove { name, version } => format!("DELETE o{}?version={version}", name.0),
        VersionedAsk::Versions { name } => format!("versions of o{}", name.0),
        VersionedAsk::S3(sent) => sent.to_string(),
        VersionedAsk::OfS3(asked) => operation(asked),
        VersionedAsk::List { behind: None, limit } => format!("list {limit}"),
        VersionedAsk::List { behind: Some(name), limit } => format!("list {limit} after o{}", name.0),
    }
}

pub(crate) fn catalog_request(request: &CatalogRequest) -> String {
    match request {
        CatalogRequest::Commit(commit) | CatalogRequest::CommitMarker(commit) => {
            let (key, blob, holders) = (&commit.path.key, commit.blob, addresses(&commit.holders));
            format!("commit {key} as {}, {blob} on {holders}", state(&commit.state))
        }
        CatalogRequest::RemoveVersion { path, version } => format!("remove version {version} of {}", path.key),
        CatalogRequest::ShareBlob { manifest, version } => format!("share version {version} of {}", manifest.path.key),
        CatalogRequest::ReadMany { keys, .. } => format!("read {} keys", keys.len()),
        CatalogRequest::Read { path, version: None } => format!("read {}", path.key),
        CatalogRequest::Read { path, version: Some(version) } => format!("read version {version} of {}", path.key),
        CatalogRequest::Versions { path, .. } => format!("versions of {}", path.key),
        CatalogRequest::List(query) | CatalogRequest::ListTagged(query) => format!("list {}", query.limit),
        CatalogRequest::Settle { blobs, held_on: None } => format!("settle {}", ids(blobs)),
        CatalogRequest::Settle { blobs, held_on: Some(server) } => format!("settle {}, on {server}", ids(blobs)),
        CatalogRequest::Register { .. } => "register".to_owned(),
        CatalogRequest::Retire { blob, server, keep, .. } => {
            format!("retire {blob} on {server}, as {} have it", addresses(keep))
        }
        CatalogRequest::ForgetGarbage { .. } => "forget garbage".to_owned(),
        CatalogRequest::Restore { .. } => "restore".to_owned(),
        CatalogRequest::NoteHolders { blob, held, gone } => {
            format!("note {blob}: held by {}, gone from {}", addresses(held), addresses(gone))
        }
        CatalogRequest::Blobs { .. } => "blobs".to_owned(),
        CatalogRequest::Garbage { .. } => "garbage".to_owned(),
        CatalogRequest::NoteRemoved { server, blobs } => format!("note removed from {server}: {}", ids(blobs)),
        CatalogRequest::ClaimRepair { blob, .. } => format!("claim {blob}"),
        CatalogRequest::ReleaseRepair { blob, .. } => format!("release {blob}"),
        CatalogRequest::SetBucket { .. } => "set the bucket".to_owned(),
        CatalogRequest::Buckets => "buckets".to_owned(),
        CatalogRequest::Changes(_) => "change log".to_owned(),
        CatalogRequest::AccessKeys(_) => "access keys".to_owned(),
        CatalogRequest::CreateBucket { bucket } => format!("create bucket {bucket}"),
        CatalogRequest::DeleteBucket { bucket } => format!("delete bucket {bucket}"),
        CatalogRequest::DescribeBuckets { .. } => "describe buckets".to_owned(),
        CatalogRequest::SetRetention { bucket, .. } => format!("set what bucket {bucket} keeps"),
        CatalogRequest::SetBucketSetting { bucket, name, .. } => format!("set {} of bucket {bucket}", name.as_str()),
        CatalogRequest::BucketSettings { bucket } | CatalogRequest::BucketConfiguration { bucket } => {
            format!("settings of bucket {bucket}")
        }
        CatalogRequest::SetVersioning { bucket, versioning } => format!("versioning of bucket {bucket}: {versioning}"),
        CatalogRequest::RestoreVersioning { bucket, .. } => format!("restore the versioning of bucket {bucket}"),
        CatalogRequest::ListVersions(query) => format!("list {} versions", query.limit),
        CatalogRequest::FindVersion { path, .. } => format!("find a version of {}", path.key),
        CatalogRequest::ChangeProperty { path, version, name, .. } => {
            format!("change {name} of version {version} of {}", path.key)
        }
        CatalogRequest::RestoreBucket { bucket, .. } => format!("restore bucket {bucket}"),
        CatalogRequest::Compare { commits, .. } => format!("compare {}", ids(commits)),
        CatalogRequest::CompareVersions { versions } => format!("compare {} versions", versions.len()),
        CatalogRequest::NoteReading { servers } => format!("note that these were read: {}", addresses(servers)),
        CatalogRequest::Reading => "which servers were read".to_owned(),
        CatalogRequest::FormerIds => "the former ids of the catalog".to_owned(),
        CatalogRequest::Uploaders => "the registered uploaders".to_owned(),
        CatalogRequest::Renumber { path, version, number } => format!("{path}: version {version} becomes {number}"),
        CatalogRequest::Renew { id } => format!("renew as {id}"),
        CatalogRequest::Upkeep(request) => format!("{request:?}"),
        CatalogRequest::ReportSick { servers, .. } => format!("report {} sick data servers", servers.len()),
        CatalogRequest::BucketSizes => "sizes of buckets".to_owned(),
        CatalogRequest::Clear { limit } => format!("clear up to {limit} versions"),
        CatalogRequest::ClearLater { limit, parts_after } => {
            format!("clear up to {limit} versions, and parts after {parts_after:?}")
        }
        CatalogRequest::ExpireTombstones { paths, .. } => format!("let up to {} tombstones expire", paths.len()),
        CatalogRequest::ListUploads { .. } => "list markers of uploads".to_owned(),
        CatalogRequest::Upload(request) => {
            (if request.writes() { "change an upload" } else { "read uploads" }).to_owned()
        }
        CatalogRequest::HoldPieces { hold } => format!("hold pieces: {hold}"),
        CatalogRequest::Lock(LockRequest::Change { path, version, .. }) => {
            format!("change the lock of version {version} of {}", path.key)
        }
        CatalogRequest::Lock(LockRequest::Remove { path, version }) => {
            format!("remove version {version} of {}, bypassing governance", path.key)
        }
        CatalogRequest::Lifecycle(LifecycleRequest::TakeTurn { .. }) => "take the turn at lifecycle rules".to_owned(),
        CatalogRequest::Lifecycle(LifecycleRequest::RemoveHidden { path, version }) => {
            format!("remove version {version} of {} if it is hidden", path.key)
        }
    }
}

fn addresses(servers: &[ServerAddress]) -> String {
    let names: Vec<_> = servers.iter().map(ToString::to_string).collect();
    if names.is_empty() { "nobody".to_owned() } else { names.join(", ") }
}

fn ids(blobs: &[BlobId]) -> String {
    let names: Vec<_> = blobs.iter().take(3).map(ToString::to_string).collect();
    let more = if blobs.len() > names.len() { ", …" } else { "" };
    names.join(", ") + more
}

pub(crate) fn catalog_outcome(outcome: &Result<CatalogAnswer, CatalogFailure>) -> String {
    match outcome {
        Ok(answer) => catalog_answer(answer),
        Err(CatalogFailure::Unavailable { reason }) => format!("unavailable: {reason}"),
        Err(CatalogFailure::Full { reason }) => format!("full: {reason}"),
        Err(CatalogFailure::Unknown { reason }) => format!("outcome unknown: {reason}"),
    }
}

pub(super) fn catalog_answer(answer: &CatalogAnswer) -> String {
    match answer {
        CatalogAnswer::Written(written) => format!("written, version {}", written.version),
        CatalogAnswer::PreconditionFailed => "precondition failed".to_owned(),
        CatalogAnswer::NothingToDelete => "nothing to delete".to_owned(),
        CatalogAnswer::Condemned => "condemned".to_owned(),
        CatalogAnswer::NoSuchBucket => "no such bucket".to_owned(),
        CatalogAnswer::NoSuchUpload => "no such upload".to_owned(),
        CatalogAnswer::Upload(row) => format!("the upload is open: {}", row.as_ref().is_some_and(|row| row.is_open())),
        CatalogAnswer::UploadParts(found) => format!("{} parts", found.parts.len()),
        CatalogAnswer::Uploads(uploads) => format!("{} uploads", uploads.len()),
        CatalogAnswer::BucketSizes(sizes) => format!("sizes of buckets: {}", sizes.is_some()),
        CatalogAnswer::Cleared(has_more) => format!("cleared; there may be more: {has_more}"),
        CatalogAnswer::Removed(Some(_)) => "removed".to_owned(),
        CatalogAnswer::Removed(None) => "no such version".to_owned(),
        CatalogAnswer::Found(Some(found)) => format!("found {}", record(&found.record)),
        CatalogAnswer::FoundMany(found) => format!("found {}", found.iter().flatten().count()),
        CatalogAnswer::Found(None) => "none".to_owned(),
        CatalogAnswer::Versions(records) => {
            format!("versions {}", records.iter().map(record).collect::<Vec<_>>().join("; "))
        }
        CatalogAnswer::Listed(None) | CatalogAnswer::ListedTagged(None) => "no such bucket".to_owned(),
        CatalogAnswer::ListedTagged(Some(listed)) => format!("{} objects", listed.page.objects.len()),
        CatalogAnswer::Listed(Some(page)) => {
            let keys: Vec<_> = page.objects.iter().map(|listed| listed.key.as_str()).collect();
            format!("listed {}{}", keys.join(", "), if page.next.is_some() { ", and more" } else { "" })
        }
        CatalogAnswer::Settled(fates) => match fates.first() {
            Some((_, BlobOutcome::Kept(version))) => format!("settled: version {version}"),
            Some((_, BlobOutcome::Gone(version))) => format!("settled: was version {version}"),
            Some((_, BlobOutcome::Condemned)) | None => "settled: condemned".to_owned(),
            Some((_, BlobOutcome::Forgotten)) => "settled: forgotten".to_owned(),
        },
        CatalogAnswer::Blobs(blobs) => format!("{} blobs", blobs.len()),
        CatalogAnswer::Garbage(garbage) => format!("{} blobs of garbage", garbage.len()),
        CatalogAnswer::Claimed(granted) => format!("claimed: {}", granted.is_some()),
        CatalogAnswer::Uploaders(uploaders) => format!("{} uploaders", uploaders.len()),
        CatalogAnswer::Forgotten(forgotten) => format!("forgotten: {forgotten}"),
        CatalogAnswer::Retired(granted) => format!("retired: {granted}"),
        CatalogAnswer::Compared(standing) => format!("stale: {}", standing.is_stale),
        CatalogAnswer::Upkeep(answer) => format!("{answer:?}"),
        CatalogAnswer::SickReports(reports) => {
            let counts: Vec<_> = reports.iter().map(|report| report.servers.len().to_string()).collect();
            format!("sick data servers by report: {}", counts.join(", "))
        }
        CatalogAnswer::FormerIds(ids) => format!("{} former ids", ids.len()),
        CatalogAnswer::Reading(reading) => format!("rebuilt or reconciled: {}", reading.is_some()),
        CatalogAnswer::Buckets(buckets) => format!("{} buckets", buckets.len()),
        CatalogAnswer::BucketCreated => "bucket created".to_owned(),
        CatalogAnswer::BucketExists => "the bucket exists".to_owned(),
        CatalogAnswer::BucketDeleted => "bucket deleted".to_owned(),
        CatalogAnswer::BucketNotEmpty => "the bucket is not empty".to_owned(),
        CatalogAnswer::BucketShrunk => "a part of the bucket is cleared".to_owned(),
        CatalogAnswer::BucketRecords(buckets) => format!("{} buckets", buckets.len()),
        CatalogAnswer::Changes(page) => format!("{} changes", page.changes.len()),
        CatalogAnswer::AccessKeys(_) => "about access keys".to_owned(),
        CatalogAnswer::BucketSettings(settings) => format!("settings: {}", settings.is_some()),
        CatalogAnswer::ListedVersions(page) => {
            format!("{} versions", page.as_ref().map_or(0, |page| page.versions.len()))
        }
        CatalogAnswer::FoundVersion(found) => format!("found: {}", found.is_some()),
        CatalogAnswer::NoSuchVersion => "no such version".to_owned(),
        CatalogAnswer::TooLong => "too long".to_owned(),
        CatalogAnswer::LifecycleTurn(turn) => format!("turn at lifecycle rules: {}", turn.is_some()),
        CatalogAnswer::Locked => "locked".to_owned(),
        CatalogAnswer::Done => "done".to_owned(),
    }
}

fn record(record: &VersionRecord) -> String {
    format!("version {}: {}", record.version, state(&record.state))
}

fn state(state: &State) -> String {
    match state {
        State::Object(stored) => match content_of(stored.checksum) {
            Some(content) => format!("content {}", content.0),
            None => "no content".to_owned(),
        },
        State::Tombstone => "tombstone".to_owned(),
    }
}

pub(super) fn input(input: &VersionInput) -> String {
    match input {
        VersionInput::Catalogued { outcome, .. } => format!("catalog: {}", catalog_outcome(outcome)),
        VersionInput::Reconnected { generation, .. } => format!("catalog: connected again, generation {generation}"),
        VersionInput::Described { properties, .. } => format!("described: {properties}"),
        VersionInput::ReadAhead { whole_bytes: Some(bytes), .. } => format!("the body has {bytes} bytes"),
        VersionInput::ReadAhead { whole_bytes: None, .. } => "the body goes on".to_owned(),
        VersionInput::Relayed { outcome: Ok(()), .. } | VersionInput::RelayedShards { outcome: Ok(()), .. } => {
            "relayed".to_owned()
        }
        VersionInput::Relayed { outcome: Err(broken), .. }
        | VersionInput::RelayedShards { outcome: Err(broken), .. } => {
            format!("relay broke after {} bytes: {:?}", broken.passed_on_bytes, broken.failure)
        }
    }
}

pub(super) fn operation(operation: &VersionOperation) -> String {
    match operation {
        VersionOperation::Put(NewVersion { path, declared_bytes: Some(bytes), .. }) => {
            format!("PUT {} ({bytes} bytes)", path.key)
        }
        VersionOperation::Put(NewVersion { path, declared_bytes: None, .. }) => format!("PUT {}", path.key),
        VersionOperation::Get { path, version, selection } => {
            let verb = if selection.head_only { "HEAD" } else { "GET" };
            let version = version.map(|version| format!("?version={version}")).unwrap_or_default();
            format!("{verb} {}{version}", path.key)
        }
        VersionOperation::GetFound { path, found, .. } => format!("GET {} from {}", path.key, found.record.blob),
        VersionOperation::GetManifest { path, version } => {
            format!("GET the manifest of {}?version={version}", path.key)
        }
        VersionOperation::Delete { path, .. } | VersionOperation::MarkDeleted { path, .. } => {
            format!("DELETE {}", path.key)
        }
        VersionOperation::Remove { path, version } | VersionOperation::RemoveGoverned { path, version } => {
            format!("DELETE {}?version={version}", path.key)
        }
        VersionOperation::Locate { path, .. } => format!("locate {}", path.key),
        VersionOperation::SetBucket { bucket, .. } => format!("set bucket {bucket}"),
        VersionOperation::AskCatalog(what) => catalog_request(what),
    }
}

pub(super) fn effect(effect: &VersionEffect) -> String {
    match effect {
        VersionEffect::AskCatalog { what, .. } => format!("ask the catalog: {}", catalog_request(what)),
        VersionEffect::UploadCopies { copies, blob, .. } => {
            let servers: Vec<_> = copies.iter().map(|(_, server)| server.to_string()).collect();
            format!("upload {} to {}", blob.name(), servers.join(", "))
        }
        VersionEffect::StoreMarker { copies, blob, .. } => {
            let servers: Vec<_> = copies.iter().map(|(_, server)| server.to_string()).collect();
            format!("store the tombstone {} on {}", blob.name(), servers.join(", "))
        }
        VersionEffect::Fetch { server, first, length_bytes, .. } => {
            format!("fetch {length_bytes} bytes from {first} on from {server}")
        }
        VersionEffect::Relay { head: Some(described), .. } => {
            format!("relay {}, version {}", head(&described.object), described.version)
        }
        VersionEffect::Relay { head: None, .. } => "relay the rest".to_owned(),
        VersionEffect::ReadAhead { bytes, .. } => format!("read {bytes} bytes ahead"),
        VersionEffect::UploadShards { shards, blob, .. } => {
            let holders: Vec<_> = shards.iter().map(|(_, server, shard)| format!("{server}/{shard}")).collect();
            format!("upload {blob} to {}", holders.join(", "))
        }
        VersionEffect::FetchShard { server, note, first, length_bytes, .. } => {
            format!("fetch {length_bytes} bytes from {first} on from {server}/{}", note.shard)
        }
        VersionEffect::RelayShards { first, length_bytes, fetches, .. } => {
            format!("relay {length_bytes} bytes from {first} on out of {} shards", fetches.len())
        }
        VersionEffect::BreakOff { request } => format!("break off the answer to request {}", request.0),
    }
}

pub(super) fn response(response: &VersionResponse) -> String {
    match response {
        VersionResponse::Written { version, .. } => format!("200 version {version}"),
        VersionResponse::Deleted { version } => format!("204 deleted by version {version}"),
        VersionResponse::Removed => "204 removed".to_owned(),
        VersionResponse::Head(described) => format!("{}, version {}", head(&described.object), described.version),
        VersionResponse::Catalog(answer) => format!("200 {}", catalog_answer(answer)),
        VersionResponse::Pieces(found) => {
            format!("{} in pieces, version {}", head(&found.head.object), found.head.version)
        }
    }
}
