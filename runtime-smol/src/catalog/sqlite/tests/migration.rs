//! Tests that a catalog with an earlier schema is migrated to the latest without losing anything.

use super::UNDO_TO_9;
use super::*;
use lode_core::auth::access_key::{Access, AccessKey, SecretKey};
use lode_core::base::id::Incarnation;
use lode_core::base::time::WallTime;
use lode_core::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, BucketAnswer, BucketRequest, GarbageAnswer, GarbageRequest, ListAnswer,
    ListRequest, RecoveryAnswer, RecoveryRequest, Request, VersionAnswer, VersionRequest,
};
use lode_core::catalog::listing::{ListQuery, Listed};
use lode_core::catalog::stale::{CatalogId, CatalogStatus};
use lode_core::catalog::{
    BlobOutcome, Found, Garbage, HeldBlob, KeyAnswer, KeyRequest, LifecycleRequest, VersionRecord,
};
use lode_core::object::BucketSize;
use lode_core::redundancy::erasure::Holder;
use rusqlite::params;
use std::time::Duration;

fn version(number: u64) -> Version {
    Version::new(number).unwrap()
}

/// Creates a catalog as written by the version of Lode that had schema 1. It contains the second version of `a`, with
/// the first as garbage; `b`, which was deleted; `c`, of which only the last version number is left; and garbage from
/// an upload whose copies were removed long ago.
fn make_with_schema_1(file: &Path) {
    let connection = rusqlite::Connection::open(file).unwrap();
    connection.execute_batch(include_str!("../schema_1.sql")).unwrap();
    let insert = |statement: &str, values: &[&dyn rusqlite::ToSql]| connection.execute(statement, values).unwrap();
    let [first, second, tombstone, upload] = [1, 2, 3, 4].map(|number| blob(number).to_bytes());
    let versions = "INSERT INTO versions VALUES (1, ?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9)";
    let (none, metadata) = (None::<i64>, r#"{"owner":"me"}"#);
    let holders = "10.0.0.1:1 10.0.0.2:1";
    insert(versions, params!["a", 2, second, 5000, 7, [9_u8; 32], "text/plain", metadata, holders]);
    insert(versions, params!["b", 1, tombstone, 6000, none, none, none, none, ""]);
    insert("INSERT INTO listed VALUES (1, 'a')", &[]);
    insert("INSERT INTO removed VALUES (1, 'c', 3)", &[]);
    for (server, blob) in [("10.0.0.1:1", second), ("10.0.0.2:1", second), ("10.0.0.1:1", first)] {
        insert("INSERT INTO held VALUES (?1, ?2)", params![server, blob]);
    }
    insert("INSERT INTO garbage VALUES (?1, 1, 5000, '10.0.0.1:1')", params![first]);
    insert("INSERT INTO garbage VALUES (?1, NULL, 4000, '')", params![upload]);
    insert("INSERT INTO claims VALUES (?1, 5, ?2)", params![second, i64::MAX]);
    connection.pragma_update(None, "application_id", u32::from_be_bytes(*b"LODE")).unwrap();
    connection.pragma_update(None, "user_version", 1).unwrap();
}

#[test]
fn schema_1_is_brought_to_the_latest_and_nothing_is_lost() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    make_with_schema_1(&file);
    let catalog = open(&file);
    let answer = |request| ask(&catalog, request).unwrap();

    let (mut metadata, checksum) = (Metadata::default(), Checksum::new([9; 32]));
    metadata.insert("owner", "me").unwrap();
    let content_type = Some("text/plain".parse().unwrap());
    let state = State::Object(Stored { size_bytes: 7, checksum, content_type, metadata });
    let written = WallTime::from_millis(5000);
    let record = VersionRecord { version: version(2), blob: blob(2), state, written };
    let [one, two] = ["10.0.0.1:1", "10.0.0.2:1"].map(|server| server.parse().unwrap());
    let holders = vec![one, two];
    let found = Found { record: record.clone(), holders: holders.clone() };
    let read = Request::Version(VersionRequest::Read { path: path("a"), version: None });
    assert_eq!(answer(read), Answer::Version(VersionAnswer::Found(Some(found))));
    let deleted = Request::List(ListRequest::VersionsOfKey { path: path("b"), before: None, limit: 10 });
    assert!(
        matches!(answer(deleted), Answer::List(ListAnswer::VersionsOfKey(of)) if of.len() == 1 && of[0].state == State::Tombstone)
    );

    let held = HeldBlob { path: path("a"), record, holders: holders.clone(), retired: vec![] };
    let on = || Request::Blob(BlobRequest::List { on: Some(holders[0].clone()), after: None, limit: 10 });
    assert_eq!(answer(on()), Answer::Blob(BlobAnswer::Listed(vec![held])));
    let garbage = vec![Garbage { blob: blob(1), holders: vec![holders[0].clone()] }];
    assert_eq!(
        answer(Request::Garbage(GarbageRequest::List { after: None, limit: 10 })),
        Answer::Garbage(GarbageAnswer::Listed(garbage))
    );
    let outcomes = [
        BlobOutcome::Gone(version(1)),
        BlobOutcome::Kept(version(2)),
        BlobOutcome::Kept(version(1)),
        BlobOutcome::Condemned,
    ]
    .into_iter();
    let settled = Answer::Blob(BlobAnswer::Settled((1..).map(blob).zip(outcomes).collect()));
    assert_eq!(
        answer(Request::Blob(BlobRequest::Settle { blobs: (1..=4).map(blob).collect(), held_on: None })),
        settled
    );
    let claim = Request::Blob(BlobRequest::ClaimRepair {
        blob: blob(2),
        by: Incarnation::new(6),
        lasting: Duration::from_secs(1),
    });
    assert_eq!(answer(claim), Answer::Blob(BlobAnswer::Claimed(None)));
    assert!(
        matches!(answer(commit("c", 5, 1)), Answer::Version(VersionAnswer::Written(written)) if written.version == version(4))
    );

    let (by, server, keep) = (Incarnation::new(5), holders[0].clone(), vec![holders[1].clone()]);
    let retire = Request::Blob(BlobRequest::Retire { blob: blob(2), by, server, keep });
    assert_eq!(answer(retire), Answer::Blob(BlobAnswer::Retired(true)));
    assert!(
        matches!(answer(on()), Answer::Blob(BlobAnswer::Listed(held)) if held.len() == 2 && held[0].retired == holders[..1])
    );
    let forget = Request::Garbage(GarbageRequest::Forget { garbage_age: Duration::ZERO, limit: 10 });
    assert_eq!(answer(forget), Answer::Garbage(GarbageAnswer::Forgotten(1)));
}

/// Before schema 4, the table for listings contained only the keys.
#[test]
fn a_listing_tells_the_current_versions_that_schema_1_has_left() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    make_with_schema_1(&file);
    let connection = rusqlite::Connection::open(&file).unwrap();
    let insert = "INSERT INTO versions VALUES (1, ?1, ?2, ?3, ?4, ?5, ?6, NULL, NULL, '')";
    let (size, checksum) = (Some(6), Some([8_u8; 32]));
    connection.execute(insert, params!["a", 1, blob(11).to_bytes(), 4000, size, checksum]).unwrap();
    connection.execute(insert, params!["d", 1, blob(12).to_bytes(), 4000, size, checksum]).unwrap();
    connection.execute(insert, params!["d", 2, blob(13).to_bytes(), 5000, None::<i64>, None::<[u8; 32]>]).unwrap();
    drop(connection);

    let (bucket, prefix) = (Bucket::objects(), String::new());
    let all = ListQuery { bucket, prefix, delimiter: None, after: None, limit: 10 };
    let answer = ask(&open(&file), Request::List(ListRequest::Objects(all))).unwrap();
    let (checksum, written) = (Checksum::new([9; 32]), WallTime::from_millis(5000));
    let a = Listed { key: "a".parse().unwrap(), version: version(2), size_bytes: 7, checksum, written };
    assert!(
        matches!(answer, Answer::List(ListAnswer::Objects(Some(page))) if page.objects == [a] && page.next.is_none())
    );
}

/// Creates a catalog with schema 5 that is stale and may lack objects. A bucket with versions up to 70 was deleted, at a
/// time that is still to come.
fn make_with_schema_5(file: &Path) {
    make_with_schema_1(file);
    let connection = rusqlite::Connection::open(file).unwrap();
    let later = [
        include_str!("../schema_2.sql"),
        include_str!("../schema_3.sql"),
        include_str!("../schema_4.sql"),
        include_str!("../schema_5.sql"),
        "CREATE TABLE identity (only INTEGER PRIMARY KEY, id INTEGER, is_stale INTEGER);
         INSERT INTO identity VALUES (1, 42, 1);
         CREATE TABLE bucket_creations (bucket INTEGER PRIMARY KEY, created INTEGER, floor INTEGER);
         INSERT INTO bucket_creations VALUES (0, 9000000000000, 70);
         CREATE TABLE uploads_to_clear (upload TEXT PRIMARY KEY);
         INSERT INTO uploads_to_clear VALUES ('');
         PRAGMA user_version = 5",
    ];
    later.into_iter().for_each(|script| connection.execute_batch(script).unwrap());
}

fn schema_of(file: &Path) -> u32 {
    rusqlite::Connection::open(file).unwrap().pragma_query_value(None, "user_version", |row| row.get(0)).unwrap()
}

#[test]
fn what_schema_5_kept_in_special_rows_still_holds() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    make_with_schema_5(&file);
    let catalog = open(&file);
    let answer = |request| ask(&catalog, request).unwrap();

    let standing = CatalogStatus { id: CatalogId::new(42), is_stale: true };
    assert_eq!(
        answer(Request::Recovery(RecoveryRequest::Compare { catalog: None, commits: vec![] })),
        Answer::Recovery(RecoveryAnswer::Compared(standing))
    );
    // Schema 5 does not tell whether a limit was lowered.
    let sizes = vec![(Bucket::objects(), BucketSize::new(1, 7).with_surplus(true))];
    assert_eq!(answer(Request::Bucket(BucketRequest::Sizes)), Answer::Bucket(BucketAnswer::Sizes(Some(sizes))));

    let Request::Version(VersionRequest::Commit(mut first)) = commit("a", 9, 1) else { panic!("a commit") };
    first.path.bucket = "new".parse().unwrap();
    answer(Request::Bucket(BucketRequest::Create { bucket: first.path.bucket.clone() }));
    let Answer::Version(VersionAnswer::Written(written)) = answer(Request::Version(VersionRequest::Commit(first)))
    else {
        panic!("it is written")
    };
    assert_eq!((written.version, written.written), (version(71), Some(WallTime::from_millis(9_000_000_000_001))));

    // The tombstone of `b` stays as long as objects may be missing.
    answer(Request::Recovery(RecoveryRequest::Renew { id: CatalogId::new(43) }));
    let remove = || Request::Lifecycle(LifecycleRequest::RemoveHidden { path: path("b"), version: version(1) });
    assert_eq!(answer(remove()), Answer::Version(VersionAnswer::Removed(None)));
    answer(Request::Recovery(RecoveryRequest::HoldParts { hold: false }));
    assert!(matches!(answer(remove()), Answer::Version(VersionAnswer::Removed(Some(_)))));
}

#[test]
fn the_small_tables_of_schema_6_become_records_and_queues() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    make_with_schema_5(&file);
    let connection = rusqlite::Connection::open(&file).unwrap();
    let columns = "ALTER TABLE versions ADD properties TEXT; ALTER TABLE listed ADD s3_tag TEXT; ALTER TABLE listed ADD storage_class TEXT";
    let rows = r#"
        INSERT INTO access_keys VALUES ('lode', 'a "secret" \ é', '{"a": 1}', 'full', 0, 7);
        INSERT INTO read_servers VALUES ('10.0.0.1:1', 5), ('[::1]:1', 5);
        INSERT INTO former_ids VALUES (3), (-1);
        INSERT INTO uploads_to_clear VALUES ('aa'), ('gbb'), ('h000000000001aa'), ('h000000000002cc');
        PRAGMA user_version = 6"#;
    for script in [columns, include_str!("../schema_6.sql"), &rows.replace("full", &Access::FULL.to_string())] {
        connection.execute_batch(script).unwrap();
    }
    let catalog = open(&file);
    let answer = |request| ask(&catalog, request).unwrap();

    let (secret, name) = (SecretKey::new(r#"a "secret" \ é"#.into()), r#"{"a": 1}"#.into());
    let mut key = AccessKey::new("lode".parse().unwrap(), secret, name, Access::FULL).unwrap();
    (key.is_enabled, key.created) = (false, WallTime::from_millis(7));
    let keys = answer(Request::AccessKey(KeyRequest::Read { only: None }));
    assert_eq!(keys, Answer::AccessKey(KeyAnswer::Keys(vec![key])));
    assert!(
        matches!(answer(Request::Recovery(RecoveryRequest::Reading)), Answer::Recovery(RecoveryAnswer::Reading(Some(read))) if read.servers.len() == 2)
    );
    assert_eq!(
        answer(Request::Recovery(RecoveryRequest::FormerIds)),
        Answer::Recovery(RecoveryAnswer::FormerIds([3, u64::MAX].map(CatalogId::new).into()))
    );
    let text = |select: &str| connection.query_row(select, (), |row| row.get::<_, String>(0));
    assert_eq!(text("SELECT group_concat(upload) FROM uploads_to_clear").unwrap(), "aa,cc");
    assert_eq!(text("SELECT group_concat(upload) FROM unfinished_uploads").unwrap(), "bb");
    let of_an_old_server = "SELECT secret FROM access_keys WHERE id = 'lode' AND is_enabled = 0 AND created = 7";
    assert_eq!(text(of_an_old_server).unwrap(), r#"a "secret" \ é"#);
    assert!(connection.execute("DELETE FROM access_keys", ()).is_err());
}

#[test]
fn a_catalog_is_migrated_only_after_its_backup() {
    let folder = tempfile::tempdir().unwrap();
    let (file, backup) = (folder.path().join("catalog"), folder.path().join("catalog-schema-5"));
    make_with_schema_5(&file);

    std::fs::create_dir(&backup).unwrap();
    let error = SqliteCatalog::open(&file).err().unwrap().to_string();
    assert!(error.contains("must be copied to") && error.contains("catalog-schema-5"), "{error}");
    assert_eq!(schema_of(&file), 5);
    std::fs::remove_dir(&backup).unwrap();

    std::thread::scope(|scope| (0..4).for_each(|_| _ = scope.spawn(|| assert!(is_there(&open(&file), "a")))));
    assert_eq!((schema_of(&file), schema_of(&backup)), (16, 5));
    assert!(is_there(&open(&backup), "a"));
}

#[test]
fn schemas_10_to_8_are_undone_and_done_again_and_nothing_is_lost() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    let catalog = open(&file);
    for request in [
        commit("a b", 0x12345, 5),
        commit("c@1", 2, 7),
        Request::Version(VersionRequest::ChangeProperty {
            path: path("a b"),
            version: version(1),
            name: "s3-acl",
            value: None,
        }),
        Request::Version(VersionRequest::Remove { path: path("c@1"), version: version(1) }),
        Request::Bucket(BucketRequest::SetSetting {
            bucket: Bucket::objects(),
            name: "cors".parse().unwrap(),
            value: None,
        }),
    ] {
        ask(&catalog, request).unwrap();
    }
    let held = Request::Blob(BlobRequest::List { on: "10.0.0.1:1".parse().ok(), after: None, limit: 10 });
    let state =
        |catalog| [held.clone(), Request::Bucket(BucketRequest::Sizes)].map(|request| ask(&catalog, request).unwrap());
    let before = state(catalog);

    let connection = rusqlite::Connection::open(&file).unwrap();
    connection.execute_batch(UNDO_TO_9).unwrap();
    connection.execute_batch(include_str!("../schema_9_undo.sql")).unwrap();
    connection.execute_batch(include_str!("../schema_8_undo.sql")).unwrap();
    let subjects = connection.query_row("SELECT group_concat(subject) FROM changes", (), |row| row.get(0));
    let expected = format!("all subjects,bucket objects,removal {} objects 1 c@1,version objects 1 a b", blob(2));
    assert_eq!((schema_of(&file), subjects), (7, Ok(expected)));
    assert_eq!(state(open(&file)), before);
}

#[test]
fn there_is_no_way_back_while_a_version_or_garbage_has_a_shard() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    let (catalog, server) = (open(&file), Holder::parse_entry("10.0.0.1:1/4+2.5").unwrap());
    let run = |script| rusqlite::Connection::open(&file).unwrap().execute_batch(script);
    let undo = || {
        run(UNDO_TO_9).unwrap();
        // The catalog goes on after a refusal.
        run(include_str!("../schema_9_undo.sql")).inspect_err(|_| drop(open(&file)))
    };
    ask(&catalog, commit("a", 1, 5)).unwrap();
    let note = Request::Blob(BlobRequest::NoteHolders { blob: blob(1), held: vec![server.clone()], gone: vec![] });
    for request in [note, commit("a", 2, 5)] {
        ask(&catalog, request).unwrap();
        assert!(undo().unwrap_err().to_string().contains("there are still shards"));
    }
    ask(&catalog, Request::Garbage(GarbageRequest::NoteRemoved { server, blobs: vec![blob(1)] })).unwrap();
    assert_eq!((undo(), schema_of(&file)), (Ok(()), 8));
}

#[test]
fn there_is_no_way_back_with_a_user_and_a_deleted_one_stays_in_the_change_log() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    let scripts = concat!(
        include_str!("../schema_16_undo.sql"),
        include_str!("../schema_15_undo.sql"),
        include_str!("../schema_14_undo.sql"),
        include_str!("../schema_13_undo.sql"),
        include_str!("../schema_12_undo.sql"),
        include_str!("../schema_11_undo.sql")
    );
    let undo = || rusqlite::Connection::open(&file).unwrap().execute_batch(scripts);
    let changes = || {
        let all = "SELECT group_concat(subject || ' ' || revision) FROM changes WHERE subject NOT GLOB 'bucket*'";
        rusqlite::Connection::open(&file).unwrap().query_row(all, (), |row| row.get::<_, String>(0)).unwrap()
    };
    let write = |sql| super::super::open::for_writing(&file).unwrap().execute_batch(sql).unwrap();
    write(
        "INSERT INTO changes VALUES ('identity key ada', 7, 0); INSERT INTO records VALUES ('identity', 'key ada', '{}')",
    );
    assert!(undo().unwrap_err().to_string().contains("there are still users"));

    write("UPDATE records SET key = 'tokens' WHERE kind = 'identity'");
    assert_eq!((undo(), schema_of(&file), changes()), (Ok(()), 10, "all subjects 1".to_owned()));
    drop(open(&file));
    assert_eq!((schema_of(&file), changes()), (16, "all subjects 1,identity key ada 7".to_owned()));
}

#[test]
fn a_downgrade_sets_former_limits_and_replaced_versions_aside_until_the_next_upgrade() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    let changes = || {
        let all = "SELECT group_concat(subject || ' ' || revision) FROM changes WHERE subject NOT GLOB 'bucket*'";
        rusqlite::Connection::open(&file).unwrap().query_row(all, (), |row| row.get::<_, String>(0)).unwrap()
    };
    let replaced = "replaced objects 1 5 3 9 2 7 a";
    let rejected = "rejected objects 1 5 3 9 a";
    let insert = format!(
        "INSERT INTO changes VALUES ('limit objects 0 0 2 changed', 8, 0), ('{replaced}', 9, 0), ('{rejected}', 9, 0)"
    );
    super::super::open::for_writing(&file).unwrap().execute_batch(&insert).unwrap();
    let scripts = concat!(include_str!("../schema_16_undo.sql"), include_str!("../schema_15_undo.sql"));
    rusqlite::Connection::open(&file).unwrap().execute_batch(scripts).unwrap();
    assert_eq!(changes(), "all subjects 1");
    drop(open(&file));
    assert_eq!(changes(), format!("all subjects 1,limit objects 0 0 2 changed 8,{rejected} 9,{replaced} 9"));
}

#[test]
fn there_is_no_way_back_with_an_origin_or_a_replica() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("catalog");
    let scripts = concat!(
        include_str!("../schema_16_undo.sql"),
        include_str!("../schema_15_undo.sql"),
        include_str!("../schema_14_undo.sql"),
        include_str!("../schema_13_undo.sql")
    );
    let undo = || rusqlite::Connection::open(&file).unwrap().execute_batch(scripts);
    let write = |sql: &str| super::super::open::for_writing(&file).unwrap().execute_batch(sql).unwrap();
    for (table, row, reason) in [
        (
            "versions",
            "(bucket, key, version, blob, written, holders, properties) VALUES (1, 'a', 1, x'', 1, '', 'origin=a')",
            "imported",
        ),
        (
            "uploads",
            "(id, bucket, key, record, bytes) VALUES ('1', 'b', 'a', '1 7 - object b a | origin=a', 0)",
            "imported",
        ),
        ("bucket_settings", "VALUES (1, 'replicas', 'a')", "still replicated"),
        ("records", "VALUES ('target', 'target a:replica', '{}')", "still replicated"),
    ] {
        write(&format!("INSERT INTO {table} {row}"));
        assert!(undo().unwrap_err().to_string().contains(reason), "{table}");
        write(&format!("DELETE FROM {table}"));
    }
    assert_eq!((undo(), schema_of(&file)), (Ok(()), 12));
}
