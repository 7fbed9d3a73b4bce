"""Adopts volumes that the real MinIO has just written, and hands them back to it. MINIO_BIN names another release of MinIO."""

import copy
import hashlib
import os
import shutil
import threading
import time
from pathlib import Path
from typing import Any
from unittest import TestCase, skipUnless

from adopting import Adopter, assert_serves, minio_files, object_files
from harness import Store, code_of, scratch, until
from importing import listing, put_parts
from minio_volume import (
    CLIENT_KEY,
    COMPRESSION,
    KMS,
    MIB,
    OldMinio,
    answers,
    change_while_a_disk_is_away,
    let_time_pass,
    noise,
    write_objects,
    write_users,
)

ADOPT = "--adopt-minio"
FREE = "--adopt-minio=free"
AGAIN = "--adopt-minio=again"
COMPLETE = "the adoption is complete"


def new_pools(*sizes: int) -> list[list[Path]]:
    folder = scratch()
    disks = (folder / f"d{number}" for number in range(1, sum(sizes) + 1))
    return [[next(disks) for _ in range(size)] for size in sizes]


def lode_files(disks: list[Path]) -> dict[Path, bytes]:
    paths = (path for disk in disks for path in (disk / "lode.sys").rglob("*"))
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in paths if path.is_file()}


def object_keys(disk: Path) -> list[Path]:
    return sorted(path.parent.relative_to(disk) for path in (disk / "plain").rglob("xl.meta"))


def without_tags(found: dict[str, Any], key: str) -> dict[str, Any]:
    found = copy.deepcopy(found)
    for entry in found["buckets"]["plain"]["versions"]:
        if entry[0] == key:
            del entry[-1]["tags"]
    return found


class MinioCase(TestCase):
    maxDiff = 4000

    def start_minio(self, pools: list[list[Path]], **variables: str) -> None:
        self.minio = OldMinio(pools, KMS | COMPRESSION | variables)
        self.disks = self.minio.disks
        self.addCleanup(self.minio.stop)
        self.minio.start()

    def stop_minio(self) -> None:
        self.minio.stop()
        let_time_pass(self.disks)

    def fill_minio(self) -> None:
        """Writes what the fixtures have, and objects that would make a fixture too large."""
        s3 = self.minio.s3
        write_objects(s3, has_kms=True)
        write_users(self.minio.mc())
        s3.create_bucket(Bucket="noise")
        parts = {1: noise(9 * MIB + 1, 1), 2: noise(5 * MIB, 2), 5: noise(MIB + 77, 3)}
        put_parts(s3, "noise", "plain", parts)
        put_parts(s3, "noise", "encrypted", parts, ServerSideEncryption="AES256")
        # Because of its name, MinIO tries to compress it.
        put_parts(s3, "noise", "encrypted.txt", parts, ServerSideEncryption="aws:kms")

    def answers_and_stop(self) -> dict[str, Any]:
        found = answers(self.minio.client)
        self.stop_minio()
        return found


class RoundTrip(MinioCase):
    def adopt_and_go_back(self, *sizes: int, has_absent_disk: bool = False, **variables: str) -> None:
        self.start_minio(new_pools(*sizes), **variables)
        self.fill_minio()
        expected = change_while_a_disk_is_away(self.minio) if has_absent_disk else answers(self.minio.client)
        self.stop_minio()

        before = minio_files(self.disks)
        store = Adopter(self, self.disks)
        store.start(ADOPT)
        self.assertIn(COMPLETE, store.log.read_text())
        assert_serves(self, store, expected)
        store.stop()
        self.assertEqual(minio_files(self.disks), before)

        before = lode_files(self.disks)
        self.minio.start()
        self.assertIn("lode.sys", [bucket["Name"] for bucket in self.minio.s3.list_buckets()["Buckets"]])
        self.assertEqual(listing(self.minio.s3, "lode.sys"), [])
        # MinIO itself may take an object's tags from the disk that was away.
        self.assertEqual(without_tags(self.answers_and_stop(), "retagged"), without_tags(expected, "retagged"))
        self.assertEqual(lode_files(self.disks), before)

        store.start(ADOPT)
        self.assertNotIn(COMPLETE, store.log.read_text())
        store.stop()

        self.minio.start()
        self.minio.s3.put_object(Bucket="plain", Key="later", Body=b"written after going back")
        self.stop_minio()
        self.assertIn("MinIO has written to", store.refusal(ADOPT))
        store.start(AGAIN)
        self.assertEqual(store.s3.get_object(Bucket="plain", Key="later")["Body"].read(), b"written after going back")

    def test_one_disk(self) -> None:
        self.adopt_and_go_back(1)

    def test_four_disks(self) -> None:
        self.adopt_and_go_back(4)

    def test_six_disks_of_which_one_was_away_during_deletions(self) -> None:
        self.adopt_and_go_back(6, has_absent_disk=True)

    def test_two_pools(self) -> None:
        self.adopt_and_go_back(4, 4)

    def test_two_erasure_sets(self) -> None:
        self.adopt_and_go_back(8, MINIO_ERASURE_SET_DRIVE_COUNT="4")
        self.assertEqual(len({tuple(object_keys(disk)) for disk in self.disks}), 2)


class MissingDisks(MinioCase):
    def test_two_of_six_disks_are_missing(self) -> None:
        self.start_minio(new_pools(6), MINIO_STORAGE_CLASS_STANDARD="EC:2")
        self.fill_minio()
        expected = self.answers_and_stop()
        shutil.rmtree(self.disks[0])
        shutil.rmtree(self.disks[3])
        store = Adopter(self, self.disks)
        store.start(ADOPT)
        assert_serves(self, store, expected)


class HealedDisks(MinioCase):
    def test_two_healed_disks_and_one_that_was_away(self) -> None:
        self.start_minio(new_pools(4))
        for disk in self.disks[2:]:
            self.minio.stop()
            shutil.rmtree(disk)
            disk.mkdir()
            self.minio.start()
            tracker = disk / ".minio.sys/buckets/.healing.bin"
            until("MinIO has healed the disk", lambda tracker=tracker: tracker.exists() and b"Finished\xc3" in tracker.read_bytes())
        # The objects come second, because MinIO does not heal those that its listings hide.
        write_objects(self.minio.s3, has_kms=False)
        write_users(self.minio.mc())
        expected = change_while_a_disk_is_away(self.minio)
        self.stop_minio()
        store = Adopter(self, self.disks)
        store.start(ADOPT)
        assert_serves(self, store, expected)


class RunningMinio(MinioCase):
    def await_idleness(self) -> None:
        """Just after a start or a write, MinIO is easier to notice."""

        def is_idle() -> bool:
            return all(time.time() - (disk / ".minio.sys/tmp").stat().st_mtime > 5 for disk in self.disks)

        until("MinIO is idle", is_idle)

    def assert_is_refused(self, disks: int) -> None:
        self.start_minio(new_pools(disks))
        self.minio.s3.create_bucket(Bucket="photos")
        self.minio.s3.put_object(Bucket="photos", Key="a", Body=b"a")
        store = Adopter(self, self.disks)
        self.await_idleness()
        self.assertIn("MinIO is running", store.refusal(ADOPT))
        self.assertEqual([disk for disk in self.disks if (disk / "lode.sys").exists()], [])

        other = Store()
        self.addCleanup(other.kill)
        self.await_idleness()
        self.assertIn("MinIO is running", other.lode("import", *self.disks, "--yes", status=1, variables=KMS))
        self.assertEqual(other.s3.list_buckets()["Buckets"], [])

        self.stop_minio()
        store.start(ADOPT)
        self.minio.start()
        self.await_idleness()
        self.assertIn("MinIO is running", store.free(status=1))
        self.assertEqual(self.minio.s3.get_object(Bucket="photos", Key="a")["Body"].read(), b"a")
        self.assertEqual([disk for disk in self.disks if (disk / ".minio.sys/format.json.before-lode").exists()], [])

    @skipUnless(os.geteuid() == 0, "needs root to hide processes")
    def test_with_a_slow_scanner_and_only_reads(self) -> None:
        self.start_minio(new_pools(4), MINIO_SCANNER_SPEED="slowest")
        self.minio.s3.create_bucket(Bucket="photos")
        self.minio.s3.put_object(Bucket="photos", Key="a", Body=b"a")
        stop = threading.Event()
        errors = []

        def read() -> None:
            while not stop.wait(1):
                errors.append(code_of(self.minio.s3.head_object, Bucket="photos", Key="a"))

        reader = threading.Thread(target=read)
        reader.start()
        self.addCleanup(stop.set)
        self.await_idleness()
        let_time_pass(self.disks, seconds=100)
        store = Adopter(self, self.disks)
        self.assertIn(f"as process {self.minio.child.pid}", store.refusal(FREE))
        store.launcher = ["unshare", "--pid", "--fork", "--mount-proc", "--kill-child"]
        self.assertIn("or another program is reading", store.refusal(FREE))
        stop.set()
        reader.join()
        self.assertEqual(set(errors), {None})
        self.assertEqual(self.minio.s3.get_object(Bucket="photos", Key="a")["Body"].read(), b"a")

    def test_a_stopped_minio_passes_the_watch_of_a_lode_with_the_same_name(self) -> None:
        self.start_minio(new_pools(1))
        self.minio.s3.create_bucket(Bucket="photos")
        self.minio.s3.put_object(Bucket="photos", Key="a", Body=b"a")
        self.minio.stop()
        let_time_pass(self.disks, seconds=100)
        store = Adopter(self, self.disks)
        # This drops the words before the binary, and gives that another name.
        store.launcher = ["bash", "-c", 'exec -a minio "${@:4}"', "launcher"]
        store.start(ADOPT)
        self.assertRegex(store.free(), "(?s)Deleted MinIO's files of 1 object.*Watching for 25 s")

    def test_on_one_disk(self) -> None:
        self.assert_is_refused(1)

    def test_on_four_disks(self) -> None:
        self.assert_is_refused(4)


class AfterFreeing(MinioCase):
    def adopt_and_free(self, disks: int) -> Adopter:
        """Leaves `a` behind. Returns the store, which is stopped."""
        self.start_minio(new_pools(disks))
        s3 = self.minio.s3
        s3.create_bucket(Bucket="mixed")
        s3.put_object(Bucket="mixed", Key="a", Body=noise(MIB), **CLIENT_KEY)
        s3.put_object(Bucket="mixed", Key="a/b", Body=noise(MIB, 1))
        self.stop_minio()
        store = Adopter(self, self.disks)
        code = store.await_consent(ADOPT)
        store.stop()
        store.start(ADOPT, "--accept-left-behind", code)
        self.assertIn("Deleted MinIO's files of 1 object", store.free())
        store.stop()
        self.assertEqual([path for path in object_files(self.disks) if "/a/b/" in path], [])
        return store

    def assert_minio_does_not_start(self) -> None:
        def files() -> tuple:
            # MinIO empties its temporary directory before it reads the format.
            of_minio = {path: file for path, file in minio_files(self.disks).items() if "/.minio.sys/tmp" not in path}
            return of_minio, lode_files(self.disks)

        def has_given_up() -> bool:
            # With one disk it exits, and with several it tries again and again.
            return self.minio.child.poll() is not None or self.minio.log.read_text().count("Waiting for a minimum") > 1

        before = files()
        self.minio.log.write_text("")
        self.minio.spawn()
        until("MinIO rejects its disks", has_given_up)
        self.assertNotIn("API: https://", self.minio.log.read_text())
        self.minio.child.kill()
        self.minio.child.wait()
        self.assertEqual(files(), before)

    def read_what_was_left_behind(self) -> None:
        for disk in self.disks:
            (disk / ".minio.sys/format.json.before-lode").replace(disk / ".minio.sys/format.json")
        self.minio.start()
        self.assertEqual(self.minio.s3.get_object(Bucket="mixed", Key="a", **CLIENT_KEY)["Body"].read(), noise(MIB))
        self.assertEqual(code_of(self.minio.s3.head_object, Bucket="mixed", Key="a/b"), "404")
        self.stop_minio()

    def test_minio_starts_only_with_its_format_file(self) -> None:
        for disks in [1, 4]:
            with self.subTest(disks=disks):
                store = self.adopt_and_free(disks)
                self.assert_minio_does_not_start()
                store.start()
                store.stop()
                self.read_what_was_left_behind()

    def test_freed_objects_stay_after_minio_has_run_again(self) -> None:
        store = self.adopt_and_free(1)
        self.read_what_was_left_behind()
        self.assertIn("cannot tell whether it has written", store.refusal())
        code = store.await_consent(AGAIN)
        store.stop()
        store.start(AGAIN, "--accept-left-behind", code)
        self.assertEqual(store.s3.get_object(Bucket="mixed", Key="a/b")["Body"].read(), noise(MIB, 1))
