//! Writes the versions of a restore.
//!
//! Each version's blob is stored again as it is. So encrypted objects need no encryption key, and the copy of an object that
//! consists of parts refers to the same parts.

use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

use super::{Outcome, Restore, Step};
use crate::api_server::messages::versions::{NewVersion, VersionOperation, VersionResponse};
use crate::catalog::{VersionRecord, query};
use crate::http::conditions::Conditions;
use crate::object::s3_properties::{ACL, ACL_IS_LOGGED};
use crate::object::{Key, ObjectPath, Properties, Version};
use crate::s3::completion::unchanged;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3_service::admin::Failure;
use crate::s3_service::undo::NOT_COPIED;
use crate::s3_service::{Service, Source, answer};

/// These properties make sense only in the source. An ACL could make the copy public.
const SOURCE_ONLY_PROPERTIES: [&str; 3] = [ACL, ACL_IS_LOGGED, Properties::BUCKET_CREATED];

impl Restore<'_> {
    /// Restores one object key. If its content cannot be read, that is recorded in the step and is not an error.
    pub(super) async fn write(&self, writer: &Service, step: &mut Step) -> Result<(), Failure> {
        if step.outcome != Outcome::Restore {
            return Ok(());
        }
        let Err(error) = self.write_versions(writer, step).await else { return Ok(()) };
        // No client sends a body, so these errors are about the source.
        if matches!(error.code(), ErrorCode::IncompleteBody | ErrorCode::NoSuchUpload) {
            step.outcome = Outcome::Unreadable;
            return Ok(());
        }
        if matches!(error.status(), 409 | 412) {
            let key = step.missing.key.as_str();
            let message =
                format!("Another request has written {key:?} to the bucket {}. Repeat the restore.", self.into);
            return Err(Failure::named("OperationAborted", 409, message));
        }
        Err(error.into())
    }

    async fn write_versions(&self, writer: &Service, step: &Step) -> Result<(), S3Error> {
        let path = self.destination_of(&step.missing.key);
        let mut latest = step.latest.clone();
        for record in &step.missing.versions {
            let version = self.copy(writer, &path.key, record, on_top_of(latest.as_ref())).await?;
            if self.has_all_versions {
                latest = writer.query(query::version(path.clone(), Some(version))).await?.map(|found| found.record);
            }
        }
        if step.missing.is_deleted {
            let mut conditions = on_top_of(latest.as_ref());
            writer.attribute_commit(&mut conditions);
            answer::unless_refused(writer.host.ask(VersionOperation::MarkDeleted { path, conditions }).await)?;
        }
        Ok(())
    }

    async fn copy(
        &self,
        writer: &Service,
        key: &Key,
        record: &VersionRecord,
        conditions: Conditions,
    ) -> Result<Version, S3Error> {
        let stored = record.stored().ok_or_else(answer::unexpected)?;
        let mut properties = stored.metadata.properties().clone();
        for name in NOT_COPIED.into_iter().chain(SOURCE_ONLY_PROPERTIES) {
            properties.change(name, None).map_err(|_| answer::unexpected())?;
        }
        // Read through the catalog's internal name for the view, because a real bucket could have taken the view's public name.
        let path = ObjectPath { bucket: self.source.id.bucket.at(self.to), key: key.clone() };
        let length_bytes = stored.blob_bytes();
        // `Source::Manifest` reads the version's own blob as it is stored, whether that is a manifest or encrypted content.
        let source = if properties.get(Properties::PIECES).is_some() || properties.is_encrypted() {
            Source::Manifest { path, version: record.version, length_bytes }
        } else {
            Source::version(path, record.version, length_bytes)
        };
        let new = NewVersion {
            path: self.destination_of(key),
            declared_bytes: Some(length_bytes),
            conditions,
            content_type: stored.content_type.clone(),
            metadata: stored.metadata.clone().with_properties(properties),
        };
        let written = writer.host.store(writer.prepare_version(new).await?, vec![source], Vec::new(), None).await;
        let VersionResponse::Written { version, .. } = answer::unless_refused(written.response)? else {
            return Err(answer::unexpected());
        };
        Ok(version)
    }
}

/// With this condition, a restore overwrites nothing that others write, and two attempts do not both add a version.
fn on_top_of(latest: Option<&VersionRecord>) -> Conditions {
    let object = latest.filter(|record| record.stored().is_some());
    object.map_or_else(|| unchanged(None), |record| Conditions::exactly(record.modified(), record.state.as_current()))
}
