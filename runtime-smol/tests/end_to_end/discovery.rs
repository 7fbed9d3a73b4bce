//! Servers find each other and their objects over the bus: heartbeats, expiry and locate.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use lode_smol::api::ApiServer;
use lode_smol::base::shutdown::Shutdown;
use lode_smol::bus::EmbeddedBus;
use lode_smol::data::DataServer;
use lode_tests::base::claim::Claim;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::dev::Dev;
use lode_tests::{cluster, http, lode};

const HEARTBEAT_PERIOD: Duration = Duration::from_secs(5);
const EXPIRY: Duration = Duration::from_secs(10);

#[test]
fn heartbeats_keep_all_data_servers_known_to_both_api_servers() {
    let claim = Claim::new();
    let folder = Scratch::new();
    let dev = Dev::start(&claim, &folder.join("root"), folder.path());
    let heartbeats = || lode::metric(dev.apis[0], "lode_heartbeats_total");
    let started = Instant::now();
    let expected = heartbeats() + 3 * dev.datas.len() as u64;
    wait::until_true(wait::LIMIT, "each data server sends three more heartbeats", || heartbeats() >= expected);

    assert!(started.elapsed() >= 2 * HEARTBEAT_PERIOD, "three heartbeats took only {:?}", started.elapsed());
    for api in &dev.apis {
        cluster::wait_until_known(*api, &dev.datas);
        assert_eq!(lode::metric(*api, "lode_expired_total"), 0);
    }
}

#[test]
fn without_a_catalog_a_broadcast_finds_the_data_server_that_has_an_object() {
    let claim = Claim::new();
    let folder = Scratch::new();
    let dev = Dev::start_with(&claim, &folder.join("root"), folder.path(), &["--catalog", "none"]);
    // No API server sees this write, so they can only find the object by asking.
    let holder = dev.datas[3];
    let _ = http::put(holder, "/objects/hidden", b"found").expect(200);
    for api in &dev.apis {
        assert_eq!(http::get(*api, "/locate/hidden").expect(200).json(), holder.to_string());
        assert_eq!(http::get(*api, "/objects/hidden").expect(200).text(), "found");
        let _ = http::get(*api, "/locate/missing").expect(404);
    }
}

#[test]
fn with_a_catalog_locate_names_the_holder_of_each_copy() {
    let claim = Claim::new();
    let folder = Scratch::new();
    let dev = Dev::start(&claim, &folder.join("root"), folder.path());
    let _ = http::put(dev.apis[0], "/objects/photo", b"bytes").expect(200);
    wait::until_true(wait::LIMIT, "three data servers report a copy", || {
        let located = http::get(dev.apis[1], "/locate/photo?all=1").expect(200).json();
        let copies = located.as_array().unwrap();
        let has_copy = |data: &&SocketAddr| copies.iter().any(|copy| copy["address"] == data.to_string());
        dev.datas.iter().filter(has_copy).count() == 3
    });
}

/// In the binary, all servers on the built-in bus live and die together. So this test runs them from the library, where it
/// can silence one. `data_server_death` in the scenarios does the same with processes and RabbitMQ.
#[test]
fn a_silent_data_server_expires_and_a_new_one_joins() {
    let claim = Claim::new();
    let folder = Scratch::new();
    let bus = Arc::new(EmbeddedBus::new());
    let (_trigger, shutdown) = Shutdown::new();
    let start_data_server = |address: SocketAddr, root: PathBuf| {
        let server = DataServer::builder(address, root, bus.clone()).build().unwrap();
        smol::spawn(server.run(shutdown.clone()))
    };
    let api = claim.api_address(0);
    let [steady, silent, new] = [0, 1, 2].map(|index| claim.data_address(index));
    let _api_task = smol::spawn(ApiServer::builder(api, bus.clone()).build().unwrap().run(shutdown.clone()));
    let _steady_task = start_data_server(steady, folder.join("steady"));
    let silent_task = start_data_server(silent, folder.join("silent"));
    cluster::wait_until_known(api, &[steady, silent]);

    // Unlike a shutdown, this gives the server no chance to announce that it leaves.
    smol::block_on(silent_task.cancel());
    let silence = wait::until(wait::LIMIT, "the silent data server expires", || cluster::expired(api, silent));
    assert!(silence >= EXPIRY, "it expired after only {silence:?}");
    cluster::wait_until_known(api, &[steady]);

    let _new_task = start_data_server(new, folder.join("new"));
    cluster::wait_until_known(api, &[steady, new]);
}
