//! What is wrong with the targets of events, and with replicas.

use alloc::format;

use super::{Cause, Judge, Severity, counted};
use crate::s3::timestamp::Timestamp;

/// From this lag on, a replica counts as behind.
const BEHIND_SECONDS: u64 = 15 * 60;

impl Judge<'_> {
    pub(super) fn replicas(&mut self) {
        for report in &self.observed.replicas {
            let (bucket, url, lag) = (report.bucket(), report.url(), report.lag_seconds());
            let mut find = |cause, severity, what: &str, remedy: &str| {
                self.find(cause, severity, &format!("The replication of {bucket} to {url} {what}."), remedy);
            };
            let waiting = counted(report.waiting(), "change is waiting", "changes are waiting");
            if let Some(error) = report.error.as_ref().filter(|_| report.is_stopped) {
                let remedy = format!(
                    "Objects already copied remain at the target. Add the rule again, or run `lode replicate \
                     remove {bucket} {url}`."
                );
                find(Cause::ReplicaFailing, Severity::Warning, &format!("has stopped, because {error}"), &remedy);
            } else if let Some(error) = &report.error {
                let remedy = "Lode keeps trying, and loses no change. Fix the cause. To change the access key, run `lode \
                     replicate add` again.";
                find(Cause::ReplicaFailing, Severity::Warning, &format!("fails ({error}), and {waiting}"), remedy);
            } else if report.failed() > 0 {
                let what = format!("fails for {}", counted(report.failed(), "object", "objects"));
                let remedy = format!(
                    "`lode replicate failures {bucket} {url}` shows the objects and their errors. Fix the cause, and run \
                     `lode replicate retry {bucket} {url}`."
                );
                find(Cause::ReplicaFailing, Severity::Warning, &what, &remedy);
            } else if lag >= BEHIND_SECONDS {
                // The first copy of a large bucket takes long.
                let severity = if report.is_scanning() { Severity::Notice } else { Severity::Warning };
                let remedy = "If it does not catch up, check the network connection and the rule's rate limit.";
                find(Cause::ReplicaBehind, severity, &format!("is {} minutes behind, and {waiting}", lag / 60), remedy);
            }
            if report.held_removals() > 0 && !report.is_stopped {
                let what = format!(
                    "holds back {}: the target may have the only copies",
                    counted(report.held_removals(), "removal", "removals")
                );
                let remedy = format!(
                    "`lode replicate verify {bucket} {url}` lists them. If they are intended, run `lode replicate \
                     resync {bucket} {url} --allow-removals`."
                );
                find(Cause::ReplicaHeld, Severity::Warning, &what, &remedy);
            }
        }
    }

    pub(super) fn targets(&mut self) {
        for report in &self.observed.targets {
            let (id, waiting) = (&report.id, counted(report.waiting(), "event is waiting", "events are waiting"));
            if report.target.is_none() && report.backlog.is_some() {
                let summary = format!("{waiting} for the target {id}, which is not configured on this server.");
                let remedy = "Set its environment variables on all API servers, or add it with `lode target add`.";
                self.find(Cause::TargetDown, Severity::Warning, &summary, remedy);
            } else if let Some(error) = &report.error {
                let summary = format!("{waiting} for the target {id} ({error}).");
                let remedy = format!("Lode keeps trying. Fix the target, and check it with `lode target test {id}`.");
                self.find(Cause::TargetDown, Severity::Warning, &summary, &remedy);
            } else if report.held > 0 {
                let held = counted(report.held, "event is held", "events are held");
                let reason = report.refusal.as_ref().map(|error| format!(" ({error})")).unwrap_or_default();
                let summary = format!("The target {id} refuses the events of some objects{reason}, and {held}.");
                let remedy = format!("Lode keeps trying, and delivers other events. See `lode target failures {id}`.");
                self.find(Cause::TargetDown, Severity::Warning, &summary, &remedy);
            }
            if let Some(gap) = report.gap() {
                let summary = format!(
                    "The target {id} may have missed events from {} to {}, because its queue was full or the \
                     catalog was recovered. Events for versions written since then {} sent again, but removals and \
                     other changes may be missing.",
                    Timestamp(gap.since),
                    Timestamp(gap.until),
                    if report.is_resending() { "are being" } else { "were" },
                );
                let remedy = format!(
                    "If these matter, compare the receiver's records with a bucket listing. Then run `lode target \
                     clear-gap {id}`."
                );
                self.find(Cause::EventsMissed, Severity::Warning, &summary, &remedy);
            }
        }
    }
}
