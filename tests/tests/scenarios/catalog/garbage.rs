//! Garbage in the catalog: the order in which it is forgotten, and concurrent changes to it.

use std::thread::sleep;
use std::time::Duration;

use lode_core::base::address::ServerAddress;
use lode_core::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, GarbageAnswer, GarbageRequest, Request, VersionAnswer, VersionRequest,
};
use lode_core::catalog::{BlobOutcome, Garbage};
use lode_core::object::{BlobId, Version};

use super::races::{Handles, race};
use super::{ask, blob, commit, object, path};

/// Three blobs become garbage one after the other. After the two oldest are forgotten, the catalog no longer knows that
/// they were versions.
pub(crate) fn the_oldest_is_forgotten_first(handles: Handles<'_>) {
    let catalog = &*handles[0];
    let version = Version::new(1).expect("a version");
    for number in [3, 1, 2] {
        let (path, blob) = (path(&number.to_string()), blob(1, number));
        ask(catalog, commit(&path, blob, object(1), &[]));
        let removed = ask(catalog, Request::Version(VersionRequest::Remove { path, version }));
        let Answer::Version(VersionAnswer::Removed(Some(garbage))) = removed else { panic!("{removed:?}") };
        for server in garbage.holders {
            ask(catalog, Request::Garbage(GarbageRequest::NoteRemoved { server, blobs: vec![blob] }));
        }
        sleep(Duration::from_millis(5));
    }
    assert_eq!(ask(catalog, forget(Duration::from_secs(1000), 2)), Answer::Garbage(GarbageAnswer::Forgotten(0)));
    assert_eq!(ask(catalog, forget(Duration::ZERO, 2)), Answer::Garbage(GarbageAnswer::Forgotten(2)));
    let fates = [BlobOutcome::Forgotten, BlobOutcome::Gone(version), BlobOutcome::Forgotten].into_iter();
    let settled = Answer::Blob(BlobAnswer::Settled((1..).map(|number| blob(1, number)).zip(fates).collect()));
    let blobs = (1..=3).map(|number| blob(1, number)).collect();
    assert_eq!(ask(catalog, Request::Blob(BlobRequest::Settle { blobs, held_on: None })), settled);
}

/// Many clients forget a few blobs each at the same time. Each blob is forgotten, and counted, exactly once.
pub(crate) fn each_is_forgotten_once(handles: Handles<'_>, rounds: u64) {
    for round in 0..rounds {
        ask(&*handles[0], Request::Blob(BlobRequest::Settle { blobs: blobs(round), held_on: None }));
        let forgotten = race(handles, |_| forget(Duration::ZERO, 7)).into_iter().map(|answer| {
            let Answer::Garbage(GarbageAnswer::Forgotten(count)) = answer else { panic!("{answer:?}") };
            count
        });
        assert_eq!(forgotten.sum::<usize>(), blobs(round).len(), "round {round}");
    }
}

/// Many clients record that copies of the same garbage were removed, while others record copies that they have found.
/// No record is lost.
pub(crate) fn no_note_is_lost(handles: Handles<'_>, rounds: u64) {
    let server = |number: usize| -> ServerAddress { format!("10.0.0.{number}:1").parse().expect("an address") };
    for round in 0..rounds {
        let blobs = || blobs(round);
        for holder in 0..4 {
            ask(&*handles[0], Request::Blob(BlobRequest::Settle { blobs: blobs(), held_on: Some(server(holder)) }));
        }
        let answers = race(handles, |racer| match racer % 6 {
            gone @ 0..4 => Request::Garbage(GarbageRequest::NoteRemoved { server: server(gone), blobs: blobs() }),
            found => Request::Blob(BlobRequest::Settle {
                blobs: blobs().into_iter().rev().collect(),
                held_on: Some(server(found)),
            }),
        });
        let condemned = blobs().into_iter().rev().map(|blob| (blob, BlobOutcome::Condemned)).collect();
        assert_eq!(answers[4], Answer::Blob(BlobAnswer::Settled(condemned)), "round {round}");
        let holders = vec![server(4), server(5)];
        let left = blobs().into_iter().map(|blob| Garbage { blob, holders: holders.clone() }).collect();
        let garbage = Request::Garbage(GarbageRequest::List { after: None, limit: 1000 });
        assert_eq!(ask(&*handles[0], garbage.clone()), Answer::Garbage(GarbageAnswer::Listed(left)), "round {round}");
        for server in holders {
            ask(&*handles[0], Request::Garbage(GarbageRequest::NoteRemoved { server, blobs: blobs() }));
        }
        assert_eq!(ask(&*handles[0], garbage), Answer::Garbage(GarbageAnswer::Listed(vec![])), "round {round}");
    }
}

fn forget(garbage_age: Duration, limit: usize) -> Request {
    Request::Garbage(GarbageRequest::Forget { garbage_age, limit })
}

fn blobs(round: u64) -> Vec<BlobId> {
    (0..40).map(|number| blob(round + 1, number)).collect()
}
