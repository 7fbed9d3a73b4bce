//! Compares the history in a catalog with that in the model. Their clocks differ, so a time is named by the step that follows it.

use std::time::Duration;

use lode_core::base::time::WallTime;
use lode_core::catalog::history::{BucketId, EventQuery, HistoryAnswer, HistoryRequest, Keys, Undo};
use lode_core::catalog::interface::{
    self, Answer, BlobRequest, BucketRequest, ChangeLogRequest, GarbageRequest, ListRequest, VersionRequest,
};
use lode_core::catalog::listing::ListQuery;
use lode_core::catalog::model::Catalog as Model;
use lode_core::catalog::origins::OriginRequest;
use lode_core::catalog::version_listing::VersionQuery;
use lode_core::catalog::{BucketLock, State, Versioning};
use lode_core::object::event::{Cause, Source};
use lode_core::object::{Bucket, ObjectPath, Retention, Version};
use lode_smol::catalog::Catalog;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{Config, TestRunner};

use super::{ask, blob, commit, object, origins};

const KEYS: [&str; 3] = ["a", "a/é'%", "b"];

const WINDOW: Duration = Duration::from_secs(3600);

#[derive(Debug, Clone, Copy)]
enum Step {
    Put(&'static str),
    Delete(&'static str),
    /// The id of a version of `a`, and whether that is a delete marker.
    Import(&'static str, bool),
    Remove(&'static str, u64),
    Tag(&'static str, u64),
    SetVersioning(Versioning),
    Keep(u32),
    DeleteBucket,
    /// A prefix, and the number of a step.
    GoBack(&'static str, usize),
    Purge(&'static str, usize),
}

fn step() -> impl Strategy<Value = Step> {
    let (key, prefix) = (|| select(KEYS.to_vec()), || select(vec!["", "a/"]));
    prop_oneof![
        8 => key().prop_map(Step::Put),
        4 => key().prop_map(Step::Delete),
        4 => (select(&origins::IDS[..]), any::<bool>()).prop_map(|(id, is_marker)| Step::Import(id, is_marker)),
        3 => (key(), 1..4_u64).prop_map(|(key, number)| Step::Remove(key, number)),
        2 => (key(), 1..4_u64).prop_map(|(key, number)| Step::Tag(key, number)),
        1 => select(vec![Versioning::Enabled, Versioning::Suspended]).prop_map(Step::SetVersioning),
        1 => (0..3_u32).prop_map(Step::Keep),
        1 => Just(Step::DeleteBucket),
        4 => (prefix(), 0..30_usize).prop_map(|(prefix, to)| Step::GoBack(prefix, to)),
        1 => (prefix(), 0..30_usize).prop_map(|(prefix, until)| Step::Purge(prefix, until)),
    ]
}

/// Compares one story that has every kind of step, and `cases` random ones.
pub(super) fn agree_with_the_model(cases: u32, new_and_empty: &dyn Fn() -> Box<dyn Catalog>) {
    use Step::{Delete, DeleteBucket, GoBack, Import, Keep, Purge, Put, Remove, SetVersioning, Tag};
    let agree = |steps: Vec<Step>| -> Result<(), TestCaseError> {
        let (catalog, mut model, mut millis) = (new_and_empty(), Model::new(), 1_600_000_000_000);
        let expected = play(&steps, &mut |request| {
            millis += 10;
            model.execute(WallTime::from_millis(millis), &request)
        });
        for (got, expected) in play(&steps, &mut |request| ask(&*catalog, request)).into_iter().zip(expected) {
            prop_assert_eq!(got, expected);
        }
        Ok(())
    };
    let story = [
        [Put("a"), Tag("a", 1), Put("a"), Delete("a"), DeleteBucket, GoBack("", 1)],
        [SetVersioning(Versioning::Enabled), Put(KEYS[1]), Put(KEYS[1]), Remove("a", 1), GoBack("", 8), Put("b")],
        [SetVersioning(Versioning::Suspended), Delete("b"), Put("b"), GoBack("", 14), Keep(0), Purge("a/", 17)],
    ];
    let imports = [
        [
            SetVersioning(Versioning::Enabled),
            Import("2", false),
            Import("null", true),
            Import("5", true),
            Remove("a", 5),
        ],
        [Remove("a", 2), Import("null", false), Import("2", false), GoBack("", 4), Import("5", false)],
    ];
    [story.concat(), imports.concat()].into_iter().try_for_each(agree).unwrap_or_else(|error| panic!("{error}"));
    let config = Config { cases, source_file: Some(file!()), max_shrink_iters: 200, ..Config::default() };
    TestRunner::new(config).run(&prop::collection::vec(step(), 1..30), agree).unwrap_or_else(|error| panic!("{error}"));
}

type Ask<'a> = &'a mut dyn FnMut(interface::Request) -> Answer;

/// Carries out the steps, reads everything, and ends the window. Returns the requests with their answers.
fn play(steps: &[Step], ask: Ask<'_>) -> Vec<String> {
    ask(interface::Request::Bucket(BucketRequest::Create { bucket: bucket() }));
    ask(HistoryRequest::SetWindow { bucket: bucket(), length: WINDOW, at_once: false }.into());
    let (id, first) = moment(ask);
    let (mut told, mut times) = (Vec::new(), vec![first]);
    for (number, step) in (1..).zip(steps) {
        told.extend(requests_of(*step, number, &id, &times).into_iter().map(|request| tell(ask, request)));
        times.push(moment(ask).1);
    }
    let (prefix, limit) = (String::new, 1000);
    let mut last = origins::searches(&path("a"));
    for view in times.iter().map(|time| bucket().at(*time)) {
        last.push(interface::Request::Version(VersionRequest::Read {
            path: ObjectPath { bucket: view.clone(), ..path("a") },
            version: None,
        }));
        last.push(interface::Request::List(ListRequest::TaggedObjects(ListQuery {
            bucket: view,
            prefix: prefix(),
            delimiter: None,
            after: None,
            limit,
        })));
    }
    let query = EventQuery { keys: Keys::Prefix(prefix()), after: WallTime::EPOCH, before: None, limit };
    let state = [
        HistoryRequest::Describe.into(),
        HistoryRequest::Events { id: id.clone(), query }.into(),
        HistoryRequest::Timeline { id: id.clone(), prefix: "a".into(), after: first, step: WINDOW, columns: 2 }.into(),
        HistoryRequest::FindKept((1..30).map(|number| blob(1, number)).collect()).into(),
        OriginRequest::List(VersionQuery { bucket: bucket(), prefix: prefix(), delimiter: None, after: None, limit })
            .into(),
        interface::Request::Blob(BlobRequest::Settle {
            blobs: (1..30).map(|number| blob(1, number)).collect(),
            held_on: "[::1]:1".parse().ok(),
        }),
        interface::Request::Blob(BlobRequest::List { on: None, after: None, limit }),
        interface::Request::Blob(BlobRequest::List { on: "[::1]:1".parse().ok(), after: None, limit }),
        interface::Request::Garbage(GarbageRequest::List { after: None, limit }),
        interface::Request::Bucket(BucketRequest::Sizes),
        interface::Request::ChangeLog(ChangeLogRequest::List { only_marked: true, after: None, limit }),
    ];
    last.extend(KEYS.map(|key| HistoryRequest::Oldest(path(key)).into()));
    last.extend(state.clone());
    last.push(HistoryRequest::SetWindow { bucket: bucket(), length: Duration::ZERO, at_once: true }.into());
    last.push(HistoryRequest::Tick { ran: WINDOW }.into());
    last.push(HistoryRequest::Expire { id: id.clone() }.into());
    last.extend(state.clone());
    last.extend(displacements(&id, &times));
    told.extend(last.into_iter().chain(state).map(|request| tell(ask, request)));
    told
}

/// Writes and limits that remove versions. Without a window, the change log gets some of these removals.
fn displacements(id: &BucketId, times: &[WallTime]) -> Vec<interface::Request> {
    use Step::{Delete, Keep, Put, SetVersioning};
    let requests_from = |first_number: u64, steps: &[Step]| {
        let numbered = (first_number..).zip(steps);
        Vec::from_iter(numbered.flat_map(|(number, step)| requests_of(*step, number, id, times)))
    };
    let enabled = [SetVersioning(Versioning::Enabled), Keep(2), Put("a"), Put("a"), Put("a"), Put("a")];
    let suspended = [SetVersioning(Versioning::Suspended), Put("a"), Put("a"), Delete("a"), Put("a"), Keep(1)];
    let name = "object-lock".parse().expect("a name");
    let value = Some(BucketLock::default().to_xml().parse().expect("a value"));

    let mut requests = requests_from(100, &[&enabled[..], &suspended, &enabled].concat());
    requests.push(interface::Request::Bucket(BucketRequest::SetSetting { bucket: bucket(), name, value }));
    requests.extend(requests_from(200, &[Put("a")]));
    requests.push(HistoryRequest::Oldest(path("a")).into());
    requests
}

fn requests_of(step: Step, number: u64, id: &BucketId, times: &[WallTime]) -> Vec<interface::Request> {
    let (version, time) = (|number| Version::new(number).expect("a version"), |step: usize| times[step % times.len()]);
    let by_ada = |request| -> interface::Request {
        let cause = Cause {
            source: Source::Request,
            user: "ada".into(),
            key: "KEY".into(),
            address: "::1".into(),
            ..Cause::default()
        };
        interface::Request::Attributed { cause: cause.into(), request: Box::new(request) }
    };
    match step {
        Step::Put(key) => vec![commit(&path(key), blob(1, number), object(number), &[])],
        Step::Delete(key) => vec![commit(&path(key), blob(1, number), State::Tombstone, &[])],
        Step::Import(id, is_marker) => {
            vec![interface::Request::Version(VersionRequest::CommitMarker(origins::import(
                path("a"),
                number,
                id,
                is_marker,
            )))]
        }
        Step::Remove(key, which) => {
            vec![by_ada(interface::Request::Version(VersionRequest::Remove {
                path: path(key),
                version: version(which),
            }))]
        }
        Step::Tag(key, which) => {
            let (name, value) = ("s3-tagging", Some(format!("step={number}")));
            vec![by_ada(interface::Request::Version(VersionRequest::ChangeProperty {
                path: path(key),
                version: version(which),
                name,
                value,
            }))]
        }
        Step::SetVersioning(versioning) => {
            vec![interface::Request::Bucket(BucketRequest::SetVersioning { bucket: bucket(), versioning })]
        }
        Step::Keep(old) => {
            vec![
                interface::Request::Bucket(BucketRequest::SetRetention {
                    bucket: bucket(),
                    retention: Retention::Old(old),
                }),
                interface::Request::Garbage(GarbageRequest::Clear { limit: 100 }),
            ]
        }
        Step::DeleteBucket => vec![interface::Request::Bucket(BucketRequest::Delete { bucket: bucket() })],
        Step::GoBack(prefix, to) => {
            let keys = Keys::Prefix(prefix.into());
            let plan = Undo { id: id.clone(), keys, to: time(to), by: None, after: None, limit: 10, apply: None };
            let apply = Undo { apply: Some((Cause::from_source(Source::Undo), u64::MAX)), ..plan.clone() };
            let revive = HistoryRequest::Revive { id: id.clone(), instead: Vec::new() };
            vec![HistoryRequest::Undo(plan).into(), revive.into(), HistoryRequest::Undo(apply).into()]
        }
        Step::Purge(prefix, until) => {
            vec![HistoryRequest::Purge { id: id.clone(), prefix: prefix.into(), until: time(until) }.into()]
        }
    }
}

/// A time after all that has happened, and before all that follows.
fn moment(ask: Ask<'_>) -> (BucketId, WallTime) {
    let mut found = None;
    loop {
        let Answer::History(HistoryAnswer::Histories(now, all)) = ask(HistoryRequest::Describe.into()) else {
            panic!("the catalog has no histories")
        };
        let time = *found.get_or_insert(all[0].latest.unwrap_or(now).max(now));
        if now > time {
            return (all[0].id.clone(), time);
        }
    }
}

/// The request and its answer as a text, without times and sequences.
fn tell(ask: Ask<'_>, request: interface::Request) -> String {
    let (asked, mut answer) = (format!("{request:?}"), ask(request));
    if let Answer::History(HistoryAnswer::Undone(page)) = &mut answer {
        page.sequence = 0;
    } else if let Answer::History(HistoryAnswer::Events(events)) = &mut answer {
        // The clock decides the order of different keys in one step.
        events.sort_by(|one, other| one.path.cmp(&other.path));
    } else if let Answer::ChangeLog(page) = &mut answer {
        page.changes.sort_by_key(|change| timeless(&change.subject.to_string()));
    }
    timeless(&format!("{asked}: {answer:?}"))
}

/// Leaves out milliseconds and microseconds since 1970.
fn timeless(text: &str) -> String {
    let words = text.split_inclusive(|letter: char| !letter.is_ascii_digit());
    words.filter(|word| word.len() < 13 || word.starts_with('0')).collect()
}

fn bucket() -> Bucket {
    "photos".parse().expect("a bucket")
}

fn path(key: &str) -> ObjectPath {
    ObjectPath { bucket: bucket(), key: key.parse().expect("a key") }
}
