//! Chooses and reads the copy of the access keys and the settings of buckets.

use std::time::{Duration, UNIX_EPOCH};

use lode_core::catalog::settings_copy::FoundSettings;
use lode_smol::http::client::HttpClient;
use lode_smol::rebuild;
use lode_smol::s3::RootKey;
use lode_smol::settings::Settings;

use crate::cli::args::WhichSettings;
use crate::cli::failure::Failure;

const WITHOUT: &str = "To rebuild the catalog without keys and settings, add --settings none";

/// The settings to bring back, and when they were copied; `None` if there is no copy, or none is wanted.
///
/// # Errors
/// If the copy cannot be read, or there is more than one to choose from. API servers would soon replace a copy that was passed
/// over in silence.
pub(super) async fn read(
    client: &HttpClient,
    found: &[FoundSettings],
    which: Option<WhichSettings>,
    root: Option<&RootKey>,
) -> Result<Option<(Settings, String)>, Failure> {
    let Some(chosen) = choose(found, which)? else { return Ok(None) };
    let refused = |reason: &str| {
        Failure::Usage(format!(
            "the data servers have a copy of the access keys and settings of buckets, but {reason}. {WITHOUT}"
        ))
    };
    let root = root.ok_or_else(|| {
        refused("it is encrypted: give the root key of the API servers with --s3-key-file, or in LODE_ROOT_KEY and LODE_ROOT_SECRET")
    })?;
    let settings = rebuild::read_settings(client, chosen, root).await.map_err(|error| refused(&error.to_string()))?;
    Ok(Some((settings, time_of(chosen))))
}

fn choose(found: &[FoundSettings], which: Option<WhichSettings>) -> Result<Option<&FoundSettings>, Failure> {
    let choices = || -> String {
        found.iter().map(|copy| format!("\n  --settings {}    last changed {}", copy.series, time_of(copy))).collect()
    };
    match (which, found) {
        (Some(WhichSettings::None), _) | (None, []) => Ok(None),
        (None, [only]) => Ok(Some(only)),
        (None, _) => Err(Failure::Usage(format!(
            "the data servers have access keys and settings of several catalogs. If an empty catalog was used after the loss, \
             choose the earlier one. Add one of these options:{}\n  --settings none",
            choices()
        ))),
        (Some(WhichSettings::Of(series)), _) => {
            found.iter().find(|copy| copy.series == series).map(Some).ok_or_else(|| {
                Failure::Usage(format!(
                    "the data servers have no settings {series}. Use one of these:{}\n  --settings none",
                    choices()
                ))
            })
        }
    }
}

fn time_of(copy: &FoundSettings) -> String {
    humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(copy.written.as_millis())).to_string()
}
