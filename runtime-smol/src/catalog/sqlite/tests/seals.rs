//! Tests that each flipped bit is found, and that copies of the file keep the checksums of their pages.

use super::UNDO_TO_9;
use super::*;
use crate::base::small_disk::{run_again_on_a_small_disk, small_disk};
use crate::catalog::sqlite::change_log::carry_out;
use crate::catalog::sqlite::damage::are_seals_whole;
use crate::catalog::sqlite::place::with_suffix;
use crate::catalog::sqlite::seal::PAGE_BYTES;
use lode_core::base::time::WallTime;
use lode_core::catalog::KeyRequest;
use lode_core::catalog::interface::{
    BlobRequest, BucketRequest, ChangeLogRequest, GarbageRequest, ListRequest, Request, VersionRequest,
};
use lode_core::catalog::listing::ListQuery;
use lode_core::object::Version;
use rusqlite::Connection;
use rusqlite::types::Value;
use std::fs;
use std::os::unix::fs::FileExt as _;

const OBJECTS: u64 = 12;

/// Rows for the tables and indexes that the commits leave empty, and a page that is not in use.
const OTHER_ROWS: &str = "
    INSERT INTO removed VALUES (1, 'gone', 3);
    INSERT INTO garbage VALUES (unhex(printf('%032d', 1)), 1, 5, '10.0.0.1:1'), (unhex(printf('%032d', 2)), NULL, 5, '');
    INSERT INTO claims SELECT blob, 5, 6 FROM versions;
    INSERT INTO locks SELECT blob, 7 FROM versions;
    INSERT INTO piece_references SELECT 'aa', blob FROM versions;
    INSERT OR IGNORE INTO uploaders VALUES (1);
    INSERT INTO forgotten VALUES (zeroblob(8), zeroblob(16));
    INSERT INTO forgotten_versions SELECT * FROM forgotten;
    INSERT INTO listed VALUES (1, printf('%048d', 1), 1, 1, zeroblob(32), 1, NULL, NULL, 0);
    UPDATE versions SET foreign_id = hex(blob);
    INSERT OR IGNORE INTO bucket_creations VALUES (1, 1, NULL);
    INSERT INTO bucket_settings VALUES (1, 'redundancy', '3');
    INSERT INTO bucket_versioning VALUES (1, 'Enabled', 1);
    INSERT INTO buckets_to_clear VALUES (1, '');
    INSERT INTO uploads (id, bucket, key, record, bytes, ended) VALUES ('aa', 'b', 'k', '', 1, NULL), ('bb', 'b', 'k', '', 1, 5);
    INSERT OR IGNORE INTO uploads_to_clear VALUES ('aa');
    INSERT INTO unfinished_uploads VALUES ('aa');
    INSERT INTO deleted_buckets VALUES ('former', 1, '');
    INSERT INTO histories (id, bucket, created) VALUES (1, 'former', 1);
    INSERT INTO events VALUES (1, 5, 1, 'k', 'tagged', 1, 0, NULL, NULL, 'request', '', '', '', NULL, 4, 0, NULL);
    INSERT INTO kept VALUES (1, 'k', 1, x'00000000000000000000000000000003', 1, 5, NULL, NULL, NULL, NULL, NULL, '', '', 0);
    INSERT INTO outbox VALUES ('queue', 1, 5, '', 'digest', 5, 1, '');
    INSERT INTO listeners VALUES ('former', 'queue', 5);
    INSERT INTO dead_uploads VALUES ('cc', 5);
    INSERT INTO records VALUES ('long', 'one', hex(zeroblob(10000))), ('removed', 'one', hex(zeroblob(5000)));
    INSERT INTO records VALUES ('identity', 'tokens', json_object('kind', 'tokens', 'secret', 'a'));
    DELETE FROM records WHERE kind = 'removed'";

/// Makes a closed catalog with some objects.
fn make(file: &Path) {
    let catalog = open(file);
    (0..OBJECTS).for_each(|number| assert!(is_written(&ask(&catalog, commit(&number.to_string(), number, 1)))));
}

fn is_sealed(file: &Path) -> bool {
    vfs::is_sealed(&open::for_reading(file).unwrap()).unwrap()
}

fn assert_sealed_and_whole(file: &Path) {
    let catalog = open(file);
    assert!((0..OBJECTS).all(|number| is_there(&catalog, &number.to_string())));
    catalog.close();
    assert!(is_sealed(file) && passes_the_quick_way(file));
    assert_eq!(SqliteCatalog::damage(file), None);
}

/// `damage` is content with this only until any test of this process has met damage.
fn passes_the_quick_way(file: &Path) -> bool {
    let pages = Connection::open(file).and_then(|plain| plain.pragma_query_value(None, "page_count", |row| row.get(0)));
    are_seals_whole(file, pages.unwrap_or(1)).unwrap()
}

fn flip(file: &Path, offset: usize, bit: usize) {
    let (file, mut byte) = (fs::File::options().read(true).write(true).open(file).unwrap(), [0]);
    file.read_exact_at(&mut byte, offset as u64).unwrap();
    file.write_all_at(&[byte[0] ^ (1 << bit)], offset as u64).unwrap();
}

fn rows(connection: &Connection, select: &str) -> Result<Vec<Vec<Value>>, rusqlite::Error> {
    let mut select = connection.prepare(select)?;
    let columns = select.column_count();
    select.query_map((), |row| (0..columns).map(|column| row.get(column)).collect())?.collect()
}

/// The pages of each table and index.
fn trees(file: &Path) -> Vec<(String, Vec<usize>)> {
    let connection = Connection::open(file).unwrap();
    let mut select =
        connection.prepare("SELECT name, group_concat(pageno), sum(ncell) FROM dbstat GROUP BY name").unwrap();
    let tree = |row: &rusqlite::Row<'_>| {
        let (name, pages, cells): (String, String, u32) = row.try_into()?;
        assert!(cells > 0, "{name} is empty: add to OTHER_ROWS");
        Ok((name, pages.split(',').map(|page| page.parse().unwrap()).collect()))
    };
    select.query_map((), tree).unwrap().map(Result::unwrap).collect()
}

/// What requests and whole tables tell. Changes nothing.
fn answers(connection: &Connection, tables: &[String]) -> Vec<Result<String, rusqlite::Error>> {
    let list = ListQuery { bucket: Bucket::objects(), prefix: String::new(), delimiter: None, after: None, limit: 99 };
    let requests = [
        Request::Blob(BlobRequest::Settle { blobs: (0..OBJECTS).map(blob).collect(), held_on: None }),
        Request::Version(VersionRequest::Read { path: path("3"), version: None }),
        Request::List(ListRequest::Objects(list)),
        Request::Blob(BlobRequest::List { on: "10.0.0.1:1".parse().ok(), after: None, limit: 99 }),
        Request::Garbage(GarbageRequest::List { after: None, limit: 99 }),
        Request::Garbage(GarbageRequest::Forget { garbage_age: Duration::ZERO, limit: 99 }),
        Request::Bucket(BucketRequest::Sizes),
        Request::AccessKey(KeyRequest::Read { only: None }),
        Request::ChangeLog(ChangeLogRequest::List { only_marked: true, after: None, limit: 0 }),
        Request::Version(VersionRequest::Remove { path: path("4"), version: Version::FIRST }),
        commit("5", 99, 1),
    ];
    let answer = |request: &Request| {
        let _undone = (way_of(request) == Way::InTurn).then(|| connection.unchecked_transaction()).transpose()?;
        carry_out(connection, WallTime::from_millis(1 << 42), request).map(|answer| format!("{answer:?}"))
    };
    let table = |name| rows(connection, &format!("SELECT * FROM {name}")).map(|rows| format!("{rows:?}"));
    requests.iter().map(answer).chain(tables.iter().map(table)).collect()
}

#[test]
#[ignore = "takes half a minute"]
fn each_of_500_flipped_bits_is_found_and_none_changes_an_answer() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    make(&file);
    let connection = open::for_writing(&file).unwrap();
    connection.execute_batch(OTHER_ROWS).unwrap();
    let tables: String = connection
        .query_row("SELECT group_concat(name) FROM sqlite_schema WHERE type = 'table'", (), |row| row.get(0))
        .unwrap();
    let tables: Vec<_> = tables.split(',').map(str::to_owned).collect();
    let right: Vec<_> = answers(&connection, &tables).into_iter().map(Result::unwrap).collect();
    drop(connection);
    let (trees, whole, mut random) = (trees(&file), fs::read(&file).unwrap(), fastrand::Rng::with_seed(1));
    assert!(passes_the_quick_way(&file));

    // A page fills from its end. The fields of the header that decide nothing have no checksum: see seal.rs.
    let in_trees = trees.iter().cycle().take(500).map(|(name, pages)| {
        let from_end = if random.bool() { random.usize(1..48) } else { random.usize(1..PAGE_BYTES - 100) };
        (name.as_str(), random.choice(pages).unwrap() * PAGE_BYTES - from_end, random.usize(..8))
    });
    let in_header = (0..24).chain(28..40).chain(44..92).map(|offset| ("header", offset, offset % 8));
    let disguises = [("no room", 20, 4), ("schema 0", 63, 4), ("schema 17", 63, 0), ("no page size", 16, 4)];
    for (name, offset, bit) in in_trees.chain(in_header).chain(disguises) {
        flip(&file, offset, bit);
        let place = format!("{name}: bit {bit} at {offset}");
        let damage = SqliteCatalog::damage(&file);
        assert!(damage.as_ref().is_some_and(|told| told.contains("wrong checksum")), "{place}: {damage:?}");
        match open::for_writing(&file) {
            Ok(connection) => {
                let told = answers(&connection, &tables);
                assert!(
                    told.iter().zip(&right).all(|(told, right)| told.as_ref().ok().is_none_or(|told| told == right)),
                    "{place}"
                );
            }
            Err(error) => assert!(error.to_string().ends_with(damage::ADVICE), "{place}: {error}"),
        }
        flip(&file, offset, bit);
    }
    assert!(fs::read(&file).unwrap() == whole);

    // One free page lists the others, and is in use itself.
    let free = (1..=whole.len() / PAGE_BYTES).filter(|page| trees.iter().all(|(_, pages)| !pages.contains(page)));
    let is_harmless = |page: &usize| {
        flip(&file, page * PAGE_BYTES - 99, 0);
        let damage = SqliteCatalog::damage(&file);
        flip(&file, page * PAGE_BYTES - 99, 0);
        damage.is_none()
    };
    let (harmless, found): (Vec<_>, Vec<_>) = free.partition(is_harmless);
    assert!(!harmless.is_empty() && found.len() == 1, "{harmless:?} {found:?}");
}

/// Flips a bit of a blob's id in the index of blobs. The sweep would take that blob for garbage.
fn flip_in_index_of_blobs(file: &Path) {
    let select = "SELECT rootpage FROM sqlite_schema WHERE name = 'versions_by_blob'";
    let root: u32 = Connection::open(file).unwrap().query_row(select, (), |row| row.get(0)).unwrap();
    let start = (root as usize - 1) * PAGE_BYTES;
    let at = fs::read(file).unwrap()[start..].windows(16).position(|id| id == blob(OBJECTS - 1).to_bytes()).unwrap();
    flip(file, start + at + 15, 6);
}

#[test]
fn a_flipped_index_entry_fails_the_request_and_the_backup() {
    let folder = tempfile::tempdir().unwrap();
    let (file, backup) = (folder.path().join("catalog"), folder.path().join("backup"));
    make(&file);
    SqliteCatalog::backup(&file, &backup).unwrap();
    let good = fs::read(&backup).unwrap();
    flip_in_index_of_blobs(&file);

    let catalog = open(&file);
    let outcome = ask(&catalog, Request::Blob(BlobRequest::Settle { blobs: vec![blob(OBJECTS - 1)], held_on: None }));
    let Err(CatalogFailure::Unavailable { reason }) = outcome else { panic!("{outcome:?}") };
    assert!(reason.contains("another program has written") && reason.contains("lode catalog recover"), "{reason}");
    assert!(catalog.take_failure());
    let error = SqliteCatalog::backup(&file, &backup).unwrap_err().to_string();
    assert!(error.contains("wrong checksum") && fs::read(&backup).unwrap() == good, "{error}");

    assert!(is_sealed(&backup) && passes_the_quick_way(&backup));
    assert_sealed_and_whole(&backup);
}

#[test]
fn a_damaged_catalog_without_seals_is_neither_migrated_nor_sealed() {
    for script in [UNDO_TO_9, "VACUUM"] {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("catalog");
        make(&file);
        Connection::open(&file).unwrap().execute_batch(script).unwrap();
        flip_in_index_of_blobs(&file);
        let before = fs::read(&file).unwrap();
        let error = SqliteCatalog::open(&file).err().unwrap().to_string();
        assert!(error.contains("versions_by_blob") && error.ends_with(damage::ADVICE), "{error}");
        assert!(SqliteCatalog::damage(&file).is_some() && fs::read(&file).unwrap() == before);
    }
}

/// With a tiny cache, SQLite writes frames before the commit and overwrites them. Later frames reuse their places for other pages.
#[test]
fn pages_get_their_own_seals_in_a_journal_that_is_rolled_back_and_reused() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    make(&file);
    let connections = [(); 2].map(|()| open::for_writing(&file).unwrap());
    let mut committed_rounds = 0;
    for round in 0..12 {
        let connection = &connections[round / 3 % 2];
        let end = if round % 3 == 0 { "ROLLBACK" } else { "COMMIT" };
        let large_transaction = format!(
            "PRAGMA cache_size = 2; BEGIN;
             WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < 300)
             INSERT INTO records SELECT 'test', hex(randomblob(8)), hex(randomblob(200)) FROM numbers;
             SAVEPOINT undone; UPDATE records SET value = 'undone' WHERE kind = 'test'; ROLLBACK TO undone;
             UPDATE records SET value = hex(randomblob(200)) WHERE kind = 'test'; {end}"
        );
        connection.execute_batch(&large_transaction).unwrap();
        committed_rounds += i64::from(end == "COMMIT");
        if round % 3 == 2 {
            connection.execute_batch("PRAGMA wal_checkpoint(RESTART)").unwrap();
        }
    }
    let count = "SELECT count(*) FROM records WHERE kind = 'test' AND length(value) = 400";
    assert_eq!(rows(&connections[0], count).unwrap(), [[Value::Integer(300 * committed_rounds)]]);
    drop(connections);
    assert_sealed_and_whole(&file);
}

#[test]
fn a_flip_in_the_journal_is_found_and_gets_no_new_seal() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    make(&file);
    let connection = open::for_writing(&file).unwrap();
    connection.execute_batch("UPDATE certainty SET times = times + 1").unwrap();
    flip(&with_suffix(&file, "-wal"), 1000, 0);
    assert!(!passes_the_quick_way(&file) && SqliteCatalog::damage(&file).is_some());
    drop(connection);
    assert!(!place::has_journal(&file) && SqliteCatalog::damage(&file).is_some());
}

#[test]
fn a_file_that_is_cut_short_is_damaged_even_if_the_journal_knows_its_length() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    make(&file);
    let connection = open::for_writing(&file).unwrap();
    connection.execute_batch("INSERT INTO records VALUES ('long', 'one', hex(zeroblob(10000)))").unwrap();
    assert!(passes_the_quick_way(&file));
    let whole = fs::read(&file).unwrap();
    fs::write(&file, &whole[..whole.len() - PAGE_BYTES]).unwrap();
    assert!(!passes_the_quick_way(&file) && SqliteCatalog::damage(&file).is_some());
}

/// Copies the files as a killed process leaves them, with this much of the journal.
fn as_if_killed(file: &Path, copy: &Path, journal: &[u8]) {
    fs::copy(file, copy).unwrap();
    fs::write(with_suffix(copy, "-wal"), journal).unwrap();
}

#[test]
fn another_program_recovers_the_journal_with_its_seals() {
    let folder = tempfile::tempdir().unwrap();
    let (file, copy) = (folder.path().join("catalog"), folder.path().join("copy"));
    make(&file);
    let connection = open::for_writing(&file).unwrap();
    // With this cache, the second transaction overwrites its own frames.
    let writes = "
        PRAGMA cache_size = 5;
        INSERT INTO records SELECT 'long', key, hex(zeroblob(10000)) FROM versions;
        BEGIN;
        UPDATE records SET value = replace(value, '0', '1') WHERE kind = 'long';
        UPDATE records SET value = replace(value, '1', '2') WHERE kind = 'long';
        COMMIT;
        UPDATE certainty SET times = 77";
    connection.execute_batch(writes).unwrap();
    as_if_killed(&file, &copy, &fs::read(with_suffix(&file, "-wal")).unwrap());
    let select = "SELECT times, records.* FROM certainty, records";
    assert!(rows(&Connection::open(&copy).unwrap(), select).unwrap() == rows(&connection, select).unwrap());
    assert!(!place::has_journal(&copy) && is_sealed(&copy));
    assert_sealed_and_whole(&copy);
}

#[test]
fn the_way_back_removes_the_seals_and_an_upgrade_adds_them_wherever_it_is_killed() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    make(&file);
    let later = "INSERT INTO changes VALUES ('void a b', 1, 1); INSERT INTO records VALUES ('run', 'a', '')";
    open::for_writing(&file).unwrap().execute_batch(later).unwrap();
    let old = Connection::open(&file).unwrap();
    old.execute_batch(UNDO_TO_9).unwrap();
    let left = rows(&old, "SELECT subject FROM changes UNION ALL SELECT kind FROM records").unwrap();
    assert_eq!(left, [[Value::Text("all subjects".to_owned())]]);
    old.execute_batch("UPDATE certainty SET times = 77; PRAGMA wal_checkpoint(TRUNCATE)").unwrap();
    assert_eq!((is_sealed(&file), SqliteCatalog::damage(&file)), (false, None));

    // This reader keeps the whole upgrade in the journal.
    old.execute_batch("BEGIN; SELECT * FROM certainty").unwrap();
    drop(open::for_writing(&file).unwrap());
    let journal = fs::read(with_suffix(&file, "-wal")).unwrap();
    for bytes in [100, 3 * PAGE_BYTES, journal.len() / 2, journal.len() - 1, journal.len()] {
        let copy = folder.path().join(bytes.to_string());
        as_if_killed(&file, &copy, &journal[..bytes]);
        assert_eq!((is_sealed(&copy), SqliteCatalog::damage(&copy)), (bytes == journal.len(), None));
        assert_sealed_and_whole(&copy);
    }
}

#[test]
#[ignore = "needs root or user namespaces, to mount a small disk"]
fn without_room_it_works_without_seals_until_another_start_adds_them() {
    let Some(root) = small_disk() else {
        return run_again_on_a_small_disk(
            "catalog::sqlite::tests::seals::without_room_it_works_without_seals_until_another_start_adds_them",
        );
    };
    let (file, filler) = (root.join("catalog"), root.join("filler"));
    make(&file);
    Connection::open(&file).unwrap().execute_batch("VACUUM").unwrap();
    fs::write(&filler, vec![0; 9 << 20]).unwrap_err();
    let room = fs::metadata(&file).unwrap().len();
    fs::File::options()
        .write(true)
        .open(&filler)
        .unwrap()
        .set_len(fs::metadata(&filler).unwrap().len() - room)
        .unwrap();
    let first = open(&file);
    assert!(is_written(&ask(&first, commit("before", 100, 1))) && !is_sealed(&file));
    fs::remove_file(&filler).unwrap();
    assert_sealed_and_whole(&file);
    assert!(is_written(&ask(&first, commit("after", 101, 1))) && is_there(&first, "before"));
    assert_sealed_and_whole(&file);
}

#[test]
fn each_connection_asks_for_full_syncs() {
    use crate::catalog::sqlite::vfs::{Seals, connect};
    let dir = tempfile::tempdir().unwrap();
    let connection = connect(&dir.path().join("catalog.db"), rusqlite::OpenFlags::default(), Seals::IfSealed).unwrap();
    assert!(connection.pragma_query_value(None, "fullfsync", |row| row.get::<_, bool>(0)).unwrap());
}
