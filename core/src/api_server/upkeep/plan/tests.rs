//! Plans are followed to their end in random clusters, from random fragments.

use proptest::collection::vec;
use proptest::prelude::*;

use super::*;
use crate::redundancy::copies::Copies;
use crate::redundancy::erasure::{Code, Redundancy};
use crate::redundancy::placement::position::OwnedPosition;
use crate::redundancy::placement::position::tests::servers;

const FORMS: [&str; 7] = ["1", "2", "3", "2+1", "2+2", "3+2", "4+2"];

#[derive(Debug, Clone)]
struct World {
    wanted: Wanted,
    servers: Vec<OwnedPosition>,
    /// These four are indexes of servers.
    given_up_as_sick: Vec<usize>,
    drained: Vec<usize>,
    full: Vec<usize>,
    silent: Vec<usize>,
    listed: BTreeSet<Holder>,
    retired: BTreeSet<Holder>,
    spoilt: BTreeSet<Holder>,
    wrong: BTreeSet<Holder>,
    evidence: Evidence,
    wanted_move: Option<Move>,
}

impl World {
    fn new(servers: Vec<OwnedPosition>, setting: Option<&str>) -> Self {
        let wanted = Wanted::by(setting.map(|text| text.parse().unwrap()), Copies::Exactly(3));
        let (drained, full, silent, listed, retired, spoilt, wrong, evidence, wanted_move) = Default::default();
        Self {
            wanted,
            servers,
            given_up_as_sick: Vec::new(),
            drained,
            full,
            silent,
            listed,
            retired,
            spoilt,
            wrong,
            evidence,
            wanted_move,
        }
    }

    fn server(&self, at: usize) -> ServerAddress {
        self.servers[at % self.servers.len()].get().address().clone()
    }

    fn fragments(&self, form: &str, on: impl IntoIterator<Item = usize>) -> Vec<Holder> {
        let form: Redundancy = form.parse().unwrap();
        let fragment =
            |(index, at)| Holder { server: self.server(at), shard: form.code().and_then(|code| code.shard(index)) };
        (0..form.servers()).zip(on).map(fragment).collect()
    }

    fn situation(&self) -> Situation<'_> {
        let is_silent = |holder: &Holder| self.silent.iter().any(|at| self.server(*at) == holder.server);
        let (awaited, held) = self.listed.iter().cloned().partition(is_silent);
        let sites = self.servers.iter().enumerate().map(|(at, server)| Site {
            position: server.get(),
            stays: !self.drained.contains(&at) && !self.given_up_as_sick.contains(&at),
            may_recover: self.given_up_as_sick.contains(&at),
            free_bytes: Some(if self.full.contains(&at) { 10 } else { 1000 }),
            is_slow: false,
        });
        Situation {
            wanted: self.wanted,
            size_bytes: 1000,
            held,
            awaited,
            retired: self.retired.iter().cloned().collect(),
            spoilt: self.spoilt.iter().cloned().collect(),
            evidence: &self.evidence,
            wanted_move: self.wanted_move.as_ref(),
            away_servers: 0,
            unavailable_servers: 0,
            sites: sites.filter(|site| !is_silent(&Holder::of_copy(site.position.address().clone()))).collect(),
        }
    }

    /// The fewest servers whose loss leaves nothing readable, up to 3. All sets of servers are tried.
    fn worth(&self) -> usize {
        let is_fatal = |lost: &[usize]| {
            let is_left = |holder: &&Holder| lost.iter().all(|at| self.server(*at) != holder.server);
            !Form::is_any_readable(&self.listed.difference(&self.wrong).filter(is_left).cloned().collect::<Vec<_>>())
        };
        let pairs = || (0..self.servers.len()).flat_map(|a| (0..=a).map(move |b| [a, b]));
        (0..3).find(|count| pairs().any(|pair| is_fatal(&pair[..*count]))).unwrap_or(3)
    }

    fn store(&mut self, holder: Holder) {
        let site = self.situation().site(&holder.server).map(|site| (site.stays, site.free_bytes)).unwrap();
        assert_eq!(site, (true, Some(1000)));
        assert!(!self.retired.contains(&holder));
        self.spoilt.remove(&holder);
        self.wrong.remove(&holder);
        assert!(self.listed.insert(holder));
    }

    fn retire(&mut self, holder: Holder, keep: &[Holder]) {
        let (form, before) = (Form::from_holder(&keep[0]), self.worth());
        assert!(form.is_exactly(keep, self.wanted.copies) && !keep.contains(&holder), "{keep:?}");
        assert!(keep.iter().all(|kept| self.listed.contains(kept)));
        let was_listed = self.listed.remove(&holder);
        // Fragments that were not read are only as good as they seem. Those that replace another form are all read.
        if self.wrong.is_empty() || !form.has(&holder) {
            assert!(self.worth() >= before.min(form.worth(keep)), "{holder} for {keep:?}");
        }
        assert!(was_listed || self.spoilt.remove(&holder));
        self.retired.insert(holder);
    }

    /// Follows the plans and checks each step. Returns their end and the steps.
    fn run(&mut self) -> (Rest, Vec<Plan>) {
        let mut steps = Vec::new();
        loop {
            let plan = self.situation().plan();
            match plan.clone() {
                Plan::Rest(rest) => return (rest, steps),
                Plan::Recode { from, .. } if from.iter().any(|holder| self.wrong.contains(holder)) => {
                    self.evidence.mismatched(from)
                }
                Plan::Recode { from, to } => {
                    let form = Form::from_holder(&from[0]);
                    assert!(from.len() == form.needed() && form.is_readable(&from));
                    self.evidence.matched(&from, &to);
                    to.into_iter().for_each(|holder| self.store(holder));
                }
                Plan::Copy { from, to } => {
                    self.store(to.clone());
                    self.wrong.extend(self.wrong.contains(&from).then(|| to.clone()));
                    self.evidence.copied(from, to);
                }
                Plan::Distrust(holders) => {
                    for holder in holders {
                        self.evidence.distrust(&holder);
                        assert!(self.listed.remove(&holder) || self.retired.remove(&holder));
                        self.spoilt.insert(holder);
                    }
                }
                Plan::Retire { holder, keep } => self.retire(holder, &keep),
                Plan::Remove(holder) => {
                    assert!(self.retired.remove(&holder));
                    self.wanted_move.take_if(|wanted| wanted.from == holder.server);
                    self.evidence.forget(&holder);
                }
            }
            steps.push(plan);
            assert!(steps.len() < 200, "no end: {:?}", &steps[190..]);
        }
    }

    fn machines_to_lose(&self, form: Form) -> usize {
        form.spread(&self.situation().positions(&self.listed)).machines
    }
}

fn any_world() -> impl Strategy<Value = World> {
    let (form, some) = (|| prop::sample::select(&FORMS[..]), || vec(0_usize..12, 0..3));
    let name = |names: &'static [&'static str]| prop::sample::select(names);
    let places = vec([name(&["", "a", "b"]), name(&["", "m", "n", "o", "p"]), name(&["", "x", "y"])], 1..10);
    let forms = vec((form(), vec(0_usize..10, 1..9)), 1..4);
    let faults = (some(), some(), prop::option::weighted(0.2, 0_usize..10), some(), some());
    (places, prop::option::weighted(0.8, form()), forms, faults, some()).prop_map(
        |(places, setting, forms, faults, moved)| {
            let (drained, full, silent, retired, wrong) = faults;
            let mut world =
                World { drained, full, silent: Vec::from_iter(silent), ..World::new(servers(&places), setting) };
            let all: Vec<_> = forms.into_iter().flat_map(|(form, on)| world.fragments(form, on)).collect();
            let pick = |which: Vec<usize>| which.into_iter().filter_map(|at| all.get(at).cloned()).collect();
            (world.retired, world.wrong) = (pick(retired), pick(wrong));
            world.listed = all.into_iter().filter(|holder| !world.retired.contains(holder)).collect();
            if let [from, to] = moved[..] {
                world.wanted_move = Some(Move { from: world.server(from), to: world.server(to) });
            }
            world
        },
    )
}

/// A server for each letter, which names its machine.
fn on(machines: &str, setting: &str) -> World {
    let places: Vec<_> = (0..machines.len()).map(|at| ["", &machines[at..=at], ""]).collect();
    World::new(servers(&places), Some(setting))
}

proptest! {
    #[test]
    fn plans_end_and_no_step_lowers_what_is_survived(mut world in any_world()) {
        world.run();
    }

    #[test]
    fn plans_end_without_a_setting(mut world in any_world(), copies in 1_usize..3) {
        world.wanted = Wanted::by(None, Copies::Exactly(copies));
        world.run();
    }

    #[test]
    fn a_blob_ends_no_weaker_than_it_was_or_is_wanted(mut world in any_world()) {
        world.wrong.clear();
        let held = world.situation().held;
        let had = Form::all_of(&held).map(|form| form.worth(&held)).max().unwrap_or(0);
        prop_assert!(had.min(3) <= world.worth());
        world.run();
        prop_assert!(world.worth() >= had.min(world.wanted.copies.most()));
    }

    /// The copy check queues a repair for each blob whose plan has a step, and it has no evidence of earlier checks.
    #[test]
    fn a_blob_whose_plan_has_ended_needs_no_further_step(mut world in any_world(), most_copies in 1_usize..6) {
        world.wrong.clear();
        world.wanted.copies = Copies::Exactly(most_copies.max(world.wanted.copies.most()));
        world.run();
        world.evidence = Evidence::default();
        let plan = world.situation().plan();
        prop_assert!(matches!(plan, Plan::Rest(_)), "{plan:?}");
    }

    #[test]
    fn with_enough_servers_only_the_wanted_form_is_left(world in any_world()) {
        let mut world = World { full: Vec::new(), silent: Vec::new(), wrong: BTreeSet::new(), ..world };
        let Wanted { copies, code, is_set } = world.wanted;
        if is_set && world.worth() > 0 && world.situation().stayers().len() >= Form(code).most(copies) {
            prop_assert_eq!(world.run().0, Rest::Done);
            let end = world.situation();
            prop_assert!(Form(code).is_exactly(&end.held, copies) && end.retired.is_empty());
            prop_assert_eq!(end.staying(Form(code)).count(), end.held.len());
        }
    }

    #[test]
    fn a_wrong_source_is_found_in_any_code(data in 2_usize..13, parity in 2_usize..5, which in 0_usize..12) {
        let code = alloc::format!("{data}+{parity}");
        let mut world = on(&"a".repeat(data + parity), &code);
        let fragments = world.fragments(&code, 0..data + parity - 1);
        let wrong = fragments[which % data].clone();
        (world.listed, world.wrong) = (fragments.into_iter().collect(), [wrong.clone()].into());
        let (rest, steps) = world.run();
        prop_assert!(rest == Rest::Done && steps.contains(&Plan::Distrust([wrong].into())));
        prop_assert!(world.listed.is_disjoint(&world.wrong) && steps.len() <= data + 8, "{steps:?}");
    }
}

#[test]
fn copies_go_after_one_decoding_with_all_parity() {
    let mut world = on("aabbcc", "4+2");
    world.listed.extend(world.fragments("3", [0, 2, 4]));
    let (_, steps) = world.run();
    let [Plan::Recode { to: made, .. }, Plan::Recode { from, to }, Plan::Retire { .. }, ..] = &steps[..] else {
        panic!("{steps:?}")
    };
    assert!(made.len() == 6 && to.is_empty() && from.ends_with(&made[4..]), "{steps:?}");
}

#[test]
fn shards_are_not_checked_for_the_sake_of_a_copy_that_must_stay() {
    let mut world = on("abcde", "4+2");
    world.listed.extend(world.fragments("2+1", 0..3));
    world.listed.extend(world.fragments("1", [3]));
    assert_eq!(world.run(), (Rest::Room, Vec::new()));
}

#[test]
fn copies_stay_while_the_machine_that_shards_need_is_full() {
    let mut world = World { full: [6, 7].into(), ..on("aaabbbcc", "4+2") };
    world.listed.extend(world.fragments("3", [0, 3, 6]));
    assert_eq!(world.run(), (Rest::Room, Vec::new()));
    world.listed.extend(world.fragments("4+2", 0..6));
    assert_eq!(world.run(), (Rest::Room, Vec::new()));
    world.full.clear();
    assert_eq!((world.run().0, world.machines_to_lose(Form(Code::for_disks(6)))), (Rest::Done, 2));
}

#[test]
fn copies_stay_while_the_machine_that_shards_need_is_sick() {
    let mut world = World { given_up_as_sick: [3].into(), ..on("aabc", "2+1") };
    world.wanted.copies = Copies::Exactly(2);
    world.listed.extend(world.fragments("2", [0, 2]));
    world.listed.extend(world.fragments("2+1", 0..3));
    world.run();
    assert_eq!(world.machines_to_lose(Form(None)), 2);
    world.given_up_as_sick.clear();
    assert_eq!(world.run().0, Rest::Done);
    assert_eq!(world.machines_to_lose(Form(world.wanted.code)), 2);
}

#[test]
fn a_shard_that_leaves_a_drained_server_is_not_copied_and_retired_in_turns() {
    let mut world = World { drained: [1].into(), full: [2].into(), ..on("abcad", "3") };
    world.listed.extend(world.fragments("2+2", [2, 1, 4, 3]));
    let (rest, steps) = world.run();
    let moves = steps.iter().filter(|step| matches!(step, Plan::Copy { to, .. } if to.shard.is_some()));
    assert_eq!((rest, moves.count(), world.listed.len(), world.worth()), (Rest::Done, 1, 3, 3));
}

#[test]
fn a_copy_on_unknown_hardware_does_not_hide_what_the_others_survive() {
    let places = ["", "m", "n", "n", "n"].map(|machine| ["", machine, ""]);
    let mut world = World { full: [1].into(), ..World::new(servers(&places), Some("2+2")) };
    let copies = world.fragments("3", 0..3);
    world.listed.extend(copies.clone());
    assert_eq!((world.run().0, Vec::from_iter(world.listed)), (Rest::Room, copies));
}

#[test]
fn a_drain_waits_for_a_sick_server_that_is_the_only_other_place() {
    let mut world = World { drained: [0].into(), ..on("ab", "2+1") };
    world.wanted.copies = Copies::UpTo(2);
    world.listed.extend(world.fragments("2", 0..2));
    world.evidence.matched(&world.fragments("1", [1]), &[]);
    assert!(matches!(world.situation().plan(), Plan::Retire { .. }));
    assert_eq!(Situation { unavailable_servers: 1, ..world.situation() }.plan(), Plan::Rest(Rest::Room));
}

#[test]
fn without_a_setting_a_weaker_form_goes_although_a_shard_waits_on_a_drained_server() {
    for (code, machines) in [("2+1", "abc"), ("4+2", "abcdef")] {
        let mut world = World { drained: [0].into(), ..on(machines, code) };
        world.wanted = Wanted::by(None, Copies::UpTo(1));
        let shards = world.fragments(code, 0..6);
        world.listed.extend([shards.clone(), world.fragments("1", [2])].concat());
        assert_eq!(world.run().0, Rest::Room);
        assert_eq!((world.listed, world.retired), (BTreeSet::from_iter(shards), BTreeSet::new()));
    }
}

#[test]
fn without_a_setting_a_form_that_can_become_as_good_ends_a_drain() {
    let mut world = World { drained: [0].into(), ..on("abc", "2+1") };
    world.wanted = Wanted::by(None, Copies::UpTo(2));
    world.listed.extend([world.fragments("2+1", 0..3), world.fragments("1", [2])].concat());
    assert_eq!(world.run().0, Rest::Done);
    assert_eq!(Vec::from_iter(world.listed.clone()), world.fragments("2", [1, 2]));
}

#[test]
fn a_zone_with_one_machine_gets_no_more_shards_than_may_be_lost() {
    let places = [["a", "m"], ["a", "m"], ["a", "m"], ["b", "n"], ["b", "n"], ["b", "o"], ["b", "o"]];
    let mut world = World::new(servers(&places.map(|[zone, machine]| [zone, machine, ""])), None);
    world.listed.extend(world.fragments("4+2", 0..6));
    assert_eq!((world.run().0, world.machines_to_lose(Form(Code::for_disks(6)))), (Rest::Done, 2));
}

/// Two processes may share an address, so that one denies a shard and the other gets its removal.
#[test]
fn a_shard_that_seems_to_be_missing_is_not_removed_for_a_weaker_form() {
    let mut world = World { full: [5].into(), ..on("aaaaaa", "4+2") };
    let mut shards = world.fragments("4+2", 0..6);
    world.spoilt.extend(shards.pop());
    world.listed.extend([shards, world.fragments("2+1", 0..3)].concat());
    assert_eq!(world.run(), (Rest::Room, Vec::new()));
    world.full.clear();
    assert_eq!((world.run().0, world.listed.len(), world.spoilt.len()), (Rest::Done, 6, 0));
}

#[test]
fn nothing_is_blamed_if_nothing_matches() {
    let mut world = on("aaa", "2+1");
    world.listed.extend(world.fragments("3", 0..3));
    world.wrong = world.listed.clone();
    assert_eq!((world.run().0, world.listed.len()), (Rest::Undecodable, 3));
}

#[test]
fn of_a_shard_that_exists_twice_the_right_one_stays() {
    for at in [2, 3] {
        let mut world = on("aaaa", "2+1");
        world.listed.extend([2, 3].map(|last| world.fragments("2+1", [0, 1, last])).concat());
        world.wrong.extend(world.fragments("2+1", [0, 1, at]).pop());
        assert_eq!((world.run().0, world.listed.len(), world.worth()), (Rest::Done, 3, 2));
    }
}

#[test]
fn a_wrong_shard_is_not_copied_again_and_again() {
    let mut world = World { drained: [0].into(), ..on("aaaa", "2+1") };
    let shards = world.fragments("2+1", 0..3);
    let moved = Holder { server: world.server(3), ..shards[0].clone() };
    world.evidence.copied(shards[0].clone(), moved.clone());
    world.evidence.mismatched([moved.clone(), shards[1].clone()].into());
    world.wrong.extend([shards[0].clone(), moved.clone()]);
    world.listed.extend(shards.into_iter().chain([moved]));
    assert_eq!((world.run().0, world.worth()), (Rest::Done, 2));
}
