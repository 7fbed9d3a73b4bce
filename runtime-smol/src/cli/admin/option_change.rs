//! What a repeated `add` says about one option of the rule or target that it changes.

use serde::Serialize;

/// A field of a request body. Leave it out with `skip_serializing_if = "OptionChange::keeps"`.
#[derive(Serialize)]
#[serde(untagged)]
pub(super) enum OptionChange<T> {
    /// The option was not given, so the server keeps its stored value.
    Keep,
    /// The option's opposite was given. This is sent as null.
    Reset,
    Set(T),
}

impl<T> OptionChange<T> {
    pub(super) fn new(given: Option<T>, is_opposite_given: bool) -> Self {
        match given {
            Some(value) => Self::Set(value),
            None if is_opposite_given => Self::Reset,
            None => Self::Keep,
        }
    }

    pub(super) const fn keeps(&self) -> bool {
        matches!(self, Self::Keep)
    }
}

impl OptionChange<bool> {
    /// For an option that is off by default.
    pub(super) fn flag(is_given: bool, is_opposite_given: bool) -> Self {
        Self::new(is_given.then_some(true), is_opposite_given)
    }
}
