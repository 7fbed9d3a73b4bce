//! Requests and responses as they travel between clients and API servers, and how clients sign and date them. Nothing
//! here uses the core's code for S3, so that a mistake in it cannot cancel itself out.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use hmac::{Hmac, KeyInit as _, Mac as _};
use lode_core::auth::access_key::{Access, AccessKey, SecretKey};
use lode_core::base::time::WallTime;
use lode_core::s3::client::Headers;
use sha2::{Digest as _, Sha256};

use super::operator::Command;
use crate::history::s3_log::{Bytes, Told};
use crate::world::catalog::wall_time;

/// The id of the root key.
pub(super) const ROOT: &str = "root";

const SECRET: &str = "the-secret-of-all-keys";

#[derive(Debug, Clone)]
pub(crate) enum Sent {
    S3(HttpRequest),
    Signed(Signed),
    Operator(Command),
    /// The method, the target and the body of a call of administration.
    Admin(&'static str, String, String),
}

pub(super) enum Received {
    S3(HttpResponse),
    Operator(Told),
}

#[derive(Debug, Clone)]
pub(crate) struct HttpRequest {
    pub(super) method: &'static str,
    pub(super) path: String,
    /// Only the `@` in the cursor of a listing needs escaping.
    pub(super) query: Vec<(&'static str, String)>,
    pub(super) headers: Vec<(&'static str, String)>,
    pub(super) body: Bytes,
    /// The id of the key that signs it.
    pub(super) signer: Option<String>,
}

/// A request of the core's own client.
#[derive(Debug, Clone)]
pub(crate) struct Signed {
    pub(super) method: &'static str,
    pub(super) target: String,
    pub(super) headers: Headers,
    pub(super) body: Vec<u8>,
}

pub(super) struct HttpResponse {
    pub(super) status: u16,
    pub(super) headers: Vec<(String, String)>,
    pub(super) body: Vec<u8>,
    /// Whether the head was sent before the outcome was known.
    pub(super) is_late: bool,
}

impl HttpResponse {
    pub(super) fn with(mut self, name: &str, value: impl ToString) -> Self {
        self.headers.push((name.to_owned(), value.to_string()));
        self
    }

    pub(super) fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(given, _)| given == name).map(|(_, value)| value.as_str())
    }
}

impl HttpRequest {
    pub(super) fn target(&self) -> String {
        if self.query.is_empty() { self.path.clone() } else { format!("{}?{}", self.path, self.query_text()) }
    }

    fn query_text(&self) -> String {
        let mut query = self.query.clone();
        query.sort();
        query.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join("&").replace('@', "%40")
    }

    /// Adds a signature of version 4 that covers all headers and the body.
    pub(super) fn sign(&mut self, now: WallTime) {
        self.headers.push(("host", "lode".to_owned()));
        let Some(signer) = &self.signer else { return };
        let stamp = date_of(now).replace(['-', ':'], "");
        let hash = hex(&Sha256::digest(&self.body.0));
        self.headers.extend([("x-amz-date", stamp.clone()), ("x-amz-content-sha256", hash.clone())]);
        self.headers.sort();
        let lines: Vec<_> = self.headers.iter().map(|(name, value)| format!("{name}:{value}\n")).collect();
        let names = self.headers.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(";");
        let canonical = [self.method, &self.path, &self.query_text(), &lines.concat(), &names, &hash].join("\n");
        let scope = format!("{}/us-east-1/s3/aws4_request", &stamp[..8]);
        let text = format!("AWS4-HMAC-SHA256\n{stamp}\n{scope}\n{}", hex(&Sha256::digest(canonical)));
        let signature = scope.split('/').chain([&*text]).fold(format!("AWS4{SECRET}").into_bytes(), |key, text| {
            let code = Hmac::<Sha256>::new_from_slice(&key).map(|code| code.chain_update(text).finalize());
            code.map(|code| code.into_bytes().to_vec()).unwrap_or_default()
        });
        let proof = format!("Credential={signer}/{scope}, SignedHeaders={names}, Signature={}", hex(&signature));
        self.headers.push(("authorization", format!("AWS4-HMAC-SHA256 {proof}")));
    }
}

impl fmt::Display for Sent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::S3(request) => write!(f, "{} {}", request.method, request.target()),
            Self::Admin(method, target, _) | Self::Signed(Signed { method, target, .. }) => {
                write!(f, "{method} {target}")
            }
            Self::Operator(command) => write!(f, "{command:?}"),
        }
    }
}

pub(super) fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits.filter_map(|digit| char::from_digit(digit.into(), 16)).collect()
}

/// Reads a text that the simulator has made itself.
pub(crate) fn parsed<T: FromStr>(text: &str) -> T {
    text.parse().unwrap_or_else(|_| unreachable!("{text} is well-formed"))
}

/// The id of the access key with this number.
pub(super) fn user_of(number: u16) -> String {
    format!("user-{number}")
}

pub(crate) fn access_key(id: &str) -> AccessKey {
    let key = AccessKey::new(parsed(id), SecretKey::new(SECRET.to_owned()), String::new(), Access::FULL);
    key.unwrap_or_else(|error| unreachable!("this is a key: {error}"))
}

/// The days of all months since 1970, with their years and numbers.
fn months() -> impl Iterator<Item = (u64, u64, u64)> {
    (1970..10_000_u64).flat_map(|year| {
        let is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
        let days = [31, 28 + u64::from(is_leap), 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
        days.into_iter().zip(1..).map(move |(days, month)| (days, year, month))
    })
}

/// A time as `2026-12-20T00:00:00Z`.
pub(super) fn date_of(time: WallTime) -> String {
    let seconds = time.as_millis() / 1000;
    let mut day = seconds / 86_400;
    let found = months().find(|(days, ..)| day.checked_sub(*days).map(|left| day = left).is_none());
    let (_, year, month) = found.unwrap_or_default();
    let (hour, minute, second) = (seconds / 3600 % 24, seconds / 60 % 60, seconds % 60);
    format!("{year}-{month:02}-{:02}T{hour:02}:{minute:02}:{second:02}Z", day + 1)
}

/// The same with milliseconds.
pub(super) fn exact_date_of(time: WallTime) -> String {
    date_of(time).replace('Z', &format!(".{:03}Z", time.as_millis() % 1000))
}

/// How long after the beginning of the run this date is, in whole seconds.
pub(super) fn since_start(date: &str) -> Option<Duration> {
    Some(Duration::from_secs(time_of(date)?.as_millis().saturating_sub(wall_time(0).as_millis()) / 1000))
}

/// Reads a date with or without milliseconds.
pub(super) fn time_of(date: &str) -> Option<WallTime> {
    let mut numbers = date.split(|sign: char| !sign.is_ascii_digit()).map(|number| number.parse::<u64>().ok());
    let mut next = || numbers.next().flatten();
    let month = (next()?, next()?);
    let before: u64 = months().take_while(|(_, year, number)| (*year, *number) < month).map(|(days, ..)| days).sum();
    let seconds = (before + next()?.checked_sub(1)?) * 86_400 + next()? * 3600 + next()? * 60 + next()?;
    Some(WallTime::from_millis(seconds * 1000 + next().unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_are_written_and_read() {
        assert_eq!(date_of(WallTime::from_millis(951_868_799_000)), "2000-02-29T23:59:59Z");
        for seconds in [0, 59, 86_400 * 40, 86_400 * 1000] {
            let time = Duration::from_secs(seconds);
            assert_eq!(since_start(&date_of(wall_time(0) + time)), Some(time));
        }
    }
}
