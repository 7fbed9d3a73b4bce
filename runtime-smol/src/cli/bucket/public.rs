//! `lode bucket set --public` for a client that may change the bucket's settings, but may not administer the store.
//!
//! The HTTP API's route is for administrators, so this makes the same change with S3 requests.

use std::collections::BTreeMap;

use http_types::Method;
use lode_core::catalog::{BucketRecord, BucketSettings, SettingError, SettingName, SettingValue};
use lode_core::object::{Bucket, Retention};
use lode_core::routes::s3_passage::PREFIX;
use lode_core::s3::access::settings_for_public;
use lode_core::s3::call::BucketSetting;
use lode_smol::http::client::Request;

use crate::cli::api_servers::ApiServers;
use crate::cli::cluster::{list_body, small_body};
use crate::startup::failure::Failure;

/// The settings that decide what has to change.
const DECIDING: [BucketSetting; 3] =
    [BucketSetting::Policy, BucketSetting::PublicAccessBlock, BucketSetting::OwnershipControls];

pub(super) async fn set_over_s3(servers: &ApiServers, bucket: &Bucket, is_public: bool) -> Result<(), Failure> {
    let settings = read_settings(servers, bucket).await?;
    let changes = settings_for_public(&settings, is_public).map_err(|error| Failure::Refused {
        status: 409,
        code: "unfit_policy".to_owned(),
        message: format!("change the settings of this bucket with an S3 client first: {}", error.message()),
    })?;
    for (setting, text) in changes {
        let target = target_of(bucket, setting);
        let request = match &text {
            Some(text) => Request::new(Method::Put, &target).body(text.as_bytes()),
            None => Request::new(Method::Delete, &target),
        };
        small_body(servers.send(&request).await?).await?;
    }
    Ok(())
}

async fn read_settings(servers: &ApiServers, bucket: &Bucket) -> Result<BucketSettings, Failure> {
    let invalid = |error: SettingError| Failure::InvalidResponse(error.to_string());
    let mut values: BTreeMap<SettingName, SettingValue> = BTreeMap::new();
    for setting in DECIDING {
        let target = target_of(bucket, setting);
        let body = match list_body(servers.read(&Request::new(Method::Get, &target)).await?).await {
            Err(Failure::Refused { status: 404, code, .. }) if code != "no_such_bucket" => continue,
            body => body?,
        };
        let text = String::from_utf8_lossy(&body);
        values.insert(setting.name().parse().map_err(invalid)?, text.parse().map_err(invalid)?);
    }
    // Only the record's name matters here.
    let record = BucketRecord::new(bucket.clone(), Retention::Unlimited, None);
    Ok(BucketSettings::new(record, values))
}

fn target_of(bucket: &Bucket, setting: BucketSetting) -> String {
    format!("{PREFIX}{bucket}?{}", setting.name())
}
