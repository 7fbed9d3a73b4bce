//! Manifests: lists of the extents that an object consists of.
//!
//! Completing a multipart upload or copying its result moves no data. The object's blob is then a manifest, and the
//! parts of the upload stay where they are. [`Extents`] describes this to the catalog.
//!
//! A manifest lists the parts of the object as the client has numbered them. A part is usually one extent. A part that
//! was copied from another such object consists of extents of that object, and refers to the uploads that they belong
//! to.
//!
//! *A stored part never changes.* Each upload of a part has a [name](PartName) of its own, also if it replaces a part
//! with the same number. So a manifest stays valid whatever a slow client still sends.
//!
//! | format | example |
//! |---|---|
//! | first line | `lode-pieces 1` |
//! | an upload, and the length of its parts in bytes | `upload 3f…0c 16777216` |
//! | a part, with its checksum if it has one | `part 1 CRC32:y/Q5Jg==` |
//! | an extent: which upload, which stored part, first byte in it, length | `piece 0 00001/00a1b2c3d4e5f607 0 8388608` |
//!
//! Uploads come first and are counted from 0. The extents of a part follow it. Each manifest has exactly one text.
//!
//! An object [lists](Extents::uploads) at most 16 uploads. A manifest with uploads that it keeps through others begins with
//! `lode-pieces 2`, and has two more kinds of lines:
//!
//! | format 2 | example |
//! |---|---|
//! | an upload that is not listed, and the earlier, listed one that keeps it | `upload 7a…91 16777216 0` |
//! | a copied part of upload 0 that stays to keep others; these follow the uploads, in order | `keeper 00002/00a1b2c3d4e5f607` |
//!
//! If the parts are [encrypted](super::encryption), the first line is `lode-encrypted-pieces 1`. Each extent is then a whole
//! stored part, and its length is that of the content.

mod encrypted;
mod keepers;
mod plan;
mod text;

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

use md5::{Digest as _, Md5};

pub use self::encrypted::EncryptedRange;
use self::keepers::Keepers;
pub(crate) use self::plan::MAX_OTHER_UPLOADS;
pub use self::plan::{PartContent, UploadedPart, parts_to_store};
use super::call::{PartNumber, UploadId};
use super::checksum::S3Checksum;
use crate::base::hex;
use crate::catalog::extents::{Extents, ExtentsError, MAX_EXTENT_UPLOADS, is_upload_id};
use crate::catalog::uploads::parts_prefix;
use crate::object::etag::s3::S3ETag;
use crate::object::{Bucket, ObjectPath};

#[doc(hidden)]
pub use crate::compat::old_paths::s3_manifest::*;

/// The most extents that an object can have.
pub const MAX_EXTENTS: usize = 100_000;

/// The maximum length of a manifest in bytes.
pub const MAX_MANIFEST_BYTES: u64 = 16 << 20;

/// The maximum length of an object, which is the limit of databases.
const MAX_OBJECT_BYTES: u64 = i64::MAX.cast_unsigned();

/// The parts and extents of an object. There is at least one extent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Manifest {
    uploads: Vec<ReferredUpload>,
    keepers: Keepers,
    parts: Vec<Part>,
    total_bytes: u64,
    is_encrypted: bool,
}

/// An upload whose parts a manifest refers to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReferredUpload {
    pub id: UploadId,
    /// The length of all its stored parts, and of those that it keeps. They stay as long as any object lists the upload.
    pub stored_bytes: u64,
}

/// A part of an object, as the client that uploaded it has numbered it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part {
    pub number: PartNumber,
    pub checksum: Option<S3Checksum>,
    /// Empty if the part is empty.
    pub pieces: Vec<Extent>,
}

/// A range of a stored part.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Extent {
    /// The position of the upload in [`Manifest::uploads`].
    pub upload: usize,
    pub name: PartName,
    /// The position of the first byte in the stored part.
    pub first: u64,
    /// At least 1.
    pub length_bytes: u64,
}

/// The name of a stored part within its upload. In text, it is the number and a random token: `00001/00a1b2c3d4e5f607`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PartName {
    pub number: PartNumber,
    /// Distinguishes uploads of the same part.
    pub token: u64,
}

/// Where to read a range of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredRange {
    /// The stored part.
    pub path: ObjectPath,
    /// The position of the first byte in the stored part.
    pub first: u64,
    pub length_bytes: u64,
}

impl Manifest {
    /// # Errors
    /// If the uploads, parts or extents are not as described for these types, or if there are too many of anything.
    pub fn new(uploads: Vec<ReferredUpload>, parts: Vec<Part>) -> Result<Self, ManifestError> {
        Self::with_keepers(uploads, Keepers::default(), parts)
    }

    fn with_keepers(uploads: Vec<ReferredUpload>, keepers: Keepers, parts: Vec<Part>) -> Result<Self, ManifestError> {
        let mut extents = 0_usize;
        let mut total_bytes = 0_u64;
        for extent in parts.iter().flat_map(|part| &part.pieces) {
            extents += 1;
            let end = extent.first.checked_add(extent.length_bytes);
            if extent.upload >= uploads.len() || extent.length_bytes == 0 || end.is_none() {
                return Err(ManifestError::Text);
            }
            total_bytes = total_bytes.saturating_add(extent.length_bytes);
        }
        if extents > MAX_EXTENTS || total_bytes > MAX_OBJECT_BYTES {
            return Err(ManifestError::TooLarge);
        }
        if extents == 0 || !parts.is_sorted_by(|one, next| one.number < next.number) {
            return Err(ManifestError::Text);
        }
        let manifest = Self { uploads, keepers, parts, total_bytes, is_encrypted: false };
        // This checks the number of listed uploads.
        manifest.described(0)?;
        let ids = manifest.uploads.iter().map(|upload| upload.id.as_str());
        let ids: BTreeSet<_> = ids.filter(|id| is_upload_id(id)).collect();
        if ids.len() == manifest.uploads.len() && manifest.keepers.are_sound() {
            Ok(manifest)
        } else {
            Err(ManifestError::Text)
        }
    }

    /// What the catalog stores about an object with this manifest, whose text has this length.
    ///
    /// # Errors
    /// Never for a manifest that exists.
    pub fn described(&self, manifest_bytes: u64) -> Result<Extents, ManifestError> {
        let uploads = self.listed().map(|upload| upload.id.clone()).collect();
        Ok(Extents::new(self.total_bytes, manifest_bytes, uploads)?)
    }

    /// The length of the object.
    #[must_use]
    pub const fn total_bytes(&self) -> u64 {
        self.total_bytes
    }

    /// The uploads that the extents belong to, and those that keep them.
    #[must_use]
    pub fn uploads(&self) -> &[ReferredUpload] {
        &self.uploads
    }

    /// The parts, ordered by number.
    #[must_use]
    pub fn parts(&self) -> &[Part] {
        &self.parts
    }

    /// The parts of this upload that the object needs: those that it reads, and copied ones that keep other uploads for it.
    #[must_use]
    pub fn names_of(&self, upload: &UploadId) -> BTreeSet<PartName> {
        let at = self.uploads.iter().position(|referred| referred.id == *upload);
        let extents = self.parts.iter().flat_map(|part| &part.pieces);
        let keepers = self.keepers.parts.iter().copied().filter(|_| at == Some(0));
        extents.filter(|extent| Some(extent.upload) == at).map(|extent| extent.name).chain(keepers).collect()
    }

    /// The position and the length of the part with this number.
    #[must_use]
    pub fn part(&self, number: PartNumber) -> Option<(u64, u64)> {
        let mut first = 0;
        for part in &self.parts {
            if part.number == number {
                return Some((first, part.length_bytes()));
            }
            first += part.length_bytes();
        }
        None
    }

    /// The extents of a range of the object, cut to fit the range.
    fn cut(&self, first: u64, length_bytes: u64) -> impl Iterator<Item = Extent> {
        let end = first.saturating_add(length_bytes);
        let mut position = 0_u64;
        self.parts.iter().flat_map(|part| &part.pieces).filter_map(move |extent| {
            let (from, to) = (position.max(first), (position + extent.length_bytes).min(end));
            let skipped = from - position;
            position += extent.length_bytes;
            (from < to).then(|| Extent { first: extent.first + skipped, length_bytes: to - from, ..*extent })
        })
    }

    /// Where to read a range of the object, in order. Nothing if the object is [encrypted](Self::encrypted_ranges).
    pub fn ranges(&self, first: u64, length_bytes: u64) -> impl Iterator<Item = StoredRange> {
        self.cut(first, if self.is_encrypted { 0 } else { length_bytes }).filter_map(|extent| {
            let path = extent.name.path(&self.uploads.get(extent.upload)?.id)?;
            Some(StoredRange { path, first: extent.first, length_bytes: extent.length_bytes })
        })
    }

    /// The manifest of a part with this number that is a copy of this range of the object.
    ///
    /// # Errors
    /// If the range is empty, or not within the object, or if the object is encrypted.
    pub fn of_copy(&self, number: PartNumber, first: u64, length_bytes: u64) -> Result<Self, ManifestError> {
        self.of_copy_listing(number, (first, length_bytes), MAX_EXTENT_UPLOADS)
    }

    /// The entity tag for a part with this manifest. The MD5 of the content is unknown, so this identifies the extents.
    #[must_use]
    pub fn tag_of_part(&self) -> S3ETag {
        let mut hash = Md5::new();
        for range in self.ranges(0, self.total_bytes) {
            hash.update(alloc::format!("{} {} {}\n", range.path.key, range.first, range.length_bytes));
        }
        S3ETag::Parts { md5: hash.finalize().into(), count: 1 }
    }
}

impl Part {
    #[must_use]
    pub fn length_bytes(&self) -> u64 {
        self.pieces.iter().map(|extent| extent.length_bytes).sum()
    }
}

impl PartName {
    /// The object that stores this part. `None` if the id is not one of an upload.
    #[must_use]
    pub fn path(&self, upload: &UploadId) -> Option<ObjectPath> {
        let key = alloc::format!("{}{self}", parts_prefix(upload));
        Some(ObjectPath { bucket: Bucket::uploads(), key: key.parse().ok()? })
    }
}

impl fmt::Display for PartName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:05}/{:016x}", self.number.get(), self.token)
    }
}

impl FromStr for PartName {
    type Err = ManifestError;

    fn from_str(text: &str) -> Result<Self, ManifestError> {
        let (number, token) = text.split_once('/').ok_or(ManifestError::Text)?;
        let is_number = number.len() == 5 && number.bytes().all(|byte| byte.is_ascii_digit());
        let number = number.parse().ok().filter(|_| is_number).and_then(PartNumber::new);
        let token = hex::read(token).map(u64::from_be_bytes);
        number.zip(token).map(|(number, token)| Self { number, token }).ok_or(ManifestError::Text)
    }
}

/// Why there is no such manifest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ManifestError {
    #[error("this is not the manifest of an object")]
    Text,
    #[error("an object can have {MAX_EXTENTS} extents, which together have fewer than 2^63 bytes")]
    TooLarge,
    #[error(transparent)]
    Uploads(#[from] ExtentsError),
}

#[cfg(test)]
mod tests;
