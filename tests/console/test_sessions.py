"""Who gets in: sessions, every route with every kind of key, other origins, and nginx in front."""

import json
import os
import re
import subprocess
import time
import unittest
from urllib.parse import quote

from harness import (
    HOST,
    LODE,
    MIB,
    REPOSITORY,
    ROOT,
    Browsing,
    Process,
    Server,
    expect,
    free_port,
    page_of,
    password,
    scratch,
    shared_server,
    until,
)
from openapi_spec_validator import validate

ALL, KEYS, READERS, ROOT_ONLY, NOBODY = "nobody stranger reader root", "stranger reader root", "reader root", "root", ""

# Each route with its examples, and the sessions that get neither 401 nor 403. The reader may read `objects` and `routes`.
ROUTES = {
    "GET /": {"/": ALL},
    "GET /console/files/{name}": {"/console/files/app.js": ALL},
    "GET /oauth_callback": {"/oauth_callback?code=a&state=b": ALL},
    "GET /console/sign-on": {"/console/sign-on": ALL},
    "POST /console/sign-on": {"/console/sign-on": ALL},
    "GET /healthz": {"/healthz": ALL},
    "GET /readyz": {"/readyz": ALL},
    "POST /session": {"/session": ALL},
    "DELETE /session": {"/session": ALL},
    "GET /session": {"/session": KEYS},
    "GET /metrics": {"/metrics": KEYS},
    "GET /openapi.json": {"/openapi.json": KEYS},
    "GET /access": {"/access": KEYS},
    "POST /console/rights": {"/console/rights": KEYS},
    "POST /console/zip": {"/console/zip": KEYS},
    "POST /console/link": {"/console/link?bucket=routes&key=a&seconds=60": KEYS},
    "GET /console/s3": {
        "/console/s3?/": KEYS,
        "/console/s3?/routes?list-type=2": READERS,
        "/console/s3?/routes/a": READERS,
        "/console/s3?/routes/a?x-lode-locate=parts": READERS,
        "/console/s3?/routes?policy": READERS,
        "/console/s3?/-/admin/whoami": KEYS,
        "/console/s3?/-/admin/list-users": ROOT_ONLY,
    },
    "PUT /console/s3": {"/console/s3?/routes/b": ROOT_ONLY, "/console/s3?/routes?policy": ROOT_ONLY, "/console/s3?/routes-new": ROOT_ONLY},
    "POST /console/s3": {
        "/console/s3?/routes/b?uploads": ROOT_ONLY,
        "/console/s3?/routes?delete": ROOT_ONLY,
        "/console/s3?/routes": NOBODY,
    },
    "DELETE /console/s3": {"/console/s3?/routes/b": ROOT_ONLY, "/console/s3?/routes-new": ROOT_ONLY},
    **{f"{method} /s3/{{target}}": {"/s3/routes/a": NOBODY} for method in ["GET", "PUT", "POST", "DELETE"]},
    "GET /objects/": {"/objects/": READERS},
    "GET /objects/{key}": {"/objects/a": READERS},
    "GET /locate/{key}": {"/locate/a": READERS},
    "GET /versions/{key}": {"/versions/a": READERS},
    "PUT /objects/{key}": {"/objects/b": ROOT_ONLY},
    "DELETE /objects/{key}": {"/objects/b": ROOT_ONLY},
    "GET /console/traffic": {"/console/traffic": ROOT_ONLY},
    "GET /cluster": {"/cluster": ROOT_ONLY},
    **{f"{method} /cluster/{{server}}/drain": {"/cluster/data.test%3A1/drain": ROOT_ONLY} for method in ["GET", "POST", "DELETE"]},
    **{f"{method} /cluster/{{server}}/scrub": {"/cluster/data.test%3A1/scrub": ROOT_ONLY} for method in ["GET", "POST"]},
    **{f"{method} /cluster/{{server}}/forget": {"/cluster/data.test%3A1/forget?wrong": ROOT_ONLY} for method in ["GET", "POST"]},
    "POST /cluster/{server}/replace": {"/cluster/data.test%3A1/replace": ROOT_ONLY},
    **{f"{method} /rebalancing/pause": {"/rebalancing/pause?wrong": ROOT_ONLY} for method in ["POST", "DELETE"]},
    "GET /redundancy": {"/redundancy": ROOT_ONLY},
    "PUT /redundancy": {"/redundancy?to=inherit&bucket=routes": ROOT_ONLY},
    "GET /buckets": {"/buckets": ROOT_ONLY, "/buckets?sizes": ROOT_ONLY},
    "PUT /buckets/{bucket}": {"/buckets/routes?quota=none": ROOT_ONLY, "/buckets/routes?public=none": ROOT_ONLY},
    "GET /keys": {"/keys": ROOT_ONLY},
    "PUT /keys/{id}": {"/keys/unlimited?rights=read-write": ROOT_ONLY},
    "DELETE /keys/{id}": {"/keys/unlimited": ROOT_ONLY},
    "PUT /access": {"/access?key=required": ROOT_ONLY},
}


class Routes(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = shared_server()
        cls.server.s3.create_bucket(Bucket="routes")
        cls.server.put("routes", "a")
        cls.server.put("objects", "a")
        cls.reader = ("reader", "secret-of-reader")
        cls.server.operate("PUT", "/keys/reader?rights=read-only&bucket=routes&bucket=objects", {"x-lode-secret": cls.reader[1]})
        cls.keys = {"stranger": cls.server.add_key("stranger", bucket="another"), "reader": cls.reader, "root": ROOT}
        cls.sessions = cls.new_sessions()

    @classmethod
    def new_sessions(cls):
        return {"nobody": {}, **{name: cls.server.session(key) for name, key in cls.keys.items()}}

    def test_each_route_opens_only_for_those_in_the_table(self):
        document = self.server.operate("GET", "/openapi.json")
        validate(document)
        self.assertCountEqual(ROUTES, [f"{method.upper()} {path}" for path, methods in document["paths"].items() for method in methods])
        for route, examples in ROUTES.items():
            sessions = self.new_sessions() if route == "DELETE /session" else self.sessions
            for target, expected in examples.items():
                answers = {name: self.server.send(route.split()[0], target, headers) for name, headers in sessions.items()}
                with self.subTest(route, target=target):
                    self.assertEqual(" ".join(name for name, answer in answers.items() if answer.status not in (401, 403)), expected)
                    self.assertFalse([name for name, answer in answers.items() if answer.status >= 500 or b"no_such_path" in answer.body])

    def test_no_route_takes_a_session_from_another_origin(self):
        for route, examples in ROUTES.items():
            for told in [{"origin": f"http://127.0.0.1:{self.server.s3_port}"}, {"origin": "null"}, {"sec-fetch-site": "same-site"}]:
                answer = self.server.send(route.split()[0], next(iter(examples)), {**self.sessions["root"], **told})
                self.assertIn(answer.status, (401, 403), (route, told))

    def test_half_of_a_session_opens_nothing(self):
        root, reader = self.sessions["root"], self.sessions["reader"]
        claim = root["x-lode-session"]
        longer = re.sub(r"~\d", "~9", claim, count=1)
        for headers in [
            {"cookie": root["cookie"]},
            {"x-lode-session": claim},
            {**reader, "x-lode-session": claim},
            {**root, "x-lode-session": longer},
        ]:
            for target in ["/keys", "/console/s3?/routes/a"]:
                self.assertEqual(self.server.send("GET", target, headers).status, 401, headers)
        self.assertEqual(self.server.send("GET", "/console/s3?/routes/a", password(ROOT)).status, 401)
        for method, target in [("DELETE", "/console/s3?/routes/a?"), ("GET", "/console/s3?/routes/a?"), ("GET", "/keys?")]:
            answer = self.server.send(method, f"{target}x-lode-session={quote(claim)}", {"cookie": root["cookie"]})
            self.assertIn(answer.status, (401, 403), target)
        among_others = {**root, "cookie": f"name=é; {reader['cookie']}; {root['cookie']}".encode()}
        self.assertEqual(self.server.send("GET", "/keys", among_others).status, 200)

    def test_requests_are_in_the_audit_log_without_secrets(self):
        answer = self.server.send("GET", "/console/s3?/routes/missing", {**self.sessions["reader"], "x-lode-quiet": "1"})
        self.assertEqual((answer.status, answer.headers["lode-status"]), (200, "404"))
        log = self.server.folder / "audit.log"
        until("the request is logged", lambda: '"key":"missing"' in log.read_text())
        lines = [json.loads(line) for line in log.read_text().splitlines()]
        told = {(line["client"], line["method"], line["operation"], line["status"]) for line in lines}
        self.assertLessEqual({("reader", "POST", "session", 200), ("reader", "GET", "GetObject", 404)}, told)
        for secret in [self.reader[1], self.sessions["reader"]["x-lode-session"], self.sessions["reader"]["cookie"]]:
            self.assertNotIn(secret, log.read_text())


class Sessions(Browsing):
    def test_logging_in_and_out(self):
        self.server = shared_server()
        loaded = []
        self.page.on("response", lambda answer: loaded.append(answer))
        self.page.goto(self.server.url)
        self.page.get_by_label("Access key").fill(ROOT[0])
        self.page.get_by_label("Secret key").fill("a wrong secret")
        self.button("Log in").click()
        self.expected_errors.append("status of 401")
        self.sees("its secret is wrong")
        self.check("login")
        self.log_in("#/")
        self.sees("Traffic")
        sizes = {answer.url: len(answer.body()) for answer in loaded}
        print(f"the login and the overview have {sum(sizes.values()) // 1024} KiB")
        self.assertLess(sum(sizes.values()), 150 * 1024)
        self.assertEqual([url for url in sizes if not url.startswith(self.server.url)], [])
        policy = loaded[0].headers["content-security-policy"]
        self.assertTrue("default-src 'none'" in policy and "unsafe" not in policy, policy)

        (cookie,) = self.context.cookies()
        self.assertEqual((cookie["httpOnly"], cookie["sameSite"]), (True, "Strict"))
        self.assertNotIn(ROOT[1], json.dumps(self.context.storage_state()) + self.page.evaluate("JSON.stringify(sessionStorage)"))
        self.button("Switch between light and dark").click()
        other = self.context.new_page()
        other.goto(self.url + "#/keys")
        expect(other.get_by_role("heading", level=1)).to_have_text("Access keys")
        expect(other.locator("html")).to_have_css("color-scheme", "dark")
        session = self.page.evaluate("localStorage.getItem('lode-session /')")
        copied = {"x-lode-session": session, "cookie": f"{cookie['name']}={cookie['value']}"}
        self.assertEqual(self.server.send("GET", "/keys", copied).status, 200)
        self.button("Log out").click()
        for page in [self.page, other]:
            expect(page.get_by_label("Secret key")).to_be_visible()
        self.assertEqual(self.context.cookies(), [])
        self.assertIn(b"logged out", self.server.send("GET", "/keys", copied).body)

    def test_the_overview_asks_for_nothing_while_a_logout_is_under_way(self):
        self.server = shared_server()
        self.page.clock.install()
        self.log_in("#/")
        self.sees("Traffic")
        held, without_session = [], []
        self.page.route("**/session", lambda route: held.append(route) if route.request.method == "DELETE" else route.fallback())
        with self.page.expect_request(lambda request: request.method == "DELETE"):
            self.button("Log out").click()
        self.page.on("request", lambda request: "x-lode-session" in request.headers or without_session.append(request.url))

        self.page.clock.run_for(5000)
        # The browser reports requests in order, so none can follow this one unnoticed.
        self.page.evaluate("fetch('readyz').then(answer => answer.status)")
        self.assertEqual(without_session, [f"{self.url}readyz"])
        held[0].continue_()
        expect(self.page.get_by_label("Secret key")).to_be_visible()

    def test_a_session_survives_a_restart_and_ends_with_its_key(self):
        self.server = self.own(Server("server", "data")).ready()
        self.log_in(key=self.server.add_key("operator", level="admin"))
        self.sees_health("All is well")
        self.expected_errors += ["net::ERR_", "status of 401"]
        self.server.kill()
        self.sees("The console cannot reach the server")
        self.check("overview-lost")
        self.server.start()
        self.sees_health("All is well")
        self.server.operate("PUT", "/keys/operator?enabled=false")
        self.sees("This session's access key was disabled")

    def test_a_page_at_another_port_gets_nothing(self):
        bucket = self.new_bucket()
        self.server.put(bucket, "page.html", b"<!doctype html><title>page</title>", ContentType="text/html")
        self.server.put(bucket, "private.svg", b'<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9"/>')
        self.log_in(page_of(bucket, "object", key="private.svg"))
        address = self.page.locator(".preview img").evaluate("picture => picture.src")
        self.server.operate("PUT", f"/buckets/{bucket}?public=read")
        until("it is public", lambda: self.server.send("GET", f"/{bucket}/page.html", port=self.server.s3_port).status == 200)
        self.page.goto(f"http://{HOST}:{self.server.s3_port}/{bucket}/page.html")
        self.expected_errors += ["Failed to load resource", "CORS policy", "frame-ancestors"]
        # The page even knows the address of a preview, and the browser sends the cookie for it.
        attempts = """([address, url]) => Promise.all([
            new Promise(end => Object.assign(new Image(), { src: address, onload: () => end("seen"), onerror: () => end("refused") })),
            fetch(address, { credentials: "include" }).then(() => "seen", () => "refused"),
            fetch(`${url}session`, { method: "DELETE", credentials: "include" }).then(() => "done", () => "refused"),
        ])"""
        self.assertEqual(self.page.evaluate(attempts, [address, self.url]), ["refused"] * 3)

    def test_behind_nginx_below_a_path_with_tls(self):
        folder, port = scratch(), free_port()
        self.server = self.own(Server("server", "data", "--buckets", "photos", "--s3-url", "https://s3.example.org")).ready()
        request = f"req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={HOST} -keyout lode.key -out lode.crt"
        subprocess.run(["openssl", *request.split()], cwd=folder, check=True, capture_output=True)
        manual = (REPOSITORY / "runtime-smol/docs/console.md").read_text()
        block = re.search(r"^   server \{.*?^   \}", manual, re.DOTALL | re.MULTILINE)[0].replace("/etc/nginx", str(folder))
        block = block.replace("listen 8443", f"listen 127.0.0.1:{port}").replace("127.0.0.1:9001", f"127.0.0.1:{self.server.port}")
        paths = "".join(f"{kind}_temp_path {folder};" for kind in ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"])
        start = f"daemon off; master_process off; pid {folder}/pid; events {{}}"
        (folder / "nginx.conf").write_text(f"{start} http {{ access_log off; gzip on; gzip_types *; {paths} {block} }}")
        self.own(Process("nginx", "-c", folder / "nginx.conf", "-e", "stderr"))
        until("nginx has started", (folder / "pid").exists)

        self.server.put("photos", "a//../b c", text := b"text " * 100, ContentType="text/plain")
        self.log_in(page_of("photos", "object", key="a//../b c"), url=f"https://{HOST}:{port}/lode/")
        expect(self.page.get_by_role("group", name="Content")).to_have_text(text.decode())
        self.sees("500 B")
        self.assertEqual([(cookie["path"], cookie["secure"]) for cookie in self.context.cookies()], [("/lode", True)])
        self.button("Share").click()
        self.button("Create a link").click()
        expect(self.dialog.get_by_role("group", name="Link")).to_contain_text("https://s3.example.org/photos/")
        self.check("share")
        (folder / "large").write_bytes(content := os.urandom(17 * MIB))
        self.go(page_of("photos"))
        with self.page.expect_file_chooser() as chooser:
            self.button("Upload files").click()
        chooser.value.set_files(folder / "large")
        self.sees("1 file uploaded")
        self.assertTrue(self.server.read("photos", "large") == content)

    def test_lode_dev_prints_the_address(self):
        port = free_port() + 4000
        dev = self.own(Process(LODE, "dev", "--api", "1", "--data", "3", "--port-base", port))
        until("it is ready", lambda: "\nready\n" in dev.log.read_text())
        self.log_in(url=re.search(r"console +(\S+)", dev.log.read_text())[1])
        self.sees_health("All 3 disks work")

    @unittest.skipUnless(os.environ.get("LODE_TEST_ALL"), "it waits for two servers to become idle")
    def test_an_idle_console_takes_little_memory(self):
        def memory(server):
            with open(f"/proc/{server.child.pid}/status") as status:
                return next(int(line.split()[1]) for line in status if line.startswith("VmRSS")) * 1024

        without, self.server = [self.own(Server("server", "data", *option)).ready() for option in (["--no-console"], [])]
        self.assertEqual(without.send("GET", "/", password(ROOT)).status, 404)
        self.log_in()
        self.page.close()
        # One step of the charts has to pass.
        time.sleep(11)
        print(f"the console takes {(memory(self.server) - memory(without)) // 1024} KiB")
        self.assertLess(memory(self.server) - memory(without), 2 * MIB)
