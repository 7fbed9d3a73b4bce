//! Every documented public path of this release that `public_paths.rs` does not import already.
#![allow(unused_imports, reason = "the test is that the imports resolve")]

use lode_core::api_server::messages::versions::ObjectInExtents as _;
use lode_core::api_server::polling::Polling as _;
use lode_core::api_server::upkeep::report::{CheckReport as _, TaskState as _, TaskStatus as _};
use lode_core::api_server::verdict::{Finding as _, Observed as _, Severity as _};
use lode_core::auth::access_key::{
    Access as _, AccessError as _, AccessKey as _, AccessKeyError as _, KeyId as _, MAX_KEY_NAME_CHARACTERS as _,
    Right as _, Rights as _, SecretKey as _,
};
use lode_core::auth::failed_logins::FailedLogins as _;
use lode_core::auth::fair_share::{
    Admission as _, Client as _, ConnectionShares as _, MemoryShares as _, RequestShares as _, Ticket as _,
};
use lode_core::base::address::{
    AddressError as _, DiskId as _, DiskIdError as _, MAX_ADDRESS_BYTES as _, ServerAddress as _,
};
use lode_core::base::checksum::{Checksum as _, ParseChecksumError as _};
use lode_core::base::id::{Incarnation as _, OperationId as _, OperationIds as _, ParseIdError as _, RequestId as _};
use lode_core::base::machine::{Effects as _, Machine as _};
use lode_core::base::name::{MAX_NAME_BYTES as _, NameError as _, ObjectName as _};
use lode_core::base::network::{Network as _, NetworkError as _};
use lode_core::base::time::{Instant as _, WallTime as _};
use lode_core::catalog::BlobOutcome as _;
use lode_core::catalog::clearing::Status as _;
use lode_core::catalog::extents::{
    Extents as _, ExtentsError as _, MAX_EXTENT_UPLOADS as _, is_upload_id as _, of_manifest as _,
};
use lode_core::catalog::redundancy_change::{Change as _, ChangeRefusal as _};
use lode_core::catalog::stale::{CatalogStatus as _, UNFINISHED as _};
use lode_core::cluster::bus::{
    BusCommand as _, BusEvent as _, BusMessage as _, Headers as _, ReplyRoute as _, ReplyTo as _,
};
use lode_core::cluster::cluster_key::handshake::{
    ADDRESS_HEADER as _, Challenge as _, Channel as _, HANDSHAKE_TARGET as _, NONCE_HEADER as _, PROOF_HEADER as _,
    ServerRefused as _, ServerReply as _, Visitor as _, judge_server as _, judge_server_on as _,
};
use lode_core::cluster::cluster_key::{
    ClusterGuard as _, ClusterKey as _, ClusterKeyError as _, ClusterKeys as _, KeyMode as _, Nonce as _, NotHex as _,
    Proof as _,
};
use lode_core::cluster::config::{
    ApiConfig as _, ConfigError as _, DEFAULT_ASK_DIRECTLY_AFTER as _, DEFAULT_EXPIRY as _, DEFAULT_GARBAGE_AGE as _,
    DEFAULT_HEARTBEAT_PERIOD as _, DEFAULT_LOCATE_DEADLINE as _, DEFAULT_REPAIR_AFTER as _, DEFAULT_SCRUB_EVERY as _,
    DEFAULT_SCRUB_RATE_BYTES as _, DEFAULT_SET_ASIDE as _, DataConfig as _, SHORTEST_PERIOD as _, Timing as _,
    UpkeepConfig as _,
};
use lode_core::cluster::health::{Ailment as _, DOUBT_LASTS as _, Health as _, Pace as _, Symptom as _, Work as _};
use lode_core::cluster::heartbeat::{HEARTBEAT_TARGET as _, HeartbeatSender as _};
use lode_core::cluster::inventory::bundle::{
    Bundled as _, ENDPOINT_HEADER as _, MAX_BLOB_BYTES as _, MAX_BUNDLE_BYTES as _, PULL_TARGET as _, READ_TARGET as _,
    REMOVE_TARGET as _, SOURCE_HEADER as _, TOO_LARGE as _, WRITE_TARGET as _, outcome_from_line as _,
    outcome_to_line as _, parse as _,
};
use lode_core::cluster::inventory::text::{
    InventoryTextError as _, committed_from_text as _, committed_to_text as _, held_from_text as _, held_to_text as _,
};
use lode_core::cluster::inventory::{
    CommittedBlob as _, FullEntry as _, FullPage as _, HELD_TARGET as _, InventoryEntry as _, InventoryPage as _,
    InventoryQuery as _, MAX_BLOBS_AT_A_TIME as _, Notes as _, NotesError as _, ParseFullEntryError as _,
};
use lode_core::cluster::locate::{
    Collect as _, Holder as _, Locate as _, LocateOutcome as _, Probe as _, Respondent as _,
};
use lode_core::cluster::membership::former::KnownPeers as _;
use lode_core::cluster::membership::{
    BusState as _, Heard as _, Member as _, Membership as _, Trust as _, TurnedAway as _,
};
use lode_core::cluster::wire::seal::Sealed as _;
use lode_core::cluster::wire::{
    Answerer as _, DiskFault as _, Echo as _, FolderName as _, Heartbeat as _, HeartbeatDetails as _, Held as _,
    Hello as _, LocateAnswer as _, LocateQuery as _, MAX_TEXT_BYTES as _, ReceivedQuery as _, SoftwareVersion as _,
    TextError as _, Whereabouts as _, WireError as _, decode_text as _, encode_text as _,
};
use lode_core::data_server::disk_set::{
    Attendance as _, CatalogFile as _, CatalogHome as _, CatalogLoss as _, CatalogStart as _, CatalogStep as _,
    Content as _, Devices as _, DiskSet as _, Folder as _, Objection as _, OwnCatalog as _, Place as _, Plan as _,
    Role as _, StoreId as _, follow_move as _,
};
use lode_core::data_server::segments::{
    BlobSet as _, Change as _, FileError as _, FileName as _, Files as _, Gathering as _, Index as _, Labeled as _,
    Limits as _, Log as _, MAX_PAYLOAD_BYTES as _, NewBlob as _, Place as _, Scattered as _, SegmentId as _,
    SharedIndex as _, Stored as _,
};
use lode_core::http::conditions::{
    Access as _, ConditionError as _, Conditions as _, Current as _, Evaluated as _, MAX_TAGS as _,
};
use lode_core::http::content_range::{ContentRange as _, ParseContentRangeError as _};
use lode_core::http::digest::{
    ComputedDigests as _, Digest as _, DigestError as _, DigestMismatch as _, RequestedDigests as _,
};
use lode_core::http::range::{ByteRange as _, Resolved as _};
use lode_core::http::refusal::{RETRY_AFTER as _, Refusal as _};
use lode_core::http::select::{Content as _, ObjectHead as _, Selection as _};
use lode_core::http::transfer::lag::Lag as _;
use lode_core::http::transfer::pace::{Pace as _, Progress as _, Start as _, Step as _};
use lode_core::http::transfer::{
    BodyFault as _, CopyOutcome as _, DirectAnswer as _, FetchOutcome as _, RemoveOutcome as _, TransferFailure as _,
    UploadOutcome as _,
};
use lode_core::object::etag::s3::{ParseS3ETagError as _, S3ETag as _};
use lode_core::object::etag::{ETag as _, ParseETagError as _};
use lode_core::object::{
    BlobId as _, Bucket as _, BucketError as _, BucketSize as _, ContentType as _, Described as _, Description as _,
    DescriptionError as _, Key as _, KeyError as _, MAX_BUCKET_BYTES as _, MAX_HEADER_PROPERTIES_BYTES as _,
    MAX_KEY_BYTES as _, MAX_METADATA_BYTES as _, MAX_PROPERTIES_BYTES as _, Metadata as _, MetadataError as _,
    NOTES as _, OWN_PROPERTIES_BYTES as _, ObjectPath as _, ParseLabelError as _, ParseVersionError as _,
    Properties as _, PropertiesError as _, Retention as _, RetentionError as _, Version as _, VersionLabel as _,
};
use lode_core::redundancy::copies::{
    Copies as _, CopiesError as _, CopyRead as _, Durable as _, MAX_COPIES as _, NextRead as _, NextWrite as _,
    QuorumWrite as _, Trust as _,
};
use lode_core::redundancy::erasure::{
    CELL_BYTES as _, CODED_FROM_BYTES as _, Cell as _, Code as _, CodeError as _, Holder as _, HolderError as _,
    Layout as _, MAX_SHARDS as _, Redundancy as _, RedundancyError as _, Settings as _, Shard as _, ShardNote as _,
    is_readable as _,
};
use lode_core::redundancy::placement::hardware::{
    Hardware as _, HardwareName as _, MAX_NAME_BYTES as _, ParseHardwareNameError as _,
};
use lode_core::redundancy::placement::lots::Lots as _;
use lode_core::redundancy::placement::sampler::Sampler as _;
use lode_core::redundancy::placement::spread::{
    MAX_ZONE_BYTES as _, ParseZoneError as _, Spot as _, Zone as _, next as _,
};
use lode_core::redundancy::placement::{Candidate as _, Weight as _, best as _, rank as _};
use lode_core::redundancy::space::{Capacity as _, Space as _};
use lode_core::routes::Resource as _;
use lode_core::routes::access::{
    AccessResource as _, AccessResourceError as _, BasicLogin as _, KEY_REQUIRED as _, Need as _, SANDBOX as _,
    is_of_another_page as _, refuses_other_pages as _,
};
use lode_core::routes::console::{
    CONTENT_POLICY as _, LinkError as _, LinkRequest as _, PAGE_POLICY as _, QUIET_HEADER as _, S3Url as _,
    S3UrlError as _, SESSION_HEADER as _, Session as _, SessionError as _, ended_cookie as _, is_safe_to_open as _,
    s3_target as _,
};
use lode_core::routes::data::{DataResource as _, DataResourceError as _};
use lode_core::routes::keys::{KeyChange as _, KeyResource as _, KeyResourceError as _, escaped_secret as _};
use lode_core::routes::maintenance::{
    Maintenance as _, MaintenanceResource as _, REBALANCING_PAUSE_TARGET as _, replaced_in as _,
    replacement_target as _,
};
use lode_core::routes::operation::{Operation as _, logged_parameters as _};
use lode_core::routes::parameters::not_of_the_object as _;
use lode_core::routes::redundancy::{
    ChangeTargetError as _, INHERIT as _, PATH as _, parse_change as _, parse_setting as _, target_of as _,
};
use lode_core::routes::registry::{
    Handler as _, Offer as _, ROUTES as _, Right as _, Route as _, Routed as _, openapi as _,
};
use lode_core::routes::s3_call::{s3_call as _, with_s3_head as _};
use lode_core::routes::s3_passage::{
    LOCATE as _, MARK as _, PREFIX as _, is_signed as _, s3_target as _, wanted_holders as _,
    wants_holders_of_parts as _,
};
use lode_core::routes::versions::{VersionResource as _, VersionResourceError as _, VersionsPage as _};
use lode_core::s3::encryption::frames::{
    FRAME_BYTES as _, Frame as _, Frames as _, MAX_SINGLE_BYTES as _, TAG_BYTES as _, content_bytes as _,
    stored_bytes as _,
};
use lode_core::s3::manifest::{Extent as _, MAX_EXTENTS as _};
use lode_core::s3::proxy::{Forwarded as _, TrustedProxies as _, UNKNOWN_TLS_VERSION as _};
use lode_core::s3::view::view_name as _;
use lode_core::s3_service::unused_bucket::{CREATED as _, is_unused as _};
use lode_core::s3_service::{
    Action as _, BoxFuture as _, Denial as _, EncryptedSource as _, Entrance as _, Event as _, Exchange as _,
    Head as _, HeadOf as _, Host as _, Login as _, NextSource as _, Note as _, Permit as _, Proof as _,
    ReceivedBody as _, Reply as _, Request as _, RequestBody as _, Response as _, Sealing as _, Service as _,
    Settings as _, Source as _, SourceQueue as _, State as _, Stored as _, Tags as _, describe_body as _,
    is_reserved as _,
};
use lode_sim::base::chance::{Chance as _, Purpose as _, stream as _};
use lode_sim::base::coverage::{Coverage as _, Row as _};
use lode_sim::base::node::{Node as _, ParseNodeError as _};
use lode_sim::base::trace::{Keep as _, LEGEND as _, MarkKind as _, MessageKind as _, Record as _, Trace as _};
use lode_sim::draw::steady::{SETTLED_US as _, Steady as _};
use lode_sim::draw::{COPY_SEEDS as _, UNDO_SEEDS as _, without_undo as _};
use lode_sim::plan::{CopyAction as _, FarWrite as _, HistoryAction as _, Outage as _, Trouble as _};
use lode_smol::api::WebsiteEndpoint as _;
use lode_smol::api::s3::{REGION as _, Region as _, RegionError as _, S3Endpoint as _};
use lode_smol::base::liveness::{EXIT_STATUS as _, Liveness as _, exit_on_failure as _};
use lode_smol::base::shutdown::{Shutdown as _, ShutdownTrigger as _, ShutdownWaiter as _};
use lode_smol::base::workers::{Socket as _, Workers as _};
use lode_smol::catalog::root_key::{RootKey as _, RootKeyError as _};
use lode_smol::catalog::settings::{
    Imported as _, Settings as _, SettingsError as _, SettingsKey as _, Surplus as _, import as _, replace as _,
};
use lode_smol::data::DiskBay as _;
use lode_smol::disk::{LargeUnpacking as _, resolved as _};
use lode_smol::http::cluster_key::{Credentials as _, random_secret as _};
use lode_smol::node::audit::AuditLog as _;
use lode_smol::node::start::{ReservedPort as _, StartError as _};
use lode_smol::recovery::stepwise::{
    Difference as _, Found as _, Renumbered as _, Scope as _, compare as _, find as _, put_back as _, reconcile as _,
    retentions as _, uploaders as _,
};
use lode_smol::recovery::{
    AskError as _, Lineage as _, PutBackError as _, ReadSettingsError as _, ReconcileError as _, accept as _,
    assert_new as _, catalog_status as _, declare_stale as _, former_ids as _, is_any_unread as _, known_peers as _,
    known_servers as _, later_settings as _, lineage as _, memory as _, memory_of_some as _, note_reading as _,
    owner_of_new_disks as _, read_settings as _, read_settings_with as _, set_may_lack_objects as _, share_disks as _,
    start_afresh as _, tell_former as _, tell_successor as _,
};
use lode_smol::tls::read_again as _;
