//! The doors on the bus. Access keys mean nothing there, so the only client is one that has the password of the broker.
//!
//! | it sends | without a cluster key | with one |
//! |---|---|---|
//! | the heartbeat of a data server | the server joins | it is listed as a stranger |
//! | a question for an object | it learns where that is | no answer |

use std::thread;
use std::time::Duration;

use lode_tests::base::wait;
use lode_tests::cluster::{Cluster, known};
use lode_tests::peers::broker::Broker;
use lode_tests::peers::python::{Message, Probe};

use super::KNOWN;
use crate::cluster_key::{new_key, write_keys};

#[test]
#[ignore = "needs RabbitMQ and Python"]
fn the_bus_opens_only_without_a_cluster_key() {
    for is_open in [true, false] {
        let mut cluster = Cluster::empty(&Broker::shared().vhost());
        let file = cluster.root(0).with_file_name("cluster.key");
        write_keys(&file, &[&new_key()]);
        let key = if is_open { Vec::new() } else { vec!["--cluster-key".to_owned(), file.display().to_string()] };
        cluster.add_data_in(&cluster.root(0), &key);
        cluster.add_api_with(&[&["--catalog".to_owned(), "none".to_owned()], key.as_slice()].concat());
        cluster.wait_until_ready();
        let api = &cluster.apis[0];
        let _ = api.put("/objects/a", b"bytes").expect(200);
        let mut client = Probe::start(&cluster.bus);

        client.send(&Message { exchange: "dataServers", body: b"\"a\"", reply_to: Some("@me"), ..Message::default() });
        // The same question of a member is answered, and comes later.
        let _ = api.get("/locate/a").expect(200);
        thread::sleep(Duration::from_secs(1));
        wait::until_true(KNOWN, "only an open cluster answers", || client.seen("reply").len() == usize::from(is_open));

        let announced = cluster.claim.data_address(5).to_string();
        let heartbeat = format!("\"{announced}\"");
        client.send(&Message { exchange: "apiServers", body: heartbeat.as_bytes(), ..Message::default() });
        wait::until_true(KNOWN, "the heartbeat is heard", || api.get("/cluster").text().contains(&announced));
        assert_eq!(known(api.address).contains(&announced), is_open);
    }
}
