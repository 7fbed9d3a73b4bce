//! Carries out an undo. The [catalog](crate::catalog::history) decides what each key needs, and restores versions itself where it
//! can. This module writes the versions and delete markers that need a new blob. It also gives new buckets their undo window.

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use futures_util::future::join_all;

use super::auth::Client;
use super::copy::head_only;
use super::{Context, Request, Service, Settings, Source, answer};
use crate::api_server::messages::versions::{NewVersion, VersionOperation};
use crate::auth::access_key::Access;
use crate::base::time::Instant;
use crate::catalog::history::{Action, BucketId, KeyUndo, MAX_WINDOW, Window};
use crate::catalog::{State, Stored, VersionRecord, query};
use crate::http::conditions::Conditions;
use crate::object::event::Cause;
use crate::object::s3_properties::{ACL, ACL_IS_LOGGED, COMPLETED, UPLOAD};
use crate::object::{Bucket, ObjectPath, Properties};
use crate::s3::access::{Need, denied};
use crate::s3::error::{ErrorCode, S3Error};

/// With this header, CreateBucket asks for a window of so many seconds in place of the default.
pub const UNDO_HEADER: &str = "x-lode-undo";

/// How many versions are written concurrently.
const CONCURRENT_WRITES: usize = 16;

/// For how long a client may repeat a request that has created a bucket, and has failed before it set the window.
const REPEATED_WITHIN: Duration = Duration::from_secs(60);

/// For how long a server remembers whether versions are kept. A full store refuses many requests.
const REMEMBERED_FOR: Duration = Duration::from_secs(10);

/// The properties that belong to one version and not to its content, so a new version with that content does not get them.
pub(super) const NOT_COPIED: [&str; 7] = [
    Properties::RETENTION,
    Properties::LEGAL_HOLD,
    Properties::VERSIONING,
    Properties::RETAGGED,
    Properties::ORIGIN,
    UPLOAD,
    COMPLETED,
];

/// Caches whether any bucket has kept versions.
#[derive(Default)]
pub(super) struct HasKept(Option<KeptAnswer>);

#[derive(Clone, Copy)]
struct KeptAnswer {
    asked: Instant,
    has_kept: bool,
}

impl Service {
    /// Writes the versions and delete markers that these keys need. A key that was changed meanwhile becomes `Overtaken`.
    pub(super) async fn finish_undo(
        &self,
        id: &BucketId,
        keys: &mut [KeyUndo],
        cause: &Arc<Cause>,
    ) -> Result<(), S3Error> {
        // In an imported bucket, changed keys are noted so that a later import recognizes local changes. The note usually comes
        // before the change, but here only the catalog's answer says which keys have changed.
        let is_changed = |key: &&KeyUndo| matches!(key.action, Action::Amend | Action::Restore(_) | Action::Delete);
        let changed: Vec<_> = keys.iter().filter(is_changed).map(|key| &key.key).collect();
        if !changed.is_empty() {
            self.for_write(&id.bucket).await?.note_local_change(&changed).await?;
        }
        // The catalog has carried out all other actions. `Copy` writes an old version anew, and `Mark` writes a delete marker.
        let needs_blob = |key: &&mut KeyUndo| matches!(key.action, Action::Copy { .. } | Action::Mark { .. });
        let mut unwritten: Vec<_> = keys.iter_mut().filter(needs_blob).collect();
        if unwritten.is_empty() {
            return Ok(());
        }
        // With this threshold, every object counts as large, so its content is shared instead of copied.
        let config = Arc::new(Settings { large_object_bytes: 1, ..Settings::clone(&self.config) });
        let writer = Self { config, ..self.for_write(&id.bucket).await? };
        for batch in unwritten.chunks_mut(CONCURRENT_WRITES) {
            let writes: Vec<_> = batch.iter().map(|key| writer.write_for_undo(id, key, cause)).collect();
            let outcomes = join_all(writes).await;
            for (key, outcome) in batch.iter_mut().zip(outcomes) {
                match outcome {
                    Err(error) if matches!(error.status(), 404 | 409 | 412) => key.action = Action::Overtaken,
                    outcome => outcome?,
                }
            }
        }
        Ok(())
    }

    async fn write_for_undo(&self, id: &BucketId, key: &KeyUndo, cause: &Arc<Cause>) -> Result<(), S3Error> {
        let (Action::Copy { current, .. } | Action::Mark { current }) = &key.action else { return Ok(()) };
        let mut conditions = Conditions::exactly(current.modified(), current.state.as_current());
        conditions.commit_options_mut().cause = Some(Arc::clone(cause));
        let path = id.path(key.key.clone());
        if let Action::Copy { from, .. } = &key.action {
            return self.write_again(path, from, conditions).await;
        }
        answer::unless_refused(self.host.ask(VersionOperation::MarkDeleted { path, conditions }).await).map(drop)
    }

    /// Shares the content of a version, and stores its blob again: that is a manifest then. A small encrypted object cannot be
    /// shared, because parts have other keys. Its ciphertext is stored as it is, so no key is needed.
    async fn write_again(&self, path: ObjectPath, from: &VersionRecord, conditions: Conditions) -> Result<(), S3Error> {
        let State::Object(old) = &from.state else { return Err(answer::unexpected()) };
        let version = from.version;
        let head = self.read_head(path.clone(), Some(version), head_only()).await?;
        let head = self.share(&path, head).await?;
        let mut properties = old.metadata.properties().clone();
        let extents = head.metadata.properties().get(Properties::PIECES);
        // Without `ACL_IS_LOGGED`, a recovery would have to assume that the ACL may have been revoked since.
        let added = [(Properties::PIECES, extents), (ACL_IS_LOGGED, properties.get(ACL).map(|_| "1"))];
        for (name, value) in NOT_COPIED.map(|name| (name, None)).into_iter().chain(added) {
            properties.change(name, value).map_err(|_| ErrorCode::MetadataTooLarge)?;
        }
        // `Source::Manifest` reads the blob as it is stored, which is also right for the ciphertext of a small object.
        let is_plain = extents.is_none() && !properties.is_encrypted();
        let stored = Stored { metadata: old.metadata.clone().with_properties(properties), ..old.clone() };
        let length_bytes = stored.blob_bytes();
        let source = if is_plain {
            Source::version(path.clone(), version, length_bytes)
        } else {
            Source::Manifest { path: path.clone(), version, length_bytes }
        };
        let Stored { content_type, metadata, .. } = stored;
        let new = NewVersion { path, declared_bytes: Some(length_bytes), conditions, content_type, metadata };
        let written = self.host.store(self.prepare_version(new).await?, alloc::vec![source], Vec::new(), None).await;
        answer::unless_refused(written.response).map(drop).map_err(|error| {
            if error.code() != ErrorCode::IncompleteBody {
                return error;
            }
            S3Error::new(ErrorCode::ServiceUnavailable)
                .with_message("An old version cannot be read now: see `lode status`.")
        })
    }

    /// Checks an action of administration that a policy may limit to some buckets.
    pub(super) fn check_right_on(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        bucket: &Bucket,
        action: &'static str,
    ) -> Result<(), S3Error> {
        self.decide_on(request, client, bucket, action).map(drop).map_err(denied)
    }

    /// Like [`check_right_on`](Self::check_right_on). Both `Ok` and `Err` hold a sentence that explains the decision.
    pub(super) fn decide_on(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        bucket: &Bucket,
        action: &'static str,
    ) -> Result<String, String> {
        let need = Need::named(bucket, action);
        let context = self.policy_context(request, &request.head, client);
        client
            .as_grants()
            .ok_or("This request needs an access key.")?
            .decide(&need, &context, |access| *access == Access::FULL)
    }

    /// The window for the bucket that this request creates.
    pub(super) fn first_window(&self, cx: &Context<'_>, bucket: &Bucket) -> Result<Duration, S3Error> {
        let Some(text) = cx.request.header(UNDO_HEADER) else { return Ok(self.config.default_undo) };
        self.check_right_on(cx.request, cx.client, bucket, "admin:SetUndoWindow")?;
        let length = text.parse().ok().map(Duration::from_secs).filter(|length| *length <= MAX_WINDOW);
        let message = "The header x-lode-undo takes a number of seconds, up to 366 days.";
        length.ok_or_else(|| S3Error::new(ErrorCode::InvalidArgument).with_message(message))
    }

    /// Gives a window to a bucket that a client has asked to create.
    pub(super) async fn open_first_window(
        &self,
        bucket: &Bucket,
        is_new: bool,
        length: Duration,
    ) -> Result<(), S3Error> {
        if length.is_zero() {
            return Ok(());
        }
        let settings = self.current_settings(bucket).await?;
        let is_repeated = settings.size.is_some_and(|size| size.objects == 0)
            && settings.record.created.is_some_and(|created| self.host.time_of_day() < created + REPEATED_WITHIN);
        if Window::from_settings(&settings).is_some() || !(is_new || is_repeated) {
            return Ok(());
        }
        // `at_once` would skip the delay before a window gets shorter, which no request from the network may do.
        let at_once = false;
        let set = self.query(query::history::set_window(bucket.clone(), length, at_once)).await;
        self.forget_settings(bucket);
        set.map(drop)
    }

    /// Adds to the error for a full store that kept versions take space, if they do.
    pub(super) async fn naming_kept_versions(&self, error: S3Error) -> S3Error {
        let now = self.host.now();
        let known = self.host.state(|state| state.has_kept.0).filter(|known| now < known.asked + REMEMBERED_FOR);
        let has_kept = if let Some(known) = known {
            known.has_kept
        } else {
            let described = self.query_directly(query::history::describe()).await;
            let has_kept = matches!(described, Ok(Ok((_, all))) if all.iter().any(|one| one.kept.versions > 0));
            self.host.state(|state| state.has_kept.0 = Some(KeptAnswer { asked: now, has_kept }));
            has_kept
        };
        let message = format!(
            "{}. Versions that are kept for undo take space, too: `lode catalog purge` on the server frees it.",
            error.message().trim_end_matches('.')
        );
        if has_kept { error.with_message(message) } else { error }
    }
}
