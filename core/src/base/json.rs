//! Converts between JSON values and structs that derive their serialization, with errors that cannot leak a secret.
//!
//! Use [`read`] instead of `serde_json::from_value`, for two reasons. The errors of `serde_json` quote the offending value, which
//! may be a secret key, and do not name its field. It also accepts an array in place of a struct, which our formats do not allow.
//!
//! The structs use these attributes to say how strict a field is:
//!
//! | field | missing | null | wrong type |
//! |---|---|---|---|
//! | `T` | error | error | error |
//! | `Option<T>` with `deserialize_with = "Option::deserialize"` | error | `None` | error |
//! | `Option<T>` | `None` | `None` | error |
//! | any type with `default, deserialize_with = "or_default"` | default | default | default |
//!
//! Unknown fields are ignored.
//!
//! The submodule [`forms`] has field types for stored formats that a plain derive cannot express. The submodule [`lenient`] reads
//! the JSON of other stores, and never fails.

#[cfg(test)]
pub(crate) mod field_tests;
mod forms;
pub(crate) mod lenient;
mod shape;

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::str::FromStr;
use core::{fmt, slice};

use serde::de::value::StrDeserializer;
use serde::de::{self, DeserializeOwned, DeserializeSeed, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, forward_to_deserialize_any};
use serde_json::{Map, Value};

pub(crate) use self::forms::{Extensible, Object, Text, array_struct, present};
pub(crate) use self::shape::{Excess, check_shape};

/// Parses JSON text.
pub(crate) fn parse(text: &str) -> Result<Value, FieldError> {
    text.parse().map_err(|_| FieldError::INVALID_VALUE)
}

/// Reads a struct from a JSON value.
pub(crate) fn read<T: DeserializeOwned>(value: &Value) -> Result<T, FieldError> {
    T::deserialize(Reader(value))
}

/// Reads the field `kind` of an object. A struct's attribute `tag = "kind"` writes that field, but does not check it when reading.
pub(crate) fn read_kind(value: &Value) -> Result<String, FieldError> {
    #[derive(Deserialize)]
    struct Tagged {
        kind: String,
    }
    let Tagged { kind } = read(value)?;
    Ok(kind)
}

/// Converts a struct to a JSON value.
///
/// Always make JSON text from this value, and not directly from the struct. A value sorts its fields by name, and signatures and
/// digests depend on that order.
pub(crate) fn to_value(fields: &impl Serialize) -> Value {
    let Ok(value) = serde_json::to_value(fields) else { unreachable!("all of our maps have strings as keys") };
    value
}

/// Converts a struct to JSON text, with its fields sorted by name.
pub(crate) fn to_bytes(fields: &impl Serialize) -> Vec<u8> {
    to_value(fields).to_string().into_bytes()
}

/// Parses the text of the field with this name.
pub(crate) fn parse_field<T: FromStr>(name: &'static str, text: &str) -> Result<T, FieldError> {
    text.parse().map_err(|_| FieldError::invalid(name))
}

/// For `deserialize_with`: reads a field of the wrong type as its default.
pub(crate) fn or_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(field: D) -> Result<T, D::Error> {
    Ok(T::deserialize(field).unwrap_or_default())
}

/// An optional field that an administrator has written. Reading it never fails, so that the caller can report a wrong type in
/// its own words.
#[derive(Default)]
pub(crate) enum Setting<T> {
    /// The field is missing or null.
    #[default]
    Unset,
    Set(T),
    WrongType,
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Setting<T> {
    fn deserialize<D: Deserializer<'de>>(field: D) -> Result<Self, D::Error> {
        Ok(match Option::<T>::deserialize(field) {
            Ok(None) => Self::Unset,
            Ok(Some(value)) => Self::Set(value),
            Err(_) => Self::WrongType,
        })
    }
}

/// Says which field is missing or invalid. It holds only names from the source code, and nothing from the input.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FieldError {
    /// The names that lead to the field, outermost first. It is empty if the whole value is invalid.
    path: Vec<&'static str>,
    problem: Problem,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Problem {
    Missing,
    Invalid,
}

impl FieldError {
    const INVALID_VALUE: Self = Self { path: Vec::new(), problem: Problem::Invalid };

    pub(crate) fn invalid(name: &'static str) -> Self {
        Self::INVALID_VALUE.inside(name)
    }

    fn inside(mut self, outer_field: &'static str) -> Self {
        self.path.insert(0, outer_field);
        self
    }
}

impl fmt::Display for FieldError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let problem = match self.problem {
            Problem::Missing => "missing",
            Problem::Invalid => "invalid",
        };
        if self.path.is_empty() {
            write!(f, "the JSON value is {problem}")
        } else {
            write!(f, "the field {} is {problem}", self.path.join("."))
        }
    }
}

impl core::error::Error for FieldError {}

impl de::Error for FieldError {
    /// Drops serde's message, because it may quote the value.
    fn custom<T: fmt::Display>(_message: T) -> Self {
        Self::INVALID_VALUE
    }

    fn missing_field(name: &'static str) -> Self {
        Self { path: Vec::from([name]), problem: Problem::Missing }
    }
}

/// Reads structs itself, to learn the names of their fields, and leaves all other types to `serde_json`.
struct Reader<'a>(&'a Value);

impl<'de> Deserializer<'de> for Reader<'de> {
    type Error = FieldError;

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _struct_name: &'static str,
        field_names: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, FieldError> {
        let object = self.0.as_object().ok_or(FieldError::INVALID_VALUE)?;
        visitor.visit_map(Fields { object, remaining_names: field_names.iter(), current_name: "" })
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        if self.0.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    /// This is not forwarded to `deserialize_any`, which would let a `Map` read null as an empty map.
    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        self.0.deserialize_map(visitor).map_err(|_| FieldError::INVALID_VALUE)
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, FieldError> {
        self.0.deserialize_any(visitor).map_err(|_| FieldError::INVALID_VALUE)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf
        unit unit_struct newtype_struct seq tuple tuple_struct enum identifier ignored_any
    }
}

/// Hands a struct those of its fields that the JSON object has.
struct Fields<'a> {
    object: &'a Map<String, Value>,
    remaining_names: slice::Iter<'static, &'static str>,
    current_name: &'static str,
}

impl<'de> MapAccess<'de> for Fields<'de> {
    type Error = FieldError;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, FieldError> {
        let Some(&name) = self.remaining_names.find(|name| self.object.contains_key(**name)) else { return Ok(None) };
        self.current_name = name;
        seed.deserialize(StrDeserializer::new(name)).map(Some)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, FieldError> {
        let name = self.current_name;
        let value = self.object.get(name).ok_or(FieldError::INVALID_VALUE)?;
        seed.deserialize(Reader(value)).map_err(|error| error.inside(name))
    }
}
