//! The public keys with which a provider signs its ID tokens, and the algorithms of those signatures.

use alloc::string::String;
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Deserialize;
use serde_json::Value;

use crate::base::json::{self, or_default};

/// Further keys of a provider are ignored.
const MAX_KEYS: usize = 100;

/// The first byte of an elliptic curve point that is given by both of its coordinates.
const UNCOMPRESSED_POINT: u8 = 4;

/// The signature algorithms that Lode accepts. Those with a shared secret, such as `HS256`, are left out, because every client of
/// the provider that has the secret could forge tokens.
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
    /// Looks up the value of a field `alg`.
    pub(super) fn from_name(name: &str) -> Option<Self> {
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

    const fn works_with(self, key: &PublicKey) -> bool {
        match key {
            PublicKey::Rsa { .. } => !matches!(self, Self::Es256 | Self::Es384 | Self::Ed25519),
            PublicKey::P256(_) => matches!(self, Self::Es256),
            PublicKey::P384(_) => matches!(self, Self::Es384),
            PublicKey::Ed25519(_) => matches!(self, Self::Ed25519),
        }
    }
}

/// A public key. All numbers are big-endian.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PublicKey {
    Rsa {
        modulus: Vec<u8>,
        exponent: Vec<u8>,
    },
    /// An uncompressed point.
    P256(Vec<u8>),
    /// An uncompressed point.
    P384(Vec<u8>),
    Ed25519(Vec<u8>),
}

/// The signing keys of one provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SigningKeys(Vec<SigningKey>);

#[derive(Debug, Clone, PartialEq, Eq)]
struct SigningKey {
    id: Option<String>,
    /// The only algorithm that the key may be used with, if the provider names one.
    algorithm: Option<String>,
    key: PublicKey,
}

impl SigningKeys {
    /// Reads a JSON Web Key Set. Keys that are invalid, of an unknown type, or not meant for signatures are left out.
    #[must_use]
    pub fn read(text: &[u8]) -> Option<Self> {
        let value: Value = serde_json::from_slice(text).ok()?;
        let JsonWebKeySet { keys } = json::read(&value).ok()?;
        Some(Self(keys.iter().filter_map(SigningKey::read).take(MAX_KEYS).collect()))
    }

    /// Returns the keys that may have made a signature with this algorithm and this key ID.
    pub fn fitting<'a>(&'a self, algorithm: Algorithm, id: Option<&'a str>) -> impl Iterator<Item = &'a PublicKey> {
        self.0.iter().filter(move |key| key.may_have_signed(algorithm, id)).map(|signing_key| &signing_key.key)
    }
}

impl SigningKey {
    fn read(value: &Value) -> Option<Self> {
        let fields: JsonWebKey = json::read(value).ok()?;
        let is_for_signatures = fields.purpose.as_deref().is_none_or(|purpose| purpose == "sig");
        if !is_for_signatures {
            return None;
        }
        let key = fields.public_key()?;
        Some(Self { id: fields.id, algorithm: fields.algorithm, key })
    }

    fn may_have_signed(&self, algorithm: Algorithm, id: Option<&str>) -> bool {
        // Key IDs are optional in both keys and tokens, so only two different IDs rule a key out.
        let has_other_id = self.id.as_deref().zip(id).is_some_and(|(own, wanted)| own != wanted);
        let allows_algorithm = self.algorithm.as_deref().is_none_or(|own| Algorithm::from_name(own) == Some(algorithm));
        !has_other_id && allows_algorithm && algorithm.works_with(&self.key)
    }
}

#[derive(Deserialize)]
struct JsonWebKeySet {
    /// These are read one by one, so that an unusable key does not spoil the others.
    keys: Vec<Value>,
}

/// A key as the provider sends it (RFC 7517). A field of the wrong type counts as missing. Numbers are in URL-safe base64.
#[derive(Default, Deserialize)]
#[serde(default)]
struct JsonWebKey {
    #[serde(rename = "kid", deserialize_with = "or_default")]
    id: Option<String>,
    #[serde(rename = "alg", deserialize_with = "or_default")]
    algorithm: Option<String>,
    #[serde(rename = "use", deserialize_with = "or_default")]
    purpose: Option<String>,
    #[serde(rename = "kty", deserialize_with = "or_default")]
    key_type: String,
    #[serde(rename = "crv", deserialize_with = "or_default")]
    curve: String,
    #[serde(rename = "n", deserialize_with = "or_default")]
    modulus: Option<String>,
    #[serde(rename = "e", deserialize_with = "or_default")]
    exponent: Option<String>,
    #[serde(deserialize_with = "or_default")]
    x: Option<String>,
    #[serde(deserialize_with = "or_default")]
    y: Option<String>,
}

impl JsonWebKey {
    fn public_key(&self) -> Option<PublicKey> {
        Some(match (self.key_type.as_str(), self.curve.as_str()) {
            ("RSA", _) => PublicKey::Rsa {
                modulus: decode_number(self.modulus.as_deref()?)?,
                exponent: decode_number(self.exponent.as_deref()?)?,
            },
            ("EC", "P-256") => PublicKey::P256(self.curve_point()?),
            ("EC", "P-384") => PublicKey::P384(self.curve_point()?),
            ("OKP", "Ed25519") => PublicKey::Ed25519(decode_bytes(self.x.as_deref()?)?),
            _ => return None,
        })
    }

    fn curve_point(&self) -> Option<Vec<u8>> {
        let mut point = Vec::from([UNCOMPRESSED_POINT]);
        point.extend(decode_bytes(self.x.as_deref()?)?);
        point.extend(decode_bytes(self.y.as_deref()?)?);
        Some(point)
    }
}

/// Decodes URL-safe base64, with or without padding.
fn decode_bytes(text: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok()
}

/// Drops leading zeros, because some providers write a zero byte before a number, as Java does.
fn decode_number(text: &str) -> Option<Vec<u8>> {
    Some(decode_bytes(text)?.into_iter().skip_while(|byte| *byte == 0).collect())
}
