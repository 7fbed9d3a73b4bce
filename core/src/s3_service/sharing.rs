//! Lets copies refer to the data of a large object that is one blob. The first copy [shares](crate::catalog::share) it.
//!
//! To *share* a version is to turn its blob into a stored part, and to give the version a manifest that lists this part. No data
//! is moved, and clients see no change.

use alloc::string::ToString as _;
use alloc::vec;
use alloc::vec::Vec;

use super::copy::head_only;
use super::objects::size_of;
use super::parts::COPY_ATTEMPTS;
use super::single_part::SinglePart;
use super::{Service, Source, answer};
use crate::api_server::messages::versions::{NewVersion, VersionHead};
use crate::catalog::query;
use crate::catalog::share::{can_be_shared, part_in};
use crate::catalog::uploads::single::upload_sharing;
use crate::http::conditions::Conditions;
use crate::object::ObjectPath;
use crate::s3::error::{ErrorCode, S3Error};

impl Service {
    /// Turns a large source into a manifest and a part, so that copies can refer to that part. Returns the source's new head.
    ///
    /// The source stays one blob if it has no room for another property, or if other requests keep changing it.
    ///
    /// # Errors
    /// `NoSuchUpload` if the source was replaced in the meantime.
    pub(super) async fn share(&self, path: &ObjectPath, mut from: VersionHead) -> Result<VersionHead, S3Error> {
        for _ in 0..COPY_ATTEMPTS {
            if !self.is_shared_by_a_copy(&from) {
                break;
            }
            let found = self.query(query::version(path.clone(), Some(from.version))).await?;
            let upload =
                upload_sharing(found.ok_or(ErrorCode::NoSuchUpload)?.record.blob).ok_or_else(answer::unexpected)?;
            let Some((new, text)) = self.manifest_to_share(&self.new_single_part(upload).await?, path, &from) else {
                break;
            };
            let stored = self.host.store(new, vec![Source::Bytes(text)], Vec::new(), None).await;
            match answer::unless_refused(stored.response) {
                Err(error) if error.code() != ErrorCode::PreconditionFailed => return Err(error),
                // Another copy may have been faster.
                Ok(_) | Err(_) => from = self.look_again(path, &from).await?,
            }
        }
        // Only the log tells where the data of the copy is. Another request may have shared it, and not written the log yet.
        if from.metadata.properties().pieces().is_some_and(|extents| part_in(&extents).is_some()) {
            self.log_changes().await?;
        }
        Ok(from)
    }

    /// The error for a copy that has failed to store the data of this source. It is `NoSuchUpload`, so that the copy is tried
    /// again, if another copy has shared the source in the meantime: the version then no longer has the blob that was wanted.
    pub(super) async fn retry_error_if_shared(&self, path: &ObjectPath, from: &VersionHead, error: S3Error) -> S3Error {
        let is_shared = error.code() == ErrorCode::ServiceUnavailable
            && self.is_shared_by_a_copy(from)
            && self.look_again(path, from).await.is_ok_and(|now| !self.is_shared_by_a_copy(&now));
        if is_shared { ErrorCode::NoSuchUpload.into() } else { error }
    }

    /// Whether a copy would share this version: it is large, and is still a single blob that can be shared.
    pub(super) fn is_shared_by_a_copy(&self, head: &VersionHead) -> bool {
        size_of(&head.object.content) >= self.config.large_object_bytes && can_be_shared(head.metadata.properties())
    }

    /// Returns the write that shares a version, and the text of its manifest.
    fn manifest_to_share(
        &self,
        part: &SinglePart,
        path: &ObjectPath,
        from: &VersionHead,
    ) -> Option<(NewVersion, Vec<u8>)> {
        let manifest = part.manifest(size_of(&from.object.content))?;
        let text = manifest.to_string().into_bytes();
        let extents = manifest.described(text.len() as u64).ok()?;
        let extents = extents.with_content(from.object.etag?.checksum(), self.host.blob_checksum(&text));
        let properties = from.metadata.properties().clone().with_pieces(&extents).ok()?;
        let new = NewVersion {
            path: path.clone(),
            declared_bytes: Some(text.len() as u64),
            conditions: Conditions::default(),
            content_type: from.content_type.clone(),
            metadata: from.metadata.clone().with_properties(properties),
        };
        Some((new.sharing(from.version)?, text))
    }

    async fn look_again(&self, path: &ObjectPath, from: &VersionHead) -> Result<VersionHead, S3Error> {
        self.read_head(path.clone(), Some(from.version), head_only()).await.map_err(|error| {
            let is_gone = matches!(error.code(), ErrorCode::NoSuchKey | ErrorCode::NoSuchVersion);
            if is_gone { ErrorCode::NoSuchUpload.into() } else { error }
        })
    }
}
