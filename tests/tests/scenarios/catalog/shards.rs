//! Holders of shards and the settings of redundancy in catalogs, in their backups, and after a move to PostgreSQL.

use std::time::Duration;

use lode_core::base::address::ServerAddress;
use lode_core::base::id::Incarnation;
use lode_core::catalog::interface::{Answer, BlobAnswer, BlobRequest, GarbageRequest, Request};
use lode_core::object::Bucket;
use lode_core::redundancy::erasure::Holder;
use lode_smol::catalog::sqlite::SqliteCatalog;
use lode_smol::catalog::{PostgresCatalog, move_to_postgres};
use lode_tests::base::scratch::Scratch;
use lode_tests::peers::postgres::Postgres;

use super::requests::{OF_REDUNDANCY, all_that_is_there, setting};
use super::{ask, blob, commit, object, path};

const SERVER: &str = "10.0.0.10:1";

fn shard(index: usize) -> ServerAddress {
    Holder::parse_entry(&format!("{SERVER}/10+2.{index}")).expect("an entry")
}

fn on(server: &str) -> Request {
    Request::Blob(BlobRequest::List { on: Some(server.parse().expect("an address")), after: None, limit: 10 })
}

/// An entry is mistaken for another that begins like it, or a server's blob is no longer found when one of its entries goes. In the
/// end, one version and one blob of garbage have shards.
pub(super) fn trap() -> Vec<Request> {
    let ([first, second], by) = ([blob(1, 1), blob(1, 2)], Incarnation::new(1));
    let [bare, longer] = [SERVER, "10.0.0.10:12/2+1.0"].map(|text| Holder::parse_entry(text).expect("an entry"));
    let note = |blob, held, gone| Request::Blob(BlobRequest::NoteHolders { blob, held, gone });
    let changes = [
        commit(&path("a"), first, object(1), &[]),
        note(first, vec![longer], vec![]),
        note(first, vec![bare.clone(), shard(1), shard(10), shard(11)], vec![]),
        note(first, vec![], vec![bare.clone(), shard(11)]),
        commit(&path("a"), second, object(2), &[]),
        Request::Blob(BlobRequest::Settle { blobs: vec![second], held_on: Some(shard(1)) }),
        Request::Garbage(GarbageRequest::NoteRemoved { server: bare.clone(), blobs: vec![first] }),
        Request::Garbage(GarbageRequest::NoteRemoved { server: shard(1), blobs: vec![first] }),
        Request::Blob(BlobRequest::ClaimRepair { blob: second, by, lasting: Duration::MAX }),
        Request::Blob(BlobRequest::Retire { blob: second, by, server: bare, keep: vec![] }),
        Request::Blob(BlobRequest::Retire { blob: second, by, server: shard(1), keep: vec![shard(10)] }),
        Request::Blob(BlobRequest::Retire { blob: second, by, server: shard(1), keep: vec![] }),
        note(second, vec![shard(1), shard(10)], vec![]),
    ];
    let settings = OF_REDUNDANCY.into_iter().zip(["10+2", "3", "other"]);
    let settings = settings.map(|(name, value)| setting(Bucket::objects(), name, value));
    changes.into_iter().flat_map(|change| [change, on(SERVER), on("10.0.0.10:12")]).chain(settings).collect()
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_backup_that_is_moved_to_postgres_has_the_shards_and_the_settings() {
    let folder = Scratch::new();
    let (file, backup) = (folder.join("catalog"), folder.join("backup"));
    let original = SqliteCatalog::open(&file).expect("a catalog");
    trap().into_iter().for_each(|request| _ = ask(&original, request));
    SqliteCatalog::backup(&file, &backup).expect("a backup");
    let url = Postgres::shared().database().parse().expect("a URL");
    let moved = smol::block_on(PostgresCatalog::connect(&url)).expect("a catalog");
    smol::block_on(move_to_postgres(&backup, &moved, |_| ())).expect("it is moved");

    let Answer::Blob(BlobAnswer::Listed(held)) = ask(&moved, on(SERVER)) else { panic!("no blobs") };
    assert!(held[0].holders.contains(&shard(10)) && held[0].retired == [shard(1)], "{held:?}");
    for request in all_that_is_there() {
        assert_eq!(ask(&moved, request.clone()), ask(&original, request));
    }
}
