//! Waits for a store's verdict, and reads its advice.

use serde_json::Value;

use crate::base::scratch::target_folder;
use crate::base::wait;
use crate::http::Request;
use crate::lode::Server;
use crate::s3;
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

    /// Waits until the store reports no problem.
    #[track_caller]
    fn await_health(&self) {
        self.await_health_except(&[]);
    }

    /// Waits until the store reports no problem but those with these causes.
    #[track_caller]
    fn await_health_except(&self, causes: &[&str]) {
        self.await_verdict("healthy", |all| all.iter().all(|finding| is_expected(finding, causes)).then_some(()));
    }

    /// For a store that the test has opened on purpose. Waits until it says so in a notice, and reports no other problem but those
    /// with these causes.
    #[track_caller]
    fn await_open_and_healthy(&self, causes: &[&str]) {
        self.await_verdict("open, and otherwise healthy", |all| {
            let (notices, others): (Vec<&Value>, Vec<&Value>) =
                all.iter().partition(|finding| finding["cause"] == "open" && finding["severity"] == "notice");
            (!notices.is_empty() && others.iter().all(|finding| is_expected(finding, causes))).then_some(())
        });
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
        let console = s3::Client { address: self.console, ..self.s3_client() };
        let reply = console.try_send(&Request { method: "GET", target: "/cluster", ..Request::default() }).ok()?;
        serde_json::from_slice::<Value>(&reply.body).ok()?["verdict"].as_array().cloned()
    }
}

impl Judged for Server {
    fn findings(&self) -> Option<Vec<Value>> {
        std::net::TcpStream::connect(self.address).ok()?;
        self.get("/cluster").json()["verdict"].as_array().cloned()
    }
}

/// `little_space` is accepted while it is true of the disk that the tests run on, which no test controls.
fn is_expected(finding: &Value, causes: &[&str]) -> bool {
    let cause = finding["cause"].as_str().expect("a finding has a cause");
    causes.contains(&cause) || (cause == "little_space" && is_test_disk_nearly_full())
}

/// A store warns below a tenth. This limit is a fifth, because a store also subtracts its reserve.
fn is_test_disk_nearly_full() -> bool {
    let disk = rustix::fs::statvfs(target_folder()).expect("the target directory exists");
    disk.f_bavail < disk.f_blocks / 5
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
