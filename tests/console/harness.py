"""Real servers, Chromium and boto3 for the tests of the console. `tests/run console` runs them.

LODE_BIN names the program, and LODE_TEST_BUS a RabbitMQ. LODE_SCREENSHOTS names a folder for pictures of each checked page.
"""

import atexit
import base64
import functools
import http.client
import json
import os
import shutil
import socket
import subprocess
import tempfile
import time
import unittest
from pathlib import Path
from urllib.parse import quote, urlencode

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError
from playwright.sync_api import expect, sync_playwright

REPOSITORY = Path(__file__).resolve().parents[2]
TARGET = REPOSITORY / os.environ.get("CARGO_TARGET_DIR", "target")
LODE = os.environ.get("LODE_BIN", str(TARGET / "debug/lode"))
ROOT = ("tester", "tester-secret")
LIMIT = 60
MIB = 1 << 20

# Browsers treat loopback as secure, and other names as most users' servers: they offer less there, and send fewer headers.
HOST = "lode.test"

expect.set_options(timeout=LIMIT * 1000)


def until(what, holds, limit=LIMIT):
    end = time.monotonic() + limit
    while not (found := holds()):
        if time.monotonic() > end:
            raise AssertionError(f"waited {limit} s in vain: {what}")
        time.sleep(0.05)
    return found


# The ports of all files must fit into the 1,200 that one run has.
PORTS_PER_FILE = 80

_given_ports = set()


def free_port():
    """Below the ports of outgoing connections, so that it is still free when a server starts again."""
    first = 24100 + os.getppid() % 3 * 1200 + int(os.environ.get("LODE_CONSOLE_FILE_NUMBER", "0")) * PORTS_PER_FILE
    for port in range(first, first + PORTS_PER_FILE):
        with socket.socket() as probe:
            if port not in _given_ports and probe.connect_ex(("127.0.0.1", port)):
                _given_ports.add(port)
                return port
    raise AssertionError("no port is free")


def scratch():
    (TARGET / "tmp").mkdir(exist_ok=True)
    folder = Path(tempfile.mkdtemp(prefix="console-", dir=TARGET / "tmp"))
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    return folder


class Process:
    """A program that can be started again. It ends with the tests, also if they are killed."""

    def __init__(self, *words, folder=None, variables=None):
        self.variables = variables or {}
        self.words, self.folder = [str(word) for word in words], folder or scratch()
        self.log = scratch() / "log"
        self.start()

    def start(self):
        variables = {"LODE_ROOT_KEY": ROOT[0], "LODE_ROOT_SECRET": ROOT[1], "PATH": f"{os.environ['PATH']}:/usr/sbin"}
        with self.log.open("a") as log:
            words = ["setpriv", "--pdeathsig", "KILL", *self.words]
            self.child = subprocess.Popen(words, cwd=self.folder, env=variables | self.variables, stdout=log, stderr=log)

    def kill(self):
        self.child.kill()
        self.child.wait()


class Server(Process):
    """A process with a console and S3."""

    def __init__(self, *words, s3_option="--address", folder=None, port=None, variables=None):
        self.port, self.s3_port = port or free_port(), free_port()
        self.url = f"http://{HOST}:{self.port}/"
        addresses = [s3_option, f"127.0.0.1:{self.s3_port}", "--console-address", f"127.0.0.1:{self.port}"]
        super().__init__(LODE, *words, *addresses, folder=folder, variables=variables)
        self.s3 = self.client(ROOT)

    def ready(self):
        def answers():
            assert self.child.poll() is None, self.log.read_text()
            try:
                return self.send("GET", "/readyz").status == 200
            except OSError:
                return False

        until("the server is ready", answers)
        return self

    def client(self, key):
        config = Config(retries={"max_attempts": 3}, s3={"addressing_style": "path"})
        url = f"http://127.0.0.1:{self.s3_port}"
        return boto3.client("s3", "us-east-1", endpoint_url=url, aws_access_key_id=key[0], aws_secret_access_key=key[1], config=config)

    def send(self, method, target, headers=None, body=None, port=None):
        connection = http.client.HTTPConnection("127.0.0.1", port or self.port, timeout=LIMIT)
        try:
            connection.request(method, target, body, headers or {})
            answer = connection.getresponse()
            answer.body = answer.read()
            return answer
        finally:
            connection.close()

    def operate(self, method, target, headers=None):
        answer = self.send(method, target, {**password(ROOT), **(headers or {})})
        assert answer.status < 300, (target, answer.body)
        return json.loads(answer.body or "null")

    def admin(self, method, call, body=None, **parameters):
        """A call of administration by the root key."""
        target = f"/console/s3?/-/admin/{call}?{urlencode(parameters, quote_via=quote)}".rstrip("?")
        answer = self.send(method, target, self.session(ROOT), body and json.dumps(body))
        assert answer.status < 300, (target, answer.body)
        return json.loads(answer.body or "null")

    def add_user(self, name, *policies):
        key = (name, f"secret-of-{name}")
        self.admin("PUT", "add-user", {"secretKey": key[1]}, accessKey=name)
        self.admin("PUT", "set-user-or-group-policy", userOrGroup=name, policyName=",".join(policies))
        return key

    def add_key(self, name, rights="read-write", **limits):
        key = (name, f"secret-of-{name}")
        self.operate("PUT", f"/keys/{name}?{urlencode({'rights': rights, **limits}, quote_via=quote)}", {"x-lode-secret": key[1]})
        return key

    def session(self, key):
        """The headers of a session."""
        answer = self.send("POST", "/session", body=json.dumps({"id": key[0], "secret": key[1]}))
        assert answer.status == 200, answer.body
        return {"x-lode-session": json.loads(answer.body)["session"], "cookie": answer.headers["set-cookie"].split(";")[0]}

    def names(self, bucket):
        pages = self.s3.get_paginator("list_objects_v2").paginate(Bucket=bucket)
        return [entry["Key"] for page in pages for entry in page.get("Contents", [])]

    def read(self, bucket, key):
        return self.s3.get_object(Bucket=bucket, Key=key)["Body"].read()

    def put(self, bucket, key, body=b"text", **more):
        return self.s3.put_object(Bucket=bucket, Key=key, Body=body, **more)


def password(key):
    return {"authorization": "Basic " + base64.b64encode(":".join(key).encode()).decode()}


def code_of(request):
    """The code with which S3 refuses this; None if it does not."""
    try:
        request()
    except ClientError as error:
        return error.response["Error"]["Code"]
    return None


@functools.cache
def shared_server():
    """One `lode server` for all tests that do not disturb it. Each has buckets and keys of its own."""
    folder = scratch()
    (folder / "encryption.key").write_bytes(subprocess.check_output([LODE, "encryption-key"], stderr=subprocess.DEVNULL))
    options = ["--audit-log", "audit.log", "--encryption-key", "encryption.key", "--no-auto-encryption"]
    server = Server("server", "d1", "d2", "d3", "--copies", "3", *options, folder=folder).ready()
    atexit.register(server.kill)
    return server


@functools.cache
def browser():
    playwright = sync_playwright().start()
    atexit.register(playwright.stop)
    program = shutil.which("chromium")
    assert program, "chromium is missing: apt-get install chromium, or run tests/run"
    rules = f"--host-resolver-rules=MAP {HOST} 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"
    return playwright.chromium.launch(executable_path=program, args=[rules, "--no-proxy-server", "--disable-gpu"])


class Browsing(unittest.TestCase):
    """A test with a new browser profile. It fails if the browser logs an error that it has not expected."""

    def setUp(self):
        self.context = browser().new_context(viewport={"width": 1360, "height": 860}, ignore_https_errors=True, locale="en-GB")
        self.context.set_default_timeout(LIMIT * 1000)
        self.addCleanup(self.context.close)
        self.errors, self.expected_errors = [], []
        self.context.on("console", lambda message: message.type in ("error", "warning") and self.errors.append(message.text))
        self.context.on("weberror", lambda error: self.errors.append(str(error.error)))
        self.page = self.context.new_page()
        self.dialog, self.main = self.page.get_by_role("dialog"), self.page.get_by_role("main")

    def tearDown(self):
        self.assertEqual([error for error in self.errors if not any(part in error for part in self.expected_errors)], [])

    def own(self, process):
        self.addCleanup(process.kill)
        return process

    def new_bucket(self, **options):
        """A bucket on the shared server, with the name of the test."""
        self.server = shared_server()
        self.s3, self.bucket = self.server.s3, self._testMethodName[5:60].replace("_", "-").strip("-")
        self.s3.create_bucket(Bucket=self.bucket, **options)
        return self.bucket

    def log_in(self, address="", key=ROOT, url=None):
        self.url = url or self.server.url
        self.page.goto(self.url + address)
        self.page.get_by_label("Access key").fill(key[0])
        self.page.get_by_label("Secret key").fill(key[1])
        self.page.keyboard.press("Enter")
        expect(self.button("Log out")).to_be_visible()
        self.settled()

    def go(self, address):
        self.page.evaluate(
            "address => new Promise(moved => { addEventListener('hashchange', moved, { once: true }); location.hash = address })", address
        )
        self.settled()

    def settled(self):
        expect(self.page.locator("main:not([aria-busy]) h1")).to_be_visible()

    def button(self, name, within=None):
        return (within or self.page).get_by_role("button", name=name, exact=True)

    def link(self, name):
        return self.main.get_by_role("link", name=name, exact=True)

    def fill(self, values, within=None):
        for label, value in values.items():
            (within or self.dialog).get_by_label(label, exact=True).fill(value)

    def sections(self):
        return self.page.get_by_role("navigation", name="Main").get_by_role("link")

    def confirm(self, name):
        self.button(name, self.dialog).click()
        expect(self.dialog).to_have_count(0)

    def row(self, text):
        return self.main.get_by_role("row").filter(has_text=text)

    def take_key(self):
        """Reads the new access key from its dialog, and closes that."""
        key = tuple(self.dialog.get_by_role("group", name=name).text_content() for name in ("Access key", "Secret key"))
        self.confirm("Done")
        self.assertNotIn(key[1], self.page.content())
        return key

    def writing(self, key, name="a"):
        """The error code of an upload to the test's bucket; None if it succeeds."""
        return code_of(lambda: self.server.client(key).put_object(Bucket=self.bucket, Key=name, Body=b""))

    def sees(self, text, within=None):
        expect((within or self.page).get_by_text(text).first).to_be_visible()

    def sees_health(self, text):
        """Other files may fill the disk of the tests. Then the warning about that must be the only finding."""
        disk, verdict = shutil.disk_usage(TARGET / "tmp"), self.page.locator(".verdict")
        shown = verdict.get_by_text(text)
        if disk.free < disk.total / 8:
            shown = shown.or_(verdict.filter(has_text="Less than a tenth of the space", has_not=self.page.locator("strong")))
        expect(shown.first).to_be_visible()

    def check(self, title):
        """The page as it is now fits a phone, and axe finds nothing serious: light and wide, then dark and narrow."""
        if not self.page.evaluate("Boolean(window.axe)"):
            self.page.evaluate((TARGET / "console/node_modules/axe-core/axe.min.js").read_text() + "; null")
        pictures, usual = os.environ.get("LODE_SCREENSHOTS"), self.page.viewport_size
        views = [("dark", 375), ("light", usual["width"])]
        for theme, width in ([("light", 375), ("dark", usual["width"])] if pictures else []) + views:
            self.page.emulate_media(color_scheme=theme)
            self.page.set_viewport_size({**usual, "width": width})
            if pictures:
                self.page.screenshot(path=f"{pictures}/{title}-{theme}-{width}.png", full_page=not self.dialog.count())
            self.assertLessEqual(self.page.evaluate("document.documentElement.scrollWidth"), width, title)
            found = self.page.evaluate("axe.run({ preload: false, resultTypes: ['violations'] }).then(found => found.violations)")
            serious = [(one["id"], one["nodes"][0]["html"]) for one in found if one["impact"] in ("serious", "critical")]
            self.assertEqual(serious, [], f"{title}, {theme}")


def page_of(bucket, tab="", **parameters):
    return f"#/buckets/{bucket}{tab and '/'}{tab}?{urlencode(parameters, quote_via=quote)}".rstrip("?")
