//! Makes a store as a [file](crate::s3::declared) declares it. All is checked and planned first, and only then changed.
//!
//! No step deletes a bucket, an object, a version or a user. An access key is deleted only if a user has
//! [taken its ID](crate::auth::identity::ServiceAccount::is_self_named) from the file. Each step can be repeated, so an interrupted
//! run is simply run again.

mod buckets;
mod identities;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem::discriminant;
use core::net::Ipv4Addr;

use futures_util::future::join_all;
use serde_json::{Value, json};

use super::table::CALLS;
use super::{Admin, Failure};
use crate::auth::identity::{Identity, Name};
use crate::catalog::{CatalogAnswer, CatalogRequest, KeyAnswer};
use crate::s3::declared::{Declared, Mistake, SecretSource};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::request::RequestHead;
use crate::s3_service::auth::Candidate;
use crate::s3_service::{Request, Service, answer};

const STEPS_AT_A_TIME: usize = 32;

/// What to change, with a line for people about each.
#[derive(Default)]
struct Plan(Vec<(String, Step)>);

#[derive(Clone, Copy, Default)]
struct Options {
    is_dry_run: bool,
    /// Whether an ID that a user has taken is a mistake in the file. An import must not delete what was created here.
    keeps_self_named: bool,
}

enum Step {
    Identity { name: Name, old: Option<Identity>, new: Identity },
    Removal { name: Name, old: Identity },
    Catalog(CatalogRequest),
}

impl Step {
    /// Whether both change records of one kind. No such record depends on another, so they can share a sync of the catalog.
    fn is_like(&self, other: &Self) -> bool {
        matches!((self, other), (Self::Identity { new: one, .. }, Self::Identity { new: other, .. }) if discriminant(one) == discriminant(other))
    }
}

impl From<Mistake> for Failure {
    fn from(mistake: Mistake) -> Self {
        Self::named("InvalidFile", 400, mistake.to_string())
    }
}

/// The failure as a mistake in this line. One of the server is not the file's.
fn at_line(line: usize) -> impl Fn(Failure) -> Failure {
    move |failure| {
        if failure.status >= 500 { failure } else { Mistake { line, what: failure.error.message().into() }.into() }
    }
}

impl Service {
    /// Applies a file with the rights of the root key, and tells what that has changed.
    ///
    /// # Errors
    /// The status 400 if the file does not fit the store; nothing is changed then. From 500 on, try again.
    #[doc(hidden)]
    pub async fn apply(&self, declared: &Declared) -> Result<Vec<String>, S3Error> {
        let root = self.config.root.as_ref().map(|root| self.login_of(&Candidate::Key(Arc::clone(root))));
        let (login, call) = root.zip(CALLS.iter().find(|call| call.name == "apply")).ok_or_else(answer::unexpected)?;
        let request = Request::new(
            RequestHead { method: "POST", target: b"/", headers: &[] },
            Some(0),
            Ipv4Addr::LOCALHOST.into(),
        );
        let admin = Admin { service: self, request: &request, login: &login, call, body: Vec::new() };
        let changes = admin.apply_declared(declared, Options::default()).await.map_err(|failure| failure.error)?;
        self.log_warnings("the file of --apply", &declared.warnings());
        Ok(changes)
    }
}

impl Admin<'_> {
    /// The body has the `text` of the file, and the secrets that it names as `variables` and `files`.
    pub(super) async fn apply(&self) -> Result<Value, Failure> {
        let body = self.json()?;
        let mut find = |source: &SecretSource| {
            let (SecretSource::Variable(name) | SecretSource::File(name)) = source;
            let all = &body[if matches!(source, SecretSource::File(_)) { "files" } else { "variables" }];
            all[name].as_str().map(String::from).ok_or_else(|| format!("the secret in {name} was not sent"))
        };
        let declared = Declared::read(body["text"].as_str().unwrap_or_default(), &mut find)?;
        let options =
            Options { is_dry_run: body["dry_run"] == true, keeps_self_named: body["keep_self_named"] == true };
        Ok(json!({ "changes": self.apply_declared(&declared, options).await?, "warnings": declared.warnings() }))
    }

    async fn apply_declared(&self, declared: &Declared, options: Options) -> Result<Vec<String>, Failure> {
        let mut present: BTreeMap<_, _> = self.service.identities().await?.into_iter().collect();
        let mut plan = Plan::default();
        if !options.keeps_self_named {
            identities::reclaim_ids(declared, &mut present, &mut plan);
        }
        // Buckets come last: their policies may name the new users.
        self.plan_identities(declared, &present, &mut plan).await?;
        for (line, bucket) in &declared.buckets {
            self.plan_bucket(*line, bucket, &mut plan).await?;
            self.check_principals(declared, bucket).await?;
        }
        if !options.is_dry_run {
            let steps = self.service.in_steps();
            let alike = plan.0.chunk_by(|(_, one), (_, next)| one.is_like(next));
            for some in alike.flat_map(|alike| alike.chunks(STEPS_AT_A_TIME)) {
                let outcomes = join_all(some.iter().map(|(_, step)| steps.take_step(step))).await;
                for ((what, _), outcome) in some.iter().zip(outcomes) {
                    outcome.map_err(|error| {
                        let why = error.message();
                        let message = format!(
                            "Stopped at \"{what}\": {why} The file was only partly applied; apply the file again."
                        );
                        S3Error::new(ErrorCode::ServiceUnavailable).with_message(message)
                    })?;
                }
            }
            self.service.after_steps(Ok(())).await?;
        }
        Ok(plan.0.into_iter().map(|(what, _)| what).collect())
    }
}

impl Service {
    async fn take_step(&self, step: &Step) -> Result<(), S3Error> {
        let overtaken =
            || S3Error::new(ErrorCode::OperationAborted).with_message("Another request changed it at the same time.");
        match step {
            Step::Identity { name, old, new } => {
                let edit = |present: Option<&Identity>| {
                    if present == old.as_ref() { Ok(Some(new.clone())) } else { Err(overtaken()) }
                };
                self.change_identity(name, edit).await.map(drop)
            }
            Step::Removal { name, old } => {
                let edit = |present: Option<&Identity>| if present == Some(old) { Ok(None) } else { Err(overtaken()) };
                self.change_identity(name, edit).await.map(drop)
            }
            Step::Catalog(request) => {
                let answer = self.ask_machine(request.clone()).await;
                buckets::bucket_of(request).into_iter().for_each(|bucket| self.forget_settings(bucket));
                let is_refused = matches!(
                    answer?,
                    CatalogAnswer::AccessKeys(KeyAnswer::IsTaken | KeyAnswer::NoSuchKey)
                        | CatalogAnswer::Locked
                        | CatalogAnswer::NoSuchBucket
                );
                if is_refused { Err(overtaken()) } else { Ok(()) }
            }
        }
    }
}
