//! S3 Object Lock in requests and responses: documents and headers. What a lock does is in [`crate::catalog::lock`].

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::time::Duration;

use super::error::{ErrorCode, S3Error};
use super::request::RequestHead;
use super::time::XmlTime;
use super::xml::read::{Received, document, malformed};
use super::xml::{Element, NAMESPACE};
use crate::base::time::WallTime;
use crate::catalog::lock::{DefaultRetention, LockEnd, LockMode, LockPeriod, LockRetention};
use crate::catalog::{BucketLock, Lock, LockChange};
use crate::http::conditions::date;

pub(super) const MODE: &str = "x-amz-object-lock-mode";
pub(super) const UNTIL: &str = "x-amz-object-lock-retain-until-date";
pub(super) const LEGAL_HOLD: &str = "x-amz-object-lock-legal-hold";

/// The longest default retention.
const MOST_DAYS: u32 = 36_500;
const MOST_YEARS: u32 = 100;

impl BucketLock {
    /// Parses an `ObjectLockConfiguration`.
    ///
    /// # Errors
    /// `MalformedXML`; `InvalidRetentionPeriod` if the default retention is not 1 day to 100 years long.
    pub fn read(body: &[u8]) -> Result<Self, S3Error> {
        document(body, "ObjectLockConfiguration", |root| {
            if root.word("ObjectLockEnabled")?.as_deref() != Some("Enabled") {
                return Err(malformed());
            }
            let Some(rule) = root.one("Rule")? else { return Ok(Self::default()) };
            let default = rule.one("DefaultRetention")?.ok_or_else(malformed)?;
            let period = match (default.word("Days")?, default.word("Years")?) {
                (Some(days), None) => LockPeriod::Days(count(&days, MOST_DAYS)?),
                (None, Some(years)) => LockPeriod::Years(count(&years, MOST_YEARS)?),
                (Some(_), Some(_)) | (None, None) => return Err(malformed()),
            };
            Ok(Self { default: Some(DefaultRetention { mode: mode(default)?, period }) })
        })
    }

    /// The document that [`read`](Self::read) parses.
    #[must_use]
    pub fn to_xml(self) -> String {
        Element::document("ObjectLockConfiguration", Some(NAMESPACE), |root| {
            root.text("ObjectLockEnabled", "Enabled");
            let Some(DefaultRetention { mode, period }) = self.default else { return };
            root.nested("Rule", |rule| {
                rule.nested("DefaultRetention", |default| {
                    default.text("Mode", mode.as_str());
                    match period {
                        LockPeriod::Days(days) => default.shown("Days", days),
                        LockPeriod::Years(years) => default.shown("Years", years),
                    }
                });
            });
        })
    }
}

fn count(text: &str, most: u32) -> Result<u32, S3Error> {
    let number = text.parse::<i64>().map_err(|_| malformed())?;
    let count = u32::try_from(number).ok().filter(|count| (1..=most).contains(count));
    count.ok_or_else(|| {
        let message = "Default retention period must be a positive integer value, and at most 100 years.";
        S3Error::new(ErrorCode::InvalidRetentionPeriod).with_message(message)
    })
}

fn mode(element: Received<'_, '_>) -> Result<LockMode, S3Error> {
    element.word("Mode")?.and_then(|text| text.parse().ok()).ok_or_else(malformed)
}

impl LockChange {
    /// Parses a `Retention` document. An empty one removes the retention.
    ///
    /// # Errors
    /// `MalformedXML`.
    pub fn read_retention(body: &[u8]) -> Result<Self, S3Error> {
        document(body, "Retention", |root| {
            if root.children().next().is_none() {
                return Ok(Self::Retention(None));
            }
            let until = root.word("RetainUntilDate")?.and_then(|text| read_date(&text)).ok_or_else(malformed)?;
            Ok(Self::Retention(Some(LockRetention { mode: mode(root)?, end: LockEnd::At(until) })))
        })
    }

    /// Parses a `LegalHold` document.
    ///
    /// # Errors
    /// `MalformedXML`.
    pub fn read_legal_hold(body: &[u8]) -> Result<Self, S3Error> {
        document(body, "LegalHold", |root| match root.word("Status")?.as_deref() {
            Some("ON") => Ok(Self::LegalHold(true)),
            Some("OFF") => Ok(Self::LegalHold(false)),
            Some(_) | None => Err(malformed()),
        })
    }

    /// The lock that the change sets.
    #[must_use]
    pub const fn new_lock(self) -> Lock {
        match self {
            Self::Retention(retention) => Lock { retention, legal_hold: None },
            Self::LegalHold(holds) => Lock { retention: None, legal_hold: Some(holds) },
        }
    }
}

impl Lock {
    /// Reads the lock of a new object from the headers of its upload.
    ///
    /// # Errors
    /// `InvalidArgument`.
    pub fn of_upload(head: &RequestHead<'_>) -> Result<Self, S3Error> {
        let retention = match (head.field(MODE)?, head.field(UNTIL)?) {
            (None, None) => None,
            (Some(mode), Some(until)) => {
                let parsed = mode
                    .parse::<LockMode>()
                    .map_err(|_| S3Error::argument(MODE, &mode, "Unknown wormMode directive."))?;
                let date = read_date(&until);
                let date = date.ok_or_else(|| {
                    S3Error::argument(UNTIL, &until, "The date must be written as 2026-12-20T00:00:00Z.")
                })?;
                Some(LockRetention { mode: parsed, end: LockEnd::At(date) })
            }
            (Some(_), None) | (None, Some(_)) => {
                let message = "x-amz-object-lock-retain-until-date and x-amz-object-lock-mode must both be supplied";
                return Err(S3Error::new(ErrorCode::InvalidArgument).with_message(message));
            }
        };
        let legal_hold = match head.field(LEGAL_HOLD)?.as_deref() {
            None => None,
            Some("ON") => Some(true),
            Some("OFF") => Some(false),
            Some(other) => {
                return Err(S3Error::argument(LEGAL_HOLD, other, "Legal Hold must be either of 'ON' or 'OFF'"));
            }
        };
        Ok(Self { retention, legal_hold })
    }

    /// Checks a new lock: its retention must not have ended.
    ///
    /// # Errors
    /// `InvalidArgument`.
    pub fn check_new(self, now: WallTime) -> Result<(), S3Error> {
        if self.retention.is_some_and(|retention| retention.until(now) <= now) {
            let message = "The retain until date must be in the future!";
            return Err(S3Error::new(ErrorCode::InvalidArgument).with_message(message));
        }
        Ok(())
    }

    /// The headers that tell clients about the lock of an object that was written at this time.
    #[must_use]
    pub fn headers(self, written: WallTime) -> Vec<(&'static str, String)> {
        let mut headers = Vec::new();
        if let Some(retention) = self.retention {
            headers.push((MODE, retention.mode.as_str().to_string()));
            headers.push((UNTIL, XmlTime(retention.until(written)).to_string()));
        }
        headers.extend(self.legal_hold.map(|holds| (LEGAL_HOLD, status(holds).to_string())));
        headers
    }

    /// The `Retention` document.
    ///
    /// # Errors
    /// If the object has no retention.
    pub fn retention_to_xml(self, written: WallTime) -> Result<String, S3Error> {
        let retention = self.retention.ok_or(ErrorCode::NoSuchObjectLockConfiguration)?;
        Ok(Element::document("Retention", Some(NAMESPACE), |root| {
            root.text("Mode", retention.mode.as_str());
            root.shown("RetainUntilDate", XmlTime(retention.until(written)));
        }))
    }

    /// The `LegalHold` document.
    ///
    /// # Errors
    /// If the legal hold of the object was never set.
    pub fn legal_hold_to_xml(self) -> Result<String, S3Error> {
        let holds = self.legal_hold.ok_or(ErrorCode::NoSuchObjectLockConfiguration)?;
        Ok(Element::document("LegalHold", Some(NAMESPACE), |root| root.text("Status", status(holds))))
    }
}

/// Whether the client wants to get round retentions in governance mode. It also needs the right to do so.
///
/// # Errors
/// If the header is malformed.
pub fn asks_to_bypass(head: &RequestHead<'_>) -> Result<bool, S3Error> {
    Ok(head.field("x-amz-bypass-governance-retention")?.is_some_and(|text| text.eq_ignore_ascii_case("true")))
}

/// The error for a request about locks in a bucket that has none.
#[must_use]
pub fn no_locks() -> S3Error {
    S3Error::new(ErrorCode::InvalidRequest).with_message("Bucket is missing Object Lock Configuration")
}

const fn status(holds: bool) -> &'static str {
    if holds { "ON" } else { "OFF" }
}

/// Reads a date, rounded up to a whole second: a lock must not end early.
pub(super) fn read_date(text: &str) -> Option<WallTime> {
    let date = date::read(text.trim())?;
    let fraction = text.split_once('.').map_or("", |(_, rest)| rest);
    let has_fraction = fraction.bytes().take_while(u8::is_ascii_digit).any(|digit| digit != b'0');
    Some(if has_fraction { date + Duration::from_secs(1) } else { date })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn upload(headers: &[(&str, &[u8])]) -> Result<Lock, ErrorCode> {
        Lock::of_upload(&RequestHead { method: "PUT", target: b"/", headers }).map_err(|error| error.code())
    }

    fn retention(mode: LockMode, seconds: u64) -> LockRetention {
        LockRetention { mode, end: LockEnd::At(WallTime::from_millis(1000 * seconds)) }
    }

    #[test]
    fn an_upload_can_have_a_lock() {
        let until = (UNTIL, &b"2030-01-01T00:00:00.000001Z"[..]);
        let expected = Lock { retention: Some(retention(LockMode::Compliance, 1_893_456_001)), legal_hold: Some(true) };
        assert_eq!(upload(&[(MODE, b"COMPLIANCE"), until, (LEGAL_HOLD, b"ON")]), Ok(expected));
        assert_eq!(upload(&[]), Ok(Lock::default()));
        for headers in [
            &[until][..],
            &[(MODE, b"COMPLIANCE")],
            &[(MODE, b"compliance"), until],
            &[(MODE, b"COMPLIANCE"), (UNTIL, b"tomorrow")],
            &[(LEGAL_HOLD, b"on")],
        ] {
            assert_eq!(upload(headers), Err(ErrorCode::InvalidArgument), "{headers:?}");
        }
        let told = expected.headers(WallTime::EPOCH);
        assert!(told.contains(&(UNTIL, "2030-01-01T00:00:01.000Z".to_string())), "{told:?}");
    }

    #[test]
    fn a_new_retention_ends_in_the_future() {
        let lock = Lock { retention: Some(retention(LockMode::Governance, 7)), legal_hold: None };
        assert!(lock.check_new(WallTime::from_millis(6999)).is_ok());
        assert!(lock.check_new(WallTime::from_millis(7000)).is_err());
    }

    #[test]
    fn documents_are_strict() {
        let configured = |rule: &str| {
            let text = alloc::format!(
                "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>{rule}</ObjectLockConfiguration>"
            );
            BucketLock::read(text.as_bytes()).map_err(|error| error.code())
        };
        let default =
            |text: &str| configured(&alloc::format!("<Rule><DefaultRetention>{text}</DefaultRetention></Rule>"));
        assert_eq!(configured(""), Ok(BucketLock::default()));
        let period = LockPeriod::Years(1);
        let expected = BucketLock { default: Some(DefaultRetention { mode: LockMode::Governance, period }) };
        assert_eq!(default("<Mode>GOVERNANCE</Mode><Years>1</Years>"), Ok(expected));
        for text in
            ["", "<Mode>GOVERNANCE</Mode>", "<Mode>GOVERNANCE</Mode><Days>1</Days><Years>1</Years>", "<Days>1</Days>"]
        {
            assert_eq!(default(text), Err(ErrorCode::MalformedXML), "{text}");
        }
        for days in ["0", "-1", "36501"] {
            let text = alloc::format!("<Mode>GOVERNANCE</Mode><Days>{days}</Days>");
            assert_eq!(default(&text), Err(ErrorCode::InvalidRetentionPeriod), "{days}");
        }
        assert_eq!(LockChange::read_retention(b"<Retention/>"), Ok(LockChange::Retention(None)));
        assert!(LockChange::read_retention(b"<Retention><Mode>COMPLIANCE</Mode></Retention>").is_err());
        assert!(LockChange::read_legal_hold(b"<LegalHold/>").is_err());
    }

    proptest! {
        #[test]
        fn what_is_written_is_read_back(days in 1..=MOST_DAYS, is_strict: bool, holds: bool) {
            let mode = if is_strict { LockMode::Compliance } else { LockMode::Governance };
            let lock = BucketLock { default: Some(DefaultRetention { mode, period: LockPeriod::Days(days) }) };
            prop_assert_eq!(BucketLock::read(lock.to_xml().as_bytes()), Ok(lock));
            let retention = retention(mode, days.into());
            let lock = Lock { retention: Some(retention), legal_hold: Some(holds) };
            let text = lock.retention_to_xml(WallTime::EPOCH).unwrap();
            prop_assert_eq!(LockChange::read_retention(text.as_bytes()), Ok(LockChange::Retention(Some(retention))));
            let text = lock.legal_hold_to_xml().unwrap();
            prop_assert_eq!(LockChange::read_legal_hold(text.as_bytes()), Ok(LockChange::LegalHold(holds)));
        }
    }
}
