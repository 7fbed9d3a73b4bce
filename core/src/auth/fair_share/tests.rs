use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use proptest::collection::vec;
use proptest::prelude::*;

use super::*;

fn address(number: u8) -> IpAddr {
    [10, 0, 0, number].into()
}

fn client(number: u8) -> Client {
    Client::of_address(address(number))
}

/// Drives the shares, and tracks independently who holds what. A request is its client's number and a serial number.
struct Bench {
    shares: RequestShares<(u8, usize)>,
    running: BTreeMap<(u8, usize), Ticket>,
    ending: Vec<Ticket>,
    requests: usize,
}

impl Bench {
    fn new(limit: usize) -> Self {
        Self { shares: RequestShares::new(limit), running: BTreeMap::new(), ending: Vec::new(), requests: 0 }
    }

    fn held(&self, by: u8) -> usize {
        self.running.range((by, 0)..=(by, usize::MAX)).count()
    }

    fn most(&self) -> usize {
        (0..8).map(|by| self.held(by)).max().unwrap()
    }

    /// Returns whether the request was admitted.
    fn ask(&mut self, by: u8) -> bool {
        self.requests += 1;
        let Some(admission) = self.shares.take(client(by), (by, self.requests)) else { return false };
        if let Some((loser, number)) = admission.displaced {
            assert!(self.held(loser) == self.most() && self.held(loser) >= self.held(by) + 2);
            assert_eq!(self.running.range((loser, number)..=(loser, usize::MAX)).count(), 1, "it is the latest");
            self.ending.push(self.running.remove(&(loser, number)).unwrap());
        }
        self.running.insert((by, self.requests), admission.ticket);
        true
    }

    fn end(&mut self, which: usize) {
        if let Some(request) = self.running.keys().nth(which % self.running.len().max(1)).copied() {
            self.shares.release(self.running.remove(&request).unwrap());
        }
    }

    fn let_displaced_end(&mut self) {
        self.ending.drain(..).for_each(|ticket| self.shares.release(ticket));
    }
}

#[derive(Debug, Clone)]
enum Step {
    Ask(u8),
    End(usize),
    DisplacedEnd,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        5 => Just(Step::Ask(0)),
        4 => (0..8_u8).prop_map(Step::Ask),
        2 => any::<usize>().prop_map(Step::End),
        1 => Just(Step::DisplacedEnd),
    ]
}

proptest! {
    #[test]
    fn nobody_below_its_share_is_refused_and_the_limit_holds(limit in 1..80_usize, steps in vec(step(), 0..300)) {
        let mut bench = Bench::new(limit);
        for step in steps {
            match step {
                Step::Ask(by) => {
                    let is_entitled = bench.held(by) == 0 || bench.held(by) + 2 <= bench.most();
                    let is_plenty = bench.running.len() + (limit / 16).max(2) < limit;
                    let has_room = bench.running.len() + bench.ending.len() < limit;
                    prop_assert!(bench.ask(by) || !has_room || !(is_entitled || is_plenty));
                }
                Step::End(which) => bench.end(which),
                Step::DisplacedEnd => bench.let_displaced_end(),
            }
            prop_assert_eq!(bench.shares.taken(), bench.running.len() + bench.ending.len());
            prop_assert!(bench.shares.taken() <= limit);
            prop_assert!(bench.shares.requests().eq(bench.running.keys()));
        }
        // Whatever has happened, a newcomer is served, unless everybody has just one slot.
        bench.let_displaced_end();
        prop_assert!(limit <= 9 || bench.ask(200));
        bench.let_displaced_end();
        (0..limit).for_each(|_| bench.end(0));
        prop_assert!(bench.shares.taken() == 0 && bench.shares.slots.clients.is_empty());
    }

    #[test]
    fn clients_that_all_want_more_get_equal_shares(limit in 16..120_usize, clients in 2..8_u8) {
        let mut bench = Bench::new(limit);
        for by in (0..clients).cycle().take(usize::from(clients) * 20) {
            while bench.ask(by) {
                bench.let_displaced_end();
            }
        }
        let least = (0..clients).map(|by| bench.held(by)).min().unwrap();
        prop_assert!(bench.most() <= least + 1, "{} and {least}", bench.most());
    }

    #[test]
    fn memory_is_bounded_and_all_comes_back(asks in vec((0..4_u8, 1..300_usize, any::<bool>()), 0..100)) {
        let mut memory = MemoryShares::new(2000);
        let mut granted = Vec::new();
        for (by, bytes, gives_back) in asks {
            let is_plenty = memory.taken_bytes() + bytes <= 1750;
            if memory.take(Some(&client(by)), bytes) {
                granted.push((by, bytes));
            } else {
                prop_assert!(!is_plenty);
            }
            if let Some((by, bytes)) = granted.pop_if(|_| gives_back) {
                memory.release(Some(&client(by)), bytes);
            }
            prop_assert_eq!(memory.taken_bytes(), granted.iter().map(|(_, bytes)| bytes).sum::<usize>());
            prop_assert!(memory.taken_bytes() < 2000);
        }
        granted.into_iter().for_each(|(by, bytes)| memory.release(Some(&client(by)), bytes));
        prop_assert!(memory.taken_bytes() == 0 && memory.clients.is_empty());
    }
}

#[test]
fn one_client_gets_nearly_all_and_a_few_requests_of_others_cost_it_nothing() {
    let mut bench = Bench::new(4096);
    assert_eq!((0..4200).filter(|_| bench.ask(0)).count(), 3840);
    assert!((0..128).all(|_| bench.ask(1)));
    assert_eq!(bench.held(0), 3840);
    assert!(bench.ask(1) && !bench.ask(0));
    assert_eq!(bench.held(0), 3839);
    assert!(Bench::new(1).ask(0));
}

#[test]
fn a_network_of_version_6_is_one_client() {
    let client_at = |network, host| Client::of_address([0x2001, 0xdb8, 0, network, 0, 0, 0, host].into());
    assert_eq!(BTreeSet::from([client_at(0, 1), client_at(0, 2), client_at(1, 1)]).len(), 2);
}

#[test]
fn the_address_with_the_most_connections_loses_its_oldest_idle_one() {
    let mut shares = ConnectionShares::default();
    let [_, first, _, _, _] =
        [(2, 'a'), (1, 'b'), (1, 'c'), (1, 'd'), (2, 'e')].map(|(from, name)| shares.opened(address(from), name));
    assert_eq!(shares.to_close(|_| true), Some(&'b'));
    assert_eq!(shares.to_close(|name| *name != 'b'), Some(&'c'));
    assert_eq!(shares.to_close(|name| *name == 'e'), Some(&'e'));
    assert_eq!(shares.to_close(|_| false), None);
    shares.closed(first);
    assert_eq!(shares.to_close(|_| true), Some(&'a'), "among equals, the oldest");
}

#[test]
fn greedy_clients_leave_memory_for_the_next_one() {
    let mut memory = MemoryShares::new(256 << 20);
    let mut mebibytes = |by| (0..300).filter(|_| memory.take(Some(&client(by)), 1 << 20)).count();
    assert_eq!([0, 1, 2, 3].map(&mut mebibytes), [224, 16, 8, 4]);
}
