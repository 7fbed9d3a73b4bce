//! Runs the real `curl`, which is the first client that most people use.

use std::process::Command;
use std::time::Duration;

use crate::base::needs::needs;
use crate::base::scratch::Scratch;

const LIMIT: Duration = Duration::from_secs(60);

/// The result of one curl run.
#[derive(Debug, Clone)]
pub struct Curl {
    /// See curl(1): 0 is success, and 18 is a truncated body.
    pub exit_code: i32,
    /// The status of the last response; 0 if there was none.
    pub status: u16,
    /// The heads of all responses, concatenated.
    pub heads: String,
    pub body: Vec<u8>,
    /// What curl printed to standard error.
    pub complaint: String,
}

impl Curl {
    /// Runs curl silently with these arguments, which include the URL, and with a time limit of one minute.
    ///
    /// # Panics
    /// If curl is not installed.
    #[must_use]
    pub fn run(arguments: &[&str]) -> Self {
        needs("curl");
        let folder = Scratch::new();
        let (heads, body) = (folder.join("heads"), folder.join("body"));
        let mut command = Command::new("curl");
        command.args(["--silent", "--show-error", "--path-as-is", "--globoff", "--write-out", "%{http_code}"]);
        command.args(["--max-time", &LIMIT.as_secs().to_string()]);
        command.arg("--dump-header").arg(&heads).arg("--output").arg(&body).args(arguments);
        let output = command.output().unwrap_or_else(|error| panic!("cannot run curl ({error}): apt-get install curl"));
        let code = String::from_utf8_lossy(&output.stdout).trim().parse().unwrap_or_default();
        Self {
            exit_code: output.status.code().unwrap_or(-1),
            status: code,
            heads: std::fs::read_to_string(&heads).unwrap_or_default(),
            body: std::fs::read(&body).unwrap_or_default(),
            complaint: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }

    /// The value of the header `name` in the last response.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        let last = self.heads.trim_end().rsplit("\r\n\r\n").next().unwrap_or_default();
        let lines = last.lines().filter_map(|line| line.split_once(':'));
        lines.filter(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim()).next()
    }

    /// The body as text.
    #[must_use]
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// The body as JSON.
    ///
    /// # Panics
    /// If the body is not JSON.
    #[must_use]
    pub fn json(&self) -> serde_json::Value {
        serde_json::from_slice(&self.body).unwrap_or_else(|error| panic!("{:?} is no JSON: {error}", self.text()))
    }

    /// Checks that curl succeeded and that the response had this status. On failure it shows the response.
    ///
    /// # Panics
    /// If curl failed or the status is different.
    #[track_caller]
    #[must_use]
    pub fn expect(self, status: u16) -> Self {
        assert_eq!((self.exit_code, self.status), (0, status), "{}{}{}", self.heads, self.text(), self.complaint);
        self
    }
}
