//! One of six data servers is behind a slow proxy.

use std::fs;

use lode_tests::base::{content, wait};
use lode_tests::cluster::{self, Cluster};
use lode_tests::peers::broker::Broker;
use lode_tests::peers::proxy::{Proxy, Spoil};
use lode_tests::{http, lode};

use crate::erasure::{LIMIT, await_form, large_blobs};

/// Far more than the buffers of a connection hold.
const SHARD_BYTES: usize = 32 << 20;

/// Does the work while this proxy carries 1 MiB/s.
/// `None` if the slow server has set the pace.
fn without_waiting_for<T>(proxy: &Proxy, work: impl FnOnce() -> T) -> Option<T> {
    proxy.change(Spoil::SlowBothWays { bytes: (1 << 20) / 10 });
    let before = proxy.carried_bytes();
    let result = work();
    let carried = proxy.carried_bytes() - before;
    proxy.change(Spoil::Nothing);
    (carried < SHARD_BYTES / 2).then_some(result)
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_server_that_trickles_sets_the_pace_of_neither_a_write_nor_a_read() {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    let roots: Vec<_> = (0..6).map(|disk| cluster.root(disk)).collect();
    let proxies: Vec<_> = (0..6).map(|disk| Proxy::start(cluster.claim.data_address(disk), Spoil::Nothing)).collect();
    let addresses: Vec<_> = proxies.iter().map(|proxy| proxy.address).collect();
    for (root, address) in roots.iter().zip(&addresses) {
        cluster
            .add_data_in(root, &["--heartbeat-period", "1s", "--advertise", &address.to_string()].map(str::to_owned));
    }
    let options =
        ["--heartbeat-period", "1s", "--audit-every", "4s", "--catalog", &cluster.catalog()].map(str::to_owned);
    cluster.add_api_with(&options);
    let api = cluster.apis[0].address;
    wait::until_true(LIMIT, "the API server is ready", || cluster::is_ready(api));
    cluster::wait_until_known(api, &addresses);
    let (server, key_file) = (api.to_string(), cluster.root(6).display().to_string());
    fs::write(&key_file, lode::run(&["key", "create", "--admin", "--server", &server]).stdout)
        .expect("it can be written");
    let output = lode::run(&["redundancy", "set", "4+2", "--server", &server, "--key-file", &key_file]);
    assert!(output.status.success(), "{output:?}");

    let body = content::bytes("long", 4 * SHARD_BYTES);
    let _ = without_waiting_for(&proxies[0], || http::put(api, "/objects/long", &body))
        .expect("the slow server does not set the pace")
        .expect(200);
    assert!(large_blobs(&roots).values().flatten().all(|(shard, _)| shard.is_some()), "it is coded at once");
    await_form(&roots, "4+2");

    let (_, with_data) = large_blobs(&roots).into_values().flatten().next().expect("there is a first shard");
    // An API server that other programs starve rightly blames no data server, and keeps to the slow one.
    let read = wait::until(4 * LIMIT, "a read goes on without the slow server", || {
        wait::until_true(LIMIT, "all servers are trusted again", || {
            !http::get(api, "/metrics").text().lines().any(|line| line.starts_with("lode_data_server_trouble{"))
        });
        without_waiting_for(&proxies[with_data], || {
            http::request(api, &http::Request { method: "GET", target: "/objects/long", ..Default::default() })
        })?
        .ok()
    })
    .expect(200);
    content::assert_same(&read.body, &body, "the object");
    cluster.assert_all_alive();
}
