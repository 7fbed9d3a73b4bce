//! The table of multipart uploads of the in-memory catalog.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::Catalog;
use crate::base::time::WallTime;
use crate::catalog::changes::subject::Subject;
use crate::catalog::interface::{Answer, Commit, UploadAnswer};
use crate::catalog::record::VersionRecord;
use crate::catalog::uploads::id::UploadId;
use crate::catalog::uploads::table::{
    Completion, Progress, Upload, UploadParts, UploadQuery, UploadRecord, UploadRequest, range_of_parts,
};
use crate::object::{Bucket, Key, ObjectPath};

impl Catalog {
    pub(super) fn upload(&mut self, now: WallTime, request: &UploadRequest) -> Answer {
        match request {
            UploadRequest::Begin(record) => self.restore_upload(UploadRecord { begun: now, ..(**record).clone() }),
            UploadRequest::Restore(record) => self.restore_upload((**record).clone()),
            UploadRequest::RestoreCompletion(completion) => self.restore_completion(completion),
            UploadRequest::Read { id } => self.uploads.get(id).cloned().into(),
            UploadRequest::Parts { id, path, after, limit } => {
                Answer::Upload(UploadAnswer::Parts(Box::new(UploadParts {
                    upload: self.uploads.get(id).cloned(),
                    parts: self.parts(id, after, *limit),
                    current: self.read(path, None).map(|found| found.record),
                })))
            }
            UploadRequest::List(query) => Answer::Upload(UploadAnswer::Listed(self.list_uploads(query))),
            UploadRequest::End { id } => match self.end_upload(now, id) {
                Some(_) => Answer::Done,
                None => Answer::NoSuchUpload,
            },
        }
    }

    /// Adds the row of a new or a recovered upload if that is possible, and answers with the row that exists afterwards.
    fn restore_upload(&mut self, record: UploadRecord) -> Answer {
        let id = record.id.clone();
        let has_bucket =
            self.buckets.get(&record.path.bucket).is_some_and(|bucket| record.is_of_bucket(bucket.created));
        // If an object refers to the upload's parts, the upload was completed, and must not be opened again.
        let is_possible = has_bucket && !self.clearing.is_referred_to(&id);
        let parts = self.parts(&id, "", usize::MAX);
        if let Some(upload) = Upload::restored(record, self.uploads.get(&id), is_possible, &parts) {
            let is_new = self.uploads.insert(id.clone(), upload).is_none();
            if is_new {
                self.changes.upload_added(&id);
            }
        }
        self.uploads.get(&id).cloned().into()
    }

    /// Records that an upload was completed, unless its row says that it has already ended.
    fn restore_completion(&mut self, Completion { record, ended, made }: &Completion) -> Answer {
        let open = Upload { record: record.clone(), bytes: 0, ended: None, completed: None };
        self.uploads.entry(record.id.clone()).or_insert(open);
        if let Some(upload) = self.end_upload(*ended, &record.id) {
            upload.completed = Some(made.clone());
        }
        Answer::Done
    }

    /// The current version of each of the upload's parts after `after`, in the order of their keys.
    fn parts(&self, id: &UploadId, after: &str, limit: usize) -> Vec<(Key, VersionRecord)> {
        let (after, end) = range_of_parts(id, after);
        let is_part = |path: &ObjectPath| {
            path.bucket == Bucket::uploads() && *after < *path.key.as_str() && *path.key.as_str() < *end
        };
        let parts = self.keys.iter().filter(|(path, _)| is_part(path));
        parts.filter_map(|(path, versions)| Some((path.key.clone(), versions.current()?.clone()))).take(limit).collect()
    }

    pub(super) fn open_uploads(&self, bucket: &Bucket) -> impl Iterator<Item = &Upload> {
        self.uploads.values().filter(move |upload| upload.is_open() && upload.record.path.bucket == *bucket)
    }

    fn list_uploads(&self, UploadQuery { bucket, after, until, limit }: &UploadQuery) -> Vec<UploadRecord> {
        let mut records: Vec<_> = self.open_uploads(bucket).map(|upload| &upload.record).collect();
        records.retain(|UploadRecord { path, id, .. }| {
            (path.key.as_str(), id.as_str()) > (&after.0, &after.1) && *path.key.as_str() < **until
        });
        records.sort_by_key(|record| (record.path.key.as_str(), &record.id));
        records.into_iter().take(*limit).cloned().collect()
    }

    /// Ends an open upload, and returns its row. Returns `None` if the upload was not open.
    pub(super) fn end_upload(&mut self, now: WallTime, id: &UploadId) -> Option<&mut Upload> {
        let upload = self.uploads.get_mut(id).filter(|upload| upload.is_open())?;
        upload.ended = Some(now);
        upload.bytes = 0;
        // Background maintenance checks these uploads, and removes their parts unless an object refers to them.
        self.clearing.suspect_uploads.insert(id.clone());
        // This marks the upload as having a change that the change log still lacks.
        self.changes.mark_changed(now, Subject::Upload(id.clone()));
        Some(upload)
    }

    /// Updates an upload's row after the commit of a part, or of the completed object. `written` is the time of that commit.
    pub(super) fn advance_upload(&mut self, written: WallTime, commit: &Commit, progress: Progress) {
        let Progress { upload: id, bytes, completed } = progress;
        if completed.is_none() {
            if let Some(upload) = self.uploads.get_mut(&id).filter(|upload| upload.is_open()) {
                upload.bytes = Upload::sum(upload.bytes, bytes);
            }
            return;
        }
        if let Some(upload) = self.end_upload(written, &id) {
            upload.completed = completed;
        }
        // The commit names the parts that the finished object needs. All other parts become garbage with it.
        let Some(needed_parts) = commit.options.kept_parts.as_deref() else { return };
        let parts = self.parts(&id, "", usize::MAX);
        let unused_parts = parts.into_iter().filter(|(key, _)| !needed_parts.contains(key));
        for (key, _) in unused_parts {
            let path = ObjectPath { bucket: Bucket::uploads(), key };
            while let Some((_, record)) = self.keys.get_mut(&path).and_then(|versions| versions.kept.pop_first()) {
                let _collected_later = self.turn_into_garbage(written, &record);
            }
        }
    }
}
