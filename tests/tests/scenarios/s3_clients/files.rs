//! Programs that copy files to S3 and back.

use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::Command;
use std::{env, fs};

use lode_tests::base::process::Process;
use lode_tests::base::{content, wait};

use super::{Store, assert_same_files, installed, of_conda};

#[test]
#[ignore = "takes long: tests/run --all"]
fn aws_cli_syncs_moves_and_removes() {
    let store = Store::start();
    let (files, back) = (store.files(), store.folder.join("back"));
    // Above 8 MB, it uploads and downloads in parts.
    fs::write(files.join("larger"), content::bytes("larger", 20_000_000)).expect("the file can be written");
    // It comes first, and the others use its connection.
    fs::write(files.join("Empty"), "").expect("the file can be written");
    let (here, there) = (files.display().to_string(), back.display().to_string());
    let aws = |number: usize, arguments: &[&str]| {
        store.run(installed("aws").arg("s3").args(arguments).env("AWS_ENDPOINT_URL", store.endpoint(number)))
    };
    aws(0, &["sync", &here, "s3://photos/a"]);
    assert_eq!(aws(1, &["sync", &here, "s3://photos/a"]), "", "nothing has changed");
    aws(1, &["mv", "--recursive", "s3://photos/a", "s3://films/b c"]);
    aws(0, &["sync", "s3://films/b c", &there]);
    assert_same_files(&files, &back);
    aws(0, &["rm", "--recursive", "s3://films/b c"]);
    assert_eq!(aws(1, &["ls", "s3://films"]) + &aws(1, &["ls", "s3://photos"]), "");
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn s3cmd_puts_syncs_moves_and_gets() {
    s3cmd_with(&[]);
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn s3cmd_works_with_signatures_of_version_2() {
    s3cmd_with(&["--signature-v2"]);
}

fn s3cmd_with(options: &[&str]) {
    let store = Store::start();
    let (files, back) = (store.files(), store.folder.join("back"));
    // Above 15 MB, it uploads in parts.
    fs::write(files.join("larger"), content::bytes("larger", 20_000_000)).expect("the file can be written");
    fs::create_dir(&back).expect("a folder can be made");
    let (here, there) = (format!("{}/", files.display()), format!("{}/", back.display()));
    let s3cmd = |number: usize, arguments: &[&str]| {
        let address = store.address(number).to_string();
        let host = ["--no-ssl", "--host", &address, "--host-bucket", &address];
        store.run(installed("s3cmd").args(host).args(options).args(arguments).env("LC_ALL", "C.UTF-8"))
    };
    s3cmd(0, &["put", "--recursive", &here, "s3://photos/a/"]);
    let said = s3cmd(1, &["sync", &here, "s3://photos/a/"]);
    assert!(!said.contains("upload:"), "nothing has changed: {said}");
    s3cmd(1, &["mv", "--recursive", "s3://photos/a/", "s3://films/b c/"]);
    assert!(s3cmd(0, &["info", "s3://films/b c/larger"]).contains("20000000"));
    s3cmd(0, &["get", "--recursive", "s3://films/b c/", &there]);
    assert_same_files(&files, &back);
    s3cmd(0, &["del", "--recursive", "--force", "s3://films/b c/"]);
    assert_eq!(s3cmd(1, &["ls", "--recursive", "s3://films"]) + &s3cmd(1, &["ls", "s3://photos"]), "");
}

#[test]
#[ignore = "needs more programs: tests/run --all"]
fn mc_mirrors_moves_and_restores() {
    let store = Store::start();
    let (files, back) = (store.files(), store.folder.join("back"));
    // Above 16 MiB, it uploads in parts.
    fs::write(files.join("larger"), content::bytes("larger", 40_000_000)).expect("the file can be written");
    let (here, there) = (files.display().to_string(), back.display().to_string());
    let mc = |arguments: &[&str]| store.run(of_conda("mc").args(arguments));
    let [(_, id), (_, secret), ..] = store.variables.as_slice() else { panic!("the store has no key") };
    for (number, alias) in ["one", "two"].into_iter().enumerate() {
        mc(&["alias", "set", alias, &store.endpoint(number), id, secret]);
    }
    mc(&["mb", "--with-versioning", "one/kept"]);
    mc(&["alias", "set", "--api", "S3v2", "old", &store.endpoint(0), id, secret]);
    mc(&["mirror", "--preserve", &here, "old/films/a"]);
    assert_eq!(mc(&["diff", &here, "two/films/a"]), "");
    mc(&["mirror", &here, "one/photos/a"]);
    assert_eq!(mc(&["diff", &here, "two/photos/a"]), "");
    mc(&["mv", "--recursive", "two/photos/a/", "two/kept/b c/"]);
    for checksum in ["CRC32C", "CRC32-FO", "CRC64NVME", "SHA256"] {
        mc(&["cp", "--checksum", checksum, &format!("{here}/larger"), "one/kept/b c/larger"]);
    }
    mc(&["rm", "one/kept/b c/big"]);
    mc(&["undo", "two/kept/b c/big"]);
    mc(&["mirror", "one/kept/b c", &there]);
    assert_same_files(&files, &back);
    mc(&["rb", "--force", "one/kept"]);
    assert_eq!(mc(&["ls", "--recursive", "two/photos"]), "");
    assert!(!mc(&["ls", "two"]).contains("kept"));
}

#[test]
#[ignore = "needs more programs: tests/run --all"]
fn mc_tells_its_user_what_is_not_implemented() {
    let store = Store::start();
    let [(_, id), (_, secret), ..] = store.variables.as_slice() else { panic!("the store has no key") };
    store.run(of_conda("mc").args(["alias", "set", "one", &store.endpoint(0), id, secret]));
    let file = store.folder.join("a.csv");
    fs::write(&file, "a,b\n").expect("the file can be written");
    store.run(of_conda("mc").arg("cp").arg(&file).arg("one/photos/"));
    for (arguments, expected) in [
        (&["admin", "config", "get", "one", "region"][..], "Lode does not implement GET get-config-kv"),
        (&["sql", "--query", "select * from S3Object", "one/photos/a.csv"], "does not implement S3 Select"),
        (&["rm", "--purge", "--force", "one/photos/a.csv"], "x-minio-force-delete"),
    ] {
        let mut mc = of_conda("mc");
        let ran = mc.args(arguments).env("HOME", store.folder.path()).output().expect("mc runs");
        let said = String::from_utf8_lossy(&ran.stderr);
        assert!(said.contains(expected), "{arguments:?}: {said}");
    }
}

/// A folder on which something is mounted. The program behind it leaves it mounted if it is killed.
struct Mount(PathBuf);

impl Drop for Mount {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("--lazy").arg(&self.0).status();
    }
}

#[test]
#[ignore = "needs S3 clients"]
fn rclone_mounts_a_bucket() {
    let store = Store::start();
    let (files, mounted) = (store.files(), store.folder.join("mounted"));
    fs::create_dir(&mounted).expect("a folder can be made");
    let remote = |number: usize| {
        format!(":s3,provider=Other,env_auth,endpoint=\"{}\":photos/some folder", store.endpoint(number))
    };
    // rclone wants the program of FUSE 3. That of FUSE 2 does the same, and `bindfs` may need it.
    let programs = store.folder.join("programs");
    fs::create_dir(&programs).expect("a folder can be made");
    symlink("/usr/bin/fusermount", programs.join("fusermount3")).expect("a link can be made");
    let path = format!("{}:{}", env::var("PATH").unwrap_or_default(), programs.display());
    let mut command = installed("rclone");
    command
        .env("PATH", path)
        .args(["mount", &remote(0)])
        .arg(&mounted)
        .envs(store.variables.iter().map(|(name, value)| (name, value)));
    let mut process = Process::start("rclone", &command, store.folder.path());
    wait::until_true(wait::LIMIT, "rclone has mounted the bucket", || {
        assert!(process.is_alive(), "{}", process.stderr());
        fs::read_to_string("/proc/mounts").expect("it can be read").contains(&mounted.display().to_string())
    });
    let mount = Mount(mounted.clone());
    let copied = Command::new("cp").arg("-r").arg(files.join(".")).arg(&mounted).output().expect("cp runs");
    assert!(copied.status.success(), "{}{}", String::from_utf8_lossy(&copied.stderr), process.stderr());
    fs::rename(mounted.join("a b"), mounted.join("renamed")).expect("a folder can be renamed");
    fs::rename(files.join("a b"), files.join("renamed")).expect("a folder can be renamed");
    fs::remove_file(mounted.join("#1")).expect("a file can be removed");
    fs::remove_file(files.join("#1")).expect("a file can be removed");
    assert_same_files(&files, &mounted);
    drop(mount);
    assert!(process.wait(wait::LIMIT).success(), "{}", process.stderr());
    let back = store.folder.join("back");
    store.run(installed("rclone").args(["copy", &remote(1)]).arg(&back));
    assert_same_files(&files, &back);
}
