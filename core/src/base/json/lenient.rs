//! Reads JSON that another store has written, such as the responses to admin calls, and MinIO's export.
//!
//! Other stores, and other releases of Lode, may leave fields out or give them another type. One odd field must not stop an import,
//! so reading never fails: such a field gets its default value. A struct that is read has `#[serde(default)]`, and names
//! [`or_default`](super::or_default) or one of the functions here in `deserialize_with` for each field that is not a plain [`Value`].

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use serde::de::DeserializeOwned;
use serde::{Deserialize as _, Deserializer};
use serde_json::Value;

/// Reads a struct or a map from a JSON object. Any other value gives the default.
pub(crate) fn object<T: DeserializeOwned + Default>(value: &Value) -> T {
    // Without this test, serde would fill a struct from an array, by position.
    if value.is_object() { T::deserialize(value).unwrap_or_default() } else { T::default() }
}

/// The items of a list. A single value stands for a list with one item, and `null` for an empty list.
pub(crate) fn items(value: &Value) -> &[Value] {
    if value.is_null() {
        return &[];
    }
    value.as_array().map_or(core::slice::from_ref(value), Vec::as_slice)
}

/// Those [`items`] that are strings.
pub(crate) fn string_items(value: &Value) -> Vec<String> {
    items(value).iter().filter_map(Value::as_str).map(String::from).collect()
}

/// The members of a JSON object, each read as an [`object`].
pub(crate) fn object_members<T: DeserializeOwned + Default>(value: &Value) -> BTreeMap<String, T> {
    let members = value.as_object().into_iter().flatten();
    members.map(|(name, member)| (name.clone(), object(member))).collect()
}

/// For a field that is a struct.
pub(crate) fn nested<'de, D: Deserializer<'de>, T: DeserializeOwned + Default>(field: D) -> Result<T, D::Error> {
    Ok(object(&Value::deserialize(field)?))
}

/// For a field that is a list of strings.
pub(crate) fn strings<'de, D: Deserializer<'de>>(field: D) -> Result<Vec<String>, D::Error> {
    Ok(string_items(&Value::deserialize(field)?))
}

/// For a field that is a list of structs.
pub(crate) fn objects<'de, D: Deserializer<'de>, T: DeserializeOwned + Default>(field: D) -> Result<Vec<T>, D::Error> {
    let value = Value::deserialize(field)?;
    Ok(items(&value).iter().map(object).collect())
}

/// For a field that is a map from names to structs.
pub(crate) fn named_objects<'de, D: Deserializer<'de>, T: DeserializeOwned + Default>(
    field: D,
) -> Result<BTreeMap<String, T>, D::Error> {
    Ok(object_members(&Value::deserialize(field)?))
}
