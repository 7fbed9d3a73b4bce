"""A real `lode server` for the tests of users and their rights, and clients for it. `tests/team/run` runs the tests.

The files `all_*.py` need programs from conda-forge, or minutes: only `--all` runs them. LODE_BIN names the program.
"""

import atexit
import json
import os
import random
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from urllib.parse import quote, urlencode

import boto3
import urllib3
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials
from botocore.exceptions import ClientError

REPOSITORY = Path(__file__).resolve().parents[2]
TARGET = REPOSITORY / os.environ.get("CARGO_TARGET_DIR", "target")
LODE = os.environ.get("LODE_BIN", str(TARGET / "release/lode"))
ROOT = ("tester", "tester-secret")
LIMIT = 60
# Some tests have a short version for CI, and a full one for `tests/run --all`.
IS_ALL = bool(os.environ.get("LODE_TEST_ALL"))
HTTP = urllib3.PoolManager(retries=False, timeout=LIMIT, maxsize=8)

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
_session = boto3.session.Session()

# Holds the ports, directories and servers that last as long as this process runs tests.
CLEANUPS = ExitStack()
atexit.register(CLEANUPS.close)


def until(what, holds, limit=LIMIT):
    end = time.monotonic() + limit
    while not (found := holds()):
        if time.monotonic() > end:
            raise AssertionError(f"waited {limit} s in vain: {what}")
        time.sleep(0.05)
    return found


def free_port():
    """It stays bound without listening, so no other program gets it while a server restarts."""
    kept = CLEANUPS.enter_context(socket.socket())
    kept.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    kept.bind(("127.0.0.1", 0))
    return kept.getsockname()[1]


def free_port_base() -> int:
    """Reserves the ports of `lode dev --port-base`, for two API servers and up to three data servers."""
    while True:
        # This range is below the ports that the system hands out.
        base = random.randrange(10000, 12000)
        with suppress(OSError), ExitStack() as reserved:
            for offset in (0, 1, 2, 101, 102, 103, 201, 202):
                kept = reserved.enter_context(socket.socket())
                # Without SO_REUSEADDR, binding fails if another test has reserved the port. Setting it afterwards admits the server.
                kept.bind(("127.0.0.1", base + offset))
                kept.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            CLEANUPS.push(reserved.pop_all())
            return base


def scratch():
    (TARGET / "tmp").mkdir(exist_ok=True)
    folder = Path(tempfile.mkdtemp(prefix="team-", dir=TARGET / "tmp"))
    CLEANUPS.callback(shutil.rmtree, folder, ignore_errors=True)
    return folder


def client(url, key=ROOT, service="s3", region="us-east-1", **config):
    """A key is an id and a secret, and perhaps a session token."""
    names = dict(zip(["aws_access_key_id", "aws_secret_access_key", "aws_session_token"], key, strict=False))
    config = {"retries": {"total_max_attempts": 1}, "s3": {"addressing_style": "path"}} | config
    return _session.client(service, endpoint_url=url, region_name=region, config=Config(**config), **names)


def signed(method, url, key=ROOT, body=b"", headers=None, region="us-east-1"):
    """Sends a request with a signature of version 4, or without a key."""
    request = AWSRequest(method, url, data=body, headers=headers or {})
    if key:
        S3SigV4Auth(Credentials(*key), "s3", region).add_auth(request)
    return HTTP.request(method, url, body=body or None, headers=dict(request.headers), redirect=False)


def code_of(call, **arguments):
    """The code of the error that a call of boto3 gets, or None."""
    try:
        call(**arguments)
    except ClientError as error:
        return error.response["Error"]["Code"]
    return None


def policy(*statements):
    """Each statement is an effect, actions, and resources without `arn:aws:s3:::`."""
    def statement(effect, actions, *resources):
        return {"Effect": effect, "Action": actions} | ({"Resource": [f"arn:aws:s3:::{one}" for one in resources]} if resources else {})

    return {"Version": "2012-10-17", "Statement": [statement(*one) for one in statements]}


class Store:
    """`lode server` with these folders and options. It ends with the tests, also if they are killed."""

    # The command that starts the server, such as one that changes what it sees of the machine.
    launcher: Sequence[str] = ()

    def __init__(self, *words, variables=None):
        self.folder, self.words = scratch(), words or ["disk"]
        self.log = self.folder / "log"
        self.url, self.console = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
        self.variables = {"LODE_ROOT_KEY": ROOT[0], "LODE_ROOT_SECRET": ROOT[1], "PATH": os.environ["PATH"]} | (variables or {})
        self.s3 = client(self.url)
        self.start()

    def spawn(self):
        addresses = ["--address", self.url.removeprefix("http://"), "--console-address", self.console.removeprefix("http://")]
        words = [*self.launcher, "setpriv", "--pdeathsig", "KILL", LODE, "server", *map(str, self.words), *addresses]
        with self.log.open("a") as log:
            self.child = subprocess.Popen(words, cwd=self.folder, env=self.variables, stdout=log, stderr=log)

    def start(self):
        def is_ready():
            assert self.child.poll() is None, self.log.read_text()
            try:
                return HTTP.request("GET", f"{self.console}/readyz").status == 200
            except urllib3.exceptions.HTTPError:
                return False

        self.spawn()
        until("the store is ready", is_ready)

    def stop(self):
        self.child.terminate()
        assert self.child.wait(LIMIT) == 0, self.log.read_text()

    def kill(self):
        self.child.kill()
        self.child.wait()

    def lode(self, *words, key=ROOT, status=0, stdin="", variables=None):
        """Runs a command, and returns all that it prints."""
        known = {"LODE_SERVER": self.console, "LODE_ACCESS_KEY": key[0], "LODE_SECRET_KEY": key[1]} | (variables or {})
        ran = subprocess.run([LODE, *map(str, words)], input=stdin, env=known, cwd=self.folder, capture_output=True, text=True, check=False)
        assert ran.returncode == status, ran
        return ran.stdout + ran.stderr

    def call(self, method, call, body=None, key=ROOT, **query):
        """A call of administration, without MinIO's encryption. Returns the status and the JSON."""
        url = f"{self.url}/-/admin/{call}?{urlencode(query, quote_via=quote)}".rstrip("?")
        answer = signed(method, url, key, b"" if body is None else json.dumps(body).encode())
        return answer.status, json.loads(answer.data or "null")

    def admin(self, method, call, body=None, key=ROOT, **query):
        """The same for a call that must succeed. Returns the JSON."""
        status, answer = self.call(method, call, body, key, **query)
        assert status < 300, (call, status, answer)
        return answer

    def user(self, name, *policies):
        """Adds a user with these policies, each a name or a document. Returns their key."""
        key, names = (name, f"secret-of-{name}"), []
        self.admin("PUT", "add-user", {"secretKey": key[1]}, accessKey=name)
        for number, one in enumerate(policies):
            names.append(one if isinstance(one, str) else f"{name}-{number}")
            if not isinstance(one, str):
                self.admin("PUT", "add-canned-policy", one, name=names[-1])
        self.admin("PUT", "set-user-or-group-policy", userOrGroup=name, policyName=",".join(names))
        return key
