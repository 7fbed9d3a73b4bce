//! S3 clients written by others, each with its default settings.

mod access;
mod files;
mod programs;

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Duration;

use lode_tests::base::claim::Claim;
use lode_tests::base::needs::needs;
use lode_tests::base::process::Process;
use lode_tests::base::scratch::{Scratch, target_folder};
use lode_tests::base::{content, wait};
use lode_tests::dev::Dev;
use lode_tests::peers::postgres::Postgres;
use lode_tests::peers::python::python;
use lode_tests::{http, lode};

/// Before they stop, API servers may derive a key and copy the settings.
const STOP_LIMIT: Duration = Duration::from_secs(180);

/// `lode dev` with the buckets `photos` and `films`, and the access key that it has created.
pub(crate) struct Store {
    pub(crate) dev: Dev,
    scheme: &'static str,
    variables: Vec<(&'static str, String)>,
    pub(crate) folder: Scratch,
    claim: Claim,
}

impl Store {
    pub(crate) fn start() -> Self {
        Self::start_with(&[])
    }

    /// Like [`Store::start`], with more arguments.
    pub(crate) fn start_with(more: &[&str]) -> Self {
        let (claim, folder) = (Claim::new(), Scratch::new());
        let root = folder.join("root");
        let dev = Dev::start_with(&claim, &root, folder.path(), &[&["--buckets", "photos,films"], more].concat());
        let key = fs::read_to_string(root.join("s3-root-key")).expect("the key is kept");
        let value = |name: &str| {
            let line = key.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='));
            line.expect("the file has the key").to_owned()
        };
        let variables = vec![
            ("AWS_ACCESS_KEY_ID", value("LODE_ROOT_KEY")),
            ("AWS_SECRET_ACCESS_KEY", value("LODE_ROOT_SECRET")),
            ("AWS_REGION", "us-east-1".to_owned()),
            // Otherwise some clients ask the machine's cloud for a key or a region.
            ("AWS_EC2_METADATA_DISABLED", "true".to_owned()),
            ("HOME", folder.path().display().to_string()),
            ("RESTIC_PASSWORD", "secret".to_owned()),
        ];
        Self { dev, scheme: "http", variables, folder, claim }
    }

    /// Stops the cluster, calls `change` with the folder of its data, and starts it again.
    pub(crate) fn restart(&mut self, change: impl FnOnce(&Path)) {
        self.restart_with(change, &[]);
    }

    /// Like [`Store::restart`], with more arguments.
    pub(crate) fn restart_with(&mut self, change: impl FnOnce(&Path), more: &[&str]) {
        let root = self.folder.join("root");
        assert!(self.dev.process.terminate(STOP_LIMIT).success());
        change(&root);
        self.dev = Dev::start_with(&self.claim, &root, self.folder.path(), more);
    }

    /// Like [`Store::restart`], for a change that makes the catalog stale. The cluster is not ready then.
    pub(crate) fn restart_stale(&mut self, change: impl FnOnce(&Path)) {
        let root = self.folder.join("root");
        assert!(self.dev.process.terminate(STOP_LIMIT).success());
        change(&root);
        self.dev = Dev::start_until(&self.claim, &root, self.folder.path(), &[], |process| {
            process.stderr().contains("the catalog is older than the data")
        });
    }

    /// The address on which this API server serves S3.
    fn address(&self, number: usize) -> SocketAddr {
        let mut address = self.dev.apis[number];
        address.set_port(address.port() + 200);
        address
    }

    pub(crate) fn endpoint(&self, number: usize) -> String {
        format!("{}://{}", self.scheme, self.address(number))
    }

    /// Runs a client, which must succeed, and returns its output.
    #[track_caller]
    pub(crate) fn run(&self, command: &mut Command) -> String {
        self.try_run(command).unwrap_or_else(|said| panic!("{command:?}: {said}"))
    }

    /// Like [`run`](Self::run), for a client that may fail.
    fn try_run(&self, command: &mut Command) -> Result<String, String> {
        // Several clients written in Go end at once if this is set.
        command.env_remove("AWS_CA_BUNDLE");
        let ran = command.envs(self.variables.iter().map(|(name, value)| (name, value))).output();
        let Output { status, stdout, stderr } = ran.unwrap_or_else(|error| panic!("{command:?} does not run: {error}"));
        let said = String::from_utf8_lossy(&stdout).into_owned() + &String::from_utf8_lossy(&stderr);
        if status.success() { Ok(said) } else { Err(said) }
    }

    /// Creates a folder of files whose names clients have to escape.
    fn files(&self) -> PathBuf {
        let folder = self.folder.join("files");
        fs::create_dir_all(folder.join("a b/c")).expect("a folder can be made");
        let names =
            ["a+b", "(1)!*'.txt", "é漢", "{}?versionId=1", "%41", "#1", "q\"u", "a b/x&y", "a b/c/=~@", "empty", "big"];
        for name in names {
            let bytes = match name {
                "empty" => 0,
                "big" => 3_000_000,
                _ => 5000,
            };
            fs::write(folder.join(name), content::bytes(name, bytes)).expect("a file can be written");
        }
        folder
    }
}

/// A client that was installed with `pip`.
pub(crate) fn installed(program: &str) -> Command {
    needs("S3 clients");
    let folder = target_folder().join("python/bin");
    if !["aws", "s3cmd"].contains(&program) {
        return Command::new(folder.join(program));
    }
    // The first line of these scripts cannot name an interpreter whose path has a space.
    let mut python = Command::new(folder.join("python3"));
    python.arg(folder.join(program));
    python
}

/// A client that was installed from conda-forge.
fn of_conda(program: &str) -> Command {
    Command::new(target_folder().join("conda/bin").join(program))
}

/// All files below the folder, with their contents.
fn read(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(next) = folders.pop() {
        for entry in fs::read_dir(&next).expect("the folder can be read") {
            let path = entry.expect("the folder can be read").path();
            if path.is_dir() {
                folders.push(path);
            } else {
                let name = path.strip_prefix(folder).expect("it is below the folder").to_owned();
                files.insert(name, fs::read(path).expect("the file can be read"));
            }
        }
    }
    files
}

#[track_caller]
fn assert_same_files(one: &Path, other: &Path) {
    let (one, other) = (read(one), read(other));
    assert!(one.keys().eq(other.keys()), "{:?} and {:?}", one.keys(), other.keys());
    let differing: Vec<_> = one.iter().filter(|(name, content)| other.get(*name) != Some(*content)).collect();
    assert!(differing.is_empty(), "{:?}", differing.iter().map(|(name, _)| name).collect::<Vec<_>>());
}

#[test]
#[ignore = "needs Python"]
fn boto3() {
    let store = Store::start();
    let said = store.run(python("s3_boto3.py").args([store.endpoint(0), store.endpoint(1)]));
    assert!(said.contains("\nOK"), "{said}");
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn boto3_with_the_catalog_in_postgresql() {
    for (script, class) in [("s3_boto3.py", None), ("s3_versions.py", None), ("s3_object_lock.py", Some("Locks"))] {
        let days: &[&str] = if class.is_some() { &["--lifecycle-day", "2s"] } else { &[] };
        let store = Store::start_with(&[&["--catalog", &Postgres::shared().database()], days].concat());
        let said = store.run(python(script).args([store.endpoint(0), store.endpoint(1)]).args(class));
        assert!(said.contains("\nOK"), "{said}");
    }
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn the_lines_that_lode_dev_prints_can_be_pasted() {
    let (claim, folder) = (Claim::new(), Scratch::new());
    let mut command = lode::command();
    command.args(["dev", "--port-base", &claim.dev_port_base().to_string()]).env("LODE_BUCKETS", "photos,films");
    let dev = Process::start("dev", &command, folder.path());
    wait::until_true(wait::LIMIT, "`lode dev` is ready", || dev.stdout().lines().any(|line| line == "ready"));
    let printed = dev.stdout();
    let lines =
        printed.split_once("With S3 clients:\n").and_then(|(_, rest)| rest.split_once("\n\n")).expect("lines").0;
    let script = format!("PATH={}:$PATH\n{lines}\naws s3 ls", target_folder().join("python/bin").display());
    let mut shell = Command::new("sh");
    shell.env_clear().env("PATH", std::env::var_os("PATH").expect("a path")).env("HOME", folder.path());
    let ran = shell.env("RESTIC_PASSWORD", "secret").args(["-ec", &script]).output().expect("a shell can be started");
    let said = String::from_utf8_lossy(&ran.stdout);
    assert!(ran.status.success(), "{script}: {said}{}", String::from_utf8_lossy(&ran.stderr));
    assert!(["created restic repository", " films\n", " photos\n"].iter().all(|part| said.contains(part)), "{said}");
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn faults_of_other_stores_are_not_there() {
    let store = Store::start();
    let mut command = python("s3_faults.py");
    command.args([store.endpoint(0), store.endpoint(1)]).arg(store.folder.join("root"));
    let said = store.run(&mut command);
    assert!(said.contains("\nOK"), "{said}");
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn boto3_with_uploads_in_parts() {
    uploads("Uploads");
}

#[test]
#[ignore = "takes minutes: tests/run --all"]
fn boto3_with_10000_parts_and_buckets() {
    uploads("Limits");
}

/// Runs one class of the tests in `s3_uploads.py`.
pub(crate) fn uploads(class: &str) {
    let store = Store::start();
    let addresses = [store.endpoint(0), store.endpoint(1), store.dev.apis[0].to_string()];
    let said = store.run(python("s3_uploads.py").args(addresses).arg(class));
    assert!(said.contains("\nOK"), "{said}");
}

#[test]
#[ignore = "needs Python"]
fn boto3_with_versions_tags_and_settings() {
    let store = Store::start();
    let said = store.run(python("s3_versions.py").args([store.endpoint(0), store.endpoint(1)]));
    assert!(said.contains("\nOK"), "{said}");
}

#[test]
#[ignore = "needs S3 clients"]
fn rclone_copies_compares_and_syncs() {
    let store = Store::start();
    let (files, back) = (store.files(), store.folder.join("back"));
    let remote = |number: usize| {
        format!(":s3,provider=Other,env_auth,endpoint=\"{}\":photos/some folder", store.endpoint(number))
    };
    let rclone = |arguments: &[&str]| store.run(installed("rclone").args(arguments));
    let here = files.display().to_string();
    rclone(&["copy", &here, &remote(0)]);
    // rclone compares the MD5 of each file with the entity tag.
    let said = rclone(&["check", &here, &remote(1)]);
    assert!(said.contains("0 differences") && !said.contains("could not be checked"), "{said}");
    fs::remove_file(files.join("a+b")).expect("the file is there");
    fs::write(files.join("#1"), "another").expect("the file can be written");
    rclone(&["sync", &here, &remote(1)]);
    rclone(&["copy", &remote(0), &back.display().to_string()]);
    assert_same_files(&files, &back);
}

#[test]
#[ignore = "needs S3 clients"]
fn s5cmd_copies_both_ways() {
    let store = Store::start();
    let (files, back) = (store.files(), store.folder.join("back"));
    let s5cmd = |number: usize, arguments: &[&str]| {
        store.run(installed("s5cmd").args(["--endpoint-url", &store.endpoint(number)]).args(arguments))
    };
    s5cmd(0, &["cp", &format!("{}/", files.display()), "s3://photos/a/"]);
    s5cmd(1, &["cp", "s3://photos/a/*", "s3://films/b/"]);
    s5cmd(0, &["rm", "s3://photos/a/*"]);
    s5cmd(0, &["cp", "s3://films/b/*", &format!("{}/", back.display())]);
    assert_same_files(&files, &back);
    assert!(!s5cmd(1, &["ls", "s3://photos/"]).contains("a/"));
}

#[test]
#[ignore = "needs S3 clients"]
fn restic_backs_up_checks_and_restores() {
    let store = Store::start();
    let (files, back) = (store.files(), store.folder.join("back"));
    let restic = |number: usize, arguments: &[&str]| {
        let repository = format!("s3:{}/films/restic", store.endpoint(number));
        store.run(Command::new("restic").current_dir(&files).args(["--no-cache", "-r", &repository]).args(arguments))
    };
    restic(0, &["init"]);
    restic(0, &["backup", "."]);
    fs::write(files.join("big"), content::bytes("later", 2_000_000)).expect("the file can be written");
    restic(1, &["backup", "."]);
    restic(0, &["forget", "--keep-last", "1", "--prune"]);
    restic(1, &["check", "--read-data"]);
    restic(0, &["restore", "latest", "--target", &back.display().to_string()]);
    assert_same_files(&files, &back);
}

#[test]
#[ignore = "needs S3 clients"]
fn load_balancers_need_no_key_and_objects_are_those_of_the_plain_interface() {
    let store = Store::start();
    assert_eq!(http::get(store.address(0), "/-/ready").expect(200).text(), "ready\n");
    let _ = http::get(store.address(0), "/objects/a").expect(403);
    let _ = http::put(store.dev.apis[0], "/objects/a", b"plain").expect(200);
    let endpoint = store.endpoint(1);
    let said = store.run(installed("s5cmd").args(["--endpoint-url", &endpoint, "cat", "s3://objects/a"]));
    assert_eq!(said, "plain");
}
