//! The claims of one single sign-on, as policies see them.
//!
//! Two tokens of one subject can say different things, such as the event that started a CI job. So claims belong to the console
//! session or the temporary credentials that a token was exchanged for, and to the service accounts created with these. The user's
//! record has only the *profile* of the latest sign-in, with which a provider can take permissions away from earlier ones.

use alloc::borrow::ToOwned as _;
use alloc::collections::BTreeMap;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};

/// The standard claims that describe a person.
const ABOUT_PERSON: [&str; 18] = [
    "address",
    "birthdate",
    "email",
    "family_name",
    "gender",
    "given_name",
    "groups",
    "iss",
    "middle_name",
    "name",
    "nickname",
    "phone_number",
    "picture",
    "preferred_username",
    "profile",
    "sub",
    "upn",
    "website",
];

/// These describe a token. A profile has them only for credentials that lack claims of their own.
const ABOUT_TOKEN: [&str; 3] = ["aud", "client_id", "scope"];

/// A session token refers to a longer claim of the profile by its digest, because proxies limit the size of headers.
const MAX_INLINE_BYTES: usize = 2048;

/// The text values of the standard claims, by name.
pub type Profile = BTreeMap<String, Vec<String>>;

/// All claims of one sign-in. The default is that of a local user, who has none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TokenClaims {
    values: Map<String, Value>,
    /// The claims whose values must be taken from the profile. They are unknown until then.
    digests: BTreeMap<String, String>,
    /// Whether the provider may have further claims. If so, a missing claim is unknown instead of absent.
    is_partial: bool,
}

impl TokenClaims {
    pub(crate) fn new(values: Map<String, Value>) -> Self {
        Self { values, ..Self::default() }
    }

    /// The claims of credentials that have none of their own. All but the standard claims are unknown.
    pub(crate) fn from_profile(profile: &Profile) -> Self {
        let values = profile_names().map(|name| (name.to_owned(), json!(profile.get(name))));
        Self::new(values.collect()).into_partial()
    }

    /// Makes the missing claims unknown.
    pub(crate) fn into_partial(self) -> Self {
        Self { is_partial: true, ..self }
    }

    pub(crate) const fn is_partial(&self) -> bool {
        self.is_partial
    }

    pub(crate) fn digest(&self) -> [u8; 32] {
        Sha256::digest(self.to_json().to_string()).into()
    }

    pub(crate) fn profile(&self) -> Profile {
        let claims = profile_names().map(|name| (name.to_owned(), self.texts(name)));
        claims.filter(|(_, texts)| !texts.is_empty()).collect()
    }

    /// The values of a claim as text; none if it is absent. A dot in the name also leads into a nested object.
    ///
    /// Returns `None` if the claim is unknown, is an object, or is ambiguous because names differ only in case.
    pub(crate) fn values(&self, name: &str) -> Option<Vec<String>> {
        self.items_of(name)?.map(text_of).collect()
    }

    /// The first of the [values](Self::values), or an empty text if there is none.
    pub(crate) fn first_value(&self, name: &str) -> Option<String> {
        self.items_of(name)?.next().map_or(Some(String::new()), text_of)
    }

    fn items_of(&self, name: &str) -> Option<impl Iterator<Item = &Value>> {
        if self.digests.keys().any(|omitted| omitted.eq_ignore_ascii_case(name)) {
            return None;
        }
        let mut found = Vec::new();
        find(&self.values, name, |one, other| one == other, &mut found);
        if found.is_empty() {
            find(&self.values, name, str::eq_ignore_ascii_case, &mut found);
            let is_ambiguous = found.len() > 1;
            if is_ambiguous || (found.is_empty() && self.is_partial) {
                return None;
            }
        }
        Some(found.into_iter().flat_map(items).filter(|value| !value.is_null()))
    }

    /// Replaces the long claims of the profile by their digests.
    pub(crate) fn abridged(mut self) -> Self {
        for name in ABOUT_PERSON {
            let Some(value) = self.values.get(name) else { continue };
            if value.to_string().len() > MAX_INLINE_BYTES && items(value).iter().all(Value::is_string) {
                self.digests.insert(name.to_owned(), digest(&self.texts(name)));
                self.values.remove(name);
            }
        }
        self
    }

    /// Restores the [abridged](Self::abridged) claims that have not changed since.
    pub(crate) fn completed_from(mut self, profile: &Profile) -> Self {
        for (name, texts) in profile {
            if self.digests.get(name).is_some_and(|known| *known == digest(texts)) {
                self.digests.remove(name);
                self.values.insert(name.clone(), json!(texts));
            }
        }
        self
    }

    /// These claims, with what the latest sign-in says about the person.
    pub(crate) fn updated_from(&self, latest: &Profile) -> Self {
        let mut updated = self.clone();
        for name in ABOUT_PERSON {
            let texts = latest.get(name).cloned().unwrap_or_default();
            if texts != self.texts(name) {
                updated.digests.remove(name);
                updated.values.insert(name.to_owned(), texts.into());
            }
        }
        updated
    }

    pub(super) fn to_json(&self) -> Value {
        json!({ "values": self.values, "digests": self.digests, "partial": self.is_partial })
    }

    pub(super) fn from_json(value: &Value) -> Option<Self> {
        Some(Self {
            values: value["values"].as_object()?.clone(),
            digests: serde_json::from_value(value["digests"].clone()).ok()?,
            is_partial: value["partial"].as_bool()?,
        })
    }

    fn texts(&self, name: &str) -> Vec<String> {
        self.values.get(name).into_iter().flat_map(items).filter_map(Value::as_str).map(String::from).collect()
    }
}

fn profile_names() -> impl Iterator<Item = &'static str> {
    ABOUT_PERSON.into_iter().chain(ABOUT_TOKEN)
}

fn text_of(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(core::slice::from_ref(value), Vec::as_slice)
}

/// Collects the values at this path. The path cannot simply be split, because names such as `kubernetes.io` contain dots.
fn find<'a>(object: &'a Map<String, Value>, path: &str, is_same: fn(&str, &str) -> bool, found: &mut Vec<&'a Value>) {
    for (name, value) in object {
        let Some((_, rest)) = path.split_at_checked(name.len()).filter(|(start, _)| is_same(start, name)) else {
            continue;
        };
        if rest.is_empty() {
            found.push(value);
        } else if let Some(inner_path) = rest.strip_prefix('.') {
            for inner in items(value).iter().filter_map(Value::as_object) {
                find(inner, inner_path, is_same, found);
            }
        }
    }
}

/// Providers list the same groups in varying order, so the order does not count.
fn digest(texts: &[String]) -> String {
    let mut sorted = texts.to_vec();
    sorted.sort_unstable();
    URL_SAFE_NO_PAD.encode(Sha256::digest(Value::from(sorted).to_string()))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn claims(value: Value) -> TokenClaims {
        TokenClaims::new(serde_json::from_value(value).unwrap())
    }

    #[test]
    fn claims_of_any_type_and_depth_are_found() {
        let all = claims(json!({
            "verified": true, "run": 7, "kubernetes.io": { "pod": { "name": "a" } }, "teams": [{ "id": 1 }, { "id": 2 }],
            "Twin": "x", "TWIN": "y",
        }));
        for (name, expected) in [
            ("verified", Some("true")),
            ("RUN", Some("7")),
            ("kubernetes.io.pod.name", Some("a")),
            ("teams.id", Some("1,2")),
            ("Twin", Some("x")),
            ("absent", Some("")),
            ("twin", None),
            ("kubernetes.io", None),
        ] {
            assert_eq!(all.values(name).map(|texts| texts.join(",")).as_deref(), expected, "{name}");
        }
    }

    #[test]
    fn credentials_without_their_own_claims_know_only_the_profile() {
        let known = TokenClaims::from_profile(&claims(json!({ "email": "a@example.org", "ref": "main" })).profile());
        assert_eq!(
            ["email", "groups", "ref"].map(|name| known.values(name).map(|all| all.len())),
            [Some(1), Some(0), None]
        );
    }

    proptest! {
        #[test]
        fn an_abridged_claim_is_its_own_value_or_unknown(groups in prop::collection::vec("[a-z]{30}", 0..200)) {
            let own = claims(json!({ "groups": groups }));
            let sent = own.clone().abridged().to_json();
            prop_assert!(sent.to_string().len() < MAX_INLINE_BYTES + 100);
            let received = TokenClaims::from_json(&sent).unwrap();
            prop_assert_eq!(&received.clone().completed_from(&own.profile()), &own);
            let later = claims(json!({ "groups": ["admins"] })).profile();
            prop_assert!(received.completed_from(&later).values("groups").is_none_or(|found| found == groups));
        }
    }
}
