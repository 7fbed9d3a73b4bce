//! Reads JSON into structs without ever failing: a field that is missing, null or of the wrong type gets its default.
//!
//! A command may talk to a server of another release, and shows as much of its response as it understands. A struct for [`read`]
//! has `#[serde(default)]`, and each of its fields accepts any value: it is a [`Value`], a [`Printable`], or uses [`or_default`]
//! or [`nested`]. Otherwise one mistyped field would reset the whole struct.

use std::fmt;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use crate::startup::name::for_people;

/// Reads a struct from a JSON object. Any other JSON value gives the default, which is `None` for an optional struct.
pub(super) fn read<T: DeserializeOwned + Default>(value: &Value) -> T {
    // Serde would also fill a struct from an array, by position.
    if !value.is_object() {
        return T::default();
    }
    T::deserialize(value).unwrap_or_default()
}

/// For `deserialize_with`: reads a field of the wrong type as its default.
pub(super) fn or_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(field: D) -> Result<T, D::Error> {
    Ok(T::deserialize(field).unwrap_or_default())
}

/// For `deserialize_with`: reads a struct inside a struct, like [`read`].
pub(super) fn nested<'de, D: Deserializer<'de>, T: DeserializeOwned + Default>(field: D) -> Result<T, D::Error> {
    Ok(read(&Value::deserialize(field)?))
}

/// A string from a server with its control characters escaped, so that it is safe to print on a terminal. It is empty if the
/// server sent anything but a string.
#[derive(Debug, Default, Deserialize)]
#[serde(from = "Value")]
pub(super) struct Printable(String);

impl Printable {
    pub(super) fn new(value: &Value) -> Self {
        Self(for_people(value.as_str().unwrap_or_default()))
    }

    pub(super) fn as_str(&self) -> &str {
        &self.0
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl From<Value> for Printable {
    fn from(value: Value) -> Self {
        Self::new(&value)
    }
}

impl fmt::Display for Printable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Example {
        name: Printable,
        #[serde(deserialize_with = "or_default")]
        count: u64,
        #[serde(deserialize_with = "nested")]
        inner: Option<Box<Example>>,
    }

    #[test]
    fn a_mistyped_field_does_not_affect_the_others() {
        let example: Example =
            read(&json!({ "name": "a\n", "count": [1], "inner": { "name": 1, "count": 2 }, "new": 3 }));
        assert_eq!(example.name.as_str(), "a\\n");
        assert_eq!(example.count, 0);
        let inner = example.inner.unwrap();
        assert!(inner.name.is_empty());
        assert_eq!(inner.count, 2);
    }

    #[test]
    fn an_array_is_not_a_struct() {
        assert!(read::<Example>(&json!(["a", 1])).name.is_empty());
        assert!(read::<Example>(&json!({ "inner": ["a", 1] })).inner.is_none());
    }
}
