//! Names the parts of a valid policy that have no effect. They are accepted because policies for MinIO, for Amazon S3 and for earlier
//! releases contain them, but nobody should rely on them unknowingly.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde_json::Value;

use super::action::{self, Scope, WITHOUT_CALLS};
use super::action_set::{ActionNames, LISTENING, all_actions, is_global};
use super::claims::condition_key;
use super::document::{ACTIONS, PRINCIPALS, RESOURCES, parse, quoted, statements, texts};
use super::identity::{Rule, action_pattern, title};
use super::key::ConditionKey;
use super::{BucketPolicy, IdentityPolicy, Listed};

/// The most warnings that are listed for one policy.
const MAX_WARNINGS: usize = 50;

impl IdentityPolicy {
    /// One line for each part of this policy that has no effect. There are none if the policy is invalid.
    #[must_use]
    pub fn warnings(text: &str) -> Vec<String> {
        let Ok(Self(rules)) = Self::read(text.as_bytes()) else { return Vec::new() };
        let names = ActionNames::new();
        of_document(text, &names, |index, source| {
            rules.get(index).map(|rule| rule.warnings(source, &names)).unwrap_or_default()
        })
    }
}

impl BucketPolicy {
    /// Like [`IdentityPolicy::warnings`]. There are fewer kinds, because [`read_new`](Self::read_new) refuses the others.
    pub(crate) fn warnings(text: &str) -> Vec<String> {
        of_document(text, &ActionNames::new(), |_, _| Vec::new())
    }
}

/// `further` gets the index and the text of each statement.
fn of_document(text: &str, names: &ActionNames, further: impl Fn(usize, &Value) -> Vec<String>) -> Vec<String> {
    let Ok((_, document)) = parse(text.as_bytes()) else { return Vec::new() };
    let mut warnings = Vec::new();
    if let Some(version) = document.get("Version")
        && !matches!(version.as_str(), Some("2012-10-17" | "2008-10-17" | ""))
    {
        let version = format!("{version}");
        warnings.push(format!("the Version {version:.40} is unknown and has no effect: write \"2012-10-17\""));
    }
    for (index, source) in statements(&document).iter().enumerate() {
        let listed = ACTIONS.iter().filter_map(|element| texts(&source[element])).flatten();
        let unknown = listed.filter(|text| checked_actions(text, names).is_empty());
        let unknown = unknown
            .map(|text| format!("the action {} has no effect, because no request to Lode needs it", quoted(text)));
        warnings.extend(
            unknown.chain(further(index, source)).map(|warning| format!("{}: {warning}", title(index, source))),
        );
    }
    if warnings.len() > MAX_WARNINGS {
        let omitted = warnings.split_off(MAX_WARNINGS).len();
        warnings.push(format!("further parts without effect: {omitted}"));
    }
    warnings
}

/// The actions that a pattern stands for, and that some request needs.
fn checked_actions(text: &str, names: &ActionNames) -> Vec<&'static str> {
    let pattern = action_pattern(text, names).unwrap_or_default();
    names.matching(&pattern).filter(|action| !WITHOUT_CALLS.contains(action)).collect()
}

impl Rule {
    fn warnings(&self, source: &Value, names: &ActionNames) -> Vec<String> {
        let mut warnings = Vec::new();
        for element in PRINCIPALS.into_iter().filter(|element| source.get(element).is_some()) {
            warnings.push(format!("{element} has no effect, because the statement applies to whoever has the policy"));
        }
        for text in texts(&source["Action"]).unwrap_or_default() {
            let reason = self.why_without_effect(&checked_actions(text, names));
            warnings
                .extend(reason.map(|reason| format!("the action {} has no effect, because {reason}", quoted(text))));
        }
        let actions: Vec<_> = all_actions().filter(|action| self.actions.contains(action)).collect();
        if let Some(element) = RESOURCES.into_iter().find(|element| source.get(element).is_some()) {
            let global = actions.iter().find(|action| is_global(action));
            if !self.has_resources() {
                warnings.push(format!("{element} has no effect, because it is not like arn:aws:s3:::BUCKET"));
            } else if let Some(action) = global.filter(|_| !self.is_about_all()) {
                warnings
                    .push(format!("{element} has no effect on actions that concern the whole store, such as {action}"));
            }
        }
        let conditions = &source["Condition"];
        for (operator, tests) in conditions.as_object().into_iter().flatten() {
            for name in tests.as_object().into_iter().flat_map(|tests| tests.keys()) {
                let Some(key) = condition_key(name) else { continue };
                let admits_absent = operator.starts_with("ForAllValues:") && conditions["Null"].get(name).is_none();
                let name = quoted(name);
                if matches!(key, ConditionKey::Absent(_)) || !actions.iter().any(|action| key.is_about(action)) {
                    warnings.push(format!("no request with these actions has the condition key {name}"));
                } else if key == ConditionKey::Claim && admits_absent && !self.denies() {
                    warnings.push(format!(
                        "ForAllValues also admits everybody who lacks the claim: add \"Null\": {{{name}: false}}"
                    ));
                }
            }
        }
        warnings
    }

    /// Why these actions of one pattern change no decision in this statement, if so.
    fn why_without_effect(&self, actions: &[&str]) -> Option<&'static str> {
        let needs_no_allow =
            |action: &&str| LISTENING.contains(action) || (action.starts_with("sts:") && !self.limits_duration());
        if actions.is_empty() {
            None
        } else if !self.denies() && actions.iter().all(needs_no_allow) {
            Some("it needs no Allow: write a Deny to restrict it")
        } else if !actions.iter().any(|action| self.has_resource_for_action(action)) {
            Some("it applies to none of the statement's resources")
        } else {
            None
        }
    }

    fn has_resource_for_action(&self, action: &str) -> bool {
        if is_global(action) {
            return self.actions.contains(action);
        }
        let Listed::These(resources) = &self.statement.resources else { return true };
        if action::all().any(|known| known == (action, Scope::Objects)) {
            return self.statement.has_resource_for(Scope::Objects);
        }
        // A Deny for a part of a bucket takes an admin action on the whole bucket away.
        let is_bucket = |resource: &String| resource.split_once('/').is_none_or(|(_, key)| matches!(key, "" | "*"));
        resources.iter().any(is_bucket) || (self.denies() && action.starts_with("admin:"))
    }
}
