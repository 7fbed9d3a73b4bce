//! What a catalog from a backup learns about locks that were set since.

use lode_core::catalog::lock::{BucketLock, DefaultRetention, LockMode, LockPeriod, note_path};
use lode_core::catalog::{BucketRecord, Versioning, tagging, versioning};

use super::*;

const YEAR: BucketLock =
    BucketLock { default: Some(DefaultRetention { mode: LockMode::Governance, period: LockPeriod::Years(1) }) };

/// Later than all that the catalog writes in a test.
const LATER: WallTime = WallTime::from_millis(1 << 45);

fn ask(catalog: &MemoryCatalog, request: CatalogRequest) -> CatalogAnswer {
    smol::block_on(catalog.ask(request)).unwrap()
}

fn photos() -> Bucket {
    "photos".parse().unwrap()
}

/// A catalog with the bucket `photos`, as it was when it was backed up.
fn backup(versioning: Versioning, lock: Option<BucketLock>) -> MemoryCatalog {
    let catalog = MemoryCatalog::new();
    ask(&catalog, CatalogRequest::CreateBucket { bucket: photos() });
    ask(&catalog, CatalogRequest::SetVersioning { bucket: photos(), versioning });
    if let Some(lock) = lock {
        let (name, value) = ("object-lock".parse().unwrap(), Some(lock.to_xml().parse().unwrap()));
        let set = CatalogRequest::SetBucketSetting { bucket: photos(), name, value };
        assert_eq!(ask(&catalog, set), CatalogAnswer::Done);
    }
    catalog
}

fn held(path: ObjectPath, number: u64, written: WallTime, properties: Properties) -> HeldBlob {
    let metadata = Metadata::default().with_properties(properties);
    let state = State::Object(Stored { size_bytes: 0, checksum: Checksum::new([0; 32]), content_type: None, metadata });
    let blob = format!("{:016x}-{number:016x}", 5).parse().unwrap();
    let record = VersionRecord { version: Version::new(number).unwrap(), blob, state, written };
    HeldBlob { path, record, holders: vec!["10.0.0.1:1".parse().unwrap()], retired: vec![] }
}

fn note_about_photos(number: u64, written: WallTime, mode: &str, lock: Option<BucketLock>) -> HeldBlob {
    let mut properties = Properties::default();
    properties.insert(Properties::BUCKET_VERSIONING, &format!("{mode} 1000")).unwrap();
    if let Some(lock) = lock {
        properties.insert(Properties::BUCKET_LOCK, &lock.to_xml().replace('\n', " ")).unwrap();
    }
    held(versioning::note_path(&photos()).unwrap(), number, written, properties)
}

fn reconciled(catalog: &MemoryCatalog, missing: Vec<HeldBlob>) -> BucketRecord {
    let difference = Difference { missing, ..Difference::default() };
    smol::block_on(reconcile(catalog, &difference, &[], &[])).unwrap();
    match ask(catalog, CatalogRequest::DescribeBuckets { bucket: Some(photos()) }) {
        CatalogAnswer::BucketRecords(records) => records[0].clone(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_bucket_gets_the_locks_that_were_set_after_the_backup() {
    let plain = Some(BucketLock::default());
    for (mode, before) in [(Versioning::Suspended, None), (Versioning::Enabled, None), (Versioning::Enabled, plain)] {
        let catalog = backup(mode, before);
        let record = reconciled(&catalog, vec![note_about_photos(9, LATER, "Enabled", Some(YEAR))]);
        assert_eq!((record.lock, record.rules().mode()), (Some(YEAR), Some(Versioning::Enabled)), "{mode} {before:?}");
    }
}

#[test]
fn older_notes_and_locked_versions_replace_no_setting() {
    let catalog = backup(Versioning::Enabled, Some(YEAR));
    let newer = note_about_photos(8, LATER, "Enabled", Some(YEAR));
    reconciled(&catalog, vec![newer]);
    let older = note_about_photos(7, WallTime::from_millis(1), "Enabled", Some(BucketLock::default()));
    let path = ObjectPath { bucket: photos(), key: "a".parse().unwrap() };
    let locked = held(path, 1, LATER, "s3-legal-hold=ON".parse().unwrap());
    assert_eq!(reconciled(&catalog, vec![locked, older]).lock, Some(YEAR));
}

#[test]
fn versioning_is_as_it_was_set_last() {
    let catalog = backup(Versioning::Enabled, None);
    let record = reconciled(&catalog, vec![note_about_photos(9, LATER, "Suspended", None)]);
    assert_eq!(record.rules().mode(), Some(Versioning::Suspended));
}

#[test]
fn governance_that_became_compliance_after_the_backup_is_compliance() {
    let catalog = backup(Versioning::Enabled, Some(BucketLock::default()));
    let path = ObjectPath { bucket: photos(), key: "a".parse().unwrap() };
    let governed =
        held(path.clone(), 1, WallTime::from_millis(1), "s3-retention=GOVERNANCE%2099999999999".parse().unwrap());
    let note = note_path(governed.record.blob).unwrap();
    ask(&catalog, CatalogRequest::Restore { versions: vec![governed] });
    let note = held(note, 2, LATER, "s3-retention=COMPLIANCE%2088888888888".parse().unwrap());
    reconciled(&catalog, vec![note]);
    let remove = lode_core::catalog::LockRequest::Remove { path, version: Version::FIRST };
    assert_eq!(ask(&catalog, CatalogRequest::Lock(remove)), CatalogAnswer::Locked, "also with the right to bypass");
}

/// The tags were changed in the restored catalog, which did not know the legal hold.
#[test]
fn a_later_change_of_tags_hides_no_lock() {
    let catalog = backup(Versioning::Enabled, Some(BucketLock::default()));
    let path = ObjectPath { bucket: photos(), key: "a".parse().unwrap() };
    let photo = held(path.clone(), 1, WallTime::from_millis(1), Properties::default());
    let blob = photo.record.blob;
    let tags = held(tagging::note_path(blob).unwrap(), 3, LATER, tagging::note_of(&Properties::default()));
    reconciled(&catalog, vec![photo, tags]);
    let hold = held(note_path(blob).unwrap(), 2, WallTime::from_millis(2), "s3-legal-hold=ON".parse().unwrap());
    reconciled(&catalog, vec![hold]);
    assert_eq!(ask(&catalog, CatalogRequest::RemoveVersion { path, version: Version::FIRST }), CatalogAnswer::Locked);
}

#[test]
fn a_rebuilt_catalog_keeps_no_old_notes() {
    let (catalog, note) = (MemoryCatalog::new(), note_about_photos(1, LATER, "Enabled", None));
    let bucket = Some(note.path.bucket.clone());
    smol::block_on(put_back(&catalog, Retention::Unlimited, &[note], Scope::Whole, drop)).unwrap();
    let described = ask(&catalog, CatalogRequest::DescribeBuckets { bucket });
    assert!(matches!(described, CatalogAnswer::BucketRecords(records) if records[0].retention == Retention::Old(0)));
}
