"""The real mc and the real MinIO, from conda-forge."""

import json
import os
import subprocess

import urllib3
from harness import HTTP, LIMIT, ROOT, TARGET, client, free_port, scratch, until

CONDA = TARGET / "conda/bin"


class Mc:
    """Has a folder of its own, in which the alias `s` is this server."""

    def __init__(self, url, key=ROOT, insecure=False):
        self.folder = scratch()
        self.options = ["--insecure"] if insecure else []
        assert self.run("alias", "set", "s", url, *key).returncode == 0

    def start(self, *words):
        variables = {"HOME": str(self.folder), "MC_CONFIG_DIR": str(self.folder / "config"), "PATH": os.environ["PATH"]}
        pipes = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
        return subprocess.Popen([CONDA / "mc", *self.options, *words], cwd=self.folder, env=variables, text=True, **pipes)

    def run(self, *words, stdin=""):
        with self.start(*words) as child:
            try:
                output, errors = child.communicate(stdin, LIMIT)
            finally:
                child.kill()
        return subprocess.CompletedProcess(words, child.returncode, output, errors)

    def file(self, name, document):
        (self.folder / name).write_text(json.dumps(document))
        return name


class Minio:
    """Has the root key of a `Store`."""

    def __init__(self, more=None):
        folder, address = scratch(), f"127.0.0.1:{free_port()}"
        self.url, self.log = f"http://{address}", folder / "log"
        variables = {"MINIO_ROOT_USER": ROOT[0], "MINIO_ROOT_PASSWORD": ROOT[1], "MINIO_UPDATE": "off", "MINIO_BROWSER": "off"}
        variables |= {"HOME": str(folder), "PATH": os.environ["PATH"]} | (more or {})
        words = ["setpriv", "--pdeathsig", "KILL", CONDA / "minio", "server", folder / "disk", "--address", address]
        self.words, self.variables = words, variables
        self.s3 = client(self.url)
        self.start()

    def start(self):
        with self.log.open("a") as log:
            self.child = subprocess.Popen(self.words, env=self.variables, stdout=log, stderr=log)
        until("MinIO is ready", self.is_ready)

    def is_ready(self):
        assert self.child.poll() is None, self.log.read_text()
        try:
            return HTTP.request("GET", f"{self.url}/minio/health/cluster").status == 200
        except urllib3.exceptions.HTTPError:
            return False

    def kill(self):
        self.child.kill()
        self.child.wait()
