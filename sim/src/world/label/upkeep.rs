//! Short texts for the upkeep: copying blobs and removing garbage.

use lode_core::api_server::messages::upkeep::{RecodeOutcome, UpkeepEffect, UpkeepInput};
use lode_core::cluster::inventory::CommittedBlob;
use lode_core::data_server::messages::{DataOperation, DataResponse};
use lode_core::http::transfer::CopyOutcome;
use lode_core::object::BlobId;
use lode_core::redundancy::erasure::Holder;

pub(super) fn input(input: &UpkeepInput) -> String {
    match input {
        UpkeepInput::Held { outcome: Ok(held), .. } => format!("it holds {}", blobs(held.iter())),
        UpkeepInput::Held { outcome: Err(failure), .. } => format!("unknown which blobs it has: it {failure}"),
        UpkeepInput::Listed { outcome: Ok(page), .. } => {
            format!("there are {}", blobs(page.blobs.iter().map(|entry| &entry.blob)))
        }
        UpkeepInput::Listed { outcome: Err(failure), .. } => format!("unknown which blobs it has: it {failure}"),
        UpkeepInput::Copied { outcome, .. } => match outcome {
            CopyOutcome::Copied => "copied".to_owned(),
            CopyOutcome::SourceMissing => "not copied: the source has no intact copy".to_owned(),
            CopyOutcome::SourceFailed(failure) => format!("not copied: the source {failure}"),
            CopyOutcome::TargetFailed(failure) => format!("not copied: the target {failure}"),
        },
        UpkeepInput::Recoded { outcome, .. } if **outcome == RecodeOutcome::Done => "recoded".to_owned(),
        UpkeepInput::Recoded { outcome, .. } => format!("not recoded: {outcome:?}"),
        UpkeepInput::CopiedMany { outcomes, .. } => format!("the copies have ended: {outcomes:?}"),
        UpkeepInput::RemovedMany { outcomes, .. } => format!("the removals have ended: {outcomes:?}"),
        UpkeepInput::Transferred { bytes, .. } => format!("{bytes} bytes were read"),
        UpkeepInput::ListedVersions { outcome: Ok(page), .. } => format!("there are {} versions", page.blobs.len()),
        UpkeepInput::ListedVersions { outcome: Err(failure), .. } => format!("versions not sent: it {failure}"),
        UpkeepInput::Commits { outcome: Ok(known), .. } => format!("knows commits: {}", blobs(known.iter())),
        UpkeepInput::Commits { outcome: Err(failure), .. } => format!("commits not sent: it {failure}"),
        UpkeepInput::Answered { .. } => "its own request was answered".to_owned(),
        UpkeepInput::UploadRead { target, .. } => format!("the upload was read: {}", target.is_some()),
        UpkeepInput::Verified { outcome: Ok(true), .. } => "read, and intact".to_owned(),
        UpkeepInput::Verified { outcome: Ok(false), .. } => "read, and no intact copy".to_owned(),
        UpkeepInput::Verified { outcome: Err(failure), .. } => format!("not read: it {failure}"),
    }
}

pub(super) fn effect(effect: &UpkeepEffect) -> String {
    match effect {
        UpkeepEffect::AskHeld { server, blobs: asked, .. } => {
            format!("ask {server} whether it has {}", blobs(ids(asked)))
        }
        UpkeepEffect::ListBlobs { server, .. } => format!("ask {server} for its blobs"),
        UpkeepEffect::ListVersions { server, .. } => format!("ask {server} for the versions of its blobs"),
        UpkeepEffect::Copy { blob, from, to, .. } => format!("copy {} from {from} to {to}", blob.blob),
        UpkeepEffect::CopyMany { blobs: many, from, to, .. } => {
            format!("copy {} from {from} to {to}", blobs(ids(many)))
        }
        UpkeepEffect::RemoveMany { blobs: many, server, .. } => format!("remove {} from {server}", blobs(many.iter())),
        UpkeepEffect::ExchangeCommits { server, commits, .. } => {
            format!("send {server} these commits: {}", blobs(commits.iter()))
        }
        UpkeepEffect::Request { operation, .. } => {
            format!("request of its own: {}", super::versions::operation(operation))
        }
        UpkeepEffect::ReadUpload { path, .. } => format!("read the upload {}", path.key),
        UpkeepEffect::Recode { blob, from, to, .. } if to.is_empty() => {
            format!("verify {} on {}", blob.blob, holders(from))
        }
        UpkeepEffect::Recode { blob, from, to, .. } => {
            format!("recode {} from {} to {}", blob.blob, holders(from), holders(to))
        }
        UpkeepEffect::Verify { blob, server, .. } => format!("read {} on {server} completely", blob.blob),
    }
}

/// The text for a question to a data server about many blobs.
pub(super) fn question(asked: &DataOperation) -> String {
    match asked {
        DataOperation::Held { blobs: asked } => format!("which of {}", blobs(ids(asked))),
        DataOperation::Inventory(query) => format!("GET {}", query.target()),
        DataOperation::FullInventory(query) => format!("GET {}", query.full_target()),
        DataOperation::Drain(command) => format!("drain: {command:?}"),
        DataOperation::Scrub(command) => format!("scrub: {command:?}"),
        DataOperation::Put { name, .. } => format!("PUT {name}"),
        DataOperation::Get { name, .. } => format!("GET {name}"),
        DataOperation::Delete { name } => format!("DELETE {name}"),
    }
}

/// The text for a data server's response.
pub(super) fn told(response: &DataResponse) -> String {
    match response {
        DataResponse::Held(held) => format!("200 holds {}", blobs(held.iter())),
        DataResponse::Inventory(page) => format!("200 {} blobs", page.blobs.len()),
        DataResponse::FullInventory(page) => format!("200 {} blobs", page.blobs.len()),
        DataResponse::Drain(report) => format!("200 draining: {}, {} blobs", report.draining, report.counts.blobs),
        DataResponse::Scrub { report, .. } => format!("200 scrubbing: {}", report.running),
        DataResponse::Stored { .. } => "200 stored".to_owned(),
        DataResponse::Removed => "204 removed".to_owned(),
        DataResponse::Refused(refusal) => format!("{} {}", refusal.status(), refusal.code()),
    }
}

fn holders(holders: &[Holder]) -> String {
    holders.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

fn ids(committed: &[CommittedBlob]) -> impl Iterator<Item = &BlobId> {
    committed.iter().map(|committed| &committed.blob)
}

/// Lists a few blobs by name, and many only by their number.
fn blobs<'a>(blobs: impl Iterator<Item = &'a BlobId>) -> String {
    let names: Vec<_> = blobs.map(ToString::to_string).collect();
    match names.len() {
        0 => "none".to_owned(),
        1..=3 => names.join(", "),
        many => format!("{many} blobs"),
    }
}
