//! Random requests that use few keys, blobs and servers, so that they affect each other.

use std::time::Duration;

use lode_core::auth::access_key::{AccessKey, KeyId, SecretKey};
use lode_core::auth::identity::{Group, Identity, Owner, ServiceAccount};
use lode_core::base::address::ServerAddress;
use lode_core::base::checksum::Checksum;
use lode_core::base::id::Incarnation;
use lode_core::base::time::WallTime;
use lode_core::catalog::admin_record::{AdminRecord, RecordName};
use lode_core::catalog::interface::{
    BlobRequest, BucketRequest, Commit, GarbageRequest, ListRequest, RecoveryRequest, Request, ServerRequest,
    TaskRequest, VersionRequest,
};
use lode_core::catalog::listing::ListQuery;
use lode_core::catalog::lock::LockRetention;
use lode_core::catalog::origins::OriginRequest;
use lode_core::catalog::records::AdminRecordRequest;
use lode_core::catalog::runs::{BlobRange, Lease, RunRequest};
use lode_core::catalog::upkeep::{MoveProgress, RepairStep};
use lode_core::catalog::version_listing::{VersionMarker, VersionQuery, WhichVersion};
use lode_core::catalog::{
    BucketVersioning, HeldBlob, KeyRequest, LifecycleRequest, LockChange, LockRequest, SettingName, SettingValue,
    State, Stored, VersionRecord, Versioning,
};
use lode_core::http::conditions::Conditions;
use lode_core::object::etag::ETag;
use lode_core::object::{BlobId, Bucket, Key, Metadata, ObjectPath, Retention, Version};
use lode_core::redundancy::erasure::Holder;
use proptest::collection::{btree_set, vec};
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;

/// Up to a hundred requests. Most sequences begin by making the most used bucket keep old versions, so that there are
/// versions to remove.
pub(crate) fn sequence() -> impl Strategy<Value = Vec<Request>> {
    let setting = retention()
        .prop_map(|retention| Request::Bucket(BucketRequest::CreateOrUpdate { bucket: Bucket::objects(), retention }));
    (option::weighted(0.7, setting), vec(request(), 1..100))
        .prop_map(|(setting, requests)| setting.into_iter().chain(requests).collect())
}

/// Any request; most of them are writes.
fn request() -> impl Strategy<Value = Request> {
    prop_oneof![
        12 => commit(),
        4 => (path(), version()).prop_map(|(path, version)| Request::Version(VersionRequest::Remove { path, version })),
        2 => (path(), option::of(version())).prop_map(|(path, version)| Request::Version(VersionRequest::Read { path, version })),
        2 => (path(), option::of(version()), limit())
            .prop_map(|(path, before, limit)| Request::List(ListRequest::VersionsOfKey { path, before, limit })),
        3 => list(),
        2 => (btree_set(blob(), 0..4), option::of(entry())).prop_map(|(blobs, held_on)| {
            Request::Blob(BlobRequest::Settle { blobs: blobs.into_iter().rev().collect(), held_on })
        }),
        2 => (noted_blob(), entries(), entries())
            .prop_map(|(blob, held, gone)| Request::Blob(BlobRequest::NoteHolders { blob, held, gone })),
        2 => (option::of(server()), option::of(blob()), limit())
            .prop_map(|(on, after, limit)| Request::Blob(BlobRequest::List { on, after, limit })),
        2 => (option::of(blob()), limit()).prop_map(|(after, limit)| Request::Garbage(GarbageRequest::List { after, limit })),
        4 => (noted_blob(), incarnation(), entry(), vec(entry(), 0..3))
            .prop_map(|(blob, by, server, keep)| Request::Blob(BlobRequest::Retire { blob, by, server, keep })),
        3 => (entry(), btree_set(blob(), 0..12)).prop_map(|(server, blobs)| {
            Request::Garbage(GarbageRequest::NoteRemoved { server, blobs: blobs.into_iter().rev().collect() })
        }),
        1 => (no_time_or_all(), none_or_all())
            .prop_map(|(garbage_age, limit)| Request::Garbage(GarbageRequest::Forget { garbage_age, limit })),
        3 => (noted_blob(), incarnation(), no_time_or_all())
            .prop_map(|(blob, by, lasting)| Request::Blob(BlobRequest::ClaimRepair { blob, by, lasting })),
        1 => (noted_blob(), incarnation()).prop_map(|(blob, by)| Request::Blob(BlobRequest::ReleaseRepair { blob, by })),
        5 => about_upkeep(),
        1 => (incarnation(), btree_set(server(), 0..3), no_time_or_all())
            .prop_map(|(by, servers, lasting)| Request::Server(ServerRequest::ReportSick { by, servers, lasting })),
        1 => incarnation().prop_map(|uploader| Request::Server(ServerRequest::Register { uploader })),
        1 => Just(Request::Server(ServerRequest::Uploaders)),
        2 => vec(held(), 0..6).prop_map(|versions| Request::Recovery(RecoveryRequest::RestoreVersions { versions })),
        1 => (bucket(), retention()).prop_map(|(bucket, retention)| Request::Bucket(BucketRequest::CreateOrUpdate { bucket, retention })),
        1 => Just(Request::Bucket(BucketRequest::List)),
        1 => Just(Request::Bucket(BucketRequest::Sizes)),
        4 => about_buckets(),
        6 => about_versions(),
        2 => about_lifecycles().prop_map(Request::Lifecycle),
        4 => about_locks(),
        3 => about_access_keys().prop_map(Request::AccessKey),
    ]
}

fn about_upkeep() -> impl Strategy<Value = Request> {
    let step = prop_oneof![
        no_time_or_all().prop_map(|lasting| RepairStep::Claim { lasting }),
        (vec(entry(), 0..3), vec(entry(), 0..2)).prop_map(|(held, gone)| RepairStep::Note { held, gone }),
        (entry(), vec(entry(), 0..2)).prop_map(|(server, keep)| RepairStep::Retire { server, keep }),
        Just(RepairStep::Release),
    ];
    let lease = (incarnation(), no_time_or_all(), any::<bool>()).prop_flat_map(|(by, lasting, flag)| {
        proptest::sample::select(vec![
            Request::Task(TaskRequest::TakeLease {
                task: "audit".into(),
                by,
                lasting,
                view: flag.into(),
                max_age: lasting,
            }),
            Request::Task(TaskRequest::ReleaseLease { task: "audit".into(), by, result: None }),
            Request::Task(TaskRequest::Rebalance { by, lasting, progress: flag.then(MoveProgress::default) }),
            Request::Task(TaskRequest::PauseRebalancing(flag)),
        ])
    });
    prop_oneof![
        (incarnation(), vec((noted_blob(), step), 0..40))
            .prop_map(|(by, steps)| Request::Blob(BlobRequest::Repairs { by, steps })),
        lease,
        (bucket(), version_up_to(1 << 62))
            .prop_map(|(bucket, last)| Request::Run(RunRequest::SkipNumbers { bucket, last })),
        about_runs().prop_map(Request::Run),
        about_identities().prop_map(|request| Request::AdminRecord(request.into())),
    ]
}

fn about_identities() -> impl Strategy<Value = AdminRecordRequest> {
    let name = || {
        select(vec!["group staff", "group it's ünï %"]).prop_map(|name| RecordName::read(name).expect("it is a name"))
    };
    let group = || {
        option::of(any::<bool>().prop_map(|is_enabled| {
            AdminRecord::from(Identity::Group(Group { is_enabled, ..Group::new(WallTime::EPOCH) }))
        }))
    };
    prop_oneof![
        1 => name().prop_map(|name| AdminRecordRequest::read(&name)),
        3 => (name(), group(), group()).prop_map(|(name, old, new)| AdminRecordRequest::swap(name, old, new)),
        4 => about_service_accounts(),
    ]
}

fn about_service_accounts() -> impl Strategy<Value = AdminRecordRequest> {
    let name = select(vec!["key one", "key two"]).prop_map(|name| RecordName::read(name).expect("it is a name"));
    let user = |serial| Owner::User { name: "root".parse().expect("it is an ID"), serial };
    let owner = || select(vec![Owner::Root, user(u64::MAX - 1), user(u64::MAX)]);
    let account = || {
        option::of(owner().prop_map(|owner| {
            let mut account = ServiceAccount::new(SecretKey::new("a-secret".into()), owner, WallTime::EPOCH);
            // Neither part may confuse the index of owners.
            account.description = "\0 \"owner\":\"root\"".into();
            AdminRecord::from(Identity::ServiceAccount(account))
        }))
    };
    prop_oneof![
        owner().prop_map(|owner| AdminRecordRequest::read_owned_by(&owner)),
        (name, account(), account()).prop_map(|(name, old, new)| AdminRecordRequest::swap(name, old, new)),
    ]
}

/// The ages of void blobs depend on the clock, so `setback` has a test for them.
fn about_runs() -> impl Strategy<Value = RunRequest> {
    (noted_blob(), 0..2_u64, any::<bool>()).prop_flat_map(|(blob, renewals, flag)| {
        let lease = Lease { ids: BlobRange::single(blob), renewals, is_closed: flag };
        let renew = RunRequest::Renew { by: blob.uploader(), ids: flag.then_some(lease.ids) };
        proptest::sample::select(vec![
            renew,
            RunRequest::Close(lease),
            RunRequest::Forget(lease),
            RunRequest::Fence(blob),
        ])
    })
}

/// Requests for carrying out lifecycle rules.
fn about_lifecycles() -> impl Strategy<Value = LifecycleRequest> {
    prop_oneof![
        1 => (incarnation(), no_time_or_all()).prop_map(|(by, lasting)| LifecycleRequest::TakeTurn { by, lasting }),
        2 => (path(), version()).prop_map(|(path, version)| LifecycleRequest::RemoveHidden { path, version }),
    ]
}

/// Requests about locks. Retentions have ended long ago, or will in many years.
fn about_locks() -> impl Strategy<Value = Request> {
    let ends = ["GOVERNANCE 1", "GOVERNANCE 7258118400", "COMPLIANCE 7258118401", "COMPLIANCE +3000000000"];
    let retention = select(ends.to_vec()).prop_map(|text| text.parse::<LockRetention>().expect("a retention"));
    let change = prop_oneof![
        3 => option::weighted(0.8, retention).prop_map(LockChange::Retention),
        1 => any::<bool>().prop_map(LockChange::LegalHold),
    ];
    let change = (path(), version(), change, any::<bool>())
        .prop_map(|(path, version, change, bypasses)| LockRequest::Change { path, version, change, bypasses });
    let rule = "<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Years>90</Years></DefaultRetention></Rule>";
    let setting = move |rule: &str| {
        format!(
            "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>{rule}</ObjectLockConfiguration>"
        )
    };
    let setting = option::weighted(0.8, select(vec![setting(""), setting(rule), "of a later release".to_owned()]));
    prop_oneof![
        4 => change.prop_map(Request::Lock),
        2 => (path(), version()).prop_map(|(path, version)| Request::Lock(LockRequest::Remove { path, version })),
        1 => (bucket(), setting).prop_map(|(bucket, value)| Request::Bucket(BucketRequest::SetSetting {
            bucket,
            name: "object-lock".parse().expect("a name"),
            value: value.map(|value| value.parse().expect("a value")),
        })),
    ]
}

/// Requests about two access keys.
fn about_access_keys() -> impl Strategy<Value = KeyRequest> {
    let id = || select(vec!["lode", "LODE-2"]).prop_map(|id| id.parse::<KeyId>().expect("an id"));
    let access = select(vec!["rights=read-write", "rights=read-only&bucket=photos&prefix=a%20'%C3%A9/"]);
    let key = (id(), select(vec!["a-secret", "an'other\"%"]), select(vec!["", "é \\"]), access);
    let key = key.prop_map(|(id, secret, name, access)| {
        let key = AccessKey::new(id, SecretKey::new(secret.into()), name.into(), access.parse().expect("rights"));
        key.expect("a key")
    });
    prop_oneof![
        4 => key.prop_map(KeyRequest::Add),
        2 => (id(), any::<bool>()).prop_map(|(id, is_enabled)| KeyRequest::Enable { id, is_enabled }),
        1 => id().prop_map(|id| KeyRequest::Remove { id }),
        1 => option::of(id()).prop_map(|only| KeyRequest::Read { only }),
    ]
}

/// Requests about buckets, usually not the one that always exists.
fn about_buckets() -> impl Strategy<Value = Request> {
    let bucket = || prop_oneof![1 => Just(BUCKETS[0]), 6 => Just(BUCKETS[1]), 2 => Just(BUCKETS[2])];
    let bucket = move || bucket().prop_map(|name| name.parse::<Bucket>().expect("a bucket"));
    let created = option::of(Just(WallTime::EPOCH));
    prop_oneof![
        4 => bucket().prop_map(|bucket| Request::Bucket(BucketRequest::Create { bucket })),
        4 => bucket().prop_map(|bucket| Request::Bucket(BucketRequest::Delete { bucket })),
        1 => (bucket(), retention()).prop_map(|(bucket, retention)| Request::Bucket(BucketRequest::SetRetention { bucket, retention })),
        1 => (bucket(), created).prop_map(|(bucket, created)| Request::Recovery(RecoveryRequest::RestoreBucket { bucket, created })),
        1 => option::of(bucket()).prop_map(|bucket| Request::Bucket(BucketRequest::Describe { bucket })),
        3 => (bucket(), select(vec!["quota", "tagging", "lifecycle"]), option::weighted(0.7, select(vec!["7", "é' \"%", "<a/>\n"])))
            .prop_map(|(bucket, name, value)| Request::Bucket(BucketRequest::SetSetting {
                bucket,
                name: name.parse::<SettingName>().expect("a name"),
                value: value.map(|value| value.parse::<SettingValue>().expect("a value")),
            })),
        3 => (bucket(), select(&OF_REDUNDANCY[..]), select(vec!["3", "4+2", "other"]))
            .prop_map(|(bucket, name, value)| setting(bucket, name, value)),
        1 => bucket().prop_map(|bucket| Request::Bucket(BucketRequest::Settings { bucket })),
        1 => bucket().prop_map(|bucket| Request::Bucket(BucketRequest::Configuration { bucket })),
    ]
}

pub(super) fn setting(bucket: Bucket, name: &str, value: &str) -> Request {
    Request::Bucket(BucketRequest::SetSetting {
        bucket,
        name: name.parse().expect("a name"),
        value: value.parse().ok(),
    })
}

/// Requests about versioning as S3 has it.
fn about_versions() -> impl Strategy<Value = Request> {
    let mode = || select(vec![Versioning::Enabled, Versioning::Suspended]);
    let since = select(vec![WallTime::EPOCH, WallTime::from_millis(1_000_000_000_003)]);
    let which = prop_oneof![
        2 => Just(WhichVersion::Latest),
        3 => Just(WhichVersion::Null),
        2 => version().prop_map(WhichVersion::Number),
    ];
    let tags = option::of(select(vec!["a=b", "a=%C3%A9&b"]).prop_map(str::to_owned));
    prop_oneof![
        3 => (bucket(), mode()).prop_map(|(bucket, versioning)| Request::Bucket(BucketRequest::SetVersioning { bucket, versioning })),
        1 => (bucket(), mode(), since).prop_map(|(bucket, mode, since)| {
            Request::Recovery(RecoveryRequest::RestoreVersioning { bucket, versioning: BucketVersioning { mode, since } })
        }),
        2 => (path(), which).prop_map(|(path, which)| Request::Version(VersionRequest::Find { path, which })),
        3 => (path(), blob(), entries(), conditions()).prop_map(|(path, blob, holders, conditions)| {
            Request::Version(VersionRequest::CommitMarker(Commit { path, blob, state: State::Tombstone, holders, conditions, options: Default::default() }))
        }),
        1 => (path(), version(), tags).prop_map(|(path, version, value)| {
            Request::Version(VersionRequest::ChangeProperty { path, version, name: "s3-tagging", value })
        }),
        1 => (path(), version()).prop_map(|(path, version)| {
            Request::Version(VersionRequest::ChangeProperty { path, version, name: "versioning", value: Some("Suspended".to_owned()) })
        }),
        3 => list_versions(),
    ]
}

fn list_versions() -> impl Strategy<Value = Request> {
    let text = || select(vec!["a", "a/", "a/b", "é", "a\0"]).prop_map(str::to_owned);
    let prefix = prop_oneof![2 => Just(String::new()), 1 => text()];
    let after = (text(), option::of(version())).prop_map(|(key, version)| VersionMarker { key, version });
    let delimiter = option::weighted(0.3, Just("/".to_owned()));
    (bucket(), prefix, delimiter, option::of(after), limit()).prop_map(|(bucket, prefix, delimiter, after, limit)| {
        Request::List(ListRequest::Versions(VersionQuery { bucket, prefix, delimiter, after, limit }))
    })
}

/// Requests whose answers together contain everything in a catalog except claims.
pub(crate) fn all_that_is_there() -> Vec<Request> {
    let mut requests = vec![
        Request::Bucket(BucketRequest::List),
        Request::Bucket(BucketRequest::Describe { bucket: None }),
        Request::Bucket(BucketRequest::Sizes),
        Request::Bucket(BucketRequest::Redundancy),
        Request::AccessKey(KeyRequest::Read { only: None }),
        Request::Blob(BlobRequest::List { on: None, after: None, limit: usize::MAX }),
        Request::Garbage(GarbageRequest::List { after: None, limit: usize::MAX }),
    ];
    for server in SERVERS {
        let on = Some(server.parse().expect("an address"));
        requests.push(Request::Blob(BlobRequest::List { on, after: None, limit: usize::MAX }));
    }
    for bucket in BUCKETS {
        let bucket: Bucket = bucket.parse().expect("a bucket");
        for key in KEYS {
            let path = ObjectPath { bucket: bucket.clone(), key: key.parse().expect("a key") };
            requests.push(Request::Version(VersionRequest::Read { path: path.clone(), version: None }));
            requests.push(Request::List(ListRequest::VersionsOfKey { path, before: None, limit: usize::MAX }));
        }
        requests.push(Request::Bucket(BucketRequest::Settings { bucket: bucket.clone() }));
        let (prefix, delimiter) = (String::new(), None);
        let query = VersionQuery { bucket: bucket.clone(), prefix, delimiter, after: None, limit: 1000 };
        requests.push(OriginRequest::List(query).into());
        let (prefix, delimiter, after) = (String::new(), None, None);
        requests.push(OriginRequest::Objects(ListQuery { bucket, prefix, delimiter, after, limit: 1000 }).into());
    }
    requests
}

const BUCKETS: [&str; 3] = ["objects", "other", "a.third-one"];

/// They include all special characters of SQL patterns, upper and lower case, and the last Unicode character.
const KEYS: [&str; 10] = ["A", "a", "a/", "a/b", "a/b/c", "a%", "a_\\'\"", "b", "é", "\u{10ffff}"];

pub(super) const OF_REDUNDANCY: [&str; 3] = ["cluster-redundancy", "redundancy", "redundancy-shared-1"];

const SERVERS: [&str; 4] = ["10.0.0.1:22345", "10.0.0.10:1", "data-1.example:7501", "[::1]:80"];

fn commit() -> impl Strategy<Value = Request> {
    (path(), blob(), state(), entries(), conditions()).prop_map(|(path, blob, state, holders, conditions)| {
        Request::Version(VersionRequest::Commit(Commit {
            path,
            blob,
            state,
            holders,
            conditions,
            options: Default::default(),
        }))
    })
}

/// A version to be restored. Its time is in 2001, which distinguishes it from committed versions.
fn held() -> impl Strategy<Value = HeldBlob> {
    (path(), 1_u64..8, blob(), state(), entries()).prop_map(|(path, number, blob, state, holders)| {
        let version = Version::new(number).expect("a version");
        let written = WallTime::from_millis(1_000_000_000_000 + number);
        let record = VersionRecord { version, blob, state, written };
        HeldBlob { path, record, holders, retired: Vec::new() }
    })
}

fn state() -> impl Strategy<Value = State> {
    prop_oneof![1 => Just(State::Tombstone), 4 => stored().prop_map(State::Object)]
}

fn stored() -> impl Strategy<Value = Stored> {
    let size = select(vec![0, 1, i64::MAX.cast_unsigned()]);
    (content(), size, option::of(select(vec!["text/plain", "a 'b'; \"c\""])), metadata()).prop_map(
        |(checksum, size_bytes, content_type, metadata)| {
            let content_type = content_type.map(|text| text.parse().expect("a content type"));
            Stored { size_bytes, checksum, content_type, metadata }
        },
    )
}

fn metadata() -> impl Strategy<Value = Metadata> {
    let pair = (select(vec!["owner", "note", "x-y_z'|~"]), select(vec!["", "me", "a: b, \"c\\d\"", "{}"]));
    // One of them has a property of a later release.
    let tagged = "s3-etag=d41d8cd98f00b204e9800998ecf8427e";
    let properties = select(vec![
        "",
        "",
        tagged,
        "a=b s3-etag=d41d8cd98f00b204e9800998ecf8427e-2 s3-storage-class=GLACIER_IR",
        "content-encoding=gzip",
        "origin=import,0123456789abcdef,0,77,kms:0cc175b9c0f1b6a831c399e269772661-3,far",
        "s3-retention=GOVERNANCE%207258118400",
        "s3-legal-hold=ON s3-retention=COMPLIANCE%20+3000000000",
        "expires=0 later='\"\\%C3%A9%20{}",
    ]);
    (vec(pair, 0..3), properties).prop_map(|(pairs, properties)| {
        let mut metadata = Metadata::default();
        for (name, value) in pairs {
            // If a name is drawn twice, the first value stays.
            let _ = metadata.insert(name, value);
        }
        metadata.with_properties(properties.parse().expect("properties"))
    })
}

fn conditions() -> impl Strategy<Value = Conditions> {
    let tag = content().prop_map(|checksum| ETag::new(checksum).to_string());
    let s3_tag = Just("\"d41d8cd98f00b204e9800998ecf8427e\"".to_owned());
    let value = prop_oneof![Just("*".to_owned()), tag, s3_tag];
    let header = (select(vec!["If-Match", "If-None-Match"]), value);
    prop_oneof![
        3 => Just(Conditions::default()),
        2 => header.prop_map(|(name, value)| Conditions::from_headers([(name, value.as_str())]).expect("conditions")),
    ]
}

fn list() -> impl Strategy<Value = Request> {
    // No key contains the NUL character, but a client may still ask for one.
    let texts = ["a", "a/", "a/b", "a/b/", "A", "b", "é", "\u{10ffff}", "a%", "a\0", "\0"];
    let text = || select(texts.to_vec()).prop_map(str::to_owned);
    let prefix = prop_oneof![1 => Just(String::new()), 2 => text()];
    let delimiter = option::of(select(vec!["/", "b", "/b"]).prop_map(str::to_owned));
    let query = (bucket(), prefix, delimiter, option::of(text()), limit());
    (query, any::<bool>()).prop_map(|((bucket, prefix, delimiter, after, limit), tagged)| {
        let query = ListQuery { bucket, prefix, delimiter, after, limit };
        if tagged {
            Request::List(ListRequest::TaggedObjects(query))
        } else {
            Request::List(ListRequest::Objects(query))
        }
    })
}

fn path() -> impl Strategy<Value = ObjectPath> {
    (bucket(), key()).prop_map(|(bucket, key)| ObjectPath { bucket, key })
}

/// Usually the bucket that always exists.
fn bucket() -> impl Strategy<Value = Bucket> {
    prop_oneof![3 => Just(BUCKETS[0]), 1 => select(&BUCKETS[1..])].prop_map(|name| name.parse().expect("a bucket"))
}

/// Usually one of two keys, so that they are overwritten often.
fn key() -> impl Strategy<Value = Key> {
    let longest = Just("k".repeat(1024)).prop_map(|text| text.parse().expect("a key"));
    let seldom = select(&KEYS[..]).prop_map(|text| text.parse().expect("a key"));
    let often = select(vec!["a", "a/b"]).prop_map(|text| text.parse().expect("a key"));
    prop_oneof![20 => often, 8 => seldom, 1 => longest]
}

fn version() -> impl Strategy<Value = Version> {
    version_up_to(i64::MAX.cast_unsigned())
}

fn version_up_to(highest: u64) -> impl Strategy<Value = Version> {
    let number = prop_oneof![12 => 1_u64..6, 1 => Just(highest)];
    number.prop_map(|number| Version::new(number).expect("a version"))
}

fn blob() -> impl Strategy<Value = BlobId> {
    let number = prop_oneof![8 => 0_u64..24, 1 => Just(u64::MAX)];
    (select(vec![1, u64::MAX]), number).prop_map(|(incarnation, number)| super::blob(incarnation, number))
}

/// Usually one of a few blobs, so that several things are recorded about the same blob.
fn noted_blob() -> impl Strategy<Value = BlobId> {
    prop_oneof![3 => (0_u64..5).prop_map(|number| super::blob(1, number)), 1 => blob()]
}

fn content() -> impl Strategy<Value = Checksum> {
    select(vec![0, 1, 0xff]).prop_map(|byte| Checksum::new([byte; 32]))
}

fn retention() -> impl Strategy<Value = Retention> {
    select(vec![
        Retention::Old(0),
        Retention::Old(1),
        Retention::Old(2),
        Retention::Old(u32::MAX),
        Retention::Unlimited,
    ])
}

fn entries() -> impl Strategy<Value = Vec<ServerAddress>> {
    vec(entry(), 0..4)
}

/// Usually that of a copy. The text of one shard begins like that of the other.
fn entry() -> impl Strategy<Value = ServerAddress> {
    let shard = select(vec!["10+2.1", "10+2.10"]).prop_map(|text| text.parse().expect("a shard"));
    (server(), option::weighted(0.3, shard)).prop_map(|(server, shard)| Holder { server, shard }.entry())
}

fn server() -> impl Strategy<Value = ServerAddress> {
    select(&SERVERS[..]).prop_map(|text| text.parse().expect("an address"))
}

fn incarnation() -> impl Strategy<Value = Incarnation> {
    select(vec![1, 2, u64::MAX]).prop_map(Incarnation::new)
}

fn limit() -> impl Strategy<Value = usize> {
    select(vec![0, 1, 2, 5, 1000, usize::MAX])
}

/// Only durations for which the speed of the test does not matter.
fn no_time_or_all() -> impl Strategy<Value = Duration> {
    select(vec![Duration::ZERO, Duration::MAX])
}

/// Which garbage is the oldest depends on milliseconds, so these requests forget all of it or none. `garbage.rs` tests
/// the order.
fn none_or_all() -> impl Strategy<Value = usize> {
    select(vec![0, 1000, usize::MAX])
}
