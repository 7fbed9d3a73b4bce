//! Sessions of the console. No server stores them: the secret of the key proves them. So they work on every API server,
//! survive a restart, and end with their key. The catalog lists those that were [logged out](crate::catalog::logouts).
//!
//! A session has two halves, and neither works alone or tells the secret:
//!
//! | half | where the browser keeps it | who else can get it |
//! |---|---|---|
//! | the [`Session`] | in the storage of the console's origin | logs of proxies: downloads have it in their address |
//! | its proof | in a cookie that scripts cannot read | servers at other ports of the host: cookies ignore ports |

use alloc::format;
use alloc::string::{String, ToString as _};
use core::fmt;
use core::str::FromStr;
use core::time::Duration;

use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::{Digest as _, Sha256};

use crate::auth::access_key::{AccessKey, AnyKeyId, KeyId};
use crate::base::name::escape::{escape_except, unescape};
use crate::base::time::WallTime;
use crate::base::{decimal, hex};
use crate::catalog::logouts::SessionId;
use crate::http::path_and_query;
use crate::routes::versions::parameter;

/// The header with the session. A query parameter with this name serves where the browser itself sends the request.
pub const SESSION_HEADER: &str = "x-lode-session";

const LASTS: Duration = Duration::from_secs(12 * 60 * 60);

/// How far the clock of the server that began a session may be ahead of this one's.
const MAX_CLOCK_SKEW: Duration = Duration::from_secs(60 * 60);

/// The names of the cookies begin with this.
const COOKIE: &str = "lode-session-";

/// What a browser claims: whose key it has used, and until when. In text it is `KEY~MILLISECONDS~NONCE`. After single
/// sign-on, `~TOKEN` follows, which has the claims of that sign-in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Session {
    key: KeyId,
    ends: WallTime,
    nonce: [u8; 16],
    token: Option<String>,
}

/// Why a session does not count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SessionError {
    #[error("this needs a console session: log in")]
    Missing,
    #[error("the session has expired: log in again")]
    Ended,
    #[error("the session was logged out: log in again")]
    LoggedOut,
    #[error("the browser has not sent the session cookie: allow cookies for this address, and log in again")]
    NoCookie,
}

impl Session {
    /// A session for a client that has proven to have this key. `nonce` must be random.
    #[must_use]
    pub fn begin(key: &AccessKey, now: WallTime, nonce: [u8; 16]) -> Self {
        Self { key: key.id.clone(), ends: now + LASTS, nonce, token: key.console_token().map(String::from) }
    }

    /// The session in the query of this target.
    ///
    /// # Errors
    /// If there is none.
    pub fn in_target(target: &[u8]) -> Result<Self, SessionError> {
        parameter(path_and_query(target).1, SESSION_HEADER).ok().flatten().ok_or(SessionError::Missing)?.parse()
    }

    #[must_use]
    pub const fn key(&self) -> &KeyId {
        &self.key
    }

    pub(crate) fn id(&self) -> SessionId {
        SessionId::new(self.ends, self.nonce)
    }

    pub(crate) fn token(&self) -> Option<&str> {
        self.token.as_deref()
    }

    /// Checks what can be checked without the key. `cookies` is the value of the header `Cookie`.
    ///
    /// # Errors
    /// If the time is over, or no proof came with the session.
    pub fn check(&self, now: WallTime, cookies: &[u8]) -> Result<(), SessionError> {
        // A client with the secret can make up a session with any expiry, and its logout would be stored until then.
        if now >= self.ends || self.ends > now + LASTS + MAX_CLOCK_SKEW {
            return Err(SessionError::Ended);
        }
        proofs(cookies).next().map(drop).ok_or(SessionError::NoCookie)
    }

    /// Whether one of the cookies proves that the session is of this key. The time that this takes tells nothing about the
    /// right proof.
    #[must_use]
    pub fn is_proven(&self, key: &AccessKey, cookies: &[u8]) -> bool {
        let code = self.code(key);
        proofs(cookies).any(|proof| code.clone().verify_slice(&proof).is_ok()) && key.is_enabled && key.id == self.key
    }

    /// The value of the header `Set-Cookie` that gives the proof to a browser that knows the console under this host.
    #[must_use]
    pub fn cookie(&self, key: &AccessKey, host: &str, is_secure: bool) -> String {
        cookie(host, &digits(&self.code(key).finalize().into_bytes().into()), LASTS, is_secure)
    }

    /// It covers the key's time of creation, so that a key that is deleted and added again has no old sessions.
    fn code(&self, key: &AccessKey) -> Hmac<Sha256> {
        let Ok(code) = Hmac::<Sha256>::new_from_slice(key.secret.expose().as_bytes()) else {
            unreachable!("an HMAC takes keys of every length")
        };
        code.chain_update(format!("lode console session 1\n{self}\n{}", key.created.as_millis()))
    }
}

/// The value of the header `Set-Cookie` that removes the proof.
#[must_use]
pub fn ended_cookie(host: &str, is_secure: bool) -> String {
    cookie(host, "", Duration::ZERO, is_secure)
}

/// The name depends on the port, so that two consoles on one host keep their sessions. Without a `Path`, browsers take the
/// folder of `/session` as they see it, which is right behind every proxy.
fn cookie(host: &str, value: &str, lasts: Duration, is_secure: bool) -> String {
    let name: String = digits(&Sha256::digest(host).into()).chars().take(8).collect();
    let secure = if is_secure { "; Secure" } else { "" };
    format!("{COOKIE}{name}={value}; Max-Age={}; HttpOnly; SameSite=Strict{secure}", lasts.as_secs())
}

fn digits(bytes: &[u8; 32]) -> String {
    String::from_utf8_lossy(hex::digits(bytes).as_flattened()).to_string()
}

/// A request is one guess at a secret for each of these, so few count.
fn proofs(cookies: &[u8]) -> impl Iterator<Item = [u8; 32]> {
    let proof = |cookie: &[u8]| {
        let (name, value) = str::from_utf8(cookie).ok()?.trim().split_once('=')?;
        hex::read(value).filter(|_| name.starts_with(COOKIE))
    };
    cookies.split(|byte| *byte == b';').filter_map(proof).take(16)
}

impl fmt::Display for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let stays = |byte: u8| byte.is_ascii_alphanumeric() || b".-_@+".contains(&byte);
        write!(f, "{}~{}~", escape_except(self.key.as_str().as_bytes(), stays), self.ends.as_millis())?;
        hex::write(f, &self.nonce)?;
        self.token.iter().try_for_each(|token| write!(f, "~{token}"))
    }
}

impl FromStr for Session {
    type Err = SessionError;

    fn from_str(text: &str) -> Result<Self, SessionError> {
        let read = || {
            let (key, rest) = text.split_once('~')?;
            let (ends, rest) = rest.split_once('~')?;
            let (nonce, token) = rest.split_once('~').map_or((rest, None), |(nonce, token)| (nonce, Some(token)));
            Some(Self {
                key: str::from_utf8(&unescape(key.as_bytes()).ok()?).ok()?.parse::<AnyKeyId>().ok()?.0,
                ends: WallTime::from_millis(decimal::read(ends)?),
                nonce: hex::read(nonce)?,
                token: token.map(String::from),
            })
        };
        read().ok_or(SessionError::Missing)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::auth::access_key::{Access, SecretKey};

    fn key(id: &str, secret: &str) -> AccessKey {
        AccessKey::new(id.parse().unwrap(), SecretKey::new(secret.into()), String::new(), Access::FULL).unwrap()
    }

    fn sent(session: &Session, key: &AccessKey) -> String {
        let cookie = session.cookie(key, "lode.test:9001", false);
        format!("other=é; {COOKIE}elsewhere={}; {}", "0".repeat(64), cookie.split(';').next().unwrap())
    }

    proptest! {
        #[test]
        fn a_proof_fits_only_its_session_and_its_key(id in "[a-z.@+_-]{3,20}", secret in "[!-~]{8,200}", nonce: [u8; 16], now in 0..1_u64 << 50) {
            let (key, now) = (key(&id, &secret), WallTime::from_millis(now));
            let session = Session::begin(&key, now, nonce);
            let cookies = sent(&session, &key);
            let is_proven = |session: &Session, key: &AccessKey| session.is_proven(key, cookies.as_bytes());
            prop_assert_eq!(session.to_string().parse(), Ok(session.clone()));
            prop_assert!(is_proven(&session, &key));
            let others = [
                self::key(&id, &format!("{secret}!")),
                self::key("another-key-of-this-store", &secret),
                AccessKey { is_enabled: false, ..key.clone() },
                AccessKey { created: WallTime::from_millis(1), ..key.clone() },
            ];
            prop_assert!(!others.iter().any(|other| is_proven(&session, other)));
            let longer = Session::begin(&key, now + Duration::from_millis(1), nonce);
            prop_assert!(!is_proven(&longer, &key) && !is_proven(&Session::begin(&key, now, nonce.map(|byte| !byte)), &key));
        }
    }

    #[test]
    fn a_session_needs_its_cookie_and_ends() {
        let key = key("a+b", "the-secret");
        let session = Session::begin(&key, WallTime::EPOCH, [7; 16]);
        let cookies = sent(&session, &key);
        assert_eq!(session.check(WallTime::EPOCH, cookies.as_bytes()), Ok(()));
        assert_eq!(session.check(WallTime::EPOCH + LASTS, cookies.as_bytes()), Err(SessionError::Ended));
        assert_eq!(session.check(WallTime::EPOCH, b"other=1"), Err(SessionError::NoCookie));
        let target = format!("/photos/a?x=1&{SESSION_HEADER}={}", session.to_string().replace('+', "%2B"));
        assert_eq!(Session::in_target(target.as_bytes()), Ok(session));
    }
}
