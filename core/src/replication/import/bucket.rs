//! Runs one step of an import on one bucket: first its settings, then a pass over its objects, and then what has to follow the pass.

use alloc::boxed::Box;
use alloc::format;

use super::report::{Outcome, finished_work, note};
use super::{Import, Step, Watcher, checks, report_progress};
use crate::object::Bucket;
use crate::object::origin::Site;
use crate::replication::admin::old_release;
use crate::replication::cross_check::MAX_KEYS;
use crate::replication::deployment::DeploymentCache;
use crate::replication::expiry::{ExpiryForecast, RuleOptions};
use crate::replication::key::is_retryable;
use crate::replication::local_changes::{LocalChanges, Tracking};
use crate::replication::pass::measure;
use crate::replication::settings::{Run, State, import_settings};
use crate::replication::transfer::is_mismatch;
use crate::replication::{Difference, Kind, Mirror, Mode, Pass, Rules, Tally};
use crate::s3::client::{Error, Remote};

const UNTRACKED: &str = "they were not tracked, because there were too many, the bucket was deleted and created \
                         again, or an earlier release ran the import. So any difference may be one";

impl Import {
    /// `outcome` names the bucket, and collects the results. They remain valid if this fails halfway.
    pub(super) async fn run_on_bucket(
        &self,
        step: Step,
        deployment: &mut DeploymentCache,
        outcome: &mut Outcome,
        watcher: &mut dyn Watcher,
    ) -> Result<(), Error> {
        let name = &outcome.target.clone();
        let source = self.open_source(&outcome.source).await?;
        let deployment = Box::pin(deployment.get(&source)).await?;
        let rules = self.rules_for(&source).for_deployment(&source, deployment);
        let mut target = self.open_target(&source, name).await?;
        let mut local = LocalChanges::read(&self.target, name, &rules).await?;
        if local.tracking == Tracking::New {
            checks::require_objects_in_folder(&source).await?;
        }
        self.review_local_changes(step, &mut local, target.as_ref()).await?;
        // These rules are read before the import of the settings can replace them.
        let lifecycle = match &target {
            Some(target) => local.lifecycle(target).await?,
            None => None,
        };

        let forecast = if step == Step::Plan {
            let options = RuleOptions {
                finishes: self.options.finishes,
                overwrites_local_changes: self.options.overwrites_local_changes,
            };
            Some(Box::pin(ExpiryForecast::read(&source, target.as_ref(), &local, options)).await?)
        } else {
            None
        };

        let run = Run {
            changes: step.copies(),
            // A plan only shows what `--finish` would do. The settings are really finished after the comparison, below.
            finishes: (step == Step::Plan && self.options.finishes) || step == Step::Settings { finishes: true },
            can_encrypt: self.options.can_encrypt,
            rules: self.options.rules,
        };
        outcome.notes = Box::pin(import_settings(&source, &self.target, name, &mut local, run)).await?;
        if source.is_limited() {
            let subject = format!("the tags and locks in {}", source.name);
            let text = "those that the access key may not read are left out";
            outcome.object_notes.push(note(&subject, State::Unchecked, text));
        }
        if step == Step::Plan {
            Box::pin(self.inspect_sample(&source, outcome)).await?;
        }
        if step.copies() {
            // The bucket may be new, or have got versioning or Object Lock just now.
            target = self.open_target(&source, name).await?;
        }
        let Some(target) = target else {
            // Only a plan, which has the forecast, can do without the bucket.
            let Some(forecast) = forecast else {
                return Err(Error::refused(404, "NoSuchBucket", "the bucket is not here yet"));
            };
            watcher.begins(name, Mode::Plan);
            let mut observe = |tally: &Tally, found: &[Difference]| report_progress(watcher, name, tally, found);
            outcome.tally = measure(&source, &rules, &forecast, &mut observe).await?;
            return Ok(());
        };

        let mut mirror = Mirror::new(source.clone(), target, rules);
        // A missing version that these rules may have removed after an earlier import is reported instead of being copied again.
        mirror.lifecycle = lifecycle;
        mirror.expiry_forecast = forecast;
        mirror.will_overwrite = step == Step::Plan && self.options.overwrites_local_changes;
        // Without tracking, clients may have changed any key here. The pass then adds and removes no versions.
        mirror.is_untracked = local.tracking == Tracking::Off;
        let mut is_complete = match step {
            Step::Plan => outcome.run_pass(&mirror, Pass::new(Mode::Plan), watcher).await?,
            Step::Copy { is_thorough } => {
                outcome.run_pass(&mirror, Pass { is_thorough, ..Pass::new(Mode::Copy) }, watcher).await?
            }
            Step::Compare => Box::pin(outcome.compare(&mirror, watcher)).await?,
            Step::Settings { .. } => return Ok(()),
        };
        if mirror.is_untracked && outcome.differences() > 0 {
            is_complete = false;
            outcome.notes.push(note(&format!("local changes in {name}"), State::Remark, UNTRACKED));
        } else if mirror.is_untracked && step == Step::Compare {
            // Both sides are equal, so there is no local change to protect, and tracking can start from this state. Comparing the
            // settings again records their values.
            local.start_tracking().await?;
            Box::pin(import_settings(&source, &self.target, name, &mut local, run)).await?;
            local.save().await?;
        }

        match step {
            Step::Plan => outcome.is_held = self.needs_consent(&outcome.tally),
            Step::Copy { .. } => self.apply_removals(&mirror, outcome, watcher).await?,
            Step::Compare if self.options.finishes && is_complete && self.doubts_listing(outcome) => {
                let text = "it is not finished, because objects may be missing";
                outcome.notes.push(note(&format!("the import of {name}"), State::Remark, text));
            }
            // Lifecycle rules are enabled last. They would otherwise expire versions during the comparison, or in a history that is
            // only half copied.
            Step::Compare if self.options.finishes && is_complete => {
                let run = Run { changes: true, finishes: true, ..run };
                outcome.notes = Box::pin(import_settings(&source, &self.target, name, &mut local, run)).await?;
            }
            Step::Compare if self.options.finishes => {
                let remedy = "it is not finished: repeat --finish when the differences are fixed";
                outcome.notes.push(note(&format!("the import of {name}"), State::Remark, remedy));
            }
            Step::Compare | Step::Settings { .. } => {}
        }
        Ok(())
    }

    /// Decides which changes in this store the step must respect. Fails if the whole bucket was deleted here after an import.
    async fn review_local_changes(
        &self,
        step: Step,
        local: &mut LocalChanges<'_>,
        target: Option<&Remote>,
    ) -> Result<(), Error> {
        if self.options.overwrites_local_changes {
            // The plan still lists the local changes, so that the operator sees what will be lost.
            if step.copies() {
                local.discard();
            }
        } else if local.tracking == Tracking::Deleted {
            let message =
                "it was deleted in this store after an import. To import it again, add --overwrite-local-changes";
            return Err(Error::refused(409, "BucketDeletedHere", message));
        } else if let Some(target) = target {
            local.notice_earlier_import(target).await?;
        }
        Ok(())
    }

    /// The first pass has only counted the removals. This carries them out in a second pass, unless the operator refuses.
    async fn apply_removals(
        &self,
        mirror: &Mirror,
        outcome: &mut Outcome,
        watcher: &mut dyn Watcher,
    ) -> Result<(), Error> {
        let removals = outcome.tally.removals;
        if self.needs_consent(&outcome.tally) && !watcher.allows_removals(&outcome.target, &outcome.tally) {
            outcome.is_held = true;
        } else if removals > 0 {
            // The limit keeps this pass from removing more than was agreed.
            outcome.run_pass(mirror, Pass { removals, ..Pass::new(Mode::Copy) }, watcher).await?;
        }
        Ok(())
    }

    /// Whether more than a tenth of the bucket is due for removal, and the operator has not allowed that in advance.
    const fn needs_consent(&self, tally: &Tally) -> bool {
        tally.removes_too_much() && !self.options.removes_any
    }

    pub(super) fn rules_for(&self, source: &Remote) -> Rules {
        let defaults = Rules::import(source);
        Rules {
            checks_etags: self.options.checks_etags,
            at_a_time: self.options.at_a_time,
            weakens_locks: self.options.removes_any,
            part_bytes: self.options.part_bytes.unwrap_or(defaults.part_bytes),
            import: self.options.rules,
            removes_versions: !self.options.rules.keeps_surplus,
            ..defaults
        }
    }

    pub(super) async fn open_source(&self, name: &str) -> Result<Remote, Error> {
        let source = self.source.open_source(name, self.options.rules.is_current_only).await?;
        Ok(source.below(&self.options.source_prefix))
    }

    /// Returns `None` if this store does not have the bucket yet. Fails if the source cannot be imported into it.
    pub(super) async fn open_target(&self, source: &Remote, name: &str) -> Result<Option<Remote>, Error> {
        if let Err(error) = name.parse::<Bucket>() {
            let message = format!("{error}; give it another name with --bucket {}=NAME", source.name);
            return Err(Error::refused(400, "InvalidBucketName", &message));
        }
        let target = match self.target.open(name).await {
            Err(error) if error.status == 404 => return Ok(None),
            opened => opened?,
        };
        // A site identifies a bucket by its name and its time of creation. Only a Lode that can store imports reports one.
        let Some(site) = target.site else { return Err(old_release()) };
        // The built-in bucket `objects` was never created, so it has the same site in every store.
        let is_site_unique = site != Site::own(name, None);
        if is_site_unique && source.site == Some(site) {
            let message = "the source and the destination are the same bucket: check the URL and --server";
            return Err(Error::refused(400, "SameBucket", message));
        }
        Ok(Some(target))
    }
}

impl Outcome {
    /// Runs a pass over the objects, and records its results, even if it fails halfway.
    ///
    /// Returns whether the copy is complete: no key has failed, and nothing is left that another pass would fix.
    pub(super) async fn run_pass(
        &mut self,
        mirror: &Mirror,
        pass: Pass,
        watcher: &mut dyn Watcher,
    ) -> Result<bool, Error> {
        let mut so_far = Tally::default();
        let mut has_pending = false;
        watcher.begins(&self.target, pass.mode);
        let mut observe = |tally: &Tally, found: &[Difference]| {
            so_far = *tally;
            for Difference { key, kind, .. } in found {
                if pass.mode == Mode::Compare && self.reported_keys.len() < MAX_KEYS {
                    self.reported_keys.insert(key.clone());
                }
                has_pending |= kind.is_pending();
                // The key's own attempts have shown that a mismatch of its content is not temporary.
                self.has_retryable_failure |=
                    matches!(kind, Kind::Failed(error) if is_retryable(error) && !is_mismatch(error));
            }
            report_progress(watcher, &self.target, tally, found);
        };
        let result = Box::pin(mirror.pass(&pass, &mut observe)).await;
        let total = match &result {
            Ok((total, _)) => *total,
            Err(_) => so_far,
        };
        self.tally = finished_work(&self.tally);
        self.tally += total;
        result?;
        Ok(!has_pending && total.failures == 0)
    }
}
