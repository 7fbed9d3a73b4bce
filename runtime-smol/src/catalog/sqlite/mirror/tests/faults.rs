//! One fault at a time. Reads go to the first copy as long as that works, so these tests damage disk 0.

use std::sync::Arc;
use std::time::Duration;

use lode_core::catalog::mirror::{CopyId, Doubt, FRAME_BYTES, JOURNAL_HEADER_BYTES, StartDecision};
use rusqlite::{Connection, ErrorCode};

use super::super::{Mirror, Purpose};
use super::model::{Activity, Condition, DATABASE, Ending, JOURNAL, Machine, Trap};
use super::workload::{Contents, checkpoint, connect};
use super::{member_disks, shown_path, start, survey, wait_until};

const IN_FIRST_PAGE: usize = 2000;
const IN_SECOND_PAGE: usize = 4096 + 2000;
const IN_FIRST_FRAME: usize = JOURNAL_HEADER_BYTES + 2000;

/// The journal's version and salts, and the page number, salts, checksum and page of its first frame.
const PLACES_IN_JOURNAL: [usize; 6] =
    [5, 18, JOURNAL_HEADER_BYTES + 3, JOURNAL_HEADER_BYTES + 10, JOURNAL_HEADER_BYTES + 20, IN_FIRST_FRAME];

/// A running mirror with all its copies, and one transaction in its journal.
struct Bench {
    machine: Arc<Machine>,
    writer: Connection,
    mirror: Mirror,
    contents: Contents,
}

impl Bench {
    fn new(disks: usize, copies: usize) -> Self {
        let machine = Machine::new(disks, 0);
        let mirror = start(&machine.boot(&[]), copies);
        machine.finish_start();
        let mut bench = Self { machine, writer: connect(mirror.file()), mirror, contents: Contents::default() };
        bench.commit();
        bench
    }

    fn commit(&mut self) {
        self.contents.commit_next(&self.writer);
    }

    fn assert_contents(&self) {
        assert_eq!(Contents::read_and_check(self.mirror.file()), self.contents);
    }

    fn cut_power(&self) {
        self.machine.end_run(Ending::PowerCut);
        self.mirror.stop();
    }

    fn await_content(&self, disk: usize, suffix: &str, expected: &[u8]) {
        wait_until(&format!("{suffix} on disk {disk} is right"), || self.machine.durable(disk, suffix) == expected);
    }

    /// What a start without these disks shows, or `None` if it does not open the catalog for writing.
    fn contents_without(&self, absent: &[usize]) -> Option<Contents> {
        let survey = survey(&self.machine.boot(absent));
        let mut contents = None;
        if let StartDecision::Open(opening) = survey.decide() {
            // A command fills no copies, so the next start finds the same ones.
            let mirror = survey.open(opening, Purpose::Command, shown_path()).unwrap();
            contents = Some(Contents::read_and_check(mirror.file()));
        }
        self.machine.end_run(Ending::PowerCut);
        contents
    }
}

#[test]
fn a_flipped_bit_in_a_database_file_is_read_from_another_member_and_repaired() {
    let bench = Bench::new(2, 2);
    assert!(checkpoint(&bench.writer, "TRUNCATE").unwrap());
    let intact = bench.machine.durable(0, DATABASE);
    bench.machine.flip_bit(0, DATABASE, IN_FIRST_PAGE);
    bench.assert_contents();
    bench.await_content(0, DATABASE, &intact);
    wait_until("the repair is reported", || bench.mirror.status().repaired_pages > 0);
    assert_eq!(bench.mirror.status().dropped_copies, 0);
}

#[test]
fn a_repair_whose_write_fails_is_not_reported() {
    let bench = Bench::new(2, 2);
    assert!(checkpoint(&bench.writer, "TRUNCATE").unwrap());
    bench.machine.flip_bit(0, DATABASE, IN_FIRST_PAGE);
    bench.machine.set_trap(Trap { activity: Activity::Checkpoint, changes_before: 0, ending: Ending::Kill });
    let _may_meet_the_trap = bench.mirror.file().scrub();
    wait_until("the write of the repair has failed", || !bench.machine.is_running());
    assert_eq!(bench.mirror.status().repaired_pages, 0);
}

#[test]
fn a_flipped_bit_in_a_journal_is_read_from_another_member_and_repaired() {
    let bench = Bench::new(2, 2);
    let intact = bench.machine.durable(0, JOURNAL);
    bench.machine.flip_bit(0, JOURNAL, IN_FIRST_FRAME);
    bench.assert_contents();
    bench.await_content(0, JOURNAL, &intact);
}

#[test]
fn a_checkpoint_does_not_copy_a_flipped_bit() {
    let bench = Bench::new(2, 2);
    let journal_bytes = bench.machine.durable(0, JOURNAL).len();
    for offset in (IN_FIRST_FRAME..journal_bytes).step_by(FRAME_BYTES) {
        bench.machine.flip_bit(0, JOURNAL, offset);
    }
    assert!(checkpoint(&bench.writer, "TRUNCATE").unwrap());
    assert!(bench.mirror.file().scrub().unwrap());
    bench.assert_contents();
}

/// Disk 0 has lost all writes to the frames of the journal's second generation, so it still has those of the first.
fn with_lost_journal_writes() -> Bench {
    let mut bench = Bench::new(2, 2);
    (0..4).for_each(|_| bench.commit());
    assert!(checkpoint(&bench.writer, "RESTART").unwrap());
    let old = bench.machine.durable(0, JOURNAL);
    bench.commit();
    bench.machine.edit(0, JOURNAL, |bytes| bytes[JOURNAL_HEADER_BYTES..].copy_from_slice(&old[JOURNAL_HEADER_BYTES..]));
    bench
}

#[test]
fn a_checkpoint_does_not_copy_frames_of_an_earlier_generation() {
    let bench = with_lost_journal_writes();
    assert!(checkpoint(&bench.writer, "TRUNCATE").unwrap());
    bench.assert_contents();
}

#[test]
fn a_scrub_repairs_frames_of_an_earlier_generation() {
    let bench = with_lost_journal_writes();
    assert!(bench.mirror.file().scrub().unwrap());
    bench.await_content(0, JOURNAL, &bench.machine.durable(1, JOURNAL));
}

#[test]
fn a_scrub_repairs_a_member_that_is_never_read() {
    let bench = Bench::new(2, 2);
    let intact = bench.machine.durable(1, DATABASE);
    bench.machine.flip_bit(1, DATABASE, IN_SECOND_PAGE);
    assert!(bench.mirror.file().scrub().unwrap());
    bench.await_content(1, DATABASE, &intact);

    for disk in [0, 1] {
        bench.machine.flip_bit(disk, DATABASE, IN_SECOND_PAGE);
    }
    assert!(!bench.mirror.file().scrub().unwrap());
}

#[test]
fn a_refill_takes_each_page_from_a_member_that_has_it_intact() {
    let mut bench = Bench::new(4, 3);
    let members = member_disks(&bench.mirror);
    let spare = (0..4).find(|disk| !members.contains(disk)).unwrap();
    let intact = bench.machine.durable(0, DATABASE);
    bench.machine.flip_bit(members[0], DATABASE, IN_SECOND_PAGE);
    bench.machine.flip_bit(members[1], DATABASE, IN_FIRST_PAGE);
    bench.machine.flip_bit(members[0], JOURNAL, IN_FIRST_FRAME);
    bench.machine.set_condition(members[2], Condition::Dead);
    bench.commit();
    wait_until("the spare disk has a copy", || member_disks(&bench.mirror).contains(&spare));

    let journal = bench.machine.durable(members[1], JOURNAL);
    for disk in [spare, members[0], members[1]] {
        bench.await_content(disk, DATABASE, &intact);
        bench.await_content(disk, JOURNAL, &journal);
    }
    bench.cut_power();
    assert_eq!(bench.contents_without(&[members[1]]), Some(bench.contents.clone()));
}

#[test]
fn the_longest_journal_does_not_win_if_it_is_corrupt() {
    for offset in PLACES_IN_JOURNAL {
        let mut bench = Bench::new(2, 2);
        bench.commit();
        let acknowledged = bench.contents.clone();
        let journal = bench.machine.durable(1, JOURNAL);
        // The last transaction has reached only disk 0.
        bench.commit();
        bench.cut_power();
        bench.machine.edit(1, JOURNAL, |bytes| bytes.truncate(journal.len()));
        bench.machine.flip_bit(0, JOURNAL, offset);

        assert_eq!(bench.contents_without(&[]), Some(acknowledged), "offset {offset}");
        assert!(bench.machine.durable(0, JOURNAL) == journal, "offset {offset} was not repaired");
    }
}

#[test]
fn the_only_journal_is_not_trusted_if_it_is_corrupt() {
    let mut bench = Bench::new(3, 2);
    // Damage in the last transaction cannot be told from a torn write.
    bench.commit();
    let other = member_disks(&bench.mirror)[1];
    bench.cut_power();
    for offset in PLACES_IN_JOURNAL {
        bench.machine.flip_bit(0, JOURNAL, offset);
        let decision = survey(&bench.machine.boot(&[other])).decide();
        assert!(matches!(decision, StartDecision::Outdated(_, Doubt::DamagedJournal)), "offset {offset}: {decision:?}");
        bench.machine.end_run(Ending::Kill);
        bench.machine.flip_bit(0, JOURNAL, offset);
    }
    assert_eq!(bench.contents_without(&[other]), Some(bench.contents.clone()));
}

#[test]
fn a_copy_that_lacks_the_end_of_its_database_file_is_no_backup() {
    let mut bench = Bench::new(1, 1);
    (0..5).for_each(|_| bench.commit());
    assert!(checkpoint(&bench.writer, "TRUNCATE").unwrap());
    bench.cut_power();
    let length = bench.machine.durable(0, DATABASE).len();
    bench.machine.edit(0, DATABASE, |bytes| bytes.truncate(length - 4096));

    let survey = survey(&bench.machine.boot(&[]));
    let mirror = survey.open_read_only(CopyId::default(), Purpose::Command, shown_path()).unwrap();
    assert!(mirror.file().scrub().unwrap(), "all checksums are valid");
    assert!(mirror.damage_of_outdated_copy().is_some());
}

#[test]
fn a_copy_whose_database_file_was_emptied_is_not_used() {
    let bench = Bench::new(3, 2);
    let other = member_disks(&bench.mirror)[1];
    bench.cut_power();
    bench.machine.edit(0, DATABASE, Vec::clear);
    assert_eq!(survey(&bench.machine.boot(&[other])).decide(), StartDecision::Lost);
    bench.machine.end_run(Ending::Kill);
    assert_eq!(bench.contents_without(&[]), Some(bench.contents));
}

#[test]
fn a_member_that_has_missed_an_acknowledged_commit_does_not_win() {
    let mut bench = Bench::new(3, 2);
    let stale = member_disks(&bench.mirror)[1];
    // A commit that did not wait for the ballots would return long before they are stored.
    bench.machine.slow_down_ballots(Duration::from_millis(100));
    // The third disk must store the ballot, but must not get a copy.
    bench.machine.set_condition(3 - stale, Condition::Full);
    bench.machine.set_condition(stale, Condition::Dead);
    bench.commit();
    bench.cut_power();
    assert_eq!(bench.contents_without(&[0]), None);
    assert_eq!(bench.contents_without(&[]), Some(bench.contents.clone()));
}

#[test]
fn what_a_start_has_shown_after_a_kill_survives_a_power_cut() {
    // Several seeds, because a cut may happen to keep everything.
    for seed in 0..4 {
        let machine = Machine::new(1, seed);
        let mirror = start(&machine.boot(&[]), 1);
        machine.finish_start();
        let writer = connect(mirror.file());
        let mut contents = Contents::default();
        contents.commit_next(&writer);

        // The twin shows how many frames the next transaction has. The kill comes after their headers and pages, before the sync.
        let mut twin = Bench::new(1, 1);
        let bytes_before = twin.machine.durable(0, JOURNAL).len();
        twin.commit();
        let frames = (twin.machine.durable(0, JOURNAL).len() - bytes_before) / FRAME_BYTES;
        let changes_before = u32::try_from(2 * frames).unwrap();
        machine.set_trap(Trap { activity: Activity::Commit, changes_before, ending: Ending::Kill });
        assert!(contents.next_transaction(2).commit(&writer).is_err());
        mirror.stop();

        for _ in 0..2 {
            let mirror = start(&machine.boot(&[]), 1);
            assert_eq!(Contents::read_and_check(mirror.file()), twin.contents);
            machine.end_run(Ending::PowerCut);
        }
    }
}

#[test]
fn a_frozen_member_is_dropped_and_reads_go_on() {
    let mut bench = Bench::new(3, 3);
    bench.machine.set_condition(0, Condition::Frozen);
    bench.assert_contents();
    bench.commit();
    assert_eq!(member_disks(&bench.mirror), [1, 2]);
    assert_eq!(bench.mirror.status().dropped_copies, 1);

    // Its late writes must not make it look current.
    bench.machine.set_condition(0, Condition::Working);
    bench.commit();
    bench.assert_contents();
    bench.cut_power();
    assert_eq!(bench.contents_without(&[1]), Some(bench.contents.clone()));
}

#[test]
fn if_all_disks_are_full_a_commit_is_refused_and_no_member_is_lost() {
    let mut bench = Bench::new(3, 3);
    (0..3).for_each(|disk| bench.machine.set_condition(disk, Condition::Full));
    let error = bench.contents.next_transaction(2).commit(&bench.writer).unwrap_err();
    assert_eq!(error.sqlite_error_code(), Some(ErrorCode::DiskFull));
    assert_eq!(member_disks(&bench.mirror), [0, 1, 2]);
    bench.assert_contents();

    (0..3).for_each(|disk| bench.machine.set_condition(disk, Condition::Working));
    bench.commit();
    assert_eq!(bench.mirror.status().dropped_copies, 0);
    bench.cut_power();
    assert_eq!(bench.contents_without(&[0]), Some(bench.contents.clone()));
}
