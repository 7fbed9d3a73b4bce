//! Runs an API server: its listeners, the work beside them, and its orderly end.

use std::sync::Arc;
use std::time::Duration;

use async_io::Timer;
use futures::future::join4;
use lode_core::api_server::messages::ApiInput;

use super::console::{Console, ConsoleEndpoint};
use super::listeners::{BoundConsole, BoundEndpoint};
use super::node::Node;
use super::readiness::has_started;
use super::s3_handler::S3Handler;
use super::serve::Service;
use super::settings_copy::Copier;
use super::website::WebsiteHandler;
use super::{
    ApiServer, awaiting, change_log, check_in, departures, health, heartbeats, lifecycle, members, slots, undo_windows,
};
use crate::base::clock::within;
use crate::base::shutdown::Shutdown;
use crate::http::client::HttpClient;
use crate::http::server::serve_fairly;
use crate::node::engine::Engine;

/// How often connections to data servers are checked for having been idle too long.
const IDLE_SWEEP_PERIOD: Duration = Duration::from_secs(10);

/// When the server shuts down, how long it waits for work that continues after requests were answered, and how often it
/// checks.
const LOOSE_ENDS_LIMIT: Duration = Duration::from_secs(5);
const LOOSE_ENDS_LOOK: Duration = Duration::from_millis(20);

impl ApiServer {
    /// Serves requests until the shutdown. Then it accepts no more connections, completes the current requests, waits
    /// up to a few seconds for copies that are still being sent, and disconnects from the bus.
    pub async fn run(self, shutdown: Shutdown) {
        let Self {
            engine,
            listener,
            address,
            s3,
            unlisted,
            console,
            website,
            auth,
            secret,
            clients_wait,
            applied,
            tls,
            limits,
            executor,
            workers,
            bus_work,
        } = self;
        let endpoint = s3.as_ref().map(|s3| s3.endpoint.clone()).or(unlisted);
        let s3_service =
            endpoint.map(|endpoint| Arc::new(S3Handler::new(Arc::clone(&engine), endpoint, &auth, shutdown.clone())));
        let service_with = |console: Option<&ConsoleEndpoint>| Service {
            engine: Arc::clone(&engine),
            address: address.to_string(),
            auth: Arc::clone(&auth),
            s3: s3_service.clone().filter(|_| engine.own.catalog.is_some()),
            console: console.map(|console| {
                Console::new(
                    console.clone(),
                    s3.as_ref().map(|s3| s3.endpoint.clone()),
                    website.as_ref().map(|website| website.endpoint.clone()),
                )
            }),
        };
        let has_console = console.is_some();
        let (service, own_console) = match console {
            Some(BoundConsole { listener: Some(listener), endpoint }) => {
                (service_with(None), Some((listener, service_with(Some(&endpoint)), endpoint)))
            }
            Some(BoundConsole { listener: None, endpoint }) => (service_with(Some(&endpoint)), None),
            None => (service_with(None), None),
        };
        let website = website.zip(service.s3.as_ref().map(|s3| s3.service.clone()));
        // The task is cancelled when this is dropped at the end of the function.
        let _sweeper = executor.spawn(sweep(engine.own.client.clone()));
        let delivers = engine.own.catalog.is_some() && !engine.driver.look(|machine, _| machine.serves_old_state());
        let _couriers = delivers.then(|| {
            // Only the service of S3 knows the region.
            let (rules, engine) =
                (service.s3.as_ref().map_or(&auth.service, |s3| &s3.service).clone(), Arc::clone(&engine));
            let thread = workers.as_ref().and_then(|workers| workers.next()).unwrap_or(&executor);
            thread.spawn(async move { smol::future::or(rules.deliver_events(), engine.own.links.close_unused()).await })
        });
        let serving = async {
            let served_s3 = async {
                let Some((BoundEndpoint { listener, endpoint }, service)) = s3.zip(s3_service) else { return };
                tracing::info!(address = %endpoint.address(), "S3 is served");
                let tls = endpoint.server_tls();
                let threads = (Arc::clone(&executor), workers.clone());
                let limits = (limits.clone(), Some(&engine.own.slots.s3_connections));
                serve_fairly(listener, service, limits, threads, shutdown.clone(), tls).await;
            };
            let served_websites = async {
                let Some((BoundEndpoint { listener, endpoint }, service)) = website else { return };
                tracing::info!(address = %endpoint.listen, "websites are served");
                let handler = Arc::new(WebsiteHandler { engine: Arc::clone(&engine), service });
                let threads = (Arc::clone(&executor), workers.clone());
                let limits = (limits.clone(), Some(&engine.own.slots.website_connections));
                serve_fairly(listener, handler, limits, threads, shutdown.clone(), endpoint.tls).await;
            };
            let served_console = async {
                let Some((listener, service, endpoint)) = own_console else { return };
                tracing::info!(address = %endpoint.listen, "the console is served");
                let threads = (Arc::clone(&executor), workers.clone());
                let limits = (limits.clone(), Some(&engine.own.slots.console_connections));
                serve_fairly(listener, Arc::new(service), limits, threads, shutdown.clone(), endpoint.tls).await;
            };
            let threads = (Arc::clone(&executor), workers.clone());
            let limits = (limits.clone(), Some(&engine.own.slots.plain_connections));
            let served = serve_fairly(listener, Arc::new(service), limits, threads, shutdown.clone(), tls);
            let served = async {
                if !clients_wait.is_zero() {
                    let started = async {
                        has_started(&engine, &auth).await;
                        if let Some(applied) = &applied {
                            _ = applied.recv().await;
                        }
                    };
                    within(clients_wait, smol::future::or(shutdown.requested(), started)).await;
                }
                join4(served, served_s3, served_console, served_websites).await;
            };
            let beside = smol::future::or(members::watch(&engine), heartbeats::ask_when_none_come(&engine));
            let beside = smol::future::or(beside, check_in::keep_up(&engine));
            let beside = smol::future::or(beside, departures::watch(&engine));
            let beside = smol::future::or(beside, health::log_changes(&engine));
            let beside = smol::future::or(beside, lifecycle::watch(&engine));
            let beside = smol::future::or(beside, auth.watch(address));
            let beside = smol::future::or(beside, slots::watch_keys(&engine.own, &auth.service));
            let beside = smol::future::or(beside, auth.service.relay_events());
            let beside = smol::future::or(beside, Box::pin(auth.service.share_activity()));
            let beside = smol::future::or(beside, awaiting::sample(&engine));
            let recording =
                async { if has_console { engine.own.traffic.record().await } else { std::future::pending().await } };
            let beside = smol::future::or(beside, recording);
            let of_catalog = async {
                if engine.own.catalog.is_none() {
                    return std::future::pending().await;
                }
                let upkeep = smol::future::or(change_log::keep_up(&auth.service), undo_windows::expire(&auth.service));
                let upkeep = smol::future::or(upkeep, Box::pin(auth.service.watch_policies()));
                smol::future::or(upkeep, Box::pin(auth.service.watch_encryption_keys())).await;
            };
            let beside = smol::future::or(beside, of_catalog);
            let mut copier = Copier::new(&engine, &auth.service, secret.as_ref());
            let copying = async {
                let Some(copier) = &mut copier else { return std::future::pending().await };
                copier.keep_up().await;
            };
            smol::future::or(served, engine.liveness().while_alive(smol::future::or(beside, copying))).await;
            if engine.driver.has_failed() {
                return;
            }
            if let Some(copier) = copier {
                copier.finish().await;
            }
            // A client may have got its answer while the log was slow, and no other server may be left to write it.
            if engine.own.catalog.is_some() {
                auth.service.try_to_log_changes().await;
            }
            tie_up(&engine).await;
        };
        tracing::info!(%address, "the API server is listening");
        Arc::clone(&engine).run(bus_work, Box::pin(serving)).await;
        tracing::info!(%address, "the API server has stopped");
    }
}

/// Makes the state machine stop waiting for anything, then waits for work that continues after requests were answered.
async fn tie_up(engine: &Engine<Node>) {
    engine.feed(ApiInput::Ending);
    let tied_up = async {
        while engine.driver.look(|machine, _| machine.loose_ends()) > 0 {
            Timer::after(LOOSE_ENDS_LOOK).await;
        }
    };
    if within(LOOSE_ENDS_LIMIT, tied_up).await.is_none() {
        tracing::warn!("some copies are still being sent; other API servers will add those that are missing");
    }
}

async fn sweep(client: HttpClient) {
    loop {
        Timer::after(IDLE_SWEEP_PERIOD).await;
        client.close_idle();
    }
}
