//! Compares the bytes of a version with those of its copy.

use alloc::vec;

use futures_util::future::try_join;
use sha2::{Digest as _, Sha256};

use super::{Kind, Mirror, version_address};
use crate::s3::client::{Error, Headers, Listed, Remote};

impl Mirror {
    /// Downloads both versions. Returns the difference, or `None` if their content is equal.
    pub(super) async fn compare_content(&self, original: &Listed, copy: &Listed) -> Result<Option<Kind>, Error> {
        match try_join(hash_content(&self.source, original), hash_content(&self.target, copy)).await {
            Ok((original_hash, copy_hash)) if original_hash == copy_hash => Ok(None),
            Ok(_) => Ok(Some(Kind::Content)),
            Err(error) if error.code == "InvalidObjectState" => {
                Ok(Some(Kind::Impossible("its copy is archived; restore it at the target to compare its content")))
            }
            Err(error) => Err(error),
        }
    }
}

async fn hash_content(bucket: &Remote, version: &Listed) -> Result<[u8; 32], Error> {
    let mut content = bucket.get(version_address(bucket, version), Headers::default()).await?.content;
    let mut hash = Sha256::new();
    let mut buffer = vec![0; 1 << 16];
    loop {
        match content.read(&mut buffer).await? {
            0 => return Ok(hash.finalize().into()),
            count => hash.update(&buffer[..count]),
        }
    }
}
