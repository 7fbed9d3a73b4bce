//! The ids of multipart uploads.

use smol_str::SmolStr;

/// The id of a multipart upload, an opaque text.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct UploadId(SmolStr);

impl UploadId {
    /// `None` unless the text has 1 to 1,024 bytes.
    #[must_use]
    pub fn new(text: &str) -> Option<Self> {
        (1..=1024).contains(&text.len()).then(|| Self(SmolStr::new(text)))
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}
