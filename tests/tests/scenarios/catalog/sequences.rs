//! Sends the same sequence of requests to a catalog and to the model, and compares their answers.

use std::cell::RefCell;
use std::collections::BTreeMap;

use lode_core::base::time::WallTime;
use lode_core::catalog::changes::Subject;
use lode_core::catalog::interface::{
    Answer, BlobAnswer, BucketAnswer, ChangeLogRequest, GarbageRequest, ListAnswer, ListRequest, RecoveryAnswer,
    Request, UploadAnswer, VersionAnswer, VersionRequest,
};
use lode_core::catalog::model::Catalog as Model;
use lode_core::catalog::origins::{OriginAnswer, OriginRequest};
use lode_core::catalog::stale::CatalogId;
use lode_core::catalog::uploads::query_of_uploads;
use lode_core::catalog::{BucketRecord, KeyAnswer, Upload, UploadRequest};
use lode_core::object::{Bucket, ObjectPath, Version};
use lode_smol::catalog::Catalog;
use proptest::strategy::Strategy as _;
use proptest::test_runner::{Config, TestCaseError, TestRunner};

use super::requests::{all_that_is_there, sequence};
use super::{history, origins, shards, sharing, tombstones, traps, uploads};

/// Every version that is committed here is written later than this time.
const OUR_DAYS_MILLIS: u64 = 1_600_000_000_000;

/// The time of the model's clock, which stands still.
const MODEL_NOW: WallTime = WallTime::from_millis(OUR_DAYS_MILLIS + 1);

/// Compares a catalog with the model, using the known [`traps`] and `cases` random sequences. Each sequence starts with
/// a catalog that contains only the bucket `objects`. If a random sequence fails, the shortest failing one is reported.
///
/// # Panics
/// If an answer differs from the model's.
pub(crate) fn agree_with_the_model(cases: u32, new_and_empty: impl Fn() -> Box<dyn Catalog>) {
    let agree = |requests: Vec<Request>| {
        let catalog = new_and_empty();
        let compared = Compared::with(&*catalog);
        let all = all_that_is_there().into_iter().chain(uploads::all_that_is_there());
        let changes = [true, false].map(|only_marked| ChangeLogRequest::List { only_marked, after: None, limit: 1000 });
        requests
            .into_iter()
            .chain(all)
            .chain(changes.map(Request::ChangeLog))
            .try_for_each(|request| compared.ask(&request))
    };
    traps::all()
        .into_iter()
        .chain(uploads::traps())
        .chain([sharing::trap(), sharing::exchange(), shards::trap()])
        .try_for_each(agree)
        .unwrap_or_else(|error| panic!("{error}"));
    let config = Config { cases, source_file: Some(file!()), max_shrink_iters: 2000, ..Config::default() };
    for sequences in [
        sequence().boxed(),
        uploads::sequence().boxed(),
        sharing::sequence().boxed(),
        tombstones::sequence().boxed(),
        origins::sequence().boxed(),
    ] {
        TestRunner::new(config.clone()).run(&sequences, agree).unwrap_or_else(|error| panic!("{error}"));
    }
    history::agree_with_the_model(cases.div_ceil(4), &new_and_empty);
}

/// A catalog and the model to compare it with.
struct Compared<'a> {
    catalog: &'a dyn Catalog,
    model: RefCell<Model>,
    written: RefCell<BTreeMap<ObjectPath, BTreeMap<Version, WallTime>>>,
}

impl<'a> Compared<'a> {
    fn with(catalog: &'a dyn Catalog) -> Self {
        Self { catalog, model: RefCell::new(Model::new()), written: RefCell::default() }
    }

    fn ask(&self, request: &Request) -> Result<(), TestCaseError> {
        // Durations in the requests are either zero or endless, so the model's clock can stand still.
        let mut expected = self.model.borrow_mut().execute(MODEL_NOW, request);
        forget_creations(&mut expected);
        each_time(request, &mut expected, &mut |_, _, at| {
            if at.as_millis() >= OUR_DAYS_MILLIS {
                *at = WallTime::EPOCH;
            }
            Ok(())
        })?;
        let answer = smol::block_on(self.catalog.execute(request.clone()));
        if matches!(request, Request::Garbage(GarbageRequest::Clear { .. } | GarbageRequest::ClearLater { .. })) {
            // The catalog forgets the version numbers of the parts that it removes. If their upload is restored, they are
            // numbered from 1 again.
            self.written.borrow_mut().retain(|path, _| path.bucket != Bucket::uploads());
        }
        let mut answer = answer.map_err(|failure| fail(request, &failure.to_string()))?;
        forget_creations(&mut answer);
        // Checks the times in the answer and replaces them by one that is the same for both.
        each_time(request, &mut answer, &mut |path, version, at| self.take_time(path, version, at))?;
        if answer == expected { Ok(()) } else { Err(fail(request, &format!("{answer:?}, and not {expected:?}"))) }
    }

    /// Checks that the time of a version never changes, is not before the time of earlier versions, and is recent. Only
    /// a restored version keeps its old time, which is compared with the model's.
    fn take_time(&self, path: &ObjectPath, version: Version, at: &mut WallTime) -> Result<(), TestCaseError> {
        if (1..OUR_DAYS_MILLIS).contains(&at.as_millis()) {
            return Ok(());
        }
        let at = std::mem::replace(at, WallTime::EPOCH);
        let mut written = self.written.borrow_mut();
        let times = written.entry(path.clone()).or_default();
        let before = times.range(..version).next_back().map(|(_, time)| *time);
        let after = times.range(version..).next().map(|(_, time)| *time);
        let told_before = times.insert(version, at);
        let is_sound = at.as_millis() >= OUR_DAYS_MILLIS
            && told_before.is_none_or(|told| told == at)
            && before.is_none_or(|before| before <= at)
            && after.is_none_or(|after| at <= after);
        if is_sound { Ok(()) } else { Err(TestCaseError::fail(format!("{path} v{version} was written at {at:?}"))) }
    }
}

type OnTime<'a> = &'a mut dyn FnMut(&ObjectPath, Version, &mut WallTime) -> Result<(), TestCaseError>;

/// Calls `on` with the time of each version in the answer.
fn each_time(request: &Request, answer: &mut Answer, on: OnTime<'_>) -> Result<(), TestCaseError> {
    if let (
        Request::Version(
            VersionRequest::Commit(commit)
            | VersionRequest::CommitMarker(commit)
            | VersionRequest::ShareBlob { manifest: commit, .. },
        ),
        Answer::Version(VersionAnswer::Written(written)),
    ) = (request, &mut *answer)
    {
        let version = written.version;
        written.written.as_mut().map_or(Ok(()), |at| on(&commit.path, version, at))?;
    }
    if let (Request::Version(VersionRequest::Read { path, .. }), Answer::Version(VersionAnswer::Found(Some(found)))) =
        (request, &mut *answer)
    {
        on(path, found.record.version, &mut found.record.written)?;
    }
    if let (
        Request::Version(VersionRequest::ReadMany { bucket, keys }),
        Answer::Version(VersionAnswer::FoundMany(found)),
    ) = (request, &mut *answer)
    {
        for (key, found) in keys.iter().zip(found) {
            let path = ObjectPath { bucket: bucket.clone(), key: key.clone() };
            found.as_mut().map_or(Ok(()), |found| on(&path, found.record.version, &mut found.record.written))?;
        }
    }
    if let (Request::List(ListRequest::VersionsOfKey { path, .. }), Answer::List(ListAnswer::VersionsOfKey(records))) =
        (request, &mut *answer)
    {
        records.iter_mut().try_for_each(|record| on(path, record.version, &mut record.written))?;
    }
    if let Answer::Blob(BlobAnswer::Listed(blobs)) = answer {
        blobs.iter_mut().try_for_each(|held| on(&held.path, held.record.version, &mut held.record.written))?;
    }
    let plain = request.as_origins().map(OriginRequest::plain);
    let (found, page) = match (request, &mut *answer) {
        (_, Answer::Version(VersionAnswer::FoundListed(found))) => (found.as_mut(), None),
        (_, Answer::List(ListAnswer::Versions(page))) => (None, page.as_mut()),
        (_, Answer::Origins(OriginAnswer::Found(found))) => (Some(&mut found.0), None),
        (_, Answer::Origins(OriginAnswer::Listed(page))) => (None, Some(&mut page.0)),
        _ => (None, None),
    };
    let request = plain.as_ref().unwrap_or(request);
    if let (Request::Version(VersionRequest::Find { path, .. }), Some(found)) = (request, found) {
        on(path, found.version, &mut found.written)?;
    }
    if let (Request::List(ListRequest::Versions(query)), Some(page)) = (request, page) {
        for listed in &mut page.versions {
            let path = ObjectPath { bucket: query.bucket.clone(), key: listed.key.clone() };
            on(&path, listed.version, &mut listed.written)?;
        }
    }
    if let (Request::Upload(UploadRequest::Parts { path, .. }), Answer::Upload(UploadAnswer::Parts(found))) =
        (request, &mut *answer)
    {
        found.current.iter_mut().try_for_each(|record| on(path, record.version, &mut record.written))?;
        for (key, record) in &mut found.parts {
            on(&ObjectPath { bucket: Bucket::uploads(), key: key.clone() }, record.version, &mut record.written)?;
        }
    }
    let uploads = query_of_uploads(None, 1);
    let listed = match (request, answer) {
        (Request::List(ListRequest::UploadMarkers { .. }), Answer::List(ListAnswer::Objects(Some(page)))) => {
            Some((&uploads, page))
        }
        (Request::List(ListRequest::Objects(query)), Answer::List(ListAnswer::Objects(Some(page)))) => {
            Some((query, page))
        }
        (Request::List(ListRequest::TaggedObjects(query)), Answer::List(ListAnswer::TaggedObjects(Some(tagged)))) => {
            Some((query, &mut tagged.page))
        }
        (Request::List(ListRequest::TaggedObjects(query)), Answer::Origins(OriginAnswer::Objects(page))) => {
            Some((query, &mut page.0.page))
        }
        _ => None,
    };
    if let Some((query, page)) = listed {
        for listed in &mut page.objects {
            let path = ObjectPath { bucket: query.bucket.clone(), key: listed.key.clone() };
            on(&path, listed.version, &mut listed.written)?;
        }
    }
    Ok(())
}

/// The clock of the catalog runs and the model's does not, so we compare only whether the time is known. The id of
/// a catalog is random.
fn forget_creations(answer: &mut Answer) {
    let forget = |record: &mut BucketRecord| {
        if let Some(created) = &mut record.created {
            *created = WallTime::EPOCH;
        }
        if let Some(versioning) = record.versioning.as_mut().filter(|set| set.since.as_millis() >= OUR_DAYS_MILLIS) {
            versioning.since = WallTime::from_millis(1);
        }
    };
    let forget_recent = |at: &mut WallTime| {
        if at.as_millis() >= OUR_DAYS_MILLIS {
            *at = WallTime::EPOCH;
        }
    };
    let forget_times =
        |upload: &mut Upload| upload.ended.iter_mut().chain([&mut upload.record.begun]).for_each(forget_recent);
    if let Answer::Upload(UploadAnswer::Row(Some(upload))) = answer {
        forget_times(upload);
    } else if let Answer::Upload(UploadAnswer::Parts(found)) = answer {
        found.upload.iter_mut().for_each(forget_times);
    } else if let Answer::Upload(UploadAnswer::Listed(records)) = answer {
        records.iter_mut().for_each(|record| forget_recent(&mut record.begun));
    } else if let Answer::Bucket(BucketAnswer::Records(buckets)) = answer {
        buckets.iter_mut().for_each(forget);
    } else if let Answer::Bucket(BucketAnswer::Settings(Some(settings))) = answer {
        forget(&mut settings.record);
    } else if let Answer::AccessKey(KeyAnswer::Keys(keys)) = answer {
        keys.iter_mut().for_each(|key| key.created = WallTime::EPOCH);
    } else if let Answer::LifecycleTurn(Some(turn)) = answer {
        turn.now = WallTime::EPOCH;
    } else if let Answer::ChangeLog(page) = answer {
        page.is_partial &= !page.changes.is_empty();
        for change in &mut page.changes {
            change.revision = 0;
            if let Subject::Deletion { created: Some(at), .. } | Subject::Removal { written: Some(at), .. } =
                &mut change.subject
            {
                *at = WallTime::EPOCH;
            } else if let Subject::Replaced { version, by, oldest, .. } = &mut change.subject {
                version.written = WallTime::EPOCH;
                by.written = WallTime::EPOCH;
                oldest.written = WallTime::EPOCH;
            } else if let Subject::Limit(period) = &mut change.subject {
                period.id.created = WallTime::EPOCH;
                period.since = WallTime::EPOCH;
            }
        }
        // The model's clock stands still, so buckets of one name may have been created at the same time.
        page.changes.sort_by(|one, other| one.subject.cmp(&other.subject));
        page.changes.dedup();
    } else if let Answer::Recovery(RecoveryAnswer::Compared(standing)) = answer {
        standing.id = CatalogId::new(0);
    }
}

fn fail(request: &Request, what: &str) -> TestCaseError {
    TestCaseError::fail(format!("{request:?} was answered by {what}"))
}
