//! Processes one object key: reads its history in both buckets, [plans](super::plan), and carries out the plan.
//!
//! A failed write is never simply sent again, because it may have arrived. After any failure, the visit reads and plans again.
//! The steps that send most of the requests are in [`read`], [`append`], [`remove`] and [`rewritten`].

mod append;
mod read;
mod remove;
mod rewritten;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::sync::atomic::AtomicU64;
use core::time::Duration;

use futures_util::future::BoxFuture;

use self::read::Reading;
use super::attributes::AttributeOutcome;
use super::listing::{Detail, has_current_object};
use super::plan::{Append, Pair, Plan, Planner};
use super::transfer;
use super::{Difference, KeyEvents, Kind, Mirror, Mode, Pass, Tally};
use crate::object::origin::Way;
use crate::s3::client::{At, Error, Listed};

/// How often a key is tried while no version gets copied.
const MAX_ATTEMPTS: u32 = 4;

/// The pause before the second attempt. It doubles each time.
const FIRST_PAUSE: Duration = Duration::from_millis(100);

/// The versions of one key in both buckets, oldest first.
pub(super) struct Sides {
    pub(super) source: Vec<Listed>,
    pub(super) target: Vec<Listed>,
    /// One bucket has listed the key out of order. The other listing had passed it by then, so its history may be missing. The
    /// visit then reads both histories again before it changes or reports anything.
    pub(super) is_out_of_order: bool,
    /// This is set if an import would revert a local change by adding or removing versions.
    pub(super) conflict: Option<Kind>,
}

/// The work on one key, and its results.
pub(super) struct Visit<'a> {
    mirror: &'a Mirror,
    planner: Planner<'a>,
    pass: &'a Pass,
    /// How many more removals the pass allows. All its visits share this.
    removals_left: &'a AtomicU64,
    /// The ID of the version that is being worked on, for the report of an error.
    current_id: String,
    /// Whether the key had changes in the replication queue before its histories were read. Its pending removals are then not
    /// counted. This is only looked up if [`Pass::counts_queued`] is off.
    was_queued: bool,
    pub(super) key: String,
    pub(super) tally: Tally,
    pub(super) differences: Vec<Difference>,
    /// The versions that were copied with altered headers. A new attempt finds the differences again, but would not find these.
    alterations: Vec<Difference>,
    /// The refused versions that were skipped, by ID, with the target's reasons. Once a later version is copied, a new attempt sees
    /// only a gap, and cannot tell it from an old version that the target has let expire.
    pub(super) skipped: BTreeMap<String, String>,
    /// Whether the source has the key although the listing of its bucket lacked it. An import's comparison then fails, because
    /// the listing may lack other keys too, unless that listing is merely out of order.
    pub(super) was_unlisted: bool,
    /// Whether the target had versions of the key. A pass that copies then flushes a Lode target, because an attempt that failed
    /// may have written them, and an unacknowledged write may not be durable yet.
    pub(super) has_found_copies: bool,
}

/// What follows an attempt that had no error.
enum Next {
    Done,
    /// Versions were removed at the target, which can change the plan.
    PlanAgain,
}

impl<'a> Visit<'a> {
    pub(super) fn new(
        mirror: &'a Mirror,
        key: String,
        pass: &'a Pass,
        events: &'a KeyEvents,
        removals_left: &'a AtomicU64,
    ) -> Self {
        // MinIO keeps no versions of a key that ends with a slash, so only Lode gets the history of such a key.
        let can_copy_versions = mirror.is_target_lode() || !key.ends_with('/');
        let planner = Planner {
            rules: &mirror.rules,
            events,
            source_has_versions: mirror.source.versioning.is_some() && can_copy_versions,
            target_versioning: mirror.target.versioning,
            is_target_lode: mirror.is_target_lode(),
        };
        Self {
            mirror,
            planner,
            pass,
            removals_left,
            current_id: String::new(),
            was_queued: false,
            key,
            tally: Tally::default(),
            differences: Vec::new(),
            alterations: Vec::new(),
            skipped: BTreeMap::new(),
            was_unlisted: false,
            has_found_copies: false,
        }
    }

    /// `listed` is what the listings of a pass over the buckets have shown. It is `None` if events have caused the visit.
    ///
    /// # Errors
    /// If other keys would fail too. An error that concerns only this key becomes one of the differences.
    pub(super) fn run(&mut self, listed: Option<Sides>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let mut lost_versions = Vec::new();
            if let Some(sides) = &listed {
                if self.pass.mode == Mode::Compare {
                    // The plan looks only at the current version of a key that ends with a slash.
                    lost_versions = self.planner.lost_folder_versions(&sides.source, &sides.target);
                }
                self.count_versions(sides);
            }
            let detail = if listed.is_some() { Detail::WithAttributes } else { Detail::Basic };
            let mut reading = listed.map_or(Reading::AfterEvents, Reading::Listed);
            let mut attempts = 0;
            loop {
                self.forget_findings();
                let copied_before = self.tally.copied;
                let outcome = match Box::pin(self.read_sides(reading)).await {
                    Ok(sides) => Box::pin(self.carry_out_plan(&sides)).await,
                    Err(error) => Err(error),
                };
                reading = Reading::Again(detail);
                let has_failed_after_progress = outcome.is_err() && self.tally.copied > copied_before;
                attempts = if has_failed_after_progress { 1 } else { attempts + 1 };
                match outcome {
                    Ok(Next::PlanAgain) if attempts <= MAX_ATTEMPTS => {}
                    Ok(Next::PlanAgain | Next::Done) => break,
                    Err(error) if error.is_general() => return Err(error),
                    Err(error) if attempts < MAX_ATTEMPTS && is_retryable(&error) => {
                        let pause = FIRST_PAUSE * (1 << (attempts - 1));
                        self.mirror.target.store().transport().sleep(pause).await;
                    }
                    Err(error) => {
                        Box::pin(self.report_failure(error)).await?;
                        break;
                    }
                }
            }
            self.differences.append(&mut lost_versions);
            self.tally.differences = self.differences.len() as u64;
            // Alterations are reported together with the differences, but counted separately.
            self.tally.altered = self.alterations.len() as u64;
            self.differences.append(&mut self.alterations);
            Ok(())
        })
    }

    fn count_versions(&mut self, sides: &Sides) {
        self.tally = Tally::count_source(&sides.source);
        let can_remove_any_version = self.planner.copies_history() && self.mirror.rules.removes_versions;
        // This count is the base of the limit in `Tally::removes_too_much`.
        self.tally.target_versions =
            if can_remove_any_version { sides.target.len() as u64 } else { has_current_object(&sides.target).into() };
    }

    /// Forgets what the last attempt has found, because the next one finds it again. The counts of finished work stay.
    fn forget_findings(&mut self) {
        self.tally = Tally { missing: 0, missing_bytes: 0, encrypted: 0, removals: 0, unconfirmed: 0, ..self.tally };
        self.current_id.clear();
        self.differences.clear();
    }

    /// Reports the error as a difference of this key. Fails instead if a whole bucket turns out to be unavailable.
    async fn report_failure(&mut self, error: Error) -> Result<(), Error> {
        if is_retryable(&error) {
            self.mirror.check_source().await?;
            self.mirror.target.exists().await?;
        }
        let kind = transfer::permanent_failure(&error).unwrap_or(Kind::Failed(error));
        self.tally.failures = matches!(kind, Kind::Failed(_)).into();
        self.differences.push(Difference { key: self.key.clone(), id: self.current_id.clone(), kind });
        Ok(())
    }

    /// Plans, and then changes the target or only reports, depending on the mode of the pass.
    async fn carry_out_plan(&mut self, sides: &Sides) -> Result<Next, Error> {
        if sides.source.is_empty() && sides.target.is_empty() {
            return Ok(Next::Done);
        }
        // This is checked even if the target lists a copy, because at SeaweedFS that may be the copy of another key.
        if self.mirror.collapses_slashes(&self.key).await? {
            if let Some(object) = sides.source.last().filter(|latest| !latest.is_marker) {
                self.differences.push(Kind::COLLAPSED_SLASH.for_version(object));
            }
            return Ok(Next::Done);
        }
        let mut plan = self.planner.plan(&sides.source, &sides.target);
        self.plan_rewritten(&mut plan).await?;
        let Plan { appends, pairs, removals, differences } = plan;
        self.differences = differences;
        self.has_found_copies |= !sides.target.is_empty();
        // R2 treats keys that differ only in their Unicode normalization as one key, so a write could overwrite another object.
        if sides.target.is_empty()
            && self.pass.mode != Mode::Plan
            && let Some(newest) = appends.last()
            && Box::pin(self.mirror.has_other_spelling(&self.key)).await?
        {
            self.differences.push(Kind::OTHER_SPELLING.for_version(newest.version));
            return Ok(Next::Done);
        }
        // This store's lifecycle rules may have removed the missing versions after an earlier import, and copying would bring
        // them back.
        let conflict = sides.conflict.clone().or_else(|| self.mirror.expiry_conflict(&appends));
        let is_copied = !appends.is_empty() && (conflict.is_none() || self.mirror.will_overwrite);
        self.tally.expiring = self.count_expiring(sides, is_copied);
        let changes_versions = !appends.is_empty() || !removals.is_empty();
        if changes_versions && let Some(kind) = conflict {
            self.differences.push(Difference { key: self.key.clone(), id: String::new(), kind });
            // The plan of an import that will overwrite local changes counts what that import will do.
            if self.mirror.will_overwrite {
                for append in &appends {
                    self.tally.add_missing(append.version);
                }
                self.tally.removals += removals.len() as u64;
            }
            return Ok(Next::Done);
        }
        if self.pass.mode == Mode::Copy {
            self.await_clock_tick(&appends).await;
            Box::pin(self.append_versions(&appends, sides.target.last())).await?;
        } else {
            self.report_missing(&appends, &sides.target).await;
        }
        for Pair { original, copy } in pairs {
            self.check_copy(original, copy).await?;
        }
        self.apply_removals(&removals, &sides.source).await
    }

    /// For the plan of an import: how many of the key's versions the lifecycle rules would delete because of it.
    fn count_expiring(&self, sides: &Sides, is_copied: bool) -> u64 {
        let Some(forecast) = &self.mirror.expiry_forecast else { return 0 };
        let now = self.mirror.target.store().transport().time_of_day();
        if is_copied {
            forecast.count_in_imported(self.planner.imported_versions(&sides.source), now)
        } else {
            forecast.count_in_existing(&sides.target, now)
        }
    }

    async fn report_missing(&mut self, appends: &[Append<'_>], target: &[Listed]) {
        // MinIO has objects that it does not list, and only a request for the key itself finds them.
        let may_be_hidden = self.pass.mode == Mode::Compare && target.is_empty() && !self.mirror.is_target_lode();
        for append in appends {
            self.tally.add_missing(append.version);
            let current = At { key: &self.key, id: None };
            let is_hidden = may_be_hidden && self.mirror.target.head(current, None).await.is_ok();
            let kind = if is_hidden { Kind::HIDDEN } else { Kind::Missing };
            self.differences.push(kind.for_version(append.version));
        }
    }

    /// Compares a version with its existing copy. A pass that copies also updates the copy's tags and lock.
    async fn check_copy(&mut self, original: &Listed, copy: &Listed) -> Result<(), Error> {
        let mirror = self.mirror;
        self.current_id.clone_from(&original.id);
        if self.pass.compares_content
            && let Some(kind) = Box::pin(mirror.compare_content(original, copy)).await?
        {
            self.differences.push(kind.for_version(original));
        }
        let has_lost_encryption = mirror.rules.way == Way::Replica && original.is_encrypted && !copy.is_encrypted;
        let may_differ = if let Some(at_source) = &original.attributes
            && let Some(at_target) = &copy.attributes
        {
            mirror.wanted_attributes(at_source, at_target) != *at_target
                || mirror.unfixable_lock_difference(at_source, at_target).is_some()
        } else {
            // The listings do not show the attributes, and asking for them costs requests for each version.
            self.pass.is_thorough || self.planner.may_have_changed(original)
        };
        if !may_differ && !has_lost_encryption {
            return Ok(());
        }
        self.sync_attributes(original, copy).await
    }

    /// Runs [`Mirror::sync_attributes`], and records its outcome.
    async fn sync_attributes(&mut self, original: &Listed, copy: &Listed) -> Result<(), Error> {
        let mirror = self.mirror;
        let is_copying = self.pass.mode == Mode::Copy;
        let outcome = match Box::pin(mirror.sync_attributes(original, copy, self.pass.mode)).await {
            // A refused tag must not hold up the key's other versions. A denial (403) is not covered by this, and fails the
            // attempt.
            Err(error) if is_copying && error.status != 403 && mirror.is_refused_by_target(&error) => {
                AttributeOutcome { was_outdated: false, unfixable: Some(Kind::Refused(error)) }
            }
            outcome => outcome?,
        };
        if outcome.was_outdated && is_copying {
            self.tally.changed += 1;
        }
        // A version gets only one report, and missing encryption takes precedence over a pending update.
        let is_still_outdated = outcome.was_outdated && !is_copying;
        if is_still_outdated && outcome.unfixable != Some(Kind::Unencrypted) {
            self.differences.push(Kind::Attributes.for_version(original));
        } else if let Some(kind) = outcome.unfixable {
            self.differences.push(kind.for_version(original));
        }
        Ok(())
    }
}

/// Whether it may help to read the histories again. Both stores are in use, so a version can be removed or replaced at any moment.
pub(super) fn is_retryable(error: &Error) -> bool {
    let may_be_concurrent_change = matches!(error.status, 404 | 405 | 409 | 412 | 416);
    error.is_transient() || may_be_concurrent_change || transfer::is_mismatch(error)
}
