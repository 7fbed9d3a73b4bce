//! Stores versions whose content does not come from a request body, such as copies and manifests.

use alloc::borrow::ToOwned as _;
use alloc::vec::Vec;

use super::{Sealing, Service, Source, Stored, answer};
use crate::api_server::messages::versions::{NewVersion, VersionResponse};
use crate::s3::body_check::BodySums;
use crate::s3::checksum::ChecksumAlgorithm;
use crate::s3::error::{ErrorCode, S3Error};

impl Service {
    /// Stores the data from these sources as a new version. Returns the state machine's response, and the data's checksums with
    /// these algorithms.
    pub(super) async fn store(
        &self,
        new: NewVersion,
        sources: Vec<Source>,
        algorithms: Vec<ChecksumAlgorithm>,
    ) -> Result<(VersionResponse, Option<BodySums>), S3Error> {
        self.store_encrypted(new, sources, algorithms, None).await
    }

    /// Like [`store`](Self::store), but encrypts the data if `sealing` is set. The declared length is then that of the encrypted
    /// data.
    pub(super) async fn store_encrypted(
        &self,
        new: NewVersion,
        sources: Vec<Source>,
        algorithms: Vec<ChecksumAlgorithm>,
        sealing: Option<Sealing>,
    ) -> Result<(VersionResponse, Option<BodySums>), S3Error> {
        let new = self.prepare_version(new).await?;
        self.check_quota(&new.path.bucket, new.object_bytes()).await?;
        let Stored { response, sums, .. } = self.host.store(new, sources, algorithms, sealing).await;
        let written = answer::unless_refused(response).map_err(|error| {
            if error.code() != ErrorCode::IncompleteBody {
                return error;
            }
            // No client has sent a body, so this is a failure to read the source, which may be temporary.
            S3Error::new(ErrorCode::ServiceUnavailable).with_message(error.message().to_owned())
        })?;
        Ok((written, sums))
    }
}
