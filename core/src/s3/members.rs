//! What Lode does with each member of each request: with its headers, its query parameters and the elements of its document.
//!
//! What changes the meaning of a request is carried out or refused, never dropped. [`OPERATIONS`] says which, and requests are
//! refused by this table. A test holds it against Amazon's model of S3, so that no new member goes unnoticed.
//!
//! | a member is written | and means |
//! |---|---|
//! | `x-amz-acl` | a header in lower case; also a parameter of a presigned URL, or a field of a form, with this name |
//! | `?versionId` | a query parameter |
//! | `Delete/Object/Key` | an element of the document, by its path from the root |
//! | `body` | a body that is no XML document |

mod table;

use alloc::borrow::Cow;
use alloc::string::String;

pub use self::table::{EXTENSIONS, MISSING, OPERATIONS};
use super::error::{ErrorCode, S3Error};
use super::request::RequestHead;
use super::xml::read::Received;

/// Operations that have the same members.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Operations {
    /// Their names in Amazon's model, separated by spaces.
    pub names: &'static str,
    /// Groups of members. Several operations can share a group.
    pub members: &'static [&'static [Members]],
}

/// Members that are treated alike.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Members {
    /// Their names, separated by spaces.
    pub names: &'static str,
    pub treatment: Treatment,
}

/// What Lode does with a member. An element that is refused with any value stands for all elements in it, too.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub enum Treatment {
    /// It has the effect that it has on Amazon S3.
    CarriedOut,
    /// It is ignored, and cannot change the result for this reason.
    Harmless(&'static str),
    /// With these values, the request gets 501 and this advice before anything else is looked at.
    Refused(Values, &'static str),
    /// With these values, the request gets 501 from the code that reads the member. Errors that Amazon S3 would report come
    /// first.
    RefusedWhenRead(Values),
}

/// The values with which a member is refused. An empty member asks for nothing, and is never refused.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub enum Values {
    Any,
    /// Those in this list, separated by spaces. Their case does not count.
    Only(&'static str),
    /// All but this one, which turns the feature off.
    AllBut(&'static str),
}

/// Operations of S3 that Lode does not have. They get 501, whatever their members.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Missing {
    /// Their names in Amazon's model, separated by spaces.
    pub names: &'static str,
    /// The query parameters that select them, separated by spaces. Empty if a [setting](super::call::BucketSetting) or the
    /// service in the signature does.
    selectors: &'static str,
    /// What is missing, as the error says it.
    feature: &'static str,
}

impl Values {
    fn include(self, value: &str) -> bool {
        let value = value.trim();
        !value.is_empty()
            && match self {
                Self::Any => true,
                Self::Only(refused) => refused.split(' ').any(|refused| refused.eq_ignore_ascii_case(value)),
                Self::AllBut(off) => !off.eq_ignore_ascii_case(value),
            }
    }
}

/// Refuses a request with a header or parameter that this operation does not carry out.
pub(super) fn check_head(operation: &str, head: &RequestHead<'_>) -> Result<(), S3Error> {
    let has_query = head.raw_parameters().next().is_some();
    refuse(of_operation(operation), |name, values| {
        let in_query = |name| {
            has_query && head.parameter(name).is_ok_and(|value| value.is_some_and(|value| values.include(&value)))
        };
        match name.strip_prefix('?') {
            Some(name) => in_query(name),
            None => head.values(name).any(|value| values.include(&String::from_utf8_lossy(value))) || in_query(name),
        }
    })
}

/// Refuses a form with a field that is not carried out. `field` finds a value by its name in lower case.
pub(super) fn check_form<'a>(field: impl Fn(&str) -> Option<&'a str>) -> Result<(), S3Error> {
    let members = of_operation("PutObject").chain(of_operation("PostObject"));
    refuse(members, |name, values| field(name).is_some_and(|value| values.include(value)))
}

/// Refuses a document with an element that is not carried out. `root` is the name that the model has for its root.
pub(super) fn check_document(root: &str, document: Received<'_, '_>) -> Result<(), S3Error> {
    refuse(of_all_operations(), |name, values| {
        name.split_once('/').is_some_and(|(first, path)| first == root && has_element(document, path, values))
    })
}

/// Refuses a request with this bare parameter if it selects an operation that Lode does not have.
pub(super) fn check_selector(parameter: &str) -> Result<(), S3Error> {
    match MISSING.iter().find(|missing| missing.selectors.split_whitespace().any(|name| name == parameter)) {
        Some(missing) => Err(not_implemented(alloc::format!("Lode does not implement {}.", missing.feature))),
        None => Ok(()),
    }
}

/// The query parameters that select an operation that Lode does not have.
pub(super) fn missing_selectors() -> impl Iterator<Item = &'static str> {
    MISSING.iter().flat_map(|missing| missing.selectors.split_whitespace())
}

/// The query parameters that are members of any operation that Lode has.
pub(super) fn parameters() -> impl Iterator<Item = &'static str> {
    of_all_operations().flat_map(|members| members.names.split(' ')).filter_map(|name| name.strip_prefix('?'))
}

/// Whether S3 has a checksum with this name or in this header that Lode lacks.
pub(super) fn is_missing_checksum(name: &str) -> bool {
    Values::Only(table::MISSING_ALGORITHMS).include(name.rsplit('-').next().unwrap_or_default())
}

pub(super) fn not_implemented(message: impl Into<Cow<'static, str>>) -> S3Error {
    S3Error::new(ErrorCode::NotImplemented).with_message(message)
}

fn of_operation(name: &str) -> impl Iterator<Item = &'static Members> {
    let has_it = move |operations: &&Operations| operations.names.split(' ').any(|own| own == name);
    OPERATIONS.iter().find(has_it).into_iter().chain(EXTENSIONS.iter().filter(has_it)).flat_map(members_of)
}

fn of_all_operations() -> impl Iterator<Item = &'static Members> {
    OPERATIONS.iter().chain(EXTENSIONS).flat_map(members_of)
}

fn members_of(operations: &'static Operations) -> impl Iterator<Item = &'static Members> {
    operations.members.iter().copied().flatten()
}

/// `is_sent` says whether the request has the member of this name with one of these values.
fn refuse(
    members: impl Iterator<Item = &'static Members>,
    is_sent: impl Fn(&'static str, Values) -> bool,
) -> Result<(), S3Error> {
    for Members { names, treatment } in members {
        let Treatment::Refused(values, advice) = *treatment else { continue };
        if let Some(name) = names.split(' ').find(|name| is_sent(name, values)) {
            let error = not_implemented(alloc::format!("Lode cannot do what {name} asks for. {advice}"));
            return Err(error.with(if name.contains(['/', '?']) { "ArgumentName" } else { "Header" }, name));
        }
    }
    Ok(())
}

fn has_element(parent: Received<'_, '_>, path: &'static str, values: Values) -> bool {
    match path.split_once('/') {
        Some((name, rest)) => parent.all(name).any(|child| has_element(child, rest, values)),
        None => parent.all(path).any(|element| element.children().next().is_some() || values.include(&element.text())),
    }
}

#[cfg(test)]
mod tests;
