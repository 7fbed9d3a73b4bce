//! Settings as JSON.

use std::collections::BTreeMap;

use lode_core::auth::access_key::{AccessKey, MetricsScope, SecretKey};
use lode_core::base::time::WallTime;
use lode_core::catalog::{BucketRecord, BucketSettings, SettingName, SettingValue};
use serde::{Deserialize, Serialize};

use super::Settings;

/// The number of this format, which is in each text.
const FORMAT: u32 = 1;

#[derive(Serialize, Deserialize)]
struct SettingsFile {
    lode_settings: u32,
    keys: Vec<KeyRow>,
    buckets: Vec<BucketRow>,
}

#[derive(Serialize, Deserialize)]
struct KeyRow {
    id: String,
    secret: String,
    name: String,
    access: String,
    /// Earlier releases wrote none, and their access keys see all metrics.
    #[serde(skip_serializing_if = "Option::is_none")]
    metrics: Option<String>,
    enabled: bool,
}

#[derive(Serialize, Deserialize)]
struct BucketRow {
    name: String,
    /// In milliseconds since 1970.
    created: Option<u64>,
    old_versions: String,
    versioning: Option<String>,
    settings: BTreeMap<String, String>,
}

impl Settings {
    /// The text, which contains the secrets. The same settings always have the same text.
    #[must_use]
    pub fn to_text(&self) -> String {
        let keys = self.keys.iter().map(|key| KeyRow {
            id: key.id.to_string(),
            secret: key.secret.expose().to_owned(),
            name: key.name.clone(),
            access: key.access.to_string(),
            metrics: needs_scope(key).then(|| key.metrics.as_str().to_owned()),
            enabled: key.is_enabled,
        });
        let buckets = self.buckets.iter().map(|BucketSettings { record, values, .. }| BucketRow {
            name: record.bucket.to_string(),
            created: record.created.map(WallTime::as_millis),
            old_versions: record.retention.to_string(),
            versioning: record.versioning.map(|versioning| versioning.to_string()),
            settings: values.iter().map(|(name, value)| (name.as_str().into(), value.as_str().into())).collect(),
        });
        let file = SettingsFile { lode_settings: FORMAT, keys: keys.collect(), buckets: buckets.collect() };
        serde_json::to_string_pretty(&file).unwrap_or_default() + "\n"
    }

    /// Parses what [`to_text`](Self::to_text) returns, also behind a byte order mark.
    ///
    /// # Errors
    /// The reason why the text is something else.
    pub fn of_text(text: &str) -> Result<Self, String> {
        let SettingsFile { lode_settings, keys, buckets } =
            serde_json::from_str(text.trim_start_matches('\u{feff}')).map_err(|error| not_settings(&error))?;
        if lode_settings != FORMAT {
            return Err(format!("its format {lode_settings} needs another release of lode"));
        }
        let keys = keys.into_iter().zip(1_usize..).map(|(row, number)| {
            row.parse().map_err(|reason| format!("access key number {number} is invalid: {reason}"))
        });
        let buckets = buckets
            .into_iter()
            .zip(1_usize..)
            .map(|(row, number)| row.parse().map_err(|reason| format!("bucket number {number} is invalid: {reason}")));
        let mut buckets: Vec<BucketSettings> = buckets.collect::<Result<_, _>>()?;
        buckets.sort_by(|one, other| one.record.bucket.cmp(&other.record.bucket));
        Ok(Self { keys: keys.collect::<Result<_, _>>()?, buckets })
    }
}

/// Whether the scope would be lost unless it is written. `lode apply` reads this text too, and assumes the scope of a new key.
fn needs_scope(key: &AccessKey) -> bool {
    key.metrics != MetricsScope::All || MetricsScope::for_new_key(&key.access) != MetricsScope::All
}

/// The reason why a text has no settings. serde quotes a value of the wrong type, which may be a secret.
fn not_settings(error: &serde_json::Error) -> String {
    let told = error.to_string();
    let told = match told.rsplit_once(", expected ") {
        Some((_, expected)) if error.is_data() => format!("expected {expected}"),
        Some(_) | None => told,
    };
    format!("it is not what export-settings writes ({told})")
}

impl KeyRow {
    fn parse(self) -> Result<AccessKey, Box<dyn std::error::Error>> {
        let mut key = AccessKey::new(self.id.parse()?, SecretKey::new(self.secret), self.name, self.access.parse()?)?;
        key.metrics = self.metrics.as_deref().map_or(Ok(MetricsScope::All), str::parse)?;
        key.is_enabled = self.enabled;
        Ok(key)
    }
}

impl BucketRow {
    fn parse(self) -> Result<BucketSettings, Box<dyn std::error::Error>> {
        let created = self.created.map(WallTime::from_millis);
        let record = BucketRecord::new(self.name.parse()?, self.old_versions.parse()?, created);
        let versioning = self.versioning.map(|text| text.parse()).transpose()?;
        let values = self.settings.iter().map(|(name, value)| {
            Ok::<_, Box<dyn std::error::Error>>((name.parse::<SettingName>()?, value.parse::<SettingValue>()?))
        });
        Ok(BucketSettings::new(record.with_versioning(versioning), values.collect::<Result<_, _>>()?))
    }
}
