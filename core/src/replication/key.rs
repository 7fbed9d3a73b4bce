//! Visits one key: reads both histories, and carries out their [plan](super::plan).
//!
//! A write is never simply sent again, because it may have arrived. After any failure, the visit reads and plans anew.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::sync::atomic::{AtomicU64, Ordering};
use core::time::Duration;

use futures_util::future::BoxFuture;

use super::listing::history;
use super::plan::{Plan, Planner, Removal};
use super::transfer::{self, Transfer};
use super::{Difference, Kind, Mirror, Mode, News, ORIGIN_METADATA, Pass, Tally, at};
use crate::object::origin::{Origin, Way};
use crate::s3::client::{At, Error, Headers, Listed};

/// How often a key is tried without any progress.
const ATTEMPTS: u32 = 4;

/// The pause before the second attempt. It doubles each time.
const PAUSE: Duration = Duration::from_millis(100);

/// The two histories of a key.
pub(super) struct Sides {
    pub(super) source: Vec<Listed>,
    pub(super) target: Vec<Listed>,
    /// One listing has brought the key out of order, so the other one has passed it.
    pub(super) is_late: bool,
}

pub(super) struct Visit<'a> {
    mirror: &'a Mirror,
    planner: Planner<'a>,
    pass: &'a Pass,
    /// How many more removals the pass allows.
    removals: &'a AtomicU64,
    /// The id of the version that is being worked on.
    id: String,
    pub(super) key: String,
    pub(super) tally: Tally,
    pub(super) differences: Vec<Difference>,
    /// The source has the key, although the listing of its bucket lacked it.
    pub(super) was_unlisted: bool,
    /// The target had versions of the key. An attempt that failed may have written them.
    pub(super) has_found_copies: bool,
}

impl<'a> Visit<'a> {
    pub(super) fn new(
        mirror: &'a Mirror,
        key: String,
        pass: &'a Pass,
        news: &'a News,
        removals: &'a AtomicU64,
    ) -> Self {
        let planner = Planner {
            rules: &mirror.rules,
            news,
            // MinIO keeps no versions of a folder.
            source_has_versions: mirror.source.versioning.is_some() && (mirror.keeps_origins() || !key.ends_with('/')),
            target_versioning: mirror.target.versioning,
            keeps_origins: mirror.keeps_origins(),
        };
        let (id, tally, differences) = Default::default();
        Self {
            mirror,
            planner,
            pass,
            removals,
            id,
            key,
            tally,
            differences,
            was_unlisted: false,
            has_found_copies: false,
        }
    }

    /// `listed` is what the listings of the buckets have shown, if this is part of a pass.
    pub(super) fn run(mut self, mut listed: Option<Sides>) -> BoxFuture<'a, Result<Self, Error>> {
        Box::pin(async move {
            let (is_in_pass, mut is_first, mut failed) = (listed.is_some(), true, 0);
            if let Some(Sides { source, target, .. }) = &listed {
                let is_present = target.last().is_some_and(|last| !last.is_marker);
                let counts_all = self.planner.copies_history() && self.mirror.rules.removes_versions;
                let target_versions = if counts_all { target.len() as u64 } else { is_present.into() };
                self.tally = Tally { target_versions, ..Tally::of_source(source) };
            }
            loop {
                self.tally = Tally { missing: 0, missing_bytes: 0, encrypted: 0, removals: 0, ..self.tally };
                (self.id, self.differences) = Default::default();
                let copied = self.tally.copied;
                let outcome = match Box::pin(self.sides(listed.take(), is_in_pass, is_first)).await {
                    Ok(sides) => Box::pin(self.work(&sides)).await,
                    Err(error) => Err(error),
                };
                failed = if outcome.is_err() && self.tally.copied > copied { 1 } else { failed + 1 };
                is_first = false;
                match outcome {
                    Ok(true) if failed <= ATTEMPTS => {}
                    Ok(_) => break,
                    Err(error) if error.is_general() => return Err(error),
                    Err(error) if failed < ATTEMPTS && may_pass(&error) => {
                        self.mirror.target.store().transport().sleep(PAUSE * (1 << (failed - 1))).await;
                    }
                    Err(error) => break Box::pin(self.fail(error)).await?,
                }
            }
            self.tally.differences = self.differences.len() as u64;
            Ok(self)
        })
    }

    /// Reports the error for this key, unless a whole store is gone.
    async fn fail(&mut self, error: Error) -> Result<(), Error> {
        if may_pass(&error) {
            self.mirror.check_source().await?;
            self.mirror.target.exists().await?;
        }
        let kind = transfer::impossibility(&error).unwrap_or(Kind::Failed(error));
        self.tally.failures = matches!(kind, Kind::Failed(_)).into();
        self.differences.push(Difference { key: self.key.clone(), id: self.id.clone(), kind });
        Ok(())
    }

    async fn sides(&mut self, listed: Option<Sides>, is_in_pass: bool, is_first: bool) -> Result<Sides, Error> {
        let Some(mut sides) = listed else {
            let News { changed, removed, .. } = self.planner.news;
            if !is_in_pass && is_first && (removed.is_empty() || !self.mirror.rules.removes_versions) {
                let recent = self.read(false, true).await?;
                if recent.source.iter().filter(|version| changed.contains(&version.id)).count() == changed.len() {
                    return Ok(recent);
                }
            }
            return self.read(is_in_pass, false).await;
        };
        self.find_origins(&mut sides.target).await?;
        let plan = self.planner.plan(&sides.source, &sides.target);
        // A Lode checks each write against what was listed. All else needs a fresh look.
        let is_doubtful = sides.is_late
            || !self.planner.keeps_origins
            || !plan.removals.is_empty()
            || (!sides.target.is_empty() && (self.pass.mode == Mode::Compare || !plan.differences.is_empty()));
        if plan.is_idle() || !is_doubtful {
            return Ok(sides);
        }
        let fresh = self.read(true, false).await?;
        self.was_unlisted = sides.source.is_empty() && !fresh.source.is_empty();
        Ok(fresh)
    }

    /// With `only_appends`, the histories begin at the last object that both have, so a write costs the same in a long one.
    async fn read(&self, with_attributes: bool, only_appends: bool) -> Result<Sides, Error> {
        let (Mirror { source, target, .. }, key) = (self.mirror, &self.key);
        let has_history = self.planner.copies_history();
        let is_enough = |version: &Listed| !has_history || (only_appends && !version.is_marker);
        let mut copies = history(target, key, with_attributes, &is_enough).await?;
        self.find_origins(&mut copies).await?;
        let base = copies.first().filter(|copy| has_history && is_enough(copy));
        let is_base = |version: &Listed| base.is_some_and(|base| self.planner.is_copy(base, version));
        let is_enough = |version: &Listed| is_base(version) || (!has_history && !version.is_marker);
        let originals = history(source, key, with_attributes, &is_enough).await?;
        if base.is_some() && !originals.first().is_some_and(is_base) {
            copies = history(target, key, with_attributes, &|_| false).await?;
            self.find_origins(&mut copies).await?;
        }
        Ok(Sides { source: originals, target: copies, is_late: false })
    }

    /// The listing of a foreign target does not tell them.
    async fn find_origins(&self, copies: &mut [Listed]) -> Result<(), Error> {
        let (target, most) = (&self.mirror.target, if self.planner.copies_history() { usize::MAX } else { 1 });
        for copy in copies.iter_mut().rev().take(most) {
            if self.planner.keeps_origins || copy.is_marker {
                continue;
            }
            copy.origin = match target.head(at(target, copy), None).await {
                Ok(head) => {
                    copy.is_encrypted = transfer::is_kms(&head);
                    head.get(ORIGIN_METADATA).and_then(Origin::read)
                }
                // It needs the key of a client, so it is none of our copies.
                Err(error) if error.status == 400 && !error.is_general() && !error.is_transient() => None,
                Err(error) => return Err(error),
            };
        }
        Ok(())
    }

    /// Returns whether versions were removed, which can change the plan.
    async fn work(&mut self, sides: &Sides) -> Result<bool, Error> {
        if self.mirror.target.confuses(&self.key) {
            self.differences
                .extend(sides.source.last().filter(|last| !last.is_marker).map(|last| Kind::CONFUSED.of(last)));
            return Ok(false);
        }
        let Plan { appends, pairs, removals, differences } = self.planner.plan(&sides.source, &sides.target);
        let (mirror, copies) = (self.mirror, self.pass.mode == Mode::Copy);
        self.differences = differences;
        self.has_found_copies |= !sides.target.is_empty();
        let mut after = sides.target.last().and_then(|last| last.number);
        for (version, id) in appends {
            if !copies {
                self.tally.miss(version);
                let is_hidden = self.pass.mode == Mode::Compare
                    && sides.target.is_empty()
                    && !mirror.keeps_origins()
                    && mirror.target.head(At { key: &self.key, id: None }, None).await.is_ok();
                self.differences.push(if is_hidden { Kind::HIDDEN } else { Kind::Missing }.of(version));
                continue;
            }
            self.id.clone_from(&version.id);
            match Box::pin(Transfer::new(mirror, version, id, after).run()).await {
                Ok(sent) => {
                    let (copied_bytes, unverified) = (version.size_bytes, (!sent.is_verified).into());
                    self.tally += Tally { copied: 1, copied_bytes, unverified, ..Tally::default() };
                    after = sent.number;
                }
                Err(error) => {
                    let kind = transfer::impossibility(&error).filter(|_| mirror.rules.way == Way::Replica);
                    self.differences.push(kind.ok_or(error)?.of(version));
                }
            }
        }
        for (original, copy) in pairs {
            self.id.clone_from(&original.id);
            let is_different = match original.attributes.as_ref().zip(copy.attributes.as_ref()) {
                Some((one, other)) => mirror.wanted(one, other) != *other || mirror.obstacle(one, other).is_some(),
                None => self.pass.is_thorough || self.planner.news.changed.contains(&original.id),
            };
            if is_different {
                let (differ, left) = Box::pin(mirror.align_attributes(original, copy, copies)).await?;
                self.tally.changed += u64::from(differ && copies);
                let kind = (differ && !copies).then_some(Kind::Attributes).or(left);
                self.differences.extend(kind.map(|kind| kind.of(original)));
            }
        }
        let mut has_removed = false;
        for removal in &removals {
            self.id.clone_from(&removal.copy().id);
            if !copies
                || self.removals.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1)).is_err()
            {
                self.tally.removals += 1;
                self.differences.push(Kind::Surplus.of(removal.copy()));
            } else if let Err(error) = Box::pin(self.remove(removal)).await {
                self.removals.fetch_add(1, Ordering::Relaxed);
                return Err(error);
            } else {
                self.tally.removed += 1;
                has_removed |= matches!(removal, Removal::Version { .. });
            }
        }
        Ok(has_removed)
    }

    async fn remove(&self, removal: &Removal<'_>) -> Result<(), Error> {
        let Mirror { target, rules, .. } = self.mirror;
        match removal {
            Removal::Object { copy, marker } => {
                self.confirm_absence(None).await?;
                let time = target.store().transport().time_of_day();
                let deletion =
                    Listed { is_marker: true, etag: String::new(), number: None, time, ..Listed::clone(copy) };
                Transfer::new(self.mirror, &deletion, marker.clone(), copy.number).delete().await.map(drop)
            }
            Removal::Version { copy, id } => {
                self.confirm_absence(Some(id)).await?;
                let mut headers = Headers::default();
                if rules.way == Way::Import && target.has_locks {
                    headers.push("x-amz-bypass-governance-retention", "true");
                }
                // A client may have replaced the version `null` since the listing.
                if self.planner.keeps_origins && copy.is_marker {
                    headers.push("if-none-match", "*");
                } else if self.planner.keeps_origins {
                    headers.push("if-match", format!("\"{}\"", copy.etag));
                }
                target.delete(at(target, copy), headers).await.map(drop)
            }
        }
    }

    /// It asks with a GET, because the answer to a HEAD does not say what is missing, or whether it comes from a proxy.
    async fn confirm_absence(&self, id: Option<&str>) -> Result<(), Error> {
        let (source, mut headers) = (&self.mirror.source, Headers::default());
        headers.push("range", "bytes=0-0");
        match source.get(At { key: &self.key, id }, headers).await.map(drop) {
            Err(error) if error.status == 404 && matches!(error.code.as_str(), "NoSuchKey" | "NoSuchVersion") => {
                self.mirror.check_source().await
            }
            // A delete marker and an empty object answer like that.
            Err(error) if !matches!(error.status, 405 | 416) => Err(error),
            Ok(()) | Err(_) => Err(Error::broken("the source has it but does not list it, so it is kept")),
        }
    }
}

/// Whether a new look may help: the stores are in use, so a version can be gone or replaced at any moment.
pub(super) fn may_pass(error: &Error) -> bool {
    error.is_transient() || matches!(error.status, 404 | 405 | 409 | 412 | 416) || transfer::is_mismatch(error)
}
