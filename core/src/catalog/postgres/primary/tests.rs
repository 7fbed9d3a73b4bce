//! Properties of the choice of a primary, for any states of the hosts and any order of their answers.

use proptest::collection::vec;
use proptest::prelude::*;

use super::*;

const HOSTS: [&str; 3] = ["a", "b", "c"];
const LIMIT: Duration = Duration::from_secs(2);

/// How a host reacts to a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Host {
    Hangs,
    IsDown,
    Refuses,
    Answers { role: Role, timeline: Option<Timeline> },
}

impl Host {
    fn is_primary(self) -> bool {
        matches!(self, Self::Answers { role: Role::Primary, .. })
    }

    /// The timeline, if this is a primary that reveals it.
    fn timeline(self) -> Option<Timeline> {
        if let Self::Answers { role: Role::Primary, timeline } = self { timeline } else { None }
    }
}

fn hosts() -> impl Strategy<Value = Vec<Host>> {
    let role = prop_oneof![4 => Just(Role::Primary), 1 => Just(Role::Standby), 1 => Just(Role::ReadOnly)];
    let timeline = (0..2_i64, 1..4_i64).prop_map(|(system, number)| Timeline { system, number });
    let answers =
        (role, proptest::option::weighted(0.9, timeline)).prop_map(|(role, timeline)| Host::Answers { role, timeline });
    let host = prop_oneof![1 => Just(Host::Hangs), 1 => Just(Host::IsDown), 3 => Just(Host::Refuses), 5 => answers];
    vec(host, HOSTS.len())
}

/// Does what the runtime does, with hosts that answer in this order. Returns the position of the winner.
fn connect_in_order(choice: &mut Choice, hosts: &[Host], order: &[usize]) -> Result<usize, NotFound> {
    let mut search = choice.begin_search(LIMIT);
    for &host in order {
        if !search.includes(host) {
            continue;
        }
        match hosts[host] {
            Host::Hangs => {}
            Host::IsDown => search.failed(host, DbError::Lost(String::from("down"))),
            Host::Refuses => search.failed(host, DbError::Refused(String::from("no"))),
            Host::Answers { role, timeline } => match role.require_primary() {
                Ok(()) => search.connected(Candidate { host, timeline, connection: () }, choice, Duration::ZERO),
                Err(error) => search.failed(host, error),
            },
        }
    }
    let winner = search.finish(&HOSTS)?;
    choice.adopt(&winner);
    Ok(winner.host)
}

fn connect(choice: &mut Choice, hosts: &[Host]) -> Result<usize, NotFound> {
    connect_in_order(choice, hosts, &[0, 1, 2])
}

/// The choice after a connection to hosts in these states was lost.
fn choice_after_losing(hosts: &[Host]) -> Choice {
    let mut choice = Choice::default();
    let _may_have_failed = connect(&mut choice, hosts);
    choice.doubt();
    choice
}

fn is_at_least_as_recent(chosen: Host, other: Host) -> bool {
    let timelines = chosen.timeline().zip(other.timeline());
    timelines.is_none_or(|(chosen, other)| chosen.system != other.system || chosen.number >= other.number)
}

proptest! {
    #[test]
    fn a_standby_is_never_chosen(history in vec(hosts(), 1..5)) {
        let mut choice = Choice::default();
        for hosts in history {
            if let Ok(winner) = connect(&mut choice, &hosts) {
                prop_assert!(hosts[winner].is_primary());
            }
        }
    }

    #[test]
    fn the_first_search_finds_a_primary_if_there_is_one(hosts in hosts()) {
        let has_primary = hosts.iter().any(|host| host.is_primary());
        prop_assert_eq!(connect(&mut Choice::default(), &hosts).is_ok(), has_primary);
    }

    #[test]
    fn a_former_primary_never_wins_over_its_successor(hosts in hosts()) {
        if let Ok(winner) = connect(&mut Choice::default(), &hosts) {
            prop_assert!(hosts.iter().all(|other| is_at_least_as_recent(hosts[winner], *other)));
        }
    }

    #[test]
    fn a_change_of_host_never_goes_back_to_an_earlier_timeline(before in hosts(), after in hosts()) {
        let mut choice = Choice::default();
        let first = connect(&mut choice, &before);
        choice.doubt();
        if let (Ok(first), Ok(second)) = (first, connect(&mut choice, &after)) {
            prop_assert!(first == second || is_at_least_as_recent(after[second], before[first]));
        }
    }

    #[test]
    fn the_order_of_the_answers_does_not_matter(
        before in hosts(),
        hosts in hosts(),
        order in Just(Vec::from([0_usize, 1, 2])).prop_shuffle(),
    ) {
        let winner = connect(&mut choice_after_losing(&before), &hosts);
        let shuffled = connect_in_order(&mut choice_after_losing(&before), &hosts, &order);
        prop_assert_eq!(winner.ok(), shuffled.ok());
    }

    #[test]
    fn a_failure_is_permanent_only_if_all_hosts_refuse(before in hosts(), hosts in hosts()) {
        let outcome = connect(&mut choice_after_losing(&before), &hosts);
        let is_permanent = matches!(outcome, Err(NotFound::Failed(DbError::Refused(_))));
        prop_assert_eq!(is_permanent, hosts.iter().all(|host| *host == Host::Refuses));
    }

    #[test]
    fn only_the_winner_is_tried_until_a_search_fails_or_is_abandoned(hosts in hosts()) {
        let mut choice = Choice::default();
        if let Ok(winner) = connect(&mut choice, &hosts) {
            let abandoned = choice.begin_search::<()>(LIMIT);
            let next = choice.begin_search::<()>(LIMIT);
            for host in 0..HOSTS.len() {
                prop_assert_eq!(abandoned.includes(host), host == winner);
                prop_assert!(next.includes(host));
            }
        }
    }

    #[test]
    fn a_host_that_hangs_delays_a_connection_only_briefly(millis in 0..2000_u64) {
        let elapsed = Duration::from_millis(millis);
        let mut choice = Choice::default();
        let mut search = choice.begin_search(LIMIT);
        search.connected(Candidate { host: 0, timeline: None, connection: () }, &choice, elapsed);
        let left = search.time_left(elapsed);
        prop_assert!(!left.is_zero() && left <= OTHER_HOSTS_LIMIT && elapsed + left <= LIMIT);
    }
}

#[test]
fn the_host_in_use_stays_in_use_after_a_restore_to_an_earlier_timeline() {
    let primary = |number| Host::Answers { role: Role::Primary, timeline: Some(Timeline { system: 1, number }) };
    let mut choice = choice_after_losing(&[Host::IsDown, primary(2), Host::IsDown]);
    assert_eq!(connect(&mut choice, &[primary(1), primary(1), Host::IsDown]), Ok(1));
}

#[test]
fn a_failure_names_each_host_that_has_answered() {
    let failure = NotFound::Failed(DbError::Lost(String::from("a: down; c: no")));
    assert_eq!(connect(&mut Choice::default(), &[Host::IsDown, Host::Hangs, Host::Refuses]), Err(failure));
    assert_eq!(connect(&mut Choice::default(), &[Host::Hangs; 3]), Err(NotFound::NoAnswer));
}
