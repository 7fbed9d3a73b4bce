//! Gives a plan a bucket with an undo window, and a client that has stolen the root key.

use lode_core::redundancy::erasure::Redundancy;

use super::Source;
use super::s3::{THEMES, Theme, draw_action, small};
use super::undo::add_clients;
use crate::base::node::Node;
use crate::plan::{Action, Attack, HistoryAction, Operation, Plan, S3Action, Scope};

const ATTACKS: [Attack; 5] =
    [Attack::EndWindow, Attack::DenyReads, Attack::TakeName, Attack::Replace, Attack::ReviveOther];

/// After these, the windows of two buckets with one name overlap. Independent draws seldom get there.
const SWAPS: [Attack; 3] = [Attack::Replace, Attack::ReviveOther, Attack::ReviveOther];

const PAUSE_US: u64 = 100_000;

pub(super) fn add_to(plan: &mut Plan, source: &mut impl Source) {
    let keys: Vec<u16> = (1..=small(source.between(1, 3))).collect();
    let end_us = plan.calm_at_us;
    let theft_us = end_us / 3;
    let mut actions = vec![(source.below(end_us / 6), HistoryAction::Window { seconds: 3600 }.into())];
    // The owner goes on writing after the theft.
    for until_us in [theft_us, theft_us, end_us].repeat(4) {
        let others = [(200, Theme::Uploads), (100, Theme::Copies), (100, Theme::Versions)];
        let theme = source.odds(Theme::Puts, &others);
        actions.push((source.below(until_us), draw_action(source, theme, &keys, PAUSE_US)));
    }
    let swaps = source.chance(300);
    for (nth, swap) in (0..).zip(SWAPS) {
        let attack = source.among(&ATTACKS).filter(|_| !swaps).unwrap_or(swap);
        actions.push((theft_us + nth * (end_us / 4), HistoryAction::Attack(attack).into()));
    }
    for _ in 0..source.between(0, 16) {
        let at_us = source.between(theft_us, end_us);
        if source.chance(250) {
            let operation = draw_maintenance(source, plan.cluster.datas, at_us);
            plan.operations.push(operation);
        } else {
            actions.push((at_us, draw_call(source, &keys)));
        }
    }
    add_clients(plan, source, &keys, actions);
}

/// Any call about buckets, objects, access keys and users. A new theme is included automatically.
fn draw_call(source: &mut impl Source, keys: &[u16]) -> S3Action {
    match source.below(12) {
        0 => HistoryAction::Window { seconds: small(source.below(3)) }.into(),
        1 => HistoryAction::Undo { back: 5, is_for_all: true }.into(),
        2 => HistoryAction::Notify.into(),
        _ => {
            let theme = source.among(&THEMES).map_or(Theme::Deletions, |(theme, ..)| theme);
            draw_action(source, theme, keys, PAUSE_US)
        }
    }
}

/// A call about redundancy or a data server.
fn draw_maintenance(source: &mut impl Source, datas: u16, at_us: u64) -> Operation {
    let (server, action) = if source.chance(500) {
        let of = source.odds(Scope::Cluster, &[(500, Scope::S3Bucket)]);
        let to = source.chance(800).then_some(Redundancy::Copies(1));
        (Node::Api(1), Action::SetRedundancy { of, to })
    } else {
        let server = Node::Data(small(source.between(1, datas.into())));
        (server, source.odds(Action::Drain, &[(200, Action::CancelDrain), (200, Action::Scrub)]))
    };
    Operation { at_us, client: Node::Client(1), server, name: 1, action, only_if: None, version: None }
}
