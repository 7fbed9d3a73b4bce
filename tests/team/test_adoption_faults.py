"""Adoptions on bad days: too little space, failing disks, a MinIO that still runs, and interruptions."""

import json
import os
import shutil
import subprocess
import threading
import time
from pathlib import Path
from unittest import skipUnless

from adopting import Adopter, assert_serves, minio_files, object_files
from harness import IS_ALL, scratch
from minio_volume import MIB
from test_adoption import ADOPT, FREE, AdoptionCase

# The end of what MinIO writes, in MessagePack: {"LastUpdate": a time, "ItemsFailed": 0, "Finished": …}
HEALING = b"\x83\xaaLastUpdate\xc7\x0c\x05" + bytes(12) + b"\xabItemsFailed\x00\xa8Finished"
FINISHED = b"\xc3"
UNFINISHED = b"\xc2"


def break_reads(path: Path) -> None:
    """Nothing is mapped at the address 0, so reading this file gives an I/O error."""
    path.unlink()
    path.symlink_to("/proc/self/mem")


class BadDays(AdoptionCase):
    @skipUnless(os.geteuid() == 0, "needs root to mount file systems")
    def test_small_objects_that_do_not_fit_as_copies_are_not_freed(self) -> None:
        self.begin("2025-six-disks")
        folder = scratch()
        for source in self.disks:
            disk = folder / source.name
            disk.mkdir()
            subprocess.run(["mount", "-t", "tmpfs", "disk", disk], check=True)
            self.addCleanup(subprocess.run, ["umount", "--lazy", disk], check=True)
            shutil.copytree(source / ".minio.sys", disk / ".minio.sys")
            for number in range(800):
                shutil.copytree(source / "plain/small.txt", disk / f"plain/{number}")
            # As shards, the 16 MB of objects would fit.
            subprocess.run(["mount", "-o", f"remount,size={shutil.disk_usage(disk).used + 6 * MIB}", disk], check=True)
        disks = sorted(folder.iterdir())
        before = minio_files(disks)
        self.assertRegex(Adopter(self, disks).refusal(FREE), "not enough space.* are lacking. The fullest is /.*1 unfinished upload")
        self.assertEqual(minio_files(disks), before)

    def test_io_errors_after_freeing_do_not_look_like_minio(self) -> None:
        store = self.begin("2023-four-disks")
        store.start(FREE)
        store.stop()
        for name in ["format.json", "format.json.before-lode"]:
            break_reads(self.disks[0] / ".minio.sys" / name)
        (self.disks[1] / ".minio.sys/format.json").write_text("garbage")
        (self.disks[1] / ".minio.sys/format.json.before-lode").unlink()
        # The directory can be listed, but Lode's own part cannot be opened.
        shutil.rmtree(self.disks[2] / "lode.sys")
        (self.disks[2] / "lode.sys").symlink_to("lode.sys")
        store.start()
        assert_serves(self, store, self.volume.answers)

    def test_the_process_of_a_silent_minio_is_found(self) -> None:
        store = self.begin("2023-four-disks")
        (self.volume.folder / "server").write_text("read line")
        words = ["minio", "server", "d{1...4}"]
        with subprocess.Popen(words, executable="/bin/sh", cwd=self.volume.folder, stdin=subprocess.PIPE) as minio:
            self.assertRegex(store.refusal(FREE), f"MinIO is running on .* as process {minio.pid}")

    def test_a_hidden_minio_that_only_reads_is_noticed_before_the_first_deletion(self) -> None:
        store = self.begin("2025-one-disk")
        os.utime(self.disks[0] / ".minio.sys/tmp", (time.time() - 100,) * 2)
        self.assert_hidden_reader_is_noticed(store)

    @skipUnless(IS_ALL, "runs with tests/run --all")
    def test_a_missing_trace_of_minio_does_not_skip_the_watch(self) -> None:
        store = self.begin("2025-one-disk")
        shutil.rmtree(self.disks[0] / ".minio.sys/tmp")
        self.assert_hidden_reader_is_noticed(store)

    def assert_hidden_reader_is_noticed(self, store: Adopter) -> None:
        system = self.disks[0] / ".minio.sys"
        stop = threading.Event()

        def read_new_format() -> None:
            known = (system / "format.json").stat().st_ino
            while not stop.wait(0.05) and (system / "format.json").stat().st_ino == known:
                pass
            (system / "format.json").read_bytes()

        minio = threading.Thread(target=read_new_format)
        minio.start()
        self.addCleanup(minio.join)
        self.addCleanup(stop.set)
        before = (object_files(self.disks), (system / "format.json").read_bytes())
        self.assertIn("MinIO is running", store.refusal(FREE))
        self.assertEqual((object_files(self.disks), (system / "format.json").read_bytes()), before)

    def test_disks_that_minio_has_finished_healing_outvote_a_stale_one(self) -> None:
        store = self.begin("2025-six-disks")
        trackers = [disk / ".minio.sys/buckets/.healing.bin" for disk in self.disks[1:4]]
        for tracker in trackers:
            tracker.write_bytes(HEALING + UNFINISHED)
        store.await_consent(FREE)
        self.assertIn("revoked", "".join(store.left_behind()))
        store.stop()
        for tracker in trackers:
            tracker.write_bytes(HEALING + FINISHED)
        store.start(ADOPT)
        assert_serves(self, store, self.volume.answers)

    def test_the_command_counts_and_completes_an_interrupted_run(self) -> None:
        store = self.begin("2023-four-disks")
        store.start(ADOPT)
        keys = sum(path.endswith("/xl.meta") for path in object_files(self.disks[:1]))
        self.assertRegex(store.lode("free-minio", *self.disks, status=2), rf"files of up to {keys} objects \([\d.]+ MiB")

        watched = self.disks[2] / "plain/a/xl.meta"
        with store.spawn_free() as command:
            while watched.exists():
                self.assertIsNone(command.poll())
            command.kill()
        store.stop()
        store.start()
        self.assertIn("MinIO has 1 unfinished upload", store.free())
        self.assertEqual(object_files(self.disks), [])
        self.assertEqual(json.loads(store.free("--json"))["unfinished_uploads"], 1)
        assert_serves(self, store, self.volume.answers)
