//! The policy of a form: what its owner allows.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use serde_json::Value;

use super::Form;
use crate::base::time::WallTime;
use crate::object::Bucket;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::time::read_stamp;

/// Which uploads are allowed until when.
///
/// ```json
/// {
///   "expiration": "2026-12-20T12:00:00.000Z",
///   "conditions": [
///     {"bucket": "photos"},
///     ["starts-with", "$key", "guests/"],
///     ["eq", "$Content-Type", "image/jpeg"],
///     ["content-length-range", 1, 10485760]
///   ]
/// }
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Policy {
    expires: WallTime,
    conditions: Vec<Condition>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Condition {
    /// The names of fields are in lower case.
    Equals {
        field: String,
        value: String,
    },
    StartsWith {
        field: String,
        value: String,
    },
    Length(RangeInclusive<u64>),
}

/// Fields that need no condition: they prove the policy, or cannot do any harm.
const FREE: [&str; 5] = ["awsaccesskeyid", "policy", "signature", "x-amz-signature", "x-amz-sdk-checksum-algorithm"];

impl Policy {
    /// Parses a policy.
    ///
    /// # Errors
    /// `InvalidPolicyDocument` if the text is no policy.
    pub fn read(text: &[u8]) -> Result<Self, S3Error> {
        let text = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text);
        let document: Value = serde_json::from_slice(text)
            .map_err(|error| invalid(&alloc::format!("The policy is not valid JSON: {error}")))?;
        let expires = document.get("expiration").and_then(Value::as_str).ok_or_else(|| invalid("No expiration."))?;
        let expires = time(expires).ok_or_else(|| invalid("The expiration must be like 2026-12-20T12:00:00.000Z."))?;
        let listed = document.get("conditions").and_then(Value::as_array).ok_or_else(|| invalid("No conditions."))?;
        let mut conditions = Vec::new();
        for (index, condition) in listed.iter().enumerate() {
            let malformed = || alloc::format!("Condition {} is malformed: {:.200}", index + 1, condition.to_string());
            Condition::read(condition, &mut conditions).ok_or_else(|| invalid(&malformed()))?;
        }
        Ok(Self { expires, conditions })
    }

    /// Checks that the policy allows this form, except for the length of its file. Returns the lengths that it allows.
    ///
    /// # Errors
    /// `AccessDenied` if the policy has expired, if a condition does not hold, or if a field has no condition.
    pub fn check(&self, form: &Form, bucket: &Bucket, now: WallTime) -> Result<RangeInclusive<u64>, S3Error> {
        if now >= self.expires {
            return Err(denied("Policy expired.".into()));
        }
        // The URL says which bucket it is, whatever the form says.
        let value_of = |field: &str| match field {
            "bucket" => bucket.as_str(),
            field => form.get(field).unwrap_or_default(),
        };
        let mut lengths = 0..=u64::MAX;
        for condition in &self.conditions {
            let (field, holds) = match condition {
                Condition::Equals { field, value } => (field, value_of(field) == value),
                Condition::StartsWith { field, value } => (field, starts_with(field, value_of(field), value)),
                Condition::Length(range) => {
                    lengths = *lengths.start().max(range.start())..=*lengths.end().min(range.end());
                    continue;
                }
            };
            if !holds {
                return Err(denied(alloc::format!("Policy Condition failed for the field {field}.")));
            }
        }
        let fields = form.fields.iter().map(|(name, _)| name.as_str()).filter(|name| !is_free(name));
        if let Some(extra) = fields.chain(["bucket"]).find(|name| !self.has_condition_on(name)) {
            return Err(denied(alloc::format!("Extra input fields: {extra}")));
        }
        Ok(lengths)
    }

    fn has_condition_on(&self, name: &str) -> bool {
        self.conditions.iter().any(|condition| match condition {
            Condition::Equals { field, .. } | Condition::StartsWith { field, .. } => field == name,
            Condition::Length(_) => false,
        })
    }
}

/// Browsers take the last member of a list of content types, so each member must begin with the prefix.
fn starts_with(field: &str, value: &str, prefix: &str) -> bool {
    value.starts_with(prefix)
        && (field != "content-type" || value.split(',').skip(1).all(|member| member.trim_start().starts_with(prefix)))
}

fn is_free(field: &str) -> bool {
    FREE.contains(&field) || field.starts_with("x-ignore-") || field.starts_with("x-amz-checksum-")
}

impl Condition {
    fn read(condition: &Value, into: &mut Vec<Self>) -> Option<()> {
        if let Some(pairs) = condition.as_object() {
            for (field, value) in pairs {
                into.push(Self::Equals { field: field.to_ascii_lowercase(), value: value.as_str()?.to_string() });
            }
            return (!pairs.is_empty()).then_some(());
        }
        let [operator, first, second] = condition.as_array()?.as_slice() else { return None };
        let operator = operator.as_str()?;
        if operator.eq_ignore_ascii_case("content-length-range") {
            into.push(Self::Length(number(first)?..=number(second)?));
            return Some(());
        }
        let (field, value) = (first.as_str()?.strip_prefix('$')?.to_ascii_lowercase(), second.as_str()?.to_string());
        into.push(match () {
            () if operator.eq_ignore_ascii_case("eq") => Self::Equals { field, value },
            () if operator.eq_ignore_ascii_case("starts-with") => Self::StartsWith { field, value },
            () => return None,
        });
        Some(())
    }
}

/// Some clients write numbers as texts.
fn number(value: &Value) -> Option<u64> {
    value.as_u64().or_else(|| crate::base::decimal::read(value.as_str()?))
}

/// Parses `2026-12-20T12:00:00Z`, with or without a fraction of a second.
fn time(text: &str) -> Option<WallTime> {
    let (seconds, fraction) = text.strip_suffix('Z')?.split_once('.').unwrap_or((text.strip_suffix('Z')?, "0"));
    let shape: String =
        seconds.chars().map(|character| if character.is_ascii_digit() { '0' } else { character }).collect();
    if shape != "0000-00-00T00:00:00" || fraction.is_empty() || !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let stamp: String = seconds.chars().filter(|character| !matches!(character, '-' | ':')).chain(['Z']).collect();
    read_stamp(&stamp)
}

fn invalid(message: &str) -> S3Error {
    S3Error::new(ErrorCode::InvalidPolicyDocument).with_message(alloc::format!("Invalid Policy: {message}"))
}

fn denied(reason: String) -> S3Error {
    S3Error::new(ErrorCode::AccessDenied).with_message(alloc::format!("Invalid according to Policy: {reason}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(condition: &str) -> Result<Policy, S3Error> {
        let text = alloc::format!(
            "\u{feff}{{\"expiration\": \"2026-12-20T12:00:00Z\", \"conditions\": [{{\"bucket\": \"photos\"}}, {condition}]}}"
        );
        Policy::read(text.as_bytes())
    }

    #[test]
    fn each_content_type_of_a_list_must_begin_with_the_prefix() {
        for (field, prefix, value, expected) in [
            ("Content-Type", "image/", "image/png", true),
            ("Content-Type", "image/", "image/png, image/gif", true),
            ("Content-Type", "image/", "image/png,text/html", false),
            ("Content-Type", "image/", "image/png;a=b, text/html", false),
            ("Content-Type", "image/", "text/html,image/png", false),
            ("Content-Type", "", "image/png,text/html", true),
            ("key", "in/", "in/a,b", true),
        ] {
            let policy = read(&alloc::format!(r#"["starts-with", "${field}", "{prefix}"]"#)).unwrap();
            let mut form = Form::default();
            form.add(field, value.into()).unwrap();
            let checked = policy.check(&form, &"photos".parse().unwrap(), WallTime::EPOCH);
            assert_eq!(checked.is_ok(), expected, "{field}: {value}");
        }
    }

    #[test]
    fn an_error_names_the_condition() {
        let error = read(r#"["ends-with", "$key", "a"]"#).unwrap_err();
        assert_eq!(error.message(), r#"Invalid Policy: Condition 2 is malformed: ["ends-with","$key","a"]"#);
    }
}
