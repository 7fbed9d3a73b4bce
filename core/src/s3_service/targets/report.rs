//! The JSON form of an event target's state.

use alloc::string::{String, ToString as _};

use serde::Serialize;
use serde_json::Value;

use crate::base::json;
use crate::catalog::outbox::TargetReport;
use crate::s3::timestamp::Timestamp;

#[derive(Serialize)]
struct TargetJson<'a> {
    id: String,
    name: &'a str,
    kind: &'a str,
    arn: String,
    /// Where the target is configured: in the catalog, in the server's environment variables, or nowhere.
    source: &'static str,
    /// The scheme, host and port. The rest of the URL may be secret.
    address: Option<&'a str>,
    /// How many events wait for delivery, including the held ones.
    backlog: u64,
    /// The time of the oldest waiting event.
    oldest: Option<String>,
    /// How many events the target has refused, or wait behind a refused event of the same object.
    held: u64,
    /// Why the last delivery has failed, or else why the target has refused the oldest held event.
    error: Option<&'a str>,
    gap: Option<GapJson>,
    /// Whether the versions that were written during a gap have yet to be announced again.
    resending: bool,
}

/// A span of time whose events may have been lost.
#[derive(Serialize)]
struct GapJson {
    since: String,
    until: String,
}

impl TargetReport {
    /// The report as the admin API and `GET /cluster` show it. It contains no secret.
    #[must_use]
    pub fn to_json(&self) -> Value {
        let (name, kind) = self.id.name_and_kind();
        let format_time = |time| Timestamp(time).to_string();
        let source = if self.is_stored {
            "stored"
        } else if self.target.is_some() {
            "variables"
        } else {
            "missing"
        };
        json::to_value(&TargetJson {
            id: self.id.to_string(),
            name,
            kind,
            arn: self.id.arn(),
            source,
            address: self.target.as_ref().map(|target| target.address.as_str()),
            backlog: self.waiting(),
            oldest: self.backlog.map(|backlog| format_time(backlog.oldest)),
            held: self.held,
            error: self.error.as_deref().or(self.refusal.as_deref()),
            gap: self.gap().map(|gap| GapJson { since: format_time(gap.since), until: format_time(gap.until) }),
            resending: self.is_resending(),
        })
    }
}
