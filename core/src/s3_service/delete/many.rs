//! DeleteObjects. Each object takes the steps of a single deletion, but a whole *wave* of them does so at the same time. So they
//! share the transactions of the catalog and the syncs of the disks. The change log is written once for all.

use alloc::borrow::ToOwned as _;
use alloc::boxed::Box;
use alloc::string::ToString as _;
use alloc::vec::Vec;
use core::time::Duration;

use futures_util::future::join_all;

use super::{DeleteOptions, Deleted, Logging};
use crate::catalog::version_listing::ListedVersion;
use crate::http::conditions::Conditions;
use crate::object::{Bucket, ObjectPath};
use crate::s3::answer::{self as documents, Deletion};
use crate::s3::body::{DeleteObjects, IfMatch, ObjectToDelete};
use crate::s3::call::{Call, ObjectOperation, VersionId};
use crate::s3::conditions::DeleteConditions;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3_service::auth::Client;
use crate::s3_service::policy::Details;
use crate::s3_service::{Action, BoxFuture, Context, Note, Reply, Request, Service, answer};

/// How many objects are looked up before other tasks get their turn.
const AT_A_TIME: usize = 16;

/// A slow request also writes the log this often, so that the space of removed versions is freed at once.
const LOG_EVERY: Duration = Duration::from_millis(500);

/// A deletion that the client may make.
struct Allowed<'a> {
    path: ObjectPath,
    target: Target<'a>,
    options: DeleteOptions,
}

enum Target<'a> {
    /// The current version, or the version `null`. Any write changes which one that is.
    Moving(Option<&'a VersionId>),
    /// A version with a fixed ID, and the result of looking it up.
    Found(&'a VersionId, Option<ListedVersion>),
}

/// The capacity to delete `size` objects at a time. Of that, `borrowed` comes from a pool that all requests share, and is returned
/// when the wave is dropped.
struct Wave<'a> {
    service: &'a Service,
    size: usize,
    borrowed: usize,
}

impl Drop for Wave<'_> {
    fn drop(&mut self) {
        self.service.host.state(|state| state.borrowed_deletions -= self.borrowed);
    }
}

impl Service {
    pub(in crate::s3_service) async fn delete_objects(
        &self,
        cx: &mut Context<'_>,
        bucket: &Bucket,
    ) -> Result<Reply, S3Error> {
        let (named, expected) = DeleteObjects::read_with_conditions(&cx.document().await?)?;
        let Context { request, client, .. } = *cx;
        // A policy can take a while to decide. Other tasks get their turn between any two decisions.
        let has_policy = client.grants().is_some() || !self.settings(bucket).await?.guard().is_idle();
        let mut outcomes = Vec::with_capacity(named.objects.len());
        let mut logged_at = self.host.now();
        let mut began_in = None;
        while let rest @ [_, ..] = &named.objects[outcomes.len()..] {
            if logged_at + LOG_EVERY <= self.host.now() && logging_of(&outcomes) != Logging::NotNeeded {
                self.try_to_log_changes().await;
                logged_at = self.host.now();
            }
            let wave = self.wave(rest);
            let mut allowed = Vec::with_capacity(wave.size);
            for objects in rest[..wave.size].chunks(AT_A_TIME) {
                let objects = objects.iter().zip(&expected[outcomes.len() + allowed.len()..]);
                let decided = objects.enumerate().map(async |(place, (object, expected))| {
                    wait_for_turns(if has_policy { place + 1 } else { 1 }, || self.host.yield_now()).await;
                    self.allow_deletion(request, bucket, object, *expected, client).await
                });
                allowed.extend(join_all(decided).await);
            }
            // A later import must not bring these objects back.
            let keys: Vec<_> = allowed.iter().flatten().map(|allowed| &allowed.path.key).collect();
            if let Err(error) = self.note_client_change(request, &keys).await {
                // Earlier waves are done, so the request as a whole must not fail.
                allowed.fill_with(|| Err(error.clone()));
            }
            began_in.get_or_insert_with(|| self.catalog_generation());
            let mut deletions = Vec::with_capacity(wave.size);
            for allowed in allowed {
                deletions.push(self.delete_allowed(allowed));
            }
            outcomes.extend(join_all(deletions).await);
        }
        let began_in = began_in.unwrap_or_else(|| self.catalog_generation());
        let logged = self.log_deletions(logging_of(&outcomes), began_in).await;
        let told = named.objects.iter().zip(outcomes).map(|(object, outcome)| match (outcome, logged) {
            (Ok(Deleted { logging: Logging::Needed, .. }), Err(unknown)) => {
                Deletion::Failed { version: object.version.clone(), error: unknown.into() }
            }
            (Ok(Deleted { version, marker, .. }), _) => Deletion::Deleted { version, marker },
            (Err(error), _) => Deletion::Failed { version: object.version.clone(), error },
        });
        let told: Vec<_> = told.collect();
        cx.exchange.note(Note::Deletions(&named.objects, &told));
        Ok(answer::xml(documents::deleted(&named, named.objects.iter().map(|object| &object.key).zip(told))))
    }

    /// The next wave of these objects. It never waits for other requests.
    fn wave(&self, objects: &[ObjectToDelete]) -> Wave<'_> {
        let stores_tombstones = objects.iter().any(|object| fixed_id(object).is_none());
        // Each request may always delete `own` objects at a time. `shared` is the size of the pool for all requests.
        let (own, shared) = self.host.deletions_at_a_time(stores_tombstones);
        let own = own.clamp(1, objects.len());
        let borrowed = self.host.state(|state| {
            let borrowed = shared.saturating_sub(state.borrowed_deletions).min(objects.len() - own);
            state.borrowed_deletions += borrowed;
            borrowed
        });
        Wave { service: self, size: own + borrowed, borrowed }
    }

    /// Authorizes a deletion and looks up its version. These reads come first, so that the writes of a wave follow each other
    /// closely.
    async fn allow_deletion<'a>(
        &self,
        request: &Request<'_>,
        bucket: &Bucket,
        object: &'a ObjectToDelete,
        expected: DeleteConditions,
        client: Client<'_>,
    ) -> Result<Allowed<'a>, S3Error> {
        let path = ObjectPath { bucket: bucket.clone(), key: object.key.clone() };
        let call = Call::Object { path: path.clone(), version: object.version.clone(), call: ObjectOperation::Delete };
        self.authorize(request, client.0, Action::for_call(&call, Details::Head)).await?;
        let bypasses_governance = self.bypasses(request, client, &call).await?;
        let options = DeleteOptions { conditions: conditions(object.if_match)?, expected, bypasses_governance };
        let target = match fixed_id(object) {
            Some(id) => Target::Found(id, self.find_id(&path, id).await?),
            None => Target::Moving(object.version.as_ref()),
        };
        Ok(Allowed { path, target, options })
    }

    fn delete_allowed<'a>(&'a self, allowed: Result<Allowed<'a>, S3Error>) -> BoxFuture<'a, Result<Deleted, S3Error>> {
        Box::pin(async move {
            let Allowed { path, target, options } = allowed?;
            match target {
                Target::Moving(id) => self.delete_unlogged(&path, id, options).await,
                Target::Found(id, found) => self.remove(&path, id, found, options).await,
            }
        })
    }
}

/// The requested version ID, unless it is `null`, which a later write can give to another version.
fn fixed_id(object: &ObjectToDelete) -> Option<&VersionId> {
    object.version.as_ref().filter(|id| **id != VersionId::NULL)
}

fn logging_of(outcomes: &[Result<Deleted, S3Error>]) -> Logging {
    outcomes.iter().flatten().map(|deleted| deleted.logging).max().unwrap_or_default()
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
