"""The real Ceph RGW, from Debian: a monitor, an OSD that keeps its data in memory, and the gateway, all on 127.0.0.1."""

import functools
import os
import subprocess
import uuid

from botocore.exceptions import BotoCoreError, ClientError
from harness import CLEANUPS, LIMIT, ROOT, client, free_port, scratch, until

CONFIGURATION = """\
[global]
fsid = {fsid}
mon host = {monitor}
public addr = 127.0.0.1
cluster addr = 127.0.0.1
ms bind msgr1 = false
ms async op threads = 1
auth cluster required = none
auth service required = none
auth client required = none
# The gateway's default mode needs authentication.
ms mon client mode = crc
keyring = {folder}/keyring
run dir = {folder}
crash dir = {folder}
log file = {folder}/$name.log
mon cluster log file = {folder}/cluster.log
admin socket = ""
mon data = {folder}/mon
mon data avail crit = 0
paxos propose interval = 0.05
osd data = {folder}/osd
osd objectstore = memstore
memstore device bytes = 4294967296
osd pool default size = 1
osd pool default pg num = 1
osd pool default pgp num = 1
osd pool default pg autoscale mode = off
osd crush chooseleaf type = 0
rgw data = {folder}
rgw frontends = beast endpoint=127.0.0.1:{port}
rgw thread pool size = 16
# Without this, requests that mention encryption need TLS.
rgw crypt require ssl = false
"""


class Ceph:
    """`kill` and `start` affect only the gateway, so the data stays."""

    key = ROOT

    def __init__(self) -> None:
        self.folder = scratch()
        self.log = self.folder / "log"
        port = free_port()
        self.url = f"http://127.0.0.1:{port}"
        self.s3 = client(self.url, request_checksum_calculation="when_required")

        fsid = str(uuid.uuid4())
        monitor = f"[v2:127.0.0.1:{free_port()}]"
        configuration = self.folder / "ceph.conf"
        configuration.write_text(CONFIGURATION.format(fsid=fsid, monitor=monitor, folder=self.folder, port=port))
        self.variables = {"CEPH_CONF": str(configuration), "HOME": str(self.folder), "PATH": os.environ["PATH"]}

        self.run("monmaptool", "--create", "--fsid", fsid, "--addv", "a", monitor, "monmap")
        self.run("ceph-mon", "--id", "a", "--mkfs", "--monmap", "monmap")
        self.daemons = [self.spawn("ceph-mon", "--id", "a")]

        osd_uuid = str(uuid.uuid4())
        (self.folder / "osd").mkdir()
        self.run("ceph", "osd", "new", osd_uuid)
        self.run("ceph-osd", "--id", "0", "--mkfs", "--osd-uuid", osd_uuid)
        self.daemons.append(self.spawn("ceph-osd", "--id", "0"))

        self.run("radosgw-admin", "user", "create", "--uid=tester", "--display-name=Tester", "--access-key", ROOT[0], "--secret", ROOT[1])
        self.start()

    def run(self, *words: str) -> None:
        command = ["setpriv", "--pdeathsig", "KILL", *words]
        ran = subprocess.run(command, cwd=self.folder, env=self.variables, capture_output=True, text=True, timeout=3 * LIMIT, check=False)
        assert ran.returncode == 0, ran

    def spawn(self, *words: str) -> subprocess.Popen:
        command = ["setpriv", "--pdeathsig", "KILL", *words, "--foreground"]
        with self.log.open("a") as log:
            child = CLEANUPS.enter_context(subprocess.Popen(command, cwd=self.folder, env=self.variables, stdout=log, stderr=log))
        CLEANUPS.callback(child.kill)
        return child

    def start(self) -> None:
        self.gateway = self.spawn("radosgw")
        until("Ceph accepts objects", self.is_ready, 3 * LIMIT)

    def is_ready(self) -> bool:
        assert self.gateway.poll() is None, self.log.read_text()
        try:
            # The first bucket and object create their pools.
            self.s3.create_bucket(Bucket="ready")
            self.s3.put_object(Bucket="ready", Key="ready", Body=b"ready")
        except (BotoCoreError, ClientError):
            return False
        return True

    def kill(self) -> None:
        self.gateway.kill()
        self.gateway.wait()


@functools.cache
def shared_ceph() -> Ceph:
    """Starts Ceph on the first call. All tests in this process share it, so each needs its own bucket names."""
    return Ceph()
