//! Parts of uploads go without an entry in the log. Only those that something needs count as lost.

use super::*;
use crate::catalog::interface::{BucketRequest, GarbageRequest, Request};
use crate::catalog::uploads::parts_prefix;
use crate::object::CommitProof;
use crate::s3::manifest::Manifest;

pub(super) fn copy_path() -> ObjectPath {
    ObjectPath { key: "copy".parse().unwrap(), ..path() }
}

fn id() -> UploadId {
    UploadId::new(&"1".repeat(48)).unwrap()
}

fn part(number: u8) -> ObjectPath {
    let key = format!("{}{number:05}/{:016x}", parts_prefix(&id()), 0).parse().unwrap();
    ObjectPath { bucket: Bucket::uploads(), key }
}

impl Store {
    /// An open upload with two parts.
    fn with_upload() -> Self {
        let store = Self::with_bucket();
        store.answer(Request::Bucket(BucketRequest::Create { bucket: Bucket::uploads() }));
        let (begun, metadata) = (WallTime::EPOCH, Metadata::default());
        let record = UploadRecord { id: id(), path: path(), begun, bucket_created: None, content_type: None, metadata };
        store.logged(UploadRequest::Begin(record.into()).into());
        (1..=2).for_each(|number| _ = store.put(part(number), "part".into()));
        store
    }

    /// Writes an object that consists of this part, and completes its upload with it if `completes`.
    pub(super) fn refer(&self, path: ObjectPath, part: &ObjectPath, completes: bool) {
        let (upload, name) = part.key.as_str().split_once('/').unwrap();
        let text = format!("lode-pieces 1\nupload {upload} 4\npart {}\npiece 0 {name} 0 4\n", &name[4..5]);
        let extents = text.parse::<Manifest>().unwrap().described(text.len() as u64).unwrap();
        let mut properties = format!(" {}", crate::object::Properties::default().with_pieces(&extents).unwrap());
        properties.extend(completes.then(|| format!(" s3-completed={upload}")));
        self.put_if(path, text, &properties, Conditions::default().keeping_parts([part.key.clone()].into()));
    }

    fn lose(&self, path: ObjectPath) {
        self.converted.lock().unwrap().insert(self.found(path).record.blob, Vec::new());
    }

    fn parts(&self) -> Vec<u8> {
        (1..=2).filter(|number| !self.versions_of(part(*number)).is_empty()).collect()
    }
}

#[test]
fn parts_that_went_after_the_backup_are_not_lost() {
    for (story, parts) in [("completed", vec![1]), ("copied", vec![1]), ("overwritten", vec![]), ("aborted", vec![])] {
        let store = Store::with_upload();
        store.set_back(|| {
            match story {
                "aborted" => store.logged(UploadRequest::End { id: id() }.into()),
                _ => store.refer(path(), &part(1), true),
            }
            if story == "copied" {
                store.refer(copy_path(), &part(1), false);
            }
            if matches!(story, "copied" | "overwritten") {
                store.put(path(), "later".into());
            }
            store.logged(Request::Garbage(GarbageRequest::Clear { limit: 9 }));
            store.collect();
        });
        at_once(store.survey(false).unwrap().preview(Choices::default())).unwrap();
        assert_eq!(store.parts(), [1, 2], "{story}");
        store.recover();
        assert_eq!((store.parts(), store.without_copy.lock().unwrap().clone()), (parts, Vec::new()), "{story}");
    }
}

#[test]
fn a_lost_part_is_listed_if_it_may_be_needed() {
    for story in ["open", "completed", "without its manifest"] {
        let store = Store::with_upload();
        store.lose(part(1));
        if story != "open" {
            store.refer(path(), &part(1), true);
        }
        let mut lost = vec![part(1)];
        if story == "without its manifest" {
            store.lose(path());
            lost.push(path());
        }
        store.recover();
        let mut listed = store.without_copy.lock().unwrap().clone();
        listed.sort();
        assert_eq!((listed, store.parts().contains(&1)), (lost, true), "{story}");
    }
}

#[test]
fn a_restored_catalog_cannot_drop_a_part_that_an_object_needs() {
    let store = Store::with_upload();
    store.set_back(|| {
        store.refer(path(), &part(2), true);
        store.refer(copy_path(), &part(2), false);
    });
    store.refer(path(), &part(1), true);
    store.recover();
    store.answer(Request::Garbage(GarbageRequest::Clear { limit: 9 }));
    assert_eq!(store.parts(), [1, 2]);
}

#[test]
fn a_part_that_nothing_needs_stays_dropped() {
    let store = Store::with_upload();
    store.refer(path(), &part(1), true);
    store.recover();
    assert_eq!(store.parts(), [1]);
}

#[test]
fn a_part_without_a_label_is_restored_only_if_a_manifest_names_it() {
    for (is_completed, parts) in [(true, vec![1]), (false, vec![])] {
        let store = Store::with_upload();
        for number in 1..=2 {
            let old_id = store.found(part(number)).record.blob;
            let blob = BlobId::numbered(old_id.uploader(), CommitProof::FIRST_NUMBER + u64::from(number));
            let copy = FoundCopy { blob, label: None, ..store.blobs.lock().unwrap()[&old_id].0.clone() };
            store.converted.lock().unwrap().insert(old_id, vec![copy]);
        }
        if is_completed {
            store.refer(path(), &part(1), true);
        }
        store.lose_catalog();
        store.recover();
        assert_eq!(store.parts(), parts);
    }
}

#[test]
fn an_upload_stays_completed_if_its_version_is_restored_before_the_log_tells_of_it() {
    let store = Store::with_upload();
    let version = store.put_with(path(), "body".into(), &format!(" s3-completed={}", id().as_str()));
    store.lose_catalog();
    store.recover();
    let upload = at_once(Io::new(&store).fetch(query::upload(id()))).unwrap().unwrap();
    assert_eq!(upload.completed.map(|made| made.version), Some(version));
}
