//! The results of a mixed load.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use super::Step;
use crate::http::{Failure, Reply};

/// A request that failed without contradicting the history. A contradiction ends the load with a panic instead.
#[derive(Debug, Clone)]
pub struct Failed {
    pub step: Step,
    /// The name of the object.
    pub name: String,
    /// The API server that handled the request.
    pub api: SocketAddr,
    /// The start of the request, measured from the start of the load.
    pub began: Duration,
    pub took: Duration,
    pub why: Why,
}

/// Why a request failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Why {
    /// Status 503 with `Retry-After`, a message and this error code. The code is empty for a HEAD.
    Unavailable(String),
    /// Status 507 with a message.
    Full,
    /// No connection, so no server saw the request.
    NotAsked(String),
    /// No complete response.
    Broken(String),
}

/// The results of a load.
#[derive(Debug, Clone, Default)]
pub struct Done {
    /// The number of successful requests of each kind.
    pub good: BTreeMap<Step, usize>,
    /// The failed requests.
    pub failed: Vec<Failed>,
    /// The longest duration of a request.
    pub longest: Duration,
}

impl Why {
    pub(super) fn of(failure: &Failure) -> Self {
        match failure {
            Failure::Connect(_) => Self::NotAsked(failure.to_string()),
            Failure::NoReply(_) | Failure::NotHttp(_) | Failure::Cut { .. } | Failure::TimedOut => {
                Self::Broken(failure.to_string())
            }
        }
    }

    /// Whether the request certainly had no effect, because no server saw it.
    pub(super) const fn was_never_asked(&self) -> bool {
        matches!(self, Self::NotAsked(_))
    }
}

impl Done {
    /// Adds the results of another client or load.
    pub fn add(&mut self, other: Self) {
        for (step, count) in other.good {
            *self.good.entry(step).or_default() += count;
        }
        self.failed.extend(other.failed);
        self.longest = self.longest.max(other.longest);
    }

    /// The number of successful requests.
    #[must_use]
    pub fn good(&self) -> usize {
        self.good.values().sum()
    }

    /// Checks that at least `least` requests were made and that all succeeded.
    ///
    /// # Panics
    /// If there were fewer requests or some failed. Shows the first 20 failures.
    #[track_caller]
    pub fn assert_no_failure(&self, least: usize) {
        assert!(self.failed.is_empty(), "{self}\n{}", shown(&self.failed));
        assert!(self.good() >= least, "only {self}, of {least} that were expected");
        println!("{self}");
    }

    /// Checks that all failures are excusable.
    ///
    /// # Panics
    /// If a failure is not. Shows the first 20 of those.
    #[track_caller]
    pub fn assert_excused(&self, is_excused: impl Fn(&Failed) -> bool) {
        let bad: Vec<Failed> = self.failed.iter().filter(|failed| !is_excused(failed)).cloned().collect();
        assert!(bad.is_empty(), "{} without an excuse; {self}\n{}", bad.len(), shown(&bad));
        println!("{self}");
    }
}

impl fmt::Display for Done {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut reasons = BTreeMap::<String, usize>::new();
        for failed in &self.failed {
            let why = match &failed.why {
                Why::Unavailable(code) => format!("503 {code}"),
                Why::Full => "507".to_owned(),
                Why::NotAsked(_) => "not asked".to_owned(),
                Why::Broken(_) => "broken".to_owned(),
            };
            *reasons.entry(format!("{:?} {why}", failed.step)).or_default() += 1;
        }
        write!(f, "{} requests went well ({:?}), {reasons:?}; longest {:?}", self.good(), self.good, self.longest)
    }
}

/// Interprets an error response. Panics if it is not a well-formed refusal.
pub(super) fn why(method: &str, reply: &Reply) -> Why {
    let shown = || format!("{method}: {}{}", String::from_utf8_lossy(&reply.head.raw), reply.text());
    let (mut code, mut sentence) = (String::new(), String::new());
    if method != "HEAD" {
        let error = reply.json();
        let text = |key: &str| error["error"][key].as_str().unwrap_or_default().to_owned();
        (code, sentence) = (text("code"), text("message"));
        assert!(!code.is_empty() && sentence.len() > 10, "a refusal without a sentence: {}", shown());
    }
    match reply.status() {
        503 => {
            assert!(reply.header("retry-after").is_some(), "503 without Retry-After: {}", shown());
            Why::Unavailable(code)
        }
        507 => Why::Full,
        status => panic!("{status} ({sentence}) was not to come: {}", shown()),
    }
}

fn shown(failed: &[Failed]) -> String {
    let lines: Vec<String> = failed.iter().take(20).map(|failed| format!("{failed:?}")).collect();
    lines.join("\n")
}
