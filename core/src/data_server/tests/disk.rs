//! Full disks and broken disks.

use super::*;
use crate::cluster::wire::DiskFault;

fn put(declared_bytes: u64) -> DataOperation {
    put_of(name(), Some(declared_bytes))
}

/// Completes the measurement that followed the last heartbeat.
fn measured(bench: &mut Bench, outcome: Result<Space, DiskFailure>) -> Vec<DataEffect> {
    let measurement = bench.server.measuring.unwrap();
    bench.feed(DataInput::SpaceMeasured { measurement, outcome })
}

#[test]
fn an_upload_that_just_fits_is_taken() {
    let mut bench = Bench::up();
    assert!(matches!(bench.request(1, put(ROOM.free_bytes))[..], [DataEffect::Receive { .. }]));
    assert_eq!(refusal(&bench.request(2, put(ROOM.free_bytes + 1))), &Refusal::NoSpace);
}

#[test]
fn the_reserve_itself_is_room_and_one_byte_less_is_none() {
    for (free_bytes, accepts) in [((1 << 20) - 1, false), (1 << 20, true)] {
        let mut bench = Bench::up();
        bench.now = bench.now + Duration::from_secs(1);
        let space = Space { free_bytes, ..ROOM };
        let effects = measured(&mut bench, Ok(space));
        assert_eq!((bench.server.space(), bench.server.accepts_writes()), (space, accepts));
        assert_eq!(heartbeats(&effects).len(), usize::from(!accepts), "what has changed is told at once, only that");
    }
}

#[test]
fn a_measurement_that_nobody_waits_for_changes_nothing() {
    let mut bench = Bench::up();
    let measurement = OperationIds::new(Incarnation::new(77)).fresh();
    let nothing = Space { free_bytes: 0, ..ROOM };
    assert_eq!(bench.feed(DataInput::SpaceMeasured { measurement, outcome: Ok(nothing) }), []);
    assert_eq!(bench.server.space(), ROOM);
}

/// The state of the disk in each heartbeat among the effects.
fn told(effects: &[DataEffect]) -> Vec<Option<DiskFault>> {
    let heartbeats = effects.iter().filter_map(|effect| match effect {
        DataEffect::Bus(BusCommand::Heartbeat(message)) => Some(DiskFault::told_by(message)),
        _ => None,
    });
    heartbeats.collect()
}

#[test]
fn a_disk_that_does_not_answer_is_told_of_within_seconds_and_so_is_its_return() {
    let mut bench = Bench::up();
    let measurement = bench.server.measuring.unwrap();
    let effects = bench.request(1, DataOperation::Delete { name: name() });
    let [DataEffect::Remove { removal, .. }] = effects.as_slice() else { panic!("{effects:?}") };
    bench.now = bench.now + Duration::from_millis(2999);
    assert_eq!(told(&bench.feed(DataInput::DeadlineReached)), []);
    bench.now = bench.now + Duration::from_millis(1);
    assert_eq!(told(&bench.feed(DataInput::DeadlineReached)), [Some(DiskFault::Stuck)]);
    assert!(!bench.server.accepts_writes() && bench.server.unready_reason().is_some());
    // Another operation is still stuck.
    bench.now = bench.now + Duration::from_secs(1);
    assert_eq!(told(&bench.feed(DataInput::Removed { removal: *removal, outcome: Ok(true) })), []);
    let outcome = Ok(ROOM);
    assert_eq!(told(&bench.feed(DataInput::SpaceMeasured { measurement, outcome })), [None]);
    assert!(bench.server.accepts_writes());
}

#[test]
fn a_disk_that_has_failed_is_told_of_as_well() {
    let mut bench = Bench::up();
    bench.now = bench.now + Duration::from_secs(1);
    let effects = measured(&mut bench, Err(DiskFailure::Write { reason: "Input/output error".into() }));
    assert_eq!(told(&effects), [Some(DiskFault::Broken)]);
}

#[test]
fn a_disk_that_fails_stays_bad_also_when_it_says_that_it_is_full() {
    let mut bench = Bench::up();
    let receives = [bench.put(1, None), bench.put(2, None), bench.put(3, None)];
    let write = DiskFailure::Write { reason: "Input/output error".into() };
    for (receive, failure) in receives.into_iter().zip([write.clone(), DiskFailure::Full, write]) {
        bench.now = bench.now + Duration::from_millis(900);
        bench.feed(DataInput::Received { receive, outcome: Err(ReceiveFailure::Disk(failure)) });
        assert_eq!(bench.server.disk, Disk::Failing);
    }
    assert_eq!(bench.server.counters().heartbeats, 2, "only what has changed is told at once");
    assert_eq!(refusal(&bench.request(4, put(1))).code(), "disk_failed");
}

/// The folder may be what could not be synced, so the blob may vanish after a power failure.
#[test]
fn a_blob_that_could_not_be_made_durable_is_not_held() {
    let mut bench = Bench::up();
    let blob = BlobId::of_upload(OperationIds::new(Incarnation::new(7)).fresh());
    let receive = bench.put_named(1, &blob.name());
    let effects = bench.feed(DataInput::Received { receive, outcome: received(3) });
    let [DataEffect::Commit { commit, .. }] = effects.as_slice() else { panic!("{effects:?}") };
    let failure = DiskFailure::Write { reason: "Input/output error".into() };
    bench.feed(DataInput::Committed { commit: *commit, outcome: Err(failure) });
    assert!(bench.server.damaged.holds(blob));
}

#[test]
fn a_write_that_fails_while_full_makes_the_disk_bad() {
    let mut bench = Bench::up();
    let receives = [bench.put(1, None), bench.put(2, None)];
    let write = DiskFailure::Write { reason: "Input/output error".into() };
    for (receive, failure, disk) in [(receives[0], DiskFailure::Full, Disk::Full), (receives[1], write, Disk::Failing)]
    {
        bench.feed(DataInput::Received { receive, outcome: Err(ReceiveFailure::Disk(failure)) });
        assert_eq!(bench.server.disk, disk);
    }
}

#[test]
fn what_fails_while_sending_or_measuring_counts_too() {
    let mut bench = Bench::up();
    let effects = bench.request(1, DataOperation::Get { name: name(), selection: Selection::default() });
    let [DataEffect::Open { open, .. }] = effects.as_slice() else { panic!("{effects:?}") };
    let effects = bench
        .feed(DataInput::Opened { open: *open, outcome: Ok(Some(BlobInfo { size_bytes: 3, checksum: CHECKSUM })) });
    let [DataEffect::Send { send, .. }] = effects.as_slice() else { panic!("{effects:?}") };
    let corrupt = DiskFailure::Corrupt { reason: "another checksum".into() };
    assert_eq!(bench.feed(DataInput::Sent { send: *send, outcome: Err(SendFailure::Disk(corrupt)) }), []);
    assert_eq!(bench.server.counters().corrupt_blobs, 1);
    measured(&mut bench, Err(DiskFailure::Write { reason: "read-only".into() }));
    assert_eq!(bench.server.disk, Disk::Failing);
}

#[test]
fn a_removal_is_answered_with_what_the_disk_says() {
    let mut bench = Bench::up();
    let failure = DiskFailure::Write { reason: "Input/output error".into() };
    let outcomes = [Ok(true), Ok(false), Err(failure)];
    for (number, (outcome, code)) in (1..).zip(outcomes.into_iter().zip([None, Some("not_found"), Some("disk_failed")]))
    {
        let effects = bench.request(number, DataOperation::Delete { name: name() });
        let [DataEffect::Remove { removal, .. }] = effects.as_slice() else { panic!("{effects:?}") };
        bench.now = bench.now + Duration::from_secs(1);
        let effects = bench.feed(DataInput::Removed { removal: *removal, outcome });
        let answers: Vec<_> = effects
            .iter()
            .filter_map(|effect| match effect {
                DataEffect::Respond { response: DataResponse::Refused(refusal), .. } => Some(Some(refusal.code())),
                DataEffect::Respond { response: DataResponse::Removed, .. } => Some(None),
                _ => None,
            })
            .collect();
        assert_eq!(answers, [code]);
    }
    assert_eq!(bench.server.disk, Disk::Failing);
}

#[test]
fn what_keeps_it_from_taking_objects_is_told_in_true_words() {
    let mut bench = Bench::up();
    assert_eq!(bench.server.unready_reason(), None);
    measured(&mut bench, Ok(Space { free_bytes: 5, ..ROOM }));
    let told = bench.server.unready_reason().unwrap();
    assert!(told.contains("is full: 5 bytes are free, but 1048576 must stay free"), "{told}");
    bench.now = bench.server.next_deadline().unwrap();
    bench.feed(DataInput::DeadlineReached);
    // There is room, but that does not help.
    let reason = "the folder /srv/lode was unmounted";
    measured(&mut bench, Err(DiskFailure::Write { reason: reason.into() }));
    assert!(!bench.server.accepts_writes());
    let told = bench.server.unready_reason().unwrap();
    assert!(
        told.starts_with("the disk of this data server has failed: the folder /srv/lode was unmounted; "),
        "{told}"
    );
    let refused = refusal(&bench.request(1, put(1))).to_string();
    assert!(refused.contains(reason) && !refused.contains("an earlier write"), "{refused}");
    bench.server = bench.server.draining(true);
    assert_eq!(refusal(&bench.request(2, put(1))), &Refusal::Draining);
    assert_eq!(bench.server.unready_reason(), Some(Refusal::Draining.to_string()));
}
