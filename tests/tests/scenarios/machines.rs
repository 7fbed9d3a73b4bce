//! Several machines that each run `lode server`, in network namespaces.

mod network;
mod stage;

use std::process::Output;

use lode_tests::base::wait;
use lode_tests::peers::curl::Curl;
use serde_json::Value;

use self::network::in_own_network;
use self::stage::{LIMIT, Machine, Stage, Writers};

fn id_of(disks: &[Value], folder: &str) -> String {
    let disk = disks.iter().find(|disk| disk["folder"] == folder).unwrap_or_else(|| panic!("{folder}: {disks:?}"));
    disk["address"].as_str().unwrap().to_owned()
}

#[track_caller]
fn succeeds(output: &Output) -> String {
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn no_object_is_missed_when_a_machine_is_switched_off_moves_or_is_cut_off() {
    in_own_network(|| {
        let mut stage = Stage::start(false);
        let writers = Writers::start(&stage.client);
        writers.go_on(&stage, &[0, 1, 2]);
        let before = stage.wait_for_disks(0, 6);

        stage.machines[2].plug.pull();
        stage.machines[2].kill();
        stage.assert_all_are_there(0, &writers.acknowledged());
        writers.go_on(&stage, &[0, 1]);
        stage.wait_for_disks(1, 4);
        let gone = stage.cluster(1).unwrap()["gone"].as_array().unwrap().clone();
        assert_eq!(id_of(&gone, &stage.machines[2].folders[0]), id_of(&before, &stage.machines[2].folders[0]));

        stage.replug(2, 4);
        stage.machines[2].folders.reverse();
        stage.machines[2].cluster_port = 9003;
        stage.switch_on(2);
        for index in 0..3 {
            let disks = stage.wait_for_disks(index, 6);
            let moved = disks.iter().filter(|disk| disk["endpoint"] == stage.machines[2].endpoint());
            assert_eq!(moved.count(), 2, "{disks:?}");
            stage.machines[2]
                .folders
                .iter()
                .for_each(|folder| assert_eq!(id_of(&disks, folder), id_of(&before, folder)));
        }
        writers.go_on(&stage, &[0, 1, 2]);

        // Writes now need the machine that has moved.
        stage.machines[0].plug.pull();
        stage.assert_all_are_there(2, &writers.acknowledged());
        stage.wait_for_disks(1, 4);
        writers.go_on(&stage, &[1, 2]);
        stage.machines[0].plug.put_back();
        (0..3).for_each(|index| _ = stage.wait_for_disks(index, 6));
        writers.go_on(&stage, &[0, 1, 2]);
        let objects = writers.stop();
        (0..3).for_each(|index| stage.assert_all_are_there(index, &objects));
    });
}

#[test]
#[ignore = "needs root, for network namespaces: tests/run --all"]
fn machines_with_tls_start_while_the_broker_is_down() {
    in_own_network(|| {
        let mut stage = Stage::start(true);
        let writers = Writers::start(&stage.client);
        writers.go_on(&stage, &[0, 1, 2]);
        let plain = lode_tests::peers::curl::Curl::run(&[
            "--noproxy",
            "*",
            &format!("http://{}/healthz", stage.machines[0].endpoint()),
        ]);
        assert_eq!(plain.status, 426, "{}", plain.text());
        // A machine saves where the disks of the others are a moment after it has heard them.
        writers.go_on(&stage, &[0, 1, 2]);
        writers.go_on(&stage, &[0, 1, 2]);
        stage.broker.kill();
        stage.machines.iter_mut().for_each(|machine| machine.kill());
        (0..3).for_each(|index| stage.switch_on(index));
        (0..3).for_each(|index| _ = stage.wait_for_disks(index, 6));
        writers.go_on(&stage, &[0, 1, 2]);
        stage.broker.start_again();
        for index in 0..3 {
            let is_up = || stage.cluster(index).is_some_and(|cluster| cluster["bus"]["state"] == "up");
            wait::until_true(LIMIT, "the bus is up", is_up);
        }
        writers.go_on(&stage, &[0, 1, 2]);
        let objects = writers.stop();
        (0..3).for_each(|index| stage.assert_all_are_there(index, &objects));
    });
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_machine_is_added_and_lost_while_the_broker_is_down() {
    fn status_of(stage: &Stage, machine: usize, target: &str, arguments: &[&str]) -> u16 {
        stage.client.send(stage.machines[machine].plug.host, 9000, target, arguments).status
    }
    const PUT: &[&str] = &["-X", "PUT", "--data", "new"];
    in_own_network(|| {
        let mut stage = Stage::start(false);
        wait::until_true(LIMIT, "the bucket exists", || status_of(&stage, 0, "/photos/old", PUT) == 200);
        stage.broker.kill();
        stage.machines.iter_mut().for_each(Machine::kill);

        stage.add_machine();
        stage.machines[3].options = vec!["--encryption-key".to_owned(), stage.new_encryption_key()];
        stage.switch_on(3);
        stage.wait_for_cause(3, "not_joined");
        let readiness = format!("http://{}:9000/minio/health/ready", stage.machines[3].plug.host);
        assert_eq!(Curl::run(&["--noproxy", "*", &readiness]).status, 503);
        assert_eq!(status_of(&stage, 3, "/photos/new", PUT), 503);

        (0..3).for_each(|index| stage.switch_on(index));
        let disks = stage.wait_for_disks(3, 8);
        stage.wait_for_disks(0, 8);
        assert_eq!(status_of(&stage, 3, "/photos/new", PUT), 200);
        assert_eq!(status_of(&stage, 0, "/photos/new", &[]), 200);
        let summary = stage.wait_for_cause(0, "settings_differ");
        assert!(summary.starts_with(&stage.machines[3].endpoint()) && summary.contains("encryption key"), "{summary}");

        stage.machines[3].kill();
        stage.wait_for_cause(1, "disk_unreachable");
        for disk in stage.machines[3].folders.each_ref().map(|folder| id_of(&disks, folder)) {
            wait::until_true(LIMIT, "the disk is forgotten", || {
                stage.operate(&["forget", &disk, "--force"]).status.success()
            });
        }
        (0..3).for_each(|index| _ = stage.wait_for_disks(index, 6));
        assert_eq!(status_of(&stage, 1, "/photos/new", &[]), 200);
    });
}

/// The steps of the manual.
#[test]
#[ignore = "needs root, for network namespaces: tests/run --all"]
fn operators_name_disks_by_their_ids_and_machines_by_their_addresses() {
    in_own_network(|| {
        let mut stage = Stage::start(false);
        let writers = Writers::start(&stage.client);
        writers.go_on(&stage, &[0, 1, 2]);
        let (objects, disks) = (writers.stop(), stage.wait_for_disks(0, 6));
        let [drained, _] = stage.machines[1].folders.each_ref().map(|folder| id_of(&disks, folder));
        let lost = stage.machines[2].folders.each_ref().map(|folder| id_of(&disks, folder));
        succeeds(&stage.operate(&["scrub", &drained, &lost[0]]));
        assert!(succeeds(&stage.operate(&["drain", &drained])).contains("is empty"));

        // The catalog and a machine are lost together.
        stage.machines[2].kill();
        let rebuilt = stage.catalog.replace("/test1", "/rebuilt");
        stage.postgres.sql("postgres", "CREATE DATABASE rebuilt");
        let [first, second] = [0, 1].map(|index| stage.machines[index].endpoint());
        let rebuild = ["rebuild-catalog", "--catalog", &rebuilt, "--old-versions", "0", "--data", &first, &second];
        let refused = stage.operate(&[&rebuild[..], &["--dry-run"]].concat());
        assert!(
            !refused.status.success() && String::from_utf8_lossy(&refused.stderr).contains(&lost[0]),
            "{refused:?}"
        );
        succeeds(&stage.operate(&[&rebuild[..], &["--without", &lost[0], &lost[1]]].concat()));
        stage.catalog = rebuilt;
        for index in 0..2 {
            stage.machines[index].kill();
            stage.switch_on(index);
        }
        stage.assert_all_are_there(0, &objects);
        for disk in &lost {
            succeeds(&stage.operate(&["forget", disk, "--force"]));
        }
        succeeds(&stage.operate(&["catalog", "reconcile", "--catalog", &stage.catalog, "--data", &first, &second]));
        stage.assert_all_are_there(1, &objects);
    });
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn the_last_writes_of_a_killed_machine_do_not_replace_later_ones_in_a_recovery() {
    /// The key, and its content through the first and then the third machine. `None` deletes it.
    const WRITES: [(&str, Option<&str>, Option<&str>); 3] =
        [("replaced", Some("old"), Some("new")), ("deleted", Some("old"), None), ("restored", None, Some("new"))];
    fn send(stage: &Stage, machine: usize, key: &str, arguments: &[&str]) -> Curl {
        wait::until(LIMIT, "the machine answers", || {
            let answer =
                stage.client.send(stage.machines[machine].plug.host, 9000, &format!("/photos/{key}"), arguments);
            (200..500).contains(&answer.status).then_some(answer)
        })
    }
    fn write(stage: &Stage, machine: usize, key: &str, content: Option<&str>) {
        let _ = match content {
            Some(content) => send(stage, machine, key, &["-X", "PUT", "--data", content]).expect(200),
            None => send(stage, machine, key, &["-X", "DELETE"]).expect(204),
        };
    }
    in_own_network(|| {
        let mut stage = Stage::start(false);
        write(&stage, 1, "restored", Some("first"));
        WRITES.iter().for_each(|(key, earlier, _)| write(&stage, 0, key, *earlier));
        stage.machines[0].kill();
        WRITES.iter().for_each(|(key, _, later)| write(&stage, 2, key, *later));

        // An orderly stop leaves nothing of the later writes unfinished.
        stage.machines[1..].iter_mut().for_each(Machine::stop);
        let database = stage.catalog.rsplit('/').next().unwrap().split('?').next().unwrap();
        stage.postgres.sql(database, "DROP SCHEMA lode CASCADE");
        (0..3).for_each(|index| stage.switch_on(index));
        let endpoints: Vec<_> = stage.machines.iter().map(Machine::endpoint).collect();
        let mut recover = vec!["catalog", "recover", "--catalog", &stage.catalog, "--data"];
        recover.extend(endpoints.iter().map(String::as_str));
        wait::until_true(LIMIT, "all machines run", || (0..3).all(|index| stage.cluster(index).is_some()));
        succeeds(&stage.operate(&recover));

        for (key, _, later) in WRITES {
            let answer = send(&stage, 1, key, &[]);
            assert_eq!((answer.status != 404).then(|| answer.text()).as_deref(), later, "{key}");
        }
    });
}
