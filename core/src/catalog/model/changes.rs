//! The subjects of the [change log](crate::catalog::changes) in the in-memory catalog.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString as _};
use core::ops::Bound;

use super::{At, Catalog};
use crate::base::time::WallTime;
use crate::catalog::changes::Watched;
use crate::catalog::changes::subject::{Change, ChangePage, OPEN, Subject};
use crate::catalog::history::{self, Readers, Watch, at_once};
use crate::catalog::interface::{Answer, ChangeLogRequest, Request, VersionRequest};
use crate::catalog::uploads::id::UploadId;
use crate::object::Bucket;

/// The subjects by their texts, and whether each is marked.
#[derive(Debug, Clone, Default)]
pub(super) struct Changes(BTreeMap<String, (Change, bool)>);

impl Changes {
    pub(super) fn changed(&mut self, now: WallTime, subject: Subject) {
        let (change, is_marked) = self.0.entry(subject.to_string()).or_insert((Change { subject, revision: 0 }, true));
        (change.revision, *is_marked) = (now.as_millis().max(change.revision + 1), true);
    }

    pub(super) fn upload_added(&mut self, id: &UploadId) {
        self.add(OPEN, Subject::Upload(id.clone()));
    }

    /// Marks a subject, unless it is known. Returns its revision.
    pub(super) fn add(&mut self, revision: u64, subject: Subject) -> u64 {
        self.0.entry(subject.to_string()).or_insert((Change { subject, revision }, true)).0.revision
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
        let Some(readers) = history::watched_bucket(request).and_then(|bucket| self.readers(now, bucket)) else {
            return self.carry_out_and_mark(now, request);
        };
        let Ok(watch) = at_once(Watch::begin(&mut At { catalog: self, now }, now, &readers, request, cause));
        let answer = if let Some(commit) = request.as_commit() {
            let is_marker = matches!(request, Request::Version(VersionRequest::CommitMarker(_)));
            self.commit((now, watch.time()), commit, is_marker)
        } else if watch.marks_itself() {
            self.carry_out(now, request)
        } else {
            self.carry_out_and_mark(now, request)
        };
        let Ok(answer) = at_once(watch.end(&mut At { catalog: self, now }, answer));
        answer
    }

    pub(super) fn readers(&mut self, now: WallTime, bucket: &Bucket) -> Option<Readers> {
        let Ok(readers) = at_once(Readers::load(&mut At { catalog: self, now }, bucket));
        readers
    }

    fn carry_out_and_mark(&mut self, now: WallTime, request: &Request) -> Answer {
        let Some(watched) = Watched::new(request) else { return self.carry_out(now, request) };
        let before = watched.bucket_to_read().and_then(|bucket| self.buckets.settings(bucket));
        let removed = watched.version_to_read().and_then(|(path, version)| self.read(path, Some(version)));
        let (before, removed) = (before.map(|before| before.record), removed.map(|found| found.record));
        let answer = self.carry_out(now, request);
        for subject in watched.changed_subjects(before.as_ref(), removed.as_ref(), &answer) {
            self.changes.changed(now, subject);
        }
        answer
    }

    pub(super) fn about_change_log(&mut self, request: &ChangeLogRequest) -> Answer {
        match request {
            ChangeLogRequest::List { only_marked, after, limit } => {
                let from = after.as_ref().map_or(Bound::Unbounded, |after| Bound::Excluded(after.to_string()));
                let rows = self.changes.0.range((from, Bound::Unbounded)).map(|(_, row)| row);
                let wanted = rows.filter(|(_, is_marked)| *is_marked || !only_marked);
                let changes = wanted.take(*limit).map(|(change, _)| change.clone()).collect();
                let is_partial = self.status.is_stale || self.clearing.may_lack_objects;
                return Answer::ChangeLog(ChangePage { changes, is_partial });
            }
            ChangeLogRequest::Logged(changes) => {
                for logged in changes {
                    if let Some((change, is_marked)) = self.changes.0.get_mut(&logged.subject.to_string()) {
                        *is_marked &= change != logged;
                    }
                }
            }
            ChangeLogRequest::Forget(changes) => {
                for expired in changes {
                    let text = expired.subject.to_string();
                    if self.changes.0.get(&text).is_some_and(|(change, _)| change == expired) {
                        self.changes.0.remove(&text);
                    }
                }
            }
            ChangeLogRequest::Adopt(changes) => {
                for Change { subject, revision } in changes {
                    let new = (Change { subject: subject.clone(), revision: 0 }, false);
                    let (change, is_marked) = self.changes.0.entry(subject.to_string()).or_insert(new);
                    (change.revision, *is_marked) =
                        (change.revision.max(*revision), *is_marked || subject.is_setting());
                }
            }
        }
        Answer::Done
    }
}
