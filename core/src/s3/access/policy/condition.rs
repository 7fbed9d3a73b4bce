//! Conditions: an operator, a key, and the values that the policy names.

use alloc::borrow::Cow;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::net::IpAddr;

use serde_json::Value;

use super::document::{malformed, not_implemented, quoted};
use super::key::{ConditionKey, Kind};
use super::principal::{self, ANONYMOUS};
use super::variables::{self, has_variable, resolve};
use crate::auth::access_key::KeyId;
use crate::base::network::Network;
use crate::base::time::WallTime;
use crate::http::conditions::date;
use crate::s3::error::S3Error;
use crate::s3::pattern::{is_open, matches_escaped, simplified, unescape};

/// A condition of a statement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Condition {
    pub(super) key: ConditionKey,
    test: Test,
    /// Whether the operator says `Not`.
    is_negated: bool,
    /// Whether the condition holds if the request has no such value.
    if_exists: bool,
    quantifier: Option<Quantifier>,
    /// The access keys that the values name.
    keys: Vec<KeyId>,
}

/// For keys that can have several values in one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Quantifier {
    Any,
    All,
}

/// A value of a request passes if it fits one of those in the policy.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Test {
    Equals(Vec<String>),
    EqualsIgnoringCase(Vec<String>),
    Like(Vec<String>),
    Number(Comparison, Vec<Number>),
    Time(Comparison, Vec<WallTime>),
    Bool(Vec<bool>),
    Address(Vec<Network>),
    /// Whether the value must be missing.
    Missing(bool),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Comparison {
    Equal,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

/// A number with up to six digits after the point, in millionths.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Number(i64);

/// What a request says about a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Answer<'a> {
    /// The values; none if the request lacks the key.
    Values(Vec<Cow<'a, str>>),
    /// The value is malformed or too long to be looked at.
    Unclear,
    /// Another step decides: the request that has begun this upload, or the same request once its body is read.
    Elsewhere,
}

/// Whether a condition holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Holds {
    Yes,
    No,
    /// Take the stricter of both.
    Unclear,
    /// Take the milder of both.
    Elsewhere,
}

impl Condition {
    /// Parses a condition such as `"StringLike": {"aws:Referer": ["https://example.org/*"]}`.
    pub(super) fn read(operator: &str, key_name: &str, values: &Value) -> Result<Self, S3Error> {
        let key = ConditionKey::read(key_name);
        let key = key.ok_or_else(|| not_implemented(alloc::format!("The condition key {}", quoted(key_name))))?;
        Self::read_for(key, operator, key_name, values)
    }

    /// Like [`read`](Self::read), for a condition key that is already parsed.
    pub(super) fn read_for(key: ConditionKey, operator: &str, key_name: &str, values: &Value) -> Result<Self, S3Error> {
        let (quantifier, rest) = if let Some(rest) = operator.strip_prefix("ForAnyValue:") {
            (Some(Quantifier::Any), rest)
        } else if let Some(rest) = operator.strip_prefix("ForAllValues:") {
            (Some(Quantifier::All), rest)
        } else {
            (None, operator)
        };
        let (name, if_exists) = rest.strip_suffix("IfExists").map_or((rest, false), |name| (name, true));
        let about_key = |error: S3Error| {
            let message = alloc::format!("Condition {} on {}: {}", quoted(operator), quoted(key_name), error.message());
            error.with_message(message)
        };
        let texts = texts(values).ok_or_else(|| about_key(malformed("It needs a value, or a list of values.")))?;
        let Some((is_negated, test)) = Test::read(name, &key, texts).map_err(about_key)? else {
            return Err(not_implemented(alloc::format!("The condition operator {}", quoted(operator))));
        };
        if matches!(test, Test::Missing(_)) && (if_exists || quantifier.is_some()) {
            return Err(malformed(
                "The condition operator Null cannot be combined with IfExists, ForAllValues or ForAnyValue.",
            ));
        }
        // `aws:userid` always has a value. Who asks whether it is missing means clients without a key.
        let is_about_key = key == ConditionKey::UserId && matches!(test, Test::Missing(_));
        let key = if is_about_key { ConditionKey::UserName } else { key };
        let key_of = |text: &String| {
            if key == ConditionKey::PrincipalArn {
                return principal::key_of_arn(text);
            }
            let is_id = matches!(key, ConditionKey::UserName | ConditionKey::UserId) && text != ANONYMOUS;
            text.parse().ok().filter(|_| is_id)
        };
        let keys = test.texts().iter().filter_map(key_of).collect();
        Ok(Self { key, test, is_negated, if_exists, quantifier, keys })
    }

    /// `client` is the key of the client, for variables.
    pub(super) fn holds(&self, answer: &Answer<'_>, client: Option<&KeyId>) -> Holds {
        let values = match answer {
            Answer::Values(values) => values,
            Answer::Unclear => return Holds::Unclear,
            Answer::Elsewhere => return Holds::Elsewhere,
        };
        // Unlike the values of a request, a claim can have another type than the operator expects.
        if self.key == ConditionKey::Claim && !values.iter().all(|value| self.test.can_compare(value)) {
            return Holds::Unclear;
        }
        let test = self.test.resolved(client);
        let passes = |value: &Cow<'_, str>| test.fits(value) != self.is_negated;
        let holds = match (&self.test, self.quantifier) {
            (Test::Missing(is_missing), _) => values.is_empty() == *is_missing,
            (_, _) if values.is_empty() && self.if_exists => true,
            (_, Some(Quantifier::All)) => values.iter().all(passes),
            (_, None) if self.is_negated => values.iter().all(passes),
            (_, Some(Quantifier::Any) | None) => values.iter().any(passes),
        };
        // A text whose variable has no value leaves the result open, unless another text fits.
        if test.texts().len() < self.test.texts().len() && holds == self.is_negated {
            return Holds::Unclear;
        }
        if holds { Holds::Yes } else { Holds::No }
    }

    /// Whether any request can meet the condition, as far as its key tells.
    pub(super) fn can_hold(&self) -> bool {
        !matches!(self.key, ConditionKey::Absent(_)) || self.holds(&Answer::Values(Vec::new()), None) != Holds::No
    }

    pub(super) fn keys(&self) -> &[KeyId] {
        &self.keys
    }

    pub(super) fn has_variables(&self) -> bool {
        self.test.texts().iter().any(|text| has_variable(text))
    }

    /// The patterns with which values are compared.
    pub(super) fn patterns(&self) -> &[String] {
        match &self.test {
            Test::Like(patterns) => patterns,
            Test::Equals(_)
            | Test::EqualsIgnoringCase(_)
            | Test::Number(..)
            | Test::Time(..)
            | Test::Bool(_)
            | Test::Address(_)
            | Test::Missing(_) => &[],
        }
    }

    /// Whether only certain clients can meet this condition, so that S3 does not call the statement public: those with
    /// fixed addresses or keys.
    pub(super) fn names_clients(&self) -> bool {
        let is_narrow =
            matches!(&self.test, Test::Address(networks) if networks.iter().all(|network| network.is_narrow()));
        self.names_keys() || (self.is_plain() && self.key == ConditionKey::SourceIp && is_narrow)
    }

    /// Whether only certain keys can meet this condition, or those of an account.
    pub(super) fn names_keys(&self) -> bool {
        let is_fixed = !self.test.texts().is_empty() && !self.has_variables();
        let is_closed = || !self.patterns().iter().any(|pattern| is_open(pattern));
        let can_be_anonymous = matches!(self.key, ConditionKey::UserId | ConditionKey::PrincipalAccount);
        // A client without a key has no ARN, so even an open pattern fits only the keys of the one account.
        let names = self.key == ConditionKey::PrincipalArn
            || (is_closed()
                && (self.key == ConditionKey::UserName || (can_be_anonymous && !self.test.fits(ANONYMOUS))));
        self.is_plain() && is_fixed && names
    }

    /// Whether only a request with one of the values meets the condition.
    const fn is_plain(&self) -> bool {
        !self.is_negated && !self.if_exists && self.quantifier.is_none()
    }
}

impl Test {
    /// The test of an operator, and whether it is negated. `None` if there is no such operator.
    fn read(operator: &str, key: &ConditionKey, texts: Vec<String>) -> Result<Option<(bool, Self)>, S3Error> {
        let require = |kind, otherwise: &'static str| if key.is(kind) { Ok(()) } else { Err(malformed(otherwise)) };
        let of_text = |is_negated, test: fn(Vec<String>) -> Self| {
            require(Kind::Text, "Test addresses with IpAddress, and times with the Date operators.")?;
            texts.iter().try_for_each(|text| variables::check(text))?;
            let texts = texts.iter().map(|text| usual_spelling(key, text)).collect::<Result<_, _>>()?;
            Ok(Some((is_negated, test(texts))))
        };
        let of_arn = |is_negated| {
            require(Kind::Arn, "This condition key is not an ARN.")?;
            of_text(is_negated, Self::like)
        };
        let of_number = |is_negated, comparison| {
            require(Kind::Number, "This condition key is not a number.")?;
            Ok(Some((is_negated, Self::Number(comparison, all(&texts, Number::read, "a number")?))))
        };
        let of_time = |is_negated, comparison| {
            require(Kind::Time, "This condition key is not a date.")?;
            let times = all(&texts, time, "a date such as 2026-12-20T12:00:00Z")?;
            Ok(Some((is_negated, Self::Time(comparison, times))))
        };
        let of_address = |is_negated| {
            require(Kind::Address, "This condition key is not an IP address.")?;
            let networks = all(&texts, Network::read, "an address or a range such as 192.0.2.0/24")?;
            Ok(Some((is_negated, Self::Address(networks))))
        };
        match operator {
            "StringEquals" => of_text(false, Self::Equals),
            "StringNotEquals" => of_text(true, Self::Equals),
            "StringEqualsIgnoreCase" => of_text(false, Self::EqualsIgnoringCase),
            "StringNotEqualsIgnoreCase" => of_text(true, Self::EqualsIgnoringCase),
            "StringLike" => of_text(false, Self::like),
            "StringNotLike" => of_text(true, Self::like),
            "ArnEquals" | "ArnLike" => of_arn(false),
            "ArnNotEquals" | "ArnNotLike" => of_arn(true),
            "NumericEquals" => of_number(false, Comparison::Equal),
            "NumericNotEquals" => of_number(true, Comparison::Equal),
            "NumericLessThan" => of_number(false, Comparison::Less),
            "NumericLessThanEquals" => of_number(false, Comparison::LessOrEqual),
            "NumericGreaterThan" => of_number(false, Comparison::Greater),
            "NumericGreaterThanEquals" => of_number(false, Comparison::GreaterOrEqual),
            "DateEquals" => of_time(false, Comparison::Equal),
            "DateNotEquals" => of_time(true, Comparison::Equal),
            "DateLessThan" => of_time(false, Comparison::Less),
            "DateLessThanEquals" => of_time(false, Comparison::LessOrEqual),
            "DateGreaterThan" => of_time(false, Comparison::Greater),
            "DateGreaterThanEquals" => of_time(false, Comparison::GreaterOrEqual),
            "IpAddress" => of_address(false),
            "NotIpAddress" => of_address(true),
            "Bool" if !key.is(Kind::Bool) => Err(malformed("This condition key is not true or false.")),
            "Bool" => Ok(Some((false, Self::Bool(flags(&texts)?)))),
            "Null" => match flags(&texts)?.as_slice() {
                [is_missing] => Ok(Some((false, Self::Missing(*is_missing)))),
                _ => Err(malformed("The condition operator Null needs one value.")),
            },
            _ => Ok(None),
        }
    }

    /// The texts that can have variables.
    fn texts(&self) -> &[String] {
        match self {
            Self::Equals(texts) | Self::EqualsIgnoringCase(texts) | Self::Like(texts) => texts,
            Self::Number(..) | Self::Time(..) | Self::Bool(_) | Self::Address(_) | Self::Missing(_) => &[],
        }
    }

    /// The test for a client with this key, without the texts whose variables have no value.
    fn resolved(&self, client: Option<&KeyId>) -> Cow<'_, Self> {
        if !self.texts().iter().any(|text| has_variable(text)) {
            return Cow::Borrowed(self);
        }
        let resolved = self.texts().iter().filter_map(|text| resolve(text, client).map(Cow::into_owned));
        let mut test = self.clone();
        if let Self::Like(patterns) = &mut test {
            *patterns = resolved.collect();
        } else if let Self::Equals(texts) | Self::EqualsIgnoringCase(texts) = &mut test {
            *texts = resolved.map(|text| unescape(&text)).collect();
        }
        Cow::Owned(test)
    }

    fn like(patterns: Vec<String>) -> Self {
        Self::Like(patterns.into_iter().map(|pattern| simplified(&pattern)).collect())
    }

    /// Whether a value has the type that this test expects.
    fn can_compare(&self, value: &str) -> bool {
        match self {
            Self::Equals(_) | Self::EqualsIgnoringCase(_) | Self::Like(_) | Self::Missing(_) => true,
            Self::Number(..) => Number::read(value).is_some(),
            Self::Time(..) => time(value).is_some(),
            Self::Bool(_) => matches!(value, "true" | "false"),
            Self::Address(_) => value.parse::<IpAddr>().is_ok(),
        }
    }

    /// Whether a value of the request fits one of the policy.
    fn fits(&self, value: &str) -> bool {
        match self {
            Self::Equals(texts) => texts.iter().any(|text| text == value),
            Self::EqualsIgnoringCase(texts) => {
                let value = value.to_lowercase();
                texts.iter().any(|text| text.to_lowercase() == value)
            }
            Self::Like(patterns) => patterns.iter().any(|pattern| matches_escaped(pattern, value)),
            Self::Number(comparison, numbers) => Number::read(value)
                .is_some_and(|value| numbers.iter().any(|number| comparison.holds(value.cmp(number)))),
            Self::Time(comparison, times) => {
                time(value).is_some_and(|value| times.iter().any(|time| comparison.holds(value.cmp(time))))
            }
            Self::Bool(flags) => flags.iter().any(|flag| value == if *flag { "true" } else { "false" }),
            Self::Address(networks) => {
                value.parse::<IpAddr>().is_ok_and(|address| networks.iter().any(|network| network.contains(address)))
            }
            Self::Missing(is_missing) => !is_missing,
        }
    }
}

impl Comparison {
    const fn holds(self, ordering: Ordering) -> bool {
        match self {
            Self::Equal => ordering.is_eq(),
            Self::Less => ordering.is_lt(),
            Self::LessOrEqual => ordering.is_le(),
            Self::Greater => ordering.is_gt(),
            Self::GreaterOrEqual => ordering.is_ge(),
        }
    }
}

impl Number {
    fn read(text: &str) -> Option<Self> {
        let (sign, digits) = text.strip_prefix('-').map_or((1, text), |digits| (-1, digits));
        let (whole, fraction) = digits.split_once('.').unwrap_or((digits, "0"));
        let is_number = |digits: &str| !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
        if !is_number(whole) || !is_number(fraction) || fraction.len() > 6 {
            return None;
        }
        let whole = whole.parse::<i64>().ok()?.checked_mul(1_000_000)?;
        let millionths = alloc::format!("{fraction:0<6}").parse::<i64>().ok()?;
        whole.checked_add(millionths).map(|number| Self(sign * number))
    }
}

/// Parses `2026-12-20T12:00:00Z`, `2026-12-20`, or the seconds since 1970.
fn time(text: &str) -> Option<WallTime> {
    if let Some(seconds) = crate::base::decimal::read(text) {
        return seconds.checked_mul(1000).map(WallTime::from_millis);
    }
    match text.len() {
        10 => date::read(&alloc::format!("{text}T00:00:00Z")),
        _ => date::read(text).filter(|_| text.starts_with(|first: char| first.is_ascii_digit())),
    }
}

fn flags(texts: &[String]) -> Result<Vec<bool>, S3Error> {
    let flag = |text: &str| match text.to_ascii_lowercase().as_str() {
        "true" => Some(true),
        "false" => Some(false),
        _ => None,
    };
    all(texts, flag, "true or false")
}

/// Parses each text. `expected` says what a text must be.
fn all<T>(texts: &[String], read: impl Fn(&str) -> Option<T>, expected: &str) -> Result<Vec<T>, S3Error> {
    let wrong = |text: &str| malformed(alloc::format!("{} is not {expected}.", quoted(text)));
    texts.iter().map(|text| read(text).ok_or_else(|| wrong(text))).collect()
}

/// A text of the policy, spelt like the values that requests have for this key.
fn usual_spelling(key: &ConditionKey, text: &str) -> Result<String, S3Error> {
    if *key == ConditionKey::PrincipalArn {
        principal::arn_pattern(text)
    } else if matches!(key, ConditionKey::PrincipalAccount | ConditionKey::ResourceAccount) {
        principal::account_pattern(text)
    } else if *key == ConditionKey::CopySource {
        // `BUCKET/KEY` and `/BUCKET/KEY` are both in use.
        Ok(text.strip_prefix('/').unwrap_or(text).to_string())
    } else {
        Ok(text.to_string())
    }
}

/// The texts of one value or several. Tools also write numbers and truth values without quotes.
fn texts(value: &Value) -> Option<Vec<String>> {
    match value {
        Value::String(text) => Some(alloc::vec![text.clone()]),
        Value::Bool(flag) => Some(alloc::vec![flag.to_string()]),
        Value::Number(number) => Some(alloc::vec![number.to_string()]),
        Value::Array(values) if !values.is_empty() => {
            let one = |value: &Value| if value.is_array() { None } else { texts(value) };
            values.iter().map(one).collect::<Option<Vec<_>>>().map(|texts| texts.concat())
        }
        Value::Array(_) | Value::Null | Value::Object(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_and_times_are_read_as_tools_write_them() {
        for (text, millionths) in [("1.2", Some(1_200_000)), ("-3", Some(-3_000_000)), ("10", Some(10_000_000))] {
            assert_eq!(Number::read(text), millionths.map(Number), "{text}");
        }
        for text in ["", ".5", "1.", "1e3", "+1", "1.0000001", "9223372036854775807", "a"] {
            assert_eq!(Number::read(text), None, "{text}");
        }
        let noon = Some(WallTime::from_millis(784_111_777_000));
        for text in ["1994-11-06T08:49:37Z", "1994-11-06T09:49:37+01:00", "784111777"] {
            assert_eq!(time(text), noon, "{text}");
        }
        assert_eq!(time("1994-11-06"), Some(WallTime::from_millis(784_080_000_000)));
        for text in ["", "tomorrow", "Sun, 06 Nov 1994 08:49:37 GMT", "1994-13-06", "18446744073709551615"] {
            assert_eq!(time(text), None, "{text}");
        }
    }
}
