//! Many clients locate objects on data servers of the seed at the same time. A data server has one second to answer,
//! with one query of each client in progress.

use std::net::SocketAddr;
use std::thread;

use lode_tests::cluster::{self, Cluster};
use lode_tests::http;
use lode_tests::peers::broker::Broker;
use lode_tests::peers::python::SeedNode;

use crate::foreign_nodes::quoted;

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn answers_without_correlation_id_are_never_mixed_up() {
    const CLIENTS: usize = 20;
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    let mut seeds: Vec<SeedNode> =
        (0..2).map(|index| SeedNode::data(cluster.claim.data_address(index), &cluster.bus)).collect();
    cluster.add_api();
    let addresses: Vec<SocketAddr> = seeds.iter().map(|seed| seed.address).collect();
    cluster::wait_until_known(cluster.apis[0].address, &addresses);
    let api = cluster.apis[0].address;
    for number in 0..CLIENTS {
        let name = format!("o{number}");
        let _ = http::put(addresses[number % 2], &format!("/objects/{name}"), name.as_bytes()).expect(200);
    }
    let client = |number: usize, holder: SocketAddr| {
        for _ in 0..10 {
            assert_eq!(http::get(api, &format!("/locate/o{number}")).expect(200).text(), quoted(holder));
            assert_eq!(http::get(api, &format!("/objects/o{number}")).expect(200).text(), format!("o{number}"));
        }
        let _ = http::get(api, &format!("/locate/missing{number}")).expect(404);
    };
    thread::scope(|scope| {
        for number in 0..CLIENTS {
            let holder = addresses[number % 2];
            scope.spawn(move || client(number, holder));
        }
    });
    seeds.iter_mut().for_each(SeedNode::assert_content);
}
