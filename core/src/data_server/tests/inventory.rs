//! Requests about many blobs, and the list of damaged ones.

use super::*;
use crate::base::time::WallTime;
use crate::cluster::inventory::{
    CommittedBlob, FullEntry, FullPage, InventoryEntry, InventoryPage, InventoryQuery, MAX_BLOBS_AT_A_TIME,
};
use crate::data_server::messages::{Checked, DescribedPage};
use crate::object::Version;

const EVERYTHING: InventoryQuery = InventoryQuery { after: None, limit: 10 };

fn blob(number: u8) -> BlobId {
    BlobId::from_bytes([number; 16])
}

fn committed(number: u8) -> CommittedBlob {
    CommittedBlob { blob: blob(number), version: Version::FIRST, written: WallTime::EPOCH }
}

fn held(bench: &mut Bench, number: u64, blobs: &[u8]) -> (OperationId, Vec<CommittedBlob>) {
    let blobs = blobs.iter().map(|number| committed(*number)).collect();
    match bench.request(number, DataOperation::Held { blobs }).as_slice() {
        [DataEffect::Check { check, blobs, .. }] => (*check, blobs.clone()),
        other => panic!("{other:?}"),
    }
}

fn read(bench: &mut Bench, number: u64, name: &ObjectName, failure: DiskFailure) {
    let operation = DataOperation::Get { name: name.clone(), selection: Selection::default() };
    let effects = bench.request(number, operation);
    let [DataEffect::Open { open, .. }] = effects.as_slice() else { panic!("{effects:?}") };
    let info = BlobInfo { size_bytes: 3, checksum: CHECKSUM };
    let effects = bench.feed(DataInput::Opened { open: *open, outcome: Ok(Some(info)) });
    let [DataEffect::Send { send, .. }] = effects.as_slice() else { panic!("{effects:?}") };
    bench.feed(DataInput::Sent { send: *send, outcome: Err(SendFailure::Disk(failure)) });
}

fn corrupt() -> DiskFailure {
    DiskFailure::Corrupt { reason: "a block".to_string() }
}

fn answers_locate(
    bench: &mut Bench,
    name: &ObjectName,
    outcome: Result<Option<BlobInfo>, DiskFailure>,
) -> Option<Held> {
    let id = OperationIds::new(Incarnation::new(9)).fresh();
    let query = LocateQuery { id, name: name.clone() };
    let message = BusMessage { reply_to: ReplyTo::new("q".into()), ..query.to_message() };
    let effects = bench.feed(DataInput::Bus(BusEvent::Query(message.into())));
    let [DataEffect::LookUp { lookup, .. }] = effects.as_slice() else { panic!("{effects:?}") };
    match bench.feed(DataInput::LookedUp { lookup: *lookup, outcome }).as_slice() {
        [] => None,
        [DataEffect::Bus(BusCommand::Answer { message, .. })] => Some(LocateAnswer::parse(message).unwrap().held),
        other => panic!("{other:?}"),
    }
}

#[test]
fn which_of_many_are_held_is_what_the_disk_says() {
    let mut bench = Bench::up();
    let (check, blobs) = held(&mut bench, 1, &[1, 2, 3]);
    assert_eq!(blobs, [committed(1), committed(2), committed(3)]);
    let checked = Checked { held: vec![blob(1)], damaged: vec![blob(3)] };
    let effects = bench.feed(DataInput::Checked { check, outcome: Ok(checked) });
    let response = DataResponse::Held(vec![blob(1)]);
    assert_eq!(effects, [DataEffect::Respond { request: RequestId(1), response }]);
    assert_eq!(bench.server.counters().corrupt_blobs, 1);
    let (_, blobs) = held(&mut bench, 2, &[1, 2, 3]);
    assert_eq!(blobs, [committed(1), committed(2)], "what is damaged is not looked at again");
    let (check, _) = held(&mut bench, 3, &[1]);
    let outcome = Err(DiskFailure::Read { reason: "too many files".to_string() });
    assert_eq!(refusal(&bench.feed(DataInput::Checked { check, outcome })).code(), "disk_failed");
}

#[test]
fn an_inventory_has_what_is_damaged_too_so_that_it_can_be_removed() {
    let mut bench = Bench::up();
    read(&mut bench, 1, &blob(2).name(), corrupt());
    let effects = bench.request(2, DataOperation::Inventory(EVERYTHING));
    let [DataEffect::List { list, query: EVERYTHING, .. }] = effects.as_slice() else { panic!("{effects:?}") };
    let entry = |number| InventoryEntry { blob: blob(number), age: Duration::ZERO };
    let page = InventoryPage { blobs: vec![entry(1), entry(2)], next: Some(blob(2)) };
    let effects = bench.feed(DataInput::Listed { list: *list, outcome: Ok(page.clone()) });
    let response = DataResponse::Inventory(page);
    assert_eq!(effects, [DataEffect::Respond { request: RequestId(2), response }]);
}

#[test]
fn a_blob_that_was_found_damaged_is_not_held_until_it_is_stored_anew_or_removed() {
    for is_removed in [false, true] {
        let mut bench = Bench::up();
        let name = blob(1).name();
        let info = Ok(Some(BlobInfo { size_bytes: 3, checksum: CHECKSUM }));
        read(&mut bench, 1, &name, corrupt());
        assert_eq!(bench.saved_damage, [blob(1)].into());
        assert_eq!(answers_locate(&mut bench, &name, info.clone()), Some(Held::No));
        let head = Selection { head_only: true, ..Selection::default() };
        let operation = DataOperation::Get { name: name.clone(), selection: head };
        assert_eq!(refusal(&bench.request(2, operation)).code(), "corrupt");
        if is_removed {
            let effects = bench.request(3, DataOperation::Delete { name: name.clone() });
            let [DataEffect::Remove { removal, .. }] = effects.as_slice() else { panic!("{effects:?}") };
            bench.feed(DataInput::Removed { removal: *removal, outcome: Ok(true) });
        } else {
            let receive = bench.put_named(3, &name);
            let effects = bench.feed(DataInput::Received { receive, outcome: received(3) });
            let [DataEffect::Commit { commit, .. }] = effects.as_slice() else { panic!("{effects:?}") };
            assert_eq!(answers_locate(&mut bench, &name, info.clone()), Some(Held::No), "not before it is durable");
            bench.feed(DataInput::Committed { commit: *commit, outcome: Ok(()) });
        }
        assert!(bench.server.damaged.is_empty() && bench.saved_damage.is_empty());
        assert!(matches!(answers_locate(&mut bench, &name, info), Some(Held::Yes { .. })));
    }
}

#[test]
fn the_damage_of_an_earlier_run_counts_until_the_whole_blob_was_read_or_is_gone() {
    let part = |more| Ok(Some(ScrubPart { bytes: 7, more }));
    let unreadable = Err(DiskFailure::Read { reason: "EIO".to_string() });
    for (last_part, is_damaged) in [(Err(corrupt()), true), (unreadable, true), (part(false), false), (Ok(None), false)]
    {
        let mut bench = Bench::new();
        bench.saved_damage.insert(blob(1));
        bench.server = bench.server.remembering_damage(vec![ScrubPlace { folder: 256, file: blob(1).to_string() }]);
        let effects = bench.feed(DataInput::DeadlineReached);
        let [DataEffect::ReadPart { read, from: 0, .. }] = effects.as_slice() else { panic!("{effects:?}") };
        let effects = bench.feed(DataInput::PartRead { read: *read, outcome: part(true) });
        let [DataEffect::ReadPart { read, from: 7, .. }] = effects.as_slice() else { panic!("{effects:?}") };
        assert_eq!(held(&mut bench, 1, &[1]).1, []);
        assert_eq!(bench.feed(DataInput::PartRead { read: *read, outcome: last_part }), []);
        assert_eq!(held(&mut bench, 2, &[1]).1.is_empty(), is_damaged);
        assert_eq!(bench.saved_damage.contains(&blob(1)), is_damaged);
        assert_eq!(bench.server.rotten_blobs(), u64::from(is_damaged));
    }
}

#[test]
fn only_damage_is_remembered_and_only_of_blobs() {
    let mut bench = Bench::up();
    read(&mut bench, 1, &blob(1).name(), DiskFailure::Read { reason: "EIO".to_string() });
    read(&mut bench, 2, &name(), corrupt());
    assert!(bench.server.damaged.is_empty());
    assert_eq!(answers_locate(&mut bench, &name(), Err(corrupt())), None, "nothing is said of the only copy");
    assert_eq!(answers_locate(&mut bench, &blob(1).name(), Err(corrupt())), Some(Held::No));
    assert_eq!(bench.server.damaged.len(), 1);
}

#[test]
fn damaged_blobs_are_noted_up_to_a_bound() {
    let mut damaged = Damaged::new(2);
    [1, 1, 2, 3].into_iter().for_each(|number| damaged.found(blob(number)));
    assert_eq!((damaged.len(), damaged.holds(blob(2)), damaged.holds(blob(3))), (2, true, false));
    damaged.gone(blob(1));
    damaged.found(blob(3));
    assert!(damaged.holds(blob(3)) && !damaged.holds(blob(1)));
}

#[test]
fn a_full_inventory_has_a_damaged_blob_only_if_its_label_was_read() {
    let mut bench = Bench::up();
    read(&mut bench, 1, &blob(2).name(), corrupt());
    read(&mut bench, 2, &blob(4).name(), corrupt());
    let effects = bench.request(3, DataOperation::FullInventory(EVERYTHING));
    let [DataEffect::Describe { describe, query: EVERYTHING, .. }] = effects.as_slice() else { panic!("{effects:?}") };
    let entry = |number| FullEntry {
        blob: blob(number),
        size_bytes: 3,
        checksum: CHECKSUM,
        stored: WallTime::EPOCH,
        label: None,
        description: "tombstone objects a".parse().unwrap(),
    };
    let labelled = FullEntry { label: Some(committed(4).label()), ..entry(4) };
    let page = FullPage { blobs: vec![entry(1), entry(2), labelled.clone()], next: None };
    let outcome = Ok(DescribedPage { page, damaged: vec![blob(3)] });
    let effects = bench.feed(DataInput::Described { describe: *describe, outcome });
    let response = DataResponse::FullInventory(FullPage { blobs: vec![entry(1), labelled], next: None });
    assert_eq!(effects, [DataEffect::Respond { request: RequestId(3), response }]);
    assert!(bench.server.damaged.holds(blob(3)));
}

#[test]
fn labels_that_could_not_be_stored_are_tried_again_with_each_heartbeat() {
    let labels = |effects: &[DataEffect]| {
        effects.iter().find_map(|effect| match effect {
            DataEffect::Label { blobs } => Some(blobs.clone()),
            _ => None,
        })
    };
    let mut bench = Bench::up();
    let next = |bench: &mut Bench| {
        bench.now = bench.server.next_deadline().unwrap();
        labels(&bench.feed(DataInput::DeadlineReached))
    };
    assert_eq!(next(&mut bench), None);
    bench.feed(DataInput::LabelsFailed { blobs: vec![committed(1)] });
    bench.feed(DataInput::LabelsFailed { blobs: vec![committed(2)] });
    assert_eq!(next(&mut bench), Some(vec![committed(1), committed(2)]));
    assert_eq!(next(&mut bench), None, "silence means that they are stored");
    let too_many = vec![committed(3); MAX_BLOBS_AT_A_TIME];
    (0..2).for_each(|_| assert!(bench.feed(DataInput::LabelsFailed { blobs: too_many.clone() }).is_empty()));
    assert_eq!(next(&mut bench), Some(too_many));
}
