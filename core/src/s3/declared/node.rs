//! Reads the values of a JSON file with their line numbers.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::fmt::Display;
use core::str::FromStr;

use serde_json::value::RawValue;

use super::MAX_DECLARED_BYTES;
use crate::base::json::{Excess, check_shape};
use crate::s3::access::{line_of, name_given_twice};
use crate::s3::error::S3Error;

/// What is wrong in a file, and where.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {what}")]
pub struct Mistake {
    pub line: usize,
    pub what: String,
}

/// A value, and the line in which it begins.
#[derive(Clone, Copy)]
pub(super) struct Node<'t> {
    json: &'t str,
    line: usize,
    /// The name of the field that has this value, or the list with it. Empty for the whole file.
    field: &'static str,
}

/// An object whose members are all known.
pub(super) struct Object<'t> {
    node: Node<'t>,
    members: BTreeMap<String, Node<'t>>,
}

impl<'t> Node<'t> {
    pub(super) fn of_document(text: &'t str) -> Result<Self, Mistake> {
        if text.len() > MAX_DECLARED_BYTES {
            return Err(Mistake {
                line: 1,
                what: format!("the file has more than {} MiB: split it", MAX_DECLARED_BYTES >> 20),
            });
        }
        let root: &RawValue = serde_json::from_str(text).map_err(|error| {
            let told = error.to_string();
            let why = told.rsplit_once(" at line ").map_or(&*told, |(why, _)| why);
            Mistake {
                line: error.line().max(1),
                what: format!("this is not valid JSON: {why}, at column {}", error.column()),
            }
        })?;
        // Objects are read one at a time, so their number does not matter.
        check_shape(text.as_bytes(), usize::MAX)
            .map_err(|Excess { limit, line }| Mistake { line, what: format!("the file has {limit}") })?;
        match name_given_twice(text) {
            Some(name) => Err(Mistake { line: line_of(name, text), what: format!("{name:.80} appears twice") }),
            None => Ok(Self { json: root.get(), line: line_of(root.get(), text), field: "" }),
        }
    }

    pub(super) const fn json(self) -> &'t str {
        self.json
    }

    pub(super) const fn line(self) -> usize {
        self.line
    }

    pub(super) fn mistake(self, what: impl Display) -> Mistake {
        let what = what.to_string();
        // A file may be one long line, so the line alone does not show the place.
        let what = if what.contains(self.field) { what } else { format!("{what} (in the field {})", self.field) };
        Mistake { line: self.line, what }
    }

    /// The same value, for messages about the field with this name.
    pub(super) const fn named(self, field: &'static str) -> Self {
        Self { field, ..self }
    }

    /// The error of a [document](Self::document), with the line that it names as one of the file.
    pub(super) fn mistake_within(self, error: &S3Error) -> Mistake {
        let placed = error.message().rsplit_once(" (line ").and_then(|(what, place)| {
            Some((what, place.split([',', ')']).next()?.parse::<usize>().ok()?.checked_sub(1)?))
        });
        match placed {
            Some((what, later)) if self.json.starts_with('{') => Mistake { line: self.line + later, what: what.into() },
            Some(_) | None => self.mistake(error.message()),
        }
    }

    /// Each part is searched for line ends once, so a long list takes no longer than its length.
    fn placed<N>(self, parts: impl Iterator<Item = (N, &'t RawValue)>) -> Vec<(N, Self)> {
        let mut parts: Vec<_> = parts.map(|(name, part)| (name, part.get())).collect();
        parts.sort_by_key(|(_, part)| part.as_ptr());
        let mut last = self;
        let mut place = |json: &'t str| {
            let rest = self.json.get(last.json.as_ptr().addr() - self.json.as_ptr().addr()..).unwrap_or_default();
            last = Self { json, line: last.line + line_of(json, rest) - 1, field: self.field };
            last
        };
        parts.into_iter().map(|(name, part)| (name, place(part))).collect()
    }

    pub(super) fn members(self) -> Result<Vec<(String, Self)>, Mistake> {
        let members: BTreeMap<String, &RawValue> =
            serde_json::from_str(self.json).map_err(|_| self.mistake("an object in { } is expected here"))?;
        Ok(self.placed(members.into_iter()))
    }

    pub(super) fn items(self) -> Result<Vec<Self>, Mistake> {
        let items: Vec<&RawValue> =
            serde_json::from_str(self.json).map_err(|_| self.mistake("a list in [ ] is expected here"))?;
        Ok(self.placed(items.into_iter().enumerate()).into_iter().map(|(_, item)| item).collect())
    }

    pub(super) fn object(self, known: &[&str]) -> Result<Object<'t>, Mistake> {
        let members = self.members()?;
        match members.iter().find(|(name, _)| !known.contains(&name.as_str())) {
            Some((name, node)) => {
                Err(node.mistake(format!("\"{name:.80}\" is unknown here: write one of {}", known.join(", "))))
            }
            None => Ok(Object { node: self, members: members.into_iter().collect() }),
        }
    }

    pub(super) fn text(self) -> Result<String, Mistake> {
        serde_json::from_str(self.json).map_err(|_| self.mistake("a string in quotes is expected here"))
    }

    /// A text, or else the JSON itself: a policy or a number may be written without quotes.
    pub(super) fn document(self) -> Result<String, Mistake> {
        if self.json.starts_with('"') { self.text() } else { Ok(self.json.into()) }
    }

    pub(super) fn flag(self) -> Result<bool, Mistake> {
        self.json.parse().map_err(|_| self.mistake("true or false is expected here, without quotes"))
    }

    pub(super) fn parsed<T: FromStr<Err: Display>>(self) -> Result<T, Mistake> {
        let is_number = self.json.bytes().all(|byte| byte.is_ascii_digit());
        if is_number { self.document() } else { self.text() }?.parse().map_err(|error| self.mistake(error))
    }
}

impl<'t> Object<'t> {
    pub(super) fn get_or_null(&self, name: &'static str) -> Option<Node<'t>> {
        self.members.get(name).map(|node| node.named(name))
    }

    /// `null` counts as left out.
    pub(super) fn get(&self, name: &'static str) -> Option<Node<'t>> {
        self.get_or_null(name).filter(|node| node.json != "null")
    }

    pub(super) fn needed(&self, name: &'static str) -> Result<Node<'t>, Mistake> {
        self.get(name).ok_or_else(|| self.node.mistake(format!("{name} is missing")))
    }

    pub(super) fn optional<T>(
        &self,
        name: &'static str,
        read: impl FnOnce(Node<'t>) -> Result<T, Mistake>,
    ) -> Result<Option<T>, Mistake> {
        self.get(name).map(read).transpose()
    }

    /// The items of a list with their lines. One that is left out is empty.
    pub(super) fn list<T>(
        &self,
        name: &'static str,
        mut read: impl FnMut(Node<'t>) -> Result<T, Mistake>,
    ) -> Result<Vec<(usize, T)>, Mistake> {
        self.optional(name, Node::items)?.into_iter().flatten().map(|item| Ok((item.line, read(item)?))).collect()
    }
}
