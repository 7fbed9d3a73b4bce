//! Buckets that are deleted while clients write to them, or while they contain many deleted objects.

use std::time::Duration;

use futures::future::join_all;
use lode_core::catalog::changes::Subject;
use lode_core::catalog::history::HistoryRequest;
use lode_core::catalog::interface::{
    Answer, BucketAnswer, BucketRequest, ChangeLogRequest, GarbageAnswer, GarbageRequest, RecoveryRequest, Request,
    VersionAnswer,
};
use lode_core::catalog::{KEYS_CLEARED_AT_A_TIME, State};
use lode_core::object::{Bucket, ObjectPath};

use super::races::{Handles, race};
use super::{ask, blob, commit, object};

fn in_bucket(bucket: &Bucket, key: u64) -> ObjectPath {
    ObjectPath { bucket: bucket.clone(), key: format!("{key}").parse().expect("a key") }
}

/// Some clients delete an empty bucket while others write to it. Afterwards the bucket either is gone or contains
/// something.
pub(crate) fn one_is_deleted_or_written(handles: Handles<'_>, rounds: u64) {
    let (mut deleted, mut written) = (0, 0);
    for round in 0..rounds {
        let bucket: Bucket = format!("round-{round}").parse().expect("a bucket");
        let created = ask(&*handles[0], Request::Bucket(BucketRequest::Create { bucket: bucket.clone() }));
        assert_eq!(created, Answer::Bucket(BucketAnswer::Created));
        let answers = race(handles, |racer| match (racer as u64 + round) % 3 {
            0 => Request::Bucket(BucketRequest::Delete { bucket: bucket.clone() }),
            _ => commit(&in_bucket(&bucket, racer as u64), blob(racer as u64 + 1, round), object(1), &[]),
        });
        let is_written = answers.iter().any(|answer| matches!(answer, Answer::Version(VersionAnswer::Written(_))));
        let is_deleted = answers.iter().filter(|answer| **answer == Answer::Bucket(BucketAnswer::Deleted)).count();
        assert_eq!(is_deleted, usize::from(!is_written), "round {round}: {answers:?}");
        let again = ask(&**handles.last().expect("a handle"), Request::Bucket(BucketRequest::Delete { bucket }));
        let expected = if is_written { Answer::Bucket(BucketAnswer::NotEmpty) } else { Answer::NoSuchBucket };
        assert_eq!(again, expected, "round {round}");
        (deleted, written) = (deleted + is_deleted, written + usize::from(is_written));
    }
    println!("{deleted} buckets were deleted first, and {written} were written first");
}

/// A large bucket is deleted in steps, so that no concurrent writer has to wait long. Its version numbers are not
/// reused.
pub(crate) fn a_large_one_goes_in_steps(handles: Handles<'_>) {
    let (catalog, bucket) = (&*handles[0], "large".parse::<Bucket>().expect("a bucket"));
    let (create, delete) = (
        Request::Bucket(BucketRequest::Create { bucket: bucket.clone() }),
        Request::Bucket(BucketRequest::Delete { bucket: bucket.clone() }),
    );
    ask(catalog, create.clone());
    let keys = KEYS_CLEARED_AT_A_TIME as u64 * 3 / 2;
    for (number, state) in (0..).zip([object(1), State::Tombstone]) {
        let write = |key| catalog.execute(commit(&in_bucket(&bucket, key), blob(number + 1, key), state.clone(), &[]));
        // Small batches, so that no request waits long for a connection.
        for from in (0..keys).step_by(20) {
            let answers = smol::block_on(join_all((from..from + 20).map(write)));
            assert!(
                answers.iter().all(|answer| matches!(answer, Ok(Answer::Version(VersionAnswer::Written(_))))),
                "{answers:?}"
            );
        }
    }
    assert_eq!(ask(catalog, delete.clone()), Answer::Bucket(BucketAnswer::Shrunk));
    assert_eq!(ask(catalog, delete.clone()), Answer::Bucket(BucketAnswer::Deleted));
    assert_eq!(ask(catalog, delete), Answer::NoSuchBucket);
    assert_eq!(ask(catalog, create), Answer::Bucket(BucketAnswer::Created));
    let answer = ask(catalog, commit(&in_bucket(&bucket, 0), blob(9, 9), object(1), &[]));
    assert!(
        matches!(&answer, Answer::Version(VersionAnswer::Written(written)) if written.version.number() == 3),
        "{answer:?}"
    );
    let garbage = Request::Garbage(GarbageRequest::List { after: None, limit: usize::MAX });
    let Answer::Garbage(GarbageAnswer::Listed(garbage)) = ask(catalog, garbage) else { panic!("garbage") };
    assert_eq!(garbage.len() as u64, keys * 2);
}

/// Each step logs the tombstones that it has cleared, and no others. Clients wait only for those of the last step.
pub(crate) fn a_large_one_with_an_undo_window_logs_its_tombstones(handles: Handles<'_>) {
    let (catalog, bucket) = (&*handles[0], "large".parse::<Bucket>().expect("a bucket"));
    ask(catalog, Request::Bucket(BucketRequest::Create { bucket: bucket.clone() }));
    let keys = KEYS_CLEARED_AT_A_TIME + 20;
    for (number, state) in (0..).zip([object(1), State::Tombstone]) {
        let write = |key| catalog.execute(commit(&in_bucket(&bucket, key), blob(number + 1, key), state.clone(), &[]));
        for from in (0..keys as u64).step_by(20) {
            let answers = smol::block_on(join_all((from..from + 20).map(write)));
            assert!(answers.iter().all(Result::is_ok), "{answers:?}");
        }
    }
    let length = Duration::from_secs(3600);
    ask(catalog, HistoryRequest::SetWindow { bucket: bucket.clone(), length, at_once: false }.into());
    let removals = |only_marked| {
        let list = ChangeLogRequest::List { only_marked, after: None, limit: 2 * keys };
        let Answer::ChangeLog(page) = ask(catalog, Request::ChangeLog(list)) else { panic!("a page of changes") };
        page.changes.iter().filter(|change| matches!(change.subject, Subject::Removal { .. })).count()
    };

    let delete = Request::Bucket(BucketRequest::Delete { bucket });
    assert_eq!(ask(catalog, delete.clone()), Answer::Bucket(BucketAnswer::Shrunk));
    assert_eq!((removals(false), removals(true)), (KEYS_CLEARED_AT_A_TIME, 0));
    assert_eq!(ask(catalog, delete), Answer::Bucket(BucketAnswer::Deleted));
    assert_eq!((removals(false), removals(true)), (keys, keys - KEYS_CLEARED_AT_A_TIME));
}

/// The bucket, its versioning and its first delete marker are from a clock that was years ahead.
pub(crate) fn new_objects_get_the_present_time(catalog: &dyn lode_smol::catalog::Catalog) {
    use lode_core::catalog::{BucketVersioning, State, Versioning};
    use lode_core::object::{Metadata, Properties};
    let (bucket, ahead): (Bucket, _) =
        ("ahead".parse().unwrap(), lode_core::base::time::WallTime::from_millis(1 << 42));
    ask(catalog, Request::Recovery(RecoveryRequest::RestoreBucket { bucket: bucket.clone(), created: Some(ahead) }));
    ask(
        catalog,
        Request::Recovery(RecoveryRequest::RestoreVersioning {
            bucket: bucket.clone(),
            versioning: BucketVersioning { mode: Versioning::Enabled, since: ahead },
        }),
    );
    let State::Object(mut stored) = object(1) else { unreachable!() };
    stored.metadata = Metadata::default().with_properties(Properties::default().of_bucket(ahead).unwrap());
    let (path, state) = (ObjectPath { bucket, key: "a".parse().unwrap() }, State::Object(stored));
    for (number, state) in (1..).zip([state.clone(), State::Tombstone, state]) {
        let Answer::Version(VersionAnswer::Written(done)) = ask(catalog, commit(&path, blob(1, number), state, &[]))
        else {
            panic!("{number} is not written")
        };
        assert_eq!(
            done.written.unwrap() > ahead,
            number > 1,
            "only a tombstone needs that time, and no version may come before it"
        );
    }
}
