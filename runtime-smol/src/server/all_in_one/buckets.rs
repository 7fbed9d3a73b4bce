//! Creates the buckets that options, variables or directories ask for, with their undo windows and anonymous access.

use std::str::FromStr;
use std::time::Duration;

use lode_core::catalog::interface::{BucketRequest, Request};
use lode_core::catalog::{CatalogFailure, query};
use lode_core::object::Bucket;
use lode_core::s3::call::BucketSetting;
use lode_core::s3_service::unused_bucket;
use lode_smol::catalog::Catalog;
use serde::Serialize;

const DOWNLOAD_ACTIONS: [&str; 2] = ["s3:GetObject", "s3:ListBucket"];
const UPLOAD_ACTIONS: [&str; 5] = [
    "s3:PutObject",
    "s3:DeleteObject",
    "s3:AbortMultipartUpload",
    "s3:ListMultipartUploadParts",
    "s3:ListBucketMultipartUploads",
];

/// A bucket that should exist. Its settings apply only if it has to be created.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct BucketSpec {
    bucket: Bucket,
    /// The actions that clients without an access key may perform.
    anonymous: Vec<&'static str>,
    /// The length of the undo window, or zero for none.
    undo: Duration,
}

impl BucketSpec {
    pub(super) fn with_undo(self, undo: Duration) -> Self {
        Self { undo, ..self }
    }
}

impl From<Bucket> for BucketSpec {
    fn from(bucket: Bucket) -> Self {
        Self { bucket, anonymous: Vec::new(), undo: Duration::ZERO }
    }
}

/// Parses `NAME` or `NAME:POLICY`, with the policies of `mc anonymous set`.
impl FromStr for BucketSpec {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, policy) = text.split_once(':').unwrap_or((text, "none"));
        let anonymous = match policy {
            "none" | "private" => Vec::new(),
            "download" => DOWNLOAD_ACTIONS.to_vec(),
            "upload" => UPLOAD_ACTIONS.to_vec(),
            "public" => [&DOWNLOAD_ACTIONS[..], &UPLOAD_ACTIONS].concat(),
            _ => return Err("after the colon, write none, download, upload or public".to_owned()),
        };
        let bucket = name.parse::<Bucket>().map_err(|error| error.to_string())?;
        Ok(Self { bucket, anonymous, undo: Duration::ZERO })
    }
}

/// Creates the buckets that do not exist, and leaves the others as they are.
///
/// # Errors
/// If the catalog fails.
pub(super) async fn create(catalog: &dyn Catalog, specs: &[BucketSpec]) -> Result<(), CatalogFailure> {
    for BucketSpec { bucket, anonymous, undo } in specs {
        let existing = catalog.query(query::bucket_settings(bucket.clone())).await?;
        if *bucket == Bucket::objects() && existing.as_ref().is_some_and(unused_bucket::is_unused) {
            // This bucket exists in every catalog, but counts as new until somebody creates or uses it.
            let (name, value) = unused_bucket::CREATED;
            catalog.execute(setting_request(bucket, name, value)).await?;
        } else if existing.is_some() {
            continue;
        }
        catalog.execute(Request::Bucket(BucketRequest::Create { bucket: bucket.clone() })).await?;
        tracing::info!(%bucket, "created a bucket");
        if !undo.is_zero() {
            // A refusal is ignored, because a client may have deleted the bucket already.
            let _refusal = catalog.query(query::history::set_window(bucket.clone(), *undo, false)).await?;
        }
        if !anonymous.is_empty() {
            catalog.execute(anonymous_policy_request(bucket, anonymous)).await?;
            tracing::warn!(%bucket, actions = anonymous.join(", "), "this bucket allows anonymous access");
        }
    }
    Ok(())
}

/// A bucket policy. The order of the fields here and below is that of the stored text.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Policy<'a> {
    statement: [Statement<'a>; 1],
    version: &'static str,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Statement<'a> {
    action: Vec<&'a str>,
    effect: &'static str,
    principal: Principal,
    resource: [String; 2],
}

#[derive(Serialize)]
struct Principal {
    #[serde(rename = "AWS")]
    aws: [&'static str; 1],
}

fn anonymous_policy_request(bucket: &Bucket, actions: &[&str]) -> Request {
    setting_request(bucket, BucketSetting::Policy.name(), &anonymous_policy(bucket, actions))
}

/// Returns the text of a bucket policy that allows everybody these actions.
fn anonymous_policy(bucket: &Bucket, actions: &[&str]) -> String {
    let statement = Statement {
        action: [&["s3:GetBucketLocation"], actions].concat(),
        effect: "Allow",
        principal: Principal { aws: ["*"] },
        resource: [format!("arn:aws:s3:::{bucket}"), format!("arn:aws:s3:::{bucket}/*")],
    };
    let policy = Policy { statement: [statement], version: "2012-10-17" };
    let Ok(text) = serde_json::to_string(&policy) else { unreachable!("a policy consists of strings") };
    text
}

fn setting_request(bucket: &Bucket, name: &str, value: &str) -> Request {
    let (Ok(name), Ok(value)) = (name.parse(), value.parse()) else {
        unreachable!("our names are valid, and our values short")
    };
    Request::Bucket(BucketRequest::SetSetting { bucket: bucket.clone(), name, value: Some(value) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_policy_keeps_its_text() {
        let expected = concat!(
            r#"{"Statement":[{"Action":["s3:GetBucketLocation","s3:GetObject","s3:ListBucket"],"Effect":"Allow","#,
            r#""Principal":{"AWS":["*"]},"Resource":["arn:aws:s3:::photos","arn:aws:s3:::photos/*"]}],"Version":"2012-10-17"}"#,
        );
        assert_eq!(anonymous_policy(&"photos".parse().unwrap(), &DOWNLOAD_ACTIONS), expected);
    }
}
