//! What is removed later: parts of dead uploads, and old versions that a bucket no longer keeps.

use super::*;
use crate::catalog::extents::{Extents, parts_prefix, upload_path};
use crate::catalog::uploads::id::UploadId;
use crate::catalog::uploads::single::{UNFINISHED_FOR, single_upload};
use alloc::string::String;

fn upload(number: u8) -> UploadId {
    UploadId::new(&alloc::format!("{number:048x}")).unwrap()
}

/// The object with this key and these properties, in the bucket of the uploads or in `objects`.
fn store(catalog: &mut Catalog, path: ObjectPath, number: usize, properties: &str) -> CatalogAnswer {
    let metadata = crate::object::Metadata::default().with_properties(properties.parse().unwrap());
    let state = State::Object(Stored::of_blob(5, checksum(1), None, metadata));
    let CatalogRequest::Commit(commit) = commit("a", number, state, &[]) else { panic!("a commit") };
    catalog.answer(NOW, &CatalogRequest::Commit(Commit { path, ..commit }))
}

fn part(of: u8) -> ObjectPath {
    let key = alloc::format!("{}00001", parts_prefix(&upload(of))).parse().unwrap();
    ObjectPath { bucket: Bucket::uploads(), key }
}

fn begin(catalog: &mut Catalog, of: u8, number: usize) {
    catalog.answer(NOW, &CatalogRequest::CreateBucket { bucket: Bucket::uploads() });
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
    let removed = catalog.answer(NOW, &CatalogRequest::RemoveVersion { path, version });
    assert!(matches!(removed, CatalogAnswer::Removed(Some(_))));
}

fn clear(catalog: &mut Catalog, limit: usize) -> CatalogAnswer {
    catalog.answer(NOW, &CatalogRequest::Clear { limit })
}

fn is_kept(catalog: &mut Catalog, path: &ObjectPath) -> bool {
    let read = CatalogRequest::Read { path: path.clone(), version: None };
    matches!(catalog.answer(NOW, &read), CatalogAnswer::Found(Some(_)))
}

#[test]
fn parts_live_as_long_as_an_object_needs_them() {
    let mut catalog = Catalog::new();
    begin(&mut catalog, 1, 0);
    assert_eq!(store(&mut catalog, part(1), 1, ""), written(1, &[]));
    assert_eq!(store(&mut catalog, path("copy"), 2, &extents_of(1, true)), CatalogAnswer::NoSuchUpload);
    assert_eq!(store(&mut catalog, path("a"), 3, &extents_of(1, false)), written(1, &[]));
    assert_eq!(store(&mut catalog, part(1), 4, ""), CatalogAnswer::NoSuchUpload, "nobody replaces a part now");
    assert_eq!(store(&mut catalog, path("b"), 5, &extents_of(1, false)), CatalogAnswer::NoSuchUpload);
    assert_eq!(store(&mut catalog, path("copy"), 6, &extents_of(1, true)), written(1, &[]));
    end(&mut catalog, upload_path(&upload(1)).unwrap(), 1);
    end(&mut catalog, path("a"), 1);
    assert_eq!(clear(&mut catalog, 9), CatalogAnswer::Cleared(false));
    assert!(is_kept(&mut catalog, &part(1)), "the copy needs it");
    end(&mut catalog, path("copy"), 1);
    assert!(is_kept(&mut catalog, &part(1)));
    assert_eq!(clear(&mut catalog, 9), CatalogAnswer::Cleared(false));
    assert!(!is_kept(&mut catalog, &part(1)));
    assert_eq!(store(&mut catalog, path("copy"), 7, &extents_of(1, true)), CatalogAnswer::NoSuchUpload);
    assert_eq!(store(&mut catalog, part(1), 8, ""), CatalogAnswer::NoSuchUpload);
}

/// Somebody may be reading the object while it is deleted.
#[test]
fn parts_can_stay_for_a_while() {
    let hour = core::time::Duration::from_secs(3600);
    let clear_at = |catalog: &mut Catalog, now| {
        let answer = catalog.answer(now, &CatalogRequest::ClearLater { limit: 9, parts_after: hour });
        assert_eq!(answer, CatalogAnswer::Cleared(false));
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
    assert_eq!(store(&mut catalog, path("copy"), 3, &extents_of(1, true)), CatalogAnswer::NoSuchUpload);
    let mut hasty = catalog.clone();
    clear_at(&mut catalog, NOW + hour);
    assert!(!is_kept(&mut catalog, &part(1)));
    assert_eq!(clear(&mut hasty, 9), CatalogAnswer::Cleared(false));
    assert!(!is_kept(&mut hasty, &part(1)), "nothing waits if the disks are full");
}

#[test]
fn a_replaced_part_stays_until_the_upload_ends() {
    let mut catalog = Catalog::new();
    begin(&mut catalog, 1, 0);
    assert_eq!(store(&mut catalog, part(1), 1, ""), written(1, &[]));
    assert_eq!(store(&mut catalog, part(1), 2, ""), written(2, &[]));
    end(&mut catalog, upload_path(&upload(1)).unwrap(), 1);
    assert_eq!(clear(&mut catalog, 1), CatalogAnswer::Cleared(true));
    assert!(is_kept(&mut catalog, &part(1)));
    assert_eq!(clear(&mut catalog, 9), CatalogAnswer::Cleared(false));
    assert!(!is_kept(&mut catalog, &part(1)));
}

#[test]
fn the_part_of_a_single_upload_waits_a_day_for_its_object() {
    let mut catalog = Catalog::new();
    catalog.answer(NOW, &CatalogRequest::CreateBucket { bucket: Bucket::uploads() });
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
    assert_eq!(store(&mut catalog, path("a"), 0, &object(&finished)), CatalogAnswer::NoSuchUpload);
    assert_eq!(store(&mut catalog, part_of(&finished), 1, ""), written(1, &[]));
    assert_eq!(store(&mut catalog, part_of(&finished), 2, ""), CatalogAnswer::NoSuchUpload, "it has one part");
    assert_eq!(store(&mut catalog, part_of(&dead), 3, ""), written(1, &[]));
    assert_eq!(store(&mut catalog, path("a"), 4, &object(&finished)), written(1, &[]));
    assert_eq!(clear(&mut catalog, 9), CatalogAnswer::Cleared(false));
    assert!(is_kept(&mut catalog, &part_of(&dead)));
    let later = NOW + UNFINISHED_FOR + core::time::Duration::from_millis(1);
    assert_eq!(catalog.answer(later, &CatalogRequest::Clear { limit: 9 }), CatalogAnswer::Cleared(false));
    assert!(!is_kept(&mut catalog, &part_of(&dead)) && is_kept(&mut catalog, &part_of(&finished)));
    assert_eq!(store(&mut catalog, path("b"), 5, &object(&dead)), CatalogAnswer::NoSuchUpload);
    end(&mut catalog, path("a"), 1);
    assert_eq!(clear(&mut catalog, 9), CatalogAnswer::Cleared(false));
    assert!(!is_kept(&mut catalog, &part_of(&finished)), "this does not take a day");
}

/// The objects that need the parts may be on data servers that were not read.
#[test]
fn parts_stay_while_objects_may_be_missing() {
    let mut catalog = Catalog::new();
    begin(&mut catalog, 1, 0);
    store(&mut catalog, part(1), 1, "");
    end(&mut catalog, upload_path(&upload(1)).unwrap(), 1);
    let hold = |hold| CatalogRequest::HoldPieces { hold };
    assert_eq!(catalog.answer(NOW, &hold(true)), CatalogAnswer::Done);
    assert_eq!(clear(&mut catalog, 9), CatalogAnswer::Cleared(false));
    assert!(is_kept(&mut catalog, &part(1)));
    assert_eq!(catalog.answer(NOW, &hold(false)), CatalogAnswer::Done);
    assert_eq!(clear(&mut catalog, 9), CatalogAnswer::Cleared(false));
    assert!(!is_kept(&mut catalog, &part(1)));
}

#[test]
fn a_bucket_that_keeps_fewer_versions_loses_the_others() {
    let mut catalog = Catalog::new();
    let keep = |old| CatalogRequest::SetBucket { bucket: Bucket::objects(), retention: Retention::Old(old) };
    catalog.answer(NOW, &keep(5));
    for number in 0..4 {
        catalog.answer(NOW, &commit("a", number, object(1), &[]));
    }
    catalog.answer(NOW, &keep(1));
    let versions = |catalog: &mut Catalog| match catalog
        .answer(NOW, &CatalogRequest::Versions { path: path("a"), before: None, limit: 9 })
    {
        CatalogAnswer::Versions(versions) => versions.len(),
        other => panic!("{other:?}"),
    };
    assert_eq!(versions(&mut catalog), 4);
    assert_eq!(clear(&mut catalog, 1), CatalogAnswer::Cleared(true));
    assert_eq!(versions(&mut catalog), 3);
    assert_eq!(clear(&mut catalog, 9), CatalogAnswer::Cleared(false));
    assert_eq!((versions(&mut catalog), current(&mut catalog, "a")), (2, Some(blob(3))));
}
