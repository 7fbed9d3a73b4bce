//! Reads MinIO's users, groups, policies and service accounts from `.minio.sys/config/iam`, and turns them into the
//! [export](crate::replication::users::export) that a running MinIO would send.
//!
//! A file that cannot be read might have restricted somebody. So the export marks everything as unreadable that the file could
//! apply to, and the import leaves that out, together with all that depends on it.

mod token;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use serde::Serialize;
use serde_json::{Map, Value, json};

use super::decrypt::Secrets;
use super::layout::SYSTEM_DIRECTORY;
use super::reader::Reader;
use crate::base::json::to_bytes;
use crate::replication::users::{ALL_USERS, ItemKind};

const ROOT: &str = "config/iam/";

/// The directories below [`ROOT`] that are imported. Temporary keys are in another one, which may be huge.
pub(super) const DIRECTORIES: [&str; 5] = ["policies/", "groups/", "users/", "service-accounts/", "policydb/"];

/// The access key with which the sites of a site replication talk to each other.
const SITE_REPLICATOR: &str = "site-replicator-0";

const DAMAGED: &str = "it is damaged, or has a format that Lode does not know";

const UNVERIFIED: &str = "its token is signed neither with its own secret nor with the given root password. If MinIO had other \
                          root credentials, import with those. Otherwise MinIO refuses it too: create a new access key";

/// The files of the export, by their names.
#[derive(Default, Serialize)]
struct Export {
    policies: Map<String, Value>,
    groups: Map<String, Value>,
    users: Map<String, Value>,
    svcaccts: Map<String, Value>,
    group_mappings: Map<String, Value>,
    user_mappings: Map<String, Value>,
    stsuser_mappings: Map<String, Value>,
    /// The cause for each subject that must not be imported.
    unreadable: BTreeMap<String, String>,
    /// The subjects in `unreadable` that MinIO accepts if it has another root password than the given one.
    unverified: Map<String, Value>,
    /// Why no user may be imported.
    #[serde(skip)]
    doubt_about_all_users: Option<String>,
    /// The tokens that are not signed with their own service account's secret, by the account's name.
    #[serde(skip)]
    foreign_tokens: BTreeMap<String, String>,
    /// With site replication, this secret may have signed them.
    #[serde(skip)]
    replicator_secret: String,
}

/// The JSON in a file, or why it cannot be read.
type Content = Result<Value, String>;

/// Calls `visit` with the key below `.minio.sys` and the history of each file about users.
pub(super) fn walk(reader: &Reader, visit: &mut dyn FnMut(&str, &super::listing::History)) {
    for directory in DIRECTORIES {
        let mut listing = reader.listing(SYSTEM_DIRECTORY, &format!("{ROOT}{directory}"), "");
        while let Some((key, history)) = reader.next_key(&mut listing) {
            visit(&key, &history);
        }
    }
}

/// Returns the export as one JSON object, for [`unpack_users`]. `is_complete` is false if an erasure set or a pool is missing.
pub(super) fn export(reader: &Reader, is_complete: bool) -> Vec<u8> {
    let mut export = Export { policies: built_in_policies(), ..Export::default() };
    if !is_complete {
        export.doubt_about_all_users = Some("the missing disks may hold a policy that restricts it".into());
    }
    walk(reader, &mut |key, history| {
        let content = match reader.read_system_object(key, history) {
            Ok(None) => return,
            // In MinIO's file-system mode, this is the empty directory of a deleted user.
            Ok(Some(_)) if key.ends_with('/') => return,
            Ok(Some(stored)) => reader.secrets.open_configuration(key, stored),
            Err(cause) => Err(cause),
        };
        let json = content.and_then(|bytes| serde_json::from_slice(&bytes).map_err(|_| DAMAGED.into()));
        export.add(key.strip_prefix(ROOT).unwrap_or(key), json);
    });
    export.check_foreign_tokens(&reader.secrets);
    export.finish()
}

/// Turns the volume's export into the files that MinIO's zip file would have. This is an [`Unzip`](crate::replication::users::Unzip).
///
/// # Errors
/// If the bytes are not such an export.
pub fn unpack_users(export: &[u8]) -> Result<BTreeMap<String, Vec<u8>>, String> {
    let files: Map<String, Value> = serde_json::from_slice(export).map_err(|_| "it is not JSON")?;
    Ok(files
        .iter()
        .map(|(name, content)| (format!("iam-assets/{name}.json"), content.to_string().into_bytes()))
        .collect())
}

impl Export {
    fn add(&mut self, path: &str, content: Content) {
        let name_between =
            |prefix: &str, suffix: &str| path.strip_prefix(prefix)?.strip_suffix(suffix).map(String::from);
        if let Some(name) = name_between("policies/", "/policy.json") {
            let policy = self.or_unreadable(ItemKind::Policy, &name, content.and_then(read_policy));
            self.policies.insert(name, policy);
        } else if let Some(name) = name_between("users/", "/identity.json") {
            self.add_identity(ItemKind::User, name, content);
        } else if let Some(name) = name_between("service-accounts/", "/identity.json") {
            self.add_identity(ItemKind::ServiceAccount, name, content);
        } else if let Some(name) = name_between("groups/", "/members.json") {
            let content = content.and_then(check_group);
            if content.is_err() {
                // Its members are unknown, and it may deny them something.
                self.doubt_about_all_users = Some(format!("it may be in the group {name}, which cannot be read"));
            }
            let group = self.or_unreadable(ItemKind::Group, &name, content);
            self.groups.insert(name, group);
        } else if let Some(name) = name_between("policydb/users/", ".json") {
            let mapping = self.or_unreadable(ItemKind::User, &name, content.and_then(check_mapping));
            self.user_mappings.insert(name, mapping);
        } else if let Some(name) = name_between("policydb/groups/", ".json") {
            let mapping = self.or_unreadable(ItemKind::Group, &name, content.and_then(check_mapping));
            self.group_mappings.insert(name, mapping);
        } else if let Some(name) = name_between("policydb/sts-users/", ".json") {
            self.stsuser_mappings.insert(name, json!({}));
        } else if let Err(cause) = content {
            self.doubt_about_all_users = Some(format!("{path} may restrict it, and cannot be read: {cause}"));
        }
    }

    /// Old releases have kept service accounts among the users.
    fn add_identity(&mut self, kind: ItemKind, name: String, content: Content) {
        let credentials =
            content.map(|mut identity| identity.get_mut("credentials").map(Value::take).unwrap_or_default());
        let has_parent = credentials.as_ref().is_ok_and(|credentials| !text(credentials, "parentUser").is_empty());
        if name == SITE_REPLICATOR {
            self.replicator_secret = text(&credentials.unwrap_or_default(), "secretKey").into();
            return;
        }
        if kind == ItemKind::ServiceAccount || has_parent {
            if let Ok(credentials) = &credentials
                && !token::is_signed_with(text(credentials, "sessionToken"), text(credentials, "secretKey"))
            {
                self.foreign_tokens.insert(name.clone(), text(credentials, "sessionToken").into());
            }
            let account = credentials.and_then(|credentials| read_service_account(&credentials));
            let account = self.or_unreadable(ItemKind::ServiceAccount, &name, account);
            self.svcaccts.insert(name, account);
        } else {
            let user = self.or_unreadable(kind, &name, credentials.and_then(|credentials| read_user(&credentials)));
            self.users.insert(name, user);
        }
    }

    /// If the content is an error, this marks the subject, and returns an empty object to stand for it.
    fn or_unreadable(&mut self, kind: ItemKind, name: &str, content: Content) -> Value {
        content.unwrap_or_else(|cause| {
            self.unreadable.insert(kind.subject(name), cause);
            json!({})
        })
    }

    /// MinIO behaves as if a service account whose token it cannot verify did not exist.
    fn check_foreign_tokens(&mut self, secrets: &Secrets) {
        for (name, foreign) in &self.foreign_tokens {
            if token::is_signed_by_root(foreign, secrets) || token::is_signed_with(foreign, &self.replicator_secret) {
                continue;
            }
            let subject = ItemKind::ServiceAccount.subject(name);
            let is_on = self.svcaccts.get(name).is_some_and(|account| account["status"] == "on");
            if is_on && !secrets.is_root_certain {
                self.unverified.insert(subject.clone(), json!({}));
            }
            self.unreadable.entry(subject).or_insert_with(|| UNVERIFIED.into());
        }
    }

    fn finish(mut self) -> Vec<u8> {
        if let Some(cause) = &self.doubt_about_all_users {
            self.unreadable.insert(ALL_USERS.into(), cause.clone());
            for name in self.users.keys() {
                self.unreadable.entry(ItemKind::User.subject(name)).or_insert_with(|| cause.clone());
            }
        }
        to_bytes(&self)
    }
}

fn text<'a>(object: &'a Value, name: &str) -> &'a str {
    object[name].as_str().unwrap_or_default()
}

fn is_enabled(credentials: &Value) -> bool {
    matches!(text(credentials, "status"), "" | "on" | "enabled")
}

/// Releases since 2021 wrap the document in an object with its dates.
fn read_policy(mut stored: Value) -> Content {
    let document = stored.get_mut("Policy").map(Value::take).unwrap_or(stored);
    if document.get("Statement").is_some() { Ok(document) } else { Err(DAMAGED.into()) }
}

fn check_group(group: Value) -> Content {
    let has_members = group.get("members").is_some_and(|members| members.is_array() || members.is_null());
    if has_members && group["status"].is_string() { Ok(group) } else { Err(DAMAGED.into()) }
}

fn check_mapping(mapping: Value) -> Content {
    if mapping["policy"].is_string() { Ok(mapping) } else { Err(DAMAGED.into()) }
}

fn read_user(credentials: &Value) -> Content {
    let secret = credentials["secretKey"].as_str().ok_or(DAMAGED)?;
    Ok(json!({ "secretKey": secret, "status": if is_enabled(credentials) { "enabled" } else { "disabled" } }))
}

/// A service account's own policy is a claim in its session token. Without that policy, it would have all permissions of its owner.
fn read_service_account(credentials: &Value) -> Content {
    let payload = text(credentials, "sessionToken").split('.').nth(1).ok_or(DAMAGED)?;
    let claims = parse_json(URL_SAFE_NO_PAD.decode(payload).ok())?;
    let policy = match text(&claims, "sa-policy") {
        "inherited-policy" => Value::Null,
        "embedded-policy" => parse_json(STANDARD.decode(text(&claims, "sessionPolicy")).ok())?,
        _ => return Err(DAMAGED.into()),
    };
    Ok(json!({
        "parent": text(credentials, "parentUser"),
        "secretKey": credentials["secretKey"].as_str().ok_or(DAMAGED)?,
        "status": if is_enabled(credentials) { "on" } else { "off" },
        "name": text(credentials, "name"),
        "description": credentials["description"].as_str().unwrap_or(text(credentials, "comment")),
        "expiration": text(credentials, "expiration"),
        "claims": claims,
        "sessionPolicy": policy,
    }))
}

fn parse_json(bytes: Option<Vec<u8>>) -> Content {
    bytes.and_then(|bytes| serde_json::from_slice(&bytes).ok()).ok_or_else(|| DAMAGED.into())
}

/// The policies that every MinIO has without storing them. A stored policy of the same name replaces one.
fn built_in_policies() -> Map<String, Value> {
    let on_all = |actions: &[&str]| json!({ "Effect": "Allow", "Action": actions, "Resource": ["arn:aws:s3:::*"] });
    let without_resource = |action: &str| json!({ "Effect": "Allow", "Action": [action] });
    let policy = |statements: &[Value]| json!({ "Version": "2012-10-17", "Statement": statements });
    let diagnostics = [
        "admin:BandwidthMonitor",
        "admin:ConsoleLog",
        "admin:OBDInfo",
        "admin:Profiling",
        "admin:Prometheus",
        "admin:ServerInfo",
        "admin:ServerTrace",
        "admin:TopLocksInfo",
    ];
    Map::from_iter([
        ("readwrite".into(), policy(&[on_all(&["s3:*"])])),
        ("readonly".into(), policy(&[on_all(&["s3:GetBucketLocation", "s3:GetObject"])])),
        ("writeonly".into(), policy(&[on_all(&["s3:PutObject"])])),
        ("diagnostics".into(), policy(&[on_all(&diagnostics)])),
        ("consoleAdmin".into(), policy(&[without_resource("admin:*"), without_resource("kms:*"), on_all(&["s3:*"])])),
    ])
}
