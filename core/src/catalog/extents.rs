//! Objects that consist of extents: the parts of uploads that stay where they are.
//!
//! Such an object is a version whose blob is a *manifest*, a list of the extents. The property
//! [`Properties::PIECES`] says so, and names the uploads that the extents belong to. So the catalog can keep the parts of
//! these [uploads](super::uploads) as long as an object needs them, without reading the manifest.

use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

#[doc(hidden)]
pub use super::uploads::{NeededUpload, OfUpload, parts_prefix, retention_of, upload_path};
use crate::base::checksum::Checksum;
use crate::base::decimal;
use crate::catalog::uploads::id::UploadId;
use crate::object::{Properties, PropertiesError};

/// The most uploads that one object can list. All of them fit into the space that is reserved for Lode's own properties. It
/// keeps further ones through parts of these that have the property themselves.
pub const MAX_EXTENT_UPLOADS: usize = 16;

/// Length of the ID of an upload: 32 digits of time and chance, and 16 of a hash of the object's path.
pub(super) const ID_BYTES: usize = 48;

/// What is known of an object with extents besides its manifest.
///
/// *Text format*: `TOTAL_BYTES MANIFEST_BYTES ID[,ID…]`, and a space and 64 hexadecimal digits if the checksum of the
/// content is known. Each value has exactly one text; the parser refuses any other spelling.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Extents {
    total_bytes: u64,
    manifest_bytes: u64,
    uploads: Vec<UploadId>,
    /// The bits in which the checksum of the content differs from that of the manifest, if the content is known.
    difference: Option<Checksum>,
}

impl Extents {
    /// The uploads keep their order.
    ///
    /// # Errors
    /// If there is no upload, if there are more than [`MAX_EXTENT_UPLOADS`], if one occurs twice, or if an ID is not one
    /// that [`is_upload_id`] accepts.
    pub fn new(total_bytes: u64, manifest_bytes: u64, uploads: Vec<UploadId>) -> Result<Self, ExtentsError> {
        if !(1..=MAX_EXTENT_UPLOADS).contains(&uploads.len()) {
            return Err(ExtentsError::Count { uploads: uploads.len() });
        }
        let is_repeated = |(at, upload): (usize, &UploadId)| uploads.iter().take(at).any(|before| before == upload);
        if !uploads.iter().all(|upload| is_upload_id(upload.as_str())) || uploads.iter().enumerate().any(is_repeated) {
            return Err(ExtentsError::Text);
        }
        Ok(Self { total_bytes, manifest_bytes, uploads, difference: None })
    }

    /// Adds the checksum of the content, which is known if the content has passed as a whole. `manifest` is the checksum
    /// of the manifest.
    #[must_use]
    pub fn with_content(self, content: Checksum, manifest: Checksum) -> Self {
        Self { difference: Some(differing_bits(content, manifest)), ..self }
    }

    /// Whether the checksum of the object in the catalog is that of its content.
    #[must_use]
    pub const fn has_content_checksum(&self) -> bool {
        self.difference.is_some()
    }

    /// The checksum that the catalog stores for the object if its manifest has this one, and the other way round: the
    /// checksum of the content, or else [`of_manifest`].
    #[must_use]
    pub fn exchanged(&self, checksum: Checksum) -> Checksum {
        self.difference.map_or_else(|| of_manifest(checksum), |difference| differing_bits(checksum, difference))
    }

    /// Length of the object: of all its extents together.
    #[must_use]
    pub const fn total_bytes(&self) -> u64 {
        self.total_bytes
    }

    /// Length of the manifest, which is the blob of the version.
    #[must_use]
    pub const fn manifest_bytes(&self) -> u64 {
        self.manifest_bytes
    }

    /// The uploads that the extents belong to, or whose parts keep those; at least one, and none twice.
    #[must_use]
    pub fn uploads(&self) -> &[UploadId] {
        &self.uploads
    }
}

impl fmt::Display for Extents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} ", self.total_bytes, self.manifest_bytes)?;
        for (at, upload) in self.uploads.iter().enumerate() {
            write!(f, "{}{}", if at == 0 { "" } else { "," }, upload.as_str())?;
        }
        self.difference.map_or(Ok(()), |difference| write!(f, " {difference}"))
    }
}

impl FromStr for Extents {
    type Err = ExtentsError;

    fn from_str(text: &str) -> Result<Self, ExtentsError> {
        let mut fields = text.splitn(4, ' ');
        let mut number = || fields.next().and_then(decimal::read).ok_or(ExtentsError::Text);
        let (total_bytes, manifest_bytes) = (number()?, number()?);
        let uploads = fields.next().ok_or(ExtentsError::Text)?.split(',').take(MAX_EXTENT_UPLOADS + 1);
        let uploads = uploads.map(|text| UploadId::new(text).ok_or(ExtentsError::Text));
        let extents = Self::new(total_bytes, manifest_bytes, uploads.collect::<Result<_, _>>()?)?;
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
        self.set(Self::PIECES, &alloc::format!("{extents}")).map(|()| self)
    }

    /// The extents of the object, if it consists of extents.
    #[must_use]
    pub fn pieces(&self) -> Option<Extents> {
        self.get(Self::PIECES).and_then(|text| text.parse().ok())
    }
}

/// The checksum that the catalog stores for an object whose manifest has this one, and the other way round: all bits are
/// inverted. API servers of earlier releases take the manifest for the content. They ask data servers for a blob with
/// the catalog's checksum, and there is none. So they answer with an error, and never with the manifest.
#[must_use]
pub fn of_manifest(checksum: Checksum) -> Checksum {
    Checksum::new(checksum.as_bytes().map(|byte| !byte))
}

fn differing_bits(one: Checksum, other: Checksum) -> Checksum {
    let mut bits = *one.as_bytes();
    bits.iter_mut().zip(other.as_bytes()).for_each(|(bits, byte)| *bits ^= byte);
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
