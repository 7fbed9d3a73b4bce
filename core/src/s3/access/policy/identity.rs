//! Policies of users, groups and keys. Their statements are those of a bucket's policy, without a principal, and about any bucket.
//!
//! Where MinIO is more generous than Amazon, these follow MinIO, so that policies written for it go on working:
//!
//! - `BUCKET/*` also stands for the bucket itself.
//! - An action on objects also stands for the same on a version, and `ListBucket` for `ListBucketVersions`. A Deny of one of
//!   these alone holds.
//! - `PutObject` includes the tags of the new object, unless `PutObjectTagging` is denied.
//! - `Principal` is ignored.
//!
//! `${jwt:NAME}` and the condition keys `jwt:NAME` stand for the claims of a user who signs on. They are put in when the policy is
//! read.

use alloc::borrow::{Cow, ToOwned as _};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde_json::{Value, json};

use super::condition::{Answer, Condition, Holds};
use super::document::{
    ACTIONS, PRINCIPALS, RESOURCES, check_elements, check_speed, check_unique, each_condition, each_text, fault,
    malformed, one_of, parse, quoted, statements,
};
use super::fault::Fault;
use super::key::ConditionKey;
use super::{Clients, Effect, Listed, Need, RESOURCE, RequestContext, Statement, action, variables};
use crate::auth::access_key::KeyId;
use crate::auth::identity::Claims;
use crate::object::Bucket;
use crate::s3::error::S3Error;
use crate::s3::pattern::matches;

/// The policy that allows everything.
pub(crate) const EVERYTHING: &str = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["admin:*"]},{"Effect":"Allow","Action":["kms:*"]},{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::*"]}]}"#;

/// The policies that exist from the start, with MinIO's names and rights.
pub(crate) const BUILT_IN: [(&str, &str); 5] = [
    ("consoleAdmin", EVERYTHING),
    (
        "diagnostics",
        r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["admin:Prometheus","admin:ServerInfo"],"Resource":["arn:aws:s3:::*"]}]}"#,
    ),
    (
        "readonly",
        r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:GetBucketLocation","s3:GetObject"],"Resource":["arn:aws:s3:::*"]}]}"#,
    ),
    (
        "readwrite",
        r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::*"]}]}"#,
    ),
    (
        "writeonly",
        r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:PutObject"],"Resource":["arn:aws:s3:::*"]}]}"#,
    ),
];

/// The right to read what buckets have held before.
pub(crate) const READ_HISTORY: &str = "admin:ReadHistory";

/// Unlike other actions of administration, these heed the buckets that a statement names.
pub(crate) const ON_BUCKETS: [&str; 3] = [READ_HISTORY, "admin:SetUndoWindow", "admin:Undo"];

/// The actions of administration that a call or a route needs here. Policies may name others of MinIO.
pub(crate) const ADMIN_ACTIONS: [&str; 28] = [
    "admin:AddUserToGroup",
    "admin:AttachUserOrGroupPolicy",
    "admin:CreatePolicy",
    "admin:CreateServiceAccount",
    "admin:CreateUser",
    "admin:DataUsageInfo",
    "admin:DeletePolicy",
    "admin:DeleteUser",
    "admin:EnableGroup",
    "admin:EnableUser",
    "admin:GetBucketQuota",
    "admin:GetGroup",
    "admin:GetPolicy",
    "admin:GetUndoWindow",
    "admin:GetUser",
    "admin:ListGroups",
    "admin:ListServiceAccounts",
    "admin:ListUserPolicies",
    "admin:ListUsers",
    "admin:Prometheus",
    READ_HISTORY,
    "admin:RemoveServiceAccount",
    "admin:ServerInfo",
    "admin:ServiceRestart",
    "admin:SetBucketQuota",
    "admin:SetUndoWindow",
    "admin:Undo",
    "admin:UpdateServiceAccount",
];

/// Actions of S3 that no bucket's policy decides about.
const BEFORE_BUCKETS: [&str; 2] = ["CreateBucket", "ListAllMyBuckets"];

/// MinIO's actions to listen to one bucket, and to all. The right to list is enough for that, unless these are denied.
pub(crate) const LISTENING: [&str; 2] = ["ListenBucketNotification", "ListenNotification"];

/// Actions that only MinIO has, and that no call here needs.
const OF_MINIO: [&str; 5] =
    ["ForceDeleteBucket", "HeadBucket", "PutObjectFanOut", "ResetBucketReplicationState", "DeleteBucketCors"];

/// A policy of users, groups or keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IdentityPolicy(Vec<Rule>);

/// A statement, with all actions that it stands for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Rule {
    statement: Statement,
    actions: Actions,
    /// How people find it: `statement 2 "ReadPhotos"`.
    pub(crate) title: String,
}

/// A set of actions, with a bit for each. Each request asks each statement several times.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Actions([u128; 2]);

impl Actions {
    /// Only this action, or none if there is no such action.
    pub(crate) fn of(action: &str) -> Self {
        let mut bits = [0; 2];
        if let Some(at) = all_actions().position(|known| known == action) {
            bits[at / 128] = 1 << (at % 128);
        }
        Self(bits)
    }

    const fn with(self, other: Self) -> Self {
        Self([self.0[0] | other.0[0], self.0[1] | other.0[1]])
    }

    const fn meets(self, other: Self) -> bool {
        (self.0[0] & other.0[0]) | (self.0[1] & other.0[1]) != 0
    }

    fn contains(self, action: &str) -> bool {
        self.meets(Self::of(action))
    }
}

fn all_actions() -> impl Iterator<Item = &'static str> {
    action::all().map(|(name, _)| name).chain(BEFORE_BUCKETS).chain(LISTENING).chain(ADMIN_ACTIONS)
}

/// The action with this name in any case, with or without `s3:`.
pub(crate) fn action_named(name: &str) -> Option<&'static str> {
    let name = name.to_ascii_lowercase();
    all_actions().find(|action| action.eq_ignore_ascii_case(name.strip_prefix("s3:").unwrap_or(&name)))
}

/// Whether an action is about no resource.
fn is_global(action: &str) -> bool {
    action.starts_with("admin:") || action == "ListAllMyBuckets"
}

/// The action that also stands for this one, as policies write it.
fn wider(action: &str) -> String {
    match action {
        "ListBucketVersions" => "ListBucket".to_owned(),
        "GetObjectAttributes" | "GetObjectVersionAttributes" => "GetObject".to_owned(),
        "admin:AttachUserOrGroupPolicy" => "admin:UpdatePolicyAssociation".to_owned(),
        _ => action.replace("ObjectVersion", "Object"),
    }
}

/// The name as patterns are compared with it.
fn spelled(action: &str) -> String {
    if action.contains(':') { action.to_ascii_lowercase() } else { format!("s3:{action}").to_ascii_lowercase() }
}

impl IdentityPolicy {
    /// Parses a policy for a user with these claims.
    ///
    /// # Errors
    /// `MalformedPolicy`; `NotImplemented` if it uses a part of the language that is not supported. The message names the line and
    /// the statement.
    pub fn read(text: &[u8], claims: &Claims) -> Result<Self, S3Error> {
        let (text, mut document) = parse(text)?;
        check_unique(text)?;
        put_in(&mut document, claims)?;
        let policy = Self::of_document(&document, claims).map_err(|fault| fault.in_document(text))?;
        check_speed(policy.0.iter().map(|rule| &rule.statement))?;
        Ok(policy)
    }

    fn of_document(document: &Value, claims: &Claims) -> Result<Self, Fault> {
        let elements = document.as_object().ok_or_else(|| malformed("Policies must be JSON objects."))?;
        check_elements(elements, &["Version", "Id", "ID", "Statement"])?;
        if statements(document).is_empty() {
            return Err(fault("Missing required field Statement"));
        }
        let read = |(index, statement)| {
            Rule::read(index, statement, claims).map_err(|fault| fault.in_item(index).in_member("Statement"))
        };
        statements(document)
            .iter()
            .enumerate()
            .map(read)
            .filter_map(Result::transpose)
            .collect::<Result<_, _>>()
            .map(Self)
    }

    /// The policy of a key for backups, in these buckets and below these prefixes. Without any, it is for all.
    pub(crate) fn for_backups(buckets: &[String], prefixes: &[String]) -> Result<String, S3Error> {
        buckets
            .iter()
            .try_for_each(|name| name.parse::<Bucket>().map(drop))
            .map_err(|error| malformed(error.to_string()))?;
        // A policy has no way to say that these are plain text.
        if prefixes.iter().any(|prefix| buckets.is_empty() || prefix.contains(['*', '?']) || prefix.contains("${")) {
            return Err(malformed("A backup key's prefix needs a bucket, and cannot have * ? or ${."));
        }
        let names: Vec<_> =
            if buckets.is_empty() { ["*"].into() } else { buckets.iter().map(String::as_str).collect() };
        let starts: Vec<_> =
            if prefixes.is_empty() { [""].into() } else { prefixes.iter().map(String::as_str).collect() };
        let buckets: Vec<_> = names.iter().map(|name| format!("{RESOURCE}{name}")).collect();
        let objects: Vec<_> =
            buckets.iter().flat_map(|bucket| starts.iter().map(move |start| format!("{bucket}/{start}*"))).collect();
        let mut list = json!({ "Sid": "List", "Effect": "Allow", "Action": ["s3:ListBucket", "s3:ListBucketMultipartUploads"], "Resource": buckets });
        if !prefixes.is_empty() {
            let patterns: Vec<_> = starts.iter().map(|start| format!("{start}*")).collect();
            list["Condition"] = json!({ "StringLike": { "s3:prefix": patterns } });
        }
        let of_buckets = [
            "s3:GetBucketLocation",
            "s3:GetBucketVersioning",
            "s3:GetBucketObjectLockConfiguration",
            "s3:CreateBucket",
        ];
        let of_objects = [
            "s3:GetObject*",
            "s3:PutObject",
            "s3:PutObjectRetention",
            "s3:DeleteObject",
            "s3:AbortMultipartUpload",
            "s3:ListMultipartUploadParts",
        ];
        let statements = [
            json!({ "Sid": "FindBuckets", "Effect": "Allow", "Action": of_buckets, "Resource": buckets }),
            list,
            json!({ "Sid": "ReadAndAdd", "Effect": "Allow", "Action": of_objects, "Resource": objects }),
            json!({ "Sid": "KeepVersions", "Effect": "Deny", "Action": ["s3:DeleteObjectVersion"], "Resource": [format!("{RESOURCE}*")] }),
        ];
        let text = json!({ "Version": "2012-10-17", "Statement": statements }).to_string();
        Self::read(text.as_bytes(), &Claims::new()).map(|_| text)
    }

    pub(crate) fn rules(&self) -> &[Rule] {
        &self.0
    }

    /// Whether these policies together allow everything, on no condition.
    pub(crate) fn allow_everything<'a>(policies: impl Iterator<Item = &'a Self> + Clone) -> bool {
        let rules = || policies.clone().flat_map(Self::rules);
        let is_free = |rule: &&Rule| rule.statement.conditions.is_empty();
        let allows = |action| {
            rules()
                .filter(is_free)
                .any(|rule| rule.actions.contains(action) && (is_global(action) || rule.is_about_all()))
        };
        !rules().any(|rule| rule.denies() && rule.actions != Actions::default()) && all_actions().all(allows)
    }
}

impl Rule {
    /// `None` if a condition on the claims does not hold.
    fn read(index: usize, source: &Value, claims: &Claims) -> Result<Option<Self>, Fault> {
        let source = source.as_object().ok_or_else(|| malformed("A statement must be a JSON object."))?;
        check_elements(source, &[&["Sid", "Effect", "Condition"][..], &PRINCIPALS, &ACTIONS, &RESOURCES].concat())?;
        let effect = Effect::of(source)?;
        let patterns = one_of(source, ACTIONS, |actions| each_text(actions, action_pattern))?;
        let (Listed::These(named) | Listed::Others(named)) = &patterns;
        let is_about_s3 =
            matches!(patterns, Listed::Others(_)) || named.iter().any(|name| name == "*" || name.starts_with("s3:"));
        let limits_history = ON_BUCKETS.iter().any(|action| named.contains(&spelled(action)))
            && RESOURCES.iter().any(|name| source.contains_key(*name));
        let resources = if is_about_s3 || limits_history {
            one_of(source, RESOURCES, |all| each_text(all, resource_pattern))?
        } else {
            Listed::Others(Vec::new())
        };
        let (mut conditions, mut applies) = (Vec::new(), true);
        for test in each_condition(source, |operator, key, values| Test::read(operator, key, values, claims))? {
            match test {
                Test::OfRequest(condition) => conditions.push(condition),
                Test::OfClaims(holds) => {
                    applies &= holds == Holds::Yes || (holds != Holds::No && effect == Effect::Deny)
                }
            }
        }
        let sid = source.get("Sid").and_then(Value::as_str).filter(|sid| !sid.is_empty());
        let title =
            format!("statement {}{}", index + 1, sid.map(|sid| format!(" {}", quoted(sid))).unwrap_or_default());
        let clients = Clients::Keys { all: true, some: BTreeSet::new() };
        let statement = Statement { effect, clients, actions: Listed::These(Vec::new()), resources, conditions };
        let mut rule = Self { statement, actions: Actions::default(), title };
        let is_about_all = rule.is_about_all();
        let fits = |name: &str| named.iter().any(|pattern| matches(pattern, name));
        let is_meant = |action: &&str| {
            let is_listed = fits(&spelled(action)) || fits(&spelled(&wider(action)));
            let is_admin = action.starts_with("admin:");
            match &patterns {
                Listed::These(_)
                    if is_admin
                        && named.iter().any(|name| name.starts_with("admin:") && matches(name, &spelled(action))) =>
                {
                    true
                }
                Listed::These(_) => is_listed && (is_about_all || !is_global(action)),
                // Who writes "all but this" about buckets does not mean to make an administrator.
                Listed::Others(_) if is_admin && effect == Effect::Allow => false,
                Listed::Others(_) => !is_listed && (is_about_all || !is_global(action)),
            }
        };
        rule.actions =
            all_actions().filter(is_meant).fold(Actions::default(), |all, action| all.with(Actions::of(action)));
        Ok(applies.then_some(rule))
    }

    pub(crate) fn denies(&self) -> bool {
        self.statement.effect == Effect::Deny
    }

    fn is_about_all(&self) -> bool {
        match &self.statement.resources {
            Listed::These(patterns) => patterns.iter().any(|pattern| matches!(&**pattern, "*" | "*/*")),
            Listed::Others(patterns) => patterns.is_empty(),
        }
    }

    pub(crate) const fn has_one_of(&self, actions: Actions) -> bool {
        self.actions.meets(actions)
    }

    /// Whether it is about a request with an action that it [has](Self::has_one_of).
    pub(crate) fn applies(&self, action: &str, need: &Need<'_>, resource: &str, context: &RequestContext<'_>) -> bool {
        let has = |resource: &str| self.statement.has_resource(resource, context.signer.map(|signer| signer.key));
        let has_resource = || match self.statement.resources {
            _ if need.is_on_object() => has(resource),
            Listed::These(_) => has(resource) || has(&format!("{resource}/")),
            Listed::Others(_) => has(resource) && has(&format!("{resource}/")),
        };
        let is_here = match context.signer.filter(|_| ON_BUCKETS.contains(&action)) {
            // The right is one on a whole bucket, so a denial for some of its keys takes it away.
            Some(signer) if self.denies() => self.touches(action, need.bucket(), signer.key),
            Some(_) => has_resource(),
            None => is_global(action) || has_resource(),
        };
        is_here && self.statement.applies(action, need, context)
    }

    /// Whether it may be about this action somewhere in the bucket, whatever its conditions are.
    pub(crate) fn touches(&self, action: &str, bucket: &Bucket, key: &KeyId) -> bool {
        let is_here = |pattern: &String| {
            let pattern = variables::resolve(pattern, Some(key)).unwrap_or_default();
            matches(pattern.split_once('/').map_or(&pattern, |(name, _)| name), bucket.as_str())
        };
        self.actions.contains(action)
            && match &self.statement.resources {
                Listed::These(patterns) => patterns.iter().any(is_here),
                Listed::Others(_) => self.statement.has_resource(&format!("{bucket}/"), Some(key)),
            }
    }

    /// Whether it is about this action everywhere in the bucket, on no condition.
    pub(crate) fn covers(&self, action: &str, bucket: &Bucket, key: &KeyId) -> bool {
        let is_whole = |pattern: &String| {
            let pattern = variables::resolve(pattern, Some(key)).unwrap_or_default();
            pattern.ends_with('*') && matches(&pattern, &format!("{bucket}/"))
        };
        self.actions.contains(action)
            && self.statement.conditions.is_empty()
            && matches!(&self.statement.resources, Listed::These(patterns) if patterns.iter().any(is_whole))
    }

    /// Whether a condition asks for the tags that an object has or gets.
    pub(crate) fn asks_for_tags(&self) -> bool {
        let is_about_tags = |condition: &Condition| {
            matches!(
                condition.key,
                ConditionKey::ExistingTag(_) | ConditionKey::RequestTag(_) | ConditionKey::RequestTagKeys
            )
        };
        self.statement.conditions.iter().any(is_about_tags)
    }
}

enum Test {
    OfRequest(Condition),
    OfClaims(Holds),
}

impl Test {
    fn read(operator: &str, key: &str, values: &Value, claims: &Claims) -> Result<Self, S3Error> {
        let Some(claim) = key.strip_prefix("jwt:") else {
            return Condition::read(operator, key, values).map(Self::OfRequest);
        };
        // Any key whose values are texts will do.
        let condition = Condition::read(operator, "aws:Referer", values)?;
        let values = claims.get(claim).into_iter().flatten().map(|value| Cow::Borrowed(value.as_str()));
        Ok(Self::OfClaims(condition.holds(&Answer::Values(values.collect()), None)))
    }
}

/// Replaces each `${jwt:NAME}`. A claim that the user lacks becomes NUL, which no key has.
fn put_in(value: &mut Value, claims: &Claims) -> Result<(), S3Error> {
    match value {
        Value::Array(items) => items.iter_mut().try_for_each(|item| put_in(item, claims)),
        Value::Object(members) => members.values_mut().try_for_each(|member| put_in(member, claims)),
        Value::String(text) => {
            while let Some((before, name, after)) = text
                .split_once("${jwt:")
                .and_then(|(before, rest)| rest.split_once('}').map(|(name, after)| (before, name, after)))
            {
                let claim = claims.get(name).and_then(|values| values.first()).filter(|claim| !claim.is_empty());
                // With these, people could choose a name that reaches into the folders of others.
                if claim.is_some_and(|claim| claim.contains(['*', '?', '$', '{', '/'])) {
                    return Err(malformed(format!(
                        "The claim {} of this user has one of the characters * ? $ {{ /.",
                        quoted(name)
                    )));
                }
                *text = [before, claim.map_or("\0", String::as_str), after].concat();
            }
            Ok(())
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => Ok(()),
    }
}

/// The pattern in lower case. One of S3 must stand for some action, so that a mistyped Deny is noticed.
fn action_pattern(text: &str) -> Result<String, S3Error> {
    let pattern = text.to_ascii_lowercase();
    let is_of_other = ["admin:", "kms:", "sts:"].iter().any(|service| pattern.starts_with(service));
    let is_of_s3 = (pattern == "*" || pattern.starts_with("s3:"))
        && all_actions().chain(OF_MINIO).any(|action| matches(&pattern, &spelled(action)));
    if is_of_other || is_of_s3 {
        return Ok(pattern);
    }
    Err(malformed(format!(
        "Policy has invalid action: {} is not an action such as s3:GetObject or admin:CreateUser.",
        quoted(text)
    )))
}

/// The part after `arn:aws:s3:::`.
fn resource_pattern(text: &str) -> Result<String, S3Error> {
    variables::check(text)?;
    let pattern = if text == "*" {
        Some(text)
    } else {
        text.strip_prefix(RESOURCE).filter(|rest| !rest.is_empty() && !rest.starts_with('/'))
    };
    pattern.map(str::to_string).ok_or_else(|| {
        malformed(format!(
            "Policy has invalid resource: {}. Write {RESOURCE}BUCKET or {RESOURCE}BUCKET/KEY.",
            quoted(text)
        ))
    })
}
