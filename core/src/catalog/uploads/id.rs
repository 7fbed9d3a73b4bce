//! The ID of a multipart upload, and the prefix that it gives to the keys of the upload's parts.

use alloc::string::String;

use smol_str::SmolStr;

/// The ID of a multipart upload, an opaque text.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct UploadId(SmolStr);

impl UploadId {
    /// `None` unless the text has 1 to 1,024 bytes.
    #[must_use]
    pub fn new(text: &str) -> Option<Self> {
        if (1..=1024).contains(&text.len()) { Some(Self(SmolStr::new(text))) } else { None }
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// The keys of the parts of an upload begin with this text.
#[must_use]
pub fn parts_prefix(upload: &UploadId) -> String {
    alloc::format!("{}/", upload.as_str())
}
