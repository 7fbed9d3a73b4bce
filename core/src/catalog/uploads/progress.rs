//! Decides what a commit does to the row of an open upload.

use super::OfUpload;
use super::id::UploadId;
use super::single::is_single;
use super::table::{CompletedUpload, Progress};
use crate::catalog::extents::is_upload_id;
use crate::catalog::interface::Commit;
use crate::catalog::record::State;
use crate::catalog::versioning::{VersionRules, Versioning};
use crate::object::{Version, s3_properties};

impl Progress {
    /// What this commit does if it is written as this version, in a bucket with these rules. A part adds its size to its upload,
    /// and the finished object ends the upload. `None` for any other commit.
    #[must_use]
    #[doc(hidden)]
    pub fn for_commit(commit: &Commit, version: Version, rules: VersionRules) -> Option<Self> {
        let State::Object(stored) = &commit.state else { return None };
        let progress = if let Some(OfUpload::Part(upload)) = OfUpload::at(&commit.path) {
            Self { upload, bytes: stored.size_bytes, completed: None }
        } else {
            let properties = stored.metadata.properties();
            let upload = UploadId::new(s3_properties::upload(properties).filter(|id| is_upload_id(id))?)?;
            let has_id = rules.mode() == Some(Versioning::Enabled);
            Self {
                upload,
                bytes: 0,
                completed: Some(CompletedUpload {
                    version,
                    has_id,
                    size_bytes: stored.size_bytes,
                    properties: properties.clone(),
                }),
            }
        };
        // A single upload is one that an API server makes by itself. It has no row.
        (!is_single(&progress.upload)).then_some(progress)
    }
}
