//! `lode bucket show`: collects all that is known about one bucket. What the access key may not read is left out.

use http_types::Method;
use lode_core::catalog::outbox::Rule;
use lode_core::object::Bucket;
use lode_core::routes::s3_passage::PREFIX;
use lode_smol::http::client::Request;
use serde_json::{Map, Value};

use super::versions;
use crate::cli::admin::windows::Windows;
use crate::cli::admin::{Admin, access};
use crate::cli::api_servers::ApiServers;
use crate::cli::bucket_sizes::{Figures, Sizes};
use crate::cli::cluster::list_body;
use crate::cli::{event, s3_answer};
use crate::startup::args::{ClusterArgs, OneBucketArgs};
use crate::startup::failure::Failure;
use crate::startup::name::for_people;
use crate::startup::output::Output;
use crate::startup::progress::counted;

/// The description, for people and for `--json`.
struct Sheet<'a> {
    servers: ApiServers,
    bucket: &'a Bucket,
    text: String,
    json: Map<String, Value>,
}

/// Runs the command.
pub(super) async fn run(args: &OneBucketArgs, output: Output) -> Result<(), Failure> {
    let OneBucketArgs { name: bucket, cluster, .. } = args;
    let mut sheet = Sheet { servers: ApiServers::new(cluster), bucket, text: String::new(), json: Map::new() };
    // This also fails if there is no such bucket.
    let versioning = versions::status(&sheet.servers, bucket).await?;
    sheet.add("Bucket", bucket.as_str(), "name", bucket.as_str());
    sheet.add_usage(versioning, cluster).await?;
    sheet.add_documents().await?;
    let admin = Admin::new(cluster);
    sheet.add_connections(&admin).await?;
    if let Some(list) = unless_denied(admin.bucket_access(bucket).await)? {
        sheet.text += &format!("\n{}", access::table(&list)?);
        sheet.json.insert("access".to_owned(), list["entries"].clone());
    }
    output.answer(&sheet.text, &sheet.json.into())?;
    admin.warn_about_backups(Some(bucket), output).await;
    Ok(())
}

impl Sheet<'_> {
    fn add(&mut self, label: &str, text: &str, field: &str, value: impl Into<Value>) {
        self.line(label, text);
        self.json.insert(field.to_owned(), value.into());
    }

    fn line(&mut self, label: &str, text: &str) {
        self.text += &format!("{label:<14}{}\n", for_people(text));
    }

    async fn add_usage(&mut self, versioning: Option<String>, cluster: &ClusterArgs) -> Result<(), Failure> {
        let name = self.bucket.as_str();
        let response = self.servers.read(&Request::new(Method::Get, "/buckets")).await?;
        let listed = unless_denied(list_body(response).await)?;
        let mut listed: Value = listed.and_then(|body| serde_json::from_slice(&body).ok()).unwrap_or_default();
        let sizes = unless_denied(Sizes::read(&self.servers).await)?.unwrap_or_default();
        if listed.is_object() {
            sizes.add_to(&mut listed);
        }
        let mut rows = listed["buckets"].as_array().into_iter().flatten().filter_map(Value::as_object);
        let row = rows.find(|row| row.get("name").is_some_and(|listed| listed == name)).cloned().unwrap_or_default();
        let mut state = versioning.as_deref().map_or_else(|| "off".to_owned(), str::to_lowercase);
        if !row.is_empty() {
            let Figures { objects, old_versions, uploads, size, upload_size, quota } = sizes.figures(name);
            let contents = format!("objects: {objects}, old versions: {old_versions}, unfinished uploads: {uploads}");
            self.line("Size", &format!("{size}; {contents} ({upload_size})"));
            self.line("Quota", if row.get("quota").is_some_and(Value::is_number) { &quota } else { "none" });
            let yes_or_no = |field: &str| if row.get(field).is_some_and(|flag| flag == true) { "yes" } else { "no" };
            self.line("Public", yes_or_no("public"));
            self.line("Website", yes_or_no("website"));
        }
        if let Some(limit) = row.get("old_versions").and_then(Value::as_u64).filter(|limit| *limit > 0) {
            state += &format!(", keeps {}", counted(limit, "old version", "old versions"));
        }
        self.json.extend(row);
        self.add("Versioning", &state, "versioning", versioning);
        let windows = Windows::read(cluster).await;
        match windows.note_for(name) {
            Some(note) => {
                self.add("Undo window", note.trim_start_matches("undo "), "undo", windows.json_for(name).cloned())
            }
            None => {
                let answer = Admin::new(cluster).get("has-undo-window", &[("bucket", name)]).await.unwrap_or_default();
                if let Some(has_window) = answer["has_window"].as_bool() {
                    self.line("Undo window", if has_window { "yes" } else { "none" });
                }
            }
        }
        Ok(())
    }

    async fn add_documents(&mut self) -> Result<(), Failure> {
        let switches = [
            ("Object Lock", "object-lock", "object_lock"),
            ("Encryption", "encryption", "encryption"),
            ("Policy", "policy", "has_policy"),
        ];
        for (label, setting, field) in switches {
            if let Some(document) = unless_denied(self.document(setting).await)? {
                self.add(label, if document.is_some() { "yes" } else { "no" }, field, document.is_some());
            }
        }
        for (label, setting, field) in [("Lifecycle", "lifecycle", "lifecycle_rules"), ("CORS", "cors", "cors_rules")] {
            let Some(document) = unless_denied(self.document(setting).await)? else { continue };
            let count_rules =
                |body: Vec<u8>| s3_answer::read(&body, |root| Ok(root.children(&["Rule", "CORSRule"]).count()));
            let count = document.map_or(Ok(0), count_rules)? as u64;
            self.add(label, &counted(count, "rule", "rules"), field, count);
        }
        Ok(())
    }

    async fn add_connections(&mut self, admin: &Admin) -> Result<(), Failure> {
        let list =
            |items: Vec<String>| if items.is_empty() { "none".to_owned() } else { format!("to {}", items.join(", ")) };
        if let Some(rules) = unless_denied(event::read_rules(&self.servers, self.bucket).await)? {
            let targets = rules.iter().map(|Rule { target, .. }| target.to_string()).collect();
            self.add("Events", &list(targets), "event_rules", event::rules_to_json(&rules));
        }
        if let Some(response) = unless_denied(admin.get("replicas", &[("bucket", self.bucket.as_str())]).await)? {
            let replicas = response["replicas"].as_array().cloned().unwrap_or_default();
            let urls = replicas.iter().filter_map(|replica| replica["url"].as_str()).map(str::to_owned).collect();
            self.add("Replication", &list(urls), "replicas", replicas);
        }
        Ok(())
    }

    /// Returns `None` if the bucket lacks this setting.
    async fn document(&self, setting: &str) -> Result<Option<Vec<u8>>, Failure> {
        let target = format!("{PREFIX}{}?{setting}", self.bucket);
        match list_body(self.servers.read(&Request::new(Method::Get, &target)).await?).await {
            Err(Failure::Refused { status: 404, .. }) => Ok(None),
            body => body.map(Some),
        }
    }
}

fn unless_denied<T>(outcome: Result<T, Failure>) -> Result<Option<T>, Failure> {
    match outcome {
        Err(Failure::Refused { status: 403, .. }) => Ok(None),
        outcome => outcome.map(Some),
    }
}
