//! What a new user sees: the root key, the closed doors, and MinIO's ways to set things.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::UnixDatagram;
use std::process::Command;

use lode_tests::peers::curl::Curl;
use lode_tests::server::{LIMIT, OneMachine};

use super::{assert_holds, assert_says, fill, filled, printed};

/// The ID and the secret in the file with the generated root key.
fn generated_key(store: &OneMachine) -> (String, String) {
    let file = fs::read_to_string(store.folders[0].join("lode.sys/root.key")).expect("a root key is stored");
    let value = |name: &str| file.lines().find_map(|line| line.strip_prefix(name)).expect("it has the line").to_owned();
    (value("LODE_ROOT_KEY="), value("LODE_ROOT_SECRET="))
}

#[test]
#[ignore = "needs curl"]
fn a_root_key_is_made_once_and_goes_when_another_is_given() {
    let mut store = OneMachine::with_folders(1);
    let (given, variables) = (store.key.clone(), std::mem::take(&mut store.variables));
    store.start();
    assert_says(
        &store.printed(),
        &[&format!("API:       http://{}", store.s3), "free for objects", "but not the loss of a disk"],
    );
    assert_says(&store.log(), &["keeps one copy"]);
    store.key = generated_key(&store);
    let _ = store.send("PUT", "/photos", "").expect(200);
    fill(&store, 0..2);
    for secret in ["root.key", "disk.json", "catalog/catalog.db"] {
        let file = fs::metadata(store.folders[0].join("lode.sys").join(secret)).expect("it is there");
        assert_eq!(file.permissions().mode() & 0o077, 0, "{secret}");
    }
    store.stop();

    store.start();
    assert_holds(&store, 0..2);
    let said = store.printed() + &store.log();
    assert!(said.contains("root.key") && !said.contains(&store.key.1) && !said.contains("keeps one copy"), "{said}");
    store.stop();

    let made = store.key.clone();
    store.variables = variables;
    store.start();
    let _ = store.send("GET", "/photos/0", "").expect(403);
    store.key = given;
    assert_holds(&store, 0..2);
    store.stop();

    store.variables.clear();
    store.start();
    assert_ne!(generated_key(&store).1, made.1);
}

#[test]
#[ignore = "needs curl"]
fn nothing_answers_without_a_key_but_health_checks() {
    let mut store = filled(2);
    let status = |address: &str, target: &str| Curl::run(&[&format!("http://{address}{target}")]).status;
    let (s3, console) = (store.s3.to_string(), store.console.to_string());
    // Not even the operator can open it.
    let _ = store.lode(&["key", "require", "off"]);
    for target in ["/cluster", "/metrics", "/buckets", "/keys", "/access", "/objects/", "/objects/a", "/locate/a"] {
        assert_eq!(status(&console, target), 401, "{target}");
    }
    assert_eq!([status(&s3, "/"), status(&s3, "/photos"), status(&s3, "/photos/0")], [403; 3]);
    assert_eq!([status(&console, "/healthz"), status(&console, "/readyz"), status(&s3, "/-/ready")], [200; 3]);

    let sockets = printed(&Command::new("ss").args(["-Hltnp"]).output().expect("there is a program `ss`"));
    let own = sockets.lines().filter(|line| line.contains(&format!("pid={},", store.process().pid())));
    let others: Vec<&str> =
        own.filter_map(|line| line.split_whitespace().nth(3)).filter(|at| ![&*s3, &console].contains(at)).collect();
    let [of_disks] = others[..] else { panic!("{others:?}") };
    assert!(of_disks.starts_with("127.0.0.1:"), "{of_disks}");
    let file = fs::read(store.folders[0].join("lode.sys/disk.json")).expect("it is there");
    let disk: serde_json::Value = serde_json::from_slice(&file).expect("it is JSON");
    for host in [of_disks, disk["disk"].as_str().expect("it has an id")] {
        for target in ["/heartbeat", "/metrics", "/scrub", "/objects/a"] {
            let answer = Curl::run(&["-H", &format!("Host: {host}"), &format!("http://{of_disks}{target}")]);
            assert_eq!(answer.status, 401, "{host} {target}");
        }
    }
}

#[test]
#[ignore = "needs curl"]
fn requests_succeed_as_soon_as_it_says_that_it_lives() {
    let mut store = OneMachine::with_folders(3).and(&["--buckets", "photos", "--quiet", "--anonymous"]);
    store.spawn();
    let live = format!("http://{}/minio/health/live", store.s3);
    lode_tests::base::wait::until_true(LIMIT, "it lives", || Curl::run(&[&live]).status == 200);
    let _ = store.send("GET", "/no-such-bucket?location=", "").expect(404);
    fill(&store, 0..1);
}

#[test]
#[ignore = "needs curl"]
fn minios_variables_and_folders_are_understood() {
    let mut store = OneMachine::with_folders(0);
    fs::create_dir_all(store.scratch.join("disk2/made-by-mkdir")).expect("a folder can be made");
    fs::create_dir_all(store.scratch.join("disk3/lost+found/1")).expect("a folder can be made");
    fs::write(store.scratch.join("password"), "minio secret\n").expect("a file can be written");
    store.folders = vec![store.scratch.join("disk{1...3}")];
    store.key = ("minio".into(), "minio secret".into());
    let password = store.scratch.join("password").display().to_string();
    let variables = [
        ("MINIO_ROOT_USER", "minio"),
        ("MINIO_ROOT_PASSWORD_FILE", &password),
        ("MINIO_REGION_NAME", "eu-west-3"),
        ("MINIO_DEFAULT_BUCKETS", "photos:download, private;drop:upload"),
        ("MINIO_BROWSER", "off"),
        ("MINIO_UPDATE", "off"),
    ];
    store.variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec();
    store.start();
    assert_says(&store.printed(), &["erasure coding 2+1 on 3 disks", "minio, from MINIO_ROOT_USER"]);
    assert_says(&store.log(), &["ignored: MINIO_UPDATE\n", "any origin", "on the same file system"]);
    let _no_console = store.page("/").expect(404);
    let buckets = store.send("GET", "/", "").expect(200).text();
    let names: Vec<&str> = buckets.split("<Name>").skip(1).filter_map(|rest| rest.split('<').next()).collect();
    assert_eq!(names, ["drop", "made-by-mkdir", "photos", "private"]);
    assert_says(&store.send("GET", "/photos?location=", "").expect(200).text(), &["eu-west-3"]);
    fill(&store, 0..1);
    let anonymous = |method: &str, target: &str| {
        Curl::run(&[
            "-X",
            method,
            "-H",
            "Content-Length: 0",
            "-H",
            "Origin: https://a.example",
            &format!("http://{}{target}", store.s3),
        ])
    };
    assert!(anonymous("GET", "/photos/0").expect(200).header("access-control-allow-origin").is_some());
    let tried = [("PUT", "/photos/a"), ("GET", "/private"), ("PUT", "/drop/a"), ("GET", "/drop/a")];
    assert_eq!(tried.map(|(method, target)| anonymous(method, target).status), [403, 403, 200, 403]);

    // The policy is only for a new bucket, and a folder makes its bucket once.
    let _ = store.send("DELETE", "/photos?policy=", "").expect(204);
    let _ = store.send("DELETE", "/made-by-mkdir", "").expect(204);
    store.stop();
    store.start();
    assert_eq!(Curl::run(&[&format!("http://{}/photos/0", store.s3)]).status, 403);
    let _ = store.send("GET", "/made-by-mkdir", "").expect(404);
}

#[test]
#[ignore = "needs curl"]
fn systemd_is_told_when_it_takes_objects_and_when_it_stops() {
    let mut store = OneMachine::with_folders(3).and(&["--buckets", "photos", "--json"]);
    let name = format!("lode-notify-{}", store.s3);
    let address = <std::os::unix::net::SocketAddr as std::os::linux::net::SocketAddrExt>::from_abstract_name(&name);
    let socket = UnixDatagram::bind_addr(&address.expect("the name is short")).expect("the name is free");
    socket.set_read_timeout(Some(LIMIT)).expect("the limit is not zero");
    let hear = || {
        let mut message = [0; 200];
        let bytes = socket.recv(&mut message).expect("the server tells something");
        String::from_utf8_lossy(&message[..bytes]).into_owned()
    };
    store.variables.push(("NOTIFY_SOCKET".into(), format!("@{name}")));
    store.start();
    assert_says(&hear(), &["READY=1\n"]);
    fill(&store, 0..1);
    let is_healthy = |store: &OneMachine| store.lode(&["health", "--address", &store.s3.to_string()]).status.success();
    assert!(is_healthy(&store));
    store.stop();
    assert!(!is_healthy(&store));
    assert_says(&hear(), &["STOPPING=1\n"]);
    let lines = store.printed() + &store.log();
    assert!(lines.lines().all(|line| serde_json::from_str::<serde_json::Value>(line).is_ok()), "{lines}");
}
