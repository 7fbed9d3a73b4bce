//! Uploads in parts through S3. The checkers for S3 judge what became of them.

use super::{Scenario, Seen, Story, ensure};
use crate::base::coverage::Point;
use crate::base::node::Node::{Api, Data};
use crate::history::outcome::Run;
use crate::plan::{CatalogSetup, FaultKind, S3Action, UploadEnd};

/// Parts this small are copied into one piece.
const SMALL: u64 = 50;
const LARGE: u64 = 2_000;

const fn upload(part_bytes: u64, end: UploadEnd) -> S3Action {
    S3Action::Upload { parts: 2, part_bytes, pause_us: 1, end }
}

/// How many calls to complete an upload have succeeded.
fn completed(run: &Run) -> u64 {
    run.coverage.hits(Point::S3Completed) + run.coverage.hits(Point::S3CompletedAgain)
}

pub(super) const TWICE: Scenario = Scenario {
    name: "an-upload-is-completed-twice-and-once",
    story: "Two clients complete each upload at the same time, while API servers and a data server are killed. Each \
            upload becomes one version, all answers name it, and all its bytes can be read.",
    plan: || {
        Story::new(2, 3)
            .with_catalog(CatalogSetup::kept_up())
            .fault(7.3, 9.0, FaultKind::Kill { node: Api(1) })
            .fault(9.5, 11.0, FaultKind::Kill { node: Api(2) })
            .fault(8.0, 10.0, FaultKind::Kill { node: Data(1) })
            .every(0.11, 7.0, 11.0, |story, number| {
                let part_bytes = if number % 2 == 0 { SMALL } else { LARGE };
                story.s3(Api(1 + number % 2), number, upload(part_bytes, UploadEnd::CompleteTwice))
            })
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultKill)?;
        seen.touched(Point::S3CompletedAgain)?;
        let completed = completed(run);
        ensure(completed > 40, || format!("only {completed} calls have completed an upload"))
    },
};

pub(super) const ABORTED: Scenario = Scenario {
    name: "an-upload-is-aborted-while-it-is-completed",
    story: "One client aborts each upload while another one completes it. What was aborted does not become an object \
            afterwards. Once it did: the first attempt to complete an upload replaces the object that represents it, \
            and the other client then removed the replaced one. A small upload did not need that object at all.",
    plan: || {
        Story::new(2, 3)
            .with_catalog(CatalogSetup::usual())
            .every(0.05, 7.0, 17.0, |story, number| {
                let part_bytes = if number % 2 == 0 { SMALL } else { LARGE };
                story.s3(Api(1), number, upload(part_bytes, UploadEnd::AbortAndComplete))
            })
            .plan()
    },
    expect: |run| {
        Seen::new(run).touched(Point::S3Aborted)?;
        let completed = completed(run);
        ensure((1..200).contains(&completed), || format!("{completed} of 200 uploads were completed"))
    },
};

pub(super) const REMOVED_MEANWHILE: Scenario = Scenario {
    name: "a-removed-version-does-not-overtake-an-upload",
    story: "While an upload is completed, another client removes the version that the object had. That is no newer \
            write, so the upload becomes the object. Once it was dropped, and the client was told that it was stored.",
    plan: || {
        Story::new(2, 3)
            .with_catalog(CatalogSetup::usual())
            .every(0.05, 7.0, 17.0, |story, number| {
                let begins = 7.0 + 0.05 * f64::from(number);
                let removes = begins + 0.005 + 0.0005 * f64::from(number % 40);
                let story = story.at(begins - 0.5).s3(Api(2), number, S3Action::Put);
                let story = story.at(begins).s3(Api(1), number, upload(SMALL, UploadEnd::Complete));
                story.at(removes).s3(Api(2), number, S3Action::RemoveVersion)
            })
            .plan()
    },
    expect: |run| {
        let completed = completed(run);
        ensure(completed == 200, || format!("{completed} of 200 uploads were completed"))
    },
};

pub(super) const PARTS_COPIED: Scenario = Scenario {
    name: "parts-are-copied-from-an-object-that-is-deleted",
    story: "Clients copy ranges of an object to parts of their uploads, while another client deletes that object. The \
            finished objects consist of the bytes that it had.",
    plan: || {
        Story::new(2, 3)
            .with_catalog(CatalogSetup::kept_up())
            .every(0.1, 7.0, 17.0, |story, number| {
                let begins = 7.0 + 0.1 * f64::from(number);
                let deletes = begins + 0.5 + 0.002 * f64::from(number % 40);
                let (from, parts, part_bytes, pause_us) = (number, 3, LARGE, 1);
                let copies = S3Action::UploadCopies { from, parts, part_bytes, pause_us, end: UploadEnd::Complete };
                let story = story.at(begins).s3(Api(1), number, upload(LARGE, UploadEnd::Complete));
                let story = story.at(begins + 0.5).s3(Api(2), 200 + number, copies);
                story.at(deletes).s3(Api(1), number, S3Action::Delete)
            })
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::S3PartCopied)?;
        seen.touched(Point::S3PieceLookedUp)?;
        seen.touched(Point::S3PartsCleared)?;
        let completed = completed(run);
        ensure(completed > 150, || format!("{completed} of 200 uploads were completed"))
    },
};

pub(super) const SHARED: Scenario = Scenario {
    name: "a-blob-is-shared-by-two-copies-while-its-object-is-replaced",
    story: "Two clients copy each object at the same time, while a third one replaces it and a data server is down. One \
            copy shares the blob of a large object. All copies have bytes that their source had.",
    plan: || {
        Story::new(2, 4)
            .with_catalog(CatalogSetup::kept_up())
            .fault(9.0, 11.0, FaultKind::Kill { node: Data(1) })
            .every(0.1, 7.0, 13.0, |story, number| {
                let begins = 7.0 + 0.1 * f64::from(number);
                let replaces = begins + 0.5 + 0.002 * f64::from(number % 20);
                let copy = S3Action::Copy { from: number };
                let story = story.at(begins).s3(Api(1), number, S3Action::Put);
                let story = story.at(begins + 0.5).s3(Api(1), 100 + number, copy).s3(Api(2), 200 + number, copy);
                story.at(replaces).s3(Api(2), number, S3Action::Put)
            })
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultKill)?;
        seen.touched(Point::S3Shared)?;
        seen.touched(Point::S3NotShared)?;
        let copied = run.coverage.hits(Point::S3Copied);
        ensure(copied == 120, || format!("{copied} of 120 copies were made"))
    },
};

pub(super) const TOMBSTONES_EXPIRE: Scenario = Scenario {
    name: "tombstones-expire-while-their-keys-are-written",
    story: "Clients delete objects while a data server is down. The tombstones expire, and other clients store the \
            objects again before, during and after that. No new object is lost, and no version number is used twice.",
    plan: || {
        Story::new(2, 3)
            .with_catalog(CatalogSetup::kept_up())
            .fault(7.9, 20.0, FaultKind::Kill { node: Data(1) })
            .every(0.01, 7.0, 7.5, |story, number| {
                let story = story.s3(Api(1), number, S3Action::Put).at(9.0).s3(Api(2), number, S3Action::Delete);
                story.at(40.0 + f64::from(number)).s3(Api(1), number, S3Action::Put)
            })
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultKill)?;
        seen.touched(Point::S3TombstoneExpired)?;
        let stored = run.coverage.hits(Point::S3Stored);
        ensure(stored == 100, || format!("{stored} of 100 objects were stored"))?;
        let commits = run.history.catalog.iter().flat_map(|catalogued| &catalogued.commits);
        // Batches of the log are committed in between.
        let puts = (40..90).filter_map(|at| commits.clone().find(|commit| commit.at >= super::second(f64::from(at))));
        let late = puts.filter(|commit| commit.content.is_some() && commit.version > 2).count();
        ensure(late == 50, || format!("{late} of 50 objects got a higher number than their tombstones"))
    },
};
