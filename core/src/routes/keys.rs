//! Parsing of request targets about the access keys of S3 clients. They exist only with a catalog.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use crate::auth::access_key::{Access, AccessError, AccessKeyError, KeyId, SecretKey};
use crate::base::name::escape::unescape;
use crate::http::path_and_query;

/// A resource about access keys. No response contains a secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeyResource {
    /// `/keys`: all keys.
    All,
    /// `/keys/ID`: one key.
    One {
        id: KeyId,
        /// What a PUT changes.
        change: Option<KeyChange>,
    },
}

/// What a PUT does with a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeyChange {
    /// `?rights=read-only&bucket=NAME&prefix=TEXT&level=objects&name=TEXT`: add the key. Only `rights` is required; `bucket` and
    /// `prefix` may occur several times. A header has the secret.
    Add { name: String, access: Access },
    /// `?enabled=true` or `?enabled=false`.
    Enable { is_enabled: bool },
}

/// Why a target is invalid. HTTP: 400.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KeyResourceError {
    #[error(transparent)]
    Key(#[from] AccessKeyError),
    #[error(transparent)]
    Access(#[from] AccessError),
    #[error("the access key's name is not valid percent-encoded UTF-8")]
    Name,
    #[error(
        "write PUT /keys/ID?enabled=false, or true; or PUT /keys/ID?rights=read-write&bucket=NAME&prefix=TEXT&name=TEXT with the \
         secret in the header X-Lode-Secret; and no body"
    )]
    Change,
}

impl KeyResource {
    /// Parses a target; `None` if it is not about keys.
    ///
    /// # Errors
    /// If the target is about keys but is invalid.
    pub fn parse(target: &[u8]) -> Result<Option<Self>, KeyResourceError> {
        let (path, query) = path_and_query(target);
        if path == b"/keys" || path == b"/keys/" {
            return Ok(Some(Self::All));
        }
        let Some(id) = path.strip_prefix(b"/keys/") else { return Ok(None) };
        if id.contains(&b'/') {
            return Err(AccessKeyError::Id.into());
        }
        let id = unescape(id).map_err(|_| AccessKeyError::Id)?;
        let id = str::from_utf8(&id).map_err(|_| AccessKeyError::Id)?.parse()?;
        let query = str::from_utf8(query).map_err(|_| KeyResourceError::Change)?;
        Ok(Some(Self::One { id, change: KeyChange::read(query)? }))
    }
}

/// The secret in the header `X-Lode-Secret-Escaped`, which is escaped as in a URL: headers can only have ASCII.
///
/// # Errors
/// If it is no escaped UTF-8 text.
pub fn escaped_secret(value: &str) -> Result<SecretKey, KeyResourceError> {
    let secret = unescape(value.as_bytes()).ok().and_then(|secret| String::from_utf8(secret.into_owned()).ok());
    secret.map(SecretKey::new).ok_or(AccessKeyError::Secret.into())
}

impl KeyChange {
    fn read(query: &str) -> Result<Option<Self>, KeyResourceError> {
        match query {
            "" => return Ok(None),
            "enabled=true" => return Ok(Some(Self::Enable { is_enabled: true })),
            "enabled=false" => return Ok(Some(Self::Enable { is_enabled: false })),
            _ => {}
        }
        let (names, access): (Vec<_>, Vec<_>) = query.split('&').partition(|pair| pair.starts_with("name="));
        let name = match names.as_slice() {
            [] => String::new(),
            [name] => {
                let name = unescape(name.strip_prefix("name=").unwrap_or_default().as_bytes());
                let name = name.map_err(|_| KeyResourceError::Name)?;
                str::from_utf8(&name).map_err(|_| KeyResourceError::Name)?.to_string()
            }
            [_, ..] => return Err(KeyResourceError::Change),
        };
        Ok(Some(Self::Add { name, access: Access::for_new_key(&access.join("&"))? }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(target: &str) -> Result<Option<KeyResource>, KeyResourceError> {
        KeyResource::parse(target.as_bytes())
    }

    #[test]
    fn keys_are_listed_added_and_changed() {
        let one = |change| Ok(Some(KeyResource::One { id: "LODE1".parse().unwrap(), change }));
        assert_eq!(parse("/keys"), Ok(Some(KeyResource::All)));
        assert_eq!(parse("/keys/LODE1"), one(None));
        assert_eq!(parse("/keys/LODE1?enabled=false"), one(Some(KeyChange::Enable { is_enabled: false })));
        let access = "rights=read-only&bucket=photos&prefix=a%20b/";
        let add = |name: &str| Some(KeyChange::Add { name: name.into(), access: access.parse().unwrap() });
        assert_eq!(parse(&alloc::format!("/keys/LODE1?{access}")), one(add("")));
        assert_eq!(parse(&alloc::format!("/keys/LODE1?name=%C3%A9%26&{access}")), one(add("é&")));
        assert_eq!(parse("/keys/a%2Bb%40c").unwrap(), parse("/keys/a+b@c").unwrap());
        for other in ["/", "/key", "/objects/keys", "/keysx"] {
            assert_eq!(parse(other), Ok(None), "{other}");
        }
    }

    #[test]
    fn a_new_key_works_only_with_objects_unless_it_asks_for_more() {
        for (query, stored) in [
            ("rights=read-write", "rights=read-write&level=objects"),
            ("rights=write-only", "rights=write-only&level=objects"),
            ("rights=read-write&bucket=photos", "rights=read-write&bucket=photos&level=objects"),
            ("rights=read-write&bucket=photos&level=buckets", "rights=read-write&bucket=photos"),
            ("rights=read-write&level=buckets", "rights=read-write&level=buckets"),
            ("rights=read-write&level=admin", "rights=read-write"),
            ("rights=read-only&level=objects", "rights=read-only"),
        ] {
            let Ok(Some(KeyChange::Add { access, .. })) = KeyChange::read(query) else { panic!("{query}") };
            assert_eq!(access.to_string(), stored);
            assert_eq!(Access::for_new_key(&access.to_request()), stored.parse());
        }
    }

    #[test]
    fn what_is_misspelt_changes_nothing() {
        for target in [
            "/keys/a",
            "/keys/a/b",
            "/keys/LODE1?enabled=no",
            "/keys/LODE1?name=a",
            "/keys/LODE1?name=%ff&rights=read-only",
            "/keys/LODE1?name=a&name=b&rights=read-only",
            "/keys/LODE1?rights=read-only&enabled=true",
            "/keys/LODE1?rights=read-only&buckets=photos",
            "/keys/LODE1?rights=read-write&level=root",
            "/keys/LODE1?rights=read-write&level=objects&level=admin",
            "/keys/LODE1?rights=read-write&bucket=photos&level=admin",
            "/keys/LODE1?rights=read-write&prefix=a&level=buckets",
        ] {
            assert!(parse(target).is_err(), "{target}");
        }
    }
}
