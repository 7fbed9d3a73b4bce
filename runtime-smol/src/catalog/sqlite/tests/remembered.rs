//! Tests that cached answers match what a read would return.

use std::cell::Cell;

use rusqlite::Connection;

use super::super::remembered::Remembered;
use super::path;
use lode_core::catalog::interface::{Answer, BucketAnswer, BucketRequest, Request, VersionAnswer, VersionRequest};

#[test]
fn nothing_is_read_twice_until_somebody_writes() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    let [one, other] = [(); 2].map(|()| Connection::open(&file).unwrap());
    one.execute_batch("PRAGMA journal_mode = wal; CREATE TABLE numbers (number)").unwrap();
    let (remembered, reads) = (Remembered::new(&file).unwrap(), Cell::new(0));
    let read = |key: &str| {
        let answer =
            remembered.or_read(&Request::Version(VersionRequest::Read { path: path(key), version: None }), || {
                reads.set(reads.get() + 1);
                Ok::<_, ()>(Answer::Version(VersionAnswer::Found(None)))
            });
        assert_eq!(answer, Ok(Answer::Version(VersionAnswer::Found(None))));
        reads.get()
    };
    let read_settings = || {
        let answer =
            remembered.or_read(&Request::Bucket(BucketRequest::Configuration { bucket: path("a").bucket }), || {
                reads.set(reads.get() + 1);
                Ok::<_, ()>(Answer::Bucket(BucketAnswer::Settings(None)))
            });
        assert_eq!(answer, Ok(Answer::Bucket(BucketAnswer::Settings(None))));
        reads.get()
    };
    assert_eq!([read("a"), read("a"), read("b"), read("a"), read("b")], [1, 1, 2, 2, 2]);
    for (written, writer) in (1..).zip([&one, &other, &one]) {
        writer.execute("INSERT INTO numbers VALUES (1)", ()).unwrap();
        assert_eq!([read("a"), read("a")], [2 + written; 2], "somebody has written");
    }
    assert_eq!([read_settings(), read_settings()], [6, 6]);
    other.execute("INSERT INTO numbers VALUES (1)", ()).unwrap();
    assert_eq!([read("a"), read_settings(), read_settings()], [7, 8, 8]);
}

#[test]
fn what_is_read_while_somebody_writes_is_not_remembered() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    let writer = Connection::open(&file).unwrap();
    writer.execute_batch("PRAGMA journal_mode = wal; CREATE TABLE numbers (number)").unwrap();
    let (remembered, reads) = (Remembered::new(&file).unwrap(), Cell::new(0));
    for expected in [1, 2, 3] {
        let answer =
            remembered.or_read(&Request::Version(VersionRequest::Read { path: path("a"), version: None }), || {
                reads.set(reads.get() + 1);
                writer
                    .execute("INSERT INTO numbers VALUES (1)", ())
                    .map(|_| Answer::Version(VersionAnswer::Found(None)))
            });
        assert_eq!((answer, reads.get()), (Ok(Answer::Version(VersionAnswer::Found(None))), expected));
    }
}
