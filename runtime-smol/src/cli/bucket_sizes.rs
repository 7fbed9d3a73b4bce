//! Fetches the object count, size and quota of each bucket, for `lode bucket list`.

use std::collections::BTreeMap;

use bytesize::ByteSize;
use http_types::Method;
use lode_smol::http::client::Request;
use serde::Deserialize;
use serde_json::Value;

use super::api_servers::ApiServers;
use super::cluster::list_body;
use crate::startup::failure::Failure;

/// The response to `GET /buckets?sizes`. An API server of an earlier release ignores the query and sends no sizes.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Sizes {
    /// Whether the server is still counting, so that sizes are not known yet.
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
    /// Fetches the sizes from an API server.
    ///
    /// # Errors
    /// If no server responds, or if the response cannot be read.
    pub(super) async fn read(servers: &ApiServers) -> Result<Self, Failure> {
        let response = servers.read(&Request::new(Method::Get, "/buckets?sizes")).await?;
        serde_json::from_slice(&list_body(response).await?).map_err(|error| Failure::InvalidResponse(error.to_string()))
    }

    /// The number of objects and bytes in this bucket, and its quota, as cells of a table.
    pub(super) fn cells(&self, bucket: &str) -> [String; 3] {
        let row = self.buckets.iter().find(|row| row.name == bucket);
        match row {
            Some(Row { objects: Some(objects), bytes: Some(bytes), quota, .. }) => {
                let quota = quota.map_or_else(|| "none".to_owned(), |bytes| ByteSize(bytes).to_string());
                [objects.to_string(), ByteSize(*bytes).to_string(), quota]
            }
            _ if self.counting => ["counting", "counting", "-"].map(str::to_owned),
            _ => ["-"; 3].map(str::to_owned),
        }
    }

    /// Adds the sizes to the buckets in a response to `GET /buckets`, and leaves its other fields as they are.
    pub(super) fn add_to(&self, response: &mut Value) {
        let rows_by_name: BTreeMap<&str, &Row> = self.buckets.iter().map(|row| (row.name.as_str(), row)).collect();
        for bucket in response["buckets"].as_array_mut().into_iter().flatten() {
            let row = bucket["name"].as_str().and_then(|name| rows_by_name.get(name).copied());
            let Some(&Row { objects: Some(objects), bytes: Some(bytes), quota, .. }) = row else { continue };
            bucket["objects"] = objects.into();
            bucket["bytes"] = bytes.into();
            if let Some(quota) = quota {
                bucket["quota"] = quota.into();
            }
        }
        if self.counting {
            response["counting"] = true.into();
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
