"""Gives a store a file system on a loop device of its own, so that every request to the device is the store's. Needs root."""

import contextlib
import ctypes
import os
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import tools

CLONE_NEWNS = 0x20000
SECTOR_BYTES = 512

_libc = ctypes.CDLL(None, use_errno=True)


def keep_mounts_private() -> None:
    """Makes the kernel remove our mounts and loop devices even if we are killed. Call it before any thread starts."""
    if _libc.unshare(CLONE_NEWNS):
        sys.exit(f"Cannot mount: {os.strerror(ctypes.get_errno())}. Run this as root, or with `--on folder`.")
    tools.run(["mount", "--make-rslave", "/"])


@contextlib.contextmanager
def ext4(folder: Path, has_journal: bool) -> Iterator[None]:
    """Mounts a new file system at the folder. Its image takes only the space that is written."""
    image = folder.with_suffix(".image")
    features = "has_journal" if has_journal else "^has_journal"
    tools.run(["mkfs.ext4", "-q", "-b4096", "-O", features, "-E", "lazy_itable_init,lazy_journal_init", image, "64G"])
    # Otherwise the kernel prepares inode tables and reads bitmaps during the measurement.
    tools.run(["mount", "-o", "loop,noatime,noinit_itable,no_prefetch_block_bitmaps", image, folder])
    try:
        image.unlink()
        # Otherwise a read of the device may come from the cache of the image.
        tools.run(["losetup", "--direct-io=on", f"/dev/{_device(folder).name}"])
        yield
    finally:
        tools.run(["umount", "--lazy", folder])


def counters(folder: Path) -> dict[str, float]:
    """What the device at this folder has done so far. It is empty for a folder that shares its device."""
    if not folder.is_mount():
        return {}
    fields, space = [int(field) for field in (_device(folder) / "stat").read_text().split()], os.statvfs(folder)
    return {
        # The kernel counts a request to flush among the writes.
        "requests": fields[0] + fields[4],
        "flushes": fields[15],
        "bytes read": fields[2] * SECTOR_BYTES,
        "bytes written": fields[6] * SECTOR_BYTES,
        "bytes kept": (space.f_blocks - space.f_bfree) * space.f_frsize,
    }


def journal_seconds(folder: Path) -> float:
    """The processor time of the kernel's thread that writes the journal, if the folder has its own."""
    if not folder.is_mount():
        return 0
    task = Path("/sys/fs/ext4", _device(folder).name, "journal_task").read_text().strip()
    # In a container, the thread has the number 0.
    return cpu_seconds(int(task)) if task.isdigit() and int(task) else 0


def cpu_seconds(pid: int) -> float:
    """The processor time of a process. /proc has it only in steps of 10 ms."""
    clock = ctypes.c_int()
    if error := _libc.clock_getcpuclockid(pid, ctypes.byref(clock)):
        raise OSError(error, os.strerror(error))
    return time.clock_gettime(clock.value)


def write_back(folder: Path) -> float:
    """Syncs the file system. Returns the processor time of the call, in seconds."""
    began, descriptor = time.thread_time(), os.open(folder, os.O_RDONLY)
    try:
        if _libc.syncfs(descriptor):
            sys.exit(f"Cannot sync {folder}: {os.strerror(ctypes.get_errno())}")
    finally:
        os.close(descriptor)
    return time.thread_time() - began


def evict(folder: Path) -> None:
    """Drops the content of all files below the folder from the page cache. Their inodes stay."""
    write_back(folder)
    for path in (Path(parent, name) for parent, _, names in os.walk(folder) for name in names):
        with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def _device(folder: Path) -> Path:
    number = folder.stat().st_dev
    return Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve()
