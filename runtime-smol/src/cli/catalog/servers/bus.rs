//! Discovers data servers by listening to their heartbeats on RabbitMQ.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use async_io::Timer;
use lode_core::base::address::ServerAddress;
use lode_core::cluster::bus::BusEvent;
use lode_core::cluster::wire::{DiskOwner, Heartbeat, Openness, Whereabouts};
use lode_smol::bus::{EventSink, Role};
use smol::channel::Receiver;

use crate::startup::failure::Failure;
use crate::startup::serve::rabbit;

/// How long to listen on the bus. Data servers send a heartbeat every 5 seconds.
const LISTEN_FOR: Duration = Duration::from_secs(7);

const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);

/// Returns the addresses of the data servers and machines that send heartbeats on the bus at this URL.
///
/// # Errors
/// If the URL is invalid, if the broker does not answer, or if the servers belong to more than one store.
pub(in crate::cli) async fn discover_on_bus(url: &str) -> Result<BTreeSet<ServerAddress>, Failure> {
    let (bus, url) = rabbit(Some(url))?;
    let (sender, events) = smol::channel::unbounded();
    let (_link, connection) = bus.connect(Role::Api, EventSink::new(move |event| _ = sender.try_send(event)));
    let listen = async {
        if !connects_in_time(&events).await {
            return Err(Failure::Start(format!(
                "the broker {url} does not answer: name a data server with --data instead"
            )));
        }
        Timer::after(LISTEN_FOR).await;
        heartbeat_senders(&events)
    };
    // The connection must be polled to deliver events, but only `listen` produces the result.
    let drive_connection = async {
        connection.await;
        std::future::pending().await
    };
    smol::future::or(listen, drive_connection).await
}

async fn connects_in_time(events: &Receiver<BusEvent>) -> bool {
    let connected = async {
        while events.recv().await.is_ok_and(|event| event != BusEvent::Up) {}
        true
    };
    let timed_out = async {
        Timer::after(CONNECT_TIMEOUT).await;
        false
    };
    smol::future::or(connected, timed_out).await
}

/// Returns the senders of the heartbeats that have arrived so far.
fn heartbeat_senders(events: &Receiver<BusEvent>) -> Result<BTreeSet<ServerAddress>, Failure> {
    let mut senders = BTreeSet::new();
    let mut one_sender_per_store = BTreeMap::new();
    while let Ok(event) = events.try_recv() {
        let BusEvent::Heartbeat(message) = event else { continue };
        let Ok(heartbeat) = Heartbeat::parse(&message) else { continue };
        // Servers of the Go implementation send no details, and hold no blobs. Neither do those that refuse catalogs.
        if heartbeat.details.is_none() || Openness::told_by(&message) == Openness::WithoutCatalogs {
            continue;
        }
        // A data server that goes by a disk ID also announces its machine's host and port, which is what can be called.
        let address = Whereabouts::told_by(&message).map_or(heartbeat.address, |disk| disk.endpoint);
        // Several stores can share a broker, so a heartbeat may say which store its disk belongs to.
        if let Some(store) = DiskOwner::told_by(&message).store() {
            one_sender_per_store.insert(store, address.to_string());
        }
        senders.insert(address);
    }
    if one_sender_per_store.len() > 1 {
        let servers = one_sender_per_store.into_values().collect::<Vec<_>>().join(" and ");
        return Err(Failure::Usage(format!(
            "{servers} may belong to different stores: name a data server of this one with --data"
        )));
    }
    Ok(senders)
}
