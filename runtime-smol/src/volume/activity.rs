//! Finds out whether MinIO is running on a volume, or has run.
//!
//! MinIO holds no lock on its disks, and its process may be in another container. But it replaces `.minio.sys/tmp` when it starts,
//! and every write passes through there. While it is idle, it tests each disk there every 15 s, and its scanner writes once a minute.

use std::fs::{self, File, TryLockError};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use lode_core::replication::adoption::Activity;
use lode_core::replication::volume::{FORMAT_FILE, SAVED_FORMAT_FILE, SYSTEM_DIRECTORY};

use super::files::modified_nanos;
use crate::startup::failure::Failure;

/// MinIO counts as stopped after this long without a sign of life. It must exceed the scanner's minute, because MinIO skips its
/// tests while it serves reads.
const QUIET_PERIOD: Duration = Duration::from_secs(90);

const POLL_PERIOD: Duration = Duration::from_millis(200);

/// The directory may hold many unfinished writes. Its own time changes with each of them.
const MAX_ENTRIES: usize = 1000;

/// When MinIO last touched each directory.
pub(crate) fn read(directories: &[PathBuf]) -> Activity {
    Activity(directories.iter().map(|directory| (identify(directory), last_touched(directory))).collect())
}

/// Each disk has another format file, and keeps it wherever it is mounted.
fn identify(directory: &Path) -> String {
    let format = fs::read(directory.join(SAVED_FORMAT_FILE)).or_else(|_| fs::read(directory.join(FORMAT_FILE)));
    let identity = format.unwrap_or_else(|_| directory.as_os_str().as_encoded_bytes().to_vec());
    blake3::hash(&identity).to_hex()[..16].to_owned()
}

fn last_touched(directory: &Path) -> u64 {
    let temporary = directory.join(SYSTEM_DIRECTORY).join("tmp");
    let entries = fs::read_dir(&temporary).into_iter().flatten().flatten().take(MAX_ENTRIES);
    let all = entries.filter_map(|entry| entry.metadata().ok()).chain(fs::symlink_metadata(&temporary));
    all.map(|metadata| modified_nanos(&metadata)).max().unwrap_or(0)
}

/// Waits until MinIO has been quiet for [`QUIET_PERIOD`]. Returns the [activity](read), or `None` if `goes_on` has ended the wait.
///
/// `goes_on` is called several times a second, with the time that is left.
///
/// # Errors
/// If MinIO is running.
pub(crate) fn await_quiet(
    directories: &[PathBuf],
    goes_on: &mut dyn FnMut(Duration) -> bool,
) -> Result<Option<Activity>, Failure> {
    // In its old file-system mode, MinIO does hold a lock.
    let is_locked = |file: File| matches!(file.try_lock(), Err(TryLockError::WouldBlock));
    if directories.iter().any(|directory| File::open(directory.join(FORMAT_FILE)).is_ok_and(is_locked)) {
        return Err(running(directories));
    }
    let activity = read(directories);
    let latest = SystemTime::UNIX_EPOCH + Duration::from_nanos(activity.0.values().max().copied().unwrap_or(0));
    let end = Instant::now() + QUIET_PERIOD.saturating_sub(latest.elapsed().unwrap_or_default());
    while let Some(left) = end.checked_duration_since(Instant::now()) {
        if !goes_on(left) {
            return Ok(None);
        }
        thread::sleep(POLL_PERIOD);
        require_unchanged(directories, &activity)?;
    }
    Ok(Some(activity))
}

/// # Errors
/// If MinIO has run since this activity was read.
pub(crate) fn require_unchanged(directories: &[PathBuf], activity: &Activity) -> Result<(), Failure> {
    if read(directories) == *activity { Ok(()) } else { Err(running(directories)) }
}

fn running(directories: &[PathBuf]) -> Failure {
    let first = directories.first().map(|directory| directory.display().to_string()).unwrap_or_default();
    let message =
        format!("MinIO is running on {first}: stop it, make sure that it does not start again, and try again");
    Failure::Refused { status: 409, code: "minio_is_running".to_owned(), message }
}
