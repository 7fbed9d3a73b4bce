//! Which uploads an object lists in its property `pieces`, and which it keeps through those.
//!
//! The property has room for only a few. But a part that was copied by reference has the property, too. If it stays when its
//! upload is completed, it is a *keeper*: whoever keeps that upload also keeps the uploads that the part lists.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::{Extent, Manifest, ManifestError, Part, PartName, ReferredUpload};
use crate::s3::call::{PartNumber, UploadId};

/// How the uploads of a manifest are kept, if they are not all listed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Keepers {
    /// Each upload that is not listed, and an earlier, listed one that keeps it. Both by their position.
    pub(super) through: BTreeMap<usize, usize>,
    /// The copied parts of the first upload that are keepers.
    pub(super) parts: BTreeSet<PartName>,
}

impl Keepers {
    /// The listed upload that keeps this one, which may be itself.
    pub(super) fn keeper_of(&self, upload: usize) -> usize {
        self.through.get(&upload).copied().unwrap_or(upload)
    }

    pub(super) fn are_sound(&self) -> bool {
        let is_sound = |(upload, keeper): (&usize, &usize)| keeper < upload && !self.through.contains_key(keeper);
        self.through.iter().all(is_sound) && (self.parts.is_empty() || !self.through.is_empty())
    }
}

/// The uploads of a new manifest.
#[derive(Default)]
pub(super) struct Uploads {
    uploads: Vec<ReferredUpload>,
    positions: BTreeMap<UploadId, usize>,
    pub(super) keepers: Keepers,
}

impl Uploads {
    /// The position of this upload. If it is new, it is added: as kept through the one at `keeper`, or else as listed.
    pub(super) fn add(&mut self, upload: &ReferredUpload, keeper: Option<usize>) -> usize {
        if let Some(at) = self.positions.get(&upload.id) {
            return *at;
        }
        let at = self.uploads.len();
        self.uploads.push(upload.clone());
        self.positions.insert(upload.id.clone(), at);
        self.keepers.through.extend(keeper.map(|keeper| (at, keeper)));
        at
    }

    pub(super) fn into_manifest(self, parts: Vec<Part>) -> Result<Manifest, ManifestError> {
        Manifest::with_keepers(self.uploads, self.keepers, parts)
    }
}

impl Manifest {
    /// The uploads that an object with this manifest lists.
    pub(super) fn listed(&self) -> impl Iterator<Item = &ReferredUpload> {
        let uploads = self.uploads.iter().enumerate();
        uploads.filter(|(at, _)| !self.keepers.through.contains_key(at)).map(|(_, upload)| upload)
    }

    pub(super) fn upload_at(&self, position: usize) -> Result<&ReferredUpload, ManifestError> {
        self.uploads.get(position).ok_or(ManifestError::Text)
    }

    /// Like [`of_copy`](Self::of_copy). The part lists the uploads that it reads from, so that it keeps nothing else. If
    /// these are more than `most_listed`, it lists those that keep them for the object.
    pub(crate) fn of_copy_listing(
        &self,
        number: PartNumber,
        (first, length_bytes): (u64, u64),
        most_listed: usize,
    ) -> Result<Self, ManifestError> {
        let pieces: Vec<Extent> = self.cut(first, length_bytes).collect();
        let read: BTreeSet<usize> = pieces.iter().map(|extent| extent.upload).collect();
        // An upload whose keeper is read as well need not be listed beside it.
        let nearest =
            |upload| Some(self.keepers.keeper_of(upload)).filter(|keeper| read.contains(keeper)).unwrap_or(upload);
        let are_few = read.iter().copied().map(nearest).collect::<BTreeSet<_>>().len() <= most_listed;
        let mut uploads = Uploads::default();
        let moved = pieces.into_iter().map(|extent| {
            let listed = if are_few { nearest(extent.upload) } else { self.keepers.keeper_of(extent.upload) };
            let keeper = uploads.add(self.upload_at(listed)?, None);
            Ok(Extent { upload: uploads.add(self.upload_at(extent.upload)?, Some(keeper)), ..extent })
        });
        let pieces = moved.collect::<Result<_, ManifestError>>()?;
        let copy = uploads.into_manifest(alloc::vec![Part { number, checksum: None, pieces }])?;
        if copy.total_bytes == length_bytes && !self.is_encrypted { Ok(copy) } else { Err(ManifestError::Text) }
    }
}
