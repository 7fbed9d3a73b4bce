"""The real SeaweedFS, from conda-forge."""

import os
import subprocess
from pathlib import Path

from botocore.exceptions import BotoCoreError, ClientError
from harness import LIMIT, ROOT, TARGET, client, free_port, scratch, until


class Seaweed:
    """Has the root key of a `Store`."""

    def __init__(self) -> None:
        self.folder = scratch()
        self.ports = {f"{part}.port{kind}": free_port() for part in ["master", "volume", "filer", "s3"] for kind in ["", ".grpc"]}
        self.url, self.log = f"http://127.0.0.1:{self.ports['s3.port']}", self.folder / "log"
        self.s3 = client(self.url)
        self.start()

    def start(self) -> None:
        words = ["setpriv", "--pdeathsig", "KILL", TARGET / "weed/bin/weed", "-logtostderr", "server", "-dir=.", "-filer", "-s3"]
        words += ["-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none", "-s3.port.iceberg=0"]
        # Each bucket takes several volumes.
        words += ["-volume.max=500", "-master.volumeSizeLimitMB=64", *(f"-{name}={port}" for name, port in self.ports.items())]
        variables = {"AWS_ACCESS_KEY_ID": ROOT[0], "AWS_SECRET_ACCESS_KEY": ROOT[1], "HOME": str(self.folder), "PATH": os.environ["PATH"]}
        with self.log.open("a") as log:
            self.child = subprocess.Popen(words, cwd=self.folder, env=variables, stdout=log, stderr=log)
        until("SeaweedFS takes objects", self.is_ready, 2 * LIMIT)

    def is_ready(self) -> bool:
        assert self.child.poll() is None, self.log.read_text()
        try:
            if not self.s3.list_buckets()["Buckets"]:
                self.s3.create_bucket(Bucket="ready")
            self.s3.put_object(Bucket="ready", Key="ready", Body=bytes(4096))
        except (BotoCoreError, ClientError):
            return False
        return True

    def kill(self) -> None:
        self.child.kill()
        self.child.wait()
        # It also listens on a file for most ports.
        for port in self.ports.values():
            for file in Path("/tmp").glob(f"seaweedfs-*-{port}.sock"):
                file.unlink()
