//! Reads and writes the JSON of admin calls and of MinIO's export.
//!
//! Other stores, and other releases of Lode, may leave fields out or give them another type. One odd field must not stop an import,
//! so reading never fails: such a field gets its default value. A struct that is read has `#[serde(default)]`, and names one of the
//! functions here in `deserialize_with` for each field that is not a plain [`Value`].

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::de::DeserializeOwned;
use serde::{Deserialize as _, Deserializer, Serialize};
use serde_json::Value;

pub(super) use crate::base::json::{or_default, to_value};

pub(super) fn to_bytes(fields: &impl Serialize) -> Vec<u8> {
    to_value(fields).to_string().into_bytes()
}

/// Reads a struct or a map from a JSON object. Any other value gives the default.
pub(super) fn object<T: DeserializeOwned + Default>(value: &Value) -> T {
    // Without this test, serde would fill a struct from an array, by position.
    if value.is_object() { T::deserialize(value).unwrap_or_default() } else { T::default() }
}

/// The items of a list. A single value stands for a list with one item, and `null` for an empty list.
pub(super) fn items(value: &Value) -> &[Value] {
    if value.is_null() {
        return &[];
    }
    value.as_array().map_or(core::slice::from_ref(value), Vec::as_slice)
}

/// Those [`items`] that are strings.
pub(super) fn string_items(value: &Value) -> Vec<String> {
    items(value).iter().filter_map(Value::as_str).map(String::from).collect()
}

/// The members of a JSON object, each read as an [`object`].
pub(super) fn object_members<T: DeserializeOwned + Default>(value: &Value) -> BTreeMap<String, T> {
    let members = value.as_object().into_iter().flatten();
    members.map(|(name, member)| (name.clone(), object(member))).collect()
}

/// For a field that is a struct.
pub(super) fn nested<'de, D: Deserializer<'de>, T: DeserializeOwned + Default>(field: D) -> Result<T, D::Error> {
    Ok(object(&Value::deserialize(field)?))
}

/// For a field that is a list of strings.
pub(super) fn strings<'de, D: Deserializer<'de>>(field: D) -> Result<Vec<String>, D::Error> {
    Ok(string_items(&Value::deserialize(field)?))
}

/// For a field that is a list of structs.
pub(super) fn objects<'de, D: Deserializer<'de>, T: DeserializeOwned + Default>(field: D) -> Result<Vec<T>, D::Error> {
    let value = Value::deserialize(field)?;
    Ok(items(&value).iter().map(object).collect())
}

/// For a field that is a map from names to structs.
pub(super) fn named_objects<'de, D: Deserializer<'de>, T: DeserializeOwned + Default>(
    field: D,
) -> Result<BTreeMap<String, T>, D::Error> {
    Ok(object_members(&Value::deserialize(field)?))
}
