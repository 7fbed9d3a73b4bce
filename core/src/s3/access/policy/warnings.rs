//! Names the parts of a valid policy that have no effect. They are accepted because policies for MinIO, for Amazon S3 and for earlier
//! releases contain them, but nobody should rely on them unknowingly.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde_json::Value;

use super::action::{WITHOUT_CALLS, is_on_objects};
use super::action_set::{ActionNames, LISTENING, all_actions, is_global};
use super::claims::condition_key;
use super::document::{ACTIONS, PRINCIPALS, RESOURCES, parse, quoted, statements, texts};
use super::identity::{Rule, action_pattern, title, valid_resource};
use super::key::ConditionKey;
use super::typo::is_known_version;
use super::{BucketPolicy, IdentityPolicy, Listed};
use crate::s3::pattern::is_open;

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
        && !is_known_version(version)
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
        let actions: Vec<_> = all_actions().filter(|action| self.actions.contains(action)).collect();
        let usable = actions.iter().copied().filter(|action| self.has_resource_for_action(action)).collect();
        for text in texts(&source["Action"]).unwrap_or_default() {
            let reason = self.why_without_effect(&checked_actions(text, names), &usable);
            warnings
                .extend(reason.map(|reason| format!("the action {} has no effect, because {reason}", quoted(text))));
        }
        warnings.extend(self.warnings_about_resources(source, &actions));
        warnings.extend(self.warnings_about_conditions(source, &actions, names));
        warnings
    }

    fn warnings_about_resources(&self, source: &Value, actions: &[&str]) -> Vec<String> {
        let mut warnings = Vec::new();
        let Some(element) = RESOURCES.into_iter().find(|element| source.get(element).is_some()) else {
            return warnings;
        };
        let Some(listed) = texts(&source[element]).filter(|_| !RESOURCES.iter().all(|name| source.get(name).is_some()))
        else {
            return [format!("{element} is invalid and has no effect, so the statement applies to all buckets")].into();
        };
        if let Some(action) = actions.iter().find(|action| is_global(action) && !self.is_about_all()) {
            warnings.push(format!("{element} has no effect on actions that concern the whole store, such as {action}"));
        }
        for text in &listed {
            let Ok(pattern) = valid_resource(text) else {
                warnings.push(format!(
                    "the resource {} is invalid, so it allows nothing and denies everywhere",
                    quoted(text)
                ));
                continue;
            };
            // It is usual, and harmless, to list a bucket beside its objects. A single resource is reported with its actions.
            let objects = format!("{text}/");
            let is_reported = listed.len() > 1 && !listed.iter().any(|other| other.starts_with(&objects));
            if is_reported && !actions.iter().any(|action| is_global(action) || self.goes_with(action, &pattern)) {
                warnings.push(format!(
                    "the resource {} has no effect, because none of the actions applies to it",
                    quoted(text)
                ));
            }
        }
        warnings
    }

    fn warnings_about_conditions(&self, source: &Value, actions: &[&'static str], names: &ActionNames) -> Vec<String> {
        let patterns: Vec<_> = match texts(&source["Action"]) {
            Some(listed) => listed.iter().map(|text| (quoted(text), checked_actions(text, names))).collect(),
            None => [("these actions".into(), actions.to_vec())].into(),
        };
        let mut warnings = Vec::new();
        let conditions = &source["Condition"];
        for (operator, tests) in conditions.as_object().into_iter().flatten() {
            for name in tests.as_object().into_iter().flat_map(|tests| tests.keys()) {
                let Some(key) = condition_key(name) else { continue };
                let has_key = |action: &&str| !matches!(key, ConditionKey::Absent(_)) && key.is_about(action);
                let lacking = patterns.iter().find(|(_, actions)| !actions.is_empty() && !actions.iter().any(has_key));
                let admits_absent = operator.starts_with("ForAllValues:") && conditions["Null"].get(name).is_none();
                let name = quoted(name);
                if let Some((pattern, _)) = lacking {
                    warnings.push(format!(
                        "no request for {pattern} has the condition key {name}, so the condition always or never holds"
                    ));
                } else if key == ConditionKey::Claim && admits_absent && !self.denies() {
                    warnings.push(format!(
                        "ForAllValues also admits everybody who lacks the claim: add \"Null\": {{{name}: false}}"
                    ));
                }
            }
        }
        warnings
    }

    /// Why these actions of one pattern change no decision, if so. `usable` are those that go with the statement's resources.
    fn why_without_effect(&self, actions: &[&str], usable: &BTreeSet<&str>) -> Option<&'static str> {
        let needs_no_allow =
            |action: &&str| LISTENING.contains(action) || (action.starts_with("sts:") && !self.limits_duration());
        if actions.is_empty() {
            None
        } else if !self.denies() && actions.iter().all(needs_no_allow) {
            Some("it needs no Allow: write a Deny to restrict it")
        } else if !actions.iter().any(|action| usable.contains(action)) {
            Some("it applies to none of the statement's resources")
        } else {
            None
        }
    }

    fn has_resource_for_action(&self, action: &str) -> bool {
        let Listed::These(resources) = &self.statement.resources else { return true };
        is_global(action) || resources.iter().any(|resource| self.goes_with(action, resource))
    }

    /// Whether this pattern can match what an action in a bucket is about.
    fn goes_with(&self, action: &str, resource: &str) -> bool {
        if is_on_objects(action) {
            return resource.contains('/') || is_open(resource);
        }
        // A Deny for a part of a bucket takes an admin action on the whole bucket away.
        resource.split_once('/').is_none_or(|(_, key)| matches!(key, "" | "*"))
            || (self.denies() && action.starts_with("admin:"))
    }
}
