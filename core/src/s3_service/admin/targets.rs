//! The admin calls that manage event targets, the webhooks and AMQP brokers that receive bucket notifications.
//! A request names a target by its name, its ID or its ARN.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::fmt::Display;

use serde::Serialize;
use serde_json::Value;

use super::{Admin, Failure, time};
use crate::base::json::to_value;
use crate::catalog::admin_record::{AdminRecord, EventTargetRecord, RecordName};
use crate::catalog::outbox::{Queue, TargetReport};
use crate::catalog::query::outbox;
use crate::catalog::records::CourierStep;
use crate::catalog::target::{Progress, SendErrorKind, Target, TargetId};
use crate::s3_service::targets::{SEND_TIMEOUT, no_answer};

/// The number of targets is limited, because each has a sending task on every server, and its own series in the metrics.
pub(super) const MAX_TARGETS: usize = 100;

const TOKEN_DROPPED: &str = "The target's token was dropped, because the new URL has another server or its own password. To \
    send a token there, use --token-file.";

#[derive(Serialize)]
struct TargetList {
    targets: Vec<Value>,
}

#[derive(Serialize)]
struct AddTargetResponse {
    id: String,
    arn: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<&'static str>,
}

/// The message that tests a target. It has the fields of an ordinary event, and also those of Amazon's test event.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct TestEvent {
    event_name: &'static str,
    key: &'static str,
    /// It is empty, so that no receiver looks for an object.
    records: [Value; 0],
    service: &'static str,
    event: &'static str,
    time: String,
}

impl Admin<'_> {
    pub(super) async fn list_targets(&self) -> Result<Value, Failure> {
        let reports = self.service.read_targets().await?;
        Ok(to_value(&TargetList { targets: reports.iter().map(TargetReport::to_json).collect() }))
    }

    /// Adds a target. An existing target keeps its undelivered events, and each setting that the body leaves out. Null resets a
    /// setting.
    pub(super) async fn add_target(&self) -> Result<Value, Failure> {
        let name: String = self.parameter("name")?;
        let changes = self.json()?;
        let id = Target::id_for(&name, &changes).map_err(invalid)?;
        self.refuse_environment_target(&id)?;
        let existing = self.service.read_targets().await?;
        if existing.iter().filter(|other| other.id != id).count() >= MAX_TARGETS {
            return Err(Failure::invalid(format!("A store can have at most {MAX_TARGETS} targets. Remove one first.")));
        }
        let edit = |old: Option<&AdminRecord>| {
            let settings = old.and_then(as_target).map_or_else(|| changes.clone(), |old| old.settings_with(&changes));
            Target::new(&name, &settings).map(|new| Some(AdminRecord::from(new))).map_err(invalid)
        };
        let changed = self.service.change_admin_record(&RecordName::Target(id.clone()), edit).await?;
        let has_lost_token = changed.old.as_ref().and_then(as_target).is_some_and(|old| old.loses_token_with(&changes));
        let warnings = Vec::from_iter(has_lost_token.then_some(TOKEN_DROPPED));
        Ok(to_value(&AddTargetResponse { id: id.to_string(), arn: id.arn(), warnings }))
    }

    /// Removes a target, and drops its undelivered events.
    pub(super) async fn remove_target(&self) -> Result<Value, Failure> {
        let service = self.service;
        let id = self.named_target().await?.id;
        self.refuse_environment_target(&id)?;
        if let Some(bucket) = service.buckets_sending_to(&id).await?.first() {
            let message =
                format!("The bucket {bucket} sends events to {id}. Remove its rule first, with `lode event remove`.");
            return Err(Failure::named("TargetInUse", 409, message));
        }
        // The second queue has the events that the target has refused, and those that wait behind them. With a limit of 0,
        // `excess` lists any entry of a queue, and `settle_events` removes them.
        for queue in [Queue::Target(id.clone()), Queue::Held(id.clone())] {
            while let entries @ [_, ..] = &*service.query_directly(outbox::excess(queue.clone(), 0)).await? {
                let sequences = entries.iter().map(|(sequence, _)| *sequence).collect();
                service.query_directly(outbox::settle_events(&id, sequences, Vec::new())).await?;
            }
        }
        // This clears the last delivery error, which is stored with the sending task's lease, unless a server holds that now.
        service.query_directly(outbox::courier(&id, 0, CourierStep::Release(None))).await?;
        for name in [RecordName::Target(id.clone()), RecordName::Progress(id)] {
            service.change_admin_record(&name, |_| Ok::<_, Failure>(None)).await?;
        }
        service.read_targets().await?;
        Ok(Value::Null)
    }

    /// Sends a test event directly to the target, without queueing it.
    pub(super) async fn test_target(&self) -> Result<Value, Failure> {
        const NAME: &str = "s3:TestEvent";
        let host = &self.service.host;
        let TargetReport { id, target, .. } = self.named_target().await?;
        let body = to_value(&TestEvent {
            event_name: NAME,
            key: "",
            records: [],
            service: "Lode",
            event: NAME,
            time: time(self.now()),
        });
        let sent = match &target {
            Some(target) => host.within(SEND_TIMEOUT, host.send_event(target, body.to_string())).await,
            None => Some(Err(SendErrorKind::Unavailable.because("this server does not have its address"))),
        };
        let failed =
            |why| Failure::named("TargetFailed", 400, format!("The target {id} did not accept the event: {why}"));
        sent.unwrap_or_else(|| Err(SendErrorKind::Unclear.because(no_answer()))).map(|()| Value::Null).map_err(failed)
    }

    /// Clears the record that the target has missed events.
    pub(super) async fn clear_target_gap(&self) -> Result<Value, Failure> {
        let name = RecordName::Progress(self.named_target().await?.id);
        let cleared = |old| AdminRecord::from(Progress { gap: None, ..old });
        self.service
            .change_admin_record(&name, |old| {
                Ok::<_, Failure>(old.and_then(AdminRecord::as_event_progress).map(cleared))
            })
            .await?;
        self.service.read_targets().await?;
        Ok(Value::Null)
    }

    /// Finds the target that the parameter `name` refers to.
    pub(super) async fn named_target(&self) -> Result<TargetReport, Failure> {
        let name: String = self.parameter("name")?;
        let id = TargetId::of_arn(&name).or_else(|| TargetId::read(&name));
        let mut found = self.service.read_targets().await?;
        found.retain(|report| id.as_ref() == Some(&report.id) || report.id.name_and_kind().0 == name);
        if found.len() > 1 {
            return Err(Failure::invalid(format!("Two targets have this name. Write {name}:webhook or {name}:amqp.")));
        }
        found.pop().ok_or_else(|| {
            Failure::named("NoSuchTarget", 404, format!("There is no target {name:.80}. See `lode target list`."))
        })
    }

    pub(super) fn refuse_environment_target(&self, id: &TargetId) -> Result<(), Failure> {
        if self.service.config.targets.iter().any(|target| target.id == *id) {
            return Err(Failure::invalid(format!(
                "The target {id} is defined by the server's MINIO_NOTIFY_* environment variables. Change it there."
            )));
        }
        Ok(())
    }
}

fn as_target(record: &AdminRecord) -> Option<&Target> {
    if let AdminRecord::EventTarget(EventTargetRecord::Settings(target)) = record { Some(target) } else { None }
}

fn invalid(why: impl Display) -> Failure {
    Failure::invalid(format!("The target is invalid: {why}."))
}
