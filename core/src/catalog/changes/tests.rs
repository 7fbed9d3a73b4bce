use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use proptest::prelude::*;

use super::*;
use crate::base::time::WallTime;
use crate::catalog::interface::{Answer, BucketRequest, ChangeLogRequest, RecoveryRequest, Request};
use crate::catalog::model::Catalog;
use crate::object::{BlobId, Bucket, Version};

const BATCH: &str = include_str!("../../../../fuzz/corpus/blob_texts/changes");

fn listed(catalog: &mut Catalog, only_marked: bool) -> Vec<Change> {
    let list = Request::ChangeLog(ChangeLogRequest::List { only_marked, after: None, limit: 10 });
    let Answer::ChangeLog(page) = catalog.execute(WallTime::EPOCH, &list) else { panic!("it lists changes") };
    page.changes
}

#[test]
fn a_batch_of_the_first_format_is_read_and_written_to_the_byte() {
    let batch: Batch = BATCH.parse().unwrap();
    assert_eq!(batch.entries.len(), 7);
    assert_eq!(batch.to_string(), BATCH);
    assert!(BATCH.trim_end().parse::<Batch>().is_err(), "it was cut short");
    assert!(BATCH.replace("lode-changes 1", "lode-changes 12").parse::<Batch>().is_err());
}

#[test]
fn later_kinds_of_entries_are_read_and_written_to_the_byte() {
    let fields = include_str!("../../../../fuzz/corpus/blob_texts/changes-of-fields");
    for text in [fields, include_str!("../../../../fuzz/corpus/blob_texts/changes-of-void-blobs")] {
        assert_eq!(text.parse::<Batch>().unwrap().to_string(), text);
    }
}

#[test]
fn a_subject_that_changes_while_its_entry_is_stored_stays_marked() {
    let (mut catalog, now) = (Catalog::new(), WallTime::from_millis(5000));
    let bucket: Bucket = "photos".parse().unwrap();
    catalog.execute(now, &Request::Bucket(BucketRequest::Create { bucket: bucket.clone() }));
    let first = listed(&mut catalog, true);
    catalog.execute(
        WallTime::from_millis(1000),
        &Request::Recovery(RecoveryRequest::RestoreBucket { bucket: bucket.clone(), created: None }),
    );
    catalog.execute(now, &Request::ChangeLog(ChangeLogRequest::Logged(first)));
    let second = listed(&mut catalog, true);
    assert_eq!(second, [Change { subject: Subject::Bucket(bucket), revision: 5001 }], "the clock was set back");
    catalog.execute(now, &Request::ChangeLog(ChangeLogRequest::Logged(second.clone())));
    assert_eq!((listed(&mut catalog, true), listed(&mut catalog, false)), (Vec::new(), second));
}

#[test]
fn a_checkpoint_does_not_forget_a_request_that_came_after_it_had_begun() {
    let mut catalog = Catalog::new();
    let request = Change { subject: Subject::All, revision: MIGRATED };
    let ask_for_checkpoint = Request::ChangeLog(ChangeLogRequest::Adopt(alloc::vec![request]));
    catalog.execute(WallTime::EPOCH, &ask_for_checkpoint);
    let at_beginning = listed(&mut catalog, false);
    catalog.execute(WallTime::EPOCH, &ask_for_checkpoint);
    catalog.execute(WallTime::EPOCH, &Request::ChangeLog(ChangeLogRequest::Forget(at_beginning)));
    assert_eq!(listed(&mut catalog, false).len(), 1);
}

proptest! {
    #[test]
    fn any_key_stays_text_in_a_batch(key in "[ a|\"\\\\\n\r\u{1e}é/]{1,12}", number in 1..u64::from(u32::MAX)) {
        let key: String = key;
        let Ok(key) = key.parse() else { return Ok(()) };
        let (path, version) = (ObjectPath { bucket: Bucket::objects(), key }, Version::new(number).unwrap());
        let subject = Subject::Removal { path, version, blob: BlobId::from_bytes([7; 16]), written: Some(WallTime::from_millis(number)) };
        let entry = Entry::new(Change { subject, revision: number }, Fact::GoneAfter(Version::new(number - 1)));
        let batch = Batch { series: None, entries: alloc::vec![entry] };
        prop_assert_eq!(batch.to_string().parse::<Batch>(), Ok(batch));
    }
}

#[test]
fn a_period_is_forgotten_when_it_is_old_or_ends_far_in_the_future() {
    let until = WallTime::EPOCH + KEPT_FOR;
    let is_forgotten = |subject: &str| {
        let entry = Entry::new(Change { subject: subject.parse().unwrap(), revision: until.as_millis() }, Fact::Gone);
        [WallTime::EPOCH, until, until + KEPT_FOR].map(|now| entry.has_expired(now, &[].into()))
    };
    assert_eq!(is_forgotten("limit photos 1 2 0 changed"), [true, false, true]);
    assert_eq!(is_forgotten("limit photos 1 0 unlimited changed"), [false; 3], "it cancels periods that end later");
}

#[test]
fn only_a_versioned_bucket_keeps_the_entry_of_a_version_that_is_gone() {
    let path = ObjectPath { bucket: "photos".parse().unwrap(), key: "cat".parse().unwrap() };
    let versioned = [path.bucket.clone()].into();
    let change = Change { subject: Subject::Version { path, version: Version::FIRST }, revision: 5000 };
    let marked = WallTime::from_millis(change.revision);
    let entry = Entry::new(change, Fact::Gone);
    assert!(entry.has_expired(marked, &[].into()));
    assert!(!entry.has_expired(marked, &versioned));
    assert!(entry.has_expired(marked + KEPT_FOR, &versioned));
}
