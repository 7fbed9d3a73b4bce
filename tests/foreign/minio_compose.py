"""Runs compose files that were written for MinIO, with only the image changed. Usage: minio_compose.py LODE CONDA_BIN FOLDER

This needs root, and namespaces of its own for the network and for mounts. It takes the place of a container engine: the server
runs in the files of the image, as its user. The container with mc runs with the programs of this machine.
"""

import json
import os
import re
import subprocess
import sys
import time
import unittest
import urllib.error
import urllib.request
from pathlib import Path

import boto3
from botocore.config import Config

LODE, CONDA, FOLDER = map(Path, sys.argv[1:4])
FILES = Path(__file__).resolve().parent / "compose"
PACKAGING = FILES.parents[2] / "runtime-smol/packaging/image"
IMAGE = json.loads((PACKAGING / "config.json").read_text())["config"]
ROOT = FOLDER / "image"
URL = "http://127.0.0.1:9000"


def run(*command, **more):
    ran = subprocess.run(command, capture_output=True, text=True, timeout=180, check=False, **more)
    assert ran.returncode == 0, f"{command}: {ran.stdout}{ran.stderr}"
    return ran.stdout


def send(method, url, headers=None, data=None):
    """Returns the status, the headers and the body."""
    try:
        answer = urllib.request.urlopen(urllib.request.Request(url, data, headers or {}, method=method))
    except urllib.error.HTTPError as error:
        answer = error
    with answer:
        return answer.status, answer.headers, answer.read()


def client(user, password):
    key = {"aws_access_key_id": user, "aws_secret_access_key": password}
    return boto3.client("s3", endpoint_url=URL, region_name="us-east-1", config=Config(signature_version="s3v4"), **key)


def buckets(s3):
    return [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]


def setUpModule():
    run("ip", "link", "set", "lo", "up")
    run(PACKAGING / "root", "shell", LODE, ROOT)
    # Unlike the program in the real image, that of the tests needs libraries.
    for library in re.findall(r"/\S+", subprocess.run(["ldd", LODE], capture_output=True, text=True, check=False).stdout):
        run("install", "-D", library, f"{ROOT}{library}")
    # As in the layer that `build` makes.
    for folder in ROOT.glob("data*"):
        os.chown(folder, 1000, 0)
    for name in ("dev", "proc", "sys"):
        run("mount", "--rbind", f"/{name}", ROOT / name)
    (ROOT / "etc/hosts").write_text("127.0.0.1 localhost minio s3 storage\n")
    run("mount", "--bind", ROOT / "etc/hosts", "/etc/hosts")
    # Both containers find the secrets in /run/secrets.
    (ROOT / "run/secrets").mkdir()
    run("mount", "--bind", ROOT / "run", "/run")


class Compose(unittest.TestCase):
    def up(self, name):
        """Does what `docker compose up` does, twice: the second time finds the data of the first. Returns the server's log."""
        folder = FOLDER / name
        folder.mkdir()
        config = run(CONDA / "docker-compose", "--file", FILES / f"{name}.yaml", "config", "--format", "json")
        config = json.loads(config.replace("$$", "$"))
        set_up = config["services"].pop("set-up")
        (service,) = config["services"].values()
        for secret, source in config.get("secrets", {}).items():
            (ROOT / "run/secrets" / secret).write_bytes(Path(source["file"]).read_bytes())
        for volume in service["volumes"]:
            self.mount(folder / volume["source"], ROOT / volume["target"].lstrip("/"))
        environment = {"PATH": f"{CONDA}:/usr/bin:/bin", "HOME": str(folder), **set_up.get("environment", {})}
        for is_last in (False, True):
            server = self.start(service, folder / "log")
            run(*set_up["entrypoint"], *(set_up.get("command") or []), env=environment)
            if not is_last:
                server.terminate()
                self.assertEqual(server.wait(180), 0)
        return (folder / "log").read_text()

    def mount(self, volume, target):
        """A new volume gets the owner of the folder in the image. Without such a folder, it belongs to root."""
        volume.mkdir()
        target.mkdir(exist_ok=True)
        os.chown(volume, target.stat().st_uid, target.stat().st_gid)
        run("mount", "--bind", volume, target)
        self.addCleanup(run, "umount", target)

    def start(self, service, log):
        """Starts the server, and returns as soon as its health check passes."""
        variables = [*IMAGE["Env"], *(f"{name}={value}" for name, value in service["environment"].items())]
        inside = ["chroot", f"--userspec={IMAGE['User']}", ROOT, "/usr/bin/env", "-i", *variables]
        entry_point = service.get("entrypoint") or ["/usr/bin/docker-entrypoint.sh"]
        with log.open("a") as output:
            command = [*inside, *entry_point, *service["command"]]
            server = subprocess.Popen(command, stdout=output, stderr=output)
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        kind, *check = service["healthcheck"]["test"]
        check = [*inside, *(["/bin/sh", "-c"] if kind == "CMD-SHELL" else []), *check]
        deadline = time.monotonic() + 120
        while subprocess.run(check, capture_output=True, timeout=120, check=False).returncode != 0:
            self.assertTrue(server.poll() is None and time.monotonic() < deadline, log.read_text())
            time.sleep(0.01)
        return server

    def test_the_usual_kind(self):
        log = self.up("usual")
        self.assertEqual(buckets(client("minioadmin", "minioadmin")), ["assets", "private"])
        status, headers, body = send("GET", f"{URL}/assets/hello.txt", {"Origin": "https://any.example"})
        self.assertEqual((status, headers["Access-Control-Allow-Origin"], body), (200, "https://any.example", b"hello\n"))
        self.assertEqual(send("GET", f"{URL}/private/hello.txt")[0], 403)
        self.assertEqual(send("GET", "http://127.0.0.1:9001/cluster")[0], 401)
        self.assertNotIn("MINIO_BROWSER_REDIRECT_URL", log)

    def test_the_older_kind(self):
        self.up("older")
        s3 = client("minio", "minio123")
        self.assertEqual(buckets(s3), ["uploads"])
        self.assertEqual(s3.get_bucket_location(Bucket="uploads")["LocationConstraint"], "eu-west-1")
        self.assertEqual(s3.get_bucket_versioning(Bucket="uploads")["Status"], "Enabled")
        self.assertIn("Expiration", s3.put_object(Bucket="uploads", Key="tmp/a", Body=b"a"))
        self.assertEqual([send("PUT", f"{URL}/uploads/{key}", data=b"a")[0] for key in ("shared/a", "a")], [200, 403])

    def test_secrets_and_several_disks(self):
        self.up("secrets")
        s3 = client(*((FILES / name).read_text("utf-8").strip() for name in ("user.txt", "password.txt")))
        self.assertEqual(buckets(s3), ["archive", "avatars", "backups"])
        self.assertTrue(all(any((FOLDER / f"secrets/data{number}").iterdir()) for number in range(1, 5)))
        link = s3.generate_presigned_url("put_object", {"Bucket": "backups", "Key": "a"})
        asks = {"Access-Control-Request-Method": "PUT", "Access-Control-Request-Headers": "content-type"}
        for page, is_allowed in (("https://app.example.org", True), ("https://app.example.com", False)):
            _, headers, _ = send("OPTIONS", link, {"Origin": page, **asks})
            self.assertEqual(headers["Access-Control-Allow-Origin"], page if is_allowed else None)
        status, headers, _ = send("PUT", link, {"Origin": "http://localhost:3000", "Content-Type": "image/png"}, b"a")
        self.assertEqual((status, headers["Access-Control-Allow-Origin"]), (200, "http://localhost:3000"))
        self.assertIn("ETag", headers["Access-Control-Expose-Headers"])
        self.assertEqual([send(method, f"{URL}/avatars/a", data=b"")[0] for method in ("PUT", "GET")], [200, 403])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
