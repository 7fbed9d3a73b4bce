use alloc::borrow::ToOwned as _;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};

use super::*;
use crate::auth::identity::Label;
use crate::base::time::WallTime;

const NOW: WallTime = WallTime::from_millis(1_000_000);

fn providers(variables: &[(&str, &str)]) -> Result<Vec<Provider>, String> {
    Provider::from_variables(&variables.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect())
}

fn provider() -> Provider {
    providers(&[("LODE_OPENID_CONFIG_URL", "http://login:8080/x"), ("LODE_OPENID_CLIENT_ID", "lode")])
        .unwrap()
        .remove(0)
}

fn token(algorithm: &str, changes: &Value) -> String {
    let mut claims =
        json!({ "iss": "us", "aud": ["lode"], "sub": "7", "exp": 1001, "iat": 990, "nonce": "n", "policy": "a, b" });
    for (name, value) in changes.as_object().unwrap() {
        claims[name] = value.clone();
    }
    let [header, claims] = [json!({ "alg": algorithm }), claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
    format!("{header}.{claims}.AAAA")
}

#[test]
fn minios_variables_describe_several_providers() {
    let all = providers(&[
        ("MINIO_IDENTITY_OPENID_CONFIG_URL", "https://a.example/c "),
        ("MINIO_IDENTITY_OPENID_CLIENT_ID", "old"),
        ("LODE_OPENID_CLIENT_ID", "minio"),
        ("MINIO_IDENTITY_OPENID_SCOPES", "openid,groups"),
        ("MINIO_BROWSER_REDIRECT_URL", "https://console.example/"),
        ("MINIO_IDENTITY_OPENID_CONFIG_URL_CI", "https://b.example/c"),
        ("MINIO_IDENTITY_OPENID_CLIENT_ID_CI", "minio-client-app"),
        ("MINIO_IDENTITY_OPENID_ROLE_POLICY_CI", "readonly,b"),
        ("MINIO_IDENTITY_OPENID_REDIRECT_URI_DYNAMIC_CI", "on"),
        ("MINIO_IDENTITY_OPENID_CLIENT_ID_OFF", "x"),
        ("MINIO_IDENTITY_OPENID_ENABLE_OFF", "off"),
    ]);
    let [role, claim] = all.unwrap().try_into().unwrap();
    assert_eq!(
        (&*claim.client_id, &*claim.scopes, &*claim.claim_name, claim.role_arn()),
        ("minio", "openid groups", "policy", None)
    );
    assert_eq!(claim.redirect, Redirect::To("https://console.example/oauth_callback".to_owned()));
    assert_eq!((&*role.name, &role.redirect), ("CI", &Redirect::ToOrigin));
    assert!(
        role.has_role(&role.role_arn().unwrap().replace(":::", ":eu::")) && !role.has_role("arn:aws:iam::1:role/dummy")
    );
}

#[test]
fn mistakes_name_their_variable_and_no_value() {
    for (variable, value, words) in [
        ("LODE_OPENID_CONFIG_URL", "https://me:hunter2@a.example/", "LODE_OPENID_CONFIG_URL is invalid"),
        ("LODE_OPENID_CLIENT_SECRET", "hunter2", "CONFIG_URL"),
        ("LODE_OPENID_CLIENTSECRET", "hunter2", "LODE_OPENID_CLIENTSECRET is unknown"),
        ("LODE_OPENID_ENABLE", "hunter2", "write on or off"),
    ] {
        let error = providers(&[(variable, value)]).unwrap_err();
        assert!(error.contains(words) && !error.contains("hunter2"), "{error}");
    }
}

#[test]
fn a_discovery_document_leads_to_no_inner_address() {
    for (keys, is_called) in [
        ("http://login:8080/keys", true),
        ("https://keys.example.org/keys", true),
        ("http://keys.example.org/keys", false),
        ("http://login:5432/", false),
        ("https://10.0.0.1/", false),
        ("https://127.1/", false),
        ("https://127.0x1/", false),
        ("https://[::1]/", false),
        ("https://[::ffff:10.0.0.1]/", false),
        ("https://localhost/", false),
        ("file:///etc/passwd", false),
    ] {
        let document = json!({ "issuer": "us", "jwks_uri": keys }).to_string();
        assert_eq!(Metadata::read(document.as_bytes(), &provider()).is_ok(), is_called, "{keys}");
    }
}

#[test]
fn a_redirect_keeps_scheme_host_and_port() {
    let from = WebUrl::read("https://login.example/a/b?c=/d").unwrap();
    for (location, target) in [
        ("https://LOGIN.example:443/x", Some("/x")),
        ("//login.example/x", Some("/x")),
        ("/x?to=http://y", Some("/x?to=http://y")),
        ("x", Some("/a/x")),
        ("?x", Some("/a/b?x")),
        ("http://login.example:443/x", None),
        ("https://login.example:444/x", None),
        ("https://login.example@other.example/x", None),
        ("//other.example/x", None),
    ] {
        assert_eq!(from.redirected_to(location).map(|url| url.target).as_deref(), target, "{location}");
    }
}

#[test]
fn algorithm_issuer_audience_times_and_nonce_are_checked() {
    for algorithm in ["HS256", "none", "rs256"] {
        assert!(IdToken::read(&token(algorithm, &json!({}))).is_err(), "{algorithm}");
    }
    for (changes, counts) in [
        (json!({}), true),
        (json!({ "aud": "account", "azp": "lode", "exp": 1001.5 }), true),
        (json!({ "iss": "them" }), false),
        (json!({ "aud": "other" }), false),
        (json!({ "exp": 1000 }), false),
        (json!({ "exp": null }), false),
        (json!({ "nbf": 1100 }), false),
        (json!({ "iat": "soon" }), false),
        (json!({ "nonce": "m" }), false),
        (json!({ "sub": "" }), false),
    ] {
        let checked = IdToken::read(&token("RS256", &changes)).unwrap().check(&provider(), "us", Some("n"), NOW);
        assert_eq!(checked.is_ok(), counts, "{changes}");
    }
}

#[test]
fn a_person_is_known_by_issuer_and_subject_and_shown_by_name() {
    let person = |changes| IdToken::read(&token("ES256", &changes)).unwrap().person(&provider(), NOW);
    let alice = person(json!({ "preferred_username": "alice" }));
    assert_eq!((&*alice.sign_on.name, &alice.policies), ("alice", &Label::all_in("a,b").unwrap()));
    assert!(is_id_of_person(&alice.id));
    assert_eq!(person(json!({ "preferred_username": "bob" })).id, alice.id);
    assert!(
        [json!({ "sub": "8" }), json!({ "iss": "them" })].into_iter().all(|changes| person(changes).id != alice.id)
    );
}

#[test]
fn only_a_key_of_the_right_kind_and_id_is_tried() {
    let rsa = |id, purpose| json!({ "kty": "RSA", "kid": id, "use": purpose, "n": "AAEB", "e": "AQAB" });
    let set = json!({ "keys": [rsa("a", "sig"), rsa("b", "enc"), { "kty": "oct", "k": "AQAB" }] }).to_string();
    let keys = SigningKeys::read(set.as_bytes()).unwrap();
    let expected = PublicKey::Rsa { modulus: [1, 1].into(), exponent: [1, 0, 1].into() };
    assert_eq!(keys.fitting(Algorithm::Rs256, Some("a")).collect::<Vec<_>>(), [&expected]);
    assert_eq!(keys.fitting(Algorithm::Rs256, Some("b")).chain(keys.fitting(Algorithm::Es256, None)).count(), 0);
}

#[test]
fn members_of_the_wrong_type_in_a_providers_documents_are_ignored() {
    let read = |document: Value| Metadata::read(document.to_string().as_bytes(), &provider());
    let least = read(json!({ "issuer": "us", "jwks_uri": "http://login:8080/keys" })).unwrap();
    assert!(!least.wants_secret_in_form);
    let odd = read(json!({
        "issuer": "us", "jwks_uri": "http://login:8080/keys", "authorization_endpoint": 1, "token_endpoint": "nowhere",
        "userinfo_endpoint": "http://elsewhere/", "scopes_supported": [1, "groups"],
        "token_endpoint_auth_methods_supported": [1],
    }));
    let expected = Metadata { supported_scopes: ["groups".to_owned()].into(), wants_secret_in_form: true, ..least };
    assert_eq!(odd, Ok(expected));
    assert!(read(json!(["us", "http://login:8080/keys"])).unwrap_err().contains("is not a discovery document"));

    let key = json!({ "kty": "OKP", "crv": "Ed25519", "x": "AQ==", "use": 1, "kid": 1, "alg": 1, "n": 1 });
    let keys = SigningKeys::read(json!({ "keys": [7, key] }).to_string().as_bytes()).unwrap();
    assert_eq!(keys.fitting(Algorithm::Ed25519, Some("a")).collect::<Vec<_>>(), [&PublicKey::Ed25519([1].into())]);
    assert_eq!(SigningKeys::read(b"[[]]"), None);
}
