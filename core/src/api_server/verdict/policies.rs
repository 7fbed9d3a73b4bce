//! The findings about stored policies.

use alloc::format;

use super::{Cause, Judge, MistypedPolicy, Severity};

impl Judge<'_> {
    pub(super) fn policies(&mut self) {
        for MistypedPolicy { policy, typo } in &self.observed.mistyped_policies {
            let (severity, effect) = if typo.may_allow_more {
                (Severity::Warning, "so it may allow more than you meant")
            } else {
                (Severity::Notice, "which has no effect")
            };
            let summary = format!("{policy} has {}, {effect}.", typo.what);
            self.find(Cause::PolicyTypo, severity, &summary, "Correct the policy, and save it again.");
        }
    }
}
