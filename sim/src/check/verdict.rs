//! The results of the checkers.

use std::fmt;

use lode_core::base::time::Instant;

use crate::base::node::Node;
use crate::history::{Asked, Call, Holding, Violation};

/// The result of one checker for one run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verdict {
    /// The name of the checker, which is also the name of its file.
    pub checker: &'static str,
    /// Number of calls, holdings or names that it has judged. A checker that judges nothing in ten thousand runs is
    /// useless.
    pub judged: u64,
    /// Number of cases that it could not decide in reasonable time.
    pub undecided: u64,
    /// The violations that it has found.
    pub violations: Vec<Violation>,
}

impl Verdict {
    pub(super) const fn new(checker: &'static str) -> Self {
        Self { checker, judged: 0, undecided: 0, violations: Vec::new() }
    }

    /// Counts the call as judged. An error describes, as half a sentence, what is wrong with the answer.
    pub(super) fn judge_call(&mut self, call: &Call, judgement: Result<(), String>) {
        self.judged += 1;
        if let Err(fault) = judgement {
            let at = call.ended.unwrap_or(call.began);
            self.blame(at, call.server, format!("{}: {fault}", Told(call)));
        }
    }

    /// Counts the holding as judged. An error describes, as half a sentence, what is wrong with it.
    pub(super) fn judge_holding(&mut self, holding: &Holding, judgement: Result<(), String>) {
        self.judged += 1;
        if let Err(fault) = judgement {
            let at = holding.until.unwrap_or(holding.from);
            self.blame(at, holding.node, format!("{}: {fault}", Lay(holding)));
        }
    }

    pub(super) fn blame(&mut self, at: Instant, node: Node, text: String) {
        self.violations.push(Violation { at, checker: self.checker, node, text });
    }
}

/// Formats a call for the text of a violation.
pub(super) struct Told<'a>(pub(super) &'a Call);

impl fmt::Display for Told<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(call) = self;
        match call.asked {
            Asked::Put { content, size_bytes, sound } => {
                let flaw = if sound { "" } else { ", not sound" };
                write!(f, "PUT of content {} ({size_bytes} bytes{flaw}) as", content.0)?;
            }
            Asked::Get { range: None } => f.write_str("GET of")?,
            Asked::Get { range: Some((first, last)) } => write!(f, "GET of bytes {first} to {last} of")?,
            Asked::Head => f.write_str("HEAD of")?,
            Asked::Delete => f.write_str("DELETE of")?,
            Asked::Locate { all: false } => f.write_str("locate of")?,
            Asked::Locate { all: true } => f.write_str("locate of all of")?,
            Asked::Versions => f.write_str("versions of")?,
            Asked::List { limit, after: false } => write!(f, "list of {limit} from the beginning")?,
            Asked::List { limit, after: true } => write!(f, "list of {limit} after")?,
        }
        write!(f, " name {}", call.name.0)?;
        if let Some(version) = call.version {
            write!(f, ", version {version},")?;
        }
        if let Some(required) = call.only_if {
            write!(f, ", if {required},")?;
        }
        write!(f, " through {} (", call.server)?;
        match call.operation {
            Some(operation) => write!(f, "operation {operation}")?,
            None => f.write_str("a last read")?,
        }
        write!(f, ", from {:?}", call.began)?;
        match call.ended {
            Some(ended) => write!(f, " to {ended:?})"),
            None => f.write_str(", without an end)"),
        }
    }
}

/// Formats a holding for the text of a violation.
pub(super) struct Lay<'a>(pub(super) &'a Holding);

impl fmt::Display for Lay<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Holding { node, name, content, from, .. } = self.0;
        write!(f, "content {} of name {} on {node} (from {from:?}", content.0, name.0)?;
        match self.0.until {
            Some(until) => write!(f, " to {until:?})"),
            None => f.write_str(")"),
        }
    }
}

/// The time from the begin of a call to its end.
#[derive(Debug, Clone, Copy)]
pub(super) struct Span {
    pub(super) began: Instant,
    pub(super) ended: Instant,
}

impl Span {
    /// The span of the call; `None` if the call never ended.
    pub(super) fn from_call(call: &Call) -> Option<Self> {
        call.ended.map(|ended| Self { began: call.began, ended })
    }

    /// Whether a state that lasted from `from` to `until` was true at some instant of the span.
    pub(super) fn meets(self, from: Instant, until: Option<Instant>) -> bool {
        from <= self.ended && until.is_none_or(|until| until >= self.began)
    }

    /// Whether a state that lasted from `from` to `until` was true during the whole span, no matter in which order the
    /// events at the same instant happened.
    pub(super) fn lies_within(self, from: Instant, until: Option<Instant>) -> bool {
        from < self.began && until.is_none_or(|until| until > self.ended)
    }

    /// Whether the instant is in the span.
    pub(super) fn contains(self, at: Instant) -> bool {
        self.began <= at && at <= self.ended
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::sample::at;

    #[test]
    fn at_the_same_instant_means_in_either_order() {
        let span = Span { began: at(2), ended: at(4) };
        for (from, until, meets, lies_within) in [
            (1, Some(5), true, true),
            (1, None, true, true),
            (2, Some(5), true, false),
            (1, Some(4), true, false),
            (4, None, true, false),
            (0, Some(2), true, false),
            (0, Some(1), false, false),
            (5, None, false, false),
        ] {
            let until = until.map(at);
            assert_eq!(span.meets(at(from), until), meets, "{from} {until:?}");
            assert_eq!(span.lies_within(at(from), until), lies_within, "{from} {until:?}");
        }
        assert!(span.contains(at(2)) && span.contains(at(4)) && !span.contains(at(5)));
    }
}
