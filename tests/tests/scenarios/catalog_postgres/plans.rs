//! How many rows PostgreSQL goes through for the usual requests when the data is skewed. `auto_explain` logs each plan
//! that is carried out, also those of triggers. So a new statement of these requests is looked at as well.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use lode_core::base::id::Incarnation;
use lode_core::base::time::WallTime;
use lode_core::catalog::history::{BucketId, HistoryRequest};
use lode_core::catalog::interface::{
    BlobRequest, BucketRequest, Commit, GarbageRequest, ListRequest, RecoveryRequest, Request, VersionRequest,
};
use lode_core::catalog::listing::ListQuery;
use lode_core::catalog::origins::{OriginRequest, Wanted};
use lode_core::catalog::stale::{CatalogId, HeldVersion};
use lode_core::catalog::upkeep::RepairStep;
use lode_core::catalog::version_listing::{VersionQuery, WhichVersion};
use lode_core::catalog::{KeyRequest, LifecycleRequest, LockChange, LockRequest, State, UploadQuery, UploadRequest};
use lode_core::object::origin::OriginId;
use lode_core::object::{Bucket, ObjectPath, Version, VersionLabel};
use lode_core::s3::call::UploadId;
use lode_smol::catalog::{Catalog as _, PostgresCatalog};
use lode_tests::peers::postgres::Postgres;
use serde_json::Value;

use super::{blob, commit, connect, path};

const ID: CatalogId = CatalogId::new(1);

/// The size of all pages.
const PAGE: usize = 10;

/// The most rows that one step of a plan may go through.
const MOST_ROWS: f64 = 250.0;

/// The key `hot` in the bucket `history` gets 20,000 versions, and `$KEYS` keys in `objects` get one each. Every version
/// has properties and a row for a lock that has ended. There are also 2,000 blobs of garbage, open and ended uploads, and
/// parts.
const FILL: &str = "
    INSERT INTO lode.keys (bucket, key, last, revision, is_listed, current, size_bytes, checksum, written)
    SELECT bucket, key, last, 1, TRUE, last, 7, sha256(''), 1 FROM (
        SELECT 'history', 'hot', 20000
        UNION ALL SELECT 'objects', 'k' || n, 1 FROM generate_series(1, $KEYS) n
        UNION ALL SELECT 'lode.uploads', lpad('', 48, 'a') || '/' || n, 1 FROM generate_series(1, $KEYS / 5) n
    ) given (bucket, key, last);
    CREATE TEMPORARY TABLE new AS
    SELECT id, version, '0000000000000009-' || lpad(to_hex(row_number() OVER (ORDER BY id, version)), 16, '0') AS blob
    FROM lode.keys, generate_series(1, last) version WHERE written = 1;
    INSERT INTO lode.versions (key_id, version, blob, written, size_bytes, checksum, metadata_names, metadata_values)
    SELECT id, version, blob, 1, 7, sha256(''), '{}', '{}' FROM new;
    INSERT INTO lode.blobs (blob, key_id, version, holders, foreign_id) SELECT blob, id, version, '{10.0.0.1:1}', version FROM new;
    INSERT INTO lode.properties SELECT blob, '' FROM new;
    INSERT INTO lode.locks SELECT blob, 0 FROM new;
    INSERT INTO lode.uploads (id, bucket, key, record, bytes, ended)
    SELECT id, 'objects', 'u' || n, id || ' 1 - object objects u' || n || ' |', 0, CASE n % 2 WHEN 0 THEN lode.millis() END
    FROM generate_series(1, $KEYS) n, lpad(to_hex(n), 48, '0') id;
    INSERT INTO lode.blobs (blob, garbage_since, holders)
    SELECT '0000000000000008-' || lpad(to_hex(n), 16, '0'), lode.millis(),
           CASE n % 2 WHEN 0 THEN '{10.0.0.1:1}' ELSE '{}' END::text[]
    FROM generate_series(1, 2000) n";

fn history() -> Bucket {
    "history".parse().expect("a name")
}

fn version(number: u64) -> Version {
    Version::new(number).expect("a version")
}

/// What clients and the upkeep ask all the time. Each `round` has its own blobs and versions.
fn requests(round: u64) -> Vec<Request> {
    let hot = ObjectPath { bucket: history(), key: "hot".parse().expect("a key") };
    let (plain, gone) = (path(&format!("k{round}")), path(&format!("gone{round}")));
    let (by, server) = (Incarnation::new(1), "10.0.0.1:1".parse().expect("an address"));
    let (old, kept, lasting) = (version(100 * round), blob(9, round + 4), Duration::from_secs(60));
    let Request::Version(VersionRequest::Commit(delete)) = commit(&gone, blob(round, 4), &[]) else { unreachable!() };
    let mut requests = vec![
        commit(&hot, blob(round, 1), &[]),
        commit(&plain, blob(round, 2), &[("If-Match", "*")]),
        commit(&gone, blob(round, 3), &[("If-None-Match", "*")]),
        Request::Version(VersionRequest::Commit(Commit { state: State::Tombstone, ..delete })),
    ];
    for path in [hot.clone(), plain.clone(), path("missing")] {
        requests.extend([
            Request::Version(VersionRequest::Read { path: path.clone(), version: None }),
            Request::Version(VersionRequest::Read { path: path.clone(), version: Some(old) }),
            Request::Version(VersionRequest::ReadMany { bucket: path.bucket.clone(), keys: vec![path.key.clone(); 3] }),
            Request::List(ListRequest::VersionsOfKey { path: path.clone(), before: None, limit: PAGE }),
            Request::Version(VersionRequest::Find { path: path.clone(), which: WhichVersion::Latest }),
            Request::Version(VersionRequest::Find { path: path.clone(), which: WhichVersion::Number(old) }),
            OriginRequest::Find(path.clone(), Wanted::Id(OriginId::read("1").expect("an id"))).into(),
            Request::Version(VersionRequest::ChangeProperty {
                path: path.clone(),
                version: old,
                name: "s3-tagging",
                value: None,
            }),
            Request::Lock(LockRequest::Change {
                path: path.clone(),
                version: old,
                change: LockChange::LegalHold(false),
                bypasses: false,
            }),
            Request::Version(VersionRequest::Remove { path: path.clone(), version: old }),
            Request::Lifecycle(LifecycleRequest::RemoveHidden { path, version: version(100 * round + 1) }),
        ]);
    }
    for bucket in [history(), Bucket::objects()] {
        let list =
            ListQuery { bucket: bucket.clone(), prefix: String::new(), delimiter: None, after: None, limit: PAGE };
        let versions =
            VersionQuery { bucket: bucket.clone(), prefix: String::new(), delimiter: None, after: None, limit: PAGE };
        requests.extend([
            Request::List(ListRequest::Objects(list.clone())),
            Request::List(ListRequest::TaggedObjects(list)),
            Request::List(ListRequest::Versions(versions)),
            Request::Bucket(BucketRequest::Configuration { bucket: bucket.clone() }),
            Request::Bucket(BucketRequest::Settings { bucket }),
        ]);
    }
    let id = UploadId::read(&format!("{:048x}", 2 * round + 1)).expect("an ID");
    let after = String::new();
    requests.extend([
        UploadRequest::Read { id: id.clone() }.into(),
        UploadRequest::Parts {
            id: UploadId::read(&"a".repeat(48)).expect("an ID"),
            path: hot.clone(),
            after,
            limit: PAGE,
        }
        .into(),
        UploadRequest::List(UploadQuery::new(Bucket::objects(), "u5", PAGE)).into(),
        UploadRequest::List(UploadQuery::new(history(), "", PAGE)).into(),
        UploadRequest::End { id }.into(),
    ]);
    let held = |path| HeldVersion { path, version: version(30_000), blob: blob(77, 1) };
    requests.extend([
        Request::List(ListRequest::UploadMarkers { after: None, limit: PAGE }),
        Request::AccessKey(KeyRequest::Read { only: None }),
        Request::Bucket(BucketRequest::Sizes),
        Request::Blob(BlobRequest::Settle {
            blobs: vec![kept, blob(round, 9)],
            held_on: Some("10.0.0.2:1".parse().expect("an address")),
        }),
        Request::Recovery(RecoveryRequest::Compare { catalog: Some(ID), commits: vec![kept, blob(round, 1)] }),
        Request::Recovery(RecoveryRequest::CompareVersions { versions: vec![held(hot.clone()), held(plain)] }),
        Request::Blob(BlobRequest::List { on: None, after: Some(kept), limit: PAGE }),
        Request::Blob(BlobRequest::Repairs { by, steps: vec![(kept, RepairStep::Claim { lasting })] }),
        Request::Bucket(BucketRequest::Redundancy),
        Request::Blob(BlobRequest::ClaimRepair { blob: kept, by, lasting }),
        Request::Blob(BlobRequest::NoteHolders {
            blob: kept,
            held: vec!["10.0.0.3:1".parse().expect("an address")],
            gone: Vec::new(),
        }),
        Request::Blob(BlobRequest::ReleaseRepair { blob: kept, by }),
        Request::Garbage(GarbageRequest::List { after: None, limit: PAGE }),
        Request::Garbage(GarbageRequest::NoteRemoved { server, blobs: vec![blob(8, 2 * round)] }),
        Request::Garbage(GarbageRequest::Forget { garbage_age: Duration::ZERO, limit: PAGE }),
        Request::Garbage(GarbageRequest::ExpireTombstones { paths: vec![hot, gone], age: lasting }),
        Request::Garbage(GarbageRequest::Clear { limit: PAGE }),
    ]);
    requests
}

fn ask_all(catalog: &PostgresCatalog, requests: impl IntoIterator<Item = Request>) {
    for request in requests {
        let outcome = smol::block_on(catalog.execute(request.clone()));
        assert!(outcome.is_ok(), "{request:?}: {outcome:?}");
    }
}

/// The steps of this plan that have gone through too many rows.
fn excesses(step: &Value, found: &mut Vec<String>) {
    let number = |name: &str| step[name].as_f64().unwrap_or(0.0);
    let each_time = ["Actual Rows", "Rows Removed by Filter", "Rows Removed by Join Filter"].map(number);
    // These are rounded averages.
    let rows = each_time.iter().sum::<f64>().max(1.0) * number("Actual Loops");
    if rows > MOST_ROWS {
        found.push(format!("{} {} {}: {rows} rows", step["Node Type"], step["Relation Name"], step["Index Name"]));
    }
    step["Plans"].as_array().into_iter().flatten().for_each(|step| excesses(step, found));
}

/// Makes the requests, and returns the plans of their statements.
fn plans_of(postgres: &Postgres, catalog: &PostgresCatalog, requests: Vec<Request>) -> Vec<Value> {
    let (before, count) = (postgres.log().len(), requests.len());
    ask_all(catalog, requests);
    let plans = plans_in(&postgres.log()[before..]);
    assert!(plans.len() >= count, "only {} plans were logged", plans.len());
    plans
}

fn plans_in(log: &str) -> Vec<Value> {
    let logged = log.split("plan:\n").skip(1);
    logged.filter_map(|text| serde_json::Deserializer::from_str(text).into_iter().next()?.ok()).collect()
}

/// Describes the statement if it has gone through too many rows.
fn describe_excess(plan: &Value) -> Option<String> {
    let mut found = Vec::new();
    excesses(&plan["Plan"], &mut found);
    let text = plan["Query Text"].as_str().unwrap_or_default();
    (!found.is_empty()).then(|| format!("{text}\n  => {}\n", found.join("\n  => ")))
}

/// Makes the requests, and describes each statement that has gone through too many rows.
fn costly(postgres: &Postgres, catalog: &PostgresCatalog, requests: Vec<Request>) -> Vec<String> {
    plans_of(postgres, catalog, requests).iter().filter_map(describe_excess).collect()
}

/// An empty catalog with the bucket `history`. Its statistics change only when the test says so.
fn prepare(postgres: &Postgres) -> String {
    postgres.set("autovacuum", "off");
    let database = postgres.database();
    ask_all(&connect(&database), [Request::Recovery(RecoveryRequest::Renew { id: ID })]);
    postgres.sql(&database, "INSERT INTO lode.buckets (bucket, retention) VALUES ('history', NULL)");
    database
}

/// A catalog whose plans are logged. `kind` is a value of `plan_cache_mode`.
fn explained(database: &str, kind: &str) -> PostgresCatalog {
    connect(&format!(
        "{database}?options=-c session_preload_libraries=auto_explain -c plan_cache_mode={kind} -c log_min_messages=log \
         -c auto_explain.log_min_duration=0 -c auto_explain.log_analyze=on -c auto_explain.log_timing=off \
         -c auto_explain.log_nested_statements=on -c auto_explain.log_format=json -c auto_explain.log_buffers=on"
    ))
}

#[test]
#[ignore = "needs PostgreSQL"]
fn no_usual_request_goes_through_many_rows_after_analyze() {
    let postgres = Postgres::start();
    let mut found = Vec::new();
    for keys in ["5", "5000"] {
        let database = prepare(&postgres);
        postgres.sql(&database, &format!("{}; ANALYZE", FILL.replace("$KEYS", keys)));
        for (round, kind) in (1..).zip(["force_custom_plan", "force_generic_plan"]) {
            let costly = costly(&postgres, &explained(&database, kind), requests(round));
            found.extend(costly.iter().map(|statement| format!("{keys} keys, {kind}: {statement}")));
        }
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
}

/// A prepared statement keeps its plan until the next `ANALYZE`.
#[test]
#[ignore = "needs PostgreSQL"]
fn plans_that_were_made_for_a_small_catalog_suit_a_large_one() {
    let postgres = Postgres::start();
    let database = prepare(&postgres);
    let catalog = explained(&database, "force_generic_plan");
    // These rounds touch nothing of what is filled in later. The first request would create the key `hot`.
    ask_all(&catalog, requests(30_000).into_iter().skip(1));
    postgres.sql(&database, "ANALYZE");
    ask_all(&catalog, requests(30_001).into_iter().skip(1));
    postgres.sql(&database, &FILL.replace("$KEYS", "5000"));
    let found = costly(&postgres, &catalog, requests(1));
    assert!(found.is_empty(), "{}", found.join("\n"));
}

/// Writes some keys of `objects` at the same time, twice, and then reads what the change log needs about them.
fn ask_in_groups(catalog: &PostgresCatalog, round: u64) {
    let together = |request: &dyn Fn(ObjectPath, u64) -> Request| {
        let requests = (0..10).map(|number| catalog.execute(request(path(&format!("group{number}")), number)));
        assert!(smol::block_on(join_all(requests)).iter().all(Result::is_ok));
    };
    // The first request goes alone. It is refused here, so that the triggers make their plans for a group.
    together(&|path, number| {
        commit(&path, blob(round, number), if number == 0 { &[("If-Match", "\"other\"")] } else { &[] })
    });
    together(&|path, number| commit(&path, blob(round, 10 + number), &[]));
    together(&|path, _| Request::Version(VersionRequest::Read { path, version: None }));
    let id = BucketId { bucket: Bucket::objects(), created: WallTime::EPOCH };
    let label = VersionLabel { version: Version::FIRST, written: WallTime::EPOCH };
    together(&|path, _| HistoryRequest::Locate { id: id.clone(), key: path.key, label }.into());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn plans_that_were_made_for_groups_in_a_small_catalog_suit_a_large_one() {
    let postgres = Postgres::start();
    let database = prepare(&postgres);
    let window =
        HistoryRequest::SetWindow { bucket: Bucket::objects(), length: Duration::from_secs(60), at_once: false };
    ask_all(&connect(&database), [window.into(), commit(&path("first"), blob(1, 1), &[])]);
    postgres.sql(&database, "ANALYZE");
    let catalog = explained(&database, "force_generic_plan");
    ask_in_groups(&catalog, 2);
    let fill_history = "
        INSERT INTO lode.kept (blob, bucket, created, key, version, written, gone)
        SELECT n, 'objects', 0, n, 1, 1, 2 FROM generate_series(1, 5000) n;
        INSERT INTO lode.history (bucket, created, key, time, sequence, kind, version, has_id, source, user_name, access_key, address, ran)
        SELECT 'objects', 0, n, 1, n, 'returned', 1, FALSE, 'undo', '', '', '', 0 FROM generate_series(1, 5000) n";
    postgres.sql(&database, &format!("{}; {fill_history}", FILL.replace("$KEYS", "5000")));
    let before = postgres.log().len();
    ask_in_groups(&catalog, 3);
    let plans = plans_in(&postgres.log()[before..]);
    let found = Vec::from_iter(plans.iter().filter_map(describe_excess));
    assert!(!plans.is_empty() && found.is_empty(), "{}", found.join("\n"));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_page_of_the_shards_on_a_server_takes_few_rows_however_many_it_has() {
    let postgres = Postgres::start();
    let database = prepare(&postgres);
    let fill = FILL.replace("$KEYS", "5").replace("10.0.0.1:1", "10.0.0.1:1/4+2.5");
    let rare = "UPDATE lode.blobs SET retired = '{10.0.0.2:1/2+1.0}' WHERE version = 19000";
    postgres.sql(&database, &format!("{fill}; {rare}"));
    postgres.sql(&database, "VACUUM ANALYZE");
    // The garbage has lower ids. A pass goes through it once, and not for each page.
    let on = |server: &str| {
        Request::Blob(BlobRequest::List { on: server.parse().ok(), after: Some(blob(9, 1)), limit: 100 })
    };
    let found = costly(&postgres, &explained(&database, "auto"), vec![on("10.0.0.1:1"), on("10.0.0.2:1")]);
    assert!(found.is_empty(), "{}", found.join("\n"));
}

/// An open snapshot keeps every old state of a row, such as that with the size of a bucket. Writes must not go through these.
#[test]
#[ignore = "takes long: tests/run --all"]
fn writes_touch_no_more_pages_the_longer_a_snapshot_is_open() {
    let postgres = Postgres::start();
    // A prepared transaction keeps old rows like the snapshot of `pg_dump`, and needs no process.
    postgres.sql("postgres", "ALTER SYSTEM SET max_prepared_transactions = 1");
    postgres.stop();
    postgres.start_again();
    let database = prepare(&postgres);
    postgres.sql(&database, "BEGIN; SELECT txid_current(); PREPARE TRANSACTION 'dump'");

    let catalog = explained(&database, "force_generic_plan");
    let write = |bucket, number| commit(&ObjectPath { bucket, ..path(&format!("k{number}")) }, blob(1, number), &[]);
    ask_all(&catalog, (0..1500).map(|number| write(Bucket::objects(), number)));
    // Some writes split a page, so the cheapest run of each statement counts.
    let [busy, fresh] = [(Bucket::objects(), 2000), (history(), 3000)].map(|(bucket, first)| {
        let mut fewest = BTreeMap::new();
        for plan in
            plans_of(&postgres, &catalog, (first..first + 20).map(|number| write(bucket.clone(), number)).collect())
        {
            let pages =
                ["Shared Hit Blocks", "Shared Read Blocks"].map(|name| plan["Plan"][name].as_u64().expect(name));
            let least = fewest.entry(plan["Query Text"].to_string()).or_insert(u64::MAX);
            *least = pages.iter().sum::<u64>().min(*least);
        }
        fewest
    });
    assert!(busy.keys().any(|statement| statement.contains("bucket_sizes")), "{busy:?}");
    for (statement, pages) in busy {
        let usual = fresh.get(&statement).copied().unwrap_or_default();
        assert!(pages <= usual + 6, "{pages} pages, but {usual} in a bucket that was not written: {statement}");
    }
}
