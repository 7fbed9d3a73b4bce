//! Imports a bucket's policy. [`policies`] translates its text, and this file decides what to write. When in doubt, it allows less.

use alloc::string::{String, ToString as _};

use super::{Documents, Job, Make, State, policies};
use crate::replication::admin;
use crate::s3::access::BucketPolicy;
use crate::s3::client::Error;

/// How the import of the bucket's public access block has ended. That setting may restrict what the policy allows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum AccessBlock {
    Handled,
    Failed,
}

impl Job<'_, '_> {
    /// If the source has no policy, or none that can be imported, the policy in this store is reduced to its Deny statements,
    /// unless somebody has changed it here.
    pub(super) async fn import_policy(&mut self, access_block: AccessBlock) -> Result<(), Error> {
        let Documents { source, here } = self.read_both("policy").await?;
        let here = here.map(normalized);
        let denials_here = here.as_deref().and_then(BucketPolicy::only_denials);
        let mut wanted = match source {
            Some(text) => {
                policies::translate_bucket_policy(&text, self.make, &self.source.name, &self.name, &mut self.notes)?
            }
            None => None,
        };
        if wanted.is_some() && access_block == AccessBlock::Failed {
            self.notes.add(State::Differs, "it allows nothing until the public access block is imported");
            wanted = wanted.as_deref().and_then(BucketPolicy::only_denials);
        }
        // A Deny could lock the import itself out. A policy from MinIO cannot, because it applies only to unauthenticated clients.
        let may_block_import = self.make != Make::Minio && !self.run.finishes && wanted != here;
        match &mut wanted {
            Some(policy) if may_block_import && BucketPolicy::only_denials(policy).is_some() => {
                let caller = admin::whoami(self.here).await?;
                *policy = policies::exempt_from_denials(policy, &caller.principal);
                self.notes.add(
                    State::Waiting,
                    "until then its Deny statements do not apply to the access key that runs the import",
                );
            }
            None if denials_here.is_some() => {
                self.notes.add(State::Remark, "its Deny statements in this store are kept")
            }
            Some(_) | None => {}
        }
        let new = wanted.as_deref().or(denials_here.as_deref());
        let outcome = self.replace_setting("policy", here.as_deref(), new).await;
        let is_refused = self.notes.note_refusal(State::Differs, outcome)?.is_none();
        if is_refused {
            // The old policy may allow what the source no longer does, so it must not stay as it is. Try the new policy's Deny
            // statements alone, unless exactly that was just refused. Otherwise keep only those of the old policy.
            let wanted_denials = wanted.as_deref().and_then(BucketPolicy::only_denials);
            let fallback =
                if wanted_denials.is_some() && wanted_denials != wanted { wanted_denials } else { denials_here };
            self.replace_setting("policy", here.as_deref(), fallback.as_deref()).await?;
        }
        Ok(())
    }
}

/// Formats a policy as a translated one is formatted, so that the two can be compared as text.
fn normalized(text: String) -> String {
    match text.parse() {
        Ok(policy) => policies::sorted(policy).to_string(),
        Err(_) => text,
    }
}
