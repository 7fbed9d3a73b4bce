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
//! A policy is parsed once. The [claims](super::claims) of each sign-in are put in afterwards.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde_json::{Map, Value};

use super::action_set::{ActionName, ActionNames, Actions, ON_BUCKETS, all_actions, is_global};
use super::claims::{self, Conditions, OnMatch};
use super::condition::Condition;
use super::document::{
    ACTIONS, PRINCIPALS, RESOURCES, check_elements, check_speed, check_unique, each_text, fault, malformed, one_of,
    parse, quoted, statements,
};
use super::fault::Fault;
use super::key::ConditionKey;
use super::{Clients, Effect, Listed, Need, RESOURCE, RequestContext, Statement, variables};
use crate::auth::access_key::KeyId;
use crate::auth::claims::TokenClaims;
use crate::object::Bucket;
use crate::s3::error::S3Error;
use crate::s3::pattern::{matches, simplified};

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

/// A policy of users, groups or keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IdentityPolicy(pub(super) Vec<Rule>);

/// A statement, with all actions that it stands for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Rule {
    pub(super) statement: Statement,
    pub(super) actions: Actions,
    /// Whether its conditions on claims hold.
    is_active: bool,
    /// The statement as it was written, if it depends on claims.
    template: Option<Map<String, Value>>,
    /// How people find it: `statement 2 "ReadPhotos"`.
    pub(crate) title: String,
}

impl IdentityPolicy {
    /// Parses a policy for a user without claims.
    ///
    /// # Errors
    /// `MalformedPolicy`; `NotImplemented` if it uses a part of the language that is not supported. The message names the line and
    /// the statement.
    pub fn read(text: &[u8]) -> Result<Self, S3Error> {
        let (text, document) = parse(text)?;
        check_unique(text)?;
        let policy = Self::of_document(&document).map_err(|fault| fault.in_document(text))?;
        check_speed(policy.0.iter().map(|rule| &rule.statement))?;
        Ok(policy)
    }

    pub(crate) fn depends_on_claims(&self) -> bool {
        self.0.iter().any(|rule| rule.template.is_some())
    }

    /// The policy for a sign-in with these claims.
    pub(crate) fn for_claims(&self, claims: &TokenClaims) -> Result<Self, S3Error> {
        let rules: Result<Vec<_>, _> = self.0.iter().map(|rule| rule.for_claims(claims)).collect();
        let rules = rules.map_err(Fault::into_error)?;
        check_speed(rules.iter().map(|rule| &rule.statement))?;
        Ok(Self(rules))
    }

    fn of_document(document: &Value) -> Result<Self, Fault> {
        let elements = document.as_object().ok_or_else(|| malformed("Policies must be JSON objects."))?;
        check_elements(elements, &["Version", "Id", "ID", "Statement"])?;
        if statements(document).is_empty() {
            return Err(fault("Missing required field Statement"));
        }
        let names = ActionNames::new();
        let read = |(index, statement)| {
            Rule::read(index, statement, &names).map_err(|fault| fault.in_item(index).in_member("Statement"))
        };
        statements(document).iter().enumerate().map(read).collect::<Result<_, _>>().map(Self)
    }

    /// Whether a statement allows this action only up to some lifetime, also if it is meant for other claims.
    pub(crate) fn allows_limited_duration(&self, action: &str) -> bool {
        self.0.iter().any(|rule| !rule.denies() && rule.limits_duration() && rule.actions.contains(action))
    }

    pub(crate) fn rules(&self) -> impl Iterator<Item = &Rule> {
        self.0.iter().filter(|rule| rule.is_active)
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
        // A limit on temporary credentials does not make somebody less of an administrator.
        let needed = || all_actions().filter(|action| !action.starts_with("sts:"));
        needed().all(allows) && !rules().any(|rule| rule.denies() && rule.has_one_of(needed().collect()))
    }
}

impl Rule {
    fn read(index: usize, value: &Value, names: &ActionNames) -> Result<Self, Fault> {
        let source = value.as_object().ok_or_else(|| malformed("A statement must be a JSON object."))?;
        check_elements(source, &[&["Sid", "Effect", "Condition"][..], &PRINCIPALS, &ACTIONS, &RESOURCES].concat())?;
        let effect = Effect::from_statement(source)?;
        let patterns = one_of(source, ACTIONS, |actions| each_text(actions, |text| action_pattern(text, names)))?;
        let no_claims = TokenClaims::default();
        if needs_resources(&patterns, source) {
            one_of(source, RESOURCES, |all| each_text(all, valid_resource))?;
        }
        let resources = read_resources(source, effect, &no_claims);
        let Conditions { on_request, hold_for_claims } = Conditions::read(source, effect, &no_claims)?;
        let clients = Clients::Keys { all: true, some: BTreeSet::new() };
        let mut rule = Self {
            statement: Statement {
                effect,
                clients,
                actions: Listed::These(Vec::new()),
                resources,
                conditions: on_request,
            },
            actions: Actions::default(),
            is_active: hold_for_claims,
            template: claims::are_named_in(value).then(|| source.clone()),
            title: title(index, value),
        };
        rule.actions = names.iter().filter(|name| rule.means(name, &patterns)).map(|name| name.action).collect();
        Ok(rule)
    }

    /// Whether the statement's patterns stand for this action.
    fn means(&self, name: &ActionName, patterns: &Listed<Vec<String>>) -> bool {
        let is_of_s3 = !name.action.contains(':');
        // Unless a pattern names them, a statement about some buckets leaves out what concerns the whole store.
        let is_implied = || (is_of_s3 && !is_global(name.action)) || self.is_about_all();
        match patterns {
            Listed::These(named) => {
                named.iter().any(|pattern| name.fits(pattern) && ((!is_of_s3 && pattern != "*") || is_implied()))
            }
            // "All but this" is not meant to make an administrator, or to keep people from signing in.
            Listed::Others(_) if (!is_of_s3 && !self.denies()) || name.action.starts_with("sts:") => false,
            Listed::Others(named) => !named.iter().any(|pattern| name.fits(pattern)) && is_implied(),
        }
    }

    fn for_claims(&self, claims: &TokenClaims) -> Result<Self, Fault> {
        let mut rule = self.clone();
        let Some(source) = &self.template else { return Ok(rule) };
        let effect = self.statement.effect;
        rule.statement.resources = read_resources(source, effect, claims);
        let conditions = Conditions::read(source, effect, claims)?;
        rule.statement.conditions = conditions.on_request;
        rule.is_active = conditions.hold_for_claims;
        Ok(rule)
    }

    /// Whether it has a condition on the lifetime of temporary credentials.
    pub(crate) fn limits_duration(&self) -> bool {
        self.statement.conditions.iter().any(|condition| condition.key == ConditionKey::DurationSeconds)
    }

    pub(crate) fn denies(&self) -> bool {
        self.statement.effect == Effect::Deny
    }

    /// The patterns in its `Resource`, without the start of the ARN.
    pub(crate) fn named_resources(&self) -> &[String] {
        match &self.statement.resources {
            Listed::These(patterns) => patterns,
            Listed::Others(_) => &[],
        }
    }

    pub(super) fn is_about_all(&self) -> bool {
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

/// How messages name a statement.
pub(super) fn title(index: usize, statement: &Value) -> String {
    let sid = statement["Sid"].as_str().filter(|sid| !sid.is_empty());
    format!("statement {}{}", index + 1, sid.map(|sid| format!(" {}", quoted(sid))).unwrap_or_default())
}

/// Whether a statement with these actions is refused unless its resources are valid.
fn needs_resources(patterns: &Listed<Vec<String>>, source: &Map<String, Value>) -> bool {
    let Listed::These(named) = patterns else { return true };
    let lists_resources = RESOURCES.iter().any(|name| source.contains_key(*name));
    let is_about_history = |name: &str| ["admin:readhistory", "admin:setundowindow", "admin:undo"].contains(&name);
    named.iter().any(|name| name == "*" || name.starts_with("s3:") || (lists_resources && is_about_history(name)))
}

/// A statement without a list of resources is about all. One without S3 actions may list invalid ones, which never add permissions.
fn read_resources(source: &Map<String, Value>, effect: Effect, claims: &TokenClaims) -> Listed<Vec<String>> {
    let on_match = OnMatch::new(effect, source.contains_key("NotResource"));
    let if_invalid = if on_match == OnMatch::Grants { claims::NOTHING } else { "*" };
    let read = |text: &str| {
        Ok(resource_pattern(&claims::put_in_resource(text, claims, on_match)).unwrap_or_else(|_| if_invalid.into()))
    };
    one_of(source, RESOURCES, |all| each_text(all, read)).unwrap_or(Listed::Others(Vec::new()))
}

/// The pattern of a resource, for a user without claims.
pub(super) fn valid_resource(text: &str) -> Result<String, S3Error> {
    resource_pattern(&claims::put_in_resource(text, &TokenClaims::default(), OnMatch::Grants))
}

/// The pattern in lower case. One of S3 must stand for some action, so that a mistyped Deny is noticed.
pub(super) fn action_pattern(text: &str, names: &ActionNames) -> Result<String, S3Error> {
    let pattern = simplified(&text.to_ascii_lowercase());
    let is_of_other = ["admin:", "kms:", "sts:"].iter().any(|service| pattern.starts_with(service));
    let is_of_s3 = (pattern == "*" || pattern.starts_with("s3:")) && names.knows(&pattern);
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
    pattern.map(simplified).ok_or_else(|| {
        malformed(format!(
            "Policy has invalid resource: {}. Write {RESOURCE}BUCKET or {RESOURCE}BUCKET/KEY.",
            quoted(text)
        ))
    })
}
