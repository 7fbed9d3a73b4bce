"""The two container images."""

import json
import os
import socket
import socketserver
import threading
import unittest

from harness import KEY, PACKAGING, ROOT_KEY, attempt, fill, folder, key_in, read, run, s3, small_disk, store_and_read
from image import FILES, Container, image

PLAIN, SHELL = FILES
OF_MINIO = {"MINIO_ROOT_USER": KEY[0], "MINIO_ROOT_PASSWORD": KEY[1]}


class NameServer(socketserver.BaseRequestHandler):
    """Knows one name, in-dns.test, which has the address 127.0.0.1."""

    def handle(self):
        query, server = self.request
        question = query[12 : query.index(0, 12) + 5]
        is_known = question == b"\x06in-dns\x04test\0\0\1\0\1"
        answer = b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4" + socket.inet_aton("127.0.0.1") if is_known else b""
        server.sendto(query[:2] + b"\x81\x80\0\1" + bytes([0, is_known]) + bytes(4) + question + answer, self.client_address)


class Images(unittest.TestCase):
    def test_each_stores_an_object_and_has_it_after_a_restart(self):
        for name in FILES:
            with self.subTest(name):
                container = Container(image(name))
                self.assertFalse(container.passes())
                container.start(self)
                container.await_health()
                key_file = container.volume / "lode.sys/root.key"
                self.assertNotEqual(key_file.stat().st_uid, 0)
                client = s3(key_in(key_file.read_text()))
                store_and_read(client)
                self.assertEqual(container.stop(), 0)
                container.start(self, ["minio", "server", "/data", "--console-address", ":9001"])
                container.await_health()
                read(client)
                self.assertEqual(container.stop(), 0)

    def test_older_docker_finds_them_in_the_archives(self):
        for name in FILES:
            run("skopeo", "--tmpdir", folder(), "copy", f"docker-archive:{image(name).archive}:{name}", f"dir:{folder()}")

    def test_the_plain_one_has_no_other_code_but_cas_and_licences(self):
        root = image(PLAIN).root
        code = [path for path in root.rglob("*") if path.is_file() and not path.is_symlink() and path.stat().st_mode & 0o111]
        self.assertEqual(code, [root / "usr/bin/lode"])
        self.assertTrue((root / "usr/share/doc/lode/LICENSE-MIT").exists())
        said = attempt(*Container(image(PLAIN)).command(["lode", "status", "--tls-ca", "system"])).stdout
        self.assertIn("connection refused", said, "it gets as far as to connect")

    def test_the_health_check_follows_the_address_and_tls(self):
        container = Container(image(PLAIN), ROOT_KEY | {"LODE_ADDRESS": ":9443"})
        certificate = ["-subj", "/CN=s3.test", "-addext", "subjectAltName=DNS:s3.test", "-addext", "basicConstraints=CA:FALSE"]
        keys = folder()
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", *certificate, "-keyout", "key", "-out", "crt", cwd=keys)
        container.etc = {name: (keys / name).read_text() for name in ["crt", "key"]}
        container.start(self, ["server", "/data", "--tls-cert", "/etc/crt", "--tls-key", "/etc/key"])
        container.await_health()
        self.assertEqual(run("curl", "--silent", "--noproxy", "*", "--insecure", "https://127.0.0.1:9443/-/ready"), "ready\n")

    def test_a_full_store_is_healthy_but_not_ready_for_mc(self):
        container = Container(image(SHELL), OF_MINIO | {"MINIO_ADDRESS": ":9100"})
        container.volume = small_disk(owner=1000)
        container.start(self)
        container.await_health(["CMD", "mc", "ready", "local"])
        fill(container.volume)
        container.process.until("it takes no writes", lambda: not container.passes(["CMD", "mc", "ready", "local"]))
        # In its first moments, a server that takes no writes counts as still starting.
        container.await_health(["CMD", "lode", "health"])
        self.assertIn("serves clients, but cannot store objects", run(*container.command(["lode", "health"])))

    def test_host_names_are_found_without_glibc(self):
        name_server = self.enterContext(socketserver.UDPServer(("127.0.0.1", 53), NameServer))
        threading.Thread(target=name_server.serve_forever).start()
        self.addCleanup(name_server.shutdown)
        etc = {"hosts": "127.0.0.1 in-hosts.test\n", "resolv.conf": "nameserver 127.0.0.1\nsearch test\n"}
        container = Container(image(PLAIN), ROOT_KEY, etc)
        container.start(self)
        container.await_health()
        # With the second line, a program that tries to load the modules of the machine finds no name.
        for nsswitch in ["", "hosts: resolve [UNAVAIL=return] files dns\n"]:
            container.etc["nsswitch.conf"] = nsswitch
            for name, is_found in [("in-hosts.test", True), ("in-dns.test", True), ("in-dns", True), ("nowhere.test", False)]:
                self.assertEqual(container.passes(["CMD", "lode", "health", "--address", f"{name}:9000"]), is_found, (name, nsswitch))

    def test_a_volume_of_root_is_refused_with_advice(self):
        container = Container(image(PLAIN))
        os.chown(container.volume, 0, 0)
        container.volume.chmod(0o755)
        ended = attempt(*container.command(["lode", "server", "/data"]))
        self.assertNotEqual(ended.returncode, 0)
        self.assertRegex(ended.stdout, "/data.*chown")

    def test_the_health_checks_for_minio_pass_only_while_the_server_runs(self):
        checks = [
            ["CMD", "curl", "-f", "http://localhost:9000/minio/health/live"],
            ["CMD-SHELL", "curl -f http://127.0.0.1:9000/minio/health/ready || exit 1"],
            ["CMD", "mc", "ready", "local"],
            ["CMD-SHELL", "timeout 5s bash -c ':> /dev/tcp/127.0.0.1/9000' || exit 1"],
        ]
        container = Container(image(SHELL), OF_MINIO, {"hosts": "127.0.0.1 localhost\n"})
        self.assertEqual([check for check in checks if container.passes(check)], [])
        container.start(self, ["server", "--console-address", ":9001", "/data"])
        for check in checks:
            container.await_health(check)

    def test_a_shell_command_for_minio_makes_a_bucket(self):
        script = "mkdir -p /data/films && minio server /data"
        for entry_point, command in [(["sh"], ["-c", script]), (["/bin/bash", "-c"], [script]), ([], ["sh", "-c", script])]:
            with self.subTest(entry_point):
                container = Container(image(SHELL), OF_MINIO)
                for _start in range(2):
                    container.start(self, command, entry_point)
                    container.await_health()
                    store_and_read(s3(), "films")
                    self.assertEqual(container.stop(), 0)

    def test_mc_says_what_it_is_not(self):
        ended = attempt(*Container(image(SHELL)).command(["mc", "mirror", "/data", "local/photos"]))
        self.assertEqual(ended.returncode, 1)
        self.assertIn("not MinIO's client", ended.stdout)

    def test_the_containerfile_has_the_settings_of_the_images(self):
        stages = {stage.split()[2]: stage.splitlines() for stage in (PACKAGING / "Containerfile").read_text().split("\nFROM ")[1:]}
        for name, stage in [(PLAIN, "plain"), (SHELL, "shell")]:
            config = image(name).config
            health = config["Healthcheck"]
            times = "--interval={}s --timeout={}s --start-period={}s".format(
                *(health[time] // 10**9 for time in ["Interval", "Timeout", "StartPeriod"])
            )
            expected = [
                f"USER {config['User']}",
                "ENV " + " ".join(config["Env"]),
                "EXPOSE " + " ".join(port.removesuffix("/tcp") for port in config["ExposedPorts"]),
                f"HEALTHCHECK {times} --retries={health['Retries']} CMD {json.dumps(health['Test'][1:])}",
                f"COPY --from=build /roots/{stage} /",
                "VOLUME " + " ".join(config["Volumes"]),
                f"ENTRYPOINT {json.dumps(config['Entrypoint'])}",
                f"CMD {json.dumps(config['Cmd'])}",
            ]
            self.assertEqual([line for line in stages["settings"][1:] + stages[stage][1:] if line], expected)
