//! The ids of blobs. A blob is the content of one version; data servers store it under its id.

use core::fmt;
use core::str::FromStr;

use crate::base::code::Shard;
use crate::base::id::{Incarnation, OperationId, ParseIdError, text_of};
use crate::base::name::ObjectName;

/// The id of a blob: the run of the API server that uploaded it, and a number that this run counts up. So it is unique across
/// all processes and all their runs, and is never reused. Its text is a valid name on data servers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BlobId(OperationId);

impl BlobId {
    /// The id of the blob that this upload creates.
    #[must_use]
    pub const fn of_upload(upload: OperationId) -> Self {
        Self(upload)
    }

    /// The blob with this number among those of a run.
    pub(crate) const fn numbered(run: Incarnation, number: u64) -> Self {
        Self::from_bytes(((run.number() as u128) << 64 | number as u128).to_be_bytes())
    }

    /// The id as 16 bytes, which sort in the same order as the ids.
    #[must_use]
    pub const fn to_bytes(self) -> [u8; 16] {
        self.0.to_bytes()
    }

    /// Reads the bytes that [`to_bytes`](Self::to_bytes) returns.
    #[must_use]
    pub const fn from_bytes(bytes: [u8; 16]) -> Self {
        Self(OperationId::from_bytes(bytes))
    }

    /// The run of the API server that uploaded the blob.
    #[must_use]
    pub const fn uploader(self) -> Incarnation {
        self.0.incarnation()
    }

    /// The id under which a data server stores a shard of this blob. It differs in the highest 16 bits of the counter, which no
    /// process reaches. So the late removal of a copy or of another shard cannot hit it. The catalog never sees such an id.
    #[must_use]
    pub const fn of_shard(self, shard: Shard) -> Self {
        self.with_tag(shard.tag())
    }

    /// For an id from a data server: the id of the whole blob, and which shard of it this is, if any.
    #[must_use]
    pub fn split_shard(self) -> (Self, Option<Shard>) {
        let bytes = self.to_bytes();
        Shard::of_tag([bytes[8], bytes[9]]).map_or((self, None), |shard| (self.with_tag([0; 2]), Some(shard)))
    }

    const fn with_tag(self, tag: [u8; 2]) -> Self {
        let mut bytes = self.to_bytes();
        [bytes[8], bytes[9]] = tag;
        Self::from_bytes(bytes)
    }

    /// The id right before this one, if there is one.
    #[must_use]
    pub const fn before(self) -> Option<Self> {
        match u128::from_be_bytes(self.to_bytes()).checked_sub(1) {
            Some(before) => Some(Self::from_bytes(before.to_be_bytes())),
            None => None,
        }
    }

    /// The id right after this one, if there is one.
    pub(crate) fn after(self) -> Option<Self> {
        u128::from_be_bytes(self.to_bytes()).checked_add(1).map(|after| Self::from_bytes(after.to_be_bytes()))
    }

    /// Parses the name under which a data server stores a blob; `None` if it is not the name of a blob.
    #[must_use]
    pub fn of_name(name: &ObjectName) -> Option<Self> {
        OperationId::read(name.as_str()).map(Self)
    }

    /// The name under which data servers store the blob.
    #[must_use]
    pub fn name(self) -> ObjectName {
        match ObjectName::from_message(text_of(&self.0.digits())) {
            Ok(name) => name,
            Err(_) => unreachable!("hexadecimal digits and a dash are a valid name"),
        }
    }
}

impl fmt::Display for BlobId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl fmt::Debug for BlobId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "BlobId({self})")
    }
}

impl FromStr for BlobId {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        text.parse().map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::id::OperationIds;

    #[test]
    fn a_blob_is_named_after_its_upload() {
        let upload = OperationIds::new(Incarnation::new(0xab)).fresh();
        let blob = BlobId::of_upload(upload);
        assert_eq!(blob.name().as_str(), "00000000000000ab-0000000000000000");
        assert_eq!(blob.name().as_str().parse(), Ok(blob));
        assert_eq!(BlobId::of_name(&blob.name()), Some(blob));
        assert_eq!(BlobId::from_bytes(blob.to_bytes()), blob);
        assert_eq!(blob.uploader(), Incarnation::new(0xab));
        assert_eq!(BlobId::from_bytes([0; 16]).before(), None);
        assert_eq!(blob.before().unwrap().name().as_str(), "00000000000000aa-ffffffffffffffff");
    }
}
