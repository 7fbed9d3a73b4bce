"""Undo and events with two API servers on PostgreSQL; the move of a history to it; and the way back for both databases."""

import json
import os
import random
import shutil
import socket
import subprocess
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from sqlite3 import IntegrityError, connect
from typing import Any

from harness import LODE, REPOSITORY, Store, client, code_of, free_port, until

SCRIPTS = REPOSITORY / "runtime-smol/src/catalog"
PORT = free_port()
POSTGRES = f"postgres://lode@127.0.0.1:{PORT}"
NOBODY = 65534


def psql(url: str, text: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["psql", "-XqAt", url, "--command", text], capture_output=True, text=True, check=False)


def sql(url: str, text: str) -> str:
    ran = psql(url, text)
    assert ran.returncode == 0, ran.stderr
    return ran.stdout.strip()


def database(name: str) -> str:
    sql(f"{POSTGRES}/postgres", f"CREATE DATABASE {name}")
    return f"{POSTGRES}/{name}"


def setUpModule() -> None:
    programs = Path(shutil.which("initdb") or max(Path("/usr/lib/postgresql").glob("*/bin/initdb"))).parent
    folder, run = tempfile.mkdtemp(), ["setpriv", "--pdeathsig", "QUIT"]
    unittest.addModuleCleanup(shutil.rmtree, folder)
    # PostgreSQL refuses to run as root.
    if os.geteuid() == 0:
        os.chown(folder, NOBODY, NOBODY)
        run += [f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]
    subprocess.run([*run, programs / "initdb", "-N", "-U", "lode", "-E", "UTF8", "--no-locale", folder], cwd="/", capture_output=True, check=True)
    words = [*run, programs / "postgres", "-D", folder, "-k", folder, "-h", "127.0.0.1", "-p", str(PORT)]
    server = subprocess.Popen(words, cwd="/", stderr=subprocess.DEVNULL)
    unittest.addModuleCleanup(server.wait)
    unittest.addModuleCleanup(server.terminate)
    until("PostgreSQL runs", lambda: psql(f"{POSTGRES}/postgres", "SELECT").returncode == 0)


def free_port_base() -> int:
    while True:
        base = random.randrange(10000, 12000)
        with suppress(OSError), ExitStack() as bound:
            for offset in (0, 1, 2, 101, 102, 103, 201, 202):
                bound.enter_context(socket.socket()).bind(("127.0.0.1", base + offset))
            return base


class Cluster(Store):
    """`lode dev` with two API servers."""

    program = LODE

    def __init__(self, catalog: str) -> None:
        self.catalog, self.base = catalog, free_port_base()
        self.both = [client(f"http://127.0.0.1:{self.base + offset}") for offset in (201, 202)]
        super().__init__()

    def spawn(self) -> None:
        self.s3, self.url, self.console = self.both[0], self.both[0].meta.endpoint_url, f"http://127.0.0.1:{self.base + 2}"
        words = ["setpriv", "--pdeathsig", "KILL", self.program, "dev", "--data", "3", "--port-base", str(self.base), "--catalog", self.catalog]
        with self.log.open("w") as log:
            self.child = subprocess.Popen(words, cwd=self.folder, env=self.variables, stdout=log, stderr=log)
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
        steps = range(13, to, -1)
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


class UndoTest(unittest.TestCase):
    def cluster(self, catalog: str) -> Cluster:
        cluster = Cluster(catalog)
        self.addCleanup(cluster.kill)
        return cluster

    def webhook(self, port: int) -> dict[int, dict[str, Any]]:
        """The objects of the events by their sequencers, in the order in which they first arrive."""
        heard = {}

        class Hook(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                for record in json.loads(self.rfile.read(int(self.headers["Content-Length"]))).get("Records", []):
                    heard.setdefault(int(record["s3"]["object"]["sequencer"], 16), record["s3"]["object"])
                self.send_response_only(204)
                self.end_headers()

        server = ThreadingHTTPServer(("127.0.0.1", port), Hook)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return heard

    def test_writers_race_and_all_is_told_kept_and_undone(self) -> None:
        cluster, port = self.cluster(database("races")), free_port()
        heard = self.webhook(port)
        cluster.bucket("photos", 3600)
        before, then = cluster.fill("photos"), cluster.moment()
        cluster.notify("photos", port)
        # Eight writers meet on each key, also on those that have no row yet.
        keys = [*before, *(f"new{number}" for number in range(12))]

        def write(number: int) -> None:
            cluster.both[number % 2].put_object(Bucket="photos", Key=keys[number // 8], Body=b"x" * number)

        with ThreadPoolExecutor(8) as pool:
            list(pool.map(write, range(8 * len(keys))))
        after, later = cluster.content("photos"), cluster.moment()
        self.assertEqual(cluster.windows()[0]["kept"]["versions"], len(before) + 7 * len(keys))
        until("all writes are told", lambda: len(heard) == 8 * len(keys))
        for key in keys[len(before) :]:
            numbers = [number for number, one in heard.items() if one["key"] == key]
            self.assertEqual((numbers, heard[numbers[-1]]["size"]), (sorted(numbers), len(after[key])))

        cluster.destroy("photos")
        until("all removals are told", lambda: len(heard) == 9 * len(keys))
        for time, content in [(then, before), (later, after), (then, before)]:
            self.assertEqual(cluster.content("photos", time), content)
            cluster.undo("photos", time)
            self.assertEqual(cluster.content("photos"), content)

    def test_versions_return_under_their_ids(self) -> None:
        cluster = self.cluster(database("versions"))
        cluster.bucket("photos", 3600)
        cluster.s3.put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Enabled"})
        for number in range(120):
            cluster.s3.put_object(Bucket="photos", Key=f"key{number % 3}", Body=b"x" * number)
        cluster.s3.put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Suspended"})
        cluster.s3.delete_object(Bucket="photos", Key="key0")
        before, then = cluster.versions("photos"), cluster.moment()
        cluster.destroy("photos")
        cluster.undo("photos", then)
        self.assertEqual(cluster.versions("photos"), before)

        cluster.lode("bucket", "set", "photos", "--old-versions", "1")
        until("old versions have gone", lambda: len(cluster.versions("photos")) == 6, 120)
        self.assertEqual(cluster.windows()[0]["kept"]["versions"], len(before) - 6)

    def test_a_history_and_its_events_move_from_sqlite(self) -> None:
        cluster, port = self.cluster("sqlite:catalog.db"), free_port()
        cluster.bucket("photos", 3600)
        cluster.notify("photos", port)
        before, then = cluster.fill("photos"), cluster.moment()
        cluster.destroy("photos")
        cluster.stop()
        self.assertIn("still kept", cluster.go_back())
        cluster.catalog = database("moved")
        cluster.lode("catalog", "move", "--catalog", "sqlite:catalog.db", "--to", cluster.catalog)
        self.assertIn("still kept", cluster.go_back())
        heard = self.webhook(port)
        cluster.start()
        until("the events from before are told", lambda: len(heard) == 2 * len(before))
        cluster.undo("photos", then)
        self.assertEqual(cluster.content("photos"), before)
        self.assertEqual(cluster.s3.head_object(Bucket="photos", Key=min(before))["Metadata"], {"of": "ada"})

    def test_a_restored_backup_gets_the_later_history_and_higher_sequences(self) -> None:
        url = database("restored")
        cluster = self.cluster(url)
        cluster.bucket("photos", 3600)
        cluster.fill("photos")
        backup = subprocess.check_output(["pg_dump", "--schema=lode", "--format=custom", url])
        before, then = cluster.fill("photos"), cluster.moment()
        cluster.destroy("photos")
        last = int(sql(url, "SELECT max(sequence) FROM lode.history"))
        sql(url, "DROP SCHEMA lode CASCADE")
        subprocess.run(["pg_restore", "--dbname", url], input=backup, check=True)
        self.assertGreater(int(sql(url, "SELECT lode.next_sequence()")), last)
        servers = [f"127.0.0.1:{cluster.base + offset}" for offset in (101, 102, 103)]
        cluster.lode("catalog", "recover", "--catalog", url, "--data", *servers, variables=cluster.variables)
        cluster.stop()
        cluster.start()
        cluster.undo("photos", then)
        self.assertEqual(cluster.content("photos"), before)

    def end_all_and_go_back(self, cluster: Cluster) -> dict[str, bytes]:
        """Returns the objects of `photos`, which an undo has brought back."""
        cluster.bucket("photos", 3600)
        before, then = cluster.fill("photos"), cluster.moment()
        cluster.fill("photos")
        cluster.destroy("photos")
        cluster.undo("photos", then)
        view = cluster.admin("GET", "view-name", bucket="photos", at=then)["name"]
        cluster.notify("photos", free_port())
        self.assertIn("still undo windows", cluster.go_back())
        cluster.lode("catalog", "set-undo", "photos", "2s", "--yes", "--catalog", cluster.catalog)
        until("nothing is kept", lambda: cluster.windows()[0]["kept"] == {"versions": 0, "bytes": 0})
        cluster.admin("PUT", "set-undo-window", bucket="photos", seconds=0)
        until("the window has passed", lambda: not cluster.windows())
        self.assertEqual(code_of(cluster.s3.list_objects_v2, Bucket=view), "NoSuchBucket")
        cluster.s3.put_bucket_notification_configuration(Bucket="photos", NotificationConfiguration={})
        self.assertIn("targets", cluster.go_back())
        cluster.admin("DELETE", "remove-target", name="hook:webhook")
        cluster.stop()
        self.assertEqual(cluster.go_back(), "")
        return before

    def test_the_way_back_opens_when_the_window_has_passed(self) -> None:
        url = database("back")
        for catalog in ["sqlite:catalog.db", url]:
            cluster = self.cluster(catalog)
            before = self.end_all_and_go_back(cluster)
            cluster.start()
            self.assertEqual(cluster.content("photos"), before)
        # Only the object that is live again still needs its parts, and all that was kept is garbage.
        self.assertEqual(sql(url, "SELECT count(*) FROM lode.piece_references"), "1")
        self.assertEqual(sql(url, "SELECT count(*) FROM lode.blobs WHERE key_id IS NULL AND garbage_since IS NULL"), "0")
