//! Single stories. The simulator combines them with crashes and random faults.

use alloc::format;
use alloc::string::String;

use super::*;

/// A mirror whose sites do at once what they are told, unless they are dead.
struct Bench {
    membership: Membership,
    now: Instant,
    dead: BTreeSet<usize>,
    deleted: Vec<CopyId>,
}

fn site(number: usize, role: SiteRole) -> Site {
    let device = format!("sd{number}").parse().unwrap();
    Site { disk: Some(DiskId::new(number as u64)), device, role, is_healthy: true }
}

fn unhealthy(number: usize) -> Site {
    Site { is_healthy: false, ..site(number, SiteRole::Allowed) }
}

impl Bench {
    /// The first copy is on disk 0.
    fn new(disks: usize, copies: usize) -> Self {
        let all: BTreeSet<_> = (0..disks as u64).map(DiskId::new).collect();
        let ballot = Ballot::first(Voters::new(all.clone()));
        let first = CopyId::default();
        let opening = Opening { ballot, newest: first, members: [first].into() };
        let membership = Membership::new(Instant::START, opening, [(first, SiteId(0))].into(), copies);
        let mut bench = Self { membership, now: Instant::START, dead: BTreeSet::new(), deleted: Vec::new() };
        bench.feed(MirrorInput::DisksChanged(all));
        (0..disks).for_each(|number| bench.add(number, site(number, SiteRole::Allowed)));
        bench
    }

    fn add(&mut self, number: usize, site: Site) {
        self.feed(MirrorInput::SiteChanged(SiteId(number), site));
        self.feed(MirrorInput::RoomMeasured(SiteId(number), Room::Plenty));
    }

    fn feed(&mut self, input: MirrorInput) {
        let mut effects = alloc::collections::VecDeque::from(self.membership.handle(self.now, input));
        while let Some(effect) = effects.pop_front() {
            let answer = match effect {
                MirrorEffect::StoreBallot(id, _) if self.dead.contains(&id.0) => MirrorInput::BallotFailed(id),
                MirrorEffect::StoreBallot(id, ballot) => MirrorInput::BallotStored(id, ballot.number()),
                MirrorEffect::Fill(_, copy) => MirrorInput::CopyFilled(copy),
                MirrorEffect::Delete(_, copy) => {
                    self.deleted.push(copy);
                    continue;
                }
                MirrorEffect::Drop(_) | MirrorEffect::Fail => continue,
            };
            effects.extend(self.membership.handle(self.now, answer));
        }
    }

    fn kill(&mut self, sites: &[usize]) {
        self.dead.extend(sites);
        for (copy, site) in self.membership.members().clone() {
            if sites.contains(&site.0) {
                self.feed(MirrorInput::CopyFailed(copy));
            }
        }
    }

    fn pass(&mut self, time: Duration) {
        self.now = self.now + time;
        self.feed(MirrorInput::Tick);
    }

    /// The numbers of the disks that the next start may count.
    fn voters(&self) -> Vec<u64> {
        let voters = self.membership.status(self.now, |_| String::new()).voters;
        (0..8).filter(|number| voters.contains(&DiskId::new(*number))).collect()
    }

    fn member_sites(&self) -> Vec<usize> {
        self.membership.members().values().map(|site| site.0).collect::<BTreeSet<_>>().into_iter().collect()
    }

    fn tolerance(&self) -> (usize, usize) {
        let status = self.membership.status(self.now, |_| String::new());
        (status.survives, status.survives_with_writes)
    }
}

#[test]
fn two_of_six_disks_die_and_their_copies_are_made_again() {
    let mut bench = Bench::new(6, 3);
    assert_eq!((bench.member_sites(), bench.tolerance()), ([0, 1, 2].into(), (2, 2)));
    bench.kill(&[0, 1]);
    assert_eq!(bench.member_sites(), [2, 3, 4]);
    assert_eq!((bench.membership.blocked_since(), bench.deleted.len()), (None, 2));
}

#[test]
fn either_of_two_disks_goes_on_alone_and_the_other_votes_again_when_it_returns() {
    for (dead, left) in [(0, 1), (1, 0)] {
        let mut bench = Bench::new(2, 2);
        assert_eq!(bench.tolerance(), (1, 1));
        bench.kill(&[dead]);
        assert_eq!(bench.membership.blocked_since(), None);
        assert_eq!(bench.voters(), [left]);

        bench.dead.clear();
        bench.pass(RETRY_AFTER);
        assert_eq!(bench.member_sites(), [0, 1]);
        assert_eq!(bench.voters(), [0, 1]);
    }
}

#[test]
fn two_of_four_disks_go_on_but_one_does_not() {
    let mut bench = Bench::new(4, 3);
    assert_eq!(bench.tolerance(), (2, 2));
    bench.kill(&[0]);
    assert_eq!(bench.voters(), [0, 1, 2, 3]);
    bench.kill(&[1]);
    assert_eq!(bench.membership.blocked_since(), None);
    assert_eq!(bench.voters(), [2, 3]);
    bench.kill(&[2]);
    assert!(bench.membership.blocked_since().is_some());
    assert_eq!(bench.voters(), [2, 3]);
}

#[test]
fn the_votes_go_to_the_half_that_spins_up_and_not_to_the_half_that_hangs() {
    for (disks, copies) in [(2, 2), (4, 3)] {
        let mut bench = Bench::new(disks, copies);
        let all: Vec<_> = (0..disks).collect();
        let (waking, hanging) = all.split_at(disks / 2);
        // The hanging disks are reported last, so for a moment they seem to be the half that works.
        bench.dead.extend(&all);
        for number in &all {
            bench.feed(MirrorInput::SiteChanged(SiteId(*number), unhealthy(*number)));
        }
        for number in waking {
            bench.dead.remove(number);
            bench.feed(MirrorInput::SiteChanged(SiteId(*number), site(*number, SiteRole::Allowed)));
        }
        bench.pass(RETRY_AFTER);
        bench.kill(hanging);
        assert_eq!(bench.membership.blocked_since(), None);
        assert_eq!(bench.voters(), Vec::from_iter(0..waking.len() as u64));
    }
}

#[test]
fn a_drained_disk_keeps_its_vote_while_the_other_disk_hangs() {
    let mut bench = Bench::new(2, 2);
    bench.dead.insert(1);
    bench.feed(MirrorInput::DisksChanged([DiskId::new(1)].into()));
    bench.kill(&[1]);
    assert_eq!(bench.membership.blocked_since(), None);

    bench.dead.clear();
    bench.pass(RETRY_AFTER);
    assert_eq!(bench.voters(), [1]);
}

#[test]
fn a_change_of_the_voters_is_not_withdrawn_if_the_disks_hang_in_turn() {
    let mut bench = Bench::new(2, 2);
    bench.dead.extend([0, 1]);
    bench.feed(MirrorInput::SiteChanged(SiteId(1), unhealthy(1)));
    // Disk 0 answers the probe, and then hangs. It may have stored that it is the only voter, although it has not said so.
    bench.feed(MirrorInput::BallotStored(SiteId(0), bench.membership.ballot.number()));
    bench.dead.remove(&1);
    bench.feed(MirrorInput::SiteChanged(SiteId(0), unhealthy(0)));
    bench.feed(MirrorInput::SiteChanged(SiteId(1), site(1, SiteRole::Allowed)));
    bench.pass(RETRY_AFTER);
    assert_eq!(bench.membership.ballot.epoch.voters, Voters::new([DiskId::new(0)].into()));
    bench.kill(&[0]);
    assert!(bench.membership.blocked_since().is_some());
}

#[test]
fn the_pause_before_a_new_copy_doubles_with_each_failure_in_a_row() {
    let mut bench = Bench::new(3, 3);
    let mut fail_after = |quiet: Duration, expected_pause: Duration| {
        bench.now = bench.now + quiet;
        bench.kill(&[2]);
        bench.dead.clear();
        let failed_at = bench.now;
        while bench.member_sites() != [0, 1, 2] {
            assert!(bench.now < failed_at + expected_pause, "no copy was made after {expected_pause:?}");
            bench.now = bench.now + Duration::from_secs(1);
            bench.feed(MirrorInput::Tick);
        }
        assert_eq!(bench.now, failed_at + expected_pause);
    };
    fail_after(Duration::ZERO, RETRY_AFTER);
    fail_after(Duration::ZERO, RETRY_AFTER * 2);
    fail_after(Duration::ZERO, RETRY_AFTER * 4);
    fail_after(FAILURES_EXPIRE_AFTER, RETRY_AFTER);
}

#[test]
fn the_last_member_is_never_dropped() {
    let mut bench = Bench::new(3, 1);
    let effects = bench.membership.handle(bench.now, MirrorInput::CopyFailed(CopyId::default()));
    assert_eq!(effects, [MirrorEffect::Fail]);
}

#[test]
fn a_full_member_moves_if_a_disk_has_room_and_otherwise_objects_are_refused() {
    let mut bench = Bench::new(3, 2);
    bench.feed(MirrorInput::RoomMeasured(SiteId(0), Room::Short));
    assert!(bench.member_sites() == [1, 2] && bench.membership.accepts_objects(bench.now));
    bench.feed(MirrorInput::RoomMeasured(SiteId(1), Room::Short));
    assert!(bench.member_sites() == [1, 2] && !bench.membership.accepts_objects(bench.now));
}

#[test]
fn copies_leave_a_drained_disk_and_move_to_a_catalog_directory() {
    let mut bench = Bench::new(3, 3);
    bench.feed(MirrorInput::SiteChanged(SiteId(0), site(0, SiteRole::Unwanted)));
    assert_eq!(bench.member_sites(), [1, 2]);

    let mut bench = Bench::new(3, 2);
    bench.add(9, Site { disk: None, ..site(9, SiteRole::Preferred) });
    assert!(bench.member_sites().len() == 2 && bench.member_sites().contains(&9));
    assert_eq!(bench.membership.ballot.epoch.voters.disks.len(), 3);
}

#[test]
fn a_new_disk_gets_the_vote_of_the_one_that_it_replaces() {
    let mut bench = Bench::new(3, 3);
    bench.kill(&[0]);
    let disks: BTreeSet<_> = [1, 2, 3].map(DiskId::new).into();
    bench.feed(MirrorInput::SiteRemoved(SiteId(0)));
    bench.feed(MirrorInput::DisksChanged(disks.clone()));
    bench.add(3, site(3, SiteRole::Allowed));
    let epoch = &bench.membership.ballot.epoch;
    assert_eq!((&epoch.voters.disks, &epoch.former_voters), (&disks, &None));
    assert_eq!(bench.member_sites(), [1, 2, 3]);
}
