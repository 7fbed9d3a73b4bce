//! Gives some plans an import from the remote store, or a replica in it. These plans have upkeep, and had no clients of S3.

use super::s3::{MOST_OPERATIONS, Theme, draw_action, small};
use super::{Source, recoveries, undo};
use crate::plan::kind::Kind;
use crate::plan::{CopyAction, FarWrite, Plan, Quirk, S3Action, Trouble};

/// The first key is the beginning of the second.
const KEYS: [u16; 3] = [1, 10, 2];

pub(super) fn add_to(plan: &mut Plan, source: &mut impl Source) {
    // The importer signs by its own clock, and the checkers order copies by their times.
    if !undo::is_fit(plan) || plan.faults.iter().any(|fault| fault.kind.kind() == Kind::WallClockStep) {
        return;
    }
    let (keys, end_us) = (&KEYS[..small(source.between(1, 3)).into()], plan.calm_at_us);
    let (imports, has_versions, has_rival) = (source.chance(500), source.chance(700), source.chance(300));
    let mut actions: Vec<(u64, S3Action)> = Vec::new();
    if imports {
        actions.extend(has_versions.then(|| (source.below(end_us / 6), FarWrite::KeepVersions.into())));
    } else {
        actions.extend(has_versions.then(|| (source.below(end_us / 6), S3Action::KeepVersions)));
        let [has_bucket, deletes, removes_versions] = [500, 800, 400].map(|permille| source.chance(permille));
        let queue_limit = source.among(&[1, 2, 1000]).unwrap_or(1);
        let replicate = CopyAction::Replicate { has_bucket, deletes, removes_versions, queue_limit };
        actions.push((source.below(end_us / 3), replicate.into()));
    }
    for _ in 0..source.between(12, MOST_OPERATIONS - 2) {
        let action = match source.below(20) {
            0..4 => {
                let (seconds, percent) = (source.odds(10, &[(200, 1), (400, 40)]), source.odds(30, &[(250, 100)]));
                CopyAction::Trouble { seconds, percent, how: source.among(&Trouble::ALL).unwrap_or(Trouble::Down) }
                    .into()
            }
            4..8 if imports => {
                CopyAction::Import { killed_after: source.chance(500).then(|| small(source.between(10, 90))) }.into()
            }
            8 if imports && has_rival => CopyAction::WriteHere.into(),
            _ if imports => draw_write(source, has_versions).into(),
            _ => draw_own_write(source, has_versions, keys),
        };
        // Some actions meet the work for the one before them.
        let near_us = actions.last().filter(|_| source.chance(400)).map(|(at_us, _)| at_us + source.below(700_000));
        actions.push((near_us.unwrap_or_else(|| source.below(end_us)).min(end_us), action));
    }
    undo::add_clients(plan, source, keys, actions);
    if !plan.faults.is_empty() {
        recoveries::kill_a_writer(plan, source);
    }
}

/// Two of three remote stores behave like one of the real providers.
pub(super) fn add_quirks(plan: &mut Plan, source: &mut impl Source) {
    let providers = Quirk::of_providers(source.chance(500));
    let mut quirks = providers.into_iter().nth(small(source.below(9)).into()).unwrap_or_default();
    if plan.replica().is_some() && source.chance(250) {
        quirks.push(Quirk::RefusesVersions);
    }
    let actions = quirks.into_iter().map(|quirk| (0, CopyAction::Quirk(quirk).into()));
    undo::add_clients(plan, source, &KEYS[..1], actions.collect());
}

fn draw_write(source: &mut impl Source, has_versions: bool) -> FarWrite {
    use FarWrite::{Delete, KeepVersions, Put, RemoveVersion, SuspendVersions, Tag, Upload};
    let rarely = if has_versions { 40 } else { 0 };
    let others = [
        (150, Upload),
        (150, Delete),
        (120, RemoveVersion),
        (100, Tag),
        (rarely, KeepVersions),
        (rarely, SuspendVersions),
    ];
    source.odds(Put, &others)
}

fn draw_own_write(source: &mut impl Source, has_versions: bool, keys: &[u16]) -> S3Action {
    use Theme::{Copies, Deletions, Puts, Tags, Uploads, Versions};
    let rarely = if has_versions { 70 } else { 0 };
    let theme = source.odds(Puts, &[(250, Deletions), (100, Uploads), (50, Copies), (100, Tags), (rarely, Versions)]);
    draw_action(source, theme, keys, 100_000)
}
