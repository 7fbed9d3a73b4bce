"""A shared PostgreSQL server, and a cluster with two API servers that can keep its catalog there."""

import functools
import os
import random
import shutil
import signal
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from sqlite3 import IntegrityError, connect
from typing import Any

from harness import CLEANUPS, LODE, REPOSITORY, Store, client, free_port, free_port_base, until

SCRIPTS = REPOSITORY / "runtime-smol/src/catalog"
NOBODY = 65534


def psql(url: str, text: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["psql", "-XqAt", url, "--command", text], capture_output=True, text=True, check=False)


def sql(url: str, text: str) -> str:
    ran = psql(url, text)
    assert ran.returncode == 0, ran.stderr
    return ran.stdout.strip()


def drop_catalog(url: str) -> None:
    """A running server locks the tables in another order. PostgreSQL may then cancel this statement to end the deadlock."""

    def is_dropped() -> bool:
        ran = psql(url, "DROP SCHEMA lode CASCADE")
        assert ran.returncode == 0 or "deadlock detected" in ran.stderr, ran.stderr
        return ran.returncode == 0

    until("the catalog is dropped", is_dropped)


@functools.cache
def server_url() -> str:
    """Starts PostgreSQL on the first call. All tests in this process share it."""
    port = free_port()
    url = f"postgres://lode@127.0.0.1:{port}"
    programs = Path(shutil.which("initdb") or max(Path("/usr/lib/postgresql").glob("*/bin/initdb"))).parent
    folder, run = tempfile.mkdtemp(), ["setpriv", "--pdeathsig", "QUIT"]
    CLEANUPS.callback(shutil.rmtree, folder)
    # PostgreSQL refuses to run as root.
    if os.geteuid() == 0:
        os.chown(folder, NOBODY, NOBODY)
        run += [f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]
    subprocess.run([*run, programs / "initdb", "-N", "-U", "lode", "-E", "UTF8", "--no-locale", folder], cwd="/", capture_output=True, check=True)
    words = [*run, programs / "postgres", "-D", folder, "-k", folder, "-h", "127.0.0.1", "-p", str(port)]
    server = subprocess.Popen(words, cwd="/", stderr=subprocess.DEVNULL)
    CLEANUPS.callback(server.wait)
    # After SIGTERM, it would wait for a client that a failed test has left behind.
    CLEANUPS.callback(server.send_signal, signal.SIGINT)
    until("PostgreSQL runs", lambda: psql(f"{url}/postgres", "SELECT").returncode == 0)
    return url


def database(name: str) -> str:
    """Creates a database and returns its URL. No two tests may use the same name."""
    sql(f"{server_url()}/postgres", f"CREATE DATABASE {name}")
    return f"{server_url()}/{name}"


class Cluster(Store):
    """`lode dev` with two API servers."""

    program = LODE

    def __init__(self, catalog: str, *options: str) -> None:
        self.options = options
        self.catalog, self.base = catalog, free_port_base()
        self.both = [client(f"http://127.0.0.1:{self.base + offset}") for offset in (201, 202)]
        super().__init__()

    def spawn(self) -> None:
        self.s3, self.url, self.console = self.both[0], self.both[0].meta.endpoint_url, f"http://127.0.0.1:{self.base + 2}"
        words = ["setpriv", "--pdeathsig", "KILL", self.program, "dev", "--data", "3", "--port-base", str(self.base), "--catalog", self.catalog]
        with self.log.open("w") as log:
            self.child = subprocess.Popen([*words, *self.options], cwd=self.folder, env=self.variables, stdout=log, stderr=log)
        until("both servers are ready", lambda: self.child.poll() is not None or "\nready" in self.log.read_text())

    def bucket(self, name: str, seconds: int) -> None:
        self.s3.create_bucket(Bucket=name)
        self.admin("PUT", "set-undo-window", bucket=name, seconds=seconds)

    def windows(self) -> list[dict[str, Any]]:
        return self.admin("GET", "undo-windows")["windows"]

    def moment(self) -> str:
        now = self.admin("GET", "undo-windows")["now"]
        until("the clock has moved", lambda: self.admin("GET", "undo-windows")["now"] > now)
        return now

    def content(self, bucket: str, at: str | None = None) -> dict[str, bytes]:
        name = self.admin("GET", "view-name", bucket=bucket, at=at)["name"] if at else bucket
        keys = [one["Key"] for one in self.s3.list_objects_v2(Bucket=name).get("Contents", [])]
        return {key: self.both[1].get_object(Bucket=name, Key=key)["Body"].read() for key in keys}

    def fill(self, bucket: str) -> dict[str, bytes]:
        objects = {f"a/é '{number}%": os.urandom(100 + number) for number in range(8)}
        for key, body in objects.items():
            self.s3.put_object(Bucket=bucket, Key=key, Body=body, Metadata={"of": "ada"})
        place, body = {"Bucket": bucket, "Key": "parts"}, os.urandom(5 << 20)
        place["UploadId"] = self.s3.create_multipart_upload(**place)["UploadId"]
        parts = [{"PartNumber": number, "ETag": self.s3.upload_part(**place, PartNumber=number, Body=body)["ETag"]} for number in (1, 2)]
        self.s3.complete_multipart_upload(**place, MultipartUpload={"Parts": parts})
        return objects | {"parts": body * 2}

    def versions(self, bucket: str) -> list[dict[str, str]]:
        page = self.s3.list_object_versions(Bucket=bucket)
        return [{"Key": one["Key"], "VersionId": one["VersionId"]} for one in page.get("Versions", []) + page.get("DeleteMarkers", [])]

    def destroy(self, bucket: str) -> None:
        with ThreadPoolExecutor(6) as pool:
            list(pool.map(lambda version: random.choice(self.both).delete_object(Bucket=bucket, **version), self.versions(bucket)))
        self.both[1].delete_bucket(Bucket=bucket)

    def undo(self, bucket: str, to: str) -> None:
        self.lode("undo", f"s3://{bucket}", "--to", to, "--yes")

    def notify(self, bucket: str, port: int) -> None:
        self.admin("PUT", "add-target", {"url": f"http://127.0.0.1:{port}/"}, name="hook")
        rule = {"QueueArn": "arn:minio:sqs::hook:webhook", "Events": ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"]}
        self.s3.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration={"QueueConfigurations": [rule]})

    def go_back(self, to: int = 11) -> str:
        """Runs the scripts for the way back, and returns why they refuse. A refusal leaves the catalog as it is."""
        steps = range(16, to, -1)
        if self.catalog.startswith("postgres"):
            return psql(self.catalog, "".join((SCRIPTS / f"postgres/schema/{step}_undo.sql").read_text() for step in steps)).stderr
        scripts = "".join((SCRIPTS / f"sqlite/schema_{step}_undo.sql").read_text() for step in steps)
        with closing(connect(self.folder / "catalog.db")) as catalog, closing(connect(":memory:")) as copy:
            catalog.backup(copy)
            try:
                copy.executescript(scripts)
                catalog.executescript(scripts)
            except IntegrityError as error:
                return str(error)
        return ""

    def recover(self, backup: bytes | None = None) -> None:
        """Replaces the catalog by this backup, or by nothing."""
        if self.catalog.startswith("sqlite"):
            self.catalog += "-new"
        else:
            drop_catalog(self.catalog)
        if backup:
            subprocess.run(["pg_restore", "--dbname", self.catalog], input=backup, check=True)
        servers = [f"127.0.0.1:{self.base + offset}" for offset in (101, 102, 103)]
        self.lode("catalog", "recover", "--catalog", self.catalog, "--data", *servers, variables=self.variables)
        self.stop()
        self.start()
