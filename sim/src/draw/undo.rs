//! Gives some plans a bucket with an undo window and with targets for its events. These plans have upkeep, and had no
//! clients of S3: most rules of S3 end at an undo, and no run must lose them.

use super::s3::{FIRST_CLIENT, MOST_OPERATIONS, Theme, draw_action, draw_setting, small};
use super::{Source, recoveries};
use crate::base::node::Node;
use crate::plan::kind::Kind;
use crate::plan::{Action, CatalogLoss, Fault, FaultKind, HistoryAction, Operation, Outage, Plan, S3Action};

/// Each theme, the share of the runs that have it in thousandths, and its weight in these.
const THEMES: [(Theme, u64, usize); 9] = [
    (Theme::Puts, 1000, 6),
    (Theme::Deletions, 900, 3),
    (Theme::Uploads, 400, 1),
    (Theme::Copies, 400, 1),
    (Theme::Tags, 400, 2),
    (Theme::Versions, 350, 1),
    (Theme::Locks, 100, 2),
    (Theme::Lifecycle, 200, 1),
    (Theme::Buckets, 100, 1),
];

const OUTAGES: [Outage; 4] = [Outage::Refuses, Outage::RefusesHalf, Outage::Hangs, Outage::LosesAnswers];

pub(super) fn is_fit(plan: &Plan) -> bool {
    let is_unfit = |fault: &Fault| fault.is_lasting() || fault.kind.kind() == Kind::CatalogSetBack;
    plan.cluster.catalog.is_some_and(|setup| setup.upkeep.is_some())
        && !plan.faults.iter().any(is_unfit)
        && !plan.operations.iter().any(|operation| matches!(operation.action, Action::S3(_)))
}

pub(super) fn add_to(plan: &mut Plan, source: &mut impl Source) {
    if !is_fit(plan) || !source.chance(400) {
        return;
    }
    let keys: Vec<u16> = (1..=small(source.between(1, 3))).collect();
    let losses = plan.faults.iter().filter(|fault| CatalogLoss::from_fault(&fault.kind).is_some());
    let (recovered_us, end_us) = (losses.map(|fault| fault.until_us).collect::<Vec<_>>(), plan.calm_at_us);
    let mut actions = draw_actions(source, &keys, end_us);
    for at_us in &recovered_us {
        actions.push((source.between(*at_us, end_us), draw_undo(source).into()));
    }
    // A recovery promises nothing if a clock was set.
    if recovered_us.is_empty() && !plan.faults.is_empty() && source.chance(400) {
        let by_us = source.spread(1_000_000, 100_000_000_000).cast_signed() * source.odds(1, &[(400, -1)]);
        recoveries::add(plan, FaultKind::WallClockStep { node: Node::Catalog, by_us }, source.below(end_us), 1);
    }
    add_clients(plan, source, &keys, actions);
}

/// Gives each action a client, a server and one of these keys.
pub(super) fn add_clients(plan: &mut Plan, source: &mut impl Source, keys: &[u16], actions: Vec<(u64, S3Action)>) {
    for (nth, (at_us, action)) in (FIRST_CLIENT..).zip(actions) {
        let (client, server) =
            (Node::Client(small(nth)), Node::Api(small(source.between(1, plan.cluster.apis.into()))));
        let (name, action) = (source.among(keys).unwrap_or(1), Action::S3(action));
        plan.operations.push(Operation { at_us, client, server, name, action, only_if: None, version: None });
    }
    plan.operations.sort_by_key(|operation| operation.at_us);
}

fn draw_actions(source: &mut impl Source, keys: &[u16], end_us: u64) -> Vec<(u64, S3Action)> {
    let present = THEMES.into_iter().filter(|(_, permille, _)| source.chance(*permille));
    let themes: Vec<Theme> = present.flat_map(|(theme, _, weight)| [theme].repeat(weight)).collect();
    let (has_window, has_targets) = source.odds((true, true), &[(400, (true, false)), (100, (false, true))]);
    let mut early: Vec<S3Action> = Vec::new();
    early.extend(has_window.then(|| S3Action::from(draw_window(source))));
    early.extend(has_targets.then_some(S3Action::from(HistoryAction::Notify)));
    for theme in [Theme::Locks, Theme::Versions, Theme::Lifecycle] {
        early.extend(themes.contains(&theme).then(|| draw_setting(source, theme, keys)));
    }
    let mut actions: Vec<_> = early.into_iter().map(|action| (source.below(end_us / 6), action)).collect();
    // The rest is for the settings, and for an undo after each recovery.
    for _ in 0..source.between(10, MOST_OPERATIONS - 7) {
        let action = match source.below(40) {
            0..3 if has_window => HistoryAction::View { back: draw_back(source) }.into(),
            3..8 if has_window => draw_undo(source).into(),
            8 if has_window && source.chance(400) => HistoryAction::Window { seconds: 0 }.into(),
            8 if has_window => draw_window(source).into(),
            9 if has_window => HistoryAction::DeleteAndUndo.into(),
            10..14 if has_targets => {
                let how = source.among(&OUTAGES).unwrap_or(Outage::Refuses);
                HistoryAction::Outage { seconds: source.among(&[2, 10, 35]).unwrap_or(2), how }.into()
            }
            _ => {
                let theme = source.among(&themes).unwrap_or(Theme::Puts);
                draw_action(source, theme, keys, 100_000)
            }
        };
        // Some actions meet the one before them.
        let near_us = actions.last().filter(|_| source.chance(250)).map(|(at_us, _)| at_us + source.spread(1, 50_000));
        actions.push((near_us.unwrap_or_else(|| source.below(end_us)).min(end_us), action));
    }
    actions
}

/// Half of the windows are longer than any run.
fn draw_window(source: &mut impl Source) -> HistoryAction {
    HistoryAction::Window { seconds: if source.chance(500) { 3600 } else { small(source.between(2, 30)) } }
}

fn draw_undo(source: &mut impl Source) -> HistoryAction {
    HistoryAction::Undo { back: draw_back(source), is_for_all: source.chance(700) }
}

fn draw_back(source: &mut impl Source) -> u8 {
    source.among(&[1, 1, 2, 3, 5, 8]).unwrap_or(1)
}
