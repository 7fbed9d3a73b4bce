//! Describes objects that consist of *extents*: byte ranges of the parts of multipart uploads. Completing a large upload copies no
//! data, so its parts stay where they are.
//!
//! The blob of such an object is a *manifest*, which lists the extents. The object also has the property [`Properties::PIECES`],
//! whose value is an [`Extents`]. It names the [uploads](super::uploads) that the extents belong to, so that the catalog can keep
//! their parts as long as an object needs them, without reading the manifest.

use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

use super::uploads::id::UploadId;
use crate::base::checksum::Checksum;
use crate::base::decimal;
use crate::object::etag::s3::S3ETag;
use crate::object::{Properties, PropertiesError};

#[doc(hidden)]
pub use crate::compat::old_paths::catalog_extents::*;

/// Maximum number of uploads that one object can list. This many fit into the space that is reserved for Lode's own properties.
/// An object can keep further uploads indirectly, because the parts of the listed uploads can have the property themselves.
pub const MAX_EXTENT_UPLOADS: usize = 16;

/// Length of an upload ID: 32 digits for a time and a random number, and 16 for a hash of the object's path.
pub(super) const ID_BYTES: usize = 48;

/// What the catalog knows about an object with extents, without reading its manifest.
///
/// *Text format*: `TOTAL_BYTES MANIFEST_BYTES ID[,ID…]`. If the checksum of the content is known, a space and 64 hexadecimal
/// digits follow. Each value has exactly one text; the parser refuses any other spelling.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Extents {
    total_bytes: u64,
    manifest_bytes: u64,
    uploads: Vec<UploadId>,
    /// The checksum of the content XOR the checksum of the manifest, if the former is known. The catalog stores only the checksum
    /// of the content, and data servers only that of the manifest. With this value, each can be computed from the other.
    difference: Option<Checksum>,
}

impl Extents {
    /// Describes an object whose extents belong to these uploads. The uploads keep their order.
    ///
    /// # Errors
    /// If there is no upload, if there are more than [`MAX_EXTENT_UPLOADS`], if one occurs twice, or if an ID is not one
    /// that [`is_upload_id`] accepts.
    pub fn new(total_bytes: u64, manifest_bytes: u64, uploads: Vec<UploadId>) -> Result<Self, ExtentsError> {
        if !(1..=MAX_EXTENT_UPLOADS).contains(&uploads.len()) {
            return Err(ExtentsError::Count { uploads: uploads.len() });
        }
        for (index, upload) in uploads.iter().enumerate() {
            let is_repeated = uploads[..index].contains(upload);
            if is_repeated || !is_upload_id(upload.as_str()) {
                return Err(ExtentsError::Text);
            }
        }
        Ok(Self { total_bytes, manifest_bytes, uploads, difference: None })
    }

    /// Adds the checksum of the content, which is only known if the content was uploaded in a single request.
    /// `manifest` is the checksum of the manifest.
    #[must_use]
    pub fn with_content(self, content: Checksum, manifest: Checksum) -> Self {
        Self { difference: Some(xor(content, manifest)), ..self }
    }

    /// Whether the checksum of the object in the catalog is that of its content.
    #[must_use]
    pub const fn has_content_checksum(&self) -> bool {
        self.difference.is_some()
    }

    /// Converts the checksum of the manifest into the checksum that the catalog stores for the object, or the other way round.
    /// The catalog stores the checksum of the content if that is known, and otherwise the result of [`of_manifest`].
    #[must_use]
    pub fn exchanged(&self, checksum: Checksum) -> Checksum {
        match self.difference {
            Some(difference) => xor(checksum, difference),
            None => of_manifest(checksum),
        }
    }

    /// Length of the object, which is the sum of its extents.
    #[must_use]
    pub const fn total_bytes(&self) -> u64 {
        self.total_bytes
    }

    /// Length of the manifest, which is the blob of the version.
    #[must_use]
    pub const fn manifest_bytes(&self) -> u64 {
        self.manifest_bytes
    }

    /// The uploads that the object keeps alive, directly or through their parts. There is at least one, and none occurs twice.
    #[must_use]
    pub fn uploads(&self) -> &[UploadId] {
        &self.uploads
    }
}

impl fmt::Display for Extents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} ", self.total_bytes, self.manifest_bytes)?;
        for (index, upload) in self.uploads.iter().enumerate() {
            let separator = if index == 0 { "" } else { "," };
            write!(f, "{separator}{}", upload.as_str())?;
        }
        if let Some(difference) = self.difference {
            write!(f, " {difference}")?;
        }
        Ok(())
    }
}

impl FromStr for Extents {
    type Err = ExtentsError;

    fn from_str(text: &str) -> Result<Self, ExtentsError> {
        let mut fields = text.splitn(4, ' ');
        let total_bytes = fields.next().and_then(decimal::read).ok_or(ExtentsError::Text)?;
        let manifest_bytes = fields.next().and_then(decimal::read).ok_or(ExtentsError::Text)?;
        // One ID more than the limit is enough for `new` to refuse the list.
        let ids = fields.next().ok_or(ExtentsError::Text)?.split(',').take(MAX_EXTENT_UPLOADS + 1);
        let uploads = ids.map(UploadId::new).collect::<Option<Vec<_>>>().ok_or(ExtentsError::Text)?;
        let extents = Self::new(total_bytes, manifest_bytes, uploads)?;
        let difference = fields.next().map(str::parse).transpose().map_err(|_| ExtentsError::Text)?;
        Ok(Self { difference, ..extents })
    }
}

/// Why something does not describe the extents of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ExtentsError {
    #[error("the extents of an object belong to {uploads} uploads: 1 to {MAX_EXTENT_UPLOADS} are possible")]
    Count { uploads: usize },
    #[error("the extents of an object are not described as Lode does it")]
    Text,
}

impl Properties {
    /// The object consists of [`Extents`], and its blob is the manifest.
    pub const PIECES: &str = "pieces";

    /// Records that the object consists of extents.
    ///
    /// # Errors
    /// If the text would be longer than [`MAX_PROPERTIES_BYTES`](crate::object::MAX_PROPERTIES_BYTES).
    pub fn with_pieces(mut self, extents: &Extents) -> Result<Self, PropertiesError> {
        self.set(Self::PIECES, &alloc::format!("{extents}"))?;
        Ok(self)
    }

    /// The extents of the object, if it consists of extents.
    #[must_use]
    pub fn pieces(&self) -> Option<Extents> {
        self.get(Self::PIECES).and_then(|text| text.parse().ok())
    }

    /// Whether the checksum of the object in the catalog is that of its content. It is not if the object is encrypted, or if its
    /// content has never passed through a server as a whole.
    #[must_use]
    pub fn has_content_checksum(&self) -> bool {
        !self.is_encrypted() && self.pieces().is_none_or(|extents| extents.has_content_checksum())
    }

    /// The S3 tag, if the HTTP API shows that in place of the checksum: for an object that was uploaded in parts, and for one
    /// whose checksum is not that of its content.
    #[must_use]
    pub fn http_tag(&self) -> Option<S3ETag> {
        self.s3_tag().filter(|tag| matches!(tag, S3ETag::Parts { .. }) || !self.has_content_checksum())
    }
}

/// Inverts all bits of a checksum. This converts the checksum of a manifest into the one that the catalog stores for its object,
/// or the other way round.
///
/// The two must differ because API servers of earlier releases would take the manifest for the content. They ask the data servers
/// for a blob with the catalog's checksum, and find none. So they answer with an error, and never send the manifest to a client.
#[must_use]
pub fn of_manifest(checksum: Checksum) -> Checksum {
    Checksum::new(checksum.as_bytes().map(|byte| !byte))
}

fn xor(one: Checksum, other: Checksum) -> Checksum {
    let mut bits = *one.as_bytes();
    for (byte, other_byte) in bits.iter_mut().zip(other.as_bytes()) {
        *byte ^= other_byte;
    }
    Checksum::new(bits)
}

/// Whether this can be the ID of an upload whose parts are extents of objects: 48 lower-case hexadecimal digits.
#[must_use]
pub fn is_upload_id(text: &str) -> bool {
    text.len() == ID_BYTES && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::time::WallTime;
    use crate::catalog::Stored;
    use crate::object::{Metadata, OWN_PROPERTIES_BYTES};
    use alloc::string::{String, ToString as _};

    fn id(number: u8) -> UploadId {
        UploadId::new(&alloc::format!("{number:048x}")).unwrap()
    }

    #[test]
    fn extents_are_read_as_they_are_written() {
        let extents = Extents::new(10, 2, alloc::vec![id(2), id(1)]).unwrap();
        assert_eq!(extents.to_string(), alloc::format!("10 2 {:048x},{:048x}", 2, 1));
        assert_eq!(extents.to_string().parse(), Ok(extents.clone()));
        let properties = Properties::default().with_pieces(&extents).unwrap();
        assert_eq!(properties.to_string().parse::<Properties>().unwrap().pieces(), Some(extents.clone()));
        assert_eq!(Properties::default().pieces(), None);
        let [content, manifest] = [[1; 32], [3; 32]].map(Checksum::new);
        let known = extents.with_content(content, manifest);
        assert_eq!(known.to_string(), alloc::format!("10 2 {:048x},{:048x} {}", 2, 1, "02".repeat(32)));
        assert_eq!(known.to_string().parse(), Ok(known.clone()));
        assert_eq!((known.exchanged(manifest), known.exchanged(content)), (content, manifest));
    }

    #[test]
    fn any_other_text_is_refused() {
        let id = "0".repeat(48);
        for text in [
            String::new(),
            "1 2".to_string(),
            "1 2 ".to_string(),
            alloc::format!("1  {id}"),
            alloc::format!("01 2 {id}"),
            alloc::format!("1 2 {id},"),
            alloc::format!("1 2 {id} "),
            alloc::format!("1 2 {id},{id}"),
            alloc::format!("1 2 {id}0"),
            alloc::format!("1 2 {id} 00"),
            alloc::format!("1 2 {id} {} ", "0".repeat(64)),
            alloc::format!("1 2 {}", "A".repeat(48)),
        ] {
            assert!(text.parse::<Extents>().is_err(), "{text:?}");
        }
        assert_eq!(Extents::new(1, 1, Vec::new()), Err(ExtentsError::Count { uploads: 0 }));
        let uploads = (0..17).map(super::tests::id).collect();
        assert_eq!(Extents::new(1, 1, uploads), Err(ExtentsError::Count { uploads: 17 }));
    }

    #[test]
    fn the_catalog_does_not_take_the_manifest_for_the_content() {
        let checksum = Checksum::new([7; 32]);
        let stored = |properties: &Properties| {
            let metadata = Metadata::default().with_properties(properties.clone());
            Stored::of_blob(2, checksum, None, metadata)
        };
        let plain = stored(&Properties::default());
        assert_eq!((plain.size_bytes, plain.checksum), (2, checksum));
        assert_eq!((plain.blob_bytes(), plain.blob_checksum()), (2, checksum));
        let extents = Extents::new(10, 2, alloc::vec![id(1)]).unwrap();
        let object = stored(&Properties::default().with_pieces(&extents).unwrap());
        assert_eq!(object.size_bytes, 10);
        assert_ne!(object.checksum, checksum);
        assert_eq!((object.blob_bytes(), object.blob_checksum()), (2, checksum));
    }

    /// So an object with the longest headers and tags can still have extents.
    #[test]
    fn the_longest_extents_fit_into_the_reserved_space() {
        let uploads = (0..16).map(id).collect();
        let extents = Extents::new(u64::MAX, u64::MAX, uploads).unwrap();
        let mut properties = Properties::default().with_pieces(&extents).unwrap();
        properties = properties.of_bucket(WallTime::from_millis(1_800_000_000_000)).unwrap();
        let mut others = Properties::default();
        others.insert("s3-etag", &alloc::format!("{}-10000", "0".repeat(32))).unwrap();
        others.insert("s3-checksum", &alloc::format!("SHA256:{}=-10000", "a".repeat(43))).unwrap();
        properties.extend(&others).unwrap();
        assert!(properties.to_string().len() < OWN_PROPERTIES_BYTES, "{}", properties.to_string().len());
    }
}
