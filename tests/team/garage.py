"""The real Garage, from conda-forge: one node on 127.0.0.1."""

import functools
import os
import subprocess

from harness import CLEANUPS, LIMIT, TARGET, client, free_port, scratch, until
from services import listens

GARAGE = TARGET / "garage/bin/garage"
CONFIGURATION = """\
metadata_dir = "{folder}/meta"
data_dir = "{folder}/data"
db_engine = "sqlite"
replication_factor = 1
# Tests search the data directory for plain text.
compression_level = "none"
rpc_bind_addr = "127.0.0.1:{rpc_port}"
rpc_public_addr = "127.0.0.1:{rpc_port}"
rpc_secret = "{secret}"

[s3_api]
api_bind_addr = "127.0.0.1:{port}"
s3_region = "garage"
"""


class Garage:
    # Garage accepts only access keys of this form.
    key = ("GK" + "12" * 12, "34" * 32)

    def __init__(self) -> None:
        self.folder = scratch()
        self.log = self.folder / "log"
        self.port = free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.s3 = client(self.url, self.key, region="garage", request_checksum_calculation="when_required")

        configuration = self.folder / "garage.toml"
        configuration.write_text(CONFIGURATION.format(folder=self.folder, port=self.port, rpc_port=free_port(), secret=os.urandom(32).hex()))
        self.variables = {"GARAGE_CONFIG_FILE": str(configuration), "RUST_LOG": "warn", "PATH": os.environ["PATH"]}
        self.start()

        node = self.run("node", "id", "--quiet").stdout.partition("@")[0]
        self.run("layout", "assign", "--zone", "here", "--capacity", "10G", node)
        self.run("layout", "apply", "--version", "1")
        self.run("key", "import", "--yes", *self.key)
        self.run("key", "allow", "--create-bucket", self.key[0])

    def run(self, *words: str, may_fail: bool = False) -> subprocess.CompletedProcess[str]:
        ran = subprocess.run([GARAGE, *words], env=self.variables, capture_output=True, text=True, timeout=LIMIT, check=False)
        assert may_fail or ran.returncode == 0, ran
        return ran

    def start(self) -> None:
        with self.log.open("a") as log:
            self.child = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", GARAGE, "server"], env=self.variables, stdout=log, stderr=log)
        CLEANUPS.callback(self.kill)
        until("Garage is ready", self.is_ready)

    def is_ready(self) -> bool:
        assert self.child.poll() is None, self.log.read_text()
        return listens(self.port) and self.run("status", may_fail=True).returncode == 0

    def kill(self) -> None:
        self.child.kill()
        self.child.wait()


@functools.cache
def shared_garage() -> Garage:
    """Starts Garage on the first call. All tests in this process share it, so each needs its own bucket names."""
    return Garage()
