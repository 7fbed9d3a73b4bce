//! Helps tests to check how a reader treats JSON fields that are missing, null or of the wrong type.

use alloc::string::ToString as _;
use alloc::vec::Vec;

use serde_json::{Value, json};

/// How a reader treats a field that is missing, is null, or has the wrong type.
pub(crate) enum Rule {
    /// All three are refused.
    Required,
    /// Only null is accepted.
    Nullable,
    /// A missing field is read as null. The wrong type is refused.
    Optional,
    /// All three are read as this value.
    Defaults(Value),
}

/// Checks each field of the `valid` document against its rule. Fields are named by JSON pointers.
pub(crate) fn check_rules<T: PartialEq + core::fmt::Debug>(
    valid: &Value,
    rules: &[(&str, Rule)],
    read: impl Fn(&Value) -> Option<T>,
) {
    assert!(read(valid).is_some());
    assert_eq!(read(&with_field(valid, "/unknown", json!([1]))), read(valid), "unknown fields are ignored");
    for (pointer, rule) in rules {
        let read_with = |value: Value| read(&with_field(valid, pointer, value));
        let if_missing = read(&without_field(valid, pointer));
        let if_null = read_with(Value::Null);
        let mut expected_if_wrong = None;
        match rule {
            Rule::Required => assert!(if_missing.is_none() && if_null.is_none(), "{pointer}"),
            Rule::Nullable => assert!(if_missing.is_none() && if_null.is_some(), "{pointer}"),
            Rule::Optional => assert!(if_missing == if_null && if_null.is_some(), "{pointer}"),
            Rule::Defaults(default) => {
                expected_if_wrong = read_with(default.clone());
                assert!(if_null.is_some() && if_null == expected_if_wrong && if_missing == if_null, "{pointer}");
            }
        }
        for wrong in values_of_other_types(valid.pointer(pointer).unwrap()) {
            assert_eq!(read_with(wrong.clone()), expected_if_wrong, "{pointer} = {wrong}");
        }
    }
}

fn values_of_other_types(value: &Value) -> Vec<Value> {
    let mut others = Vec::from([json!(true), json!(7), json!("true"), json!([]), json!({})]);
    others.retain(|other| core::mem::discriminant(other) != core::mem::discriminant(value));
    others.extend([json!(-1), json!(1.0), json!([[]]), json!({ "root": null })]);
    others
}

pub(crate) fn with_field(document: &Value, pointer: &str, value: Value) -> Value {
    let (parent, name) = pointer.rsplit_once('/').unwrap();
    let mut changed = document.clone();
    changed.pointer_mut(parent).unwrap().as_object_mut().unwrap().insert(name.to_string(), value);
    changed
}

fn without_field(document: &Value, pointer: &str) -> Value {
    let (parent, name) = pointer.rsplit_once('/').unwrap();
    let mut changed = document.clone();
    changed.pointer_mut(parent).unwrap().as_object_mut().unwrap().remove(name);
    changed
}
