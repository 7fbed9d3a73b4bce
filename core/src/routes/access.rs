//! Who may send which request to the plain interface of an API server, if this interface requires a key.
//!
//! By default it requires none. Whether it does is a [setting](KEY_REQUIRED) in the catalog, so that it holds for the whole
//! cluster. The keys are those of S3 clients, and so are their [rights](Access). The [table of routes](super::registry) says
//! what each request needs.
//!
//! Operators use the root key, or an access key with the [level](Access::level) `admin`: a server that does not serve S3 need not
//! have a root key.

pub(crate) mod rule;

use alloc::string::{String, ToString as _};
use core::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

#[doc(hidden)]
pub use self::rule::KeyRule;
use super::registry::{Offer, Routed};
use crate::auth::access_key::{Access, Right, SecretKey};
use crate::http::path_and_query;
use crate::object::Bucket;

/// The name of the setting of the bucket `objects` that makes the plain interface require a key. Any value does so.
/// Without the setting, it requires none.
pub const KEY_REQUIRED: &str = "plain-interface-key";

/// What a request to the plain interface needs, if this requires a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Need {
    /// No key.
    Nothing,
    /// A key, whatever it may do.
    Key,
    /// A key with this right for an object; or for all objects whose names begin with `name`.
    Objects { right: Right, bucket: Bucket, name: String },
    /// A key that may do everything.
    Operator,
}

impl Need {
    /// What a request with this method and target needs. A target that is invalid or unknown needs a key that may do
    /// everything, so that a path that is forgotten here is not open.
    #[must_use]
    pub fn for_request(method: &str, target: &[u8]) -> Self {
        Routed::find(method, target, Offer::PLAIN).need(method, target)
    }

    /// Whether a key that may do this is enough.
    #[must_use]
    pub fn is_met_by(&self, access: &Access) -> bool {
        match self {
            Self::Nothing | Self::Key => true,
            Self::Objects { right, bucket, name } => access.may(*right, bucket, name),
            Self::Operator => *access == Access::FULL,
        }
    }
}

/// `/access`: whether the plain interface requires a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AccessResource {
    /// What a PUT sets: `?key=required` or `?key=none`.
    pub is_key_required: Option<bool>,
}

/// The query of `/access` is invalid. HTTP: 400.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("write PUT /access?key=required, or none; without other parameters and without a body")]
pub struct AccessResourceError;

impl AccessResource {
    const PATH: &[u8] = b"/access";

    /// Parses a target; `None` if it is another resource.
    ///
    /// # Errors
    /// If the target is this resource but has invalid parameters.
    pub fn parse(target: &[u8]) -> Result<Option<Self>, AccessResourceError> {
        let (path, query) = path_and_query(target);
        if path != Self::PATH {
            return Ok(None);
        }
        let is_key_required = match query {
            b"" => None,
            b"key=required" => Some(true),
            b"key=none" => Some(false),
            _ => return Err(AccessResourceError),
        };
        Ok(Some(Self { is_key_required }))
    }
}

/// The id and the secret of a key in the header `Authorization` (RFC 7617). `Debug` does not print the secret.
#[derive(Clone, PartialEq, Eq)]
pub struct BasicLogin {
    pub id: String,
    secret: String,
}

impl BasicLogin {
    /// A login that has come in another way than in a header.
    #[must_use]
    pub const fn new(id: String, secret: String) -> Self {
        Self { id, secret }
    }

    /// Reads the value of the header; `None` if it has another scheme or is malformed.
    #[must_use]
    pub fn read(authorization: &str) -> Option<Self> {
        let (scheme, encoded) = authorization.split_once(' ')?;
        if !scheme.eq_ignore_ascii_case("basic") {
            return None;
        }
        let text = String::from_utf8(STANDARD.decode(encoded.trim()).ok()?).ok()?;
        let (id, secret) = text.split_once(':')?;
        Some(Self { id: id.to_string(), secret: secret.to_string() })
    }

    /// The same login with its next colon as the separator, if it has one. The header does not show which colon ends the ID.
    pub(crate) fn with_longer_id(&self) -> Option<Self> {
        let (rest_of_id, secret) = self.secret.split_once(':')?;
        Some(Self { id: alloc::format!("{}:{rest_of_id}", self.id), secret: secret.to_string() })
    }

    /// Whether the client knows this secret. This takes the same time wherever the two differ.
    #[must_use]
    pub fn proves(&self, secret: &SecretKey) -> bool {
        secret.is(&self.secret)
    }
}

impl fmt::Debug for BasicLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BasicLogin").field("id", &self.id).finish_non_exhaustive()
    }
}

/// Whether a browser sends a request for a web page that does not come from this server. The arguments are the values of
/// the headers `Host`, `Origin` and `Sec-Fetch-Site`. Programs other than browsers send neither of the last two.
#[must_use]
pub fn is_of_another_page(host: Option<&str>, origin: Option<&str>, fetch_site: Option<&str>) -> bool {
    match (fetch_site, origin) {
        // `none` is a request of the user, such as an address that was typed in.
        (Some(site), _) => !matches!(site, "same-origin" | "none"),
        (None, Some(origin)) => {
            let of_page = origin.split_once("://").map(|(_, of_page)| of_page);
            !of_page.zip(host).is_some_and(|(of_page, host)| of_page.eq_ignore_ascii_case(host))
        }
        (None, None) => false,
    }
}

/// Whether the server must refuse to change a setting for a [page of another origin](is_of_another_page).
///
/// A browser asks before it sends a PUT or DELETE to another origin (CORS), and this server never agrees. Only a proxy in
/// front can, and pages that rely on one keep working while no key is required. A POST is sent without asking.
#[must_use]
pub fn refuses_other_pages(method: &str, is_key_required: bool) -> bool {
    match method {
        "GET" | "HEAD" => false,
        "POST" => true,
        _ => is_key_required,
    }
}

/// The header of answers about objects while a key is required: its name and value. A browser then treats a page that
/// is stored as an object as one of another origin. Without this, its scripts could use the key of the person who opens it.
pub const SANDBOX: (&str, &str) = ("content-security-policy", "sandbox");

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::*;

    /// Some keys, and what each may do.
    const KEYS: [(&str, &str); 7] = [
        ("all", "rights=read-write"),
        ("reader", "rights=read-only"),
        ("writer", "rights=write-only"),
        ("objects", "rights=read-write&bucket=objects"),
        ("a", "rights=read-write&prefix=a/"),
        ("a-reader", "rights=read-only&bucket=objects&prefix=a/"),
        ("photos", "rights=read-write&bucket=photos"),
    ];

    const EVERY_KEY: &str = "all reader writer objects a a-reader photos";

    /// Each request, with the keys that may send it.
    const CASES: &[(&str, &str)] = &[
        ("GET /metrics", EVERY_KEY),
        ("GET /access", EVERY_KEY),
        ("PUT /access?key=none", "all"),
        ("GET /objects/a/1", "all reader objects a a-reader"),
        ("HEAD /objects/a%2F1?version=3", "all reader objects a a-reader"),
        ("GET /objects/b", "all reader objects"),
        ("GET /objects/b/../a/1", "all reader objects"),
        ("PUT /objects/a/1", "all writer objects a"),
        ("PUT /objects/b", "all writer objects"),
        ("DELETE /objects/a/1?version=3", "all writer objects a"),
        ("POST /objects/a/1", "all writer objects a"),
        ("GET /objects/", "all reader objects"),
        ("GET /objects/?prefix=a", "all reader objects"),
        ("GET /objects/?prefix=a/&delimiter=/", "all reader objects a a-reader"),
        ("GET /objects/?prefix=a%2Fb", "all reader objects a a-reader"),
        ("GET /versions/a/1?before=3", "all reader objects a a-reader"),
        ("GET /locate/a/1?all=1", "all reader objects a a-reader"),
        ("GET /locate/b", "all reader objects"),
        ("GET /cluster", "all"),
        ("GET /buckets", "all"),
        ("GET /buckets?sizes", "all"),
        ("PUT /buckets/photos?old_versions=3", "all"),
        ("PUT /buckets/photos?quota=none", "all"),
        ("PUT /buckets/photos?public=read", "all"),
        ("GET /keys", "all"),
        ("PUT /keys/LODE1?rights=read-only", "all"),
        ("DELETE /keys/LODE1", "all"),
        ("GET /drain", "all"),
        ("GET /something", "all"),
        ("GET /objects/a/1?acl", "all"),
        ("GET http://host/cluster", "all"),
    ];

    #[test]
    fn each_request_needs_its_rights() {
        for (line, expected) in CASES {
            let (method, target) = line.split_once(' ').unwrap();
            let need = Need::for_request(method, target.as_bytes());
            assert_ne!(need, Need::Nothing, "{line}");
            let may = KEYS.iter().filter(|(_, access)| need.is_met_by(&access.parse().unwrap()));
            let may: Vec<_> = may.map(|(name, _)| *name).collect();
            assert_eq!(may.join(" "), *expected, "{line}");
        }
        for target in ["/healthz", "/readyz", "/readyz?x"] {
            assert_eq!(Need::for_request("GET", target.as_bytes()), Need::Nothing, "{target}");
        }
    }

    #[test]
    fn a_misspelt_rule_changes_nothing() {
        let parse = |target: &str| AccessResource::parse(target.as_bytes());
        let access = |is_key_required| Ok(Some(AccessResource { is_key_required }));
        assert_eq!(parse("/access"), access(None));
        assert_eq!(parse("/access?key=required"), access(Some(true)));
        assert_eq!(parse("http://host/access?key=none"), access(Some(false)));
        assert_eq!((parse("/accessx"), parse("/objects/access")), (Ok(None), Ok(None)));
        for target in ["/access?key", "/access?key=off", "/access?key=none&key=required", "/access?Key=none"] {
            assert_eq!(parse(target), Err(AccessResourceError), "{target}");
        }
    }

    #[test]
    fn a_login_has_an_id_and_a_secret() {
        let secret = SecretKey::new("open sesame:".to_string());
        let login = BasicLogin::read("basic QWxhZGRpbjpvcGVuIHNlc2FtZTo=").unwrap();
        assert_eq!((login.id.as_str(), login.proves(&secret)), ("Aladdin", true));
        assert!(!alloc::format!("{login:?}").contains("sesame"));
        for other in ["", "open sesame", "open sesame:\0", "Open sesame:"] {
            assert!(!login.proves(&SecretKey::new(other.to_string())), "{other:?}");
        }
        for header in ["", "Basic", "Basic ?", "Basic QQ==", "Bearer QWxhZGRpbjpvcGVuIHNlc2FtZQ==", "Basic /zo="] {
            assert_eq!(BasicLogin::read(header), None, "{header}");
        }
    }

    #[test]
    fn a_browser_says_for_which_page_it_asks() {
        let host = Some("lode:7401");
        for (origin, fetch_site, is_other) in [
            (None, None, false),
            (Some("http://lode:7401"), None, false),
            (Some("http://lode:7402"), None, true),
            (Some("http://evil.example"), None, true),
            (Some("null"), None, true),
            (Some("http://evil.example"), Some("cross-site"), true),
            (None, Some("same-site"), true),
            // Behind a proxy that changes the header `Host`.
            (Some("https://store.example"), Some("same-origin"), false),
            (None, Some("none"), false),
        ] {
            assert_eq!(is_of_another_page(host, origin, fetch_site), is_other, "{origin:?} {fetch_site:?}");
        }
        assert!(is_of_another_page(None, Some("http://lode:7401"), None));
    }

    #[test]
    fn without_a_key_only_what_browsers_send_unasked_is_refused() {
        for (method, open, closed) in [
            ("GET", false, false),
            ("HEAD", false, false),
            ("POST", true, true),
            ("PUT", false, true),
            ("DELETE", false, true),
        ] {
            assert_eq!([false, true].map(|required| refuses_other_pages(method, required)), [open, closed], "{method}");
        }
    }

    proptest! {
        #[test]
        fn every_login_can_be_read(id in "[^:]{0,20}", secret in ".{0,20}") {
            let header = alloc::format!("Basic {}", STANDARD.encode(alloc::format!("{id}:{secret}")));
            let login = BasicLogin::read(&header).unwrap();
            prop_assert!(login.id == id && login.proves(&SecretKey::new(secret)));
        }

        #[test]
        fn no_text_makes_it_panic(method: String, target: Vec<u8>, header: String) {
            let _needed = (Need::for_request(&method, &target), AccessResource::parse(&target));
            let _read = (BasicLogin::read(&header), is_of_another_page(Some(&method), Some(&header), None));
        }
    }
}
