//! Copies move from full disks to a new one.

use super::{Scenario, Seen, Story, ensure, second};
use crate::base::node::Node::{Api, Data};
use crate::history::Holding;
use crate::history::outcome::Run;
use crate::plan::{Action, CatalogSetup, FaultKind, UpkeepSetup};

const OBJECT_BYTES: u64 = 50_000;
/// For how many objects each disk has room.
const ROOM: [u64; 5] = [60, 60, 60, 60, 90];

/// Four disks fill up. A fifth, larger one comes at second 40. Five objects move in a second.
fn full_and_new() -> Story {
    let upkeep = Some(UpkeepSetup { repair_bytes_per_second: 5 * OBJECT_BYTES, ..UpkeepSetup::usual() });
    Story::new(2, 5)
        .with_catalog(CatalogSetup { exactly: true, upkeep, ..CatalogSetup::usual() })
        .with(|cluster| (cluster.disk_bytes, cluster.reserve_bytes) = (ROOM[0] * OBJECT_BYTES, 1000))
        .operation(Data(5), 0, Action::ResizeDisk { total_bytes: ROOM[4] * OBJECT_BYTES })
        .fault(0.0, 40.0, FaultKind::StartsLate { node: Data(5) })
        .every(0.25, 7.0, 30.0, |story, number| story.put(Api(1), number, OBJECT_BYTES))
        .at(39.0)
        .put(Api(1), 100, OBJECT_BYTES)
        .at(300.0)
        .get(Api(1), 0)
}

/// The copies that were made between these seconds.
fn made(run: &Run, from: f64, until: f64) -> impl Iterator<Item = &Holding> {
    run.history.holdings.iter().filter(move |held| (second(from)..second(until)).contains(&held.from))
}

/// The disks end within five points, and no removal has left fewer than three durable copies.
fn is_even_and_was_safe(run: &Run) -> Result<(), String> {
    let holdings = &run.history.holdings;
    let on =
        |number| made(run, 0.0, 300.0).filter(|held| held.node == Data(number) && held.until.is_none()).count() as u64;
    let percents: Vec<_> = (1..).zip(ROOM).map(|(number, room)| 100 * on(number) / room).collect();
    ensure(percents.iter().all(|one| percents.iter().all(|other| *one <= other + 5)), || {
        format!("the disks are {percents:?} % full")
    })?;
    let commits = run.history.catalog.iter().flat_map(|catalogued| &catalogued.commits);
    commits.into_iter().try_for_each(|commit| {
        let copies = || holdings.iter().filter(|held| held.name == commit.blob);
        copies().filter_map(|held| held.until).try_for_each(|at| {
            let left = copies().filter(|held| {
                held.durable.is_some_and(|since| since < at) && held.until.is_none_or(|until| until > at)
            });
            ensure(left.count() >= 3, || format!("at {at:?}, a removal has left too few copies of {:?}", commit.name))
        })
    })
}

pub(super) const NEW_DISK: Scenario = Scenario {
    name: "four-full-disks-and-a-new-one",
    story: "Four disks are full, and writes are refused. A fifth one comes. Half a minute later writes work again, and in the \
            end all disks are equally full. Copies move only to the new disk, and none leaves it.",
    plan: || full_and_new().at(70.0).put(Api(2), 101, OBJECT_BYTES).plan(),
    expect: |run| {
        let seen = Seen::new(run);
        seen.refused(39.0, 507, "no_space")?;
        seen.stored(70.0)?;
        let needless = made(run, 40.0, 70.0)
            .chain(made(run, 71.0, 300.0))
            .find(|held| held.node != Data(5) || held.until.is_some());
        ensure(needless.is_none(), || format!("this copy was not needed: {needless:?}"))?;
        is_even_and_was_safe(run)
    },
};

pub(super) const PAUSED: Scenario = Scenario {
    name: "rebalancing-is-paused",
    story: "An operator pauses rebalancing halfway. Nothing moves, also after both API servers have restarted, until it is \
            resumed.",
    plan: || {
        let story = full_and_new().at(48.0).operation(Data(1), 0, Action::PauseRebalancing);
        let story = story.fault_of_each([Api(1), Api(2)], 140.0, 141.0, |node| FaultKind::Kill { node });
        story.at(180.0).operation(Data(1), 0, Action::ResumeRebalancing).plan()
    },
    expect: |run| {
        let made = [(40.0, 55.0), (55.0, 180.0), (180.0, 300.0)].map(|(from, until)| made(run, from, until).count());
        ensure(matches!(made, [10..100, 0, 10..100]), || format!("copies before, in and after the pause: {made:?}"))?;
        is_even_and_was_safe(run)
    },
};

pub(super) const INTERRUPTED: Scenario = Scenario {
    name: "servers-die-during-rebalancing",
    story: "While copies move to a new disk, each API server is killed, and then the server of that disk. The work goes on, and \
            no object ever has fewer copies than it should.",
    plan: || {
        let story = full_and_new().fault(48.0, 49.0, FaultKind::Kill { node: Api(1) });
        story
            .fault(49.0, 120.0, FaultKind::Kill { node: Api(2) })
            .fault(67.0, 69.0, FaultKind::Kill { node: Data(5) })
            .plan()
    },
    expect: |run| {
        Seen::new(run).refused(39.0, 507, "no_space")?;
        let made = [(40.0, 49.0), (50.0, 300.0)].map(|(from, until)| made(run, from, until).count());
        ensure(!made.contains(&0), || format!("copies before and after the API servers were killed: {made:?}"))?;
        is_even_and_was_safe(run)
    },
};
