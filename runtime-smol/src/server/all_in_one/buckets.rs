//! The buckets that a start creates.

use std::str::FromStr;
use std::time::Duration;

use lode_core::catalog::interface::{BucketRequest, Request};
use lode_core::catalog::{CatalogFailure, query};
use lode_core::object::Bucket;
use lode_core::s3::call::BucketSetting;
use lode_core::s3_service::unused_bucket;
use lode_smol::catalog::Catalog;
use serde_json::json;

const DOWNLOAD: [&str; 2] = ["s3:GetObject", "s3:ListBucket"];
const UPLOAD: [&str; 5] = [
    "s3:PutObject",
    "s3:DeleteObject",
    "s3:AbortMultipartUpload",
    "s3:ListMultipartUploadParts",
    "s3:ListBucketMultipartUploads",
];

/// A bucket that is to exist.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Wanted {
    bucket: Bucket,
    /// What clients without a key may do in it, if it is created now.
    anonymous: Vec<&'static str>,
    /// Its undo window, if it is created now.
    undo: Duration,
}

impl Wanted {
    pub(super) fn with_undo(self, undo: Duration) -> Self {
        Self { undo, ..self }
    }
}

impl From<Bucket> for Wanted {
    fn from(bucket: Bucket) -> Self {
        Self { bucket, anonymous: Vec::new(), undo: Duration::ZERO }
    }
}

/// `NAME` or `NAME:POLICY`, with the policies of `mc anonymous set`.
impl FromStr for Wanted {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, policy) = text.split_once(':').unwrap_or((text, "none"));
        let anonymous = match policy {
            "none" | "private" => Vec::new(),
            "download" => DOWNLOAD.to_vec(),
            "upload" => UPLOAD.to_vec(),
            "public" => [&DOWNLOAD[..], &UPLOAD].concat(),
            _ => return Err("after the colon, write none, download, upload or public".to_owned()),
        };
        Ok(Self { bucket: name.parse::<Bucket>().map_err(|error| error.to_string())?, anonymous, undo: Duration::ZERO })
    }
}

/// Creates those that do not exist. The others stay as they are.
///
/// # Errors
/// If the catalog fails.
pub(super) async fn create(catalog: &dyn Catalog, wanted: &[Wanted]) -> Result<(), CatalogFailure> {
    for Wanted { bucket, anonymous, undo } in wanted {
        let before = catalog.query(query::bucket_settings(bucket.clone())).await?;
        if *bucket == Bucket::objects() && before.as_ref().is_some_and(unused_bucket::is_unused) {
            catalog.execute(set(bucket, unused_bucket::CREATED)).await?;
        } else if before.is_some() {
            continue;
        }
        catalog.execute(Request::Bucket(BucketRequest::Create { bucket: bucket.clone() })).await?;
        tracing::info!(%bucket, "created a bucket");
        if !undo.is_zero() {
            let _may_be_deleted = catalog.query(query::history::set_window(bucket.clone(), *undo, false)).await?;
        }
        if !anonymous.is_empty() {
            catalog.execute(open_to_everybody(bucket, anonymous)).await?;
            tracing::warn!(%bucket, actions = anonymous.join(", "), "this bucket allows anonymous access");
        }
    }
    Ok(())
}

fn open_to_everybody(bucket: &Bucket, actions: &[&str]) -> Request {
    let actions = [&["s3:GetBucketLocation"], actions].concat();
    let resources = [format!("arn:aws:s3:::{bucket}"), format!("arn:aws:s3:::{bucket}/*")];
    let statement =
        json!({ "Effect": "Allow", "Principal": { "AWS": ["*"] }, "Action": actions, "Resource": resources });
    let policy = json!({ "Version": "2012-10-17", "Statement": [statement] }).to_string();
    set(bucket, (BucketSetting::Policy.name(), &policy))
}

fn set(bucket: &Bucket, (name, value): (&str, &str)) -> Request {
    let (Ok(name), Ok(value)) = (name.parse(), value.parse()) else {
        unreachable!("our names are valid, and our values short")
    };
    Request::Bucket(BucketRequest::SetSetting { bucket: bucket.clone(), name, value: Some(value) })
}
