//! Plans the event targets and the replication rules of a declared state.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::vec::Vec;

use super::{Admin, ApplyResponse, Failure, Options, Plan, Step, at_line};
use crate::catalog::outbox::{self, Rule};
use crate::catalog::query;
use crate::s3::declared::{DeclaredReplica, DeclaredStore};
use crate::s3::notification::no_such_target;
use crate::s3_service::admin::targets::MAX_TARGETS;

impl Admin<'_> {
    pub(super) async fn plan_targets(&self, store: &DeclaredStore, plan: &mut Plan) -> Result<(), Failure> {
        let present = self.service.read_targets().await?;
        let mut all: BTreeSet<_> = present.iter().map(|report| &report.id).collect();
        for (line, target) in &store.targets {
            let id = &target.id;
            self.refuse_environment_target(id).map_err(at_line(*line))?;
            if all.insert(id) && all.len() > MAX_TARGETS {
                return Err(at_line(*line)(Failure::invalid(format!(
                    "a store can have at most {MAX_TARGETS} targets"
                ))));
            }
            let old = present.iter().find(|report| report.id == *id).and_then(|report| report.target.as_ref());
            if old.is_none_or(|old| !old.is_like(target)) {
                let verb = if old.is_some() { "change" } else { "add" };
                plan.push(format!("{verb} the target {id}"), Step::Target(target.clone()));
            }
        }
        let settings = store.base.buckets.iter().flat_map(|(_, bucket)| &bucket.settings);
        for (line, _, text) in settings.filter(|(_, name, _)| name.as_str() == outbox::SETTING) {
            let rules = text.as_deref().and_then(Rule::all_in).unwrap_or_default();
            let Some(rule) = rules.iter().find(|rule| !all.contains(&rule.target)) else { continue };
            // An export has event rules without their targets, so only a file that lists targets is refused.
            if !store.targets.is_empty() {
                return Err(at_line(*line)(no_such_target(&rule.arn).into()));
            }
            let target = &rule.target;
            plan.warnings
                .push(format!("line {line}: there is no target {target}, so its events wait until you add it"));
        }
        Ok(())
    }

    /// Returns the rules that the store lacks, or has with other settings.
    pub(super) async fn plan_replication<'d>(
        &self,
        store: &'d DeclaredStore,
    ) -> Result<Vec<&'d DeclaredReplica>, Failure> {
        let mut changed = Vec::new();
        for (line, rule) in &store.replication {
            let bucket = &rule.bucket;
            let is_declared = store.base.buckets.iter().any(|(_, declared)| declared.name == *bucket);
            if !is_declared && self.service.query(query::bucket_records(Some(bucket.clone()))).await?.is_empty() {
                let message = format!("there is no bucket {bucket}, neither in the store nor in the file");
                return Err(at_line(*line)(Failure::invalid(message)));
            }
            if !self.has_rule(rule).await.map_err(at_line(*line))? {
                changed.push(rule);
            }
        }
        Ok(changed)
    }

    /// Adds or changes one rule, and says so in the response.
    pub(super) async fn apply_replication(
        &self,
        rule: &DeclaredReplica,
        options: Options,
        response: &mut ApplyResponse,
    ) -> Result<(), Failure> {
        let what = format!("replicate {} to {}", rule.bucket, rule.url);
        if options.is_dry_run {
            response.changes.push(what);
            return Ok(());
        }
        match Box::pin(self.add_rule(&rule.bucket, rule.settings.clone(), None)).await {
            Ok(added) => {
                response.warnings.extend(added.warnings.iter().map(|warning| format!("{what}: {warning}")));
                response.warnings.extend(added.advice.map(|advice| format!("{what}: {advice}")));
                response.changes.push(what);
            }
            Err(failure) if options.tolerates_far_stores && failure.status < 500 => {
                let why = failure.error.message();
                response.warnings.push(format!("cannot {what} until the file is applied again: {why}"));
            }
            Err(failure) => {
                let why = failure.error.message();
                let message = format!("Stopped at \"{what}\", after all earlier changes were made: {why}");
                return Err(Failure { error: failure.error.with_message(message), ..failure });
            }
        }
        Ok(())
    }
}
