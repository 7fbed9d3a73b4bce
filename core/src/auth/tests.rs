//! Golden tests of session tokens and of the digests of claims, and of the irregular JSON that is accepted in tokens.
//!
//! Existing stores and session tokens hold these bytes. If one of these tests fails, fix the code and leave the test alone.

use alloc::format;
use alloc::string::{String, ToString as _};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hmac::{Hmac, KeyInit as _, Mac as _};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::auth::access_key::{AnyKeyId, SecretKey};
use crate::auth::claims::TokenClaims;
use crate::auth::identity::{Label, SignIn};
use crate::auth::openid::id_of_person;
use crate::auth::token::Token;
use crate::base::json::field_tests::Rule::{Defaults, Nullable, Optional, Required};
use crate::base::json::field_tests::{check_rules, with_field};
use crate::base::time::WallTime;

const PLAIN: &str = r#"{"exp":7,"id":"TEMPORARY","named":null,"parent":"root:key","policy":null,"serial":null}"#;
const FULL: &str = r#"{"claims":{"digests":{"groups":"DOzwKKyrjOTcdUNnb2qO7oBh4qPe6wWxfpDwdELn-yQ"},"partial":false,"values":{"run":7}},"console":true,"exp":7,"id":"TEMPORARY","named":["a","b"],"parent":"root:key","policy":"{}","serial":1}"#;

fn store_secret() -> SecretKey {
    SecretKey::new("store".into())
}

fn sign(content: &str) -> String {
    let content = URL_SAFE_NO_PAD.encode(content);
    let mac = Hmac::<Sha256>::new_from_slice(b"store").unwrap().chain_update(format!("token\n{content}"));
    format!("{content}.{}", URL_SAFE_NO_PAD.encode(mac.finalize().into_bytes()))
}

fn open(content: &Value) -> Option<Token> {
    Token::open(&sign(&content.to_string()), &store_secret())
}

#[track_caller]
fn assert_sealed_as(token: &Token, content: &str) {
    assert_eq!(token.seal(&store_secret()), sign(content));
    assert_eq!(Token::open(&sign(content), &store_secret()).as_ref(), Some(token));
}

fn claims(values: Value) -> TokenClaims {
    TokenClaims::new(serde_json::from_value(values).unwrap())
}

#[test]
fn tokens_keep_their_bytes() {
    let mut token = Token {
        id: "TEMPORARY".parse().unwrap(),
        parent: "root:key".parse::<AnyKeyId>().unwrap().0,
        serial: None,
        expires: WallTime::from_millis(7),
        policy: None,
        sign_in: None,
        is_for_console: false,
    };
    assert_sealed_as(&token, PLAIN);

    token.sign_in = Some(SignIn { policies: [].into(), claims: None });
    assert_sealed_as(
        &token,
        r#"{"claims":null,"exp":7,"id":"TEMPORARY","named":[],"parent":"root:key","policy":null,"serial":null}"#,
    );

    let abridged = claims(json!({ "run": 7, "groups": ["b", "a".repeat(2048)] })).abridged();
    token.sign_in = Some(SignIn { policies: Label::all_in("a,b").unwrap(), claims: Some(abridged) });
    token.serial = Some(1);
    token.policy = Some("{}".into());
    token.is_for_console = true;
    assert_sealed_as(&token, FULL);
}

#[test]
fn signatures_secrets_and_digests_keep_their_values() {
    let sealed = sign(PLAIN);
    assert!(sealed.ends_with(".qL6Xo2g0r9L3mJzNIsB-l7MyOaSr6W_A3xW8OE5a80I"));
    let secret = Token::secret(&sealed, &store_secret(), &SecretKey::new("parent".into()));
    assert_eq!(secret.expose(), "VCboQHV3KjcCGHrrVT2NRk2L0EEo7xilat_V2bqF");

    let expected: [u8; 32] = Sha256::digest(r#"{"digests":{},"partial":false,"values":{"a":[1],"b":"x"}}"#).into();
    assert_eq!(claims(json!({ "b": "x", "a": [1] })).digest(), expected);
    assert_eq!(id_of_person(Some("us"), "lode", None).as_str(), "oidc-267f2a35c7cb66c2bf2853f232f06857");
}

#[test]
fn claims_from_a_profile_keep_their_bytes() {
    let profile = [("email".into(), ["a@example.org".into()].into())].into();
    let text = r#"{"digests":{},"partial":true,"values":{"address":null,"aud":null,"birthdate":null,"client_id":null,"email":["a@example.org"],"family_name":null,"gender":null,"given_name":null,"groups":null,"iss":null,"middle_name":null,"name":null,"nickname":null,"phone_number":null,"picture":null,"preferred_username":null,"profile":null,"scope":null,"sub":null,"upn":null,"website":null}}"#;
    let expected: [u8; 32] = Sha256::digest(text).into();
    assert_eq!(TokenClaims::from_profile(&profile).digest(), expected);
}

#[test]
fn irregular_fields_of_tokens() {
    let rules = [
        ("/id", Required),
        ("/parent", Required),
        ("/serial", Nullable),
        ("/exp", Required),
        ("/policy", Nullable),
        ("/named", Nullable),
        ("/claims", Optional),
        ("/console", Defaults(json!(false))),
    ];
    check_rules(&FULL.parse().unwrap(), &rules, open);

    let plain: Value = PLAIN.parse().unwrap();
    assert_eq!(open(&with_field(&plain, "/claims", json!(7))), open(&plain), "claims count only with a sign-in");
    assert_eq!(open(&with_field(&plain, "/id", json!("root,key"))), None);
    let repeated = PLAIN.replace(r#"{"exp":7"#, r#"{"exp":1,"exp":7"#);
    assert_eq!(Token::open(&sign(&repeated), &store_secret()), open(&plain), "the last of two fields counts");
}
