//! Tests of what is specific to SQLite. The suites in `tests/tests/scenarios/catalog` check the answers of all catalogs.

mod full_disk;
mod groups;
mod growing;
mod links;

mod migration;
mod opening;
mod remembered;
mod seals;

use super::*;
use lode_core::base::address::ServerAddress;
use lode_core::base::checksum::Checksum;
use lode_core::catalog::interface::{
    Answer, BlobRequest, Commit, GarbageRequest, Request, VersionAnswer, VersionRequest,
};
use lode_core::catalog::{State, Stored};
use lode_core::http::conditions::Conditions;
use lode_core::object::{BlobId, Bucket, Metadata, ObjectPath, Version};
use std::time::Duration;

const UNDO_TO_9: &str = concat!(
    include_str!("schema_16_undo.sql"),
    include_str!("schema_15_undo.sql"),
    include_str!("schema_14_undo.sql"),
    include_str!("schema_13_undo.sql"),
    include_str!("schema_12_undo.sql"),
    include_str!("schema_11_undo.sql"),
    include_str!("schema_10_undo.sql")
);

fn open(path: &Path) -> SqliteCatalog {
    SqliteCatalog::open(path).unwrap()
}

fn ask(catalog: &SqliteCatalog, request: Request) -> Result<Answer, CatalogFailure> {
    smol::block_on(catalog.execute(request))
}

fn blob(number: u64) -> BlobId {
    format!("{:016x}-{number:016x}", 1).parse().unwrap()
}

fn path(key: &str) -> ObjectPath {
    ObjectPath { bucket: Bucket::objects(), key: key.parse().unwrap() }
}

/// A commit of an object of this size. It has 2,000 bytes of metadata, so that few writes fill a lot of space.
fn commit(key: &str, number: u64, size_bytes: u64) -> Request {
    let mut metadata = Metadata::default();
    metadata.insert("note", &"x".repeat(2000)).unwrap();
    let state = State::Object(Stored { size_bytes, checksum: Checksum::new([1; 32]), content_type: None, metadata });
    let (holders, conditions) = (vec!["10.0.0.1:1".parse().unwrap()], Conditions::default());
    Request::Version(VersionRequest::Commit(Commit {
        path: path(key),
        blob: blob(number),
        state,
        holders,
        conditions,
        options: Default::default(),
    }))
}

fn is_there(catalog: &SqliteCatalog, key: &str) -> bool {
    let read = Request::Version(VersionRequest::Read { path: path(key), version: None });
    matches!(ask(catalog, read), Ok(Answer::Version(VersionAnswer::Found(Some(_)))))
}

fn is_written(outcome: &Result<Answer, CatalogFailure>) -> bool {
    matches!(outcome, Ok(Answer::Version(VersionAnswer::Written(_))))
}

#[test]
fn what_is_wrong_with_one_write_harms_no_other() {
    let folder = tempfile::tempdir().unwrap();
    let catalog = open(&folder.path().join("catalog"));
    let too_large = i64::MAX.cast_unsigned() + 1;
    let size = |number: u64| if number % 7 == 3 { too_large } else { number };
    let asked = (0..100).map(|number| catalog.execute(commit(&number.to_string(), number, size(number))));
    let outcomes = smol::block_on(futures::future::join_all(asked));
    for (number, outcome) in (0..).zip(outcomes) {
        let is_sound = size(number) != too_large;
        assert_eq!(is_written(&outcome), is_sound, "{outcome:?}");
        assert_eq!(is_there(&catalog, &number.to_string()), is_sound);
        assert!(is_sound || matches!(outcome, Err(CatalogFailure::Unavailable { .. })), "{outcome:?}");
    }
}

#[test]
fn nothing_is_left_of_a_blob_that_is_forgotten() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    let catalog = open(&file);
    let (blob, lasting, garbage_age) = (blob(0), Duration::MAX, Duration::ZERO);
    let by = lode_core::base::id::Incarnation::new(1);
    let [one, two]: [ServerAddress; 2] = ["10.0.0.1:1", "10.0.0.2:1"].map(|server| server.parse().unwrap());
    for request in [
        commit("a", 0, 1),
        Request::Blob(BlobRequest::NoteHolders { blob, held: vec![two.clone()], gone: vec![] }),
        Request::Blob(BlobRequest::ClaimRepair { blob, by, lasting }),
        Request::Blob(BlobRequest::Retire { blob, by, server: two.clone(), keep: vec![one.clone()] }),
        Request::Version(VersionRequest::Remove { path: path("a"), version: Version::FIRST }),
        Request::Garbage(GarbageRequest::NoteRemoved { server: two, blobs: vec![blob] }),
        Request::Garbage(GarbageRequest::NoteRemoved { server: one, blobs: vec![blob] }),
        Request::Garbage(GarbageRequest::Forget { garbage_age, limit: 1 }),
    ] {
        ask(&catalog, request).unwrap();
    }
    let connection = rusqlite::Connection::open(&file).unwrap();
    for (table, rows) in
        [("versions", 0), ("listed", 0), ("held_ranges", 0), ("garbage", 0), ("claims", 0), ("removed", 1)]
    {
        let count = connection.query_row(&format!("SELECT count(*) FROM {table}"), (), |row| row.get(0));
        assert_eq!(count, Ok(rows), "{table}");
    }
}
