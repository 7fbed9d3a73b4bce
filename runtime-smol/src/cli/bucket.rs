//! `lode bucket`: creates, deletes, lists and shows buckets, and changes their settings.

mod losses;
mod public;
mod show;
mod versions;
mod website;

use std::time::Duration;

use bytesize::ByteSize;
use http_types::Method;
use lode_core::object::{Bucket, Retention};
use lode_core::routes::s3_passage::PREFIX;
use lode_core::s3_service::UNDO_HEADER;
use lode_smol::http::client::Request;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::admin::Admin;
use super::admin::windows::Windows;
use super::api_servers::ApiServers;
use super::bucket_sizes::{Figures, Sizes};
use super::cluster::{list_body, small_body};
use super::table::{Cell, Table};
use crate::startup::args::{BucketAction, BucketArgs, ClusterArgs, OneBucketArgs, Public, Quota, Switch, WebsiteArgs};
use crate::startup::failure::Failure;
use crate::startup::output::{Output, to_json};

/// The response to `GET /buckets`.
#[derive(Debug, Deserialize)]
struct Buckets {
    buckets: Vec<Row>,
}

#[derive(Debug, Deserialize)]
struct Row {
    name: String,
    /// A number, or the word `unlimited`.
    old_versions: Value,
    /// Servers of earlier releases omit this field and the next.
    #[serde(default)]
    public: bool,
    #[serde(default)]
    website: bool,
}

/// The settings that `lode bucket set` was given. The others stay as they are.
struct Settings<'a> {
    website: &'a WebsiteArgs,
    undo: Option<Duration>,
    versioning: Option<Switch>,
    old_versions: Option<Retention>,
    quota: Option<Quota>,
    public: Option<Public>,
}

/// What `--json` prints after a change. It omits the fields that the command did not touch.
#[derive(Default, Serialize)]
struct Report<'a> {
    name: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    created: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    deleted: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    website: Option<bool>,
    /// The undo window as the server sent it, or null if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    undo: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    versioning: Option<bool>,
    /// A number, or the word `unlimited`.
    #[serde(skip_serializing_if = "Option::is_none")]
    old_versions: Option<Value>,
    /// A number of bytes, or null if the quota was removed.
    #[serde(skip_serializing_if = "Option::is_none")]
    quota: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    public: Option<bool>,
}

impl<'a> Report<'a> {
    fn new(bucket: &'a Bucket) -> Self {
        Self { name: bucket.as_str(), ..Self::default() }
    }
}

/// Runs the command.
pub(super) async fn run(args: &BucketArgs, output: Output) -> Result<(), Failure> {
    match &args.action {
        BucketAction::Create { bucket, undo, versioning } => create(bucket, *undo, *versioning, output).await,
        BucketAction::Show(args) => show::run(args, output).await,
        BucketAction::Delete { bucket, yes } => {
            if !yes {
                losses::confirm_deletion(&ApiServers::new(&bucket.cluster), &bucket.name).await?;
            }
            delete(bucket, output).await
        }
        BucketAction::List { cluster, .. } => list(cluster, output).await,
        BucketAction::Set {
            name,
            deleted,
            versioning,
            old_versions,
            yes,
            undo,
            quota,
            public,
            website,
            cluster,
            ..
        } => {
            let settings = Settings {
                website,
                undo: *undo,
                versioning: *versioning,
                old_versions: *old_versions,
                quota: *quota,
                public: *public,
            };
            if *deleted {
                set_for_deleted_bucket(name, &settings, cluster, output).await
            } else {
                if !yes && let Some(limit) = *old_versions {
                    losses::confirm_limit(&ApiServers::new(cluster), name, limit, output).await?;
                }
                set(name, &settings, cluster, output).await
            }
        }
    }
}

async fn create(
    OneBucketArgs { name, cluster, .. }: &OneBucketArgs,
    undo: Option<Duration>,
    versioning: Option<Switch>,
    output: Output,
) -> Result<(), Failure> {
    let servers = ApiServers::new(cluster);
    // The HTTP API serves S3 requests below `PREFIX`, so this is S3's CreateBucket.
    let target = format!("{PREFIX}{name}");
    // The response to the PUT is the same whether the bucket is new or not.
    let existed = servers.send(&Request::new(Method::Head, &target)).await?.status() == 200;
    let undo_seconds = undo.map(|length| length.as_secs().to_string());
    let mut request = Request::new(Method::Put, &target);
    if let Some(seconds) = &undo_seconds {
        request = request.header(UNDO_HEADER, seconds);
    }
    small_body(servers.send(&request).await?).await.map_err(explain_missing_catalog)?;
    let mut message =
        if existed { format!("the bucket {name} already exists\n") } else { format!("created the bucket {name}\n") };
    let mut report = Report { created: Some(!existed), ..Report::new(name) };
    // The header does not change a window that the bucket already has, so the window is also set with a call of its own.
    if let Some(length) = undo {
        let change = Windows::set(cluster, name, length).await?;
        message += &change.message;
        report.undo = Some(change.json);
    }
    // Creating a bucket again must not take away the protection that it has.
    if let Some(switch) = versioning.filter(|switch| *switch == Switch::On || !existed) {
        let switched = versions::switch(&servers, name, switch).await;
        message += &switched.map_err(|failure| explain_refused_versioning(failure, name))?;
        report.versioning = Some(switch == Switch::On);
    }
    output.done(&message, &to_json(&report))?;
    Admin::new(cluster).warn_about_backups(Some(name), output).await;
    Ok(())
}

/// An access key for objects may create a bucket, but not turn its versioning on. The user must not take that bucket for protected.
fn explain_refused_versioning(failure: Failure, bucket: &Bucket) -> Failure {
    let Failure::Refused { status: 403, code, message } = failure else { return failure };
    let message = format!(
        "the bucket {bucket} exists, but its versioning is unchanged, because that needs an access key with --bucket-settings. \
         {message}"
    );
    Failure::Refused { status: 403, code, message }
}

async fn delete(OneBucketArgs { name, cluster, .. }: &OneBucketArgs, output: Output) -> Result<(), Failure> {
    let target = format!("{PREFIX}{name}");
    small_body(ApiServers::new(cluster).send(&Request::new(Method::Delete, &target)).await?).await?;
    let report = Report { deleted: Some(true), ..Report::new(name) };
    output.done(&format!("deleted the bucket {name}\n"), &to_json(&report))
}

async fn list(cluster: &ClusterArgs, output: Output) -> Result<(), Failure> {
    let response = ApiServers::new(cluster).read(&Request::new(Method::Get, "/buckets")).await?;
    let body = list_body(response).await.map_err(explain_missing_catalog)?;
    let invalid_response = |error: serde_json::Error| Failure::InvalidResponse(error.to_string());
    let buckets: Buckets = serde_json::from_slice(&body).map_err(invalid_response)?;
    let sizes = Sizes::read(&ApiServers::new(cluster)).await?;
    // `--json` adds to the server's response, so that it keeps the fields that this release does not know.
    let mut json: Value = serde_json::from_slice(&body).map_err(invalid_response)?;
    if let Some(rows) = json["buckets"].as_array_mut() {
        rows.retain(|row| !row["name"].as_str().is_some_and(is_internal));
    }
    sizes.add_to(&mut json);
    let windows = Windows::read(cluster).await;
    for row in json["buckets"].as_array_mut().into_iter().flatten() {
        if let Some(window) = row["name"].as_str().and_then(|name| windows.json_for(name)) {
            row["undo"] = window.clone();
        }
    }
    output.answer(&table(&buckets, &sizes, &windows), &json)
}

async fn set_for_deleted_bucket(
    bucket: &Bucket,
    settings: &Settings<'_>,
    cluster: &ClusterArgs,
    output: Output,
) -> Result<(), Failure> {
    let Settings { website, undo, versioning, old_versions, quota, public } = settings;
    let has_other_settings =
        website.is_given() || versioning.is_some() || old_versions.is_some() || quota.is_some() || public.is_some();
    match undo {
        Some(length) if !has_other_settings => {
            let change = Windows::extend_deleted(cluster, bucket, *length).await?;
            output.done(&change.message, &to_json(&Report { undo: Some(change.json), ..Report::new(bucket) }))
        }
        Some(_) | None => Err(Failure::Usage(
            "a deleted bucket has only one setting that can change: use --deleted with --undo alone".to_owned(),
        )),
    }
}

/// Sends a separate request for each setting. If one fails, the earlier changes remain.
async fn set(bucket: &Bucket, settings: &Settings<'_>, cluster: &ClusterArgs, output: Output) -> Result<(), Failure> {
    let servers = ApiServers::new(cluster);
    let mut message = String::new();
    let mut report = Report::new(bucket);
    // The website comes first, so that a mistake in its options changes nothing.
    if settings.website.is_given() {
        let site = website::set(&servers, bucket, settings.website).await?;
        message += &format!("{bucket} {}\n", website::describe(site.as_ref()));
        report.website = Some(site.is_some());
    }
    if let Some(length) = settings.undo {
        let change = Windows::set(cluster, bucket, length).await?;
        message += &change.message;
        report.undo = Some(change.json);
    }
    if let Some(switch) = settings.versioning {
        message += &versions::switch(&servers, bucket, switch).await?;
        report.versioning = Some(switch == Switch::On);
    }
    if let Some(retention) = settings.old_versions {
        put_setting(&servers, &format!("/buckets/{bucket}?old_versions={retention}")).await?;
        message += &format!("{bucket} keeps {}\n", describe_retention(retention));
        report.old_versions = Some(match retention {
            Retention::Old(count) => Value::from(count),
            Retention::Unlimited => Value::from("unlimited"),
        });
    }
    if let Some(Quota(quota)) = settings.quota {
        let value = quota.map_or_else(|| "none".to_owned(), |bytes| bytes.to_string());
        put_setting(&servers, &format!("/buckets/{bucket}?quota={value}")).await?;
        message += &match quota {
            Some(bytes) => format!("{bucket} has a quota of {}\n", ByteSize(bytes)),
            None => format!("{bucket} has no quota\n"),
        };
        report.quota = Some(Value::from(quota));
    }
    if let Some(public) = settings.public {
        let (value, meaning) = match public {
            Public::Read => ("read", "can be read by anyone without an access key, unless its policy denies it"),
            Public::None => ("none", "can only be used with an access key"),
        };
        match put_setting(&servers, &format!("/buckets/{bucket}?public={value}")).await {
            Err(Failure::Refused { status: 403, .. }) => {
                public::set_over_s3(&servers, bucket, public == Public::Read).await?;
            }
            outcome => outcome?,
        }
        message += &format!("{bucket} {meaning}; this takes effect within ten seconds\n");
        report.public = Some(public == Public::Read);
    }
    output.done(&message, &to_json(&report))?;
    if settings.versioning.is_some() || settings.old_versions.is_some() {
        Admin::new(cluster).warn_about_backups(Some(bucket), output).await;
    }
    Ok(())
}

async fn put_setting(servers: &ApiServers, target: &str) -> Result<(), Failure> {
    let response = servers.send(&Request::new(Method::Put, target)).await?;
    small_body(response).await.map(drop).map_err(explain_missing_catalog)
}

/// An API server without a catalog only says that it does not know the path. This gives the reason instead.
fn explain_missing_catalog(failure: Failure) -> Failure {
    let is_unknown_path = matches!(&failure, Failure::Refused { status: 404, code, .. } if code == "no_such_path");
    if !is_unknown_path {
        return failure;
    }
    let message = "this API server has no catalog, so it has no buckets and no versions: see `lode api --help`";
    Failure::Refused { status: 404, code: "no_such_path".to_owned(), message: message.to_owned() }
}

fn describe_retention(retention: Retention) -> String {
    match retention {
        Retention::Old(0) => "only the current version of each object".to_owned(),
        Retention::Old(1) => "1 old version of each object".to_owned(),
        Retention::Old(old) => format!("{old} old versions of each object"),
        Retention::Unlimited => "all versions of each object".to_owned(),
    }
}

fn table(buckets: &Buckets, sizes: &Sizes, windows: &Windows) -> String {
    let mut table = Table::new(&[
        "BUCKET",
        "OBJECTS",
        "OLD VERSIONS",
        "UNFINISHED UPLOADS",
        "SIZE",
        "QUOTA",
        "OLD VERSION LIMIT",
        "",
    ]);
    for Row { name, old_versions, public, website } in buckets.buckets.iter().filter(|row| !is_internal(&row.name)) {
        let kept = old_versions.as_str().map_or_else(|| old_versions.to_string(), str::to_owned);
        let Figures { objects, old_versions, uploads, size, quota, .. } = sizes.figures(name);
        let mut notes = Vec::new();
        match (public, website) {
            (true, true) => notes.push("public, website"),
            (true, false) => notes.push("public"),
            (false, true) => notes.push("website, not public"),
            (false, false) => {}
        }
        let undo_note = windows.note_for(name);
        notes.extend(undo_note.as_deref());
        let mut cells = vec![Cell::left(name)];
        cells.extend([objects, old_versions, uploads, size, quota, kept].map(Cell::right));
        cells.push(Cell::left(notes.join(", ")));
        table.row(cells);
    }
    table.render(false)
}

/// Whether Lode uses this bucket for itself.
fn is_internal(name: &str) -> bool {
    name.parse::<Bucket>().is_ok_and(|bucket| bucket.is_hidden())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buckets_are_listed_with_what_they_keep() {
        let body = r#"{"buckets":[{"name":"objects","old_versions":7},{"name":"photos","old_versions":"unlimited","public":true}]}"#;
        let expected = "BUCKET   OBJECTS  OLD VERSIONS  UNFINISHED UPLOADS  SIZE  QUOTA  OLD VERSION LIMIT\n\
                        objects        -             -                   -     -      -                  7\n\
                        photos         -             -                   -     -      -          unlimited  public\n";
        assert_eq!(table(&serde_json::from_str(body).unwrap(), &Sizes::default(), &Windows::default()), expected);
    }

    #[test]
    fn buckets_of_lode_itself_are_not_listed() {
        let body = r#"{"buckets":[{"name":"lode.buckets","old_versions":0},{"name":"lode.uploads","old_versions":0}]}"#;
        let text = table(&serde_json::from_str(body).unwrap(), &Sizes::default(), &Windows::default());
        assert_eq!(text.lines().count(), 1, "{text}");
    }

    #[test]
    fn what_is_kept_is_said_in_words() {
        assert!(describe_retention(Retention::Old(0)).contains("only"));
        assert!(describe_retention(Retention::Old(2)).contains("2 old versions"));
        assert!(describe_retention(Retention::Unlimited).contains("all versions"));
    }
}
