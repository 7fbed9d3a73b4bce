//! Recovers [shared](crate::catalog::share) blobs.
//!
//! A server-side copy moves no data. The source's blob becomes the only *part* of a hidden upload, and the source version gets a
//! new blob: a *manifest* that refers to this part. But on the data servers, the shared blob still describes the version that it
//! has left. So before any key is planned, this file adds clues that say what both blobs are now.
//!
//! | the catalog has the blob | what happens                                                          |
//! |--------------------------|-----------------------------------------------------------------------|
//! | not at all               | it is restored as the part, and the manifest as the version           |
//! | as the version           | it is shared again before anything else; the plans count that as done |
//! | as the part              | nothing                                                               |
//!
//! Changes of tags, ACLs and locks belong to the version, whichever of the two blobs it had when they were logged.
//!
//! A blob that was shared before and after a restore is the same part both times, but has two manifests. One of them becomes
//! the version, with all that was logged about either. If the catalog has the other one, it is [exchanged](share::exchanging).
//!
//! A restored catalog that removes the version, or the part, does not know of later copies. So the [part](super::parts) outlives
//! that.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::clue::Clue;
use super::sort_file::{NamedLine, corrupt_sort_file};
use super::{Io, RecoveryError, Survey};
use crate::base::address::ServerAddress;
use crate::catalog::changes::{Entry, Fact, Subject};
use crate::catalog::extents::Extents;
use crate::catalog::history::Recovered;
use crate::catalog::interface::{
    Answer, Commit, CommitOptions, RecoveryRequest, Request, VersionAnswer, VersionRequest,
};
use crate::catalog::{HeldBlob, State, Stored, VersionRecord, query, share};
use crate::http::conditions::Conditions;
use crate::object::{BlobId, Bucket, ObjectPath, VersionLabel};
use crate::redundancy::erasure::Holder;

/// What the log says about one sharing.
struct Sharing {
    /// The key of the version whose blob was shared.
    path: ObjectPath,
    manifest: BlobId,
    /// The byte ranges that the manifest lists. They name the hidden upload, and so the part.
    pieces: Extents,
    part: HeldBlob,
    revision: u64,
}

impl Sharing {
    /// `None` if its part is gone.
    fn from_entry(Entry { change, fact, .. }: Entry) -> Option<Self> {
        let Subject::Sharing { path, manifest, pieces, .. } = change.subject else { return None };
        let Fact::Version(record) = fact else { return None };
        let part = HeldBlob { path: share::part_in(&pieces)?, record, holders: Vec::new(), retired: Vec::new() };
        Some(Self { path, manifest, pieces, part, revision: change.revision })
    }
}

/// Decides between the sharings of one blob. The fields are compared in this order, and the greatest wins.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// Earlier releases have named parts at random, and a part in the catalog keeps its name.
    catalog_has_part: bool,
    /// An earlier recovery may have had the manifest deleted that the catalog has.
    manifest_may_exist: bool,
    catalog_has_manifest: bool,
    revision: u64,
}

impl Survey<'_> {
    /// Adds the clues that say what the blobs of each sharing are now.
    pub(super) async fn follow_sharings(&self) -> Result<(), RecoveryError> {
        self.io.group_sharings_by_blob()?;
        let mut by_blob = self.io.groups("shared");
        while let Some(group) = by_blob.next()? {
            let parse = |line: &String| line.parse().ok().and_then(Sharing::from_entry).ok_or_else(corrupt_sort_file);
            let (first, rest) = group.lines.split_first().ok_or_else(corrupt_sort_file)?;
            let mut winner = parse(first)?;
            let mut losers = Vec::new();
            for line in rest {
                let mut other = parse(line)?;
                if self.rank(&other).await? > self.rank(&winner).await? {
                    core::mem::swap(&mut winner, &mut other);
                }
                losers.push(other);
            }
            for loser in &losers {
                self.io.replace_manifest(loser, &winner)?;
                self.io.plan_exchange(loser, &winner).await?;
            }
            self.io.follow_sharing(winner).await?;
        }
        Ok(())
    }

    async fn rank(&self, sharing: &Sharing) -> Result<Rank, RecoveryError> {
        let catalog_has_part = self.io.live_version(&sharing.part.path, sharing.part.record.blob).await?.is_some();
        let catalog_has_manifest = self.io.live_version(&sharing.path, sharing.manifest).await?.is_some();
        let is_manifest_found = !self.io.holders_of(sharing.manifest)?.is_empty();
        let manifest_may_exist = is_manifest_found || (catalog_has_manifest && self.options.lacks_servers);
        Ok(Rank { catalog_has_part, manifest_may_exist, catalog_has_manifest, revision: sharing.revision })
    }
}

impl Io<'_> {
    /// Copies the entry that counts for each sharing from the section `sharing` of the sort file to the section `shared`.
    fn group_sharings_by_blob(self) -> Result<(), RecoveryError> {
        let mut logged = self.groups("sharing");
        while let Some(group) = logged.next()? {
            let entries = group.lines.iter().map(|line| line.parse().map_err(|_| corrupt_sort_file()));
            let entries = entries.collect::<Result<Vec<Entry>, _>>()?;
            // The revision does not rise when the catalog drops the part, so an entry of the same revision may still describe it.
            let latest = entries.last().map(|entry| entry.change.revision);
            for entry in entries.iter().rev().take_while(|entry| Some(entry.change.revision) == latest) {
                if let Some(sharing) = Sharing::from_entry(entry.clone()) {
                    let name = format!("shared {}\0{}", sharing.part.record.blob, sharing.manifest);
                    self.put_line(&name, &entry.to_string())?;
                    break;
                }
            }
        }
        Ok(())
    }

    /// The live version of this key that has this blob in the catalog.
    async fn live_version(self, path: &ObjectPath, blob: BlobId) -> Result<Option<HeldBlob>, RecoveryError> {
        let next = self.fetch(query::blobs(None, blob.before(), 1)).await?.pop();
        let is_live = self.kept_among(alloc::vec![blob]).await?.is_empty();
        Ok(next.filter(|held| is_live && held.record.blob == blob && held.path == *path))
    }

    /// Notes that this manifest stands for the version that was shared.
    fn put_manifest_clue(
        self,
        manifest: BlobId,
        Sharing { part, revision, .. }: &Sharing,
    ) -> Result<(), RecoveryError> {
        let label = VersionLabel { version: part.record.version, written: part.record.written };
        // By its name, this clue is read before the logged entries.
        self.put_clue(manifest, &format!("is manifest {revision:020}"), &Clue::Manifest { label, revision: *revision })
    }

    /// Gives the winner's manifest all that was logged about the loser's, which is then gone.
    fn replace_manifest(self, loser: &Sharing, winner: &Sharing) -> Result<(), RecoveryError> {
        self.put_manifest_clue(winner.manifest, loser)?;
        self.hand_over_entries(loser.manifest, winner.manifest, &winner.pieces)?;
        self.put_clue(loser.manifest, "gone", &Clue::Gone)
    }

    /// A locked version cannot be removed and restored with another blob. So it gets the other manifest where it is.
    async fn plan_exchange(self, loser: &Sharing, winner: &Sharing) -> Result<(), RecoveryError> {
        let Some(held) = self.live_version(&loser.path, loser.manifest).await? else { return Ok(()) };
        let Some(path) = share::place_of_exchanged(winner.manifest) else { return Ok(()) };
        if loser.pieces != winner.pieces || self.live_version(&winner.path, winner.manifest).await?.is_some() {
            return Ok(());
        }
        let record = VersionRecord { blob: winner.manifest, ..held.record.clone() };
        let holders = self.holders_of(winner.manifest)?;
        let source = Clue::Held(HeldBlob { path: held.path, record, holders, retired: Vec::new() });
        self.put_line(&format!("exchanged {}", winner.manifest), &source.to_line())?;
        self.put_clue(winner.manifest, "held", &source)?;
        let part = HeldBlob { path, record: held.record, holders: Vec::new(), retired: Vec::new() };
        self.put_clue(loser.manifest, "held", &Clue::Held(part))
    }

    /// Adds the clues about the part and the manifest, and notes what [`share_again`](Self::share_again) must do for them.
    async fn follow_sharing(self, sharing: Sharing) -> Result<(), RecoveryError> {
        self.put_manifest_clue(sharing.manifest, &sharing)?;
        let Sharing { path, manifest, pieces, part, .. } = sharing;
        let blob = part.record.blob;
        self.put_clue(blob, "part", &Clue::Part(part.clone()))?;
        self.hand_over_entries(blob, manifest, &pieces)?;
        // The catalog may keep a version that has returned since, and was shared then.
        if !self.kept_among(alloc::vec![blob]).await?.is_empty() {
            self.put_line(&format!("returned {blob}"), "")?;
        }

        // If the catalog still has the blob as the version, the plans must see it as it will be after it is shared again.
        let Some(held) = self.live_version(&path, blob).await? else { return Ok(()) };
        let refused = || RecoveryError::Refused { path: path.clone(), version: held.record.version };
        let source = Clue::Held(HeldBlob {
            path: held.path,
            record: with_manifest(&held.record, manifest, &pieces).ok_or_else(refused)?,
            holders: self.holders_of(manifest)?,
            retired: Vec::new(),
        });
        self.put_line(&format!("unshared {manifest}"), &source.to_line())?;
        self.put_clue(manifest, "held", &source)?;
        self.put_clue(blob, "held", &Clue::Held(HeldBlob { holders: held.holders, retired: held.retired, ..part }))
    }

    /// Gives the manifest the entries that were logged while its version had this other blob.
    fn hand_over_entries(self, other: BlobId, manifest: BlobId, extents: &Extents) -> Result<(), RecoveryError> {
        // Only the log tells that a client has removed it. The garbage of the catalog may be from a recovery.
        // This matches the clue named `gone by the log`.
        if !self.clues(other, "gone by")?.is_empty() {
            self.put_clue(manifest, "gone", &Clue::Gone)?;
        }
        for NamedLine { name, line } in self.clues(other, "logged")? {
            let Some(Clue::Logged(Entry { change, fact: Fact::Version(record), .. })) = Clue::from_line(&line) else {
                return Err(corrupt_sort_file());
            };
            if let Some(fact) = with_manifest(&record, manifest, extents).map(Fact::Version) {
                self.put_clue(manifest, &format!("logged {name}"), &Clue::Logged(Entry::new(change, fact)))?;
            }
        }
        Ok(())
    }

    /// The entries of the copies and shards of this blob that were found.
    fn holders_of(self, blob: BlobId) -> Result<Vec<ServerAddress>, RecoveryError> {
        let copies = self.clues(blob, "copy")?;
        copies.iter().map(|copy| Holder::parse_entry(&copy.name).map_err(|_| corrupt_sort_file())).collect()
    }

    /// The lines about a blob whose names begin with this word, each with the rest of its name.
    fn clues(self, blob: BlobId, word: &str) -> Result<Vec<NamedLine>, RecoveryError> {
        self.lines_with_prefix(&format!("blob {blob}\0{word} "))
    }

    /// Shares the blobs that the catalog still has as versions, and exchanges manifests.
    pub(super) async fn share_again(self) -> Result<(), RecoveryError> {
        let mut returned = self.groups("returned");
        while let Some(group) = returned.next()? {
            let blob = group.name.parse().map_err(|_| corrupt_sort_file())?;
            self.recover_history(alloc::vec![Recovered::Returned(blob)]).await?;
        }
        self.share_section("unshared", CommitOptions::default()).await?;
        let exchange = CommitOptions { exchanges_manifest: true, ..CommitOptions::default() };
        self.share_section("exchanged", exchange).await
    }

    async fn share_section(self, section: &str, options: CommitOptions) -> Result<(), RecoveryError> {
        let mut sources = self.groups(section);
        while let Some(group) = sources.next()? {
            let Some(Clue::Held(source)) = group.lines.first().and_then(|line| Clue::from_line(line)) else {
                return Err(corrupt_sort_file());
            };
            self.share(source, options.clone()).await?;
        }
        Ok(())
    }

    async fn share(self, source: HeldBlob, options: CommitOptions) -> Result<(), RecoveryError> {
        let HeldBlob { path, record: VersionRecord { version, blob, state, .. }, holders, .. } = source;
        let manifest = Commit { path: path.clone(), blob, state, holders, conditions: Conditions::default(), options };
        let request = Request::Version(VersionRequest::ShareBlob { manifest, version });
        let mut answer = self.write(request.clone()).await?;
        if !matches!(answer, Answer::Version(VersionAnswer::Written(_))) {
            // The catalog may lack the hidden bucket for parts, or take the manifest for garbage.
            self.write(Request::Recovery(RecoveryRequest::RestoreBucket { bucket: Bucket::uploads(), created: None }))
                .await?;
            self.forget_garbage([blob]).await?;
            answer = self.write(request).await?;
        }
        if matches!(answer, Answer::Version(VersionAnswer::Written(_))) {
            Ok(())
        } else {
            Err(RecoveryError::Refused { path, version })
        }
    }
}

/// A version after its blob was shared. `None` for a tombstone, or if its properties have no room.
fn with_manifest(record: &VersionRecord, manifest: BlobId, extents: &Extents) -> Option<VersionRecord> {
    let State::Object(old) = record.state.clone() else { return None };
    let properties = old.metadata.properties().clone().with_pieces(extents).ok()?;
    let state = State::Object(Stored { metadata: old.metadata.with_properties(properties), ..old });
    Some(VersionRecord { blob: manifest, state, ..*record })
}
