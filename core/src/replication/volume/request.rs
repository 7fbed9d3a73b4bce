//! Parses the requests that the import's own S3 client sends to a volume.

use alloc::string::String;
use alloc::vec::Vec;

use crate::base::name::escape::unescape;

pub(super) struct Target {
    /// It is empty for a request about the whole volume.
    pub(super) bucket: String,
    /// It is empty for a request about the bucket.
    pub(super) key: String,
    pub(super) query: Query,
}

/// The names and values of the parameters.
pub(super) struct Query(Vec<(String, String)>);

impl Target {
    pub(super) fn parse(target: &str) -> Option<Self> {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let path = path.strip_prefix('/')?;
        let (bucket, key) = path.split_once('/').unwrap_or((path, ""));
        let mut parameters = Vec::new();
        for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
            let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
            parameters.push((name.into(), decode(value)?));
        }
        Some(Self { bucket: decode(bucket)?, key: decode(key)?, query: Query(parameters) })
    }
}

impl Query {
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(given, _)| given == name).map(|(_, value)| value.as_str())
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.get(name).is_some()
    }

    /// The name of the first parameter, which selects a setting.
    pub(super) fn first(&self) -> &str {
        self.0.first().map_or("", |(name, _)| name)
    }
}

fn decode(escaped: &str) -> Option<String> {
    String::from_utf8(unescape(escaped.as_bytes()).ok()?.into_owned()).ok()
}
