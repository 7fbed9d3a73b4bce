"""Upgrades stores of the previous release as the manual describes it, while clients write and read.

Clients may get 503 or no response during a restart. Every other error fails the test, and so does a read that contradicts an
acknowledged write. LODE_PREVIOUS_BIN names the binary of the previous release, and LODE_BIN the new one.
`tests/run --all upgrade` builds both, and runs this file.
"""

import json
import os
import random
import shutil
import subprocess
import sys
import time
import unittest
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import services
import urllib3
from harness import HTTP, LIMIT, LODE, REPOSITORY, ROOT, client, free_port, scratch, until

sys.path.append(str(REPOSITORY / "tests/ansible"))
from load import BUCKET, Ledger, Load, call, digest

PREVIOUS = os.environ["LODE_PREVIOUS_BIN"]
CLIENTS_PER_SERVER = 16
PART_BYTES = 5 << 20


def free_address() -> str:
    return f"127.0.0.1:{free_port()}"


class Server:
    """A process that keeps its arguments and addresses when it is started with another binary."""

    def __init__(self, test: unittest.TestCase, arguments: list[str], variables: dict[str, str], address: str) -> None:
        self.test = test
        self.arguments = arguments
        self.variables = {"LODE_ROOT_KEY": ROOT[0], "LODE_ROOT_SECRET": ROOT[1], "PATH": os.environ["PATH"]} | variables
        # Where it serves /readyz and the `lode` commands.
        self.address = address
        self.folder = scratch()
        self.log = self.folder / "log"

    def spawn(self, program: str, *options: str) -> None:
        command = ["setpriv", "--pdeathsig", "KILL", program, *self.arguments, *options]
        with self.log.open("a") as log:
            self.child = self.test.enterContext(subprocess.Popen(command, cwd=self.folder, env=self.variables, stdout=log, stderr=log))
        self.test.addCleanup(self.child.kill)

    def is_ready(self) -> bool:
        assert self.child.poll() is None, self.log.read_text()
        try:
            return HTTP.request("GET", f"http://{self.address}/readyz").status == 200
        except urllib3.exceptions.HTTPError:
            return False

    def lode(self, program: str, *arguments: str) -> subprocess.CompletedProcess[str]:
        variables = {"LODE_SERVER": self.address, "LODE_ACCESS_KEY": ROOT[0], "LODE_SECRET_KEY": ROOT[1]}
        return subprocess.run([program, *arguments], env=variables, capture_output=True, text=True, check=False)


def start(servers: list[Server], program: str, *options: str) -> None:
    for server in servers:
        server.spawn(program, *options)
    for server in servers:
        until(f"the server with the log {server.log} is ready", server.is_ready)


def stop(servers: list[Server]) -> None:
    for server in servers:
        server.child.terminate()
    for server in servers:
        assert server.child.wait(LIMIT) == 0, server.log.read_text()


class Upgrade(unittest.TestCase):
    def setUp(self) -> None:
        self.ledger = Ledger()
        self.s3_addresses: list[str] = []

    def cluster_variables(self) -> dict[str, str]:
        return {"RABBITMQ_SERVER": services.Broker(self).url, "LODE_CATALOG": services.database(self)}

    def machine(self, arguments: list[str], variables: dict[str, str]) -> Server:
        console = free_address()
        self.s3_addresses.append(free_address())
        return Server(self, ["server", *arguments, "--address", self.s3_addresses[-1], "--console-address", console], variables, console)

    def api_server(self, variables: dict[str, str]) -> Server:
        address = free_address()
        self.s3_addresses.append(free_address())
        return Server(self, ["api", "--listen", address, "--s3", self.s3_addresses[-1]], variables, address)

    def data_server(self, variables: dict[str, str]) -> Server:
        address = free_address()
        return Server(self, ["data", "--listen", address, "--root", "disk"], variables, address)

    def use_erasure_coding(self, server: Server) -> None:
        until("all six disks have joined", lambda: server.lode(PREVIOUS, "status").stdout.count(" live ") == 6)
        changed = server.lode(PREVIOUS, "redundancy", "set", "4+2", "--yes")
        self.assertEqual(changed.returncode, 0, changed)

    @contextmanager
    def under_load(self, server: Server) -> Iterator[Load]:
        """The body upgrades the store. A multipart upload stays open meanwhile."""
        s3 = client(f"http://{self.s3_addresses[0]}")
        s3.create_bucket(Bucket=BUCKET)
        windowed = server.lode(PREVIOUS, "bucket", "set", BUCKET, "--undo", "1h")
        self.assertEqual(windowed.returncode, 0, windowed)
        upload = {"Key": "multipart", "UploadId": call(s3.create_multipart_upload, Key="multipart")["UploadId"]}
        bodies = [random.randbytes(PART_BYTES) for _ in range(2)]
        parts = [{"PartNumber": 1, "ETag": call(s3.upload_part, **upload, PartNumber=1, Body=bodies[0])["ETag"]}]

        clients = {f"{address}-{n}": client(f"http://{address}") for address in self.s3_addresses for n in range(CLIENTS_PER_SERVER)}
        began = time.monotonic()
        with Load(self.ledger, clients) as load:
            self.await_writes(load)
            yield load
            self.await_writes(load)
            pause = load.longest_pause(list(clients), began)

        parts.append({"PartNumber": 2, "ETag": call(s3.upload_part, **upload, PartNumber=2, Body=bodies[1])["ETag"]})
        call(s3.complete_multipart_upload, **upload, MultipartUpload={"Parts": parts})
        self.ledger.allowed["multipart"] = {digest(b"".join(bodies))}
        print(f"\n{self.ledger.acknowledged} acknowledged writes; the longest pause of a client was {pause:.1f} s")

    def await_writes(self, load: Load) -> None:
        since = time.monotonic()
        until("all clients can write", lambda: load.errors or load.is_flowing(list(load.times), since))

    def check(self, servers: list[Server]) -> None:
        for address in self.s3_addresses:
            s3 = client(f"http://{address}")
            self.assertEqual([problem for key in self.ledger.allowed if (problem := self.ledger.mismatch(s3, key))], [])
        for server in servers:
            self.assertEqual(server.lode(LODE, "unreadable").returncode, 0)
            self.await_health(server)

    def await_health(self, server: Server) -> None:
        def causes() -> set[str]:
            return {finding["cause"] for finding in json.loads(server.lode(LODE, "status", "--json").stdout)["verdict"]}

        # The tests have only one PostgreSQL server.
        expected = {"no_synchronous_standby"} if "LODE_CATALOG" in server.variables else set()
        try:
            until("the status reports no problem", lambda: causes() <= expected, 3 * LIMIT)
        except AssertionError:
            self.fail(server.lode(LODE, "status").stdout)

    def test_one_machine(self) -> None:
        machine = self.machine(["d{1...6}", "--catalog-copies=3"], {})
        start([machine], PREVIOUS)
        with self.under_load(machine):
            stop([machine])
            start([machine], LODE)
        self.check([machine])

        # A recovery has to understand what both releases have written.
        stop([machine])
        for catalog in machine.folder.glob("d?/lode.sys/catalog*"):
            shutil.rmtree(catalog)
        start([machine], LODE)
        self.assertIn("the catalog was rebuilt", machine.log.read_text())
        self.check([machine])

    def test_three_machines(self) -> None:
        variables = self.cluster_variables()
        cluster_key = Path(scratch(), "cluster.key")
        cluster_key.touch(0o600)
        cluster_key.write_bytes(subprocess.check_output([PREVIOUS, "cluster-key"]))
        shared = ["d1", "d2", f"--cluster-key={cluster_key}"]
        machines = [self.machine([*shared, f"--machine={name}", f"--cluster-address={free_address()}"], variables) for name in "abc"]
        start(machines, PREVIOUS)
        self.use_erasure_coding(machines[0])
        with self.under_load(machines[0]):
            stop(machines)
            start(machines, LODE)
        self.check(machines)

    def test_separate_servers(self) -> None:
        variables = self.cluster_variables() | {"LODE_CLUSTER_KEY": random.randbytes(32).hex()}
        data_servers = [self.data_server(variables) for _ in range(6)]
        api_servers = [self.api_server(variables) for _ in range(2)]
        start(data_servers + api_servers, PREVIOUS)
        self.use_erasure_coding(api_servers[0])
        with self.under_load(api_servers[0]) as load:
            for data_server in data_servers:
                stop([data_server])
                start([data_server], LODE)
                self.await_writes(load)
            stop(api_servers)
            start(api_servers, LODE)
        self.check(api_servers)


if __name__ == "__main__":
    unittest.main(verbosity=2)
