"""Adoption on six ext4 file systems that lose power, or are nearly full. It needs root and loop devices."""

import ctypes
import fcntl
import functools
import json
import os
import re
import shutil
import signal
import struct
import subprocess
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any
from unittest import skipUnless

from adopting import Adopter, assert_serves, minio_files, object_files
from all_adoption import ADOPT, COMPLETE, FREE, MinioCase
from harness import LIMIT, scratch, until
from minio_volume import MIB, noise

CLONE_NEWNS = 0x20000
EXT4_IOC_SHUTDOWN = 0x8004587D
FLUSHES_NOTHING = 2

Moment = Callable[[], bool]


def run(*words: str | Path) -> None:
    ran = subprocess.run(words, capture_output=True, text=True, check=False)
    assert ran.returncode == 0, ran


@functools.cache
def use_private_mounts() -> None:
    """The mounts then end with this process. And no other test's namespace can keep a file system alive through a power cut."""
    assert ctypes.CDLL(None).unshare(CLONE_NEWNS) == 0
    run("mount", "--make-rprivate", "/")


def used_share(disk: Path) -> float:
    usage = shutil.disk_usage(disk)
    return usage.used / (usage.used + usage.free)


def shut_down(disk: Path) -> None:
    """The file system loses what was not synced, and gives I/O errors until it is mounted again."""
    # Otherwise this would shut down the file system around the directory.
    assert disk.is_mount()
    descriptor = os.open(disk, os.O_RDONLY)
    fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, struct.pack("I", FLUSHES_NOTHING))
    os.close(descriptor)


def fill(disk: Path, free_bytes: int = 0) -> None:
    """Takes all space but this, as another program might. `lost+found` is no bucket."""
    with (disk / "lost+found/ballast").open("ab", buffering=0) as file:
        for step_bytes in [MIB, 4096]:
            with suppress(OSError):
                while shutil.disk_usage(disk).free >= free_bytes + step_bytes:
                    os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, step_bytes)


def make_room(disks: list[Path]) -> None:
    for disk in disks:
        (disk / "lost+found/ballast").unlink()


def has_gone(path: Path) -> Moment:
    return lambda: not path.exists()


def complete(store: Adopter, option: str) -> None:
    """Like `start`, with more patience: on full disks, each batch has room for only one object."""
    store.use(option)
    store.spawn()
    until("the server serves", lambda: store.child.poll() is not None or "API:" in store.log.read_text(), 5 * LIMIT)
    assert store.child.poll() is None, store.log.read_text()


@skipUnless(os.geteuid() == 0, "needs root and loop devices")
class Ext4Case(MinioCase):
    def start_minio_on_ext4(self, mib: int, **variables: str) -> None:
        use_private_mounts()
        folder = scratch()
        run("mount", "-t", "tmpfs", "images", folder)
        self.addCleanup(run, "umount", "--lazy", folder)
        disks = [folder / f"d{number}" for number in range(1, 7)]
        for disk in disks:
            disk.mkdir()
            run("mkfs.ext4", "-q", "-b4096", "-m0", "-N4096", "-J", "size=4", disk.with_suffix(".image"), f"{mib}M")
            self.mount(disk)
        self.start_minio([disks], **variables)

    def mount(self, disk: Path) -> None:
        # With so long an interval, only a sync makes a change durable.
        run("mount", "-o", "loop,commit=600", disk.with_suffix(".image"), disk)

    def settle(self) -> dict[str, Any]:
        """Stops MinIO, makes its files durable, and returns its answers."""
        expected = self.answers_and_stop()
        run("sync", "--file-system", *self.disks)
        return expected

    def cut_power(self, store: Adopter) -> None:
        """All disks lose what was not synced. The server is killed first, so that it does not see them fail one by one."""
        store.kill()
        canary = self.disks[0] / "not-synced"
        canary.write_text("lost")
        for disk in self.disks:
            shut_down(disk)
        for disk in self.disks:
            run("umount", disk)
            self.mount(disk)
        self.assertFalse(canary.exists() and canary.read_text() == "lost", "the power cut has lost nothing")
        canary.unlink(missing_ok=True)

    def start_and_cut_power(self, store: Adopter, option: str, has_come: Moment) -> None:
        store.use(option)
        store.spawn()
        self.await_moment(store, has_come)
        self.cut_power(store)

    def await_moment(self, store: Adopter, has_come: Moment) -> None:
        deadline = time.monotonic() + LIMIT
        # `until` looks too rarely for these moments.
        while not has_come():
            self.assertIsNone(store.child.poll(), store.log.read_text())
            self.assertLess(time.monotonic(), deadline, f"the moment has not come:\n{store.log.read_text()}")
            time.sleep(0.0005)

    def adopt_with_power_cuts(self, store: Adopter, option: str, moments: list[Moment]) -> None:
        """Starts the adoption once for each moment, and then lets it complete. The last power cut comes as soon as it serves."""
        interruptions = 0
        for moment in moments:
            self.start_and_cut_power(store, option, moment)
            if COMPLETE in store.log.read_text():
                break
            interruptions += 1
        # On a busy machine, the adoption may outrun the last moments.
        self.assertGreater(interruptions, len(moments) // 2)
        complete(store, option)
        self.cut_power(store)
        store.start()

    def assert_survives_two_disks(self, store: Adopter, expected: dict[str, Any]) -> None:
        """After freeing, Lode's redundancy is all that is left. If the catalog has only one copy, that is on the first disk."""
        store.stop()
        store.disks = self.disks[2:]
        store.start()
        assert_serves(self, store, expected)

    def fill_midway(self, store: Adopter, option: str, moment: Moment, disks: list[Path]) -> None:
        """Another program takes all space, and keeps taking what is freed."""
        store.use(option)
        store.spawn()
        self.await_moment(store, moment)
        store.child.send_signal(signal.SIGSTOP)
        for disk in disks:
            fill(disk)
        store.child.send_signal(signal.SIGCONT)

        def has_ended() -> bool:
            for disk in disks:
                fill(disk)
            return store.child.poll() is not None

        until("the adoption stops", has_ended, 5 * LIMIT)
        self.assertRegex(store.log.read_text(), "nothing is lost. Make room")

    def has_grown_by(self, mib: int) -> Moment:
        def used() -> int:
            return sum(shutil.disk_usage(disk).used for disk in self.disks)

        limit = used() + mib * MIB
        return lambda: used() > limit


class PowerCuts(Ext4Case):
    def kill_after_creating(self, store: Adopter, count: int) -> None:
        """Lode creates its disks in turn. The next one is frozen, which holds the server there."""
        run("fsfreeze", "--freeze", self.disks[count])
        try:
            store.use(ADOPT)
            store.spawn()
            until("the first disks are created", (self.disks[count - 1] / "lode.sys/disk.json").exists)
            run("sync", "--file-system", *self.disks[:count])
            store.child.kill()
        finally:
            run("fsfreeze", "--unfreeze", self.disks[count])

    def test_while_the_store_is_created_and_again_soon_after(self) -> None:
        self.start_minio_on_ext4(512)
        self.minio.s3.create_bucket(Bucket="photos")
        self.minio.s3.put_object(Bucket="photos", Key="a", Body=noise(MIB))
        self.stop_minio()
        store = Adopter(self, self.disks)
        for count in [1, 3, 5]:
            with self.subTest(created_disks=count):
                for directory in self.disks[0].parent.glob("d?/lode.sys"):
                    shutil.rmtree(directory)
                run("sync", "--file-system", *self.disks)
                self.kill_after_creating(store, count)
                self.cut_power(store)
                self.start_and_cut_power(store, ADOPT, (self.disks[0] / "lode.sys/adoption.json").exists)
                store.start(ADOPT)
                self.assertEqual(store.s3.get_object(Bucket="photos", Key="a")["Body"].read(), noise(MIB))
                store.stop()

    def test_during_a_default_adoption(self) -> None:
        self.start_minio_on_ext4(512)
        self.fill_minio()
        expected = self.settle()
        before = minio_files(self.disks)
        record = self.disks[0] / "lode.sys/adoption.json"
        moments = [record.exists, *(self.has_grown_by(mib) for mib in [25, 50, 75, 100])]
        moments.append(lambda: json.loads(record.read_text())["is_complete"])
        store = Adopter(self, self.disks)
        self.adopt_with_power_cuts(store, ADOPT, moments)
        assert_serves(self, store, expected)
        store.stop()
        self.assertEqual(minio_files(self.disks), before)
        self.minio.start()
        self.assertEqual(self.answers_and_stop(), expected)

    def test_while_freeing(self) -> None:
        self.start_minio_on_ext4(512)
        self.fill_minio()
        expected = self.settle()
        system = self.disks[2] / ".minio.sys"
        moments = [(self.disks[0] / "lode.sys/adoption.json").exists, (system / "format.json.before-lode").exists]
        for disk, key in zip(self.disks, ["history/many", "locked/held", "noise/encrypted", "plain/a", "plain/parts", "secret/packages"], strict=True):
            moments.append(has_gone(disk / key / "xl.meta"))
        store = Adopter(self, self.disks)
        self.adopt_with_power_cuts(store, FREE, moments)
        assert_serves(self, store, expected)
        self.assertEqual(object_files(self.disks), [])
        self.assert_survives_two_disks(store, expected)

    def test_while_the_command_frees(self) -> None:
        self.start_minio_on_ext4(512)
        self.fill_minio()
        expected = self.settle()
        store = Adopter(self, self.disks)
        store.start(ADOPT)
        moments = [(self.disks[2] / ".minio.sys/format.json.before-lode").exists]
        for disk, key in zip(self.disks, ["history/many", "noise/encrypted", "plain/a", "secret/packages"], strict=False):
            moments.append(has_gone(disk / key / "xl.meta"))
        for moment in moments:
            with store.spawn_free() as command:
                self.await_moment(store, moment)
                command.kill()
            self.cut_power(store)
            store.start()
        store.free()
        self.assertEqual(object_files(self.disks), [])
        self.assert_survives_two_disks(store, expected)


class FailingDisks(Ext4Case):
    def test_io_errors_before_and_after_freeing(self) -> None:
        self.start_minio_on_ext4(512)
        self.fill_minio()
        expected = self.settle()
        store = Adopter(self, self.disks)
        store.start(ADOPT)
        for frees in [False, True]:
            if frees:
                store.free()
            store.stop()
            run("sync", "--file-system", *self.disks)
            shut_down(self.disks[0])
            store.start()
            assert_serves(self, store, expected)
            store.stop()
            run("umount", self.disks[0])
            self.mount(self.disks[0])
            store.start()


class SmallObjects(Ext4Case):
    """MinIO's 3+3 takes twice their size, and Lode's copies take three times."""

    def write_objects(self, count: int) -> None:
        self.start_minio_on_ext4(128)
        self.minio.s3.create_bucket(Bucket="small")
        self.objects = {f"{number:03}": noise(240 << 10, number) for number in range(count)}
        for key, body in self.objects.items():
            self.minio.s3.put_object(Bucket="small", Key=key, Body=body)
        self.stop_minio()
        self.store = Adopter(self, self.disks)

    def assert_completes(self) -> None:
        complete(self.store, FREE)
        self.assertEqual(object_files(self.disks), [])
        # Lode's redundancy is all that is left.
        self.store.stop()
        self.store.disks = self.disks[2:]
        self.store.start()
        for key, body in self.objects.items():
            self.assertTrue(self.store.s3.get_object(Bucket="small", Key=key)["Body"].read() == body, key)

    def test_what_the_plan_allows_does_fit(self) -> None:
        self.write_objects(400)
        before = minio_files(self.disks)
        for disk in self.disks:
            fill(disk, 17 * MIB)
        self.assertIn("not enough space", self.store.refusal(FREE))
        self.assertEqual(minio_files(self.disks), before)

        lacking_mib = float(re.search(r"([\d.]+) MiB are lacking", self.store.log.read_text())[1])
        free_bytes = [shutil.disk_usage(disk).free for disk in self.disks]
        make_room(self.disks)
        for disk, free in zip(self.disks, free_bytes, strict=True):
            fill(disk, free + int((lacking_mib / 6 + 0.5) * MIB))
        self.assert_completes()

    def test_all_disks_fill_up_while_freeing(self) -> None:
        self.write_objects(150)
        self.fill_midway(self.store, FREE, has_gone(self.disks[0] / "small/000"), self.disks)
        self.store.refusal(FREE)
        make_room(self.disks)
        self.assert_completes()

    def test_the_disks_fill_up_during_a_default_adoption(self) -> None:
        self.write_objects(150)
        before = minio_files(self.disks)
        self.fill_midway(self.store, ADOPT, self.has_grown_by(60), self.disks)
        self.assertEqual(minio_files(self.disks), before)
        make_room(self.disks)
        self.assert_completes()


class FullDisks(Ext4Case):
    def fill_disks(self) -> dict[str, Any]:
        # With Lode's own 4+2, freeing an object gains no more space than its copy takes.
        self.start_minio_on_ext4(96, MINIO_STORAGE_CLASS_STANDARD="EC:2")
        self.fill_minio()
        self.minio.s3.create_bucket(Bucket="filler")
        self.fillers = []
        while min(map(used_share, self.disks)) < 0.81:
            number = len(self.fillers)
            self.minio.s3.put_object(Bucket="filler", Key=f"{number:03}", Body=noise(4 * MIB, number))
            self.fillers.append(f"filler/{number:03}")
        expected = self.settle()
        self.assertGreaterEqual(min(map(used_share, self.disks)), 0.8)
        return expected

    def test_only_freeing_as_it_goes_has_room(self) -> None:
        expected = self.fill_disks()
        before = minio_files(self.disks)
        store = Adopter(self, self.disks)
        self.assertRegex(store.refusal(ADOPT), f"not enough space.*{FREE}")
        self.assertEqual(minio_files(self.disks), before)
        complete(store, FREE)
        assert_serves(self, store, expected)
        self.assertEqual(object_files(self.disks), [])
        self.assert_survives_two_disks(store, expected)

    def test_one_disk_fills_up_while_freeing(self) -> None:
        expected = self.fill_disks()
        store = Adopter(self, self.disks)
        self.fill_midway(store, FREE, has_gone(self.disks[0] / self.fillers[10]), self.disks[3:4])
        make_room(self.disks[3:4])
        complete(store, FREE)
        self.assertEqual(object_files(self.disks), [])
        self.assert_survives_two_disks(store, expected)

    def test_power_cuts_leave_room_to_resume(self) -> None:
        expected = self.fill_disks()
        keys = [*self.fillers[:: len(self.fillers) // 3], "noise/encrypted", "plain/a"]
        moments = [self.has_grown_by(12), *(has_gone(self.disks[1] / key / "xl.meta") for key in keys)]
        store = Adopter(self, self.disks)
        self.adopt_with_power_cuts(store, FREE, moments)
        assert_serves(self, store, expected)
        self.assertEqual(object_files(self.disks), [])
