//! Encrypted objects, as the catalog sees them. [`encryption`](crate::s3::encryption) describes the format.
//!
//! A small encrypted object is one blob, whose length is that of the content. API servers that know nothing of encryption
//! must not send it to clients. So the catalog stores [another checksum](crate::catalog::extents::of_manifest) for the object than the
//! blob has: such a server asks for a blob with that checksum, and there is none.

use super::Properties;

impl Properties {
    /// The object is encrypted, and this says with which key.
    pub const ENCRYPTION: &str = "s3-encryption";

    /// Whether the object is encrypted.
    #[must_use]
    pub fn is_encrypted(&self) -> bool {
        self.get(Self::ENCRYPTION).is_some()
    }

    /// Whether only a client has the key. Without it, nobody is shown the metadata of the object.
    pub(crate) fn needs_client_key(&self) -> bool {
        self.get(Self::ENCRYPTION).is_some_and(|text| text.starts_with("client:"))
    }

    /// Whether the blob of the object is its encrypted content, and not a manifest.
    #[must_use]
    pub fn has_encrypted_blob(&self) -> bool {
        self.is_encrypted() && self.get(Self::PIECES).is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::checksum::Checksum;
    use crate::catalog::Stored;
    use crate::object::Metadata;

    #[test]
    fn nobody_takes_the_blob_for_the_content() {
        let checksum = Checksum::new([7; 32]);
        let mut properties = Properties::default();
        properties.insert(Properties::ENCRYPTION, "client").unwrap();
        let metadata = Metadata::default().with_properties(properties);
        let stored = Stored::of_blob(2, checksum, None, metadata);
        assert_eq!((stored.size_bytes, stored.blob_bytes(), stored.blob_checksum()), (2, 2, checksum));
        assert_ne!(stored.checksum, checksum);
    }
}
