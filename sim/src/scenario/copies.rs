//! Imports from the remote store, and replicas in it.

use super::{Scenario, Seen, Story};
use crate::base::coverage::{InnerPoint, Point};
use crate::base::node::Node::{Api, Catalog};
use crate::plan::FarWrite::{Delete, KeepVersions, Put, SuspendVersions, Tag, Upload};
use crate::plan::{CatalogSetup, CopyAction, FaultKind, Quirk, S3Action, Trouble};

const IMPORT: CopyAction = CopyAction::Import { killed_after: None };

/// Actions with object 1, one each second.
fn then(story: Story, from: u8, actions: impl IntoIterator<Item = impl Into<S3Action>>) -> Story {
    actions.into_iter().zip(from..).fold(story, |story, (action, at)| story.at(at.into()).s3(Api(1), 1, action.into()))
}

/// From 9 s on, the remote store has versions of each kind.
fn source() -> Story {
    let story = Story::new(1, 3).with_catalog(CatalogSetup::kept_up());
    then(story, 1, [KeepVersions, Put, Upload, Tag, Delete, SuspendVersions, Put, KeepVersions])
}

/// Two objects are replicated. The remote store is down from 15 s to 45 s. Meanwhile one is deleted, and the other one written.
fn outage(queue_limit: u16) -> Story {
    let replicate = CopyAction::Replicate { has_bucket: true, deletes: true, removes_versions: false, queue_limit };
    let story = Story::new(2, 3).with_catalog(CatalogSetup::kept_up()).at(7.0).s3(Api(1), 2, S3Action::Put);
    let story = then(story, 8, [S3Action::KeepVersions, S3Action::Put, replicate.into()]);
    let story = then(story, 15, [CopyAction::Trouble { seconds: 30, percent: 100, how: Trouble::Down }]);
    then(story.at(18.0).s3(Api(1), 2, S3Action::Delete), 19, [S3Action::PutTagged; 5])
}

pub(super) const KILLED: Scenario = Scenario {
    name: "an-import-outlives-kills-and-the-catalog",
    story: "An import is killed again and again, and then the catalog is lost. The next one leaves both histories equal.",
    plan: || {
        let kills = (0..10).map(|nth| CopyAction::Import { killed_after: Some(20 + 5 * nth) });
        then(source(), 10, kills).fault(25.0, 27.0, FaultKind::BlankDisk { node: Catalog }).plan()
    },
    expect: |run| {
        let points = [InnerPoint::ImportKilled, InnerPoint::ImportRecovered, InnerPoint::ImportEqual];
        points.into_iter().try_for_each(|point| Seen::new(run).reached(point))
    },
};

pub(super) const TROUBLED: Scenario = Scenario {
    name: "no-trouble-of-the-source-deletes-anything",
    story: "A bucket is imported. Then its source fails in each way, and the import is repeated. All versions stay.",
    plan: || {
        Trouble::ALL
            .into_iter()
            .zip(2..)
            .fold(then(source(), 10, [IMPORT]), |story, (how, nth)| {
                let percent = if how == Trouble::EmptyPage { 70 } else { 100 };
                then(
                    story,
                    8 * nth,
                    [CopyAction::Trouble { seconds: 8, percent, how }, CopyAction::WriteThere(Upload), IMPORT],
                )
            })
            .plan()
    },
    expect: |run| {
        let points = [InnerPoint::FarEmptyListing, InnerPoint::FarCorruptBody, InnerPoint::ImportEqual];
        points.into_iter().try_for_each(|point| Seen::new(run).reached(point))
    },
};

pub(super) const RIVAL: Scenario = Scenario {
    name: "an-import-spares-what-was-written-here",
    story: "A key is imported, and then written on both sides. The next import leaves it, and tells of a difference.",
    plan: || then(then(source(), 10, [IMPORT]), 15, [CopyAction::WriteHere, CopyAction::WriteThere(Put)]).plan(),
    expect: |run| Seen::new(run).reached(InnerPoint::ImportSpared),
};

pub(super) const FULL: Scenario = Scenario {
    name: "a-replica-outlives-a-full-queue",
    story: "The target is down until the queue has dropped a deletion, and both API servers are killed. The replica catches up.",
    plan: || {
        let kill = |number| FaultKind::Kill { node: Api(number) };
        outage(1).fault(35.0, 37.0, kill(1)).fault(36.0, 38.0, kill(2)).plan()
    },
    expect: |run| {
        Seen::new(run).touched(Point::FaultKill)?;
        Seen::new(run).reached(InnerPoint::ReplicaEqual)
    },
};

pub(super) const NO_DELETES: Scenario = Scenario {
    name: "a-replica-without-deletions-keeps-the-last-object",
    story: "A replica takes removals of versions, but no deletions. A marker replaces the version `null`. Its copy \
            stays current there, and the key does not fail.",
    plan: || {
        use S3Action::{Delete, KeepVersions, Put, SuspendVersions};
        let rule = CopyAction::Replicate { has_bucket: true, deletes: false, removes_versions: true, queue_limit: 9 };
        let story = Story::new(1, 3).with_catalog(CatalogSetup::kept_up());
        let story = then(then(story, 7, [KeepVersions, rule.into(), Put, SuspendVersions, Put]), 20, [Delete]);
        // The scan of a rule that is added again meets the marker.
        then(story, 22, [rule]).plan()
    },
    expect: |run| Seen::new(run).reached(InnerPoint::ReplicaEqual),
};

pub(super) const RECOVERED: Scenario = Scenario {
    name: "a-replica-outlives-the-catalog",
    story: "The catalog is lost with all changes that wait for a target which is down. The replica catches up.",
    plan: || outage(1000).fault(35.0, 37.0, FaultKind::BlankDisk { node: Catalog }).plan(),
    expect: |run| {
        Seen::new(run).reached(InnerPoint::CheckedGoingOn)?;
        Seen::new(run).reached(InnerPoint::ReplicaEqual)
    },
};

pub(super) const QUIRKY_SOURCE: Scenario = Scenario {
    name: "an-import-copes-with-a-quirky-source",
    story: "The source encodes its listings wrongly, ignores part numbers and decompresses objects. All versions arrive.",
    plan: || {
        let quirks = [Quirk::RawMarkers, Quirk::RepeatsKeyMarker, Quirk::IgnoresPartNumbers, Quirk::Decompresses];
        then(then(source(), 10, quirks.map(CopyAction::Quirk)), 15, [IMPORT]).plan()
    },
    expect: |run| Seen::new(run).reached(InnerPoint::ImportEqual),
};

pub(super) const QUIRKY_TARGET: Scenario = Scenario {
    name: "a-refused-version-does-not-block-its-key",
    story: "The target refuses all tags and some versions. The other versions arrive in order, and the status says what is missing.",
    plan: || {
        let quirks = [Quirk::NoTags { refuses: true }, Quirk::RefusesVersions];
        then(outage(1000), 25, quirks.map(CopyAction::Quirk)).plan()
    },
    expect: |run| Seen::new(run).reached(InnerPoint::ReplicaEqual),
};
