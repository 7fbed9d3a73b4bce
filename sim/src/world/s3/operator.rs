//! Access keys, quotas and redundancy, which S3 has no calls for. Does what `runtime-smol/src/api/{keys,buckets}.rs` do.

use lode_core::api_server::messages::ApiResponse;
use lode_core::api_server::messages::versions::{VersionOperation, VersionResponse};
use lode_core::catalog::history::HistoryAnswer;
use lode_core::catalog::interface::{Answer, BucketAnswer, BucketRequest, Request};
use lode_core::catalog::redundancy_change::Change;
use lode_core::catalog::{KeyAnswer, KeyRequest, QUOTA};
use lode_core::http::refusal::Refusal;
use lode_core::object::Bucket;
use lode_core::redundancy::erasure::Redundancy;
use lode_core::s3_service::Host;

use super::http::{access_key, parsed, user_of};
use crate::history::s3_log::{Told, Value, bucket_of};
use crate::plan::Scope;

/// Sets the access key with this number, or the quota of the bucket with this object. Without a value, it reads them.
#[derive(Debug, Clone)]
pub(crate) enum Command {
    Key(u16, Option<Value>),
    Quota(u16, Option<Value>),
    /// Sets the redundancy, or removes the setting.
    Redundancy(u16, Scope, Option<Redundancy>),
}

pub(super) async fn obey(host: &dyn Host, request: Request) -> Told {
    let answer = match host.ask(VersionOperation::ask_catalog(request)).await {
        ApiResponse::Version(VersionResponse::Catalog(answer)) => Answer::from(answer),
        ApiResponse::Refused(Refusal::NoSuchBucket) => return Told::Refused("NoSuchBucket".to_owned()),
        other @ (ApiResponse::Version(_)
        | ApiResponse::Refused(_)
        | ApiResponse::Stored { .. }
        | ApiResponse::Removed
        | ApiResponse::Located(_)
        | ApiResponse::AllLocated { .. }) => return Told::Unknown(format!("{other:?}")),
    };
    if let Answer::AccessKey(KeyAnswer::Keys(keys)) = &answer {
        Told::Value(keys.first().map_or(Value::Unset, |key| if key.is_enabled { Value::On } else { Value::Off }))
    } else if let Answer::Bucket(BucketAnswer::Settings(Some(settings))) = &answer {
        Told::Value(settings.get(QUOTA).map_or(Value::Unset, |bytes| Value::Number(parsed(bytes))))
    } else if matches!(answer, Answer::Done | Answer::AccessKey(KeyAnswer::Done))
        || answer == HistoryAnswer::Done.into()
    {
        Told::Done { version: None, name: String::new(), is_late: false }
    } else if matches!(answer, Answer::Bucket(BucketAnswer::Settings(None))) {
        Told::Refused("NoSuchBucket".to_owned())
    } else {
        Told::Refused(format!("{answer:?}"))
    }
}

pub(super) fn change_of(key: u16, of: Scope, to: Option<Redundancy>) -> Change {
    let bucket = match of {
        Scope::Cluster => None,
        Scope::Objects => Some(Bucket::objects()),
        Scope::S3Bucket => Some(parsed(bucket_of(key))),
    };
    Change::new(bucket, to)
}

pub(super) fn request_of(command: &Command) -> Request {
    let bucket = |key: &u16| parsed::<Bucket>(bucket_of(*key));
    match command {
        Command::Key(number, value) => {
            let key = access_key(&user_of(*number));
            Request::AccessKey(match value {
                None => KeyRequest::Read { only: Some(key.id) },
                Some(Value::New) => KeyRequest::Add(key),
                Some(Value::Unset) => KeyRequest::Remove { id: key.id },
                Some(value) => KeyRequest::Enable { id: key.id, is_enabled: *value == Value::On },
            })
        }
        Command::Redundancy(key, of, to) => change_of(*key, *of, *to).storing_request(),
        Command::Quota(key, None) => Request::Bucket(BucketRequest::Settings { bucket: bucket(key) }),
        Command::Quota(key, Some(value)) => {
            let value = if let Value::Number(bytes) = value { Some(parsed(&bytes.to_string())) } else { None };
            Request::Bucket(BucketRequest::SetSetting { bucket: bucket(key), name: parsed(QUOTA), value })
        }
    }
}
