//! `lode bucket`: which buckets there are, how many old versions of objects are kept, how much buckets may hold, and who may read them.

mod website;

use std::time::Duration;

use bytesize::ByteSize;
use http_types::Method;
use lode_core::object::{Bucket, NOTES, Retention};
use lode_core::routes::s3_passage::PREFIX;
use lode_core::s3_service::UNDO_HEADER;
use lode_smol::http::client::Request;
use serde::Deserialize;
use serde_json::{Value, json};

use super::admin::windows::Windows;
use super::api_servers::ApiServers;
use super::bucket_sizes::Sizes;
use super::cluster::small_body;
use super::table::{Cell, Table};
use crate::startup::args::{BucketAction, BucketArgs, ClusterArgs, OneBucketArgs, Public, Quota, WebsiteArgs};
use crate::startup::failure::Failure;
use crate::startup::output::Output;

/// The answer to `GET /buckets`.
#[derive(Debug, Deserialize)]
struct Buckets {
    buckets: Vec<Row>,
}

#[derive(Debug, Deserialize)]
struct Row {
    name: String,
    /// A number, or the word `unlimited`.
    old_versions: Value,
    /// Missing in the answer of earlier releases.
    #[serde(default)]
    public: bool,
    #[serde(default)]
    website: bool,
}

/// Carries out the command.
pub(super) async fn run(args: &BucketArgs, output: Output) -> Result<(), Failure> {
    match &args.action {
        BucketAction::Create { bucket, undo } => create(bucket, *undo, output).await,
        BucketAction::Delete(args) => delete(args, output).await,
        BucketAction::List { cluster, .. } => list(cluster, output).await,
        BucketAction::Set {
            deleted: true,
            name,
            undo: Some(length),
            old_versions: None,
            quota: None,
            public: None,
            website,
            cluster,
            ..
        } if !website.is_given() => {
            let (message, window) = Windows::extend_deleted(cluster, name, *length).await?;
            output.done(&message, &json!({ "name": name.as_str(), "undo": window }))
        }
        BucketAction::Set { deleted: true, .. } => Err(Failure::Usage(
            "a deleted bucket has only one setting that can change: use --deleted with --undo alone".to_owned(),
        )),
        BucketAction::Set { name, old_versions, undo, quota, public, website, cluster, .. } => {
            set(name, (*old_versions, *quota, *public), *undo, website, cluster, output).await
        }
    }
}

async fn create(
    OneBucketArgs { name, cluster, .. }: &OneBucketArgs,
    undo: Option<Duration>,
    output: Output,
) -> Result<(), Failure> {
    let (servers, target) = (ApiServers::new(cluster), format!("{PREFIX}{name}"));
    // The answer to the PUT is the same whether the bucket is new or not.
    let existed = servers.send(&Request::new(Method::Head, &target)).await?.status() == 200;
    let (mut request, seconds) = (Request::new(Method::Put, &target), undo.map(|length| length.as_secs().to_string()));
    if let Some(seconds) = &seconds {
        request = request.header(UNDO_HEADER, seconds);
    }
    small_body(servers.send(&request).await?).await.map_err(without_catalog)?;
    let mut said =
        if existed { format!("the bucket {name} already exists\n") } else { format!("created the bucket {name}\n") };
    let mut json = json!({ "name": name.as_str(), "created": !existed });
    if let Some(length) = undo {
        let (told, window) = Windows::set(cluster, name, length).await?;
        (said, json["undo"]) = (said + &told, window);
    }
    output.done(&said, &json)
}

async fn delete(OneBucketArgs { name, cluster, .. }: &OneBucketArgs, output: Output) -> Result<(), Failure> {
    let target = format!("{PREFIX}{name}");
    small_body(ApiServers::new(cluster).send(&Request::new(Method::Delete, &target)).await?).await?;
    output.done(&format!("deleted the bucket {name}\n"), &json!({ "name": name.as_str(), "deleted": true }))
}

async fn list(cluster: &ClusterArgs, output: Output) -> Result<(), Failure> {
    let response = ApiServers::new(cluster).read(&Request::new(Method::Get, "/buckets")).await?;
    let body = small_body(response).await.map_err(without_catalog)?;
    let invalid_response = |error: serde_json::Error| Failure::InvalidResponse(error.to_string());
    let buckets: Buckets = serde_json::from_slice(&body).map_err(invalid_response)?;
    let sizes = Sizes::read(&ApiServers::new(cluster)).await?;
    let mut json = serde_json::from_slice(&body).map_err(invalid_response)?;
    sizes.add_to(&mut json);
    let windows = Windows::read(cluster).await;
    for row in json["buckets"].as_array_mut().into_iter().flatten() {
        if let Some(window) = row["name"].as_str().and_then(|name| windows.of(name)) {
            row["undo"] = window.clone();
        }
    }
    output.answer(&table(&buckets, &sizes, &windows), &json)
}

async fn set(
    bucket: &Bucket,
    (retention, quota, public): (Option<Retention>, Option<Quota>, Option<Public>),
    undo: Option<Duration>,
    site: &WebsiteArgs,
    cluster: &ClusterArgs,
    output: Output,
) -> Result<(), Failure> {
    let servers = ApiServers::new(cluster);
    let (mut said, mut json) = (String::new(), json!({ "name": bucket.as_str() }));
    // First, so that a mistake in these options changes nothing.
    if site.is_given() {
        let site = website::set(&servers, bucket, site).await?;
        said += &format!("{bucket} {}\n", website::told(site.as_ref()));
        json["website"] = json!(site.is_some());
    }
    if let Some(length) = undo {
        let (told, window) = Windows::set(cluster, bucket, length).await?;
        (said, json["undo"]) = (said + &told, window);
    }
    if let Some(retention) = retention {
        change(&servers, &format!("/buckets/{bucket}?old_versions={retention}")).await?;
        said += &format!("{bucket} keeps {}\n", told(retention));
        json["old_versions"] = match retention {
            Retention::Old(old) => json!(old),
            Retention::Unlimited => json!("unlimited"),
        };
    }
    if let Some(Quota(quota)) = quota {
        let value = quota.map_or_else(|| "none".to_owned(), |bytes| bytes.to_string());
        change(&servers, &format!("/buckets/{bucket}?quota={value}")).await?;
        let meaning =
            quota.map_or_else(|| "has no quota".to_owned(), |bytes| format!("has a quota of {}", ByteSize(bytes)));
        said += &format!("{bucket} {meaning}\n");
        json["quota"] = json!(quota);
    }
    if let Some(public) = public {
        let (value, meaning) = match public {
            Public::Read => ("read", "can be read by anyone without an access key, unless its policy denies it"),
            Public::None => ("none", "can only be used with an access key"),
        };
        change(&servers, &format!("/buckets/{bucket}?public={value}")).await?;
        said += &format!("{bucket} {meaning}; this takes effect within ten seconds\n");
        json["public"] = json!(public == Public::Read);
    }
    output.done(&said, &json)
}

async fn change(servers: &ApiServers, target: &str) -> Result<(), Failure> {
    let response = servers.send(&Request::new(Method::Put, target)).await?;
    small_body(response).await.map(drop).map_err(without_catalog)
}

/// Explains the answer of an API server without a catalog, which only says that it does not know the path.
fn without_catalog(failure: Failure) -> Failure {
    let is_unknown = matches!(&failure, Failure::Refused { status: 404, code, .. } if code == "no_such_path");
    if !is_unknown {
        return failure;
    }
    let message = "this API server has no catalog, so it has no buckets and no versions: see `lode api --help`";
    Failure::Refused { status: 404, code: "no_such_path".to_owned(), message: message.to_owned() }
}

fn told(retention: Retention) -> String {
    match retention {
        Retention::Old(0) => "only the current version of each object".to_owned(),
        Retention::Old(1) => "1 old version of each object".to_owned(),
        Retention::Old(old) => format!("{old} old versions of each object"),
        Retention::Unlimited => "all versions of each object".to_owned(),
    }
}

fn table(buckets: &Buckets, sizes: &Sizes, windows: &Windows) -> String {
    let mut table = Table::new(&["BUCKET", "OBJECTS", "SIZE", "QUOTA", "OLD VERSIONS KEPT", ""]);
    for Row { name, old_versions, public, website } in &buckets.buckets {
        let kept = old_versions.as_str().map_or_else(|| old_versions.to_string(), str::to_owned);
        let [objects, bytes, quota] = sizes.cells(name).map(Cell::right);
        let remark = match (public, website) {
            (true, true) => "public, website",
            (true, false) => "public",
            (false, true) => "website, not public",
            (false, false) => internal_use(name).unwrap_or_default(),
        };
        let remarks = (!remark.is_empty()).then(|| remark.to_owned()).into_iter().chain(windows.remark(name));
        let remark = remarks.collect::<Vec<_>>().join(", ");
        table.row(vec![Cell::left(name), objects, bytes, quota, Cell::right(kept), Cell::left(remark)]);
    }
    table.render(false)
}

/// What Lode itself uses this bucket for. Such a bucket is hidden from S3 clients, but takes space.
fn internal_use(bucket: &str) -> Option<&'static str> {
    if bucket == NOTES {
        Some("internal: the change log")
    } else if bucket == Bucket::uploads().as_str() {
        Some("internal: parts of S3 uploads")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buckets_are_listed_with_what_they_keep() {
        let body = r#"{"buckets":[{"name":"objects","old_versions":7},{"name":"photos","old_versions":"unlimited","public":true}]}"#;
        let expected = "BUCKET   OBJECTS  SIZE  QUOTA  OLD VERSIONS KEPT\n\
                        objects        -     -      -                  7\n\
                        photos         -     -      -          unlimited  public\n";
        assert_eq!(table(&serde_json::from_str(body).unwrap(), &Sizes::default(), &Windows::default()), expected);
    }

    #[test]
    fn buckets_of_lode_itself_are_explained() {
        let body = r#"{"buckets":[{"name":"lode.buckets","old_versions":0},{"name":"lode.uploads","old_versions":0}]}"#;
        let told = table(&serde_json::from_str(body).unwrap(), &Sizes::default(), &Windows::default());
        let ends = ["", "internal: the change log", "internal: parts of S3 uploads"];
        assert!(told.lines().zip(ends).all(|(line, end)| line.ends_with(end)), "{told}");
    }

    #[test]
    fn what_is_kept_is_said_in_words() {
        assert!(told(Retention::Old(0)).contains("only"));
        assert!(told(Retention::Old(2)).contains("2 old versions"));
        assert!(told(Retention::Unlimited).contains("all versions"));
    }
}
