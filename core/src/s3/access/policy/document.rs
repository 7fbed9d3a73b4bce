//! Reads the documents in which clients send policies, and writes new ones.

use alloc::borrow::Cow;
use alloc::collections::BTreeSet;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::Serialize;
use serde_json::{Map, Value};

use super::action::{self, Scope};
use super::condition::Condition;
use super::fault::{Fault, line_of};
use super::{BucketPolicy, Clients, Effect, Listed, MAX_POLICY_BYTES, RESOURCE, Statement, principal, variables};
use crate::auth::access_key::KeyId;
use crate::base::json::to_value;
use crate::object::Bucket;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::pattern::{is_open, matches, simplified, slow_bytes};

/// How much of the patterns of a new policy may be [slow](slow_bytes). It limits the time that a decision takes.
const MAX_SLOW_BYTES: usize = 1024;

pub(super) const PRINCIPALS: [&str; 2] = ["Principal", "NotPrincipal"];
pub(super) const ACTIONS: [&str; 2] = ["Action", "NotAction"];
pub(super) const RESOURCES: [&str; 2] = ["Resource", "NotResource"];

type Object = Map<String, Value>;

impl BucketPolicy {
    /// Parses the stored policy of a bucket. This accepts everything that [`read_new`](Self::read_new) accepts, and what
    /// earlier releases have stored. The text may begin with a byte order mark.
    ///
    /// # Errors
    /// `MalformedPolicy`; `NotImplemented` if it uses a part of the language that is not supported. The message names the
    /// line and the statement.
    pub fn read(text: &[u8], bucket: &Bucket) -> Result<Self, S3Error> {
        let (text, document) = parse(text)?;
        Self::of_document(&document, bucket).map_err(|fault| fault.in_document(text))
    }

    /// Parses a policy that a client wants to set. Refuses statements that would have no effect, because somebody could
    /// rely on them.
    ///
    /// # Errors
    /// Like [`read`](Self::read); `MalformedPolicy` if an element is given twice, if there is no such action, if an
    /// action does not go with the resources or conditions of its statement, or if its patterns take too long.
    pub fn read_new(text: &[u8], bucket: &Bucket) -> Result<Self, S3Error> {
        let (text, document) = parse(text)?;
        let policy = Self::of_document(&document, bucket).map_err(|fault| fault.in_document(text))?;
        check_unique(text)?;
        // In the older version of the language, `${` has no meaning.
        let knows_variables = document.get("Version").is_some_and(|version| version == "2012-10-17");
        for (index, (statement, source)) in policy.0.iter().zip(statements(&document)).enumerate() {
            let checked = match source.as_object() {
                _ if statement.has_variables() && !knows_variables => {
                    Err(fault("Variables need the Version 2012-10-17."))
                }
                Some(source) => statement.check(source, bucket),
                None => Ok(()),
            };
            checked.map_err(|fault| fault.in_item(index).in_member("Statement").in_document(text))?;
        }
        check_speed(&policy.0)?;
        Ok(policy)
    }

    fn of_document(document: &Value, bucket: &Bucket) -> Result<Self, Fault> {
        let elements = document.as_object().ok_or_else(|| malformed("Policies must be JSON objects."))?;
        check_elements(elements, &["Version", "Id", "Statement"])?;
        let read = |(index, statement)| {
            Statement::read(statement, bucket).map_err(|fault| fault.in_item(index).in_member("Statement"))
        };
        match statements(document) {
            [] => Err(fault("Missing required field Statement")),
            statements => statements.iter().enumerate().map(read).collect::<Result<_, _>>().map(Self),
        }
    }
}

/// The text without the byte order mark that some editors write, and its JSON.
pub(super) fn parse(text: &[u8]) -> Result<(&str, Value), S3Error> {
    if text.len() > MAX_POLICY_BYTES {
        return Err(malformed("Policies are limited to 20 KB."));
    }
    let text = str::from_utf8(text).map_err(|_| malformed("Policies must be valid JSON: save the file as UTF-8."))?;
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let document = serde_json::from_str(text).map_err(|error| {
        malformed(alloc::format!("Policies must be valid JSON and the first byte must be '{{': {error}"))
    })?;
    Ok((text, document))
}

pub(super) fn statements(document: &Value) -> &[Value] {
    match document.get("Statement") {
        Some(Value::Array(statements)) => statements,
        Some(one @ Value::Object(_)) => core::slice::from_ref(one),
        Some(_) | None => &[],
    }
}

/// The text of a new policy with these statements.
pub(super) fn text_with_statements<S: Serialize>(statements: &[S]) -> String {
    #[derive(Serialize)]
    #[serde(rename_all = "PascalCase")]
    struct NewPolicy<'a, S> {
        version: &'a str,
        statement: &'a [S],
    }
    to_value(&NewPolicy { version: "2012-10-17", statement: statements }).to_string()
}

pub(super) fn check_unique(text: &str) -> Result<(), S3Error> {
    let Some(name) = name_given_twice(text) else { return Ok(()) };
    Err(malformed(alloc::format!("The element {name:.80} is given twice. (line {})", line_of(name, text))))
}

pub(super) fn check_speed<'a>(statements: impl IntoIterator<Item = &'a Statement>) -> Result<(), S3Error> {
    if statements.into_iter().map(Statement::slow_bytes).sum::<usize>() > MAX_SLOW_BYTES {
        return Err(malformed("The policy has too much text with ? between two * of the same pattern."));
    }
    Ok(())
}

pub(super) fn check_elements(object: &Object, known: &[&str]) -> Result<(), Fault> {
    let Some(name) = object.keys().find(|name| !known.contains(&name.as_str())) else { return Ok(()) };
    Err(fault(alloc::format!("Unknown field {}: write one of {}.", quoted(name), known.join(", "))).in_member(name))
}

impl Statement {
    pub(super) fn read(statement: &Value, bucket: &Bucket) -> Result<Self, Fault> {
        let statement = statement.as_object().ok_or_else(|| malformed("A statement must be a JSON object."))?;
        check_elements(
            statement,
            &[&["Sid", "Effect"][..], &PRINCIPALS, &ACTIONS, &RESOURCES, &["Condition"]].concat(),
        )?;
        let effect = Effect::from_statement(statement)?;
        let clients = match one_of(statement, PRINCIPALS, Clients::read)? {
            Listed::These(clients) => clients,
            Listed::Others(_) if effect == Effect::Allow => {
                return Err(fault("NotPrincipal can only be used with the effect Deny.").in_member("NotPrincipal"));
            }
            Listed::Others(Clients::Everybody) => {
                return Err(fault("A statement that excludes every principal has no effect.").in_member("NotPrincipal"));
            }
            Listed::Others(Clients::Keys { all, some } | Clients::AllExcept { all, some }) => {
                Clients::AllExcept { all, some }
            }
        };
        let actions = one_of(statement, ACTIONS, |actions| each_text(actions, action_pattern))?;
        let resources =
            one_of(statement, RESOURCES, |resources| each_text(resources, |text| resource_pattern(text, bucket)))?;
        let conditions = each_condition(statement, Condition::read)?;
        Ok(Self { effect, clients, actions, resources, conditions })
    }

    fn slow_bytes(&self) -> usize {
        let (Listed::These(resources) | Listed::Others(resources)) = &self.resources;
        let of_conditions = self.conditions.iter().flat_map(Condition::patterns);
        resources.iter().chain(of_conditions).map(|pattern| slow_bytes(pattern)).sum()
    }

    /// Refuses what would have no effect. `source` is what the statement was read from.
    fn check(&self, source: &Object, bucket: &Bucket) -> Result<(), Fault> {
        one_of(source, RESOURCES, |resources| each_text(resources, variables::check))?;
        one_of(source, ACTIONS, |actions| each_text(actions, |action| self.check_action(action, bucket)))?;
        let actions = source.get("Action").and_then(texts).unwrap_or_default();
        each_condition(source, |operator, key, values| {
            let condition = Condition::read(operator, key, values)?;
            if !condition.can_hold() {
                return Err(malformed(alloc::format!(
                    "No request to Lode has the condition key {}, so the statement would never apply.",
                    quoted(key)
                )));
            }
            for action in &actions {
                if !actions_named(action)?.iter().any(|(name, _)| condition.key.is_about(name)) {
                    return Err(malformed(alloc::format!(
                        "Conditions do not apply to combination of actions and resources in statement: {} does not have the \
                         condition key {}.",
                        quoted(action),
                        quoted(key)
                    )));
                }
            }
            Ok(())
        })?;
        Ok(())
    }

    fn check_action(&self, action: &str, bucket: &Bucket) -> Result<(), S3Error> {
        let named = actions_named(action)?;
        if matches!(self.actions, Listed::Others(_)) {
            return Ok(());
        }
        let is_public = self.effect == Effect::Allow && self.clients == Clients::Everybody;
        if is_public && named.iter().all(|(_, scope)| *scope == Scope::Settings) {
            return Err(malformed(alloc::format!(
                "Access to bucket settings cannot be granted to everybody: for {}, name the access keys, or all \
                 access keys with arn:aws:iam::000000000000:root.",
                quoted(action)
            )));
        }
        if !named.iter().any(|(_, scope)| self.has_resource_for(*scope)) {
            return Err(malformed(alloc::format!(
                "Action does not apply to any resource(s) in statement: {}. {RESOURCE}{bucket}/* stands for the objects, and \
                 {RESOURCE}{bucket} for the bucket.",
                quoted(action)
            )));
        }
        Ok(())
    }

    /// Whether the statement is about anything that an action with this scope can be about.
    pub(super) fn has_resource_for(&self, scope: Scope) -> bool {
        let Listed::These(resources) = &self.resources else { return true };
        resources.iter().any(|resource| match scope {
            Scope::Objects => resource.contains('/') || is_open(resource),
            // Each resource is about this bucket.
            Scope::Bucket | Scope::Settings => !resource.contains('/'),
        })
    }

    /// Whether there is any action to which the statement applies. Earlier releases accepted others, too.
    pub(super) fn has_effect(&self) -> bool {
        action::all().any(|(name, scope)| self.has_resource_for(scope) && self.has_action(name))
    }
}

impl Effect {
    pub(super) fn from_statement(statement: &Object) -> Result<Self, Fault> {
        match statement.get("Effect").and_then(Value::as_str) {
            Some("Allow") => Ok(Self::Allow),
            Some("Deny") => Ok(Self::Deny),
            Some(_) | None => Err(fault("Effect must be Allow or Deny.").in_member("Effect")),
        }
    }
}

impl Clients {
    /// Parses `"*"`, `{"AWS": "arn:aws:iam::ACCOUNT:user/ID"}` and the like.
    fn read(principal: &Value) -> Result<Self, Fault> {
        if principal == "*" {
            return Ok(Self::Everybody);
        }
        let only_kind = principal.as_object().filter(|kinds| kinds.len() == 1).and_then(|kinds| kinds.get("AWS"));
        let Some(names) = only_kind else {
            return Err(fault("Invalid principal in policy: a principal is \"*\" or {\"AWS\": …}, with access keys."));
        };
        if texts(names).is_some_and(|names| names.contains(&"*")) {
            return Ok(Self::Everybody);
        }
        let read = |name: &str| {
            Principal::read(name).ok_or_else(|| {
                malformed(alloc::format!(
                    "Invalid principal in policy: {}. Write arn:aws:iam::000000000000:user/ID with the id of an \
                     access key, or arn:aws:iam::000000000000:root for all access keys.",
                    quoted(name)
                ))
            })
        };
        let (mut all, mut some) = (false, BTreeSet::new());
        for principal in each_text(names, read).map_err(|fault| fault.in_member("AWS"))? {
            match principal {
                Principal::AllKeys => all = true,
                Principal::Key(key) => _ = some.insert(key),
            }
        }
        Ok(Self::Keys { all, some })
    }
}

enum Principal {
    AllKeys,
    Key(KeyId),
}

impl Principal {
    /// Accounts have no meaning here, so any will do.
    fn read(name: &str) -> Option<Self> {
        let is_account =
            |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'));
        if principal::is_account(name) {
            return Some(Self::AllKeys);
        }
        let (account, who) =
            name.strip_prefix("arn:aws:iam::")?.split_once(':').filter(|(account, _)| is_account(account))?;
        match who.strip_prefix("user/") {
            Some(id) => id.parse().ok().map(Self::Key),
            None => (who == "root" && !account.is_empty()).then_some(Self::AllKeys),
        }
    }
}

/// Reads the element, or the one that excepts something. Exactly one of them must be there.
pub(super) fn one_of<T>(
    statement: &Object,
    [these, others]: [&str; 2],
    read: impl FnOnce(&Value) -> Result<T, Fault>,
) -> Result<Listed<T>, Fault> {
    match (statement.get(these), statement.get(others)) {
        (Some(value), None) => read(value).map(Listed::These).map_err(|fault| fault.in_member(these)),
        (None, Some(value)) => read(value).map(Listed::Others).map_err(|fault| fault.in_member(others)),
        (None, None) => Err(fault(alloc::format!("Missing required field {these}"))),
        (Some(_), Some(_)) => {
            Err(fault(alloc::format!("A statement cannot have both {these} and {others}.")).in_member(others))
        }
    }
}

/// Reads one text or several.
pub(super) fn each_text<T>(value: &Value, read: impl Fn(&str) -> Result<T, S3Error>) -> Result<Vec<T>, Fault> {
    let texts = texts(value).ok_or_else(|| malformed("This element needs a string, or a list of strings."))?;
    let read = |(index, text)| read(text).map_err(|error| Fault::from(error).in_item(index));
    texts.into_iter().enumerate().map(read).collect()
}

/// Calls `read` with the operator, the key and the values of each condition.
pub(super) fn each_condition<T>(
    statement: &Object,
    read: impl Fn(&str, &str, &Value) -> Result<T, S3Error>,
) -> Result<Vec<T>, Fault> {
    let Some(all) = statement.get("Condition") else { return Ok(Vec::new()) };
    let all = all.as_object().ok_or_else(|| fault("Condition must be a JSON object.").in_member("Condition"))?;
    let mut conditions = Vec::new();
    for (operator, tests) in all {
        let in_operator = |fault: Fault| fault.in_member(operator).in_member("Condition");
        let no_object = || fault(alloc::format!("The operator {} must have a JSON object.", quoted(operator)));
        for (key, values) in tests.as_object().ok_or_else(|| in_operator(no_object()))? {
            let in_key = |error| in_operator(Fault::from(error).in_member(key));
            conditions.push(read(operator, key, values).map_err(in_key)?);
        }
    }
    Ok(conditions)
}

/// The part after `s3:`, in lower case.
fn action_pattern(action: &str) -> Result<String, S3Error> {
    let pattern = action.to_ascii_lowercase();
    if pattern == "*" {
        return Ok(pattern);
    }
    pattern.strip_prefix("s3:").map(simplified).ok_or_else(|| invalid_action(action))
}

/// The actions that a text in a policy stands for. There is at least one.
fn actions_named(action: &str) -> Result<Vec<(&'static str, Scope)>, S3Error> {
    let pattern = action_pattern(action)?;
    let named: Vec<_> = action::all().filter(|(name, _)| matches(&pattern, &name.to_ascii_lowercase())).collect();
    if named.is_empty() { Err(invalid_action(action)) } else { Ok(named) }
}

fn invalid_action(action: &str) -> S3Error {
    let action = quoted(action);
    malformed(alloc::format!(
        "Policy has invalid action: {action} is not a bucket or object action, such as s3:GetObject."
    ))
}

/// The part after `arn:aws:s3:::`, which must be about this bucket.
fn resource_pattern(resource: &str, bucket: &Bucket) -> Result<String, S3Error> {
    let is_here = |pattern: &&str| matches(pattern.split_once('/').map_or(pattern, |(name, _)| name), bucket.as_str());
    resource.strip_prefix(RESOURCE).filter(is_here).map(simplified).ok_or_else(|| {
        malformed(alloc::format!(
            "Policy has invalid resource: {} is neither {RESOURCE}{bucket} nor an object in it.",
            quoted(resource)
        ))
    })
}

/// One text or several.
pub(super) fn texts(value: &Value) -> Option<Vec<&str>> {
    match value {
        Value::String(text) => Some(alloc::vec![text]),
        Value::Array(texts) => {
            texts.iter().map(Value::as_str).collect::<Option<Vec<_>>>().filter(|all| !all.is_empty())
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Object(_) => None,
    }
}

/// The second of two members of an object that have the same name, with its quotes. The parser would silently keep the
/// last. The text must be valid JSON.
pub(crate) fn name_given_twice(text: &str) -> Option<&str> {
    let mut open: Vec<BTreeSet<String>> = Vec::new();
    let mut rest = text;
    while let Some(at) = rest.find(['{', '}', '"']) {
        let (_, from) = rest.split_at(at);
        let mut next = 1;
        if from.starts_with('{') {
            open.push(BTreeSet::new());
        } else if from.starts_with('}') {
            open.pop();
        } else {
            next = length_of_text(from);
            let (name, after) = from.split_at(next);
            // Only the name of a member stands before a colon.
            if after.trim_start().starts_with(':') {
                let unescaped = serde_json::from_str::<String>(name).unwrap_or_default();
                if open.last_mut().is_some_and(|names| !names.insert(unescaped)) {
                    return Some(name);
                }
            }
        }
        rest = from.get(next..).unwrap_or_default();
    }
    None
}

/// The length of the JSON string at the beginning, with its quotes.
fn length_of_text(from: &str) -> usize {
    let mut is_escaped = true;
    for (at, byte) in from.bytes().enumerate() {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => return at + 1,
            _ => {}
        }
    }
    from.len()
}

/// A text of the policy, as an error shows it.
pub(super) fn quoted(text: &str) -> String {
    alloc::format!("{:?}", text.chars().take(120).collect::<String>())
}

pub(super) fn fault(message: impl Into<Cow<'static, str>>) -> Fault {
    malformed(message).into()
}

pub(super) fn malformed(message: impl Into<Cow<'static, str>>) -> S3Error {
    S3Error::new(ErrorCode::MalformedPolicy).with_message(message)
}

/// The error for a part of the language that S3 has and Lode lacks.
pub(super) fn not_implemented(what: String) -> S3Error {
    S3Error::new(ErrorCode::NotImplemented).with_message(alloc::format!("{what} is not implemented."))
}
