//! Session tokens, ID tokens, the forms that ask for temporary keys, and what providers of single sign-on publish.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use lode_core::auth::access_key::SecretKey;
use lode_core::auth::openid::{IdToken, Metadata, Provider, SigningKeys, is_id_of_person};
use lode_core::auth::token::Token;
use lode_core::base::time::WallTime;
use lode_core::s3::request::RequestHead;
use lode_core::s3::sts::StsCall;
use serde_json::Value;

const NOW: WallTime = WallTime::from_millis(1_000_000);

/// Gives the bytes to each parser. Nothing counts that lacks a proof, and no document leads to another inner address.
pub fn tokens(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    session_token(&text);
    id_token(&text);
    let _any_outcome = (
        SigningKeys::read(data),
        StsCall::read(&RequestHead { method: "POST", target: b"/", headers: &[] }, data).is_ok(),
    );
    let provider = provider();
    if let Ok(metadata) = Metadata::read(data, &provider) {
        for url in [Some(metadata.keys_url), metadata.token_url, metadata.userinfo_url].into_iter().flatten() {
            assert!(url.is_secure || url.authority.eq_ignore_ascii_case(&provider.config_url.authority), "{url}");
        }
    }
}

fn provider() -> Provider {
    let settings = [("CONFIG_URL", "http://login:8080/x"), ("CLIENT_ID", "lode"), ("CLAIM_USERINFO", "on")];
    let variables = settings.map(|(name, value)| (format!("LODE_OPENID_{name}"), value.to_owned()));
    Provider::from_variables(&variables.into()).expect("they are valid").remove(0)
}

fn session_token(text: &str) {
    let (secret, id) = (SecretKey::new("of the store".to_owned()), || "ada".parse().expect("it is an id"));
    assert_eq!(Token::open(text, &secret), None);
    let token = Token {
        id: id(),
        parent: id(),
        serial: Some(7),
        expires: NOW,
        policy: Some(text.chars().take(500).collect()),
        sign_in: None,
        is_for_console: false,
    };
    let sealed = token.seal(&secret);
    assert!(text.is_empty() || Token::open(&format!("{sealed}{text}"), &secret).is_none());
    assert_eq!(Token::open(&sealed, &secret), Some(token));
}

/// The first line is the header, and the rest are the claims.
fn id_token(text: &str) {
    let _any_outcome = IdToken::read(text).is_ok();
    let (header, claims) = text.split_once('\n').unwrap_or_default();
    let whole = format!("{}.{}.AAAA", URL_SAFE_NO_PAD.encode(header), URL_SAFE_NO_PAD.encode(claims));
    let provider = provider();
    let Some(token) = IdToken::read(&whole).ok().filter(|token| token.check(&provider, "us", None, NOW).is_ok()) else {
        return;
    };
    let (person, claims) = (token.person(&provider, NOW), claims.parse::<Value>().expect("the claims were read"));
    assert!(is_id_of_person(&person.id) && person.expires > NOW && claims["iss"] == "us" && token.is_for(&provider));
}
