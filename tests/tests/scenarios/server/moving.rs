//! A store on one machine takes its catalog to PostgreSQL, and becomes the first of several machines.

use std::process::Output;

use lode_smol::catalog::PostgresCatalog;
use lode_tests::lode;
use lode_tests::peers::broker::Broker;
use lode_tests::peers::postgres::Postgres;
use lode_tests::server::OneMachine;

use super::{assert_holds, assert_says, fill, filled, printed};

#[track_caller]
fn assert_refused(output: &Output, part: &str) {
    assert!(!output.status.success());
    assert_says(&String::from_utf8_lossy(&output.stderr), &[part]);
}

#[test]
#[ignore = "needs RabbitMQ and PostgreSQL"]
fn a_pilot_becomes_a_cluster_with_its_disks_as_they_are() {
    let (mut pilot, postgres) = (filled(3), Postgres::shared());
    let _ = pilot.send("DELETE", "/photos/9", "").expect(204);
    let file = pilot.folders[pilot.catalog_folder()].join("lode.sys/catalog/catalog.db");
    let (from, database) = (format!("sqlite:{}", file.display()), postgres.database());
    let move_to = |to: &str| {
        lode::command().args(["catalog", "move", "--catalog", &from, "--to", to]).output().expect("lode runs")
    };
    assert_refused(&move_to(&database), "stop all API servers");
    pilot.stop();

    let cluster_key = printed(&lode::command().arg("cluster-key").output().expect("lode runs"));
    let bus = Broker::shared().vhost();
    let joined = |mut machine: OneMachine| {
        machine.variables.push(("LODE_CLUSTER_KEY".into(), cluster_key.trim().into()));
        let address = machine.cluster_address().to_string();
        machine.and(&["--bus", &bus, "--catalog", &database, "--cluster-address", &address])
    };

    let used = postgres.database();
    smol::block_on(PostgresCatalog::connect(&used.parse().expect("a URL"))).expect("the tables are created");
    postgres.sql(&used, "INSERT INTO lode.uploaders VALUES (1)");
    assert_refused(&move_to(&used), "already in use");

    assert_says(&printed(&move_to(&database)), &["moved the catalog"]);
    assert_refused(&move_to(&database), "was moved to");
    assert_says(&pilot.refusal().1, &["was moved to", "--bus"]);

    let mut pilot = joined(pilot);
    let url = pilot.options.iter().position(|option| *option == *database).expect("it is given");
    pilot.options[url] = used.into();
    assert_says(&pilot.refusal().1, &["was not moved to"]);
    pilot.options[url] = (&database).into();
    pilot.start();
    assert_holds(&pilot, 0..9);
    let _ = pilot.send("GET", "/photos/9", "").expect(404);
    fill(&pilot, 9..12);

    let mut second = joined(OneMachine::with_folders(1));
    second.start();
    lode_tests::base::wait::until_true(
        lode_tests::server::LIMIT,
        "the second machine finds the disks of the first",
        || second.send("GET", "/photos/0", "").status == 200,
    );
    assert_holds(&second, 0..12);

    pilot.stop();
    pilot.start();
    assert_holds(&pilot, 0..12);
}
