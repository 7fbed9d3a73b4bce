//! Keeps the [copy of the settings](lode_core::catalog::settings_copy) on the data servers up to date.
//!
//! This happens beside the requests, so a key can be revoked while data servers are down. An API server compares the copy with
//! the catalog when it starts, after each change that it has made, and once an hour in case another one was killed first.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use async_io::Timer;
use lode_core::api_server::messages::ApiResponse;
use lode_core::api_server::messages::versions::{NewVersion, VersionOperation};
use lode_core::catalog::settings_copy::{self, Series};
use lode_core::catalog::{CatalogAnswer, CatalogRequest, State, Stored};
use lode_core::refusal::Refusal;
use lode_core::s3::completion::unchanged;

use super::node::Node;
use super::{CopiesBody, Source, StoredBody, ask};
use crate::catalog::Catalog;
use crate::engine::Engine;
use crate::s3::RootKey;
use crate::settings::{SealingKey, Settings, SettingsError};

/// The shortest and the longest pause between two comparisons. It doubles with each failure.
const PAUSE: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));

/// With many buckets, the pause is this many times as long as the comparison.
const TIMES_AS_LONG: u32 = 10;

/// How often to compare if nothing has changed here.
const PERIOD: Duration = Duration::from_secs(3600);

/// Writes the copies of one API server.
struct Copier<'a> {
    engine: &'a Arc<Engine<Node>>,
    catalog: &'a dyn Catalog,
    root: &'a RootKey,
    /// The key that was derived last.
    key: Option<(Series, SealingKey)>,
}

#[derive(Debug, thiserror::Error)]
enum CopyError {
    #[error(transparent)]
    Catalog(#[from] SettingsError),
    #[error("{0}")]
    Refused(Refusal),
}

/// Does nothing without a catalog or a root key. Never returns.
pub(super) async fn keep_up(engine: &Arc<Engine<Node>>, root: Option<&RootKey>) {
    let (Some(catalog), Some(root)) = (engine.own.catalog.as_deref(), root) else {
        return std::future::pending().await;
    };
    let mut copier = Copier { engine, catalog, root, key: None };
    let (mut pause, mut up_to_date_at, mut is_logged) = (PAUSE.0, None::<Instant>, false);
    loop {
        // Servers that were started together should not write at the same moment.
        Timer::after(pause.mul_f32(0.5 + fastrand::f32())).await;
        let has_changed = engine.own.settings_have_changed.swap(false, Ordering::AcqRel);
        if !has_changed && up_to_date_at.is_some_and(|at| at.elapsed() < PERIOD) {
            pause = PAUSE.0;
            continue;
        }
        let began = Instant::now();
        let compared = copier.compare().await;
        // A copy that was just written is compared again: another server may have undone a change meanwhile, and found the
        // old copy up to date.
        up_to_date_at = matches!(compared, Ok(true)).then_some(began);
        let Err(error) = compared else {
            (pause, is_logged) = ((began.elapsed() * TIMES_AS_LONG).clamp(PAUSE.0, PAUSE.1), false);
            continue;
        };
        pause = (pause * 2).min(PAUSE.1);
        if pause == PAUSE.1 && !std::mem::replace(&mut is_logged, true) {
            tracing::warn!(%error, "keys and settings cannot be copied to the data servers yet: a rebuilt catalog may get older ones");
        }
    }
}

impl Copier<'_> {
    /// Returns whether the copy is up to date, and writes a new one if not.
    async fn compare(&mut self) -> Result<bool, CopyError> {
        let path = settings_copy::path();
        // The copy is read first, so that the condition of the write fails if another server has seen later settings.
        let found = self.ask_catalog(CatalogRequest::Read { path: path.clone(), version: None }).await?;
        let CatalogAnswer::Found(found) = found else { return Err(SettingsError::Changed.into()) };
        let current = found.map(|found| found.record);
        let stored: Option<&Stored> = current
            .as_ref()
            .and_then(|record| if let State::Object(stored) = &record.state { Some(stored) } else { None });
        let settings = Settings::read(self.catalog).await?;
        if stored.is_none() {
            if settings.are_plain() {
                return Ok(true);
            }
            self.ask_catalog(CatalogRequest::CreateBucket { bucket: path.bucket.clone() }).await?;
        }
        let series = stored.and_then(|stored| Series::of(&stored.metadata));
        let (series, key) = self.key_of(series).await;
        let sealed = key.seal(settings.to_text());
        if stored.is_some_and(|stored| stored.checksum.as_bytes() == blake3::hash(&sealed).as_bytes()) {
            return Ok(true);
        }
        let (declared_bytes, conditions) = (Some(sealed.len() as u64), unchanged(current.as_ref()));
        let new = NewVersion { path, declared_bytes, conditions, content_type: None, metadata: series.metadata() };
        let body = StoredBody::new(Arc::clone(self.engine), vec![Source::Bytes(sealed)], Vec::new());
        let written = ask(self.engine, VersionOperation::Put(new), Some(&mut CopiesBody::of_stored(body))).await;
        if let ApiResponse::Refused(refusal) = written { Err(CopyError::Refused(refusal)) } else { Ok(false) }
    }

    /// The key of this series, or of a new one.
    async fn key_of(&mut self, series: Option<Series>) -> &(Series, SealingKey) {
        let key = match self.key.take().filter(|(known, _)| series.is_none_or(|series| series == *known)) {
            Some(known) => known,
            None => {
                let (root, series) = (self.root.clone(), series.unwrap_or_else(|| Series::new(fastrand::u64(..))));
                (series, smol::unblock(move || SealingKey::derive(&root, series)).await)
            }
        };
        self.key.insert(key)
    }

    async fn ask_catalog(&self, request: CatalogRequest) -> Result<CatalogAnswer, SettingsError> {
        Ok(self.catalog.ask(request).await?)
    }
}
