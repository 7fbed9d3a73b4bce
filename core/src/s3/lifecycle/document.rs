//! The document `LifecycleConfiguration`, in which clients send and receive the rules.

use alloc::borrow::Cow;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::filter::Filter;
use super::{Expiration, Lifecycle, MAX_ID_CHARACTERS, MAX_RULES, NoncurrentExpiration, Rule};
use crate::base::time::WallTime;
use crate::http::conditions::date;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::time::XmlTime;
use crate::s3::timestamp::Timestamp;
use crate::s3::xml::read::{Received, document};
use crate::s3::xml::{Element, NAMESPACE};

const DAY_MILLIS: u64 = 24 * 3600 * 1000;

/// The largest number of days, as on S3.
const MAX_DAYS: u64 = i32::MAX as u64;

/// The most versions that a rule can keep in spite of their age, as on S3.
const MAX_KEPT: u64 = 100;

const ALL_VERSIONS: &str = "ExpiredObjectAllVersions";

impl Lifecycle {
    /// Reads the rules that a client wants to set. Rules without an ID get one: `rule-` and their number.
    ///
    /// # Errors
    /// The error of S3 for a document that it would refuse. `NotImplemented` if a rule is to move objects to another
    /// storage class.
    pub fn read(body: &[u8]) -> Result<Self, S3Error> {
        document(body, "LifecycleConfiguration", |root| {
            refuse_others(root, &["Rule"])?;
            let count = root.children().count();
            if count == 0 {
                return Err(malformed("There must be at least one rule. DeleteBucketLifecycle removes all."));
            }
            if count > MAX_RULES {
                let message = format!("There are {count} rules. A bucket can have at most {MAX_RULES}.");
                return Err(S3Error::new(ErrorCode::InvalidRequest).with_message(message));
            }
            let mut rules = Vec::with_capacity(count);
            for (number, rule) in (1..).zip(root.children()) {
                rules.push(
                    Rule::read(rule).map_err(|error| if count == 1 { error } else { in_rule(error, number, rule) })?,
                );
            }
            name(&mut rules)?;
            Ok(Self(rules))
        })
    }

    /// The document with these rules.
    #[must_use]
    pub fn to_xml(&self) -> String {
        Element::document("LifecycleConfiguration", Some(NAMESPACE), |root| {
            for rule in &self.0 {
                root.nested("Rule", |element| rule.write(element));
            }
        })
    }
}

/// Adds to an error's message which of several rules it is about.
fn in_rule(error: S3Error, number: usize, rule: Received<'_, '_>) -> S3Error {
    let id = rule.word("ID").ok().flatten().map(|id| format!(", with the ID {id:.80}")).unwrap_or_default();
    let message = format!("Rule {number}{id}: {}", error.message());
    error.with_message(message)
}

/// Gives an ID to each rule that has none, and checks that no two are the same.
fn name(rules: &mut [Rule]) -> Result<(), S3Error> {
    let mut ids = BTreeSet::new();
    for rule in rules.iter().filter(|rule| !rule.id.is_empty()) {
        if !ids.insert(rule.id.clone()) {
            let message = "Rule ID must be unique. Found same ID for more than one rule.";
            return Err(S3Error::argument("ID", &rule.id, message));
        }
    }
    let mut number = 0;
    for rule in rules.iter_mut() {
        number += 1;
        while rule.id.is_empty() {
            let id = format!("rule-{number}");
            if ids.insert(id.clone()) {
                rule.id = id;
            } else {
                number += 1;
            }
        }
    }
    Ok(())
}

impl Rule {
    fn read(rule: Received<'_, '_>) -> Result<Self, S3Error> {
        refuse_others(
            rule,
            &[
                "ID",
                "Prefix",
                "Filter",
                "Status",
                "Expiration",
                "NoncurrentVersionExpiration",
                "AbortIncompleteMultipartUpload",
                "Transition",
                "NoncurrentVersionTransition",
            ],
        )?;
        let id = rule.one("ID")?.map(Received::text).unwrap_or_default();
        if id.chars().count() > MAX_ID_CHARACTERS {
            return Err(S3Error::argument("ID", &id, "ID length should not exceed allowed limit of 255"));
        }
        let is_enabled = match rule.word("Status")?.as_deref() {
            Some("Enabled") => true,
            Some("Disabled") => false,
            Some(_) | None => return Err(malformed("The Status of a rule must be Enabled or Disabled.")),
        };
        let filter = Filter::read(rule)?;
        refuse_transitions(rule)?;
        let expiration = rule.one("Expiration")?.map(Expiration::read).transpose()?;
        let all_versions = rule.one("Expiration")?.map(|element| flag(element, ALL_VERSIONS)).transpose()?;
        let expires_all_versions = all_versions.flatten() == Some(true);
        if expires_all_versions && (!matches!(expiration, Some(Expiration::Days(_))) || filter.asks_for_content()) {
            return Err(invalid(
                "ExpiredObjectAllVersions needs Days, and cannot be used with tags or sizes of objects.",
            ));
        }
        let noncurrent = rule.one("NoncurrentVersionExpiration")?.map(NoncurrentExpiration::read).transpose()?;
        let abort_after = rule.one("AbortIncompleteMultipartUpload")?.map(|abort| {
            refuse_others(abort, &["DaysAfterInitiation"])?;
            days(abort, "DaysAfterInitiation")?.ok_or_else(|| missing("DaysAfterInitiation"))
        });
        let abort_after = abort_after.transpose()?;
        if expiration.is_none() && noncurrent.is_none() && abort_after.is_none() {
            return Err(invalid("At least one action needs to be specified in a rule."));
        }
        if filter.asks_for_content() {
            if matches!(expiration, Some(Expiration::Markers(_))) {
                return Err(invalid("ExpiredObjectDeleteMarker cannot be specified with tags or sizes of objects."));
            }
            if abort_after.is_some() {
                return Err(invalid(
                    "AbortIncompleteMultipartUpload cannot be specified with tags or sizes of objects.",
                ));
            }
        }
        Ok(Self { id, is_enabled, filter, expiration, expires_all_versions, noncurrent, abort_after })
    }

    fn write(&self, rule: &mut Element<'_>) {
        rule.text("ID", &self.id);
        self.filter.write(rule);
        rule.text("Status", if self.is_enabled { "Enabled" } else { "Disabled" });
        if let Some(expiration) = self.expiration {
            rule.nested("Expiration", |element| match expiration {
                Expiration::Days(days) => {
                    element.shown("Days", days);
                    if self.expires_all_versions {
                        element.shown(ALL_VERSIONS, true);
                    }
                }
                Expiration::Date(date) => element.shown("Date", XmlTime(date)),
                Expiration::Markers(are_removed) => element.shown("ExpiredObjectDeleteMarker", are_removed),
            });
        }
        if let Some(NoncurrentExpiration { days, keep }) = self.noncurrent {
            rule.nested("NoncurrentVersionExpiration", |element| {
                if days > 0 {
                    element.shown("NoncurrentDays", days);
                }
                if keep > 0 {
                    element.shown("NewerNoncurrentVersions", keep);
                }
            });
        }
        if let Some(days) = self.abort_after {
            rule.nested("AbortIncompleteMultipartUpload", |element| element.shown("DaysAfterInitiation", days));
        }
    }
}

impl Expiration {
    fn read(expiration: Received<'_, '_>) -> Result<Self, S3Error> {
        refuse_others(expiration, &["Days", "Date", "ExpiredObjectDeleteMarker", ALL_VERSIONS])?;
        let removes_markers = flag(expiration, "ExpiredObjectDeleteMarker")?;
        match (days(expiration, "Days")?, midnight(expiration)?, removes_markers) {
            (Some(days), None, None | Some(false)) => Ok(Self::Days(days)),
            (None, Some(date), None | Some(false)) => Ok(Self::Date(date)),
            (None, None, Some(are_removed)) => Ok(Self::Markers(are_removed)),
            _ => Err(malformed("An Expiration must have exactly one of Days, Date and ExpiredObjectDeleteMarker.")),
        }
    }
}

impl NoncurrentExpiration {
    fn read(expiration: Received<'_, '_>) -> Result<Self, S3Error> {
        refuse_others(expiration, &["NoncurrentDays", "NewerNoncurrentVersions"])?;
        let days = days(expiration, "NoncurrentDays")?;
        let keep = match number(expiration, "NewerNoncurrentVersions")? {
            None => 0,
            Some(keep @ 1..=MAX_KEPT) => u32::try_from(keep).unwrap_or(u32::MAX),
            Some(keep) => {
                let message = "'NewerNoncurrentVersions' must be a whole number from 1 to 100";
                return Err(S3Error::argument("NewerNoncurrentVersions", &format!("{keep}"), message));
            }
        };
        // As in MinIO, a rule with only a number of versions removes the others at once.
        let days = days.or((keep > 0).then_some(0)).ok_or_else(|| missing("NoncurrentDays"))?;
        Ok(Self { days, keep })
    }
}

/// Lode stores objects of all storage classes in the same way, so there is nowhere to move them.
fn refuse_transitions(rule: Received<'_, '_>) -> Result<(), S3Error> {
    let mut transitions = rule.all("Transition").chain(rule.all("NoncurrentVersionTransition")).peekable();
    if transitions.peek().is_none() {
        return Ok(());
    }
    transitions.try_for_each(|transition| midnight(transition).map(drop))?;
    let message = "Transitions to other storage classes are not implemented: all objects are stored in the same way. \
                   Remove them from the rules.";
    Err(S3Error::new(ErrorCode::NotImplemented).with_message(message))
}

/// The only child with this name, if any, as `true` or `false`.
fn flag(element: Received<'_, '_>, name: &'static str) -> Result<Option<bool>, S3Error> {
    let Some(text) = element.word(name)? else { return Ok(None) };
    text.to_ascii_lowercase().parse().map(Some).map_err(|_| malformed(format!("{name} must be true or false.")))
}

/// The only child with this name, if any, as a number of days.
fn days(element: Received<'_, '_>, name: &'static str) -> Result<Option<u32>, S3Error> {
    let Some(days) = number(element, name)? else { return Ok(None) };
    let days = u32::try_from(days).ok().filter(|days| (1..=MAX_DAYS).contains(&u64::from(*days)));
    days.map(Some).ok_or_else(|| {
        let text = element.word(name).ok().flatten().unwrap_or_default();
        S3Error::argument(name, &text, format!("'{name}' must be a positive integer of at most {MAX_DAYS}"))
    })
}

/// The only child with this name, if any, as a number.
pub(super) fn number(element: Received<'_, '_>, name: &'static str) -> Result<Option<u64>, S3Error> {
    let Some(child) = element.one(name)? else { return Ok(None) };
    let text = child.text();
    let text = text.trim();
    if text.strip_prefix('-').is_some_and(|digits| digits.parse::<u64>().is_ok()) {
        return Err(S3Error::argument(name, text, format!("'{name}' must not be negative")));
    }
    // One above the highest number could not be compared with.
    let number = text.parse::<u64>().ok().filter(|number| *number < u64::MAX);
    number.map(Some).ok_or_else(|| malformed(format!("{name} must be a whole number.")))
}

/// The child `Date`, if there is one.
fn midnight(element: Received<'_, '_>) -> Result<Option<WallTime>, S3Error> {
    let Some(text) = element.word("Date")? else { return Ok(None) };
    let date = ["", "Z", "T00:00:00Z"].into_iter().find_map(|rest| date::read(&format!("{text}{rest}")));
    // Python writes a space before the time.
    let date = date.or_else(|| text.parse().ok().map(|Timestamp(time)| time));
    let date = date.ok_or_else(|| malformed("A Date must be written as 2026-12-20T00:00:00Z."))?;
    if date.as_millis().is_multiple_of(DAY_MILLIS) {
        return Ok(Some(date));
    }
    Err(S3Error::argument("Date", &text, "'Date' must be at midnight GMT"))
}

/// Refuses an element with other children than these, which would have no effect.
pub(super) fn refuse_others(element: Received<'_, '_>, known: &[&str]) -> Result<(), S3Error> {
    match element.children().find(|child| !known.contains(&child.name())) {
        None => Ok(()),
        Some(other) => {
            let name: String = other.name().chars().take(80).collect();
            Err(malformed(format!("{} has no element {name}.", element.name())))
        }
    }
}

fn missing(name: &str) -> S3Error {
    malformed(format!("{name} is missing."))
}

pub(super) fn malformed(message: impl Into<Cow<'static, str>>) -> S3Error {
    S3Error::new(ErrorCode::MalformedXML).with_message(message)
}

fn invalid(message: &'static str) -> S3Error {
    S3Error::new(ErrorCode::InvalidRequest).with_message(message)
}
