//! Reads and edits one statement of another store's policy.
//!
//! A statement stays a JSON value, and does not become a struct. Fields that we do not know, or that have the wrong type, must reach
//! Lode's policy parser unchanged, so that it refuses them. Dropping them could make the statement allow more.

use alloc::format;
use alloc::string::ToString as _;
use alloc::vec::Vec;

use serde::Serialize;
use serde_json::Value;

use crate::base::json;
use crate::base::json::lenient::items;

#[derive(Clone, Serialize)]
#[serde(transparent)]
pub(super) struct Statement(pub(super) Value);

/// A Deny statement that the import writes itself. `Actions` is a string or a list of strings.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Denial<'a, Actions> {
    #[serde(skip_serializing_if = "Option::is_none")]
    sid: Option<&'a str>,
    effect: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    principal: Option<&'a str>,
    action: Actions,
    #[serde(skip_serializing_if = "Option::is_none")]
    resource: Option<&'a [&'a str]>,
}

impl<Actions> Denial<'_, Actions> {
    const fn new(action: Actions) -> Self {
        Self { sid: None, effect: "Deny", principal: None, action, resource: None }
    }
}

impl Statement {
    /// The statements of a policy, which may have a single one instead of a list.
    pub(super) fn all_in(policy: &Value) -> Vec<Self> {
        items(&policy["Statement"]).iter().cloned().map(Self).collect()
    }

    pub(super) fn deny_everything_to_identity() -> Self {
        Self(json::to_value(&Denial { resource: Some(&["*"]), ..Denial::new(["*"]) }))
    }

    pub(super) fn deny_everything_in_bucket(bucket_arn: &str) -> Self {
        let objects_arn = format!("{bucket_arn}/*");
        let resources = [bucket_arn, &objects_arn];
        Self(json::to_value(&Denial { principal: Some("*"), resource: Some(&resources), ..Denial::new("s3:*") }))
    }

    /// A placeholder for a policy that would otherwise be empty. It has no effect, because Lode has no KMS.
    pub(super) fn without_effect() -> Self {
        Self(json::to_value(&Denial { sid: Some("AllowsNothing"), ..Denial::new(["kms:*"]) }))
    }

    /// A statement with an invalid effect neither allows nor [denies](Self::denies).
    pub(super) fn allows(&self) -> bool {
        self.0["Effect"] == "Allow"
    }

    pub(super) fn denies(&self) -> bool {
        self.0["Effect"] == "Deny"
    }

    pub(super) fn is_for_everyone(&self) -> bool {
        let principal = &self.0["Principal"];
        principal == "*" || items(&principal["AWS"]).iter().any(|account| account == "*")
    }

    /// Whether a condition looks at who the caller is, as `aws:PrincipalAccount` and `aws:PrincipalOrgID` do.
    pub(super) fn has_principal_condition(&self) -> bool {
        self.0["Condition"].to_string().to_ascii_lowercase().contains("\"aws:principal")
    }

    /// Whether a field such as `Action` contains exactly this item.
    pub(super) fn lists(&self, field: &str, item: &str) -> bool {
        items(&self.0[field]).iter().any(|listed| listed == item)
    }

    pub(super) fn remove_conditions(&mut self) {
        if let Some(fields) = self.0.as_object_mut() {
            fields.remove("Condition");
        }
    }

    /// Adds an item to the list at this path of field names, and creates the fields that are missing. If something on the path is
    /// not a JSON object, the statement stays as it is, and Lode refuses it.
    pub(super) fn add_item(&mut self, path: &[&str], item: Value) {
        let mut field = &mut self.0;
        for name in path {
            if !field.is_object() && !field.is_null() {
                return;
            }
            field = &mut field[name];
        }
        if !items(field).contains(&item) {
            *field = items(field).iter().cloned().chain([item]).collect();
        }
    }

    /// Makes the resources that name the old bucket, or objects in it, name the new bucket.
    pub(super) fn rename_bucket(&mut self, old_arn: &str, new_arn: &str) {
        if old_arn == new_arn {
            return;
        }
        let renamed = |resource: &Value| match resource.as_str().and_then(|arn| arn.strip_prefix(old_arn)) {
            // Any other continuation is the name of another bucket.
            Some(rest) if rest.is_empty() || rest.starts_with(['/', '*']) => Value::from(format!("{new_arn}{rest}")),
            Some(_) | None => resource.clone(),
        };
        for field in ["Resource", "NotResource"] {
            if let Some(resources) = self.0.get_mut(field) {
                *resources = items(resources).iter().map(renamed).collect();
            }
        }
    }
}
