//! Finds out whether MinIO is running on a volume, or has run.
//!
//! MinIO holds no lock on its disks, and its process may be in another container. But it replaces `.minio.sys/tmp` when it starts,
//! and every write passes through there. While it is idle, it tests each disk there every 15 s, and its scanner usually writes
//! once a minute.
//!
//! A MinIO that serves reads skips those tests, and its scanner may be slow or off. So this also looks for [its process](super::processes),
//! and before any of its files is deleted, [makes it show itself](watch_closely).

use std::fs::{self, File, TryLockError};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use lode_core::replication::adoption::Activity;
use lode_core::replication::volume::{FORMAT_FILE, SAVED_FORMAT_FILE, SYSTEM_DIRECTORY};

use super::files::modified_nanos;
use super::processes;
use super::readers::FormatReaders;
use crate::startup::failure::Failure;

/// MinIO counts as stopped after this long without a sign of life. It must exceed the scanner's minute, because MinIO skips its
/// tests while it serves reads.
const QUIET_PERIOD: Duration = Duration::from_secs(90);

/// MinIO tests a disk every 15 s, up to a second late, unless it has used that disk in the last 5 s. So it does one or the other
/// within this time.
const WATCH_PERIOD: Duration = Duration::from_secs(25);

const POLL_PERIOD: Duration = Duration::from_millis(200);

/// The directory may hold many unfinished writes. Its own time changes with each of them.
const MAX_ENTRIES: usize = 1000;

/// When MinIO last touched each directory.
pub(crate) fn read(directories: &[PathBuf]) -> Activity {
    Activity(directories.iter().map(|directory| (identify(directory), last_touched(directory))).collect())
}

/// Whether the disk fails to read the files that [`read`] looks at.
pub(crate) fn has_read_errors(directory: &Path) -> bool {
    let files = [FORMAT_FILE, SAVED_FORMAT_FILE].map(|name| fs::read(directory.join(name)).err());
    let temporary = fs::read_dir(temporary_directory(directory));
    let listing =
        temporary.and_then(|entries| entries.take(MAX_ENTRIES).try_for_each(|entry| entry?.metadata().map(drop)));
    let mut errors = files.into_iter().flatten().chain(listing.err());
    errors.any(|error| !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied))
}

/// Each disk has another format file, and keeps it wherever it is mounted.
fn identify(directory: &Path) -> String {
    let format = fs::read(directory.join(SAVED_FORMAT_FILE)).or_else(|_| fs::read(directory.join(FORMAT_FILE)));
    let identity = format.unwrap_or_else(|_| directory.as_os_str().as_encoded_bytes().to_vec());
    blake3::hash(&identity).to_hex()[..16].to_owned()
}

fn temporary_directory(directory: &Path) -> PathBuf {
    directory.join(SYSTEM_DIRECTORY).join("tmp")
}

fn last_touched(directory: &Path) -> u64 {
    let temporary = temporary_directory(directory);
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
    require_no_process(directories)?;
    let activity = read(directories);
    let end = Instant::now() + QUIET_PERIOD.saturating_sub(time_since(&activity));
    while let Some(left) = end.checked_duration_since(Instant::now()) {
        if !goes_on(left) {
            return Ok(None);
        }
        thread::sleep(POLL_PERIOD);
        require_unchanged(directories, &activity)?;
    }
    Ok(Some(activity))
}

/// Makes sure that no MinIO runs on this machine, whatever its settings. Returns `false` if `goes_on` has ended the wait.
///
/// MinIO checks before it uses a disk whether the format file is still the same, and reads a new one. `renew_formats` therefore has to
/// replace these files by copies, which does a running MinIO no harm.
///
/// # Errors
/// If MinIO is running, or has run since this activity was read.
pub(super) fn watch_closely(
    directories: &[PathBuf],
    activity: &Activity,
    renew_formats: impl FnOnce() -> Result<(), Failure>,
    goes_on: &mut dyn FnMut(Duration) -> bool,
) -> Result<bool, Failure> {
    require_no_process(directories)?;
    require_unchanged(directories, activity)?;
    // A MinIO that had started since the machine did would have left a later trace. That alone proves nothing, because the clock
    // may have been set forward since.
    let seems_older_than_boot = uptime().is_some_and(|uptime| time_since(activity) > uptime);
    if seems_older_than_boot && directories.iter().all(|directory| is_unused_copy(directory)) {
        return Ok(true);
    }
    let readers = FormatReaders::watch(directories).map_err(|error| {
        Failure::Start(format!(
            "cannot watch whether MinIO still runs ({error}): raise the limits in /proc/sys/fs/inotify, and try again"
        ))
    })?;
    renew_formats()?;
    let end = Instant::now() + WATCH_PERIOD;
    // `require_unchanged` would read the format files.
    let is_known = |directory: &PathBuf| {
        let touched = last_touched(directory);
        activity.0.values().any(|known| *known == touched)
    };
    while let Some(left) = end.checked_duration_since(Instant::now()) {
        if !goes_on(left) {
            return Ok(false);
        }
        thread::sleep(POLL_PERIOD);
        if readers.has_seen_read() {
            return Err(refusal(directories, ", or another program is reading its files"));
        }
        if !directories.iter().all(is_known) {
            return Err(refusal(directories, ""));
        }
    }
    Ok(true)
}

/// Whether the disk was copied or restored with its times, and no MinIO has started on it since.
///
/// MinIO creates its temporary directory at each start. Only a copy of that is created later than it was last modified.
fn is_unused_copy(directory: &Path) -> bool {
    let created = fs::symlink_metadata(temporary_directory(directory)).and_then(|metadata| metadata.created());
    let touched = last_touched(directory);
    touched > 0 && created.is_ok_and(|created| created > SystemTime::UNIX_EPOCH + Duration::from_nanos(touched))
}

fn require_no_process(directories: &[PathBuf]) -> Result<(), Failure> {
    if let Some(id) = processes::find_minio(directories) {
        return Err(refusal(directories, &format!(" as process {id}")));
    }
    // In its old file-system mode, MinIO does hold a lock.
    let is_locked = |file: File| matches!(file.try_lock(), Err(TryLockError::WouldBlock));
    if directories.iter().any(|directory| File::open(directory.join(FORMAT_FILE)).is_ok_and(is_locked)) {
        return Err(refusal(directories, ""));
    }
    Ok(())
}

/// The time since MinIO has last touched any disk.
fn time_since(activity: &Activity) -> Duration {
    let latest = SystemTime::UNIX_EPOCH + Duration::from_nanos(activity.0.values().max().copied().unwrap_or(0));
    latest.elapsed().unwrap_or_default()
}

/// The time since the machine has started. `/proc/uptime` would not do, because some containers show their own age there.
fn uptime() -> Option<Duration> {
    #[cfg(target_os = "linux")]
    return Duration::try_from(rustix::time::clock_gettime(rustix::time::ClockId::Boottime)).ok();
    #[cfg(not(target_os = "linux"))]
    None
}

/// # Errors
/// If MinIO has run since this activity was read.
pub(crate) fn require_unchanged(directories: &[PathBuf], activity: &Activity) -> Result<(), Failure> {
    if read(directories) == *activity { Ok(()) } else { Err(refusal(directories, "")) }
}

fn refusal(directories: &[PathBuf], detail: &str) -> Failure {
    let first = directories.first().map(|directory| directory.display().to_string()).unwrap_or_default();
    let message =
        format!("MinIO is running on {first}{detail}: stop it, make sure that it does not start again, and try again");
    Failure::Refused { status: 409, code: "minio_is_running".to_owned(), message }
}
