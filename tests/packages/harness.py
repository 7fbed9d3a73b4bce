"""What the tests of the packages share: their files, processes, and an S3 client."""

import os
import re
import shutil
import subprocess
import tempfile
import time
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

import boto3
from botocore.config import Config

PACKAGES = Path(os.environ["LODE_PACKAGES"])
TARGET = Path(os.environ["LODE_TARGET"])
PACKAGING = Path(__file__).resolve().parents[2] / "runtime-smol/packaging"
KEY = ("operator", "a-secret-for-tests")
ROOT_KEY = {"LODE_ROOT_KEY": KEY[0], "LODE_ROOT_SECRET": KEY[1]}
CONTENT = bytes(range(256)) * 5000
LIMIT_SECONDS = 120

T = TypeVar("T")
Word = str | Path


def package(pattern: str) -> Path:
    """The one file of the latest run of runtime-smol/package that has such a name."""
    names = [line.split()[1] for line in (PACKAGES / "SHA256SUMS").read_text().splitlines()]
    (found,) = [PACKAGES / name for name in names if Path(name).match(pattern)]
    return found


def folder(owner: int = 0) -> Path:
    """A new folder outside the checkout. It goes away with the mounts of the tests."""
    path = Path(tempfile.mkdtemp())
    path.chmod(0o755)
    os.chown(path, owner, owner)
    return path


def attempt(*command: Word, **options: Any) -> subprocess.CompletedProcess[str]:
    """Runs a command to its end. `stdout` of the result has both of its outputs."""
    outputs = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    return subprocess.run(command, check=False, stdin=subprocess.DEVNULL, text=True, timeout=5 * LIMIT_SECONDS, **(outputs | options))


def run(*command: Word, **options: Any) -> str:
    """Runs a command that must succeed, and returns what it has printed."""
    ended = attempt(*command, **options)
    assert ended.returncode == 0, f"{command} ended with {ended.returncode}:\n{ended.stdout}{ended.stderr or ''}"
    return ended.stdout


def small_disk(owner: int = 0) -> Path:
    disk = folder()
    run("mount", "-t", "tmpfs", "-o", f"size=128m,mode=755,uid={owner}", "disk", disk)
    return disk


def fill(disk: Path) -> None:
    assert "No space left" in attempt("dd", "if=/dev/zero", f"of={disk}/filler", "bs=1M", env={}).stdout


def until(what: str, look: Callable[[], T | None]) -> T:
    """Waits until `look` returns something true, and returns that."""
    deadline = time.monotonic() + LIMIT_SECONDS
    while not (found := look()):
        assert time.monotonic() < deadline, f"waited in vain: {what}"
        time.sleep(0.1)
    return found


def remove_tree(tree: Path) -> None:
    """Removes a folder with all that is in it, even if a running server creates and removes files there meanwhile."""
    assert tree.is_dir(), f"{tree} is not a folder"

    def is_gone() -> bool:
        shutil.rmtree(tree, ignore_errors=True)
        return not tree.exists()

    until(f"{tree} is removed", is_gone)


class Process:
    """A process that ends with the test at the latest."""

    def __init__(self, test: unittest.TestCase, *command: Word, **options: Any) -> None:
        self.log = folder() / "log"
        with self.log.open("w") as log:
            self.child = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, **options)
        test.addCleanup(self.kill)

    def output(self) -> str:
        return self.log.read_text(errors="replace")

    def until(self, what: str, look: Callable[[], T | None]) -> T:
        """Like `until`, but it fails as soon as the process has ended, and shows its output."""

        def look_while_it_runs() -> T | None:
            assert self.child.poll() is None, f"it ended with {self.child.returncode} before this: {what}"
            return look()

        try:
            return until(what, look_while_it_runs)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.output()}") from None

    def await_output(self, text: str) -> None:
        self.until(f"it prints {text}", lambda: text in self.output())

    def descendants(self) -> list[int]:
        """The ids of its children, then those of their children, and so on."""
        found = [self.child.pid]
        for pid in found:
            try:
                found += map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text().split())
            except FileNotFoundError:
                pass
        return found[1:]

    def kill(self) -> None:
        self.child.kill()
        self.child.wait()


def key_in(text: str) -> tuple[str, str]:
    """The id and the secret in the text of a key file."""
    values = dict(re.findall(r"(?:LODE_ROOT|AWS)_(\w+)='?([^'\s]+)", text))
    return values.get("KEY") or values["ACCESS_KEY_ID"], values.get("SECRET") or values["SECRET_ACCESS_KEY"]


def s3(key: tuple[str, str] = KEY, address: str = "127.0.0.1:9000") -> Any:
    config = Config(retries={"max_attempts": 0}, proxies={}, region_name="us-east-1")
    return boto3.client("s3", endpoint_url=f"http://{address}", aws_access_key_id=key[0], aws_secret_access_key=key[1], config=config)


def store_and_read(client: Any, bucket: str | None = None) -> None:
    """Stores the object `a` and reads it. Without a bucket, it creates `photos` for it."""
    if bucket is None:
        client.create_bucket(Bucket="photos")
    client.put_object(Bucket=bucket or "photos", Key="a", Body=CONTENT)
    read(client, bucket or "photos")


def read(client: Any, bucket: str = "photos") -> None:
    """Checks that the object of `store_and_read` is there."""
    assert client.get_object(Bucket=bucket, Key="a")["Body"].read() == CONTENT, "the object has other content"
