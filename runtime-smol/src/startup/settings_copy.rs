//! Chooses and reads the copy of the access keys and the settings of buckets on the data servers, for a recovery.

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use lode_core::catalog::settings_copy::{FoundSettings, Series};
use lode_core::recovery::SettingsSource;
use lode_core::s3::timestamp::Timestamp;

use lode_smol::catalog::root_key::RootKey;
use lode_smol::catalog::settings::{Settings, SettingsKey};
use lode_smol::http::client::HttpClient;
use lode_smol::recovery::{self, ReadSettingsError, Recoverer};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::args::{SettingsArgs, WhichSettings};
use super::failure::Failure;
use super::output::remark;
use super::progress::counted;
use super::recovery_report::listed;
use super::root_key;

const OLD_KEY_ADVICE: &str = "Nothing was recovered. If the root secret was changed, run this command again and add the old \
                              root key with --old-key-file FILE. After `lode catalog move`, that FILE is \
                              lode.sys/disk.json on a disk of the first machine. If the secret is lost, \
                              --skip-undecryptable permanently discards what it has encrypted";

const WITHOUT: &str = "To permanently discard all access keys, users and settings, add --settings none";

/// Reads copies as the command line says.
pub(crate) struct SettingsReader {
    which: Option<WhichSettings>,
    /// The current root key comes first.
    keys: Vec<DecryptionKey>,
    skips_undecryptable: bool,
}

/// What the copy and the change log may be encrypted with.
enum DecryptionKey {
    Root(RootKey),
    /// The key that `lode server` used before its catalog was moved.
    OfOneMachine(SettingsKey),
}

impl DecryptionKey {
    /// Reads a file with a root key, or a `disk.json`.
    fn of_file(file: &Path) -> Result<Self, Failure> {
        match settings_key_in(file) {
            Some(key) => Ok(Self::OfOneMachine(key)),
            None => root_key::of_file(file, root_key::LINES).map(Self::Root),
        }
    }
}

/// The only field of a `disk.json` that a recovery needs.
#[derive(Deserialize)]
struct DiskFileKey {
    settings_key: String,
}

fn settings_key_in(file: &Path) -> Option<SettingsKey> {
    // A pipe can be read only once, and is more likely to hold a root key.
    if !file.is_file() {
        return None;
    }
    // Reading a map first refuses an array, which serde would accept in place of a struct.
    let fields: Map<String, Value> = serde_json::from_slice(&std::fs::read(file).ok()?).ok()?;
    let disk: DiskFileKey = serde_json::from_value(Value::Object(fields)).ok()?;
    let bytes = STANDARD.decode(disk.settings_key).ok()?;
    bytes.try_into().ok().map(SettingsKey)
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
        let root = root_key::given(args.root_key_file.as_deref())?;
        let mut keys = Vec::from_iter(root.map(DecryptionKey::Root));
        for file in &args.old_key_files {
            keys.push(DecryptionKey::of_file(file)?);
        }
        Ok(Self { which: args.which, keys, skips_undecryptable: args.skip_undecryptable })
    }

    pub(crate) fn add_keys_to<'a>(&self, driver: Recoverer<'a>) -> Recoverer<'a> {
        self.keys.iter().fold(driver, |driver, key| match key {
            DecryptionKey::Root(key) => driver.with_root_key(key.clone()),
            DecryptionKey::OfOneMachine(key) => driver.with_settings_key(key.clone()),
        })
    }

    /// # Errors
    /// If there are such entries in the change log, unless the operator gives them up.
    pub(crate) fn check_undecryptable(&self, names: &BTreeSet<String>) -> Result<(), Failure> {
        if names.is_empty() {
            return Ok(());
        }
        let names = listed(names);
        if self.skips_undecryptable {
            remark(&format!("warning: these cannot be decrypted, and are left out: {names}"));
            return Ok(());
        }
        let reason = self.explain(&ReadSettingsError::OtherKey);
        Err(Failure::Usage(format!(
            "a part of the change log ({names}) cannot be read, because {reason}. {OLD_KEY_ADVICE}"
        )))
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
        let copy = "the data servers have a copy of the access keys and the settings of buckets";
        match self.read(client, chosen).await {
            Ok(copied) => Ok((source_of(copied.series, &copied.settings), Some(copied))),
            // With copies of several catalogs, the log alone would mix their settings.
            Err(ReadSettingsError::OtherKey) if self.skips_undecryptable && found.len() == 1 => {
                remark(&format!("warning: {copy} that cannot be decrypted, so only the change log is used"));
                Ok((SettingsSource::Log, None))
            }
            Err(error @ ReadSettingsError::OtherKey) => {
                Err(Failure::Usage(format!("{copy}, but {}. {OLD_KEY_ADVICE}. {WITHOUT}", self.explain(&error))))
            }
            Err(error) => Err(Failure::Usage(format!("{copy}, but {error}. {WITHOUT}"))),
        }
    }

    async fn choices(&self, client: &HttpClient, found: &[FoundSettings]) -> Failure {
        let mut text = String::from(if self.which.is_some() {
            "the data servers have no such copy of the settings. Use one of these options:"
        } else {
            "the data servers have access keys and settings of several catalogs. Choose those of the lost one, and not those \
             of an empty one that was used in its place. The others are discarded. Add one of these options:"
        });
        for copy in found {
            let read = self.read(client, copy).await.map_err(|error| self.explain(&error));
            let about = read.map_or_else(|reason| format!("of {}; {reason}", time_of(copy)), |read| read.to_string());
            text += &format!("\n  --settings {}    {about}", copy.series);
        }
        Failure::Usage(text + "\n  --settings none")
    }

    async fn read(&self, client: &HttpClient, found: &FoundSettings) -> Result<Copied, ReadSettingsError> {
        for key in &self.keys {
            let read = match key {
                DecryptionKey::Root(key) => recovery::read_settings(client, found, key).await,
                DecryptionKey::OfOneMachine(key) => recovery::read_settings_with(client, found, key).await,
            };
            if !matches!(read, Err(ReadSettingsError::OtherKey)) {
                return Ok(Copied { series: found.series, settings: read?, time: time_of(found) });
            }
        }
        Err(ReadSettingsError::OtherKey)
    }

    fn explain(&self, error: &ReadSettingsError) -> String {
        if self.keys.is_empty() {
            return "it is encrypted: give the root key of the API servers with --s3-key-file, or in LODE_ROOT_KEY and \
                    LODE_ROOT_SECRET".to_owned();
        }
        if self.keys.len() > 1 && matches!(error, ReadSettingsError::OtherKey) {
            return format!("{error}, and no root key from --old-key-file decrypts it either");
        }
        error.to_string()
    }
}

/// Describes a copy in the output of `--json`.
#[derive(Serialize)]
struct CopySummary<'a> {
    keys: usize,
    buckets: usize,
    /// When the copy was written.
    copied: &'a str,
}

impl Copied {
    pub(crate) fn to_json(&self) -> Value {
        let summary =
            CopySummary { keys: self.settings.keys.len(), buckets: self.settings.buckets.len(), copied: &self.time };
        serde_json::to_value(summary).unwrap_or_default()
    }
}

impl fmt::Display for Copied {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let keys = counted(self.settings.keys.len() as u64, "access key", "access keys");
        let buckets = counted(self.settings.buckets.len() as u64, "bucket", "buckets");
        write!(f, "{keys} and the settings of {buckets}, as they were at {}", self.time)
    }
}

pub(crate) fn source_of(series: Series, Settings { keys, buckets }: &Settings) -> SettingsSource {
    SettingsSource::Copy { series, keys: keys.clone(), buckets: buckets.clone() }
}

fn time_of(copy: &FoundSettings) -> String {
    Timestamp(copy.written).without_fraction()
}
