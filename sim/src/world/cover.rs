//! Records for the coverage table what a step has exercised.

use lode_core::api_server::messages::upkeep::{RecodeOutcome, UpkeepEffect, UpkeepInput};
use lode_core::api_server::messages::versions::{VersionEffect, VersionInput, VersionOperation};
use lode_core::api_server::messages::{ApiEffect, ApiInput, ApiOperation, RelayBody, RelayFailure};
use lode_core::catalog::{BlobOutcome, CatalogAnswer, CatalogFailure, CatalogRequest};
use lode_core::cluster::bus::{BusCommand, BusEvent, ReplyRoute};
use lode_core::cluster::wire::Hello;
use lode_core::data_server::messages::{DataEffect, DataInput, DataOperation, ReceiveFailure, SendFailure};
use lode_core::http::transfer::{CopyOutcome, DirectAnswer, FetchOutcome, RemoveOutcome, UploadOutcome};
use lode_core::redundancy::erasure::{Holder, Shard};

use super::World;
use crate::base::coverage::Point;
use crate::history::Outcome;

impl World<'_> {
    pub(crate) fn cover_api_input(&mut self, input: &ApiInput) {
        if let ApiInput::Upkeep(UpkeepInput::CopiedMany { outcomes, .. }) = input {
            outcomes.iter().for_each(|outcome| self.hit(copied(outcome)));
        }
        self.hit(match input {
            ApiInput::DeadlineReached => Point::ApiDeadline,
            ApiInput::Version(input) => version_input(input),
            ApiInput::Upkeep(input) => upkeep_input(input),
            ApiInput::Request { operation, .. } => match &**operation {
                ApiOperation::Version(operation) => version_operation(operation),
                ApiOperation::Put { .. } => Point::ApiPut,
                ApiOperation::Get { .. } => Point::ApiGet,
                ApiOperation::Delete { .. } => Point::ApiDelete,
                ApiOperation::Locate { .. } => Point::ApiLocate,
            },
            ApiInput::Bus(BusEvent::Up) => Point::ApiBusUp,
            ApiInput::Bus(BusEvent::Down) => Point::ApiBusDown,
            ApiInput::Bus(BusEvent::Heartbeat(_) | BusEvent::Query(_)) => Point::ApiHeartbeat,
            ApiInput::Bus(BusEvent::Answer { route: ReplyRoute::Shared, .. } | BusEvent::QuerySent(_)) => {
                Point::ApiAnswerShared
            }
            ApiInput::Bus(BusEvent::Answer { route: ReplyRoute::Private(_), .. }) => Point::ApiAnswerPrivate,
            ApiInput::BodyHeld { .. } => Point::BodyHeld,
            ApiInput::RequestGone { .. } => Point::ApiRequestGone,
            ApiInput::Challenged { .. } => unreachable!("there is no cluster key here"),
            ApiInput::Forget { .. } => unreachable!("no server is forgotten here"),
            ApiInput::RebalancingPaused { .. } => unreachable!("the operator writes to the catalog here"),
            ApiInput::Ending => Point::ApiEnding,
            ApiInput::AnsweredDirectly { answer, .. } => match answer {
                DirectAnswer::Held { .. } => Point::ApiAskedHeld,
                DirectAnswer::NotHeld => Point::ApiAskedNotHeld,
                DirectAnswer::Failed(_) => Point::ApiAskFailed,
            },
            ApiInput::Uploaded { outcome, .. } => match outcome {
                UploadOutcome::Stored { .. } => Point::ApiUploadStored,
                UploadOutcome::Failed { resendable: true, .. } => Point::ApiUploadFailedResendable,
                UploadOutcome::Failed { resendable: false, .. } => Point::ApiUploadFailedGone,
                UploadOutcome::BodyFault(_) => Point::ApiUploadBodyFault,
            },
            ApiInput::Fetched { outcome, .. } => match outcome {
                FetchOutcome::Whole { .. } | FetchOutcome::NotModified { .. } | FetchOutcome::PreconditionFailed => {
                    Point::ApiFetchedWhole
                }
                FetchOutcome::Part { .. } => Point::ApiFetchedPart,
                FetchOutcome::Unsatisfiable { .. } => Point::ApiFetchedUnsatisfiable,
                FetchOutcome::Missing => Point::ApiFetchedMissing,
                FetchOutcome::Failed(_) => Point::ApiFetchFailed,
            },
            ApiInput::Relayed { outcome: Ok(()), .. } => Point::ApiRelayed,
            ApiInput::Relayed { outcome: Err(RelayFailure::Client), .. } => Point::ApiRelayFailedClient,
            ApiInput::Relayed { outcome: Err(RelayFailure::Server(_)), .. } => Point::ApiRelayFailedServer,
            ApiInput::Removed { outcome, .. } => match outcome {
                RemoveOutcome::Removed => Point::ApiRemoved,
                RemoveOutcome::NotHeld => Point::ApiRemovedNotHeld,
                RemoveOutcome::CannotDelete => Point::ApiRemovedCannot,
                RemoveOutcome::Failed(_) => Point::ApiRemoveFailed,
            },
        });
    }

    pub(crate) fn cover_api_effect(&mut self, effect: &ApiEffect) {
        self.hit(match effect {
            ApiEffect::Version(effect) => version_effect(effect),
            ApiEffect::Upkeep(effect) => upkeep_effect(effect),
            ApiEffect::Bus(BusCommand::Query { message, .. }) if Hello::is_hello(message) => Point::ApiHello,
            ApiEffect::Bus(BusCommand::Query { route: ReplyRoute::Private(_), .. }) => Point::ApiQueryPrivate,
            ApiEffect::Bus(BusCommand::CloseRoute(_)) => Point::ApiCloseRoute,
            ApiEffect::Bus(BusCommand::Query { .. } | BusCommand::Heartbeat(_) | BusCommand::Answer { .. }) => {
                Point::ApiQueryShared
            }
            ApiEffect::AskDirectly { .. }
            | ApiEffect::Challenge { .. }
            | ApiEffect::ChallengeDisk { .. }
            | ApiEffect::RouteDisk { .. } => Point::ApiAskDirectly,
            ApiEffect::Upload { .. } => Point::ApiUpload,
            ApiEffect::Fetch { .. } => Point::ApiFetch,
            ApiEffect::Relay { body: RelayBody::All, .. } => Point::ApiRelayAll,
            ApiEffect::Relay { body: RelayBody::Cut { .. }, .. } => Point::ApiRelayCut,
            ApiEffect::Relay { body: RelayBody::None, .. } => Point::ApiRelayNone,
            ApiEffect::Remove { .. } => Point::ApiRemove,
            ApiEffect::Respond { .. } => Point::ApiRespond,
        });
    }

    pub(crate) fn cover_data_input(&mut self, input: &DataInput) {
        self.hit(match input {
            DataInput::DeadlineReached => Point::DataDeadline,
            DataInput::Bus(BusEvent::Up) => Point::DataBusUp,
            DataInput::Bus(BusEvent::Down) => Point::DataBusDown,
            DataInput::Bus(
                BusEvent::Query(_) | BusEvent::Heartbeat(_) | BusEvent::Answer { .. } | BusEvent::QuerySent(_),
            ) => Point::DataQuery,
            DataInput::Request { operation, .. } => match **operation {
                DataOperation::Put { .. } => Point::DataPut,
                DataOperation::Get { .. } => Point::DataGet,
                DataOperation::Delete { .. } => Point::DataDelete,
                DataOperation::Held { .. } => Point::DataAskedHeld,
                DataOperation::Inventory(_) | DataOperation::FullInventory(_) => Point::DataAskedInventory,
                DataOperation::Drain(_) => Point::DataAskedToDrain,
                DataOperation::Scrub(_) => Point::DataAskedToScrub,
            },
            DataInput::Checked { .. } => Point::DataChecked,
            // Simulated disks have no segments.
            DataInput::DeadBytesCounted { .. } => return,
            DataInput::LabelsFailed { .. } => Point::DataLabelsFailed,
            DataInput::Listed { outcome: Ok(_), .. } | DataInput::Described { outcome: Ok(_), .. } => Point::DataListed,
            DataInput::Listed { outcome: Err(_), .. } | DataInput::Described { outcome: Err(_), .. } => {
                Point::DataListFailed
            }
            DataInput::DrainingKept { .. } => Point::DataDrainingKept,
            DataInput::Counted { .. } => Point::DataCounted,
            DataInput::FilesFound { .. } => Point::DataFilesFound,
            DataInput::PartRead { outcome: Ok(Some(_)), .. } => Point::DataPartSound,
            DataInput::PartRead { outcome: Ok(None), .. } => Point::DataPartGone,
            DataInput::PartRead { outcome: Err(_), .. } => Point::DataPartUnsound,
            DataInput::RequestGone { .. } => Point::DataRequestGone,
            DataInput::LookedUp { outcome: Ok(Some(_)), .. } => Point::DataLookedUpHeld,
            DataInput::LookedUp { outcome: Ok(None), .. } => Point::DataLookedUpNotHeld,
            DataInput::LookedUp { outcome: Err(_), .. } => Point::DataLookUpFailed,
            DataInput::Received { outcome: Ok(_), .. } => Point::DataReceived,
            DataInput::Received { outcome: Err(ReceiveFailure::Body(_)), .. } => Point::DataReceiveFailedBody,
            DataInput::Received { outcome: Err(ReceiveFailure::Disk(_)), .. } => Point::DataReceiveFailedDisk,
            DataInput::Committed { outcome: Ok(()), .. } => Point::DataCommitted,
            DataInput::Committed { outcome: Err(_), .. } => Point::DataCommitFailed,
            DataInput::Opened { outcome: Ok(Some(_)), .. } => Point::DataOpened,
            DataInput::Opened { outcome: Ok(None), .. } => Point::DataOpenedNothing,
            DataInput::Opened { outcome: Err(_), .. } => Point::DataOpenFailed,
            DataInput::Sent { outcome: Ok(()), .. } => Point::DataSent,
            DataInput::Sent { outcome: Err(SendFailure::Client), .. } => Point::DataSendFailedClient,
            DataInput::Sent { outcome: Err(SendFailure::Disk(_)), .. } => Point::DataSendFailedDisk,
            DataInput::Removed { outcome: Ok(true), .. } => Point::DataRemoved,
            DataInput::Removed { outcome: Ok(false), .. } => Point::DataRemovedNothing,
            DataInput::Removed { outcome: Err(_), .. } => Point::DataRemoveFailed,
            DataInput::SpaceMeasured { outcome: Ok(_), .. } => Point::DataMeasured,
            DataInput::SpaceMeasured { outcome: Err(_), .. } => Point::DataMeasureFailed,
        });
    }

    pub(crate) fn cover_data_effect(&mut self, effect: &DataEffect) {
        self.hit(match effect {
            DataEffect::Bus(BusCommand::Answer { message, .. }) => {
                let says_no = message.headers.get("lode-held").is_some_and(|held| held == "no");
                if says_no { Point::DataAnswerNotHeld } else { Point::DataAnswerHeld }
            }
            DataEffect::Bus(BusCommand::Heartbeat(_) | BusCommand::Query { .. } | BusCommand::CloseRoute(_)) => {
                Point::DataHeartbeat
            }
            DataEffect::LookUp { .. } => Point::DataLookUp,
            DataEffect::Receive { .. } => Point::DataReceive,
            DataEffect::Commit { .. } => Point::DataCommit,
            DataEffect::Discard { .. } => Point::DataDiscard,
            DataEffect::Open { .. } => Point::DataOpen,
            DataEffect::Send { .. } => Point::DataSend,
            DataEffect::Remove { .. } => Point::DataRemove,
            DataEffect::Check { .. } => Point::DataCheck,
            DataEffect::Label { .. } => Point::DataLabel,
            DataEffect::List { .. } | DataEffect::Describe { .. } => Point::DataList,
            DataEffect::KeepDraining { .. } => Point::DataKeepDraining,
            DataEffect::Count { .. } => Point::DataCount,
            DataEffect::FindFiles { .. } => Point::DataFindFiles,
            DataEffect::ReadPart { .. } => Point::DataReadPart,
            DataEffect::KeepScrub { .. } => Point::DataKeepScrub,
            // This follows each finding of damage, and those have their own points.
            DataEffect::KeepDamage { .. } => return,
            DataEffect::MeasureSpace { .. } => Point::DataMeasure,
            DataEffect::Respond { .. } => Point::DataRespond,
        });
    }

    pub(crate) fn cover_outcome(&mut self, outcome: &Outcome) {
        self.hit(match outcome {
            Outcome::Pending | Outcome::Unknown => Point::OutcomeUnknown,
            Outcome::HungUp => Point::OutcomeHungUp,
            Outcome::Stored => Point::OutcomeStored,
            Outcome::Removed => Point::OutcomeRemoved,
            Outcome::Body(_) => Point::OutcomeBody,
            Outcome::Described { .. } => Point::OutcomeDescribed,
            Outcome::CutBody => Point::OutcomeCutBody,
            Outcome::Missing => Point::OutcomeMissing,
            Outcome::Unsatisfiable { .. } => Point::OutcomeUnsatisfiable,
            Outcome::Located { .. } => Point::OutcomeLocated,
            Outcome::Versions(_) => Point::OutcomeVersions,
            Outcome::Listed { .. } => Point::OutcomeListed,
            Outcome::Refused { code, .. } => match *code {
                "busy" => Point::OutcomeBusy,
                "no_data_server" => Point::OutcomeNoDataServer,
                "unanswered" => Point::OutcomeUnanswered,
                "not_stored" => Point::OutcomeNotStored,
                "no_space" => Point::OutcomeNoSpace,
                "not_removed" => Point::OutcomeNotRemoved,
                "cannot_delete" => Point::OutcomeCannotDelete,
                "broken_body" | "length_mismatch" => Point::OutcomeBrokenBody,
                "digest_mismatch" => Point::OutcomeDigestMismatch,
                "disk_failed" => Point::OutcomeDiskFailed,
                "corrupt" => Point::OutcomeCorrupt,
                "precondition_failed" => Point::OutcomePreconditionFailed,
                "catalog_unavailable" => Point::OutcomeCatalogUnavailable,
                "outcome_unknown" => Point::OutcomeOutcomeUnknown,
                "no_copy" => Point::OutcomeNoCopy,
                _ => return,
            },
        });
    }
}

fn upkeep_input(input: &UpkeepInput) -> Point {
    match input {
        UpkeepInput::Held { outcome: Ok(_), .. } => Point::UpkeepHeld,
        UpkeepInput::Held { outcome: Err(_), .. } => Point::UpkeepHeldFailed,
        UpkeepInput::Listed { outcome: Ok(_), .. } => Point::UpkeepListed,
        UpkeepInput::Listed { outcome: Err(_), .. } => Point::UpkeepListFailed,
        UpkeepInput::Copied { outcome, .. } => copied(outcome),
        UpkeepInput::Recoded { outcome, .. } if **outcome == RecodeOutcome::Done => Point::Recoded,
        UpkeepInput::Recoded { outcome, .. } if matches!(**outcome, RecodeOutcome::TargetFailed(..)) => {
            Point::RecodeTargetFailed
        }
        UpkeepInput::Recoded { .. } => Point::RecodeSourceFailed,
        UpkeepInput::CopiedMany { .. } => Point::UpkeepCopiesMany,
        UpkeepInput::RemovedMany { .. } => Point::UpkeepRemovesMany,
        UpkeepInput::Transferred { .. } => Point::UpkeepTransferred,
        UpkeepInput::ListedVersions { outcome: Ok(_), .. } => Point::UpkeepListed,
        UpkeepInput::ListedVersions { outcome: Err(_), .. } => Point::UpkeepListFailed,
        UpkeepInput::Commits { outcome: Ok(_), .. } => Point::UpkeepHeld,
        UpkeepInput::Commits { outcome: Err(_), .. } => Point::UpkeepHeldFailed,
        // No bucket has lifecycle rules here.
        UpkeepInput::Answered { .. } | UpkeepInput::UploadRead { .. } => Point::UpkeepListed,
        UpkeepInput::Verified { outcome: Ok(true), .. } => Point::UpkeepFoundSound,
        // It is very rare that the last remaining copy is the rotten one, so the swarm is not required to reach it. A
        // test in `lode-core` covers this case.
        UpkeepInput::Verified { outcome: Ok(false) | Err(_), .. } => Point::UpkeepNotFoundSound,
    }
}

const fn copied(outcome: &CopyOutcome) -> Point {
    match outcome {
        CopyOutcome::Copied => Point::UpkeepCopied,
        CopyOutcome::SourceMissing => Point::UpkeepSourceMissing,
        CopyOutcome::SourceFailed(_) => Point::UpkeepSourceFailed,
        CopyOutcome::TargetFailed(_) => Point::UpkeepTargetFailed,
    }
}

fn recodes(from: &[Holder], to: &[Holder]) -> Point {
    let code = |holders: &[Holder]| holders.first()?.shard.map(Shard::code);
    match (code(from), code(to)) {
        _ if to.is_empty() => Point::RecodesToVerify,
        (_, None) => Point::RecodesToCopies,
        (None, Some(_)) => Point::RecodesToShards,
        (old, new) if old == new => Point::RecodesLostShards,
        (Some(_), Some(_)) => Point::RecodesToAnotherCode,
    }
}

fn upkeep_effect(effect: &UpkeepEffect) -> Point {
    match effect {
        UpkeepEffect::AskHeld { .. } | UpkeepEffect::ExchangeCommits { .. } => Point::UpkeepAsksHeld,
        UpkeepEffect::ListBlobs { .. }
        | UpkeepEffect::ListVersions { .. }
        | UpkeepEffect::Request { .. }
        | UpkeepEffect::ReadUpload { .. } => Point::UpkeepLists,
        UpkeepEffect::Copy { .. } => Point::UpkeepCopies,
        UpkeepEffect::CopyMany { .. } => Point::UpkeepCopiesMany,
        UpkeepEffect::RemoveMany { .. } => Point::UpkeepRemovesMany,
        UpkeepEffect::Recode { from, to, .. } => recodes(from, to),
        UpkeepEffect::Verify { .. } => Point::UpkeepVerifies,
    }
}

const fn version_operation(operation: &VersionOperation) -> Point {
    match operation {
        VersionOperation::Put(_) => Point::VersionPut,
        VersionOperation::Get { .. } | VersionOperation::GetManifest { .. } => Point::VersionGet,
        VersionOperation::GetFound { .. } => Point::S3PieceLookedUp,
        VersionOperation::Delete { .. } | VersionOperation::MarkDeleted { .. } => Point::VersionDelete,
        VersionOperation::Remove { .. } | VersionOperation::RemoveGoverned { .. } => Point::VersionRemove,
        VersionOperation::AskCatalog(_) | VersionOperation::Locate { .. } | VersionOperation::SetBucket { .. } => {
            Point::VersionAsk
        }
    }
}

fn version_input(input: &VersionInput) -> Point {
    match input {
        // This input has no coverage point of its own, because simulated bodies contain nothing to describe.
        VersionInput::Described { .. } => Point::VersionPut,
        VersionInput::Reconnected { .. } => Point::FaultCatalogReconnected,
        VersionInput::Relayed { outcome: Ok(()), .. } => Point::VersionRelayed,
        VersionInput::Relayed { outcome: Err(broken), .. } => match broken.failure {
            RelayFailure::Client => Point::VersionRelayFailedClient,
            RelayFailure::Server(_) => Point::VersionRelayFailedServer,
        },
        VersionInput::ReadAhead { whole_bytes: Some(_), .. } => Point::ReadAheadEnded,
        VersionInput::ReadAhead { whole_bytes: None, .. } => Point::ReadAheadGoesOn,
        VersionInput::RelayedShards { outcome: Ok(()), .. } => Point::ShardsRelayed,
        VersionInput::RelayedShards { failed: None, .. } => Point::ShardsRelayFailedClient,
        VersionInput::RelayedShards { failed: Some(_), .. } => Point::ShardsRelayFailedServer,
        VersionInput::Catalogued { outcome, .. } => catalog_outcome(outcome),
    }
}

/// Only the answers to requests that simulated servers send have a coverage point of their own.
fn catalog_outcome(outcome: &Result<CatalogAnswer, CatalogFailure>) -> Point {
    match outcome {
        Err(CatalogFailure::Unavailable { .. } | CatalogFailure::Full { .. }) => Point::CatalogUnavailable,
        Err(CatalogFailure::Unknown { .. }) => Point::CatalogUnknown,
        Ok(CatalogAnswer::Written(_)) => Point::CatalogWritten,
        Ok(CatalogAnswer::PreconditionFailed) => Point::CatalogPreconditionFailed,
        Ok(CatalogAnswer::NothingToDelete) => Point::CatalogNothingToDelete,
        Ok(CatalogAnswer::Removed(Some(_))) => Point::CatalogRemoved,
        Ok(CatalogAnswer::Removed(None)) => Point::CatalogRemovedNothing,
        Ok(CatalogAnswer::Found(Some(_))) => Point::CatalogFound,
        Ok(CatalogAnswer::Found(None)) => Point::CatalogFoundNone,
        Ok(CatalogAnswer::Versions(_)) => Point::CatalogVersions,
        Ok(CatalogAnswer::Listed(_) | CatalogAnswer::ListedTagged(_)) => Point::CatalogListed,
        Ok(CatalogAnswer::Settled(fates)) => match fates.first() {
            Some((_, BlobOutcome::Kept(_) | BlobOutcome::Gone(_))) => Point::CatalogSettledKept,
            Some((_, BlobOutcome::Condemned)) | None => Point::CatalogSettledCondemned,
            Some((_, BlobOutcome::Forgotten)) => Point::CatalogSettledForgotten,
        },
        Ok(CatalogAnswer::Blobs(_)) => Point::CatalogBlobs,
        Ok(CatalogAnswer::Garbage(_)) => Point::CatalogGarbage,
        Ok(CatalogAnswer::Claimed(Some(_))) => Point::CatalogClaimed,
        Ok(CatalogAnswer::Claimed(None)) => Point::CatalogNotClaimed,
        Ok(CatalogAnswer::Uploaders(_)) => Point::CatalogRegistered,
        Ok(CatalogAnswer::Forgotten(_)) => Point::CatalogForgotten,
        Ok(CatalogAnswer::Retired(true)) => Point::CatalogRetired,
        Ok(CatalogAnswer::Retired(false)) => Point::CatalogNotRetired,
        Ok(_) => Point::CatalogDone,
    }
}

const fn version_effect(effect: &VersionEffect) -> Point {
    match effect {
        VersionEffect::AskCatalog { what: CatalogRequest::NoteHolders { .. }, .. } => Point::VersionNotesHolders,
        VersionEffect::AskCatalog { what: CatalogRequest::Settle { held_on: None, .. }, .. } => Point::VersionSettles,
        VersionEffect::AskCatalog { what: CatalogRequest::Settle { held_on: Some(_), .. }, .. } => Point::UpkeepSettles,
        VersionEffect::AskCatalog { what: CatalogRequest::ClaimRepair { .. }, .. } => Point::UpkeepClaims,
        VersionEffect::AskCatalog { what: CatalogRequest::Retire { .. }, .. } => Point::UpkeepRetires,
        VersionEffect::AskCatalog { what: CatalogRequest::NoteRemoved { .. }, .. } => Point::UpkeepNotesRemoved,
        VersionEffect::AskCatalog { .. } => Point::VersionAsksCatalog,
        VersionEffect::UploadCopies { .. } => Point::VersionUploadsCopies,
        VersionEffect::StoreMarker { .. } => Point::VersionStoresTombstone,
        VersionEffect::Fetch { .. } => Point::VersionFetches,
        VersionEffect::Relay { head: Some(_), .. } => Point::VersionRelays,
        VersionEffect::Relay { head: None, .. } => Point::VersionRelaysTheRest,
        VersionEffect::ReadAhead { .. } => Point::ReadsAhead,
        VersionEffect::UploadShards { .. } => Point::ShardsUploaded,
        VersionEffect::FetchShard { .. } => Point::ShardFetched,
        VersionEffect::RelayShards { head: Some(_), .. } => Point::ShardsRelay,
        VersionEffect::RelayShards { head: None, .. } => Point::ShardsRelayTheRest,
        VersionEffect::BreakOff { .. } => Point::VersionBreaksOff,
    }
}
