//! What a catalog knows about having been reset to an older state, rebuilt or reconciled.

use std::time::Duration;

use lode_core::base::address::ServerAddress;
use lode_core::catalog::BlobOutcome;
use lode_core::catalog::changes::{Change, Subject};
use lode_core::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, BucketRequest, ChangeLogRequest, ListAnswer, ListRequest, RecoveryAnswer,
    RecoveryRequest, Request, RunAnswer, ServerRequest, VersionAnswer, VersionRequest,
};
use lode_core::catalog::listing::ListQuery;
use lode_core::catalog::runs::{BlobRange, RunRequest};
use lode_core::catalog::stale::{CatalogId, HeldVersion};
use lode_core::object::{Bucket, Retention, Version};
use lode_smol::catalog::{Catalog, MemoryCatalog};

use super::{ask, blob, commit, object, path};

#[test]
fn the_model_knows_what_it_lacks() {
    knows_what_it_lacks(&MemoryCatalog::new());
    renumbers(&MemoryCatalog::new());
    names_void_blobs(&MemoryCatalog::new());
}

/// A range keeps the time at which it was first named, and a stale catalog names none.
pub(crate) fn names_void_blobs(catalog: &dyn Catalog) {
    let ids = |number| BlobRange::single(blob(1, number));
    let void = |numbers: &[u64]| {
        let answer = ask(catalog, RunRequest::Void(numbers.iter().copied().map(ids).collect()).into());
        let Answer::Run(RunAnswer::Voided(ages)) = answer else { panic!("{answer:?}") };
        ages
    };
    let long_ago = Change { subject: Subject::Void(ids(2)), revision: 5 };
    ask(catalog, Request::ChangeLog(ChangeLogRequest::Adopt(vec![long_ago])));
    let ages = void(&[3, 2, 1]).expect("it is current");
    assert_eq!(ages.iter().map(Duration::is_zero).collect::<Vec<_>>(), [true, false, true]);
    assert_eq!(void(&[]), Some(Vec::new()));
    let id = CatalogId::new(7);
    ask(catalog, Request::Recovery(RecoveryRequest::Renew { id }));
    assert!(is_stale(
        catalog,
        Request::Recovery(RecoveryRequest::Compare { catalog: Some(id), commits: vec![blob(1, 9)] })
    ));
    assert_eq!(void(&[4]), None);
    let marked = ask(catalog, Request::ChangeLog(ChangeLogRequest::List { only_marked: true, after: None, limit: 9 }));
    let Answer::ChangeLog(marked) = marked else { panic!("{marked:?}") };
    let subjects: Vec<_> = marked.changes.into_iter().map(|change| change.subject).collect();
    assert_eq!(subjects, [1, 3].map(|number| Subject::Void(ids(number))));
}

/// A checkpoint ends by forgetting the request that it has read at its beginning. A later request must outlast that.
pub(crate) fn keeps_a_second_request_for_a_checkpoint(catalog: &dyn Catalog) {
    let change_log = |request| ask(catalog, Request::ChangeLog(request));
    let ask_for_checkpoint =
        || change_log(ChangeLogRequest::Adopt(vec![Change { subject: Subject::All, revision: 1 }]));
    let requests = || {
        let list = ChangeLogRequest::List { only_marked: false, after: None, limit: 9 };
        let Answer::ChangeLog(page) = change_log(list) else { panic!("a page of changes") };
        Vec::from_iter(page.changes.into_iter().filter(|change| change.subject == Subject::All))
    };
    ask_for_checkpoint();
    let at_beginning = requests();
    ask_for_checkpoint();
    change_log(ChangeLogRequest::Forget(at_beginning));
    assert_eq!(requests().len(), 1);
    change_log(ChangeLogRequest::Forget(requests()));
    assert_eq!(requests(), []);
}

fn version(number: u64) -> Version {
    Version::new(number).expect("a version")
}

fn is_stale(catalog: &dyn Catalog, request: Request) -> bool {
    let answer = ask(catalog, request);
    let Answer::Recovery(RecoveryAnswer::Compared(standing)) = answer else { panic!("{answer:?}") };
    standing.is_stale
}

/// Compares the catalog with versions on a data server that was not read: some that this catalog once had, some of
/// another catalog, and one that this catalog lacks.
pub(crate) fn knows_what_it_lacks(catalog: &dyn Catalog) {
    let compare = |key: &str, number: u64, blob| {
        let held = HeldVersion { path: path(key), version: version(number), blob };
        is_stale(catalog, Request::Recovery(RecoveryRequest::CompareVersions { versions: vec![held] }))
    };
    for number in 1..=3 {
        ask(catalog, commit(&path("a"), blob(1, number), object(number), &[]));
    }
    ask(catalog, Request::Version(VersionRequest::Remove { path: path("a"), version: version(3) }));
    assert!(!compare("a", 2, blob(1, 2)) && !compare("a", 3, blob(1, 3)), "it has given out these numbers");
    assert!(!compare("b", 1, blob(7, 1)), "nobody here knows this uploader");
    assert!(!is_stale(catalog, Request::Recovery(RecoveryRequest::CompareVersions { versions: Vec::new() })));

    let reading = || {
        let answer = ask(catalog, Request::Recovery(RecoveryRequest::Reading));
        let Answer::Recovery(RecoveryAnswer::Reading(reading)) = answer else { panic!("{answer:?}") };
        reading
    };
    assert_eq!(reading(), None);
    let servers: Vec<ServerAddress> =
        ["10.0.0.2:1", "10.0.0.1:1"].map(|server| server.parse().expect("an address")).into();
    let former_ids = || {
        let answer = ask(catalog, Request::Recovery(RecoveryRequest::FormerIds));
        let Answer::Recovery(RecoveryAnswer::FormerIds(ids)) = answer else { panic!("{answer:?}") };
        ids
    };
    ask(catalog, Request::Recovery(RecoveryRequest::Renew { id: CatalogId::new(u64::MAX) }));
    assert_eq!(former_ids(), [], "it was never reconciled");
    for servers in [&servers[..], &servers[..1]] {
        assert_eq!(
            ask(catalog, Request::Recovery(RecoveryRequest::NoteReading { servers: servers.to_vec() })),
            Answer::Done
        );
        let told = reading().expect("it was reconciled");
        assert_eq!(told.servers, servers.iter().cloned().collect());
        assert!(told.ago < Duration::from_secs(60), "{told:?}");
    }
    ask(catalog, Request::Recovery(RecoveryRequest::Renew { id: CatalogId::new(3) }));
    ask(catalog, Request::Recovery(RecoveryRequest::Renew { id: CatalogId::new(4) }));
    assert_eq!(former_ids(), [3, u64::MAX].map(CatalogId::new));
    ask(catalog, Request::Recovery(RecoveryRequest::NoteReading { servers: Vec::new() }));
    assert_eq!((reading(), former_ids()), (None, Vec::new()));

    ask(catalog, Request::Server(ServerRequest::Register { uploader: blob(1, 1).uploader() }));
    assert!(compare("b", 1, blob(1, 9)), "this key was never written here");
    assert!(is_stale(catalog, Request::Recovery(RecoveryRequest::Compare { catalog: None, commits: Vec::new() })));
    ask(catalog, Request::Recovery(RecoveryRequest::Renew { id: CatalogId::new(5) }));
    assert!(!compare("a", 1, blob(1, 1)));
    assert!(compare("a", 4, blob(1, 9)), "it has never given out this number");
}

/// A version that was written after the catalog was reset gets a higher number, and remains the current version
/// throughout.
pub(crate) fn renumbers(catalog: &dyn Catalog) {
    let retention = Retention::Unlimited;
    ask(catalog, Request::Bucket(BucketRequest::CreateOrUpdate { bucket: Bucket::objects(), retention }));
    for number in 1..=2 {
        ask(catalog, commit(&path("a"), blob(1, number), object(number), &[]));
    }
    let renumber = |from: u64, to: u64| {
        let renumber = Request::Recovery(RecoveryRequest::Renumber {
            path: path("a"),
            version: version(from),
            number: version(to),
        });
        assert_eq!(ask(catalog, renumber), Answer::Done);
    };
    let versions = || {
        let answer =
            ask(catalog, Request::List(ListRequest::VersionsOfKey { path: path("a"), before: None, limit: 9 }));
        let Answer::List(ListAnswer::VersionsOfKey(records)) = answer else { panic!("{answer:?}") };
        records.into_iter().map(|record| (record.version.number(), record.blob)).collect::<Vec<_>>()
    };
    renumber(2, 5);
    assert_eq!(versions(), [(5, blob(1, 2)), (1, blob(1, 1))]);
    // Neither changes anything: number 5 is taken, and version 3 does not exist.
    renumber(1, 5);
    renumber(3, 9);
    assert_eq!(versions(), [(5, blob(1, 2)), (1, blob(1, 1))]);
    let settled = ask(catalog, Request::Blob(BlobRequest::Settle { blobs: vec![blob(1, 2)], held_on: None }));
    assert_eq!(settled, Answer::Blob(BlobAnswer::Settled(vec![(blob(1, 2), BlobOutcome::Kept(version(5)))])));
    let (bucket, prefix) = (Bucket::objects(), String::new());
    let list =
        Request::List(ListRequest::Objects(ListQuery { bucket, prefix, delimiter: None, after: None, limit: 9 }));
    let Answer::List(ListAnswer::Objects(Some(page))) = ask(catalog, list) else { panic!("there is a bucket") };
    assert_eq!(page.objects.iter().map(|listed| listed.version).collect::<Vec<_>>(), [version(5)]);
    let Answer::Version(VersionAnswer::Written(written)) = ask(catalog, commit(&path("a"), blob(1, 3), object(3), &[]))
    else {
        panic!("it takes writes")
    };
    assert_eq!(written.version, version(6));
}
