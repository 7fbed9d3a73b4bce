//! Undo windows, and events.

use super::{Scenario, Seen, Story};
use crate::base::coverage::{InnerPoint, Point};
use crate::base::node::Node::{Api, Catalog};
use crate::plan::{Attack, CatalogSetup, FaultKind, HistoryAction, Outage, S3Action};

/// An object is written at 8 s, overwritten at 9 s, and deleted at 10 s.
fn accident(setting: HistoryAction) -> Story {
    let story = Story::new(1, 3).with_catalog(CatalogSetup::kept_up());
    let actions = [(7.0, setting.into()), (8.0, S3Action::Put), (9.0, S3Action::Put), (10.0, S3Action::Delete)];
    actions.into_iter().fold(story, |story, (at, action)| story.at(at).s3(Api(1), 1, action))
}

pub(super) const RECOVERED: Scenario = Scenario {
    name: "an-undo-outlives-the-catalog",
    story: "An object is overwritten and deleted, and that is undone. Then the catalog is lost. Views still show each \
            state, and the undo can be undone.",
    plan: || {
        accident(HistoryAction::Window { seconds: 3600 })
            .at(12.0)
            .s3(Api(1), 1, HistoryAction::Undo { back: 2, is_for_all: true }.into())
            .fault(40.0, 42.0, FaultKind::BlankDisk { node: Catalog })
            .at(60.0)
            .s3(Api(1), 1, HistoryAction::Undo { back: 3, is_for_all: true }.into())
            .plan()
    },
    expect: |run| {
        Seen::new(run).reached(InnerPoint::UndoRestored)?;
        Seen::new(run).reached(InnerPoint::UndoAcrossRecovery)
    },
};

pub(super) const JUMP: Scenario = Scenario {
    name: "a-jump-of-the-clock-ends-no-window",
    story: "An object is overwritten and deleted. The catalog's clock jumps a day ahead. The old versions can be read \
            until servers have run for the length of the window, and then they go.",
    plan: || {
        accident(HistoryAction::Window { seconds: 60 })
            .fault(11.0, 12.0, FaultKind::WallClockStep { node: Catalog, by_us: 86_400_000_000 })
            .at(30.0)
            .s3(Api(1), 1, HistoryAction::View { back: 2 }.into())
            .plan()
    },
    expect: |run| {
        Seen::new(run).reached(Point::FaultWallClockStep.into())?;
        Seen::new(run).reached(InnerPoint::UndoViewRead)?;
        Seen::new(run).reached(InnerPoint::UndoWindowPassed)
    },
};

pub(super) const GAP: Scenario = Scenario {
    name: "a-full-queue-leaves-a-gap",
    story: "A target is down until its queue overflows. Its gap covers each event that it has missed, and it hears of \
            the object that exists. The other target gets all events.",
    plan: || {
        let outage = HistoryAction::Outage { seconds: 30, how: Outage::Refuses };
        let story = accident(HistoryAction::Notify).at(11.0).s3(Api(1), 1, outage.into());
        (12..22).fold(story, |story, at| story.at(at.into()).s3(Api(1), 1, S3Action::Put)).plan()
    },
    expect: |run| Seen::new(run).reached(InnerPoint::EventGivenUp),
};

pub(super) const THEFT: Scenario = Scenario {
    name: "a-stolen-root-key-destroys-nothing",
    story: "An attacker with the root key swaps a bucket with another one of the same name three times, denies all \
            reads, and takes the name with a locked object. The state before each attack is restored into a new bucket.",
    plan: || {
        let mut story = accident(HistoryAction::Window { seconds: 3600 });
        let attacks = [Attack::Replace, Attack::ReviveOther, Attack::ReviveOther, Attack::TakeName];
        for (at, attack) in [15.0, 25.0, 35.0, 45.0].into_iter().zip(attacks) {
            story = story.at(at).s3(Api(1), 1, S3Action::Put);
            story = story.at(at + 5.0).s3(Api(1), 1, HistoryAction::Attack(attack).into());
        }
        story.plan()
    },
    expect: |run| Seen::new(run).reached(InnerPoint::UndoRestored),
};
