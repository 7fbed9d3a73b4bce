//! Reads all copies into memory, and amends them with the tags and locks in the change log.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;

use lode_core::base::address::ServerAddress;
use lode_core::catalog::rebuild::{FoundCopy, Rebuild};
use lode_core::catalog::{CatalogAnswer, CatalogRequest, HeldBlob, State, changes};
use lode_core::object::{BlobId, NOTES, Retention, VersionLabel};
use lode_core::recovery::{Choices, Options, Recovery, RecoveryError, SettingsSource};

use crate::catalog::{Catalog as _, MemoryCatalog};
use crate::http::client::HttpClient;
use crate::recovery::{AskError, Recoverer, new_id, read_copies};

/// Longer than any store is old. The caller decides later which blobs it believes.
const ANY_AGE: Duration = Duration::from_secs(1 << 33);

/// What the data servers hold.
#[derive(Debug, Default)]
pub struct Found {
    /// The blobs, from which versions can be rebuilt.
    pub rebuild: Rebuild,
    /// Number of copies found.
    pub copies: u64,
    /// Servers that have not returned everything they hold, and the reason.
    pub failed: Vec<(ServerAddress, AskError)>,
}

/// Reads all these data servers concurrently, page by page. Skips objects that were stored without a catalog, and
/// copies that are known to be damaged. Applies what the change log says about versions.
///
/// Calls `told` with the results so far after each page.
#[deprecated(note = "use `lode_core::recovery` with `recovery::Recoverer`")]
pub async fn find(client: &HttpClient, servers: &[ServerAddress], mut told: impl FnMut(&Found)) -> Found {
    let mut found = Found::default();
    let mut all_copies = Vec::new();
    let mut damaged_labels = Vec::new();
    let Ok(failed) = read_copies(client, servers, |page| {
        damaged_labels.extend(page.damaged_labels);
        found.copies += page.copies.len() as u64;
        all_copies.extend_from_slice(&page.copies);
        page.copies.into_iter().for_each(|copy| found.rebuild.add(copy));
        told(&found);
        Ok::<_, Infallible>(())
    })
    .await;
    found.failed = failed;

    let log = changes::path();
    let Some(log_copy) = all_copies.iter().find(|copy| copy.description.path == log) else { return found };
    let log_holder = log_copy.on.clone();
    match apply_change_log(client, all_copies, damaged_labels).await {
        Ok(copies) => {
            found.rebuild = Rebuild::default();
            copies.into_iter().for_each(|copy| found.rebuild.add(copy));
        }
        Err(error) => found.failed.push((log_holder, AskError::Log(error))),
    }
    found
}

/// Recovers a trial catalog in memory, and describes the copies as that has them. The copies of removed versions are left out.
async fn apply_change_log(
    client: &HttpClient,
    copies: Vec<FoundCopy>,
    damaged_labels: Vec<BlobId>,
) -> Result<Vec<FoundCopy>, RecoveryError> {
    let catalog = MemoryCatalog::default();
    let driver = Recoverer::new(&catalog, client, &std::env::temp_dir(), &|_| ())?.for_trial();
    let mut options = Options::new(copies.iter().map(|copy| copy.on.clone()).collect());
    options.believed_for = ANY_AGE;
    let mut copies: Vec<_> = copies.into_iter().filter_map(FoundCopy::into_whole).collect();
    let mut recovery = Recovery::begin(&driver, options).await?;
    copies.iter().try_for_each(|copy| recovery.add(copy.clone()))?;
    damaged_labels.into_iter().try_for_each(|blob| recovery.note_damaged_label(blob))?;
    // The caller makes these choices later, so the trial must keep as much as it can.
    let mut choices = Choices::default();
    choices.keeps_earlier_buckets = true;
    choices.least_retention = Some(Retention::Unlimited);
    recovery.survey(SettingsSource::None).await?.mend(choices, new_id()).await?;

    let mut versions = BTreeMap::new();
    if let CatalogAnswer::Blobs(all) =
        catalog.ask(CatalogRequest::Blobs { on: None, after: None, limit: usize::MAX }).await?
    {
        versions.extend(all.into_iter().map(|held| (held.record.blob, held)));
    }
    copies.retain(|copy| versions.contains_key(&copy.blob) || copy.description.path.bucket.as_str() == NOTES);
    for copy in &mut copies {
        if let Some(recovered) = versions.get(&copy.blob) {
            describe_as(copy, recovered);
        }
    }
    Ok(copies)
}

/// Gives a copy the path and the properties of its recovered version, and its label where the copy's own is missing or misleading.
fn describe_as(copy: &mut FoundCopy, recovered: &HeldBlob) {
    let label = VersionLabel { version: recovered.record.version, written: recovered.record.written };
    // Its label may be damaged, or only in the log.
    if copy.needs_label() {
        copy.label.get_or_insert(label);
    }
    if let State::Object(stored) = &recovered.record.state {
        // The manifest of a shared blob, and the blob itself, belong to a version that is older than they look.
        if copy.description.path != recovered.path || stored.metadata.properties().pieces().is_some() {
            copy.label = Some(label);
        }
        copy.description = copy.description.clone().with_properties(stored.metadata.properties().clone());
    }
    copy.description.path = recovered.path.clone();
}
