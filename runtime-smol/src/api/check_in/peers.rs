//! Finds out which data servers belonged to the cluster before this API server started.
//!
//! Heartbeats show only those that run. Without the others, a restart would make a cluster that has lost two of three data servers
//! look like a cluster of one, which acknowledges single copies.

use std::collections::BTreeSet;
use std::time::Duration;

use async_io::Timer;
use lode_core::api_server::polling::Polling;
use lode_core::base::address::ServerAddress;

use crate::api::departures;
use crate::api::node::Node;
use crate::node::engine::Engine;
use crate::recovery::known_peers;

/// The pause before each attempt. A single data server gets no writes until one has succeeded.
const PAUSE: Duration = Duration::from_millis(250);

/// Tells the state machine the peers as soon as they are known.
pub(super) async fn learn(engine: &Engine<Node>) {
    // The machines of a `lode server` cluster have a fixed number of copies.
    if !engine.own.local.endpoints().is_empty() {
        return;
    }
    engine.driver.note(|machine| machine.await_peers());
    let peers = loop {
        Timer::after(PAUSE).await;
        if let Some(peers) = ask(engine).await {
            break peers;
        }
    };
    let is_any_unheard =
        engine.driver.look(|machine, _| peers.iter().any(|peer| machine.membership().member(peer).is_none()));
    if is_any_unheard {
        // A data server whose first heartbeat is still on its way must not be reported as missing.
        Timer::after(engine.driver.look(|machine, _| machine.config().timing.introduction())).await;
    }
    engine.driver.note(|machine| machine.note_peers(peers));
}

/// Asks the data servers and the catalog, because a new data server knows no others, and an empty catalog names none. Returns
/// `None` if either has not answered.
async fn ask(engine: &Engine<Node>) -> Option<BTreeSet<ServerAddress>> {
    if !engine.driver.look(|machine, _| machine.needs_peers()) {
        return Some(BTreeSet::new());
    }
    let working = engine.driver.look(departures::working);
    let (known, silent) = known_peers(&engine.own.client, &working).await;
    if silent.len() == working.len() {
        return None;
    }
    let mut polling = Polling::default();
    let page = engine.own.ask_catalog(polling.next_page_request()).await.ok()?;
    let holders = polling.servers_in_page(page);
    let former = known.former();
    Some(holders.difference(&former).chain(known.current()).cloned().collect())
}
