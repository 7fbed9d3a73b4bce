//! ID tokens: their form, their issuer, audience and times, and the person whom they are about. The driver checks the signature.

use alloc::borrow::ToOwned as _;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Map, Value};
use sha2::{Digest as _, Sha256};

use super::{Provider, PublicKey};
use crate::auth::access_key::KeyId;
use crate::auth::claims::TokenClaims;
use crate::auth::identity::{Label, SignOn};
use crate::base::hex;
use crate::base::time::WallTime;

/// The longest token, in bytes. Amazon takes 20,000.
pub const MAX_ID_TOKEN_BYTES: usize = 20_000;

/// Claims are stored inside other JSON, which must stay within the nesting that the parser accepts.
const MAX_DEPTH: usize = 32;

/// How far the clock of a provider may be ahead. A token is never accepted after its end.
const SKEW: Duration = Duration::from_secs(60);

/// How the ids of users begin who sign on.
const PREFIX: &str = "oidc-";

/// The algorithms that count. None has a shared secret: with that, each client of the provider could make tokens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Algorithm {
    Rs256,
    Rs384,
    Rs512,
    Ps256,
    Ps384,
    Ps512,
    Es256,
    Es384,
    Ed25519,
}

impl Algorithm {
    pub(super) fn named(name: &str) -> Option<Self> {
        Some(match name {
            "RS256" => Self::Rs256,
            "RS384" => Self::Rs384,
            "RS512" => Self::Rs512,
            "PS256" => Self::Ps256,
            "PS384" => Self::Ps384,
            "PS512" => Self::Ps512,
            "ES256" => Self::Es256,
            "ES384" => Self::Es384,
            "EdDSA" | "Ed25519" => Self::Ed25519,
            _ => return None,
        })
    }

    pub(super) const fn fits(self, key: &PublicKey) -> bool {
        match key {
            PublicKey::Rsa { .. } => !matches!(self, Self::Es256 | Self::Es384 | Self::Ed25519),
            PublicKey::P256(_) => matches!(self, Self::Es256),
            PublicKey::P384(_) => matches!(self, Self::Es384),
            PublicKey::Ed25519(_) => matches!(self, Self::Ed25519),
        }
    }
}

/// A token whose signature is not checked yet.
pub struct IdToken<'a> {
    pub algorithm: Algorithm,
    pub key_id: Option<String>,
    /// What the signature covers.
    pub signed: &'a str,
    pub signature: Vec<u8>,
    claims: Map<String, Value>,
}

/// Whom a token is about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Person {
    /// Their name as a user of this store. It is a hash, because people can change what they are called.
    pub id: KeyId,
    pub sign_on: SignOn,
    pub claims: TokenClaims,
    /// The policies that the provider gives them. These need not exist.
    pub policies: BTreeSet<Label>,
    pub expires: WallTime,
}

/// Whether only a user who signs on may have this id.
#[must_use]
pub fn is_id_of_person(id: &KeyId) -> bool {
    id.as_str().strip_prefix(PREFIX).is_some_and(|hash| hex::read::<16>(hash).is_some())
}

/// The user ID of this subject.
pub(crate) fn id_of_person(issuer: Option<&str>, client_id: &str, subject: Option<&str>) -> KeyId {
    let whose = Value::from([issuer, Some(client_id), subject].as_slice()).to_string();
    let hash: [u8; 32] = Sha256::digest(whose).into();
    let digits = String::from_utf8_lossy(hex::digits(&hash).as_flattened()).into_owned();
    let Ok(id) = format!("{PREFIX}{digits:.32}").parse() else { unreachable!("hexadecimal digits make an id") };
    id
}

/// How many levels of lists and objects a value has.
fn depth(value: &Value) -> usize {
    let items = value.as_array().into_iter().flatten();
    let members = value.as_object().into_iter().flat_map(Map::values);
    items.chain(members).map(|inner| depth(inner) + 1).max().unwrap_or(0)
}

fn check_depth(claims: &Map<String, Value>) -> Result<(), String> {
    if claims.values().any(|claim| depth(claim) > MAX_DEPTH) {
        return Err(format!("one of its claims is nested more than {MAX_DEPTH} levels deep"));
    }
    Ok(())
}

impl<'a> IdToken<'a> {
    /// # Errors
    /// If the text is no signed JSON Web Token, or has an algorithm that does not count.
    pub fn read(text: &'a str) -> Result<Self, String> {
        let malformed = || format!("it is not a JSON Web Token of at most {MAX_ID_TOKEN_BYTES} bytes");
        let (signed, signature) =
            text.rsplit_once('.').filter(|_| text.len() <= MAX_ID_TOKEN_BYTES).ok_or_else(malformed)?;
        let (header, claims) = signed.split_once('.').ok_or_else(malformed)?;
        let object = |part| serde_json::from_slice::<Map<String, Value>>(&URL_SAFE_NO_PAD.decode(part).ok()?).ok();
        let (header, claims) = object(header).zip(object(claims)).ok_or_else(malformed)?;
        check_depth(&claims)?;
        let name = header.get("alg").and_then(Value::as_str).unwrap_or_default();
        let algorithm = Algorithm::named(name).filter(|_| !header.contains_key("crit"));
        let algorithm = algorithm.ok_or_else(|| {
            format!("its algorithm {name:.20} is not supported: configure the provider to sign with RS256 or ES256")
        })?;
        let key_id = header.get("kid").and_then(Value::as_str).map(String::from);
        Ok(Self {
            algorithm,
            key_id,
            signed,
            signature: URL_SAFE_NO_PAD.decode(signature).map_err(|_| malformed())?,
            claims,
        })
    }

    /// Whether it says that it is meant for this store as a client of that provider.
    #[must_use]
    pub fn is_for(&self, provider: &Provider) -> bool {
        ["aud", "azp"].into_iter().flat_map(|name| self.values(name)).any(|audience| audience == provider.client_id)
    }

    /// The issuer that it names.
    #[must_use]
    pub fn issuer(&self) -> Option<&str> {
        self.text("iss")
    }

    /// Checks all but the signature. `nonce` is that of the login, if this store has begun it.
    ///
    /// # Errors
    /// Why the token does not count.
    pub fn check(&self, provider: &Provider, issuer: &str, nonce: Option<&str>, now: WallTime) -> Result<(), String> {
        let wrong = if self.issuer() != Some(issuer) {
            format!("its issuer is not {issuer}")
        } else if !self.is_for(provider) {
            format!("its audience is not {}", provider.client_id)
        } else if self.time("exp").is_none_or(|end| end <= now) {
            "it has expired, or has no expiration time".to_owned()
        } else if ["nbf", "iat"]
            .iter()
            .any(|name| self.claims.contains_key(*name) && self.time(name).is_none_or(|time| time > now + SKEW))
        {
            "it is not valid yet: check the clocks of the provider and of this server".to_owned()
        } else if nonce.is_some_and(|nonce| self.text("nonce") != Some(nonce)) {
            "it belongs to another login".to_owned()
        } else if self.text("sub").is_none_or(str::is_empty) {
            "it names no subject".to_owned()
        } else {
            return Ok(());
        };
        Err(wrong)
    }

    /// Adds the claims that it lacks from the answer of the endpoint `userinfo`.
    ///
    /// # Errors
    /// If that is not about the same subject.
    pub fn add_userinfo(&mut self, text: &[u8]) -> Result<(), String> {
        let more: Map<String, Value> = serde_json::from_slice(text).unwrap_or_default();
        if more.get("sub") != self.claims.get("sub") || text.len() > MAX_ID_TOKEN_BYTES {
            return Err(format!(
                "the userinfo endpoint did not answer with at most {MAX_ID_TOKEN_BYTES} bytes of JSON about its \
                 subject"
            ));
        }
        check_depth(&more)?;
        more.into_iter().for_each(|(name, value)| _ = self.claims.entry(name).or_insert(value));
        Ok(())
    }

    /// Call this only after the signature and the [rest](Self::check) are checked.
    #[must_use]
    pub fn person(&self, provider: &Provider, now: WallTime) -> Person {
        let id = id_of_person(self.issuer(), &provider.client_id, self.text("sub"));
        let claims = TokenClaims::new(self.claims.clone());
        let name = ["preferred_username", "email", "name", "sub"]
            .into_iter()
            .find_map(|name| self.text(name).filter(|name| !name.is_empty()));
        let name = name.unwrap_or_default().chars().filter(|letter| !letter.is_control()).take(128).collect();
        let by_claim = || {
            let lists = self.values(&provider.claim_name);
            lists.iter().flat_map(|list| list.split(',')).filter_map(|name| name.trim().parse().ok()).collect()
        };
        Person {
            id,
            sign_on: SignOn {
                name,
                claims: claims.profile(),
                issued: self.time("iat").unwrap_or(now),
                settings: Some(provider.settings_digest()),
            },
            claims,
            policies: provider.role.clone().unwrap_or_else(by_claim),
            expires: self.time("exp").unwrap_or(now),
        }
    }

    fn text(&self, name: &str) -> Option<&str> {
        self.claims.get(name)?.as_str()
    }

    /// A text, or the texts of a list.
    fn values(&self, name: &str) -> Vec<String> {
        let claim = self.claims.get(name).unwrap_or(&Value::Null);
        let all = claim.as_array().map_or(core::slice::from_ref(claim), Vec::as_slice);
        all.iter().filter_map(Value::as_str).map(String::from).collect()
    }

    /// Seconds since 1970. A fraction is dropped.
    fn time(&self, name: &str) -> Option<WallTime> {
        let number = self.claims.get(name)?.as_number()?.to_string();
        let seconds: u32 = number.split('.').next().filter(|_| !number.contains(['e', 'E']))?.parse().ok()?;
        Some(WallTime::from_millis(u64::from(seconds) * 1000))
    }
}
