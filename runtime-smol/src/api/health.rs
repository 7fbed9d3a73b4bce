//! Shows the core's [verdict](lode_core::api_server::verdict) in the log, in `/readyz` and in [MinIO's health
//! checks](lode_core::s3::health).

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use async_io::Timer;
use http_types::StatusCode;
use lode_core::api_server::verdict::{Cause, Finding, Observed, Severity};
use lode_core::api_server::{ApiServer as Machine, Unhealthy};
use lode_core::s3::health::HealthCheck;

use super::check_in::Found;
use super::node::{CatalogView, Node};
use crate::base::clock::time_of_day;
use crate::node::engine::Engine;
use crate::node::reply::Reply;
use crate::node::request;
use crate::node::served::NOT_READY;
use crate::tls::ServerTls;

/// What `/readyz` asks.
pub(super) const WRITES: HealthCheck = HealthCheck::Writes { is_for_maintenance: false };

/// How often the verdict is compared with the log.
const LOG_EVERY: Duration = Duration::from_secs(1);

/// The catalog is asked for one of so many verdicts.
const ROUNDS: usize = 10;

/// What the core cannot know by itself.
pub(super) fn observe(engine: &Engine<Node>, catalog: Option<&CatalogView>) -> Observed {
    let mut observed = Observed::default();
    observed.bus_error = engine.link().error();
    observed.targets = engine.own.state.lock().map(|state| state.targets().to_vec()).unwrap_or_default();
    observed.replicas = engine.own.state.lock().map(|state| state.replicas().to_vec()).unwrap_or_default();
    observed.mistyped_policies =
        engine.own.state.lock().map(|state| state.mistyped_policies().to_vec()).unwrap_or_default();
    observed.needs_other_secret = engine.own.copy_needs_other_secret.load(Ordering::Relaxed)
        || engine.own.state.lock().is_ok_and(|state| state.log_needs_other_secret());
    observed.key_check = engine.own.state.lock().map(|state| state.key_check().clone()).unwrap_or_default();
    // Several addresses usually share their certificates.
    let certificates: BTreeSet<_> = engine.own.tls.iter().flat_map(ServerTls::served).collect();
    observed.certificates = certificates.into_iter().collect();
    observed.time_of_day = Some(time_of_day());
    observed.mirror = engine.own.catalog.as_ref().and_then(|catalog| catalog.mirror_status());
    if let Some(sharing) = &engine.own.sharing {
        let Found { disagreements, replication, is_outdated, .. } = sharing.found().clone();
        observed.disagreements = disagreements;
        observed.replication = replication;
        observed.is_outdated = is_outdated;
    }
    if let Some(catalog) = catalog {
        observed.catalog_error.clone_from(&catalog.trouble);
        observed.histories = catalog.histories.clone().unwrap_or_default();
        (observed.is_catalog_full, observed.may_lack_objects) = (catalog.is_full, catalog.may_lack_objects);
    }
    observed
}

/// Reports whether a PUT could succeed now, with the reason if not.
pub(super) async fn readyz(engine: &Engine<Node>) -> Reply {
    answer(engine, WRITES, request::readyz(None)).await
}

/// 200 without a body, as from MinIO. Otherwise 503 with the reason, or 412 if only maintenance has to wait.
pub(super) async fn answer_health_check(engine: &Engine<Node>, check: HealthCheck) -> Reply {
    let reply = answer(engine, check, Reply::empty(StatusCode::Ok)).await;
    // `mc ready --json` shows the first of these headers.
    match check {
        _ if engine.driver.has_failed() => reply,
        HealthCheck::Writes { .. } => {
            reply.header("x-minio-write-quorum", &engine.driver.look(Machine::write_quorum).to_string())
        }
        HealthCheck::Reads { .. } => reply.header("x-minio-read-quorum", "1"),
        HealthCheck::Live | HealthCheck::Ready | _ => reply,
    }
}

async fn answer(engine: &Engine<Node>, check: HealthCheck, passed: Reply) -> Reply {
    let observed = match check {
        _ if engine.driver.has_failed() => return request::failed_machine(),
        HealthCheck::Live => return passed,
        HealthCheck::Writes { .. } => observe(engine, engine.own.look_at_catalog().await.as_ref()),
        HealthCheck::Ready | HealthCheck::Reads { .. } | _ => {
            let mut observed = observe(engine, None);
            observed.catalog_error = engine.own.silence_of_catalog().await;
            observed
        }
    };
    match engine.driver.look(|machine, now| machine.check(now, check, &observed)) {
        Ok(()) => passed,
        Err(reason @ Unhealthy::NeedsEveryMachine) => {
            Reply::error(StatusCode::PreconditionFailed, NOT_READY, &reason.to_string())
        }
        Err(reason) => {
            request::readyz(Some(&engine.driver.look(|machine, now| machine.explain(now, &reason, &observed))))
        }
    }
}

/// Logs each finding that needs the operator when it begins, and when the last one has ended. Never returns.
pub(super) async fn log_changes(engine: &Engine<Node>) {
    let (mut logged, mut catalog) = (BTreeSet::new(), None::<CatalogView>);
    let key = |finding: &Finding| (finding.cause, finding.server.clone());
    for round in (0..ROUNDS).cycle() {
        Timer::after(LOG_EVERY).await;
        if round == 0 || catalog.as_ref().is_some_and(|view| view.may_lack_objects) {
            catalog = engine.own.describe_catalog().await;
        }
        let observed = observe(engine, catalog.as_ref());
        let verdict = engine.driver.look(|machine, now| machine.verdict(now, &observed));
        let is_disk_in_doubt = verdict.iter().any(|finding| finding.cause == Cause::DiskSlow);
        let findings: Vec<_> = verdict.into_iter().filter(|finding| finding.severity > Severity::Notice).collect();
        for finding in findings.iter().filter(|finding| !logged.contains(&key(finding))) {
            let cause = finding.cause.as_str();
            if finding.severity == Severity::Critical {
                tracing::error!(cause, "{finding}")
            } else {
                tracing::warn!(cause, "{finding}")
            }
        }
        if findings.is_empty() && !logged.is_empty() {
            // A disk that is late may turn out to be dead.
            if is_disk_in_doubt {
                continue;
            }
            tracing::info!("the store is healthy again");
        }
        logged = findings.iter().map(key).collect();
    }
}
