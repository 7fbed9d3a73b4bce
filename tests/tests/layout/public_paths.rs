//! Every public path of commit `9f26487e`. Programs may use them, so this file must compile as it is in each later release.
#![allow(unused_imports, deprecated, reason = "the test is that the imports resolve")]

use lode_core::address::{
    AddressError as _, DiskId as _, DiskIdError as _, MAX_ADDRESS_BYTES as _, ServerAddress as _,
};
use lode_core::api_server::losses::{Found as _, Search as _};
use lode_core::api_server::messages::upkeep::{
    CopyOutcome as _, RecodeOutcome as _, UpkeepEffect as _, UpkeepInput as _,
};
use lode_core::api_server::messages::versions::{
    BrokenRelay as _, NewVersion as _, ObjectInPieces as _, VersionEffect as _, VersionHead as _, VersionInput as _,
    VersionOperation as _, VersionResponse as _,
};
use lode_core::api_server::messages::{
    ApiEffect as _, ApiInput as _, ApiOperation as _, ApiResponse as _, RelayBody as _, RelayFailure as _,
    UploadTerms as _,
};
use lode_core::api_server::upkeep::absence::Absences as _;
use lode_core::api_server::upkeep::need::{BlobCopies as _, Need as _, Place as _, Situation as _};
use lode_core::api_server::upkeep::pace::Pace as _;
use lode_core::api_server::upkeep::report::{
    Amount as _, Audited as _, Backlog as _, CodingReport as _, CodingTally as _, Conversion as _, ForeignCopies as _,
    LifecyclePass as _, Rebalancing as _, RebalancingState as _, SetAside as _, Tally as _, UpkeepCounters as _,
    UpkeepReport as _,
};
use lode_core::api_server::{
    ApiCounters as _, ApiServer as _, ShardShortfall as _, Shortfall as _, Strangers as _, Survival as _,
    Unhealthy as _,
};
use lode_core::bus::{BusCommand as _, BusEvent as _, BusMessage as _, Headers as _, ReplyRoute as _, ReplyTo as _};
use lode_core::catalog::changes::{
    Batch as _, BucketField as _, Change as _, ChangePage as _, ChangeRequest as _, Entry as _, Fact as _,
    KEPT_FOR as _, LoggedKey as _, ParseChangeError as _, Subject as _, VersionField as _, Watched as _, path as _,
};
use lode_core::catalog::clearing::{
    Budget as _, Queue as _, Standing as _, Step as _, Tables as _, clear as _, clear_at_once as _,
};
use lode_core::catalog::listing::{
    ListQuery as _, Listed as _, Listing as _, MAX_PAGE as _, Page as _, Scan as _, TaggedPage as _, TaggedRow as _,
};
use lode_core::catalog::lock::{
    BucketLock as _, BucketNote as _, DefaultRetention as _, Lock as _, LockChange as _, LockEnd as _, LockMode as _,
    LockPeriod as _, LockRequest as _, LockRetention as _, ParseLockError as _, apply_notes as _, buckets_in as _,
    day as _, is_in as _, is_lost_with as _, is_property as _, keeps_versions as _, kept_until as _, note_of as _,
    note_path as _, noted as _, noted_until as _, notes_about as _, notes_in as _, of_version as _, with_default as _,
};
use lode_core::catalog::model::Catalog as _;
use lode_core::catalog::pieces::{
    MAX_PIECE_UPLOADS as _, NeededUpload as _, OfUpload as _, Pieces as _, PiecesError as _, is_upload_id as _,
    of_manifest as _, parts_prefix as _, retention_of as _, upload_path as _,
};
use lode_core::catalog::query::{
    Answer as _, Query as _, access_keys as _, blobs as _, bucket_records as _, bucket_settings as _,
    bucket_sizes as _, buckets as _, garbage as _, reading as _, uploads as _, version as _,
};
use lode_core::catalog::rebuild::{FoundCopy as _, LATE as _, Rebuild as _, Rebuilt as _};
use lode_core::catalog::records::{
    DamagedRecord as _, Procedure as _, Write as _, access_keys as _, former_ids as _, leases as _,
    note_former_id as _, note_reading as _, reading as _, report_sick as _, take_lifecycle_turn as _,
};
use lode_core::catalog::settings_copy::{
    FoundSettings as _, Series as _, is_current as _, is_outdated_by as _, path as _,
};
use lode_core::catalog::share::{Before as _, Shared as _, decide as _, part_of as _};
use lode_core::catalog::stale::{
    COMMITS_PER_RUN as _, CatalogId as _, CatalogStanding as _, HeldVersion as _, MAX_SERVERS_AT_A_TIME as _,
    Memory as _, ParseMemoryError as _, Reading as _, remember as _,
};
use lode_core::catalog::tagging::{change as _, is_marked as _, note_of as _, note_path as _, noted as _};
use lode_core::catalog::tombstones::{cutoff as _, expire_in as _, is_due as _, may_expire as _, raised_floor as _};
use lode_core::catalog::upkeep::{
    LeaseAnswer as _, LeaseRequest as _, MoveProgress as _, PassResult as _, RepairStep as _, UpkeepAnswer as _,
    UpkeepRequest as _,
};
use lode_core::catalog::uploads::marker::target_in as _;
use lode_core::catalog::uploads::of_bucket::BucketOfUpload as _;
use lode_core::catalog::uploads::single::{
    MayBeDead as _, SINGLE as _, UNFINISHED as _, UNFINISHED_FOR as _, first_recent_note as _, is_single as _,
    note_of as _, single_upload as _,
};
use lode_core::catalog::uploads::table::{
    CompletedUpload as _, Completion as _, Progress as _, Upload as _, UploadParts as _, UploadQuery as _,
    UploadRecord as _, UploadRecordError as _, UploadRequest as _, range_of_parts as _,
};
use lode_core::catalog::uploads::waiting::{
    MayBeDead as _, UNFINISHED as _, WaitingUpload as _, first_recent_note as _, note_of as _,
};
use lode_core::catalog::uploads::{
    NeededUpload as _, OfUpload as _, parts_prefix as _, query_of_uploads as _, retention_of as _, upload_path as _,
};
use lode_core::catalog::version_listing::{
    ListedContent as _, ListedVersion as _, VersionListing as _, VersionMarker as _, VersionPage as _,
    VersionQuery as _, VersionRange as _, VersionRow as _, VersionScan as _, WhichVersion as _,
};
use lode_core::catalog::versioning::{
    BucketVersioning as _, NOTES as _, ParseVersioningError as _, VersionRules as _, Versioning as _, found_in as _,
    note_path as _,
};
use lode_core::catalog::write::{
    Before as _, NotWritten as _, decide as _, decide_by as _, decide_marker as _, is_meant_for as _,
};
use lode_core::catalog::{
    BlobId as _, Bucket as _, BucketError as _, BucketLock as _, BucketRecord as _, BucketSettings as _,
    BucketSize as _, BucketVersioning as _, CONDEMNED_FACTOR as _, CatalogAnswer as _, CatalogFailure as _,
    CatalogRequest as _, Commit as _, CompletedUpload as _, Completion as _, ContentType as _, Described as _,
    Description as _, DescriptionError as _, Fate as _, Found as _, Garbage as _, HeldBlob as _,
    KEYS_CLEARED_AT_A_TIME as _, Key as _, KeyAnswer as _, KeyError as _, KeyRequest as _, LifecycleRequest as _,
    LifecycleTurn as _, Lock as _, LockChange as _, LockRequest as _, MAX_BUCKET_BYTES as _,
    MAX_HEADER_PROPERTIES_BYTES as _, MAX_KEY_BYTES as _, MAX_METADATA_BYTES as _, MAX_PROPERTIES_BYTES as _,
    MAX_SETTING_BYTES as _, Metadata as _, MetadataError as _, NotedCopies as _, OWN_PROPERTIES_BYTES as _,
    ObjectPath as _, ParseLabelError as _, ParseVersionError as _, Properties as _, PropertiesError as _, QUOTA as _,
    Retention as _, RetentionError as _, SettingError as _, SettingName as _, SettingValue as _, SickReport as _,
    State as _, Stored as _, Upload as _, UploadParts as _, UploadQuery as _, UploadRecord as _,
    UploadRecordError as _, UploadRequest as _, Version as _, VersionLabel as _, VersionRecord as _, VersionRules as _,
    Versioning as _, Written as _,
};
use lode_core::checksum::{Checksum as _, ParseChecksumError as _};
use lode_core::cluster_key::handshake::{
    ADDRESS_HEADER as _, Challenge as _, Channel as _, HANDSHAKE_TARGET as _, NONCE_HEADER as _, PROOF_HEADER as _,
    ServerRefused as _, ServerReply as _, Visitor as _, judge_server as _, judge_server_on as _,
};
use lode_core::cluster_key::{
    ClusterGuard as _, ClusterKey as _, ClusterKeyError as _, ClusterKeys as _, KeyMode as _, Nonce as _, NotHex as _,
    Proof as _,
};
use lode_core::conditions::{
    Access as _, ConditionError as _, Conditions as _, Current as _, Evaluated as _, MAX_TAGS as _,
};
use lode_core::config::{
    ApiConfig as _, ConfigError as _, DEFAULT_ASK_DIRECTLY_AFTER as _, DEFAULT_EXPIRY as _, DEFAULT_GARBAGE_AGE as _,
    DEFAULT_HEARTBEAT_PERIOD as _, DEFAULT_LOCATE_DEADLINE as _, DEFAULT_REPAIR_AFTER as _, DEFAULT_SCRUB_EVERY as _,
    DEFAULT_SCRUB_RATE_BYTES as _, DEFAULT_SET_ASIDE as _, DataConfig as _, SHORTEST_PERIOD as _, Timing as _,
    UpkeepConfig as _,
};
use lode_core::content_range::{ContentRange as _, ParseContentRangeError as _};
use lode_core::copies::{
    Copies as _, CopiesError as _, CopyRead as _, Durable as _, MAX_COPIES as _, NextRead as _, NextWrite as _,
    QuorumWrite as _,
};
use lode_core::data_server::damaged::Damaged as _;
use lode_core::data_server::holdings::{Holdings as _, Query as _};
use lode_core::data_server::messages::{
    BlobInfo as _, Checked as _, Counts as _, DataEffect as _, DataInput as _, DataOperation as _, DataResponse as _,
    DescribedPage as _, DiskFailure as _, DrainCommand as _, DrainReport as _, ReceiveFailure as _, ReceivedBody as _,
    SCRUB_FOLDERS as _, ScrubCommand as _, ScrubPart as _, ScrubPlace as _, ScrubRecord as _, ScrubReport as _,
    SendFailure as _,
};
use lode_core::data_server::receiving::{Committing as _, Receiving as _, Stored as _, refusal_of as _};
use lode_core::data_server::scrub::{
    Damage as _, SCRUB_FOLDERS as _, SCRUB_PACKED as _, SCRUB_PAGE as _, ScrubPart as _, ScrubPlace as _,
    ScrubRecord as _, ScrubReport as _, Scrubber as _,
};
use lode_core::data_server::unreadable::{Trial as _, Unreadable as _};
use lode_core::data_server::{DataCounters as _, DataServer as _};
use lode_core::digest::{
    ComputedDigests as _, Digest as _, DigestError as _, DigestMismatch as _, RequestedDigests as _,
};
use lode_core::disk_set::{
    CatalogFile as _, CatalogHome as _, CatalogStep as _, Content as _, Devices as _, DiskSet as _, Folder as _,
    Objection as _, OwnCatalog as _, Place as _, Plan as _, Role as _, StoreId as _, follow_move as _,
};
use lode_core::erasure::{
    CELL_BYTES as _, CODED_FROM_BYTES as _, Cell as _, Change as _, ChangeRefusal as _, Code as _, CodeError as _,
    Holder as _, HolderError as _, Layout as _, MAX_SHARDS as _, Redundancy as _, RedundancyError as _, Settings as _,
    Shard as _, ShardNote as _, is_readable as _,
};
use lode_core::etag::{ETag as _, ParseETagError as _};
use lode_core::fair_share::{
    Admission as _, Client as _, ConnectionShares as _, MemoryShares as _, RequestShares as _, Ticket as _,
};
use lode_core::health::{Ailment as _, DOUBT_LASTS as _, Health as _, Pace as _, Symptom as _, Trust as _, Work as _};
use lode_core::heartbeat::polling::Polling as _;
use lode_core::heartbeat::{HEARTBEAT_TARGET as _, HeartbeatSender as _};
use lode_core::id::{Incarnation as _, OperationId as _, OperationIds as _, ParseIdError as _, RequestId as _};
use lode_core::inventory::bundle::{
    Bundled as _, ENDPOINT_HEADER as _, MAX_BLOB_BYTES as _, MAX_BUNDLE_BYTES as _, PULL_TARGET as _, READ_TARGET as _,
    REMOVE_TARGET as _, SOURCE_HEADER as _, TOO_LARGE as _, WRITE_TARGET as _, outcome_from_line as _,
    outcome_to_line as _, parse as _,
};
use lode_core::inventory::text::{
    InventoryTextError as _, committed_from_text as _, committed_to_text as _, held_from_text as _, held_to_text as _,
};
use lode_core::inventory::{
    CommittedBlob as _, FullEntry as _, FullPage as _, HELD_TARGET as _, InventoryEntry as _, InventoryPage as _,
    MAX_BLOBS_AT_A_TIME as _, Notes as _, NotesError as _, ParseFullEntryError as _,
};
use lode_core::locate::{Collect as _, Holder as _, Locate as _, LocateOutcome as _, Probe as _, Respondent as _};
use lode_core::machine::{Effects as _, Machine as _};
use lode_core::membership::former::Recollection as _;
use lode_core::membership::{BusState as _, Heard as _, Member as _, Membership as _, Trust as _, TurnedAway as _};
use lode_core::name::{MAX_NAME_BYTES as _, NameError as _, ObjectName as _};
use lode_core::network::{Network as _, NetworkError as _};
use lode_core::placement::hardware::{
    Hardware as _, HardwareName as _, MAX_NAME_BYTES as _, ParseHardwareNameError as _,
};
use lode_core::placement::lots::Lots as _;
use lode_core::placement::sampler::Sampler as _;
use lode_core::placement::spread::{MAX_ZONE_BYTES as _, ParseZoneError as _, Spot as _, Zone as _, next as _};
use lode_core::placement::{Candidate as _, Weight as _, best as _, rank as _};
use lode_core::proxy::{Forwarded as _, TrustedProxies as _, UNKNOWN_TLS_VERSION as _};
use lode_core::range::{ByteRange as _, Resolved as _};
use lode_core::recovery::{
    BoxFuture as _, Choices as _, Driver as _, Event as _, Options as _, Pass as _, Recovery as _, RecoveryError as _,
    SettingsSource as _, Survey as _, UNFINISHED as _,
};
use lode_core::refusal::{RETRY_AFTER as _, Refusal as _};
use lode_core::resource::Resource as _;
use lode_core::resource::access::{
    AccessResource as _, AccessResourceError as _, BasicLogin as _, KEY_REQUIRED as _, Need as _, SANDBOX as _,
    is_of_another_page as _, refuses_other_pages as _,
};
use lode_core::resource::console::{
    CONTENT_POLICY as _, LinkError as _, LinkRequest as _, PAGE_POLICY as _, QUIET_HEADER as _, S3Url as _,
    S3UrlError as _, SESSION_HEADER as _, Session as _, SessionError as _, ended_cookie as _, is_safe_to_open as _,
    s3_target as _,
};
use lode_core::resource::data::{DataResource as _, DataResourceError as _, InventoryQuery as _};
use lode_core::resource::failed_logins::FailedLogins as _;
use lode_core::resource::keys::{KeyChange as _, KeyResource as _, KeyResourceError as _, escaped_secret as _};
use lode_core::resource::maintenance::{Maintenance as _, MaintenanceResource as _, REBALANCING_PAUSE_TARGET as _};
use lode_core::resource::operation::{Operation as _, logged_parameters as _};
use lode_core::resource::parameters::not_of_the_object as _;
use lode_core::resource::redundancy::{
    ChangeTargetError as _, INHERIT as _, PATH as _, parse_change as _, parse_setting as _, target_of as _,
};
use lode_core::resource::routes::{
    Handler as _, Offer as _, ROUTES as _, Right as _, Route as _, Routed as _, openapi as _,
};
use lode_core::resource::s3_call::{s3_call as _, with_s3_head as _};
use lode_core::resource::s3_passage::{
    LOCATE as _, MARK as _, PREFIX as _, is_signed as _, s3_target as _, wanted_holders as _,
    wants_holders_of_parts as _,
};
use lode_core::resource::versions::{VersionResource as _, VersionResourceError as _, VersionsPage as _};
use lode_core::s3::access::{
    Access as _, AccessError as _, AccessKey as _, AccessKeyError as _, BucketGuard as _, BucketPolicy as _,
    Decision as _, HiddenDetails as _, KeyId as _, KnownKeys as _, MAX_KEY_NAME_CHARACTERS as _, MAX_POLICY_BYTES as _,
    Need as _, RequestContext as _, Right as _, Rights as _, SignaturePlace as _, Signer as _, is_public as _,
    refusal as _, settings_for_public as _,
};
use lode_core::s3::acl::{Acl as _, AclError as _, CannedAcl as _, Ownership as _, User as _, unknown_user as _};
use lode_core::s3::answer::{
    Attributes as _, Deletion as _, ListedBucket as _, ListedObject as _, ListedPart as _, ListedUpload as _,
    ListedVersion as _, NextVersions as _, ObjectPartsPage as _, Page as _, copied as _, deleted as _, location as _,
    parts as _, parts_with_checksum as _, policy_status as _, upload_completed as _, upload_created as _,
    versioning as _,
};
use lode_core::s3::body::{
    CompleteUpload as _, CompletedPart as _, CreateBucket as _, DeleteObjects as _, IfMatch as _,
    MAX_DELETED_KEYS as _, MAX_XML_BYTES as _, ObjectToDelete as _, Versioning as _,
};
use lode_core::s3::body_check::{BodyCheck as _, BodySums as _};
use lode_core::s3::call::{
    BucketCall as _, BucketSetting as _, CopySource as _, ListBuckets as _, ListObjects as _, ListStart as _,
    ListUploads as _, ListVersions as _, ObjectCall as _, ObjectSetting as _, Overrides as _, Owner as _,
    PartNumber as _, S3Call as _, SettingAction as _, UploadId as _, VersionId as _, refuse_other_apis as _,
};
use lode_core::s3::checksum::{
    ChecksumAlgorithm as _, ChecksumHasher as _, ObjectChecksum as _, RequestedChecksum as _, S3Checksum as _,
};
use lode_core::s3::chunked::ChunkedBody as _;
use lode_core::s3::completion::{
    Attempts as _, MAX_ATTEMPTS as _, Turn as _, checksum_of_parts as _, fits_parts as _, is_made_by as _,
    unchanged as _,
};
use lode_core::s3::conditions::{
    DeleteConditions as _, conditions as _, need_an_object as _, source_conditions as _, source_refusal as _,
};
use lode_core::s3::cors::{
    CorsOrigin as _, CorsOriginError as _, CorsOrigins as _, CorsRules as _, CrossOrigin as _, MAX_CORS_RULES as _,
    VARY as _,
};
use lode_core::s3::encryption::kept::{
    encryption_of_upload as _, of_tags as _, tags as _, with_encryption as _, with_encryption_of_upload as _,
};
use lode_core::s3::encryption::segments::{
    MAX_SINGLE_BYTES as _, SEGMENT_BYTES as _, Segment as _, Segments as _, TAG_BYTES as _, content_bytes as _,
    stored_bytes as _,
};
use lode_core::s3::encryption::{
    BlobKey as _, CustomerKey as _, Encryption as _, Keeper as _, NewKey as _, ObjectKey as _, OperatorKeys as _,
    OperatorKeysError as _, Requested as _, Salt as _, UnknownEncryption as _, check_unencrypted as _,
    check_unencrypted_upload as _, permit_client_keys as _,
};
use lode_core::s3::error::{ErrorCode as _, ErrorSubject as _, S3Error as _};
use lode_core::s3::etag::{ParseS3ETagError as _, S3ETag as _};
use lode_core::s3::form::{
    Form as _, FormFile as _, FormReader as _, MAX_FIELDS_BYTES as _, Policy as _, Success as _, created as _,
    redirected as _,
};
use lode_core::s3::header_text::to_send as _;
use lode_core::s3::health::HealthCheck as _;
use lode_core::s3::kept::{
    ACL as _, Directives as _, STORAGE_CLASS as _, TAGGING as _, UploadChecksum as _, acl as _, checksum as _,
    etag as _, of_body as _, of_pieces as _, of_upload as _, storage_class as _, tags as _, upload as _,
    upload_base as _, upload_checksum as _, with_upload_base as _, with_upload_checksum as _,
};
use lode_core::s3::lifecycle::{
    Calendar as _, Content as _, Expiry as _, Lifecycle as _, MAX_ID_CHARACTERS as _, MAX_RULES as _,
    TRANSITION_MINIMUM as _, check_transition_minimum as _,
};
use lode_core::s3::lock::{asks_to_bypass as _, no_locks as _};
use lode_core::s3::manifest::{
    EncryptedRange as _, MAX_MANIFEST_BYTES as _, MAX_PIECES as _, Manifest as _, ManifestError as _, Part as _,
    PartContent as _, PartName as _, Piece as _, ReferredUpload as _, StoredRange as _, UploadedPart as _,
    parts_to_store as _,
};
use lode_core::s3::members::{
    EXTENSIONS as _, MISSING as _, Members as _, Missing as _, OPERATIONS as _, Operations as _, Treatment as _,
    Values as _,
};
use lode_core::s3::request::RequestHead as _;
use lode_core::s3::service::{
    Action as _, BoxFuture as _, Denial as _, EncryptedSource as _, Entrance as _, Event as _, Exchange as _,
    Head as _, HeadOf as _, Host as _, Login as _, NextSource as _, Note as _, Permit as _, Proof as _,
    ReceivedBody as _, Reply as _, Request as _, RequestBody as _, Response as _, Sealing as _, Service as _,
    Settings as _, Source as _, SourceQueue as _, State as _, Stored as _, Tags as _, describe_body as _,
    is_reserved as _,
};
use lode_core::s3::signature::{
    CHANGED_PART as _, ChunkSigner as _, Chunks as _, Claim as _, FormClaim as _, MAX_EXPIRY as _, MAX_SKEW as _,
    Payload as _, Scope as _, SecretKey as _, Signer as _, SigningKey as _, seems_proxied as _,
};
use lode_core::s3::tags::{MAX_BUCKET_TAGS as _, MAX_OBJECT_TAGS as _, Tags as _};
use lode_core::s3::unused_bucket::{CREATED as _, is_unused as _};
use lode_core::s3::upload::{
    DEFAULT_CONTENT_TYPE as _, DEFAULT_STORAGE_CLASS as _, UploadHeaders as _, content_md5 as _, replaces as _,
    storage_class_named as _,
};
use lode_core::s3::upload_listing::{OpenUpload as _, UploadListing as _};
use lode_core::segments::{
    BlobSet as _, Change as _, FileError as _, FileName as _, Files as _, Index as _, Labeled as _, Limits as _,
    Log as _, MAX_PAYLOAD_BYTES as _, NewBlob as _, Place as _, SegmentId as _, SharedIndex as _, Stored as _,
};
use lode_core::select::{Content as _, ObjectHead as _, Selection as _};
use lode_core::space::{Capacity as _, Space as _};
use lode_core::time::{Instant as _, WallTime as _};
use lode_core::transfer::lag::Lag as _;
use lode_core::transfer::pace::{Pace as _, Progress as _, Start as _, Step as _};
use lode_core::transfer::{
    BodyFault as _, DirectAnswer as _, FetchOutcome as _, RemoveOutcome as _, TransferFailure as _, UploadOutcome as _,
};
use lode_core::wire::seal::Sealed as _;
use lode_core::wire::{
    Answerer as _, DiskTrouble as _, Echo as _, FolderName as _, Heartbeat as _, HeartbeatDetails as _, Held as _,
    Hello as _, LocateAnswer as _, LocateQuery as _, MAX_TEXT_BYTES as _, ReceivedQuery as _, SoftwareVersion as _,
    TextError as _, Whereabouts as _, WireError as _, decode_text as _, encode_text as _,
};
use lode_sim::assertion::{Assertion as _, CHECKER as _, alike as _, caught as _, guarded as _};
use lode_sim::chance::{Chance as _, Purpose as _, stream as _};
use lode_sim::check::acknowledged_is_held::check as _;
use lode_sim::check::answers_fit::check as _;
use lode_sim::check::calm_end::check as _;
use lode_sim::check::calm_versions::check as _;
use lode_sim::check::coherent_history::check as _;
use lode_sim::check::copies_are_kept::check as _;
use lode_sim::check::facts::Facts as _;
use lode_sim::check::held_was_put::check as _;
use lode_sim::check::honest_refusals::check as _;
use lode_sim::check::honest_writes::check as _;
use lode_sim::check::kept_until_the_end::check as _;
use lode_sim::check::linearizable::check as _;
use lode_sim::check::linearize::{Entry as _, MAX_ENTRIES as _, Model as _, Search as _, linearize as _};
use lode_sim::check::listing_pages::check as _;
use lode_sim::check::located_holders::check as _;
use lode_sim::check::membership_converges::check as _;
use lode_sim::check::no_false_missing::check as _;
use lode_sim::check::no_holder_forgotten::check as _;
use lode_sim::check::nothing_lost::check as _;
use lode_sim::check::refused_bodies::check as _;
use lode_sim::check::removed_is_gone::check as _;
use lode_sim::check::s3_bodies::check as _;
use lode_sim::check::s3_writes::check as _;
use lode_sim::check::seen_was_held::check as _;
use lode_sim::check::verdict::Verdict as _;
use lode_sim::check::version_order::check as _;
use lode_sim::check::whole_bodies::check as _;
use lode_sim::check::{ALL as _, SET_BACK as _, VERSIONED as _, history as _, verdicts as _};
use lode_sim::coverage::{Coverage as _, Point as _};
use lode_sim::draw::{
    ByteStream as _, ByteStreams as _, LASTING_SEEDS as _, LATEST_CALM_US as _, MOST_FAULTS as _, MOST_OPERATIONS as _,
    SeedStream as _, SeedStreams as _, Source as _, Streams as _, from_bytes as _, from_seed as _, without_codes as _,
};
use lode_sim::history::s3::{
    Extent as _, S3Answer as _, S3Asked as _, S3Call as _, S3History as _, S3Version as _, append as _, cut as _,
};
use lode_sim::history::{
    Asked as _, Belief as _, Body as _, Call as _, Catalogued as _, Committed as _, ContentId as _, Gone as _,
    History as _, Holding as _, HoldingEnd as _, KnownStale as _, NameId as _, Outcome as _, Required as _,
    Retired as _, Violation as _,
};
use lode_sim::node::{Node as _, ParseNodeError as _};
use lode_sim::picture::html as _;
use lode_sim::plan::kind::{
    ALWAYS as _, Kind as _, Lane as _, Measure as _, Place as _, Subject as _, is_api as _, is_data as _,
};
use lode_sim::plan::validate::{
    FaultError as _, OperationError as _, PlanError as _, api_config as _, data_config as _, validate as _,
};
use lode_sim::plan::{
    Ability as _, Action as _, BodyFlaw as _, BucketChange as _, COPIED_BYTES as _, CatalogSetup as _, Cluster as _,
    Condition as _, Demands as _, FOREVER_US as _, Fault as _, FaultKind as _, LifecycleRule as _, Operation as _,
    Pace as _, Plan as _, S3Action as _, S3Lock as _, S3Policy as _, S3Retention as _, Scope as _, UpkeepSetup as _,
    UploadEnd as _,
};
use lode_sim::run::{Flow as _, Run as _, Traffic as _, run as _};
use lode_sim::scale::plans::{
    QUIET_LONG_US as _, QUIET_SHORT_US as _, SIZES as _, Size as _, killing as _, quiet as _, reading as _,
    versions as _,
};
use lode_sim::scale::seed::{
    BROKER_DELIVERIES_PER_S as _, LONGEST_DETECTION_S as _, MISSING_S as _, PERIOD_S as _, SHORTEST_DETECTION_S as _,
    delivered_per_get as _, gets_that_fill_a_broker as _, heartbeats_per_s as _,
};
use lode_sim::scale::{
    Cost as _, Row as _, SIZES as _, Size as _, Spread as _, Versions as _, measure as _, plot as _, table as _,
};
use lode_sim::scenario::{
    ALL as _, CHECKER as _, SETTLED as _, Scenario as _, Seen as _, Story as _, ensure as _, expect_outcome as _,
    expect_within as _, named as _, play as _, second as _, told as _,
};
use lode_sim::shrink::{DoesNotFail as _, Progress as _, Shrunk as _, fails_like as _, shrink as _};
use lode_sim::steady::{SETTLED_US as _, Steady as _};
use lode_sim::swarm::{
    FAILURES_KEPT as _, Failure as _, Progress as _, Report as _, Swarm as _, Tally as _, Totals as _,
};
use lode_sim::trace::{Keep as _, LEGEND as _, MarkKind as _, MessageKind as _, Record as _, Trace as _};
use lode_smol::api::redundancy_json::{Amount as _, Conversion as _, Redundancy as _, Stored as _};
use lode_smol::api::{ApiServer as _, ApiServerBuilder as _, ConsoleEndpoint as _, Readiness as _};
use lode_smol::audit::AuditLog as _;
use lode_smol::bus::{
    Bus as _, BusLink as _, BusUrl as _, BusUrlError as _, DroppedMessages as _, EmbeddedBus as _, EventSink as _,
    HEARTBEAT_EXCHANGE as _, MAX_BODY_BYTES as _, MAX_HEADERS_BYTES as _, MAX_PRIVATE_ROUTES as _, QUERY_EXCHANGE as _,
    RabbitBus as _, Role as _,
};
use lode_smol::catalog::postgres::{PostgresCatalog as _, PostgresError as _, PostgresUrl as _, PostgresUrlError as _};
use lode_smol::catalog::sqlite::{OpenError as _, SqliteCatalog as _, UnfinishedCatalog as _};
use lode_smol::catalog::{
    Asked as _, Catalog as _, CatalogUrl as _, CatalogUrlError as _, MemoryCatalog as _, MoveError as _,
    MoveProgress as _, PostgresCatalog as _, move_to_postgres as _,
};
use lode_smol::cluster_key::{Credentials as _, random_secret as _};
use lode_smol::data::{
    DISKS_TARGET as _, DataServer as _, DataServerBuilder as _, DiskWatch as _, Disks as _, DisksBuilder as _,
    LocalDisks as _, disk_of as _,
};
use lode_smol::disk::{
    BlobInfo as _, BlobReader as _, BlobStore as _, BlobStream as _, BlobWriter as _, Damage as _, Doing as _,
    FolderSyncCounts as _, OpenReport as _, StoreError as _, WantedDigests as _, Written as _, missing_mount as _,
};
use lode_smol::http::body::{BodyError as _, BodyFraming as _, BodyReader as _};
use lode_smol::http::chunked::{
    ChunkError as _, ChunkStep as _, ChunkedDecoder as _, TRAILER_BYTES_MAX as _, decode_pieces as _,
};
use lode_smol::http::client::{
    AnswerFrame as _, AnswerHead as _, AnswerHeaders as _, ClientError as _, ClientLimits as _, ConnectFailure as _,
    Directory as _, HttpClient as _, Request as _, RequestError as _, ResolveFailure as _, Response as _, Upload as _,
    UploadState as _,
};
use lode_smol::http::deadline::{Deadline as _, Elapsed as _, within as _};
use lode_smol::http::head::{
    HeadError as _, HeadLimits as _, HeadScanner as _, ReadBuffer as _, ReadHeadError as _, read_head as _,
};
use lode_smol::http::server::{
    Answered as _, BodyWriter as _, ErrorSaid as _, Exchange as _, Handler as _, HeadRefused as _, Limits as _,
    RequestError as _, RequestHead as _, RespondError as _, ResponseHead as _, Target as _, serve as _,
};
use lode_smol::liveness::{EXIT_STATUS as _, Liveness as _, exit_on_failure as _};
use lode_smol::rebuild::{
    AskError as _, Difference as _, Found as _, Lineage as _, PutBackError as _, ReadSettingsError as _,
    ReconcileError as _, Renumbered as _, Scope as _, accept as _, assert_new as _, compare as _, declare_stale as _,
    find as _, former_ids as _, hold_pieces as _, is_any_unread as _, known_servers as _, later_settings as _,
    lineage as _, memory as _, memory_of_some as _, note_reading as _, put_back as _, read_settings as _,
    read_settings_with as _, recollection as _, reconcile as _, retentions as _, standing as _, start_afresh as _,
    tell_former as _, tell_successor as _, uploaders as _,
};
use lode_smol::recovery::{Recoverer as _, new_id as _};
use lode_smol::s3::{REGION as _, Region as _, RegionError as _, RootKey as _, RootKeyError as _, S3Endpoint as _};
use lode_smol::settings::{
    Imported as _, Settings as _, SettingsError as _, SettingsKey as _, Surplus as _, import as _, replace as _,
};
use lode_smol::shutdown::{Shutdown as _, ShutdownTrigger as _, ShutdownWaiter as _};
use lode_smol::start::{ReservedPort as _, StartError as _};
use lode_smol::tls::{
    ServerTls as _, Session as _, TlsError as _, TlsFiles as _, TlsMode as _, Trust as _, TrustError as _, explain as _,
};
use lode_smol::workers::{Socket as _, Workers as _};

/// The methods that have other names by now.
const _: () = {
    let _ = lode_core::api_server::ApiServer::obstacle;
    let _ = lode_core::api_server::ApiServer::catalog_standing;
    let _ = lode_core::data_server::DataServer::obstacle;
    let _ = lode_smol::start::ReservedPort::put_off;
};
