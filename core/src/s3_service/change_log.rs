//! Writes the [change log](crate::catalog::changes) to the data servers, and its checkpoints.
//!
//! When the catalog makes a change, it *marks* the subject of that change, such as a user or a bucket's setting. This module reads
//! the marked subjects, stores their entries as *batches*, which are versions of a hidden object, and then clears the marks.
//! A *checkpoint* stores all entries again, so that the older batches can be removed.
//!
//! Only one task of a server writes at a time, and it does so for all that are waiting. So a busy server stores few batches.

mod reencryption;
mod revival;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::task::{Poll, Waker};
use core::time::Duration;

pub(super) use self::reencryption::Reencryption;
use super::{BoxFuture, Service, Source};
use crate::api_server::messages::versions::NewVersion;
use crate::auth::access_key::AccessKey;
use crate::base::time::Instant;
use crate::catalog::changes::{self, Batch, Change, ChangePage, Entry, Fact, Subject, entries_of};
use crate::catalog::interface::{Answer, BucketRequest, ChangeLogRequest, Request};
use crate::catalog::query::{self, Query};
use crate::catalog::settings_copy::{self, Series};
use crate::catalog::{CatalogFailure, State, VersionRecord};
use crate::http::conditions::Conditions;
use crate::object::{Bucket, Metadata, Version};
use crate::s3::error::{ErrorCode, S3Error};

/// How many subjects or batches are listed at a time.
const PAGE: usize = 500;

/// A batch ends when it has this many bytes. The settings of a bucket can be long.
const MAX_BATCH_BYTES: usize = 1 << 20;

/// How long a client waits for the log. Most clients give up after 60 s. Encrypting the first access key in a process
/// takes seconds on a slow CPU.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(50);

/// How long a server waits for the log if no client does, and for how long a [`BACKLOG`] is not read again.
const BACKGROUND_TIMEOUT: Duration = Duration::from_secs(3);

/// If at least this many entries cannot be stored, further attempts pause for a while. Otherwise every deletion would read the
/// entries again, which would slow down the deletions that free full disks.
const BACKLOG: usize = 64;

/// The log needs one batch for so many bytes. A checkpoint is due if it has [many more](super::Settings::spare_batches).
const FULL_BATCH_BYTES: u64 = 4 << 10;

/// A checkpoint is also due if a batch is this old, so that expired entries are eventually removed.
const MAX_BATCH_AGE: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// A request has changed something, but cannot be acknowledged. HTTP: 503.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum UnknownOutcome {
    /// The change log cannot be written.
    #[error(
        "it is unknown whether this request is durable: the change is in effect, but is not on the data servers \
         yet, and would be lost if the catalog were lost. Lode keeps trying; `lode status` shows whether servers \
         are down or full, or the catalog is stale"
    )]
    NotLogged,
    /// The catalog has failed between two steps.
    #[error("it is unknown how much of this request was carried out: the catalog has failed or is full. Send it again")]
    InPart,
}

/// Changes whenever the catalog may have lost commits, as in a failover to a standby.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct CatalogGeneration(u64);

impl From<UnknownOutcome> for S3Error {
    fn from(unknown: UnknownOutcome) -> Self {
        Self::new(ErrorCode::ServiceUnavailable).with_message(unknown.to_string())
    }
}

/// Coordinates the tasks of one server that write the log. Each attempt is a *round*, and rounds are numbered from 1.
#[derive(Default)]
pub(super) struct Writers {
    /// The last round that has begun.
    begun: u64,
    /// The last round that has stored all marks.
    stored: u64,
    /// The last round that has stored a batch.
    with_batch: u64,
    is_writing: bool,
    /// When the last round has failed with a [`BACKLOG`].
    stuck_since: Option<Instant>,
    waiting: Vec<Waker>,
}

/// The right to write this round. It ends when this is dropped.
struct Turn<'a> {
    service: &'a Service,
    round: u64,
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        let waiting = self.service.host.state(|state| {
            state.writers.is_writing = false;
            core::mem::take(&mut state.writers.waiting)
        });
        waiting.into_iter().for_each(Waker::wake);
    }
}

impl Service {
    /// Stores on the data servers all changes that the catalog has made so far. A driver calls this every few seconds, for
    /// the changes that no client waits for, and those that another server has left.
    ///
    /// # Errors
    /// If the catalog fails, or if no object can be stored. The changes then stay marked.
    pub fn log_changes(&self) -> BoxFuture<'_, Result<(), S3Error>> {
        Box::pin(self.log_marked())
    }

    async fn log_marked(&self) -> Result<(), S3Error> {
        let Some(turn) = self.wait_for_turn().await else { return Ok(()) };
        let mut after = None;
        loop {
            let page = self.query_directly(marked_subjects(after)).await?;
            let stored = self.store_entries(self.read_entries(&page).await?).await;
            let is_stuck = stored.is_err() && page.changes.len() >= BACKLOG;
            let now = self.host.now();
            self.host.state(|state| state.writers.stuck_since = is_stuck.then_some(now));
            stored?;
            if !page.changes.is_empty() {
                self.host.state(|state| state.writers.with_batch = turn.round);
            }
            after = page.changes.get(PAGE - 1).map(|last| last.subject.clone());
            self.change_marks(ChangeLogRequest::Logged, page.changes).await?;
            if after.is_none() {
                self.host.state(|state| state.writers.stored = turn.round);
                return Ok(());
            }
        }
    }

    /// Like [`log_changes`](Self::log_changes), but it gives up after a few seconds, and does not tell of a failure.
    pub async fn try_to_log_changes(&self) {
        let _stay_marked = self.log_within(BACKGROUND_TIMEOUT).await;
    }

    /// Call this between a change and its acknowledgement. The change itself never waits for the log: deleting must work on full
    /// disks, and revoking a key while data servers are down.
    ///
    /// # Errors
    /// If the log cannot be written now. Its own error would say that nothing was changed.
    #[doc(hidden)]
    pub async fn log_for_client(&self) -> Result<(), UnknownOutcome> {
        self.log_changes_made_in(self.catalog_generation()).await
    }

    /// The generation of the catalog that has given the latest answer. Call this right after a request to the catalog: before one,
    /// the server may not have noticed an earlier failover.
    pub(super) fn catalog_generation(&self) -> CatalogGeneration {
        CatalogGeneration(self.host.catalog_generation())
    }

    /// Like [`log_for_client`](Self::log_for_client), for changes that began in this generation of the catalog.
    pub(super) async fn log_changes_made_in(&self, generation: CatalogGeneration) -> Result<(), UnknownOutcome> {
        if self.logs_later {
            return Ok(());
        }
        let earlier_round = self.host.state(|state| state.writers.begun);
        if !self.log_within(CLIENT_TIMEOUT).await {
            return Err(UnknownOutcome::NotLogged);
        }
        let has_stored_batch = self.host.state(|state| state.writers.with_batch) > earlier_round;
        if !has_stored_batch {
            self.confirm_absence_of_marks().await?;
        }
        // The catalog may have been lost and recovered meanwhile. All of its marks are then in the log, but it lacks this change.
        if self.catalog_generation() != generation {
            return Err(UnknownOutcome::InPart);
        }
        Ok(())
    }

    /// Checks that the catalog is current. Finding no marks proves nothing otherwise, because an empty catalog that has replaced a
    /// lost one has none either.
    pub(super) async fn confirm_absence_of_marks(&self) -> Result<(), UnknownOutcome> {
        Box::pin(self.confirm_catalog()).await.map_err(|_| UnknownOutcome::NotLogged)
    }

    /// Returns whether all changes are in the log.
    async fn log_within(&self, limit: Duration) -> bool {
        let stuck_since = self.host.state(|state| state.writers.stuck_since);
        let is_paused = stuck_since.is_some_and(|since| self.host.now() < since + BACKGROUND_TIMEOUT);
        if is_paused {
            return false;
        }
        self.host.within(limit, self.log_changes()).await == Some(Ok(()))
    }

    /// The service for a change of several steps, which writes no log. End with [`after_steps`](Self::after_steps).
    pub(super) fn in_steps(&self) -> Self {
        Self { logs_later: true, ..self.clone() }
    }

    /// Logs a change whose first step was made in the generation `began_in`. `rest` is the outcome of the others.
    pub(super) async fn after_steps(
        &self,
        began_in: CatalogGeneration,
        rest: Result<(), S3Error>,
    ) -> Result<(), S3Error> {
        rest.map_err(|error| if error.status() >= 500 { UnknownOutcome::InPart.into() } else { error })?;
        Ok(self.log_changes_made_in(began_in).await?)
    }

    /// Replaces the batches of the log by a checkpoint, if one is due. A driver calls this about once a minute. Several servers
    /// may do so at the same time, and it can be dropped at any time.
    ///
    /// # Errors
    /// If the catalog fails, or if no object can be stored.
    pub async fn compact_changes(&self) -> Result<(), S3Error> {
        let mut count = 0;
        let mut bytes = 0;
        let mut last = None;
        let mut before = None;
        let mut has_old = false;
        let mut has_future = false;
        while let batches @ [.., oldest] = &*self.batches_before(before).await? {
            for record in batches {
                let State::Object(stored) = &record.state else { continue };
                count += 1;
                bytes += stored.size_bytes;
                last = last.max(Some(record.version));
                has_future |= changes::is_in_future(record.written, self.host.time_of_day());
            }
            has_old = oldest.written + MAX_BATCH_AGE <= self.host.time_of_day();
            before = Some(oldest.version);
        }
        let is_requested = self.is_checkpoint_requested().await?;
        let has_many = count > self.config.spare_batches + bytes / FULL_BATCH_BYTES;
        let is_due = is_requested || has_old || has_many || (has_future && self.has_expired_limit().await?);
        if is_due { self.checkpoint(last).await } else { Ok(()) }
    }

    /// The catalog requests a checkpoint with the special subject `All`.
    async fn is_checkpoint_requested(&self) -> Result<bool, S3Error> {
        let first = self.query_directly(query::all_changes(None, 1)).await?;
        Ok(first.changes.iter().any(|change| change.subject == Subject::All))
    }

    /// Whether a checkpoint would forget a [period](changes::LimitPeriod). If the clock was set back, that must happen soon.
    async fn has_expired_limit(&self) -> Result<bool, S3Error> {
        // Periods sort right after the access keys. Starting there skips the kept versions, which can be very many.
        let mut after = "zzzzzzzz".parse().ok().map(Subject::Key);
        loop {
            let page = self.query_directly(all_subjects(after)).await?;
            let last = page.changes.get(PAGE - 1).map(|last| last.subject.clone());
            after = last.filter(|last| matches!(last, Subject::Key(_) | Subject::Limit(_)));
            let periods = page.changes.into_iter().filter(|change| matches!(change.subject, Subject::Limit(_)));
            let mut entries = periods.map(|change| Entry::new(change, Fact::Gone));
            if entries.any(|entry| entry.has_expired(self.host.time_of_day(), &BTreeSet::new())) {
                return Ok(true);
            }
            if after.is_none() {
                return Ok(false);
            }
        }
    }

    /// Stores all entries again, and removes the batches up to this one.
    async fn checkpoint(&self, last: Option<Version>) -> Result<(), S3Error> {
        let mut after = None;
        let mut checkpoint_requests = Vec::new();
        loop {
            let mut page = self.query_directly(all_subjects(after)).await?;
            // Only a catalog that has everything can tell what the log no longer needs.
            if page.is_partial {
                return Ok(());
            }
            after = page.changes.get(PAGE - 1).map(|last| last.subject.clone());
            checkpoint_requests.extend(page.changes.extract_if(.., |change| change.subject == Subject::All));
            let now = self.host.time_of_day();
            let entries = self.read_entries(&page).await?;
            let buckets = entries.iter().filter_map(Entry::bucket_of_gone_version).cloned().collect();
            let versioned = self.versioned_among(buckets).await?;
            let (expired, needed): (Vec<_>, _) =
                entries.into_iter().partition(|entry| entry.has_expired(now, &versioned));
            self.store_entries(needed).await?;
            self.change_marks(ChangeLogRequest::Forget, expired.into_iter().map(|entry| entry.change).collect())
                .await?;
            if after.is_none() {
                break;
            }
        }
        self.change_marks(ChangeLogRequest::Forget, checkpoint_requests).await?;
        // A checkpoint is acknowledged before its last copy is written, so the batches that it replaces stay for a while.
        self.host.sleep(self.config.replaced_batches_stay).await;
        while let batches @ [_, ..] = &*self.batches_before(Some(Version::after(last))).await? {
            for record in batches {
                self.remove_permanently(changes::path(), record.version).await?;
            }
        }
        Ok(())
    }

    /// Those of these buckets whose versioning is enabled or suspended.
    async fn versioned_among(&self, buckets: BTreeSet<Bucket>) -> Result<BTreeSet<Bucket>, S3Error> {
        let mut versioned = BTreeSet::new();
        for bucket in buckets {
            let record = self.query_directly(query::bucket_records(Some(bucket))).await?.pop();
            if let Some(record) = record
                && record.versioning.is_some()
            {
                versioned.insert(record.bucket);
            }
        }
        Ok(versioned)
    }

    /// Waits until this task may write. `None` if a round that began in the meantime has stored all marks.
    async fn wait_for_turn(&self) -> Option<Turn<'_>> {
        let needed = self.host.state(|state| state.writers.begun + 1);
        let round = core::future::poll_fn(|context| {
            self.host.state(|state| {
                let writers = &mut state.writers;
                if writers.stored >= needed {
                    return Poll::Ready(None);
                }
                if writers.is_writing {
                    writers.waiting.push(context.waker().clone());
                    return Poll::Pending;
                }
                writers.is_writing = true;
                writers.begun += 1;
                Poll::Ready(Some(writers.begun))
            })
        });
        round.await.map(|round| Turn { service: self, round })
    }

    async fn read_entries(&self, page: &ChangePage) -> Result<Vec<Entry>, S3Error> {
        entries_of(page, self).await.map_err(unavailable)
    }

    async fn change_marks(
        &self,
        make_request: fn(Vec<Change>) -> ChangeLogRequest,
        changes: Vec<Change>,
    ) -> Result<(), S3Error> {
        if changes.is_empty() {
            return Ok(());
        }
        // The API server's state machine sends this only to the catalog that has taken the batch, and not to a standby that lacks it.
        self.ask_machine(Request::ChangeLog(make_request(changes))).await.map(drop)
    }

    /// Some batches, latest first.
    async fn batches_before(&self, before: Option<Version>) -> Result<Vec<VersionRecord>, S3Error> {
        self.query_directly(query::versions(changes::path(), before, PAGE)).await
    }

    async fn store_entries(&self, entries: Vec<Entry>) -> Result<(), S3Error> {
        let metadata = self.metadata_for(&entries).await;
        self.store_batches(entries, metadata).await
    }

    async fn store_batches(&self, entries: Vec<Entry>, metadata: Metadata) -> Result<(), S3Error> {
        let series =
            if entries.iter().any(|entry| entry.change.subject.is_setting()) { self.series().await? } else { None };
        let lines: Vec<String> = entries.iter().map(|entry| entry.to_string() + "\n").collect();
        let mut lines = lines.into_iter().peekable();
        while lines.peek().is_some() {
            let mut text = Batch { series, entries: Vec::new() }.to_string();
            while text.len() < MAX_BATCH_BYTES
                && let Some(line) = lines.next()
            {
                text += &line;
            }
            self.store_batch(text, metadata.clone()).await?;
        }
        Ok(())
    }

    /// The series ID of the settings copy, if there is one. With it, a recovery tells the settings of a lost catalog from
    /// those of an empty one that was used in its place.
    async fn series(&self) -> Result<Option<Series>, S3Error> {
        let copy = self.query_directly(query::version(settings_copy::path(), None)).await?;
        Ok(copy.and_then(|copy| Series::of_version(&copy.record)))
    }

    async fn store_batch(&self, text: String, metadata: Metadata) -> Result<(), S3Error> {
        let path = changes::path();
        let declared_bytes = Some(text.len() as u64);
        let new = NewVersion { path, declared_bytes, conditions: Conditions::default(), content_type: None, metadata };
        let content = alloc::vec![Source::Bytes(text.into_bytes())];
        match self.store(new.clone(), content.clone(), Vec::new()).await {
            Err(error) if error.code() == ErrorCode::NoSuchBucket => {
                self.ask_machine(Request::Bucket(BucketRequest::Create { bucket: new.path.bucket.clone() })).await?;
                self.store(new, content, Vec::new()).await.map(drop)
            }
            stored => stored.map(drop),
        }
    }

    /// Sends a query straight to the catalog, and not through the API server's state machine.
    /// So it does not wait while the machine checks the catalog, its answer may be stale, and it writes no change log.
    pub(super) async fn query_directly<T>(&self, query: Query<T>) -> Result<T, S3Error> {
        changes::fetch(self, query).await.map_err(unavailable)
    }
}

impl changes::Source for Service {
    fn ask(&self, request: Request) -> BoxFuture<'_, Result<Answer, CatalogFailure>> {
        Box::pin(async move { self.host.ask_catalog(request.into()).await.map(Into::into) })
    }

    fn seal(&self, key: AccessKey) -> BoxFuture<'_, Option<String>> {
        self.host.seal(key)
    }

    fn seal_text(&self, text: String) -> BoxFuture<'_, Option<String>> {
        self.host.seal_text(text)
    }
}

/// Lists a page of the subjects whose latest change is not in the log yet.
pub(super) fn marked_subjects(after: Option<Subject>) -> Query<ChangePage> {
    query::unlogged_changes(after, PAGE)
}

/// Lists a page of all subjects, whether they are marked or not.
fn all_subjects(after: Option<Subject>) -> Query<ChangePage> {
    query::all_changes(after, PAGE)
}

fn unavailable(failure: CatalogFailure) -> S3Error {
    let message = alloc::format!("The change is not on the data servers yet: {}.", failure.into_reason());
    S3Error::new(ErrorCode::ServiceUnavailable).with_message(message)
}
