//! Sharing the blob of a version.

use super::*;
use crate::catalog::extents::Extents;
use crate::catalog::interface::{
    Answer, BlobRequest, BucketRequest, GarbageRequest, Request, VersionAnswer, VersionRequest,
};
use crate::catalog::share::part_for;
use crate::catalog::uploads::single::single_upload;
use crate::catalog::{LockChange, LockRequest};
use crate::object::{Metadata, Properties};

fn state(properties: Properties) -> State {
    let (content_type, metadata) = ("a/b".parse().ok(), Metadata::default().with_properties(properties));
    State::Object(Stored { size_bytes: 100, checksum: checksum(1), content_type, metadata })
}

/// A catalog whose object `a` has the blob 0 and these properties.
fn catalog_with(properties: &str) -> Catalog {
    let mut catalog = Catalog::new();
    catalog.execute(NOW, &Request::Bucket(BucketRequest::Create { bucket: Bucket::uploads() }));
    assert_eq!(catalog.execute(NOW, &commit("a", 0, state(properties.parse().unwrap()), &[])), written(1, &[]));
    catalog
}

/// The manifest with this blob, for an object `a` with these properties.
fn manifest(number: usize, properties: &str) -> Commit {
    let upload = single_upload(NOW, (number as u128) << 32).unwrap();
    let extents = Extents::new(100, 5, vec![upload]).unwrap().with_content(checksum(1), checksum(2));
    let state = state(properties.parse::<Properties>().unwrap().with_pieces(&extents).unwrap());
    Commit {
        path: path("a"),
        blob: blob(number),
        state,
        holders: vec![server(2)],
        conditions: Conditions::default(),
        options: Default::default(),
    }
}

fn share(catalog: &mut Catalog, manifest: &Commit) -> Answer {
    let request = Request::Version(VersionRequest::ShareBlob { manifest: manifest.clone(), version: Version::FIRST });
    catalog.execute(NOW + Duration::from_secs(5), &request)
}

fn remove(catalog: &mut Catalog, key: &str) -> Answer {
    let removed =
        catalog.execute(NOW, &Request::Version(VersionRequest::Remove { path: path(key), version: Version::FIRST }));
    catalog.execute(NOW, &Request::Garbage(GarbageRequest::Clear { limit: 9 }));
    removed
}

fn outcome(catalog: &Catalog, number: usize) -> Option<BlobOutcome> {
    catalog.blobs.outcome(blob(number))
}

#[test]
fn the_version_stays_and_its_blob_becomes_a_part() {
    let mut catalog = catalog_with("");
    let (listed, manifest) =
        (TaggedRow::from_record(&path("a").key, &catalog.read(&path("a"), None).unwrap().record), manifest(1, ""));
    assert_eq!(share(&mut catalog, &manifest), written(1, &[]));
    let source = catalog.read(&path("a"), None).unwrap();
    assert_eq!(TaggedRow::from_record(&path("a").key, &source.record), listed);
    assert_eq!((source.record.blob, source.holders), (blob(1), vec![server(2)]));
    let Found { record, holders } = catalog.read(&part_for(&manifest).unwrap(), None).unwrap();
    let State::Object(part) = record.state else { panic!("the part is an object") };
    assert_eq!((record.blob, record.version, record.written, holders), (blob(0), Version::FIRST, NOW, vec![server(1)]));
    assert_eq!((part.blob_bytes(), part.blob_checksum()), (100, checksum(1)));
    assert_eq!(*part.metadata.properties(), Properties::of_part_for(&path("a").bucket));
    assert_eq!(share(&mut catalog, &manifest), written_before(1));
    assert_eq!(share(&mut catalog, &self::manifest(2, "")), Answer::PreconditionFailed);
}

#[test]
fn the_blob_stays_until_the_last_copy_is_gone() {
    let mut catalog = catalog_with("");
    let manifest = manifest(1, "");
    share(&mut catalog, &manifest);
    assert_eq!(catalog.execute(NOW, &commit("copy", 2, manifest.state, &[])), written(1, &[]));
    remove(&mut catalog, "a");
    assert_eq!(
        [0, 1].map(|number| outcome(&catalog, number)),
        [BlobOutcome::Kept, BlobOutcome::Gone].map(|is| Some(is(Version::FIRST)))
    );
    remove(&mut catalog, "copy");
    assert_eq!(outcome(&catalog, 0), Some(BlobOutcome::Gone(Version::FIRST)));
}

#[test]
fn a_version_that_has_changed_is_not_shared_and_a_lock_holds() {
    let mut catalog = catalog_with("");
    let (change, version) = (LockChange::LegalHold(true), Version::FIRST);
    catalog.execute(NOW, &Request::Lock(LockRequest::Change { path: path("a"), version, change, bypasses: false }));
    assert_eq!(share(&mut catalog, &manifest(1, "")), Answer::PreconditionFailed);
    assert_eq!((current(&mut catalog, "a"), outcome(&catalog, 1)), (Some(blob(0)), None));
    assert_eq!(share(&mut catalog, &manifest(2, "s3-legal-hold=ON")), written(1, &[]));
    assert_eq!(remove(&mut catalog, "a"), Answer::Locked);
    assert_eq!(outcome(&catalog, 0), Some(BlobOutcome::Kept(version)));
}

#[test]
fn nothing_is_shared_that_is_replaced_encrypted_or_condemned() {
    let mut replaced = catalog_with("");
    replaced.execute(NOW, &commit("a", 9, state(Properties::default()), &[]));
    assert_eq!(share(&mut replaced, &manifest(1, "")), Answer::PreconditionFailed);
    let mut encrypted = catalog_with("s3-encryption=x");
    assert_eq!(share(&mut encrypted, &manifest(1, "s3-encryption=x")), Answer::PreconditionFailed);
    let mut late = catalog_with("");
    late.execute(NOW, &Request::Blob(BlobRequest::Settle { blobs: vec![blob(1)], held_on: None }));
    assert_eq!(share(&mut late, &manifest(1, "")), Answer::Version(VersionAnswer::Condemned));
}
