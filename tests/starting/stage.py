"""A folder in which shell scripts start a program named `minio`, which may be Lode."""

import contextlib
import functools
import os
import shutil
import signal
import socket
import ssl
import subprocess
import unittest

import urllib3
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from harness import LIMIT, LODE, scratch, until

assert os.getpid() == 1, "tests/starting/run starts these tests"

ROOT = ("admin", "admin-secret")
URL = "http://127.0.0.1:9000"
CONTENT = b"words that a thief of the disk would like to read"
KMS_KEY = "my-key:" + "B" * 42 + "A="

# issue NAME ISSUER [OPTION…] makes NAME.crt and NAME.key; deploy NAME FOLDER puts them where MinIO expects them.
FUNCTIONS = """
issue() {
    name=$1 by=$2; shift 2
    [ $# != 0 ] || set -- -newkey ec -pkeyopt ec_paramgen_curve:P-256
    [ $name = a.test ] && ip=,IP:127.0.0.1 || ip=
    openssl req -x509 -CA $PKI/$by.crt -CAkey $PKI/$by.key -nodes -subj /CN=$name -keyout $name.key -out $name.crt \
        -addext subjectAltName=DNS:$name$ip -addext basicConstraints=CA:FALSE "$@" 2>/dev/null
}
deploy() { mkdir -p $2; cp $1.crt $2/public.crt; cp $1.key $2/private.key; }
no_root() { unset MINIO_ROOT_USER MINIO_ROOT_PASSWORD; }
"""


@functools.cache
def authorities():
    """A folder with the CA `ca`, which the clients trust, and the intermediate one `middle`."""
    new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -addext keyUsage=keyCertSign"
    script = f"{new} -subj /CN=ca -keyout ca.key -out ca.crt; {new} -subj /CN=middle -keyout middle.key -out middle.crt"
    folder = scratch()
    subprocess.run(["sh", "-ec", f"{script} -CA ca.crt -CAkey ca.key"], cwd=folder, check=True, capture_output=True)
    return folder


def send(method, path, body=b"", key=ROOT, url=URL, headers=None, region="us-east-1"):
    request = AWSRequest(method, url + path, data=body, headers=headers or {})
    if key:
        S3SigV4Auth(Credentials(*key), "s3", region).add_auth(request)
    with urllib3.PoolManager(retries=False, timeout=LIMIT, ca_certs=str(authorities() / "ca.crt")) as pool:
        headers = {name: value.encode() for name, value in request.headers.items()}
        return pool.request(method, url + path, body=body or None, headers=headers, redirect=False)


def buckets(**how):
    answer = send("GET", "/", **how)
    assert answer.status == 200, answer.data
    return [rest.split("<")[0] for rest in answer.data.decode().split("<Name>")[1:]]


def certificate_for(name):
    """The certificate that a client gets and accepts for this host name."""
    context = ssl.create_default_context(cafile=authorities() / "ca.crt")
    with socket.create_connection(("127.0.0.1", 9000)) as plain, context.wrap_socket(plain, server_hostname=name) as secure:
        return secure.getpeercert()


class Stage(unittest.TestCase):
    program = LODE

    def setUp(self):
        self.folder, self.children = scratch(), []
        (self.folder / "bin").mkdir()
        (self.folder / "bin/minio").symlink_to(self.program)
        self.variables = {"PATH": f"{self.folder}/bin:{os.environ['PATH']}", "HOME": str(self.folder), "PKI": str(authorities())}
        self.variables |= {"MINIO_ROOT_USER": ROOT[0], "MINIO_ROOT_PASSWORD": ROOT[1], "MINIO_UPDATE": "off", "MINIO_CI_CD": "1"}
        os.mkdir("/run/secrets")
        self.addCleanup(shutil.rmtree, "/run/secrets")
        self.addCleanup(self.kill)

    def shell(self, script, status=0):
        """Runs a script to its end, and returns what it prints."""
        child = self.spawn(script, "output")
        self.assertEqual(child.wait(LIMIT), status, self.log("output"))
        return self.log("output")

    def start(self, script):
        """Runs a script whose last line is the server, until that names its address."""
        *before, last = script.strip().split("\n")
        self.server = self.spawn("\n".join([*before, f"exec env {last}"]), "log")

        def has_started():
            self.assertIsNone(self.server.poll(), self.log())
            return "API:" in self.log() or (self.program != LODE and "-quiet" in script)

        until("the server has started", has_started)

    def spawn(self, script, output):
        (self.folder / output).unlink(missing_ok=True)
        with (self.folder / output).open("w") as log:
            words = ["sh", "-ec", FUNCTIONS + script]
            self.children.append(subprocess.Popen(words, cwd=self.folder, env=self.variables, stdout=log, stderr=log, process_group=0))
        return self.children[-1]

    def kill(self):
        while self.children:
            child = self.children.pop()
            with contextlib.suppress(ProcessLookupError):
                os.killpg(child.pid, signal.SIGKILL)
            child.wait()

    def restart(self, script):
        self.kill()
        self.start(script)

    def log(self, name="log"):
        return (self.folder / name).read_text()

    def assert_says(self, text, *parts):
        for part in parts:
            self.assertIn(part, text)

    def stores(self):
        """The folders that have become disks."""
        return sorted(str(found.parent.relative_to(self.folder)) for found in self.folder.rglob("*.sys"))

    def is_readable_on_disk(self):
        return subprocess.run(["grep", "-rqsF", CONTENT, self.folder], check=False).returncode == 0

    def store_an_object(self, **how):
        self.assertIn(send("PUT", "/probe", **how).status, (200, 409))
        self.assertEqual(send("PUT", "/probe/a", CONTENT, **how).status, 200)
        self.assertEqual(send("GET", "/probe/a", **how).data, CONTENT)
