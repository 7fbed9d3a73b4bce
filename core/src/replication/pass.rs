//! The entry points of a [`Mirror`]. A *pass* reads the listings of both buckets side by side, and [visits](super::key) each object
//! key that either of them has. [`Mirror::key`] visits a single key.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::sync::atomic::AtomicU64;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use super::expiry::ExpiryForecast;
use super::key::{Sides, Visit};
use super::listing::Histories;
use super::local_changes::ChangedKeys;
use super::plan::{Append, Planner};
use super::{Difference, KeyEvents, Kind, Mirror, Rules, Tally};
use crate::object::origin::Way;
use crate::s3::client::{Error, Remote};

/// What a pass does about the differences that it finds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// It reports what there is to do, and changes nothing.
    Plan,
    /// Like `Plan`, but it reads each key that differs again, because the two listings are from different moments.
    Compare,
    /// It fixes the differences that it can, and reports the others.
    Copy,
}

/// The options of one pass.
#[derive(Debug, Clone)]
pub struct Pass {
    pub mode: Mode,
    /// Whether it asks for the tags and the lock of each version if the listings do not show them.
    pub is_thorough: bool,
    /// Whether it downloads each version and its copy to compare their bytes.
    pub compares_content: bool,
    /// Whether it also counts the removals in keys that have changes in the replication queue.
    pub counts_queued: bool,
    /// How many removals it may carry out. It only counts the others.
    pub removals: u64,
    /// It visits only the keys after this one.
    pub after: Option<String>,
    /// It ends early after this many keys.
    pub max_keys: Option<u64>,
    /// It ends early after the key with which the source's versions reach this total size.
    pub max_bytes: Option<u64>,
}

/// It is called after each key, with the total so far and with what still differs in that key.
pub type Observer<'a> = dyn FnMut(&Tally, &[Difference]) + Send + 'a;

/// Merges the listings of both buckets into one sequence of keys.
struct MergedListings<'a> {
    mirror: &'a Mirror,
    source: Histories<'a>,
    target: Histories<'a>,
    keys_left: u64,
    bytes_left: Option<u64>,
    greatest_key: String,
    /// The keys that an import must leave alone.
    changed: ChangedKeys,
    /// How many pages of the target's listing had been read when `changed` was fetched.
    covered_pages: u64,
}

impl Pass {
    /// A pass over all keys that removes nothing.
    #[must_use]
    pub const fn new(mode: Mode) -> Self {
        Self {
            mode,
            is_thorough: false,
            compares_content: false,
            counts_queued: true,
            removals: 0,
            after: None,
            max_keys: None,
            max_bytes: None,
        }
    }
}

impl MergedListings<'_> {
    /// Returns the next key with its versions in both buckets, or `None` at the end or at a limit of the pass.
    async fn next(&mut self) -> Result<Option<(String, Sides)>, Error> {
        let next_at_source = self.source.peek().await?;
        let next_at_target = self.target.peek().await?;
        let Some(key) = [next_at_source, next_at_target].into_iter().flatten().min() else { return Ok(None) };
        if self.keys_left == 0 {
            return Ok(None);
        }
        let key = String::from(key);
        // The next pass resumes after the greatest key, so only a key that advances it may end this pass.
        let is_out_of_order = key <= self.greatest_key;
        if !is_out_of_order {
            self.greatest_key.clone_from(&key);
            self.keys_left -= 1;
        }
        let source = self.source.take(&key).await?;
        let target = self.target.take(&key).await?;
        // A new page may show a local change that was made after the changed keys were fetched.
        if self.covered_pages < self.target.pages_read() {
            self.changed = Box::pin(self.mirror.changed_keys()).await?;
            self.covered_pages = self.target.pages_read();
        }
        let sides = Sides { source, target, is_out_of_order, conflict: self.changed.conflict(&key) };
        self.bytes_left = self.bytes_left.map(|bytes| bytes.saturating_sub(Tally::count_source(&sides.source).bytes));
        if self.bytes_left == Some(0) && !is_out_of_order {
            self.keys_left = 0;
        }
        Ok(Some((key, sides)))
    }
}

impl Mirror {
    /// Runs one pass. Returns the total and, if a limit has ended the pass, the key after which the next pass must resume.
    ///
    /// # Errors
    /// If a listing fails, or if a store is down or would refuse every key.
    pub async fn pass(&self, pass: &Pass, observe: &mut Observer<'_>) -> Result<(Tally, Option<String>), Error> {
        let source = Histories::new(&self.source, &self.rules.prefix, pass.after.as_deref());
        let mut target = Histories::new(&self.target, &self.rules.prefix, pass.after.as_deref());
        if let Some(after) = &pass.after {
            // Ceph lists the key after which it should resume again.
            target.take(after).await?;
        }
        let mut listings = MergedListings {
            mirror: self,
            source,
            target,
            keys_left: pass.max_keys.unwrap_or(u64::MAX),
            bytes_left: pass.max_bytes,
            greatest_key: pass.after.clone().unwrap_or_default(),
            changed: ChangedKeys::default(),
            covered_pages: 0,
        };
        let no_events = &KeyEvents::default();
        let removals_left = &AtomicU64::new(pass.removals);
        let visits = stream::try_unfold(&mut listings, |listings| async move {
            let Some((key, sides)) = listings.next().await? else { return Ok(None) };
            let mut visit = Visit::new(self, key, pass, no_events, removals_left);
            let finished = async move { visit.run(Some(sides)).await.map(|()| visit) };
            Ok(Some((finished, listings)))
        });
        let mut visits = visits.try_buffer_unordered(self.rules.at_a_time.max(1)).boxed();
        let mut total = Tally::default();
        let mut first_unlisted = None;
        let mut has_found_copies = false;
        while let Some(visit) = visits.try_next().await? {
            total += visit.tally;
            has_found_copies |= visit.has_found_copies;
            observe(&total, &visit.differences);
            if visit.was_unlisted && first_unlisted.is_none() {
                first_unlisted = Some(visit.key);
            }
        }
        drop(visits);
        // A listed copy may come from a write that was never acknowledged, and so may not be durable yet.
        if has_found_copies && pass.mode == Mode::Copy && self.is_target_lode() {
            self.target.flush().await?;
        }
        // If the source's listing has left out one key, it may have left out others, so the comparison must fail. This does not
        // apply to replication, which copies new keys while the listing is read, or to a listing that is merely out of order.
        let is_import_comparison = pass.mode == Mode::Compare && self.rules.way == Way::Import;
        if is_import_comparison
            && !listings.source.is_unordered
            && let Some(key) = first_unlisted
        {
            let kind = Kind::Failed(Error::broken("the source has it, but has left it out of its listing; try again"));
            total += Tally { differences: 1, failures: 1, ..Tally::default() };
            observe(&total, &[Difference { key, id: String::new(), kind }]);
        }
        let resume_after = if listings.keys_left == 0 { Some(listings.greatest_key) } else { None };
        Ok((total, resume_after))
    }

    /// Copies one object key after events, and returns what still differs. Nothing else may copy that key meanwhile.
    ///
    /// The versions that it skips because the target refuses them are added to `refused`, by ID and with the reason. That also
    /// happens if it fails later.
    ///
    /// # Errors
    /// If a store is down or would refuse every key.
    pub async fn key(
        &self,
        key: &str,
        events: &KeyEvents,
        refused: &mut BTreeMap<String, String>,
    ) -> Result<(Tally, Vec<Difference>), Error> {
        // Changes of this key that are still queued may explain a removal, so such a removal is not counted.
        let pass = Pass { counts_queued: false, ..Pass::new(Mode::Copy) };
        // Without an event for a deletion, removals are only reported.
        let removals_left = AtomicU64::new(if events.has_deletion() { u64::MAX } else { 0 });
        let mut visit = Visit::new(self, key.into(), &pass, events, &removals_left);
        let outcome = visit.run(None).await;
        refused.append(&mut visit.skipped);
        outcome?;
        Ok((visit.tally, visit.differences))
    }
}

/// The [plan](Mode::Plan) for the import of a bucket that the target does not have yet.
///
/// # Errors
/// If the listing fails.
pub(super) async fn measure(
    source: &Remote,
    rules: &Rules,
    forecast: &ExpiryForecast,
    observe: &mut Observer<'_>,
) -> Result<Tally, Error> {
    let planner = Planner {
        rules,
        events: &KeyEvents::default(),
        source_has_versions: source.versioning.is_some(),
        target_versioning: source.versioning,
        is_target_lode: true,
    };
    let mut histories = Histories::new(source, "", None);
    let now = source.store().transport().time_of_day();
    let mut total = Tally::default();
    while let Some(key) = histories.peek().await?.map(String::from) {
        let history = Box::pin(histories.take(&key)).await?;
        let mut plan = planner.plan(&history, &[]);
        total.expiring += forecast.count_in_imported(planner.imported_versions(&history), now);
        for Append { version, .. } in plan.appends {
            total.add_missing(version);
            plan.differences.push(Kind::Missing.for_version(version));
        }
        total += Tally { differences: plan.differences.len() as u64, ..Tally::count_source(&history) };
        observe(&total, &plan.differences);
    }
    Ok(total)
}
