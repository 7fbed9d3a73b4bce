//! Disks that fail: a single file, all files, a missing folder, or the file system. These tests have no bad sectors. So
//! an unreadable file is replaced by a link to a folder, which can be opened but gives a system error when it is read.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use lode_tests::base::process::Process;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::{content, wait};
use lode_tests::cluster::{self, Cluster};
use lode_tests::disks::ext4::Ext4;
use lode_tests::disks::folder;
use lode_tests::disks::folder::SmallDisk;
use lode_tests::peers::broker::Broker;
use lode_tests::upkeep::{LIMIT, held, hurried};
use lode_tests::{http, lode};

const OBJECTS: usize = 40;

/// Four data servers, with three copies of each object.
fn stored() -> Cluster {
    let cluster = hurried(&Broker::shared().vhost(), None, 4);
    for number in 0..OBJECTS {
        let target = target(number);
        let _ = http::put(cluster.apis[number % 2].address, &target, &body(&target)).expect(200);
    }
    wait::until_true(LIMIT, "each object has three copies", || has_three_copies(&cluster));
    cluster
}

fn target(number: usize) -> String {
    format!("/objects/object-{number}")
}

/// Too long to be packed, so that each copy is a file.
fn body(target: &str) -> Vec<u8> {
    content::bytes(target, 16_000 * target.len())
}

fn has_three_copies(cluster: &Cluster) -> bool {
    let held = held(cluster);
    held.len() == OBJECTS && held.values().all(|on| on.len() == 3)
}

fn assert_readable(cluster: &Cluster) {
    for target in (0..OBJECTS).map(target) {
        let got = http::get(cluster.apis[0].address, &target).expect(200).body;
        content::assert_same(&got, &body(&target), &target);
    }
}

fn blob_files(root: &Path) -> Vec<PathBuf> {
    folder::files(&root.join("blobs")).into_iter().map(|(path, _)| path).collect()
}

fn make_unreadable(file: &Path, aside: &Path) {
    fs::rename(file, aside.join(file.file_name().expect("it has a name"))).expect("it can be moved");
    symlink("/", file).expect("a link can be made");
}

fn links(root: &Path) -> usize {
    blob_files(root).iter().filter(|file| file.is_symlink()).count()
}

#[test]
#[ignore = "needs RabbitMQ"]
fn copies_that_cannot_be_read_are_found_by_a_scrub_and_made_anew() {
    let cluster = stored();
    let (root, data) = (cluster.root(1), cluster.datas[1].address.to_string());
    let aside = cluster.root(1).join("aside");
    fs::create_dir(&aside).expect("a folder can be made");
    blob_files(&root).iter().take(5).for_each(|file| make_unreadable(file, &aside));
    assert_eq!(links(&root), 5);
    let scrubbed = lode::run(&["scrub", &data]);
    assert_eq!(scrubbed.status.code(), Some(1), "{scrubbed:?}");
    assert_readable(&cluster);
    wait::until_true(LIMIT, "each object has three copies that can be read", || {
        links(&root) == 0 && has_three_copies(&cluster)
    });
    assert!(lode::run(&["scrub", &data]).status.success());
    assert!(cluster::is_ready(cluster.datas[1].address), "a few files are not the disk");
    assert_readable(&cluster);
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_disk_of_which_nothing_can_be_read_is_told_of_and_its_copies_are_made_anew() {
    let mut cluster = stored();
    let (root, aside) = (cluster.root(1), cluster.root(1).join("aside"));
    fs::create_dir(&aside).expect("a folder can be made");
    let files = blob_files(&root);
    files.iter().for_each(|file| make_unreadable(file, &aside));
    let data = &cluster.datas[1];
    wait::until_true(LIMIT, "the data server is not ready", || !cluster::is_ready(data.address));
    let told = data.get("/readyz").expect(503).text();
    assert!(told.contains("no file can be read on the disk that holds"), "{told}");
    wait::until_true(LIMIT, "the log tells of it", || {
        data.log().contains("no file can be read on the disk that holds")
    });
    let refused = data.put("/objects/x", b"x").expect(503).text();
    assert!(refused.contains("no file can be read on the disk that holds"), "{refused}");
    // The server reports that its disk is broken, so after a while it counts as gone.
    wait::until_true(LIMIT, "each object has three copies elsewhere", || {
        let held = held(&cluster);
        held.len() == OBJECTS && held.values().all(|on| [0, 2, 3].iter().all(|server| on.contains(server)))
    });
    assert_readable(&cluster);
    cluster.datas[1].kill();
    for file in &files {
        fs::rename(aside.join(file.file_name().expect("it has a name")), file).expect("it can be moved");
    }
    cluster.datas[1].start_again();
    cluster.wait_until_ready();
    wait::until_true(LIMIT, "each object has three copies", || has_three_copies(&cluster));
}

#[test]
#[ignore = "needs root and RabbitMQ"]
fn a_data_server_whose_folder_is_unmounted_says_so_and_takes_nothing() {
    let disk = SmallDisk::mount(64 << 20);
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    cluster.add_data_in(disk.path(), &["--heartbeat-period".to_owned(), "1s".to_owned()]);
    cluster.add_api();
    cluster.wait_until_ready();
    let data = &cluster.datas[0];
    let _ = data.put("/objects/x", b"x").expect(200);
    let unmounted =
        Command::new("umount").arg("--lazy").arg(disk.path()).status().expect("there is a program `umount`");
    assert!(unmounted.success());
    wait::until_true(LIMIT, "the data server is not ready", || !cluster::is_ready(data.address));
    let sentence = format!("the data of the directory {} is not there", disk.path().display());
    let said = [data.get("/readyz").expect(503).text(), data.put("/objects/y", b"y").expect(503).text()];
    for said in said {
        assert!(said.contains(&sentence), "{said}");
    }
    wait::until_true(LIMIT, "the log tells of it", || data.log().contains(&sentence));
    let left: BTreeSet<_> = folder::files(disk.path()).into_iter().collect();
    assert!(left.is_empty(), "something was written below the mount point: {left:?}");
}

#[test]
#[ignore = "needs root and a loop device"]
fn an_idle_data_server_notices_that_its_file_system_has_turned_read_only() {
    notices_while_idle(Ext4::abort);
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn an_idle_data_server_notices_that_its_file_system_has_shut_down() {
    notices_while_idle(Ext4::shut_down);
}

fn notices_while_idle(fault: fn(&Ext4)) {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    let root = cluster.root(0);
    let disk = Ext4::mount(&root);
    cluster.add_data();
    cluster.add_api();
    cluster.wait_until_ready();
    let (api, data) = (&cluster.apis[0], &cluster.datas[0]);
    fault(&disk);
    wait::until_true(LIMIT, "the data server is not ready, and names its folder", || {
        let ready = data.get("/readyz");
        ready.status() == 503 && ready.text().contains(&root.display().to_string())
    });
    wait::until_true(LIMIT, "the log has the cause", || data.log().contains("this data server cannot be used"));
    wait::until_true(LIMIT, "the API server knows the cause", || {
        api.get("/metrics").expect(200).text().contains("cause=\"disk_broken\"")
    });
    drop(disk);
}

/// The folder is writable through a group or an ACL, for example after the user of a container has changed.
#[test]
#[ignore = "needs RabbitMQ"]
fn a_data_server_need_not_own_its_folder() {
    let bus = Broker::shared().vhost();
    let mut cluster = Cluster::empty(&bus);
    cluster.add_data();
    cluster.add_api_with(&["--catalog".to_owned(), cluster.catalog()]);
    cluster.wait_until_ready();
    let _ = cluster.apis[0].put("/objects/earlier", b"earlier").expect(200);
    cluster.datas[0].stop();
    let (api, data, root) = (cluster.apis[0].address, cluster.datas[0].address, cluster.root(0));
    let mut command = Command::new("setpriv");
    command.args(["--reuid", "65534", "--regid", "65534", "--clear-groups", "--pdeathsig", "KILL"]);
    command.args(["--inh-caps", "+dac_override", "--ambient-caps", "+dac_override", "--"]).arg(lode::binary());
    command
        .args(["data", "--listen", &data.to_string(), "--bus", &bus, "--allow-unauthenticated", "--root"])
        .arg(&root);
    let logs = Scratch::new();
    let stranger = Process::start("data", &command, logs.path());
    let is_stored = || http::put(api, "/objects/small", b"small").status() == 200;
    wait::until_true(LIMIT, "it takes an object", is_stored);
    // This one is in a segment of the other user.
    assert_eq!(http::get(api, "/objects/earlier").expect(200).text(), "earlier");
    assert!(!stranger.stderr().contains("a sync failed"), "{}", stranger.stderr());
    wait::until_true(LIMIT, "it still takes objects", is_stored);
}
