//! How much each bucket holds and may hold, for `lode bucket list`.

use std::collections::BTreeMap;

use bytesize::ByteSize;
use http_types::Method;
use lode_smol::http::client::Request;
use serde::Deserialize;
use serde_json::Value;

use super::api_servers::ApiServers;
use super::cluster::small_body;
use crate::startup::failure::Failure;

/// The answer to `GET /buckets?sizes`. An API server of an earlier release ignores the query and tells no sizes.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Sizes {
    #[serde(default)]
    counting: bool,
    buckets: Vec<Row>,
}

#[derive(Debug, Deserialize)]
struct Row {
    name: String,
    objects: Option<u64>,
    bytes: Option<u64>,
    quota: Option<u64>,
}

impl Sizes {
    /// Asks an API server.
    ///
    /// # Errors
    /// If none answers, or if the answer cannot be read.
    pub(super) async fn read(servers: &ApiServers) -> Result<Self, Failure> {
        let response = servers.read(&Request::new(Method::Get, "/buckets?sizes")).await?;
        serde_json::from_slice(&small_body(response).await?)
            .map_err(|error| Failure::InvalidResponse(error.to_string()))
    }

    /// The number of objects and bytes in this bucket, and its quota, as cells of a table.
    pub(super) fn cells(&self, bucket: &str) -> [String; 3] {
        let row = self.buckets.iter().find(|row| row.name == bucket);
        match row.map(|row| (row.objects, row.bytes, row.quota)) {
            Some((Some(objects), Some(bytes), quota)) => {
                let quota = quota.map_or_else(|| "none".to_owned(), |bytes| ByteSize(bytes).to_string());
                [objects.to_string(), ByteSize(bytes).to_string(), quota]
            }
            _ if self.counting => ["counting", "counting", "-"].map(str::to_owned),
            _ => ["-"; 3].map(str::to_owned),
        }
    }

    /// Adds the numbers to the list of buckets in this answer.
    pub(super) fn add_to(&self, answer: &mut Value) {
        let known: BTreeMap<&str, &Row> = self.buckets.iter().map(|row| (row.name.as_str(), row)).collect();
        for bucket in answer["buckets"].as_array_mut().into_iter().flatten() {
            let row = bucket["name"].as_str().and_then(|name| known.get(name));
            if let Some((Some(objects), Some(bytes))) = row.map(|row| (row.objects, row.bytes)) {
                bucket["objects"] = objects.into();
                bucket["bytes"] = bytes.into();
                if let Some(quota) = row.and_then(|row| row.quota) {
                    bucket["quota"] = quota.into();
                }
            }
        }
        if self.counting {
            answer["counting"] = true.into();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_told_where_they_are_known() {
        let read = |text: &str| serde_json::from_str::<Sizes>(text).unwrap();
        let sizes = read(
            r#"{"buckets":[{"name":"objects","objects":7,"bytes":2000},{"name":"films","objects":0,"bytes":0,"quota":1024}]}"#,
        );
        assert_eq!(sizes.cells("objects"), ["7", "2.0 KiB", "none"]);
        assert_eq!(sizes.cells("films"), ["0", "0 B", "1.0 KiB"]);
        assert_eq!(sizes.cells("photos"), ["-", "-", "-"]);
        let mut answer = serde_json::json!({ "buckets": [{ "name": "films" }, { "name": "photos" }] });
        sizes.add_to(&mut answer);
        assert_eq!(
            answer,
            serde_json::json!({ "buckets": [{ "name": "films", "objects": 0, "bytes": 0, "quota": 1024 }, { "name": "photos" }] })
        );
        assert_eq!(read(r#"{"counting":true,"buckets":[]}"#).cells("objects")[0], "counting");
        let of_an_earlier_release = read(r#"{"buckets":[{"name":"objects","old_versions":7}]}"#);
        assert_eq!(of_an_earlier_release.cells("objects")[1], "-");
    }
}
