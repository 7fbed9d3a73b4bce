//! Answers [MinIO's health checks](lode_core::s3::health).

use http_types::StatusCode;
use lode_core::api_server::{ApiServer as Machine, Unhealthy};
use lode_core::s3::health::HealthCheck;

use super::node::Node;
use crate::engine::Engine;
use crate::reply::Reply;
use crate::request;
use crate::served::NOT_READY;

/// 200 without a body, as from MinIO. Otherwise 503 with the reason, or 412 if only maintenance has to wait.
pub(super) async fn answer_health_check(engine: &Engine<Node>, check: HealthCheck) -> Reply {
    if engine.driver.has_failed() {
        return request::failed_machine();
    }
    // `mc ready --json` shows the first of these headers.
    let (of_catalog, quorum) = match check {
        HealthCheck::Live => (None, None),
        HealthCheck::Writes { .. } => {
            let trouble = engine.own.look_at_catalog().await.and_then(|catalog| catalog.trouble);
            (trouble, Some(("x-minio-write-quorum", engine.driver.look(Machine::write_quorum))))
        }
        HealthCheck::Reads { .. } => (engine.own.silence_of_catalog().await, Some(("x-minio-read-quorum", 1))),
        HealthCheck::Ready | _ => (engine.own.silence_of_catalog().await, None),
    };
    let reply = match (of_catalog, engine.driver.look(|machine, now| machine.health(now, check))) {
        (Some(reason), _) => request::readyz(Some(&format!("the catalog is unavailable: {reason}"))),
        (None, Ok(())) => Reply::empty(StatusCode::Ok),
        (None, Err(reason @ Unhealthy::NeedsEveryMachine)) => {
            Reply::error(StatusCode::PreconditionFailed, NOT_READY, &reason.to_string())
        }
        (None, Err(reason)) => request::readyz(Some(&reason.to_string())),
    };
    quorum.into_iter().fold(reply, |reply, (name, copies)| reply.header(name, &copies.to_string()))
}
