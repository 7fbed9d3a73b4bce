use alloc::format;
use alloc::string::ToString as _;

use proptest::prelude::*;

use super::matching::version_ids;
use super::*;
use crate::base::time::WallTime;
use crate::catalog::outbox::LatestEvent;
use crate::object::Version;
use crate::object::origin::{Origin, Site};

fn version(number: usize, id: &str, is_marker: bool) -> Listed {
    Listed {
        key: "k".into(),
        id: id.into(),
        time: WallTime::from_millis(number as u64),
        is_marker,
        size_bytes: 0,
        etag: if is_marker { "".into() } else { format!("{:032}", number % 2) },
        number: None,
        origin: None,
        attributes: None,
        needs_client_key: false,
        is_encrypted: false,
        is_archived: false,
        head: None,
        unreadable: None,
        may_be_backdated: false,
    }
}

/// Carries out plans as a target with versioning would, until nothing is left to do. `ids` counts the IDs that it has assigned.
fn settle(planner: Planner<'_>, source: &[Listed], target: &mut Vec<Listed>, ids: &mut usize) {
    for _ in 0..3 {
        let before = target.clone();
        let Plan { mut appends, removals, .. } = planner.plan(source, &before);
        if appends.is_empty() && removals.is_empty() {
            return;
        }
        let deletion = version(0, "", true);
        for removal in removals {
            match removal {
                Removal::Version { copy, .. } => target.retain(|version| version != copy),
                Removal::Object { marker, .. } => appends.push(Append { version: &deletion, id: marker }),
            }
        }
        for Append { version: original, id } in appends {
            *ids += 1;
            let listed_id = match &id {
                Some(id) if planner.is_target_lode => id.as_str().into(),
                Some(_) | None => format!("t{ids}"),
            };
            if planner.is_import() && listed_id == NULL {
                target.retain(|version| version.id != NULL);
            }
            assert!(!version_ids(target).contains(listed_id.as_str()));
            let Rules { way, site, .. } = *planner.rules;
            let etag = original.etag.parse().ok();
            let origin = Origin { way, site, number: None, time: original.time, etag, was_kms: false, id };
            let keeps_origin = planner.is_target_lode || !original.is_marker;
            target.push(Listed { id: listed_id, origin: keeps_origin.then_some(origin), ..original.clone() });
        }
    }
    panic!("the plans do not end: {source:?} {target:?}");
}

#[test]
fn a_skipped_version_stays_skipped_when_the_version_null_after_it_is_replaced() {
    let rules = Rules::replica(Site::for_bucket("a", "b"));
    let planner = Planner {
        rules: &rules,
        events: &KeyEvents::default(),
        source_has_versions: true,
        target_versioning: Some(Versioning::Enabled),
        is_target_lode: false,
    };
    let numbered = |number: usize, id| Listed { number: Version::new(number as u64), ..version(number, id, false) };
    let replaced = numbered(2, NULL);
    let origin = Origin {
        way: rules.way,
        site: rules.site,
        number: replaced.number,
        time: replaced.time,
        etag: replaced.etag.parse().ok(),
        was_kms: false,
        id: OriginId::read(NULL),
    };
    let target = [Listed { id: "t1".into(), origin: Some(origin), ..replaced }];
    let source = [numbered(1, "1"), numbered(3, NULL)];
    let plan = planner.plan(&source, &target);
    let appended: Vec<_> = plan.appends.iter().map(|append| append.version).collect();
    assert_eq!(appended, [&source[1]]);
    assert_eq!(plan.differences, [Kind::Gap.for_version(&source[0])]);
}

proptest! {
    #[test]
    fn the_target_follows_the_source(
        steps in prop::collection::vec((0..6_u8, any::<usize>(), any::<bool>()), 1..30),
        (is_import, is_lode, removes) in any::<(bool, bool, bool)>(),
    ) {
        let way = if is_import { Way::Import } else { Way::Replica };
        let rules = Rules { way, removes_versions: removes || is_import, ..Rules::replica(Site::for_bucket("a", "b")) };
        let planner = Planner {
            rules: &rules,
            events: &KeyEvents { latest: LatestEvent::Lost, ..KeyEvents::default() },
            source_has_versions: true,
            target_versioning: Some(Versioning::Enabled),
            is_target_lode: is_lode || is_import,
        };
        let mut source = Vec::<Listed>::new();
        let mut target = Vec::new();
        let mut ids = 0;
        for (number, (step, which, copies)) in steps.into_iter().enumerate() {
            match step {
                0..=2 => source.push(version(number, &number.to_string(), step == 2)),
                3 => {
                    source.retain(|version| version.id != NULL);
                    source.push(version(number, NULL, which % 3 == 0));
                }
                _ if source.is_empty() => {}
                _ => _ = source.remove(which % source.len()),
            }
            if !copies {
                continue;
            }
            let before = target.clone();
            settle(planner, &source, &mut target, &mut ids);
            let current = |history: &[Listed]| history.last().filter(|last| !last.is_marker).map(|last| last.time);
            prop_assert_eq!(current(&source), current(&target));
            prop_assert!(rules.removes_versions || target.starts_with(&before));
            for object in source.iter().filter(|version| !version.is_marker) {
                prop_assert!(target.iter().any(|copy| !copy.is_marker && copy.time == object.time));
            }
            if is_import {
                let shown: Vec<_> = target.iter().map(|copy| Listed { origin: None, ..copy.clone() }).collect();
                prop_assert_eq!(&shown, &source);
                let written_here = [before, alloc::vec![version(0, "own", false)]].concat();
                let plan = planner.plan(&source, &written_here);
                prop_assert!(plan.appends.is_empty() && plan.removals.is_empty() && plan.pairs.is_empty());
            }
        }
    }
}
