//! Reads a [copy of the settings](lode_core::catalog::settings_copy) from the data servers, and decrypts it.

use lode_core::catalog::settings_copy::FoundSettings;

use super::inventory::read_blob;
use crate::catalog::root_key::RootKey;
use crate::catalog::settings::{SealingKey, Secret, Settings, SettingsKey};
use crate::http::client::HttpClient;

/// Why a copy of the settings cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ReadSettingsError {
    /// No data server has sent it. Contains an error message for each server that holds it.
    #[error("it cannot be read from {}", .0.join(", nor from "))]
    Unreadable(Vec<String>),
    /// It cannot be decrypted.
    #[error("it was encrypted with the secret of another root key")]
    OtherKey,
    /// Its content cannot be imported.
    #[error("{0}")]
    Invalid(String),
}

/// Reads the copy, and decrypts it with the root key of the API server that has written it.
///
/// # Errors
/// If no data server sends the copy, or it was encrypted with another key.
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
/// If no data server sends the copy, or it was encrypted with another key.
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
