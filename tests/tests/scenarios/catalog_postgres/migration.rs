//! A catalog with an earlier schema is migrated to the latest one without losing anything.

use std::time::Duration;

use lode_core::auth::access_key::{Access, AccessKey, SecretKey};
use lode_core::base::address::ServerAddress;
use lode_core::base::id::Incarnation;
use lode_core::base::time::WallTime;
use lode_core::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, BucketAnswer, BucketRequest, GarbageAnswer, GarbageRequest, ListAnswer,
    ListRequest, RecoveryAnswer, RecoveryRequest, Request, VersionAnswer, VersionRequest,
};
use lode_core::catalog::listing::{ListQuery, Listed, Page};
use lode_core::catalog::stale::CatalogId;
use lode_core::catalog::{BlobOutcome, Found, Garbage, HeldBlob, KeyRequest, State, VersionRecord};
use lode_core::object::{Bucket, BucketSize, Version};
use lode_smol::catalog::Catalog as _;
use lode_tests::base::claim::Claim;
use lode_tests::base::process::Process;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::lode;
use lode_tests::peers::postgres::Postgres;
use lode_tests::peers::python::python;

use super::{blob, commit, connect, path};

const SCHEMA_1: &str = include_str!("../../../../runtime-smol/src/catalog/postgres/schema/1.sql");

/// Rows as a Lode with schema 1 wrote them: the second version of `a`, with its first version as garbage; `b`, which
/// was deleted; `c`, of which only its last version number is left; and the garbage of an upload that was removed long
/// ago.
const ROWS: &str = "
    CREATE TABLE lode.schema_version (version BIGINT PRIMARY KEY, since TIMESTAMPTZ NOT NULL DEFAULT now());
    INSERT INTO lode.schema_version (version) VALUES (1);
    INSERT INTO lode.keys (bucket, key, last, revision, listed) VALUES
        ('objects', 'a', 2, 2, true), ('objects', 'b', 1, 1, false), ('objects', 'c', 3, 6, false);
    INSERT INTO lode.versions VALUES
        (1, 2, '0000000000000001-0000000000000002', 5000, 7, decode(repeat('07', 32), 'hex'), 'text/plain', '{}', '{}'),
        (2, 1, '0000000000000001-0000000000000003', 6000, NULL, NULL, NULL, NULL, NULL);
    INSERT INTO lode.blobs (blob, key_id, version, garbage_since, holders, claimed_by, claimed_until) VALUES
        ('0000000000000001-0000000000000001', 1, 1, 5000, '{10.0.0.1:1}', NULL, NULL),
        ('0000000000000001-0000000000000002', 1, 2, NULL, '{10.0.0.1:1,10.0.0.2:1}', 5, 9000000000000000000),
        ('0000000000000001-0000000000000003', 2, 1, NULL, '{}', NULL, NULL),
        ('0000000000000001-0000000000000004', NULL, NULL, 4000, '{}', NULL, NULL);";

#[test]
#[ignore = "needs PostgreSQL"]
fn schema_1_is_brought_to_the_latest_and_nothing_is_lost() {
    let database = Postgres::shared().database();
    Postgres::shared().sql(&database, &format!("CREATE SCHEMA lode; {SCHEMA_1} {ROWS}"));
    let catalog = connect(&database);
    let answer = |request| smol::block_on(catalog.execute(request)).expect("the catalog answers");
    let version = |number| Version::new(number).expect("a version");

    // The rows above have the same values that `commit` writes.
    let Request::Version(VersionRequest::Commit(like)) = commit(&path("a"), blob(1, 2), &[]) else { unreachable!() };
    let written = WallTime::from_millis(5000);
    let record = VersionRecord { version: version(2), blob: blob(1, 2), state: like.state, written };
    let holders: Vec<ServerAddress> = like.holders.into_iter().take(2).collect();
    let found = Found { record: record.clone(), holders: holders.clone() };
    let read = Request::Version(VersionRequest::Read { path: path("a"), version: None });
    assert_eq!(answer(read), Answer::Version(VersionAnswer::Found(Some(found))));
    let State::Object(stored) = &record.state else { panic!("no object") };
    let listed = Listed {
        key: path("a").key,
        version: record.version,
        size_bytes: stored.size_bytes,
        checksum: stored.checksum,
        written,
    };
    let page = Answer::List(ListAnswer::Objects(Some(Page { objects: vec![listed], ..Page::default() })));
    let all = ListQuery { bucket: path("a").bucket, prefix: String::new(), delimiter: None, after: None, limit: 10 };
    assert_eq!(answer(Request::List(ListRequest::Objects(all))), page);
    let deleted = Request::List(ListRequest::VersionsOfKey { path: path("b"), before: None, limit: 10 });
    assert!(
        matches!(answer(deleted), Answer::List(ListAnswer::VersionsOfKey(of)) if of.len() == 1 && of[0].state == State::Tombstone)
    );

    let held = HeldBlob { path: path("a"), record, holders: holders.clone(), retired: vec![] };
    let on = || Request::Blob(BlobRequest::List { on: Some(holders[0].clone()), after: None, limit: 10 });
    assert_eq!(answer(on()), Answer::Blob(BlobAnswer::Listed(vec![held])));
    let garbage = vec![Garbage { blob: blob(1, 1), holders: vec![holders[0].clone()] }];
    assert_eq!(
        answer(Request::Garbage(GarbageRequest::List { after: None, limit: 10 })),
        Answer::Garbage(GarbageAnswer::Listed(garbage))
    );
    let blobs = || (1..=4).map(|number| blob(1, number));
    let fates = [
        BlobOutcome::Gone(version(1)),
        BlobOutcome::Kept(version(2)),
        BlobOutcome::Kept(version(1)),
        BlobOutcome::Condemned,
    ];
    let settle = Request::Blob(BlobRequest::Settle { blobs: blobs().collect(), held_on: None });
    assert_eq!(answer(settle), Answer::Blob(BlobAnswer::Settled(blobs().zip(fates).collect())));
    let (by, lasting) = (Incarnation::new(6), Duration::from_secs(1));
    assert_eq!(
        answer(Request::Blob(BlobRequest::ClaimRepair { blob: blob(1, 2), by, lasting })),
        Answer::Blob(BlobAnswer::Claimed(None))
    );
    let next = answer(commit(&path("c"), blob(1, 5), &[]));
    assert!(
        matches!(&next, Answer::Version(VersionAnswer::Written(written)) if written.version == version(4)),
        "{next:?}"
    );

    let (server, keep) = (holders[0].clone(), vec![holders[1].clone()]);
    let by = Incarnation::new(5);
    assert_eq!(
        answer(Request::Blob(BlobRequest::Retire { blob: blob(1, 2), by, server, keep })),
        Answer::Blob(BlobAnswer::Retired(true))
    );
    assert!(
        matches!(answer(on()), Answer::Blob(BlobAnswer::Listed(held)) if held.len() == 2 && held[0].retired == holders[..1])
    );
    let forget = Request::Garbage(GarbageRequest::Forget { garbage_age: Duration::ZERO, limit: 10 });
    assert_eq!(answer(forget), Answer::Garbage(GarbageAnswer::Forgotten(1)));
}

const UNDO_6: &str = include_str!("../../../../runtime-smol/src/catalog/postgres/schema/6_undo.sql");
const UNDO_TO_10: &str = concat!(
    include_str!("../../../../runtime-smol/src/catalog/postgres/schema/16_undo.sql"),
    include_str!("../../../../runtime-smol/src/catalog/postgres/schema/15_undo.sql"),
    include_str!("../../../../runtime-smol/src/catalog/postgres/schema/14_undo.sql"),
    include_str!("../../../../runtime-smol/src/catalog/postgres/schema/13_undo.sql"),
    include_str!("../../../../runtime-smol/src/catalog/postgres/schema/12_undo.sql"),
    include_str!("../../../../runtime-smol/src/catalog/postgres/schema/11_undo.sql")
);
pub(super) const UNDO_TO_9: &str = concat!(
    include_str!("../../../../runtime-smol/src/catalog/postgres/schema/16_undo.sql"),
    include_str!("../../../../runtime-smol/src/catalog/postgres/schema/15_undo.sql"),
    include_str!("../../../../runtime-smol/src/catalog/postgres/schema/14_undo.sql"),
    include_str!("../../../../runtime-smol/src/catalog/postgres/schema/13_undo.sql"),
    include_str!("../../../../runtime-smol/src/catalog/postgres/schema/12_undo.sql"),
    include_str!("../../../../runtime-smol/src/catalog/postgres/schema/11_undo.sql"),
    include_str!("../../../../runtime-smol/src/catalog/postgres/schema/10_undo.sql")
);
const UNDO_9: &str = include_str!("../../../../runtime-smol/src/catalog/postgres/schema/9_undo.sql");
const UNDO_8: &str = include_str!("../../../../runtime-smol/src/catalog/postgres/schema/8_undo.sql");
const UNDO_7: &str = include_str!("../../../../runtime-smol/src/catalog/postgres/schema/7_undo.sql");

/// The way back writes the special rows of version 5, and the migration reads them again.
/// What the buckets hold. Version 5 does not tell whether a limit was lowered, so its migration suspects all buckets of a surplus.
fn contents(sizes: &Answer) -> Vec<(Bucket, BucketSize)> {
    let Answer::Bucket(BucketAnswer::Sizes(Some(sizes))) = sizes else { panic!("{sizes:?}") };
    sizes.iter().map(|(bucket, size)| (bucket.clone(), size.with_surplus(false))).collect()
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_migrations_are_undone_and_done_again_and_nothing_is_lost() {
    let (postgres, database) = (Postgres::shared(), Postgres::shared().database());
    let ask = |request| smol::block_on(connect(&database).execute(request)).expect("the catalog answers");
    ask(commit(&path("a"), blob(1, 1), &[]));
    postgres.sql(
        &database,
        "UPDATE lode.catalog_state SET is_stale = true, may_lack_objects = true, last_bucket_deletion = 5, floor = 70",
    );
    let state = || postgres.sql(&database, "SELECT * FROM lode.catalog_state");
    let (before, sizes) = (state(), contents(&ask(Request::Bucket(BucketRequest::Sizes))));

    postgres.sql(&database, &format!("{UNDO_TO_9}{UNDO_9}{UNDO_8}{UNDO_7}"));
    assert_eq!(postgres.sql(&database, "SELECT lode.clock_millis() > 0"), "t");
    postgres.sql(&database, UNDO_6);
    let of_version_5 = "
        SELECT is_stale, created, floor, lode.now_millis() > 0, (SELECT max(version) FROM lode.schema_version)
        FROM lode.identity, lode.bucket_creations, lode.uploads_to_clear WHERE bucket = '' AND upload = ''";
    assert_eq!(postgres.sql(&database, of_version_5), "t|5|70|t|5");

    assert_eq!(contents(&ask(Request::Bucket(BucketRequest::Sizes))), sizes);
    assert_eq!(state(), before);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn records_and_queues_become_the_small_tables_of_version_6_and_come_back() {
    let (postgres, database) = (Postgres::shared(), Postgres::shared().database());
    let ask = |request| smol::block_on(connect(&database).execute(request)).expect("the catalog answers");
    let (id, secret) = ("lode".parse().expect("an id"), SecretKey::new(r#"a "secret" \ é"#.into()));
    let mut key = AccessKey::new(id, secret, r#"{"a": 1}"#.into(), Access::FULL).expect("a key");
    key.is_enabled = false;
    ask(Request::AccessKey(KeyRequest::Add(key)));
    let servers: Vec<ServerAddress> =
        ["10.0.0.1:1", "[::1]:1"].map(|server| server.parse().expect("an address")).into();
    let renew = |id| ask(Request::Recovery(RecoveryRequest::Renew { id: CatalogId::new(id) }));
    renew(3);
    ask(Request::Recovery(RecoveryRequest::NoteReading { servers: servers.clone() }));
    renew(u64::MAX);
    renew(4);
    let keys = || ask(Request::AccessKey(KeyRequest::Read { only: None }));
    let before = keys();
    postgres.sql(
        &database,
        "INSERT INTO lode.unfinished_uploads VALUES ('bb'); INSERT INTO lode.dead_uploads VALUES ('aa', 1)",
    );

    let as_in_version_6 = || postgres.sql(&database, "SELECT id, secret, is_enabled FROM lode.access_keys");
    assert_eq!(as_in_version_6(), r#"lode|a "secret" \ é|f"#);

    postgres.sql(&database, &format!("{UNDO_TO_9}{UNDO_9}{UNDO_8}{UNDO_7}"));
    let column =
        |name, table| postgres.sql(&database, &format!("SELECT array_agg({name} ORDER BY {name}) FROM lode.{table}"));
    assert_eq!(as_in_version_6(), r#"lode|a "secret" \ é|f"#);
    assert_eq!(column("id", "former_ids"), "{-1,3}");
    assert_eq!(column("upload", "uploads_to_clear"), "{aa,gbb}");
    postgres.sql(&database, "INSERT INTO lode.uploads_to_clear VALUES ('h000000000001aa', 1), ('h000000000002cc', 1)");

    assert_eq!(keys(), before);
    let read = ask(Request::Recovery(RecoveryRequest::Reading));
    assert!(
        matches!(&read, Answer::Recovery(RecoveryAnswer::Reading(Some(read))) if read.servers == servers.into_iter().collect()),
        "{read:?}"
    );
    assert_eq!(
        ask(Request::Recovery(RecoveryRequest::FormerIds)),
        Answer::Recovery(RecoveryAnswer::FormerIds([3, u64::MAX].map(CatalogId::new).into()))
    );
    assert_eq!([column("upload", "uploads_to_clear"), column("upload", "unfinished_uploads")], ["{aa,cc}", "{bb}"]);
}

/// A request of a running server has one table, and then asks for another one that the migration has taken.
#[test]
#[ignore = "needs PostgreSQL"]
fn a_migration_does_not_lose_a_deadlock_with_a_running_server() {
    let (postgres, database) = (Postgres::shared(), Postgres::shared().database());
    drop(connect(&database));
    postgres.sql(&database, &format!("{UNDO_TO_9}{UNDO_9}{UNDO_8}{UNDO_7}"));
    let locks = "SELECT FROM pg_locks WHERE relation = 'lode.versions'::regclass
                 AND database = (SELECT oid FROM pg_database WHERE datname = current_database())";
    let request = format!(
        "DO $$ BEGIN
             LOCK TABLE lode.versions IN ROW SHARE MODE;
             WHILE NOT EXISTS ({locks} AND NOT granted) LOOP PERFORM pg_sleep(0.01); END LOOP;
             PERFORM FROM lode.keys;
         EXCEPTION WHEN query_canceled OR deadlock_detected THEN END $$"
    );
    std::thread::scope(|scope| {
        scope.spawn(|| postgres.sql(&database, &request));
        let has_its_table =
            || postgres.sql(&database, &format!("SELECT EXISTS ({locks} AND mode = 'RowShareLock')")) == "t";
        wait::until_true(wait::LIMIT, "the request has its first table", has_its_table);
        drop(connect(&database));
    });
    assert_eq!(postgres.sql(&database, "SELECT max(version) FROM lode.schema_version"), "16");
}

const RESTORE_BACKUP: &str = include_str!("../../../../runtime-smol/src/catalog/postgres/schema/restore_backup.sql");

#[test]
#[ignore = "needs PostgreSQL"]
fn the_backup_of_a_migration_has_the_rows_from_before_it() {
    for undo in (1..=5).map(|steps| [UNDO_TO_9, UNDO_9, UNDO_8, UNDO_7, UNDO_6][..steps].concat()) {
        let (postgres, database) = (Postgres::shared(), Postgres::shared().database());
        let ask = |request| smol::block_on(connect(&database).execute(request)).expect("the catalog answers");
        let blobs = Request::Blob(BlobRequest::List { on: None, after: None, limit: 10 });
        let state = || (ask(blobs.clone()), contents(&ask(Request::Bucket(BucketRequest::Sizes))));
        let has_backup = || postgres.sql(&database, "SELECT to_regclass('lode.backup_keys') IS NOT NULL") == "t";
        ask(commit(&path("a"), blob(1, 1), &[]));
        let before = state();
        assert!(!has_backup(), "a new catalog needs none");

        postgres.sql(&database, &undo);
        ask(commit(&path("a"), blob(1, 2), &[]));
        ask(commit(&path("b"), blob(1, 3), &[]));
        assert_ne!(state(), before);
        postgres.sql(&database, &format!("{undo}{RESTORE_BACKUP}"));
        assert_eq!(state(), before);

        postgres.sql(&database, "SELECT lode.drop_backup()");
        assert!(!has_backup());
        assert_eq!(state(), before);
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_running_server_of_an_earlier_version_fails_and_learns_why() {
    let (postgres, database) = (Postgres::shared(), Postgres::shared().database());
    drop(connect(&database));
    postgres.sql(&database, "INSERT INTO lode.records VALUES ('access key', 'lode', '{}')");
    for statement in [
        "PERFORM lode.now_millis()",
        "PERFORM lode.clock_millis()",
        "PERFORM is_stale FROM lode.identity",
        "UPDATE lode.buckets SET retention = 3",
        "INSERT INTO lode.bucket_settings VALUES ('objects', 'object-lock', '')",
        "INSERT INTO lode.bucket_settings VALUES ('objects', 'policy', '')",
        "UPDATE lode.properties SET properties = ''",
        "DELETE FROM lode.access_keys",
        "SET lode.version = '7'; INSERT INTO lode.changes VALUES ('bucket objects', 5, TRUE)",
        "SET lode.version = '7'; PERFORM lode.millis()",
        "SET lode.version = '15'; PERFORM lode.millis()",
        "SET lode.version = '15'; DELETE FROM lode.changes",
        "SET lode.version = '14'; PERFORM lode.millis()",
        "SET lode.version = '14'; DELETE FROM lode.changes",
        "SET lode.version = '13'; PERFORM lode.millis()",
        "SET lode.version = '13'; DELETE FROM lode.changes",
        "SET lode.version = '9'; PERFORM lode.millis()",
        "SET lode.version = '9'; DELETE FROM lode.changes",
        "SET lode.version = '8'; DELETE FROM lode.changes",
        "SET lode.version = '8'; INSERT INTO lode.blobs (blob, garbage_since) VALUES ('a shard', lode.millis())",
    ] {
        let tried = format!(
            "CREATE FUNCTION pg_temp.try() RETURNS text LANGUAGE plpgsql AS $$ BEGIN
                 SET lode.mark = 'of an earlier server'; {statement}; RETURN 'it works';
             EXCEPTION WHEN raise_exception THEN RETURN SQLERRM; END $$;
             SELECT pg_temp.try()"
        );
        let said = postgres.sql(&database, &tried);
        assert!(said.contains("upgrade this API server"), "{statement}: {said}");
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_way_back_leaves_only_subjects_that_version_7_reads() {
    let (postgres, database) = (Postgres::shared(), Postgres::shared().database());
    drop(connect(&database));
    let subjects = "INSERT INTO lode.changes VALUES ('bucket b', 2, FALSE), ('bucket b retention', 4, FALSE),
        ('bucket b setting cors', 3, TRUE), ('property s3-acl b 1 a b', 5, FALSE), ('removal 0-2@7 b 1 c@1', 6, FALSE)";
    postgres.sql(&database, &format!("{subjects}; {UNDO_TO_9}{UNDO_9}{UNDO_8}"));
    let left = postgres.sql(&database, "SELECT * FROM lode.changes ORDER BY subject");
    assert_eq!(left, "all subjects|1|f\nbucket b|4|t\nremoval 0-2 b 1 c@1|6|f\nversion b 1 a b|5|f");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_way_back_leaves_nothing_that_version_9_cannot_read() {
    let (postgres, database) = (Postgres::shared(), Postgres::shared().database());
    drop(connect(&database));
    let rows = "INSERT INTO lode.changes VALUES ('void 0-1 0-2', 2, TRUE), ('key void', 3, FALSE);
        INSERT INTO lode.records VALUES ('run', '1', '{}'), ('recovery', 'last', '{}')";
    postgres.sql(
        &database,
        &format!("{rows}; {UNDO_TO_9} SET lode.version = '9'; UPDATE lode.changes SET revision = lode.millis()"),
    );
    let left = "SELECT subject FROM lode.changes UNION SELECT kind FROM lode.records ORDER BY 1";
    assert_eq!(postgres.sql(&database, left), "all subjects\nkey void\nrecovery");
}

/// What the earlier release may have changed gets the next revision. A removal or a deletion has its time as its revision.
#[test]
#[ignore = "needs PostgreSQL"]
fn the_way_back_to_version_5_keeps_the_change_log() {
    let (postgres, database) = (Postgres::shared(), Postgres::shared().database());
    drop(connect(&database));
    let subjects = "INSERT INTO lode.changes VALUES ('bucket b', 20, FALSE), ('deletion b 7', 20, FALSE), ('key GONE', 30, TRUE),
        ('property s3-acl b 1 a', 40, FALSE), ('removal 0-2@7 b 1 c', 50, FALSE), ('sharing 0-3 1/1/f b 1 d', 60, FALSE)";
    postgres.sql(&database, &format!("{subjects}; {UNDO_TO_9}{UNDO_9}{UNDO_8}{UNDO_7}{UNDO_6}"));
    drop(connect(&database));
    let kept = "all subjects|1|f\nbucket b|21|f\ndeletion b 7|20|f\nkey GONE|31|t\nremoval 0-2 b 1 c|50|f\n\
                sharing 0-3 1/1/f b 1 d|60|f\nversion b 1 a|41|f";
    assert_eq!(postgres.sql(&database, "SELECT * FROM lode.changes ORDER BY subject"), kept);
}

fn go_back_and_lose_the_catalog(log: &str) {
    let (claim, folder, logs) = (Claim::new(), Scratch::new(), Scratch::new());
    let mut command = python("way_back.py");
    command.arg(lode::binary()).arg(folder.path()).arg(claim.dev_port_base().to_string());
    command.args([&Postgres::shared().database(), log]);
    let mut client = Process::start("way_back", &command, logs.path());
    assert!(
        client.wait(Duration::from_secs(600)).success() && client.stdout().starts_with("OK"),
        "{}",
        client.stderr()
    );
}

#[test]
#[ignore = "waits for a checkpoint: tests/run --all"]
fn locks_acls_tags_and_copies_are_recovered_after_a_way_back() {
    go_back_and_lose_the_catalog("kept");
}

#[test]
#[ignore = "waits for a checkpoint: tests/run --all"]
fn they_are_also_recovered_after_a_way_back_that_has_dropped_the_log() {
    go_back_and_lose_the_catalog("dropped");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn there_is_no_way_back_while_a_blob_has_a_shard() {
    let (postgres, database) = (Postgres::shared(), Postgres::shared().database());
    drop(connect(&database));
    postgres.sql(&database, "INSERT INTO lode.blobs (blob, retired) VALUES ('a', '{10.0.0.1:1/4+2.5}')");
    let tried = format!(
        "CREATE FUNCTION pg_temp.try() RETURNS text LANGUAGE plpgsql AS $try$ BEGIN
             EXECUTE $undo${UNDO_TO_9}{UNDO_9}$undo$; RETURN 'it works';
         EXCEPTION WHEN raise_exception THEN RETURN SQLERRM; END $try$;
         SELECT pg_temp.try()"
    );
    let said = postgres.sql(&database, &tried);
    assert!(said.contains("there are still shards"), "{said}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn there_is_no_way_back_with_a_user_and_a_deleted_one_stays_in_the_change_log() {
    let (postgres, database) = (Postgres::shared(), Postgres::shared().database());
    drop(connect(&database));
    let rows = "INSERT INTO lode.changes VALUES ('identity key ada', 7, FALSE); INSERT INTO lode.records VALUES ('identity', 'key ada', '{}')";
    let tried = format!(
        "{rows}; CREATE FUNCTION pg_temp.try() RETURNS text LANGUAGE plpgsql AS $try$ BEGIN
             EXECUTE $undo${UNDO_TO_10}$undo$; RETURN 'it works';
         EXCEPTION WHEN raise_exception THEN RETURN SQLERRM; END $try$;
         SELECT pg_temp.try()"
    );
    let said = postgres.sql(&database, &tried);
    assert!(said.contains("there are still users"), "{said}");

    let changes = || {
        postgres
            .sql(&database, "SELECT subject || ' ' || revision FROM lode.changes WHERE subject !~ '^bucket' ORDER BY 1")
    };
    postgres.sql(&database, &format!("UPDATE lode.records SET key = 'tokens' WHERE kind = 'identity'; {UNDO_TO_10}"));
    assert_eq!(changes(), "all subjects 1");
    drop(connect(&database));
    assert_eq!(changes(), "all subjects 1\nidentity key ada 7");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_downgrade_sets_former_limits_and_replaced_versions_aside_until_the_next_upgrade() {
    let (postgres, database) = (Postgres::shared(), Postgres::shared().database());
    drop(connect(&database));
    let all = "SELECT subject || ' ' || revision FROM lode.changes WHERE subject !~ '^bucket' ORDER BY 1";
    let replaced = "replaced objects 1 5 3 9 2 7 a";
    let rejected = "rejected objects 1 5 3 9 a";
    let rows = format!("('limit objects 0 0 2 changed', 8, FALSE), ('{replaced}', 9, FALSE), ('{rejected}', 9, FALSE)");
    let insert = format!("INSERT INTO lode.changes VALUES {rows}");
    postgres.sql(&database, &format!("{insert}; {UNDO_TO_10}"));
    assert_eq!(postgres.sql(&database, all), "all subjects 1");
    drop(connect(&database));
    assert_eq!(
        postgres.sql(&database, all),
        format!("all subjects 1\nlimit objects 0 0 2 changed 8\n{rejected} 9\n{replaced} 9")
    );
}
