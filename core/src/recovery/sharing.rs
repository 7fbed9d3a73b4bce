//! Recovers [shared](crate::catalog::share) blobs. Their copies still describe the version that they have left.
//!
//! | the catalog has the blob | what happens                                                          |
//! |--------------------------|-----------------------------------------------------------------------|
//! | not at all               | it is restored as the part, and the manifest as the version           |
//! | as the version           | it is shared again before anything else; the plans count that as done |
//! | as the part              | nothing                                                               |

use alloc::format;
use alloc::vec::Vec;

use super::finding::Clue;
use super::{Outside, PAGE, RecoveryError, Survey, garbled};
use crate::address::ServerAddress;
use crate::catalog::changes::{Entry, Fact, Subject};
use crate::catalog::{
    BlobId, Bucket, CatalogAnswer, CatalogRequest, Commit, HeldBlob, State, Stored, VersionLabel, VersionRecord, query,
    share,
};
use crate::conditions::Conditions;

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
        self.file(*manifest, "manifest", &Clue::Manifest(label))?;

        let held = self.fetch(query::blobs(None, record.blob.before(), 1)).await?.pop();
        let Some(held) = held.filter(|held| held.record.blob == record.blob && held.path == *path) else {
            return Ok(());
        };
        let State::Object(old) = held.record.state else { return Ok(()) };
        let refused = |_| RecoveryError::Refused { path: path.clone(), version: held.record.version };
        let properties = old.metadata.properties().clone().with_pieces(pieces).map_err(refused)?;
        let state = State::Object(Stored { metadata: old.metadata.with_properties(properties), ..old });
        let source = Clue::Held(HeldBlob {
            path: held.path,
            record: VersionRecord { blob: *manifest, state, ..held.record },
            holders: self.holders_of(*manifest)?,
            retired: Vec::new(),
        });
        self.keep(&format!("unshared {manifest}"), &source.to_line())?;
        self.file(*manifest, "held", &source)?;
        self.file(record.blob, "held", &Clue::Held(HeldBlob { holders: held.holders, ..part }))
    }

    /// The data servers on which copies of this blob were found.
    fn holders_of(self, blob: BlobId) -> Result<Vec<ServerAddress>, RecoveryError> {
        let prefix = format!("blob {blob}\0copy ");
        let lines = self.0.kept(&prefix, PAGE).map_err(RecoveryError::Sorting)?;
        Ok(lines.iter().map_while(|(name, _)| name.strip_prefix(&prefix)?.parse().ok()).collect())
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
