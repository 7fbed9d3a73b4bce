use proptest::prelude::*;

use super::*;

fn at(millis: u64) -> Instant {
    Instant::START + Duration::from_millis(millis)
}

fn refused() -> TransferFailure {
    TransferFailure::Refused { status: 500 }
}

/// Peers whose work takes 5 ms.
fn peers() -> Pace {
    let mut pace = Pace::UNKNOWN;
    (0..16).for_each(|_| pace.saw(Duration::from_millis(5)));
    pace
}

fn does(health: &mut Health, now: Instant, work: Work, millis: u64) {
    health.begins(now, work);
    health.ends(work);
    health.succeeds(now, work, Some(Duration::from_millis(millis)), peers());
}

/// When the server is probed, up to `end`, if all probes fail.
fn probes_until(health: &mut Health, end: u64) -> alloc::vec::Vec<u64> {
    (0..end).filter(|millis| health.takes_probe(at(*millis))).collect()
}

#[test]
fn one_failure_is_a_doubt_and_three_in_a_row_are_a_sickness() {
    let mut health = Health::default();
    health.fails(at(1), Work::Read, refused());
    assert_eq!((health.trust(at(1)), health.trust(at(10_001))), (Trust::Doubted, Trust::Healthy));
    does(&mut health, at(2), Work::Read, 5);
    assert_eq!(health.trust(at(2)), Trust::Healthy);
    for millis in 3..6 {
        assert_ne!(health.trust(at(millis)), Trust::Sick);
        health.fails(at(millis), Work::Read, refused());
    }
    assert_eq!(health.trust(at(60_000)), Trust::Sick);
    assert_eq!(health.ailment(at(6)), Some(&Ailment { since: at(3), symptom: Symptom::Fails(refused()) }));
}

#[test]
fn a_disk_that_no_longer_stores_is_found_though_it_still_answers_reads() {
    let mut health = Health::default();
    for millis in 0..3 {
        health.fails(at(millis), Work::Write, refused());
        does(&mut health, at(millis), Work::Read, 5);
        assert_ne!(health.trust(at(millis)), Trust::Healthy);
    }
    assert_eq!(health.trust(at(3)), Trust::Sick);
}

#[test]
fn a_hung_server_is_doubted_soon_and_sick_within_a_second_and_proves_itself_when_it_is_back() {
    let mut health = Health::default();
    does(&mut health, at(0), Work::Write, 5);
    health.begins(at(1000), Work::Write);
    health.look(at(1090), peers());
    assert_eq!(health.trust(at(1090)), Trust::Healthy);
    health.look(at(1100), peers());
    assert_eq!(health.trust(at(1100)), Trust::Doubted);
    health.look(at(2000), peers());
    assert_eq!(health.trust(at(2000)), Trust::Sick);
    assert_eq!(health.ailment(at(2000)), Some(&Ailment { since: at(1100), symptom: Symptom::StandsStill }));
    // Probes are rare and become rarer.
    assert_eq!(probes_until(&mut health, 40_000), [3000, 4000, 6000, 10_000, 18_000, 28_000, 38_000]);
    health.ends(Work::Write);
    for millis in [40_000, 40_200, 40_400] {
        assert_eq!(health.trust(at(millis)), Trust::Sick);
        does(&mut health, at(millis), Work::Read, 1);
    }
    assert_eq!(health.trust(at(40_400)), Trust::Healthy);
    assert_eq!(health.ailment(at(40_400)), None);
}

#[test]
fn nobody_is_to_blame_while_the_observer_was_away() {
    let mut health = Health::default();
    health.begins(at(0), Work::Read);
    health.excuse(at(5000));
    health.look(at(5000), peers());
    assert_eq!(health.trust(at(5000)), Trust::Healthy);
    health.look(at(6000), peers());
    assert_eq!(health.trust(at(6000)), Trust::Sick);
}

#[test]
fn a_slow_server_is_asked_last_and_judged_anew_after_a_while() {
    let mut health = Health::default();
    for millis in 0..15 {
        does(&mut health, at(millis), Work::Read, 200);
        assert_eq!(health.trust(at(millis)), Trust::Healthy);
    }
    does(&mut health, at(20), Work::Read, 200);
    assert_eq!(health.trust(at(20)), Trust::Doubted);
    assert_eq!(health.ailment(at(20)).map(|ailment| &ailment.symptom), Some(&Symptom::Slow));
    does(&mut health, at(21), Work::Read, 200);
    assert_eq!((health.trust(at(21)), health.trust(at(10_020))), (Trust::Doubted, Trust::Healthy));
}

#[test]
fn what_a_server_says_of_its_disk_counts_whatever_it_does() {
    let mut health = Health::default();
    health.says(at(1), Some(DiskFault::Stuck));
    does(&mut health, at(2), Work::Read, 1);
    health.says(at(3), Some(DiskFault::Stuck));
    assert_eq!((health.trust(at(4)), health.sick_by_own_word()), (Trust::Sick, Some(at(1))));
    health.says(at(5), Some(DiskFault::Broken));
    assert_eq!((health.trust(at(5)), health.sick_by_own_word()), (Trust::Doubted, Some(at(1))));
    health.says(at(6), None);
    assert_eq!((health.trust(at(6)), health.sick_by_own_word()), (Trust::Healthy, None));
}

#[test]
fn one_failure_is_enough_if_the_servers_do_not_accept_each_other() {
    for failure in [
        TransferFailure::Distrusted { reason: "its certificate has expired".into() },
        TransferFailure::Refused { status: 401 },
    ] {
        let mut health = Health::default();
        health.fails(at(0), Work::Write, failure.clone());
        assert_eq!((health.trust(at(0)), health.distrust()), (Trust::Sick, Some(&failure)));
        // Now the server is down.
        health.fails(at(1), Work::Read, TransferFailure::TimedOut);
        assert_eq!((health.trust(at(1)), health.distrust()), (Trust::Sick, None));
        health.fails(at(2), Work::Read, failure.clone());
        assert_eq!(health.distrust(), Some(&failure));
        for millis in [1000, 1200, 1400] {
            does(&mut health, at(millis), Work::Read, 1);
        }
        assert_eq!((health.trust(at(1400)), health.distrust()), (Trust::Healthy, None));
    }
}

/// How a simulated data server handles its work.
#[derive(Debug, Clone, Copy)]
enum Server {
    Sound,
    Hung,
    Dead,
    /// It alternates between working and hanging, each for this many milliseconds.
    Flaps(u64),
}

impl Server {
    const fn works(self, millis: u64) -> bool {
        match self {
            Self::Sound => true,
            Self::Hung | Self::Dead => false,
            Self::Flaps(period) => (millis / period).is_multiple_of(2),
        }
    }
}

/// Gives the server work every 10 ms for a minute, whenever it is trusted, and returns how much of it was wasted.
fn given_in_vain(server: Server) -> usize {
    let (mut health, mut in_vain) = (Health::default(), 0);
    let mut stuck = 0;
    for millis in (0..60_000).step_by(10) {
        let now = at(millis);
        if server.works(millis) {
            for _ in 0..core::mem::take(&mut stuck) {
                health.ends(Work::Read);
                health.succeeds(now, Work::Read, Some(Duration::from_secs(1)), peers());
            }
        }
        health.look(now, peers());
        if health.takes_probe(now) || health.trust(now) == Trust::Healthy {
            health.begins(now, Work::Read);
            match server {
                _ if server.works(millis) => {
                    health.ends(Work::Read);
                    health.succeeds(now, Work::Read, Some(Duration::from_millis(5)), peers());
                }
                Server::Dead => {
                    in_vain += 1;
                    health.ends(Work::Read);
                    health.fails(now, Work::Read, refused());
                }
                Server::Sound | Server::Hung | Server::Flaps(_) => {
                    in_vain += 1;
                    stuck += 1;
                }
            }
        }
    }
    in_vain
}

#[test]
fn little_is_given_in_vain() {
    assert_eq!(given_in_vain(Server::Sound), 0);
    // Some work before the server is doubted, and then the probes.
    assert!((1..30).contains(&given_in_vain(Server::Hung)), "{}", given_in_vain(Server::Hung));
    assert!((1..20).contains(&given_in_vain(Server::Dead)), "{}", given_in_vain(Server::Dead));
    for period in [300, 1000, 3000, 10_000] {
        let in_vain = given_in_vain(Server::Flaps(period));
        // Each time: the work of a tenth of a second, until the server is doubted, and the probes.
        let times = usize::try_from(60_000 / (2 * period)).unwrap();
        assert!(in_vain <= 11 * times + 10, "{in_vain} in vain, to a server that hangs {times} times for {period} ms");
    }
}

#[derive(Debug, Clone, Copy)]
enum Event {
    Begins(Work),
    Succeeds(Work),
    Fails(Work),
    Look,
    Probe,
    Says(Option<DiskFault>),
}

fn events() -> impl Strategy<Value = alloc::vec::Vec<(u64, Event)>> {
    let work = || prop_oneof![Just(Work::Read), Just(Work::Write)];
    let trouble = prop::option::of(prop_oneof![Just(DiskFault::Stuck), Just(DiskFault::Broken)]);
    let event = prop_oneof![
        3 => work().prop_map(Event::Begins),
        3 => work().prop_map(Event::Succeeds),
        3 => work().prop_map(Event::Fails),
        2 => Just(Event::Look),
        2 => Just(Event::Probe),
        1 => trouble.prop_map(Event::Says),
    ];
    proptest::collection::vec((0_u64..3000, event), 0..60)
}

proptest! {
    /// After any history, a server that completes all its work becomes healthy, and a server that completes none
    /// becomes sick. A server that is not relied on always has a reason.
    #[test]
    fn who_works_is_healthy_and_who_does_not_is_sick(events in events(), works: bool) {
        let (mut health, mut now) = (Health::default(), Instant::START);
        let mut under_way = [0_u32; 2];
        for (millis, event) in events {
            now = now + Duration::from_millis(millis);
            match event {
                Event::Begins(work) => {
                    under_way[work as usize] += 1;
                    health.begins(now, work);
                }
                Event::Succeeds(work) | Event::Fails(work) if under_way[work as usize] == 0 => {}
                Event::Succeeds(work) => {
                    under_way[work as usize] -= 1;
                    health.ends(work);
                    health.succeeds(now, work, Some(Duration::from_millis(5)), peers());
                }
                Event::Fails(work) => {
                    under_way[work as usize] -= 1;
                    health.ends(work);
                    health.fails(now, work, refused());
                }
                Event::Look => health.look(now, peers()),
                Event::Probe => _ = health.takes_probe(now),
                Event::Says(trouble) => health.says(now, trouble),
            }
            prop_assert_eq!(health.ailment(now).is_some(), health.trust(now) != Trust::Healthy);
            prop_assert!(health.ailment(now).is_none_or(|ailment| ailment.since <= now));
            prop_assert_eq!(health.next_probe().is_some(), health.is_sick());
        }
        health.says(now, None);
        for work in [Work::Read, Work::Write] {
            (0..under_way[work as usize]).for_each(|_| health.ends(work));
        }
        now = now + DOUBT_LASTS;
        for _ in 0..3 {
            for work in [Work::Read, Work::Write] {
                health.begins(now, work);
                if works {
                    health.ends(work);
                    health.succeeds(now, work, Some(Duration::from_millis(1)), peers());
                }
            }
        }
        now = now + Duration::from_secs(1);
        health.look(now, peers());
        prop_assert_eq!(health.trust(now), if works { Trust::Healthy } else { Trust::Sick });
    }
}
