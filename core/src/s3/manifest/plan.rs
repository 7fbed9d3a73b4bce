//! Decides how the parts of an upload become an object: which of them it refers to, and which must be stored again.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cmp::Reverse;

use super::keepers::Uploads;
use super::{Extent, MAX_EXTENTS, Manifest, ManifestError, Part, PartName, ReferredUpload};
use crate::catalog::extents::MAX_EXTENT_UPLOADS;
use crate::s3::call::{PartNumber, UploadId};
use crate::s3::checksum::S3Checksum;

/// An object may refer to parts of another upload if it uses at least one byte in this many of them. Otherwise a small
/// copy would keep a large object that was deleted.
const MAX_KEPT_FOR_EACH_BYTE: u64 = 4;

/// The most other uploads that an object can list. One place is for the upload that creates the object, and the
/// length of another one is needed to record that upload.
pub(crate) const MAX_OTHER_UPLOADS: usize = MAX_EXTENT_UPLOADS - 2;

/// A part that an upload is completed with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UploadedPart {
    pub number: PartNumber,
    pub checksum: Option<S3Checksum>,
    pub content: PartContent,
}

/// Where the data of a part is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PartContent {
    /// It is stored in this upload.
    Stored { name: PartName, length_bytes: u64 },
    /// It was copied from an object with extents, and refers to these.
    Referring { name: PartName, manifest: Arc<Manifest> },
    /// The same without a name. Such a part cannot stay to keep its sources, so their number is limited.
    #[deprecated(note = "use `Referring`")]
    Copied(Arc<Manifest>),
}

impl PartContent {
    /// The extents that a copied part refers to, and its name if it has one.
    #[allow(deprecated, reason = "it must go on working")]
    fn copied(&self) -> Option<(&Manifest, Option<PartName>)> {
        match self {
            Self::Stored { .. } => None,
            Self::Referring { name, manifest } => Some((manifest, Some(*name))),
            Self::Copied(manifest) => Some((manifest, None)),
        }
    }
}

/// The parts that must be stored in this upload before it can be completed, by position. These are copied parts that
/// refer to too many extents, or to small fractions of what they would keep.
#[must_use]
pub fn parts_to_store(parts: &[UploadedPart]) -> BTreeSet<usize> {
    let mut to_store = BTreeSet::new();
    let most_uploads = if can_be_keepers(parts) { usize::MAX } else { MAX_OTHER_UPLOADS };
    loop {
        let before = to_store.len();
        let copied = || {
            let copied = parts.iter().enumerate().filter(|(at, _)| !to_store.contains(at));
            copied.filter_map(|(at, part)| Some((at, part.content.copied()?.0)))
        };
        // How many bytes the object would use through each listed upload, and how many it would keep.
        let mut uses: BTreeMap<&UploadId, (u64, u64)> = BTreeMap::new();
        for (_, manifest) in copied() {
            for ReferredUpload { id, stored_bytes } in manifest.listed() {
                uses.entry(id).or_default().1 = *stored_bytes;
            }
            for extent in manifest.parts.iter().flat_map(|part| &part.pieces) {
                let listed = manifest.uploads.get(manifest.keepers.keeper_of(extent.upload));
                let upload = listed.and_then(|upload| uses.get_mut(&upload.id));
                upload.into_iter().for_each(|(used_bytes, _)| *used_bytes += extent.length_bytes);
            }
        }
        let (mut fine, mut refused): (Vec<_>, Vec<_>) = uses.into_iter().partition(|(_, (used_bytes, kept_bytes))| {
            used_bytes.saturating_mul(MAX_KEPT_FOR_EACH_BYTE) >= *kept_bytes
        });
        fine.sort_by_key(|(_, (used_bytes, _))| Reverse(*used_bytes));
        refused.extend(fine.into_iter().skip(most_uploads));
        let refused: BTreeSet<_> = refused.into_iter().map(|(id, _)| id).collect();
        let refers = |manifest: &Manifest| manifest.listed().any(|upload| refused.contains(&upload.id));
        let mut next: BTreeSet<_> = copied().filter(|(_, manifest)| refers(manifest)).map(|(at, _)| at).collect();
        if next.is_empty() {
            // Then all the other limits are met. Parts with the most extents are stored first.
            let extents = |manifest: &Manifest| manifest.parts.iter().map(|part| part.pieces.len()).sum::<usize>();
            let mut left = parts.len() + copied().map(|(_, manifest)| extents(manifest)).sum::<usize>();
            let mut largest: Vec<_> = copied().map(|(at, manifest)| (extents(manifest), at)).collect();
            largest.sort_unstable_by_key(|largest| Reverse(*largest));
            for (extents, at) in largest {
                if left <= MAX_EXTENTS {
                    break;
                }
                next.insert(at);
                left -= extents;
            }
        }
        to_store.append(&mut next);
        if to_store.len() == before {
            return to_store;
        }
    }
}

fn can_be_keepers(parts: &[UploadedPart]) -> bool {
    parts.iter().filter_map(|part| part.content.copied()).all(|(_, name)| name.is_some())
}

impl Manifest {
    /// The manifest of the object that this upload creates from these parts.
    ///
    /// # Errors
    /// If the object is empty, or if some [parts must be stored](parts_to_store) first.
    pub fn of_upload(upload: &UploadId, parts: &[UploadedPart]) -> Result<Self, ManifestError> {
        Self::of_upload_listing(upload, parts, MAX_OTHER_UPLOADS)
    }

    /// Like [`of_upload`](Self::of_upload). If the copied parts list more than `most_listed` uploads, the object keeps
    /// these through its own one.
    pub(crate) fn of_upload_listing(
        upload: &UploadId,
        parts: &[UploadedPart],
        most_listed: usize,
    ) -> Result<Self, ManifestError> {
        // What the copied parts list, and the parts that are the first to list one of these.
        let (mut sources, mut known, mut keepers) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
        for (manifest, name) in parts.iter().filter_map(|part| part.content.copied()) {
            for source in manifest.listed().filter(|source| known.insert(&source.id)) {
                sources.push(source);
                keepers.extend(name);
            }
        }
        let has_keepers = sources.len() > most_listed && can_be_keepers(parts);
        let stored = parts.iter().filter(|part| part.content.copied().is_none()).map(UploadedPart::length_bytes);
        let kept = sources.iter().filter(|_| has_keepers).map(|source| source.stored_bytes);
        let stored_bytes = stored.chain(kept).fold(0, u64::saturating_add);
        let mut uploads = Uploads::default();
        // The upload is always listed, so that the catalog completes it only once.
        let own = uploads.add(&ReferredUpload { id: upload.clone(), stored_bytes }, None);
        if has_keepers {
            uploads.keepers.parts = keepers;
        } else {
            sources.into_iter().for_each(|source| _ = uploads.add(source, None));
        }
        let mut listed = Vec::with_capacity(parts.len());
        for UploadedPart { number, checksum, content } in parts {
            let mut pieces = Vec::new();
            if let PartContent::Stored { name, length_bytes: length_bytes @ 1.. } = *content {
                pieces.push(Extent { upload: own, name, first: 0, length_bytes });
            } else if let Some((manifest, _)) = content.copied() {
                for extent in manifest.parts.iter().flat_map(|part| &part.pieces) {
                    let source = manifest.upload_at(manifest.keepers.keeper_of(extent.upload))?;
                    let keeper = if has_keepers { own } else { uploads.add(source, None) };
                    pieces.push(Extent {
                        upload: uploads.add(manifest.upload_at(extent.upload)?, Some(keeper)),
                        ..*extent
                    });
                }
            }
            listed.push(Part { number: *number, checksum: *checksum, pieces });
        }
        uploads.into_manifest(listed)
    }
}

impl UploadedPart {
    /// The length of the content.
    #[must_use]
    pub fn length_bytes(&self) -> u64 {
        if let PartContent::Stored { length_bytes, .. } = self.content {
            return length_bytes;
        }
        self.content.copied().map_or(0, |(manifest, _)| manifest.total_bytes)
    }
}
