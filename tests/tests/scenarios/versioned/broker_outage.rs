//! In the mode with versions, RabbitMQ is down for a while under load, or accepts no messages. PUT, GET, HEAD, DELETE
//! and listings continue without a single failure. LODE_OUTAGE_SECONDS sets the length of the outage.

use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use lode_tests::base::extent::rounds;
use lode_tests::base::wait;
use lode_tests::cluster::Cluster;
use lode_tests::http::{self, Request};
use lode_tests::peers::broker::Broker;
use lode_tests::workload::history::History;
use lode_tests::workload::mixed::{Mixed, Plan, check_all};

/// Longer than the expiry of 10 s. The API servers must not forget any data server during the outage.
const SECONDS: u64 = 13;

#[test]
#[ignore = "needs RabbitMQ"]
fn no_request_fails_while_the_broker_is_down() {
    load_over(Broker::kill, Broker::start_again);
}

/// No heartbeats arrive, although all data servers are healthy.
#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn no_request_fails_while_the_broker_takes_no_messages() {
    load_over(Broker::lacks_memory, Broker::has_memory);
}

/// All data servers fall silent at once, although all of them are healthy.
#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn no_request_fails_while_only_the_data_servers_have_lost_the_broker() {
    let broker = Broker::shared();
    let (bus, cable) = (broker.vhost(), Cable::to(broker.address()));
    let mut cluster = Cluster::empty(&bus.replace(&broker.address().to_string(), &cable.address.to_string()));
    (0..4).for_each(|_| cluster.add_data());
    cluster.bus = bus;
    (0..2).for_each(|_| super::add_api(&mut cluster, None));
    cluster.wait_until_ready();
    let history = Arc::new(History::default());
    let work = Mixed::start(&Plan::everything(&cluster, "c-"), &history);
    thread::sleep(Duration::from_secs(2));
    cable.cut();
    thread::sleep(Duration::from_secs(SECONDS + 4));
    work.stop_after(500).assert_no_failure(500);
    check_all(&history, &super::addresses(&cluster), "c-");
}

/// Relays data between clients and a server until it is cut. After that it closes every new connection.
struct Cable {
    address: SocketAddr,
    ends: Arc<Mutex<Option<Vec<TcpStream>>>>,
}

impl Cable {
    fn to(server: SocketAddr) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let (address, ends) = (listener.local_addr().unwrap(), Arc::new(Mutex::new(Some(Vec::new()))));
        let connected = Arc::clone(&ends);
        thread::spawn(move || {
            for near in listener.incoming().map(Result::unwrap) {
                let Some(ends) = &mut *connected.lock().unwrap() else { continue };
                let far = TcpStream::connect(server).unwrap();
                for (mut from, mut to) in [(&near, &far), (&far, &near)].map(|(from, to)| (clone(from), clone(to))) {
                    thread::spawn(move || std::io::copy(&mut from, &mut to));
                }
                ends.extend([near, far]);
            }
        });
        Self { address, ends }
    }

    fn cut(&self) {
        for end in self.ends.lock().unwrap().take().into_iter().flatten() {
            // This fails if the connection has already ended, which is fine.
            let _ = end.shutdown(Shutdown::Both);
        }
    }
}

fn clone(stream: &TcpStream) -> TcpStream {
    stream.try_clone().unwrap()
}

/// It learns the addresses of the data servers from the catalog.
#[test]
#[ignore = "takes long: tests/run --all"]
fn an_api_server_that_starts_without_a_broker_serves() {
    let broker = Broker::start();
    let mut cluster = super::cluster(&broker.url(), None, 4);
    for number in 0..20 {
        let _ = cluster.apis[0].put(&format!("/objects/o{number}"), b"before").expect(200);
    }
    broker.kill();
    cluster.apis[0].stop();
    cluster.apis[0].start_again();
    let api = &cluster.apis[0];
    wait::until_true(wait::LIMIT, "it takes objects without the broker", || {
        let request = Request { method: "GET", target: "/readyz", headers: &[], body: &[] };
        http::request(api.address, &request).is_ok_and(|reply| reply.status() == 200)
    });
    let _ = api.put("/objects/new", b"without").expect(200);
    for (name, body) in [("o7", "before"), ("new", "without")] {
        assert_eq!(api.get(&format!("/objects/{name}")).expect(200).text(), body);
    }
    broker.start_again();
    cluster.add_data();
    cluster.wait_until_ready();
}

fn load_over(begin: impl Fn(&Broker), end: impl Fn(&Broker)) {
    let outage = Duration::from_secs(rounds("LODE_OUTAGE_SECONDS", SECONDS, SECONDS));
    let broker = Broker::start();
    let mut cluster = super::cluster(&broker.url(), None, 4);
    let history = Arc::new(History::default());
    let work = Mixed::start(&Plan::everything(&cluster, "b-"), &history);
    thread::sleep(Duration::from_secs(3));
    begin(&broker);
    thread::sleep(outage);
    end(&broker);
    thread::sleep(Duration::from_secs(8));
    work.stop_after(500).assert_no_failure(500);
    check_all(&history, &super::addresses(&cluster), "b-");
    cluster.assert_all_alive();
    // A new server is discovered only if the bus works again. The load alone would also succeed without it.
    cluster.add_data();
    cluster.wait_until_ready();
}
