//! Data servers in processes of their own, which are killed, wiped and stopped.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use lode_tests::base::{content, extent, wait};
use lode_tests::cluster::Cluster;
use lode_tests::disks::folder::SmallDisk;
use lode_tests::http::{self, Connection};
use lode_tests::lode;
use lode_tests::peers::broker::Broker;

use super::{LIMIT, await_form, large_blobs, not_in_form};

const OBJECTS: usize = 60;
/// So many of the objects are overwritten again and again.
const HOT: usize = 6;

struct Stage {
    cluster: Cluster,
    key_file: String,
    roots: Vec<PathBuf>,
    disks: [SmallDisk; 6],
}

impl Stage {
    fn new() -> Self {
        let mut cluster = Cluster::empty(&Broker::shared().vhost());
        let disks = [(); 6].map(|()| SmallDisk::mount(128 << 20));
        let roots: Vec<_> = disks.iter().map(|disk| disk.path().join("data")).collect();
        let words = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        roots.iter().for_each(|root| cluster.add_data_in(root, &words("--heartbeat-period 1s --reserve 4MiB")));
        let mut options = words("--copies 3 --heartbeat-period 1s --repair-rate 16MiB --audit-every 4s");
        options.extend(words("--garbage-age 20s --set-aside-for 0s"));
        options.extend(["--catalog".to_owned(), cluster.catalog()]);
        (0..2).for_each(|_| cluster.add_api_with(&options));
        cluster.wait_until_ready();
        let key = lode::run(&["key", "create", "--admin", "--server", &cluster.apis[0].address.to_string()]);
        let key_file = cluster.root(0).display().to_string();
        fs::write(&key_file, key.stdout).expect("it can be written");
        let stage = Self { cluster, key_file, roots, disks };
        stage.set("4+2");
        stage
    }

    fn set(&self, form: &str) {
        let api = self.cluster.apis[0].address.to_string();
        let output = lode::run(&["redundancy", "set", form, "--server", &api, "--key-file", &self.key_file]);
        assert!(output.status.success(), "{output:?}");
    }

    fn rebalanced_bytes(&self) -> u64 {
        let pages: String = self.cluster.apis.iter().map(|api| api.get("/metrics").text()).collect();
        let moved = |line: &str| line.strip_prefix("lode_rebalance_moved_bytes_total ")?.parse::<u64>().ok();
        pages.lines().filter_map(moved).sum()
    }
}

/// What was last acknowledged for each object.
struct Ledger {
    apis: [SocketAddr; 2],
    bodies: Vec<Vec<u8>>,
    writes: usize,
    refused: usize,
}

impl Ledger {
    fn write(&mut self, number: usize) {
        self.writes += 1;
        let body = content::bytes(&self.writes.to_string(), [90_000, 300_001, 1_500_003][number % 3]);
        match http::put(self.apis[self.writes % 2], &format!("/objects/{number}"), &body).status() {
            200 => self.bodies[number] = body,
            503 => self.refused += 1,
            status => panic!("a PUT has got {status}"),
        }
    }

    fn check(&self, number: usize) {
        let read = http::get(self.apis[number % 2], &format!("/objects/{number}")).expect(200);
        content::assert_same(&read.body, &self.bodies[number], &format!("object {number}"));
    }
}

#[test]
#[ignore = "needs root and RabbitMQ"]
fn disks_are_killed_and_wiped_under_load_while_blobs_are_converted_and_rebalanced() {
    let mut stage = Stage::new();
    let apis = [0, 1].map(|at| stage.cluster.apis[at].address);
    let mut ledger = Ledger { apis, bodies: vec![Vec::new(); OBJECTS], writes: 0, refused: 0 };
    (0..OBJECTS).for_each(|number| ledger.write(number));
    await_form(&stage.roots, "4+2");
    let ledger = Arc::new(Mutex::new(ledger));
    let pause = || ledger.lock().expect("the load has found nothing wrong");
    let (mut paused, shared) = (Some(pause()), Arc::downgrade(&ledger));
    let load = std::thread::spawn(move || {
        for (turn, ledger) in std::iter::from_fn(|| shared.upgrade()).enumerate() {
            let Ok(mut ledger) = ledger.lock() else { return };
            ledger.write(turn % HOT);
            ledger.check(turn % OBJECTS);
            drop(ledger);
            std::thread::sleep(Duration::from_millis(50));
        }
    });
    let forms = ["4+2", "3+2", "3", "2+2"];
    for round in 0..extent::some_or_all(2, 10) {
        let (before, form) = (forms[round % 4], forms[(round + 1) % 4]);
        let victims: Vec<_> = (0..=round % 2).map(|more| (round + more) % 6).collect();
        // A write may be acknowledged with one spare shard. So before two disks are lost, all shards must be written.
        paused.take_if(|_| victims.len() == 1);
        let ballast = stage.disks[(round + 3) % 6].path().join("ballast");
        fs::write(&ballast, vec![1; 20 << 20]).expect("it can be written");
        stage.set(form);
        wait::until_true(LIMIT, "the conversion runs", || not_in_form(&stage.roots, before).len() > HOT + 2);
        victims.iter().for_each(|victim| stage.cluster.datas[*victim].kill());
        drop(paused);
        (0..OBJECTS).for_each(|number| pause().check(number));
        for victim in &victims {
            fs::remove_dir_all(&stage.roots[*victim]).expect("it can be wiped");
            stage.cluster.datas[*victim].start_again();
        }
        stage.cluster.wait_until_ready();
        wait::until_true(LIMIT, "most is repaired", || not_in_form(&stage.roots, form).len() <= 2 * HOT);
        let ledger = pause();
        await_form(&stage.roots, form);
        wait::until_true(LIMIT, "small blobs are repaired, too", || {
            let counted = &stage.cluster.apis[0].get("/cluster").json()["upkeep"]["counted"];
            counted["outdated"] == false && counted["short"] == 0
        });
        (0..OBJECTS).for_each(|number| ledger.check(number));
        fs::remove_file(ballast).expect("it can be removed");
        let (writes, refused, moved) = (ledger.writes, ledger.refused, stage.rebalanced_bytes());
        println!(
            "round {round}, {form} without {victims:?}: {writes} writes, {refused} refused, {moved} bytes rebalanced"
        );
        paused = Some(ledger);
    }
    drop(paused);
    drop(ledger);
    load.join().expect("the load has found nothing wrong");
    // Repairs come first, so on a slow machine the moves may not have had their turn yet.
    fs::write(stage.disks[0].path().join("ballast"), vec![1; 40 << 20]).expect("it can be written");
    wait::until_true(LIMIT, "something was rebalanced", || stage.rebalanced_bytes() > 0);
    stage.cluster.assert_all_alive();
}

#[test]
#[ignore = "needs root and RabbitMQ"]
fn servers_that_stop_in_the_middle_of_a_body_are_not_noticed() {
    let mut stage = Stage::new();
    let body = content::bytes("long", 96 << 20);
    let mut connection = Connection::open(stage.cluster.apis[0].address, LIMIT).expect("it connects");
    connection
        .send(b"PUT /objects/long HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n")
        .expect("it is sent");
    for (number, chunk) in body.chunks(1_000_000).chain([&[][..]]).enumerate() {
        if number == 20 {
            stage.cluster.datas[0].process().pause();
        }
        connection.send(&[format!("{:x}\r\n", chunk.len()).as_bytes(), chunk, b"\r\n"].concat()).expect("it is sent");
    }
    let _ = connection.read_reply("PUT").expect("an answer").expect(200);
    stage.cluster.datas[0].process().resume();
    await_form(&stage.roots, "4+2");

    let disks: Vec<_> = large_blobs(&stage.roots).into_values().flatten().map(|(_, disk)| disk).collect();
    let mut connection = Connection::open(stage.cluster.apis[1].address, LIMIT).expect("it connects");
    connection.send(b"GET /objects/long HTTP/1.1\r\nHost: a\r\n\r\n").expect("it is sent");
    let head = connection.read_head().expect("an answer");
    stage.cluster.datas[disks[0]].process().pause();
    stage.cluster.datas[disks[2]].kill();
    content::assert_same(&connection.read_body("GET", &head).expect("all of it"), &body, "the object");
}
