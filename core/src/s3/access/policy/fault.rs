//! Says where a policy is wrong: in which line, and in which statement.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde_json::value::RawValue;

use super::document::quoted;
use crate::s3::error::S3Error;

/// An error, and the value in the document that has caused it.
#[derive(Debug)]
pub(super) struct Fault {
    error: S3Error,
    /// The way from the value out to the whole document.
    path: Vec<Step>,
}

#[derive(Debug)]
enum Step {
    Member(String),
    /// Where a list may stand, its only value may stand as well.
    Item(usize),
}

impl From<S3Error> for Fault {
    fn from(error: S3Error) -> Self {
        Self { error, path: Vec::new() }
    }
}

impl Fault {
    /// The fault is in the member of an object with this name.
    pub(super) fn in_member(mut self, name: &str) -> Self {
        self.path.push(Step::Member(name.to_string()));
        self
    }

    /// The fault is in this item of a list, counted from 0.
    pub(super) fn in_item(mut self, index: usize) -> Self {
        self.path.push(Step::Item(index));
        self
    }

    /// The error, without its place.
    pub(super) fn into_error(self) -> S3Error {
        self.error
    }

    /// The error, with its place in the document at the end of its message. Programs look at how the message begins.
    pub(super) fn in_document(self, document: &str) -> S3Error {
        let (mut value, mut statement) = (document.trim_start(), String::new());
        for (depth, step) in self.path.iter().rev().enumerate() {
            value = step.within(value).unwrap_or(value);
            if let (1, Step::Item(index)) = (depth, step) {
                let sid = Step::Member("Sid".into()).within(value);
                let sid = sid.and_then(|sid| serde_json::from_str::<String>(sid).ok());
                let sid = sid.map(|sid| alloc::format!(" {}", quoted(&sid))).unwrap_or_default();
                statement = alloc::format!(", statement {}{sid}", index + 1);
            }
        }
        let message = alloc::format!("{} (line {}{statement})", self.error.message(), line_of(value, document));
        self.error.with_message(message)
    }
}

impl Step {
    /// The part of this JSON text that the step leads to.
    fn within<'t>(&self, value: &'t str) -> Option<&'t str> {
        let found: &'t RawValue = match self {
            Self::Member(name) => serde_json::from_str::<BTreeMap<String, &RawValue>>(value).ok()?.remove(name)?,
            Self::Item(index) => serde_json::from_str::<Vec<&RawValue>>(value).ok()?.into_iter().nth(*index)?,
        };
        Some(found.get())
    }
}

/// The number of the line in which `part` begins, which must be a slice of `document`.
pub(crate) fn line_of(part: &str, document: &str) -> usize {
    let offset = part.as_ptr().addr().saturating_sub(document.as_ptr().addr());
    1 + document.bytes().take(offset).filter(|byte| *byte == b'\n').count()
}
