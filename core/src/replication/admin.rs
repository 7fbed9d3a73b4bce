//! Calls the admin APIs of Lode and MinIO, through which an import reads and writes what S3 has no operation for.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::base::json::{self, lenient};
use crate::s3::client::{Error, Store};

/// Every MinIO names this owner in its list of buckets, even behind a proxy that hides its `Server` header.
const OWNER_IN_MINIO: &str = "<ID>02d6176db174dc93cb1b899f7c6078f08654445fe8cf1b6ce98d8855f66bdbf4</ID>";

/// Lode's description of the access key that has signed the request.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Caller {
    /// The ID of the access key.
    #[serde(deserialize_with = "json::or_default")]
    pub(super) id: Option<String>,
    /// The name by which policies know the caller. It is passed on into policies as it is.
    pub(super) principal: Value,
    /// This is `root` for the root key.
    #[serde(deserialize_with = "json::or_default")]
    pub(super) kind: String,
}

pub(super) async fn whoami(store: &Store) -> Result<Caller, Error> {
    get(store, "/-/admin/whoami").await
}

/// Check this before any call below `/minio/`. In another store, that path is a bucket, which anybody may own.
pub(super) async fn is_minio(store: &Store) -> Result<bool, Error> {
    match store.call("GET", "/", Vec::new()).await {
        Ok((headers, body)) => {
            let names_itself = headers.get("server").is_some_and(|name| name.starts_with("MinIO"));
            Ok(names_itself || String::from_utf8_lossy(&body).contains(OWNER_IN_MINIO))
        }
        Err(error) if error.is_transient() => Err(error),
        // MinIO would answer this request for every access key that may list a bucket.
        Err(_) => Ok(false),
    }
}

/// Sends a GET, and reads the response as a [JSON object](lenient::object).
pub(super) async fn get<T: DeserializeOwned + Default>(store: &Store, path: &str) -> Result<T, Error> {
    let response = get_value(store, path).await?;
    Ok(lenient::object(&response))
}

pub(super) async fn get_value(store: &Store, path: &str) -> Result<Value, Error> {
    call(store, "GET", path, Vec::new()).await
}

/// Sends a request, and parses the response. `path` includes the query. An empty response to a change gives `Null`.
pub(super) async fn call(store: &Store, method: &'static str, path: &str, body: Vec<u8>) -> Result<Value, Error> {
    let (_, response) = store.call(method, path, body).await?;
    if response.is_empty() && method != "GET" {
        return Ok(Value::Null);
    }
    serde_json::from_slice(&response).map_err(|_| unusable_document(format!("the answer to {path} is not valid JSON")))
}

/// The error for a response that cannot be used, and that another try would not improve.
pub(super) fn unusable_document(why: impl Into<String>) -> Error {
    Error::refused(400, "UnusableDocument", why.into())
}

/// The error for a Lode server that lacks something that an import needs.
pub(super) fn old_release() -> Error {
    Error::refused(400, "OldRelease", "this server runs an earlier release: upgrade it first")
}
