//! The claims of one sign-in through single sign-on, as policies see them.
//!
//! A *claim* is a field of the provider's ID token, such as `email`. Two tokens for the same subject can have different claims,
//! such as the event that started a CI job. Claims therefore belong to the console session or the temporary credentials that a
//! token was exchanged for, and to the service accounts created with these.
//!
//! The user's record has only a *profile*: the standard claims of the latest sign-in. It lets a provider take permissions away
//! from the credentials of earlier sign-ins.
//!
//! A claim without a value is either *absent* or *unknown*. It is absent if the provider did not send it. It is unknown if the
//! provider may have a value that we lack. Policies must tell these apart, so that a lack of information cannot get around a
//! Deny.

use alloc::borrow::ToOwned as _;
use alloc::collections::BTreeMap;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use sha2::{Digest as _, Sha256};

use crate::base::json;

/// The standard claims that describe a person.
const PERSON_CLAIMS: [&str; 18] = [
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

/// The standard claims that describe a token. A profile has them only for the sake of credentials without claims of their own.
const TOKEN_CLAIMS: [&str; 3] = ["aud", "client_id", "scope"];

/// In a session token, a longer claim about the person is replaced by its digest, because proxies limit the size of headers.
const MAX_INLINE_BYTES: usize = 2048;

/// The string values of the standard claims, by name.
pub type Profile = BTreeMap<String, Vec<String>>;

/// All claims of one sign-in. The default has none, as for a user who does not use single sign-on.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TokenClaims {
    /// Providers can send any JSON here.
    values: Map<String, Value>,
    /// The digests of the [abridged](Self::abridged) claims. These claims are unknown until they are restored from the profile.
    digests: BTreeMap<String, String>,
    /// Whether the provider may have further claims. If so, a missing claim is unknown instead of absent.
    is_partial: bool,
}

impl TokenClaims {
    pub(crate) fn new(values: Map<String, Value>) -> Self {
        Self { values, ..Self::default() }
    }

    /// Returns the claims for credentials that have none of their own. All but the standard claims are unknown.
    pub(crate) fn from_profile(profile: &Profile) -> Self {
        let mut values = Map::new();
        for name in profile_claim_names() {
            // A standard claim that the profile lacks becomes null, so that it counts as absent instead of unknown.
            let value = profile.get(name).cloned().map_or(Value::Null, Value::from);
            values.insert(name.to_owned(), value);
        }
        Self::new(values).into_partial()
    }

    /// Makes the missing claims unknown.
    pub(crate) fn into_partial(self) -> Self {
        Self { is_partial: true, ..self }
    }

    pub(crate) const fn is_partial(&self) -> bool {
        self.is_partial
    }

    /// Returns a hash of all claims, under which policies that depend on them are cached.
    pub(crate) fn digest(&self) -> [u8; 32] {
        let text = json::to_value(&StoredClaims::new(self)).to_string();
        Sha256::digest(text).into()
    }

    /// Returns the standard claims that have string values.
    pub(crate) fn profile(&self) -> Profile {
        let claims = profile_claim_names().map(|name| (name.to_owned(), self.strings(name)));
        claims.filter(|(_, strings)| !strings.is_empty()).collect()
    }

    /// Returns the values of a claim as text. The list is empty if the claim is absent. A dot in the name can lead into a nested
    /// object. The case of the name is ignored unless a claim matches it exactly.
    ///
    /// Returns `None` if the claim is unknown, is an object, or is ambiguous because several names differ only in case.
    pub(crate) fn values(&self, name: &str) -> Option<Vec<String>> {
        self.look_up(name)?.map(scalar_to_text).collect()
    }

    /// Returns the first of the [values](Self::values), or an empty string if the claim is absent.
    pub(crate) fn first_value(&self, name: &str) -> Option<String> {
        match self.look_up(name)?.next() {
            Some(first) => scalar_to_text(first),
            None => Some(String::new()),
        }
    }

    /// Returns the claim's JSON values other than null, or `None` if the claim is unknown or ambiguous.
    fn look_up(&self, name: &str) -> Option<impl Iterator<Item = &Value>> {
        let is_abridged = self.digests.keys().any(|abridged| abridged.eq_ignore_ascii_case(name));
        if is_abridged {
            return None;
        }
        let mut found = Vec::new();
        collect_at_path(&self.values, name, |one, other| one == other, &mut found);
        if found.is_empty() {
            collect_at_path(&self.values, name, str::eq_ignore_ascii_case, &mut found);
            let is_ambiguous = found.len() > 1;
            let is_unknown = found.is_empty() && self.is_partial;
            if is_ambiguous || is_unknown {
                return None;
            }
        }
        Some(found.into_iter().flat_map(as_list).filter(|value| !value.is_null()))
    }

    /// Replaces long claims about the person by their digests, to keep a session token small.
    pub(crate) fn abridged(mut self) -> Self {
        for name in PERSON_CLAIMS {
            let Some(value) = self.values.get(name) else { continue };
            let is_long = value.to_string().len() > MAX_INLINE_BYTES;
            // A profile holds only strings, so other values could not be restored from it.
            let is_restorable = as_list(value).iter().all(Value::is_string);
            if is_long && is_restorable {
                self.digests.insert(name.to_owned(), unordered_digest(&self.strings(name)));
                self.values.remove(name);
            }
        }
        self
    }

    /// Restores those [abridged](Self::abridged) claims whose values in the profile still match their digests.
    pub(crate) fn completed_from(mut self, profile: &Profile) -> Self {
        for (name, strings) in profile {
            let is_unchanged = self.digests.get(name).is_some_and(|digest| *digest == unordered_digest(strings));
            if is_unchanged {
                self.digests.remove(name);
                self.values.insert(name.clone(), strings.clone().into());
            }
        }
        self
    }

    /// Returns a copy in which the claims about the person are those of the latest sign-in.
    pub(crate) fn updated_from(&self, latest: &Profile) -> Self {
        let mut updated = self.clone();
        for name in PERSON_CLAIMS {
            let latest_strings = latest.get(name).cloned().unwrap_or_default();
            if latest_strings != self.strings(name) {
                updated.digests.remove(name);
                updated.values.insert(name.to_owned(), latest_strings.into());
            }
        }
        updated
    }

    /// Returns the string values of the top-level claim with exactly this name.
    fn strings(&self, name: &str) -> Vec<String> {
        self.values.get(name).map(strings_in).unwrap_or_default()
    }
}

/// The JSON of [`TokenClaims`], in session tokens and in the records of service accounts.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredClaims {
    values: Map<String, Value>,
    digests: BTreeMap<String, String>,
    partial: bool,
}

impl StoredClaims {
    pub(super) fn new(claims: &TokenClaims) -> Self {
        let TokenClaims { values, digests, is_partial } = claims.clone();
        Self { values, digests, partial: is_partial }
    }

    pub(super) fn into_claims(self) -> TokenClaims {
        TokenClaims { values: self.values, digests: self.digests, is_partial: self.partial }
    }
}

fn profile_claim_names() -> impl Iterator<Item = &'static str> {
    PERSON_CLAIMS.into_iter().chain(TOKEN_CLAIMS)
}

fn scalar_to_text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

/// Treats a single value as a list with one item.
fn as_list(value: &Value) -> &[Value] {
    value.as_array().map_or(core::slice::from_ref(value), Vec::as_slice)
}

/// Returns the strings in a claim, which may be a single value or a list.
pub(super) fn strings_in(claim: &Value) -> Vec<String> {
    as_list(claim).iter().filter_map(Value::as_str).map(String::from).collect()
}

/// Collects the values at a dotted path. The path cannot simply be split, because names such as `kubernetes.io` contain dots.
fn collect_at_path<'a>(
    object: &'a Map<String, Value>,
    path: &str,
    names_match: fn(&str, &str) -> bool,
    found: &mut Vec<&'a Value>,
) {
    for (name, value) in object {
        let Some((start, rest)) = path.split_at_checked(name.len()) else { continue };
        if !names_match(start, name) {
            continue;
        }
        if rest.is_empty() {
            found.push(value);
        } else if let Some(inner_path) = rest.strip_prefix('.') {
            for inner in as_list(value).iter().filter_map(Value::as_object) {
                collect_at_path(inner, inner_path, names_match, found);
            }
        }
    }
}

/// Hashes a list regardless of its order, because providers list the same groups in varying order.
fn unordered_digest(strings: &[String]) -> String {
    let mut sorted = strings.to_vec();
    sorted.sort_unstable();
    URL_SAFE_NO_PAD.encode(Sha256::digest(Value::from(sorted).to_string()))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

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
            let sent = json::to_value(&StoredClaims::new(&own.clone().abridged()));
            prop_assert!(sent.to_string().len() < MAX_INLINE_BYTES + 100);
            let received = json::read::<StoredClaims>(&sent).unwrap().into_claims();
            prop_assert_eq!(&received.clone().completed_from(&own.profile()), &own);
            let later = claims(json!({ "groups": ["admins"] })).profile();
            prop_assert!(received.completed_from(&later).values("groups").is_none_or(|found| found == groups));
        }
    }
}
