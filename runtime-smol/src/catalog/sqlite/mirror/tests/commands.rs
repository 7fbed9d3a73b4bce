//! A second user of a running mirror, through the socket in a real directory.

use rusqlite::ErrorCode;

use super::super::file::Part;
use super::super::index::{LockMode, LockRequest};
use super::super::{MirrorSite, MirroredFile};
use super::workload::{Contents, checkpoint, connect};
use super::{create_mirror, shown_path, site_on, start, wait_until};

/// SQLite's lock for writing is the first one.
const WRITE_LOCK: LockRequest = LockRequest { locks: 1, mode: LockMode::Exclusive };

#[test]
fn a_command_reads_and_writes_through_the_socket_and_its_locks_end_with_it() {
    let root = tempfile::tempdir().unwrap();
    let site = |disk: usize| MirrorSite::new(format!("disk {disk}"), root.path().join(disk.to_string()), site_on(disk));
    let sites = [site(0), site(1)];
    create_mirror(&sites);
    let mirror = start(&sites, 2);
    let server = connect(mirror.file());
    let mut contents = Contents::default();
    contents.commit_next(&server);

    // Both disks have stored a ballot by now, so both have a socket.
    let remote = MirroredFile::connect(sites[1].path(), shown_path()).unwrap();
    let command = connect(&remote);
    assert_eq!(Contents::read(&command).unwrap(), contents);
    contents.commit_next(&command);
    assert_eq!(Contents::read(&server).unwrap(), contents);
    assert!(checkpoint(&command, "TRUNCATE").unwrap());
    contents.commit_next(&server);
    assert_eq!(Contents::read(&command).unwrap(), contents);
    drop(command);

    // SQLite would release its locks when it closes. A command that is killed only closes the socket, like this file.
    let mut file = remote.provider().open(Part::Database).unwrap();
    file.lock(WRITE_LOCK).unwrap();
    let error = server.execute_batch("BEGIN IMMEDIATE").unwrap_err();
    assert_eq!(error.sqlite_error_code(), Some(ErrorCode::DatabaseBusy));
    drop(file);
    wait_until("the lock is released", || server.execute_batch("BEGIN IMMEDIATE; COMMIT").is_ok());

    contents.commit_next(&server);
    drop(server);
    mirror.stop();
    let mirror = start(&sites, 2);
    assert_eq!(Contents::read_and_check(mirror.file()), contents);
    mirror.stop();
}
