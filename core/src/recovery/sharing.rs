//! Recovers [shared](crate::catalog::share) blobs. Their copies still describe the version that they have left.
//!
//! | the catalog has the blob | what happens                                                          |
//! |--------------------------|-----------------------------------------------------------------------|
//! | not at all               | it is restored as the part, and the manifest as the version           |
//! | as the version           | it is shared again before anything else; the plans count that as done |
//! | as the part              | nothing                                                               |
//!
//! Changes of tags, ACLs and locks belong to the version, whichever of the two blobs it had when they were logged.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::finding::Clue;
use super::{Outside, RecoveryError, Survey, garbled};
use crate::address::ServerAddress;
use crate::catalog::changes::{Entry, Fact, Subject};
use crate::catalog::pieces::Pieces;
use crate::catalog::{
    BlobId, Bucket, CatalogAnswer, CatalogRequest, Commit, HeldBlob, State, Stored, VersionLabel, VersionRecord, query,
    share,
};
use crate::conditions::Conditions;
use crate::erasure::Holder;

/// How many clues about one blob are read at a time. Most blobs have fewer.
const CLUES: usize = 32;

impl Survey<'_> {
    /// Tells the findings about both blobs of each sharing what they are now.
    pub(super) async fn follow_sharings(&self) -> Result<(), RecoveryError> {
        let mut sharings = self.outside.groups("sharing");
        while let entries @ [_, ..] = &*sharings.next_states()? {
            for entry in entries {
                self.outside.follow(entry).await?;
            }
        }
        Ok(())
    }
}

impl Outside<'_> {
    async fn follow(self, Entry { change, fact }: &Entry) -> Result<(), RecoveryError> {
        let (Subject::Sharing { path, manifest, pieces, .. }, Fact::Version(record)) = (&change.subject, fact) else {
            return Ok(());
        };
        let Some(part_path) = share::part_in(pieces) else { return Ok(()) };
        let part = HeldBlob { path: part_path, record: record.clone(), holders: Vec::new(), retired: Vec::new() };
        self.file(record.blob, "part", &Clue::Part(part.clone()))?;
        let label = VersionLabel { version: record.version, written: record.written };
        // By its name, this clue is read before the logged entries.
        self.file(*manifest, "is manifest", &Clue::Manifest(label, change.revision))?;
        self.hand_over_entries(record.blob, *manifest, pieces)?;

        let held = self.fetch(query::blobs(None, record.blob.before(), 1)).await?.pop();
        let Some(held) = held.filter(|held| held.record.blob == record.blob && held.path == *path) else {
            return Ok(());
        };
        let refused = || RecoveryError::Refused { path: path.clone(), version: held.record.version };
        let source = Clue::Held(HeldBlob {
            path: held.path,
            record: with_manifest(&held.record, *manifest, pieces).ok_or_else(refused)?,
            holders: self.holders_of(*manifest)?,
            retired: Vec::new(),
        });
        self.keep(&format!("unshared {manifest}"), &source.to_line())?;
        self.file(*manifest, "held", &source)?;
        self.file(record.blob, "held", &Clue::Held(HeldBlob { holders: held.holders, retired: held.retired, ..part }))
    }

    /// Gives the manifest the entries that were logged while its version had the shared blob.
    fn hand_over_entries(self, shared: BlobId, manifest: BlobId, pieces: &Pieces) -> Result<(), RecoveryError> {
        for (name, line) in self.clues(shared, "logged")? {
            let Some(Clue::Logged(Entry { change, fact: Fact::Version(record) })) = Clue::of_line(&line) else {
                return Err(garbled());
            };
            if let Some(fact) = with_manifest(&record, manifest, pieces).map(Fact::Version) {
                self.file(manifest, &format!("logged {name}"), &Clue::Logged(Entry { change, fact }))?;
            }
        }
        Ok(())
    }

    /// The entries of the copies and shards of this blob that were found.
    fn holders_of(self, blob: BlobId) -> Result<Vec<ServerAddress>, RecoveryError> {
        self.clues(blob, "copy")?.iter().map(|(entry, _)| Holder::parse_entry(entry).map_err(|_| garbled())).collect()
    }

    /// The lines about a blob whose names begin with this word, each with the rest of its name.
    fn clues(self, blob: BlobId, word: &str) -> Result<Vec<(String, String)>, RecoveryError> {
        let (prefix, mut clues) = (format!("blob {blob}\0{word} "), Vec::<(String, String)>::new());
        loop {
            let (before, last) = (clues.len(), clues.last().map_or("", |(name, _)| name));
            let page = self.0.kept(&format!("{prefix}{last}"), CLUES).map_err(RecoveryError::Sorting)?;
            clues.extend(page.into_iter().map_while(|(name, line)| Some((name.strip_prefix(&prefix)?.into(), line))));
            if clues.len() < before + CLUES {
                return Ok(clues);
            }
        }
    }

    /// Shares the blobs that the catalog still has as versions.
    pub(super) async fn share_again(self) -> Result<(), RecoveryError> {
        let mut unshared = self.groups("unshared");
        while let Some((_, lines)) = unshared.next()? {
            let Some(Clue::Held(source)) = lines.first().and_then(|line| Clue::of_line(line)) else {
                return Err(garbled());
            };
            self.share(source).await?;
        }
        Ok(())
    }

    async fn share(self, HeldBlob { path, record, holders, .. }: HeldBlob) -> Result<(), RecoveryError> {
        let VersionRecord { version, blob, state, .. } = record;
        let manifest = Commit { path: path.clone(), blob, state, holders, conditions: Conditions::default() };
        let request = CatalogRequest::ShareBlob { manifest, version };
        let mut answer = self.write(request.clone()).await?;
        if !matches!(answer, CatalogAnswer::Written(_)) {
            self.write(CatalogRequest::RestoreBucket { bucket: Bucket::uploads(), created: None }).await?;
            self.forget_garbage([blob]).await?;
            answer = self.write(request).await?;
        }
        if matches!(answer, CatalogAnswer::Written(_)) { Ok(()) } else { Err(RecoveryError::Refused { path, version }) }
    }
}

/// A version after its blob was shared. `None` for a tombstone, or if its properties have no room.
fn with_manifest(record: &VersionRecord, manifest: BlobId, pieces: &Pieces) -> Option<VersionRecord> {
    let State::Object(old) = record.state.clone() else { return None };
    let properties = old.metadata.properties().clone().with_pieces(pieces).ok()?;
    let state = State::Object(Stored { metadata: old.metadata.with_properties(properties), ..old });
    Some(VersionRecord { blob: manifest, state, ..*record })
}
