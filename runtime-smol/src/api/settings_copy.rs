//! Keeps the [copy of the settings](lode_core::catalog::settings_copy) on the data servers up to date.
//!
//! This happens beside the requests, so a key can be revoked while data servers are down. An API server compares the copy with
//! the catalog when it starts, after each change that it has made, and once an hour in case another one was killed first.
//! Every few seconds, it also checks that its root secret decrypts the copy and the change log.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use async_io::Timer;
use lode_core::api_server::messages::ApiResponse;
use lode_core::api_server::messages::versions::NewVersion;
use lode_core::base::checksum::Checksum;
use lode_core::catalog::changes::{Change, Subject};
use lode_core::catalog::interface::{BucketRequest, ChangeLogRequest, Request};
use lode_core::catalog::settings_copy::{self, SecretWatch, Series};
use lode_core::catalog::stale::{CatalogStatus, Reading};
use lode_core::catalog::{VersionRecord, query};
use lode_core::http::refusal::Refusal;
use lode_core::s3::completion::unchanged;
use lode_core::s3::error::S3Error;
use lode_core::s3_service::{Service, Source};

use super::node::Node;
use super::versions::{CopiesBody, StoredBody, store};
use crate::base::clock::{time_of_day, within};
use crate::catalog::Catalog;
use crate::catalog::settings::{SealingKey, Secret, Settings, SettingsError, known_copy};
use crate::node::engine::Engine;

/// The shortest and the longest pause between two comparisons. It doubles with each failure.
const PAUSE: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));

/// The shortest pause with a key of the store's own. That store rebuilds its catalog unasked, so its copy must not lag.
const SHORT_PAUSE: Duration = Duration::from_millis(100);

/// With many buckets, the pause is this many times as long as it takes to read their settings.
const TIMES_AS_LONG: u32 = 10;

/// How often to compare if nothing has changed here.
const PERIOD: Duration = Duration::from_secs(3600);

/// How often to look for what servers with another root secret have written.
const SECRET_CHECK_PERIOD: Duration = Duration::from_secs(3);

/// How long a server that stops waits for each step of its last copy.
const LAST_CHANCE: Duration = Duration::from_secs(5);

const NOT_COPIED: &str =
    "access keys and settings have not been copied to the data servers yet: a rebuilt catalog would get older ones";

/// Writes the copies of one API server.
pub(super) struct Copier<'a> {
    engine: &'a Arc<Engine<Node>>,
    catalog: &'a dyn Catalog,
    secret: &'a Secret,
    service: &'a Service,
    secret_watch: SecretWatch,
    secret_checked_at: Option<Instant>,
    /// The key that was derived last.
    key: Option<(Series, SealingKey)>,
    /// Whether a change that this server has made may not be in the copy.
    owes_copy: bool,
    /// When the copy was last found to be up to date; `None` after one was written.
    up_to_date_at: Option<Instant>,
    /// Changes when a restored catalog is reconciled or accepted.
    standing: Option<CatalogStatus>,
    reading_took: Duration,
}

#[derive(Debug, thiserror::Error)]
enum CopyError {
    #[error(transparent)]
    Catalog(#[from] SettingsError),
    #[error("{0}")]
    Refused(Refusal),
    #[error("{0}")]
    Log(S3Error),
}

impl<'a> Copier<'a> {
    /// `None` without a catalog or a secret.
    pub(super) fn new(engine: &'a Arc<Engine<Node>>, service: &'a Service, secret: Option<&'a Secret>) -> Option<Self> {
        let catalog = engine.own.catalog.as_deref()?;
        Some(Self {
            engine,
            catalog,
            secret: secret?,
            service,
            secret_watch: SecretWatch::default(),
            secret_checked_at: None,
            key: None,
            owes_copy: false,
            standing: None,
            up_to_date_at: None,
            reading_took: Duration::ZERO,
        })
    }

    /// Never returns.
    pub(super) async fn keep_up(&mut self) {
        let shortest = if self.has_own_key() { SHORT_PAUSE } else { PAUSE.0 };
        let (mut pause, mut is_logged) = (shortest, false);
        loop {
            // Servers that were started together should not write at the same moment.
            Timer::after(pause.mul_f32(0.5 + fastrand::f32())).await;
            let Err(error) = self.catch_up().await else {
                let reading_took = std::mem::take(&mut self.reading_took);
                (pause, is_logged) = ((reading_took * TIMES_AS_LONG).clamp(shortest, PAUSE.1), false);
                continue;
            };
            pause = (pause * 2).min(PAUSE.1);
            if pause == PAUSE.1 && !std::mem::replace(&mut is_logged, true) {
                tracing::warn!(%error, "{NOT_COPIED}");
            }
        }
    }

    /// Copies the last changes before the server stops.
    pub(super) async fn finish(mut self) {
        let has_changed = self.engine.own.settings_have_changed.load(Ordering::Acquire);
        if (has_changed || self.owes_copy) && self.copy_in_time().await.is_none() {
            tracing::warn!("{NOT_COPIED}");
        }
    }

    async fn copy_in_time(&mut self) -> Option<()> {
        let known = within(LAST_CHANCE, known_copy(self.catalog)).await?.ok()?;
        if within(LAST_CHANCE, self.needs_no_copy(known.as_ref())).await?.ok()? {
            return Some(());
        }
        // This has no time limit: it takes seconds on a busy machine, but it waits for no other server.
        self.key_of(known.as_ref().and_then(Series::of_version)).await;
        within(LAST_CHANCE, self.compare()).await?.ok().map(drop)
    }

    async fn catch_up(&mut self) -> Result<(), CopyError> {
        self.owes_copy |= self.engine.own.settings_have_changed.swap(false, Ordering::AcqRel);
        let status = self.engine.driver.look(|machine, _| machine.catalog_status());
        if std::mem::replace(&mut self.standing, status) != status {
            self.up_to_date_at = None;
        }
        let is_due = self.owes_copy
            || self.up_to_date_at.is_none_or(|at| at.elapsed() >= PERIOD)
            || self.secret_watch.is_replacement_due(self.engine.driver.now());
        // The log comes before the copy: a new copy ends the warning, and the operator may then discard the old secret.
        if is_due || self.secret_checked_at.is_none_or(|at| at.elapsed() >= SECRET_CHECK_PERIOD) {
            self.check_secret().await?;
        }
        if is_due {
            // A copy that was just written is compared again: another server may have undone a change meanwhile, and found
            // the old copy up to date.
            self.up_to_date_at = self.compare().await?.then(Instant::now);
            self.owes_copy = false;
        }
        Ok(())
    }

    /// Notes whether the copy needs another root secret, and encrypts the change log again if that does.
    async fn check_secret(&mut self) -> Result<(), CopyError> {
        if self.has_own_key() {
            return Ok(());
        }
        if let Some(copy) = known_copy(self.catalog).await? {
            let (_, key) = self.key_of(Series::of_version(&copy)).await;
            let fingerprint = key.fingerprint();
            self.secret_watch.observe(self.engine.driver.now(), &copy, fingerprint);
        } else {
            self.secret_watch = SecretWatch::default();
        }
        self.engine.own.copy_needs_other_secret.store(self.secret_watch.needs_other_secret(), Ordering::Relaxed);
        self.service.reencrypt_changes(self.standing.map(|status| status.id)).await.map_err(CopyError::Log)?;
        self.secret_checked_at = Some(Instant::now());
        Ok(())
    }

    /// Returns whether the copy is up to date, and writes a new one if not.
    async fn compare(&mut self) -> Result<bool, CopyError> {
        // The copy is read first, so that the condition of the write fails if another server has seen later settings.
        let (catalog, path) = (self.catalog, settings_copy::path());
        let known = known_copy(catalog).await?;
        if self.needs_no_copy(known.as_ref()).await? {
            return Ok(true);
        }
        if known.is_none() {
            catalog
                .execute(Request::Bucket(BucketRequest::Create { bucket: path.bucket.clone() }))
                .await
                .map_err(SettingsError::from)?;
        }
        let id = self.engine.driver.look(|machine, _| machine.catalog_status()).map(|status| status.id);
        // `reconcile` records what it has read before it changes the id, so the id is looked up first.
        let reading = if id.is_some() { self.reading().await? } else { None };
        let (series, key) = self.key_of(known.as_ref().and_then(Series::of_version)).await;
        let began = Instant::now();
        let metadata = series.metadata_with_fingerprint(id, key.fingerprint());
        let sealed = key.seal(Settings::read(catalog).await?.to_text());
        self.reading_took = began.elapsed();
        let checksum = Checksum::new(*blake3::hash(&sealed).as_bytes());
        if known.as_ref().is_some_and(|known| settings_copy::is_current(known, checksum, id, reading.as_ref())) {
            return Ok(true);
        }
        // Without a change of ours, the secret may be a new one. A checkpoint removes what the old one can decrypt.
        if !self.owes_copy && self.has_users().await? {
            let wish =
                ChangeLogRequest::Adopt(vec![Change { subject: Subject::All, revision: time_of_day().as_millis() }]);
            catalog.execute(Request::ChangeLog(wish)).await.map_err(SettingsError::from)?;
        }
        let (declared_bytes, conditions) = (Some(sealed.len() as u64), unchanged(known.as_ref()));
        let new = NewVersion { path, declared_bytes, conditions, content_type: None, metadata };
        let body = StoredBody::new(Arc::clone(self.engine), vec![Source::Bytes(sealed)], Vec::new());
        let written = store(self.engine, new, CopiesBody::of_stored(body)).await.response;
        if let ApiResponse::Refused(refusal) = written { Err(CopyError::Refused(refusal)) } else { Ok(false) }
    }

    async fn reading(&self) -> Result<Option<Reading>, SettingsError> {
        Ok(self.catalog.query(query::reading()).await?)
    }

    const fn has_own_key(&self) -> bool {
        matches!(self.secret, Secret::Random(_))
    }

    /// With a root key, the first copy is written when there is something to keep.
    async fn needs_no_copy(&self, known: Option<&VersionRecord>) -> Result<bool, SettingsError> {
        Ok(known.is_none()
            && !self.has_own_key()
            && Settings::read(self.catalog).await?.are_plain()
            && !self.has_users().await?)
    }

    async fn has_users(&self) -> Result<bool, SettingsError> {
        Ok(!self.catalog.query(query::identities(None)).await?.is_empty()
            || !self.catalog.query(query::outbox::targets()).await?.is_empty())
    }

    /// The key of this series, or of a new one.
    async fn key_of(&mut self, series: Option<Series>) -> &(Series, SealingKey) {
        let key = match self.key.take().filter(|(known, _)| series.is_none_or(|series| series == *known)) {
            Some(known) => known,
            None => {
                let (secret, series) = (self.secret.clone(), series.unwrap_or_else(|| Series::new(fastrand::u64(..))));
                (series, smol::unblock(move || SealingKey::derive(&secret, series)).await)
            }
        };
        self.key.insert(key)
    }
}
