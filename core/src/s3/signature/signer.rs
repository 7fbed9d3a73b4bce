//! Signs requests, as clients do. For the links of the console, and for programs that measure or test S3 stores.

use alloc::borrow::Cow;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use sha2::{Digest as _, Sha256};

use super::key::sign_version_2;
use super::payload::PayloadText;
use super::version4::{ALGORITHM, Place, Version4};
use super::{Scope, SigningKey, canonical};
use crate::auth::access_key::SecretKey;
use crate::base::hex;
use crate::base::name::escape::{escape_except, is_unreserved};
use crate::base::time::WallTime;
use crate::s3::client::Headers;
use crate::s3::error::S3Error;
use crate::s3::request::{Part, RequestHead, canonical as canonical_spelling};
use crate::s3::time::stamp;

/// The headers that are signed besides the host. The content of the body is not.
const UNSIGNED: &[u8] = b"UNSIGNED-PAYLOAD";

/// A client's key, ready to sign requests to one region.
#[derive(Debug, Clone)]
pub struct Signer {
    access_key: String,
    secret: SecretKey,
    scope: Scope,
    /// That of the scope.
    key: SigningKey,
}

impl Signer {
    /// `now` is the time of the first requests. Signatures of another day take longer.
    #[must_use]
    pub fn new(access_key: &str, secret: SecretKey, region: &str, now: WallTime) -> Self {
        let scope = scope_of(&stamp(now), region);
        Self { access_key: access_key.to_string(), key: SigningKey::derive(&secret, &scope), secret, scope }
    }

    /// The headers that sign this request, each with its line end. `target` is the path with the query, and `host` the
    /// value of the header `Host`. The signature does not cover the body.
    ///
    /// # Errors
    /// If the target is not escaped correctly.
    pub fn sign(&self, method: &str, target: &str, host: &str, now: WallTime) -> Result<String, S3Error> {
        let stamp = stamp(now);
        let headers: [(&str, &[u8]); 3] =
            [("host", host.as_bytes()), ("x-amz-content-sha256", UNSIGNED), ("x-amz-date", &stamp)];
        let head = RequestHead { method, target: target.as_bytes(), headers: &headers };
        let signed_headers = "host;x-amz-content-sha256;x-amz-date";
        Ok(alloc::format!(
            "x-amz-content-sha256: {}\r\nx-amz-date: {}\r\nauthorization: {ALGORITHM} Credential={}, \
             SignedHeaders={signed_headers}, Signature={}\r\n",
            text(UNSIGNED),
            text(&stamp),
            self.credential(&stamp),
            self.signature(&head, stamp, signed_headers, Place::Header)?,
        ))
    }

    /// Adds the headers that sign a request. Names are in lower case. Ranges and conditions stay unsigned, because proxies
    /// change them. The body is covered if `x-amz-content-sha256` has its hash.
    ///
    /// # Errors
    /// If the target is not escaped correctly.
    #[doc(hidden)]
    pub fn sign_headers(
        &self,
        method: &str,
        target: &str,
        host: &str,
        headers: &mut Headers,
        now: WallTime,
    ) -> Result<(), S3Error> {
        let stamp = stamp(now);
        headers.push("x-amz-date", text(&stamp));
        if headers.get("x-amz-content-sha256").is_none() {
            headers.push("x-amz-content-sha256", text(UNSIGNED));
        }
        let starts = ["x-amz-", "x-lode-", "content-md5", "content-type"];
        let sent: Vec<_> = headers.bytes().collect();
        let signed = sent.iter().filter(|(name, _)| starts.iter().any(|start| name.starts_with(start)));
        let signed = signed.map(|(name, value)| (*name, &**value));
        let signed: Vec<_> = signed.chain([("host", host.as_bytes())]).collect();
        let mut names: Vec<_> = signed.iter().map(|(name, _)| *name).collect();
        names.sort_unstable();
        names.dedup();
        let (names, head) = (names.join(";"), RequestHead { method, target: target.as_bytes(), headers: &signed });
        let (credential, signature) = (self.credential(&stamp), self.signature(&head, stamp, &names, Place::Header)?);
        let value = alloc::format!("{ALGORITHM} Credential={credential}, SignedHeaders={names}, Signature={signature}");
        headers.push("authorization", value);
        Ok(())
    }

    /// The target of a link for a GET that works for so many seconds. `start` is its beginning, and ends with `?` or `&`.
    pub(crate) fn presign(&self, start: &str, host: &str, seconds: u64, now: WallTime) -> Result<String, S3Error> {
        let stamp = stamp(now);
        let target = alloc::format!(
            "{start}X-Amz-Algorithm={ALGORITHM}&X-Amz-Credential={}&X-Amz-Date={}&X-Amz-Expires={seconds}&X-Amz-SignedHeaders=host",
            escape_except(self.credential(&stamp).as_bytes(), is_unreserved),
            text(&stamp),
        );
        let head = RequestHead { method: "GET", target: target.as_bytes(), headers: &[("host", host.as_bytes())] };
        Ok(alloc::format!("{target}&X-Amz-Signature={}", self.signature(&head, stamp, "host", Place::Query)?))
    }

    /// The parameters that sign a GET with version 2, whose links can work for longer than a week. `resource` is the escaped
    /// path, with the signed parameters unescaped.
    pub(crate) fn presign_version_2(&self, resource: &str, end: WallTime) -> String {
        let second = end.as_millis() / 1000;
        let signature = sign_version_2(&self.secret, &alloc::format!("GET\n\n\n{second}\n{resource}"));
        let [id, signature] = [&self.access_key, &signature].map(|text| escape_except(text.as_bytes(), is_unreserved));
        alloc::format!("AWSAccessKeyId={id}&Expires={second}&Signature={signature}")
    }

    fn credential(&self, stamp: &[u8; 16]) -> String {
        let mut credential = self.access_key.clone().into_bytes();
        credential.push(b'/');
        scope_of(stamp, self.scope.region()).write(&mut |bytes| credential.extend_from_slice(bytes));
        text(&credential)
    }

    fn signature(
        &self,
        head: &RequestHead<'_>,
        stamp: [u8; 16],
        signed: &str,
        place: Place,
    ) -> Result<String, S3Error> {
        let scope = scope_of(&stamp, self.scope.region());
        let key = if scope == self.scope {
            Cow::Borrowed(&self.key)
        } else {
            Cow::Owned(SigningKey::derive(&self.secret, &scope))
        };
        let payload = head.header("x-amz-content-sha256")?.map_or(Ok(PayloadText::Unsigned), PayloadText::read)?;
        let unsigned = Version4 { stamp, signed_headers: signed.into(), signature: [0; 32], payload, place };
        let mut hash = Sha256::new();
        let path = canonical_spelling(head.path(), Part::Path)?;
        canonical::write(head, &path, &unsigned, &mut |bytes| hash.update(bytes))?;
        Ok(text(hex::digits(&key.sign(&unsigned.string_to_sign(&scope, &hash.finalize().into()))).as_flattened()))
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn scope_of(stamp: &[u8; 16], region: &str) -> Scope {
    let mut day = [0; 8];
    day.iter_mut().zip(stamp).for_each(|(day, digit)| *day = *digit);
    Scope::new(day, region)
}

#[cfg(test)]
mod tests {
    use super::super::{Claim, Payload};
    use super::*;

    #[test]
    fn a_server_accepts_what_is_signed_here() {
        let now = WallTime::from_millis(1_800_000_000_000);
        let secret = || SecretKey::new("a-secret".into());
        let signer = Signer::new("me", secret(), "us-east-1", now);
        let a_day = core::time::Duration::from_secs(86_400);
        for (method, target, at) in [
            ("GET", "/bucket/a%20b?partNumber=1&uploadId=0f", now),
            ("POST", "/bucket/a?uploads", now),
            ("PUT", "/bucket/a", now + a_day),
        ] {
            let lines = signer.sign(method, target, "localhost:7601", at).unwrap();
            let headers = lines.lines().map(|line| line.split_once(": ").unwrap());
            let headers = headers.map(|(name, value)| (name, value.as_bytes()));
            let headers: Vec<_> = headers.chain([("Host", &b"localhost:7601"[..])]).collect();
            let head = RequestHead { method, target: target.as_bytes(), headers: &headers };
            let claim = Claim::read(&head, &[], at).unwrap().unwrap();
            let key = SigningKey::derive(&secret(), claim.scope());
            assert!(matches!(claim.verify(&head, &key), Ok(Payload::Unsigned)), "{target}: {lines}");
            let other = RequestHead { target: b"/bucket/b", ..head };
            assert!(claim.verify(&other, &key).is_err());
        }
    }
}
