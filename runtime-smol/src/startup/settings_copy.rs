//! Chooses and reads the copy of the access keys and the settings of buckets on the data servers, for a recovery.

use std::fmt;
use std::time::{Duration, UNIX_EPOCH};

use lode_core::catalog::settings_copy::{FoundSettings, Series};
use lode_core::recovery::SettingsSource;

use lode_smol::catalog::root_key::RootKey;
use lode_smol::catalog::settings::Settings;
use lode_smol::http::client::HttpClient;
use lode_smol::recovery;
use serde_json::{Value, json};

use super::args::{SettingsArgs, WhichSettings};
use super::failure::Failure;
use super::root_key;

const WITHOUT: &str = "If that key is lost, add --settings none: the copy is then given up for good";

/// Reads copies as the command line says.
pub(crate) struct SettingsReader {
    which: Option<WhichSettings>,
    root: Option<RootKey>,
}

/// A copy that was read.
pub(crate) struct Copied {
    series: Series,
    settings: Settings,
    /// When it was written, for people.
    time: String,
}

impl SettingsReader {
    /// # Errors
    /// If the root key is given, but cannot be used.
    pub(crate) fn new(args: &SettingsArgs) -> Result<Self, Failure> {
        Ok(Self { which: args.which, root: root_key::given(args.root_key_file.as_deref())? })
    }

    pub(crate) const fn root_key(&self) -> Option<&RootKey> {
        self.root.as_ref()
    }

    /// Where the settings come from, and the copy among these that is used.
    ///
    /// # Errors
    /// If the copy cannot be read, or there is more than one to choose from. A copy that was passed over in silence would soon
    /// be lost.
    pub(crate) async fn choose(
        &self,
        client: &HttpClient,
        found: &[FoundSettings],
    ) -> Result<(SettingsSource, Option<Copied>), Failure> {
        let chosen = match (self.which, found) {
            (Some(WhichSettings::None), _) => return Ok((SettingsSource::None, None)),
            (None, []) => return Ok((SettingsSource::Log, None)),
            (None, [only]) => Some(only),
            (None, _) => None,
            (Some(WhichSettings::Of(series)), _) => found.iter().find(|copy| copy.series == series),
        };
        let Some(chosen) = chosen else { return Err(self.choices(client, found).await) };
        self.read(client, chosen)
            .await
            .map(|copied| (source_of(copied.series, &copied.settings), Some(copied)))
            .map_err(|reason| {
                let copy = "the data servers have a copy of the access keys and the settings of buckets";
                Failure::Usage(format!("{copy}, but {reason}. {WITHOUT}"))
            })
    }

    async fn choices(&self, client: &HttpClient, found: &[FoundSettings]) -> Failure {
        let mut text = String::from(if self.which.is_some() {
            "the data servers have no such copy of the settings. Use one of these options:"
        } else {
            "the data servers have access keys and settings of several catalogs. Choose those of the lost one, and not those \
             of an empty one that was used in its place. The others are given up. Add one of these options:"
        });
        for copy in found {
            let read = self.read(client, copy).await;
            let about = read.map_or_else(|reason| format!("of {}; {reason}", time_of(copy)), |read| read.to_string());
            text += &format!("\n  --settings {}    {about}", copy.series);
        }
        Failure::Usage(text + "\n  --settings none")
    }

    async fn read(&self, client: &HttpClient, found: &FoundSettings) -> Result<Copied, String> {
        let root = self.root.as_ref().ok_or(
            "it is encrypted: give the root key of the API servers with --s3-key-file, or in LODE_ROOT_KEY and \
             LODE_ROOT_SECRET",
        )?;
        let settings = recovery::read_settings(client, found, root).await.map_err(|error| error.to_string())?;
        Ok(Copied { series: found.series, settings, time: time_of(found) })
    }
}

impl Copied {
    pub(crate) fn to_json(&self) -> Value {
        json!({ "keys": self.settings.keys.len(), "buckets": self.settings.buckets.len(), "copied": self.time })
    }
}

impl fmt::Display for Copied {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (keys, buckets) = (self.settings.keys.len(), self.settings.buckets.len());
        write!(f, "{keys} access keys and the settings of {buckets} buckets, as they were at {}", self.time)
    }
}

pub(crate) fn source_of(series: Series, Settings { keys, buckets }: &Settings) -> SettingsSource {
    SettingsSource::Copy { series, keys: keys.clone(), buckets: buckets.clone() }
}

fn time_of(copy: &FoundSettings) -> String {
    humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(copy.written.as_millis())).to_string()
}
