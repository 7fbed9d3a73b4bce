//! The entry point of the in-memory catalog, which records what each request changes.
//!
//! A request may *mark* subjects of the [change log](crate::catalog::changes), which stay marked until an API server has written
//! them to the disks. In a bucket whose changes have [`Readers`], such as an undo window, a [`Watch`] also records the request.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString as _};
use core::ops::Bound;

use super::{At, Catalog, CommitKind};
use crate::base::time::WallTime;
use crate::catalog::changes::subject::{Change, ChangePage, OPEN, Subject};
use crate::catalog::changes::{LimitPeriod, Watched};
use crate::catalog::history::{self, Readers, Watch, at_once};
use crate::catalog::interface::{Answer, ChangeLogRequest, Request, VersionRequest};
use crate::catalog::settings::BucketRecord;
use crate::catalog::uploads::id::UploadId;

/// The subjects of the change log.
#[derive(Debug, Clone, Default)]
pub(super) struct Changes {
    /// The key is the subject's text, which gives listings their order.
    rows: BTreeMap<String, ChangeRow>,
}

#[derive(Debug, Clone)]
struct ChangeRow {
    change: Change,
    /// Whether this revision has yet to be written to the change log.
    is_marked: bool,
}

impl Changes {
    /// Marks a subject, and gives it a new revision. The revision rises even if the clock was set back.
    pub(super) fn mark_changed(&mut self, now: WallTime, subject: Subject) {
        let row = self.row_or_unmarked(subject);
        row.change.revision = now.as_millis().max(row.change.revision + 1);
        row.is_marked = true;
    }

    pub(super) fn upload_added(&mut self, id: &UploadId) {
        self.mark_if_new(OPEN, Subject::Upload(id.clone()));
    }

    /// Adds a marked subject with this revision, unless the subject is known. Returns the revision that it has afterwards.
    pub(super) fn mark_if_new(&mut self, revision: u64, subject: Subject) -> u64 {
        let text = subject.to_string();
        let new = ChangeRow { change: Change { subject, revision }, is_marked: true };
        self.rows.entry(text).or_insert(new).change.revision
    }

    /// The subject's row. An unknown subject is added without a mark, and with the revision 0.
    fn row_or_unmarked(&mut self, subject: Subject) -> &mut ChangeRow {
        let text = subject.to_string();
        self.rows.entry(text).or_insert(ChangeRow { change: Change { subject, revision: 0 }, is_marked: false })
    }

    /// Clears the mark, unless the subject has changed again since this revision.
    fn note_logged(&mut self, logged: &Change) {
        if let Some(row) = self.rows.get_mut(&logged.subject.to_string())
            && row.change == *logged
        {
            row.is_marked = false;
        }
    }

    /// Forgets the subject, unless it has changed again since this revision.
    fn forget(&mut self, expired: &Change) {
        let text = expired.subject.to_string();
        if self.rows.get(&text).is_some_and(|row| row.change == *expired) {
            self.rows.remove(&text);
        }
    }

    /// Raises the subject's revision to one that was found in the change log. Some subjects are also marked.
    fn adopt(&mut self, found: &Change) {
        let row = self.row_or_unmarked(found.subject.clone());
        let least = row.change.revision + u64::from(found.subject == Subject::All);
        row.change.revision = least.max(found.revision);
        row.is_marked |= found.subject.is_marked_when_adopted();
    }
}

impl Catalog {
    /// Carries out a request. `now` is the time of the catalog's clock.
    #[doc(hidden)]
    pub fn execute(&mut self, now: WallTime, request: &Request) -> Answer {
        let cause = request.cause();
        let request = request.without_cause();
        if history::is_meant(request) {
            let Ok(answer) = at_once(history::answer(&mut At { catalog: self, now }, now, request));
            return answer;
        }
        let Some(readers) = self.readers(now, request) else {
            return self.carry_out_and_mark(now, request);
        };
        let Ok(watch) = at_once(Watch::begin(&mut At { catalog: self, now }, now, &readers, request, cause));
        let answer = if let Some(commit) = request.as_commit() {
            let is_marker = matches!(request, Request::Version(VersionRequest::CommitMarker(_)));
            let kind = if is_marker { CommitKind::DeleteMarker } else { CommitKind::Plain };
            // Unlike `carry_out`, this passes the watch's time, so that the version is later than the key's last event.
            self.commit(now, watch.time(), commit, kind)
        } else if watch.marks_itself() {
            // The undo window keeps the removed version, so the log must not call it removed. `Watch::end` marks it as kept.
            self.carry_out(now, request)
        } else {
            self.carry_out_and_mark(now, request)
        };
        let Ok(answer) = at_once(watch.end(&mut At { catalog: self, now }, answer));
        answer
    }

    /// Who needs to know what this request changes; `None` if nobody does.
    fn readers(&mut self, now: WallTime, request: &Request) -> Option<Readers> {
        let at = &mut At { catalog: self, now };
        let Ok(mut readers) = at_once(Readers::load(at, history::watched_bucket(request)?));
        if readers.is_none() {
            let Ok(of_import) = at_once(Readers::of_import(at, request.as_commit()?));
            readers = of_import;
        }
        readers
    }

    /// Carries out a request, and marks the subjects that it has changed.
    fn carry_out_and_mark(&mut self, now: WallTime, request: &Request) -> Answer {
        let Some(watched) = Watched::new(request) else { return self.carry_out(now, request) };
        // The request may remove the bucket or the version, so they are read first.
        let settings = watched.bucket_to_read().and_then(|bucket| self.buckets.settings(bucket));
        let before = settings.map(|settings| settings.record);
        let found = watched.version_to_read().and_then(|(path, version)| self.read(path, Some(version)));
        let removed = found.map(|found| found.record);
        let answer = self.carry_out(now, request);
        if let Some(before) = before.as_ref().filter(|before| watched.ends_limit(before, &answer)) {
            self.mark_limit(now, before);
        }
        for subject in watched.changed_subjects(before.as_ref(), removed.as_ref(), &answer) {
            self.changes.mark_changed(now, subject);
        }
        answer
    }

    /// Marks the [period](LimitPeriod) of the limit in this record, which ends now.
    fn mark_limit(&mut self, now: WallTime, record: &BucketRecord) {
        let bucket = &record.bucket;
        let has_versions = self.keys.iter().any(|(path, versions)| path.bucket == *bucket && !versions.kept.is_empty());
        if bucket.is_hidden() || !has_versions {
            return;
        }
        let subjects = Subject::setting_limit(bucket);
        let rows = subjects.iter().filter_map(|subject| self.changes.rows.get(&subject.to_string()));
        let since = rows.map(|row| WallTime::from_millis(row.change.revision)).max();
        self.changes.mark_changed(now, Subject::Limit(LimitPeriod::new(record, since)));
    }

    pub(super) fn about_change_log(&mut self, request: &ChangeLogRequest) -> Answer {
        match request {
            ChangeLogRequest::List { only_marked, after, limit } => {
                let from = after.as_ref().map_or(Bound::Unbounded, |after| Bound::Excluded(after.to_string()));
                let rows = self.changes.rows.range((from, Bound::Unbounded)).map(|(_, row)| row);
                let wanted = rows.filter(|row| row.is_marked || !only_marked);
                let changes = wanted.take(*limit).map(|row| row.change.clone()).collect();
                return Answer::ChangeLog(ChangePage { changes, is_partial: !self.is_whole() });
            }
            ChangeLogRequest::Logged(changes) => changes.iter().for_each(|change| self.changes.note_logged(change)),
            ChangeLogRequest::Forget(changes) => changes.iter().for_each(|change| self.changes.forget(change)),
            ChangeLogRequest::Adopt(changes) => changes.iter().for_each(|change| self.changes.adopt(change)),
        }
        Answer::Done
    }
}
