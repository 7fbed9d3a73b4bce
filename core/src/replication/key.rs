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
use super::transfer::{self, Sent, Transfer};
use super::{Difference, KeyRecord, Kind, Mirror, Mode, News, ORIGIN_METADATA, Pass, Tally, at};
use crate::object::Version;
use crate::object::origin::{Origin, OriginId, Way};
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
    /// Set if an import would revert a local change by adding or removing versions.
    pub(super) conflict: Option<Kind>,
}

pub(super) struct Visit<'a> {
    mirror: &'a Mirror,
    planner: Planner<'a>,
    pass: &'a Pass,
    /// How many more removals the pass allows.
    removals: &'a AtomicU64,
    /// The id of the version that is being worked on.
    id: String,
    /// The key had queued changes before its histories were read.
    was_queued: bool,
    pub(super) key: String,
    pub(super) tally: Tally,
    pub(super) differences: Vec<Difference>,
    /// Unlike the differences, these outlast a new attempt.
    alterations: Vec<Difference>,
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
            was_queued: false,
            alterations: Vec::new(),
            was_unlisted: false,
            has_found_copies: false,
        }
    }

    /// `listed` is what the listings of the buckets have shown, if this is part of a pass.
    pub(super) fn run(mut self, mut listed: Option<Sides>) -> BoxFuture<'a, Result<Self, Error>> {
        Box::pin(async move {
            let (is_in_pass, mut is_first, mut failed) = (listed.is_some(), true, 0);
            let mut lost_versions = Vec::new();
            if let Some(Sides { source, target, .. }) = &listed {
                if self.pass.mode == Mode::Compare {
                    // The work below looks only at a folder's current version.
                    lost_versions = self.planner.lost_folder_versions(source, target);
                }
                let is_present = target.last().is_some_and(|last| !last.is_marker);
                let counts_all = self.planner.copies_history() && self.mirror.rules.removes_versions;
                let target_versions = if counts_all { target.len() as u64 } else { is_present.into() };
                self.tally = Tally { target_versions, ..Tally::of_source(source) };
            }
            loop {
                self.tally =
                    Tally { missing: 0, missing_bytes: 0, encrypted: 0, removals: 0, unconfirmed: 0, ..self.tally };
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
            self.differences.append(&mut lost_versions);
            self.tally.differences = self.differences.len() as u64;
            self.tally.altered = self.alterations.len() as u64;
            self.differences.append(&mut self.alterations);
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
            if is_first && self.planner.news.is_absent_at_target {
                let has_history = self.planner.copies_history();
                let is_enough = |version: &Listed| !has_history && !version.is_marker;
                let source = history(&self.mirror.source, &self.key, false, &is_enough).await?;
                return Ok(Sides { source, target: Vec::new(), is_late: false, conflict: None });
            }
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
        // A Lode checks each write against what was listed. A plan only names a missing key. All else needs a fresh look.
        let is_only_named = self.pass.mode == Mode::Plan && sides.target.is_empty();
        let is_doubtful = sides.is_late
            || !(self.planner.keeps_origins || is_only_named)
            || !plan.removals.is_empty()
            || (!sides.target.is_empty() && (self.pass.mode == Mode::Compare || !plan.differences.is_empty()));
        if plan.is_idle() || !is_doubtful {
            return Ok(sides);
        }
        if let Some(ledger) = self.mirror.ledger.as_ref().filter(|_| !self.pass.counts_queued) {
            // A change that is delivered during the next read would otherwise look like a removal without an event.
            self.was_queued = ledger.read(&self.key).await?.is_queued;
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
        let conflict = Box::pin(self.mirror.changed_keys()).await?.conflict(key);
        Ok(Sides { source: originals, target: copies, conflict, is_late: false })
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
                    copy.is_encrypted = head.get(transfer::ENCRYPTION).is_some();
                    copy.head.insert(head).get(ORIGIN_METADATA).and_then(Origin::read)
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
        if sides.source.is_empty() && sides.target.is_empty() {
            return Ok(false);
        }
        // Even a listed copy may be that of another key, as at SeaweedFS.
        if self.mirror.confuses(&self.key).await? {
            self.differences
                .extend(sides.source.last().filter(|last| !last.is_marker).map(|last| Kind::CONFUSED.of(last)));
            return Ok(false);
        }
        let Plan { appends, pairs, removals, differences } = self.planner.plan(&sides.source, &sides.target);
        self.differences = differences;
        self.has_found_copies |= !sides.target.is_empty();
        if let Some((version, _)) = appends.last().filter(|_| sides.target.is_empty() && self.pass.mode != Mode::Plan)
            && Box::pin(self.mirror.has_other_spelling(&self.key)).await?
        {
            self.differences.push(Kind::OTHER_SPELLING.of(version));
            return Ok(false);
        }
        let conflict = sides.conflict.clone().or_else(|| self.mirror.expiry_conflict(&appends));
        if let Some(kind) = conflict.filter(|_| !appends.is_empty() || !removals.is_empty()) {
            self.differences.push(Difference { key: self.key.clone(), id: String::new(), kind });
            if self.mirror.will_overwrite {
                appends.iter().for_each(|(version, _)| self.tally.miss(version));
                self.tally.removals += removals.len() as u64;
            }
            return Ok(false);
        }
        if self.pass.mode == Mode::Copy {
            Box::pin(self.append(&appends, sides.target.last())).await?;
        } else {
            for (version, _) in appends {
                self.tally.miss(version);
                let is_hidden = self.pass.mode == Mode::Compare
                    && sides.target.is_empty()
                    && !self.mirror.keeps_origins()
                    && self.mirror.target.head(At { key: &self.key, id: None }, None).await.is_ok();
                self.differences.push(if is_hidden { Kind::HIDDEN } else { Kind::Missing }.of(version));
            }
        }
        for (original, copy) in pairs {
            self.align(original, copy).await?;
        }
        self.apply_removals(&removals, &sides.source).await
    }

    /// `last` is the target's latest version.
    async fn append(&mut self, appends: &[(&Listed, Option<OriginId>)], last: Option<&Listed>) -> Result<(), Error> {
        let mut after = last.and_then(|last| last.number);
        let mut is_deleted = last.is_none_or(|last| last.is_marker);
        for (index, (version, id)) in appends.iter().enumerate() {
            // The object before this marker was skipped, and stores differ in whether a DELETE of nothing leaves a marker.
            if version.is_marker && is_deleted && !self.planner.keeps_origins {
                continue;
            }
            self.id.clone_from(&version.id);
            match self.send(version, id.as_ref(), after, is_deleted).await? {
                Ok(sent) => {
                    let unverified = (!sent.is_verified).into();
                    self.tally += Tally { copied: 1, copied_bytes: version.size_bytes, unverified, ..Tally::default() };
                    after = sent.number;
                    self.alterations.extend(sent.alteration.map(|how| Kind::Altered(how).of(version)));
                    is_deleted = version.is_marker;
                    if let Some(id) = sent.unchecked_id {
                        let copy = Listed { id, attributes: None, head: None, ..Listed::clone(version) };
                        self.align_attributes(version, &copy).await?;
                    }
                }
                Err(kind) => {
                    if let (Kind::Refused(reason), Some(ledger)) = (&kind, &self.mirror.ledger)
                        && index + 1 < appends.len()
                    {
                        // A target that refuses each write in this way has an outage. It may still accept a later delete marker.
                        if let Err(error) = self.mirror.target.probe_write(&self.key).await
                            && (error.code == reason.code || !error.is_refusal())
                        {
                            return Err(error);
                        }
                        ledger.record_skip(version, reason).await?;
                    }
                    self.differences.push(kind.of(version));
                }
            }
        }
        Ok(())
    }

    /// The inner error says why a replica goes on without this version.
    async fn send(
        &self,
        version: &Listed,
        id: Option<&OriginId>,
        after: Option<Version>,
        is_absent: bool,
    ) -> Result<Result<Sent, Kind>, Error> {
        let mirror = self.mirror;
        let transfer = || {
            let mut transfer = Transfer::new(mirror, version, id.cloned(), after);
            transfer.must_be_new = is_absent && mirror.target.may_normalize(&self.key);
            Box::pin(transfer.run())
        };
        let mut outcome = transfer().await;
        if outcome.as_ref().is_err_and(|error| error.status == 403 && mirror.is_refused_by_target(error)) {
            // A skipped version cannot be added later. So first rule out that the access key may not write at all, and then that
            // its permissions have just been fixed.
            if mirror.target.probe_demands_encryption(&self.key).await? {
                mirror.features.demands_encryption.store(true, Ordering::Relaxed);
            }
            outcome = transfer().await;
        }
        match outcome {
            Ok(sent) => Ok(Ok(sent)),
            Err(error) if mirror.is_refused_by_target(&error) => Ok(Err(Kind::Refused(error))),
            Err(error) => {
                transfer::impossibility(&error).filter(|_| mirror.rules.way == Way::Replica).map(Err).ok_or(error)
            }
        }
    }

    /// Compares a version with its copy. A pass that copies also carries over the tags and the lock.
    async fn align(&mut self, original: &Listed, copy: &Listed) -> Result<(), Error> {
        let mirror = self.mirror;
        self.id.clone_from(&original.id);
        if self.pass.compares_content {
            let kind = Box::pin(mirror.compare_content(original, copy)).await?;
            self.differences.extend(kind.map(|kind| kind.of(original)));
        }
        let is_exposed = mirror.rules.way == Way::Replica && original.is_encrypted && !copy.is_encrypted;
        let is_different = match original.attributes.as_ref().zip(copy.attributes.as_ref()) {
            Some((one, other)) => mirror.wanted(one, other) != *other || mirror.obstacle(one, other).is_some(),
            None => self.pass.is_thorough || self.planner.may_have_changed(original),
        };
        if !is_different && !is_exposed {
            return Ok(());
        }
        self.align_attributes(original, copy).await
    }

    /// Reads the tags and the lock on both sides.
    async fn align_attributes(&mut self, original: &Listed, copy: &Listed) -> Result<(), Error> {
        let mirror = self.mirror;
        let copies = self.pass.mode == Mode::Copy;
        let (differ, left) = match Box::pin(mirror.align_attributes(original, copy, copies)).await {
            // A refused tag must not hold up the key's other versions.
            Err(error) if copies && error.status != 403 && mirror.is_refused_by_target(&error) => {
                (false, Some(Kind::Refused(error)))
            }
            outcome => outcome?,
        };
        self.tally.changed += u64::from(differ && copies);
        let is_pending = differ && !copies && left != Some(Kind::Unencrypted);
        self.differences.extend(is_pending.then_some(Kind::Attributes).or(left).map(|kind| kind.of(original)));
        Ok(())
    }

    /// Carries out the removals that are allowed, and counts the others. Returns whether versions were removed.
    async fn apply_removals(&mut self, removals: &[Removal<'_>], source: &[Listed]) -> Result<bool, Error> {
        // Replacing a newer copy removes it, too.
        let replaces_newer =
            self.planner.loses_replaced_copies() && self.differences.iter().any(|found| found.kind == Kind::RolledBack);
        let record = match &self.mirror.ledger {
            Some(ledger) if replaces_newer || !removals.is_empty() => ledger.read(&self.key).await?,
            Some(_) | None => KeyRecord::default(),
        };
        let is_counted = self.pass.counts_queued || !(self.was_queued || record.is_queued);
        if replaces_newer && is_counted {
            self.tally += Tally { removals: 1, unconfirmed: 1, ..Tally::default() };
        }
        let mut has_removed = false;
        for removal in removals {
            self.id.clone_from(&removal.copy().id);
            let is_known = self.mirror.ledger.is_none()
                || self.planner.news.is_confirmed
                || self.planner.is_known_removal(removal, source, &record);
            let is_allowed = is_known
                && self.pass.mode == Mode::Copy
                && self.removals.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1)).is_ok();
            if !is_allowed {
                self.tally.removals += u64::from(is_counted);
                self.tally.unconfirmed += u64::from(is_counted && !is_known);
                self.differences.push(if is_known { Kind::Surplus } else { Kind::Unconfirmed }.of(removal.copy()));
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
