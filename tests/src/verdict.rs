//! Waits for a store's verdict, and reads its advice.

use serde_json::Value;

use crate::base::wait;
use crate::lode::Server;
use crate::server::{LIMIT, OneMachine};

/// A server that answers `GET /cluster`.
pub trait Judged {
    /// Its findings, the worst first. `None` while it starts.
    fn findings(&self) -> Option<Vec<Value>>;

    /// Waits for a finding with this cause, and returns its summary and remedy.
    #[track_caller]
    fn await_cause(&self, cause: &str) -> String {
        self.await_verdict(cause, |all| {
            let found = all.iter().find(|finding| finding["cause"] == cause)?;
            Some(format!("{} {}", found["summary"].as_str()?, found["remedy"].as_str()?))
        })
    }

    /// Waits until nothing needs the operator. Other files may fill the disk of the tests, and other tests slow it.
    #[track_caller]
    fn await_health(&self) {
        let is_harmless = |finding: &Value| {
            ["little_space", "disk_slow", "foreign_data"].iter().any(|cause| finding["cause"] == *cause)
        };
        self.await_verdict("healthy", |all| all.iter().all(is_harmless).then_some(()));
    }

    /// Waits until `look` finds something. Each change of the verdict goes to the output of the test.
    #[track_caller]
    fn await_verdict<T>(&self, what: &str, look: impl Fn(&[Value]) -> Option<T>) -> T {
        let mut before = Vec::new();
        wait::until(2 * LIMIT, &format!("the verdict is: {what}"), || {
            std::thread::sleep(std::time::Duration::from_millis(200));
            let findings = self.findings()?;
            if findings != before {
                println!("{}", Value::from(findings.clone()));
                before = findings;
            }
            look(&before)
        })
    }
}

impl Judged for OneMachine {
    fn findings(&self) -> Option<Vec<Value>> {
        serde_json::from_slice::<Value>(&self.page("/cluster").body).ok()?["verdict"].as_array().cloned()
    }
}

impl Judged for Server {
    fn findings(&self) -> Option<Vec<Value>> {
        std::net::TcpStream::connect(self.address).ok()?;
        self.get("/cluster").json()["verdict"].as_array().cloned()
    }
}

/// The arguments of each `lode VERB …` that this advice has in backticks.
///
/// # Panics
/// If it has none.
#[must_use]
#[track_caller]
pub fn commands<'a>(advice: &'a str, verb: &str) -> Vec<Vec<&'a str>> {
    let all =
        advice.split('`').filter_map(|part| part.strip_prefix("lode ")).filter(|command| command.starts_with(verb));
    let all: Vec<_> = all.map(|command| command.split(' ').collect()).collect();
    assert!(!all.is_empty(), "`lode {verb}` is not in: {advice}");
    all
}
