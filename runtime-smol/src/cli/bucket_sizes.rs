//! Fetches what each bucket holds, and its quota, for `lode bucket list` and `lode bucket show`.

use std::collections::BTreeMap;

use bytesize::ByteSize;
use http_types::Method;
use lode_smol::http::client::Request;
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value};

use super::api_servers::ApiServers;
use super::cluster::list_body;
use crate::startup::failure::Failure;

type Fields = Map<String, Value>;

/// The response to `GET /buckets?sizes`.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Sizes {
    /// Whether the server is still counting, so that sizes are not known yet.
    #[serde(default)]
    counting: bool,
    /// Each of these is a [`Row`]. `--json` prints their fields as the server sent them.
    #[serde(deserialize_with = "by_name")]
    buckets: BTreeMap<String, Fields>,
}

#[derive(Debug, Deserialize)]
struct Row {
    objects: u64,
    /// Current and old ones.
    versions: u64,
    uploads: u64,
    upload_bytes: u64,
    bytes: u64,
    quota: Option<u64>,
    /// Whether the server is still counting the objects.
    #[serde(default)]
    estimated: bool,
}

/// The figures of one bucket, as text for people.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Figures {
    pub(super) objects: String,
    pub(super) old_versions: String,
    pub(super) uploads: String,
    /// The size of all three.
    pub(super) size: String,
    pub(super) upload_size: String,
    pub(super) quota: String,
}

impl Sizes {
    /// Fetches the sizes from an API server.
    ///
    /// # Errors
    /// If no server responds, or if the response cannot be read.
    pub(super) async fn read(servers: &ApiServers) -> Result<Self, Failure> {
        let response = servers.read(&Request::new(Method::Get, "/buckets?sizes")).await?;
        serde_json::from_slice(&list_body(response).await?).map_err(|error| Failure::InvalidResponse(error.to_string()))
    }

    pub(super) fn figures(&self, bucket: &str) -> Figures {
        let Some(row) = self.buckets.get(bucket).and_then(|row| Row::deserialize(row).ok()) else {
            let unknown = || if self.counting { "counting" } else { "-" }.to_owned();
            return Figures {
                objects: unknown(),
                old_versions: unknown(),
                uploads: unknown(),
                size: unknown(),
                upload_size: unknown(),
                quota: "-".to_owned(),
            };
        };
        let about = if row.estimated { "about " } else { "" };
        Figures {
            objects: format!("{about}{}", row.objects),
            old_versions: format!("{about}{}", row.versions.saturating_sub(row.objects)),
            uploads: row.uploads.to_string(),
            size: ByteSize(row.bytes).to_string(),
            upload_size: ByteSize(row.upload_bytes).to_string(),
            quota: row.quota.map_or_else(|| "none".to_owned(), |bytes| ByteSize(bytes).to_string()),
        }
    }

    /// Adds the sizes to the buckets in a response to `GET /buckets`, and leaves its other fields as they are.
    pub(super) fn add_to(&self, response: &mut Value) {
        for bucket in response["buckets"].as_array_mut().into_iter().flatten().filter_map(Value::as_object_mut) {
            let row = name_of(bucket).and_then(|name| self.buckets.get(name)).cloned();
            bucket.extend(row.into_iter().flatten());
        }
        if self.counting {
            response["counting"] = true.into();
        }
    }
}

fn by_name<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeMap<String, Fields>, D::Error> {
    let rows = Vec::<Fields>::deserialize(deserializer)?;
    Ok(rows.into_iter().filter_map(|row| Some((name_of(&row)?.to_owned(), row))).collect())
}

fn name_of(row: &Fields) -> Option<&str> {
    row.get("name")?.as_str()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_told_where_they_are_known() {
        let read = |text: &str| serde_json::from_str::<Sizes>(text).unwrap();
        let sizes = read(
            r#"{"buckets":[{"name":"objects","objects":7,"versions":9,"uploads":1,"bytes":2000,"upload_bytes":5,"estimated":true},
                           {"name":"films","objects":0,"versions":0,"uploads":0,"bytes":0,"upload_bytes":0,"quota":1024}]}"#,
        );
        let cells = |bucket| {
            let Figures { objects, old_versions, uploads, size, quota, .. } = sizes.figures(bucket);
            [objects, old_versions, uploads, size, quota]
        };
        assert_eq!(cells("objects"), ["about 7", "about 2", "1", "2.0 KiB", "none"]);
        assert_eq!(cells("films"), ["0", "0", "0", "0 B", "1.0 KiB"]);
        assert_eq!(cells("photos"), ["-"; 5]);
        let mut answer = serde_json::json!({ "buckets": [{ "name": "films" }, { "name": "photos" }] });
        sizes.add_to(&mut answer);
        assert_eq!(answer["buckets"][0]["quota"], 1024);
        assert_eq!(answer["buckets"][1], serde_json::json!({ "name": "photos" }));
        assert_eq!(read(r#"{"counting":true,"buckets":[]}"#).figures("objects").objects, "counting");
    }
}
