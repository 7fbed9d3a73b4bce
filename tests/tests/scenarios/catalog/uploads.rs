//! Uploads whose parts are pieces of objects.

use std::time::Duration;

use lode_core::base::checksum::Checksum;
use lode_core::base::time::WallTime;
use lode_core::catalog::extents::Extents;
use lode_core::catalog::interface::{
    Answer, BucketAnswer, BucketRequest, Commit, CommitOptions, GarbageAnswer, GarbageRequest, ListRequest,
    RecoveryRequest, Request, ServerRequest, VersionAnswer, VersionRequest,
};
use lode_core::catalog::stale::HeldVersion;
use lode_core::catalog::uploads::single::single_upload;
use lode_core::catalog::uploads::{parts_prefix, upload_path};
use lode_core::catalog::{
    CompletedUpload, Completion, HeldBlob, State, Stored, UploadQuery, UploadRecord, UploadRequest, VersionRecord,
};
use lode_core::http::conditions::Conditions;
use lode_core::object::{Bucket, Metadata, ObjectPath, Properties, Retention, Version};
use lode_core::s3::call::UploadId;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use super::races::{Handles, race};
use super::{ask, blob, path};

/// Requests about two uploads, two single ones, their parts, and three objects that may consist of them.
pub(crate) fn sequence() -> impl Strategy<Value = Vec<Request>> {
    (vec(row_request(), 0..4), vec(request(), 1..60)).prop_map(|(rows, requests)| {
        let create = Request::Bucket(BucketRequest::Create { bucket: Bucket::uploads() });
        [create, Request::Bucket(BucketRequest::Create { bucket: other_bucket() })]
            .into_iter()
            .chain(rows)
            .chain(requests)
            .collect()
    })
}

/// Sequences that random generation rarely produces.
pub(crate) fn traps() -> [Vec<Request>; 3] {
    let restore = |path: ObjectPath, number, state| {
        let written = WallTime::from_millis(1_000_000_000_001);
        let record = VersionRecord { version: Version::FIRST, blob: blob(1, number), state, written };
        HeldBlob { path, record, holders: Vec::new(), retired: Vec::new() }
    };
    let restored = |versions| Request::Recovery(RecoveryRequest::RestoreVersions { versions });
    let clear = |limit| Request::Garbage(GarbageRequest::Clear { limit });
    let retention = |retention| Request::Bucket(BucketRequest::SetRetention { bucket: Bucket::objects(), retention });
    let write = |name: &str, number| commit(path(name), number, State::Tombstone);
    [
        // The commit ends the upload and drops its unused part. The keys of its parts leave a trace when they go.
        vec![
            Request::Bucket(BucketRequest::Create { bucket: Bucket::uploads() }),
            Request::Server(ServerRequest::Register { uploader: blob(9, 1).uploader() }),
            UploadRequest::Begin(record(1, path("a"))).into(),
            commit(part_path(1, 1), 1, object_with(Properties::default())),
            commit(part_path(1, 2), 2, object_with(Properties::default())),
            Request::Bucket(BucketRequest::Sizes),
            Request::Version(VersionRequest::Commit(Commit {
                path: path("a"),
                blob: blob(9, 3),
                state: object_with(pieces_of(&[1], 1)),
                holders: Vec::new(),
                conditions: Conditions::default(),
                options: keeping_parts([part_path(1, 1).key]),
            })),
            Request::Bucket(BucketRequest::Sizes),
            UploadRequest::Parts { id: upload(1), path: path("a"), after: String::new(), limit: 9 }.into(),
            write("a", 4),
            UploadRequest::Restore(record(1, path("a"))).into(),
            clear(9),
            Request::Recovery(RecoveryRequest::CompareVersions {
                versions: vec![HeldVersion { path: part_path(1, 1), version: Version::FIRST, blob: blob(9, 1) }],
            }),
        ],
        // Removing a part of one upload removes the last reference to another, which was already looked at.
        vec![
            Request::Bucket(BucketRequest::Create { bucket: Bucket::uploads() }),
            restored(vec![
                restore(part_path(2, 1), 1, object_with(pieces_of(&[1], 0))),
                restore(part_path(1, 1), 2, State::Tombstone),
            ]),
            clear(2),
        ],
        // An old version is restored for a key that was already looked at.
        vec![
            retention(Retention::Unlimited),
            write("a", 1),
            write("a", 2),
            write("b", 3),
            write("b", 4),
            retention(Retention::Old(0)),
            clear(1),
            clear(1),
            restored(vec![restore(path("a"), 5, State::Tombstone)]),
            clear(1),
        ],
    ]
}

fn request() -> impl Strategy<Value = Request> {
    let limit = select(vec![0, 1, 2, usize::MAX]);
    let retention = select(vec![Retention::Old(0), Retention::Old(2), Retention::Unlimited]);
    let bucket = select(vec![Bucket::objects(), Bucket::uploads()]);
    prop_oneof![
            10 => write(),
    4 => row_request(),
    1 => Just(Request::Bucket(BucketRequest::Sizes)),
    1 => select(vec![Request::Bucket(BucketRequest::Delete { bucket: other_bucket() }), Request::Bucket(BucketRequest::Create { bucket: other_bucket() })]),
            4 => (any_path(), 1_u64..4).prop_map(|(path, version)| {
                Request::Version(VersionRequest::Remove { path, version: version_of(version) })
            }),
            3 => limit.clone().prop_map(|limit| Request::Garbage(GarbageRequest::Clear { limit })),
            2 => limit.prop_map(|limit| Request::Garbage(GarbageRequest::ClearLater { limit, parts_after: Duration::MAX })),
            1 => any::<bool>().prop_map(|hold| Request::Recovery(RecoveryRequest::HoldParts { hold })),
            1 => (bucket, retention).prop_map(|(bucket, retention)| Request::Bucket(BucketRequest::SetRetention { bucket, retention })),
            1 => vec(held(), 0..4).prop_map(|versions| Request::Recovery(RecoveryRequest::RestoreVersions { versions })),
        ]
}

fn other_bucket() -> Bucket {
    "other".parse().expect("a name")
}

fn record(number: u64, path: ObjectPath) -> Box<UploadRecord> {
    let (begun, content_type) = (WallTime::from_millis(1_000_000_000_000 + number), "a/b c".parse().ok());
    let metadata = Metadata::default().with_properties("s3-tagging=a=b".parse().expect("properties"));
    Box::new(UploadRecord { id: upload(number), path, begun, bucket_created: None, content_type, metadata })
}

fn row_request() -> impl Strategy<Value = Request> {
    let targets = vec![path("a"), path("a/é"), path("b"), ObjectPath { bucket: other_bucket(), ..path("a") }];
    let created = select(vec![None, None, Some(WallTime::from_millis(7))]);
    let record = (1_u64..3, select(targets), created)
        .prop_map(|(number, path, bucket_created)| Box::new(UploadRecord { bucket_created, ..*record(number, path) }));
    let (id, text, limit) =
        ((1_u64..3).prop_map(upload), select(vec!["", "a", "a/", "a\0", "b"]), select(vec![0, 1, 1000]));
    let behind = select(vec![None, Some(upload(1)), UploadId::read("0\0").ok()]);
    let request = prop_oneof![
    3 => record.clone().prop_map(UploadRequest::Begin),
    1 => record.clone().prop_map(|record| {
    let properties = record.metadata.properties().clone();
    let made = CompletedUpload { version: Version::FIRST, has_id: true, size_bytes: 5, properties };
    UploadRequest::RestoreCompletion(Box::new(Completion { ended: record.begun, record: *record, made }))
    }),
    3 => record.prop_map(UploadRequest::Restore),
    1 => id.clone().prop_map(|id| UploadRequest::End { id }),
    1 => id.clone().prop_map(|id| UploadRequest::Read { id }),
    1 => (id, select(vec!["", "00001"]), limit.clone()).prop_map(|(id, after, limit)| {
    UploadRequest::Parts { id, path: path("a"), after: after.into(), limit }
    }),
    2 => (text.clone(), text, behind, limit).prop_map(|(prefix, key, id, limit)| {
    UploadRequest::List(UploadQuery::new(Bucket::objects(), prefix, limit).behind(key, id.as_ref()))
    }),
    ];
    request.prop_map(Into::into)
}

/// Reads everything about these uploads and objects.
pub(crate) fn all_that_is_there() -> Vec<Request> {
    let versions = |path| Request::List(ListRequest::VersionsOfKey { path, before: None, limit: usize::MAX });
    let query = |bucket| lode_core::catalog::listing::ListQuery {
        bucket,
        prefix: String::new(),
        delimiter: None,
        after: None,
        limit: 1000,
    };
    let list = [Bucket::uploads(), Bucket::objects()].map(|bucket| Request::List(ListRequest::Objects(query(bucket))));
    let uploads = [1, 1000].map(|limit| Request::List(ListRequest::UploadMarkers { after: None, limit }));
    let many = [Bucket::uploads(), Bucket::objects()].map(|bucket| {
        // Some keys are in the other bucket, and each is there twice.
        Request::Version(VersionRequest::ReadMany {
            bucket,
            keys: paths().into_iter().chain(paths()).map(|path| path.key).collect(),
        })
    });
    let rows = [1, 2].map(|number| {
        UploadRequest::Parts { id: upload(number), path: path("a"), after: String::new(), limit: usize::MAX }.into()
    });
    let open = [Bucket::objects(), other_bucket()]
        .map(|bucket| UploadRequest::List(UploadQuery::new(bucket, "", 1000)).into());
    let sizes = [Request::Bucket(BucketRequest::Sizes)];
    paths()
        .into_iter()
        .map(versions)
        .chain(list)
        .chain(many)
        .chain(uploads)
        .chain(rows)
        .chain(open)
        .chain(sizes)
        .collect()
}

fn keeping_parts(keys: impl IntoIterator<Item = lode_core::object::Key>) -> CommitOptions {
    CommitOptions { kept_parts: Some(std::sync::Arc::new(keys.into_iter().collect())), ..CommitOptions::default() }
}

fn write() -> impl Strategy<Value = Request> {
    let keeping = |parts: &[u64]| {
        let keys = parts.iter().flat_map(|part| [1, 2].map(|of| part_path(of, *part).key));
        keeping_parts(keys)
    };
    let options = select(vec![CommitOptions::default(), keeping(&[]), keeping(&[1])]);
    (any_path(), 0_u64..80, state(), options).prop_map(|(path, number, state, options)| {
        let holders = vec!["10.0.0.1:1".parse().expect("an address")];
        let blob = blob(1, number);
        Request::Version(VersionRequest::Commit(Commit {
            path,
            blob,
            state,
            holders,
            conditions: Conditions::default(),
            options,
        }))
    })
}

fn held() -> impl Strategy<Value = HeldBlob> {
    (any_path(), 0_u64..40, state(), 1_u64..4).prop_map(|(path, number, state, version)| {
        let written = WallTime::from_millis(1_000_000_000_000 + version);
        let record = VersionRecord { version: version_of(version), blob: blob(1, number), state, written };
        HeldBlob { path, record, holders: Vec::new(), retired: Vec::new() }
    })
}

fn state() -> impl Strategy<Value = State> {
    let uploads = select(vec![vec![1], vec![2], vec![1, 2], vec![3], vec![4], vec![1, 4]]);
    let object = |properties| object_with(properties);
    prop_oneof![
        1 => Just(State::Tombstone),
        4 => Just(object(Properties::default())),
        4 => (uploads, select(vec![0, 1, 2, 3, 4])).prop_map(move |(uploads, made_by)| object(pieces_of(&uploads, made_by))),
    ]
}

fn object_with(properties: Properties) -> State {
    let metadata = Metadata::default().with_properties(properties);
    State::Object(Stored::of_blob(5, Checksum::new([1; 32]), None, metadata))
}

/// The properties of an object with parts of these uploads, completed from the upload `made_by` if that is not zero.
fn pieces_of(uploads: &[u64], made_by: u64) -> Properties {
    let pieces = Extents::new(100, 5, uploads.iter().map(|number| upload(*number)).collect()).expect("pieces");
    let mut properties = Properties::default().with_pieces(&pieces).expect("properties");
    if made_by > 0 {
        properties.insert("s3-upload", upload(made_by).as_str()).expect("properties");
    }
    properties
}

fn any_path() -> impl Strategy<Value = ObjectPath> {
    select(paths())
}

fn paths() -> Vec<ObjectPath> {
    let uploads = [1, 2].map(|number| upload_path(&upload(number)).expect("a path"));
    let parts = [(1, 1), (1, 2), (2, 1), (3, 1), (4, 1)].map(|(number, part)| part_path(number, part));
    uploads.into_iter().chain(parts).chain(["a", "b", "c"].map(path)).collect()
}

/// Two are single uploads. The first of them was to be finished long ago, and the other will never be too old.
fn upload(number: u64) -> UploadId {
    match number {
        3 => single_upload(WallTime::EPOCH, 0).expect("an ID"),
        4 => single_upload(WallTime::from_millis(0xffff_ffff_ffff), 0).expect("an ID"),
        _ => UploadId::read(&format!("{number:048x}")).expect("an ID"),
    }
}

fn part_path(of: u64, part: u64) -> ObjectPath {
    let key = format!("{}{part:05}", parts_prefix(&upload(of)));
    ObjectPath { bucket: Bucket::uploads(), key: key.parse().expect("a key") }
}

fn version_of(number: u64) -> Version {
    Version::new(number).expect("a version")
}

fn commit(path: ObjectPath, number: u64, state: State) -> Request {
    let conditions = Conditions::default();
    Request::Version(VersionRequest::Commit(Commit {
        path,
        blob: blob(9, number),
        state,
        holders: Vec::new(),
        conditions,
        options: Default::default(),
    }))
}

/// While an object with pieces is removed and the catalog clears what is left, others copy the object. Either a copy is
/// refused, or the parts stay.
pub(crate) fn a_copy_has_its_parts(handles: Handles<'_>, rounds: u64) {
    let any = &*handles[0];
    ask(any, Request::Bucket(BucketRequest::Create { bucket: Bucket::uploads() }));
    let (mut copied, mut refused) = (0, 0);
    for round in 0..rounds {
        let id = round + 100;
        let (part, first) = (part_path(id, 1), path("first"));
        let number = |step: u64| round * 100 + step;
        let plain = || object_with(Properties::default());
        ask(any, UploadRequest::Begin(record(id, first.clone())).into());
        for request in [
            commit(part.clone(), number(1), plain()),
            commit(first.clone(), number(2), object_with(pieces_of(&[id], id))),
        ] {
            assert!(matches!(ask(any, request), Answer::Version(VersionAnswer::Written(_))), "round {round}");
        }

        let copy = path("copy");
        let answers = race(handles, |racer| match racer {
            0 => commit(first.clone(), number(3), State::Tombstone),
            racer if racer % 4 == 1 => {
                commit(copy.clone(), number(10 + racer as u64), object_with(pieces_of(&[id], 0)))
            }
            _ => Request::Garbage(GarbageRequest::Clear { limit: 10 }),
        });
        while ask(any, Request::Garbage(GarbageRequest::Clear { limit: 10 }))
            == Answer::Garbage(GarbageAnswer::Cleared(true))
        {}
        // The first racer writes a tombstone.
        let is_copied =
            answers.iter().skip(1).any(|answer| matches!(answer, Answer::Version(VersionAnswer::Written(_))));
        let found = ask(any, Request::Version(VersionRequest::Read { path: part, version: None }));
        assert_eq!(
            matches!(found, Answer::Version(VersionAnswer::Found(Some(_)))),
            is_copied,
            "round {round}: {answers:?}"
        );
        (copied, refused) = (copied + u64::from(is_copied), refused + u64::from(!is_copied));
        if is_copied {
            ask(any, commit(copy, number(99), State::Tombstone));
        }
    }
    println!("{copied} objects were copied in time, and {refused} were not");
}

/// Clients complete, abort and add to one upload at once. It ends once, and its bytes leave the size of the bucket.
pub(crate) fn an_upload_ends_once(handles: Handles<'_>, rounds: u64) {
    let any = &*handles[0];
    ask(any, Request::Bucket(BucketRequest::Create { bucket: Bucket::uploads() }));
    let size = || {
        let found = ask(any, Request::Bucket(BucketRequest::Settings { bucket: Bucket::objects() }));
        let Answer::Bucket(BucketAnswer::Settings(Some(settings))) = found else { panic!("{found:?}") };
        settings.size.expect("a size").bytes
    };
    for round in 0..rounds {
        let (id, target, before) = (round + 10_000, path(&format!("raced{round}")), size());
        let number = |step: usize| id * 100 + step as u64;
        ask(any, UploadRequest::Begin(record(id, target.clone())).into());
        let ends = |racer: usize| racer.is_multiple_of(2);
        let answers = race(handles, |racer| match racer {
            racer if !ends(racer) => {
                commit(part_path(id, racer as u64), number(racer), object_with(Properties::default()))
            }
            2 if round % 2 == 0 => UploadRequest::End { id: upload(id) }.into(),
            racer => commit(target.clone(), number(racer), object_with(pieces_of(&[id], id))),
        });
        let ended: Vec<_> = answers
            .iter()
            .enumerate()
            .filter(|(racer, answer)| ends(*racer) && **answer != Answer::NoSuchUpload)
            .collect();
        let [(_, ending)] = ended[..] else { panic!("round {round}: {answers:?}") };
        assert_eq!(size() - before, if *ending == Answer::Done { 0 } else { 100 }, "round {round}: {answers:?}");
    }
}
