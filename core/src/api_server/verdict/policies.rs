//! The findings about stored policies.

use alloc::format;
use alloc::string::String;

use super::{Cause, Judge, Severity};
use crate::s3::access::PolicyTypo;

/// A stored policy with a typo.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MistypedPolicy {
    /// The start of a sentence, such as `The policy of the bucket photos`.
    pub policy: String,
    pub typo: PolicyTypo,
}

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
