//! Chooses the copies of the settings for the [stepwise](super::stepwise) recovery.
//!
//! This cannot call [`Recovery::later_settings`](lode_core::recovery::Recovery::later_settings), because it promises to change the
//! caller's [`Rebuild`].

use lode_core::catalog::rebuild::Rebuild;
use lode_core::catalog::settings_copy::{FoundSettings, Series};

use crate::catalog::Catalog;
use crate::catalog::settings::{SettingsError, known_copy};

/// Returns the copies of the settings among these blobs that are later than the one that a stale catalog knows. Copies of other
/// series are removed from `blobs`.
///
/// # Errors
/// If the catalog fails.
pub async fn later_settings(catalog: &dyn Catalog, blobs: &mut Rebuild) -> Result<Vec<FoundSettings>, SettingsError> {
    let Some(known) = known_copy(catalog).await? else { return Ok(blobs.settings()) };
    blobs.keep_settings(Series::of_version(&known));
    let mut copies = blobs.settings();
    copies.retain(|copy| copy.blob != known.blob && copy.written >= known.written);
    Ok(copies)
}
