//! Concurrent requests through several handles of one catalog.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use lode_core::auth::access_key::{Access, AccessKey, SecretKey};
use lode_core::base::address::ServerAddress;
use lode_core::base::id::Incarnation;
use lode_core::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, Request, ServerAnswer, ServerRequest, VersionAnswer, VersionRequest,
};
use lode_core::catalog::{BlobOutcome, Found, KeyAnswer, KeyRequest, LifecycleRequest, State, Written};
use lode_core::object::etag::ETag;
use lode_core::object::{ObjectPath, Version};
use lode_smol::catalog::Catalog;

use super::{ask, blob, commit, object, path};

/// Several handles of one catalog, as several processes would have them. The catalog is new and empty.
pub(crate) type Handles<'a> = &'a [Arc<dyn Catalog>];

/// The number of concurrent requests.
const RACERS: usize = 32;

/// Many clients create the same key. Exactly one succeeds, and all handles see its object at once.
pub(crate) fn one_creates(handles: Handles<'_>, rounds: u64) {
    for round in 0..rounds {
        let path = path(&format!("round-{round:06}"));
        let create = |racer: usize| {
            let blob = blob(racer as u64, round);
            commit(&path, blob, object(racer as u64), &[("If-None-Match", "*")])
        };
        let answers = race(handles, create);
        let winners: Vec<usize> = (0..RACERS).filter(|racer| answers.get(*racer).is_some_and(is_first)).collect();
        let [winner] = winners[..] else { panic!("round {round}: {answers:?}") };
        let refused = answers.iter().filter(|answer| **answer == Answer::PreconditionFailed).count();
        assert_eq!(refused, RACERS - 1, "round {round}: {answers:?}");
        for handle in handles {
            let found = found(&**handle, &path).expect("the key is there");
            assert_eq!(found.record.blob, blob(winner as u64, round), "round {round}");
        }
    }
}

/// Many clients read a counter and write it back on the condition that it has not changed. No increment is lost.
pub(crate) fn no_increment_is_lost(handles: Handles<'_>, writers: u64, increments: u64) {
    let path = path("counter");
    let zero = ask(&*handles[0], commit(&path, blob(u64::MAX, 0), object(0), &[]));
    assert!(is_first(&zero), "{zero:?}");
    let attempts = std::thread::scope(|scope| {
        let start = |writer: u64| {
            let handle = &handles[usize::try_from(writer).expect("few writers") % handles.len()];
            let path = &path;
            scope.spawn(move || increment(&**handle, path, writer, increments))
        };
        let threads: Vec<_> = (0..writers).map(start).collect();
        threads.into_iter().map(|thread| thread.join().expect("the writer ends well")).sum::<u64>()
    });
    let record = found(&*handles[0], &path).expect("the key is there").record;
    assert_eq!(record.state, object(writers * increments), "{attempts} attempts");
    assert_eq!(record.version.number(), writers * increments + 1);
}

/// Returns the number of attempts.
fn increment(catalog: &dyn Catalog, path: &ObjectPath, writer: u64, increments: u64) -> u64 {
    let (mut attempts, mut done) = (0, 0);
    while done < increments {
        let found = found(catalog, path).expect("the key is there");
        let State::Object(stored) = found.record.state else { panic!("nobody deletes it") };
        let tag = ETag::new(stored.checksum).to_string();
        let next = object(stored.size_bytes + 1);
        let answer = ask(catalog, commit(path, blob(writer, attempts), next, &[("If-Match", &tag)]));
        let is_written = matches!(answer, Answer::Version(VersionAnswer::Written(_)));
        assert!(is_written || answer == Answer::PreconditionFailed, "{answer:?}");
        done += u64::from(is_written);
        attempts += 1;
    }
    attempts
}

/// Many clients change the same record. One adds a key, and one takes the turn; and no report replaces that of another run.
pub(crate) fn one_gets_a_record(handles: Handles<'_>) {
    let (run, lasting) = (|racer: usize| Incarnation::new(racer as u64), Duration::from_secs(1_000_000));
    let key = |racer| {
        let (id, secret) = ("lode".parse().expect("an id"), SecretKey::new(format!("secret of {racer}")));
        AccessKey::new(id, secret, String::new(), Access::FULL).expect("a key")
    };
    for _ in 0..5 {
        let answers = race(handles, |racer| Request::AccessKey(KeyRequest::Add(key(racer))));
        let done = Answer::AccessKey(KeyAnswer::Done);
        assert_eq!(answers.iter().filter(|answer| **answer == done).count(), 1, "{answers:?}");
        let answers = race(handles, |_| Request::AccessKey(KeyRequest::Remove { id: key(0).id }));
        assert_eq!(answers.iter().filter(|answer| **answer == done).count(), 1, "{answers:?}");
    }
    let turns = race(handles, |racer| Request::Lifecycle(LifecycleRequest::TakeTurn { by: run(racer), lasting }));
    assert_eq!(turns.iter().filter(|turn| **turn != Answer::LifecycleTurn(None)).count(), 1, "{turns:?}");

    let report =
        |racer, lasting| Request::Server(ServerRequest::ReportSick { by: run(racer), servers: [].into(), lasting });
    race(handles, |racer| report(RACERS + racer, Duration::from_millis(1)));
    race(handles, |racer| report(racer, lasting));
    let Answer::Server(ServerAnswer::SickReports(reports)) = ask(&*handles[0], report(0, lasting)) else {
        panic!("no reports")
    };
    assert_eq!(reports.iter().filter(|report| report.by < run(RACERS)).count(), RACERS);
}

/// Many clients claim the repair of a blob. One gets the claim, and another can get it after the first has released it.
pub(crate) fn one_repairs(handles: Handles<'_>, rounds: u64) {
    for round in 0..rounds {
        let blob = blob(1, round);
        ask(&*handles[0], commit(&path(&format!("{round}")), blob, object(1), &[]));
        let claim = |by: u64| {
            Request::Blob(BlobRequest::ClaimRepair {
                blob,
                by: Incarnation::new(by),
                lasting: Duration::from_secs(1_000_000),
            })
        };
        let answers = race(handles, |racer| claim(racer as u64));
        let granted = |racer: &usize| matches!(answers[*racer], Answer::Blob(BlobAnswer::Claimed(Some(_))));
        let holders: Vec<usize> = (0..RACERS).filter(granted).collect();
        let [holder] = holders[..] else { panic!("round {round}: {answers:?}") };
        let done = Request::Blob(BlobRequest::ReleaseRepair { blob, by: Incarnation::new(holder as u64) });
        assert_eq!(ask(&*handles[0], done), Answer::Done);
        let last = handles.last().expect("a handle");
        assert!(
            matches!(ask(&**last, claim(1000)), Answer::Blob(BlobAnswer::Claimed(Some(copies))) if copies.holders.len() == 3)
        );
    }
}

/// A blob with unknown outcome is settled while it is still being committed. Both requests get consistent answers.
pub(crate) fn a_commit_and_a_settlement_agree(handles: Handles<'_>, rounds: u64) {
    for round in 0..rounds {
        let (path, blob) = (path(&format!("{round}")), blob(1, round));
        let answers = race(handles, |racer| match racer % 2 {
            0 => commit(&path, blob, object(1), &[]),
            _ => Request::Blob(BlobRequest::Settle { blobs: vec![blob], held_on: None }),
        });
        let is_written = is_first(&answers[0]);
        let settled = if is_written { BlobOutcome::Kept(Version::FIRST) } else { BlobOutcome::Condemned };
        for (racer, answer) in answers.iter().enumerate() {
            let agrees = match racer % 2 {
                0 if is_written => is_first(answer),
                0 => *answer == Answer::Version(VersionAnswer::Condemned),
                _ => *answer == Answer::Blob(BlobAnswer::Settled(vec![(blob, settled)])),
            };
            assert!(agrees, "round {round}: {answers:?}");
        }
        // Only the request that wrote the version is told the time of the write.
        assert_eq!(
            answers.iter().filter(|answer| tells_when(answer)).count(),
            usize::from(is_written),
            "round {round}"
        );
    }
}

/// Some clients want to retire the first copy because the second exists, and others the reverse. One copy must remain.
pub(crate) fn one_copy_stays(handles: Handles<'_>, rounds: u64) {
    let [one, two, three]: [ServerAddress; 3] =
        ["10.0.0.1:1", "10.0.0.2:1", "10.0.0.3:1"].map(|text| text.parse().expect("an address"));
    for round in 0..rounds {
        let (path, blob) = (path(&format!("{round}")), blob(1, round));
        ask(&*handles[0], commit(&path, blob, object(1), &[]));
        ask(&*handles[0], Request::Blob(BlobRequest::NoteHolders { blob, held: vec![], gone: vec![three.clone()] }));
        let by = Incarnation::new(1);
        ask(&*handles[0], Request::Blob(BlobRequest::ClaimRepair { blob, by, lasting: Duration::from_secs(1000) }));
        let retire = |server: &ServerAddress, keep: &ServerAddress| {
            Request::Blob(BlobRequest::Retire { blob, by, server: server.clone(), keep: vec![keep.clone()] })
        };
        let answers = race(handles, |racer| if racer % 2 == 0 { retire(&one, &two) } else { retire(&two, &one) });
        let is_one = answers[0] == Answer::Blob(BlobAnswer::Retired(true));
        for (racer, answer) in answers.iter().enumerate() {
            assert_eq!(
                *answer,
                Answer::Blob(BlobAnswer::Retired((racer % 2 == 0) == is_one)),
                "round {round}: {answers:?}"
            );
        }
        let stays = if is_one { &two } else { &one };
        let last = handles.last().expect("a handle");
        assert_eq!(
            found(&**last, &path).expect("the key is there").holders,
            std::slice::from_ref(stays),
            "round {round}"
        );
    }
}

/// Once a write is acknowledged through one handle, it is visible through all of them.
pub(crate) fn what_is_answered_is_seen(handles: Handles<'_>, rounds: u64) {
    let path = path("seen");
    for round in 0..rounds {
        let writer = &handles[usize::try_from(round).expect("few rounds") % handles.len()];
        let answer = ask(&**writer, commit(&path, blob(1, round), object(round), &[]));
        assert!(matches!(answer, Answer::Version(VersionAnswer::Written(_))), "{answer:?}");
        for handle in handles {
            let seen = found(&**handle, &path).expect("the key is there").record;
            assert_eq!((seen.version.number(), seen.blob), (round + 1, blob(1, round)));
        }
    }
}

/// Sends all requests at once, spread over all handles. Returns the answers in the order of the racers.
pub(crate) fn race(handles: Handles<'_>, request: impl Fn(usize) -> Request) -> Vec<Answer> {
    let asked = (0..RACERS).map(|racer| handles[racer % handles.len()].execute(request(racer)));
    let answers = smol::block_on(join_all(asked));
    answers.into_iter().map(|answer| answer.expect("the catalog answers")).collect()
}

/// Whether the commit created the first version of its key.
fn is_first(answer: &Answer) -> bool {
    let Answer::Version(VersionAnswer::Written(Written { version, garbage, .. })) = answer else { return false };
    *version == Version::FIRST && garbage.is_empty()
}

const fn tells_when(answer: &Answer) -> bool {
    matches!(answer, Answer::Version(VersionAnswer::Written(Written { written: Some(_), .. })))
}

fn found(catalog: &dyn Catalog, path: &ObjectPath) -> Option<Found> {
    let Answer::Version(VersionAnswer::Found(found)) =
        ask(catalog, Request::Version(VersionRequest::Read { path: path.clone(), version: None }))
    else {
        panic!("a read is answered by what is found")
    };
    found
}
