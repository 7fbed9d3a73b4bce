//! Carries out the effects that an API server's state machine requests.

use std::sync::atomic::Ordering;

use lode_core::api_server::ApiServer as Machine;
use lode_core::api_server::messages::versions::{VersionEffect, VersionInput};
use lode_core::api_server::messages::{ApiEffect, ApiInput};
use lode_core::base::id::OperationId;
use lode_core::catalog::interface::Request;
use lode_core::catalog::settings_copy;
use lode_core::cluster::bus::BusEvent;

use super::node::Node;
use super::versions::store_marker;
use super::{ask, upkeep};
use crate::bus::Role;
use crate::catalog::Asked;
use crate::node::data_client::fetch_heartbeat;
use crate::node::engine::{Engine, Kind};

impl Kind for Node {
    type Machine = Machine;

    const ROLE: Role = Role::Api;

    fn heard(event: BusEvent) -> ApiInput {
        ApiInput::Bus(event)
    }

    fn carry_out(engine: &Engine<Self>, effect: ApiEffect) -> Option<ApiEffect> {
        match effect {
            effect @ ApiEffect::Version(VersionEffect::AskCatalog { .. }) => return Some(effect),
            ApiEffect::Bus(command) => engine.tell_bus(command),
            ApiEffect::AskDirectly { ask, server, name, probe, patience: timeout } => {
                engine.spawn(move |engine| async move {
                    let answer = ask::ask_directly(&engine.own.client, &server, &name, probe, timeout).await;
                    engine.feed(ApiInput::AnsweredDirectly { ask, answer });
                })
            }
            ApiEffect::Challenge { challenge, server, patience: timeout } => engine.spawn(move |engine| async move {
                let outcome = fetch_heartbeat(&engine.own.client, &server, timeout).await.map(Into::into);
                engine.feed(ApiInput::Challenged { challenge, outcome });
            }),
            ApiEffect::ChallengeDisk { challenge, disk, endpoint, patience: timeout } => {
                engine.spawn(move |engine| async move {
                    let client = engine.own.client.trying(disk, endpoint);
                    let outcome = fetch_heartbeat(&client, &disk.into(), timeout).await.map(Into::into);
                    engine.feed(ApiInput::Challenged { challenge, outcome });
                })
            }
            ApiEffect::RouteDisk { disk, endpoint: Some(endpoint) } => {
                engine.own.local.route(disk, &endpoint);
                engine.own.client.disks().insert(disk, endpoint);
            }
            ApiEffect::RouteDisk { disk, endpoint: None } => engine.own.client.disks().remove(disk),
            ApiEffect::Remove { removal, server, name, patience: timeout } => engine.spawn(move |engine| async move {
                let outcome = ask::remove(&engine.own, &server, &name, timeout).await;
                engine.feed(ApiInput::Removed { removal, outcome });
            }),
            ApiEffect::Version(VersionEffect::StoreMarker { copies, blob, description, patience: timeout }) => {
                store_marker(engine, copies, &blob.name(), description, timeout);
            }
            ApiEffect::Upkeep(effect) => upkeep::carry_out(engine, effect),
            ApiEffect::Version(
                VersionEffect::UploadCopies { request, .. }
                | VersionEffect::UploadShards { request, .. }
                | VersionEffect::ReadAhead { request, .. }
                | VersionEffect::Fetch { request, .. }
                | VersionEffect::Relay { request, .. }
                | VersionEffect::FetchShard { request, .. }
                | VersionEffect::RelayShards { request, .. }
                | VersionEffect::BreakOff { request },
            )
            | ApiEffect::Upload { request, .. }
            | ApiEffect::Fetch { request, .. }
            | ApiEffect::Relay { request, .. }
            | ApiEffect::Respond { request, .. } => engine.mailboxes.deliver(request, effect),
        }
        None
    }

    fn do_at_once(engine: &Engine<Self>, effect: ApiEffect) -> Option<ApiInput> {
        let ApiEffect::Version(VersionEffect::AskCatalog { ask, what }) = effect else {
            unreachable!("only effects of the catalog are handed back");
        };
        let what = Request::from(what);
        engine.own.count(&what);
        let changes_settings = settings_copy::is_changed_by(&what);
        let catalog = engine.own.catalog.as_ref().filter(|_| !changes_settings);
        if let Some(outcome) = catalog.and_then(|catalog| catalog.execute_at_once(&what)) {
            let outcome = outcome.map(Into::into);
            return Some(VersionInput::Catalogued { ask, outcome }.into());
        }
        engine.spawn(move |engine| async move {
            let completion = ask_catalog(&engine, ask, what).await;
            if changes_settings {
                engine.own.settings_have_changed.store(true, Ordering::Release);
            }
            engine.feed(completion.into());
        });
        None
    }
}

/// Sends a request to the generation of the catalog that the machine meant it for.
async fn ask_catalog(engine: &Engine<Node>, ask: OperationId, what: Request) -> VersionInput {
    let Some(catalog) = &engine.own.catalog else {
        return VersionInput::Catalogued { ask, outcome: engine.own.ask_catalog(what).await.map(Into::into) };
    };
    let generation = engine.driver.look(|machine, _| machine.catalog_generation(ask));
    match catalog.ask_in(generation, what.into()).await {
        Asked::Outcome(outcome) => VersionInput::Catalogued { ask, outcome },
        Asked::Reconnected { generation, request } => VersionInput::Reconnected { ask, what: request, generation },
    }
}
