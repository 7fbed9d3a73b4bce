//! What a trace shows about one request. Of the query and the headers it has only [harmless] parts, so it can contain
//! no signature, token or secret key.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::IpAddr;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Finished, harmless};
use crate::base::time::WallTime;
use crate::s3::timestamp::Timestamp;

/// Longer texts are cut, because clients choose them and the records are stored in the catalog.
const MAX_TEXT_BYTES: usize = 1024;

/// The ends of the names of a presigned URL's secret parameters.
const SECRET_PARAMETERS: [&str; 3] = ["Signature=", "Security-Token=", "security-token="];

/// How many disks a record names.
const MAX_DISKS: usize = 4;

/// One finished request.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RequestRecord {
    /// When it ended, in RFC 3339 with milliseconds.
    pub time: String,
    pub server: String,
    /// `s3`, `plain` or `website`.
    pub interface: String,
    /// The ID in its response. Requests that succeed have it here only if there is an audit log.
    pub request: Option<String>,
    pub method: String,
    pub operation: String,
    pub bucket: Option<String>,
    pub key: Option<String>,
    /// The query's harmless parameters, as they were sent.
    #[serde(default)]
    pub query: String,
    /// The harmless headers.
    #[serde(default)]
    pub headers: BTreeMap<String, String>,
    pub user: String,
    pub access_key: Option<String>,
    pub from: IpAddr,
    /// 0 if the client got no response.
    pub status: u16,
    /// The error code. A request that has failed after its status was sent has one, too.
    pub error: Option<String>,
    pub reason: Option<String>,
    pub received_bytes: u64,
    pub sent_bytes: u64,
    pub ms: f64,
    pub waited: Waited,
}

/// Where the time of a request went. What is not listed is the server's own work, or was too short to measure.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Waited {
    pub client_ms: f64,
    pub catalog_ms: f64,
    /// The longest wait comes first.
    pub disks: Vec<DiskWait>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DiskWait {
    pub disk: String,
    pub ms: f64,
}

impl RequestRecord {
    /// A record with the facts of a request that has ended at this time. The caller adds the rest.
    #[must_use]
    pub fn new(request: &Finished<'_>, ended: WallTime) -> Self {
        Self {
            time: alloc::format!("{}", Timestamp(ended)),
            server: String::new(),
            interface: String::new(),
            request: None,
            method: String::new(),
            operation: request.operation.into(),
            bucket: request.bucket.map(String::from),
            key: None,
            query: String::new(),
            headers: BTreeMap::new(),
            user: request.user.into(),
            access_key: request.access_key.map(String::from),
            from: request.address,
            status: request.status,
            error: None,
            reason: None,
            received_bytes: request.received_bytes,
            sent_bytes: request.sent_bytes,
            ms: Self::milliseconds(request.took),
            waited: Waited::default(),
        }
    }

    /// Adds those parts of the request's query and headers that cannot be secret.
    pub fn note_head<'a>(&mut self, query: &[u8], headers: impl Iterator<Item = (&'a str, &'a str)>) {
        self.query = harmless::query(&String::from_utf8_lossy(query));
        self.headers = harmless::headers(headers);
    }

    /// A duration as records have it: in milliseconds, with three decimals.
    #[must_use]
    pub fn milliseconds(duration: Duration) -> f64 {
        // Whole microseconds divide without the rounding noise that `as_secs_f64` would put into the JSON.
        let whole = f64::from(u32::try_from(duration.as_secs()).unwrap_or(u32::MAX)) * 1e6;
        (whole + f64::from(duration.subsec_micros())) / 1e3
    }

    /// How long the request took.
    #[must_use]
    pub fn took(&self) -> Duration {
        Duration::try_from_secs_f64(self.ms / 1e3).unwrap_or_default()
    }

    /// The facts by which filters select it.
    pub(in crate::s3_service) fn facts(&self) -> Finished<'_> {
        Finished {
            operation: &self.operation,
            bucket: self.bucket.as_deref(),
            user: &self.user,
            access_key: self.access_key.as_deref(),
            address: self.from,
            status: self.status,
            has_failed_late: self.error.is_some() && (200..300).contains(&self.status),
            is_administration: false,
            received_bytes: self.received_bytes,
            sent_bytes: self.sent_bytes,
            took: self.took(),
        }
    }

    pub(super) fn shortened(mut self) -> Self {
        for text in [&mut self.key, &mut self.reason].into_iter().flatten() {
            // If a client escapes the `?` of a presigned URL, its query becomes part of the key.
            if let Some(start) = SECRET_PARAMETERS.iter().filter_map(|name| Some(text.find(name)? + name.len())).min() {
                text.replace_range(start.., "…");
            }
            text.truncate(text.floor_char_boundary(MAX_TEXT_BYTES));
        }
        self.waited.disks.sort_by(|one, other| other.ms.total_cmp(&one.ms));
        self.waited.disks.truncate(MAX_DISKS);
        self
    }
}
