"""Starts `lode server` on MinIO's directories, and compares what it serves with what MinIO answered."""

import hashlib
import json
import os
import re
import subprocess
import tarfile
from pathlib import Path
from typing import Any
from unittest import TestCase

import urllib3
from botocore import UNSIGNED
from botocore.client import BaseClient
from harness import HTTP, LIMIT, LODE, REPOSITORY, ROOT, Store, client, scratch, until
from minio_volume import HIDDEN, KMS, answers, let_time_pass


class Fixture:
    """A fresh copy of a volume that `tests/fixtures/write_minio.py` has written."""

    def __init__(self, name: str) -> None:
        self.folder = scratch()
        with tarfile.open(REPOSITORY / f"tests/fixtures/minio-{name}.tar.xz") as archive:
            archive.extractall(self.folder)
        self.disks = sorted(self.folder.glob("d?"))
        let_time_pass(self.disks)
        self.answers = json.loads((self.folder / "answers.json").read_text())


class Adopter(Store):
    """`lode server` on these directories, with MinIO's key for encryption. It is not started yet."""

    def __init__(self, test: TestCase, disks: list[Path], **variables: str) -> None:
        self.disks = disks
        self.is_constructed = False
        super().__init__(*disks, variables=KMS | variables)
        self.is_constructed = True
        test.addCleanup(lambda: hasattr(self, "child") and self.kill())

    def start(self, *options: str) -> None:
        """Starts it with these options, and waits until it serves."""
        if self.is_constructed:
            self.use(*options)
            super().start()

    def use(self, *options: str) -> None:
        self.words = [*self.disks, *options]
        self.log.write_text("")

    def refusal(self, *options: str) -> str:
        """Starts it, and returns its log once it has failed."""
        self.use(*options)
        self.spawn()
        assert self.child.wait(LIMIT) != 0, self.log.read_text()
        return self.log.read_text()

    def await_consent(self, *options: str) -> str:
        """Starts it, and returns the code of the list that it wants the operator to accept."""

        def code() -> re.Match | None:
            assert self.child.poll() is None, self.log.read_text()
            return re.search(r"--accept-left-behind (\w+)", self.log.read_text())

        self.use(*options)
        self.spawn()
        return until("the server asks for consent", code)[1]

    def left_behind(self) -> list[str]:
        return (self.disks[0] / "lode.sys/left-behind.txt").read_text().splitlines()

    def is_live(self) -> bool:
        try:
            return HTTP.request("GET", f"{self.url}/minio/health/live").status == 200
        except urllib3.exceptions.HTTPError:
            return False

    def free(self, *options: str, status: int = 0) -> str:
        return self.lode("free-minio", *self.disks, "--yes", *options, status=status, variables=KMS)

    def spawn_free(self) -> subprocess.Popen:
        variables = KMS | {"LODE_SERVER": self.console, "LODE_ACCESS_KEY": ROOT[0], "LODE_SECRET_KEY": ROOT[1]}
        return subprocess.Popen([LODE, "free-minio", *self.disks, "--yes"], env=variables)


def client_for(store: Store):
    def make(key: tuple[str, str] | None) -> BaseClient:
        return client(store.url, key) if key else client(store.url, ROOT, signature_version=UNSIGNED)

    return make


def assert_serves(test: TestCase, store: Store, expected: dict[str, Any], *, in_seconds: bool = False) -> None:
    """Listings, bytes, headers, settings and permissions are those that MinIO has answered. `in_seconds` ignores fractions of seconds."""
    found = answers(client_for(store))
    if in_seconds:
        found, expected = json.loads(re.sub(r"(T\d\d:\d\d:\d\d)\.\d+", r"\1", json.dumps([found, expected])))
    test.assertEqual(list(found["buckets"]), list(expected["buckets"]))
    for name, bucket in expected["buckets"].items():
        for version, expected_version in zip(found["buckets"][name]["versions"], bucket["versions"], strict=False):
            test.assertEqual(version, expected_version, name)
    test.assertEqual(found, expected)
    listed = [entry["Key"] for entry in store.s3.list_objects_v2(Bucket="plain")["Contents"]]
    test.assertLessEqual({key for _, key in HIDDEN}, set(listed))


def minio_files(disks: list[Path]) -> dict[str, tuple]:
    """The time and the content of each file that is not Lode's."""
    found = {}
    for disk in disks:
        for parent, directories, names in os.walk(disk):
            directories[:] = [name for name in directories if name not in ("lode.sys", "lost+found")]
            for path in (Path(parent, name) for name in names):
                found[str(path.relative_to(disk.parent))] = (path.stat().st_mtime_ns, hashlib.sha256(path.read_bytes()).digest())
    return found


def object_files(disks: list[Path]) -> list[str]:
    """The files in MinIO's buckets."""
    return sorted(path for path in minio_files(disks) if "/.minio.sys/" not in path)


def corrupt(path: Path, offset: int = -1) -> None:
    content = bytearray(path.read_bytes())
    content[offset] ^= 1
    path.write_bytes(content)
