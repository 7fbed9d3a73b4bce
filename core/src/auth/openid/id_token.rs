//! Parses an ID token, checks its issuer, audience and times, and finds out whom it is about.
//!
//! An ID token is a JSON Web Token: `HEADER.CLAIMS.SIGNATURE`, each in URL-safe base64. The signature is not verified here. The
//! caller has the runtime do that, with one of the provider's [signing keys](super::SigningKeys).

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Map, Value};

use super::{Algorithm, Person, Provider, id_of_person};
use crate::auth::claims::{TokenClaims, strings_in};
use crate::auth::identity::{Label, SignOn};
use crate::base::time::WallTime;

/// The maximum length of an ID token. Amazon has the same limit.
pub const MAX_ID_TOKEN_BYTES: usize = 20_000;

/// Claims are stored inside other JSON, which must stay within the nesting that the parser accepts.
const MAX_DEPTH: usize = 32;

/// How far a provider's clock may be ahead of ours. There is no such allowance for a token that has expired.
const MAX_CLOCK_SKEW: Duration = Duration::from_secs(60);

/// The claims from which a user's display name is taken, in order of preference.
const NAME_CLAIMS: [&str; 4] = ["preferred_username", "email", "name", "sub"];
const MAX_NAME_CHARACTERS: usize = 128;

/// A parsed ID token. Nothing in it can be trusted until both its signature and [`check`](Self::check) have passed.
pub struct IdToken<'a> {
    pub algorithm: Algorithm,
    /// The ID of the signing key, if the token names one.
    pub key_id: Option<String>,
    /// The text that the signature covers.
    pub signed: &'a str,
    pub signature: Vec<u8>,
    claims: Map<String, Value>,
}

impl<'a> IdToken<'a> {
    /// Splits and decodes a token, without verifying anything that it says.
    ///
    /// # Errors
    /// If the text is not a signed JSON Web Token, or its algorithm is not supported.
    pub fn read(text: &'a str) -> Result<Self, String> {
        let malformed = || format!("it is not a JSON Web Token of at most {MAX_ID_TOKEN_BYTES} bytes");
        if text.len() > MAX_ID_TOKEN_BYTES {
            return Err(malformed());
        }
        let (signed, signature) = text.rsplit_once('.').ok_or_else(malformed)?;
        let (header, claims) = signed.split_once('.').ok_or_else(malformed)?;
        let header = decode_object(header).ok_or_else(malformed)?;
        let claims = decode_object(claims).ok_or_else(malformed)?;
        check_depth(&claims)?;

        let algorithm_name = header.get("alg").and_then(Value::as_str).unwrap_or_default();
        // `crit` lists extensions that a reader must understand or else refuse the token (RFC 7515). Lode implements none.
        let needs_extensions = header.contains_key("crit");
        let algorithm = match Algorithm::from_name(algorithm_name) {
            Some(algorithm) if !needs_extensions => algorithm,
            Some(_) | None => {
                return Err(format!(
                    "its algorithm {algorithm_name:.20} is not supported: configure the provider to sign with RS256 or ES256"
                ));
            }
        };
        let key_id = header.get("kid").and_then(Value::as_str).map(String::from);
        let signature = URL_SAFE_NO_PAD.decode(signature).map_err(|_| malformed())?;
        Ok(Self { algorithm, key_id, signed, signature, claims })
    }

    /// Whether the token names this store's client ID as its audience (`aud`) or its authorized party (`azp`).
    #[must_use]
    pub fn is_for(&self, provider: &Provider) -> bool {
        ["aud", "azp"].into_iter().any(|name| self.strings(name).contains(&provider.client_id))
    }

    /// The issuer that the token names.
    #[must_use]
    pub fn issuer(&self) -> Option<&str> {
        self.string("iss")
    }

    /// Checks everything except the signature. If this store began the sign-in, `nonce` is the one that it sent to the provider.
    /// `issuer` is the one that the provider's discovery document names.
    ///
    /// # Errors
    /// The reason why the token is refused.
    pub fn check(&self, provider: &Provider, issuer: &str, nonce: Option<&str>, now: WallTime) -> Result<(), String> {
        if self.issuer() != Some(issuer) {
            return Err(format!("its issuer is not {issuer}"));
        }
        if !self.is_for(provider) {
            return Err(format!("its audience is not {}", provider.client_id));
        }
        if self.time("exp").is_none_or(|expires| expires <= now) {
            return Err("it has expired, or has no expiration time".into());
        }
        // The claims "not before" and "issued at" are optional, but a token with an unreadable one is refused.
        let is_in_future_or_invalid = |name: &str| {
            self.claims.contains_key(name) && self.time(name).is_none_or(|time| time > now + MAX_CLOCK_SKEW)
        };
        if is_in_future_or_invalid("nbf") || is_in_future_or_invalid("iat") {
            return Err("it is not valid yet: check the clocks of the provider and of this server".into());
        }
        if nonce.is_some_and(|nonce| self.string("nonce") != Some(nonce)) {
            return Err("it belongs to another login".into());
        }
        if self.string("sub").is_none_or(str::is_empty) {
            return Err("it names no subject".into());
        }
        Ok(())
    }

    /// Adds the claims from a response of the `userinfo` endpoint. The token's own claims take precedence.
    ///
    /// # Errors
    /// If the response is too long, is nested too deeply, or is not about the same subject.
    pub fn add_userinfo(&mut self, text: &[u8]) -> Result<(), String> {
        let userinfo: Map<String, Value> = serde_json::from_slice(text).unwrap_or_default();
        if userinfo.get("sub") != self.claims.get("sub") || text.len() > MAX_ID_TOKEN_BYTES {
            return Err(format!(
                "the userinfo endpoint did not answer with at most {MAX_ID_TOKEN_BYTES} bytes of JSON about its \
                 subject"
            ));
        }
        check_depth(&userinfo)?;
        for (name, value) in userinfo {
            self.claims.entry(name).or_insert(value);
        }
        Ok(())
    }

    /// Returns the person whom the token is about. Call this only after the signature and [`check`](Self::check) have passed.
    #[must_use]
    pub fn person(&self, provider: &Provider, now: WallTime) -> Person {
        let claims = TokenClaims::new(self.claims.clone());
        let sign_on = SignOn {
            name: self.display_name(),
            claims: claims.profile(),
            issued: self.time("iat").unwrap_or(now),
            settings: Some(provider.settings_digest()),
        };
        Person {
            id: id_of_person(self.issuer(), &provider.client_id, self.string("sub")),
            sign_on,
            claims,
            // A role is a fixed set of policies for all of the provider's users. It replaces the policies that the token names.
            policies: provider.role.clone().unwrap_or_else(|| self.policies_in(&provider.claim_name)),
            expires: self.time("exp").unwrap_or(now),
        }
    }

    fn display_name(&self) -> String {
        let mut candidates = NAME_CLAIMS.into_iter().filter_map(|claim| self.string(claim));
        let name = candidates.find(|name| !name.is_empty()).unwrap_or_default();
        name.chars().filter(|character| !character.is_control()).take(MAX_NAME_CHARACTERS).collect()
    }

    /// Each string in the claim can list several policies, separated by commas. Invalid names are skipped.
    fn policies_in(&self, claim: &str) -> BTreeSet<Label> {
        let lists = self.strings(claim);
        let names = lists.iter().flat_map(|list| list.split(','));
        names.filter_map(|name| name.trim().parse().ok()).collect()
    }

    fn string(&self, claim: &str) -> Option<&str> {
        self.claims.get(claim)?.as_str()
    }

    fn strings(&self, claim: &str) -> Vec<String> {
        self.claims.get(claim).map(strings_in).unwrap_or_default()
    }

    /// Reads a claim with seconds since 1970, and drops any fraction. Returns `None` unless the seconds fit into 32 bits.
    fn time(&self, claim: &str) -> Option<WallTime> {
        let number = self.claims.get(claim)?.as_number()?.to_string();
        // With an exponent, the digits before the point are not the whole seconds.
        if number.contains(['e', 'E']) {
            return None;
        }
        let seconds: u32 = number.split('.').next()?.parse().ok()?;
        Some(WallTime::from_millis(u64::from(seconds) * 1000))
    }
}

/// Decodes the header or the claims. Both stay maps, because providers can add any fields to them.
fn decode_object(encoded: &str) -> Option<Map<String, Value>> {
    let text = URL_SAFE_NO_PAD.decode(encoded).ok()?;
    serde_json::from_slice(&text).ok()
}

fn check_depth(claims: &Map<String, Value>) -> Result<(), String> {
    if claims.values().any(|claim| depth(claim) > MAX_DEPTH) {
        return Err(format!("one of its claims is nested more than {MAX_DEPTH} levels deep"));
    }
    Ok(())
}

/// Returns how many levels of arrays and objects enclose the value's innermost item.
fn depth(value: &Value) -> usize {
    let items = value.as_array().into_iter().flatten();
    let fields = value.as_object().into_iter().flat_map(Map::values);
    items.chain(fields).map(|inner| depth(inner) + 1).max().unwrap_or(0)
}
