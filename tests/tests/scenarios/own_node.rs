//! The example node from `runtime-smol/examples/own_node`, in one cluster with Lode's servers.

#[path = "../../../runtime-smol/examples/own_node/bus.rs"]
mod bus;
#[path = "../../../runtime-smol/examples/own_node/http.rs"]
mod http;
#[path = "../../../runtime-smol/examples/own_node/node.rs"]
mod node;

use std::net::SocketAddr;

use lode_tests::base::wait;
use lode_tests::cluster::{self, Cluster};
use lode_tests::http::Request;
use lode_tests::peers::broker::Broker;
use smol::future::FutureExt as _;

/// Repeats a GET until it has this status, because a locate query may miss its deadline on a busy machine. Returns the body.
fn get_until(server: SocketAddr, target: &str, status: u16) -> String {
    wait::until(wait::LIMIT, &format!("{server} answers {target} with {status}"), || {
        let reply = lode_tests::http::request(server, &Request { method: "GET", target, ..Request::default() }).ok()?;
        (reply.status() == status).then(|| reply.text())
    })
}

fn wait_for_members(node: SocketAddr, expected: &[SocketAddr]) {
    let mut expected: Vec<String> = expected.iter().map(SocketAddr::to_string).collect();
    expected.sort();
    wait::until_true(wait::LIMIT, &format!("the members of the example node are {expected:?}"), || {
        get_until(node, "/members", 200).lines().eq(&expected)
    });
}

#[test]
#[ignore = "needs RabbitMQ"]
fn the_example_node_and_lodes_servers_find_each_other_and_their_objects() {
    let mut cluster = Cluster::start(&Broker::shared().vhost(), 1, 1);
    let api = cluster.apis[0].address;
    let data = cluster.datas[0].address;
    let own = cluster.claim.data_address(1);

    // The node runs until `stop` is dropped, which also happens if the test fails.
    let (stop, stopped) = smol::channel::bounded::<()>(1);
    let bus_url = cluster.bus.clone();
    let running = std::thread::spawn(move || {
        let until_stopped = async {
            let _ = stopped.recv().await;
            Ok(())
        };
        smol::block_on(until_stopped.or(node::run(own, &bus_url))).expect("the example node runs");
    });

    // Each side hears the other's heartbeats.
    cluster::wait_until_known(api, &[data, own]);
    wait_for_members(own, &[data, own]);

    // Lode locates and reads the node's object, and understands its negative answers.
    assert_eq!(get_until(api, "/objects/hello", 200), "Hello from my own node!\n");
    get_until(api, "/locate/nothing", 404);

    // The node locates an object on Lode's data server.
    let _ = cluster.apis[0].put("/objects/cat", b"meow").expect(200);
    assert_eq!(get_until(own, "/locate/cat", 200), format!("{data}\n"));
    get_until(own, "/locate/nothing", 404);

    // Each side notices when a server of the other side falls silent.
    cluster.datas[0].kill();
    wait_for_members(own, &[own]);
    drop(stop);
    running.join().unwrap();
    cluster::wait_until_known(api, &[]);
}
