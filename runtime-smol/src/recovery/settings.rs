//! Reads a [copy of the settings](lode_core::catalog::settings_copy) from the data servers.

use lode_core::catalog::rebuild::Rebuild;
use lode_core::catalog::settings_copy::{FoundSettings, Series};

use super::find::read_blob;
use crate::catalog::Catalog;
use crate::catalog::root_key::RootKey;
use crate::catalog::settings::{SealingKey, Secret, Settings, SettingsError, SettingsKey, known_copy};
use crate::http::client::HttpClient;

/// Why a copy of the settings cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ReadSettingsError {
    /// No data server has sent it. Contains a message for each.
    #[error("it cannot be read from {}", .0.join(", nor from "))]
    Unreadable(Vec<String>),
    /// It cannot be decrypted.
    #[error("it was encrypted with the secret of another root key")]
    OtherKey,
    /// Its content cannot be imported.
    #[error("{0}")]
    Invalid(String),
}

/// The copies among these blobs of a stale catalog that are later than the one that the catalog knows. Those of other series
/// are forgotten.
///
/// # Errors
/// If the catalog fails.
pub async fn later_settings(catalog: &dyn Catalog, blobs: &mut Rebuild) -> Result<Vec<FoundSettings>, SettingsError> {
    let Some(known) = known_copy(catalog).await? else { return Ok(blobs.settings()) };
    blobs.keep_settings(Series::of_version(&known));
    Ok(blobs
        .settings()
        .into_iter()
        .filter(|found| found.blob != known.blob && found.written >= known.written)
        .collect())
}

/// Reads the copy, and decrypts it with the root key of the API server that has written it.
///
/// # Errors
/// If no holder sends it, or the key is another one.
pub async fn read_settings(
    client: &HttpClient,
    found: &FoundSettings,
    root: &RootKey,
) -> Result<Settings, ReadSettingsError> {
    read_and_open(client, found, &Secret::Root(root.clone())).await
}

/// Like [`read_settings`], for a copy that an API server with a [settings key](crate::api::ApiServerBuilder::settings_key)
/// has written.
///
/// # Errors
/// If no holder sends it, or the key is another one.
pub async fn read_settings_with(
    client: &HttpClient,
    found: &FoundSettings,
    key: &SettingsKey,
) -> Result<Settings, ReadSettingsError> {
    read_and_open(client, found, &Secret::Random(key.clone())).await
}

async fn read_and_open(
    client: &HttpClient,
    found: &FoundSettings,
    secret: &Secret,
) -> Result<Settings, ReadSettingsError> {
    let sealed = read_blob(client, found.blob, &found.holders).await.map_err(ReadSettingsError::Unreadable)?;
    let text = SealingKey::derive(secret, found.series).open(&sealed).ok_or(ReadSettingsError::OtherKey)?;
    Settings::of_text(&text).map_err(ReadSettingsError::Invalid)
}
