//! Reads the present state of marked subjects from a catalog, as entries for the change log.
//!
//! A *subject* is something that the log has an entry for. The catalog *marks* it while the log lacks its latest change.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use futures_util::future::{BoxFuture, try_join_all};

use super::entry::{Entry, Fact, LoggedKey, LoggedRecord};
use super::field::BucketField;
use super::subject::{Change, ChangePage, Subject};
use crate::auth::access_key::AccessKey;
use crate::catalog::failure::CatalogFailure;
use crate::catalog::history::rows::{BucketId, Neighbours};
use crate::catalog::interface::{Answer, Request};
use crate::catalog::lock::configuration::BucketLock;
use crate::catalog::query::{self, Query};
use crate::catalog::record::{State, VersionRecord};
use crate::catalog::share;
use crate::catalog::uploads::table::{Completion, Upload};
use crate::catalog::version_listing::WhichVersion;
use crate::object::origin::Origin;
use crate::object::{Bucket, ObjectPath, Version, VersionLabel};

/// How many subjects are read concurrently.
const AT_A_TIME: usize = 8;

/// The same for kept versions. There is one for each overwrite, and a catalog can read many of them with one statement.
const KEPT_AT_A_TIME: usize = 64;

/// How often a field of a bucket is read if it changes each time.
const DATING_ATTEMPTS: usize = 16;

/// More than a bucket has settings.
const MOST_FIELDS: usize = 100;

/// The catalog that entries are read from.
pub(crate) trait Source: Sync {
    fn ask(&self, request: Request) -> BoxFuture<'_, Result<Answer, CatalogFailure>>;

    /// Encrypts an access key, if that is possible.
    fn seal(&self, key: AccessKey) -> BoxFuture<'_, Option<String>>;

    /// Encrypts a text with a secret, if that is possible.
    fn seal_text(&self, _: String) -> BoxFuture<'_, Option<String>> {
        Box::pin(core::future::ready(None))
    }
}

/// Reads the subjects of a page as they are now.
///
/// # Errors
/// If the catalog fails.
pub(crate) async fn entries_of(page: &ChangePage, source: &impl Source) -> Result<Vec<Entry>, CatalogFailure> {
    let mut entries = Vec::with_capacity(page.changes.len());
    let is_kept = |change: &Change| matches!(change.subject, Subject::Kept { .. });
    for alike in page.changes.chunk_by(|one, next| is_kept(one) == is_kept(next)) {
        let at_a_time = if alike.iter().all(is_kept) { KEPT_AT_A_TIME } else { AT_A_TIME };
        for some in alike.chunks(at_a_time) {
            entries.extend(try_join_all(some.iter().map(|change| read_entry(change, page, source))).await?);
        }
    }
    add_revived_buckets(&mut entries, source).await?;
    Ok(entries)
}

/// An undo may bring a bucket back after it was read as missing, and before it is read as a deleted bucket. Then neither entry
/// has its settings, and a recovery could not restore the bucket for the writes that follow. So it is read again.
async fn add_revived_buckets(entries: &mut Vec<Entry>, source: &impl Source) -> Result<(), CatalogFailure> {
    let no_longer_deleted = entries.iter().filter_map(|entry| {
        let Subject::DeletedBucket(id) = &entry.change.subject else { return None };
        (entry.fact == Fact::Gone).then(|| (id.clone(), entry.change.revision))
    });
    for (id, revision) in Vec::from_iter(no_longer_deleted) {
        let subject = Subject::Bucket(id.bucket.clone());
        let listed = entries.iter().position(|entry| entry.change.subject == subject);
        if listed.is_some_and(|index| entries[index].fact != Fact::Gone) {
            continue;
        }
        let live = fetch(source, query::bucket_configuration(id.bucket.clone())).await?;
        let Some(settings) = live.filter(|live| BucketId::from_record(&live.record) == id) else { continue };
        match listed {
            Some(index) => entries[index].fact = Fact::Bucket(settings),
            // The bucket's own entry is in another page.
            None => entries.push(Entry::new(Change { subject, revision }, Fact::Bucket(settings))),
        }
    }
    Ok(())
}

/// Reads a subject's fact and the key's [oldest version](Entry::oldest), and then the [labels](Entry::labels) of the writes that
/// these may result from.
async fn read_entry(change: &Change, page: &ChangePage, source: &impl Source) -> Result<Entry, CatalogFailure> {
    if let Subject::BucketField { bucket, field } = &change.subject
        && applies_from_its_revision(field)
    {
        return read_dated_entry(change.clone(), bucket, page, source).await;
    }
    let fact = read_fact(&change.subject, page, source).await?;
    let mut entry = Entry::new(change.clone(), fact);
    // A write is committed before its label is stored. These three facts can result from such a write, and a recovery must not
    // apply them while it drops that write for lack of a label. So the entry carries the label.
    let (path, completed) = match (&change.subject, &entry.fact) {
        (Subject::Kept { id, key, .. }, Fact::Kept(_)) => (id.path(key.clone()), None),
        (Subject::Removal { path, .. }, Fact::GoneAfter(_)) => (path.clone(), None),
        (_, Fact::Completion(completion)) => (completion.record.path.clone(), Some(completion.made.version)),
        _ => return Ok(entry),
    };
    if has_live_version_below(&entry.fact) {
        entry.oldest = fetch(source, query::history::oldest(path.clone())).await?.unwrap_or_default();
    }
    let latest = fetch(source, query::version(path.clone(), None)).await?.map(|found| found.record.label());
    entry.labels.extend(latest);
    if completed.is_some() && completed != latest.map(|latest| latest.version) {
        entry.labels.extend(fetch(source, query::version(path, completed)).await?.map(|found| found.record.label()));
    }
    Ok(entry)
}

fn has_live_version_below(fact: &Fact) -> bool {
    matches!(fact, Fact::GoneAfter(Some(_))) || matches!(fact, Fact::Kept(kept) if kept.neighbours.below.is_some())
}

/// Whether a recovery applies this field to the versions that were written after the revision of its entry.
fn applies_from_its_revision(field: &BucketField) -> bool {
    match field {
        BucketField::Retention | BucketField::Versioning => true,
        BucketField::Setting(name) => BucketLock::is_setting(name),
    }
}

/// Reads a field of a bucket together with the revision that belongs to it. The field may have changed again since it was listed,
/// and with the listed revision the new value would seem older than it is.
async fn read_dated_entry(
    mut change: Change,
    bucket: &Bucket,
    page: &ChangePage,
    source: &impl Source,
) -> Result<Entry, CatalogFailure> {
    for _ in 0..DATING_ATTEMPTS {
        let fact = read_fact(&change.subject, page, source).await?;
        // The subjects of a bucket's fields follow directly after that of the bucket.
        let fields = fetch(source, query::all_changes(Some(Subject::Bucket(bucket.clone())), MOST_FIELDS)).await?;
        match fields.changes.into_iter().find(|now| now.subject == change.subject && now.revision > change.revision) {
            Some(later) => change = later,
            None => return Ok(Entry::new(change, fact)),
        }
    }
    Err(CatalogFailure::Unavailable { reason: format!("the settings of the bucket {bucket} keep changing") })
}

/// Returns `Fact::Gone` if the catalog does not have the subject, or if the subject's text already says everything.
async fn read_fact(subject: &Subject, page: &ChangePage, source: &impl Source) -> Result<Fact, CatalogFailure> {
    let fact = match subject.clone() {
        Subject::All
        | Subject::Deletion { .. }
        | Subject::Limit(_)
        | Subject::Replaced { .. }
        | Subject::Rejected { .. }
        | Subject::Void(_) => None,
        Subject::Kept { id, key, version, written } => {
            let locate = query::history::locate(id, key, VersionLabel { version, written });
            let mut found = fetch(source, locate).await?.unwrap_or_default();
            // A catalog that may lack versions cannot vouch that none lie between this one and its neighbours.
            if page.is_partial
                && let Some(whereabouts) = &mut found
            {
                whereabouts.neighbours = Neighbours::default();
            }
            found.map(|whereabouts| Fact::Kept(whereabouts.into()))
        }
        Subject::DeletedBucket(id) => {
            fetch(source, query::history::deleted_bucket(id)).await?.unwrap_or_default().map(Fact::Bucket)
        }
        // Nor can it vouch that the versions below a removed one are gone.
        Subject::Removal { .. } if page.is_partial => None,
        Subject::Removal { path, version, .. } => {
            let earlier = fetch(source, query::versions(path, Some(version), 1)).await?;
            Some(Fact::GoneAfter(earlier.first().map(|record| record.version)))
        }
        Subject::Bucket(bucket) | Subject::BucketField { bucket, .. } => {
            fetch(source, query::bucket_configuration(bucket)).await?.map(Fact::Bucket)
        }
        Subject::Key(id) => match fetch(source, query::access_keys(Some(id))).await?.pop() {
            Some(key) => Some(Fact::Key(LoggedKey { is_enabled: key.is_enabled, sealed: source.seal(key).await })),
            None => None,
        },
        Subject::Identity(name) => match fetch(source, query::admin_record(&name)).await?.pop() {
            Some((_, record)) if record.has_secret() => {
                Some(Fact::Identity(LoggedRecord::Sealed(source.seal_text(record.to_json().to_string()).await)))
            }
            found => found.map(|(_, record)| Fact::Identity(LoggedRecord::Plain(record.into()))),
        },
        Subject::Version { path, version } | Subject::VersionField { path, version, .. } => {
            read_version(path, version, source).await?
        }
        Subject::Upload(id) => match fetch(source, query::upload(id)).await? {
            Some(Upload { record, ended: None, .. }) => Some(Fact::Upload(record.into())),
            Some(Upload { record, ended: Some(ended), completed, .. }) => {
                completed.map(|made| Fact::Completion(Box::new(Completion { record, ended, made })))
            }
            None => None,
        },
        // The version's former blob is now the only part of the upload that `pieces` names. The entry has that part's record.
        Subject::Sharing { pieces, .. } => match share::part_in(&pieces) {
            Some(path) => fetch(source, query::version(path, None)).await?.map(|part| Fact::Version(part.record)),
            None => None,
        },
    };
    Ok(fact.unwrap_or(Fact::Gone))
}

/// Returns `None` if the version is gone, or is a tombstone that has neither the ID `null` nor an origin.
async fn read_version(path: ObjectPath, number: Version, source: &impl Source) -> Result<Option<Fact>, CatalogFailure> {
    let Some(record) = fetch(source, query::version(path.clone(), Some(number))).await?.map(|found| found.record)
    else {
        return Ok(None);
    };
    if record.state != State::Tombstone {
        return Ok(Some(Fact::Version(record)));
    }
    let which = WhichVersion::Number(number);
    let marker = match fetch(source, query::origins::find(path.clone(), which)).await? {
        // A catalog that another program implements knows no origins, and answers only this second request.
        None => fetch(source, query::listed_version(path.clone(), which)).await?.map(|listed| (listed, None)),
        found => found,
    };
    let Some((listed, origin)) = marker else { return read_hidden_marker(path, record, source).await };
    Ok(marker_fact(record, listed.is_null, origin))
}

/// While a bucket keeps no old versions, its delete markers are not listed. They appear when its limit is raised.
async fn read_hidden_marker(
    path: ObjectPath,
    record: VersionRecord,
    source: &impl Source,
) -> Result<Option<Fact>, CatalogFailure> {
    let Some(bucket) = fetch(source, query::bucket_configuration(path.bucket)).await? else { return Ok(None) };
    let label = VersionLabel { version: record.version, written: record.written };
    let locate = query::history::locate(BucketId::from_record(&bucket.record), path.key, label);
    let live = fetch(source, locate).await?.unwrap_or_default().filter(|found| found.gone.is_none());
    Ok(live.and_then(|found| marker_fact(record, found.is_null_marker, found.marker_origin)))
}

fn marker_fact(record: VersionRecord, is_null: bool, origin: Option<Origin>) -> Option<Fact> {
    (is_null || origin.is_some()).then(|| Fact::of_version(record, is_null, origin))
}

/// Asks the catalog of the source.
///
/// # Errors
/// If the catalog fails.
pub(crate) async fn fetch<T>(source: &impl Source, query: Query<T>) -> Result<T, CatalogFailure> {
    let (request, reader) = query.into_parts();
    reader.read(source.ask(request).await?)
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;
    use crate::base::time::WallTime;
    use crate::catalog::interface::BucketRequest;
    use crate::catalog::model::Catalog;
    use crate::catalog::versioning::Versioning;

    /// Answers reads from a catalog that no longer changes.
    struct Fixed(Catalog);

    impl Source for Fixed {
        fn ask(&self, request: Request) -> BoxFuture<'_, Result<Answer, CatalogFailure>> {
            Box::pin(core::future::ready(Ok(self.0.clone().execute(WallTime::from_millis(9000), &request))))
        }

        fn seal(&self, _: AccessKey) -> BoxFuture<'_, Option<String>> {
            Box::pin(core::future::ready(None))
        }
    }

    #[test]
    fn a_versioning_that_has_changed_since_it_was_listed_gets_the_time_of_that_change() {
        let bucket: Bucket = "photos".parse().unwrap();
        let set = |versioning| Request::Bucket(BucketRequest::SetVersioning { bucket: bucket.clone(), versioning });
        let mut source = Fixed(Catalog::new());
        source
            .0
            .execute(WallTime::from_millis(1000), &Request::Bucket(BucketRequest::Create { bucket: bucket.clone() }));
        source.0.execute(WallTime::from_millis(2000), &set(Versioning::Suspended));
        let listed = fetch(&source, query::unlogged_changes(None, 10)).now_or_never().unwrap().unwrap();
        source.0.execute(WallTime::from_millis(3000), &set(Versioning::Enabled));

        let entries = entries_of(&listed, &source).now_or_never().unwrap().unwrap();
        let subject = Subject::BucketField { bucket, field: BucketField::Versioning };
        let entry = entries.iter().find(|entry| entry.change.subject == subject).unwrap();
        assert_eq!(entry.change.revision, 3000);
    }
}
