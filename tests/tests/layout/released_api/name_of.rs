//! Exhaustive matches on the central enums, with every field. A new variant or field would break them in a user's
//! program, too. Each function returns the name of the variant.

use lode_core::api_server::messages::{ApiEffect, ApiInput, ApiOperation};
use lode_core::catalog::changes::ChangeRequest;
use lode_core::catalog::upkeep::UpkeepRequest;
use lode_core::catalog::{
    CatalogAnswer, CatalogFailure, CatalogRequest, KeyRequest, LifecycleRequest, LockRequest, UploadRequest,
};
use lode_core::cluster::bus::{BusCommand, BusEvent};
use lode_core::data_server::messages::{DataEffect, DataInput};
use lode_core::http::refusal::Refusal;

pub(super) fn request(value: &CatalogRequest) -> &'static str {
    match value {
        CatalogRequest::Commit(_) => "Commit",
        CatalogRequest::ShareBlob { manifest: _, version: _ } => "ShareBlob",
        CatalogRequest::RemoveVersion { path: _, version: _ } => "RemoveVersion",
        CatalogRequest::Read { path: _, version: _ } => "Read",
        CatalogRequest::ReadMany { bucket: _, keys: _ } => "ReadMany",
        CatalogRequest::Versions { path: _, before: _, limit: _ } => "Versions",
        CatalogRequest::List(_) => "List",
        CatalogRequest::Settle { blobs: _, held_on: _ } => "Settle",
        CatalogRequest::Register { uploader: _ } => "Register",
        CatalogRequest::NoteHolders { blob: _, held: _, gone: _ } => "NoteHolders",
        CatalogRequest::Blobs { on: _, after: _, limit: _ } => "Blobs",
        CatalogRequest::Retire { blob: _, by: _, server: _, keep: _ } => "Retire",
        CatalogRequest::Garbage { after: _, limit: _ } => "Garbage",
        CatalogRequest::NoteRemoved { server: _, blobs: _ } => "NoteRemoved",
        CatalogRequest::ForgetGarbage { garbage_age: _, limit: _ } => "ForgetGarbage",
        CatalogRequest::ClaimRepair { blob: _, by: _, lasting: _ } => "ClaimRepair",
        CatalogRequest::ReleaseRepair { blob: _, by: _ } => "ReleaseRepair",
        CatalogRequest::Restore { versions: _ } => "Restore",
        CatalogRequest::SetBucket { bucket: _, retention: _ } => "SetBucket",
        CatalogRequest::Compare { catalog: _, commits: _ } => "Compare",
        CatalogRequest::Renew { id: _ } => "Renew",
        CatalogRequest::CompareVersions { versions: _ } => "CompareVersions",
        CatalogRequest::NoteReading { servers: _ } => "NoteReading",
        CatalogRequest::Reading => "Reading",
        CatalogRequest::FormerIds => "FormerIds",
        CatalogRequest::Uploaders => "Uploaders",
        CatalogRequest::Renumber { path: _, version: _, number: _ } => "Renumber",
        CatalogRequest::Buckets => "Buckets",
        CatalogRequest::ListTagged(_) => "ListTagged",
        CatalogRequest::CreateBucket { bucket: _ } => "CreateBucket",
        CatalogRequest::DeleteBucket { bucket: _ } => "DeleteBucket",
        CatalogRequest::DescribeBuckets { bucket: _ } => "DescribeBuckets",
        CatalogRequest::SetRetention { bucket: _, retention: _ } => "SetRetention",
        CatalogRequest::RestoreBucket { bucket: _, created: _ } => "RestoreBucket",
        CatalogRequest::ReportSick { by: _, servers: _, lasting: _ } => "ReportSick",
        CatalogRequest::Upkeep(inner) => upkeep_request(inner),
        CatalogRequest::Changes(inner) => change_request(inner),
        CatalogRequest::AccessKeys(inner) => key_request(inner),
        CatalogRequest::Clear { limit: _ } => "Clear",
        CatalogRequest::ClearLater { limit: _, parts_after: _ } => "ClearLater",
        CatalogRequest::Upload(inner) => upload_request(inner),
        CatalogRequest::BucketSizes => "BucketSizes",
        CatalogRequest::HoldPieces { hold: _ } => "HoldPieces",
        CatalogRequest::SetBucketSetting { bucket: _, name: _, value: _ } => "SetBucketSetting",
        CatalogRequest::BucketSettings { bucket: _ } => "BucketSettings",
        CatalogRequest::BucketConfiguration { bucket: _ } => "BucketConfiguration",
        CatalogRequest::SetVersioning { bucket: _, versioning: _ } => "SetVersioning",
        CatalogRequest::RestoreVersioning { bucket: _, versioning: _ } => "RestoreVersioning",
        CatalogRequest::ListVersions(_) => "ListVersions",
        CatalogRequest::FindVersion { path: _, which: _ } => "FindVersion",
        CatalogRequest::CommitMarker(_) => "CommitMarker",
        CatalogRequest::ChangeProperty { path: _, version: _, name: _, value: _ } => "ChangeProperty",
        CatalogRequest::Lifecycle(inner) => lifecycle_request(inner),
        CatalogRequest::Lock(inner) => lock_request(inner),
        CatalogRequest::ExpireTombstones { paths: _, age: _ } => "ExpireTombstones",
        CatalogRequest::ListUploads { after: _, limit: _ } => "ListUploads",
    }
}

fn upkeep_request(value: &UpkeepRequest) -> &'static str {
    match value {
        UpkeepRequest::Repairs { by: _, steps: _ } => "Upkeep::Repairs",
        UpkeepRequest::Lease(_) => "Upkeep::Lease",
        UpkeepRequest::Redundancy => "Upkeep::Redundancy",
    }
}

fn change_request(value: &ChangeRequest) -> &'static str {
    match value {
        ChangeRequest::List { only_marked: _, after: _, limit: _ } => "Change::List",
        ChangeRequest::Logged(_) => "Change::Logged",
        ChangeRequest::Forget(_) => "Change::Forget",
        ChangeRequest::Adopt(_) => "Change::Adopt",
        ChangeRequest::Unmarked(_) => "Change::Unmarked",
    }
}

fn key_request(value: &KeyRequest) -> &'static str {
    match value {
        KeyRequest::Add(_) => "Key::Add",
        KeyRequest::Enable { id: _, is_enabled: _ } => "Key::Enable",
        KeyRequest::Remove { id: _ } => "Key::Remove",
        KeyRequest::Read { only: _ } => "Key::Read",
    }
}

fn upload_request(value: &UploadRequest) -> &'static str {
    match value {
        UploadRequest::Begin(_) => "Upload::Begin",
        UploadRequest::Restore(_) => "Upload::Restore",
        UploadRequest::RestoreCompletion(_) => "Upload::RestoreCompletion",
        UploadRequest::Read { id: _ } => "Upload::Read",
        UploadRequest::Parts { id: _, path: _, after: _, limit: _ } => "Upload::Parts",
        UploadRequest::List(_) => "Upload::List",
        UploadRequest::End { id: _ } => "Upload::End",
    }
}

fn lifecycle_request(value: &LifecycleRequest) -> &'static str {
    match value {
        LifecycleRequest::TakeTurn { by: _, lasting: _ } => "Lifecycle::TakeTurn",
        LifecycleRequest::RemoveHidden { path: _, version: _ } => "Lifecycle::RemoveHidden",
    }
}

fn lock_request(value: &LockRequest) -> &'static str {
    match value {
        LockRequest::Change { path: _, version: _, change: _, bypasses: _ } => "Lock::Change",
        LockRequest::Remove { path: _, version: _ } => "Lock::Remove",
    }
}

pub(super) fn answer(value: &CatalogAnswer) -> &'static str {
    match value {
        CatalogAnswer::Written(_) => "Written",
        CatalogAnswer::PreconditionFailed => "PreconditionFailed",
        CatalogAnswer::NothingToDelete => "NothingToDelete",
        CatalogAnswer::Condemned => "Condemned",
        CatalogAnswer::NoSuchBucket => "NoSuchBucket",
        CatalogAnswer::Removed(_) => "Removed",
        CatalogAnswer::Found(_) => "Found",
        CatalogAnswer::FoundMany(_) => "FoundMany",
        CatalogAnswer::Versions(_) => "Versions",
        CatalogAnswer::Listed(_) => "Listed",
        CatalogAnswer::Settled(_) => "Settled",
        CatalogAnswer::Uploaders(_) => "Uploaders",
        CatalogAnswer::Blobs(_) => "Blobs",
        CatalogAnswer::Garbage(_) => "Garbage",
        CatalogAnswer::Forgotten(_) => "Forgotten",
        CatalogAnswer::Retired(_) => "Retired",
        CatalogAnswer::Claimed(_) => "Claimed",
        CatalogAnswer::Compared(_) => "Compared",
        CatalogAnswer::Reading(_) => "Reading",
        CatalogAnswer::FormerIds(_) => "FormerIds",
        CatalogAnswer::Buckets(_) => "Buckets",
        CatalogAnswer::Done => "Done",
        CatalogAnswer::ListedTagged(_) => "ListedTagged",
        CatalogAnswer::BucketCreated => "BucketCreated",
        CatalogAnswer::BucketExists => "BucketExists",
        CatalogAnswer::BucketDeleted => "BucketDeleted",
        CatalogAnswer::BucketNotEmpty => "BucketNotEmpty",
        CatalogAnswer::BucketShrunk => "BucketShrunk",
        CatalogAnswer::BucketRecords(_) => "BucketRecords",
        CatalogAnswer::Changes(_) => "Changes",
        CatalogAnswer::AccessKeys(_) => "AccessKeys",
        CatalogAnswer::NoSuchUpload => "NoSuchUpload",
        CatalogAnswer::Upload(_) => "Upload",
        CatalogAnswer::UploadParts(_) => "UploadParts",
        CatalogAnswer::Uploads(_) => "Uploads",
        CatalogAnswer::Cleared(_) => "Cleared",
        CatalogAnswer::BucketSizes(_) => "BucketSizes",
        CatalogAnswer::BucketSettings(_) => "BucketSettings",
        CatalogAnswer::ListedVersions(_) => "ListedVersions",
        CatalogAnswer::FoundVersion(_) => "FoundVersion",
        CatalogAnswer::NoSuchVersion => "NoSuchVersion",
        CatalogAnswer::TooLong => "TooLong",
        CatalogAnswer::SickReports(_) => "SickReports",
        CatalogAnswer::Upkeep(_) => "Upkeep",
        CatalogAnswer::LifecycleTurn(_) => "LifecycleTurn",
        CatalogAnswer::Locked => "Locked",
    }
}

pub(super) fn failure(value: &CatalogFailure) -> &'static str {
    match value {
        CatalogFailure::Unavailable { reason: _ } => "Unavailable",
        CatalogFailure::Unknown { reason: _ } => "Unknown",
        CatalogFailure::Full { reason: _ } => "Full",
    }
}

pub(super) fn api_input(value: &ApiInput) -> &'static str {
    match value {
        ApiInput::DeadlineReached => "DeadlineReached",
        ApiInput::Bus(event) => bus_event(event),
        ApiInput::Request { request: _, operation } => api_operation(operation),
        ApiInput::RequestGone { request: _ } => "RequestGone",
        ApiInput::Forget { server: _ } => "Forget",
        ApiInput::RebalancingPaused { is_paused: _ } => "RebalancingPaused",
        ApiInput::AnsweredDirectly { ask: _, answer: _ } => "AnsweredDirectly",
        ApiInput::BodyHeld { request: _ } => "BodyHeld",
        ApiInput::Uploaded { upload: _, outcome: _ } => "Uploaded",
        ApiInput::Fetched { fetch: _, outcome: _ } => "Fetched",
        ApiInput::Relayed { relay: _, outcome: _ } => "Relayed",
        ApiInput::Removed { removal: _, outcome: _ } => "Removed",
        ApiInput::Version(_) => "Version",
        ApiInput::Upkeep(_) => "Upkeep",
        ApiInput::Ending => "Ending",
        ApiInput::Challenged { challenge: _, outcome: _ } => "Challenged",
    }
}

fn api_operation(value: &ApiOperation) -> &'static str {
    match value {
        ApiOperation::Put { name: _, declared_bytes: _ } => "Put",
        ApiOperation::Get { name: _, selection: _ } => "Get",
        ApiOperation::Delete { name: _ } => "Delete",
        ApiOperation::Locate { name: _, collect: _ } => "Locate",
        ApiOperation::Version(_) => "Version",
    }
}

pub(super) fn api_effect(value: &ApiEffect) -> &'static str {
    match value {
        ApiEffect::Bus(command) => bus_command(command),
        ApiEffect::AskDirectly { ask: _, server: _, name: _, probe: _, patience: _ } => "AskDirectly",
        ApiEffect::Upload { upload: _, request: _, server: _, name: _, terms: _ } => "Upload",
        ApiEffect::Fetch { fetch: _, request: _, server: _, name: _, head_only: _, patience: _ } => "Fetch",
        ApiEffect::Relay { relay: _, request: _, head: _, body: _ } => "Relay",
        ApiEffect::Remove { removal: _, server: _, name: _, patience: _ } => "Remove",
        ApiEffect::Version(_) => "Version",
        ApiEffect::Upkeep(_) => "Upkeep",
        ApiEffect::Respond { request: _, response: _ } => "Respond",
        ApiEffect::Challenge { challenge: _, server: _, patience: _ } => "Challenge",
        ApiEffect::ChallengeDisk { challenge: _, disk: _, endpoint: _, patience: _ } => "ChallengeDisk",
        ApiEffect::RouteDisk { disk: _, endpoint: _ } => "RouteDisk",
    }
}

pub(super) fn data_input(value: &DataInput) -> &'static str {
    match value {
        DataInput::DeadlineReached => "DeadlineReached",
        DataInput::Bus(event) => bus_event(event),
        DataInput::Request { request: _, operation: _ } => "Request",
        DataInput::RequestGone { request: _ } => "RequestGone",
        DataInput::LookedUp { lookup: _, outcome: _ } => "LookedUp",
        DataInput::Received { receive: _, outcome: _ } => "Received",
        DataInput::Committed { commit: _, outcome: _ } => "Committed",
        DataInput::Opened { open: _, outcome: _ } => "Opened",
        DataInput::Sent { send: _, outcome: _ } => "Sent",
        DataInput::Removed { removal: _, outcome: _ } => "Removed",
        DataInput::Checked { check: _, outcome: _ } => "Checked",
        DataInput::DeadBytesCounted { bytes: _ } => "DeadBytesCounted",
        DataInput::LabelsFailed { blobs: _ } => "LabelsFailed",
        DataInput::Listed { list: _, outcome: _ } => "Listed",
        DataInput::Described { describe: _, outcome: _ } => "Described",
        DataInput::DrainingKept { keep: _, outcome: _ } => "DrainingKept",
        DataInput::Counted { count: _, outcome: _ } => "Counted",
        DataInput::FilesFound { find: _, outcome: _ } => "FilesFound",
        DataInput::PartRead { read: _, outcome: _ } => "PartRead",
        DataInput::SpaceMeasured { measurement: _, outcome: _ } => "SpaceMeasured",
    }
}

pub(super) fn data_effect(value: &DataEffect) -> &'static str {
    match value {
        DataEffect::Bus(command) => bus_command(command),
        DataEffect::LookUp { lookup: _, name: _ } => "LookUp",
        DataEffect::Receive {
            receive: _,
            request: _,
            name: _,
            declared_bytes: _,
            digests: _,
            description: _,
            label: _,
        } => "Receive",
        DataEffect::Commit { commit: _, request: _ } => "Commit",
        DataEffect::Discard { request: _ } => "Discard",
        DataEffect::Open { open: _, request: _, name: _ } => "Open",
        DataEffect::Send { send: _, request: _, head: _, head_only: _ } => "Send",
        DataEffect::Remove { removal: _, request: _, name: _ } => "Remove",
        DataEffect::Check { check: _, request: _, blobs: _ } => "Check",
        DataEffect::Label { blobs: _ } => "Label",
        DataEffect::List { list: _, request: _, query: _ } => "List",
        DataEffect::Describe { describe: _, request: _, query: _ } => "Describe",
        DataEffect::KeepDraining { keep: _, request: _, draining: _ } => "KeepDraining",
        DataEffect::Count { count: _, request: _ } => "Count",
        DataEffect::FindFiles { find: _, after: _ } => "FindFiles",
        DataEffect::ReadPart { read: _, place: _, from: _ } => "ReadPart",
        DataEffect::KeepScrub { record: _ } => "KeepScrub",
        DataEffect::KeepDamage { found: _, gone: _ } => "KeepDamage",
        DataEffect::MeasureSpace { measurement: _ } => "MeasureSpace",
        DataEffect::Respond { request: _, response: _ } => "Respond",
    }
}

fn bus_event(value: &BusEvent) -> &'static str {
    match value {
        BusEvent::Up => "Up",
        BusEvent::Down => "Down",
        BusEvent::Heartbeat(_) => "Heartbeat",
        BusEvent::Query(_) => "Query",
        BusEvent::Answer { route: _, message: _ } => "Answer",
        BusEvent::QuerySent(_) => "QuerySent",
    }
}

fn bus_command(value: &BusCommand) -> &'static str {
    match value {
        BusCommand::Heartbeat(_) => "Heartbeat",
        BusCommand::Query { route: _, message: _ } => "Query",
        BusCommand::CloseRoute(_) => "CloseRoute",
        BusCommand::Answer { to: _, message: _ } => "Answer",
    }
}

pub(super) fn refusal(value: &Refusal) -> &'static str {
    match value {
        Refusal::NotFound => "NotFound",
        Refusal::NoSuchVersion => "NoSuchVersion",
        Refusal::Busy => "Busy",
        Refusal::NoDataServer => "NoDataServer",
        Refusal::TooFewDataServers { known: _, needed: _ } => "TooFewDataServers",
        Refusal::Distrusted { servers: _ } => "Distrusted",
        Refusal::Unanswered { silent: _ } => "Unanswered",
        Refusal::NotStored { attempts: _ } => "NotStored",
        Refusal::NoSpace => "NoSpace",
        Refusal::CatalogFull { reason: _ } => "CatalogFull",
        Refusal::QuotaExceeded { quota_bytes: _, used_bytes: _ } => "QuotaExceeded",
        Refusal::Locked => "Locked",
        Refusal::NotRemoved { left: _ } => "NotRemoved",
        Refusal::CannotDelete { holder: _ } => "CannotDelete",
        Refusal::NoSuchBucket => "NoSuchBucket",
        Refusal::PreconditionFailed => "PreconditionFailed",
        Refusal::CatalogUnavailable { reason: _ } => "CatalogUnavailable",
        Refusal::StaleCatalog => "StaleCatalog",
        Refusal::LostCatalog => "LostCatalog",
        Refusal::OutcomeUnknown { reason: _ } => "OutcomeUnknown",
        Refusal::NoCopy { failing: _ } => "NoCopy",
        Refusal::UploadTooOld => "UploadTooOld",
        Refusal::NoSuchUpload => "NoSuchUpload",
        Refusal::BrokenBody { reason: _ } => "BrokenBody",
        Refusal::LengthMismatch { declared_bytes: _, received_bytes: _ } => "LengthMismatch",
        Refusal::DigestMismatch(_) => "DigestMismatch",
        Refusal::Draining => "Draining",
        Refusal::DiskFailed { reason: _ } => "DiskFailed",
        Refusal::Corrupt { reason: _ } => "Corrupt",
    }
}
