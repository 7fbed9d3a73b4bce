//! Conditional requests (RFC 9110 §13): `If-Match`, `If-None-Match` and `If-Range` by entity tags,
//! `If-Unmodified-Since` and `If-Modified-Since` by date.
//!
//! A condition by date counts only if there is no condition by tag for the same purpose, as the RFC requires: tags are
//! exact. Only a catalog records when an object was last modified; the caller passes that time to
//! [`note_last_modified`](Conditions::note_last_modified). An `If-Range` with a date never holds. The client then gets
//! the whole object, which is always correct.

pub(crate) mod date;
mod tags;

use alloc::boxed::Box;

use date::DateHeader;
use tags::TagList;
pub use tags::{ConditionError, Current, MAX_TAGS};

use crate::base::time::WallTime;
use crate::compat::conditions::Carried;
use crate::object::etag::ETag;
use crate::object::etag::s3::S3ETag;

/// The conditions that a request sets for the current state of the object.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Conditions {
    if_match: Option<TagList>,
    if_none_match: Option<TagList>,
    if_range: Option<IfRange>,
    /// Boxed, because few requests have conditions by date.
    times: Option<Box<Times>>,
    /// The current S3 entity tag of the object, if it has one and a condition may refer to it.
    s3_tag: Option<Box<S3ETag>>,
    /// No condition of HTTP. Only `compat` reads and writes it.
    pub(crate) carried: Carried,
}

/// What the request does to the object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// `GET` or `HEAD`.
    Read,
    /// Any method that changes the object.
    Write,
}

/// The result of checking the conditions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Evaluated {
    /// The conditions hold.
    Proceed,
    /// The client already has the current content. HTTP: 304.
    NotModified,
    /// The object is not in the state that the client expects. HTTP: 412.
    PreconditionFailed,
}

impl Conditions {
    /// Reads the conditions from the headers of a request. Other headers are ignored, and so are invalid dates, as the
    /// RFC requires. Header names may have any case.
    ///
    /// # Errors
    /// If `If-Match` or `If-None-Match` is malformed: a condition that cannot be read must not count as met. HTTP: 400.
    pub fn from_headers<'a>(headers: impl IntoIterator<Item = (&'a str, &'a str)>) -> Result<Self, ConditionError> {
        let mut conditions = Self::default();
        let (mut unmodified_since, mut modified_since) = (DateHeader::Absent, DateHeader::Absent);
        for (name, value) in headers {
            if name.eq_ignore_ascii_case("if-match") {
                tags::extend(&mut conditions.if_match, "If-Match", value)?;
            } else if name.eq_ignore_ascii_case("if-none-match") {
                tags::extend(&mut conditions.if_none_match, "If-None-Match", value)?;
            } else if name.eq_ignore_ascii_case("if-range") {
                let again = conditions.if_range.is_some();
                let quoted = Some(value.trim_matches([' ', '\t'])).filter(|value| value.starts_with('"') && !again);
                let tag = quoted.and_then(|tag| tag.parse().ok());
                conditions.if_range = Some(tag.map_or(IfRange::Never, IfRange::Tag));
            } else if name.eq_ignore_ascii_case("if-unmodified-since") {
                unmodified_since.add(value);
            } else if name.eq_ignore_ascii_case("if-modified-since") {
                modified_since.add(value);
            }
        }
        let is_unreadable = unmodified_since.is_unreadable() && conditions.if_match.is_none();
        // Conditions by tag take precedence over conditions by date (§13.2.2).
        let unmodified_since = unmodified_since.date().filter(|_| conditions.if_match.is_none());
        let modified_since = modified_since.date().filter(|_| conditions.if_none_match.is_none());
        if unmodified_since.is_some() || modified_since.is_some() || is_unreadable {
            let times = Times { unmodified_since, modified_since, is_unreadable, ..Times::default() };
            conditions.times = Some(Box::new(times));
        }
        Ok(conditions)
    }

    /// Conditions that hold only for the object that was written at this time with this tag.
    #[must_use]
    pub fn only_for(written: WallTime, tag: &S3ETag) -> Self {
        let times = Times { unmodified_since: Some(written), ..Times::default() };
        Self { if_match: Some(TagList::only(tag)), times: Some(Box::new(times)), ..Self::default() }
    }

    /// Conditions that hold only while the latest version, which may be a deletion, is this one from this millisecond.
    pub(crate) fn exactly(written: WallTime, current: Current) -> Self {
        let judged = Some(Judged { current, last_modified: Some(written) });
        let times = Times { unmodified_since: Some(written), judged, ..Times::default() };
        Self { times: Some(Box::new(times)), ..Self::default() }
    }

    /// Whether any condition on the object could prevent a write.
    #[must_use]
    pub const fn restrict_writes(&self) -> bool {
        self.if_match.is_some() || self.if_none_match.is_some() || self.ask_for_the_time()
    }

    /// Whether the result depends on when the object was last modified. A server that does not know that time cannot
    /// evaluate the conditions.
    #[must_use]
    pub const fn ask_for_the_time(&self) -> bool {
        match &self.times {
            Some(times) => times.unmodified_since.is_some(),
            None => false,
        }
    }

    /// Checks that a write has no condition that cannot be read. RFC 9110 §13.1.4 says that an `If-Unmodified-Since`
    /// without a valid date is ignored. That is right for reads, but a write that ignores it would overwrite the data
    /// that its client wanted to protect.
    ///
    /// # Errors
    /// [`ConditionError::NoDate`] if `If-Unmodified-Since` does not contain a valid date. HTTP: 400.
    pub fn check_for_write(&self) -> Result<(), ConditionError> {
        match &self.times {
            Some(times) if times.is_unreadable => Err(ConditionError::NoDate),
            Some(_) | None => Ok(()),
        }
    }

    /// Sets the time of the last change of the object, for conditions by date. A deletion counts as a change.
    pub fn note_last_modified(&mut self, at: WallTime) {
        if let Some(times) = &mut self.times {
            times.last_modified = Some(at);
        }
    }

    /// Records that the conditions held for this state of the object. From then on, [`evaluate`](Self::evaluate)
    /// compares the object with this state and no longer looks at `If-Unmodified-Since`. If the time of the last change
    /// is noted again, it must also be the same.
    pub fn note_held_for(&mut self, current: Current) {
        if let Some(times) = &mut self.times {
            times.note_held_for(current);
        }
    }

    /// Whether any condition refers to an entity tag.
    #[must_use]
    pub const fn ask_for_a_tag(&self) -> bool {
        self.if_match.is_some() || self.if_none_match.is_some() || self.if_range.is_some()
    }

    /// Whether there is an `If-Match`, and whether there is an `If-None-Match`.
    pub(crate) const fn have_tags(&self) -> (bool, bool) {
        (self.if_match.is_some(), self.if_none_match.is_some())
    }

    /// Sets the current S3 entity tag of the object. Conditions by tag then accept either tag.
    pub fn note_s3_tag(&mut self, tag: S3ETag) {
        if self.ask_for_a_tag() {
            self.s3_tag = Some(Box::new(tag));
        }
    }

    /// Checks the conditions in the order of RFC 9110 §13.2.2. A read of an object that does not exist always proceeds:
    /// the response is a 404 whatever the conditions are (§13.2.1).
    #[must_use]
    pub fn evaluate(&self, access: Access, current: Current) -> Evaluated {
        if (access, current) == (Access::Read, Current::Absent) {
            return Evaluated::Proceed;
        }
        if self.if_match.as_ref().is_some_and(|tags| !tags.matches_strongly(current, self.s3_tag.as_deref())) {
            return Evaluated::PreconditionFailed;
        }
        if self.times.as_ref().is_some_and(|times| !times.is_unmodified(current)) {
            return Evaluated::PreconditionFailed;
        }
        if access == Access::Read && self.times.as_ref().is_some_and(|times| !times.is_modified()) {
            return Evaluated::NotModified;
        }
        let unwanted =
            self.if_none_match.as_ref().is_some_and(|tags| tags.matches_weakly(current, self.s3_tag.as_deref()));
        match (unwanted, access) {
            (false, Access::Read | Access::Write) => Evaluated::Proceed,
            (true, Access::Read) => Evaluated::NotModified,
            (true, Access::Write) => Evaluated::PreconditionFailed,
        }
    }

    /// Whether to apply the `Range` of the request; if not, send the whole object. Call this only after
    /// [`evaluate`](Self::evaluate) has returned [`Evaluated::Proceed`].
    #[must_use]
    pub fn range_counts(&self, current: Current) -> bool {
        match self.if_range {
            None => true,
            Some(IfRange::Tag(S3ETag::Checksum(checksum))) => current == Current::Tagged(ETag::new(checksum)),
            Some(IfRange::Tag(tag)) => self.s3_tag.as_deref() == Some(&tag),
            Some(IfRange::Never) => false,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum IfRange {
    /// The client has part of the object with this tag.
    Tag(S3ETag),
    /// A date, a weak tag, or the tag of another server. None of our objects can match it.
    Never,
}

/// The conditions by date in a request (§13.1.3, §13.1.4), and the known time of the last change. Dates have a resolution
/// of one second, so they cannot distinguish two writes within the same second.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Times {
    unmodified_since: Option<WallTime>,
    modified_since: Option<WallTime>,
    /// When the object was last modified or deleted.
    last_modified: Option<WallTime>,
    judged: Option<Judged>,
    /// Whether `If-Unmodified-Since` is present without a valid date.
    is_unreadable: bool,
}

/// The state for which the conditions held. Later checks require exactly this state and ignore the dates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Judged {
    current: Current,
    last_modified: Option<WallTime>,
}

impl Times {
    /// Records that the conditions hold for this state of the object.
    fn note_held_for(&mut self, current: Current) {
        self.judged = Some(Judged { current, last_modified: self.last_modified.take() });
    }

    /// Whether `If-Unmodified-Since` holds. If the time of the last change is unknown, it does not. For an object that
    /// never existed, it does.
    fn is_unmodified(&self, current: Current) -> bool {
        match (self.unmodified_since, self.judged, self.last_modified) {
            (None, _, _) => true,
            (Some(_), Some(judged), None) => judged.current == current,
            (Some(_), Some(judged), last_modified @ Some(_)) => judged == Judged { current, last_modified },
            (Some(since), None, Some(at)) => second(at) <= second(since),
            (Some(_), None, None) => current == Current::Absent,
        }
    }

    /// Whether `If-Modified-Since` holds. If the time of the last change is unknown, it does, because sending an object
    /// again is always correct.
    fn is_modified(&self) -> bool {
        self.modified_since.zip(self.last_modified).is_none_or(|(since, at)| second(at) > second(since))
    }
}

const fn second(time: WallTime) -> u64 {
    time.as_millis() / 1000
}

#[cfg(test)]
mod tests;
