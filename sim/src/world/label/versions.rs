//! Short texts for requests about versions, and for messages between API servers and the catalog.

use lode_core::api_server::messages::versions::{
    NewVersion, VersionEffect, VersionInput, VersionOperation, VersionResponse,
};
use lode_core::base::address::ServerAddress;
use lode_core::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, BucketAnswer, BucketRequest, GarbageAnswer, GarbageRequest, ListAnswer,
    ListRequest, RecoveryAnswer, RecoveryRequest, Request, ServerAnswer, ServerRequest, UploadAnswer, VersionAnswer,
    VersionRequest,
};
use lode_core::catalog::{BlobOutcome, CatalogFailure, LifecycleRequest, LockRequest, State, VersionRecord};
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

pub(crate) fn catalog_request(request: &Request) -> String {
    match request {
        Request::Version(VersionRequest::Commit(commit) | VersionRequest::CommitMarker(commit)) => {
            let (key, blob, holders) = (&commit.path.key, commit.blob, addresses(&commit.holders));
            format!("commit {key} as {}, {blob} on {holders}", state(&commit.state))
        }
        Request::Version(VersionRequest::Remove { path, version }) => {
            format!("remove version {version} of {}", path.key)
        }
        Request::Version(VersionRequest::ShareBlob { manifest, version }) => {
            format!("share version {version} of {}", manifest.path.key)
        }
        Request::Version(VersionRequest::ReadMany { keys, .. }) => format!("read {} keys", keys.len()),
        Request::Version(VersionRequest::Read { path, version: None }) => format!("read {}", path.key),
        Request::Version(VersionRequest::Read { path, version: Some(version) }) => {
            format!("read version {version} of {}", path.key)
        }
        Request::List(ListRequest::VersionsOfKey { path, .. }) => format!("versions of {}", path.key),
        Request::List(ListRequest::Objects(query) | ListRequest::TaggedObjects(query)) => {
            format!("list {}", query.limit)
        }
        Request::Blob(BlobRequest::Settle { blobs, held_on: None }) => format!("settle {}", ids(blobs)),
        Request::Blob(BlobRequest::Settle { blobs, held_on: Some(server) }) => {
            format!("settle {}, on {server}", ids(blobs))
        }
        Request::Server(ServerRequest::Register { .. }) => "register".to_owned(),
        Request::Blob(BlobRequest::Retire { blob, server, keep, .. }) => {
            format!("retire {blob} on {server}, as {} have it", addresses(keep))
        }
        Request::Garbage(GarbageRequest::Forget { .. }) => "forget garbage".to_owned(),
        Request::Recovery(RecoveryRequest::RestoreVersions { .. }) => "restore".to_owned(),
        Request::Blob(BlobRequest::NoteHolders { blob, held, gone }) => {
            format!("note {blob}: held by {}, gone from {}", addresses(held), addresses(gone))
        }
        Request::Blob(BlobRequest::List { .. }) => "blobs".to_owned(),
        Request::Garbage(GarbageRequest::List { .. }) => "garbage".to_owned(),
        Request::Garbage(GarbageRequest::NoteRemoved { server, blobs }) => {
            format!("note removed from {server}: {}", ids(blobs))
        }
        Request::Blob(BlobRequest::ClaimRepair { blob, .. }) => format!("claim {blob}"),
        Request::Blob(BlobRequest::ReleaseRepair { blob, .. }) => format!("release {blob}"),
        Request::Bucket(BucketRequest::CreateOrUpdate { .. }) => "set the bucket".to_owned(),
        Request::Bucket(BucketRequest::List) => "buckets".to_owned(),
        Request::ChangeLog(_) | Request::Unmarked(_) => "change log".to_owned(),
        Request::AccessKey(_) => "access keys".to_owned(),
        Request::Bucket(BucketRequest::Create { bucket }) => format!("create bucket {bucket}"),
        Request::Bucket(BucketRequest::Delete { bucket }) => format!("delete bucket {bucket}"),
        Request::Bucket(BucketRequest::Describe { .. }) => "describe buckets".to_owned(),
        Request::Bucket(BucketRequest::SetRetention { bucket, .. }) => format!("set what bucket {bucket} keeps"),
        Request::Bucket(BucketRequest::SetSetting { bucket, name, .. }) => {
            format!("set {} of bucket {bucket}", name.as_str())
        }
        Request::Bucket(BucketRequest::Settings { bucket } | BucketRequest::Configuration { bucket }) => {
            format!("settings of bucket {bucket}")
        }
        Request::Bucket(BucketRequest::SetVersioning { bucket, versioning }) => {
            format!("versioning of bucket {bucket}: {versioning}")
        }
        Request::Recovery(RecoveryRequest::RestoreVersioning { bucket, .. }) => {
            format!("restore the versioning of bucket {bucket}")
        }
        Request::List(ListRequest::Versions(query)) => format!("list {} versions", query.limit),
        Request::Version(VersionRequest::Find { path, .. }) => format!("find a version of {}", path.key),
        Request::Version(VersionRequest::ChangeProperty { path, version, name, .. }) => {
            format!("change {name} of version {version} of {}", path.key)
        }
        Request::Recovery(RecoveryRequest::RestoreBucket { bucket, .. }) => format!("restore bucket {bucket}"),
        Request::Recovery(RecoveryRequest::Compare { commits, .. }) => format!("compare {}", ids(commits)),
        Request::Recovery(RecoveryRequest::CompareVersions { versions }) => {
            format!("compare {} versions", versions.len())
        }
        Request::Recovery(RecoveryRequest::NoteReading { servers }) => {
            format!("note that these were read: {}", addresses(servers))
        }
        Request::Recovery(RecoveryRequest::Reading) => "which servers were read".to_owned(),
        Request::Recovery(RecoveryRequest::FormerIds) => "the former ids of the catalog".to_owned(),
        Request::Server(ServerRequest::Uploaders) => "the registered uploaders".to_owned(),
        Request::Recovery(RecoveryRequest::Renumber { path, version, number }) => {
            format!("{path}: version {version} becomes {number}")
        }
        Request::Recovery(RecoveryRequest::Renew { id }) => format!("renew as {id}"),
        Request::Blob(BlobRequest::Repairs { .. })
        | Request::Bucket(BucketRequest::Redundancy)
        | Request::Server(
            ServerRequest::AddOwners(_)
            | ServerRequest::CheckIn(_)
            | ServerRequest::Board(_)
            | ServerRequest::Logout(_),
        )
        | Request::Task(_)
        | Request::Run(_)
        | Request::AdminRecord(_)
        | Request::History(_)
        | Request::Outbox(_)
        | Request::Courier(_)
        | Request::Origins(_)
        | Request::Attributed { .. } => format!("{request:?}"),
        Request::Server(ServerRequest::ReportSick { servers, .. }) => {
            format!("report {} sick data servers", servers.len())
        }
        Request::Bucket(BucketRequest::Sizes) => "sizes of buckets".to_owned(),
        Request::Garbage(GarbageRequest::Clear { limit }) => format!("clear up to {limit} versions"),
        Request::Garbage(GarbageRequest::ClearLater { limit, parts_after }) => {
            format!("clear up to {limit} versions, and parts after {parts_after:?}")
        }
        Request::Garbage(GarbageRequest::ExpireTombstones { paths, .. }) => {
            format!("let up to {} tombstones expire", paths.len())
        }
        Request::List(ListRequest::UploadMarkers { .. }) => "list markers of uploads".to_owned(),
        Request::Upload(request) => (if request.writes() { "change an upload" } else { "read uploads" }).to_owned(),
        Request::Recovery(RecoveryRequest::HoldParts { hold }) => format!("hold pieces: {hold}"),
        Request::Lock(LockRequest::Change { path, version, .. }) => {
            format!("change the lock of version {version} of {}", path.key)
        }
        Request::Lock(LockRequest::Remove { path, version }) => {
            format!("remove version {version} of {}, bypassing governance", path.key)
        }
        Request::Lifecycle(LifecycleRequest::TakeTurn { .. }) => "take the turn at lifecycle rules".to_owned(),
        Request::Lifecycle(LifecycleRequest::RemoveHidden { path, version }) => {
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

pub(crate) fn catalog_outcome(outcome: &Result<Answer, CatalogFailure>) -> String {
    match outcome {
        Ok(answer) => catalog_answer(answer),
        Err(CatalogFailure::Unavailable { reason }) => format!("unavailable: {reason}"),
        Err(CatalogFailure::Full { reason }) => format!("full: {reason}"),
        Err(CatalogFailure::Unknown { reason }) => format!("outcome unknown: {reason}"),
    }
}

pub(super) fn catalog_answer(answer: &Answer) -> String {
    match answer {
        Answer::Version(VersionAnswer::Written(written)) => format!("written, version {}", written.version),
        Answer::PreconditionFailed => "precondition failed".to_owned(),
        Answer::Version(VersionAnswer::NothingToDelete) => "nothing to delete".to_owned(),
        Answer::Version(VersionAnswer::Condemned) => "condemned".to_owned(),
        Answer::NoSuchBucket => "no such bucket".to_owned(),
        Answer::NoSuchUpload => "no such upload".to_owned(),
        Answer::Upload(UploadAnswer::Row(row)) => {
            format!("the upload is open: {}", row.as_ref().is_some_and(|row| row.is_open()))
        }
        Answer::Upload(UploadAnswer::Parts(found)) => format!("{} parts", found.parts.len()),
        Answer::Upload(UploadAnswer::Listed(uploads)) => format!("{} uploads", uploads.len()),
        Answer::Bucket(BucketAnswer::Sizes(sizes)) => format!("sizes of buckets: {}", sizes.is_some()),
        Answer::Garbage(GarbageAnswer::Cleared(has_more)) => format!("cleared; there may be more: {has_more}"),
        Answer::Version(VersionAnswer::Removed(Some(_))) => "removed".to_owned(),
        Answer::Version(VersionAnswer::Removed(None)) => "no such version".to_owned(),
        Answer::Version(VersionAnswer::Found(Some(found))) => format!("found {}", record(&found.record)),
        Answer::Version(VersionAnswer::FoundMany(found)) => format!("found {}", found.iter().flatten().count()),
        Answer::Version(VersionAnswer::Found(None)) => "none".to_owned(),
        Answer::List(ListAnswer::VersionsOfKey(records)) => {
            format!("versions {}", records.iter().map(record).collect::<Vec<_>>().join("; "))
        }
        Answer::List(ListAnswer::Objects(None) | ListAnswer::TaggedObjects(None)) => "no such bucket".to_owned(),
        Answer::List(ListAnswer::TaggedObjects(Some(listed))) => format!("{} objects", listed.page.objects.len()),
        Answer::List(ListAnswer::Objects(Some(page))) => {
            let keys: Vec<_> = page.objects.iter().map(|listed| listed.key.as_str()).collect();
            format!("listed {}{}", keys.join(", "), if page.next.is_some() { ", and more" } else { "" })
        }
        Answer::Blob(BlobAnswer::Settled(fates)) => match fates.first() {
            Some((_, BlobOutcome::Kept(version))) => format!("settled: version {version}"),
            Some((_, BlobOutcome::Gone(version))) => format!("settled: was version {version}"),
            Some((_, BlobOutcome::Condemned)) | None => "settled: condemned".to_owned(),
            Some((_, BlobOutcome::Forgotten)) => "settled: forgotten".to_owned(),
        },
        Answer::Blob(BlobAnswer::Listed(blobs)) => format!("{} blobs", blobs.len()),
        Answer::Garbage(GarbageAnswer::Listed(garbage)) => format!("{} blobs of garbage", garbage.len()),
        Answer::Blob(BlobAnswer::Claimed(granted)) => format!("claimed: {}", granted.is_some()),
        Answer::Server(ServerAnswer::Uploaders(uploaders)) => format!("{} uploaders", uploaders.len()),
        Answer::Garbage(GarbageAnswer::Forgotten(forgotten)) => format!("forgotten: {forgotten}"),
        Answer::Blob(BlobAnswer::Retired(granted)) => format!("retired: {granted}"),
        Answer::Recovery(RecoveryAnswer::Compared(standing)) => format!("stale: {}", standing.is_stale),
        Answer::Repairs(_)
        | Answer::Bucket(BucketAnswer::Redundancy(_))
        | Answer::Server(
            ServerAnswer::Owners(_) | ServerAnswer::Roster(_) | ServerAnswer::Posts(_) | ServerAnswer::LoggedOut(_),
        )
        | Answer::Task(_)
        | Answer::Run(_)
        | Answer::AdminRecord(_)
        | Answer::History(_)
        | Answer::Outbox(_)
        | Answer::Origins(_) => format!("{answer:?}"),
        Answer::Server(ServerAnswer::SickReports(reports)) => {
            let counts: Vec<_> = reports.iter().map(|report| report.servers.len().to_string()).collect();
            format!("sick data servers by report: {}", counts.join(", "))
        }
        Answer::Recovery(RecoveryAnswer::FormerIds(ids)) => format!("{} former ids", ids.len()),
        Answer::Recovery(RecoveryAnswer::Reading(reading)) => format!("rebuilt or reconciled: {}", reading.is_some()),
        Answer::Bucket(BucketAnswer::Listed(buckets)) => format!("{} buckets", buckets.len()),
        Answer::Bucket(BucketAnswer::Created) => "bucket created".to_owned(),
        Answer::Bucket(BucketAnswer::Exists) => "the bucket exists".to_owned(),
        Answer::Bucket(BucketAnswer::Deleted) => "bucket deleted".to_owned(),
        Answer::Bucket(BucketAnswer::NotEmpty) => "the bucket is not empty".to_owned(),
        Answer::Bucket(BucketAnswer::Shrunk) => "a part of the bucket is cleared".to_owned(),
        Answer::Bucket(BucketAnswer::Records(buckets)) => format!("{} buckets", buckets.len()),
        Answer::ChangeLog(page) => format!("{} changes", page.changes.len()),
        Answer::AccessKey(_) => "about access keys".to_owned(),
        Answer::Bucket(BucketAnswer::Settings(settings)) => format!("settings: {}", settings.is_some()),
        Answer::List(ListAnswer::Versions(page)) => {
            format!("{} versions", page.as_ref().map_or(0, |page| page.versions.len()))
        }
        Answer::Version(VersionAnswer::FoundListed(found)) => format!("found: {}", found.is_some()),
        Answer::NoSuchVersion => "no such version".to_owned(),
        Answer::Version(VersionAnswer::TooLong) => "too long".to_owned(),
        Answer::LifecycleTurn(turn) => format!("turn at lifecycle rules: {}", turn.is_some()),
        Answer::Locked => "locked".to_owned(),
        Answer::Done => "done".to_owned(),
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
        VersionInput::Catalogued { outcome, .. } => {
            format!("catalog: {}", catalog_outcome(&outcome.clone().map(Into::into)))
        }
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
        VersionOperation::AskCatalog(what) => catalog_request(&what.clone().into()),
    }
}

pub(super) fn effect(effect: &VersionEffect) -> String {
    match effect {
        VersionEffect::AskCatalog { what, .. } => format!("ask the catalog: {}", catalog_request(&what.clone().into())),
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
        VersionResponse::Catalog(answer) => format!("200 {}", catalog_answer(&answer.clone().into())),
        VersionResponse::Pieces(found) => {
            format!("{} in pieces, version {}", head(&found.head.object), found.head.version)
        }
    }
}
