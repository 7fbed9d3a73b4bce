//! Decides about the parts of uploads that are in doubt. The log does not tell when a part goes: the catalog drops it when its
//! upload is completed without it, or with the last object that refers to it.
//!
//! | a part that                                | if it is needed | otherwise   |
//! |--------------------------------------------|-----------------|-------------|
//! | has no copy, or too few shards             | is reported     | is removed  |
//! | can be read, but the catalog has dropped   | is restored     | is left out |
//!
//! A part without a label was never acknowledged, but a client can list it and complete the upload with it. So it is restored if a
//! manifest names it.
//!
//! A part is needed while its upload is open, or the manifest of a version names it. A manifest that cannot be read may name any
//! part, and so may those on data servers that were not read. If the only part of a single upload is nowhere, the objects that
//! refer to it are reported as having no copy. (A *single* upload stands for one blob: see [`sharing`](super::sharing).)
//!
//! A part and the objects that need it have different keys. So the first pass over the keys collects both by upload in the sort
//! file, and the decisions follow at the end.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::clue::Clue;
use super::finding::Finding;
use super::key::{KeyFindings, KeyPlan, RebuildOptions};
use super::sort_file::corrupt_sort_file;
use super::{Event, Pass, RecoveryError, Survey};
use crate::catalog::changes::{Entry, Fact, Subject};
use crate::catalog::interface::{RecoveryRequest, Request, VersionRequest};
use crate::catalog::uploads::id::UploadId;
use crate::catalog::uploads::single::is_single;
use crate::catalog::uploads::{OfUpload, upload_path};
use crate::catalog::{HeldBlob, State, Upload, query};
use crate::object::{Bucket, ObjectPath};
use crate::redundancy::erasure::Holder;
use crate::s3::manifest::Manifest;

/// Whether decisions are carried out, or only reported.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Preview,
    Apply,
}

/// What a version is to an upload.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    /// A part whose data cannot be read.
    Lost,
    /// A readable part that the catalog has dropped.
    Dropped,
    /// A readable part without proof of its commit.
    Unlabelled,
    /// The part of a single upload, if it is not in doubt.
    Whole,
    /// A version whose manifest refers to the upload.
    Refers,
}

impl Role {
    const ALL: [Self; 5] = [Self::Lost, Self::Dropped, Self::Unlabelled, Self::Whole, Self::Refers];

    const fn as_str(self) -> &'static str {
        match self {
            Self::Lost => "lost",
            Self::Dropped => "dropped",
            Self::Unlabelled => "unlabelled",
            Self::Whole => "whole",
            Self::Refers => "refers",
        }
    }
}

/// A version that matters to an upload, with the holders that were found.
struct Related {
    role: Role,
    held: HeldBlob,
}

impl Related {
    fn from_line(line: &str) -> Option<Self> {
        let (word, clue) = line.split_once(' ')?;
        let role = Role::ALL.into_iter().find(|role| role.as_str() == word)?;
        let Clue::Held(held) = Clue::from_line(clue)? else { return None };
        Some(Self { role, held })
    }
}

/// The upload, if this is one of its parts.
pub(super) fn upload_of(path: &ObjectPath) -> Option<UploadId> {
    let OfUpload::Part(upload) = OfUpload::at(path)? else { return None };
    Some(upload)
}

impl Survey<'_> {
    /// Takes the parts in doubt out of what a plan reports. The first pass stores them by upload, with the versions that refer to it.
    pub(super) fn defer_doubtful_parts(
        &self,
        findings: &KeyFindings,
        plan: &mut KeyPlan,
        pass: Pass,
    ) -> Result<(), RecoveryError> {
        let own_upload = upload_of(&plan.path);
        let mut lost = BTreeSet::new();
        if own_upload.is_some() {
            lost.extend(core::mem::take(&mut plan.without_copy));
        }
        let store = |upload: &UploadId, role: Role, held: HeldBlob| {
            // `Comparing` is the first pass. The second one makes the same plans, and need not store them again.
            if pass != Pass::Comparing {
                return Ok(());
            }
            let name = format!("parts {}\0{}", upload.as_str(), held.record.blob);
            self.io.put_line(&name, &format!("{} {}", role.as_str(), Clue::Held(held).to_line()))
        };
        for held in core::mem::take(&mut plan.upload_related) {
            let is_lost = lost.contains(&held.record.version);
            // What a lost part refers to does not matter: it is removed, or reported itself.
            if !is_lost
                && let Some(extents) = held.record.stored().and_then(|stored| stored.metadata.properties().pieces())
            {
                for upload in extents.uploads() {
                    store(upload, Role::Refers, held.clone())?;
                }
            }
            let Some(upload) = &own_upload else { continue };
            if is_lost {
                store(upload, Role::Lost, held)?;
            } else if is_single(upload) {
                store(upload, Role::Whole, held)?;
            }
        }

        let Some(upload) = own_upload else { return Ok(()) };
        // A blob is set aside if it lacks the proof of its commit.
        let is_unlabelled = |finding: &Finding| plan.version_count == 0 && self.is_set_aside(finding);
        let readable = findings.blobs.iter().filter(|finding| finding.is_readable());
        let doubtful = readable.filter(|finding| finding.is_gone || is_unlabelled(finding));
        let doubtful: BTreeMap<_, &Finding> = doubtful.filter_map(|finding| Some((finding.blob()?, finding))).collect();
        for mut held in self.rebuild_versions(findings, &doubtful, RebuildOptions::UNLIMITED_RETENTION) {
            let Some(finding) = doubtful.get(&held.record.blob) else { continue };
            plan.left_out.retain(|blob| *blob != held.record.blob);
            held.record.state = finding.state().unwrap_or(held.record.state);
            let role = if finding.is_gone { Role::Dropped } else { Role::Unlabelled };
            store(&upload, role, held)?;
        }
        Ok(())
    }

    /// Decides about the parts in doubt, and reports the decisions. Everything else must be restored already.
    pub(super) async fn resolve_doubtful_parts(&self, mode: Mode) -> Result<(), RecoveryError> {
        let mut uploads = self.io.groups("parts");
        while let Some(group) = uploads.next()? {
            let upload = UploadId::new(&group.name).ok_or_else(corrupt_sort_file)?;
            let related: Option<Vec<_>> = group.lines.iter().map(|line| Related::from_line(line)).collect();
            self.resolve_upload(&upload, &related.ok_or_else(corrupt_sort_file)?, mode).await?;
        }
        Ok(())
    }

    async fn resolve_upload(&self, upload: &UploadId, related: &[Related], mode: Mode) -> Result<(), RecoveryError> {
        let io = self.io;
        let with_role = |role| related.iter().filter(move |one| one.role == role).map(|one| &one.held);
        let referring: Vec<_> = with_role(Role::Refers).collect();
        let has_no_part = referring.len() == related.len();
        if is_single(upload) && has_no_part && !self.options.lacks_servers {
            // An object whose manifest is missing too has been reported already.
            for held in referring.iter().filter(|held| !held.path.bucket.is_hidden() && !held.holders.is_empty()) {
                io.report(without_copy(held));
            }
        }
        let mut restorable: Vec<_> = with_role(Role::Dropped).collect();
        for held in with_role(Role::Unlabelled) {
            if referring.is_empty() {
                io.report(Event::LeftOut(held.record.blob));
            } else {
                restorable.push(held);
            }
        }
        let doubtful = with_role(Role::Lost).chain(restorable.iter().copied()).map(|held| &held.path).collect();
        let unneeded = self.unneeded_parts(upload, doubtful, &referring).await?;
        for held in with_role(Role::Lost) {
            if !unneeded.contains(&held.path) {
                io.report(without_copy(held));
                continue;
            }
            let version = held.record.version;
            if mode == Mode::Apply {
                io.write(Request::Version(VersionRequest::Remove { path: held.path.clone(), version })).await?;
            }
            io.report(Event::Removed { path: &held.path, version });
        }
        for held in restorable {
            if unneeded.contains(&held.path) {
                io.report(Event::LeftOut(held.record.blob));
                continue;
            }
            if mode == Mode::Apply {
                io.write(Request::Recovery(RecoveryRequest::RestoreBucket {
                    bucket: Bucket::uploads(),
                    created: None,
                }))
                .await?;
                io.forget_garbage([held.record.blob]).await?;
                io.restore(core::slice::from_ref(held)).await?;
            }
            io.report(Event::Restored { held, is_guessed: false });
        }
        Ok(())
    }

    /// Returns those of `parts` that nothing can need. `referring` are the versions that refer to the upload.
    async fn unneeded_parts<'p>(
        &self,
        upload: &UploadId,
        mut parts: BTreeSet<&'p ObjectPath>,
        referring: &[&HeldBlob],
    ) -> Result<BTreeSet<&'p ObjectPath>, RecoveryError> {
        if parts.is_empty() || self.options.lacks_servers || (referring.is_empty() && self.is_open(upload).await?) {
            return Ok(BTreeSet::new());
        }
        for held in referring {
            let copies =
                held.holders.iter().filter(|entry| Holder::from_entry(entry).shard.is_none()).cloned().collect();
            let text = self.io.driver.read(held.record.blob, copies).await.unwrap_or_default();
            match String::from_utf8_lossy(&text).parse::<Manifest>() {
                Ok(manifest) => {
                    for path in manifest.names_of(upload).into_iter().filter_map(|name| name.path(upload)) {
                        parts.remove(&path);
                    }
                }
                // A manifest that cannot be read may name any part.
                Err(_) => parts.clear(),
            }
            if parts.is_empty() {
                break;
            }
        }
        Ok(parts)
    }

    /// The log decides, or else the catalog. Earlier releases recorded an open upload only as a marker object.
    async fn is_open(&self, upload: &UploadId) -> Result<bool, RecoveryError> {
        let logged = self.io.lines_with_prefix(&format!("upload {}\0", Subject::Upload(upload.clone())))?;
        if let Some(latest) = logged.last() {
            let entry: Entry = latest.line.parse().map_err(|_| corrupt_sort_file())?;
            return Ok(matches!(entry.fact, Fact::Upload(_)));
        }
        let row = self.io.fetch(query::upload(upload.clone())).await?;
        let marker = self.io.fetch(query::version(upload_path(upload).ok_or_else(corrupt_sort_file)?, None)).await?;
        let has_marker = marker.is_some_and(|marker| marker.record.state != State::Tombstone);
        Ok(row.as_ref().map_or(has_marker, Upload::is_open))
    }
}

const fn without_copy(held: &HeldBlob) -> Event<'_> {
    Event::WithoutCopy { path: &held.path, version: held.record.version }
}
