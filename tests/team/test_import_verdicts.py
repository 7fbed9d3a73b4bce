"""`lode import` exits with 0 only if Lode has, and keeps, what the source has. all_import_verdicts.py has the real MinIO."""

import base64
import hashlib
import hmac
import json
import os
import shutil
import time
from datetime import UTC, datetime

from harness import LIMIT, ROOT, client, code_of, scratch
from importing import Importer
from mock_s3 import MockStore
from mock_wire import Reply
from test_import_directories import DirectoriesCase, write_files
from test_import_settings import recorded_export

IAM = ".minio.sys/config/iam"
FORMAT = {".minio.sys/format.json": json.dumps({"version": "1", "format": "fs", "id": "0f1e2d3c-0000", "fs": {"version": "2"}})}


def expiring_after(days: int, **filter_: object) -> dict:
    return {"Rules": [{"ID": "old", "Status": "Enabled", "Filter": filter_, "Expiration": {"Days": days}}]}


def user_files(name: str) -> dict[str, str]:
    identity = {"credentials": {"secretKey": f"secret-of-{name}", "status": "on"}}
    return {f"{IAM}/users/{name}/identity.json": json.dumps(identity), f"{IAM}/policydb/users/{name}.json": '{"policy": "readwrite"}'}


def account_files(name: str, owner: str, signing_secret: str) -> dict[str, str]:
    def encode(data: bytes) -> str:
        return base64.urlsafe_b64encode(data).rstrip(b"=").decode()

    parts = [{"alg": "HS512", "typ": "JWT"}, {"accessKey": name, "parent": owner, "sa-policy": "inherited-policy"}]
    text = ".".join(encode(json.dumps(part).encode()) for part in parts)
    token = f"{text}.{encode(hmac.digest(signing_secret.encode(), text.encode(), hashlib.sha512))}"
    credentials = {"secretKey": f"secret-of-{name}", "status": "on", "parentUser": owner, "sessionToken": token}
    return {f"{IAM}/service-accounts/{name}/identity.json": json.dumps({"credentials": credentials})}


class VerdictCase(DirectoriesCase):
    def read(self, bucket: str, key: str) -> bytes:
        return self.store.s3.get_object(Bucket=bucket, Key=key)["Body"].read()

    def working(self, *names: str) -> list[str]:
        return [name for name in names if not code_of(client(self.store.url, (name, f"secret-of-{name}")).list_buckets)]


class Verdicts(VerdictCase):
    def test_a_file_that_is_rewritten_with_the_same_size_is_copied_again(self) -> None:
        second = 1_700_000_000 * 10**9
        times = {"same-second": (1, 900), "same-time": (5, 5), "whole-seconds": (0, 0), "unchanged": (7, 7)}
        folder = scratch()
        for turn, content in enumerate(["old", "new"]):
            for name, millis in times.items():
                (folder / name).write_text("old" if name == "unchanged" else content)
                os.utime(folder / name, ns=(second, second + millis[turn] * 10**6))
            told = self.run_import(folder, "--as-bucket", "files")
        self.assertEqual([self.read("files", name) for name in times], [b"new", b"new", b"new", b"old"])
        self.assertIn("3 (9 B) copied", told)

    def test_a_listing_of_minio_proves_nothing(self) -> None:
        source = MockStore()
        self.addCleanup(source.kill)
        source.server_name = "MinIO"
        source.intercept = lambda request: Reply(body=b"{}") if request.bucket == "minio" else None
        source.s3.create_bucket(Bucket="data")
        source.put("data", "a", b"content")
        source.s3.put_bucket_lifecycle_configuration(Bucket="data", LifecycleConfiguration=expiring_after(9000))
        importer = Importer(self, self.store, f"{source.url}/data", "--yes", "--finish")

        def rule_status() -> str:
            return self.store.s3.get_bucket_lifecycle_configuration(Bucket="data")["Rules"][0]["Status"]

        self.assertRegex(importer.text(status=1), "(?s)its directories in place of the URL.*--trust-listing")
        self.assertEqual((self.read("data", "a"), rule_status()), (b"content", "Disabled"))
        importer.text("--trust-listing")
        self.assertEqual(rule_status(), "Enabled")

    def test_the_url_and_the_directories_of_one_deployment_are_one_source(self) -> None:
        source = MockStore()
        self.addCleanup(source.kill)
        source.s3.create_bucket(Bucket="data")
        source.server_name = "MinIO"
        admin = {"admin/v3/info": b'{"deploymentID": "0f1e2d3c-0000"}', "admin/v3/export-iam": recorded_export()}
        source.intercept = lambda request: Reply(body=admin.get(request.key, b"{}")) if request.bucket == "minio" else None
        for key in ["changed", "deleted"]:
            source.put("data", key, b"old").time = datetime(2026, 1, 1, tzinfo=UTC)
        Importer(self, self.store, source.url).text("--yes", "--trust-listing")

        other = {name: text.replace("0f1e2d3c", "99999999") for name, text in FORMAT.items()}
        self.run_import(write_files(scratch(), other | {"data/changed": "new"}), "--allow-removals", status=1)
        self.assertEqual((self.keys("data"), self.read("data", "changed"), self.working("ada")), (["changed", "deleted"], b"old", ["ada"]))
        self.run_import(write_files(scratch(), FORMAT | {"data/changed": "new"}), "--allow-removals", "--finish")
        self.assertEqual((self.keys("data"), self.read("data", "changed"), self.working("ada")), (["changed"], b"new", []))

    def test_files_that_would_expire_at_once_need_consent(self) -> None:
        folder = write_files(scratch(), {"logs/old": "a", "logs/new": "b", "old": "c"})
        long_ago = time.time() - 400 * 86400
        for name in ["logs/old", "old"]:
            os.utime(folder / name, (long_ago, long_ago))
        self.store.s3.create_bucket(Bucket="files")
        self.store.s3.put_bucket_lifecycle_configuration(Bucket="files", LifecycleConfiguration=expiring_after(90, Prefix="logs/"))
        importer = Importer(self, self.store, str(folder), "--as-bucket", "files")
        self.assertIn("WOULD DELETE 1 version ", importer.text("--dry-run"))
        self.assertIn("--allow-expiry", importer.text("--yes", status=1))

        keyboard, terminal = os.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        self.assertEqual(importer.spawn("--yes", stdin=terminal).wait(LIMIT), 1, "with --yes, nobody is asked")
        os.write(keyboard, b"n\n")
        self.assertNotEqual(importer.spawn(stdin=terminal).wait(LIMIT), 0)
        self.assertIn("although lifecycle rules would delete 1 version", importer.log.read_text())
        self.assertEqual(self.keys("files"), [])
        self.assertEqual(importer.run("--allow-expiry")["copied"], 3)

    def test_accounts_that_minio_refuses_do_not_work(self) -> None:
        files = FORMAT | user_files("svc:ci") | user_files("gone") | user_files("older") | {"data/a": "a"}
        files |= account_files("key:own", "svc:ci", "secret-of-key:own") | account_files("key:gone", "svc:ci", "secret-of-key:gone")
        files |= account_files("by-root", "svc:ci", ROOT[1]) | account_files("by-former-root", "svc:ci", "an-earlier-password")
        volume = write_files(scratch(), files)
        names = ["svc:ci", "key:own", "by-root", "older", "gone", "key:gone", "by-former-root"]
        self.store.user("older")
        self.assertRegex(self.run_import(volume, status=1), "by-former-root differs.*MinIO refuses it")
        self.assertEqual(self.working(*names), names[:6])

        for path in ["users/gone", "users/older", "service-accounts/key:gone", "service-accounts/by-former-root"]:
            shutil.rmtree(volume / IAM / path)
        # While a directory cannot be read, the accounts may still be in it.
        link = volume / IAM / "service-accounts/link"
        link.symlink_to(scratch())
        self.assertIn("lode key delete key:gone", self.run_import(volume, status=1))
        link.unlink()
        self.assertIn("lode user delete older", self.run_import(volume, "--finish", status=1))
        self.assertEqual(self.working(*names), names[:4], "the import has not created `older`")
        self.store.lode("user", "delete", "older")
        self.run_import(volume, "--finish")
