//! Reads and changes the tags of objects.

use super::copy::head_only;
use super::versions::id_of;
use super::{Permit, Reply, Service, answer};
use crate::api_server::messages::versions::VersionHead;
use crate::catalog::query::{self, Changed};
use crate::object::ObjectPath;
use crate::s3::call::{SettingAction, VersionId};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::kept;
use crate::s3::tags::Tags;

/// How often to look for the current version again if others keep replacing it.
const ATTEMPTS: usize = 5;

impl Service {
    /// Reads, replaces or removes the tags of a version. `tags` are the new ones.
    pub(super) async fn tagging(
        &self,
        path: &ObjectPath,
        version: Option<&VersionId>,
        permit: Permit,
        action: SettingAction,
        tags: &Tags,
    ) -> Result<Reply, S3Error> {
        for _ in 0..ATTEMPTS {
            let (head, id) = self.look_at_version(path, version).await?;
            permit.check(head.version)?;
            let reply = match action {
                SettingAction::Get => {
                    let reply = answer::xml(kept::tags(head.metadata.properties()).to_xml());
                    return Ok(answer::with_version(reply, id.as_ref()));
                }
                SettingAction::Delete => answer::empty(204),
                SettingAction::Put | SettingAction::PutAcl(_) => answer::empty(200),
            };
            let value = (!tags.is_empty()).then(|| tags.to_text());
            match self.query(query::change_property(path.clone(), head.version, kept::TAGGING, value)).await? {
                Changed::Done => return Ok(answer::with_version(reply, id.as_ref())),
                Changed::TooLong => {
                    let message = "The tags and the other metadata of the object exceed the size limit.";
                    return Err(S3Error::new(ErrorCode::InvalidTag).with_message(message));
                }
                Changed::Gone => {}
            }
        }
        Err(ErrorCode::OperationAborted.into())
    }

    /// Reads the properties of a version, and its id for the response.
    pub(super) async fn look_at_version(
        &self,
        path: &ObjectPath,
        version: Option<&VersionId>,
    ) -> Result<(VersionHead, Option<VersionId>), S3Error> {
        // An id is usually the version's number, and trying that first saves a lookup.
        let head = if let Some(head) = self.look_at_guessed_version(path, version, head_only()).await? {
            head
        } else {
            let number = self.number_of(path, version).await?;
            match self.read_head(path.clone(), number, head_only()).await {
                Ok(head) => head,
                Err(error) => return Err(self.missing(path, number, error).await),
            }
        };
        let id = id_of(&head, self.settings_to_read(&path.bucket, version).await?.record.rules());
        Ok((head, id))
    }
}
