//! Applies the change log for programs that rebuild a catalog step by step, from what [`find`](super::find) returns.

use std::collections::BTreeMap;
use std::time::Duration;

use lode_core::catalog::rebuild::FoundCopy;
use lode_core::catalog::{CatalogAnswer, CatalogRequest, Retention, State, VersionLabel, versioning};
use lode_core::recovery::{Choices, Options, Recovery, RecoveryError, SettingsSource};

use crate::catalog::{Catalog as _, MemoryCatalog};
use crate::http::client::HttpClient;
use crate::recovery::{Recoverer, new_id};

/// Longer than any store is old. The caller decides later which blobs it believes.
const ANY_AGE: Duration = Duration::from_secs(1 << 33);

/// Recovers a catalog in memory, and describes the copies as that has them. Those of removed versions are left out.
pub(super) async fn amended(client: &HttpClient, copies: Vec<FoundCopy>) -> Result<Vec<FoundCopy>, RecoveryError> {
    let catalog = MemoryCatalog::default();
    let driver = Recoverer::new(&catalog, client, &std::env::temp_dir(), &|_| ())?;
    let mut options = Options::new(copies.iter().map(|copy| copy.on.clone()).collect());
    options.believed_for = ANY_AGE;
    let mut copies: Vec<_> = copies.into_iter().filter_map(FoundCopy::into_whole).collect();
    let mut recovery = Recovery::begin(&driver, options).await?;
    copies.iter().try_for_each(|copy| recovery.add(copy.clone()))?;
    let mut choices = Choices::default();
    (choices.keeps_earlier_buckets, choices.least_retention) = (true, Some(Retention::Unlimited));
    recovery.survey(SettingsSource::None).await?.mend(choices, new_id()).await?;

    let mut versions = BTreeMap::new();
    if let CatalogAnswer::Blobs(all) =
        catalog.ask(CatalogRequest::Blobs { on: None, after: None, limit: usize::MAX }).await?
    {
        versions.extend(all.into_iter().map(|held| (held.record.blob, held)));
    }
    copies.retain_mut(|copy| {
        let Some(held) = versions.get(&copy.blob) else {
            return copy.description.path.bucket.as_str() == versioning::NOTES;
        };
        if let State::Object(stored) = &held.record.state {
            // The manifest of a shared blob, and the blob itself, belong to a version that is older than they look.
            if copy.description.path != held.path || stored.metadata.properties().pieces().is_some() {
                copy.label = Some(VersionLabel { version: held.record.version, written: held.record.written });
            }
            copy.description = copy.description.clone().with_properties(stored.metadata.properties().clone());
        }
        copy.description.path = held.path.clone();
        true
    });
    Ok(copies)
}
