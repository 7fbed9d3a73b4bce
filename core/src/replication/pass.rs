//! A pass over a bucket: reads both listings side by side, and visits each key.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::sync::atomic::AtomicU64;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use super::key::{Sides, Visit};
use super::listing::Histories;
use super::local_changes::ChangedKeys;
use super::plan::Planner;
use super::{Difference, Kind, Mirror, News, Rules, Tally};
use crate::object::origin::Way;
use crate::s3::client::{Error, Remote};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Tells what there is to do.
    Plan,
    /// Like `Plan`, but looks twice at what differs: the two listings are not of the same moment.
    Compare,
    Copy,
}

#[derive(Debug, Clone)]
pub struct Pass {
    pub mode: Mode,
    /// Whether it asks for the tags and the lock of each version where a listing does not tell them.
    pub is_thorough: bool,
    /// Whether it reads each version and its copy.
    pub compares_content: bool,
    /// Whether it also counts the removals in keys that have queued changes.
    pub counts_queued: bool,
    /// How many removals it may carry over. It only counts the others.
    pub removals: u64,
    /// Only keys after this one.
    pub after: Option<String>,
    pub max_keys: Option<u64>,
    /// It ends like `max_keys`, after the key with which the source's versions reach this size.
    pub max_bytes: Option<u64>,
}

/// It is called after each key, with the total so far and with what still differs in that key.
pub type Observer<'a> = dyn FnMut(&Tally, &[Difference]) + Send + 'a;

/// The keys of both buckets.
struct Keys<'a> {
    mirror: &'a Mirror,
    source: Histories<'a>,
    target: Histories<'a>,
    left: u64,
    bytes_left: Option<u64>,
    /// The greatest key so far.
    last: String,
    changed: ChangedKeys,
    /// How many pages of the target's listing `changed` covers.
    covered_pages: u64,
}

impl Pass {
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

impl Keys<'_> {
    async fn next(&mut self) -> Result<Option<(String, Sides)>, Error> {
        let key = [self.source.peek().await?, self.target.peek().await?].into_iter().flatten().min();
        let Some(key) = key.filter(|_| self.left > 0).map(String::from) else { return Ok(None) };
        let is_late = key <= self.last;
        if !is_late {
            (self.last, self.left) = (key.clone(), self.left - 1);
        }
        let source = self.source.take(&key).await?;
        let target = self.target.take(&key).await?;
        if self.covered_pages < self.target.pages_read() {
            self.changed = Box::pin(self.mirror.changed_keys()).await?;
            self.covered_pages = self.target.pages_read();
        }
        let sides = Sides { source, target, is_late, conflict: self.changed.conflict(&key) };
        self.bytes_left = self.bytes_left.map(|bytes| bytes.saturating_sub(Tally::of_source(&sides.source).bytes));
        if self.bytes_left == Some(0) && !is_late {
            self.left = 0;
        }
        Ok(Some((key, sides)))
    }
}

impl Mirror {
    /// Returns the total, and the key to go on after if `max_keys` has ended the pass.
    ///
    /// # Errors
    /// If a listing fails, or if a store is down or would refuse every key.
    pub async fn pass(&self, pass: &Pass, observe: &mut Observer<'_>) -> Result<(Tally, Option<String>), Error> {
        let [source, mut target] =
            [&self.source, &self.target].map(|side| Histories::new(side, &self.rules.prefix, pass.after.as_deref()));
        if let Some(after) = &pass.after {
            // Ceph lists the key of the marker again.
            target.take(after).await?;
        }
        let (left, last) = (pass.max_keys.unwrap_or(u64::MAX), pass.after.clone().unwrap_or_default());
        let mut keys = Keys {
            mirror: self,
            changed: ChangedKeys::default(),
            covered_pages: 0,
            source,
            target,
            left,
            bytes_left: pass.max_bytes,
            last,
        };
        let (news, removals) = (&News::default(), &AtomicU64::new(pass.removals));
        let visits = stream::try_unfold(&mut keys, |keys| async move {
            let Some((key, sides)) = keys.next().await? else { return Ok(None) };
            Ok(Some((Visit::new(self, key, pass, news, removals).run(Some(sides)), keys)))
        });
        let mut visits = visits.try_buffer_unordered(self.rules.at_a_time.max(1)).boxed();
        let (mut total, mut unlisted) = (Tally::default(), None);
        let mut has_found_copies = false;
        while let Some(visit) = visits.try_next().await? {
            total += visit.tally;
            has_found_copies |= visit.has_found_copies;
            observe(&total, &visit.differences);
            unlisted = unlisted.or(visit.was_unlisted.then_some(visit.key));
        }
        drop(visits);
        if has_found_copies && pass.mode == Mode::Copy && self.keeps_origins() {
            self.target.flush().await?;
        }
        // Other keys may be missing from that listing, too. A courier, though, copies keys that are newer than the listing.
        let is_verdict = pass.mode == Mode::Compare && self.rules.way == Way::Import && !keys.source.is_unordered;
        if let Some(key) = unlisted.filter(|_| is_verdict) {
            let kind = Kind::Failed(Error::broken("the source has it, but has left it out of its listing; try again"));
            total += Tally { differences: 1, failures: 1, ..Tally::default() };
            observe(&total, &[Difference { key, id: String::new(), kind }]);
        }
        Ok((total, (keys.left == 0).then_some(keys.last)))
    }

    /// Copies one key after events. Nothing else may copy it meanwhile.
    ///
    /// # Errors
    /// If a store is down or would refuse every key.
    pub async fn key(&self, key: &str, news: &News) -> Result<(Tally, Vec<Difference>), Error> {
        let is_told = news.is_deleted || !news.removed.is_empty();
        let pass = Pass { counts_queued: false, ..Pass::new(Mode::Copy) };
        let removals = AtomicU64::new(if is_told { u64::MAX } else { 0 });
        let visit = Visit::new(self, key.into(), &pass, news, &removals).run(None).await?;
        Ok((visit.tally, visit.differences))
    }
}

/// The [plan](Mode::Plan) for the import of a bucket that the target does not have yet.
///
/// # Errors
/// If the listing fails.
pub async fn measure(source: &Remote, rules: &Rules, observe: &mut Observer<'_>) -> Result<Tally, Error> {
    let planner = Planner {
        rules,
        news: &News::default(),
        source_has_versions: source.versioning.is_some(),
        target_versioning: source.versioning,
        keeps_origins: true,
    };
    let (mut histories, mut total) = (Histories::new(source, "", None), Tally::default());
    while let Some(key) = histories.peek().await?.map(String::from) {
        let history = Box::pin(histories.take(&key)).await?;
        let mut plan = planner.plan(&history, &[]);
        for (version, _) in plan.appends {
            total.miss(version);
            plan.differences.push(Kind::Missing.of(version));
        }
        total += Tally { differences: plan.differences.len() as u64, ..Tally::of_source(&history) };
        observe(&total, &plan.differences);
    }
    Ok(total)
}
