use alloc::vec::Vec;

use proptest::prelude::*;

use super::*;

fn at(seconds: u64) -> Instant {
    Instant::since_start(Duration::from_secs(seconds))
}

/// The seconds at which checks begin, if each finds nothing at once.
fn checks(mut watch: CatalogWatch, seconds: u64, sign: Option<&Sign>) -> Vec<u64> {
    let begins = |second: &u64| {
        sign.into_iter().for_each(|sign| watch.note(at(*second), sign.clone()));
        watch.step(at(*second)).inspect(|_| watch.note(at(*second), Sign::Checked(None))) == Some(WatchStep::Check)
    };
    (0..seconds).filter(begins).collect()
}

#[test]
fn the_catalog_is_checked_after_the_start_then_daily_or_with_the_scrub_and_after_failures() {
    let watch = |seconds: Option<u64>| CatalogWatch::new(at(0), seconds.map(Duration::from_secs), true);
    assert_eq!(checks(watch(None), 100_000, None), [2, 86_402]);
    assert_eq!(checks(watch(Some(604_800)), 100_000, None), [2, 86_402]);
    assert_eq!(checks(watch(Some(100)), 250, None), [2, 102, 202]);
    assert_eq!(checks(watch(None), 150, Some(&Sign::RequestFailed)), [0, 60, 120]);
}

#[test]
fn a_disk_that_hangs_for_a_minute_ends_the_server_unless_it_is_the_only_one() {
    for has_other_disks in [true, false] {
        let mut watch = CatalogWatch::new(at(0), None, has_other_disks);
        let end = (0..200).find(|second| {
            watch.note(at(*second), Sign::Disk((*second != 50).then_some(DiskFault::Stuck)));
            matches!(watch.step(at(*second)), Some(WatchStep::End(_)))
        });
        assert_eq!(end, has_other_disks.then_some(111));
    }
}

#[test]
fn a_scrub_waits_for_a_check_that_begins_after_it_and_is_told_before_the_end() {
    let (mut watch, loss) = (CatalogWatch::new(at(0), None, false), CatalogLoss::Damaged("page 7".into()));
    assert_eq!(watch.step(at(2)), Some(WatchStep::Check));
    assert_eq!((watch.scrub(at(2), false), watch.scrub(at(2), true)), (Ok(false), Ok(true)));
    watch.note(at(3), Sign::Checked(None));
    assert_eq!((watch.step(at(3)), watch.scrub(at(3), false)), (Some(WatchStep::Check), Ok(true)));
    watch.note(at(4), Sign::Checked(Some("page 7".into())));
    assert_eq!(watch.step(at(4)), Some(WatchStep::SetAside));
    watch.note(at(4), Sign::SetAside);
    assert_eq!((watch.step(at(6)), watch.scrub(at(6), false)), (None, Err(loss.clone())));
    assert_eq!((watch.step(at(6)), watch.step(at(7))), (None, Some(WatchStep::End(loss))));
}

#[derive(Debug, Clone)]
enum Event {
    Sign(Sign),
    Scrub(bool),
    /// What runs in the background ends. A check finds damage, or not.
    Done(bool),
}

fn events() -> impl Strategy<Value = Event> {
    prop_oneof![
        1 => Just(Event::Sign(Sign::FileGone)),
        1 => Just(Event::Sign(Sign::Contradiction("two answers".into()))),
        1 => Just(Event::Sign(Sign::Disk(Some(DiskFault::Broken)))),
        8 => Just(Event::Sign(Sign::RequestFailed)),
        8 => any::<bool>().prop_map(Event::Scrub),
        16 => prop::bool::weighted(0.1).prop_map(Event::Done),
    ]
}

proptest! {
    #[test]
    fn the_server_ends_soon_after_a_loss_and_only_then_and_damage_is_set_aside_first(
        has_other_disks: bool,
        events in prop::collection::vec((events(), 0_u64..5), 0..80),
    ) {
        let mut watch = CatalogWatch::new(at(0), None, has_other_disks);
        let (mut now, mut running, mut was_set_aside) = (at(0), Vec::new(), false);
        // When the catalog was lost, and whether by damage.
        let mut lost: Option<(Instant, bool)> = None;
        for (event, seconds) in events {
            now = now + Duration::from_secs(seconds);
            let sign = match event {
                Event::Sign(sign) => Some(sign),
                Event::Done(is_damaged) => running.pop().map(|step| {
                    if step == WatchStep::Check { Sign::Checked(is_damaged.then(String::new)) } else { Sign::SetAside }
                }),
                Event::Scrub(begins) => {
                    prop_assert_eq!(watch.scrub(now, begins).is_err(), lost.is_some());
                    None
                }
            };
            let is_damage = matches!(sign, Some(Sign::Checked(Some(_)) | Sign::Contradiction(_)));
            if is_damage || sign == Some(Sign::FileGone) || (has_other_disks && matches!(sign, Some(Sign::Disk(_)))) {
                lost.get_or_insert((now, is_damage));
            }
            sign.into_iter().for_each(|sign| watch.note(now, sign));
            match watch.step(now) {
                Some(WatchStep::End(_)) => {
                    prop_assert!(lost.is_some_and(|(_, is_damage)| is_damage == was_set_aside));
                    let hangs = running.contains(&WatchStep::SetAside);
                    prop_assert!(!hangs || lost.is_some_and(|(since, _)| now >= since + PATIENCE));
                    break;
                }
                Some(step) => {
                    prop_assert!(!was_set_aside && !running.contains(&step));
                    was_set_aside = step == WatchStep::SetAside;
                    running.push(step);
                }
                None => prop_assert!(lost.is_none_or(|(since, _)| now < since + PATIENCE)),
            }
        }
    }
}
