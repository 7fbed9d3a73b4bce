//! Logs what each pass over the lifecycle rules has removed.

use std::time::Duration;

use async_io::Timer;
use lode_core::api_server::upkeep::report::LifecyclePass;

use super::node::Node;
use crate::node::engine::Engine;

/// How often to look for a new pass.
const PERIOD: Duration = Duration::from_secs(1);

/// Logs one line for each pass. Never returns.
pub(super) async fn watch(engine: &Engine<Node>) {
    let mut last = 0;
    loop {
        Timer::after(PERIOD).await;
        let pass = engine.driver.look(|machine, _| machine.upkeep()).map(|report| report.lifecycle);
        if let Some(pass) = pass.filter(|pass| pass.number != last) {
            last = pass.number;
            log(pass);
        }
    }
}

fn log(LifecyclePass { buckets, objects, versions, uploads, failed, is_complete, .. }: LifecyclePass) {
    if !is_complete {
        tracing::warn!(
            buckets,
            objects,
            versions,
            uploads,
            failed,
            "lifecycle rules were only partly applied: the next pass will continue"
        );
    } else if objects + versions + uploads > 0 {
        tracing::info!(buckets, objects, versions, uploads, "lifecycle rules removed expired data");
    } else {
        tracing::debug!(buckets, "lifecycle rules: nothing is due");
    }
}
