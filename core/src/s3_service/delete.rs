//! Deletes an object, or a version of it.
//!
//! Deleting the current object writes a *tombstone*: a version without content. In a bucket with versioning, clients see it as a
//! delete marker.

mod many;

use alloc::boxed::Box;

use super::change_log::CatalogGeneration;
use super::complete::check_conditions;
use super::{Reply, Service, UnknownOutcome, answer};
use crate::api_server::messages::versions::{VersionOperation, VersionResponse};
use crate::catalog::interface::CommitOptions;
use crate::catalog::version_listing::{ListedVersion, WhichVersion};
use crate::catalog::{State, VersionRecord, Versioning, query};
use crate::http::conditions::{Access, Conditions, Evaluated};
use crate::object::{ObjectPath, Version};
use crate::s3::call::VersionId;
use crate::s3::conditions::DeleteConditions;
use crate::s3::error::{ErrorCode, S3Error};

const MAY_LACK_LOCKS: &str = "Versions cannot be removed from buckets with Object Lock at the moment, even if they \
     are not locked: the catalog was recovered without some disks, which may hold records of \
     locks. `lode status` shows the operator what to do.";

/// How often a deletion by size or time is tried while others replace the object.
const ATTEMPTS: usize = 5;

/// What a request requires of a deletion.
#[derive(Clone)]
pub(super) struct DeleteOptions {
    /// The HTTP conditions, such as `If-Match`.
    pub(super) conditions: Conditions,
    /// The size and time that the object must have.
    pub(super) expected: DeleteConditions,
    /// Whether a retention in governance mode is ignored.
    pub(super) bypasses_governance: bool,
}

/// What was deleted. The default means that the object did not exist.
#[derive(Debug, Default)]
pub(super) struct Deleted {
    /// The version that was removed permanently, if the client named one.
    version: Option<VersionId>,
    /// The delete marker that was written or removed.
    marker: Option<VersionId>,
    /// Whether a tombstone was written, even if it is no delete marker.
    has_tombstone: bool,
    /// The tombstone's internal version number. Only imports and replication get it.
    number: Option<Version>,
    logging: Logging,
}

/// Whether the change log must be written before a client hears of a deletion.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Logging {
    #[default]
    NotNeeded,
    Needed,
}

impl Deleted {
    pub(super) fn into_reply(self) -> Reply {
        let reply = answer::with_version(answer::empty(204), self.version.as_ref().or(self.marker.as_ref()));
        let reply = answer::with_number(reply, self.number);
        if self.marker.is_some() { reply.header("x-amz-delete-marker", "true") } else { reply }
    }
}

impl Service {
    /// Deletes an object, or one version of it permanently. Succeeds if it does not exist.
    pub(super) async fn delete(
        &self,
        path: &ObjectPath,
        version: Option<&VersionId>,
        options: DeleteOptions,
    ) -> Result<Deleted, S3Error> {
        let deleted = self.delete_unlogged(path, version, options).await?;
        self.log_deletions(deleted.logging, self.catalog_generation()).await?;
        Ok(deleted)
    }

    async fn log_deletions(&self, logging: Logging, began_in: CatalogGeneration) -> Result<(), UnknownOutcome> {
        match logging {
            Logging::NotNeeded => {}
            Logging::Needed => self.log_changes_made_in(began_in).await?,
        }
        Ok(())
    }

    /// Like [`delete`](Self::delete), but leaves writing the change log to the caller.
    async fn delete_unlogged(
        &self,
        path: &ObjectPath,
        version: Option<&VersionId>,
        options: DeleteOptions,
    ) -> Result<Deleted, S3Error> {
        let Some(id) = version else { return self.delete_current(path, options, CommitOptions::default()).await };
        if *id == VersionId::NULL
            && let Some(deleted) = Box::pin(self.delete_unversioned(path, options.clone())).await?
        {
            return Ok(Deleted { version: Some(VersionId::NULL), ..deleted });
        }
        let found = Box::pin(self.find_id(path, id)).await?;
        Box::pin(self.remove(path, id, found, options)).await
    }

    /// Deletes the version `null` in a bucket without versioning, where it is the object itself. Returns `None` if the bucket has
    /// versioning.
    ///
    /// Versioning may be enabled at any moment, which would turn the tombstone into a delete marker. The commit therefore checks
    /// again that it is off.
    async fn delete_unversioned(&self, path: &ObjectPath, options: DeleteOptions) -> Result<Option<Deleted>, S3Error> {
        if self.settings(&path.bucket).await?.record.rules().mode().is_some() {
            return Ok(None);
        }
        let commit = CommitOptions { forbids_versioning: true, ..CommitOptions::default() };
        let outcome = self.delete_current(path, options, commit).await;
        let is_refused = match &outcome {
            Ok(deleted) => !deleted.has_tombstone,
            Err(error) => matches!(error.code(), ErrorCode::PreconditionFailed | ErrorCode::ConditionalRequestConflict),
        };
        // With versioning, the refusal may also be about a later version, or a delete marker.
        if is_refused && self.fresh_settings(&path.bucket).await?.record.rules().mode().is_some() {
            return Ok(None);
        }
        outcome.map(Some)
    }

    /// Deletes the current version if it meets all conditions. The catalog compares no sizes, so it is told to delete only
    /// the version that was compared here.
    async fn delete_current(
        &self,
        path: &ObjectPath,
        DeleteOptions { conditions, expected, .. }: DeleteOptions,
        commit: CommitOptions,
    ) -> Result<Deleted, S3Error> {
        if expected.is_empty() {
            return self.mark_deleted(path, conditions.carrying(commit)).await;
        }
        for _ in 0..ATTEMPTS {
            let current = self.current(path).await?;
            let Some(record @ VersionRecord { state: State::Object(stored), .. }) = &current else {
                if self.confirm_deleted(path).await? {
                    return Ok(Deleted::default());
                }
                continue;
            };
            check_conditions(&conditions, Some(record))?;
            expected.check(record)?;
            let only_this = Conditions::only_for(record.modified(), &stored.s3_tag());
            match self.mark_deleted(path, only_this.carrying(commit.clone())).await {
                Err(error) if error.code() == ErrorCode::PreconditionFailed => {}
                deleted => return deleted,
            }
        }
        Err(ErrorCode::ConditionalRequestConflict.into())
    }

    /// Waits until a recovery would keep the deletion that another request has made. Returns false if there is an object again.
    async fn confirm_deleted(&self, path: &ObjectPath) -> Result<bool, S3Error> {
        // With this condition, the deletion cannot remove an object. It serves only to wait for the existing tombstone.
        let conditions = Conditions::from_headers([("if-none-match", "*")]).map_err(|_| answer::unexpected())?;
        match answer::unless_refused(self.host.ask(VersionOperation::Delete { path: path.clone(), conditions }).await) {
            Err(error) if error.code() == ErrorCode::NoSuchKey => Ok(true),
            Err(error) if error.code() == ErrorCode::PreconditionFailed => Ok(false),
            Err(error) => Err(error),
            Ok(_) => Err(answer::unexpected()),
        }
    }

    /// Deletes the current version. If the bucket keeps versions, it stays behind a delete marker.
    async fn mark_deleted(&self, path: &ObjectPath, conditions: Conditions) -> Result<Deleted, S3Error> {
        let settings = self.settings(&path.bucket).await?;
        let rules = settings.record.rules();
        let origin = if rules.mode().is_some() { self.origin() } else { None };
        let mode = rules.for_origin(origin).mode();
        let mut conditions = self.with_order_condition(conditions);
        if let Some(origin) = origin {
            conditions.commit_options_mut().copy_mut().marker_origin = Some(origin.clone());
        }
        let path = path.clone();
        let mut operation = match mode {
            None => VersionOperation::Delete { path: path.clone(), conditions },
            Some(_) => VersionOperation::MarkDeleted { path: path.clone(), conditions },
        };
        self.attribute(&mut operation);
        let version = match answer::unless_refused(self.host.ask(operation).await) {
            Ok(VersionResponse::Deleted { version }) => version,
            Ok(_) => return Err(answer::unexpected()),
            Err(error) if error.code() == ErrorCode::NoSuchKey => return Ok(Deleted::default()),
            Err(error) => return Err(error),
        };
        Box::pin(self.flush_rules(&settings.record)).await?;
        // The data servers cannot store a tombstone's origin, so only the change log preserves it for a recovery.
        let mut logging = if origin.is_some() { Logging::Needed } else { Logging::NotNeeded };
        let marker = match mode {
            None => None,
            Some(Versioning::Enabled) => {
                let is_null = !Box::pin(self.has_id(&settings.record, &path, version, origin)).await?;
                if is_null {
                    logging = Logging::Needed;
                }
                Some(VersionId::shown(version, is_null, origin))
            }
            // The client may remove the version `null` next, so an old answer about the versioning will not do.
            Some(Versioning::Suspended) => {
                let found = self.find_version(&path, WhichVersion::Number(version)).await?;
                // Only the log tells a recovery that the marker is `null`.
                if found.as_ref().is_some_and(|found| found.is_null) {
                    logging = Logging::Needed;
                }
                found.map(|found| VersionId::from_version(version, found.is_null))
            }
        };
        Ok(Deleted { version: None, marker, has_tombstone: true, number: self.number_for_copier(version), logging })
    }

    /// Removes permanently the version that was found under this id.
    async fn remove(
        &self,
        path: &ObjectPath,
        id: &VersionId,
        found: Option<ListedVersion>,
        options: DeleteOptions,
    ) -> Result<Deleted, S3Error> {
        // A version that is gone may have been removed by an earlier attempt of this client, so it needs the log, too.
        let gone = || Deleted { version: Some(id.clone()), logging: Logging::Needed, ..Deleted::default() };
        // A listed version without content is a delete marker.
        let Some(ListedVersion { version, content, .. }) = found else {
            return Ok(gone());
        };
        if options.conditions.restrict_writes() || !options.expected.is_empty() {
            self.check_version(path, version, options.conditions, options.expected).await?;
        }
        let mut operation = if options.bypasses_governance {
            VersionOperation::RemoveGoverned { path: path.clone(), version }
        } else {
            VersionOperation::Remove { path: path.clone(), version }
        };
        self.attribute(&mut operation);
        match answer::unless_refused(self.host.ask(operation).await) {
            Err(error) if error.code() == ErrorCode::NoSuchVersion => {
                self.require_bucket(&path.bucket).await?;
                Ok(gone())
            }
            Err(error) if error.code() == ErrorCode::AccessDenied && self.may_lack_locks().await => {
                Err(error.with_message(MAY_LACK_LOCKS))
            }
            Err(error) => Err(error),
            Ok(_) => Ok(Deleted { marker: content.is_none().then(|| id.clone()), ..gone() }),
        }
    }

    /// Whether the catalog is stale or incomplete, and so may not know all locks.
    async fn may_lack_locks(&self) -> bool {
        self.query_directly(query::all_changes(None, 1))
            .await
            .is_ok_and(|page| page.is_partial && !page.changes.is_empty())
    }

    /// Checks conditions on one version. Its content never changes, so they still hold when it is removed.
    async fn check_version(
        &self,
        path: &ObjectPath,
        version: Version,
        mut conditions: Conditions,
        expected: DeleteConditions,
    ) -> Result<(), S3Error> {
        let Some(found) = self.query(query::version(path.clone(), Some(version))).await? else { return Ok(()) };
        conditions.note_last_modified(found.record.modified());
        found.record.state.note_s3_tag(&mut conditions);
        match conditions.evaluate(Access::Write, found.record.state.as_current()) {
            Evaluated::Proceed => expected.check(&found.record),
            Evaluated::PreconditionFailed | Evaluated::NotModified => Err(ErrorCode::PreconditionFailed.into()),
        }
    }
}
