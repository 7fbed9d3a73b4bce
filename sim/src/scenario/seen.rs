//! Checks on a run. This module looks at what clients were told; [`inside`] looks at what clients cannot see.

mod inside;

use std::time::Duration;

use lode_core::base::time::Instant;

use super::story::micros;
use crate::history::outcome::Run;
use crate::history::{Asked, Call, ContentId, Outcome};

/// A finished run to check. A failed check returns a sentence that says what was wrong. All times are seconds of the
/// plan.
#[derive(Debug, Clone, Copy)]
pub struct Seen<'a> {
    run: &'a Run,
}

/// Converts a second of the plan to an instant.
#[must_use]
pub fn second(seconds: f64) -> Instant {
    Instant::START + Duration::from_micros(micros(seconds))
}

impl<'a> Seen<'a> {
    #[must_use]
    pub const fn new(run: &'a Run) -> Self {
        Self { run }
    }

    /// The calls that the plan's clients began in `from..until`.
    pub fn calls(self, from: f64, until: f64) -> impl Iterator<Item = &'a Call> {
        let (from, until) = (second(from), second(until));
        // The simulator makes some calls of its own at the end, which belong to no operation of the plan.
        let calls = self.run.history.calls.iter().filter(|call| call.operation.is_some());
        calls.filter(move |call| from <= call.began && call.began < until)
    }

    /// The call that a client began at this second.
    pub fn call(self, at: f64) -> Result<&'a Call, String> {
        let mut calls = self.run.history.calls.iter().filter(|call| call.began == second(at));
        match (calls.next(), calls.next()) {
            (Some(call), None) => Ok(call),
            (None, _) => Err(format!("there is no request at {at} s")),
            (Some(_), Some(_)) => Err(format!("there are several requests at {at} s")),
        }
    }

    /// How long the client that called at this second had to wait.
    pub fn took(self, at: f64) -> Result<Duration, String> {
        let call = self.call(at)?;
        waited(call).ok_or_else(|| format!("{}: it was never answered", told(call)))
    }

    /// Checks that the call of this second was answered, or broke off, within `seconds`.
    pub fn within(self, at: f64, seconds: f64) -> Result<(), String> {
        expect_within(self.call(at)?, seconds)
    }

    /// Checks that the client that called at this second had to wait for at least `seconds`.
    pub fn not_before(self, at: f64, seconds: f64) -> Result<(), String> {
        let took = self.took(at)?;
        ensure(took >= second(seconds) - Instant::START, || {
            format!("the request at {at} s took {took:?}, but should take at least {seconds} s in this scenario")
        })
    }

    /// Checks that the call of this second took between `least` and `most` seconds.
    pub fn took_between(self, at: f64, least: f64, most: f64) -> Result<(), String> {
        self.not_before(at, least)?;
        self.within(at, most)
    }

    /// Checks that every call begun in `from..until` was answered, or broke off, within `seconds`.
    pub fn all_within(self, from: f64, until: f64, seconds: f64) -> Result<(), String> {
        self.calls(from, until).try_for_each(|call| expect_within(call, seconds))
    }

    /// Checks that every call begun in `from..until` had this outcome.
    pub fn all_ended(self, from: f64, until: f64, expected: &Outcome) -> Result<(), String> {
        self.calls(from, until).try_for_each(|call| expect_outcome(call, expected))
    }

    /// Checks that the call of this second had this outcome.
    pub fn outcome(self, at: f64, expected: &Outcome) -> Result<(), String> {
        expect_outcome(self.call(at)?, expected)
    }

    /// Checks that the PUT of this second was answered with 200.
    pub fn stored(self, at: f64) -> Result<(), String> {
        self.outcome(at, &Outcome::Stored)
    }

    /// Checks that the PUT or DELETE of this second created this version.
    pub fn wrote(self, at: f64, version: u64) -> Result<(), String> {
        let call = self.call(at)?;
        let written = matches!(call.outcome, Outcome::Stored | Outcome::Removed);
        ensure(written && call.told_version == Some(version), || {
            format!("{}, as version {:?} instead of {version}", told(call), call.told_version)
        })
    }

    /// Checks that the call of this second was answered with 404.
    pub fn missing(self, at: f64) -> Result<(), String> {
        self.outcome(at, &Outcome::Missing)
    }

    /// Checks that the call of this second was refused with this status and error code.
    pub fn refused(self, at: f64, status: u16, code: &'static str) -> Result<(), String> {
        self.outcome(at, &Outcome::Refused { status, code })
    }

    /// Checks that the client of this second got the head of a response but only part of its body, and noticed that.
    pub fn cut(self, at: f64) -> Result<(), String> {
        self.outcome(at, &Outcome::CutBody)
    }

    /// Checks that the GET at `at` returned the complete body of the PUT at `put_at`.
    pub fn whole(self, at: f64, put_at: f64) -> Result<(), String> {
        self.whole_of(self.call(at)?, &[self.call(put_at)?])
    }

    /// Checks that the GET at `at` returned bytes `first` to `last` (inclusive) of the body of the PUT at `put_at`.
    pub fn part(self, at: f64, put_at: f64, first: u64, last: u64) -> Result<(), String> {
        let (get, content) = (self.call(at)?, self.content(put_at)?);
        let length_bytes = last.saturating_sub(first) + 1;
        let is_part = matches!(&get.outcome, Outcome::Body(body)
            if (body.content, body.first, body.length_bytes) == (Some(content), first, length_bytes));
        ensure(is_part, || format!("{} instead of the bytes from {first} to {last}", told(get)))
    }

    /// Checks that this GET returned the complete body of one of these PUTs.
    pub fn whole_of(self, get: &Call, puts: &[&Call]) -> Result<(), String> {
        let is_whole = puts.iter().any(|put| {
            let Asked::Put { content, size_bytes, .. } = put.asked else { return false };
            let Outcome::Body(body) = &get.outcome else { return false };
            (body.content, body.first, body.length_bytes) == (Some(content), 0, size_bytes)
        });
        ensure(is_whole, || format!("{} instead of the whole object", told(get)))
    }

    /// Checks that every call begun in `from..until` succeeded. A PUT must get 200. A GET must return the complete body
    /// of the last PUT of the same name that was acknowledged before the GET began.
    pub fn all_served(self, from: f64, until: f64) -> Result<(), String> {
        let mut served = 0;
        for call in self.calls(from, until) {
            served += 1;
            match call.asked {
                Asked::Put { .. } => expect_outcome(call, &Outcome::Stored)?,
                Asked::Get { .. } => self.whole_of(call, self.last_stored_before(call).as_slice())?,
                Asked::Head | Asked::Delete | Asked::Locate { .. } | Asked::Versions | Asked::List { .. } => {
                    return Err(format!("{}: only PUT and GET are supported here", told(call)));
                }
            }
        }
        ensure(served > 0, || format!("there is no request between {from} s and {until} s"))
    }

    fn last_stored_before(self, get: &Call) -> Option<&'a Call> {
        let stored =
            |call: &&Call| call.outcome == Outcome::Stored && call.ended.is_some_and(|ended| ended <= get.began);
        let puts = self.run.history.calls.iter().filter(stored).filter(|call| call.name == get.name);
        puts.max_by_key(|call| call.ended)
    }

    /// The content that the PUT of this second sent.
    pub fn content(self, put_at: f64) -> Result<ContentId, String> {
        match self.call(put_at)?.asked {
            Asked::Put { content, .. } => Ok(content),
            Asked::Get { .. }
            | Asked::Head
            | Asked::Delete
            | Asked::Locate { .. }
            | Asked::Versions
            | Asked::List { .. } => Err(format!("the request at {put_at} s is not a PUT")),
        }
    }
}

/// Returns the sentence as an error unless `holds`.
pub fn ensure(holds: bool, sentence: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(sentence()) }
}

/// Checks that the call had this outcome.
pub fn expect_outcome(call: &Call, expected: &Outcome) -> Result<(), String> {
    ensure(call.outcome == *expected, || format!("{} instead of: {expected}", told(call)))
}

/// Checks that the call was answered, or broke off, within `seconds`.
pub fn expect_within(call: &Call, seconds: f64) -> Result<(), String> {
    let waited = waited(call);
    ensure(waited.is_some_and(|waited| waited <= second(seconds) - Instant::START), || {
        format!("{}, after {waited:?} instead of at most {seconds} s", told(call))
    })
}

/// How long the client waited; `None` if the call never ended.
fn waited(call: &Call) -> Option<Duration> {
    call.ended.map(|ended| ended - call.began)
}

/// Describes a call and its outcome, as the beginning of a sentence.
#[must_use]
pub fn told(call: &Call) -> String {
    let Call { client, server, name, asked, began, outcome, .. } = call;
    let verb = match asked {
        Asked::Put { .. } => "PUT",
        Asked::Get { .. } => "GET",
        Asked::Head => "HEAD",
        Asked::Delete => "DELETE",
        Asked::Locate { .. } => "locate",
        Asked::Versions => "versions",
        Asked::List { .. } => "list",
    };
    format!("at {began:?} {client} asked {server} for {verb} o{}, with the outcome: {outcome}", name.0)
}
