"""A cluster in the folder of a fixture `tests/fixtures/*.tar.xz`, and the ways to bring it up.

The release that writes a fixture and the one that is tested both go through this code, so their answers are comparable.
"""

import base64
import hashlib
import http.client
import json
import os
import re
import shutil
import sqlite3
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO
from xml.etree import ElementTree

from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

MIB = 1 << 20
LIMIT_SECONDS = 120
SECRETS = {name: f"secret-of-{name.lower()}" for name in ("ROOT", "READER", "WRITER", "GUEST", "DISABLED", "DELETED", "LATE", "LAST")}
OPERATOR_KEYS = ["01" * 32, "02" * 32]
CLIENT_KEY = bytes(range(32))
WITH_CLIENT_KEY = {
    "x-amz-server-side-encryption-customer-algorithm": "AES256",
    "x-amz-server-side-encryption-customer-key": base64.b64encode(CLIENT_KEY).decode(),
    "x-amz-server-side-encryption-customer-key-md5": base64.b64encode(hashlib.md5(CLIENT_KEY).digest()).decode(),
}
# These tell about the exchange, and not about what is stored.
PASSING_HEADERS = {"date", "server", "connection", "keep-alive", "x-amz-request-id", "x-amz-id-2", "x-request-id"}

Answer = dict[str, str]


def content(name: str, size: int) -> bytes:
    """Bytes that compress well. Each 64 KiB begin with the name and their number, so a misplaced piece shows."""
    return b"".join(f"{name} {number}\n".encode().ljust(1 << 16, b".") for number in range((size >> 16) + 1))[:size]


def until(what: str, is_so: Callable[[], bool]) -> None:
    deadline = time.monotonic() + LIMIT_SECONDS
    while not is_so():
        assert time.monotonic() < deadline, f"waited in vain until {what}"
        time.sleep(0.1)


@dataclass
class Request:
    target: str
    method: str = "GET"
    headers: dict[str, str] = field(default_factory=dict)
    key: str | None = "ROOT"
    is_plain: bool = False

    def __str__(self) -> str:
        headers = "".join(f" +{name}" for name in self.headers if name not in WITH_CLIENT_KEY or name.endswith("-key"))
        return f"{'plain' if self.is_plain else 'S3'} {self.method} {self.target}{headers} as {self.key or 'nobody'}"


@dataclass
class Reply:
    status: int
    headers: dict[str, str]
    body: bytes

    def answer(self) -> Answer:
        """The reply as named values. The wording of errors and the layout of documents are left out."""
        answer = {"status": str(self.status)}
        if self.status >= 400:
            code = re.search(rb'<Code>(.*?)<|"code": ?"(.*?)"', self.body)
            return answer | ({"code": (code[1] or code[2]).decode()} if code else {})
        answer |= {name: value for name, value in self.headers.items() if name not in PASSING_HEADERS}
        if self.body.startswith((b"<", b"{")):
            answer.pop("content-length", None)
            answer.pop("transfer-encoding", None)
        if self.body.startswith(b"<"):
            return answer | dict(xml_values(ElementTree.fromstring(self.body), ""))
        if self.body.startswith(b"{"):
            return answer | dict(json_values([json.loads(line) for line in self.body.splitlines()], ""))
        return answer | {"sha256": hashlib.sha256(self.body).hexdigest()}


def xml_values(element: ElementTree.Element, path: str) -> Iterator[tuple[str, str]]:
    if len(element) == 0:
        yield path or "/", element.text or ""
    seen: dict[str, int] = {}
    for child in element:
        name = child.tag.rpartition("}")[2]
        seen[name] = seen.get(name, 0) + 1
        yield from xml_values(child, f"{path}/{name}" + (f"[{seen[name]}]" if seen[name] > 1 else ""))


def json_values(value: object, path: str) -> Iterator[tuple[str, str]]:
    if value and isinstance(value, dict | list):
        for name, member in value.items() if isinstance(value, dict) else enumerate(value):
            yield from json_values(member, f"{path}/{name}")
    else:
        yield path, json.dumps(value)


@dataclass
class Cluster:
    """`lode dev` with one API server and three data servers. `postgres` is the URL of a database that it may empty."""

    program: str
    folder: Path
    port_base: int
    postgres: str | None
    root_key: Credentials = field(default_factory=lambda: Credentials("ROOT", SECRETS["ROOT"]))
    options: list[str] = field(default_factory=list)
    variables: dict[str, str] = field(default_factory=dict)
    # Without a file, the servers log to the standard error of this process.
    log: IO[str] | None = None

    @property
    def catalog(self) -> str:
        return self.postgres or f"sqlite:{self.folder}/catalog.db"

    @property
    def data_servers(self) -> list[str]:
        return [f"127.0.0.1:{self.port_base + 100 + number}" for number in (1, 2, 3)]

    def environment(self) -> dict[str, str]:
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("LODE_", "MINIO_", "AWS_"))}
        root = {"LODE_ROOT_KEY": self.root_key.access_key, "LODE_ROOT_SECRET": self.root_key.secret_key}
        client = {"LODE_ACCESS_KEY": self.root_key.access_key, "LODE_SECRET_KEY": self.root_key.secret_key}
        server = {"LODE_SERVER": f"127.0.0.1:{self.port_base + 1}"}
        return inherited | root | client | server | self.variables

    def credentials(self, name: str) -> Credentials:
        return self.root_key if name == "ROOT" else Credentials(name, SECRETS[name])

    def run(self, *command: str | Path) -> str:
        done = subprocess.run(command, env=self.environment(), capture_output=True, text=True, timeout=LIMIT_SECONDS, check=False)
        assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
        return done.stdout

    def lode(self, *arguments: str | Path) -> str:
        return self.run(self.program, *arguments)

    def start(self, catalog: str | None = None) -> subprocess.Popen[bytes]:
        command = ["setpriv", "--pdeathsig", "KILL", self.program, "dev", "--api", "1", "--data", "3"]
        command += [] if catalog == "none" else ["--copies", "2"]
        command += ["--root", str(self.folder), "--port-base", str(self.port_base), "--catalog", catalog or self.catalog]
        command += ["--encryption-key", str(self.folder / "encryption.key"), *self.options]
        return subprocess.Popen(command, env=self.environment(), stdout=subprocess.DEVNULL, stderr=self.log)

    def kill_in_migration(self, is_stuck: Callable[[], bool]) -> None:
        with self.start() as process:
            try:
                until("the migration is half done", lambda: process.poll() is not None or is_stuck())
                assert process.poll() is None, "the cluster has ended while starting"
            finally:
                process.kill()

    @contextmanager
    def running(self, catalog: str | None = None) -> Iterator[None]:
        with self.start(catalog) as process:
            try:
                self.wait_until_up(process)
                yield
            finally:
                process.terminate()
        assert process.returncode == 0, f"the cluster has ended with {process.returncode}"

    def wait_until_up(self, process: subprocess.Popen[bytes]) -> None:
        def is_up() -> bool:
            assert process.poll() is None, "the cluster has ended while starting"
            try:
                return self.has_all_disks()
            except ConnectionError:
                return False

        until("the cluster is up", is_up)

    def has_all_disks(self) -> bool:
        return self.count_data_servers() == len(self.data_servers)

    def count_data_servers(self) -> int:
        return len(json.loads(self.send(Request("/cluster", is_plain=True)).body).get("data_servers", []))

    def wait_until_ready(self) -> None:
        until("the cluster is ready", lambda: self.send(Request("/readyz", is_plain=True)).status == 200)

    def send(self, request: Request, body: bytes = b"", is_chunked: bool = False) -> Reply:
        host = f"127.0.0.1:{self.port_base + (1 if request.is_plain else 201)}"
        signed = AWSRequest(request.method, f"http://{host}{request.target}", request.headers, body)
        if request.key:
            S3SigV4Auth(self.credentials(request.key), "s3", "us-east-1").add_auth(signed)
        connection = http.client.HTTPConnection(host, timeout=LIMIT_SECONDS)
        try:
            connection.request(request.method, request.target, iter([body]) if is_chunked else body or None, dict(signed.headers))
            reply = connection.getresponse()
            return Reply(reply.status, {name.lower(): value for name, value in reply.getheaders()}, reply.read())
        finally:
            connection.close()

    def expect(self, status: int, request: Request, body: bytes = b"", is_chunked: bool = False) -> Reply:
        reply = self.send(request, body, is_chunked)
        assert reply.status == status, f"{request}: {reply.status} and not {status}: {reply.body[:500]!r}"
        return reply

    def psql(self, *arguments: str | Path) -> str:
        return self.run("psql", "--no-psqlrc", "--quiet", "--tuples-only", "--set", "ON_ERROR_STOP=1", "--dbname", self.catalog, *arguments)

    def lose_catalog(self) -> None:
        if self.postgres:
            self.psql("--command", "DROP SCHEMA IF EXISTS lode CASCADE")
        for file in self.folder.glob("catalog.db*"):
            file.unlink()

    def rebuild(self, *more: str) -> None:
        self.lose_catalog()
        with self.running("none"):
            self.lode("rebuild-catalog", "--catalog", self.catalog, "--data", *self.data_servers, *more)


class OneMachine(Cluster):
    """`lode server` on six folders. Its catalog is in the first one."""

    @property
    def disks(self) -> list[Path]:
        return [self.folder / f"d{number}" for number in range(1, 7)]

    def start(self, catalog: str | None = None) -> subprocess.Popen[bytes]:
        assert catalog is None, "`lode server` finds its catalog by itself"
        command = ["setpriv", "--pdeathsig", "KILL", self.program, "server", *map(str, self.disks), "--log-level", "warn"]
        command += ["--address", f"127.0.0.1:{self.port_base + 201}", "--console-address", f"127.0.0.1:{self.port_base + 1}"]
        command += ["--encryption-key", str(self.folder / "encryption.key"), *self.options]
        return subprocess.Popen(command, env=self.environment(), stdout=subprocess.DEVNULL, stderr=self.log)

    def has_all_disks(self) -> bool:
        return self.count_data_servers() == len(self.disks)

    def lose_catalog(self) -> None:
        shutil.rmtree(self.disks[0] / "lode.sys/catalog")


@contextmanager
def opened(cluster: Cluster) -> Iterator[None]:
    """With the catalog as the release has left it."""
    if cluster.postgres:
        cluster.lose_catalog()
        cluster.psql("--file", cluster.folder / "catalog.sql")
    with cluster.running():
        cluster.wait_until_ready()
        yield


@contextmanager
def restored(cluster: Cluster) -> Iterator[None]:
    """With the backup, which lacks the last changes."""
    cluster.lose_catalog()
    if cluster.postgres:
        cluster.psql("--file", cluster.folder / "backup.sql")
    else:
        (cluster.folder / "backup.db").rename(cluster.folder / "catalog.db")
    with cluster.running():
        cluster.lode("catalog", "reconcile", "--catalog", cluster.catalog, "--data", *cluster.data_servers)
    # A running server takes some seconds to learn of the keys and settings that have come back.
    with cluster.running():
        cluster.wait_until_ready()
        yield


@contextmanager
def rebuilt(cluster: Cluster) -> Iterator[None]:
    """From the data servers alone, with their copy of the settings."""
    cluster.rebuild("--old-versions", "0")
    with cluster.running():
        cluster.wait_until_ready()
        yield


@contextmanager
def imported(cluster: Cluster) -> Iterator[None]:
    """From the data servers, with the exported settings in place of their copy."""
    cluster.rebuild("--old-versions", "unlimited", "--settings", "none")
    cluster.lode("catalog", "import-settings", cluster.folder / "settings.json", "--catalog", cluster.catalog, "--lower-old-versions")
    with cluster.running():
        cluster.wait_until_ready()
        yield


@contextmanager
def moved(cluster: Cluster) -> Iterator[None]:
    """With the catalog that the release has left in SQLite, moved to PostgreSQL."""
    cluster.lode("catalog", "move", "--catalog", f"sqlite:{cluster.folder}/catalog.db", "--to", cluster.catalog)
    with cluster.running():
        cluster.wait_until_ready()
        yield


@contextmanager
def recovered(cluster: Cluster) -> Iterator[None]:
    """Without its catalog, from the blobs and the change log. `lode server` does that by itself."""
    cluster.lose_catalog()
    if not isinstance(cluster, OneMachine):
        with cluster.running("none"):
            cluster.lode("catalog", "recover", "--catalog", cluster.catalog, "--data", *cluster.data_servers)
    with cluster.running():
        cluster.wait_until_ready()
        yield


@contextmanager
def degraded(cluster: OneMachine) -> Iterator[None]:
    """With empty disks in the place of the catalog's and one more, so that reads need the parity shards."""
    for disk in cluster.disks[:2]:
        shutil.rmtree(disk)
        disk.mkdir()
    with cluster.running():
        cluster.wait_until_ready()
        yield


# Schema 7 deletes this row. The trigger then writes more than the cache holds, so that the journal gets half a migration.
STALL_SQLITE = """
    CREATE TABLE ballast (bytes);
    CREATE VIEW endless AS WITH RECURSIVE ones AS (SELECT 1 UNION ALL SELECT 1 FROM ones) SELECT count(*) FROM ones;
    INSERT INTO uploads_to_clear VALUES ('stall');
    CREATE TRIGGER stall AFTER DELETE ON uploads_to_clear WHEN OLD.upload = 'stall'
    BEGIN INSERT INTO ballast VALUES (zeroblob(64 << 20)); SELECT * FROM endless; END"""

STALL_POSTGRES = """
    CREATE TABLE public.killed ();
    CREATE FUNCTION public.stall() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        WHILE NOT EXISTS (SELECT FROM public.killed) LOOP PERFORM pg_sleep(0.05); END LOOP;
        RETURN NULL;
    END $$;
    CREATE TRIGGER stall AFTER INSERT ON lode.schema_version FOR EACH ROW WHEN (NEW.version = 7) EXECUTE FUNCTION public.stall()"""


@contextmanager
def killed(cluster: Cluster) -> Iterator[None]:
    """With the catalog as a server leaves it that is killed while it migrates. A trigger holds the migration up until then."""
    if cluster.postgres:
        cluster.lose_catalog()
        cluster.psql("--file", cluster.folder / "catalog.sql", "--command", STALL_POSTGRES)
        sleepers = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep'"
        cluster.kill_in_migration(lambda: int(cluster.psql("--command", sleepers)) > 0)
        cluster.psql("--command", "INSERT INTO public.killed DEFAULT VALUES")
        schema = int(cluster.psql("--command", "SELECT max(version) FROM lode.schema_version"))
    else:
        file, journal = cluster.folder / "catalog.db", cluster.folder / "catalog.db-wal"
        with closing(sqlite3.connect(file)) as catalog:
            catalog.executescript(STALL_SQLITE)
        cluster.kill_in_migration(lambda: journal.exists() and journal.stat().st_size > 16 * MIB)
        with closing(sqlite3.connect(file)) as catalog:
            catalog.executescript("DROP TRIGGER stall; DROP VIEW endless; DROP TABLE ballast")
            [schema] = catalog.execute("PRAGMA user_version").fetchone()
    assert schema == 5, f"half a migration has left schema {schema}"
    with cluster.running():
        cluster.wait_until_ready()
        yield


WAYS = {way.__name__: way for way in (opened, restored, rebuilt, imported, moved, killed, recovered, degraded)}
