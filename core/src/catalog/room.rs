//! Decides which writes a catalog accepts while its disk is full. It then uses its *reserve*, which is disk space that it has set
//! aside for this case.
//!
//! | the write                                                        | is       | because                                    |
//! |------------------------------------------------------------------|----------|--------------------------------------------|
//! | stores or restores an object, shares a blob, or begins an upload | refused  | it would use up the reserve                |
//! | stores a batch of the change log, or the copy of the settings    | accepted | a recovery would undo the changes below    |
//! | deletes an object, a version, an upload or a bucket              | accepted | that frees space                           |
//! | changes an access key, a bucket, or a version's tags, ACL, lock  | accepted | it may revoke access, or protect something |
//! | is part of maintenance, of a catalog check, or of a recovery     | accepted | without these, deletions free no space     |

use super::interface::{RecoveryRequest, Request, VersionRequest};
use super::record::State;
use super::settings_copy;
use super::uploads::table::UploadRequest;
use crate::object::is_log;

/// Whether a catalog carries out this request even if it needs its reserve for that.
#[must_use]
pub fn may_use_reserve(request: &Request) -> bool {
    // A recovery sends unmarked requests. Those stay wrapped, because a store cannot start until its recovery has ended.
    let request = request.without_cause();
    if let Request::Version(VersionRequest::Commit(commit)) = request {
        let is_recovery_data = || is_log(&commit.path) || commit.path == settings_copy::path();
        return commit.state == State::Tombstone || (commit.path.bucket.is_hidden() && is_recovery_data());
    }
    !matches!(
        request,
        Request::Recovery(RecoveryRequest::RestoreVersions { .. })
            | Request::Version(VersionRequest::ShareBlob { .. })
            | Request::Upload(UploadRequest::Begin(_))
    )
}
