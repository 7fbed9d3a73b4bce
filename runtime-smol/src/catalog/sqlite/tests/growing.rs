//! Tests that the journal does not grow without bound.

use super::*;
use lode_core::catalog::interface::{BucketRequest, Request, ServerRequest};
use std::fs;

fn journal_bytes(file: &Path) -> u64 {
    fs::metadata(file.with_extension("db-wal")).unwrap().len()
}

fn write(catalog: &SqliteCatalog, numbers: std::ops::Range<u64>) {
    let numbers: Vec<u64> = numbers.collect();
    for some in numbers.chunks(256) {
        let asked = some.iter().map(|number| catalog.execute(commit(&format!("key-{number}"), *number, 1)));
        assert!(smol::block_on(futures::future::join_all(asked)).iter().all(is_written));
    }
}

#[test]
#[ignore = "takes half a minute"]
fn the_journal_begins_anew() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog.db");
    let catalog = open(&file);
    write(&catalog, 0..20_000);
    let bytes = journal_bytes(&file);
    assert!(bytes < 32 << 20, "{bytes}");
}

#[test]
fn the_other_thread_copies_the_journal_only_into_the_file_that_was_opened() {
    use crate::catalog::sqlite::checkpoint::Checkpoints;
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog.db");
    let connection = crate::catalog::sqlite::open::for_writing(&file).unwrap();
    connection.execute_batch("CREATE TABLE large AS SELECT zeroblob(17 << 20)").unwrap();
    for (opened, is_copied) in [(folder.path(), false), (file.as_path(), true)] {
        let mut checkpoints = Checkpoints::new(&file, FileId::at(opened));
        checkpoints.after_commit(&connection, || {});
        checkpoints.finish(&connection);
        assert_eq!(journal::progress(&connection).unwrap().left() == 0, is_copied);
    }
}

#[test]
fn a_transaction_that_outgrows_the_cache_is_whole_after_a_crash() {
    let folder = tempfile::tempdir().unwrap();
    let [file, copy] = ["catalog.db", "copy.db"].map(|name| folder.path().join(name));
    let connection = crate::catalog::sqlite::open::for_writing(&file).unwrap();
    // The commit overwrites frames of its own transaction, and reads them again for their checksums.
    let writes = "PRAGMA cache_size = 50; BEGIN;
        CREATE TABLE large AS WITH numbers (n) AS (VALUES (1) UNION SELECT n + 1 FROM numbers WHERE n < 300)
            SELECT n, randomblob(3000) FROM numbers;
        UPDATE large SET n = 2";
    connection.execute_batch(writes).unwrap();
    tail::Tail::open(&file).during(|| connection.execute_batch("COMMIT")).unwrap();
    for ending in ["db", "db-wal"] {
        fs::copy(file.with_extension(ending), copy.with_extension(ending)).unwrap();
    }
    let recovered = crate::catalog::sqlite::open::for_writing(&copy).unwrap();
    assert_eq!(recovered.query_row("SELECT sum(n) FROM large", (), |row| row.get(0)), Ok(600));
}

#[test]
#[ignore = "takes half a minute"]
fn a_reader_that_was_in_its_way_is_forgotten() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog.db");
    let catalog = open(&file);
    write(&catalog, 0..1);
    let reader = rusqlite::Connection::open(&file).unwrap();
    reader.execute_batch("BEGIN; SELECT * FROM versions").unwrap();
    write(&catalog, 1..25_000);
    assert!(journal_bytes(&file) > 64 << 20, "{}", journal_bytes(&file));
    reader.execute_batch("COMMIT").unwrap();
    write(&catalog, 25_000..26_000);
    assert!(journal_bytes(&file) <= 64 << 20, "{}", journal_bytes(&file));
}

#[test]
fn after_a_failed_sync_the_journal_is_kept_until_the_next_start() {
    use crate::catalog::sqlite::checkpoint::{Checkpoints, note_failure};
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog.db");
    open(&file).close();
    let connection = crate::catalog::sqlite::open::for_writing(&file).unwrap();
    for (code, is_copied) in [(rusqlite::ffi::SQLITE_FULL, true), (rusqlite::ffi::SQLITE_IOERR_FSYNC, false)] {
        journal::write_next_to_nothing(&connection).unwrap();
        note_failure(&connection, &rusqlite::Error::SqliteFailure(rusqlite::ffi::Error::new(code), None)).unwrap();
        Checkpoints::new(&file, None).begin_anew(&connection);
        assert_eq!(journal::progress(&connection).unwrap().copied > 0, is_copied);
    }
    drop(connection);
    assert!(journal_bytes(&file) > 0);
}

#[test]
fn after_a_failed_sync_nothing_is_answered_and_the_close_keeps_the_journal() {
    use crate::catalog::sqlite::checkpoint;
    use crate::catalog::sqlite::open::for_writing;
    use crate::catalog::sqlite::place::FileId;
    use crate::catalog::sqlite::writer::Writer;
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog.db");
    let mut catalog = open(&file);
    let connection = for_writing(&file).unwrap();
    let failure = rusqlite::Error::SqliteFailure(rusqlite::ffi::Error::new(rusqlite::ffi::SQLITE_IOERR_FSYNC), None);
    checkpoint::note_failure(&connection, &failure).unwrap();
    catalog.writer = Writer::new(connection, &file, &file, FileId::at(&file)).spawn().unwrap();
    let write = || Request::Server(ServerRequest::Register { uploader: lode_core::base::id::Incarnation::new(1) });
    smol::block_on(catalog.execute(write())).unwrap();
    for request in [write(), Request::Bucket(BucketRequest::List)] {
        assert!(smol::block_on(catalog.execute(request)).is_err());
    }
    catalog.close();
    assert!(journal_bytes(&file) > 0);
}
