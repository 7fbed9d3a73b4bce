"""`lode import` brings bucket settings and users. all_import_settings.py does this with the real MinIO."""

import io
import json
import shutil
import threading
import unittest
import zipfile
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from callers import fill
from harness import HTTP, ROOT, Store, policy, signed, until

Key = tuple[str, str]
Document = dict[str, Any]


def key_of(name: str) -> Key:
    return name, f"secret-of-{name}"


def for_all(*statements: tuple[Any, ...]) -> Document:
    document = policy(*statements)
    return document | {"Statement": [one | {"Principal": "*"} for one in document["Statement"]]}


def rights(url: str, key: Key | None) -> str:
    """A sign for each of the same requests."""
    probes = ["GET data", "GET data/open", "GET data/hidden", "GET data/hidden?versionId=null", "PUT drop/a", "PUT drop/ada/a"]
    statuses = []
    for method, path in map(str.split, probes):
        answer = signed(method, f"{url}/{path}", key)
        statuses.append(answer.status)
        # MinIO closes the connection after some answers, and does not announce that.
        if answer.headers.get("Server") == "MinIO":
            HTTP.clear()
    return "".join({200: "+", 403: "-"}.get(status, f"({status})") for status in statuses)


def recorded_export() -> bytes:
    """The archive of users that MinIO 2025-01-20 has exported, without the built-in policies that none of them has."""
    files = json.loads(Path(__file__).with_name("minio_users.json").read_text())
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(name, json.dumps(content))
    return packed.getvalue()


class RecordedMinio(BaseHTTPRequestHandler):
    """A MinIO with users and without buckets. Lode cannot be the source here, because it exports no users."""

    def do_GET(self) -> None:
        if self.path == "/minio/admin/v3/export-iam":
            body = recorded_export()
        else:
            body = b"<ListAllMyBucketsResult><Buckets></Buckets></ListAllMyBucketsResult>"
        self.send_response_only(200)
        self.send_header("Server", "MinIO")
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(body)


class MovingCase(unittest.TestCase):
    store: Store
    source_url: str

    def move(self, *words: str, status: int = 0, key: Key = ROOT) -> str:
        file = self.store.folder / "old.key"
        file.touch(0o600)
        file.write_text(f"MINIO_ROOT_USER={key[0]}\nMINIO_ROOT_PASSWORD={key[1]}\n")
        own = self.store.variables["LODE_ROOT_KEY"], ROOT[1]
        options = ["--yes", "--trust-listing", *words]
        told = self.store.lode("import", self.source_url, "--source-key-file", file, *options, key=own, status=status)
        self.assertNotRegex(told + self.store.log.read_text(), f"secret-of|{ROOT[1]}")
        return told

    def assert_settled(self, *words: str) -> None:
        self.assertNotRegex(self.move("--json", *words), r'"state": ?"(pending|changed)"')

    def lose_catalog(self) -> None:
        self.store.kill()
        shutil.rmtree(self.store.folder / "disk/lode.sys/catalog")
        self.store.start()


class Moving(MovingCase):
    def test_from_another_store_under_another_name(self) -> None:
        old, self.store = Store(), Store()
        self.addCleanup(old.kill)
        self.addCleanup(self.store.kill)
        self.source_url = old.url
        old.s3.create_bucket(Bucket="site")
        old.s3.put_object(Bucket="site", Key="index.html", Body=b"hello")
        old.s3.put_bucket_cors(Bucket="site", CORSConfiguration={"CORSRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}]})
        old.s3.put_bucket_website(Bucket="site", WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"}})
        old.s3.put_public_access_block(Bucket="site", PublicAccessBlockConfiguration={"RestrictPublicBuckets": True})
        frozen = for_all(("Allow", "s3:GetObject", "site/*"), ("Deny", "s3:PutObject", "site/*"))
        old.s3.put_bucket_policy(Bucket="site", Policy=json.dumps(frozen))

        self.assertIn("only from MinIO", self.move("--bucket", "site=web", "--users", "--finish"))
        self.move("--bucket", "site=web")
        for name in ["cors", "website", "publicAccessBlock"]:
            self.assertEqual(signed("GET", f"{self.store.url}/web?{name}").data, signed("GET", f"{old.url}/site?{name}").data)
        page = f"{self.store.url}/web/index.html"
        self.assertEqual([signed("GET", page).status, signed("GET", page, None).status, signed("PUT", page).status], [200, 403, 403])

    def test_users_keep_their_secrets_and_permissions(self) -> None:
        source = self.enterContext(ThreadingHTTPServer(("127.0.0.1", 0), RecordedMinio))
        threading.Thread(target=source.serve_forever).start()
        self.addCleanup(source.shutdown)
        self.source_url = f"http://127.0.0.1:{source.server_port}"
        self.store = Store()
        self.addCleanup(self.store.kill)
        fill(self.store, "data", "open", "hidden")
        fill(self.store, "drop")
        # These are the answers of the MinIO that made the export.
        expected = {
            "ada": "++---+",  # has a policy with a variable and a denial
            "bob": "-+++--",  # may read through a group
            "off": "------",  # is disabled
            "narrow": "-+----",  # is a read-only service account of ada
        }

        def permissions() -> dict[str, str]:
            return {name: rights(self.store.url, key_of(name)) for name in expected}

        self.move("--dry-run")
        self.assertEqual(self.store.admin("GET", "list-users"), {})
        self.move()
        self.assertCountEqual(self.store.admin("GET", "list-users"), ["ada", "bob", "off"])
        self.assertEqual(permissions(), expected)

        self.lose_catalog()
        until("the catalog is back", lambda: permissions()["ada"] == expected["ada"])
        self.assertEqual(permissions(), expected)
        self.assert_settled()
