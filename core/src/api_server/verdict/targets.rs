//! What is wrong with the targets of events.

use alloc::format;

use super::{Cause, Judge, Severity, counted};
use crate::s3::timestamp::Timestamp;

impl Judge<'_> {
    pub(super) fn targets(&mut self) {
        for report in &self.observed.targets {
            let (id, waiting) = (&report.id, counted(report.waiting(), "event waits", "events wait"));
            if report.target.is_none() && report.backlog.is_some() {
                let summary = format!("{waiting} for the target {id}, which this server does not know.");
                let remedy = "Set its variables on all API servers, or add it with `lode target add`.";
                self.find(Cause::TargetDown, Severity::Warning, &summary, remedy);
            } else if let Some(error) = &report.error {
                let summary = format!("{waiting} for the target {id} ({error}).");
                let remedy = format!("Lode keeps trying. Mend the target, and check it with `lode target test {id}`.");
                self.find(Cause::TargetDown, Severity::Warning, &summary, &remedy);
            }
            if let Some(gap) = report.gap() {
                let summary = format!(
                    "The target {id} may have missed events from {} to {}, because its queue was full or the catalog was \
                     recovered. The versions written since then {} announced again, but removals and other changes may be missing.",
                    Timestamp(gap.since),
                    Timestamp(gap.until),
                    if report.is_resending() { "are being" } else { "were" },
                );
                let remedy = format!(
                    "If these matter, compare the receiver with a listing. Then run `lode target clear-gap {id}`."
                );
                self.find(Cause::EventsMissed, Severity::Warning, &summary, &remedy);
            }
        }
    }
}
