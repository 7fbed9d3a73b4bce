//! Variables in policies: `${aws:username}` and `${aws:userid}`, in any case, stand for the id of the access key. Without a
//! key, the first has no value, and the second is `anonymous`.
//!
//! `${*}`, `${?}` and `${$}` stand for these characters. They stay escaped until the text is compared.

use alloc::borrow::Cow;
use alloc::string::String;

use super::document::{not_implemented, quoted};
use super::principal::ANONYMOUS;
use crate::auth::access_key::KeyId;
use crate::s3::error::S3Error;
use crate::s3::pattern::{ESCAPES, escape};

/// Each variable, and its value for a client without a key.
const VARIABLES: [(&str, Option<&str>); 2] = [("${aws:username}", None), ("${aws:userid}", Some(ANONYMOUS))];

/// The variable with which the text begins.
fn variable_at(text: &str) -> Option<(&'static str, Option<&'static str>)> {
    VARIABLES.into_iter().find(|(name, _)| text.get(..name.len()).is_some_and(|start| start.eq_ignore_ascii_case(name)))
}

fn starts_with_variable(text: &str) -> bool {
    variable_at(text).is_some() || ESCAPES.iter().any(|(escape, _)| text.starts_with(escape))
}

/// The rest of the text from each place at which a variable could begin.
fn beginnings(text: &str) -> impl Iterator<Item = &str> {
    text.match_indices('$').filter_map(|(at, _)| text.get(at..)).filter(|rest| rest.starts_with("${"))
}

pub(super) fn has_variable(text: &str) -> bool {
    beginnings(text).any(starts_with_variable)
}

/// Refuses variables that have no value here.
pub(super) fn check(text: &str) -> Result<(), S3Error> {
    let Some(rest) = beginnings(text).find(|rest| !starts_with_variable(rest)) else { return Ok(()) };
    let name = rest.split_inclusive('}').next().unwrap_or(rest);
    Err(not_implemented(alloc::format!("The variable {}", quoted(name))))
}

/// The text for a client with this key. `None` if it needs a key, and the client has none.
pub(super) fn resolve<'t>(text: &'t str, key: Option<&KeyId>) -> Option<Cow<'t, str>> {
    if !has_variable(text) {
        return Some(Cow::Borrowed(text));
    }
    let (mut resolved, mut rest) = (String::new(), text);
    while let Some(at) = rest.find("${") {
        let (before, from) = rest.split_at(at);
        let (name, value) = match variable_at(from) {
            Some((name, without_key)) => (name, escape(key.map(KeyId::as_str).or(without_key)?)),
            None => ("${", Cow::Borrowed("${")),
        };
        resolved.extend([before, &value]);
        rest = from.get(name.len()..).unwrap_or_default();
    }
    Some(Cow::Owned(resolved + rest))
}
