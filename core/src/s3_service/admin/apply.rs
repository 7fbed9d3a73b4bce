//! Applies a [configuration file](crate::s3::declared) to the store. The whole file is checked and planned before anything changes.
//!
//! No step deletes a bucket, an object, a version or a user. An access key is deleted only if a user has
//! [taken its ID](crate::auth::identity::ServiceAccount::is_self_named) from the file. Each step can be repeated, so an interrupted
//! run is simply run again.

mod buckets;
mod connections;
mod identities;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem::discriminant;
use core::net::Ipv4Addr;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::table::CALLS;
use super::{Admin, Failure, TextField, read_fields};
use crate::auth::identity::{Identity, Name};
use crate::base::json::{Setting, or_default, to_value};
use crate::catalog::KeyAnswer;
use crate::catalog::admin_record::{AdminRecord, RecordName};
use crate::catalog::interface::{self, Answer};
use crate::catalog::target::Target;
use crate::s3::declared::{Declared, DeclaredStore, Mistake, SecretSource};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::request::RequestHead;
use crate::s3_service::auth::Candidate;
use crate::s3_service::{Request, Service, answer};

const STEPS_AT_A_TIME: usize = 32;

#[derive(Default, Deserialize)]
#[serde(default)]
struct ApplyRequest {
    /// The text of the file.
    #[serde(deserialize_with = "or_default")]
    text: String,
    /// The secrets that the file refers to, by the name of their environment variable.
    #[serde(deserialize_with = "or_default")]
    variables: BTreeMap<String, TextField>,
    /// The secrets that the file refers to, by the name of their file.
    #[serde(deserialize_with = "or_default")]
    files: BTreeMap<String, TextField>,
    #[serde(deserialize_with = "or_default")]
    dry_run: bool,
    /// Becomes `Options::keeps_self_named`. `lode import` sets it.
    #[serde(deserialize_with = "or_default")]
    keep_self_named: bool,
}

#[derive(Serialize)]
struct ApplyResponse {
    changes: Vec<String>,
    warnings: Vec<String>,
}

/// The changes to make, in order.
#[derive(Default)]
struct Plan {
    steps: Vec<PlannedStep>,
    warnings: Vec<String>,
}

struct PlannedStep {
    /// The line that tells the operator about this change.
    description: String,
    step: Step,
}

impl Plan {
    fn push(&mut self, description: String, step: Step) {
        self.steps.push(PlannedStep { description, step });
    }
}

#[derive(Clone, Copy, Default)]
struct Options {
    is_dry_run: bool,
    /// Whether an ID that a user has taken is a mistake in the file. An import must not delete what was created here.
    keeps_self_named: bool,
    /// Whether a replication rule that cannot be added is only a warning. A server must start while another store is down.
    tolerates_far_stores: bool,
}

enum Step {
    /// Adds or changes a policy, a group, a user or a service account. `old` is the record that the plan has seen.
    Identity { name: Name, old: Option<Identity>, new: Identity },
    /// Deletes a service account whose ID the file needs.
    Removal { name: Name, old: Identity },
    /// Changes a bucket, or an access key without an owner.
    Catalog(interface::Request),
    /// Adds or changes an event target.
    Target(Target),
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

/// Returns a function that reports a failure as a mistake in this line of the file. Server errors pass through unchanged.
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
        self.apply_all(&declared.clone().into()).await
    }

    /// Like [`apply`](Self::apply), with event targets and replication rules. A rule that cannot be added is only logged.
    ///
    /// # Errors
    /// As for [`apply`](Self::apply).
    #[doc(hidden)]
    pub async fn apply_all(&self, declared: &DeclaredStore) -> Result<Vec<String>, S3Error> {
        let root = self.config.root.as_ref().map(|root| self.login_of(&Candidate::Key(Arc::clone(root))));
        let (login, call) = root.zip(CALLS.iter().find(|call| call.name == "apply")).ok_or_else(answer::unexpected)?;
        let request = Request::new(
            RequestHead { method: "POST", target: b"/", headers: &[] },
            Some(0),
            Ipv4Addr::LOCALHOST.into(),
        );
        let admin = Admin { service: self, request: &request, login: &login, call, body: Vec::new() };
        let options = Options { tolerates_far_stores: true, ..Options::default() };
        let ApplyResponse { changes, warnings } =
            admin.apply_declared(declared, options).await.map_err(|failure| failure.error)?;
        self.log_warnings("the file of --apply", &warnings);
        Ok(changes)
    }
}

impl Admin<'_> {
    pub(super) async fn apply(&self) -> Result<Value, Failure> {
        let body: ApplyRequest = read_fields(&self.json()?)?;
        let mut find_secret = |source: &SecretSource| {
            let (name, secrets) = match source {
                SecretSource::Variable(name) => (name, &body.variables),
                SecretSource::File(name) => (name, &body.files),
            };
            let Some(Setting::Set(secret)) = secrets.get(name) else {
                return Err(format!("the secret in {name} was not sent"));
            };
            Ok(secret.clone())
        };
        let declared = DeclaredStore::read(&body.text, &mut find_secret)?;
        let options =
            Options { is_dry_run: body.dry_run, keeps_self_named: body.keep_self_named, tolerates_far_stores: false };
        Ok(to_value(&self.apply_declared(&declared, options).await?))
    }

    async fn apply_declared(&self, store: &DeclaredStore, options: Options) -> Result<ApplyResponse, Failure> {
        let declared = &store.base;
        let mut present: BTreeMap<_, _> = self.service.identities().await?.into_iter().collect();
        let mut plan = Plan::default();
        if !options.keeps_self_named {
            identities::reclaim_ids(declared, &mut present, &mut plan);
        }
        // Buckets come last: their policies may name the new users.
        self.plan_identities(store, &present, &mut plan).await?;
        self.plan_targets(store, &mut plan).await?;
        for (line, bucket) in &declared.buckets {
            self.plan_bucket(*line, bucket, &mut plan).await?;
            self.check_principals(declared, bucket).await?;
        }
        let new_replicas = self.plan_replication(store).await?;
        if !options.is_dry_run {
            // The steps do not write the change log one by one. `after_steps` writes it for all of them.
            let steps = self.service.in_steps();
            let began_in = self.service.catalog_generation();
            let alike = plan.steps.chunk_by(|one, next| one.step.is_like(&next.step));
            for some in alike.flat_map(|alike| alike.chunks(STEPS_AT_A_TIME)) {
                let outcomes = join_all(some.iter().map(|planned| steps.take_step(&planned.step))).await;
                for (PlannedStep { description, .. }, outcome) in some.iter().zip(outcomes) {
                    outcome.map_err(|error| {
                        let why = error.message();
                        let message = format!(
                            "Stopped at \"{description}\": {why} The file was only partly applied; apply the file again."
                        );
                        S3Error::new(ErrorCode::ServiceUnavailable).with_message(message)
                    })?;
                }
            }
            self.service.after_steps(began_in, Ok(())).await?;
        }
        let changes = plan.steps.into_iter().map(|planned| planned.description).collect();
        let mut response = ApplyResponse { changes, warnings: declared.warnings() };
        response.warnings.extend(plan.warnings);
        // Replication comes last, because its rules need their buckets, and only the other store can say whether they work.
        for rule in new_replicas {
            self.apply_replication(rule, options, &mut response).await?;
        }
        Ok(response)
    }
}

impl Service {
    /// Carries out one step. It fails if another request has changed the record since the step was planned.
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
            Step::Target(target) => {
                let (name, record) = (RecordName::Target(target.id.clone()), AdminRecord::from(target.clone()));
                self.change_admin_record(&name, |_| Ok::<_, S3Error>(Some(record.clone()))).await.map(drop)
            }
            Step::Catalog(request) => {
                let answer = self.ask_machine(request.clone()).await;
                if let Some(bucket) = buckets::bucket_of(request) {
                    self.forget_settings(bucket);
                }
                let is_refused = matches!(
                    answer?,
                    Answer::AccessKey(KeyAnswer::IsTaken | KeyAnswer::NoSuchKey)
                        | Answer::Locked
                        | Answer::NoSuchBucket
                );
                if is_refused { Err(overtaken()) } else { Ok(()) }
            }
        }
    }
}
