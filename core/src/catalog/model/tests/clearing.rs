//! What is removed later: parts of dead uploads, and old versions that a bucket no longer keeps.

use super::*;
use crate::catalog::extents::Extents;
use crate::catalog::interface::{
    Answer, BucketRequest, GarbageAnswer, GarbageRequest, ListAnswer, ListRequest, RecoveryRequest, Request,
    VersionAnswer, VersionRequest,
};
use crate::catalog::uploads::id::UploadId;
use crate::catalog::uploads::single::{UNFINISHED_FOR, single_upload};
use crate::catalog::uploads::{parts_prefix, upload_path};
use alloc::string::String;

fn upload(number: u8) -> UploadId {
    UploadId::new(&alloc::format!("{number:048x}")).unwrap()
}

/// The object with this key and these properties, in the bucket of the uploads or in `objects`.
fn store(catalog: &mut Catalog, path: ObjectPath, number: usize, properties: &str) -> Answer {
    let metadata = crate::object::Metadata::default().with_properties(properties.parse().unwrap());
    let state = State::Object(Stored::of_blob(5, checksum(1), None, metadata));
    let Request::Version(VersionRequest::Commit(commit)) = commit("a", number, state, &[]) else { panic!("a commit") };
    catalog.execute(NOW, &Request::Version(VersionRequest::Commit(Commit { path, ..commit })))
}

fn part(of: u8) -> ObjectPath {
    let key = alloc::format!("{}00001", parts_prefix(&upload(of))).parse().unwrap();
    ObjectPath { bucket: Bucket::uploads(), key }
}

fn begin(catalog: &mut Catalog, of: u8, number: usize) {
    catalog.execute(NOW, &Request::Bucket(BucketRequest::Create { bucket: Bucket::uploads() }));
    assert_eq!(store(catalog, upload_path(&upload(of)).unwrap(), number, ""), written(1, &[]));
}

/// The properties of an object with parts of this upload, completed from it or copied.
fn extents_of(of: u8, is_copy: bool) -> String {
    let extents = Extents::new(100, 5, vec![upload(of)]).unwrap();
    let properties = crate::object::Properties::default().with_pieces(&extents).unwrap();
    if is_copy { properties.to_string() } else { alloc::format!("{properties} s3-upload={}", upload(of).as_str()) }
}

fn end(catalog: &mut Catalog, path: ObjectPath, version: u64) {
    let version = Version::new(version).unwrap();
    let removed = catalog.execute(NOW, &Request::Version(VersionRequest::Remove { path, version }));
    assert!(matches!(removed, Answer::Version(VersionAnswer::Removed(Some(_)))));
}

fn clear(catalog: &mut Catalog, limit: usize) -> Answer {
    catalog.execute(NOW, &Request::Garbage(GarbageRequest::Clear { limit }))
}

fn is_kept(catalog: &mut Catalog, path: &ObjectPath) -> bool {
    let read = Request::Version(VersionRequest::Read { path: path.clone(), version: None });
    matches!(catalog.execute(NOW, &read), Answer::Version(VersionAnswer::Found(Some(_))))
}

#[test]
fn parts_live_as_long_as_an_object_needs_them() {
    let mut catalog = Catalog::new();
    begin(&mut catalog, 1, 0);
    assert_eq!(store(&mut catalog, part(1), 1, ""), written(1, &[]));
    assert_eq!(store(&mut catalog, path("copy"), 2, &extents_of(1, true)), Answer::NoSuchUpload);
    assert_eq!(store(&mut catalog, path("a"), 3, &extents_of(1, false)), written(1, &[]));
    assert_eq!(store(&mut catalog, part(1), 4, ""), Answer::NoSuchUpload, "nobody replaces a part now");
    assert_eq!(store(&mut catalog, path("b"), 5, &extents_of(1, false)), Answer::NoSuchUpload);
    assert_eq!(store(&mut catalog, path("copy"), 6, &extents_of(1, true)), written(1, &[]));
    end(&mut catalog, upload_path(&upload(1)).unwrap(), 1);
    end(&mut catalog, path("a"), 1);
    assert_eq!(clear(&mut catalog, 9), Answer::Garbage(GarbageAnswer::Cleared(false)));
    assert!(is_kept(&mut catalog, &part(1)), "the copy needs it");
    end(&mut catalog, path("copy"), 1);
    assert!(is_kept(&mut catalog, &part(1)));
    assert_eq!(clear(&mut catalog, 9), Answer::Garbage(GarbageAnswer::Cleared(false)));
    assert!(!is_kept(&mut catalog, &part(1)));
    assert_eq!(store(&mut catalog, path("copy"), 7, &extents_of(1, true)), Answer::NoSuchUpload);
    assert_eq!(store(&mut catalog, part(1), 8, ""), Answer::NoSuchUpload);
}

/// Somebody may be reading the object while it is deleted.
#[test]
fn parts_can_stay_for_a_while() {
    let hour = core::time::Duration::from_secs(3600);
    let clear_at = |catalog: &mut Catalog, now| {
        let answer =
            catalog.execute(now, &Request::Garbage(GarbageRequest::ClearLater { limit: 9, parts_after: hour }));
        assert_eq!(answer, Answer::Garbage(GarbageAnswer::Cleared(false)));
    };
    let mut catalog = Catalog::new();
    begin(&mut catalog, 1, 0);
    assert_eq!(store(&mut catalog, part(1), 1, ""), written(1, &[]));
    assert_eq!(store(&mut catalog, path("a"), 2, &extents_of(1, false)), written(1, &[]));
    end(&mut catalog, upload_path(&upload(1)).unwrap(), 1);
    end(&mut catalog, path("a"), 1);
    for minutes in [0, 1, 59] {
        clear_at(&mut catalog, NOW + hour / 60 * minutes);
        assert!(is_kept(&mut catalog, &part(1)), "{minutes}");
    }
    assert_eq!(store(&mut catalog, path("copy"), 3, &extents_of(1, true)), Answer::NoSuchUpload);
    let mut hasty = catalog.clone();
    clear_at(&mut catalog, NOW + hour);
    assert!(!is_kept(&mut catalog, &part(1)));
    assert_eq!(clear(&mut hasty, 9), Answer::Garbage(GarbageAnswer::Cleared(false)));
    assert!(!is_kept(&mut hasty, &part(1)), "nothing waits if the disks are full");
}

#[test]
fn a_replaced_part_stays_until_the_upload_ends() {
    let mut catalog = Catalog::new();
    begin(&mut catalog, 1, 0);
    assert_eq!(store(&mut catalog, part(1), 1, ""), written(1, &[]));
    assert_eq!(store(&mut catalog, part(1), 2, ""), written(2, &[]));
    end(&mut catalog, upload_path(&upload(1)).unwrap(), 1);
    assert_eq!(clear(&mut catalog, 1), Answer::Garbage(GarbageAnswer::Cleared(true)));
    assert!(is_kept(&mut catalog, &part(1)));
    assert_eq!(clear(&mut catalog, 9), Answer::Garbage(GarbageAnswer::Cleared(false)));
    assert!(!is_kept(&mut catalog, &part(1)));
}

#[test]
fn the_part_of_a_single_upload_waits_a_day_for_its_object() {
    let mut catalog = Catalog::new();
    catalog.execute(NOW, &Request::Bucket(BucketRequest::Create { bucket: Bucket::uploads() }));
    let [finished, dead] = [1, 2].map(|number: u128| single_upload(NOW, number << 32).unwrap());
    let part_of = |upload: &UploadId| {
        let key = alloc::format!("{}00001", parts_prefix(upload)).parse().unwrap();
        ObjectPath { bucket: Bucket::uploads(), key }
    };
    let object = |upload: &UploadId| {
        let properties = crate::object::Properties::default();
        let properties = properties.with_pieces(&Extents::new(100, 5, vec![upload.clone()]).unwrap()).unwrap();
        alloc::format!("{properties} s3-upload={}", upload.as_str())
    };
    assert_eq!(store(&mut catalog, path("a"), 0, &object(&finished)), Answer::NoSuchUpload);
    assert_eq!(store(&mut catalog, part_of(&finished), 1, ""), written(1, &[]));
    assert_eq!(store(&mut catalog, part_of(&finished), 2, ""), Answer::NoSuchUpload, "it has one part");
    assert_eq!(store(&mut catalog, part_of(&dead), 3, ""), written(1, &[]));
    assert_eq!(store(&mut catalog, path("a"), 4, &object(&finished)), written(1, &[]));
    assert_eq!(clear(&mut catalog, 9), Answer::Garbage(GarbageAnswer::Cleared(false)));
    assert!(is_kept(&mut catalog, &part_of(&dead)));
    let later = NOW + UNFINISHED_FOR + core::time::Duration::from_millis(1);
    assert_eq!(
        catalog.execute(later, &Request::Garbage(GarbageRequest::Clear { limit: 9 })),
        Answer::Garbage(GarbageAnswer::Cleared(false))
    );
    assert!(!is_kept(&mut catalog, &part_of(&dead)) && is_kept(&mut catalog, &part_of(&finished)));
    assert_eq!(store(&mut catalog, path("b"), 5, &object(&dead)), Answer::NoSuchUpload);
    end(&mut catalog, path("a"), 1);
    assert_eq!(clear(&mut catalog, 9), Answer::Garbage(GarbageAnswer::Cleared(false)));
    assert!(!is_kept(&mut catalog, &part_of(&finished)), "this does not take a day");
}

/// The objects that need the parts may be on data servers that were not read.
#[test]
fn parts_stay_while_objects_may_be_missing() {
    let mut catalog = Catalog::new();
    begin(&mut catalog, 1, 0);
    store(&mut catalog, part(1), 1, "");
    end(&mut catalog, upload_path(&upload(1)).unwrap(), 1);
    let hold = |hold| Request::Recovery(RecoveryRequest::HoldParts { hold });
    assert_eq!(catalog.execute(NOW, &hold(true)), Answer::Done);
    assert_eq!(clear(&mut catalog, 9), Answer::Garbage(GarbageAnswer::Cleared(false)));
    assert!(is_kept(&mut catalog, &part(1)));
    assert_eq!(catalog.execute(NOW, &hold(false)), Answer::Done);
    assert_eq!(clear(&mut catalog, 9), Answer::Garbage(GarbageAnswer::Cleared(false)));
    assert!(!is_kept(&mut catalog, &part(1)));
}

#[test]
fn a_bucket_that_keeps_fewer_versions_loses_the_others() {
    let mut catalog = Catalog::new();
    let keep = |old| {
        Request::Bucket(BucketRequest::CreateOrUpdate { bucket: Bucket::objects(), retention: Retention::Old(old) })
    };
    catalog.execute(NOW, &keep(5));
    for number in 0..4 {
        catalog.execute(NOW, &commit("a", number, object(1), &[]));
    }
    catalog.execute(NOW, &keep(1));
    let versions = |catalog: &mut Catalog| match catalog
        .execute(NOW, &Request::List(ListRequest::VersionsOfKey { path: path("a"), before: None, limit: 9 }))
    {
        Answer::List(ListAnswer::VersionsOfKey(versions)) => versions.len(),
        other => panic!("{other:?}"),
    };
    assert_eq!(versions(&mut catalog), 4);
    assert_eq!(clear(&mut catalog, 1), Answer::Garbage(GarbageAnswer::Cleared(true)));
    assert_eq!(versions(&mut catalog), 3);
    assert_eq!(clear(&mut catalog, 9), Answer::Garbage(GarbageAnswer::Cleared(false)));
    assert_eq!((versions(&mut catalog), current(&mut catalog, "a")), (2, Some(blob(3))));
}
