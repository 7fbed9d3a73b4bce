//! Deletes one or many objects, or versions of them.

use alloc::borrow::ToOwned as _;
use alloc::boxed::Box;
use alloc::string::ToString as _;
use alloc::vec::Vec;
use core::convert::identity;

use futures_util::future::join_all;

use super::auth::Client;
use super::complete::check_conditions;
use super::policy::Details;
use super::{Action, BoxFuture, Context, Note, Reply, Request, Service, answer};
use crate::api_server::messages::versions::{VersionOperation, VersionResponse};
use crate::catalog::version_listing::{ListedVersion, WhichVersion};
use crate::catalog::{State, VersionRecord, Versioning, query};
use crate::http::conditions::{Access, Conditions, Evaluated};
use crate::object::{Bucket, ObjectPath, Version};
use crate::s3::answer::{self as documents, Deletion};
use crate::s3::body::{DeleteObjects, IfMatch, ObjectToDelete};
use crate::s3::call::{ObjectCall, S3Call, VersionId};
use crate::s3::conditions::DeleteConditions;
use crate::s3::error::{ErrorCode, S3Error};

const MAY_LACK_LOCKS: &str = "No version is removed from a bucket with Object Lock now, whether or not it is locked: the catalog \
    was recovered without disks that may know of locks. `lode status` tells the operator what to do.";

/// How many objects of one request are deleted concurrently.
const AT_A_TIME: usize = 16;

/// How often a deletion by size or time is tried while others replace the object.
const ATTEMPTS: usize = 5;

/// What was deleted. Nothing, if it did not exist.
#[derive(Debug, Default)]
pub(super) struct Deleted {
    /// The version that was removed permanently, if the client named one.
    version: Option<VersionId>,
    /// The delete marker that was written or removed.
    marker: Option<VersionId>,
    /// Whether a tombstone was written, even if it is no delete marker.
    has_tombstone: bool,
    /// Its own number, if the client is told that.
    number: Option<Version>,
}

impl Deleted {
    pub(super) fn into_reply(self) -> Reply {
        let reply = answer::with_version(answer::empty(204), self.version.as_ref().or(self.marker.as_ref()));
        let reply = answer::with_number(reply, self.number);
        if self.marker.is_some() { reply.header("x-amz-delete-marker", "true") } else { reply }
    }
}

impl Service {
    /// Deletes an object, or one version of it permanently. Succeeds if it does not exist. `bypasses` says that a retention
    /// in governance mode does not count.
    pub(super) async fn delete(
        &self,
        path: &ObjectPath,
        version: Option<&VersionId>,
        conditions: (Conditions, DeleteConditions),
        bypasses: bool,
    ) -> Result<Deleted, S3Error> {
        let Some(id) = version else { return self.delete_current(path, conditions, identity).await };
        if *id == VersionId::NULL
            && let Some(deleted) = Box::pin(self.delete_unversioned(path, conditions.clone())).await?
        {
            return Ok(Deleted { version: Some(VersionId::NULL), ..deleted });
        }
        Box::pin(self.remove(path, id, conditions, bypasses)).await
    }

    /// Where no versions are kept, the version `null` is the object. Deletes that, or returns `None` if the bucket has
    /// versioning. That may be enabled at any moment, and would make the tombstone a delete marker. So the commit decides.
    async fn delete_unversioned(
        &self,
        path: &ObjectPath,
        conditions: (Conditions, DeleteConditions),
    ) -> Result<Option<Deleted>, S3Error> {
        if self.settings(&path.bucket).await?.record.rules().mode().is_some() {
            return Ok(None);
        }
        let outcome = self.delete_current(path, conditions, Conditions::forbidding_versioning).await;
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
    /// the version that was compared here. `narrow` adds to the conditions of the commit.
    async fn delete_current(
        &self,
        path: &ObjectPath,
        (conditions, expected): (Conditions, DeleteConditions),
        narrow: fn(Conditions) -> Conditions,
    ) -> Result<Deleted, S3Error> {
        if expected.is_empty() {
            return self.mark_deleted(path, narrow(conditions)).await;
        }
        for _ in 0..ATTEMPTS {
            let current = self.current(path).await?;
            let Some(record @ VersionRecord { state: State::Object(stored), .. }) = &current else {
                return Ok(Deleted::default());
            };
            check_conditions(&conditions, Some(record))?;
            expected.check(record)?;
            match self.mark_deleted(path, narrow(Conditions::only_for(record.modified(), &stored.s3_tag()))).await {
                Err(error) if error.code() == ErrorCode::PreconditionFailed => {}
                deleted => return deleted,
            }
        }
        Err(ErrorCode::ConditionalRequestConflict.into())
    }

    /// Deletes the current version. If the bucket keeps versions, it stays behind a delete marker.
    async fn mark_deleted(&self, path: &ObjectPath, conditions: Conditions) -> Result<Deleted, S3Error> {
        let rules = self.settings(&path.bucket).await?.record.rules();
        let origin = self.origin().filter(|_| rules.mode().is_some());
        let mode = rules.for_origin(origin).mode();
        let conditions = origin.cloned().into_iter().fold(self.in_order(conditions), Conditions::with_marker_origin);
        let path = path.clone();
        let mut operation = match mode {
            None => VersionOperation::Delete { path: path.clone(), conditions },
            Some(_) => VersionOperation::MarkDeleted { path: path.clone(), conditions },
        };
        self.attribute(&mut operation);
        let version = match answer::granted(self.host.ask(operation).await) {
            Ok(VersionResponse::Deleted { version }) => version,
            Ok(_) => return Err(answer::unexpected()),
            Err(error) if error.code() == ErrorCode::NoSuchKey => return Ok(Deleted::default()),
            Err(error) => return Err(error),
        };
        // A tombstone has no place for its origin on the data servers.
        if origin.is_some() {
            self.log_for_client().await?;
        }
        let marker = match mode {
            None => None,
            Some(Versioning::Enabled) => Some(VersionId::shown(version, false, origin)),
            // The client may remove the version `null` next, so an old answer about the versioning will not do.
            Some(Versioning::Suspended) => {
                let found = self.find_version(&path, WhichVersion::Number(version)).await?;
                // Only the log tells a recovery that the marker is `null`.
                if found.as_ref().is_some_and(|found| found.is_null) {
                    self.try_to_log_changes().await;
                }
                found.map(|found| VersionId::of(version, found.is_null))
            }
        };
        Ok(Deleted { version: None, marker, has_tombstone: true, number: self.told_number(version) })
    }

    /// Removes one version permanently.
    async fn remove(
        &self,
        path: &ObjectPath,
        id: &VersionId,
        (conditions, expected): (Conditions, DeleteConditions),
        bypasses: bool,
    ) -> Result<Deleted, S3Error> {
        let gone = || Deleted { version: Some(id.clone()), ..Deleted::default() };
        let Some(ListedVersion { version, content, .. }) = self.find_id(path, id).await? else {
            // An earlier attempt of this client may have removed it.
            if *id != VersionId::NULL {
                self.log_for_client().await?;
            }
            return Ok(gone());
        };
        if conditions.restrict_writes() || !expected.is_empty() {
            self.check_version(path, version, conditions, expected).await?;
        }
        let mut operation = if bypasses {
            VersionOperation::RemoveGoverned { path: path.clone(), version }
        } else {
            VersionOperation::Remove { path: path.clone(), version }
        };
        self.attribute(&mut operation);
        let removed = answer::granted(self.host.ask(operation).await);
        // A version that is gone may have been removed by an earlier attempt of this client.
        if removed.as_ref().err().is_none_or(|error| error.code() == ErrorCode::NoSuchVersion) {
            self.log_for_client().await?;
        }
        match removed {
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

    async fn may_lack_locks(&self) -> bool {
        self.query_directly(query::changes(false, None, 1))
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

    pub(super) async fn delete_objects(&self, cx: &mut Context<'_>, bucket: &Bucket) -> Result<Reply, S3Error> {
        let (named, expected) = DeleteObjects::read_with_conditions(&cx.document().await?)?;
        let (request, client) = (cx.request, cx.client);
        // A policy can take a while to decide. Other tasks get their turn between any two decisions.
        let has_policy = client.grants().is_some() || !self.settings(bucket).await?.guard().is_idle();
        let mut outcomes = Vec::with_capacity(named.objects.len());
        for (objects, expected) in named.objects.chunks(AT_A_TIME).zip(expected.chunks(AT_A_TIME)) {
            let deleted = objects.iter().zip(expected).enumerate().map(async |(place, (object, expected))| {
                wait_for_turns(if has_policy { place + 1 } else { 0 }, || self.host.yield_now()).await;
                self.delete_named(request, bucket, object, *expected, client).await
            });
            outcomes.extend(join_all(deleted).await);
        }
        cx.exchange.note(Note::Deletions(&named.objects, &outcomes));
        let outcomes = named.objects.iter().map(|object| &object.key).zip(outcomes);
        Ok(answer::xml(documents::deleted(&named, outcomes)))
    }

    async fn delete_named(
        &self,
        request: &Request<'_>,
        bucket: &Bucket,
        object: &ObjectToDelete,
        expected: DeleteConditions,
        client: Client<'_>,
    ) -> Deletion {
        let path = ObjectPath { bucket: bucket.clone(), key: object.key.clone() };
        let call = S3Call::Object { path: path.clone(), version: object.version.clone(), call: ObjectCall::Delete };
        let allowed = self.authorize(request, client.0, Action::of(&call, Details::Head)).await;
        let delete = async {
            allowed?;
            let bypasses = self.bypasses(request, client, &call).await?;
            self.delete(&path, object.version.as_ref(), (conditions(object.if_match)?, expected), bypasses).await
        };
        let deleted = delete.await;
        match deleted {
            Ok(Deleted { version, marker, .. }) => Deletion::Deleted { version, marker },
            Err(error) => Deletion::Failed { version: object.version.clone(), error },
        }
    }
}

/// Lets other tasks go first so many times.
async fn wait_for_turns<'a>(count: usize, yield_now: impl Fn() -> BoxFuture<'a, ()>) {
    for _ in 0..count {
        yield_now().await;
    }
}

fn conditions(if_match: Option<IfMatch>) -> Result<Conditions, S3Error> {
    let tag = match if_match {
        None => return Ok(Conditions::default()),
        Some(IfMatch::Never) => return Err(ErrorCode::PreconditionFailed.into()),
        Some(IfMatch::Any) => "*".to_owned(),
        Some(IfMatch::Tag(tag)) => tag.to_string(),
    };
    Conditions::from_headers([("if-match", tag.as_str())]).map_err(|_| ErrorCode::PreconditionFailed.into())
}

#[cfg(test)]
mod tests {
    use core::cell::Cell;
    use core::task::Poll;

    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn at_most_one_decision_falls_in_one_turn() {
        let decided = Cell::new(0);
        let yield_now = || {
            let mut turns = [Poll::Pending].into_iter();
            core::future::poll_fn(move |_| turns.next().unwrap_or(Poll::Ready(()))).boxed()
        };
        let mut all = Box::pin(join_all((0..AT_A_TIME).map(async |place| {
            wait_for_turns(place + 1, yield_now).await;
            decided.set(decided.get() + 1);
        })));
        for turn in 0..AT_A_TIME {
            assert!((&mut all).now_or_never().is_none());
            assert_eq!(decided.get(), turn);
        }
        assert!(all.now_or_never().is_some());
    }
}
