//! Puts the claims of a sign-in into a statement: as the variables `${jwt:NAME}`, and as the condition keys `jwt:NAME`.
//!
//! People can often choose claims such as their name. So an odd value never widens an Allow, and never disables a Deny:
//!
//! | the claim of a variable | where a match grants access | where a match restricts access |
//! |---|---|---|
//! | is absent or empty | matches nothing | matches nothing |
//! | contains `/`, and could reach into somebody else's folder | matches nothing | matches itself |
//! | is unknown or too long | matches nothing | matches anything |
//! | is any other text, also with `*` or `?` | matches itself | matches itself |

use alloc::borrow::Cow;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde_json::{Map, Value};

use super::condition::{Answer, Condition, Holds};
use super::document::each_condition;
use super::fault::Fault;
use super::key::ConditionKey;
use super::{Effect, RESOURCE};
use crate::auth::claims::TokenClaims;
use crate::object::MAX_KEY_BYTES;
use crate::s3::error::S3Error;
use crate::s3::pattern::escape;

/// No bucket name or object key contains this.
pub(super) const NOTHING: &str = "\0";

/// What it means for a request to match a value in a statement.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OnMatch {
    Grants,
    Restricts,
}

impl OnMatch {
    /// `is_negated` is true for `NotResource`, and for operators such as `StringNotLike`.
    pub(super) fn new(effect: Effect, is_negated: bool) -> Self {
        if (effect == Effect::Allow) == is_negated { Self::Restricts } else { Self::Grants }
    }
}

/// The conditions of a statement, for one sign-in.
pub(super) struct Conditions {
    /// Those that remain to be tested with each request.
    pub(super) on_request: Vec<Condition>,
    /// Whether the others let the statement apply.
    pub(super) hold_for_claims: bool,
}

enum Test {
    OnRequest(Condition),
    Decided(Holds),
}

impl Conditions {
    pub(super) fn read(statement: &Map<String, Value>, effect: Effect, claims: &TokenClaims) -> Result<Self, Fault> {
        let mut conditions = Self { on_request: Vec::new(), hold_for_claims: true };
        for test in
            each_condition(statement, |operator, key, values| Test::read(operator, key, values, effect, claims))?
        {
            match test {
                Test::OnRequest(condition) => conditions.on_request.push(condition),
                Test::Decided(Holds::Yes) => {}
                Test::Decided(Holds::No) => conditions.hold_for_claims = false,
                Test::Decided(Holds::Unclear | Holds::Elsewhere) => {
                    conditions.hold_for_claims &= effect == Effect::Deny
                }
            }
        }
        Ok(conditions)
    }
}

impl Test {
    fn read(operator: &str, key: &str, values: &Value, effect: Effect, claims: &TokenClaims) -> Result<Self, S3Error> {
        let on_match = OnMatch::new(effect, operator.contains("Not"));
        let Some(values) = put_in_values(values, claims, on_match) else { return Ok(Self::Decided(Holds::Unclear)) };
        let Some(parsed_key) = condition_key(key) else {
            return Condition::read(operator, key, &values).map(Self::OnRequest);
        };
        let condition = Condition::read_for(parsed_key, operator, key, &values)?;
        let Some(name) = claim_name(key) else { return Ok(Self::OnRequest(condition)) };
        let answer = match claims.values(name) {
            Some(texts) if !texts.iter().any(|text| text.contains(NOTHING)) => {
                Answer::Values(texts.into_iter().map(Cow::Owned).collect())
            }
            Some(_) | None => Answer::Unclear,
        };
        Ok(Self::Decided(condition.holds(&answer, None)))
    }
}

/// The condition key with this name in the policy of a user.
pub(super) fn condition_key(name: &str) -> Option<ConditionKey> {
    if claim_name(name).is_some() {
        Some(ConditionKey::Claim)
    } else if name.eq_ignore_ascii_case("sts:DurationSeconds") {
        Some(ConditionKey::DurationSeconds)
    } else {
        ConditionKey::read(name)
    }
}

fn claim_name(key: &str) -> Option<&str> {
    let (service, name) = key.split_once(':')?;
    service.eq_ignore_ascii_case("jwt").then_some(name)
}

/// Whether the statement may depend on claims.
pub(super) fn are_named_in(statement: &Value) -> bool {
    statement.to_string().to_ascii_lowercase().contains("jwt:")
}

/// The resource with the values of its variables.
pub(super) fn put_in_resource(text: &str, claims: &TokenClaims, on_match: OnMatch) -> String {
    let resource = put_in(text, claims, on_match).text;
    // A claim such as `/admins` in place of the bucket matches no bucket. It must not make the resource invalid.
    let lacks_bucket = resource != text && resource.strip_prefix(RESOURCE).is_some_and(|rest| rest.starts_with('/'));
    if lacks_bucket { [RESOURCE, NOTHING].concat() } else { resource }
}

/// The values of a condition with those of their variables. `None` if one must match anything.
fn put_in_values(values: &Value, claims: &TokenClaims, on_match: OnMatch) -> Option<Value> {
    match values {
        Value::Array(items) => items.iter().map(|item| put_in_values(item, claims, on_match)).collect(),
        Value::String(text) => {
            let replaced = put_in(text, claims, on_match);
            (!replaced.has_new_wildcard).then(|| replaced.text.into())
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Object(_) => Some(values.clone()),
    }
}

#[derive(Default)]
struct Replaced {
    text: String,
    /// Whether `*` has taken the place of a variable.
    has_new_wildcard: bool,
}

fn put_in(mut text: &str, claims: &TokenClaims, on_match: OnMatch) -> Replaced {
    let mut replaced = Replaced::default();
    while let Some((before, rest)) = text.split_once("${jwt:")
        && let Some((name, after)) = rest.split_once('}')
    {
        replaced.text.push_str(before);
        let claim = value_of(name, claims);
        let room_bytes = (2 * MAX_KEY_BYTES).saturating_sub(replaced.text.len());
        match (claim.filter(|claim| claim.len() <= room_bytes), on_match) {
            (Some(claim), _) if claim.is_empty() => replaced.text.push_str(NOTHING),
            (Some(claim), OnMatch::Grants) if claim.contains('/') => replaced.text.push_str(NOTHING),
            (Some(claim), _) => replaced.text.push_str(&escape(&claim)),
            (None, OnMatch::Grants) => replaced.text.push_str(NOTHING),
            (None, OnMatch::Restricts) => {
                replaced.text.push('*');
                replaced.has_new_wildcard = true;
            }
        }
        text = after;
    }
    replaced.text.push_str(text);
    replaced
}

/// The value of `NAME`, or of `NAME, 'DEFAULT'` as Amazon writes it. Of a list, MinIO takes the first item.
fn value_of(variable: &str, claims: &TokenClaims) -> Option<String> {
    let (name, default) = variable.split_once(',').unwrap_or((variable, ""));
    let claim = claims.first_value(name.trim())?;
    Some(if claim.is_empty() { default.trim().trim_matches('\'').into() } else { claim })
}
